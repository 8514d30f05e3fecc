/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What people do with snapshots: of a guest's disks in one instant, looking at them, what has changed, going back, cloning the guest. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/space/freeq.h"
#include "vmfs/inode/inode.h"

#include <endian.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#define SIZE    (512ull << 20)
#define CLUSTER 65536u
#define DISKS   3u

static const uint8_t uuid[16] = { 1, 2, 3 };
static const char *const names[DISKS] = { "disk0.img", "disk1.img", "disk2.img" };

struct world {
    struct ram_lun *ram;
    struct mount_host a, b;
    struct vmfs_inode *disks[DISKS];
};

static void
up(struct world *w)
{
    memset(w, 0, sizeof *w);
    w->ram = mount_lun(SIZE, true);
    mount_up(&w->a, w->ram, 0);
    mount_up(&w->b, w->ram, 1);
    assert_int_equal(vmfs_guest_prepare(w->a.vol, "vm", uuid, NULL, 0), 0);
    struct vmfs_inode *dir = mount_walk(&w->a, "vms/vm");
    for (unsigned i = 0; i < DISKS; i++)
        w->disks[i] = mount_make(dir, names[i], S_IFREG | 0600);
    vmfs_inode_put(mount_make(dir, "guest.conf", S_IFREG | 0600));
    vmfs_inode_put(dir);
    assert_int_equal(vmfs_guest_prepare(w->a.vol, "vm", uuid, names, DISKS), 0);
}

static void
down(struct world *w)
{
    for (unsigned i = 0; i < DISKS; i++)
        vmfs_inode_put(w->disks[i]);
    mount_down(&w->b);
    mount_down(&w->a);
    mount_lun_free(w->ram);
}

static void
fill(struct vmfs_inode *disk, uint64_t offset, size_t size, uint8_t byte)
{
    uint8_t *data = aligned_alloc(4096, ROUND_UP(size, (size_t)4096));
    assert_non_null(data);
    memset(data, byte, size);
    assert_int_equal(vmfs_write(disk, offset, data, size), size);
    free(data);
}

static int
byte_of(struct vmfs_inode *disk, uint32_t epoch, uint64_t offset)
{
    uint8_t data[512] __attribute__((aligned(4096)));
    ssize_t size = vmfs_snapshot_read(disk, epoch, offset, data, sizeof data);
    return size > 0 ? data[0] : size ? (int)size : -1;
}

static uint32_t
take(struct vmfs_inode *disk, const char *name)
{
    uint32_t epoch;
    assert_int_equal(vmfs_snapshot_take(disk, name, &epoch), 0);
    return epoch;
}

static uint64_t
size_of(struct vmfs_inode *disk)
{
    struct stat st;
    assert_int_equal(vmfs_stat(disk, &st), 0);
    return (uint64_t)st.st_size;
}

/* --- one file ---------------------------------------------------------------------------------------------------------------- */

static void
a_snapshot_keeps_what_was(void **state)
{
    struct vmfs_snapshot_info info, *infos;
    struct world w;
    unsigned count;
    (void)state;
    up(&w);
    fill(w.disks[0], 0, 3 * CLUSTER, 'a');
    uint32_t one = take(w.disks[0], "one");
    fill(w.disks[0], CLUSTER, 5 * CLUSTER, 'b');
    uint32_t two = take(w.disks[0], "two");
    assert_int_equal(vmfs_truncate(w.disks[0], 100), 0);
    assert_int_equal(byte_of(w.disks[0], one, CLUSTER), 'a');
    assert_int_equal(byte_of(w.disks[0], one, 3 * CLUSTER), -1);        /* its end */
    assert_int_equal(byte_of(w.disks[0], two, CLUSTER), 'b');
    assert_int_equal(byte_of(w.disks[0], two + 1, 0), -ENOENT);
    assert_int_equal(vmfs_snapshot_list(w.disks[0], &infos, &count), 0);
    assert_int_equal(count, 2);
    assert_string_equal(infos[0].name, "one");
    assert_int_equal(infos[0].size, 3 * CLUSTER);
    assert_string_equal(infos[1].name, "two");
    free(infos);
    assert_int_equal(vmfs_snapshot_find(w.disks[0], "two", 0, &info), 0);
    assert_int_equal(info.epoch, two);
    assert_int_equal(vmfs_snapshot_delete(w.disks[0], "two"), 0);
    assert_int_equal(vmfs_snapshot_find(w.disks[0], "two", 0, &info), -ENOENT);
    assert_int_equal(vmfs_snapshot_find(w.a.root, "two", 0, &info), -ENOENT);
    assert_int_equal(vmfs_snapshot_list(w.disks[1], &infos, &count), 0);
    assert_int_equal(count, 0);
    down(&w);
}

/* What 'host' says of the only guest. */
static struct vmfs_usage
usage_of(struct mount_host *host)
{
    CLEANUP_FREE struct vmfs_guest_usage *guests = NULL;
    unsigned count;
    assert_int_equal(vmfs_usage(host->vol, &guests, &count), 0);
    assert_int_equal(count, 1);
    assert_string_equal(guests[0].name, "vm");
    return guests[0].usage;
}

static void
what_a_guest_uses_is_known_everywhere(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    struct vmfs_usage before = usage_of(&w.a), now;
    assert_int_equal(before.files, DISKS + 2);
    assert_int_equal(vmfs_truncate(w.disks[1], 1ull << 40), 0);
    fill(w.disks[0], 0, 3 * CLUSTER, 'a');
    (void)take(w.disks[0], "one");
    now = usage_of(&w.a);
    assert_int_equal(now.size_bytes - before.size_bytes, (1ull << 40) + 3 * CLUSTER);
    assert_int_equal(now.used_bytes - before.used_bytes, 3 * CLUSTER);
    assert_int_equal(now.held_bytes, 0);
    fill(w.disks[0], CLUSTER, 2 * CLUSTER, 'b');
    (void)take(w.disks[0], "two");
    fill(w.disks[0], 0, 2 * CLUSTER, 'c');
    now = usage_of(&w.a);
    assert_int_equal(now.used_bytes - before.used_bytes, 7 * CLUSTER);
    assert_int_equal(now.held_bytes, 4 * CLUSTER);
    for (unsigned i = 0; i < DISKS; i++)
        assert_int_equal(vmfs_snapshot_settle(w.disks[i]), 0);
    struct vmfs_usage there = usage_of(&w.b);
    assert_memory_equal(&there, &now, sizeof now);
    /* "one" alone has cluster 1 and 2 of old; "two" shares cluster 0 with it. */
    assert_int_equal(vmfs_snapshot_delete(w.disks[0], "two"), 0);
    assert_int_equal(vmfs_snapshot_reap(w.disks[0]), 0);
    assert_int_equal(usage_of(&w.a).held_bytes, 3 * CLUSTER);
    assert_int_equal(vmfs_snapshot_delete(w.disks[0], "one"), 0);
    assert_int_equal(vmfs_snapshot_reap(w.disks[0]), 0);
    assert_int_equal(usage_of(&w.a).held_bytes, 0);
    assert_int_equal(usage_of(&w.a).used_bytes - before.used_bytes, 3 * CLUSTER);
    down(&w);
}

static void
a_diff_names_what_has_changed(void **state)
{
    struct vmfs_range_bytes ranges[2];
    uint64_t next;
    struct world w;
    unsigned count;
    (void)state;
    up(&w);
    fill(w.disks[0], 0, 16 * CLUSTER, 'a');
    uint32_t one = take(w.disks[0], "one");
    assert_int_equal(vmfs_snapshot_diff(w.disks[0], one, 0, 0, ranges, 2, &count, &next), 0);
    assert_int_equal(count, 0);
    fill(w.disks[0], CLUSTER, 4096, 'b');
    fill(w.disks[0], 4 * CLUSTER, 2 * CLUSTER, 'b');
    uint32_t two = take(w.disks[0], "two");
    fill(w.disks[0], 16 * CLUSTER, 1000, 'c');
    assert_int_equal(vmfs_snapshot_diff(w.disks[0], one, 0, 0, ranges, 2, &count, &next), 0);
    assert_int_equal(count, 2);
    assert_int_equal(ranges[0].offset, CLUSTER);
    assert_int_equal(ranges[0].length, CLUSTER);
    assert_int_equal(ranges[1].offset, 4 * CLUSTER);
    assert_int_equal(ranges[1].length, 2 * CLUSTER);
    assert_int_equal(vmfs_snapshot_diff(w.disks[0], one, 0, next, ranges, 2, &count, &next), 0);
    assert_int_equal(count, 1);
    assert_int_equal(ranges[0].offset, 16 * CLUSTER);
    assert_int_equal(ranges[0].length, 1000);                           /* up to the end of the file */
    assert_true(next == UINT64_MAX);
    assert_int_equal(vmfs_snapshot_diff(w.disks[0], one, two, 0, ranges, 2, &count, &next), 0);
    assert_int_equal(count, 2);
    assert_true(next == UINT64_MAX);
    assert_int_equal(vmfs_snapshot_diff(w.disks[0], two, one, 0, ranges, 2, &count, &next), -EINVAL);
    down(&w);
}

/* --- going back -------------------------------------------------------------------------------------------------------------- */

static void
a_rollback_restores_any_snapshot(void **state)
{
    struct vmfs_range_bytes range;
    struct world w;
    uint64_t next;
    unsigned count;
    (void)state;
    up(&w);
    struct vmfs_inode *disk = w.disks[0];
    fill(disk, 0, 40 * CLUSTER + 777, 'a');
    assert_int_equal(vmfs_fallocate(disk, 3, 8 * CLUSTER, 8 * CLUSTER), 0);    /* a hole */
    uint32_t one = take(disk, "one");
    fill(disk, 4 * CLUSTER + 4096, 20 * CLUSTER, 'b');
    (void)take(disk, "two");
    fill(disk, 30 * CLUSTER, 30 * CLUSTER, 'c');
    assert_int_equal(vmfs_rollback(disk, "none"), -ENOENT);
    assert_int_equal(vmfs_rollback(disk, "one"), 0);
    assert_int_equal(size_of(disk), 40 * CLUSTER + 777);
    for (uint64_t at = 0; at < 40 * CLUSTER + 512; at += 4096)
        assert_int_equal(byte_of(disk, 0, at), byte_of(disk, one, at));
    assert_int_equal(byte_of(disk, 0, 9 * CLUSTER), 0);
    assert_int_equal(vmfs_rollback(disk, "two"), 0);                            /* forward again */
    assert_int_equal(byte_of(disk, 0, 9 * CLUSTER), 'b');
    assert_int_equal(size_of(disk), 40 * CLUSTER + 777);
    assert_int_equal(vmfs_truncate(disk, 0), 0);
    assert_int_equal(vmfs_rollback(disk, "two"), 0);
    assert_int_equal(byte_of(disk, 0, 39 * CLUSTER), 'a');
    assert_int_equal(vmfs_snapshot_diff(disk, one, 0, 0, &range, 1, &count, &next), 0);
    down(&w);
}

static int
set_rollback(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    vmfs_tx_set(tx, tree->inode, inode->rollback_epoch, htole32(*(uint32_t *)arg));
    return 0;
}

static void
what_is_half_rolled_back_is_not_used(void **state)
{
    struct world w;
    uint32_t epoch;
    (void)state;
    up(&w);
    struct vmfs_inode *disk = w.disks[0];
    fill(disk, 0, CLUSTER, 'a');
    uint32_t one = take(disk, "one");
    fill(disk, 0, CLUSTER, 'b');
    assert_int_equal(vmfs_open(disk, false), 0);
    assert_int_equal(vmfs_rollback(disk, "one"), -EBUSY);
    assert_int_equal(byte_of(disk, 0, 0), 'b');
    vmfs_close(disk);
    assert_int_equal(vmfs_inode_change(disk, set_rollback, &one), 0);          /* as a crash leaves it */
    assert_int_equal(vmfs_open(disk, false), -EBUSY);
    assert_int_equal(vmfs_open(disk, true), -EBUSY);
    assert_int_equal(vmfs_snapshot_take(disk, "two", &epoch), -EBUSY);
    assert_int_equal(vmfs_snapshot_delete(disk, "one"), -EBUSY);
    assert_int_equal(vmfs_guest_clone(w.a.vol, "vm", "one", "saved"), 0);       /* the snapshot is whole */
    assert_int_equal(vmfs_rollback(disk, "one"), 0);
    assert_int_equal(vmfs_open(disk, true), 0);
    vmfs_close(disk);
    assert_int_equal(byte_of(disk, 0, 0), 'a');
    down(&w);
}

#define CUTS 24u

/* The file as a cut has left it: as before, as in the snapshot, or not to be opened until that was done again. */
static void
check_cut(struct ram_lun *ram)
{
    struct mount_host host;
    mount_up(&host, ram, 0);
    struct vmfs_inode *file = mount_walk(&host, "file");
    int err = vmfs_open(file, true);
    if (err) {
        assert_int_equal(err, -EBUSY);
        assert_int_equal(vmfs_rollback(file, "one"), 0);
        assert_int_equal(vmfs_open(file, true), 0);
    }
    int first = byte_of(file, 0, 0);
    assert_true(first == 'a' || (first == 'b' && !err));
    for (uint64_t at = 0; at < 40 * CLUSTER; at += CLUSTER)
        assert_int_equal(byte_of(file, 0, at), first);
    vmfs_close(file);
    vmfs_inode_put(file);
    mount_down(&host);
    mount_lun_free(ram);
}

static void
a_rollback_that_is_cut_off_is_seen(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host host;
    (void)state;
    mount_up(&host, ram, 0);
    struct vmfs_inode *file = mount_make(host.root, "file", S_IFREG | 0600);
    fill(file, 0, 40 * CLUSTER, 'a');
    (void)take(file, "one");
    fill(file, 0, 40 * CLUSTER, 'b');
    assert_int_equal(vmfs_sync_all(host.vol), 0);
    struct ram_lun *before = ram_lun_record_copy(ram);
    assert_int_equal(vmfs_rollback(file, "one"), 0);
    size_t count = ram_lun_log_count(ram);
    ram_lun_record(ram, false);
    for (size_t cut = 0; cut <= count; cut += count / CUTS + 1) {
        struct ram_lun *image = ram_lun_copy(before);
        ram_lun_cut(ram, cut, cut, true, image->image);
        check_cut(image);
    }
    vmfs_inode_put(file);
    mount_down(&host);
    ram_lun_free(before);
    mount_lun_free(ram);
}

/* --- guests ------------------------------------------------------------------------------------------------------------------ */

struct writer {
    struct world *w;
    atomic_bool quit;
    atomic_uint rounds;
};

/* Writes a number to each disk in turn: a disk never has a higher one than those before it. */
static void *
write_in_order(void *arg)
{
    struct writer *writer = arg;
    uint32_t block[1024] __attribute__((aligned(4096))) = { 0 };
    for (uint32_t round = 1; !writer->quit; round++) {
        block[0] = round;
        for (unsigned i = 0; i < DISKS; i++)
            assert_int_equal(vmfs_write(writer->w->disks[i], 0, block, sizeof block), sizeof block);
        writer->rounds = round;
    }
    return NULL;
}

static uint32_t
number_in(struct vmfs_inode *disk, const char *snapshot)
{
    uint32_t block[128] __attribute__((aligned(4096)));
    struct vmfs_snapshot_info info;
    assert_int_equal(vmfs_snapshot_find(disk, snapshot, 0, &info), 0);
    assert_int_equal(vmfs_snapshot_read(disk, info.epoch, 0, block, sizeof block), sizeof block);
    return block[0];
}

static void
all_disks_of_a_guest_in_one_instant(void **state)
{
    struct writer writer = { 0 };
    struct vmfs_files files;
    struct world w;
    pthread_t thread;
    uint64_t held_ns;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm"), 0);
    writer.w = &w;
    assert_int_equal(vmfs_guest_files(w.a.vol, "vm", &files), 0);
    assert_int_equal(files.count, DISKS);
    assert_int_equal(pthread_create(&thread, NULL, write_in_order, &writer), 0);
    for (unsigned i = 0; i < 40; i++) {
        char name[16];
        unsigned before = writer.rounds;
        while (writer.rounds < before + 2)
            sched_yield();
        snprintf(name, sizeof name, "s%u", i);
        assert_int_equal(vmfs_snapshot_take_all(files.inodes, files.count, name, &held_ns), 0);
        uint32_t first = number_in(w.disks[0], name), last = number_in(w.disks[DISKS - 1], name);
        assert_true(first >= before + 2 && last <= first && first <= last + 1);
        assert_true(number_in(w.disks[1], name) <= first && number_in(w.disks[1], name) >= last);
    }
    writer.quit = true;
    pthread_join(thread, NULL);
    /* all or none */
    assert_int_equal(vmfs_snapshot_delete(w.disks[0], "s7"), 0);
    assert_int_equal(vmfs_snapshot_take_all(files.inodes, files.count, "s7", &held_ns), -EEXIST);
    assert_int_equal(vmfs_files_with(&files, "s7"), 0);
    assert_int_equal(files.count, DISKS - 1);
    /* the same file twice is one */
    struct vmfs_inode *twice[] = { w.disks[0], w.disks[0] };
    assert_int_equal(vmfs_snapshot_take_all(twice, 2, "twice", &held_ns), 0);
    vmfs_files_put(&files);
    /* another host cannot, but sees them */
    assert_int_equal(vmfs_guest_files(w.b.vol, "vm", &files), 0);
    assert_int_equal(vmfs_snapshot_take_all(files.inodes, files.count, "b", &held_ns), BOT_ELOCKED);
    vmfs_files_put(&files);
    assert_int_equal(vmfs_snapshot_settle(w.disks[0]), 0);
    struct vmfs_inode *other = mount_walk(&w.b, "vms/vm/disk0.img");
    assert_int_equal(number_in(other, "s9"), number_in(w.disks[0], "s9"));
    vmfs_inode_put(other);
    assert_int_equal(vmfs_guest_rollback(w.a.vol, "vm", "s9"), BOT_ERUNNING);
    assert_int_equal(vmfs_guest_rollback(w.b.vol, "vm", "s9"), BOT_ELOCKED);
    assert_int_equal(vmfs_guest_release(w.a.vol, "vm"), 0);
    assert_int_equal(vmfs_guest_rollback(w.b.vol, "vm", "s9"), 0);
    assert_int_equal(vmfs_guest_rollback(w.b.vol, "vm", "none"), -ENOENT);
    down(&w);
}

struct going_back {
    struct vmfs_volume *vol;
    int err;
};

static void *
go_back(void *arg)
{
    struct going_back *back = arg;
    back->err = vmfs_guest_rollback(back->vol, "vm", "monday");
    return NULL;
}

/* As long as a rollback lasts the run record is the daemon's own, which says so: nobody else has it, or lets it go. */
static void
what_is_rolled_back_is_not_let_go(void **state)
{
    struct vmfs_guest_info info = { .held = false };
    struct world w;
    pthread_t thread;
    (void)state;
    up(&w);
    for (unsigned i = 0; i < DISKS; i++)
        (void)take(w.disks[i], "monday");
    struct going_back back = { .vol = w.a.vol };
    pthread_mutex_lock(&w.disks[DISKS - 1]->append);            /* the last disk has to wait */
    assert_int_equal(pthread_create(&thread, NULL, go_back, &back), 0);
    while (!info.held) {
        sched_yield();
        assert_int_equal(vmfs_guest_show(w.a.vol, "vm", &info), 0);
    }
    assert_true(info.changing);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm"), -EBUSY);
    assert_int_equal(vmfs_guest_release(w.a.vol, "vm"), BOT_ENOTRUNNING);
    assert_int_equal(vmfs_guest_rollback(w.a.vol, "vm", "monday"), -EBUSY);
    pthread_mutex_unlock(&w.disks[DISKS - 1]->append);
    pthread_join(thread, NULL);
    assert_int_equal(back.err, 0);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm"), 0);
    assert_int_equal(vmfs_guest_show(w.a.vol, "vm", &info), 0);
    assert_true(info.held && !info.changing);
    assert_int_equal(vmfs_guest_release(w.a.vol, "vm"), 0);
    down(&w);
}

/* botellad gives back what it knows no use for, as soon as nothing says that there is one. */
static void
a_record_that_could_not_be_given_back_is_let_go(void **state)
{
    struct vmfs_guest_info info;
    struct world w;
    unsigned left = 0;
    (void)state;
    up(&w);
    mount_settle(&w.a);
    mount_settle(&w.b);
    for (unsigned n = 1; n <= 24; n++) {
        assert_int_equal(vmfs_guest_take_for(w.a.vol, "vm", true), 0);
        ram_lun_fail_at(w.ram, n, -EIO, false);
        int err = vmfs_guest_release_from(w.a.vol, "vm", true);
        ram_lun_fail_at(w.ram, 0, 0, false);
        assert_int_equal(vmfs_guest_show(w.a.vol, "vm", &info), 0);
        left += err && info.held && !info.changing;
        if (info.held)
            assert_int_equal(vmfs_guest_release_from(w.a.vol, "vm", info.changing), 0);
    }
    assert_true(left > 0);
    down(&w);
}

struct replacer {
    struct vmfs_inode *dir;
    _Atomic bool quit;
};

/* As programs do with small files of state: now with something in them, now empty. */
static void *
replace_again_and_again(void *arg)
{
    struct replacer *replacer = arg;
    for (unsigned i = 0; !replacer->quit; i++) {
        struct vmfs_inode *new = mount_make(replacer->dir, "state.new", S_IFREG | 0600);
        if (i % 2)
            assert_int_equal(vmfs_write(new, 0, "x", 1), 1);
        vmfs_inode_put(new);
        assert_int_equal(vmfs_rename(replacer->dir, "state.new", replacer->dir, "state", 0), 0);
        clock_sleep_ms(i % 3);
    }
    return NULL;
}

/* That a file is replaced is no reason for a guest to have no snapshot, or one without that file. */
static void
files_are_replaced_meanwhile(void **state)
{
    struct replacer replacer = { .quit = false };
    struct vmfs_files files;
    struct world w;
    pthread_t thread;
    uint64_t held_ns;
    (void)state;
    up(&w);
    replacer.dir = mount_walk(&w.a, "vms/vm");
    struct vmfs_inode *old = mount_make(replacer.dir, "state", S_IFREG | 0600);
    assert_int_equal(vmfs_open(old, false), 0);
    assert_int_equal(vmfs_guest_files(w.a.vol, "vm", &files), 0);
    vmfs_inode_put(mount_make(replacer.dir, "state.new", S_IFREG | 0600));
    assert_int_equal(vmfs_rename(replacer.dir, "state.new", replacer.dir, "state", 0), 0);
    assert_int_equal(vmfs_snapshot_take_all(files.inodes, files.count, "s", &held_ns), -ESTALE);
    vmfs_files_put(&files);
    vmfs_close(old);
    vmfs_inode_put(old);
    assert_int_equal(pthread_create(&thread, NULL, replace_again_and_again, &replacer), 0);
    for (unsigned i = 0; i < 300; i++) {
        char name[16];
        snprintf(name, sizeof name, "s%u", i);
        assert_int_equal(vmfs_guest_snapshot(w.a.vol, "vm", name, &files, &held_ns), 0);
        assert_true(files.count > DISKS);
        vmfs_files_put(&files);
    }
    assert_int_equal(vmfs_guest_clone(w.a.vol, "vm", NULL, "other"), 0);
    replacer.quit = true;
    pthread_join(thread, NULL);
    vmfs_inode_put(replacer.dir);
    down(&w);
}

static void
a_guest_is_cloned_now_and_as_it_was(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    for (unsigned i = 0; i < DISKS; i++) {
        fill(w.disks[i], 0, 4 * CLUSTER, 'a');
        (void)take(w.disks[i], "monday");
        fill(w.disks[i], 0, CLUSTER, 'b');
    }
    assert_int_equal(vmfs_guest_clone(w.a.vol, "vm", "monday", "was"), 0);
    assert_int_equal(vmfs_guest_clone(w.a.vol, "vm", NULL, "is"), 0);
    assert_int_equal(vmfs_guest_clone(w.a.vol, "vm", NULL, "is"), -EEXIST);
    assert_int_equal(vmfs_guest_clone(w.a.vol, "vm", "friday", "never"), -ENOENT);
    assert_int_equal(vmfs_guest_clone(w.a.vol, "vm", NULL, "../x"), -EINVAL);
    assert_int_equal(vmfs_guest_clone(w.a.vol, "nobody", NULL, "never"), -ENOENT);
    struct vmfs_inode *was = mount_walk(&w.b, "vms/was/disk2.img"), *is = mount_walk(&w.b, "vms/is/disk2.img");
    struct vmfs_snapshot_info *infos;
    unsigned count;
    fill(w.disks[2], 0, CLUSTER, 'c');
    assert_int_equal(byte_of(was, 0, 0), 'a');
    assert_int_equal(byte_of(is, 0, 0), 'b');
    fill(is, 0, CLUSTER, 'd');
    assert_int_equal(byte_of(w.disks[2], 0, 0), 'c');
    vmfs_inode_put(was);
    vmfs_inode_put(is);
    assert_int_equal(vmfs_snapshot_list(w.disks[2], &infos, &count), 0);
    assert_int_equal(count, 1);                     /* what the clone of now is of is not seen */
    free(infos);
    down(&w);
}

/* --- space ------------------------------------------------------------------------------------------------------------------- */

static uint64_t
blocks_of(struct vmfs_inode *disk)
{
    struct stat st;
    assert_int_equal(vmfs_stat(disk, &st), 0);
    return (uint64_t)st.st_blocks / (CLUSTER / 512);
}

/* The host dies before anything was given back: its next life goes on with it, or whoever recovers it. */
static void
space_of_a_deleted_snapshot_comes_back_after_a_crash(void **state)
{
    (void)state;
    for (unsigned elsewhere = 0; elsewhere < 2; elsewhere++) {
        struct world w;
        up(&w);
        fill(w.disks[0], 0, 1600 * CLUSTER, 'a');
        (void)take(w.disks[0], "one");
        fill(w.disks[0], 0, 1600 * CLUSTER, 'b');
        assert_int_equal(blocks_of(w.disks[0]), 3200);

        assert_int_equal(vmfs_snapshot_delete(w.disks[0], "one"), 0);
        assert_int_equal(vmfs_sync_all(w.a.vol), 0);
        unsigned slot = lockspace_self(w.a.vol->ls).slot;
        for (unsigned i = 0; i < DISKS; i++)
            vmfs_inode_put(w.disks[i]);
        mount_crash(&w.a);
        if (elsewhere)
            assert_int_equal(fake_lockspace_recover(w.b.vol->ls, slot), 0);
        mount_up(&w.a, w.ram, 0);
        vmfs_orphans_drain(w.a.vol);
        vmfs_orphans_drain(w.b.vol);
        for (unsigned i = 0; i < DISKS; i++) {
            char path[64];
            snprintf(path, sizeof path, "vms/vm/%s", names[i]);
            w.disks[i] = mount_walk(&w.a, path);
        }
        /* Who recovers a slot tries again when it is sure to be free.  The end is a hang guard, not a promise. */
        uint64_t until_ms = clock_now_ms() + 120000;
        while (blocks_of(w.disks[0]) != 1600 && clock_now_ms() < until_ms)
            clock_sleep_ms(50);
        assert_int_equal(blocks_of(w.disks[0]), 1600);
        down(&w);
    }
}

/* Called while a read of the first cluster is under way: what it reads is copied elsewhere, and the snapshot that has it goes. */
static void
take_away(void *arg)
{
    struct world *w = arg;
    fill(w->disks[0], 512, 512, 'b');
    assert_int_equal(vmfs_snapshot_delete(w->disks[0], "one"), 0);
    for (unsigned i = 0; i < 10; i++) {
        int err = vmfs_freeq_drain(w->a.vol, 10);
        assert_true(!err || err == -ETIMEDOUT);
        clock_sleep_ms(10);
    }
}

static void
a_read_under_way_keeps_what_it_reads(void **state)
{
    uint8_t data[CLUSTER] __attribute__((aligned(4096)));
    struct world w;
    (void)state;
    up(&w);
    fill(w.disks[0], 0, CLUSTER, 'a');
    (void)take(w.disks[0], "one");
    assert_int_equal(vmfs_sync_all(w.a.vol), 0);
    w.ram->direct = true;
    ram_lun_call_in(w.ram, 1, take_away, &w);
    assert_int_equal(vmfs_read(w.disks[0], 0, data, CLUSTER), CLUSTER);
    ram_lun_call_at(w.ram, 0, NULL, NULL);
    w.ram->direct = false;
    for (unsigned i = 1024; i < CLUSTER; i++)
        assert_int_equal(data[i], 'a');
    vmfs_orphans_drain(w.a.vol);
    mount_check_reaped(w.disks[0]);
    down(&w);
}

/* Host a dies and comes back. */
static void
restart(struct world *w)
{
    for (unsigned i = 0; i < DISKS; i++)
        vmfs_inode_put(w->disks[i]);
    mount_crash(&w->a);
    mount_up(&w->a, w->ram, 0);
    for (unsigned i = 0; i < DISKS; i++) {
        char path[64];
        snprintf(path, sizeof path, "vms/vm/%s", names[i]);
        w->disks[i] = mount_walk(&w->a, path);
    }
}

/* The host dies before it is durable that the snapshot was deleted: then it is still there, and nothing was written over it. */
static void
a_snapshot_that_comes_back_is_whole(void **state)
{
    struct vmfs_snapshot_info info;
    struct world w;
    (void)state;
    up(&w);
    fill(w.disks[0], 0, CLUSTER, 'a');
    uint32_t one = take(w.disks[0], "one");
    assert_int_equal(vmfs_sync_all(w.a.vol), 0);
    assert_int_equal(vmfs_snapshot_delete(w.disks[0], "one"), 0);
    assert_int_equal(vmfs_snapshot_reap(w.disks[0]), 0);
    fill(w.disks[0], 0, CLUSTER, 'b');
    restart(&w);
    if (vmfs_snapshot_find(w.disks[0], "one", 0, &info) == 0)
        assert_int_equal(byte_of(w.disks[0], one, 0), 'a');
    down(&w);
}

static int
mark_deleted(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    return vmfs_snap_delete(tx, tree, *(uint32_t *)arg);
}

struct deletion {
    struct vmfs_inode *disk;
    uint32_t epoch;
};

/* Leaves it to others to give the space back. */
static void
delete_only(void *arg)
{
    struct deletion *deletion = arg;
    assert_int_equal(vmfs_inode_change(deletion->disk, mark_deleted, &deletion->epoch), 0);
}

/* The same with the next one, which is deleted just when the first one's space is given back. */
static void
the_next_snapshot_that_comes_back_is_whole(void **state)
{
    struct vmfs_snapshot_info info;
    struct world w;
    (void)state;
    up(&w);
    struct deletion one = { .disk = w.disks[0] }, two = one;
    fill(w.disks[0], 0, CLUSTER, 'a');
    one.epoch = take(w.disks[0], "one");
    fill(w.disks[0], 0, CLUSTER, 'b');
    two.epoch = take(w.disks[0], "two");
    assert_int_equal(vmfs_sync_all(w.a.vol), 0);
    delete_only(&one);
    w.ram->direct = true;
    ram_lun_call_at(w.ram, 1, delete_only, &two);       /* while it is made durable that the first one was deleted */
    assert_int_equal(vmfs_snapshot_reap(w.disks[0]), 0);
    ram_lun_call_at(w.ram, 0, NULL, NULL);
    w.ram->direct = false;
    fill(w.disks[0], 0, CLUSTER, 'c');
    restart(&w);
    if (vmfs_snapshot_find(w.disks[0], "two", 0, &info) == 0)
        assert_int_equal(byte_of(w.disks[0], two.epoch, 0), 'b');
    down(&w);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_snapshot_keeps_what_was),
        cmocka_unit_test(what_a_guest_uses_is_known_everywhere),
        cmocka_unit_test(a_diff_names_what_has_changed),
        cmocka_unit_test(a_rollback_restores_any_snapshot),
        cmocka_unit_test(what_is_half_rolled_back_is_not_used),
        cmocka_unit_test(a_rollback_that_is_cut_off_is_seen),
        cmocka_unit_test(all_disks_of_a_guest_in_one_instant),
        cmocka_unit_test(what_is_rolled_back_is_not_let_go),
        cmocka_unit_test(a_record_that_could_not_be_given_back_is_let_go),
        cmocka_unit_test(files_are_replaced_meanwhile),
        cmocka_unit_test(a_guest_is_cloned_now_and_as_it_was),
        cmocka_unit_test(space_of_a_deleted_snapshot_comes_back_after_a_crash),
        cmocka_unit_test(a_read_under_way_keeps_what_it_reads),
        cmocka_unit_test(a_snapshot_that_comes_back_is_whole),
        cmocka_unit_test(the_next_snapshot_that_comes_back_is_whole),
    };
    cmocka_set_test_filter(getenv("VMFS_TEST_FILTER"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
