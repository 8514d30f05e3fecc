/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The hand-over of a guest, explored exhaustively: the two real steps (source and destination), the run record, QEMU on both
 * sides, a network that delays, loses and repeats, hosts that die, botellads that restart.  From the beginning every
 * possible order of events is followed (breadth first, states seen once); in each state:
 *
 *      never two running      QEMU runs at S, or at D, never at both
 *      only the owner runs    QEMU at S runs only while the record is held(S); at D only while it is held(D)
 *      no false success       S reports "moved" only if the CPUs at D have continued from the migrated memory
 * and from each state in which no more faults happen an end can be reached in which exactly one side is answerable.
 */
#include "tests/test.h"

#include "base/clock.h"
#include "migrate/dest_step.h"
#include "migrate/source_step.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum record { HELD_S, GRANTED, RETURNED, HELD_D, NOBODY };
enum qemu { Q_NONE, Q_RUNS, Q_PRE_SWITCHOVER, Q_SENT, Q_READY, Q_WAITS, Q_DEAD };

/* Messages and completions on their way, as bits: each is there or not (a repeated one is the same bit). */
enum {
    M_PREPARE, M_PREPARED, M_READY, M_REFUSED, M_ACCEPT, M_RUNS, M_COLD, M_ABORT, M_ASK, /* network: may be lost */
    C_S_CHECKPOINT, C_S_GRANT, C_S_READ, C_S_TAKE_BACK, C_S_RESUME,             /* completions: come, in any order */
    C_D_ACCEPT, C_D_RETURN, C_D_READ, C_D_CONT,
    C_D_OLD_READ,                                                               /* it has found held(S), and answers late */
    L_GRANT,                                                                    /* outcome unknown, may land late */
};
#define BIT(n) (1u << (n))
#define NETWORK (BIT(M_PREPARE) | BIT(M_PREPARED) | BIT(M_READY) | BIT(M_REFUSED) | BIT(M_ACCEPT) | BIT(M_RUNS) | BIT(M_COLD) | \
                 BIT(M_ABORT) | BIT(M_ASK))

struct world {
    struct source source;
    struct dest dest;
    bool dest_exists;
    bool d_dead;                /* the host */
    bool continued;             /* the CPUs at D have run with the migrated memory */
    uint8_t record, s_qemu, d_qemu;
    uint8_t losses;             /* how many faults may still happen */
    uint32_t flying;
};

#define WORLDS_MAX (1u << 22)
static struct world *worlds;
static uint32_t world_count, *table;
static uint8_t *ends;           /* of worlds[n]: an end can be reached from it */
static struct { uint32_t from; const char *event; } *came;  /* how worlds[n] was reached first */
static uint32_t present;
static const char *present_event;
static bool asking, answer;     /* add() only looks whether an end can be reached from what it is given */

static uint64_t
hash_world(const struct world *world)
{
    const uint8_t *at = (const uint8_t *)world;
    uint64_t hash = 0xcbf29ce484222325ull;
    for (size_t i = 0; i < sizeof *world; i++)
        hash = (hash ^ at[i]) * 0x100000001b3ull;
    return hash;
}

/* The same world with zero padding and zero times: times do not matter for what is possible, as a tick may come early or late. */
static void
canonical(const struct world *from, struct world *ret_to)
{
    memset(ret_to, 0, sizeof *ret_to);
    ret_to->source.state = from->source.state;
    ret_to->source.outcome = from->source.outcome;
    ret_to->source.deadlines = source_deadlines_default;
    ret_to->source.cancelled = from->source.cancelled;
    ret_to->source.d_ready = from->source.d_ready;
    ret_to->source.qemu_ran_out = from->source.qemu_ran_out;
    ret_to->dest.state = from->dest.state;
    ret_to->dest.deadlines = dest_deadlines_default;
    ret_to->dest.tries = from->dest.tries;
    ret_to->dest.accept_wanted = from->dest.accept_wanted;
    ret_to->dest.accept_unknown = from->dest.accept_unknown;
    ret_to->dest.qemu_gone = from->dest.qemu_gone;
    ret_to->dest_exists = from->dest_exists;
    ret_to->d_dead = from->d_dead;
    ret_to->continued = from->continued;
    ret_to->record = from->record;
    ret_to->s_qemu = from->s_qemu;
    ret_to->d_qemu = from->d_qemu;
    ret_to->losses = from->losses;
    ret_to->flying = from->flying;
}

static void
add(struct world reached)
{
    struct world world;
    canonical(&reached, &world);
    uint32_t at = (uint32_t)hash_world(&world) & (2 * WORLDS_MAX - 1);
    for (; table[at]; at = (at + 1) & (2 * WORLDS_MAX - 1))
        if (memcmp(&worlds[table[at] - 1], &world, sizeof world) == 0) {
            answer |= asking && ends[table[at] - 1];
            return;
        }
    assert_false(asking);
    assert_true(world_count < WORLDS_MAX);
    memcpy(&worlds[world_count], &world, sizeof world);
    came[world_count].from = present;
    came[world_count].event = present_event;
    table[at] = ++world_count;
}

/* Prints how a world was reached, first step first. */
static void
transcript(uint32_t n)
{
    const struct world *world = &worlds[n];
    if (n)
        transcript(came[n].from);
    printf("# %-16s source %-11s QEMU %d | dest %-9s QEMU %d | record %d | flying %#x\n", n ? came[n].event : "",
           source_state_name(world->source.state), world->s_qemu,
           world->dest_exists ? dest_state_name(world->dest.state) : "-", world->d_qemu, world->record, world->flying);
}

static void
check(uint32_t n)
{
    const struct world *world = &worlds[n];
    bool bad = (world->s_qemu == Q_RUNS && world->record != HELD_S) || (world->d_qemu == Q_RUNS && world->record != HELD_D);
    bool lies = world->source.outcome == SOURCE_MOVED && !world->continued;
    if (bad || lies)
        transcript(n);
    if (lies)
        fail_msg("success is reported for a guest that has not continued");
    bool s_runs = world->s_qemu == Q_RUNS, d_runs = world->d_qemu == Q_RUNS;
    if (s_runs && d_runs)
        fail_msg("two run: source %s, destination %s", source_state_name(world->source.state),
                 dest_state_name(world->dest.state));
    if (s_runs && world->record != HELD_S)
        fail_msg("source runs without the record: %s", source_state_name(world->source.state));
    if (d_runs && world->record != HELD_D)
        fail_msg("destination runs without the record: %s", dest_state_name(world->dest.state));
}

static void
do_source(struct world *world, unsigned actions)
{
    if (actions & SOURCE_DO_PREPARE_D) world->flying |= BIT(M_PREPARE);
    if (actions & SOURCE_DO_CHECKPOINT) world->flying |= BIT(C_S_CHECKPOINT);
    if (actions & SOURCE_DO_TELL_D) world->flying |= BIT(M_ACCEPT);
    if (actions & SOURCE_DO_ABORT_D) world->flying |= BIT(M_ABORT);
    if (actions & SOURCE_DO_GRANT) world->flying |= BIT(C_S_GRANT);
    if (actions & SOURCE_DO_READ_RECORD) world->flying |= BIT(C_S_READ);
    if (actions & SOURCE_DO_TAKE_BACK) world->flying |= BIT(C_S_TAKE_BACK);
    if (actions & SOURCE_DO_RESUME) world->flying |= BIT(C_S_RESUME);
    if (actions & SOURCE_DO_QUIT) world->s_qemu = Q_DEAD;
    if ((actions & SOURCE_DO_CONTINUE) && world->s_qemu == Q_PRE_SWITCHOVER && world->d_qemu == Q_WAITS) {
        /* QEMU sends the rest; D has it when S hears "completed" (return path). */
        world->s_qemu = Q_SENT;
        world->d_qemu = Q_READY;
    }
}

static void
source_event(struct world world, enum source_event event, uint64_t now_ns)
{
    do_source(&world, source_step(&world.source, event, now_ns));
    present_event = source_event_name(event);
    add(world);
}

static void
do_dest(struct world *world, unsigned actions)
{
    if (actions & DEST_DO_OPEN) world->d_qemu = Q_WAITS;
    if (actions & DEST_DO_TELL_PREPARED) world->flying |= BIT(M_PREPARED);
    if (actions & DEST_DO_TELL_READY) world->flying |= BIT(M_READY);
    if (actions & DEST_DO_TELL_REFUSED) world->flying |= BIT(M_REFUSED);
    if (actions & DEST_DO_TELL_RUNS) world->flying |= BIT(M_RUNS);
    if (actions & DEST_DO_TELL_COLD) world->flying |= BIT(M_COLD);
    if (actions & DEST_DO_ACCEPT) world->flying |= BIT(C_D_ACCEPT);
    if (actions & DEST_DO_RETURN) world->flying |= BIT(C_D_RETURN);
    if ((actions & DEST_DO_READ_RECORD) && !(world->flying & BIT(C_D_OLD_READ))) world->flying |= BIT(C_D_READ);
    if (actions & DEST_DO_CONT) world->flying |= BIT(C_D_CONT);
    if (actions & DEST_DO_ASK_SOURCE) world->flying |= BIT(M_ASK);
    if (actions & DEST_DO_KILL) world->d_qemu = Q_DEAD;
    if (actions & DEST_DO_START_COLD) world->d_qemu = Q_RUNS;
}

static void
dest_event(struct world world, enum dest_event event, uint64_t now_ns)
{
    do_dest(&world, dest_step(&world.dest, event, now_ns));
    present_event = dest_event_name(event);
    add(world);
}

static void
deliver_network(struct world world, unsigned message)
{
    world.flying &= ~BIT(message);
    switch (message) {
    case M_PREPARE:
        if (world.dest_exists || world.d_dead)
            break;
        world.dest_exists = true;
        do_dest(&world, dest_init(&world.dest, &dest_deadlines_default, 0));
        dest_event(world, DEST_EV_OPENED, 0);
        return;
    case M_ACCEPT: case M_ABORT:
        if (world.d_dead)
            break;
        if (!world.dest_exists) {       /* it restarted and knows nothing, or never began */
            world.flying |= BIT(M_REFUSED) | BIT(C_D_RETURN);
            break;
        }
        dest_event(world, message == M_ACCEPT ? DEST_EV_ACCEPT : DEST_EV_ABORT, 0);
        return;
    case M_ASK:
        if (world.source.state == SOURCE_FAILED)
            world.flying |= BIT(M_ABORT);
        break;
    case M_PREPARED: source_event(world, SOURCE_EV_PREPARED, 0); return;
    case M_READY:    source_event(world, SOURCE_EV_D_READY, 0); return;
    case M_REFUSED:  source_event(world, SOURCE_EV_D_REFUSED, 0); return;
    case M_RUNS:     source_event(world, SOURCE_EV_D_RUNS, 0); return;
    case M_COLD:     source_event(world, SOURCE_EV_D_COLD, 0); return;
    }
    add(world);
}

/* A change of the record, with its three faces: done and told, done but unknown, not done. */
static void
change_record(struct world world, unsigned completion)
{
    world.flying &= ~BIT(completion);
    bool possible = (completion == C_S_GRANT && world.record == HELD_S) ||
                    (completion == C_S_TAKE_BACK && (world.record == HELD_S || world.record == RETURNED ||
                                                     (world.record == GRANTED && world.d_dead))) ||
                    (completion == C_D_ACCEPT && world.record == GRANTED) ||
                    (completion == C_D_RETURN && world.record == GRANTED);
    struct world done = world;
    static const uint8_t result[] = { [C_S_GRANT] = GRANTED, [C_S_TAKE_BACK] = HELD_S, [C_D_ACCEPT] = HELD_D,
                                      [C_D_RETURN] = RETURNED };
    if (possible)
        done.record = result[completion];
    if (possible && completion == C_S_TAKE_BACK) {
        /* Grants on their way compare with the old token now. */
        done.flying &= ~BIT(L_GRANT);
        if (done.flying & BIT(C_S_GRANT)) {
            done.flying &= ~BIT(C_S_GRANT);
            (void)source_step(&done.source, SOURCE_EV_GRANT_FAILED, 0);
        }
    }
    switch (completion) {
    case C_S_GRANT:
        source_event(done, possible ? SOURCE_EV_GRANT_OK : SOURCE_EV_GRANT_FAILED, 0);
        if (world.losses && possible) {
            done.losses--, world.losses--;
            source_event(done, SOURCE_EV_GRANT_UNKNOWN, 0);
            world.flying |= BIT(L_GRANT);
            source_event(world, SOURCE_EV_GRANT_UNKNOWN, 0);
        }
        break;
    case C_S_TAKE_BACK:
        source_event(done, possible ? SOURCE_EV_TAKEN_BACK : SOURCE_EV_TAKE_BACK_FAILED, 0);
        if (world.losses && possible) {
            done.losses--;
            source_event(done, SOURCE_EV_TAKE_BACK_FAILED, 0);
        }
        break;
    case C_D_ACCEPT:
        dest_event(done, possible ? DEST_EV_ACCEPTED : DEST_EV_ACCEPT_FAILED, 0);
        if (world.losses && possible) {
            done.losses--, world.losses--;
            dest_event(done, DEST_EV_ACCEPT_UNKNOWN, 0);
            dest_event(world, DEST_EV_ACCEPT_UNKNOWN, 0);
        }
        break;
    case C_D_RETURN:
        dest_event(done, possible ? DEST_EV_RETURNED : DEST_EV_RETURN_FAILED, 0);
        break;
    }
}

static void
complete_source(struct world world, unsigned completion)
{
    static const enum source_event read[] = { [HELD_S] = SOURCE_EV_RECORD_HELD, [GRANTED] = SOURCE_EV_RECORD_GRANTED,
        [RETURNED] = SOURCE_EV_RECORD_RETURNED, [HELD_D] = SOURCE_EV_RECORD_MOVED, [NOBODY] = SOURCE_EV_RECORD_MOVED };
    if (completion == C_S_GRANT || completion == C_S_TAKE_BACK) {
        change_record(world, completion);
        return;
    }
    world.flying &= ~BIT(completion);
    switch (completion) {
    case C_S_CHECKPOINT:
        source_event(world, SOURCE_EV_CHECKPOINTED, 0);
        if (world.losses) {
            world.losses--;
            source_event(world, SOURCE_EV_CHECKPOINT_FAILED, 0);
        }
        break;
    case C_S_READ:
        source_event(world, read[world.record], 0);
        break;
    case C_S_RESUME:
        if (world.s_qemu == Q_DEAD)     /* or it is started again */
            source_event(world, SOURCE_EV_RESUME_FAILED, 0);
        world.s_qemu = Q_RUNS;
        source_event(world, SOURCE_EV_RESUMED, 0);
        break;
    }
}

static void
complete_dest(struct world world, unsigned completion)
{
    static const enum dest_event read[] = { [HELD_S] = DEST_EV_RECORD_THEIRS, [GRANTED] = DEST_EV_RECORD_GRANTED,
        [RETURNED] = DEST_EV_RECORD_OTHER, [HELD_D] = DEST_EV_RECORD_MINE, [NOBODY] = DEST_EV_RECORD_OTHER };
    if (completion == C_D_ACCEPT || completion == C_D_RETURN) {
        change_record(world, completion);
        return;
    }
    world.flying &= ~BIT(completion);
    if (completion == C_D_READ) {
        dest_event(world, read[world.record], 0);
        if (world.record == HELD_S) {
            world.flying |= BIT(C_D_OLD_READ);
            present_event = "slow read";
            add(world);
        }
        return;
    }
    if (completion == C_D_OLD_READ) {
        dest_event(world, DEST_EV_RECORD_THEIRS, 0);
        return;
    }
    if (world.d_qemu != Q_DEAD) {       /* cont */
        struct world runs = world;
        runs.continued |= world.d_qemu == Q_READY;
        runs.d_qemu = Q_RUNS;
        dest_event(runs, DEST_EV_RUNS, 0);
    }
    if (world.losses || world.d_qemu == Q_DEAD) {
        world.losses -= world.losses > 0;
        dest_event(world, DEST_EV_CONT_FAILED, 0);
    }
}

static void
land_late(struct world world)
{
    world.flying &= ~BIT(L_GRANT);
    if (world.record == HELD_S)
        world.record = GRANTED;
    present_event = "late grant";
    add(world);
}

/* What QEMU does by itself. */
static void
qemu_moves(struct world world)
{
    struct world next = world;
    if (world.source.state == SOURCE_COPYING && world.s_qemu == Q_RUNS) {
        next.s_qemu = Q_PRE_SWITCHOVER;
        source_event(next, SOURCE_EV_PRE_SWITCHOVER, 0);
    }
    if (world.s_qemu == Q_SENT && (world.source.state == SOURCE_FINISHING || world.source.state == SOURCE_CANCELLING))
        source_event(world, SOURCE_EV_COMPLETED, 0);
    if (world.s_qemu == Q_PRE_SWITCHOVER && (world.source.state == SOURCE_CANCELLING || world.d_qemu == Q_DEAD)) {
        next = world;           /* cancelled or failed: the source resumes by itself */
        next.s_qemu = Q_RUNS;
        source_event(next, SOURCE_EV_QEMU_FAILED, 0);
    }
    if (world.s_qemu == Q_RUNS && world.source.state == SOURCE_CANCELLING)
        source_event(world, SOURCE_EV_QEMU_FAILED, 0);
    if (world.s_qemu == Q_DEAD && (world.source.state == SOURCE_COPYING || world.source.state == SOURCE_FINISHING ||
                                   world.source.state == SOURCE_CANCELLING))
        source_event(world, SOURCE_EV_QEMU_FAILED, 0);
    if (world.dest_exists && !world.d_dead && world.d_qemu == Q_READY && world.dest.state == DEST_RECEIVING)
        dest_event(world, DEST_EV_STATE_COMPLETE, 0);
}

static void
faults(struct world world)
{
    if (!world.losses)
        return;
    world.losses--;
    for (unsigned n = 0; n < 32; n++)
        if (world.flying & NETWORK & BIT(n)) {
            struct world lost = world;
            lost.flying &= ~BIT(n);
            add(lost);
        }
    if (!world.d_dead && world.d_qemu != Q_NONE && world.d_qemu != Q_DEAD) {
        struct world gone = world;
        gone.d_qemu = Q_DEAD;
        dest_event(gone, DEST_EV_QEMU_GONE, 0);
        struct world dead = gone;       /* the whole host */
        dead.d_dead = true;
        dead.flying &= ~(BIT(C_D_ACCEPT) | BIT(C_D_RETURN) | BIT(C_D_READ) | BIT(C_D_OLD_READ) | BIT(C_D_CONT));
        if (dead.record == HELD_D)
            dead.record = NOBODY;       /* recovered: a matter for failover */
        source_event(dead, SOURCE_EV_D_LOST, 0);
    }
    if (world.s_qemu != Q_DEAD) {
        struct world gone = world;
        gone.s_qemu = Q_DEAD;
        source_event(gone, SOURCE_EV_QEMU_GONE, 0);
        add(gone);                      /* it is noticed later, or not any more */
    }
    source_event(world, SOURCE_EV_CANCEL, 0);
    source_event(world, SOURCE_EV_D_LOST, 0);       /* D lives, and the network does not hear it */
    /* botellad at S restarts: completions of the old life are lost, the step begins again from what it finds. */
    struct world restarted = world;
    restarted.flying &= ~(BIT(C_S_CHECKPOINT) | BIT(C_S_GRANT) | BIT(C_S_READ) | BIT(C_S_TAKE_BACK) | BIT(C_S_RESUME));
    if (world.source.state != SOURCE_IDLE && world.source.state != SOURCE_DONE && world.source.state != SOURCE_FAILED &&
        world.s_qemu != Q_DEAD) {
        do_source(&restarted, source_adopt(&restarted.source, &source_deadlines_default, world.s_qemu == Q_SENT, 0));
        add(restarted);
    }
    if (world.dest_exists && !world.d_dead && (world.d_qemu == Q_READY || world.d_qemu == Q_WAITS)) {
        restarted = world;
        restarted.flying &= ~(BIT(C_D_ACCEPT) | BIT(C_D_RETURN) | BIT(C_D_READ) | BIT(C_D_OLD_READ) | BIT(C_D_CONT));
        do_dest(&restarted, dest_adopt(&restarted.dest, &dest_deadlines_default, world.d_qemu == Q_READY, 0));
        add(restarted);
    }
}

static void
successors(const struct world *world)
{
    const uint64_t late_ns = 3600 * NS_PER_S;
    for (unsigned n = 0; n < 32; n++) {
        if (!(world->flying & BIT(n)))
            continue;
        if (n <= M_ASK)
            deliver_network(*world, n);
        else if (n <= C_S_RESUME)
            complete_source(*world, n);
        else if (n == L_GRANT)
            land_late(*world);
        else if (!world->d_dead)
            complete_dest(*world, n);
    }
    qemu_moves(*world);
    source_event(*world, SOURCE_EV_TICK, late_ns);
    source_event(*world, SOURCE_EV_TICK, 300 * NS_PER_MS);
    if (world->dest_exists && !world->d_dead) {
        dest_event(*world, DEST_EV_TICK, late_ns);
        dest_event(*world, DEST_EV_TICK, 600 * NS_PER_MS);
    }
    faults(*world);
}

static void
begin(struct world *world, unsigned losses)
{
    memset(world, 0, sizeof *world);
    source_init(&world->source, &source_deadlines_default);
    world->record = HELD_S;
    world->s_qemu = Q_RUNS;
    world->losses = (uint8_t)losses;
    do_source(world, source_step(&world->source, SOURCE_EV_START, 0));
}

static uint32_t
explore(unsigned losses)
{
    struct world first;
    memset(table, 0, 2 * WORLDS_MAX * sizeof *table);
    world_count = 0;
    begin(&first, losses);
    add(first);
    for (uint32_t n = 0; n < world_count; n++) {
        struct world world = worlds[n];
        check(n);
        present = n;
        successors(&world);
    }
    return world_count;
}

static void
every_order_of_events_keeps_one_writer(void **state)
{
    (void)state;
    for (unsigned losses = 0; losses <= 3; losses++) {
        uint32_t count = explore(losses);
        printf("# %u faults: %u states\n", losses, count);
        assert_true(count > 50);
    }
}

/* Over on both sides, and the guest is somebody's: it runs, or its death is a matter for restart in place or failover. */
static bool
is_end(const struct world *world)
{
    if (world->source.state != SOURCE_DONE && world->source.state != SOURCE_FAILED)
        return false;
    if (world->dest_exists && !world->d_dead && world->dest.state < DEST_RUNNING)
        return false;
    bool s_has = world->record == HELD_S && (world->s_qemu == Q_RUNS || world->s_qemu == Q_DEAD ||
                                             world->source.outcome == SOURCE_STOPPED);
    bool d_has = world->record == NOBODY || (world->record == HELD_D && world->dest.state >= DEST_RUNNING);
    return s_has || d_has;
}

static void
an_end_can_always_be_reached(void **state)
{
    (void)state;
    uint32_t count = explore(2);
    memset(ends, 0, WORLDS_MAX);
    for (bool changed = true; changed;) {
        changed = false;
        for (uint32_t n = count; n-- > 0;) {
            if (ends[n] || worlds[n].losses)
                continue;
            asking = true;
            answer = is_end(&worlds[n]);
            if (!answer) {
                struct world world = worlds[n];
                successors(&world);
            }
            asking = false;
            ends[n] = answer;
            changed |= answer;
        }
    }
    for (uint32_t n = 0; n < count; n++)
        if (!worlds[n].losses && !ends[n]) {
            transcript(n);
            fail_msg("stuck: source %s (QEMU %d), destination %s (QEMU %d), record %d, flying %#x, d_dead %d",
                     source_state_name(worlds[n].source.state), worlds[n].s_qemu,
                     worlds[n].dest_exists ? dest_state_name(worlds[n].dest.state) : "none", worlds[n].d_qemu,
                     worlds[n].record, worlds[n].flying, worlds[n].d_dead);
        }
}

static void
without_faults_the_guest_arrives(void **state)
{
    (void)state;
    uint32_t count = explore(0), moved = 0;
    for (uint32_t n = 0; n < count; n++)
        if (worlds[n].source.outcome == SOURCE_MOVED && worlds[n].dest.state == DEST_RUNNING)
            moved++;
    assert_true(moved > 0);
}

static void
without_faults_no_accepted_guest_is_thrown_away(void **state)
{
    (void)state;
    uint32_t count = explore(0);
    for (uint32_t n = 0; n < count; n++)
        if (worlds[n].record == HELD_D && worlds[n].dest.state == DEST_GONE) {
            transcript(n);
            fail_msg("the destination holds the record, and has given up");
        }
}

/* Until the accept is complete, the mount shows a record that names this host as free. */
static void
only_an_unknown_accept_is_decided_by_a_read(void **state)
{
    (void)state;
    struct dest dest;
    (void)dest_adopt(&dest, &dest_deadlines_default, true, 0);
    assert_int_equal(dest_step(&dest, DEST_EV_ACCEPT, 0), DEST_DO_ACCEPT);
    assert_int_equal(dest_step(&dest, DEST_EV_RECORD_OTHER, 0), 0);

    assert_int_equal(dest_step(&dest, DEST_EV_ACCEPT_UNKNOWN, 0), DEST_DO_READ_RECORD);
    assert_int_equal(dest_step(&dest, DEST_EV_RECORD_GRANTED, 0), DEST_DO_ACCEPT);
    assert_int_equal(dest_step(&dest, DEST_EV_RECORD_OTHER, 0), 0);

    assert_int_equal(dest_step(&dest, DEST_EV_ACCEPT_UNKNOWN, 0), DEST_DO_READ_RECORD);
    assert_int_equal(dest_step(&dest, DEST_EV_RECORD_OTHER, 0), DEST_DO_KILL | DEST_DO_TELL_REFUSED);
}

static void
an_allowed_move_only(void **state)
{
    (void)state;
    struct source source;
    source_init(&source, &source_deadlines_default);
    assert_int_equal(source_step(&source, SOURCE_EV_GRANT_OK, 0), 0);
    assert_int_equal(source.state, SOURCE_IDLE);
    assert_true(source_may_run(&source));
}

static int
setup(void **state)
{
    (void)state;
    worlds = malloc((size_t)WORLDS_MAX * sizeof *worlds);
    table = malloc(2 * (size_t)WORLDS_MAX * sizeof *table);
    ends = malloc(WORLDS_MAX);
    came = malloc((size_t)WORLDS_MAX * sizeof *came);
    return worlds && table && ends && came ? 0 : -1;
}

static int
teardown(void **state)
{
    (void)state;
    free(worlds);
    free(table);
    free(ends);
    free(came);
    return 0;
}

static void
cont_is_not_waited_for_for_ever(void **state)
{
    (void)state;
    struct dest dest;
    uint64_t now_ns = 0, step_ns = dest_deadlines_default.cont_ms * NS_PER_MS;
    (void)dest_adopt(&dest, &dest_deadlines_default, true, now_ns);
    assert_int_equal(dest_step(&dest, DEST_EV_RECORD_MINE, now_ns), DEST_DO_CONT);
    for (unsigned tries = 1; tries < dest_deadlines_default.cont_tries; tries++) {
        assert_int_equal(dest_step(&dest, DEST_EV_TICK, now_ns + step_ns - 1), 0);
        now_ns += step_ns;
        assert_int_equal(dest_step(&dest, DEST_EV_TICK, now_ns), DEST_DO_CONT);
    }
    now_ns += step_ns;
    assert_int_equal(dest_step(&dest, DEST_EV_TICK, now_ns), DEST_DO_KILL | DEST_DO_START_COLD | DEST_DO_TELL_COLD);
    assert_int_equal(dest.state, DEST_COLD);
}

static struct source
confirming(void)
{
    struct source source;
    (void)source_adopt(&source, &source_deadlines_default, true, 0);
    assert_int_equal(source_step(&source, SOURCE_EV_RECORD_MOVED, 0), SOURCE_DO_QUIT | SOURCE_DO_ASK_D);
    assert_int_equal(source_step(&source, SOURCE_EV_QEMU_GONE, 0), 0);
    assert_false(source_may_run(&source));
    return source;
}

static void
only_the_destination_tells_the_outcome(void **state)
{
    static const struct { enum source_event word; enum source_outcome outcome; } words[] = {
        { SOURCE_EV_D_RUNS, SOURCE_MOVED }, { SOURCE_EV_D_COLD, SOURCE_REBOOTED }, { SOURCE_EV_D_REFUSED, SOURCE_UNCONFIRMED },
    };
    (void)state;
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        struct source source = confirming();
        assert_int_equal(source_step(&source, words[i].word, 0), SOURCE_DO_REPORT);
        assert_int_equal(source.outcome, words[i].outcome);
    }
}

static void
the_wait_for_its_word_ends(void **state)
{
    (void)state;
    for (int busy = 0; busy < 2; busy++) {
        struct source source = confirming();
        uint32_t ms = 0;
        do {
            ms += 1000;
            (void)source_step(&source, busy ? SOURCE_EV_D_BUSY : SOURCE_EV_D_LOST, ms * NS_PER_MS);
        } while (source_step(&source, SOURCE_EV_TICK, ms * NS_PER_MS) == SOURCE_DO_ASK_D);
        assert_int_equal(ms, busy ? source.deadlines.finish_ms : source.deadlines.confirm_ms);
        assert_int_equal(source.outcome, SOURCE_UNCONFIRMED);
    }
}

static void
a_downtime_that_nobody_has_seen_is_not_told(void **state)
{
    (void)state;
    int64_t took_ns = 20, ran_before_ns = -30, downtime_ns = 0;
    assert_true(source_downtime(1000, 1100, &took_ns, &downtime_ns));
    assert_int_equal(downtime_ns, 120);
    assert_true(source_downtime(1000, 1100, &ran_before_ns, &downtime_ns));
    assert_int_equal(downtime_ns, 70);
    assert_false(source_downtime(1000, 1100, NULL, &downtime_ns));     /* the record says it, D is silent */
    assert_false(source_downtime(0, 1100, &took_ns, &downtime_ns));    /* a botellad that was restarted since */
    assert_false(source_downtime(1000, 0, &took_ns, &downtime_ns));
    assert_false(source_downtime(1000, 1010, &ran_before_ns, &downtime_ns));
}

/* Pings that the guest's memory has drowned are not heard again at the moment when all of it is there. */
static void
silence_is_no_loss_as_long_as_there_are_other_signs(void **state)
{
    static const enum source_state sending[] = { SOURCE_COPYING, SOURCE_FINISHING }, sent[] = { SOURCE_WAITING, SOURCE_GRANTED };
    const uint64_t at_ns = 1000 * NS_PER_S;
    (void)state;
    for (int i = 0; i < 2; i++) {
        struct source source = { .state = sending[i], .entered_ns = at_ns };
        assert_false(source_misses_dest(&source, 0, at_ns + NS_PER_S - 1));
        assert_true(source_misses_dest(&source, 0, at_ns + NS_PER_S));
        assert_false(source_misses_dest(&source, at_ns + 5 * NS_PER_S, at_ns + 6 * NS_PER_S - 1));
        assert_true(source_misses_dest(&source, at_ns + 5 * NS_PER_S, at_ns + 6 * NS_PER_S));
        source = (struct source){ .state = sent[i], .entered_ns = at_ns };
        assert_false(source_misses_dest(&source, at_ns - 9 * NS_PER_S, at_ns));
        assert_true(source_misses_dest(&source, at_ns - 9 * NS_PER_S, at_ns + NS_PER_S));
    }
    assert_false(source_misses_dest(&(struct source){ .state = SOURCE_DOUBT }, 0, at_ns));
}

static void
a_slow_array_costs_no_guest_its_memory(void **state)
{
    (void)state;
    struct dest dest;
    uint64_t hour_ns = 3600 * NS_PER_S, step_ns = dest_deadlines_default.cont_ms * NS_PER_MS;
    (void)dest_adopt(&dest, &dest_deadlines_default, true, 0);
    assert_int_equal(dest_step(&dest, DEST_EV_RECORD_MINE, 0), DEST_DO_CONT);
    dest_extend(&dest, hour_ns);
    assert_int_equal(dest_step(&dest, DEST_EV_TICK, hour_ns + step_ns - 1), 0);
    assert_int_equal(dest_step(&dest, DEST_EV_TICK, hour_ns + step_ns), DEST_DO_CONT);
    assert_int_equal(dest_step(&dest, DEST_EV_TICK, hour_ns + 2 * step_ns), DEST_DO_CONT);
}

static void
the_copy_ends_at_its_limit(void **state)
{
    (void)state;
    for (int pause = 0; pause < 2; pause++) {
        struct source source;
        source_init(&source, &source_deadlines_default);
        source.deadlines.copy_ms = 10000;
        source.pause_at_limit = pause;
        (void)source_step(&source, SOURCE_EV_START, 0);
        (void)source_step(&source, SOURCE_EV_PREPARED, 0);
        source_extend(&source, 100 * NS_PER_S);         /* a slow array extends the checkpoint, ... */
        assert_int_equal(source_step(&source, SOURCE_EV_TICK, 100 * NS_PER_S), 0);
        assert_int_equal(source_step(&source, SOURCE_EV_CHECKPOINTED, 100 * NS_PER_S), SOURCE_DO_MIGRATE);
        source_extend(&source, 100 * NS_PER_S);         /* ... but not the limit */
        assert_int_equal(source_step(&source, SOURCE_EV_TICK, 109 * NS_PER_S), 0);
        unsigned actions = source_step(&source, SOURCE_EV_TICK, 110 * NS_PER_S);
        if (pause) {
            assert_int_equal(actions, SOURCE_DO_PAUSE);
            assert_int_equal(source_step(&source, SOURCE_EV_SENT, 160 * NS_PER_S), 0);
            assert_int_equal(source_step(&source, SOURCE_EV_TICK, 219 * NS_PER_S), 0);
            actions = source_step(&source, SOURCE_EV_TICK, 220 * NS_PER_S);
        }
        assert_int_equal(actions, SOURCE_DO_CANCEL_QEMU | SOURCE_DO_ABORT_D);
        assert_true(source_step(&source, SOURCE_EV_QEMU_FAILED, 220 * NS_PER_S) & SOURCE_DO_RESUME);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cont_is_not_waited_for_for_ever),
        cmocka_unit_test(a_slow_array_costs_no_guest_its_memory),
        cmocka_unit_test(the_copy_ends_at_its_limit),
        cmocka_unit_test(only_the_destination_tells_the_outcome),
        cmocka_unit_test(the_wait_for_its_word_ends),
        cmocka_unit_test(a_downtime_that_nobody_has_seen_is_not_told),
        cmocka_unit_test(silence_is_no_loss_as_long_as_there_are_other_signs),
        cmocka_unit_test(every_order_of_events_keeps_one_writer),
        cmocka_unit_test(an_end_can_always_be_reached),
        cmocka_unit_test(without_faults_the_guest_arrives),
        cmocka_unit_test(without_faults_no_accepted_guest_is_thrown_away),
        cmocka_unit_test(only_an_unknown_accept_is_decided_by_a_read),
        cmocka_unit_test(an_allowed_move_only),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
