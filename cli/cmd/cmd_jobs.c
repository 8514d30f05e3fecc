/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters of the verbs for scheduled backup jobs. */
#include "cli/verb.h"

const struct verb_code jobs_codes[] = {
    { 0 },
};
