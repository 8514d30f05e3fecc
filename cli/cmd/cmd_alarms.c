/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters for alarm notifications. */
#include "cli/verb.h"

const struct verb_code alarms_codes[] = {
    { 0 },
};
