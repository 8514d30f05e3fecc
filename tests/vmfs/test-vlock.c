/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Cluster locks in memory, on two hosts: who wants gets, readers without the lock see whole states, run records and their
 * children move together. */
#include "tests/test.h"
#include "tests/vmfs/vlock_fixture.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/as_of.h"
#include "vmfs/meta/buf.h"
#include "vmfs/meta/vlock_private.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static uint64_t
reads(struct fixture *f)
{
    SCOPED_LOCK(&f->array.ram->mutex);
    return f->array.ram->reads;
}

/* --- taking and giving ---------------------------------------------------------------------------------------------------------------- */

static void
test_who_wants_gets(void **state)
{
    struct fixture *f = *state;

    for (unsigned i = 1; i < 6; i++) {
        struct volume_host *writer = i % 2 ? &f->a : &f->b, *reader = i % 2 ? &f->b : &f->a;

        write_byte(f, writer, 0, 0, (uint8_t)i);
        assert_int_equal(read_byte(f, writer, 0, 0), i);
        assert_int_equal(read_byte(f, reader, 0, 0), i);
    }
}

/* A lock once taken is used again without any I/O. */
static void
test_kept_after_use(void **state)
{
    struct fixture *f = *state;
    uint64_t before;

    write_byte(f, &f->a, 0, 0, 1);
    before = reads(f);
    for (unsigned i = 0; i < 10; i++) {
        write_byte(f, &f->a, 0, 0, (uint8_t)i);
        assert_int_equal(read_byte(f, &f->a, 0, 0), i);
    }
    assert_int_equal(reads(f), before);
}

static void
test_in_use_is_not_given(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *a = get(f, &f->a, 0), *b = get(f, &f->b, 0);

    begin(&f->a, a, VMFS_LOCK_WRITE);
    put_byte(f, &f->a, a, 0, 7);
    assert_int_equal(vmfs_lock_begin(&f->b.vol, b, VMFS_LOCK_WRITE, 0), BOT_ELOCKED);
    assert_int_equal(vmfs_lock_begin(&f->b.vol, b, VMFS_LOCK_WRITE, 100), BOT_ELOCKED);
    assert_int_equal(vmfs_lock_begin(&f->b.vol, b, VMFS_LOCK_READ, 100), BOT_ELOCKED);
    assert_true(vmfs_lock_is_held(&f->a.vol, a));
    end(&f->a, a, VMFS_LOCK_WRITE);
    begin(&f->b, b, VMFS_LOCK_READ);
    /* Host b can read the released record before host a has the reply to its write. */
    for (uint64_t until_ms = clock_now_ms() + LONG_MS; vmfs_lock_is_held(&f->a.vol, a) && clock_now_ms() < until_ms;)
        clock_sleep_ms(1);
    assert_false(vmfs_lock_is_held(&f->a.vol, a));
    assert_int_equal(see_byte(f, &f->b, b, 0), 7);
    end(&f->b, b, VMFS_LOCK_READ);
    vmfs_lock_put(&f->a.vol, a);
    vmfs_lock_put(&f->b.vol, b);
}

/* What was given back because another host had asked for it is left to that one for a while, though it looks only now and then. */
static void
test_who_asked_comes_first(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *a = get(f, &f->a, 0);
    uint64_t from_ms;

    write_byte(f, &f->a, 0, 0, 1);
    from_ms = clock_now_ms();
    vmfs_locks_wanted(&f->a.vol, a->address, LOCK_EXCLUSIVE);
    while (vmfs_lock_is_held(&f->a.vol, a))
        clock_sleep_ms(1);
    begin(&f->a, a, VMFS_LOCK_WRITE);
    assert_true(clock_now_ms() - from_ms >= 100);
    end(&f->a, a, VMFS_LOCK_WRITE);
    vmfs_lock_put(&f->a.vol, a);
}

/* Who only reads changes nothing that would tell when he is through: it is left to him for no longer than he needs to look again. */
static void
test_a_reader_gets_less_time(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *a = get(f, &f->a, 0);

    write_byte(f, &f->a, 0, 0, 1);
    vmfs_locks_wanted(&f->a.vol, a->address, LOCK_SHARED);
    while (vmfs_lock_is_held(&f->a.vol, a))
        clock_sleep_ms(1);
    pthread_mutex_lock(&f->a.vol.locks->mutex);
    uint64_t yield_ms = vmfs_vlock_cast(a)->yield_ms;
    pthread_mutex_unlock(&f->a.vol.locks->mutex);
    assert_in_range(yield_ms, 1, clock_now_ms() + 60);
    vmfs_lock_put(&f->a.vol, a);
}

static void *
checkpoint_all(void *arg)
{
    struct waiter *waiter = arg;

    waiter->result = vmfs_checkpoint(&waiter->f->a.vol, NULL);
    return NULL;
}

/* A transaction that creates a file may release a lock, while write-back waits for that transaction. */
static void
test_write_back_does_not_starve_a_transaction(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *a = get(f, &f->a, 0), *other = get(f, &f->a, 1);
    struct waiter waiter = { .f = f };
    uint64_t until_ms = clock_now_ms() + LONG_MS;
    struct vmfs_buf *buf;
    struct vmfs_tx *tx;
    pthread_t thread;
    unsigned done = 0;

    begin(&f->a, a, VMFS_LOCK_WRITE);
    put_byte(f, &f->a, a, 0, 1);
    assert_int_equal(vmfs_tx_begin(&f->a.vol, 1, &tx), 0);
    assert_int_equal(vmfs_buf_get(&f->a.vol, a, volume_node(&f->array, 0), VMFS_BLOCK_OVERFLOW, 0, &buf), 0);
    vmfs_tx_change(tx, buf, 1000, 1);
    assert_int_equal(pthread_create(&thread, NULL, checkpoint_all, &waiter), 0);
    for (; done < 4000 && clock_now_ms() < until_ms && vmfs_checkpoint(&f->a.vol, other) == 0; done++)
        nanosleep(&(struct timespec){ .tv_nsec = 50000 }, NULL);
    vmfs_buf_put(&f->a.vol, buf);
    vmfs_tx_commit(tx);
    pthread_join(thread, NULL);
    end(&f->a, a, VMFS_LOCK_WRITE);
    vmfs_lock_put(&f->a.vol, a);
    vmfs_lock_put(&f->a.vol, other);
    assert_int_equal(done, 4000);
    assert_int_equal(waiter.result, 0);
}

static int
count_hook(void *arg, struct vmfs_lock *lock)
{
    struct fixture *f = arg;

    assert_int_equal(lock->address, f->inode[0] * VMFS_BLOCK_BYTES);
    put_byte(f, &f->a, lock, 0, 0x5a);
    return 0;
}

/* The hook may still change blocks, and they arrive. */
static void
test_release_hook(void **state)
{
    struct fixture *f = *state;

    write_byte(f, &f->a, 0, 0, 1);
    vmfs_locks_set_release_hook(&f->a.vol, count_hook, f);
    assert_int_equal(read_byte(f, &f->b, 0, 0), 0x5a);
    vmfs_locks_set_release_hook(&f->a.vol, NULL, NULL);
}

/* --- reading without the lock ---------------------------------------------------------------------------------------------------------- */

static void
test_one_validation_serves_a_batch(void **state)
{
    struct fixture *f = *state;

    write_byte(f, &f->a, 0, 0, 1);
    vmfs_set_as_of(clock_now_ns());
    assert_int_equal(read_byte(f, &f->b, 0, 0), 1);
    write_byte(f, &f->a, 0, 0, 2);
    assert_int_equal(read_byte(f, &f->b, 0, 0), 1);
    vmfs_set_as_of(clock_now_ns());
    assert_int_equal(read_byte(f, &f->b, 0, 0), 2);
    write_byte(f, &f->b, 0, 0, 3);
    assert_int_equal(read_byte(f, &f->a, 0, 0), 3);
    assert_int_equal(read_byte(f, &f->b, 0, 0), 3);
    vmfs_set_as_of(0);
    write_byte(f, &f->a, 0, 0, 4);
    assert_int_equal(read_byte(f, &f->b, 0, 0), 4);
}

static void
test_a_batch_does_not_mix_two_states(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *b = get(f, &f->b, 0);

    write_byte(f, &f->a, 0, 0, 1);
    write_byte(f, &f->a, 0, 1, 1);
    vmfs_set_as_of(clock_now_ns());
    assert_int_equal(read_byte(f, &f->b, 0, 0), 1);
    write_byte(f, &f->a, 0, 0, 2);
    write_byte(f, &f->a, 0, 1, 2);
    begin(&f->b, b, VMFS_LOCK_READ);
    assert_int_equal(see_byte(f, &f->b, b, 0), 1);
    (void)see_byte(f, &f->b, b, 1);
    assert_int_equal(vmfs_lock_end(&f->b.vol, b, VMFS_LOCK_READ), BOT_ESTALE);
    assert_int_equal(read_byte(f, &f->b, 0, 0), 2);
    vmfs_set_as_of(0);
    vmfs_lock_put(&f->b.vol, b);
}

static void
test_readers_cache(void **state)
{
    struct fixture *f = *state;
    uint64_t before;

    write_byte(f, &f->a, 0, 0, 1);
    assert_int_equal(read_byte(f, &f->b, 0, 0), 1);
    assert_int_equal(read_byte(f, &f->b, 0, 0), 1);
    before = f->b.vol.cache ? 0 : 1;
    struct vmfs_cache_stats stats, again;
    vmfs_cache_stats(&f->b.vol, &stats);
    for (unsigned i = 0; i < 5; i++)
        assert_int_equal(read_byte(f, &f->b, 0, 0), 1);
    vmfs_cache_stats(&f->b.vol, &again);
    assert_int_equal(again.misses, stats.misses + before);
    write_byte(f, &f->a, 0, 0, 2);
    assert_int_equal(read_byte(f, &f->b, 0, 0), 2);
}

static void
test_reader_overtaken_is_told(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *b = get(f, &f->b, 0), *a = get(f, &f->a, 0);

    write_byte(f, &f->a, 0, 0, 1);
    assert_int_equal(vmfs_lock_release(&f->a.vol, a), 0);
    begin(&f->b, b, VMFS_LOCK_READ);
    assert_int_equal(see_byte(f, &f->b, b, 0), 1);
    write_byte(f, &f->a, 0, 0, 2);
    assert_int_equal(vmfs_lock_end(&f->b.vol, b, VMFS_LOCK_READ), BOT_ESTALE);
    assert_int_equal(read_byte(f, &f->b, 0, 0), 2);
    /* What was cached whole before a reader began is a state of its own: no error. */
    begin(&f->b, b, VMFS_LOCK_READ);
    assert_int_equal(see_byte(f, &f->b, b, 0), 2);
    write_byte(f, &f->a, 0, 0, 3);
    end(&f->b, b, VMFS_LOCK_READ);
    assert_int_equal(read_byte(f, &f->b, 0, 0), 3);
    vmfs_lock_put(&f->b.vol, b);
    vmfs_lock_put(&f->a.vol, a);
}

/* Host a changes 'inode' under 'run', the guest's record that it belongs to (NULL: none): without that it would be a lock of its own then. */
static void
change(struct fixture *f, struct vmfs_lock *run, unsigned inode, uint8_t byte)
{
    if (run)
        begin(&f->a, run, VMFS_LOCK_WRITE);
    write_byte(f, &f->a, inode, inode, byte);
    if (run)
        end(&f->a, run, VMFS_LOCK_WRITE);
}

/* Host b reads 'inode', twice with a change of host a in between, and then once more.  Returns whether it takes the lock for that. */
static bool
takes_after_two_changes(struct fixture *f, struct vmfs_lock *run, unsigned inode)
{
    struct vmfs_lock *b = get(f, &f->b, inode);

    for (uint8_t i = 1; i < 3; i++) {
        change(f, run, inode, i);
        begin(&f->b, b, VMFS_LOCK_READ);
        assert_false(vmfs_lock_is_held(&f->b.vol, b));
        assert_int_equal(see_byte(f, &f->b, b, inode), i);
        change(f, run, inode, 0);
        assert_int_equal(vmfs_lock_end(&f->b.vol, b, VMFS_LOCK_READ), BOT_ESTALE);
    }
    begin(&f->b, b, VMFS_LOCK_READ);
    bool takes = vmfs_lock_is_held(&f->b.vol, b);
    end(&f->b, b, VMFS_LOCK_READ);
    vmfs_lock_put(&f->b.vol, b);
    return takes;
}

/* Who meets a change of another host again and again takes the lock, and is through then. */
static void
test_reader_overtaken_twice_takes_it(void **state)
{
    assert_true(takes_after_two_changes(*state, NULL, 0));
}

/* But not where the record says whose a guest is, or that a disk is a guest's. */
static void
test_no_reader_takes_what_is_a_guests(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *run = get(f, &f->a, 0), *disk = get(f, &f->a, 1);
    uint8_t app[VMFS_LOCK_APP_BYTES] = "a guest";

    begin(&f->a, run, VMFS_LOCK_WRITE);
    assert_int_equal(vmfs_lock_set_app(&f->a.vol, run, app), 0);
    begin(&f->a, disk, VMFS_LOCK_WRITE);
    assert_int_equal(vmfs_lock_set_parent(&f->a.vol, disk, run->address), 0);
    end(&f->a, disk, VMFS_LOCK_WRITE);
    end(&f->a, run, VMFS_LOCK_WRITE);
    assert_false(takes_after_two_changes(f, NULL, 0));
    assert_false(takes_after_two_changes(f, run, 1));
    vmfs_lock_put(&f->a.vol, disk);
    vmfs_lock_put(&f->a.vol, run);
}

/* Two readers on one host; the change comes between them: both are told, also the one that began before. */
static void
test_two_readers_overtaken(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *b = get(f, &f->b, 0), *a = get(f, &f->a, 0);

    write_byte(f, &f->a, 0, 0, 1);
    assert_int_equal(vmfs_lock_release(&f->a.vol, a), 0);
    begin(&f->b, b, VMFS_LOCK_READ);
    assert_int_equal(see_byte(f, &f->b, b, 0), 1);
    write_byte(f, &f->a, 0, 0, 2);
    assert_int_equal(vmfs_lock_release(&f->a.vol, a), 0);
    /* The second sees that the lock has moved, and may not begin before the first has ended. */
    assert_int_equal(vmfs_lock_begin(&f->b.vol, b, VMFS_LOCK_READ, 50), BOT_ELOCKED);
    assert_int_equal(vmfs_lock_end(&f->b.vol, b, VMFS_LOCK_READ), BOT_ESTALE);
    assert_int_equal(read_byte(f, &f->b, 0, 0), 2);
    vmfs_lock_put(&f->b.vol, b);
    vmfs_lock_put(&f->a.vol, a);
}

/* A reader's lock is taken by its own host: with nobody in between it reads on; with somebody in between it is told. */
static void
test_reader_becomes_holder(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *b = get(f, &f->b, 0), *a = get(f, &f->a, 0);

    write_byte(f, &f->a, 0, 0, 1);
    assert_int_equal(vmfs_lock_release(&f->a.vol, a), 0);
    begin(&f->b, b, VMFS_LOCK_READ);
    assert_int_equal(see_byte(f, &f->b, b, 0), 1);
    begin(&f->b, b, VMFS_LOCK_WRITE);
    put_byte(f, &f->b, b, 0, 2);
    end(&f->b, b, VMFS_LOCK_READ);
    end(&f->b, b, VMFS_LOCK_WRITE);
    assert_int_equal(vmfs_lock_release(&f->b.vol, b), 0);

    begin(&f->b, b, VMFS_LOCK_READ);
    assert_int_equal(see_byte(f, &f->b, b, 0), 2);
    write_byte(f, &f->a, 0, 0, 3);
    assert_int_equal(vmfs_lock_release(&f->a.vol, a), 0);
    begin(&f->b, b, VMFS_LOCK_WRITE);
    assert_int_equal(see_byte(f, &f->b, b, 0), 3);
    assert_int_equal(vmfs_lock_end(&f->b.vol, b, VMFS_LOCK_READ), BOT_ESTALE);
    end(&f->b, b, VMFS_LOCK_WRITE);
    assert_int_equal(read_byte(f, &f->b, 0, 0), 3);
    vmfs_lock_put(&f->b.vol, b);
    vmfs_lock_put(&f->a.vol, a);
}

static void
test_weak_reads_what_is_at_home(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *a = get(f, &f->a, 0), *b = get(f, &f->b, 0);

    begin(&f->a, a, VMFS_LOCK_WRITE);
    put_byte(f, &f->a, a, 0, 1);
    assert_int_equal(vmfs_checkpoint(&f->a.vol, a), 0);
    put_byte(f, &f->a, a, 0, 2);
    begin(&f->b, b, VMFS_LOCK_WEAK);
    assert_int_equal(see_byte(f, &f->b, b, 0), 1);
    assert_int_equal(vmfs_checkpoint(&f->a.vol, a), 0);
    assert_int_equal(see_byte(f, &f->b, b, 0), 2);
    end(&f->b, b, VMFS_LOCK_WEAK);
    end(&f->a, a, VMFS_LOCK_WRITE);
    /* Released meanwhile: told. */
    begin(&f->b, b, VMFS_LOCK_WEAK);
    assert_int_equal(see_byte(f, &f->b, b, 0), 2);
    assert_int_equal(vmfs_lock_release(&f->a.vol, a), 0);
    assert_int_equal(vmfs_lock_end(&f->b.vol, b, VMFS_LOCK_WEAK), BOT_ESTALE);
    vmfs_lock_put(&f->a.vol, a);
    vmfs_lock_put(&f->b.vol, b);
}

/* --- run records ------------------------------------------------------------------------------------------------------------------------- */

static void
test_pinned_is_refused_at_once(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *a = get(f, &f->a, 0), *b = get(f, &f->b, 0);
    uint8_t app[VMFS_LOCK_APP_BYTES] = "running";
    struct lock_record record;

    begin(&f->a, a, VMFS_LOCK_WRITE);
    assert_int_equal(vmfs_lock_pin(&f->a.vol, a, true), 0);
    assert_int_equal(vmfs_lock_set_app(&f->a.vol, a, app), 0);
    put_byte(f, &f->a, a, 0, 1);
    assert_int_equal(vmfs_checkpoint(&f->a.vol, a), 0);
    end(&f->a, a, VMFS_LOCK_WRITE);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(vmfs_lock_begin(&f->b.vol, b, VMFS_LOCK_WRITE, LONG_MS), BOT_ELOCKED);
        assert_int_equal(vmfs_lock_begin(&f->b.vol, b, VMFS_LOCK_READ, LONG_MS), BOT_ELOCKED);
    }
    begin(&f->b, b, VMFS_LOCK_WEAK);
    assert_int_equal(see_byte(f, &f->b, b, 0), 1);
    end(&f->b, b, VMFS_LOCK_WEAK);
    assert_int_equal(vmfs_lock_read(&f->b.vol, b, &record), 0);
    assert_memory_equal(record.app, "running", 8);
    vmfs_locks_wanted(&f->a.vol, a->address, LOCK_EXCLUSIVE);
    clock_sleep_ms(60);
    assert_true(vmfs_lock_is_held(&f->a.vol, a));
    begin(&f->a, a, VMFS_LOCK_WRITE);
    assert_int_equal(vmfs_lock_pin(&f->a.vol, a, false), 0);
    end(&f->a, a, VMFS_LOCK_WRITE);
    begin(&f->b, b, VMFS_LOCK_WRITE);
    end(&f->b, b, VMFS_LOCK_WRITE);
    vmfs_lock_put(&f->a.vol, a);
    vmfs_lock_put(&f->b.vol, b);
}

/* Who reads a file of another host gets what lies idle beside it, too; not what is in use. */
static void
test_idle_neighbours_go_along(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *used = get(f, &f->a, 2), *lock[4];

    begin(&f->a, used, VMFS_LOCK_WRITE);
    for (unsigned i = 0; i < 4; i++) {
        lock[i] = get(f, &f->a, i);
        begin(&f->a, lock[i], VMFS_LOCK_WRITE);
        end(&f->a, lock[i], VMFS_LOCK_WRITE);
    }
    vmfs_locks_wanted(&f->a.vol, lock[0]->address, LOCK_SHARED);
    for (unsigned i = 0; i < 4; i++)
        while (i != 2 && vmfs_lock_is_held(&f->a.vol, lock[i]))
            clock_sleep_ms(1);
    assert_true(vmfs_lock_is_held(&f->a.vol, used));
    end(&f->a, used, VMFS_LOCK_WRITE);
    for (unsigned i = 0; i < 4; i++)
        vmfs_lock_put(&f->a.vol, lock[i]);
    vmfs_lock_put(&f->a.vol, used);
}

/* Who reads one thing all the time takes it, so that it need not look at the record each time; not when others want it, too. */
static void
test_who_reads_often_takes_it(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *a = get(f, &f->a, 0), *b = get(f, &f->b, 0);

    begin(&f->b, b, VMFS_LOCK_READ);
    end(&f->b, b, VMFS_LOCK_READ);
    assert_false(vmfs_lock_is_held(&f->b.vol, b));
    for (uint64_t until_ms = clock_now_ms() + LONG_MS; !vmfs_lock_is_held(&f->b.vol, b) && clock_now_ms() < until_ms;) {
        begin(&f->b, b, VMFS_LOCK_READ);
        end(&f->b, b, VMFS_LOCK_READ);
    }
    assert_true(vmfs_lock_is_held(&f->b.vol, b));
    for (unsigned i = 0; i < 50; i++) {
        begin(&f->a, a, VMFS_LOCK_READ);
        end(&f->a, a, VMFS_LOCK_READ);
        begin(&f->b, b, VMFS_LOCK_READ);
        end(&f->b, b, VMFS_LOCK_READ);
        assert_true(i == 0 || !vmfs_lock_is_held(&f->b.vol, b));       /* once asked for it, it does not take it again so soon */
    }
    vmfs_lock_put(&f->a.vol, a);
    vmfs_lock_put(&f->b.vol, b);
}

/* Who must not wait begins a lock only while it is this host's and nobody else's turn. */
static void
test_begun_without_waiting(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *a = get(f, &f->a, 0);

    assert_int_equal(vmfs_lock_begin_held(&f->a.vol, a, VMFS_LOCK_WRITE), -EAGAIN);
    write_byte(f, &f->a, 0, 0, 1);
    assert_int_equal(vmfs_lock_begin_held(&f->a.vol, a, VMFS_LOCK_READ), 0);
    assert_int_equal(vmfs_lock_begin_held(&f->a.vol, a, VMFS_LOCK_WRITE), 0);
    end(&f->a, a, VMFS_LOCK_READ);
    vmfs_locks_wanted(&f->a.vol, a->address, LOCK_EXCLUSIVE);
    clock_sleep_ms(60);                                         /* it is still in use, but its time is over */
    assert_int_equal(vmfs_lock_begin_held(&f->a.vol, a, VMFS_LOCK_WRITE), -EAGAIN);
    end(&f->a, a, VMFS_LOCK_WRITE);
    write_byte(f, &f->b, 0, 0, 2);
    assert_int_equal(vmfs_lock_begin_held(&f->a.vol, a, VMFS_LOCK_READ), -EAGAIN);
    vmfs_lock_put(&f->a.vol, a);
}

/* A guest: its run record (0) with two disks (1, 2) as children, all on host a. */
static void
make_guest(struct fixture *f)
{
    struct vmfs_lock *run = get(f, &f->a, 0);

    begin(&f->a, run, VMFS_LOCK_WRITE);
    assert_int_equal(vmfs_lock_pin(&f->a.vol, run, true), 0);
    for (unsigned i = 1; i < 3; i++) {
        struct vmfs_lock *disk = get(f, &f->a, i);

        begin(&f->a, disk, VMFS_LOCK_WRITE);
        put_byte(f, &f->a, disk, i, (uint8_t)i);
        assert_int_equal(vmfs_lock_set_parent(&f->a.vol, disk, run->address), 0);
        assert_ptr_equal(disk->root, run);
        put_byte(f, &f->a, disk, i, (uint8_t)(10 + i));
        end(&f->a, disk, VMFS_LOCK_WRITE);
        vmfs_lock_put(&f->a.vol, disk);
    }
    end(&f->a, run, VMFS_LOCK_WRITE);
    vmfs_lock_put(&f->a.vol, run);
}

/* A file that another host has asked for becomes a guest's before it was given back: from then on it goes with the guest only. */
static void
test_wanted_before_it_was_a_guests(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *run = get(f, &f->a, 0), *disk = get(f, &f->a, 1);
    struct lock_record record;

    begin(&f->a, run, VMFS_LOCK_WRITE);
    begin(&f->a, disk, VMFS_LOCK_WRITE);
    vmfs_locks_wanted(&f->a.vol, disk->address, LOCK_EXCLUSIVE);        /* it was just taken, so it is kept for a moment */
    assert_int_equal(vmfs_lock_set_parent(&f->a.vol, disk, run->address), 0);
    end(&f->a, disk, VMFS_LOCK_WRITE);
    clock_sleep_ms(60);
    assert_int_equal(vmfs_lock_read(&f->a.vol, disk, &record), 0);
    assert_int_equal(record.mode, LOCK_EXCLUSIVE);
    assert_int_equal(record.parent, run->address);
    end(&f->a, run, VMFS_LOCK_WRITE);
    vmfs_lock_put(&f->a.vol, disk);
    vmfs_lock_put(&f->a.vol, run);
}

static void
test_guest_moves_as_a_family(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *run_a = get(f, &f->a, 0), *run_b = get(f, &f->b, 0), *disk_b = get(f, &f->b, 1);

    make_guest(f);
    assert_int_equal(vmfs_lock_begin(&f->b.vol, disk_b, VMFS_LOCK_WRITE, LONG_MS), BOT_ELOCKED);
    assert_int_equal(vmfs_lock_begin(&f->b.vol, disk_b, VMFS_LOCK_READ, LONG_MS), BOT_ELOCKED);
    assert_int_equal(vmfs_lock_accept(&f->b.vol, run_b), BOT_ESTALE);
    write_byte(f, &f->a, 1, 1, 21);

    assert_int_equal(vmfs_lock_grant(&f->a.vol, run_a, lockspace_self(f->b.ls), 1000), 0);
    assert_int_equal(vmfs_lock_begin(&f->a.vol, run_a, VMFS_LOCK_WRITE, LONG_MS), BOT_ELOCKED);
    assert_int_equal(vmfs_lock_take_back(&f->a.vol, run_a), BOT_ELOCKED);
    assert_int_equal(vmfs_lock_begin(&f->b.vol, disk_b, VMFS_LOCK_WRITE, LONG_MS), BOT_ELOCKED);
    assert_int_equal(vmfs_lock_accept(&f->b.vol, run_b), 0);
    assert_true(run_b->pinned);
    for (unsigned i = 1; i < 3; i++) {
        assert_int_equal(read_byte(f, &f->b, i, i), i == 1 ? 21 : 12);
        write_byte(f, &f->b, i, i, (uint8_t)(30 + i));
    }
    struct vmfs_lock *disk_a = get(f, &f->a, 1);
    assert_int_equal(vmfs_lock_begin(&f->a.vol, disk_a, VMFS_LOCK_READ, LONG_MS), BOT_ELOCKED);
    assert_int_equal(vmfs_lock_begin(&f->a.vol, run_a, VMFS_LOCK_WRITE, LONG_MS), BOT_ELOCKED);
    vmfs_lock_put(&f->a.vol, disk_a);

    /* And back. */
    assert_int_equal(vmfs_lock_grant(&f->b.vol, run_b, lockspace_self(f->a.ls), 1000), 0);
    assert_int_equal(vmfs_lock_return(&f->a.vol, run_a), 0);
    assert_int_equal(vmfs_lock_take_back(&f->b.vol, run_b), 0);
    assert_int_equal(read_byte(f, &f->b, 2, 2), 32);
    assert_int_equal(vmfs_lock_grant(&f->b.vol, run_b, lockspace_self(f->a.ls), 1000), 0);
    assert_int_equal(vmfs_lock_accept(&f->a.vol, run_a), 0);
    assert_int_equal(read_byte(f, &f->a, 1, 1), 31);
    assert_int_equal(read_byte(f, &f->a, 2, 2), 32);
    vmfs_lock_put(&f->a.vol, run_a);
    vmfs_lock_put(&f->b.vol, run_b);
    vmfs_lock_put(&f->b.vol, disk_b);
}

static void
test_grant_waits_for_users_of_children(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *run = get(f, &f->a, 0), *disk = get(f, &f->a, 1);

    make_guest(f);
    begin(&f->a, disk, VMFS_LOCK_WRITE);
    assert_int_equal(vmfs_lock_grant(&f->a.vol, run, lockspace_self(f->b.ls), 50), BOT_ELOCKED);
    put_byte(f, &f->a, disk, 1, 77);
    end(&f->a, disk, VMFS_LOCK_WRITE);
    assert_true(vmfs_lock_is_held(&f->a.vol, disk));
    assert_int_equal(read_byte(f, &f->a, 1, 1), 77);
    vmfs_lock_put(&f->a.vol, run);
    vmfs_lock_put(&f->a.vol, disk);
}

/* The guest has stopped: its disk is taken by another host, which makes it a lock of its own. */
static void
test_disk_of_a_stopped_guest(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *run = get(f, &f->a, 0);

    make_guest(f);
    begin(&f->a, run, VMFS_LOCK_WRITE);
    assert_int_equal(vmfs_lock_pin(&f->a.vol, run, false), 0);
    end(&f->a, run, VMFS_LOCK_WRITE);
    assert_int_equal(read_byte(f, &f->b, 1, 1), 11);
    write_byte(f, &f->b, 1, 1, 44);
    assert_int_equal(read_byte(f, &f->a, 1, 1), 44);
    assert_int_equal(read_byte(f, &f->b, 2, 2), 12);
    vmfs_lock_put(&f->a.vol, run);
}

/* The daemon of the guest's host was restarted: what was ours is ours without any write, children included. */
static void
test_family_after_restart(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *disk;

    make_guest(f);
    assert_int_equal(vmfs_sync(&f->a.vol, 0), 0);
    volume_host_crash(&f->a);
    volume_host_up(&f->a, &f->array, 0);
    assert_true(f->a.report.blocks > 0);
    assert_int_equal(read_byte(f, &f->a, 1, 1), 11);
    write_byte(f, &f->a, 2, 2, 55);
    disk = get(f, &f->b, 2);
    assert_int_equal(vmfs_lock_begin(&f->b.vol, disk, VMFS_LOCK_WRITE, LONG_MS), BOT_ELOCKED);
    vmfs_lock_put(&f->b.vol, disk);
}

/* --- death and loss ----------------------------------------------------------------------------------------------------------------------- */

static void
test_dead_hosts_lock(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *b = get(f, &f->b, 0);

    write_byte(f, &f->a, 0, 0, 9);
    assert_int_equal(vmfs_sync(&f->a.vol, 0), 0);
    volume_host_crash(&f->a);
    assert_int_equal(vmfs_lock_begin(&f->b.vol, b, VMFS_LOCK_WRITE, 20), BOT_ELOCKED);
    assert_int_equal(fake_lockspace_recover(f->b.ls, 0), 0);
    assert_int_equal(f->b.report.written, 1);
    begin(&f->b, b, VMFS_LOCK_WRITE);
    assert_int_equal(see_byte(f, &f->b, b, 0), 9);
    end(&f->b, b, VMFS_LOCK_WRITE);
    vmfs_lock_put(&f->b.vol, b);
}

static void *
wait_for_lock(void *arg)
{
    struct waiter *w = arg;
    struct vmfs_lock *lock = get(w->f, &w->f->b, 0);

    w->result = vmfs_lock_begin(&w->f->b.vol, lock, VMFS_LOCK_WRITE, 1500);
    vmfs_lock_put(&w->f->b.vol, lock);
    return NULL;
}

static void *
pin_soon(void *arg)
{
    struct waiter *w = arg;
    struct vmfs_lock *lock = get(w->f, &w->f->a, 0);

    clock_sleep_ms(200);
    w->result = vmfs_lock_pin(&w->f->a.vol, lock, true);
    vmfs_lock_put(&w->f->a.vol, lock);
    return NULL;
}

/* Two hosts start one guest: the loser is already waiting when the winner pins the run record. */
static void
test_pin_ends_a_wait(void **state)
{
    static const enum vmfs_lock_want wants[] = { VMFS_LOCK_WRITE, VMFS_LOCK_READ };
    struct fixture *f = *state;
    struct vmfs_lock *a = get(f, &f->a, 0), *b = get(f, &f->b, 0);
    struct waiter w = { .f = f };
    pthread_t thread;

    begin(&f->a, a, VMFS_LOCK_WRITE);
    for (size_t i = 0; i < ARRAY_SIZE(wants); i++) {
        uint64_t timeout_at_ms = clock_now_ms() + LONG_MS;

        assert_int_equal(pthread_create(&thread, NULL, pin_soon, &w), 0);
        assert_int_equal(vmfs_lock_begin(&f->b.vol, b, wants[i], LONG_MS), BOT_ELOCKED);
        assert_int_equal(pthread_join(thread, NULL), 0);
        assert_int_equal(w.result, 0);
        assert_true(clock_now_ms() < timeout_at_ms);
        assert_int_equal(vmfs_lock_pin(&f->a.vol, a, false), 0);
    }
    end(&f->a, a, VMFS_LOCK_WRITE);
    vmfs_lock_put(&f->a.vol, a);
    vmfs_lock_put(&f->b.vol, b);
}

static void
test_lost_rights(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *a = get(f, &f->a, 0), *b = get(f, &f->b, 1);
    struct waiter w = { .f = f };
    struct vmfs_tx *tx;
    pthread_t thread;

    begin(&f->a, a, VMFS_LOCK_WRITE);
    assert_int_equal(pthread_create(&thread, NULL, wait_for_lock, &w), 0);
    begin(&f->b, b, VMFS_LOCK_WRITE);
    put_byte(f, &f->b, b, 1, 3);
    fake_lockspace_kill(f->b.ls, true);
    assert_int_equal(vmfs_sync(&f->b.vol, 0), BOT_EFENCED);
    assert_int_equal(vmfs_tx_begin(&f->b.vol, 1, &tx), BOT_EFENCED);
    end(&f->b, b, VMFS_LOCK_WRITE);
    assert_int_equal(vmfs_lock_begin(&f->b.vol, b, VMFS_LOCK_WRITE, 0), BOT_EFENCED);
    assert_int_equal(vmfs_lock_begin(&f->b.vol, b, VMFS_LOCK_READ, 0), BOT_EFENCED);
    pthread_join(thread, NULL);
    assert_true(w.result < 0);
    vmfs_lock_put(&f->b.vol, b);
    volume_host_crash(&f->b);
    end(&f->a, a, VMFS_LOCK_WRITE);
    vmfs_lock_put(&f->a.vol, a);
}

/* --- the table ------------------------------------------------------------------------------------------------------------------------------ */

static void
test_table_stays_small(void **state)
{
    struct fixture *f = *state;

    f->a.vol.locks->count_max = 16;
    for (unsigned round = 0; round < 2; round++)
        for (unsigned i = 4; i < 100; i++) {
            uint64_t inode = volume_inode(&f->array, i);
            struct vmfs_lock *lock;

            if (round == 0)
                volume_lock_format(&f->a, inode);
            lock = volume_lock_begin(&f->a, inode);
            put_byte(f, &f->a, lock, i, (uint8_t)i);
            volume_lock_end(&f->a, lock);
        }
    for (unsigned tries = 0; tries < 1000; tries++) {
        unsigned count;

        pthread_mutex_lock(&f->a.vol.locks->mutex);
        count = f->a.vol.locks->count;
        pthread_mutex_unlock(&f->a.vol.locks->mutex);
        if (count <= 60)
            return;
        write_byte(f, &f->a, 0, 0, 1);
        struct vmfs_lock *lock;
        assert_int_equal(vmfs_lock_get(&f->a.vol, volume_inode(&f->array, 100 + tries % 100) * VMFS_BLOCK_BYTES, &lock), 0);
        vmfs_lock_put(&f->a.vol, lock);
        clock_sleep_ms(5);
    }
    fail_msg("the table does not shrink");
}

static void
test_bad_addresses(void **state)
{
    struct fixture *f = *state;
    struct vmfs_lock *lock = NULL;

    assert_int_equal(vmfs_lock_get(&f->a.vol, 0, &lock), BOT_ECORRUPT);
    assert_int_equal(vmfs_lock_get(&f->a.vol, f->inode[0] * VMFS_BLOCK_BYTES + 512, &lock), BOT_ECORRUPT);
    assert_int_equal(vmfs_lock_get(&f->a.vol, f->array.super.size_bytes, &lock), BOT_ECORRUPT);
    assert_null(lock);
    /* A place that holds no lock. */
    assert_int_equal(vmfs_lock_get(&f->a.vol, volume_inode(&f->array, 50) * VMFS_BLOCK_BYTES, &lock), 0);
    assert_int_equal(vmfs_lock_begin(&f->a.vol, lock, VMFS_LOCK_WRITE, 0), BOT_EMAGIC);
    assert_int_equal(vmfs_lock_begin(&f->a.vol, lock, VMFS_LOCK_READ, 0), BOT_EMAGIC);
    vmfs_lock_put(&f->a.vol, lock);
}

/* --- many at once ---------------------------------------------------------------------------------------------------------------------------- */

struct worker {
    struct fixture *f;
    struct volume_host *host;
    unsigned number, added[4], torn;
    pthread_rwlock_t *map;          /* in-host order among users of one lock, as an inode has it */
    pthread_t thread;
};

static void
add_one(struct worker *w, unsigned inode)
{
    struct vmfs_lock *lock = get(w->f, w->host, inode);
    uint64_t owner = w->f->inode[inode];

    begin(w->host, lock, VMFS_LOCK_WRITE);
    pthread_rwlock_wrlock(&w->map[inode]);
    struct vmfs_buf *buf[2];
    struct vmfs_tx *tx;
    for (unsigned i = 0; i < 2; i++)
        assert_int_equal(vmfs_buf_get(&w->host->vol, lock, volume_node(&w->f->array, inode * 2 + i), VMFS_BLOCK_OVERFLOW, owner,
                                      &buf[i]), 0);
    assert_int_equal(vmfs_tx_begin(&w->host->vol, 2, &tx), 0);
    for (unsigned i = 0; i < 2; i++) {
        uint32_t *at = (uint32_t *)(buf[i]->data + 512);

        vmfs_tx_change(tx, buf[i], 512, 4);
        *at = htole32(le32toh(*at) + 1);
        vmfs_buf_put(&w->host->vol, buf[i]);
    }
    uint64_t lsn = vmfs_tx_commit(tx);
    pthread_rwlock_unlock(&w->map[inode]);
    end(w->host, lock, VMFS_LOCK_WRITE);
    if (w->added[inode] % 3 == 0)
        assert_int_equal(vmfs_sync(&w->host->vol, lsn), 0);
    w->added[inode]++;
    vmfs_lock_put(&w->host->vol, lock);
}

/* Both counters of a lock are equal in every state a reader may see. */
static void
look(struct worker *w, unsigned inode)
{
    struct vmfs_lock *lock = get(w->f, w->host, inode);
    uint32_t value[2] = { 0, 0 };
    bool whole = true;

    begin(w->host, lock, VMFS_LOCK_READ);
    pthread_rwlock_rdlock(&w->map[inode]);
    for (unsigned i = 0; i < 2 && whole; i++) {
        struct vmfs_buf *buf;

        whole = vmfs_buf_get(&w->host->vol, lock, volume_node(&w->f->array, inode * 2 + i), 0, 0, &buf) == 0;
        if (whole) {
            memcpy(&value[i], buf->data + 512, 4);
            vmfs_buf_put(&w->host->vol, buf);
        }
    }
    pthread_rwlock_unlock(&w->map[inode]);
    int r = vmfs_lock_end(&w->host->vol, lock, VMFS_LOCK_READ);
    if (r == 0) {
        assert_true(whole);
        assert_int_equal(value[0], value[1]);
    } else {
        assert_int_equal(r, BOT_ESTALE);
        w->torn++;
    }
    vmfs_lock_put(&w->host->vol, lock);
}

static void *
work(void *arg)
{
    struct worker *w = arg;
    uint64_t seed = w->number;

    for (unsigned i = 0; i < 60; i++) {
        unsigned inode = (unsigned)(ram_random(&seed) % 4);

        if (ram_random(&seed) % 3)
            add_one(w, inode);
        else
            look(w, inode);
    }
    return NULL;
}

static void
test_many_threads_on_two_hosts(void **state)
{
    struct fixture *f = *state;
    pthread_rwlock_t map[2][4];
    struct worker workers[6];
    unsigned added[4] = { 0 };

    for (unsigned i = 0; i < 4; i++) {
        write_byte(f, &f->a, i, i * 2, 1);
        write_byte(f, &f->a, i, i * 2 + 1, 1);
        pthread_rwlock_init(&map[0][i], NULL);
        pthread_rwlock_init(&map[1][i], NULL);
    }
    for (unsigned i = 0; i < 6; i++) {
        workers[i] = (struct worker){ .f = f, .host = i % 2 ? &f->b : &f->a, .number = i, .map = map[i % 2] };
        assert_int_equal(pthread_create(&workers[i].thread, NULL, work, &workers[i]), 0);
    }
    for (unsigned i = 0; i < 6; i++) {
        pthread_join(workers[i].thread, NULL);
        for (unsigned k = 0; k < 4; k++)
            added[k] += workers[i].added[k];
    }
    for (unsigned i = 0; i < 4; i++) {
        struct vmfs_lock *lock = get(f, &f->b, i);
        struct vmfs_buf *buf;
        uint32_t value;

        begin(&f->b, lock, VMFS_LOCK_WRITE);
        assert_int_equal(vmfs_buf_get(&f->b.vol, lock, volume_node(&f->array, i * 2), 0, 0, &buf), 0);
        memcpy(&value, buf->data + 512, 4);
        vmfs_buf_put(&f->b.vol, buf);
        end(&f->b, lock, VMFS_LOCK_WRITE);
        vmfs_lock_put(&f->b.vol, lock);
        assert_int_equal(le32toh(value), added[i]);
        pthread_rwlock_destroy(&map[0][i]);
        pthread_rwlock_destroy(&map[1][i]);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_who_wants_gets, setup, teardown),
        cmocka_unit_test_setup_teardown(test_kept_after_use, setup, teardown),
        cmocka_unit_test_setup_teardown(test_in_use_is_not_given, setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_asked_comes_first, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_reader_gets_less_time, setup, teardown),
        cmocka_unit_test_setup_teardown(test_write_back_does_not_starve_a_transaction, setup, teardown),
        cmocka_unit_test_setup_teardown(test_release_hook, setup, teardown),
        cmocka_unit_test_setup_teardown(test_one_validation_serves_a_batch, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_batch_does_not_mix_two_states, setup, teardown),
        cmocka_unit_test_setup_teardown(test_readers_cache, setup, teardown),
        cmocka_unit_test_setup_teardown(test_reader_overtaken_is_told, setup, teardown),
        cmocka_unit_test_setup_teardown(test_reader_overtaken_twice_takes_it, setup, teardown),
        cmocka_unit_test_setup_teardown(test_no_reader_takes_what_is_a_guests, setup, teardown),
        cmocka_unit_test_setup_teardown(test_two_readers_overtaken, setup, teardown),
        cmocka_unit_test_setup_teardown(test_reader_becomes_holder, setup, teardown),
        cmocka_unit_test_setup_teardown(test_weak_reads_what_is_at_home, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pinned_is_refused_at_once, setup, teardown),
        cmocka_unit_test_setup_teardown(test_idle_neighbours_go_along, setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_reads_often_takes_it, setup, teardown),
        cmocka_unit_test_setup_teardown(test_begun_without_waiting, setup, teardown),
        cmocka_unit_test_setup_teardown(test_wanted_before_it_was_a_guests, setup, teardown),
        cmocka_unit_test_setup_teardown(test_guest_moves_as_a_family, setup, teardown),
        cmocka_unit_test_setup_teardown(test_grant_waits_for_users_of_children, setup, teardown),
        cmocka_unit_test_setup_teardown(test_disk_of_a_stopped_guest, setup, teardown),
        cmocka_unit_test_setup_teardown(test_family_after_restart, setup, teardown),
        cmocka_unit_test_setup_teardown(test_dead_hosts_lock, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pin_ends_a_wait, setup, teardown),
        cmocka_unit_test_setup_teardown(test_lost_rights, setup, teardown),
        cmocka_unit_test_setup_teardown(test_table_stays_small, setup, teardown),
        cmocka_unit_test_setup_teardown(test_bad_addresses, setup, teardown),
        cmocka_unit_test_setup_teardown(test_many_threads_on_two_hosts, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
