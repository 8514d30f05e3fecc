/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters for migration of several guests and rolling maintenance. */
#include "cli/verb.h"

const struct verb_code migration_codes[] = {
    { 0 },
};
