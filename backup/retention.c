/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/retention.h"

#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define COUNT_MAX 100000

static const char *const names[BACKUP_RULES] = { "last", "daily", "weekly", "monthly", "yearly" };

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
    }
    value = value ? value : item;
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
    struct backup_keep keep = { { 0 } };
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

void
backup_keep_select(const struct backup_keep *keep, const int64_t *times_ms, size_t count,
                   bool *ret_kept)
{
    for (size_t i = 0; i < count; i++)
        ret_kept[i] = i < keep->count[BACKUP_LAST];
    for (enum backup_rule rule = BACKUP_DAILY; rule < BACKUP_RULES; rule++) {
        unsigned left = keep->count[rule];
        for (size_t i = 0; left && i < count; i++) {
            if (i && period_of(rule, times_ms[i]) == period_of(rule, times_ms[i - 1]))
                continue;
            ret_kept[i] = true;
            left--;
        }
    }
}
