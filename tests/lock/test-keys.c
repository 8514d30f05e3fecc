/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * With which keys a host is registered while it joins, and which are gone when it writes.  What it had registered over a path that is away now
 * lets its kernel in when the path is back; who fences the host looks for its present key only.
 */
#include "tests/lock/hosts.h"
#include "tests/test.h"

#include "base/clock.h"
#include "lock/lockspace_private.h"

#include <errno.h>
#include <string.h>

/* A path of some host that nothing goes over. */
struct path {
    struct lun *lun;
    struct lun_queue *queue;
};

static void
path_open(struct path *path, struct hosts *hosts, uint64_t key)
{
    struct lun_pr pr = { .new_key = key, .aptpl = true };
    struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &pr };
    assert_int_equal(memory_lun_open(hosts->store, &(struct lun_options){ .host_id = "a path that is away" }, &path->lun), 0);
    assert_int_equal(lun_queue_open(path->lun, NULL, &path->queue), 0);
    assert_int_equal(lun_run(path->queue, &io), 0);
}

static bool
path_is_registered(const struct path *path)
{
    uint8_t block[512] = { 0 };
    int r = lun_write(path->queue, HOSTS_DATA_AT, block, sizeof block, false);
    if (r == BOT_EATTENTION)
        r = lun_write(path->queue, HOSTS_DATA_AT, block, sizeof block, false);
    assert_true(r == 0 || r == BOT_ERESERVED);
    return r == 0;
}

static void
path_close(struct path *path)
{
    lun_queue_close(path->queue);
    lun_close(path->lun);
}

/* The key of a life in another slot, which ended in order while a path was away. */
static void
test_an_earlier_life_lets_nobody_in(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct path path;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = hosts_on_a_device;
    hosts.geometry.slot_count = 2;
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    uint64_t key = a->ls->key;
    host_leave(a);
    host_join(&hosts, 2);                       /* in its slot */
    path_open(&path, &hosts, key);
    assert_true(path_is_registered(&path));
    host_leave(b);
    host_join(&hosts, 0);
    assert_int_equal(lockspace_self(a->ls).slot, 1);
    assert_false(path_is_registered(&path));
    path_close(&path);
    hosts_close(&hosts);
}

/* A path was lost after the host had begun to join. */
static void
test_joining_lets_nobody_in(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct path path;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = &hosts.host[0];
    host_join(&hosts, 1);
    path_open(&path, &hosts, slot_join_key(hosts.geometry.volume_key, a->uuid, false));
    assert_true(path_is_registered(&path));
    host_join(&hosts, 0);
    assert_false(path_is_registered(&path));
    path_close(&path);
    hosts_close(&hosts);
}

/* The host wanted to take the place of one that was taken for dead, and lives (heir.c). */
static void
test_a_place_that_was_not_taken_lets_nobody_in(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct path path;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = hosts_on_a_device;
    struct lock_host other = lockspace_self(host_join(&hosts, 1)->ls);
    path_open(&path, &hosts, slot_key(hosts.geometry.volume_key, other.slot, other.generation, SLOT_INCARNATION_MAX));
    assert_true(path_is_registered(&path));
    host_join(&hosts, 0);
    assert_false(path_is_registered(&path));
    assert_int_equal(hosts.host[1].ls->lost, 0);
    path_close(&path);
    hosts_close(&hosts);
}

/* --- whose key it is ------------------------------------------------------------------------------------------------------ */

static struct {
    struct hosts *hosts;
    _Atomic unsigned joining, of_slot;          /* registrations */
    _Atomic bool taken;                         /* STATE was compared and written */
    _Atomic bool early;                         /* a slot's key before that */
} keys;

static void
keys_submit(struct filter *filter, struct filter_io *io)
{
    const struct lun_io *lower = &io->lower;
    (void)filter;
    keys.taken = keys.taken || (lower->op == LUN_CAW && lower->offset < HOSTS_BEAT_AT);
    if (lower->op == LUN_PR_REGISTER && lower->pr->new_key != 0) {
        bool joining = slot_key_is_of_joining(lower->pr->new_key, keys.hosts->geometry.volume_key);
        keys.joining += joining;
        keys.of_slot += !joining;
        keys.early = keys.early || (!joining && !keys.taken);
    }
    filter_pass(io);
}

static struct lun *
keys_open(struct lun *lower)
{
    static const struct filter_ops ops = { .name = "keys", .submit = keys_submit };
    return hosts_filter(&ops, lower);
}

/* Two hosts that want one slot would have the same key, and who gets another slot would keep it over a path that is lost then: it could not be taken
 * away without the winner's. */
static void
test_a_slots_key_is_its_owners(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = keys_open;
    keys.hosts = &hosts;
    host_join(&hosts, 0);
    assert_true(keys.joining > 0 && keys.of_slot > 0);
    assert_false(keys.early);
    hosts_close(&hosts);
}

/* --- what stays for the reservation's sake ---------------------------------------------------------------------------------- */

static struct {
    _Atomic bool refused;                       /* changes of STATE */
    _Atomic unsigned late_ms;                   /* BEATs */
    _Atomic unsigned unread_keys;               /* so many times the keys cannot be read */
    _Atomic bool unread_state;                  /* no STATE can be read between the list of keys and REGISTER */
    _Atomic bool listed;
    _Atomic unsigned dead_path;                 /* 1 + its number; 0: none */
    _Atomic bool lost_state;                    /* the array has lost that of slot 0 */
    _Atomic unsigned expels, good_expels;       /* how often sessions were ended; so many times it works */
} joins;

static void
joins_submit(struct filter *filter, struct filter_io *io)
{
    const struct lun_io *lower = &io->lower;
    (void)filter;
    if (joins.refused && lower->op == LUN_CAW && lower->offset < HOSTS_BEAT_AT) {
        filter_finish(io, -ENOSPC);
        return;
    }
    if (lower->op == LUN_PR_READ_KEYS && joins.unread_keys > 0) {
        joins.unread_keys--;
        filter_finish(io, -ETIMEDOUT);
        return;
    }
    if (lower->op == LUN_PR_REGISTER && lower->pr->only_path != 0 && lower->pr->only_path == joins.dead_path) {
        filter_finish(io, -ENODEV);
        return;
    }
    if (lower->op == LUN_READ && lower->offset == HOSTS_STATE_AT && joins.lost_state) {
        filter_finish(io, BOT_EMEDIUM);
        return;
    }
    joins.listed = (joins.listed || lower->op == LUN_PR_READ_KEYS) && lower->op != LUN_PR_REGISTER;
    if (lower->op == LUN_READ && lower->offset < HOSTS_BEAT_AT && joins.unread_state && joins.listed) {
        filter_finish(io, -EBUSY);
        return;
    }
    if (lower->op == LUN_WRITE && lower->offset >= HOSTS_BEAT_AT && lower->offset < HOSTS_LOCKS_AT)
        clock_sleep_ms(joins.late_ms);
    filter_pass(io);
}

static struct lun *
joins_open(struct lun *lower)
{
    static const struct filter_ops ops = { .name = "joins", .submit = joins_submit };
    return hosts_filter(&ops, lower);
}

/* 'victim' stands still from now on. */
static void
fence(struct host *by, struct host *victim)
{
    struct lock_host was = lockspace_self(victim->ls);
    host_freeze(victim);
    host_silent(victim, true);
    assert_true(wait_slot_gone(by, was, HOSTS_GUARD_MS));
}

/* Host 0 fences host 1, which stands still from then on, and is the last to leave. */
static void
fence_and_leave(struct hosts *hosts, struct lun *(*wrap)(struct lun *lower), uint8_t pr_type)
{
    hosts_open(hosts, LOCK_BY_CAW, 1);
    hosts->geometry.pr_type = pr_type;
    hosts->wrap = wrap;
    struct host *a = host_join(hosts, 0), *b = host_join(hosts, 1);
    fence(a, b);
    host_leave(a);
}

/* It goes on, with what it had sent before. */
static void
fenced_goes_on(struct hosts *hosts)
{
    struct host *b = &hosts->host[1];
    host_thaw(b);
    assert_int_equal(host_write_unguarded(b), BOT_ERESERVED);
    wait_for(&b->lost, 1);
    hosts_close(hosts);
}

static const uint8_t pr_types[] = { LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS, LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY };

/* Who left its registration behind comes back alone and fails to join, before it has a slot; then it joins, and is the last to leave. */
static void
test_join_fails_before_the_slot(void **unused)
{
    (void)unused;
    for (unsigned type = 0; type < 2; type++) {
        struct hosts hosts;
        char why[200] = "";
        fence_and_leave(&hosts, joins_open, pr_types[type]);
        joins.refused = true;
        for (unsigned i = 0; i < 2; i++)
            assert_int_equal(host_try_join(&hosts, 0, false, why, sizeof why), -ENOSPC);
        joins.refused = false;
        host_leave(host_join(&hosts, 0));
        fenced_goes_on(&hosts);
    }
}

/* Nobody can say which keys there are: then none of them is touched. */
static void
test_join_cannot_read_keys(void **unused)
{
    (void)unused;
    for (unsigned type = 0; type < 2; type++) {
        struct hosts hosts;
        char why[200] = "";
        fence_and_leave(&hosts, joins_open, pr_types[type]);
        joins.unread_keys = 1;
        assert_int_equal(host_try_join(&hosts, 0, false, why, sizeof why), -ETIMEDOUT);
        fenced_goes_on(&hosts);
    }
}

/* Or whose they are. */
static void
test_join_cannot_read_state(void **unused)
{
    (void)unused;
    struct hosts hosts;
    char why[200] = "";
    fence_and_leave(&hosts, joins_open, LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS);
    joins.listed = false;
    joins.unread_state = true;
    int r = host_try_join(&hosts, 0, false, why, sizeof why);
    joins.unread_state = false;
    if (r == 0)
        host_leave(&hosts.host[0]);
    assert_true(r == 0 || r == -EBUSY);
    fenced_goes_on(&hosts);
}

static int
joins_expel(struct lun *lun, const char *id, const struct lun_portals *portals)
{
    (void)lun;
    (void)id;
    (void)portals;
    return joins.expels++ < joins.good_expels ? 0 : -EIO;
}

static struct lun *
joins_open_expelling(struct lun *lower)
{
    static struct lun_ops ops;
    if (!ops.expel) {                   /* the first host's threads use it already when the second one comes */
        ops = *lower->ops;
        ops.expel = joins_expel;
    }
    lower->ops = &ops;
    lower->keeps_sessions = false;
    return lower;
}

/* The victim's sessions could be ended before its key was taken, but not behind the election: it may have come again. */
static void
test_sessions_come_again(void **unused)
{
    (void)unused;
    struct hosts hosts;
    joins.expels = 0;
    joins.good_expels = 1;
    fence_and_leave(&hosts, joins_open_expelling, LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS);
    assert_true(joins.expels >= 2);
    fenced_goes_on(&hosts);
}

/* The array had forgotten the victim's key: there was none to take. */
static void
test_no_key_to_take(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = hosts_on_a_device;
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_host was_b = lockspace_self(b->ls);
    host_freeze(b);
    assert_int_equal(ls_fence_forget(a->ls, b->ls->key, ls_fence_wait), 0);
    host_silent(b, true);
    assert_true(wait_slot_gone(a, was_b, HOSTS_GUARD_MS));
    assert_true(a->ls->own.keeps_key);
    host_leave(a);
    fenced_goes_on(&hosts);
}

/* The same, and who fenced it leaves while it replays the journal: the slot is not free yet. */
static void
test_leaves_after_replay(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = hosts_on_a_device;
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    host_freeze(b);
    assert_int_equal(ls_fence_forget(a->ls, b->ls->key, ls_fence_wait), 0);
    a->replay_ms = 300;
    host_silent(b, true);
    wait_for(&a->fenced, 1);
    host_leave(a);
    fenced_goes_on(&hosts);
}

/* The life that left its key had a slot whose STATE is lost. */
static void
test_state_is_lost(void **unused)
{
    (void)unused;
    struct hosts hosts;
    fence_and_leave(&hosts, joins_open, LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS);
    joins.lost_state = true;
    struct host *a = host_join(&hosts, 0);
    assert_true(lockspace_self(a->ls).slot != 0);
    host_leave(a);
    joins.lost_state = false;
    fenced_goes_on(&hosts);
}

/* All programs of a machine whose kernel reaches the LUN are one nexus. */
static struct hosts *machine;

static struct lun *
joins_open_on_machine(struct lun *lower)
{
    struct lun *own;
    lun_close(lower);
    assert_int_equal(memory_lun_open(machine->store, &(struct lun_options){ .host_id = "a machine" }, &own), 0);
    return joins_open(hosts_on_a_device(own));
}

/* Host 0 has fenced host 1.  It, or its attempt to come back, is killed; then fsck (another host to the volume) runs on its machine. */
static void
fsck_beside(bool comes_back)
{
    struct hosts hosts;
    char why[200] = "";
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    machine = &hosts;
    hosts.wrap = joins_open_on_machine;
    struct host *a = host_join(&hosts, 0);
    hosts.wrap = hosts_on_a_device;
    struct host *b = host_join(&hosts, 1);
    fence(a, b);
    if (comes_back)
        host_leave(a);
    else
        host_abandon(a);
    hosts.wrap = joins_open_on_machine;
    joins.refused = comes_back;
    if (comes_back)
        assert_int_equal(host_try_join(&hosts, 0, false, why, sizeof why), -ENOSPC);
    joins.refused = false;
    host_leave(host_join(&hosts, 2));
    fenced_goes_on(&hosts);
}

static void
test_fsck_beside(void **unused)
{
    (void)unused;
    fsck_beside(false);
    fsck_beside(true);
}

static struct lun *
joins_open_with_dead_path(struct lun *lower)
{
    lower->info.path_count = 2;
    return joins_open(hosts_on_a_device(lower));
}

/* Somebody has to keep its key; that of a machine which never had it need not stay, though one of its paths cannot tell. */
static void
test_dead_path_keeps_nothing(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = hosts_on_a_device;
    struct host *a = host_join(&hosts, 0);
    assert_int_equal(ls_keep_key(a->ls, true), 0);
    a->ls->keep_keys = true;            /* else it would find that it need not */
    joins.dead_path = 2;
    hosts.wrap = joins_open_with_dead_path;
    assert_false(host_join(&hosts, 2)->ls->keep_keys);
    joins.dead_path = 0;
    hosts_close(&hosts);
}

/* A kernel had the registration of an attempt to join that failed, and brings it when the host has joined: the host takes it away before
 * anybody has to fence it. */
static void
test_late_joining_key_lets_nobody_in(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct path path;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = hosts_on_a_device;
    struct host *a = host_join(&hosts, 0);
    path_open(&path, &hosts, slot_join_key(hosts.geometry.volume_key, a->uuid, false));
    uint64_t until_ms = clock_now_ms() + HOSTS_GUARD_MS;
    while (path_is_registered(&path) && clock_now_ms() < until_ms)
        clock_sleep_ms(2);
    assert_false(path_is_registered(&path));
    assert_int_equal(a->lost, 0);
    path_close(&path);
    hosts_close(&hosts);
}

/* The same, and the host stands still already: who fences it takes that key too. */
static void
test_late_joining_key_is_fenced(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct path path;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = hosts_on_a_device;
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_host was_b = lockspace_self(b->ls);
    host_freeze(b);
    path_open(&path, &hosts, slot_join_key(hosts.geometry.volume_key, b->uuid, false));
    host_silent(b, true);
    assert_true(wait_slot_gone(a, was_b, HOSTS_GUARD_MS));
    assert_false(path_is_registered(&path));
    path_close(&path);
    hosts_close(&hosts);
}

/* An administrator is told which registrations may keep somebody out. */
static void
test_kept_key_is_told(void **unused)
{
    (void)unused;
    struct hosts hosts;
    static struct lock_registrations all;
    fence_and_leave(&hosts, NULL, LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS);
    struct host *c = host_join(&hosts, 2);
    unsigned kept = 0;
    assert_int_equal(lockspace_registrations(c->ls, &all), 0);
    for (unsigned i = 0; i < all.count; i++) {
        assert_int_equal(all.items[i].keeps, all.items[i].key != c->ls->key);
        kept += all.items[i].keeps;
    }
    assert_int_equal(kept, 1);
    fenced_goes_on(&hosts);
}

/* Only hosts that are fenced after lockspace_forget_fenced() make the registration stay. */
static void
test_forgotten_hosts_keep_no_key(void **unused)
{
    (void)unused;
    for (unsigned again = 0; again < 2; again++) {
        struct hosts hosts;
        static struct lock_registrations all;
        hosts_open(&hosts, LOCK_BY_CAW, 1);
        struct host *a = host_join(&hosts, 0);
        fence(a, host_join(&hosts, 1));
        lockspace_forget_fenced(a->ls);
        if (again)
            fence(a, host_join(&hosts, 2));
        host_leave(a);
        assert_int_equal(lockspace_registrations(host_join(&hosts, 3)->ls, &all), 0);
        assert_int_equal(all.count, 1 + again);
        hosts_close(&hosts);
    }
}

/* A host has left, and who joins takes its reservation over.  Its lease runs out before it is through: it ends as a host that dies, and the
 * reservation stands until its slot is recovered, and after. */
static void
test_lease_ends_while_joining(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct path left;
    char why[200] = "";
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.geometry.pr_type = LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY;
    hosts.wrap = joins_open;
    uint64_t key = slot_leave_key(hosts.geometry.volume_key, hosts.host[3].uuid);
    struct lun_pr pr = { .key = key, .type = LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY };
    struct lun_io io = { .op = LUN_PR_RESERVE, .pr = &pr };
    path_open(&left, &hosts, key);
    assert_int_equal(lun_run(left.queue, &io), 0);
    joins.late_ms = hosts.geometry.lease_ms + 100;
    assert_int_equal(host_try_join(&hosts, 0, false, why, sizeof why), BOT_ELEASE);
    joins.late_ms = 0;
    assert_false(path_is_registered(&left));
    struct host *b = host_join(&hosts, 1);
    assert_true(wait_slot_gone(b, (struct lock_host){ .slot = 0, .generation = 1 }, HOSTS_GUARD_MS));
    assert_false(path_is_registered(&left));
    path_close(&left);
    hosts_close(&hosts);
}

static void
refuse_data(struct filter *filter, struct filter_io *io)
{
    (void)filter;
    if (io->lower.op == LUN_WRITE && io->lower.offset == HOSTS_DATA_AT)
        filter_finish(io, BOT_ERESERVED);
    else
        filter_pass(io);
}

static struct lun *
refusing_data(struct lun *lower)
{
    static const struct filter_ops ops = { .name = "refuse", .submit = refuse_data };
    return hosts_filter(&ops, lower);
}

/* A refused EXTENDED COPY does not prove a fence; the plain write that replaces it does. */
static void
test_conflict_of_a_copy(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = refusing_data;
    struct host *a = host_join(&hosts, 0);
    struct lun_queue *queue = lockspace_queue(a->ls);
    queue->lun->info.can_copy = a->ls->data->lun->info.can_copy = true;
    assert_int_equal(lun_copy(queue, HOSTS_DATA_AT, HOSTS_STATE_AT, 512), BOT_ERESERVED);
    assert_int_equal(a->lost, 0);
    assert_int_equal(host_write(a, 1), BOT_EFENCED);
    wait_for(&a->lost, 1);
    hosts_close(&hosts);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_conflict_of_a_copy),
        cmocka_unit_test(test_an_earlier_life_lets_nobody_in),
        cmocka_unit_test(test_joining_lets_nobody_in),
        cmocka_unit_test(test_a_place_that_was_not_taken_lets_nobody_in),
        cmocka_unit_test(test_a_slots_key_is_its_owners),
        cmocka_unit_test(test_join_fails_before_the_slot),
        cmocka_unit_test(test_join_cannot_read_keys),
        cmocka_unit_test(test_join_cannot_read_state),
        cmocka_unit_test(test_sessions_come_again),
        cmocka_unit_test(test_no_key_to_take),
        cmocka_unit_test(test_leaves_after_replay),
        cmocka_unit_test(test_state_is_lost),
        cmocka_unit_test(test_fsck_beside),
        cmocka_unit_test(test_dead_path_keeps_nothing),
        cmocka_unit_test(test_late_joining_key_lets_nobody_in),
        cmocka_unit_test(test_late_joining_key_is_fenced),
        cmocka_unit_test(test_kept_key_is_told),
        cmocka_unit_test(test_forgotten_hosts_keep_no_key),
        cmocka_unit_test(test_lease_ends_while_joining),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
