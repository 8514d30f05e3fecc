/* SPDX-License-Identifier: GPL-2.0-or-later */
/* All hosts reach the LUN in the same way: who would do it in another is refused while one of the others lives. */
#include "tests/test.h"

#include "tests/lock/hosts.h"

#include "base/clock.h"
#include "lock/lockspace_private.h"
#include "lock/timeouts.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

static enum lun_reach reach;            /* of whoever joins next */

static struct lun *
as_reached(struct lun *memory)
{
    memory->info.reach = reach;
    return memory;
}

static int
join_as(struct hosts *hosts, unsigned number, enum lun_reach as, char *why, size_t why_size)
{
    reach = as;
    why[0] = 0;
    int r = host_try_join(hosts, number, false, why, why_size);
    if (r < 0)
        fprintf(stderr, "# %s: %s\n", bot_strerror(r), why);
    return r;
}

static void
open_hosts(struct hosts *hosts)
{
    hosts_open(hosts, LOCK_BY_CAW, 1);
    hosts->wrap = as_reached;
}

static void
another_way_is_refused(void **unused)
{
    (void)unused;
    struct hosts hosts;
    char why[400];
    open_hosts(&hosts);
    for (enum lun_reach first = LUN_REACH_FILE; first <= LUN_REACH_LAST; first++) {
        assert_int_equal(join_as(&hosts, 0, first, why, sizeof why), 0);
        assert_int_equal(host_state(&hosts.host[0], 0).reach, first);
        for (enum lun_reach other = LUN_REACH_FILE; other <= LUN_REACH_LAST; other++) {
            int r = join_as(&hosts, 1, other, why, sizeof why);
            assert_int_equal(r, other == first ? 0 : BOT_EREFUSED);
            if (r == 0) {
                host_leave(&hosts.host[1]);
                continue;
            }
            assert_non_null(strstr(why, "host 'host' (slot 0) reaches the volume"));
            assert_non_null(strstr(why, "same way"));
        }
        /* nothing of whoever was refused has stayed */
        assert_int_equal(host_state(&hosts.host[0], 1).state, LOCK_SLOT_FREE);
        assert_int_equal(hosts.host[0].lost, 0);
        host_leave(&hosts.host[0]);
    }
    hosts_close(&hosts);
}

/* Blocks from before there was such a field say 0, and so does who does not know. */
static void
who_does_not_say_is_let_in(void **unused)
{
    (void)unused;
    struct hosts hosts;
    char why[400];
    open_hosts(&hosts);
    assert_int_equal(join_as(&hosts, 0, LUN_REACH_UNKNOWN, why, sizeof why), 0);
    assert_int_equal(join_as(&hosts, 1, LUN_REACH_BLOCK, why, sizeof why), 0);
    assert_int_equal(join_as(&hosts, 2, LUN_REACH_UNKNOWN, why, sizeof why), 0);
    assert_int_equal(join_as(&hosts, 3, LUN_REACH_ISCSI, why, sizeof why), BOT_EREFUSED);
    hosts_close(&hosts);
}

/* All went down and the cluster is moved to block devices: what the dead have left keeps nobody out. */
static void
the_dead_are_no_reason(void **unused)
{
    (void)unused;
    struct hosts hosts;
    char why[400];
    open_hosts(&hosts);
    assert_int_equal(join_as(&hosts, 0, LUN_REACH_ISCSI, why, sizeof why), 0);
    struct lock_host dead = lockspace_self(hosts.host[0].ls);
    (void)host_abandon(&hosts.host[0]);
    uint64_t start_ms = clock_now_ms();
    assert_int_equal(join_as(&hosts, 1, LUN_REACH_BLOCK, why, sizeof why), 0);
    assert_true(clock_now_ms() - start_ms >= lock_dead_ms(&hosts.geometry));
    assert_true(wait_slot_gone(&hosts.host[1], dead, HOSTS_GUARD_MS));
    /* And the same host may come back in another way than it had. */
    assert_int_equal(join_as(&hosts, 0, LUN_REACH_BLOCK, why, sizeof why), 0);
    assert_int_equal(hosts.host[1].lost, 0);         /* that of 0 was told to the daemon of before */
    hosts_close(&hosts);
}

/* Two looked at each other before either was there. */
static void
one_of_two_yields(void **unused)
{
    (void)unused;
    struct hosts hosts;
    char why[400];
    open_hosts(&hosts);
    assert_int_equal(join_as(&hosts, 0, LUN_REACH_BLOCK, why, sizeof why), 0);
    assert_int_equal(join_as(&hosts, 1, LUN_REACH_BLOCK, why, sizeof why), 0);
    struct slot_state state = host_state(&hosts.host[1], 1);
    uint8_t block[LOCK_PLACE_BYTES] = { 0 };
    state.reach = LUN_REACH_ISCSI;
    slot_state_encode(&state, block);
    assert_int_equal(lun_write(hosts.host[1].ls->data, HOSTS_STATE_AT + LOCK_PLACE_BYTES, block, sizeof block, true), 0);
    hosts.host[1].ls->lun->info.reach = LUN_REACH_ISCSI;
    wait_for(&hosts.host[0].lost, 1);
    assert_int_equal(hosts.host[0].lost_error, BOT_EFENCED);
    clock_sleep_ms(200);
    assert_int_equal(hosts.host[1].lost, 0);
    hosts_close(&hosts);
}

/* --- portals ----------------------------------------------------------------------------------------------------------------------- */

/* Each host names one portal, of its own. */
static struct lun_ops portal_ops;
static void (*memory_submit)(struct lun_queue *queue, struct lun_io *io);
static _Atomic uint32_t hosts_opened, expelled_mark;
static _Atomic unsigned aborts;

static void
count_aborts(struct lun_queue *queue, struct lun_io *io)
{
    aborts += io->op == LUN_PR_PREEMPT_ABORT;
    memory_submit(queue, io);
}

static int
expel_known(struct lun *lun, const char *host_id, const struct lun_portals *portals)
{
    (void)host_id;
    expelled_mark = portals->marks[0];
    return portals->marks[0] == lun->portals.marks[0] ? 0 : -EACCES;
}

static struct lun *
with_a_portal(struct lun *memory)
{
    if (!memory_submit) {               /* the first host: nobody uses them yet */
        memory_submit = memory->ops->submit;
        portal_ops = *memory->ops;
        portal_ops.submit = count_aborts;
        portal_ops.expel = expel_known;
    }
    memory->ops = &portal_ops;
    memory->portals.marks[0] = ++hosts_opened;
    return memory;
}

/* Who fences a host goes by the portals that the victim names; where it cannot end what comes through them an abort does. */
static void
the_victims_portals_count(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = with_a_portal;
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_host was = lockspace_self(b->ls);
    wait_for(&a->joined, 1);
    aborts = 0;
    host_freeze(b);
    host_silent(b, true);
    assert_true(wait_slot_gone(a, was, HOSTS_GUARD_MS));
    assert_int_equal(expelled_mark, 2);
    assert_true(aborts > 0);
    assert_int_equal(a->lost, 0);
    hosts_close(&hosts);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(another_way_is_refused), cmocka_unit_test(who_does_not_say_is_let_in),
        cmocka_unit_test(the_dead_are_no_reason), cmocka_unit_test(one_of_two_yields),
        cmocka_unit_test(the_victims_portals_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
