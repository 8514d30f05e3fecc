/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for templates and the ISO library. */
#include "api/verbs.h"

const struct api_verb api_templates_verbs[] = {
    { 0 },
};
