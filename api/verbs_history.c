/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for the history database. */
#include "api/verbs.h"

const struct api_verb api_history_verbs[] = {
    { 0 },
};
