/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters for certificates, leaving hosts and support bundles. */
#include "cli/verb.h"

const struct verb_code operations_codes[] = {
    { 0 },
};
