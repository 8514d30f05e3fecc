/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for the failover plan. */
#include "api/verbs.h"

const struct api_verb api_plan_verbs[] = {
    { 0 },
};
