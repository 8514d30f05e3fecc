/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters for zones and their networks. */
#include "cli/verb.h"

const struct verb_code zones_codes[] = {
    { 0 },
};
