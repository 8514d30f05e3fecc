/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How the hosts of a volume reach its LUN: all in the same way.
 *
 * A host that has an iSCSI session of its own is fenced by ending its sessions.  One that goes through the kernel (a block device)
 * cannot end the sessions of others, so its preempt can meet their commands, and
 * on LIO a compare-and-write that is met costs everybody the array (docs/internals/lun.md).  So STATE says how its host reaches the LUN, and
 *
 *      joins, and another that lives reaches it in another way         refused
 *      the same, but that BEAT has stood still for D                   it is dead, and no reason
 *      two have joined at the same moment and see it afterwards        the one with the lower number in enum lun_reach yields
 */
#include "lock/lockspace_private.h"

#include "base/clock.h"
#include "lock/timeouts.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static bool
reach_differs(const struct lockspace *ls, const struct slot_state *state)
{
    enum lun_reach ours = ls->lun->info.reach;
    return state->state == LOCK_SLOT_ACTIVE && ours != LUN_REACH_UNKNOWN && state->reach != LUN_REACH_UNKNOWN
        && state->reach != ours && memcmp(state->host_uuid, ls->host_uuid, 16) != 0;
}

/* Looks at the BEAT of 'state' until it has moved twice (1: the last one of a dead host may have been on its way), or has stood
 * still for D (0); or an error. */
static int
reach_watch(struct lockspace *ls, const struct slot_state *state)
{
    uint64_t dead_ns = lock_dead_ms(&ls->geometry) * NS_PER_MS, until_ns = clock_now_ns() + dead_ns, sequence = 0;
    bool seen = false;
    unsigned moves = 0;
    while (moves < 2 && clock_now_ns() < until_ns) {
        struct slot_beat beat;
        int r = ls_read_beat(ls, state->slot, &beat);
        if (r == BOT_EUNKNOWN || r == -EIO || r == -ENODEV || r == -ETIMEDOUT)
            return r;
        if (r == 0 && seen && beat.sequence != sequence) {
            moves++;
            until_ns = clock_now_ns() + dead_ns;
        }
        if (r == 0) {
            seen = true;
            sequence = beat.sequence;
        }
        clock_sleep_ms(ls->geometry.beat_interval_ms / 4 + 1);
    }
    return moves == 2;
}

static const char *
reach_text(enum lun_reach reach)
{
    static const char *const texts[] = {
        [LUN_REACH_UNKNOWN] = "in a way that is not known", [LUN_REACH_FILE] = "as a file", [LUN_REACH_BLOCK] = "as a block device",
        [LUN_REACH_ISCSI] = "by iscsi://...",
    };
    return texts[reach];
}

static bool
reach_is_tool(const char *name)
{
    return strcmp(name, "fsck") == 0 || strcmp(name, "resign") == 0;
}

/* Hosts that were cloned with their /etc/nvme/hostid share one registration, and ours would let the other in, even if it is only frozen.
 * Tools have a UUID of their own on the same machine, so for them only a heartbeat counts. */
static int
reach_check_host_id(struct lockspace *ls, const struct slot_state *state, char *why, size_t why_size)
{
    struct lun_pr pr = { .old_key = state->key, .new_key = state->key };
    struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &pr };
    if (state->state == LOCK_SLOT_FREE || !state->key || memcmp(state->host_uuid, ls->host_uuid, 16) == 0)
        return 0;
    int r = lun_run(ls->beat_queue, &io);
    if (r < 0)
        return r == BOT_ERESERVED ? 0 : r;
    r = reach_is_tool(state->host_name) || reach_is_tool(ls->host_name) ? reach_watch(ls, state) : 1;
    if (r > 0 && why)
        snprintf(why, why_size, "host '%s' has the same NVMe host ID and could not be fenced: give this host its own /etc/nvme/hostid and "
                 "hostnqn. If that host is gone for good, run botella volume reservations --clear", state->host_name);
    return r > 0 ? BOT_EREFUSED : r;
}

int
ls_reach_check(struct lockspace *ls, const struct slot_state *states, const bool *valid, uint64_t *still, char *why, size_t why_size)
{
    for (unsigned slot = 0; slot < ls->geometry.slot_count; slot++) {
        int r = valid[slot] && ls->lun->info.is_nvme && !ls->read_only ? reach_check_host_id(ls, &states[slot], why, why_size) : 0;
        if (r < 0)
            return r;
        if (!valid[slot] || !reach_differs(ls, &states[slot]) || still[slot] == states[slot].token)
            continue;
        r = reach_watch(ls, &states[slot]);
        if (r < 0)
            return r;
        if (r == 0) {
            still[slot] = states[slot].token;
            continue;
        }
        if (why && why_size > 0)
            snprintf(why, why_size, "host '%s' (slot %u) reaches the volume %s, and this host would %s: all hosts must reach it in the "
                     "same way, or fencing one may cost the others their compare-and-writes; mount it here %s",
                     states[slot].host_name, slot, reach_text(states[slot].reach), reach_text(ls->lun->info.reach),
                     reach_text(states[slot].reach));
        return BOT_EREFUSED;
    }
    return 0;
}

/* Whether the BEAT of 'sight' has moved twice since we first saw its life. */
static bool
reach_lives(struct lockspace *ls, unsigned slot, const struct beat_sight *sight)
{
    struct ls_reach *seen = &ls->reach[slot];
    if (!sight->state_valid || !sight->beat_valid || sight->beat_generation != sight->state.generation)
        return false;
    if (seen->generation != sight->beat_generation)
        *seen = (struct ls_reach){ .generation = sight->beat_generation };
    else if (seen->sequence != sight->beat_sequence && seen->moves < 2)
        seen->moves++;
    seen->sequence = sight->beat_sequence;
    return seen->moves == 2;
}

void
ls_reach_look(struct lockspace *ls)
{
    for (unsigned slot = 0; slot < ls->geometry.slot_count; slot++) {
        const struct beat_sight *sight = &ls->sights[slot];
        if (slot == ls->self.slot || !reach_lives(ls, slot, sight) || !reach_differs(ls, &sight->state)
            || ls->lun->info.reach > sight->state.reach)
            continue;
        ls_lose(ls, BOT_EFENCED, "a host that joined at the same moment reaches the volume in another way; all must use the same");
    }
}
