/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which restore points to keep.  Pure. */
#ifndef BOTELLA_BACKUP_RETENTION_H
#define BOTELLA_BACKUP_RETENTION_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum backup_rule {
    BACKUP_LAST,
    BACKUP_DAILY,
    BACKUP_WEEKLY,
    BACKUP_MONTHLY,
    BACKUP_YEARLY,
    BACKUP_RULES,
};

struct backup_keep {
    unsigned count[BACKUP_RULES];
};

/* Reads "7" or "last=2,daily=7,weekly=4,monthly=12,yearly=1".  Returns 0, or -EINVAL with 'why'. */
int backup_keep_parse(const char *text, struct backup_keep *ret_keep, char *why,
                      size_t why_size) BOT_CHECK_RESULT;

/* Sets ret_kept[i] for the points with the times 'times_ms', newest first.  Each rule keeps the
 * newest point of so many periods that have one, in local time; rules overlap.  A period that
 * a jump of the clock has begun, forwards or back, is not counted. */
void backup_keep_select(const struct backup_keep *keep, const int64_t *times_ms, size_t count,
                        bool *ret_kept);

#endif
