/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/retention.h"

#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define COUNT_MAX 100000
#define DAY_MS 86400000LL
#define SETBACKS_MAX 4 /* hosts whose clocks disagree must not keep every point */

static const char *const names[BACKUP_RULES] = { "last", "daily", "weekly", "monthly", "yearly" };

/* Reads "RULE=COUNT", or "COUNT" for the rule "last". */
static bool
parse_rule(char *item, struct backup_keep *keep, bool seen[BACKUP_RULES])
{
    char *value = strchr(item, '=');
    unsigned rule = BACKUP_LAST;
    uint64_t count;

    if (value) {
        *value++ = '\0';
        text_tidy(item);
        text_lower(item);
        while (rule < BACKUP_RULES && strcmp(item, names[rule]))
            rule++;
    } else {
        value = item;
    }

    text_tidy(value);
    if (rule == BACKUP_RULES || seen[rule] || text_u64(value, &count) || count > COUNT_MAX)
        return false;

    seen[rule] = true;
    keep->count[rule] = (unsigned)count;
    return true;
}

int
backup_keep_parse(const char *text, struct backup_keep *ret_keep, char *why, size_t why_size)
{
    struct backup_keep keep = { .count = { 0 } };
    bool seen[BACKUP_RULES] = { false };
    char copy[200], *rest = copy;
    unsigned sum = 0;

    bool good = (size_t)snprintf(copy, sizeof copy, "%s", text) < sizeof copy;
    while (good && rest)
        good = parse_rule(strsep(&rest, ","), &keep, seen);

    for (unsigned rule = 0; rule < BACKUP_RULES; rule++)
        sum += keep.count[rule];
    if (!good || !sum) {
        snprintf(why, why_size,
                 "keep \"%.64s\": expected a number from 1 to %d, or counts such as "
                 "daily=7,weekly=4 (last, daily, weekly, monthly, yearly; each once)",
                 text, COUNT_MAX);
        return -EINVAL;
    }

    *ret_keep = keep;
    return 0;
}

/* Returns a number that the times of one day, ISO week, month or year share. */
static long
period_of(enum backup_rule rule, int64_t time_ms)
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm local = { 0 };
    localtime_r(&seconds, &local);
    long day = (long)((seconds + local.tm_gmtoff) / 86400);

    switch (rule) {
    case BACKUP_DAILY:
        return day;
    case BACKUP_WEEKLY:
        return (day + 3) / 7; /* day 0 was a Thursday */
    case BACKUP_MONTHLY:
        return local.tm_year * 12L + local.tm_mon;
    default:
        return local.tm_year;
    }
}

/* Returns the first point behind a gap that looks like a jump of the clock, or 0.  Only the finest
 * rule can tell, since the others leave such gaps themselves. */
static size_t
find_jump(const struct backup_keep *keep, const int64_t *times_ms, size_t count)
{
    /* The longest gap that is no jump, by rule. */
    static const int64_t days[BACKUP_RULES] = { 0, 15, 15, 62, 732 };
    enum backup_rule rule = BACKUP_DAILY;
    while (rule < BACKUP_YEARLY && !keep->count[rule])
        rule++;

    for (size_t i = 1, left = keep->count[rule]; left && i < count; i++) {
        if (period_of(rule, times_ms[i]) != period_of(rule, times_ms[i - 1]))
            left--;
        if ((left || i == 1) && times_ms[i - 1] - times_ms[i] > days[rule] * DAY_MS)
            return i;
    }
    return 0;
}

/* Marks the newest point of each of 'left' periods.  'jump' is the result of find_jump(). */
static void
apply(enum backup_rule rule, unsigned left, const int64_t *times_ms, size_t count, size_t jump,
      bool *kept)
{
    unsigned setbacks = 0;
    unsigned undone = 0; /* setbacks for which no period has been kept in return yet */

    for (size_t i = 0; i < count; i++) {
        long step = i ? period_of(rule, times_ms[i - 1]) - period_of(rule, times_ms[i]) : 1;
        if (!step)
            continue;

        /* An earlier point in a later period means that the clock was set back in between.  Then
         * neither this period nor the next one counts. */
        bool is_behind_jump = jump && i == jump;
        if (step < 0 && setbacks < SETBACKS_MAX) {
            setbacks++;
            undone++;
        } else if (undone) {
            undone--;
        } else if (!is_behind_jump) {
            if (!left)
                return;
            left--;
        }
        kept[i] = true;
    }
}

void
backup_keep_select(const struct backup_keep *keep, const int64_t *times_ms, size_t count,
                   bool *ret_kept)
{
    size_t jump = find_jump(keep, times_ms, count);
    for (size_t i = 0; i < count; i++)
        ret_kept[i] = i < keep->count[BACKUP_LAST];
    for (enum backup_rule rule = BACKUP_DAILY; rule < BACKUP_RULES; rule++)
        if (keep->count[rule])
            apply(rule, keep->count[rule], times_ms, count, jump, ret_kept);
}
