/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Concurrent reads of a disk whose guest runs on another host (vmfs/data/unheld.h). */
#include "tests/test.h"

#include "base/clock.h"
#include "lock/record.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/data/unheld.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#define READERS 16u
#define BLOCK 4096u
#define DISK_BYTES (READERS * BLOCK)

struct world {
    struct ram_lun *ram;
    struct mount_host owner, other;
    struct vmfs_inode *own_disk, *disk;
};

struct reader {
    _Alignas(BLOCK) uint8_t data[BLOCK];
    struct vmfs_io io;
    pthread_t thread;
    ssize_t result;
    unsigned rounds;
    uint64_t lun_reads;
};

static struct reader readers[READERS];

static uint8_t
byte_at(uint64_t offset)
{
    return (uint8_t)(offset / BLOCK * 13 + offset % 251);
}

static int
set_up(void **state)
{
    static struct world w;
    static _Alignas(BLOCK) uint8_t content[DISK_BYTES];
    const uint8_t uuid[16] = { 1 };
    const char *const disks[] = { "disk" };

    w.ram = mount_lun(512ull << 20, true);
    mount_up(&w.owner, w.ram, 0);
    mount_up(&w.other, w.ram, 1);
    assert_int_equal(vmfs_guest_prepare(w.owner.vol, "vm", uuid, NULL, 0), 0);
    struct vmfs_inode *dir = mount_walk(&w.owner, "vms/vm");
    w.own_disk = mount_make(dir, "disk", S_IFREG | 0600);
    vmfs_inode_put(dir);
    for (unsigned i = 0; i < DISK_BYTES; i++)
        content[i] = byte_at(i);
    assert_int_equal(vmfs_write(w.own_disk, 0, content, sizeof content), sizeof content);
    assert_int_equal(vmfs_guest_prepare(w.owner.vol, "vm", uuid, disks, 1), 0);
    w.disk = mount_walk(&w.other, "vms/vm/disk");
    assert_int_equal(vmfs_guest_take(w.owner.vol, "vm"), 0);
    assert_int_equal(vmfs_guest_checkpoint(w.owner.vol, "vm"), 0);
    for (unsigned i = 0; i < READERS; i++) {
        struct reader *r = &readers[i];
        *r = (struct reader){ .rounds = 1 };
        r->io = (struct vmfs_io){
            .inode = w.disk, .offset = (uint64_t)i * BLOCK, .size = BLOCK, .data = r->data
        };
    }
    *state = &w;
    return 0;
}

static int
tear_down(void **state)
{
    struct world *w = *state;
    assert_int_equal(vmfs_guest_release(w->owner.vol, "vm"), 0);
    vmfs_inode_put(w->own_disk);
    vmfs_inode_put(w->disk);
    mount_down(&w->other);
    mount_down(&w->owner);
    mount_lun_free(w->ram);
    return 0;
}

/* Of the disk itself, the other host may read only the first block. */
static void
read_from_snapshot(struct world *w)
{
    uint32_t epoch;

    assert_int_equal(vmfs_snapshot_take(w->own_disk, "first", &epoch), 0);
    assert_int_equal(vmfs_snapshot_settle(w->own_disk), 0);
    for (unsigned i = 0; i < READERS; i++)
        readers[i].io.snapshot = epoch;
}

/* Wrong data ends it with -EILSEQ. */
static void *
run_reader(void *arg)
{
    struct reader *r = arg;
    uint64_t before = ram_lun_thread_reads();
    for (unsigned round = 0; round < r->rounds && r->result >= 0; round++) {
        memset(r->data, 0, sizeof r->data);
        r->result = vmfs_io_run(&r->io);
        for (ssize_t i = 0; i < r->result; i++)
            if (r->data[i] != byte_at(r->io.offset + (uint64_t)i))
                r->result = -EILSEQ;
    }
    r->lun_reads = ram_lun_thread_reads() - before;
    return NULL;
}

static void
start(unsigned from, unsigned to)
{
    for (unsigned i = from; i < to; i++)
        assert_int_equal(pthread_create(&readers[i].thread, NULL, run_reader, &readers[i]), 0);
}

static void
join_all(void)
{
    for (unsigned i = 0; i < READERS; i++)
        assert_int_equal(pthread_join(readers[i].thread, NULL), 0);
}

static bool
has_leader(struct vmfs_inode *inode)
{
    pthread_mutex_lock(&inode->unheld.mutex);
    bool leads = inode->unheld.has_leader && !inode->unheld.waiting;
    pthread_mutex_unlock(&inode->unheld.mutex);
    return leads;
}

/* The first reader is held up at the map lock until all others wait: they form the second batch. */
static void
read_in_two_batches(struct world *w)
{
    pthread_rwlock_wrlock(&w->disk->map);
    start(0, 1);
    while (!has_leader(w->disk))
        clock_sleep_ms(1);
    start(1, READERS);
    while (vmfs_unheld_waiting(w->disk) < READERS - 1)
        clock_sleep_ms(1);
    pthread_rwlock_unlock(&w->disk->map);
    join_all();
}

static void
test_batch_reads_the_metadata_once(void **state)
{
    for (unsigned i = 0; i < READERS; i++)
        readers[i].io.offset = 0;

    run_reader(&readers[0]);
    assert_true(readers[0].lun_reads > 1);
    uint64_t metadata_reads = readers[0].lun_reads - 1, total = 0;

    read_in_two_batches(*state);
    for (unsigned i = 0; i < READERS; i++) {
        assert_int_equal(readers[i].result, BLOCK);
        total += readers[i].lun_reads;
    }
    assert_int_equal(total, 2 * metadata_reads + READERS);
}

static void
test_each_read_gets_its_own_length(void **state)
{
    read_from_snapshot(*state);
    readers[1].io.offset += 7;
    readers[1].io.size = 100;
    readers[2].io.offset = DISK_BYTES - 10;
    readers[3].io.offset = DISK_BYTES;
    read_in_two_batches(*state);
    assert_int_equal(readers[1].result, 100);
    assert_int_equal(readers[2].result, 10);
    assert_int_equal(readers[3].result, 0);
    for (unsigned i = 4; i < READERS; i++)
        assert_int_equal(readers[i].result, BLOCK);
}

static void
test_failed_read_fails_no_other(void **state)
{
    read_from_snapshot(*state);
    readers[5].io.snapshot = 77;
    read_in_two_batches(*state);
    for (unsigned i = 0; i < READERS; i++)
        assert_int_equal(readers[i].result, i == 5 ? -ENOENT : (ssize_t)BLOCK);
}

static void
test_guest_restarts_during_reads(void **state)
{
    struct world *w = *state;
    read_from_snapshot(w);
    for (unsigned i = 0; i < READERS; i++)
        readers[i].rounds = 200;
    start(0, READERS);
    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(vmfs_guest_release(w->owner.vol, "vm"), 0);
        assert_int_equal(vmfs_guest_take(w->owner.vol, "vm"), 0);
        clock_sleep_ms(2);
    }
    join_all();
    for (unsigned i = 0; i < READERS; i++)
        assert_int_equal(readers[i].result, BLOCK);
}

/* The map that the other host could read lacks the flushed block. */
static void
test_running_disk_is_refused(void **state)
{
    struct world *w = *state;
    _Alignas(BLOCK) uint8_t block[BLOCK];
    const uint64_t far = 4u << 20;
    uint64_t found;

    assert_int_equal(vmfs_truncate(w->own_disk, 2 * far), 0);
    assert_int_equal(vmfs_guest_checkpoint(w->owner.vol, "vm"), 0);
    assert_int_equal(vmfs_write(w->own_disk, far, memset(block, 'n', BLOCK), BLOCK), BLOCK);
    assert_int_equal(vmfs_fsync(w->own_disk, true), 0);

    assert_int_equal(vmfs_read(w->disk, far, block, BLOCK), -EBUSY);
    assert_int_equal(vmfs_read(w->disk, 1, block, BLOCK), -EBUSY);
    assert_int_equal(vmfs_seek(w->disk, far / 2, SEEK_DATA, &found), -EBUSY);
    assert_int_equal(vmfs_read(w->disk, 0, block, BLOCK), BLOCK);
    assert_int_equal(vmfs_read(w->own_disk, far, block, BLOCK), BLOCK);

    assert_int_equal(vmfs_guest_release(w->owner.vol, "vm"), 0);
    assert_int_equal(vmfs_read(w->disk, far, memset(block, 0, BLOCK), BLOCK), BLOCK);
    assert_int_equal(block[0], 'n');
    assert_int_equal(vmfs_guest_take(w->owner.vol, "vm"), 0);
}

static void
write_first_block(struct world *w, uint8_t value)
{
    _Alignas(BLOCK) uint8_t block[BLOCK];
    assert_int_equal(vmfs_write(w->own_disk, 0, memset(block, value, BLOCK), BLOCK), BLOCK);
}

static void
delete_and_overwrite(void *arg)
{
    struct world *w = arg;
    struct lock_record record;
    uint64_t offset = w->ram->call_offset;
    bool is_state = offset >= VMFS_STATE_OFFSET &&
                    offset < VMFS_STATE_OFFSET + (uint64_t)LOCK_SLOTS_MAX * LOCK_PLACE_BYTES;
    if (is_state || !lock_record_decode(w->ram->image + offset, offset, &record))
        return; /* the fake lockspace has its mutex now */
    assert_int_equal(vmfs_snapshot_delete(w->own_disk, "s"), 0);
    assert_int_equal(vmfs_snapshot_reap(w->own_disk), 0);
    write_first_block(w, 'n');
}

/* Before each command of a read in turn. */
static void
test_snapshot_is_deleted_during_a_read(void **state)
{
    struct world *w = *state;
    struct reader *r = &readers[0];
    unsigned failed = 0;
    w->ram->direct = true;
    for (uint64_t n = 1, reads = 1; n <= reads; n++) {
        write_first_block(w, 'o');
        assert_int_equal(vmfs_snapshot_take(w->own_disk, "s", &r->io.snapshot), 0);
        assert_int_equal(vmfs_snapshot_settle(w->own_disk), 0);
        ram_lun_call_in(w->ram, n, delete_and_overwrite, w);
        uint64_t before = ram_lun_thread_reads();
        ssize_t result = vmfs_io_run(&r->io);
        reads = n == 1 ? ram_lun_thread_reads() - before : reads;
        ram_lun_call_in(w->ram, 0, NULL, NULL);
        assert_true(result == -ENOENT || (result == BLOCK && r->data[0] == 'o'));
        failed += result < 0;
        assert_int_equal(vmfs_snapshot_delete(w->own_disk, "s"), result < 0 ? -ENOENT : 0);
    }
    assert_true(failed > 2);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_batch_reads_the_metadata_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_each_read_gets_its_own_length, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_failed_read_fails_no_other, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_guest_restarts_during_reads, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_running_disk_is_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_snapshot_is_deleted_during_a_read, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
