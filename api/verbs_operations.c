/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for certificates, leaving hosts and support bundles. */
#include "api/verbs.h"

const struct api_verb api_operations_verbs[] = {
    { 0 },
};
