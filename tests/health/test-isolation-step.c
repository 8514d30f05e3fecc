/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One guest of an isolated host, in a world of failing links, takers, suspensions and daemons. */
#include "tests/test.h"

#include "base/scope.h"
#include "daemon/health/isolation_step.h"

#include <stdlib.h>
#include <string.h>

#define SEEDS 2000
#define TICK_MS 1000
#define STORM_MS 900000
#define TAKEN_BACK_MS 60000 /* failover resumes a guest here that its taker has left */
#define SAVING_MAX_MS 20000
#define DELAY_MAX_MS 6000 /* of an answer */
#define STEADY_LOSS_MS (ISOLATION_OFFER_MS + ISOLATION_STEADY_MS)

enum place { RUNS_HERE, BEING_SAVED, SUSPENDED, RUNS_THERE };

struct world {
    unsigned seed, random;
    uint64_t now_ms;
    bool is_calm; /* nothing fails any more */
    struct isolation_state state;

    enum place place;
    uint64_t until_ms; /* the guest moves on from its place then */
    bool is_paused, may_leave, others_leave;
    bool is_cancelled;
    uint64_t lost_ms; /* when the link was lost; 0: it works */

    const char *taker; /* it answers now; NULL: none does */
    const char *answerer;
    uint64_t answer_ms; /* the last answer, which stays on the volume */
    uint64_t answer_due_ms, pending_ms;
    uint64_t series_ms; /* the first answer of 'answerer' */

    uint64_t failed_ms; /* the last attempt has failed then, and the step knows it; 0: none */
    unsigned suspensions, cancels, returns;
};

#define expect(world, condition)                                       \
    do {                                                               \
        if (!(condition))                                              \
            fail_msg("seed %u at %llu ms: " #condition, (world)->seed, \
                     (unsigned long long)(world)->now_ms);             \
    } while (0)

static unsigned
below(struct world *w, unsigned limit)
{
    return (unsigned)rand_r(&w->random) % limit;
}

static bool
strikes(struct world *w, unsigned one_in)
{
    return !w->is_calm && below(w, one_in) == 0;
}

static void
disturb(struct world *w)
{
    static const char *const takers[] = { NULL, "a", "c" };

    if (strikes(w, w->lost_ms ? 120 : 10))
        w->lost_ms = w->lost_ms ? 0 : w->now_ms;
    if (strikes(w, 40))
        w->taker = takers[below(w, ARRAY_SIZE(takers))];
    if (strikes(w, w->is_paused ? 10 : 200))
        w->is_paused = !w->is_paused;
    if (strikes(w, w->may_leave ? 200 : 20))
        w->may_leave = !w->may_leave;
    if (strikes(w, w->others_leave ? 10 : 200))
        w->others_leave = !w->others_leave;

    /* botellad is restarted, and undoes a suspension that it finds. */
    if (strikes(w, 300)) {
        w->state = (struct isolation_state){};
        w->failed_ms = 0;
        if (w->place == BEING_SAVED)
            w->place = RUNS_HERE;
    }
}

static void
deliver_letters(struct world *w)
{
    if (w->now_ms < w->answer_due_ms)
        return;

    if (w->taker && w->pending_ms) {
        if (w->answerer != w->taker)
            w->series_ms = w->pending_ms;
        w->answerer = w->taker;
        w->answer_ms = w->pending_ms;
    }
    w->pending_ms = w->state.phase == ISOLATION_OFFERED ? w->now_ms : 0;
    w->answer_due_ms = w->now_ms + below(w, DELAY_MAX_MS);
}

static void
move_guest(struct world *w)
{
    if (w->now_ms < w->until_ms)
        return;

    if (w->place == BEING_SAVED) {
        bool fails = strikes(w, 5) || (w->is_cancelled && below(w, 2));
        w->place = fails ? RUNS_HERE : SUSPENDED;
        w->until_ms = w->now_ms + (strikes(w, 3) ? TAKEN_BACK_MS : TICK_MS);
        w->is_cancelled = w->until_ms > w->now_ms + TICK_MS; /* now: by its taker */
    } else if (w->place == SUSPENDED) {
        w->place = w->is_cancelled ? RUNS_HERE : RUNS_THERE;
        w->returns += w->place == RUNS_HERE;
    }
}

static struct isolation_facts
facts_of(const struct world *w)
{
    bool is_here = w->place == RUNS_HERE || w->place == BEING_SAVED;
    bool runs = w->place == RUNS_HERE && !w->is_paused;
    enum isolation_guest guest = runs ? ISOLATION_GUEST_RUNS : ISOLATION_GUEST_BUSY;

    return (struct isolation_facts){
        .guest = is_here ? guest : ISOLATION_GUEST_DOWN,
        .is_unreachable = is_here && w->lost_ms,
        .may_leave = w->may_leave,
        .others_leave = w->others_leave,
        .taker = w->answerer,
        .accepted_ms = w->answer_ms,
        .is_saving = w->place == BEING_SAVED,
        .has_lost_taker = !w->taker || strcmp(w->taker, w->state.taker) != 0,
        .is_settled = w->place == RUNS_THERE,
    };
}

static void
suspend(struct world *w)
{
    expect(w, w->place == RUNS_HERE && !w->is_paused && w->may_leave && !w->others_leave);
    expect(w, w->lost_ms && w->now_ms - w->lost_ms >= STEADY_LOSS_MS);
    expect(w, w->answerer && strcmp(w->answerer, w->state.taker) == 0);
    expect(w, w->answer_ms - w->series_ms >= ISOLATION_STEADY_MS);
    expect(w, w->now_ms - w->answer_ms <= ISOLATION_FRESH_MS);
    expect(w, !w->failed_ms || w->now_ms - w->failed_ms >= ISOLATION_RETRY_MS);

    w->place = BEING_SAVED;
    w->until_ms = w->now_ms + below(w, SAVING_MAX_MS);
    w->is_cancelled = false;
    w->suspensions++;
}

static void
tick(struct world *w)
{
    w->now_ms += TICK_MS;
    disturb(w);
    deliver_letters(w);
    move_guest(w);

    const struct isolation_facts facts = facts_of(w);
    bool was_leaving = isolation_is_leaving(&w->state);
    enum isolation_action action = isolation_step(&w->state, &facts, w->now_ms);

    bool is_pointless = facts.is_saving && (!w->lost_ms || facts.has_lost_taker);
    expect(w, (action == ISOLATION_CANCEL) == is_pointless);
    if (was_leaving && !isolation_is_leaving(&w->state))
        w->failed_ms = w->now_ms;

    if (action == ISOLATION_SUSPEND) {
        suspend(w);
    } else if (action == ISOLATION_CANCEL) {
        w->is_cancelled = true;
        w->cancels++;
    } else if (action == ISOLATION_FORGET) {
        expect(w, w->place != BEING_SAVED);
        w->state = (struct isolation_state){};
        w->failed_ms = 0;
    }
}

/* With a lost link and a taker the guest must leave, at the latest after its longest back-off. */
static void
calm_down(struct world *w)
{
    w->is_calm = true;
    w->is_paused = false;
    w->others_leave = false;
    w->may_leave = true;
    w->taker = "a";
    if (!w->lost_ms)
        w->lost_ms = w->now_ms;

    uint64_t limit_ms = w->now_ms + STEADY_LOSS_MS + 4 * DELAY_MAX_MS + SAVING_MAX_MS;
    if (w->state.failures || w->place != RUNS_HERE || isolation_is_leaving(&w->state))
        limit_ms += TAKEN_BACK_MS + (ISOLATION_RETRY_MS << ISOLATION_DOUBLINGS_MAX);

    while (w->place != RUNS_THERE) {
        tick(w);
        expect(w, w->now_ms <= limit_ms);
    }

    tick(w);
    expect(w, w->state.phase == ISOLATION_HERE);
}

static void
test_seeds(void **unused)
{
    unsigned suspensions = 0, cancels = 0, returns = 0;
    (void)unused;

    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        /* The first answer is left from before a reboot, and lies in this clock's future. */
        struct world w = { .seed = seed, .random = seed, .may_leave = true, .answerer = "old" };
        w.answer_ms = below(&w, STORM_MS);
        w.series_ms = w.answer_ms;

        uint64_t storm_ms = below(&w, STORM_MS);
        while (w.now_ms <= storm_ms && w.place != RUNS_THERE)
            tick(&w);
        calm_down(&w);

        suspensions += w.suspensions;
        cancels += w.cancels;
        returns += w.returns;
    }

    assert_true(suspensions > SEEDS);
    assert_true(cancels > SEEDS / 20);
    assert_true(returns > SEEDS / 20);
}

static void
test_without_a_taker_it_stays(void **unused)
{
    struct world w = { .is_calm = true, .may_leave = true, .lost_ms = 1 };
    (void)unused;

    while (w.now_ms < STORM_MS)
        tick(&w);
    assert_int_equal(w.state.phase, ISOLATION_OFFERED);
    assert_int_equal(w.suspensions, 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_seeds),
        cmocka_unit_test(test_without_a_taker_it_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
