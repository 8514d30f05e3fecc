/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How much of a volume was used over the last four weeks, and when it will be full if that goes on.
 *
 * botellad notes it every three hours in STATEDIR/space/UUID, a few kilobytes that never become more: a line for each sample,
 * "SECONDS-SINCE-1970 USED TOTAL" (bytes).  `botella volume df` reads the same file.  It is history, not truth: what is damaged is
 * left out.
 */
#ifndef BOTELLA_API_SPACE_HISTORY_H
#define BOTELLA_API_SPACE_HISTORY_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SPACE_SAMPLES_MAX   256u
#define SPACE_EVERY_S       (3 * 3600)
#define SPACE_KEPT_S        (28 * 86400)

struct space_sample {
    int64_t time_s;                     /* since 1970 */
    uint64_t used_bytes, total_bytes;
};

struct space_history {
    struct space_sample sample[SPACE_SAMPLES_MAX];      /* oldest first */
    unsigned count;
};

/* Writes the file's path for volume 'uuid' into 'to'; returns 'to'. */
const char *space_history_path(const char *state_dir, const char *uuid, char *to, size_t size);
/* Reads 'path'; no file: an empty history.  Returns 0 or a negative error; then it is empty, too. */
int space_history_read(const char *path, struct space_history *ret_history) BOT_CHECK_RESULT;
/* Replaces the file; makes its folder. */
int space_history_write(const char *path, const struct space_history *history) BOT_CHECK_RESULT;

/* Adds 'sample', drops what is too old, and what is younger than it: then the clock was set back. */
void space_history_add(struct space_history *history, const struct space_sample *sample);

/*
 * In how many days 'free_bytes' will be used up, going by the last week or by all that is known, whichever is sooner.  One
 * large copy or deletion does not count, a weekly one does.  False: there is less than a day of history, nothing grows, or it takes
 * more than ten years.
 */
bool space_history_forecast(const struct space_history *history, int64_t now_s, uint64_t free_bytes, unsigned *ret_days);

#endif
