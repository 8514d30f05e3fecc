/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A volume with a history: snapshots, clones of clones, discards, and reused inodes and nodes. */
#include "tests/test.h"
#include "tests/vmfs/ranges.h"

#include "base/scope.h"
#include "vmfs/format/super.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/space/freeq.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define CLUSTER 65536ULL
#define DISK_CLUSTERS 2048U

static uint64_t dice;

void
ranges_write(struct vmfs_inode *inode, uint32_t family, uint64_t offset, unsigned units)
{
    static struct stamp data[CLUSTER / sizeof(struct stamp)] __attribute__((aligned(4096)));
    static uint32_t serial;
    size_t size = (size_t)units * VMFS_UNIT_BYTES;

    serial++;
    for (size_t i = 0; i < size / sizeof *data; i++) {
        uint64_t unit = i * sizeof *data / VMFS_UNIT_BYTES;
        data[i] = (struct stamp){ family, serial, offset + unit * VMFS_UNIT_BYTES };
    }
    assert_int_equal(vmfs_write(inode, offset, data, size), size);
}

static void
scatter(struct vmfs_inode *inode, uint32_t family, unsigned count, unsigned width)
{
    uint64_t first = ram_random(&dice) % (DISK_CLUSTERS - width + 1);
    for (unsigned i = 0; i < count; i++)
        ranges_write(inode, family, (first + ram_random(&dice) % width) * CLUSTER, 1);
}

/* Changes a part, so that other leaves stay shared. */
static void
change(struct vmfs_inode *inode, uint32_t family)
{
    if (ram_random(&dice) % 4 == 0) {
        uint64_t third = DISK_CLUSTERS / 3 * CLUSTER;
        assert_int_equal(vmfs_fallocate(inode, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                        ram_random(&dice) % 3 * third, third),
                         0);
    }
    scatter(inode, family, 30, 200);
    if (ram_random(&dice) % 2)
        ranges_write(inode, family, ram_random(&dice) % 16 * VMFS_UNIT_BYTES, 1);
}

static struct vmfs_inode *
make_guest(struct mount_host *host, const char *name)
{
    struct vmfs_inode *guests = mount_walk(host, "vms");
    struct vmfs_inode *dir = mount_make(guests, name, S_IFDIR | 0755);
    vmfs_inode_put(guests);
    return dir;
}

static struct vmfs_inode *
make_disk(struct mount_host *host, const char *guest, uint32_t family, unsigned extents)
{
    struct vmfs_inode *dir = make_guest(host, guest);
    struct vmfs_inode *disk = mount_make(dir, "disk", S_IFREG | 0600);
    vmfs_inode_put(dir);

    ranges_write(disk, family, 0, 16); /* a full cluster can become a base */
    scatter(disk, family, extents, DISK_CLUSTERS);
    return disk;
}

static void
take_snapshot(struct vmfs_inode *inode, const char *name)
{
    uint32_t epoch;
    assert_int_equal(vmfs_snapshot_take(inode, name, &epoch), 0);
}

static struct vmfs_inode *
make_clone(struct mount_host *host, struct vmfs_inode *origin, const char *guest)
{
    struct vmfs_inode *dir = make_guest(host, guest);
    struct vmfs_inode *clone;
    take_snapshot(origin, guest);
    assert_int_equal(vmfs_clone(origin, guest, dir, "disk", &clone), 0);
    vmfs_inode_put(dir);
    return clone;
}

static void
remove_disk(struct mount_host *host, const char *path)
{
    struct vmfs_inode *dir = mount_walk(host, path);
    assert_int_equal(vmfs_checkpoint(host->vol, NULL), 0);
    assert_int_equal(vmfs_unlink(dir, "disk"), 0);
    vmfs_inode_put(dir);
}

static void
make_family(struct mount_host *host)
{
    struct vmfs_inode *origin = make_disk(host, "origin", 1, 300);
    take_snapshot(origin, "oldest");
    change(origin, 1);
    struct vmfs_inode *child = make_clone(host, origin, "child");
    change(origin, 1);
    change(child, 1);

    struct vmfs_inode *grandchild = make_clone(host, child, "grandchild");
    change(grandchild, 1);
    change(child, 1);
    vmfs_inode_put(make_clone(host, origin, "unchanged"));
    change(origin, 1);

    assert_int_equal(vmfs_snapshot_delete(origin, "unchanged"), 0);
    if (ram_random(&dice) % 2)
        assert_int_equal(vmfs_snapshot_delete(origin, "oldest"), 0);
    assert_int_equal(vmfs_snapshot_reap(origin), 0);
    vmfs_inode_put(origin);
    vmfs_inode_put(child);
    vmfs_inode_put(grandchild);
}

static void
make_others(struct mount_host *host, bool deep)
{
    static const uint8_t uuid[16] = { 1 };
    static const char *const disks[] = { "disk" };
    struct vmfs_inode *plain = make_disk(host, "plain", 2, 300);
    for (uint64_t i = 0; deep && i < VMFS_BRANCHES_MAX * VMFS_EXTENTS_MAX; i++)
        ranges_write(plain, 2, (DISK_CLUSTERS + i) * CLUSTER, 1);
    vmfs_inode_put(plain);
    vmfs_inode_put(make_disk(host, "inline", 3, 10));

    struct vmfs_inode *hidden = make_disk(host, "hidden", 4, 150);
    struct vmfs_inode *heir = make_clone(host, hidden, "heir");
    change(heir, 4);
    vmfs_inode_put(heir);
    vmfs_inode_put(hidden);
    remove_disk(host, "vms/hidden");
    assert_int_equal(vmfs_guest_prepare(host->vol, "plain", uuid, disks, 1), 0);

    /* Long names give the directory a tree. */
    struct vmfs_inode *dir = mount_make(host->root, "many", S_IFDIR | 0755);
    for (unsigned i = 0; i < 30; i++) {
        char name[160];
        snprintf(name, sizeof name, "%0150u", i);
        struct vmfs_inode *file = mount_make(dir, name, S_IFREG | 0600);
        scatter(file, 10 + i, i ? 1 : 60, DISK_CLUSTERS);
        vmfs_inode_put(file);
    }
    vmfs_inode_put(dir);
}

static void
make_deleted(struct mount_host *host, const char *path)
{
    struct vmfs_inode *disk = make_disk(host, path + strlen("vms/"), FAMILY_DELETED, 200);
    take_snapshot(disk, "gone");
    change(disk, FAMILY_DELETED);
    vmfs_inode_put(disk);
    remove_disk(host, path);
    assert_int_equal(vmfs_freeq_drain(host->vol, 60000), 0);
}

/* The repair waits for hosts whose STATE is lost. */
static void
shorten_lease(struct ram_lun *ram)
{
    struct vmfs_super super;
    struct lun_queue *queue;
    vmfs_super_decode(ram->image + VMFS_SUPER0_OFFSET, &super);
    super.beat_interval_ms = 20;
    super.suspect_ms = 60;
    super.lease_ms = 160;
    assert_int_equal(lun_queue_open(&ram->lun, &(struct lun_queue_options){ 0 }, &queue), 0);
    assert_int_equal(vmfs_super_write(queue, &super), 0);
    lun_queue_close(queue);
}

/* The recovery frees the twin, which stays readable until its place is used again. */
static void
lose_a_life(struct ram_lun *ram)
{
    struct mount_host host;
    struct mount_host other;

    mount_up(&host, ram, 0);
    mount_up(&other, ram, 1);
    vmfs_inode_put(make_disk(&host, "survivor", 5, 20));
    assert_int_equal(vmfs_sync_all(host.vol), 0);
    mount_crash(&host);
    assert_int_equal(fake_lockspace_recover(other.vol->ls, 0), 0);
    mount_down(&other);
}

/* Stops at a random place of the second turn. */
static void
turn_journal(struct mount_host *host)
{
    struct vmfs_journal_stats stats;
    vmfs_journal_stats(host->vol, &stats);
    uint64_t goal = stats.size_bytes + ram_random(&dice) % stats.size_bytes;

    while (stats.bytes < goal) {
        vmfs_inode_put(mount_make(host->root, "passing", S_IFREG | 0600));
        assert_int_equal(vmfs_unlink(host->root, "passing"), 0);
        assert_int_equal(vmfs_checkpoint(host->vol, NULL), 0);
        vmfs_journal_stats(host->vol, &stats);
    }
}

static struct last_journal
journal_of(const struct mount_host *host)
{
    struct vmfs_journal *journal = host->vol->journal;
    SCOPED_LOCK(&journal->mutex);

    assert_int_not_equal(journal->twin, 0);
    return (struct last_journal){ journal->place, journal->twin, journal->published_position,
                                  journal->head_position };
}

struct ram_lun *
ranges_volume(uint64_t seed, const struct volume_kind *kind, struct last_journal *ret_journal)
{
    dice = seed;
    if (ram_random(&dice) % 4)
        setenv("BOTELLA_TEST_PARTIAL_COW", "1", true);
    else
        unsetenv("BOTELLA_TEST_PARTIAL_COW");
    if (kind->upgraded)
        unsetenv("BOTELLA_TEST_MIRROR");
    else
        setenv("BOTELLA_TEST_MIRROR", "1", true);

    struct ram_lun *ram = ranges_lun(kind->small ? RANGES_SMALL_BYTES : RANGES_LUN_BYTES);
    struct mount_host host;
    mount_up(&host, ram, 0);
    make_deleted(&host, "vms/early");
    mount_down(&host);

    if (kind->aged)
        lose_a_life(ram);

    /* A second host allocates in other groups. */
    struct mount_host other;
    mount_up(&host, ram, 0);
    mount_up(&other, ram, 1);
    make_family(ram_random(&dice) % 2 ? &host : &other);
    make_others(ram_random(&dice) % 2 ? &host : &other, kind->deep);
    make_deleted(&host, "vms/late");
    mount_down(&other);
    mount_down(&host);

    mount_up(&host, ram, 0);
    if (kind->upgraded)
        mount_upgrade(&host, 1);
    if (kind->aged)
        turn_journal(&host);
    mount_without_timers(&host);
    struct vmfs_inode *busy = make_disk(&host, "busy", FAMILY_BUSY, 100);
    assert_int_equal(vmfs_fsync(busy, false), 0);
    mount_settle(&host);
    for (unsigned i = 0; i < 5; i++) {
        scatter(busy, FAMILY_BUSY, 10, DISK_CLUSTERS);
        assert_int_equal(vmfs_fsync(busy, false), 0);
    }
    vmfs_inode_put(busy);

    *ret_journal = journal_of(&host);
    if (kind->mounted)
        mount_crash(&host);
    else
        mount_down(&host);
    fake_lockspace_detach(&ram->lun);
    shorten_lease(ram);
    return ram;
}
