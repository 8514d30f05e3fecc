/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for changes to a guest's devices. */
#include "api/verbs.h"

const struct api_verb api_devices_verbs[] = {
    { 0 },
};
