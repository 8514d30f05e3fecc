/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for alarm notifications. */
#include "api/verbs.h"

const struct api_verb api_alarms_verbs[] = {
    { 0 },
};
