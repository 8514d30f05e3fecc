/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/block/lost_step.h"

#include "base/clock.h"
#include "base/mutate.h"

#include <stddef.h>

/* In so long a time, a path may have come back and failed again. */
#define UNSEEN_NS NS_PER_S

static const struct lost_path *
find(const struct lost_sample *sample, uint64_t id)
{
    for (unsigned i = 0; i < sample->count; i++)
        if (sample->paths[i].id == id)
            return &sample->paths[i];
    return NULL;
}

/* Whether a path has failed between the two samples, or after a gap may have done so. */
static bool
has_failed(const struct lost_sample *before, const struct lost_sample *now, bool after_gap)
{
    for (const struct lost_path *old = before->paths; old < before->paths + before->count; old++) {
        const struct lost_path *path = find(now, old->id);
        bool is_down = !path || !path->is_up;
        if (is_down && (old->is_up || after_gap))
            return true;

        /* The path is in the same state, but has failed and returned in between. */
        if (path && path->life && path->life != old->life && old->is_up == path->is_up)
            return true;
    }

    for (unsigned i = 0; after_gap && i < now->count; i++)
        if (!now->paths[i].is_up)
            return true;
    return false;
}

void
lost_see(struct lost *lost, const struct lost_sample *sample, uint64_t now_ns)
{
    bool after_gap = now_ns - lost->sampled_ns > UNSEEN_NS;
    if (!sample || has_failed(&lost->sample, sample, after_gap))
        lost->failures++;

    lost->sampled_ns = now_ns;
    if (sample)
        lost->sample = *sample;
}

bool
lost_has_path_down(const struct lost *lost)
{
    return has_failed(&lost->sample, &lost->sample, true);
}

uint64_t
lost_command(struct lost *lost, uint32_t lifetime_ms, uint64_t now_ns)
{
    uint64_t until_ns = now_ns + lifetime_ms * NS_PER_MS;
    lost->until_ns = until_ns;
    return until_ns;
}

uint64_t
lost_write(struct lost *lost, uint32_t failures_before, bool is_answered, uint32_t lifetime_ms,
           uint64_t now_ns)
{
    bool is_certain = is_answered && failures_before == lost->failures;
    if (is_certain || !lifetime_ms || MUTATE(LOST_AT_ONCE))
        return 0;
    return lost_command(lost, lifetime_ms, now_ns);
}
