/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for import and export. */
#include "api/verbs.h"

const struct api_verb api_import_verbs[] = {
    { 0 },
};
