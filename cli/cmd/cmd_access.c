/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters for rights, logins and the audit log. */
#include "cli/verb.h"

const struct verb_code access_codes[] = {
    { 0 },
};
