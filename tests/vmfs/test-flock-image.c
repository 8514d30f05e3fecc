/* SPDX-License-Identifier: GPL-2.0-or-later */
/* QEMU's image locks between hosts, beside other byte-range locks. */
#include "tests/test.h"

#include "tests/vmfs/fake_lockspace.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/flock/flock.h"

#include <errno.h>
#include <semaphore.h>

#define HOSTS (VMFS_FLOCK_HOSTS_MAX + 2)

struct world {
    struct ram_lun *ram;
    unsigned count;
    struct mount_host hosts[HOSTS];
    struct vmfs_inode *files[HOSTS]; /* the same file on each host */
};

struct call {
    sem_t done;
    int result;
};

static void
prepare_guest(struct world *w, unsigned disk_count)
{
    const uint8_t uuid[16] = { 1 };
    const char *const disks[] = { "disk" };
    assert_int_equal(vmfs_guest_prepare(w->hosts[0].vol, "vm", uuid, disks, disk_count), 0);
}

static void
up(struct world *w, unsigned count)
{
    *w = (struct world){ .ram = mount_lun(1ull << 30, false), .count = count };
    for (unsigned i = 0; i < count; i++)
        mount_up(&w->hosts[i], w->ram, i);
    prepare_guest(w, 0);
    struct vmfs_inode *dir = mount_walk(&w->hosts[0], "vms/vm");
    vmfs_inode_put(mount_make(dir, "disk", S_IFREG | 0600));
    vmfs_inode_put(dir);
    for (unsigned i = 0; i < count; i++)
        w->files[i] = mount_walk(&w->hosts[i], "vms/vm/disk");
}

static void
down(struct world *w)
{
    for (unsigned i = 0; i < w->count; i++) {
        vmfs_inode_put(w->files[i]);
        mount_down(&w->hosts[i]);
    }
    mount_lun_free(w->ram);
}

static void
on_done(struct vmfs_flock *flock, int result)
{
    struct call *call = flock->arg;
    call->result = result;
    sem_post(&call->done);
}

static int
ask(struct vmfs_inode *file, enum vmfs_flock_mode mode, uint64_t first, uint64_t last, bool test)
{
    struct call call;
    struct vmfs_flock flock = {
        .vol = vmfs_inode_volume(file),
        .number = vmfs_inode_number(file),
        .generation = vmfs_inode_generation(file),
        .kind = VMFS_FLOCK_SPAN,
        .owner = 1,
        .mode = mode,
        .span = { .first = first, .last = last, .mode = mode, .owner = 1, .handle = 1 },
        .test = test,
        .done = on_done,
        .arg = &call,
    };
    sem_init(&call.done, 0, 0);
    vmfs_flock_submit(&flock);
    assert_int_equal(sem_wait(&call.done), 0);
    sem_destroy(&call.done);
    return call.result;
}

static void
close_image(struct vmfs_inode *file)
{
    vmfs_flock_drop_handle(vmfs_inode_volume(file), vmfs_inode_number(file),
                           vmfs_inode_generation(file), 1);
}

/* Locks and tests the bytes as QEMU does; returns whether it gets the image. */
static bool
open_image(struct vmfs_inode *file, bool writes, bool shares)
{
    bool refused = ask(file, VMFS_FLOCK_SHARED, 100, 100, false) ||
                   (writes && ask(file, VMFS_FLOCK_SHARED, 101, 101, false)) ||
                   (!shares && ask(file, VMFS_FLOCK_SHARED, 201, 201, false)) ||
                   (writes && ask(file, VMFS_FLOCK_EXCLUSIVE, 201, 201, true)) ||
                   (!shares && ask(file, VMFS_FLOCK_EXCLUSIVE, 101, 101, true));
    if (refused)
        close_image(file);
    return !refused;
}

static void
test_all_pairs(void **state)
{
    struct world w;
    (void)state;
    up(&w, 2);
    for (unsigned i = 0; i < 16; i++) {
        bool a_writes = i & 1, a_shares = i & 2, b_writes = i & 4, b_shares = i & 8;
        assert_true(open_image(w.files[0], a_writes, a_shares));
        assert_int_equal(open_image(w.files[1], b_writes, b_shares),
                         (!a_writes || b_shares) && (!b_writes || a_shares));
        close_image(w.files[0]);
        close_image(w.files[1]);
    }
    down(&w);
}

static void
test_other_ranges_exclude(void **state)
{
    struct world w;
    (void)state;
    up(&w, 2);
    assert_int_equal(ask(w.files[0], VMFS_FLOCK_SHARED, 0, INT64_MAX, false), 0);
    assert_true(open_image(w.files[1], true, false));
    assert_int_equal(ask(w.files[1], VMFS_FLOCK_EXCLUSIVE, 0, 9, false), -EWOULDBLOCK);
    assert_int_equal(ask(w.files[0], VMFS_FLOCK_EXCLUSIVE, 0, INT64_MAX, false), -EWOULDBLOCK);
    close_image(w.files[1]);

    /* A write lock is no image lock, wherever it lies. */
    assert_int_equal(ask(w.files[0], VMFS_FLOCK_EXCLUSIVE, 0, INT64_MAX, false), 0);
    assert_false(open_image(w.files[1], false, false));
    close_image(w.files[0]);
    assert_int_equal(ask(w.files[0], VMFS_FLOCK_EXCLUSIVE, 100, 100, false), 0);
    assert_int_equal(ask(w.files[1], VMFS_FLOCK_EXCLUSIVE, 100, 100, false), -EWOULDBLOCK);

    /* The other host hears that it has become one. */
    assert_int_equal(ask(w.files[0], VMFS_FLOCK_SHARED, 100, 100, false), 0);
    assert_int_equal(ask(w.files[1], VMFS_FLOCK_SHARED, 0, 9, false), 0);
    down(&w);
}

/* More hosts than the record has room for. */
static void
test_many_readers(void **state)
{
    struct world w;
    (void)state;
    up(&w, HOSTS);
    for (unsigned i = 0; i < HOSTS - 1; i++)
        assert_true(open_image(w.files[i], false, false));
    assert_false(open_image(w.files[HOSTS - 1], true, false));

    /* The tenth host has the image, but no entry by which a plain lock could exclude others. */
    assert_int_equal(ask(w.files[HOSTS - 2], VMFS_FLOCK_SHARED, 0, 9, false), -ENOLCK);
    for (unsigned i = 0; i < HOSTS - 1; i++)
        close_image(w.files[i]);
    assert_true(open_image(w.files[HOSTS - 1], true, false));
    down(&w);
}

static void
test_record(void **state)
{
    uint8_t bytes[VMFS_LOCK_APP_BYTES];
    (void)state;
    for (unsigned i = 0; i < 3 * VMFS_FLOCK_HOSTS_MAX; i++) {
        struct vmfs_flock_record read, record = { .count = VMFS_FLOCK_HOSTS_MAX };
        record.modes[VMFS_FLOCK_SPAN] = VMFS_FLOCK_SHARED;
        for (unsigned host = 0; host < record.count; host++)
            record.hosts[host].has = VMFS_FLOCK_BIT(VMFS_FLOCK_SPAN);
        record.hosts[i / 3].image = 1 + i % 3;
        vmfs_flock_encode(&record, bytes);
        assert_true(vmfs_flock_decode(bytes, &read));
        assert_true(read.count == record.count && read.wanted == 0);
        for (unsigned host = 0; host < record.count; host++)
            assert_int_equal(read.hosts[host].image, record.hosts[host].image);
    }
}

/* The writer's host dies and mounts again. */
static void
test_locks_end_with_their_host(void **state)
{
    struct world w;
    (void)state;
    up(&w, 2);
    assert_true(open_image(w.files[0], true, false));
    assert_false(open_image(w.files[1], true, false));
    fake_lockspace_kill(w.hosts[0].vol->ls, true);
    vmfs_inode_put(w.files[0]);
    mount_crash(&w.hosts[0]);
    assert_false(open_image(w.files[1], true, false));
    mount_up(&w.hosts[0], w.ram, 0);
    w.files[0] = mount_walk(&w.hosts[0], "vms/vm/disk");
    assert_true(open_image(w.files[1], true, false));
    down(&w);
}

/* Other hosts can read the disk of a running guest, and take it over while the old QEMU exists. */
static void
test_disk_of_a_guest(void **state)
{
    struct lock_slot_info slots[LOCK_SLOTS_MAX];
    struct world w;
    (void)state;
    up(&w, 2);
    struct vmfs_volume *a = w.hosts[0].vol, *b = w.hosts[1].vol;
    assert_true(open_image(w.files[0], true, false));
    assert_false(open_image(w.files[1], true, false)); /* the guest is stopped */
    prepare_guest(&w, 1);
    assert_int_equal(vmfs_guest_take(a, "vm"), 0);
    assert_true(open_image(w.files[1], false, false));
    close_image(w.files[1]);
    assert_true(lockspace_slots(a->ls, slots, LOCK_SLOTS_MAX) > 1);
    assert_int_equal(vmfs_guest_grant(a, "vm", slots[lockspace_self(b->ls).slot].host_uuid), 0);
    assert_int_equal(vmfs_guest_accept(b, "vm"), 0);
    assert_true(open_image(w.files[1], true, false));
    close_image(w.files[0]);
    close_image(w.files[1]);
    assert_int_equal(vmfs_guest_release(b, "vm"), 0);
    assert_true(open_image(w.files[0], true, false));
    down(&w);
}

static void
test_a_reader_does_not_block_a_guest(void **state)
{
    struct world w;
    (void)state;
    up(&w, 2);
    assert_true(open_image(w.files[1], false, false));
    assert_false(open_image(w.files[0], true, false));
    prepare_guest(&w, 1);
    assert_int_equal(vmfs_guest_take(w.hosts[0].vol, "vm"), 0);
    assert_true(open_image(w.files[0], true, false));
    assert_int_equal(vmfs_guest_release(w.hosts[0].vol, "vm"), 0);
    down(&w);
}

static void
test_a_plain_lock_does_not_block_a_guest(void **state)
{
    struct world w;
    (void)state;
    up(&w, 2);
    assert_int_equal(ask(w.files[1], VMFS_FLOCK_EXCLUSIVE, 0, INT64_MAX, false), 0);
    assert_false(open_image(w.files[0], true, false));
    prepare_guest(&w, 1);
    assert_int_equal(vmfs_guest_take(w.hosts[0].vol, "vm"), 0);
    assert_true(open_image(w.files[0], true, false));
    assert_int_equal(vmfs_guest_release(w.hosts[0].vol, "vm"), 0);
    down(&w);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_record),
        cmocka_unit_test(test_all_pairs),
        cmocka_unit_test(test_other_ranges_exclude),
        cmocka_unit_test(test_many_readers),
        cmocka_unit_test(test_locks_end_with_their_host),
        cmocka_unit_test(test_disk_of_a_guest),
        cmocka_unit_test(test_a_reader_does_not_block_a_guest),
        cmocka_unit_test(test_a_plain_lock_does_not_block_a_guest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
