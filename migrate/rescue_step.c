/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/rescue_step.h"

#include "base/clock.h"
#include "base/mutate.h"

#include <assert.h>
#include <stdio.h>

bool
rescue_due(const struct rescue_orphan *orphan, const struct judge_self *self, uint64_t now_ns)
{
    if (!self->armed || orphan->starting || now_ns < orphan->next_ns)
        return false;
    if (MUTATE(ONLY_URGENT) && !orphan->urgent)
        return false;
    uint64_t patience_ms = orphan->urgent ? 0 : JUDGE_ORPHANS_MS + (orphan->ours ? 0 : judge_turn_ms(self));
    if (orphan->parked && !orphan->ours)
        patience_ms = orphan->home ? JUDGE_ORPHANS_MS : RESCUE_HOME_MS + judge_turn_ms(self);
    return now_ns - orphan->since_ns >= patience_ms * NS_PER_MS;
}

bool
rescue_is_too_often(const struct rescue_orphan *orphan, uint64_t limit)
{
    return limit && orphan->deaths > limit;
}

bool
rescue_is_outdated(const struct rescue_orphan *orphan, uint64_t listed_ns)
{
    return orphan->started_ns && orphan->started_ns >= listed_ns;
}

void
rescue_begin(struct rescue_orphan *orphan)
{
    assert(!orphan->starting);
    orphan->starting = true;
}

void
rescue_failed(struct rescue_orphan *orphan, const char *host, uint64_t now_ns)
{
    uint64_t wait_ms = RESCUE_RETRY_MIN_MS;
    for (unsigned i = 0; i < orphan->tries && wait_ms < RESCUE_RETRY_MAX_MS; i++)
        wait_ms *= 2;
    orphan->starting = false;
    orphan->tries++;
    orphan->next_ns = now_ns + (wait_ms < RESCUE_RETRY_MAX_MS ? wait_ms : RESCUE_RETRY_MAX_MS) * NS_PER_MS;
    snprintf(orphan->avoid, sizeof orphan->avoid, "%s", host ? host : "");
}
