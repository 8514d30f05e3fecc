/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for looking into running guests. */
#include "api/verbs.h"

const struct api_verb api_monitor_verbs[] = {
    { 0 },
};
