/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/target/stall.h"

#include "base/clock.h"

static int
on_progress(void *arg, curl_off_t down_total, curl_off_t down, curl_off_t up_total, curl_off_t up)
{
    struct stall *stall = arg;
    (void)down_total;
    (void)up_total;

    if (down + up != stall->moved)
        stall->active_ms = clock_now_ms();
    stall->moved = down + up;
    return clock_now_ms() - stall->active_ms > stall->limit_ms;
}

void
stall_watch(struct stall *stall, CURL *curl, unsigned timeout_s)
{
    *stall = (struct stall){ .active_ms = clock_now_ms(), .limit_ms = timeout_s * 1000ULL };
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, stall);
}
