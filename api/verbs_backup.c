/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for backup and restore. */
#include "api/verbs.h"

const struct api_verb api_backup_verbs[] = {
    { 0 },
};
