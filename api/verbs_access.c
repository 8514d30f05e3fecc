/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for rights, logins and the audit log. */
#include "api/verbs.h"

const struct api_verb api_access_verbs[] = {
    { 0 },
};
