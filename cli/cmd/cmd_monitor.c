/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters of the verbs for looking into running guests. */
#include "cli/verb.h"

const struct verb_code monitor_codes[] = {
    { 0 },
};
