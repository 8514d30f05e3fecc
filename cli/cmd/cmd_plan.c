/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters for the failover plan. */
#include "cli/verb.h"

const struct verb_code plan_codes[] = {
    { 0 },
};
