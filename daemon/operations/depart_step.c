/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/operations/depart_step.h"

#include "base/scope.h"

static uint64_t
give_up_ms(const struct depart_facts *facts)
{
    if (facts->stop_ms <= facts->began_ms)
        return facts->stop_ms;
    return facts->stop_ms - MIN_OF(facts->shutdown_ms, (facts->stop_ms - facts->began_ms) / 2);
}

static bool
has_time_to_save(const struct depart_facts *facts, uint64_t now_ms)
{
    uint64_t needed_ms = (facts->memory_bytes >> 20) * DEPART_MS_PER_GIB / 1024;
    return now_ms + needed_ms < give_up_ms(facts);
}

enum depart_action
depart_next(const struct depart_facts *facts, uint64_t now_ms)
{
    bool is_over = facts->guest == DEPART_GUEST_ENDS || facts->guest == DEPART_GUEST_DOWN;
    if (is_over) {
        bool is_settled = facts->guest == DEPART_GUEST_DOWN && facts->phase != DEPART_SAVING;
        return is_settled ? DEPART_DONE : DEPART_WAIT;
    }

    if (now_ms >= facts->stop_ms || facts->phase == DEPART_CUT)
        return DEPART_CUT_POWER;
    if (facts->phase == DEPART_SAVING)
        return now_ms >= give_up_ms(facts) ? DEPART_CANCEL : DEPART_WAIT;
    if (facts->guest == DEPART_GUEST_CHANGES)
        return DEPART_WAIT;

    if (facts->phase == DEPART_BEGUN && has_time_to_save(facts, now_ms))
        return DEPART_SUSPEND;

    /* It has ignored the power button, or cannot see it. */
    if (facts->phase == DEPART_SHUTTING || facts->guest == DEPART_GUEST_PAUSED)
        return DEPART_CUT_POWER;
    return DEPART_SHUT_DOWN;
}
