/* SPDX-License-Identifier: GPL-2.0-or-later */
/* flock(2) and locks of bytes between the programs of a host and between hosts. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/flock/flock.h"
#include "vmfs/inode/inode.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>

#define SIZE    (512ull << 20)
#define NONE      VMFS_FLOCK_NONE
#define SHARED    VMFS_FLOCK_SHARED
#define EXCLUSIVE VMFS_FLOCK_EXCLUSIVE
#define LATE_MS 10000u

struct world {
    struct ram_lun *ram;
    struct mount_host a, b, c;
    struct vmfs_inode *on_a, *on_b, *on_c;      /* the same file */
};

/* One call of flock(2) or fcntl(2); 'inode' is open. */
struct call {
    struct vmfs_flock flock;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool done;
    int result;
};

static void
up(struct world *w)
{
    w->ram = mount_lun(SIZE, false);
    mount_up(&w->a, w->ram, 0);
    mount_up(&w->b, w->ram, 1);
    mount_up(&w->c, w->ram, 2);
    w->on_a = mount_make(w->a.root, "f", S_IFREG | 0644);
    w->on_b = mount_walk(&w->b, "f");
    w->on_c = mount_walk(&w->c, "f");
    assert_int_equal(vmfs_open(w->on_a, false), 0);
    assert_int_equal(vmfs_open(w->on_b, false), 0);
    assert_int_equal(vmfs_open(w->on_c, false), 0);
}

static void
close_and_put(struct vmfs_inode *inode)
{
    vmfs_close(inode);
    vmfs_inode_put(inode);
}

static void
down(struct world *w)
{
    close_and_put(w->on_c);
    close_and_put(w->on_b);
    mount_down(&w->c);
    mount_down(&w->b);
    if (w->a.vol) {
        close_and_put(w->on_a);
        mount_down(&w->a);
    }
    mount_lun_free(w->ram);
}

static void
on_done(struct vmfs_flock *flock, int result)
{
    struct call *call = flock->arg;
    SCOPED_LOCK(&call->mutex);
    assert_false(call->done);
    call->done = true;
    call->result = result;
    pthread_cond_broadcast(&call->changed);
}

static void
submit(struct call *call, struct vmfs_inode *inode, const struct vmfs_flock *flock)
{
    *call = (struct call){ .flock = *flock };
    call->flock.vol = vmfs_inode_volume(inode);
    call->flock.number = vmfs_inode_number(inode);
    call->flock.generation = vmfs_inode_generation(inode);
    call->flock.done = on_done;
    call->flock.arg = call;
    pthread_mutex_init(&call->mutex, NULL);
    pthread_cond_init(&call->changed, NULL);
    vmfs_flock_submit(&call->flock);
}

static void
begin(struct call *call, struct vmfs_inode *inode, uint64_t owner, enum vmfs_flock_mode mode, bool wait)
{
    submit(call, inode, &(struct vmfs_flock){ .owner = owner, .mode = mode, .wait = wait });
}

static bool
is_done(struct call *call)
{
    SCOPED_LOCK(&call->mutex);
    return call->done;
}

static int
end(struct call *call)
{
    pthread_mutex_lock(&call->mutex);
    while (!call->done)
        pthread_cond_wait(&call->changed, &call->mutex);
    pthread_mutex_unlock(&call->mutex);
    pthread_cond_destroy(&call->changed);
    pthread_mutex_destroy(&call->mutex);
    return call->result;
}

/* With LOCK_NB. */
static int
try(struct vmfs_inode *inode, uint64_t owner, enum vmfs_flock_mode mode)
{
    struct call call;
    begin(&call, inode, owner, mode, false);
    return end(&call);
}

static void
unlock(struct vmfs_inode *inode, uint64_t owner)
{
    vmfs_flock_drop(vmfs_inode_volume(inode), vmfs_inode_number(inode), vmfs_inode_generation(inode), owner);
}

/* Bytes 'first' to 'last', through an open file that has the owner's number. */
static struct vmfs_span
bytes(uint64_t owner, enum vmfs_flock_mode mode, uint64_t first, uint64_t last)
{
    return (struct vmfs_span){ .first = first, .last = last, .mode = mode, .owner = owner, .handle = owner, .pid = (uint32_t)owner };
}

static void
begin_span(struct call *call, struct vmfs_inode *inode, struct vmfs_span span, bool wait)
{
    submit(call, inode, &(struct vmfs_flock){ .kind = VMFS_FLOCK_SPAN, .owner = span.owner, .mode = span.mode, .span = span, .wait = wait });
}

/* F_SETLK, also to let go. */
static int
set(struct vmfs_inode *inode, struct vmfs_span span)
{
    struct call call;
    if (span.mode == NONE)
        return vmfs_flock_drop_span(vmfs_inode_volume(inode), vmfs_inode_number(inode), vmfs_inode_generation(inode), &span);
    begin_span(&call, inode, span, false);
    return end(&call);
}

/* F_GETLK; the mode is NONE if nobody is in the way. */
static struct vmfs_span
test(struct vmfs_inode *inode, struct vmfs_span span)
{
    struct call call;
    submit(&call, inode, &(struct vmfs_flock){ .kind = VMFS_FLOCK_SPAN, .owner = span.owner, .mode = span.mode, .span = span, .test = true });
    int result = end(&call);
    assert_true(result == 0 || result == -EWOULDBLOCK);
    return result ? call.flock.blocker : (struct vmfs_span){ .mode = NONE };
}

/* The file 'inode' of another host, opened on 'host'. */
static struct vmfs_inode *
again(struct mount_host *host, struct vmfs_inode *inode)
{
    struct vmfs_inode *same;
    assert_int_equal(vmfs_inode_get(host->vol, vmfs_inode_number(inode), vmfs_inode_generation(inode), &same), 0);
    assert_int_equal(vmfs_open(same, false), 0);
    return same;
}

static void
test_on_one_host(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    assert_int_equal(try(w.on_a, 2, SHARED), -EWOULDBLOCK);
    assert_int_equal(try(w.on_a, 1, SHARED), 0);
    assert_int_equal(try(w.on_a, 2, SHARED), 0);
    assert_int_equal(try(w.on_a, 2, EXCLUSIVE), -EWOULDBLOCK);      /* and has lost what it had, as Linux says */
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    unlock(w.on_a, 2);
    assert_int_equal(try(w.on_a, 2, SHARED), -EWOULDBLOCK);
    unlock(w.on_a, 1);
    assert_int_equal(try(w.on_a, 2, EXCLUSIVE), 0);
    unlock(w.on_a, 2);
    down(&w);
}

static void
test_between_hosts(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    assert_int_equal(try(w.on_b, 1, EXCLUSIVE), -EWOULDBLOCK);      /* owners of two hosts have nothing to do with each other */
    assert_int_equal(try(w.on_c, 1, SHARED), -EWOULDBLOCK);
    assert_int_equal(try(w.on_a, 1, SHARED), 0);
    assert_int_equal(try(w.on_b, 1, SHARED), 0);
    assert_int_equal(try(w.on_c, 1, SHARED), 0);
    assert_int_equal(try(w.on_c, 1, EXCLUSIVE), -EWOULDBLOCK);
    unlock(w.on_b, 1);
    assert_int_equal(try(w.on_c, 1, EXCLUSIVE), -EWOULDBLOCK);
    unlock(w.on_a, 1);
    assert_int_equal(try(w.on_c, 1, EXCLUSIVE), 0);
    assert_int_equal(try(w.on_a, 1, SHARED), -EWOULDBLOCK);
    unlock(w.on_c, 1);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    unlock(w.on_a, 1);
    down(&w);
}

/* Programs lock a file, delete it and make another one, which gets its place: who still has the old one locked has nothing to say about
 * the new one, though its record comes by. */
static void
test_in_the_place_of_a_deleted_one(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    struct vmfs_inode *old = mount_make(w.b.root, "old", S_IFREG | 0644), *old_on_a = again(&w.a, old);
    uint64_t number = vmfs_inode_number(old);
    vmfs_inode_put(old);
    close_and_put(w.on_b);
    close_and_put(w.on_c);
    assert_int_equal(try(old_on_a, 1, EXCLUSIVE), 0);
    assert_int_equal(vmfs_unlink(w.b.root, "old"), 0);
    vmfs_orphans_drain(w.b.vol);
    w.on_b = mount_make_at(&w.b, number);
    assert_non_null(w.on_b);
    assert_int_equal(vmfs_open(w.on_b, false), 0);
    w.on_c = again(&w.c, w.on_b);
    assert_int_equal(try(w.on_b, 1, EXCLUSIVE), 0);
    struct vmfs_inode *new_on_a = again(&w.a, w.on_b);
    assert_int_equal(vmfs_write(new_on_a, 0, "aaa", 3), 3);
    close_and_put(new_on_a);
    assert_int_equal(try(w.on_c, 1, EXCLUSIVE), -EWOULDBLOCK);
    unlock(w.on_b, 1);
    assert_int_equal(try(w.on_c, 1, EXCLUSIVE), 0);
    unlock(old_on_a, 1);
    assert_int_equal(try(w.on_b, 1, SHARED), -EWOULDBLOCK);
    unlock(w.on_c, 1);
    close_and_put(old_on_a);
    down(&w);
}

/* Files are read and written as before, whoever has locked them. */
static void
test_data_is_not_locked(void **state)
{
    struct world w;
    char text[4] = "";
    (void)state;
    up(&w);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(vmfs_write(w.on_b, 0, "bbb", 3), 3);
        assert_int_equal(vmfs_read(w.on_a, 0, text, 3), 3);
        assert_string_equal(text, "bbb");
        assert_int_equal(vmfs_write(w.on_a, 0, "aaa", 3), 3);
        assert_int_equal(vmfs_read(w.on_c, 0, text, 3), 3);
        assert_string_equal(text, "aaa");
        assert_int_equal(try(w.on_b, 1, SHARED), -EWOULDBLOCK);
    }
    unlock(w.on_a, 1);
    assert_int_equal(try(w.on_b, 1, SHARED), 0);
    unlock(w.on_b, 1);
    down(&w);
}

static void
test_waiting(void **state)
{
    struct world w;
    struct call b, c, local;
    (void)state;
    up(&w);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    begin(&b, w.on_b, 1, SHARED, true);
    begin(&c, w.on_c, 1, SHARED, true);
    begin(&local, w.on_a, 2, SHARED, true);
    clock_sleep_ms(300);
    assert_false(is_done(&b) || is_done(&c) || is_done(&local));
    uint64_t from = clock_now_ms();
    unlock(w.on_a, 1);
    assert_int_equal(end(&b), 0);
    assert_int_equal(end(&c), 0);
    assert_int_equal(end(&local), 0);
    assert_true(clock_now_ms() - from < LATE_MS);
    unlock(w.on_a, 2);
    unlock(w.on_b, 1);
    unlock(w.on_c, 1);
    down(&w);
}

/* Who had a file alone and now shares it lets those in who wait to share it, on other hosts as soon. */
static void
test_waiting_until_it_is_shared(void **state)
{
    struct world w;
    struct call b;
    (void)state;
    up(&w);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    begin(&b, w.on_b, 1, SHARED, true);
    clock_sleep_ms(300);
    assert_false(is_done(&b));
    assert_int_equal(try(w.on_a, 1, SHARED), 0);
    uint64_t began_ms = clock_now_ms();
    assert_int_equal(end(&b), 0);
    assert_in_range(clock_now_ms() - began_ms, 0, 2000);
    unlock(w.on_b, 1);
    unlock(w.on_a, 1);
    down(&w);
}

/* One waits for what a dead host has, and the record is not to be had; others need not wait for that. */
static void
test_waiting_beside_a_dead_host(void **state)
{
    struct world w;
    struct call dead, call;
    uint64_t best_ms = UINT64_MAX;
    (void)state;
    up(&w);
    struct vmfs_inode *other = mount_make(w.b.root, "g", S_IFREG | 0644);
    assert_int_equal(vmfs_open(other, false), 0);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    unsigned slot = lockspace_self(w.a.vol->ls).slot;
    fake_lockspace_kill(w.a.vol->ls, true);
    close_and_put(w.on_a);
    mount_crash(&w.a);
    w.a.vol = NULL;
    begin(&dead, w.on_b, 1, EXCLUSIVE, true);
    for (int i = 0; i < 5; i++) {
        assert_int_equal(try(other, 1, EXCLUSIVE), 0);
        begin(&call, other, 2, EXCLUSIVE, true);
        clock_sleep_ms(20);
        uint64_t from = clock_now_ms();
        unlock(other, 1);
        assert_int_equal(end(&call), 0);
        best_ms = MIN_OF(best_ms, clock_now_ms() - from);
        unlock(other, 2);
    }
    assert_in_range(best_ms, 0, 1000);
    assert_false(is_done(&dead));
    assert_int_equal(fake_lockspace_recover(w.b.vol->ls, slot), 0);
    assert_int_equal(end(&dead), 0);
    unlock(w.on_b, 1);
    close_and_put(other);
    down(&w);
}

static void
test_waiting_is_interrupted(void **state)
{
    struct world w;
    struct call call;
    (void)state;
    up(&w);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    begin(&call, w.on_b, 1, EXCLUSIVE, true);
    assert_false(is_done(&call));
    vmfs_flock_cancel(&call.flock);
    assert_int_equal(end(&call), -EINTR);
    begin(&call, w.on_a, 2, EXCLUSIVE, true);
    vmfs_flock_cancel(&call.flock);
    assert_int_equal(end(&call), -EINTR);
    unlock(w.on_a, 1);
    assert_int_equal(try(w.on_b, 1, EXCLUSIVE), 0);
    unlock(w.on_b, 1);
    down(&w);
}

/* Unmounting ends those that wait, and frees what was not let go of. */
static void
test_end(void **state)
{
    struct world w;
    struct call call;
    (void)state;
    up(&w);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    begin(&call, w.on_b, 1, EXCLUSIVE, true);
    vmfs_flocks_end(w.b.vol);
    assert_int_equal(end(&call), -EIO);
    close_and_put(w.on_a);
    mount_down(&w.a);
    w.a.vol = NULL;
    assert_int_equal(try(w.on_c, 1, EXCLUSIVE), 0);
    unlock(w.on_c, 1);
    down(&w);
}

/* Whether the file's lock is passed around, or not, when its holder dies. */
static void
check_dead_host(bool passed)
{
    struct world w;
    struct call call;
    up(&w);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    if (passed)
        assert_int_equal(try(w.on_c, 1, EXCLUSIVE), -EWOULDBLOCK);
    unsigned slot = lockspace_self(w.a.vol->ls).slot;
    fake_lockspace_kill(w.a.vol->ls, true);
    begin(&call, w.on_b, 1, EXCLUSIVE, true);
    clock_sleep_ms(100);
    assert_false(is_done(&call));
    close_and_put(w.on_a);
    mount_crash(&w.a);
    w.a.vol = NULL;
    assert_int_equal(fake_lockspace_recover(w.b.vol->ls, slot), 0);
    assert_int_equal(end(&call), 0);
    assert_int_equal(try(w.on_c, 1, SHARED), -EWOULDBLOCK);
    unlock(w.on_b, 1);
    down(&w);
}

static void
test_dead_host(void **state)
{
    (void)state;
    check_dead_host(false);
    check_dead_host(true);
}

/* A daemon that is started again in its old slot knows nothing of what its programs had: they are gone. */
static void
test_restarted_daemon(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    assert_int_equal(try(w.on_b, 1, EXCLUSIVE), -EWOULDBLOCK);
    fake_lockspace_kill(w.a.vol->ls, true);
    close_and_put(w.on_a);
    mount_crash(&w.a);
    mount_up(&w.a, w.ram, 0);
    w.on_a = mount_walk(&w.a, "f");
    assert_int_equal(vmfs_open(w.on_a, false), 0);
    assert_int_equal(try(w.on_b, 1, EXCLUSIVE), 0);
    unlock(w.on_b, 1);
    down(&w);
}

struct worker {
    struct vmfs_inode *inode;
    uint64_t owner;
    unsigned rounds;
    _Atomic unsigned *inside;
    uint64_t worst_ms;
    pthread_t thread;
};

static void *
work(void *arg)
{
    struct worker *worker = arg;
    for (unsigned i = 0; i < worker->rounds; i++) {
        struct call call;
        uint64_t from = clock_now_ms();
        begin(&call, worker->inode, worker->owner, EXCLUSIVE, true);
        assert_int_equal(end(&call), 0);
        worker->worst_ms = MAX_OF(worker->worst_ms, clock_now_ms() - from);
        assert_int_equal(atomic_fetch_add(worker->inside, 1), 0);
        clock_sleep_ms(1);
        assert_int_equal(atomic_fetch_sub(worker->inside, 1), 1);
        unlock(worker->inode, worker->owner);
    }
    return NULL;
}

/* Programs that lock as fast as they can: never two at once, and each gets its turn. */
static void
test_contention(void **state)
{
    struct world w;
    _Atomic unsigned inside = 0;
    (void)state;
    up(&w);
    struct worker workers[] = { { w.on_a, 1, 60, &inside, 0, 0 }, { w.on_a, 2, 60, &inside, 0, 0 }, { w.on_b, 1, 60, &inside, 0, 0 },
                                { w.on_c, 1, 60, &inside, 0, 0 } };
    for (unsigned i = 0; i < ARRAY_SIZE(workers); i++)
        assert_int_equal(pthread_create(&workers[i].thread, NULL, work, &workers[i]), 0);
    for (unsigned i = 0; i < ARRAY_SIZE(workers); i++)
        pthread_join(workers[i].thread, NULL);
    for (unsigned i = 0; i < ARRAY_SIZE(workers); i++)
        print_message("worker %u waited up to %lu ms\n", i, (unsigned long)workers[i].worst_ms);
    down(&w);
}

/* Once this host has the file's cluster lock, nothing is written for flock(2). */
static void
test_no_writes(void **state)
{
    struct world w;
    struct lock_record before, after;
    (void)state;
    up(&w);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    assert_int_equal(lockspace_read(w.a.vol->ls, w.on_a->lock->address, &before), 0);
    for (int i = 0; i < 100; i++) {
        unlock(w.on_a, 1);
        assert_int_equal(try(w.on_a, 1, i & 1 ? SHARED : EXCLUSIVE), 0);
    }
    assert_int_equal(lockspace_read(w.a.vol->ls, w.on_a->lock->address, &after), 0);
    assert_int_equal(before.token, after.token);
    unlock(w.on_a, 1);
    down(&w);
}

/* A disk counts as locked where its guest does not run, and what was locked where it ran is seen when it has ended. */
static void
test_disk_of_a_guest(void **state)
{
    const uint8_t uuid[16] = { 1, 2, 3 };
    const char *const disks[] = { "disk" };
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm", uuid, NULL, 0), 0);
    struct vmfs_inode *dir = mount_walk(&w.a, "vms/vm"), *on_a = mount_make(dir, "disk", S_IFREG | 0600);
    vmfs_inode_put(dir);
    assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm", uuid, disks, 1), 0);
    struct vmfs_inode *on_b = mount_walk(&w.b, "vms/vm/disk");
    assert_int_equal(vmfs_open(on_a, false), 0);
    assert_int_equal(vmfs_open(on_b, false), 0);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm"), 0);
    assert_int_equal(try(on_b, 1, SHARED), -EWOULDBLOCK);
    assert_int_equal(try(on_a, 1, SHARED), 0);
    assert_int_equal(vmfs_guest_release(w.a.vol, "vm"), 0);
    assert_int_equal(try(on_b, 1, EXCLUSIVE), -EWOULDBLOCK);
    assert_int_equal(try(on_b, 1, SHARED), 0);

    assert_int_equal(vmfs_guest_take(w.b.vol, "vm"), 0);
    unlock(on_a, 1);                    /* cannot be told now, but will be */
    assert_int_equal(vmfs_guest_release(w.b.vol, "vm"), 0);
    struct call call;
    begin(&call, on_b, 1, EXCLUSIVE, true);
    assert_int_equal(end(&call), 0);
    unlock(on_b, 1);
    close_and_put(on_b);
    close_and_put(on_a);
    down(&w);
}

/* What is locked by number only, as files of snapshots are, is no other host's business. */
static void
test_local(void **state)
{
    struct world w;
    struct call call;
    (void)state;
    up(&w);
    for (int i = 0; i < 2; i++) {
        call = (struct call){ .flock = { .vol = w.a.vol, .number = VMFS_FLOCK_LOCAL | 77, .owner = (uint64_t)i, .mode = EXCLUSIVE,
                                         .done = on_done, .arg = &call } };
        pthread_mutex_init(&call.mutex, NULL);
        pthread_cond_init(&call.changed, NULL);
        vmfs_flock_submit(&call.flock);
        assert_int_equal(end(&call), i ? -EWOULDBLOCK : 0);
    }
    vmfs_flock_drop(w.a.vol, VMFS_FLOCK_LOCAL | 77, 0, 0);
    down(&w);
}

static void
test_bytes_on_one_host(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(set(w.on_a, bytes(1, EXCLUSIVE, 10, 19)), 0);
    assert_int_equal(set(w.on_a, bytes(2, SHARED, 0, 10)), -EWOULDBLOCK);
    assert_int_equal(set(w.on_a, bytes(2, EXCLUSIVE, 0, 9)), 0);
    assert_int_equal(set(w.on_a, bytes(1, EXCLUSIVE, 5, 12)), -EWOULDBLOCK);
    struct vmfs_span blocker = test(w.on_a, bytes(2, SHARED, 12, INT64_MAX));
    assert_true(blocker.mode == EXCLUSIVE && blocker.first == 10 && blocker.last == 19 && blocker.pid == 1);
    assert_int_equal(set(w.on_a, bytes(1, SHARED, 12, 13)), 0);
    assert_int_equal(test(w.on_a, bytes(2, SHARED, 12, 13)).mode, NONE);
    assert_int_equal(set(w.on_a, bytes(2, SHARED, 13, 13)), 0);
    assert_int_equal(set(w.on_a, bytes(1, EXCLUSIVE, 12, 13)), -EWOULDBLOCK);   /* and keeps what he has */
    assert_int_equal(test(w.on_a, bytes(2, EXCLUSIVE, 12, 12)).mode, SHARED);
    assert_int_equal(try(w.on_a, 3, EXCLUSIVE), 0);         /* flock(2) is another matter */
    unlock(w.on_a, 3);
    vmfs_flock_drop_handle(w.a.vol, vmfs_inode_number(w.on_a), vmfs_inode_generation(w.on_a), 1);
    assert_int_equal(set(w.on_a, bytes(2, EXCLUSIVE, 10, 40)), 0);
    assert_int_equal(set(w.on_a, bytes(2, NONE, 0, INT64_MAX)), 0);
    down(&w);
}

static void
test_bytes_between_hosts(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(set(w.on_a, bytes(1, SHARED, 10, 19)), 0);
    assert_int_equal(set(w.on_b, bytes(1, SHARED, 10, 19)), 0);
    assert_int_equal(set(w.on_b, bytes(1, EXCLUSIVE, 30, 39)), -EWOULDBLOCK);
    assert_int_equal(test(w.on_b, bytes(1, EXCLUSIVE, 10, 19)).mode, NONE);     /* nobody knows which bytes are shared there */
    assert_int_equal(set(w.on_b, bytes(1, NONE, 0, INT64_MAX)), 0);
    assert_int_equal(set(w.on_a, bytes(2, EXCLUSIVE, 30, 39)), 0);
    assert_int_equal(set(w.on_b, bytes(1, SHARED, 50, 59)), -EWOULDBLOCK);
    struct vmfs_span blocker = test(w.on_b, bytes(1, SHARED, 10, 19));
    assert_true(blocker.mode == EXCLUSIVE && blocker.first == 0 && blocker.last == INT64_MAX && blocker.pid == 0);
    assert_int_equal(set(w.on_a, bytes(2, NONE, 35, 35)), 0);
    assert_int_equal(set(w.on_b, bytes(1, SHARED, 50, 59)), -EWOULDBLOCK);
    assert_int_equal(set(w.on_a, bytes(2, SHARED, 0, 99)), 0);
    assert_int_equal(set(w.on_b, bytes(1, SHARED, 50, 59)), 0);
    assert_int_equal(set(w.on_a, bytes(1, NONE, 0, INT64_MAX)), 0);
    assert_int_equal(set(w.on_b, bytes(1, EXCLUSIVE, 50, 59)), -EWOULDBLOCK);
    vmfs_flock_drop_handle(w.a.vol, vmfs_inode_number(w.on_a), vmfs_inode_generation(w.on_a), 2);
    assert_int_equal(set(w.on_b, bytes(1, EXCLUSIVE, 50, 59)), 0);
    assert_int_equal(set(w.on_b, bytes(1, NONE, 0, INT64_MAX)), 0);
    down(&w);
}

/* What a host has it shares out among its programs by itself, wherever the record is. */
static void
test_bytes_cost_nothing(void **state)
{
    struct world w;
    struct lock_record before, after;
    (void)state;
    up(&w);
    assert_int_equal(set(w.on_a, bytes(1, EXCLUSIVE, 0, 9)), 0);
    assert_int_equal(set(w.on_b, bytes(1, SHARED, 0, 9)), -EWOULDBLOCK);
    assert_int_equal(lockspace_read(w.a.vol->ls, w.on_a->lock->address, &before), 0);
    for (uint64_t i = 0; i < 100; i++) {
        assert_int_equal(set(w.on_a, bytes(2 + i % 3, i & 1 ? SHARED : EXCLUSIVE, 100 + i, 100 + i)), 0);
        assert_int_equal(set(w.on_a, bytes(2 + i % 3, NONE, 100 + i, 100 + i)), 0);
    }
    assert_int_equal(lockspace_read(w.a.vol->ls, w.on_a->lock->address, &after), 0);
    assert_int_equal(before.token, after.token);
    assert_int_equal(set(w.on_a, bytes(1, NONE, 0, INT64_MAX)), 0);
    assert_int_equal(set(w.on_b, bytes(1, SHARED, 0, 9)), 0);
    assert_int_equal(set(w.on_b, bytes(1, NONE, 0, INT64_MAX)), 0);
    down(&w);
}

static void
test_waiting_for_bytes(void **state)
{
    struct world w;
    struct call here, there;
    (void)state;
    up(&w);
    assert_int_equal(set(w.on_a, bytes(1, EXCLUSIVE, 0, 9)), 0);
    assert_int_equal(set(w.on_a, bytes(2, SHARED, 20, 29)), 0);
    begin_span(&here, w.on_a, bytes(2, SHARED, 5, 5), true);
    begin_span(&there, w.on_b, bytes(1, SHARED, 50, 59), true);
    clock_sleep_ms(100);
    assert_false(is_done(&here) || is_done(&there));
    assert_int_equal(set(w.on_a, bytes(1, SHARED, 0, 9)), 0);
    assert_int_equal(end(&here), 0);
    assert_int_equal(end(&there), 0);
    begin_span(&there, w.on_b, bytes(1, EXCLUSIVE, 50, 59), true);     /* more than he has */
    clock_sleep_ms(100);
    assert_false(is_done(&there));
    assert_int_equal(set(w.on_a, bytes(1, NONE, 0, INT64_MAX)), 0);
    assert_int_equal(set(w.on_a, bytes(2, NONE, 0, INT64_MAX)), 0);
    assert_int_equal(end(&there), 0);
    assert_int_equal(set(w.on_b, bytes(1, NONE, 0, INT64_MAX)), 0);
    down(&w);
}

/* Three that would wait for each other: the last one is told. */
static void
test_deadlock(void **state)
{
    struct world w;
    struct call calls[2];
    (void)state;
    up(&w);
    struct vmfs_inode *other = mount_make(w.a.root, "g", S_IFREG | 0644);
    assert_int_equal(vmfs_open(other, false), 0);
    assert_int_equal(set(w.on_a, bytes(1, EXCLUSIVE, 1, 1)), 0);
    assert_int_equal(set(w.on_a, bytes(2, SHARED, 2, 2)), 0);
    assert_int_equal(set(other, bytes(3, EXCLUSIVE, 3, 3)), 0);
    begin_span(&calls[0], w.on_a, bytes(1, EXCLUSIVE, 2, 2), true);
    begin_span(&calls[1], other, bytes(2, SHARED, 3, 3), true);
    struct call last;
    begin_span(&last, w.on_a, bytes(3, SHARED, 0, 1), true);
    assert_int_equal(end(&last), -EDEADLK);
    assert_int_equal(set(w.on_a, bytes(3, SHARED, 0, 1)), -EWOULDBLOCK);        /* who does not wait is only refused */
    assert_false(is_done(&calls[0]) || is_done(&calls[1]));
    assert_int_equal(set(other, bytes(3, NONE, 0, INT64_MAX)), 0);
    assert_int_equal(end(&calls[1]), 0);
    assert_int_equal(set(w.on_a, bytes(2, NONE, 0, INT64_MAX)), 0);
    assert_int_equal(end(&calls[0]), 0);
    close_and_put(other);
    down(&w);
}

/* A program has locked bytes of the disk when its guest is handed over: the next host's can lock them at once, and nothing is left behind. */
static void
test_bytes_of_a_guest(void **state)
{
    const uint8_t uuid[16] = { 1, 2, 3 };
    const char *const disks[] = { "disk" };
    struct lock_slot_info slots[LOCK_SLOTS_MAX];
    struct vmfs_flock_record told;
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm", uuid, NULL, 0), 0);
    struct vmfs_inode *dir = mount_walk(&w.a, "vms/vm"), *on_a = mount_make(dir, "disk", S_IFREG | 0600);
    vmfs_inode_put(dir);
    assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm", uuid, disks, 1), 0);
    struct vmfs_inode *on_b = mount_walk(&w.b, "vms/vm/disk");
    assert_int_equal(vmfs_open(on_a, false), 0);
    assert_int_equal(vmfs_open(on_b, false), 0);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm"), 0);
    assert_int_equal(set(on_a, bytes(1, SHARED, 300, 303)), 0);
    assert_int_equal(set(on_b, bytes(1, SHARED, 300, 303)), -EWOULDBLOCK);
    assert_int_equal(test(on_b, bytes(1, SHARED, 300, 303)).mode, EXCLUSIVE);

    assert_true(lockspace_slots(w.a.vol->ls, slots, LOCK_SLOTS_MAX) > 1);
    assert_int_equal(vmfs_guest_grant(w.a.vol, "vm", slots[lockspace_self(w.b.vol->ls).slot].host_uuid), 0);
    assert_int_equal(vmfs_guest_accept(w.b.vol, "vm"), 0);
    assert_int_equal(set(on_b, bytes(1, EXCLUSIVE, 300, 303)), 0);
    assert_int_equal(set(on_a, bytes(2, SHARED, 300, 303)), -EWOULDBLOCK);
    uint8_t app[VMFS_LOCK_APP_BYTES];
    vmfs_lock_get_app(w.b.vol, on_b->lock, app);
    assert_true(vmfs_flock_decode(app, &told) && told.count == 0);
    assert_int_equal(vmfs_guest_release(w.b.vol, "vm"), 0);
    for (int i = 0; i < 2; i++)         /* what is still locked here since then counts for nothing */
        assert_int_equal(set(on_a, bytes(2, SHARED, 0, 0)), -EWOULDBLOCK);
    assert_int_equal(set(on_a, bytes(1, NONE, 0, INT64_MAX)), 0);
    assert_int_equal(set(on_b, bytes(1, NONE, 0, INT64_MAX)), 0);
    assert_int_equal(set(on_a, bytes(1, EXCLUSIVE, 300, 303)), 0);
    assert_int_equal(set(on_a, bytes(1, NONE, 0, INT64_MAX)), 0);
    close_and_put(on_b);
    close_and_put(on_a);
    down(&w);
}

/* A host that has lost its rights tells its programs so: those that wait, those that ask.  Letting go is as good as done. */
static void
test_bytes_of_a_fenced_host(void **state)
{
    struct world w;
    struct call call;
    (void)state;
    up(&w);
    assert_int_equal(set(w.on_a, bytes(1, EXCLUSIVE, 0, 9)), 0);
    begin_span(&call, w.on_a, bytes(2, SHARED, 5, 5), true);
    assert_false(is_done(&call));
    fake_lockspace_kill(w.a.vol->ls, true);
    int lost = vmfs_check(w.a.vol);
    assert_true(lost < 0 && lost != -EWOULDBLOCK);
    assert_int_equal(end(&call), lost);
    assert_int_equal(set(w.on_a, bytes(1, EXCLUSIVE, 0, 9)), lost);
    assert_int_equal(try(w.on_a, 1, SHARED), lost);
    assert_int_equal(set(w.on_a, bytes(1, NONE, 0, INT64_MAX)), 0);
    close_and_put(w.on_a);
    mount_crash(&w.a);
    w.a.vol = NULL;
    down(&w);
}

#define CROWD_BYTES 8u

/* Who has which bytes, as those believe that have them. */
struct crowd {
    pthread_mutex_t mutex;
    unsigned shared[3][CROWD_BYTES], exclusive[3][CROWD_BYTES];
};

struct member {
    struct crowd *crowd;
    struct vmfs_inode *inode;
    unsigned host;
    uint64_t owner;
    pthread_t thread;
};

static void
check_crowd(const struct crowd *crowd)
{
    bool has[3] = { false }, writes[3] = { false };
    for (unsigned host = 0; host < 3; host++) {
        for (unsigned i = 0; i < CROWD_BYTES; i++) {
            unsigned shared = crowd->shared[host][i], exclusive = crowd->exclusive[host][i];
            assert_true(exclusive == 0 || (exclusive == 1 && shared == 0));
            has[host] |= shared || exclusive;
            writes[host] |= exclusive;
        }
    }
    for (unsigned host = 0; host < 3; host++)
        assert_false(writes[host] && (has[(host + 1) % 3] || has[(host + 2) % 3]));
}

static void
note(struct member *member, const struct vmfs_span *span, int change)
{
    struct crowd *crowd = member->crowd;
    SCOPED_LOCK(&crowd->mutex);
    for (uint64_t i = span->first; i <= span->last; i++)
        *(span->mode == SHARED ? &crowd->shared[member->host][i] : &crowd->exclusive[member->host][i]) += (unsigned)change;
    check_crowd(crowd);
}

static void *
mingle(void *arg)
{
    struct member *member = arg;
    uint64_t seed = member->owner + 10 * member->host;
    for (unsigned i = 0; i < 40; i++) {
        uint64_t first = ram_random(&seed) % CROWD_BYTES, last = first + ram_random(&seed) % (CROWD_BYTES - first);
        struct vmfs_span span = bytes(member->owner, ram_random(&seed) % 3 ? SHARED : EXCLUSIVE, first, last);
        struct call call;
        begin_span(&call, member->inode, span, true);
        assert_int_equal(end(&call), 0);
        note(member, &span, 1);
        clock_sleep_ms(ram_random(&seed) % 2);
        note(member, &span, -1);
        span.mode = NONE;
        assert_int_equal(set(member->inode, span), 0);
    }
    return NULL;
}

static void
test_crowd(void **state)
{
    struct crowd crowd = { .mutex = PTHREAD_MUTEX_INITIALIZER };
    struct member members[7];
    struct world w;
    (void)state;
    up(&w);
    struct vmfs_inode *const inodes[] = { w.on_a, w.on_b, w.on_c };
    for (unsigned i = 0; i < ARRAY_SIZE(members); i++) {
        members[i] = (struct member){ .crowd = &crowd, .inode = inodes[i % 3], .host = i % 3, .owner = 1 + i };
        assert_int_equal(pthread_create(&members[i].thread, NULL, mingle, &members[i]), 0);
    }
    for (unsigned i = 0; i < ARRAY_SIZE(members); i++)
        pthread_join(members[i].thread, NULL);
    down(&w);
}

/* flock(2) of one host says nothing to fcntl(2) of another one, or of the same, and each ends by itself. */
static void
test_bytes_beside_flock(void **state)
{
    struct world w;
    struct call file, span;
    (void)state;
    up(&w);
    assert_int_equal(try(w.on_a, 1, EXCLUSIVE), 0);
    assert_int_equal(set(w.on_b, bytes(1, EXCLUSIVE, 0, 9)), 0);
    assert_int_equal(try(w.on_c, 1, SHARED), -EWOULDBLOCK);
    assert_int_equal(set(w.on_c, bytes(1, SHARED, 0, 9)), -EWOULDBLOCK);
    assert_int_equal(set(w.on_a, bytes(1, SHARED, 0, 9)), -EWOULDBLOCK);
    assert_int_equal(try(w.on_b, 1, SHARED), -EWOULDBLOCK);
    begin(&file, w.on_b, 1, EXCLUSIVE, true);
    begin_span(&span, w.on_c, bytes(1, EXCLUSIVE, 5, 5), true);
    unlock(w.on_a, 1);
    assert_int_equal(end(&file), 0);
    assert_false(is_done(&span));
    assert_int_equal(set(w.on_b, bytes(1, NONE, 0, INT64_MAX)), 0);
    assert_int_equal(end(&span), 0);
    assert_int_equal(try(w.on_a, 1, SHARED), -EWOULDBLOCK);     /* b still has that one */
    unlock(w.on_b, 1);
    assert_int_equal(try(w.on_a, 1, SHARED), 0);
    assert_int_equal(set(w.on_c, bytes(1, NONE, 0, INT64_MAX)), 0);
    unlock(w.on_a, 1);
    down(&w);
}

static void
test_record(void **state)
{
    uint8_t bytes[VMFS_LOCK_APP_BYTES] = { 0 };
    struct vmfs_flock_record record = { .modes = { SHARED, EXCLUSIVE }, .wanted = 3, .generation = 0x12345678, .count = 2 }, read;
    const uint8_t expected[] = { 'F', 1 + 4 + 8 * (2 + 4), 0x78, 0x56, 0x34, 0x12, 2, 2, 0, 7, 0, 0, 3, 1, 0, 9, 0, 0, 4 + 64 + 128, 0 };
    (void)state;
    record.hosts[0] = (struct vmfs_flock_host){ .life = vmfs_flock_life((struct lock_host){ .slot = 3, .generation = 7 }, 2),
                                                .has = VMFS_FLOCK_BIT(VMFS_FLOCK_FILE) };
    record.hosts[1] = (struct vmfs_flock_host){ .life = vmfs_flock_life((struct lock_host){ .slot = 4, .generation = 9 }, 1),
                                                .has = VMFS_FLOCK_BIT(VMFS_FLOCK_SPAN) };
    assert_true(vmfs_flock_decode(bytes, &read));
    assert_int_equal(read.count, 0);
    vmfs_flock_encode(&record, bytes);
    assert_memory_equal(bytes, expected, sizeof expected);
    assert_true(vmfs_flock_decode(bytes, &read));
    assert_true(read.modes[0] == SHARED && read.modes[1] == EXCLUSIVE && read.wanted == 3 && read.generation == record.generation);
    assert_int_equal(read.count, 2);
    for (unsigned i = 0; i < 2; i++)
        assert_true(read.hosts[i].life == record.hosts[i].life && read.hosts[i].has == record.hosts[i].has);
    bytes[6] = VMFS_FLOCK_HOSTS_MAX + 1;
    assert_true(vmfs_flock_decode(bytes, &read));
    assert_int_equal(read.count, 0);
    bytes[6] = 1;                       /* nobody has the bytes that are locked */
    assert_true(vmfs_flock_decode(bytes, &read));
    assert_int_equal(read.count, 0);
    bytes[0] = 1;                       /* a run record's */
    assert_false(vmfs_flock_decode(bytes, &read));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_record),
        cmocka_unit_test(test_on_one_host),
        cmocka_unit_test(test_between_hosts), cmocka_unit_test(test_in_the_place_of_a_deleted_one),
        cmocka_unit_test(test_data_is_not_locked),
        cmocka_unit_test(test_waiting),
        cmocka_unit_test(test_waiting_until_it_is_shared),
        cmocka_unit_test(test_waiting_beside_a_dead_host),
        cmocka_unit_test(test_waiting_is_interrupted),
        cmocka_unit_test(test_end),
        cmocka_unit_test(test_dead_host),
        cmocka_unit_test(test_restarted_daemon),
        cmocka_unit_test(test_contention),
        cmocka_unit_test(test_no_writes),
        cmocka_unit_test(test_disk_of_a_guest),
        cmocka_unit_test(test_local),
        cmocka_unit_test(test_bytes_on_one_host),
        cmocka_unit_test(test_bytes_between_hosts),
        cmocka_unit_test(test_bytes_beside_flock),
        cmocka_unit_test(test_bytes_cost_nothing),
        cmocka_unit_test(test_waiting_for_bytes),
        cmocka_unit_test(test_deadlock),
        cmocka_unit_test(test_bytes_of_a_guest),
        cmocka_unit_test(test_bytes_of_a_fenced_host),
        cmocka_unit_test(test_crowd),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
