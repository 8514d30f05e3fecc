/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for scheduled backup jobs. */
#include "api/verbs.h"

const struct api_verb api_jobs_verbs[] = {
    { 0 },
};
