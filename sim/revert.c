/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sim/revert.h"

#include "sim/client.h"
#include "sim/oracle.h"

#include <string.h>

#define ROUND_TRIPS 12 /* of a round that is under way and the next one, at most */

enum outage { OUTAGE_NONE, OUTAGE_SHORT, OUTAGE_LONG, OUTAGES };

static struct {
    uint8_t snapshot[SIM_PLACES][SIM_BLOCK];
    bool is_calm; /* no heartbeat has failed since shortly before the snapshot */
    enum outage outage;
    uint64_t at_ns;
    bool must_notice[SIM_HOSTS_MAX];
    int lost[SIM_HOSTS_MAX];
} revert;

void
revert_reset(void)
{
    memset(revert.must_notice, 0, sizeof revert.must_notice);
    memset(revert.lost, 0, sizeof revert.lost);
}

static void
take_snapshot(void *arg, uint64_t is_calm)
{
    (void)arg;
    (void)fiber_enter(0);
    TRACE("the array takes a snapshot");

    for (unsigned place = 0; place < SIM_PLACES; place++)
        memcpy(revert.snapshot[place], array_block(place), SIM_BLOCK);
    revert.is_calm = is_calm;
}

void
revert_plan_snapshot(uint64_t at_ns)
{
    fiber_at(at_ns, FIBER_NO_HOST, take_snapshot, NULL, sim.healing);
}

/* --- who has evidence ------------------------------------------------------------------------ */

static bool
has_older_state(const struct lockspace *ls)
{
    struct slot_state old;

    /* With intents, a change of STATE that is under way overwrites it. */
    if (ls->own_changes)
        return false;
    if (slot_state_decode(revert.snapshot[SIM_PLACE_STATE + ls->self.slot], ls->self.slot,
                          ls->geometry.volume_key, &old) < 0)
        return false;

    /* It may hold a change that a power loss has undone since, and that looks like a fence. */
    bool is_ours = old.generation == ls->self.generation;
    bool has_moved_on = old.incarnation > ls->incarnation || old.state == LOCK_SLOT_RECOVERING;
    if (old.generation > ls->self.generation || (is_ours && has_moved_on))
        return false;
    return old.token != ls->own.token;
}

static bool
has_older_beat(const struct lockspace *ls)
{
    const struct ls_part *read = &ls->parts[LS_OWN_BEAT], *write = &ls->parts[LS_RENEW];
    bool like_lost_cache = sim.config.volatile_cache && revert.outage;
    bool is_renewing = !read->taken || read->pending || !write->taken;
    struct slot_beat old;

    if (!revert.is_calm || sim.config.kernel || like_lost_cache || is_renewing)
        return false;
    if (slot_beat_decode(revert.snapshot[SIM_PLACE_BEAT + ls->self.slot], ls->self.slot,
                         ls->geometry.volume_key, &old) < 0)
        return false;

    /* The heartbeat in the snapshot may be one whose outcome its host never learned. */
    const struct past *beats = &ls->past.beats;
    if (beats->doubt_count > 0 && old.sequence <= beats->doubts[beats->doubt_count - 1].last)
        return false;
    return old.incarnation == ls->incarnation && old.sequence < ls->sequence;
}

static uint64_t
round_ns(void)
{
    return sim.config.geometry.beat_interval_ms * SIM_MS * 65 / 64 + 10 * SIM_MS +
           ROUND_TRIPS * 2000ULL * sim.config.latency_us;
}

uint64_t
revert_now(void)
{
    uint64_t lease_ns = sim.config.geometry.lease_ms * SIM_MS;

    revert.outage = (enum outage)sim_random(OUTAGES);
    for (unsigned i = 0; i < sim.config.hosts; i++) {
        const struct lockspace *ls = client_lockspace(i);

        if (client_serves(i) && oracle_is_member(i) && oracle_has_rights(i))
            revert.must_notice[i] = has_older_state(ls) || has_older_beat(ls);
    }

    TRACE("fault: the array reverts the LUN");
    sim.reverted = true;
    revert.at_ns = fiber_now_ns();
    array_replace(revert.snapshot[0]);
    if (revert.outage == OUTAGE_NONE)
        return fiber_now_ns() + round_ns();

    uint64_t down_ns = revert.outage == OUTAGE_SHORT ? lease_ns / 8 : 2 * lease_ns;
    array_restart(false, down_ns);
    return fiber_now_ns() + down_ns + 2 * lease_ns;
}

uint64_t
revert_delay_ns(void)
{
    unsigned holder = (unsigned)array_reservation()->reserve6; /* its nexus + 1 */

    if (!holder || sim.hosts[array_nexus_host(holder - 1)].up)
        return 0;
    return sim.config.geometry.lease_ms / 8 * SIM_MS + round_ns();
}

/* --- the promises ---------------------------------------------------------------------------- */

/* sim_fail() ignores the other checks after a revert. */
static void
fail(unsigned host, const char *what)
{
    bool was_reverted = sim.reverted;

    sim.reverted = false;
    sim_fail("host %u %s", host, what);
    sim.reverted = was_reverted;
}

void
revert_see_write(const struct array_task *task, unsigned place)
{
    unsigned host = (unsigned)task->sender.host;
    bool is_data = place >= SIM_PLACE_LOCK && place < SIM_PLACE_INTENT;

    if (fiber_context() != 0 || !revert.must_notice[host] || !is_data)
        return;

    /* A kernel sends what it has as soon as a path is back. */
    if (revert.outage != OUTAGE_NONE && !sim.config.kernel)
        fail(host, "writes to a LUN that was reverted during an outage");

    /* Also if a RESERVE(6) has kept it from reading its BEAT, and its writes have waited. */
    if (revert.outage == OUTAGE_NONE && fiber_now_ns() > revert.at_ns + round_ns())
        fail(host, "writes to the LUN more than a heartbeat after it was reverted");
}

void
revert_see_lost(unsigned host, int error)
{
    bool is_reverted = sim.reverted && fiber_context() == 0;

    if (is_reverted)
        revert.lost[host] = error;
    else if (error == BOT_EREVERTED)
        fail(host, "says that the LUN has gone back in time, and it has not");
}

void
revert_check(void)
{
    for (unsigned i = 0; i < sim.config.hosts; i++) {
        bool has_expired = revert.lost[i] == BOT_ELEASE && revert.outage != OUTAGE_NONE;
        bool has_died = !sim.hosts[i].up && !revert.lost[i];

        if (revert.must_notice[i] && revert.lost[i] != BOT_EREVERTED && !has_expired && !has_died)
            fail(i, "has not noticed that the LUN has gone back in time");
    }
}
