/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters of the verbs for templates and the ISO library. */
#include "cli/verb.h"

const struct verb_code templates_codes[] = {
    { 0 },
};
