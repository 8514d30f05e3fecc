/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/jobs/schedule.h"

#include "base/quantity.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define DAY_S 86400
#define EVERY_DAY 0x7f
#define SEARCH_DAYS 33

/* Reads a number of one or two digits.  Returns it, or -1. */
static int
take_number(const char **at)
{
    size_t length = strspn(*at, "0123456789");
    int number = length == 1 || length == 2 ? (int)strtol(*at, NULL, 10) : -1;
    *at += length;
    return number;
}

static int
take_monthday(const char **at)
{
    int day = take_number(at);
    return day >= 1 && day <= 31 ? day : -1;
}

static int
take_weekday(const char **at)
{
    static const char *const names[] = { "sunday",   "monday", "tuesday", "wednesday",
                                         "thursday", "friday", "saturday" };
    size_t length = strspn(*at, "abcdefghijklmnopqrstuvwxyz");
    for (int day = 0; length >= 3 && day < 7; day++) {
        if (strncmp(*at, names[day], length) == 0) {
            *at += length;
            return day;
        }
    }
    return -1;
}

/* Skips 'word' and the blanks around it, if it comes next. */
static bool
take(const char **at, const char *word)
{
    const char *start = *at + strspn(*at, " ");
    if (strncmp(start, word, strlen(word)) != 0)
        return false;
    *at = start + strlen(word);
    *at += strspn(*at, " ");
    return true;
}

/* Reads "a,b-c"; a range may wrap around at 'modulus'.  Returns its bits, or 0. */
static uint32_t
take_days(const char **at, int (*take_day)(const char **at), int modulus)
{
    uint32_t days = 0;
    do {
        int day = take_day(at);
        int last = take(at, "-") ? take_day(at) : day;
        if (day < 0 || last < 0)
            return 0;

        for (; day != last; day = (day + 1) % modulus)
            days |= 1U << day;
        days |= 1U << last;
    } while (take(at, ","));

    *at += strspn(*at, " ");
    return days;
}

static int
take_times(const char *at, struct schedule *schedule)
{
    do {
        int hour = take_number(&at);
        if (*at != ':')
            return -EINVAL;
        at++;
        if (strspn(at, "0123456789") != 2)
            return -EINVAL;

        int minute = take_number(&at);
        if (hour < 0 || hour > 23 || minute > 59 || schedule->time_count == SCHEDULE_TIMES_MAX)
            return -EINVAL;
        schedule->minutes[schedule->time_count++] = (unsigned)(hour * 60 + minute);
    } while (take(&at, ","));
    return *at ? -EINVAL : 0;
}

int
schedule_parse(const char *text, struct schedule *ret_schedule)
{
    char copy[256];
    const char *at = copy;
    uint64_t ms;

    *ret_schedule = (struct schedule){ 0 };
    if (snprintf(copy, sizeof copy, "%s", text) >= (int)sizeof copy)
        return -EINVAL;
    text_tidy(copy);
    text_lower(copy);

    if (strcmp(copy, "manual") == 0)
        return 0;

    if (take(&at, "every ")) { /* "every 4" must not mean seconds */
        if (!quantity_time_with_unit(at, &ms) || ms < 1000 || ms % 1000 || ms > 366000ULL * DAY_S)
            return -EINVAL;
        ret_schedule->every_s = (int64_t)(ms / 1000);
        return 0;
    }

    if (take(&at, "monthly "))
        ret_schedule->monthdays = take_days(&at, take_monthday, 32) & ~1U;
    else if (take(&at, "daily ") || (*at >= '0' && *at <= '9'))
        ret_schedule->weekdays = EVERY_DAY;
    else
        ret_schedule->weekdays = take_days(&at, take_weekday, 7);
    if (!ret_schedule->weekdays && !ret_schedule->monthdays)
        return -EINVAL;
    return take_times(at, ret_schedule);
}

/* 'midnight' is a local date as if it were UTC. */
static bool
is_due_on(const struct schedule *schedule, time_t midnight)
{
    struct tm day, next;
    gmtime_r(&midnight, &day);
    gmtime_r(&(time_t){ midnight + DAY_S }, &next);

    /* The last day of a month also stands for the days that the month lacks. */
    uint32_t from_today = schedule->monthdays >> day.tm_mday;
    return (schedule->weekdays >> day.tm_wday & 1) || (from_today & 1) ||
           (next.tm_mday == 1 && from_today);
}

static long
offset_at(time_t time)
{
    struct tm local = { 0 };
    localtime_r(&time, &local);
    return local.tm_gmtoff;
}

/* Not mktime(), whose answer for an ambiguous time depends on earlier calls. */
static int64_t
from_local(time_t local)
{
    long before = offset_at(local - DAY_S), after = offset_at(local + DAY_S);
    if (offset_at(local - before) != before && offset_at(local - after) == after)
        return local - after;
    return local - before;
}

/* Returns the nearest due time after 'now' (direction 1), or at or before it (-1).  It also looks
 * at the neighboring days, since a change of the zone's offset can move a time past midnight. */
static int64_t
search(const struct schedule *schedule, int64_t now, int direction)
{
    time_t today = ROUND_DOWN(now + offset_at(now), DAY_S);
    int64_t best = 0;

    for (int days = -1; days < SEARCH_DAYS && (!best || days < 2); days++) {
        time_t midnight = today + (time_t)days * direction * DAY_S;
        if (!is_due_on(schedule, midnight))
            continue;

        for (unsigned i = 0; i < schedule->time_count; i++) {
            int64_t time = from_local(midnight + (time_t)schedule->minutes[i] * 60);
            if (direction > 0 && time > now && (!best || time < best))
                best = time;
            if (direction < 0 && time <= now && time > best)
                best = time;
        }
    }
    return best;
}

int64_t
schedule_previous(const struct schedule *schedule, int64_t now)
{
    return schedule->every_s ? ROUND_DOWN(now, schedule->every_s) : search(schedule, now, -1);
}

int64_t
schedule_next(const struct schedule *schedule, int64_t now)
{
    if (schedule->every_s)
        return schedule_previous(schedule, now) + schedule->every_s;
    return search(schedule, now, 1);
}
