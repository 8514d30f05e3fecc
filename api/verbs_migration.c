/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for migration of several guests and rolling maintenance. */
#include "api/verbs.h"

const struct api_verb api_migration_verbs[] = {
    { 0 },
};
