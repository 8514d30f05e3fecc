/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters of the verbs for backup and restore. */
#include "cli/verb.h"

const struct verb_code backup_codes[] = {
    { 0 },
};
