/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When a job is due.  No I/O and no clock; times of day are in the process's time zone.
 *
 *      manual                  never
 *      every 4h                at multiples of the interval since 1970 (UTC)
 *      [daily] 02:00[,14:00]   mon-fri,sun 22:30       monthly 1,15 03:00
 *
 * A time that a change to daylight saving time skips is due an hour later; one that occurs twice is
 * due the first time.  A day of the month that a month lacks is its last day.
 */
#ifndef BOTELLA_BACKUP_JOBS_SCHEDULE_H
#define BOTELLA_BACKUP_JOBS_SCHEDULE_H

#include <stdint.h>

#define SCHEDULE_TIMES_MAX 24

struct schedule {
    int64_t every_s;
    uint32_t weekdays;  /* bit 0: Sunday */
    uint32_t monthdays; /* bit 1: the first */
    unsigned time_count;
    unsigned minutes[SCHEDULE_TIMES_MAX]; /* since midnight */
};

/* Returns 0 or -EINVAL. */
int schedule_parse(const char *text, struct schedule *ret_schedule);

/* In seconds since 1970: the last time at or before 'now', and the first after it.  0: never. */
int64_t schedule_previous(const struct schedule *schedule, int64_t now);
int64_t schedule_next(const struct schedule *schedule, int64_t now);

#endif
