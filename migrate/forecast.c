/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/forecast.h"

#include "base/scope.h"

#define AIM_DIVISOR 60 /* 5 ms for the default of 300 ms */
#define AIM_MIN_MS UINT64_C(5)
#define PATIENT_PASSES 5
#define PASSES_MAX 200

/* The default limit allows four passes at half of a gigabit link, and time for the throttle. */
#define LIMIT_BASE_MS (UINT64_C(15) * 60000)
#define LIMIT_PASSES 4
#define LIMIT_BYTES_PER_S (UINT64_C(64) << 20)

/* QEMU's auto-converge: it throttles when twice the guest has written more than half of what was
 * sent, judged at the end of a pass and at most once a second. */
#define THROTTLE_FIRST 20U
#define THROTTLE_STEP 10U
#define THROTTLE_MAX 99U
#define THROTTLE_PERIOD_S 1.0

uint64_t
forecast_first_aim_ms(uint64_t max_downtime_ms)
{
    uint64_t aim_ms = MAX_OF(max_downtime_ms / AIM_DIVISOR, AIM_MIN_MS);
    return MIN_OF(aim_ms, max_downtime_ms);
}

uint64_t
forecast_next_aim_ms(uint64_t aim_ms, uint64_t max_downtime_ms, uint64_t pass, bool throttled)
{
    if (throttled)
        return max_downtime_ms;
    return pass <= PATIENT_PASSES ? aim_ms : MIN_OF(2 * aim_ms, max_downtime_ms);
}

uint64_t
forecast_limit_ms(uint64_t memory_bytes, uint64_t bytes_per_s)
{
    uint64_t rate = bytes_per_s ? MIN_OF(bytes_per_s, LIMIT_BYTES_PER_S) : LIMIT_BYTES_PER_S;
    return MIN_OF(LIMIT_BASE_MS + LIMIT_PASSES * memory_bytes / rate * 1000, FORECAST_LIMIT_MAX_MS);
}

uint64_t
forecast_least_ms(uint64_t memory_bytes, uint64_t bytes_per_s)
{
    bool is_limited = bytes_per_s && bytes_per_s < FORECAST_STREAM_BYTES_PER_S;
    return memory_bytes * 1000 / (is_limited ? bytes_per_s : FORECAST_STREAM_BYTES_PER_S);
}

uint64_t
forecast_best_rate(uint64_t measured, uint64_t link_bytes_per_s, unsigned parallel)
{
    if (!measured || (link_bytes_per_s && measured * parallel > link_bytes_per_s))
        return MAX_OF(link_bytes_per_s, measured);
    return measured * parallel;
}

/* One more than the link takes covers the pauses between migrations.  Each keeps two cores busy,
 * and half of the cores are left to guests and heartbeats. */
unsigned
forecast_parallel(uint64_t link_bytes_per_s, unsigned cores)
{
    uint64_t fill = (link_bytes_per_s + FORECAST_STREAM_BYTES_PER_S - 1) /
                    FORECAST_STREAM_BYTES_PER_S;
    unsigned wanted = (unsigned)MIN_OF(fill + 1, (uint64_t)FORECAST_PARALLEL_MAX);
    unsigned possible = MIN_OF(wanted, cores / 4);
    return MAX_OF(possible, 2U);
}

static unsigned
throttle_more(unsigned percent)
{
    return percent ? MIN_OF(percent + THROTTLE_STEP, THROTTLE_MAX) : THROTTLE_FIRST;
}

struct forecast
forecast_run(const struct forecast_input *input)
{
    const double memory = (double)input->memory_bytes;
    const double bandwidth = (double)MAX_OF(input->bandwidth_bytes_per_s, UINT64_C(1));
    uint64_t aim_ms = forecast_first_aim_ms(input->max_downtime_ms);
    struct forecast forecast = { 0 };
    double left = memory;
    double period_s = 0;
    unsigned warnings = 0;

    while (forecast.passes < PASSES_MAX) {
        double pass_s = left / bandwidth;
        double dirty = (double)input->dirty_bytes_per_s * (100 - forecast.throttle_percent) / 100;

        forecast.passes++;
        forecast.total_ms += pass_s * 1000;
        forecast.transferred_bytes += left;
        forecast.downtime_ms = pass_s * 1000;
        forecast.finishes = forecast.downtime_ms <= (double)aim_ms;
        if (forecast.finishes)
            break;

        left = MIN_OF(dirty * pass_s, memory);
        period_s += pass_s;
        if (period_s >= THROTTLE_PERIOD_S) {
            period_s = 0;
            if (dirty > bandwidth / 2) {
                warnings++;
                if (warnings % 2 == 0)
                    forecast.throttle_percent = throttle_more(forecast.throttle_percent);
            }
        }

        aim_ms = forecast_next_aim_ms(aim_ms, input->max_downtime_ms, forecast.passes + 1,
                                      forecast.throttle_percent > 0);
    }
    return forecast;
}
