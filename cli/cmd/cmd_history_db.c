/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters for the history database. */
#include "cli/verb.h"

const struct verb_code history_codes[] = {
    { 0 },
};
