/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The reservation of a volume that no host has mounted, with both types of reservation. */
#include "tests/test.h"

#include "lock/idle.h"
#include "lock/lockspace_private.h"
#include "tests/lock/hosts.h"

struct other {
    struct lun *lun;
    struct lun_queue *queue;
};

struct world {
    struct hosts hosts;
    struct other stranger, tool;
};

static void
other_open(struct world *w, struct other *other, const char *name)
{
    const struct lun_options options = { .host_id = name };
    assert_int_equal(memory_lun_open(w->hosts.store, &options, &other->lun), 0);
    assert_int_equal(lun_queue_open(other->lun, NULL, &other->queue), 0);
}

static void
other_close(struct other *other)
{
    lun_queue_close(other->queue);
    lun_close(other->lun);
}

static bool
writes(const struct other *other)
{
    uint8_t block[512] = { 0 };
    int result = BOT_EATTENTION;
    while (result == BOT_EATTENTION)
        result = lun_write(other->queue, HOSTS_DATA_AT, block, sizeof block, false);
    assert_true(result == 0 || result == BOT_ERESERVED);
    return result == 0;
}

static struct host *
mount_host(struct world *w, unsigned number)
{
    struct host *host = host_join(&w->hosts, number);
    lockspace_stay_reserved(host->ls, true);
    return host;
}

static void
assert_idle(struct world *w)
{
    assert_int_equal(lock_idle_look(w->stranger.queue), 1);
    assert_false(writes(&w->stranger));
    assert_false(writes(&w->tool));
}

/* Runs 'check' on an idle LUN of each kind. */
static void
on_each_kind(void (*check)(struct world *w))
{
    static const struct {
        enum lock_op_kind lockop;
        enum lun_pr_type type;
    } kinds[] = {
        { LOCK_BY_CAW, LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY },
        { LOCK_BY_CAW, LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS },
        { LOCK_BY_INTENT, LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS },
    };

    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct world w;
        hosts_open(&w.hosts, kinds[i].lockop, 1);
        w.hosts.geometry.pr_type = (uint8_t)kinds[i].type;
        other_open(&w, &w.stranger, "stranger");
        other_open(&w, &w.tool, "tool");

        assert_true(writes(&w.stranger));
        host_leave(mount_host(&w, 0));
        assert_idle(&w);
        check(&w);

        other_close(&w.tool);
        other_close(&w.stranger);
        hosts_close(&w.hosts);
    }
}

static void
hosts_take_it_over(struct world *w)
{
    for (unsigned first = 0; first < 2; first++) {
        struct host *both[] = { mount_host(w, 1), mount_host(w, 0) };
        assert_int_equal(lock_idle_look(w->stranger.queue), 0);
        assert_int_equal(host_write(both[0], 1), 0);

        host_leave(both[first]);
        assert_false(writes(&w->stranger));
        host_leave(both[!first]);
        assert_idle(w);
    }

    /* A repair joins like this. */
    host_leave(host_join(&w->hosts, 2));
    assert_idle(w);

    struct host *retiring = mount_host(w, 1);
    lockspace_stay_reserved(retiring->ls, false);
    host_leave(retiring);
    assert_true(writes(&w->stranger));
}

static void
tools_visit(struct world *w)
{
    struct lock_visit visit;

    assert_int_equal(lock_idle_enter(w->tool.queue, &visit), 0);
    assert_true(writes(&w->tool));
    assert_false(writes(&w->stranger));
    lock_idle_leave(&visit);
    assert_idle(w);

    /* A host shuts a visitor out, and lets none in. */
    assert_int_equal(lock_idle_enter(w->tool.queue, &visit), 0);
    struct host *host = mount_host(w, 1);
    assert_false(writes(&w->tool));
    lock_idle_leave(&visit);
    assert_int_equal(lock_idle_enter(w->tool.queue, &visit), 0);
    assert_false(writes(&w->tool));
    assert_int_equal(lock_idle_release(w->tool.queue), 0);
    assert_int_equal(host_write(host, 1), 0);
}

static void
tools_release_and_reserve(struct world *w)
{
    assert_int_equal(lock_idle_release(w->tool.queue), 1);
    assert_true(writes(&w->stranger));
    assert_int_equal(lock_idle_release(w->tool.queue), 0);

    assert_int_equal(lock_idle_reserve(w->tool.lun, &w->hosts.geometry), 0);
    assert_idle(w);
    assert_int_equal(host_write(mount_host(w, 1), 1), 0);
}

static void
test_hosts_take_it_over(void **unused)
{
    (void)unused;
    on_each_kind(hosts_take_it_over);
}

static void
test_tools_visit(void **unused)
{
    (void)unused;
    on_each_kind(tools_visit);
}

static void
test_tools_release_and_reserve(void **unused)
{
    (void)unused;
    on_each_kind(tools_release_and_reserve);
}

/* That is how release 0.6.0 knows to take it over. */
static void
test_it_is_a_key_of_leaving(void **unused)
{
    const uint8_t host[16] = { 1 };
    (void)unused;

    assert_true(slot_key_is_of_leaving(lock_idle_key(7), 7));
    assert_true(lock_key_is_idle(lock_idle_key(7)));
    assert_false(lock_key_is_idle(slot_leave_key(7, host)));
    assert_false(lock_key_is_idle(0));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_it_is_a_key_of_leaving),
        cmocka_unit_test(test_hosts_take_it_over),
        cmocka_unit_test(test_tools_visit),
        cmocka_unit_test(test_tools_release_and_reserve),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
