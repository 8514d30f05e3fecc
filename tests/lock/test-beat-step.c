/* SPDX-License-Identifier: GPL-2.0-or-later */
/* beat_step(): one observer (slot 0), told what it sees; times in ms. */
#include "tests/test.h"

#include "lock/beat_step.h"
#include "lock/timeouts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MS 1000000ull
#define SLOTS 4
#define BEAT 100
#define SUSPECT 1000
#define LEASE 4000
#define GAP 500
#define DEAD 4600

struct world {
    struct beat_state state;
    struct beat_sight sights[SLOTS];
    uint64_t now;                       /* ms */
    char said[4096];
};

static const char *const act_names[] = {
    [BEAT_ACT_JOINED] = "joined", [BEAT_ACT_LEFT] = "left", [BEAT_ACT_RECOVERED] = "recovered", [BEAT_ACT_LATE] = "late",
    [BEAT_ACT_BACK] = "back", [BEAT_ACT_RECOVER] = "recover", [BEAT_ACT_LOST] = "lost",
};

static void
feed(struct world *w, struct beat_event event)
{
    struct beat_action actions[BEAT_ACTIONS_MAX];
    unsigned count = beat_step(&w->state, &event, w->now * MS, actions);
    for (unsigned i = 0; i < count; i++) {
        size_t length = strlen(w->said);
        if (actions[i].act == BEAT_ACT_LOST)
            snprintf(w->said + length, sizeof w->said - length, "[%d] lost %d ", (int)w->now, actions[i].error);
        else
            snprintf(w->said + length, sizeof w->said - length, "[%d] %s %u ", (int)w->now, act_names[actions[i].act],
                     actions[i].slot);
    }
}

static void
put_active(struct world *w, uint16_t slot, uint32_t generation)
{
    struct slot_state free_state;
    uint8_t uuid[16] = { (uint8_t)(slot + 1) };
    slot_state_init(&free_state, slot, 9);
    free_state.generation = generation;
    w->sights[slot].state = slot_state_joined(&free_state, uuid, "h", 1);
    w->sights[slot].beat_valid = true;
    w->sights[slot].beat_generation = generation;
    w->sights[slot].beat_incarnation = 1;
    w->sights[slot].beat_sequence = 1;
}

static struct world *
world_make(uint16_t self)
{
    struct world *w = calloc(1, sizeof *w);
    struct beat_config config = {
        .slot_count = SLOTS, .self = { .slot = self, .generation = 7 }, .incarnation = 1, .beat_ns = BEAT * MS,
        .suspect_ns = SUSPECT * MS, .lease_ns = LEASE * MS, .dead_ns = DEAD * MS, .gap_ns = GAP * MS, .network_counts = true,
        .grace_ns = 3 * LEASE * MS,
    };
    w->now = 10000;
    beat_init(&w->state, &config, w->now * MS);
    for (uint16_t i = 0; i < SLOTS; i++) {
        w->sights[i].state_valid = true;
        slot_state_init(&w->sights[i].state, i, 9);
    }
    if (self != LOCK_SLOT_NONE)
        put_active(w, self, 7);
    return w;
}

static void
scan(struct world *w)
{
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_SCANNED, .start_ns = w->now * MS, .sights = w->sights });
}

static void
renew(struct world *w)
{
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_RENEWED, .start_ns = w->now * MS });
}

static void
network(struct world *w, unsigned slot, bool silent)
{
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_NETWORK, .slot = slot, .silent_until_ns = silent ? LOCKSPACE_SILENT : 0 });
}

/* Rounds until 'ms'; in each the slots of 'alive' (bits) move. */
static void
run_until(struct world *w, uint64_t ms, unsigned alive)
{
    while (w->now + BEAT <= ms) {
        w->now += BEAT;
        for (unsigned i = 0; i < SLOTS; i++)
            if (alive & 1u << i)
                w->sights[i].beat_sequence++;
        renew(w);
        scan(w);
    }
}

static void
expect(struct world *w, const char *said)
{
    if (strcmp(w->said, said) != 0)
        fail_msg("said '%s', not '%s'", w->said, said);
    w->said[0] = 0;
}

/* The observer pauses for 0.7 s after each 'run_ms'.  Slot 1 is dead, and slot 2 lives. */
static void
test_hiccups_postpone_no_recovery_for_ever(void **unused)
{
    (void)unused;
    for (uint64_t run_ms = BEAT; run_ms < DEAD; run_ms += 3 * BEAT) {
        struct world *w = world_make(3);
        put_active(w, 1, 3);
        put_active(w, 2, 3);
        scan(w);
        uint64_t since_ms = w->now, limit_ms = 2 * (run_ms > SUSPECT + BEAT ? DEAD : DEAD + 3 * LEASE);
        for (uint64_t ran_ms = 0; !strstr(w->said, "recover 1") && w->now < since_ms + limit_ms; ran_ms += BEAT) {
            w->now += ran_ms % run_ms ? 0 : 700;
            run_until(w, w->now + BEAT, 4);
        }
        assert_in_range(w->now - since_ms, DEAD, limit_ms - 1);
        assert_null(strstr(w->said, "late 2"));
        free(w);
    }
}

/* While our own heartbeats fail, those of the others may fail too. */
static void
test_time_without_renewals_does_not_add_up(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    for (; w->now < 10000 + LEASE - 2 * BEAT; w->now += BEAT) {
        feed(w, (struct beat_event){ .kind = BEAT_EVENT_RENEW_FAILED });
        scan(w);
    }
    run_until(w, w->now + DEAD - 3 * BEAT, 0);
    assert_true(strstr(w->said, "late 1") && !strstr(w->said, "recover"));
    free(w);
}

static void
test_late_back_and_due(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    scan(w);
    expect(w, "[10000] joined 1 ");
    run_until(w, 12000, 2);
    expect(w, "");
    run_until(w, 13000, 0);
    expect(w, "[13000] late 1 ");
    assert_false(beat_may_recover(&w->state, 1, 3, w->now * MS));
    run_until(w, 13100, 2);
    expect(w, "[13100] back 1 ");
    run_until(w, 14100, 0);
    expect(w, "[14100] late 1 ");
    run_until(w, 17600, 0);
    expect(w, "");
    run_until(w, 17700, 0);                     /* 13100 + DEAD */
    expect(w, "[17700] recover 1 ");
    assert_true(beat_may_recover(&w->state, 1, 3, w->now * MS));
    assert_false(beat_may_recover(&w->state, 1, 2, w->now * MS));       /* another life */
    assert_false(beat_may_recover(&w->state, 1, 3, (w->now + GAP + 1) * MS));   /* we have not looked for long */
    free(w);
}

static void
test_silent_on_the_network_is_sooner(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    scan(w);
    run_until(w, 12000, 2);
    w->said[0] = 0;
    network(w, 1, true);
    expect(w, "");                              /* silent, but it beats: partitioned, and left alone */
    run_until(w, 14000, 2);
    expect(w, "");
    run_until(w, 15000, 0);
    expect(w, "[15000] late 1 [15000] recover 1 ");
    free(w);

    w = world_make(0);                          /* fence = time does not take the network's word */
    w->state.config.network_counts = false;
    put_active(w, 1, 3);
    scan(w);
    run_until(w, 12000, 2);
    network(w, 1, true);
    w->said[0] = 0;
    run_until(w, 16500, 0);
    expect(w, "[13000] late 1 ");
    run_until(w, 16600, 0);
    expect(w, "[16600] recover 1 ");
    free(w);
}

/* The word of who has won another volume runs out by itself. */
static void
test_a_word_with_an_end(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    scan(w);
    run_until(w, 12000, 2);
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_NETWORK, .slot = 1, .silent_until_ns = 13050 * MS });
    run_until(w, 13000, 0);
    assert_true(beat_may_recover(&w->state, 1, 3, 13049 * MS));
    assert_false(beat_may_recover(&w->state, 1, 3, 13050 * MS));
    w->said[0] = 0;
    run_until(w, 13100, 0);
    expect(w, "");
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_NETWORK, .slot = 1, .silent_until_ns = 14000 * MS });
    expect(w, "[13100] recover 1 ");
    run_until(w, 16500, 0);
    w->said[0] = 0;
    run_until(w, 16600, 0);                     /* dead without any word */
    expect(w, "[16600] recover 1 ");
    free(w);
}

/* An administrator's word ends a life that beats, and no other one; where nothing fences it counts for nothing. */
static void
test_forced(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    scan(w);
    run_until(w, 12000, 2);
    assert_false(beat_may_recover(&w->state, 1, 3, w->now * MS));
    w->state.peers[1].forced_generation = 2;    /* meant for an earlier life */
    assert_false(beat_may_recover(&w->state, 1, 3, w->now * MS));
    w->state.peers[1].forced_generation = 3;
    assert_true(beat_may_recover(&w->state, 1, 3, w->now * MS));
    assert_false(beat_may_recover(&w->state, 1, 4, w->now * MS));
    w->state.config.network_counts = false;
    assert_false(beat_may_recover(&w->state, 1, 3, w->now * MS));
    w->state.config.network_counts = true;
    w->said[0] = 0;
    w->sights[1].state = slot_state_freed(&w->sights[1].state, 2);     /* fenced and freed between two looks: it did not leave */
    scan(w);
    expect(w, "[12000] recovered 1 ");
    free(w);
}

static void
test_own_gap_gives_everybody_all_its_time(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    scan(w);
    run_until(w, 12000, 2);
    network(w, 1, true);
    w->said[0] = 0;
    w->now = 15500;                             /* the LUN was away for all; our lease just holds */
    renew(w);
    scan(w);
    expect(w, "");
    run_until(w, 16400, 0);
    expect(w, "");
    run_until(w, 16500, 0);
    expect(w, "[16500] late 1 [16500] recover 1 ");
    free(w);

    w = world_make(0);                          /* one failed renewal, or scan, does the same */
    put_active(w, 1, 3);
    scan(w);
    run_until(w, 12000, 2);
    network(w, 1, true);
    run_until(w, 12900, 0);
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_RENEW_FAILED });
    w->said[0] = 0;
    run_until(w, 13800, 0);
    expect(w, "");
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_SCAN_FAILED });
    run_until(w, 14700, 0);
    expect(w, "");
    run_until(w, 14800, 0);
    expect(w, "[14800] late 1 [14800] recover 1 ");
    free(w);
}

static void
test_due_is_taken_back_when_it_beats(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    scan(w);
    run_until(w, 12000, 2);
    network(w, 1, true);
    run_until(w, 13000, 0);
    assert_true(beat_may_recover(&w->state, 1, 3, w->now * MS));
    w->said[0] = 0;
    run_until(w, 13100, 2);
    expect(w, "[13100] back 1 ");
    assert_false(beat_may_recover(&w->state, 1, 3, w->now * MS));
    network(w, 1, false);
    run_until(w, 14100, 0);
    expect(w, "[14100] late 1 ");
    assert_false(beat_may_recover(&w->state, 1, 3, w->now * MS));       /* heard on the network */
    free(w);
}

static void
test_lease(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    assert_true(beat_lease_end_ns(&w->state) == 14000 * MS);
    w->now = 11000;
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_RENEWED, .start_ns = 10500 * MS });
    assert_true(beat_lease_end_ns(&w->state) == 14500 * MS);            /* from its start, not its end */
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_RENEWED, .start_ns = 10200 * MS });
    assert_true(beat_lease_end_ns(&w->state) == 14500 * MS);            /* an older one shortens nothing */
    w->now = 14499;
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_TICK });
    expect(w, "");
    w->now = 14500;
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_TICK });
    expect(w, "[14500] lost -1021 ");
    assert_true(beat_lease_end_ns(&w->state) == 0);
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_TICK });
    expect(w, "");                              /* once */
    free(w);
}

static void
test_late_renewal_does_not_revive(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    w->now = 14100;
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_RENEWED, .start_ns = 13900 * MS });
    expect(w, "[14100] lost -1021 ");
    assert_true(beat_lease_end_ns(&w->state) == 0);
    free(w);
}

static void
test_own_slot_in_other_hands(void **unused)
{
    (void)unused;
    for (int how = 0; how < 4; how++) {
        struct world *w = world_make(0);
        scan(w);
        expect(w, "");
        struct slot_state *own = &w->sights[0].state;
        if (how == 0)
            *own = slot_state_recovering(own, (struct lock_host){ 2, 5 }, 8);
        else if (how == 1)
            *own = slot_state_freed(own, 8);
        else if (how == 2)
            *own = slot_state_restarted(own, 8);
        else
            w->sights[0].state_valid = false;   /* unreadable: no news */
        w->now += BEAT;
        renew(w);
        scan(w);
        expect(w, how < 3 ? "[10100] lost -1020 " : "");
        free(w);
    }
}

/* The array has lost it.  The life that was there beats on. */
static void
test_state_that_cannot_be_read(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    scan(w);
    run_until(w, 10500, 2);
    expect(w, "[10000] joined 1 ");
    w->sights[1].state_valid = false;
    run_until(w, 13000, 2);
    expect(w, "");
    run_until(w, 13000 + SUSPECT, 0);
    expect(w, "[14000] late 1 ");
    free(w);
}

static void
test_who_leaves_and_who_is_recovered(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    put_active(w, 2, 3);
    scan(w);
    run_until(w, 10500, 6);
    w->said[0] = 0;
    w->sights[1].state = slot_state_freed(&w->sights[1].state, 5);
    run_until(w, 10600, 4);
    expect(w, "[10600] left 1 ");
    w->sights[2].state = slot_state_recovering(&w->sights[2].state, (struct lock_host){ 3, 1 }, 6);
    run_until(w, 10700, 0);
    expect(w, "[10700] late 2 ");
    struct lock_view view;
    beat_view(&w->state, &view);
    assert_int_equal(lock_view_life(&view, (struct lock_host){ 2, 3 }), LOCK_LIFE_FALLEN);
    w->sights[2].state = slot_state_freed(&w->sights[2].state, 7);
    run_until(w, 10800, 0);
    expect(w, "[10800] recovered 2 ");
    beat_view(&w->state, &view);
    assert_int_equal(lock_view_life(&view, (struct lock_host){ 2, 3 }), LOCK_LIFE_GONE);
    assert_int_equal(lock_view_life(&view, (struct lock_host){ 2, 4 }), LOCK_LIFE_ALIVE);   /* not yet seen by us */
    put_active(w, 2, 4);
    run_until(w, 10900, 4);
    expect(w, "[10900] joined 2 ");
    free(w);
}

/* Recovered by another host, which was sooner, between two looks: it did not leave, and its guests want a host. */
static void
test_recovered_between_two_looks(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    put_active(w, 2, 3);
    scan(w);
    run_until(w, 12000, 6);
    w->said[0] = 0;
    run_until(w, 12000 + SUSPECT - BEAT, 4);    /* one look before it is late for us */
    w->sights[1].state = slot_state_freed(&w->sights[1].state, 5);
    scan(w);
    expect(w, "[12900] recovered 1 ");
    network(w, 2, true);                        /* it beats, but nobody hears it; an administrator has it fenced elsewhere */
    w->sights[2].state = slot_state_freed(&w->sights[2].state, 6);
    scan(w);
    expect(w, "[12900] recovered 2 ");
    free(w);
}

static void
test_recoverer_dies(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    put_active(w, 2, 3);
    scan(w);
    w->sights[1].state = slot_state_recovering(&w->sights[1].state, (struct lock_host){ 2, 3 }, 6);
    run_until(w, 11000, 4);
    w->said[0] = 0;
    run_until(w, 13000, 4);
    expect(w, "");                              /* slot 2 is at work */
    network(w, 2, true);
    run_until(w, 14000, 0);
    expect(w, "[14000] late 2 [14000] recover 2 ");     /* first the recoverer */
    w->sights[2].state = slot_state_recovering(&w->sights[2].state, (struct lock_host){ 0, 7 }, 8);
    run_until(w, 14300, 0);
    assert_null(strstr(w->said, "recover 1"));          /* fenced, but its journal is not replayed yet */
    w->sights[2].state = slot_state_freed(&w->sights[2].state, 9);
    run_until(w, 14500, 0);
    assert_non_null(strstr(w->said, "recover 1"));      /* what it recovered is ours now */
    free(w);
}

static void
test_turns(void **unused)
{
    (void)unused;
    /* The same death, seen from slots 0 and 2, with slot 1 dead: slot 0 goes first. */
    uint64_t when[3];
    for (uint16_t self = 0; self <= 2; self += 2) {
        struct world *w = world_make(self);
        put_active(w, 1, 3);
        put_active(w, self == 0 ? 2 : 0, 3);
        scan(w);
        unsigned alive = 1u << (self == 0 ? 2 : 0);
        run_until(w, 12000, alive | 2);
        network(w, 1, true);
        w->said[0] = 0;
        while (!strstr(w->said, "recover 1"))
            run_until(w, w->now + BEAT, alive);
        when[self] = w->now;
        free(w);
    }
    assert_true(when[0] < when[2]);
    assert_true(when[2] <= when[0] + 2 * BEAT);
}

static void
test_smaller_party_waits(void **unused)
{
    (void)unused;
    uint64_t when[2];
    for (int small = 0; small < 2; small++) {
        struct world *w = world_make(0);
        put_active(w, 1, 3);
        put_active(w, 2, 3);
        put_active(w, 3, 3);
        scan(w);
        run_until(w, 12000, 14);
        network(w, 1, true);
        if (small) {
            network(w, 2, true);
            network(w, 3, true);
        }
        w->said[0] = 0;
        while (!strstr(w->said, "recover 1"))
            run_until(w, w->now + BEAT, 12);
        when[small] = w->now;
        free(w);
    }
    assert_true(when[1] >= when[0] + 2 * BEAT);
}

static void
test_old_beats_are_no_news(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    scan(w);
    run_until(w, 12000, 2);
    w->said[0] = 0;
    uint64_t newest = w->sights[1].beat_sequence;
    for (unsigned i = 0; i < 10; i++) {         /* an old block that lands late; a damaged one; one of another generation */
        w->sights[1].beat_sequence = newest - i % 3;
        w->sights[1].beat_valid = i % 4 != 0;
        w->sights[1].beat_generation = i % 5 ? 3 : 2;
        run_until(w, w->now + BEAT, 0);
    }
    expect(w, "[13000] late 1 ");
    free(w);
}

static void
test_joined_but_never_beat(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    w->sights[1].beat_generation = 2;           /* STATE is new, BEAT still its last life's */
    scan(w);
    run_until(w, 11000, 0);
    expect(w, "[10000] joined 1 [11000] late 1 ");
    run_until(w, 14600, 0);
    expect(w, "[14600] recover 1 ");
    free(w);
}

static void
test_restart_counts_as_a_sign_of_life(void **unused)
{
    (void)unused;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    scan(w);
    run_until(w, 12000, 2);
    run_until(w, 13500, 0);
    w->said[0] = 0;
    w->sights[1].state = slot_state_restarted(&w->sights[1].state, 44);
    run_until(w, 13600, 0);
    expect(w, "[13600] back 1 ");
    run_until(w, 14600, 0);
    expect(w, "[14600] late 1 ");
    free(w);
}

/* An heir goes on in the generation of the dead host, and nothing that was said of that one counts for it. */
static void
test_heir_of_a_silent_host(void **unused)
{
    (void)unused;
    const uint8_t heir[16] = { 77 };
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    scan(w);
    network(w, 1, true);
    w->state.peers[1].forced_generation = 3;
    w->sights[1].state = slot_state_restarted(&w->sights[1].state, 44);         /* that is still the dead one's */
    scan(w);
    assert_true(w->state.peers[1].silent);
    assert_true(beat_may_recover(&w->state, 1, 3, w->now * MS));
    w->sights[1].state = slot_state_inherited(&w->sights[1].state, heir, 45);
    w->sights[1].beat_incarnation = 3;
    run_until(w, 12000, 2);
    w->said[0] = 0;
    run_until(w, 16500, 0);
    expect(w, "[13000] late 1 ");
    run_until(w, 16600, 0);
    expect(w, "[16600] recover 1 ");
    free(w);
}

static void
test_who_only_looks(void **unused)
{
    (void)unused;
    struct world *w = world_make(LOCK_SLOT_NONE);
    put_active(w, 1, 3);
    scan(w);
    network(w, 1, true);
    for (unsigned i = 0; i < 80; i++) {
        w->now += BEAT;
        scan(w);
    }
    expect(w, "[10000] joined 1 [11000] late 1 ");
    assert_int_equal(w->state.lost, 0);
    free(w);
}

/* A victim and an observer with clocks of different rates, and delays everywhere: whatever happens, when the observer may
 * recover by time alone, the victim's lease is over.  Promise S1 of fence = time, up to what is in flight. */
static void
test_nobody_is_judged_before_its_lease_is_over(void **unused)
{
    (void)unused;
    unsigned judged = 0;
    for (unsigned seed = 1; seed <= 400; seed++) {
        uint64_t random = seed * 0x9e3779b97f4a7c15ull;
#define RANDOM(n) (random = random * 6364136223846793005ull + 1442695040888963407ull, (random >> 33) % (n))
        struct world *w = world_make(0);
        w->state.config.network_counts = false;
        put_active(w, 1, 3);
        /* Real time in us; the observer's clock runs slow or fast by up to 1/64, and so does the victim's. */
        double rate_o = 1 + ((double)RANDOM(2001) - 1000) / 64000, rate_v = 1 + ((double)RANDOM(2001) - 1000) / 64000;
        double real = 10000, lease_end = real + LEASE / rate_v, next_beat = real, next_scan = real;
        double beat_start = 0, beat_lands = 0, beat_ends = 0, scan_start = 0, scan_ends = 0;
        bool beating = false, scanning = false, expired = false;
        uint64_t stall = 11000 + RANDOM(8000);
        struct beat_sight seen = w->sights[1];
        uint64_t origin = w->now;
        for (; real < 40000; real += 1) {
            if (real >= lease_end)
                expired = true;
            if (!beating && real >= next_beat && !expired) {
                beating = true;
                beat_start = real;
                double takes = real > (double)stall ? (double)RANDOM(9000) : (double)RANDOM(150);
                beat_lands = real + takes * (double)RANDOM(100) / 100;
                beat_ends = real + takes;
                next_beat = real + BEAT / rate_v;
            }
            if (beating && real >= beat_lands && beat_lands >= 0) {
                w->sights[1].beat_sequence++;
                beat_lands = -1;
            }
            if (beating && real >= beat_ends) {
                beating = false;
                if (!expired)           /* too late: lost for ever */
                    lease_end = beat_start + LEASE / rate_v;
            }
            if (!scanning && real >= next_scan) {
                scanning = true;
                scan_start = real;
                scan_ends = real + (double)RANDOM(200);
                seen = w->sights[1];            /* the block is read at any time between; early is worst for us */
                next_scan = real + BEAT / rate_o;
            }
            if (scanning && real >= scan_ends) {
                scanning = false;
                w->now = origin + (uint64_t)((real - 10000) * rate_o);
                struct beat_sight newest = w->sights[1];
                w->sights[1] = seen;
                renew(w);
                feed(w, (struct beat_event){ .kind = BEAT_EVENT_SCANNED, .sights = w->sights,
                                             .start_ns = (origin + (uint64_t)((scan_start - 10000) * rate_o)) * MS });
                w->sights[1] = newest;
                if (beat_may_recover(&w->state, 1, 3, w->now * MS)) {
                    if (!expired)
                        fail_msg("seed %u: judged at %f, lease until %f", seed, real, lease_end);
                    judged++;
                    break;
                }
            }
        }
#undef RANDOM
        free(w);
    }
    assert_true(judged > 100);
}

/* Until when guests may be heard, after the beat of 12000. */
static void
expect_voice(const struct world *w, uint64_t silent, uint64_t sure_ns, uint64_t until_ns)
{
    struct netlease_voice voice;
    beat_voice(&w->state, silent, &voice);
    assert_int_equal(voice.start_ns, sure_ns ? 12000 * MS : 0);
    assert_int_equal(voice.sure_ns, sure_ns);
    assert_int_equal(voice.until_ns, until_ns);
}

static void
test_voice(void **unused)
{
    (void)unused;
    const uint64_t sure_ns = 12000 * MS + SUSPECT * MS / 16 * 15, lease_ns = (12000 + LEASE) * MS;
    struct world *w = world_make(0);
    put_active(w, 1, 3);
    scan(w);
    run_until(w, 12000, 2);
    expect_voice(w, 0, sure_ns, lease_ns);
    expect_voice(w, 1u << 1, sure_ns, sure_ns);
    expect_voice(w, 1u << 0 | 1u << 2, sure_ns, lease_ns);      /* we; a free slot */
    w->now += 50;
    network(w, 1, true);
    expect_voice(w, 0, sure_ns, sure_ns);
    w->state.config.network_counts = false;     /* fence = time: nobody fences us on the network's word */
    expect_voice(w, 0, lease_ns, lease_ns);
    w->state.config.network_counts = true;
    network(w, 1, false);
    expect_voice(w, 0, sure_ns, lease_ns);
    feed(w, (struct beat_event){ .kind = BEAT_EVENT_FENCED, .error = BOT_EFENCED });
    expect_voice(w, 0, 0, 0);
    free(w);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_late_back_and_due),
        cmocka_unit_test(test_hiccups_postpone_no_recovery_for_ever),
        cmocka_unit_test(test_time_without_renewals_does_not_add_up),
        cmocka_unit_test(test_silent_on_the_network_is_sooner),
        cmocka_unit_test(test_a_word_with_an_end),
        cmocka_unit_test(test_voice),
        cmocka_unit_test(test_forced),
        cmocka_unit_test(test_own_gap_gives_everybody_all_its_time),
        cmocka_unit_test(test_due_is_taken_back_when_it_beats),
        cmocka_unit_test(test_lease),
        cmocka_unit_test(test_late_renewal_does_not_revive),
        cmocka_unit_test(test_own_slot_in_other_hands),
        cmocka_unit_test(test_state_that_cannot_be_read),
        cmocka_unit_test(test_who_leaves_and_who_is_recovered),
        cmocka_unit_test(test_recovered_between_two_looks),
        cmocka_unit_test(test_recoverer_dies),
        cmocka_unit_test(test_turns),
        cmocka_unit_test(test_smaller_party_waits),
        cmocka_unit_test(test_old_beats_are_no_news),
        cmocka_unit_test(test_joined_but_never_beat),
        cmocka_unit_test(test_restart_counts_as_a_sign_of_life),
        cmocka_unit_test(test_heir_of_a_silent_host),
        cmocka_unit_test(test_who_only_looks),
        cmocka_unit_test(test_nobody_is_judged_before_its_lease_is_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
