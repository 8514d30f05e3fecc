/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for zones and their networks. */
#include "api/verbs.h"

const struct api_verb api_zones_verbs[] = {
    { 0 },
};
