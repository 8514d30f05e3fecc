/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters of the verbs for changes to a guest's devices. */
#include "cli/verb.h"

const struct verb_code devices_codes[] = {
    { 0 },
};
