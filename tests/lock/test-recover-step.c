/* SPDX-License-Identifier: GPL-2.0-or-later */
/* recover_step(): transcripts, and recoverers that race, die anywhere and follow each other. */
#include "tests/test.h"

#include "lock/recover_step.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VOLUME 9
#define VICTIM 1

static const struct lock_host victim = { .slot = VICTIM, .generation = 3 };

/* The array and the volume, as much of them as recovery sees. */
struct world {
    struct slot_state state;
    struct lock_view view;
    uint64_t keys[16];
    unsigned key_count;
    uint32_t generation;
    bool may;
    bool landing;               /* a write of the victim is still under way */
    bool writing;               /* the victim has read "active" after it registered, and has its session */
    bool can_expel;
    unsigned replays;           /* that were completed */
    bool landed_after_replay;   /* what must never be possible */
    char said[2048];
};

struct recoverer {
    struct recover_state step;
    struct recover_event event;
    struct slot_state seen;
    uint64_t keys[16];
    bool done, dead;
    bool aborting;              /* the key is gone, but its PREEMPT AND ABORT has not returned yet */
    int result;
};

static struct lock_geometry geometry = {
    .volume_key = VOLUME, .slot_count = 4, .lockop = LOCK_BY_CAW, .fence = LOCK_FENCE_PR, .pr_type = 7, .suspect_ms = 1000,
};

static void
say(struct world *w, const char *what)
{
    size_t length = strlen(w->said);
    snprintf(w->said + length, sizeof w->said - length, "%s%s", length ? " " : "", what);
}

static struct world *
world_make(void)
{
    struct world *w = calloc(1, sizeof *w);
    uint8_t uuid[16] = { 1 };
    struct slot_state free_state;
    slot_state_init(&free_state, VICTIM, VOLUME);
    free_state.generation = victim.generation;
    w->state = slot_state_joined(&free_state, uuid, "v", 1);
    w->may = true;
    w->landing = w->writing = true;
    for (uint16_t i = 0; i < 4; i++) {
        w->view.slots[i].state = LOCK_SLOT_ACTIVE;
        w->view.slots[i].generation = 3;
        w->keys[w->key_count++] = slot_key(VOLUME, i, 3, 1);    /* data */
        w->keys[w->key_count++] = slot_key(VOLUME, i, 3, 1);    /* beat */
    }
    geometry.fence_needs_reset = false;
    geometry.fence_wait_ms = 0;
    geometry.fence = LOCK_FENCE_PR;
    return w;
}

static void
recoverer_init(struct recoverer *r, uint16_t slot, uint64_t token)
{
    struct recover_config config = {
        .self = { .slot = slot, .generation = 3 }, .victim = victim, .own_key = slot_key(VOLUME, slot, 3, 1),
        .geometry = &geometry, .info = &(struct lun_info){ .drain_ms = LUN_DRAIN_MS }, .token = token,
    };
    memset(r, 0, sizeof *r);
    recover_init(&r->step, &config);
    r->event = (struct recover_event){ .kind = RECOVER_EVENT_BEGIN };
}

static void
remove_keys(struct world *w, uint64_t key)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < w->key_count; i++)
        if (w->keys[i] != key)
            w->keys[kept++] = w->keys[i];
    w->key_count = kept;
}

static bool
has_key(const struct world *w, uint64_t key)
{
    for (unsigned i = 0; i < w->key_count; i++)
        if (w->keys[i] == key)
            return true;
    return false;
}

static int
world_caw(struct world *w, const struct recover_state *s)
{
    uint8_t on_lun[SLOT_BLOCK_BYTES], expected[SLOT_BLOCK_BYTES];
    if (geometry.fence == LOCK_FENCE_PR && !has_key(w, s->own_key))
        return BOT_ERESERVED;
    slot_state_encode(&w->state, on_lun);
    slot_state_encode(&s->state, expected);
    if (memcmp(on_lun, expected, sizeof on_lun) != 0)
        return BOT_EMISCOMPARE;
    assert_true(slot_state_may_follow(&w->state, &s->desired));
    w->state = s->desired;
    return 0;
}

static bool
victim_has_key(const struct world *w)
{
    for (unsigned i = 0; i < w->key_count; i++)
        if (slot_key_is_of(w->keys[i], VOLUME, victim.slot, victim.generation))
            return true;
    return false;
}

/* Whether nothing of the victim can reach the LUN any more: a key of one that has read "recovering" does no harm. */
static bool
world_is_cut(const struct world *w)
{
    return !w->landing && (geometry.fence != LOCK_FENCE_PR || !victim_has_key(w) || !w->writing);
}

static void
world_preempt(struct world *w, struct recoverer *r)
{
    const struct recover_state *s = &r->step;
    if (!has_key(w, s->own_key) || !has_key(w, s->preempting)) {
        r->event.result = BOT_ERESERVED;
        return;
    }
    remove_keys(w, s->preempting);
    w->generation++;
    r->aborting = !s->expelled && !geometry.fence_needs_reset && geometry.fence_wait_ms == 0;
}

/* Carries the action out and makes the event of its end.  'how': 0 good; 1 done, but the outcome is unknown; 2 not done and
 * unknown; 3 a unit attention. */
static void
world_do(struct world *w, struct recoverer *r, const struct recover_action *action, int how)
{
    int fault = how == 0 ? 0 : how == 3 ? BOT_EATTENTION : BOT_EUNKNOWN;
    bool carried_out = how < 2;
    struct recover_state *s = &r->step;
    w->landing = w->landing && !r->aborting;
    r->aborting = false;
    r->event = (struct recover_event){ .result = fault, .may = w->may };
    switch (action->act) {
    case RECOVER_ACT_READ:
        say(w, "read");
        r->seen = w->state;
        r->event.kind = RECOVER_EVENT_READ;
        r->event.slot_state = &r->seen;
        break;
    case RECOVER_ACT_LIST:
        say(w, "list");
        memcpy(r->keys, w->keys, sizeof r->keys);
        r->event.kind = RECOVER_EVENT_LISTED;
        r->event.keys = r->keys;
        r->event.key_count = w->key_count;
        r->event.generation = w->generation;
        break;
    case RECOVER_ACT_EXPEL:
        say(w, "expel");
        r->event.kind = RECOVER_EVENT_EXPELLED;
        if (!w->can_expel)
            r->event.result = -EOPNOTSUPP;
        else if (carried_out)
            w->landing = w->writing = false;
        break;
    case RECOVER_ACT_PREEMPT:
        say(w, s->expelled ? "preempt" : "abort");
        r->event.kind = RECOVER_EVENT_PREEMPTED;
        if (carried_out)
            world_preempt(w, r);
        break;
    case RECOVER_ACT_WAIT:
        say(w, "wait");
        r->event.kind = RECOVER_EVENT_WAITED;
        r->event.result = 0;
        w->landing = false;
        break;
    case RECOVER_ACT_CAW:
        say(w, s->phase == RECOVER_ELECT ? "elect" : "free");
        r->event.kind = RECOVER_EVENT_CAW;
        if (carried_out) {
            int result = world_caw(w, s);
            if (how == 0)
                r->event.result = result;
        }
        break;
    case RECOVER_ACT_REPLAY:
        say(w, "replay");
        r->event.kind = RECOVER_EVENT_REPLAYED;
        r->event.result = 0;
        if (!world_is_cut(w) || w->state.state == LOCK_SLOT_ACTIVE)
            w->landed_after_replay = true;
        w->replays++;
        break;
    case RECOVER_ACT_DONE:
        r->done = true;
        r->result = s->result;
    }
}

static int
run(struct world *w, struct recoverer *r)
{
    for (unsigned i = 0; i < 200 && !r->done; i++) {
        struct recover_action action = recover_step(&r->step, &r->event, &w->view);
        world_do(w, r, &action, 0);
    }
    assert_true(r->done);
    return r->result;
}

static void
expect_said(struct world *w, const char *said)
{
    if (strcmp(w->said, said) != 0)
        fail_msg("said '%s', not '%s'", w->said, said);
    w->said[0] = 0;
}

static void
test_the_straight_way(void **unused)
{
    (void)unused;
    struct world *w = world_make();
    struct recoverer r;
    recoverer_init(&r, 0, 1000);
    assert_int_equal(run(w, &r), 0);
    expect_said(w, "read list expel abort list elect list expel replay free");
    assert_int_equal(w->state.state, LOCK_SLOT_FREE);
    assert_int_equal(w->state.generation, 4);
    free(w);

    w = world_make();
    w->can_expel = true;
    recoverer_init(&r, 0, 1000);
    assert_int_equal(run(w, &r), 0);
    expect_said(w, "read list expel preempt list elect list expel list replay free");
    free(w);

    w = world_make();
    geometry.fence_needs_reset = true;
    w->keys[w->key_count++] = slot_key(VOLUME, VICTIM, 3, 2);       /* of another incarnation */
    recoverer_init(&r, 0, 1000);
    assert_int_equal(run(w, &r), 0);
    expect_said(w, "read list read list expel abort list abort list elect list expel wait list replay free");
    free(w);

    w = world_make();
    geometry.fence_needs_reset = true;
    geometry.fence_wait_ms = 100;
    recoverer_init(&r, 0, 1000);
    assert_int_equal(run(w, &r), 0);
    expect_said(w, "read list expel abort list elect list expel wait list replay free");
    free(w);

    w = world_make();
    geometry.fence = LOCK_FENCE_TIME;
    geometry.fence_wait_ms = 100;
    recoverer_init(&r, 0, 1000);
    assert_int_equal(run(w, &r), 0);
    expect_said(w, "read wait elect replay free");
    free(w);
}

/* On a block device too.  A host that finds the key gone lets the one that has preempted it win, as only that one need not wait. */
static void
test_only_our_own_abort_saves_the_wait(void **unused)
{
    (void)unused;
    for (unsigned preempted = 0; preempted < 2; preempted++) {
        struct world *w = world_make();
        struct recoverer r;
        w->state.reach = LUN_REACH_BLOCK;
        w->state.keeps_sessions = true;
        remove_keys(w, preempted ? w->state.key : 0);
        recoverer_init(&r, 0, 1000);
        assert_int_equal(run(w, &r), 0);
        expect_said(w, preempted ? "read list list elect list expel wait list replay free"
                                 : "read list expel abort list elect list expel replay free");
        free(w);
    }
}

static void
test_not_ours_to_recover(void **unused)
{
    (void)unused;
    struct recoverer r;
    struct world *w = world_make();
    w->state = slot_state_freed(&w->state, 5);
    recoverer_init(&r, 0, 1000);
    assert_int_equal(run(w, &r), BOT_ESTALE);
    free(w);

    w = world_make();
    w->state = slot_state_recovering(&w->state, (struct lock_host){ 2, 3 }, 5);
    recoverer_init(&r, 0, 1000);
    assert_int_equal(run(w, &r), BOT_ELOCKED);
    assert_int_equal(w->key_count, 8);                  /* nobody was fenced */
    w->view.slots[2].state = LOCK_SLOT_RECOVERING;      /* its recoverer is fenced: not enough */
    recoverer_init(&r, 0, 1000);
    assert_int_equal(run(w, &r), BOT_ELOCKED);
    w->view.slots[2].state = LOCK_SLOT_FREE;            /* its recoverer's journal is replayed too: ours now */
    w->view.slots[2].generation = 4;
    remove_keys(w, slot_key(VOLUME, VICTIM, 3, 1));
    w->said[0] = 0;
    recoverer_init(&r, 0, 1000);
    assert_int_equal(run(w, &r), 0);
    expect_said(w, "read list elect list expel wait list replay free");
    free(w);

    w = world_make();
    w->may = false;                                     /* it beats */
    recoverer_init(&r, 0, 1000);
    assert_int_equal(run(w, &r), BOT_EREFUSED);
    assert_int_equal(w->key_count, 8);
    free(w);

    w = world_make();                                   /* the same, or we stood still, between the first look and the fence */
    recoverer_init(&r, 0, 1000);
    struct recover_action action = recover_step(&r.step, &r.event, &w->view);
    world_do(w, &r, &action, 0);
    w->may = false;
    assert_int_equal(run(w, &r), BOT_EREFUSED);
    assert_int_equal(w->key_count, 8);
    assert_int_equal(w->state.state, LOCK_SLOT_ACTIVE);
    free(w);

    w = world_make();
    remove_keys(w, slot_key(VOLUME, 0, 3, 1));          /* WE are fenced */
    recoverer_init(&r, 0, 1000);
    assert_int_equal(run(w, &r), BOT_EFENCED);
    assert_int_equal(w->state.state, LOCK_SLOT_ACTIVE);
    free(w);
}

static void
test_time_looks_again_after_the_wait(void **unused)
{
    (void)unused;
    struct recoverer r;
    struct world *w = world_make();
    geometry.fence = LOCK_FENCE_TIME;
    geometry.fence_wait_ms = 100;
    recoverer_init(&r, 0, 1000);
    struct recover_action action = recover_step(&r.step, &r.event, &w->view);
    world_do(w, &r, &action, 0);
    action = recover_step(&r.step, &r.event, &w->view);
    assert_int_equal(action.act, RECOVER_ACT_WAIT);
    w->may = false;
    world_do(w, &r, &action, 0);
    assert_int_equal(run(w, &r), BOT_EREFUSED);
    free(w);
}

/* The victim's daemon is restarted at any moment of the recovery: it registers a new key, then changes STATE, then writes. */
static void
test_restart_of_the_victim_at_any_moment(void **unused)
{
    (void)unused;
    for (unsigned at = 0; at < 12; at++) {
        struct world *w = world_make();
        struct recoverer r;
        geometry.fence_needs_reset = true;
        recoverer_init(&r, 0, 1000);
        bool restarted = false;
        for (unsigned i = 0; i < 100 && !r.done; i++) {
            struct recover_action action = recover_step(&r.step, &r.event, &w->view);
            world_do(w, &r, &action, 0);
            if (i == at) {
                w->keys[w->key_count++] = slot_key(VOLUME, VICTIM, 3, 2);
                if (w->state.state == LOCK_SLOT_ACTIVE) {
                    w->state = slot_state_restarted(&w->state, 77);
                    restarted = true;
                }
            }
        }
        assert_true(r.done);
        if (restarted)
            assert_int_equal(r.result, BOT_EREFUSED);
        else
            assert_int_equal(r.result, 0);
        /* Registered after the election, it reads 'recovering' and writes nothing: then its key does no harm. */
        assert_int_equal(w->replays, restarted ? 0 : 1);
        free(w);
    }
}

static void
test_replay_that_fails_is_ours_to_try_again(void **unused)
{
    (void)unused;
    struct world *w = world_make();
    struct recoverer r;
    recoverer_init(&r, 0, 1000);
    for (;;) {
        struct recover_action action = recover_step(&r.step, &r.event, &w->view);
        world_do(w, &r, &action, 0);
        if (action.act == RECOVER_ACT_REPLAY)
            r.event.result = -EIO;
        if (r.done)
            break;
    }
    assert_int_equal(r.result, -EIO);
    assert_int_equal(w->state.state, LOCK_SLOT_RECOVERING);
    recoverer_init(&r, 0, 5000);
    assert_int_equal(run(w, &r), 0);
    free(w);
}

/* Recoverers 0, 2 and 3 in any interleaving, with any outcome of any action, any of them dying anywhere: who dies is fenced by
 * the others first.  In the end the slot is free if anybody lives, nobody replayed before the victim was cut off, and the
 * victim's life never came back. */
static void
one_schedule(uint64_t seed)
{
    static const uint16_t slots[] = { 0, 2, 3 };
    struct world *w = world_make();
    struct recoverer r[3];
    uint64_t random = seed * 0x9e3779b97f4a7c15ull, token = 100000;
#define RANDOM(n) (random = random * 6364136223846793005ull + 1442695040888963407ull, (unsigned)(random >> 33) % (n))
    geometry.fence_needs_reset = RANDOM(2);
    geometry.fence_wait_ms = RANDOM(2) * 10;
    w->can_expel = RANDOM(2);
    for (unsigned i = 0; i < 3; i++)
        recoverer_init(&r[i], slots[i], token += 1024);
    unsigned alive = 3;
    for (unsigned turn = 0; turn < 400; turn++) {
        w->said[0] = 0;
        unsigned i = RANDOM(3);
        if (r[i].dead)
            continue;
        if (alive > 1 && RANDOM(60) == 0) {
            r[i].dead = true;                       /* and is fenced, and its slot recovered */
            alive--;
            remove_keys(w, slot_key(VOLUME, slots[i], 3, 1));
            w->view.slots[slots[i]].state = LOCK_SLOT_FREE;
            w->view.slots[slots[i]].generation = 4;
            continue;
        }
        if (r[i].done) {                            /* tries again, as the beat thread would have it */
            assert_int_not_equal(r[i].result, BOT_EFENCED);
            recoverer_init(&r[i], slots[i], token += 1024);
        }
        struct recover_action action = recover_step(&r[i].step, &r[i].event, &w->view);
        world_do(w, &r[i], &action, RANDOM(4) ? 0 : (int)RANDOM(4));
        if (RANDOM(4) == 0) {                       /* its path is back: it registers, and reads STATE */
            w->generation++;
            if (!victim_has_key(w))
                w->keys[w->key_count++] = slot_key(VOLUME, VICTIM, 3, 1);
            w->writing = w->state.state == LOCK_SLOT_ACTIVE;
        }
        if (w->writing && victim_has_key(w) && RANDOM(2))
            w->landing = true;
        assert_false(w->landed_after_replay);
    }
    for (unsigned i = 0; i < 3; i++) {
        if (r[i].dead)
            continue;
        w->said[0] = 0;
        recoverer_init(&r[i], slots[i], token += 1024);
        (void)run(w, &r[i]);
    }
    bool stuck = w->state.state == LOCK_SLOT_RECOVERING && w->view.slots[w->state.recoverer.slot].state == LOCK_SLOT_ACTIVE;
    for (unsigned i = 0; stuck && i < 3; i++)       /* its recoverer lives: it comes to it again */
        if (slots[i] == w->state.recoverer.slot) {
            w->said[0] = 0;
            recoverer_init(&r[i], slots[i], token += 1024);
            assert_int_equal(run(w, &r[i]), 0);
        }
    assert_int_equal(w->state.state, LOCK_SLOT_FREE);
    assert_int_equal(w->state.generation, 4);
    assert_true(w->replays >= 1);
    assert_false(w->landed_after_replay);
#undef RANDOM
    free(w);
}

static void
test_any_schedule(void **unused)
{
    (void)unused;
    for (uint64_t seed = 1; seed <= 3000; seed++)
        one_schedule(seed);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_straight_way),
        cmocka_unit_test(test_only_our_own_abort_saves_the_wait),
        cmocka_unit_test(test_not_ours_to_recover),
        cmocka_unit_test(test_time_looks_again_after_the_wait),
        cmocka_unit_test(test_restart_of_the_victim_at_any_moment),
        cmocka_unit_test(test_replay_that_fails_is_ours_to_try_again),
        cmocka_unit_test(test_any_schedule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
