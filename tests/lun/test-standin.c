/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * standin_step(): transcripts, and a small world in which a target keeps sessions by (names, portal group), portals are cut and move
 * from one group to another, and logins arrive late: whatever the step says has ended must have ended there.
 */
#include "tests/test.h"

#include "base/clock.h"
#include "lun/iscsi/standin_step.h"

#include <stdlib.h>
#include <string.h>

enum { PATHS = 3 };

static struct standin s;
static struct standin_look looks[STANDIN_PATHS_MAX];
static uint64_t now;

static struct standin_action
look(void)
{
    return standin_step(&s, &(struct standin_event){ .kind = STANDIN_LOOKED, .looks = looks }, now);
}

static void
tell(enum standin_event_kind kind, bool one_group)
{
    struct standin_action a = standin_step(&s, &(struct standin_event){ .kind = kind, .one_group = one_group }, now);
    assert_int_equal(a.act, STANDIN_NOTHING);
}

static void
expect(struct standin_action a, enum standin_act act, unsigned path, unsigned over)
{
    assert_int_equal(a.act, act);
    if (act == STANDIN_BEGIN_TRY || act == STANDIN_BEGIN_END) {
        assert_int_equal(a.path, path);
        assert_int_equal(a.over, over);
    }
}

static void
up(unsigned path)
{
    looks[path] = (struct standin_look){ .up = true, .life = looks[path].life + 1 };
}

static void
down(unsigned path, bool wanted)
{
    looks[path].up = false;
    looks[path].wanted = wanted;
}

/* Two paths that work and are of one group, or not. */
static void
begin(unsigned paths, bool one_group)
{
    now = 1;
    memset(looks, 0, sizeof looks);
    standin_init(&s, paths);
    expect(look(), STANDIN_NOTHING, 0, 0);
    up(0);
    expect(look(), STANDIN_NOTHING, 0, 0);
    up(1);
    expect(look(), STANDIN_BEGIN_TRY, 0, 1);
    expect(look(), STANDIN_NOTHING, 0, 0);
    tell(STANDIN_TRIED, one_group);
    expect(look(), STANDIN_NOTHING, 0, 0);
}

static void
a_dead_path_is_stood_in_for(void **state)
{
    (void)state;
    begin(2, true);
    assert_false(standin_has_ended(&s, 1, 1));
    down(1, false);
    expect(look(), STANDIN_NOTHING, 0, 0);      /* nobody waits */
    looks[1].wanted = true;
    expect(look(), STANDIN_BEGIN_END, 1, 0);
    assert_false(standin_has_ended(&s, 1, 1));
    tell(STANDIN_LOGGED_IN, false);
    assert_true(standin_has_ended(&s, 1, 1));
    assert_false(standin_has_ended(&s, 1, 2));
    assert_false(standin_has_ended(&s, 0, 1));
    expect(look(), STANDIN_NOTHING, 0, 0);      /* once is enough */
    up(1);
    assert_int_equal(look().act, STANDIN_BEGIN_TRY);    /* it may lead elsewhere now */
    assert_false(standin_has_ended(&s, 1, 2));
}

static void
two_groups_prove_nothing(void **state)
{
    (void)state;
    begin(2, false);
    down(1, true);
    expect(look(), STANDIN_NOTHING, 0, 0);
    assert_true(standin_wake_ns(&s, now) == UINT64_MAX);
    assert_false(standin_has_ended(&s, 1, 1));
    up(1);
    expect(look(), STANDIN_BEGIN_TRY, 0, 1);
    assert_true(standin_has_ended(&s, 1, 1));   /* by its own login */
}

static void
what_was_not_tried_proves_nothing(void **state)
{
    (void)state;
    now = 1;
    memset(looks, 0, sizeof looks);
    standin_init(&s, 2);
    up(0);
    up(1);
    expect(look(), STANDIN_BEGIN_TRY, 0, 1);
    down(1, true);
    expect(look(), STANDIN_STOP, 0, 0);
    expect(look(), STANDIN_NOTHING, 0, 0);
    up(1);
    expect(look(), STANDIN_BEGIN_TRY, 0, 1);
    tell(STANDIN_FAILED, false);
    expect(look(), STANDIN_NOTHING, 0, 0);      /* not at once again */
    down(1, true);
    expect(look(), STANDIN_NOTHING, 0, 0);
    up(1);
    expect(look(), STANDIN_NOTHING, 0, 0);
    uint64_t wake = standin_wake_ns(&s, now);
    assert_true(wake > now && wake != UINT64_MAX);
    now = wake;
    expect(look(), STANDIN_BEGIN_TRY, 0, 1);
}

/* A path that logged in anew after the try may lead elsewhere: neither of the two may have. */
static void
a_try_is_of_two_lives(void **state)
{
    (void)state;
    for (unsigned back = 0; back < 2; back++) {
        begin(2, true);
        down(back, false);
        expect(look(), STANDIN_NOTHING, 0, 0);
        up(back);
        expect(look(), STANDIN_BEGIN_TRY, 0, 1);
        down(1, true);
        expect(look(), STANDIN_STOP, 0, 0);
        expect(look(), STANDIN_NOTHING, 0, 0);
        assert_false(standin_has_ended(&s, 1, looks[1].life));
    }
}

static void
a_path_that_is_back_needs_none(void **state)
{
    (void)state;
    begin(2, true);
    down(1, true);
    expect(look(), STANDIN_BEGIN_END, 1, 0);
    looks[1].life++;                            /* its login was answered; it is not up yet */
    expect(look(), STANDIN_STOP, 0, 0);
    assert_true(standin_has_ended(&s, 1, 1));
    assert_false(standin_has_ended(&s, 1, 2));
}

static void
the_living_path_dies_too(void **state)
{
    (void)state;
    begin(2, true);
    down(1, true);
    expect(look(), STANDIN_BEGIN_END, 1, 0);
    down(0, true);
    expect(look(), STANDIN_STOP, 0, 0);
    expect(look(), STANDIN_NOTHING, 0, 0);
    assert_false(standin_has_ended(&s, 1, 1));
}

static void
a_stand_in_that_fails_is_tried_again(void **state)
{
    (void)state;
    begin(3, true);
    up(2);
    expect(look(), STANDIN_BEGIN_TRY, 0, 2);
    tell(STANDIN_TRIED, true);
    expect(look(), STANDIN_BEGIN_TRY, 1, 2);
    tell(STANDIN_TRIED, true);
    down(1, true);
    unsigned first = 0;
    for (unsigned i = 0; i < 20; i++) {
        struct standin_action a = look();
        assert_int_equal(a.act, STANDIN_BEGIN_END);
        assert_int_equal(a.path, 1);
        assert_true(i == 0 || a.over != first);         /* by turns over the others */
        first = a.over;
        tell(STANDIN_FAILED, false);
        expect(look(), STANDIN_NOTHING, 0, 0);
        uint64_t wake = standin_wake_ns(&s, now);
        assert_true(wake > now && wake - now <= 2000 * NS_PER_MS);
        now = wake;
    }
    assert_false(standin_has_ended(&s, 1, 1));
}

/* What waits is more urgent than a try. */
static void
a_try_gives_way(void **state)
{
    (void)state;
    begin(3, true);
    down(1, false);
    up(2);
    expect(look(), STANDIN_BEGIN_TRY, 0, 2);
    looks[1].wanted = true;
    expect(look(), STANDIN_STOP, 0, 0);
    expect(look(), STANDIN_BEGIN_END, 1, 0);
    tell(STANDIN_LOGGED_IN, false);
    expect(look(), STANDIN_BEGIN_TRY, 0, 2);
}

/* --- the world ------------------------------------------------------------------------------------------------------------------ */

/* The target: for the names of each path, in each portal group, the life of the session there that may still carry out something. */
static struct {
    unsigned group[PATHS];          /* where each portal leads */
    bool cut[PATHS];
    uint64_t live[PATHS][PATHS];    /* [names][group]; 0: none */
} target;

static unsigned
any(unsigned n)
{
    return (unsigned)rand() % n;
}

static void
check_world(void)
{
    for (unsigned path = 0; path < PATHS; path++)
        for (unsigned group = 0; group < PATHS; group++)
            if (target.live[path][group])
                assert_false(standin_has_ended(&s, path, target.live[path][group]));
}

/* Something happens to a path: it breaks, comes back (perhaps over a portal that leads elsewhere now). */
static void
disturb(void)
{
    unsigned path = any(PATHS);
    if (looks[path].up) {
        target.cut[path] = any(2);
        down(path, any(2));
        return;
    }
    if (any(3) == 0)
        target.cut[path] = !target.cut[path];
    if (target.cut[path]) {
        looks[path].wanted = any(2);
        return;
    }
    if (any(4) == 0)
        target.group[path] = any(PATHS);        /* the address has moved to another controller */
    else if (any(4) == 0)
        return;
    up(path);
    uint64_t *live = &target.live[path][target.group[path]];
    /* A login ends what its nexus had, wherever its portal led (iscsi_session.h counts on that). */
    memset(target.live[path], 0, sizeof target.live[path]);
    *live = looks[path].life;
}

/* What a job comes to; the driver has looked just before. */
static void
finish(void)
{
    unsigned path = s.path, over = s.over;
    if (s.job == STANDIN_TRY) {
        if (target.cut[path] || target.cut[over] || any(8) == 0)
            tell(STANDIN_FAILED, false);
        else
            tell(STANDIN_TRIED, target.group[path] == target.group[over]);
        return;
    }
    if (target.cut[over] || any(4) == 0) {
        if (!target.cut[over] && any(2))        /* carried out, but not answered */
            target.live[path][target.group[over]] = 0;
        tell(STANDIN_FAILED, false);
        return;
    }
    target.live[path][target.group[over]] = 0;
    tell(STANDIN_LOGGED_IN, false);
}

static void
nothing_lands_late(void **state)
{
    (void)state;
    unsigned ends = 0, proven = 0;
    for (unsigned seed = 1; seed <= 3000; seed++) {
        srand(seed);
        now = 1;
        memset(looks, 0, sizeof looks);
        memset(&target, 0, sizeof target);
        for (unsigned i = 0; i < PATHS; i++)
            target.group[i] = any(2);
        standin_init(&s, PATHS);
        for (unsigned i = 0; i < 200; i++) {
            now += any(400) * NS_PER_MS;
            if (any(3) == 0)
                disturb();
            struct standin_action a = look();
            while (a.act != STANDIN_NOTHING) {
                ends += a.act == STANDIN_BEGIN_END;
                a = look();
            }
            check_world();
            if (s.job != STANDIN_IDLE && any(2)) {
                unsigned path = s.path;
                bool end = s.job == STANDIN_END;
                finish();
                proven += end && standin_has_ended(&s, path, looks[path].life);
            }
            check_world();
        }
    }
    assert_true(ends > 1000 && proven > 500);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_dead_path_is_stood_in_for), cmocka_unit_test(two_groups_prove_nothing),
        cmocka_unit_test(what_was_not_tried_proves_nothing), cmocka_unit_test(a_try_is_of_two_lives),
        cmocka_unit_test(a_path_that_is_back_needs_none), cmocka_unit_test(the_living_path_dies_too),
        cmocka_unit_test(a_stand_in_that_fails_is_tried_again), cmocka_unit_test(a_try_gives_way),
        cmocka_unit_test(nothing_lands_late),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
