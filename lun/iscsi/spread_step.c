/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/iscsi/spread_step.h"

#define SLOW_TIMES 3U
#define NOISE_NS 200000U

static bool
is_slower(const struct spread_path *path, const struct spread_path *other)
{
    return other->latency_ns && path->latency_ns > SLOW_TIMES * other->latency_ns + NOISE_NS;
}

unsigned
spread_choose(const struct spread_path *paths, unsigned count, unsigned own, uint64_t bytes)
{
    const struct spread_path *home = &paths[own];
    double least = (double)(home->bytes + bytes);
    unsigned best = own;

    for (unsigned n = 0; n < count; n++) {
        const struct spread_path *path = &paths[n];
        double cost = (double)(path->bytes + bytes);
        if (is_slower(home, path) || is_slower(path, home))
            cost *= (double)path->latency_ns / (double)home->latency_ns;

        if (path->is_usable && cost < least && (!path->is_engaged || is_slower(home, path))) {
            least = cost;
            best = n;
        }
    }
    return best;
}
