/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters of the verbs for import and export. */
#include "cli/verb.h"

const struct verb_code import_codes[] = {
    { 0 },
};
