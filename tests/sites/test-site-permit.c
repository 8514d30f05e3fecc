/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A host, the other site and the witness in simulated time.  Usage: test-site-permit [SEEDS] */
#include "sites/permit.h"

#include "base/scope.h"
#include "tests/test.h"

#define LEASE_MS 60000
#define PERIOD_MS (LEASE_MS / 6)
#define STEP_MS 500
#define END_MS 400000
#define QUICK_MS 5000 /* the longest round trip of a link that works */

static unsigned seeds = 5000;

/* Rules that the judge must be able to miss. */
enum flaw { NO_FLAW, NO_MARGIN, NO_LOCAL_CLAIM, COUNTS_FROM_ANSWER };

struct question {
    bool is_open;
    uint64_t asked_ms;                     /* by the host's clock */
    uint64_t seen_ms, answered_ms, due_ms; /* in real time */
    bool is_lost;
};

struct world {
    unsigned short random[3];
    enum flaw flaw;
    uint64_t now_ms;
    unsigned rate; /* of the host's clock, per thousand */

    bool is_up[2];  /* by enum site_voice */
    bool is_stormy; /* links change, answers are late, and the host freezes and restarts */
    bool is_stale;  /* the witness has a claim that was withdrawn */
    uint64_t thaws_ms;
    uint64_t claimed_ms, written_ms, started_ms; /* the failover; UINT64_MAX: there is none */

    struct question questions[2];
    struct site_permit permit;
    bool is_claimed;
    uint64_t gate_ms; /* until when the kernel lets the guest send */
};

static uint64_t
below(struct world *world, uint64_t limit)
{
    return (uint64_t)nrand48(world->random) % limit;
}

static uint64_t
host_ms(const struct world *world)
{
    return 1 + world->now_ms * world->rate / 1000;
}

static struct world
new_world(unsigned seed)
{
    struct world world = {
        .random = { 7, (unsigned short)seed, (unsigned short)(seed >> 16) },
        .is_up = { true, true },
        .claimed_ms = UINT64_MAX,
        .written_ms = UINT64_MAX,
        .started_ms = UINT64_MAX,
        .permit = { .lease_ms = LEASE_MS, .has_witness = true },
    };
    world.rate = 950 + (unsigned)below(&world, 101);
    return world;
}

static bool
has_claim(const struct world *world, enum site_voice voice, uint64_t at_ms)
{
    if (voice == SITE_VOICE_WITNESS)
        return world->is_stale || at_ms >= world->written_ms;
    return at_ms >= (world->flaw == NO_LOCAL_CLAIM ? world->started_ms : world->claimed_ms);
}

static void
converse(struct world *world, enum site_voice voice)
{
    struct question *it = &world->questions[voice];
    if (it->is_open && world->now_ms >= it->answered_ms) {
        uint64_t from_ms = world->flaw == COUNTS_FROM_ANSWER ? host_ms(world) : it->asked_ms;
        if (!it->is_lost && site_permit_hear(&world->permit, voice, from_ms))
            world->is_claimed = has_claim(world, voice, it->seen_ms);
        it->is_open = false;
        it->due_ms = world->now_ms + PERIOD_MS;
    }
    if (it->is_open || world->now_ms < it->due_ms)
        return;

    bool is_late = world->is_stormy && !below(world, 4);
    uint64_t trip_ms = 1 + below(world, is_late ? 2 * LEASE_MS : QUICK_MS);
    *it = (struct question){
        .is_open = true,
        .asked_ms = host_ms(world),
        .seen_ms = world->now_ms + below(world, trip_ms),
        .answered_ms = world->now_ms + trip_ms,
        .is_lost = !world->is_up[voice],
    };
}

static void
disturb(struct world *world)
{
    if (!below(world, 40))
        world->is_up[below(world, 2)] ^= true;
    if (!below(world, 400))
        world->thaws_ms = world->now_ms + below(world, 2 * LEASE_MS);

    if (!below(world, 400)) { /* botellad restarts */
        world->questions[SITE_VOICE_LINK] = (struct question){ 0 };
        world->questions[SITE_VOICE_WITNESS] = (struct question){ 0 };
        world->permit.link_ms = 0;
    }
}

/* Returns whether the guest may send at the first site. */
static bool
advance(struct world *world)
{
    world->now_ms += STEP_MS;
    if (world->is_stormy)
        disturb(world);

    if (world->now_ms >= world->thaws_ms) {
        const struct site_sight sight = { host_ms(world), true, true, true };
        converse(world, SITE_VOICE_LINK);
        converse(world, SITE_VOICE_WITNESS);
        site_permit_step(&world->permit, sight);
        world->gate_ms = site_permit_runs_until(&world->permit, world->is_claimed);
    }
    return host_ms(world) < world->gate_ms;
}

static bool
runs_twice(unsigned seed, enum flaw flaw)
{
    struct world world = new_world(seed);
    world.flaw = flaw;
    world.is_stormy = true;
    world.claimed_ms = below(&world, END_MS / 2);
    world.written_ms = world.claimed_ms + below(&world, below(&world, 2) ? 100 : LEASE_MS);
    world.started_ms = world.written_ms +
                       (flaw == NO_MARGIN ? LEASE_MS : site_takeover_wait_ms(LEASE_MS));

    while (world.now_ms < END_MS)
        if (advance(&world) && world.now_ms >= world.started_ms)
            return true;
    return false;
}

static void
no_guest_sends_at_both_sites(void **)
{
    for (unsigned seed = 0; seed < seeds; seed++)
        if (runs_twice(seed, NO_FLAW))
            fail_msg("seed %u", seed);
}

static void
each_rule_is_needed(void **)
{
    for (enum flaw flaw = NO_MARGIN; flaw <= COUNTS_FROM_ANSWER; flaw++) {
        unsigned seed = 0;
        while (!runs_twice(seed, flaw))
            assert_true(++seed < 100000);
    }
}

/* A witness that the other site can no longer reach may be stale. */
static void
one_loss_pauses_nothing(void **)
{
    for (unsigned seed = 0; seed < seeds; seed++) {
        struct world world = new_world(seed);
        uint64_t lost_ms = LEASE_MS + below(&world, LEASE_MS);
        uint64_t loss = below(&world, 3);

        while (world.now_ms < END_MS) {
            if (world.now_ms >= lost_ms && loss < ARRAY_SIZE(world.is_up))
                world.is_up[loss] = false;
            world.is_stale = world.now_ms >= lost_ms && loss == ARRAY_SIZE(world.is_up);
            if (!advance(&world) && world.now_ms > 2 * QUICK_MS)
                fail_msg("seed %u", seed);
        }
    }
}

static bool
holds_after(struct site_permit *permit, struct site_sight sight)
{
    site_permit_step(permit, sight);
    return site_permit_holds(permit, sight.now_ms);
}

static void
without_a_witness_it_lasts_while_the_site_runs(void **)
{
    struct site_permit permit = { .lease_ms = LEASE_MS };
    assert_false(holds_after(&permit, (struct site_sight){ 1000, .has_volume = true }));
    assert_false(site_permit_hear(&permit, SITE_VOICE_WITNESS, 1000));
    assert_true(site_permit_hear(&permit, SITE_VOICE_LINK, 1000));

    for (uint64_t now_ms = 2000; now_ms < END_MS; now_ms += 1000)
        assert_true(holds_after(&permit, (struct site_sight){ now_ms, .has_volume = true }));
    assert_int_equal(site_permit_runs_until(&permit, true), UINT64_MAX);

    uint64_t later_ms = END_MS + LEASE_MS;
    assert_true(holds_after(&permit, (struct site_sight){ later_ms - 2000 }));
    assert_false(holds_after(&permit, (struct site_sight){ later_ms, .has_volume = true }));
    assert_false(holds_after(&permit, (struct site_sight){ later_ms, .has_voucher = true }));
    assert_true(holds_after(&permit, (struct site_sight){ later_ms, true, .has_voucher = true }));
}

static void
a_command_lasts_until_a_later_answer(void **)
{
    struct site_permit permit = { .lease_ms = LEASE_MS, .has_witness = true };
    site_permit_override(&permit, 5000);
    assert_false(site_permit_hear(&permit, SITE_VOICE_LINK, 4000));
    assert_true(holds_after(&permit, (struct site_sight){ END_MS, true, .runs_guests = true }));
    assert_int_equal(site_permit_runs_until(&permit, false), UINT64_MAX);
    assert_int_equal(site_permit_runs_until(&permit, true), 0);
    assert_false(site_permit_vouches(&permit, END_MS));

    assert_true(site_permit_hear(&permit, SITE_VOICE_WITNESS, END_MS));
    assert_int_equal(site_permit_runs_until(&permit, false), END_MS + LEASE_MS);
}

int
main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_guest_sends_at_both_sites),
        cmocka_unit_test(each_rule_is_needed),
        cmocka_unit_test(one_loss_pauses_nothing),
        cmocka_unit_test(without_a_witness_it_lasts_while_the_site_runs),
        cmocka_unit_test(a_command_lasts_until_a_later_answer),
    };
    if (argc > 1)
        seeds = (unsigned)strtoul(argv[1], NULL, 10);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
