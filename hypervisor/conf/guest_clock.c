/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/guest_clock.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#define HOUR_S INT64_C(3600)
#define STEP_S (HOUR_S / 4) /* every time zone is a multiple of this */
#define LIMIT_S (14 * HOUR_S)

bool
guest_clock_parse(const char *text, int64_t *ret_seconds)
{
    if (fnmatch("[+-][01][0-9]:[0-5][0-9]", text, 0) != 0)
        return false;

    int64_t seconds = strtol(text + 1, NULL, 10) * HOUR_S + strtol(text + 4, NULL, 10) * 60;
    *ret_seconds = text[0] == '-' ? -seconds : seconds;
    return seconds <= LIMIT_S;
}

bool
guest_clock_format(int64_t seconds, char to[GUEST_OFFSET_SIZE])
{
    if (seconds <= -LIMIT_S - STEP_S / 2 || seconds >= LIMIT_S + STEP_S / 2)
        return false;

    unsigned minutes = (unsigned)((llabs(seconds) + STEP_S / 2) / STEP_S * STEP_S / 60);
    char sign = seconds < 0 && minutes ? '-' : '+';
    snprintf(to, GUEST_OFFSET_SIZE, "%c%02u:%02u", sign, minutes / 60 % 24, minutes % 60);
    return true;
}

int64_t
guest_clock_offset(const struct guest_conf *conf, time_t now)
{
    int64_t seconds;
    struct tm local;

    if (conf->rtc != GUEST_RTC_LOCAL)
        return 0;
    if (guest_clock_parse(conf->rtc_offset, &seconds))
        return seconds;
    return localtime_r(&now, &local) ? local.tm_gmtoff : 0;
}
