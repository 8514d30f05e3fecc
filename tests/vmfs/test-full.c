/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The reserve of a full volume, and rollbacks on it. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/inode/name.h"
#include "vmfs/space/freeq.h"
#include "vmfs/space/group_private.h"
#include "vmfs/tree/rewind.h"

#include <errno.h>
#include <linux/falloc.h>
#include <stdio.h>
#include <string.h>

#define MIB ((uint64_t)VMFS_MIB)
#define CLUSTER (64ULL << 10)
#define UNIT ((uint64_t)VMFS_UNIT_BYTES)
#define UNITS 8192u /* of the file that changes at random */
#define PUNCH (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE)

static _Alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_MIB];

/* A directory if 'path' ends with a slash, else a file with some bytes. */
static int
store(struct mount_host *host, const char *path)
{
    char parent[64];
    size_t last = (size_t)snprintf(parent, sizeof parent, "/%s", path) - 1;
    bool is_dir = parent[last] == '/';
    parent[last + !is_dir] = '\0';
    char *name = strrchr(parent, '/');
    *name++ = '\0';
    struct vmfs_inode *dir = mount_walk(host, parent), *file;
    int err = vmfs_make(dir, name, &(struct vmfs_new){ .mode = is_dir ? S_IFDIR : S_IFREG }, &file);
    vmfs_inode_put(dir);
    if (err)
        return err;
    ssize_t written = is_dir ? 0 : vmfs_write(file, 0, "text", 4);
    vmfs_inode_put(file);
    return written < 0 ? (int)written : 0;
}

static int
is_record(struct mount_host *host, const char *folder, const char *name)
{
    struct vmfs_inode *dir = mount_walk(host, folder);
    int result = vmfs_name_is_record(dir, name, false);
    vmfs_inode_put(dir);
    return result;
}

static void
only_records_get_the_reserve(void **state)
{
    static const char *const records[] = {
        ".moves/",    ".moves/g.json", "vms/g/run.json", "vms/g/.guest.conf.Ab12Cd",
        ".replicas/", ".replicas/s/",  ".replicas/s/u/", ".replicas/s/u/guest.conf",
        "disks/",     "disks/u/",
    };
    (void)state;
    struct ram_lun *ram = mount_lun(256 * MIB, false);
    struct mount_host host, other;
    char name[32];
    int err = 0;
    mount_up(&host, ram, 0);
    mount_up(&other, ram, 1);
    ram->direct = true;
    assert_false(store(&host, "vms/g/") || store(&host, "own/"));
    struct vmfs_inode *thick = mount_make(host.root, "thick", S_IFREG | 0600);
    assert_int_equal(vmfs_fallocate(thick, 0, 0, 256 * MIB), -ENOSPC);
    for (unsigned n = 0; !err; n++) {
        snprintf(name, sizeof name, "own/%u", n);
        err = store(&host, name);
    }
    assert_int_equal(err, -ENOSPC);
    assert_int_equal(store(&host, "own/empty/"), -ENOSPC);

    /* Each write splits an extent, so the map grows. */
    struct vmfs_space space;
    for (uint64_t at = MIB; vmfs_write(thick, at, data, UNIT) > 0;)
        at += 2 * CLUSTER;
    vmfs_inode_put(thick);
    assert_int_equal(vmfs_groups_space(host.vol, &space), 0);
    assert_true(space.clusters_free >= vmfs_groups_floor(host.vol->groups, VMFS_USE_SMALL));

    for (size_t i = 0; i < ARRAY_SIZE(records); i++)
        assert_int_equal(store(i % 4 < 2 ? &other : &host, records[i]), 0);
    assert_int_equal(is_record(&host, "own", "guest.conf"), 0);
    assert_int_equal(is_record(&host, "own", ".moves"), 0);
    assert_int_equal(is_record(&host, "vms", "new"), 0);
    assert_int_equal(is_record(&host, "vms/g", "disk1.img"), 0);
    assert_int_equal(is_record(&host, "disks/u", "disk1.img"), 0);
    mount_down(&other);
    mount_down(&host);
    (void)mount_lun_check_and_free(ram);
}

static _Atomic bool writers_stop;

static void *
write_in_vain(void *file)
{
    for (uint64_t at = MIB; !writers_stop;)
        at += vmfs_write(file, at, data, CLUSTER) > 0 ? CLUSTER : 0;
    return NULL;
}

/* Hosts that wait for space keep taking the groups with the reserve from each other. */
static void
a_record_gets_the_reserve_beside_waiting_hosts(void **state)
{
    (void)state;
    struct ram_lun *ram = mount_lun(256 * MIB, false);
    struct mount_host hosts[4];
    struct vmfs_inode *files[4];
    pthread_t threads[4];
    char name[32];
    int err = 0;
    for (unsigned i = 0; i < 4; i++) {
        mount_up(&hosts[i], ram, i);
        snprintf(name, sizeof name, "disk%u", i);
        files[i] = mount_make(hosts[i].root, name, S_IFREG | 0600);
    }
    ram->direct = true;
    assert_int_equal(store(&hosts[0], ".moves/"), 0);
    assert_int_equal(vmfs_fallocate(files[0], 0, 0, 256 * MIB), -ENOSPC);
    for (unsigned i = 1; i < 4; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, write_in_vain, files[i]), 0);
    for (unsigned n = 0; !err && n < 20; n++) {
        clock_sleep_ms(100);
        snprintf(name, sizeof name, ".moves/%u", n);
        err = store(&hosts[0], name);
    }
    writers_stop = true;
    for (unsigned i = 1; i < 4; i++)
        pthread_join(threads[i], NULL);
    for (unsigned i = 0; i < 4; i++) {
        vmfs_inode_put(files[i]);
        mount_down(&hosts[i]);
    }
    assert_int_equal(err, 0);
    (void)mount_lun_check_and_free(ram);
}

/* 'units' has the byte that each unit of the file is filled with. */
static void
scramble(struct vmfs_inode *file, uint8_t units[UNITS], unsigned changes, unsigned *seed)
{
    while (changes--) {
        unsigned count = 1 + (unsigned)rand_r(seed) % 40, kind = (unsigned)rand_r(seed) % 6;
        unsigned at = (unsigned)rand_r(seed) % (UNITS - count);
        int byte = kind < 2 ? 0 : rand_r(seed) % 255 + 1;
        int mode = kind ? PUNCH : FALLOC_FL_ZERO_RANGE;
        memset(units + at, byte, count);
        memset(data, byte, count * UNIT);
        if (byte)
            assert_int_equal(vmfs_write(file, at * UNIT, data, count * UNIT), count * UNIT);
        else
            assert_int_equal(vmfs_fallocate(file, mode, at * UNIT, count * UNIT), 0);
    }
}

static void
compare(struct vmfs_inode *file, const uint8_t units[UNITS])
{
    for (unsigned n = 0; n < UNITS; n++) {
        if (n * UNIT % MIB == 0)
            assert_int_equal(vmfs_read(file, n * UNIT, data, MIB), MIB);
        assert_int_equal(data[n * UNIT % MIB], units[n]);
    }
    assert_int_equal(vmfs_read(file, UNITS * UNIT, data, UNIT), 0);
}

static int
read_clusters(const struct vmfs_tree *tree, void *arg)
{
    *(uint64_t *)arg = le64toh(tree->inode->inode->clusters);
    return 0;
}

static void
change_and_go_back(struct vmfs_inode *file, const char *name, const uint8_t units[UNITS],
                   unsigned changes, unsigned *seed)
{
    uint8_t discarded[UNITS];
    uint64_t before, after;
    uint32_t epoch;
    assert_int_equal(vmfs_snapshot_take(file, name, &epoch), 0);
    assert_int_equal(vmfs_inode_read(file, read_clusters, &before), 0);
    scramble(file, discarded, changes, seed);
    assert_int_equal(vmfs_snapshot_take(file, "brief", &epoch), 0);
    assert_int_equal(vmfs_truncate(file, changes % 3 * UNITS * UNIT * 2 / 3), 0);
    scramble(file, discarded, changes, seed);
    assert_int_equal(vmfs_snapshot_delete(file, "brief"), 0);
    assert_int_equal(vmfs_snapshot_reap(file), 0);
    assert_int_equal(vmfs_rollback(file, name), 0);
    compare(file, units);
    assert_int_equal(vmfs_inode_read(file, read_clusters, &after), 0);
    assert_int_equal(after, before);
}

static void
a_rollback_to_the_newest_snapshot_frees_all_that_came_after(void **state)
{
    static const unsigned changes[] = { 100, 3, 200, 1, 2, 150 };
    (void)state;
    struct ram_lun *ram = mount_lun(512 * MIB, false);
    struct mount_host host;
    uint8_t units[UNITS] = { 0 };
    unsigned seed = 1;
    mount_up(&host, ram, 0);
    ram->direct = true;
    struct vmfs_inode *file = mount_make(host.root, "disk", S_IFREG | 0600);
    assert_int_equal(vmfs_truncate(file, UNITS * UNIT), 0);
    for (unsigned round = 0; round < ARRAY_SIZE(changes); round++) {
        const char name[] = { (char)('a' + round), '\0' };
        change_and_go_back(file, name, units, changes[round], &seed);
        if (round == 3) {
            struct vmfs_inode *origin = file;
            assert_int_equal(vmfs_clone(origin, name, host.root, "clone", &file), 0);
            vmfs_inode_put(origin);
        }
        scramble(file, units, 250, &seed);
        if (round == 2 || round == 4) {
            assert_int_equal(vmfs_snapshot_delete(file, name), 0);
            assert_int_equal(vmfs_snapshot_reap(file), 0);
        }
    }
    compare(file, units);
    vmfs_inode_put(file);
    mount_down(&host);
    (void)mount_lun_check_and_free(ram);
}

static int
mark_as_rolling_back(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    vmfs_tx_set(tx, tree->inode, inode->rollback_epoch, htole32(*(uint32_t *)arg));
    return 0;
}

static int
check_without_room(const struct vmfs_tree *tree, void *arg)
{
    struct vmfs_disk_snapshot snapshot;
    uint64_t clusters;
    int err = vmfs_snap_find(tree, arg, 0, &snapshot);
    return err ? err : vmfs_rewind_check(tree, &snapshot, 0, &clusters);
}

/* Release 0.3.0 marked the file, and copied what had been discarded until the volume was full. */
static void
a_rollback_that_filled_the_volume_is_finished(void **state)
{
    (void)state;
    struct ram_lun *ram = mount_lun(256 * MIB, false);
    struct mount_host host;
    uint8_t units[UNITS];
    uint32_t epoch, newer;
    int64_t bytes;
    mount_up(&host, ram, 0);
    ram->direct = true;
    host.vol->groups->small_clusters = 0; /* it kept no reserve */
    struct vmfs_inode *file = mount_make(host.root, "disk", S_IFREG | 0600);
    struct vmfs_inode *filler = mount_make(host.root, "filler", S_IFREG | 0600);
    memset(units, 7, sizeof units);
    memset(data, 7, sizeof data);
    for (uint64_t at = 0; at < UNITS * UNIT; at += MIB)
        assert_int_equal(vmfs_write(file, at, data, MIB), MIB);
    assert_int_equal(vmfs_snapshot_take(file, "wanted", &epoch), 0);
    assert_int_equal(vmfs_fallocate(file, PUNCH, 0, 30 * MIB), 0);
    assert_int_equal(vmfs_snapshot_take(file, "newer", &newer), 0);
    assert_int_equal(vmfs_write(file, 0, data, MIB), MIB);
    assert_int_equal(vmfs_fallocate(filler, 0, 0, 256 * MIB), -ENOSPC);
    assert_int_equal(vmfs_inode_change(file, mark_as_rolling_back, &epoch), 0);
    vmfs_inode_put(filler);
    vmfs_inode_put(file);
    mount_down(&host);

    mount_up(&host, ram, 0);
    file = mount_walk(&host, "disk");
    assert_int_equal(vmfs_open(file, false), -EBUSY);
    assert_int_equal(vmfs_rollback_space(file, "wanted", &bytes), 0);
    assert_in_range(bytes, 29 * MIB, 30 * MIB);
    assert_int_equal(vmfs_snapshot_delete(file, "newer"), 0);
    assert_int_equal(vmfs_rollback_space(file, "wanted", &bytes), 0);
    assert_int_equal(-bytes, MIB);
    assert_int_equal(vmfs_inode_read(file, check_without_room, (char[]){ "wanted" }), -EOPNOTSUPP);
    assert_int_equal(vmfs_rollback(file, "wanted"), 0);
    assert_int_equal(vmfs_open(file, true), 0);
    compare(file, units);
    vmfs_close(file);
    vmfs_inode_put(file);
    mount_down(&host);
    (void)mount_lun_check_and_free(ram);
}

/* The check has passed, and then another writer takes the space: too early, and then too late. */
static void
a_rollback_that_copies_completes_or_keeps_the_present_state(void **state)
{
    (void)state;
    struct ram_lun *ram = mount_lun(256 * MIB, false);
    struct mount_host host;
    uint8_t wanted[UNITS] = { 0 }, present[UNITS];
    unsigned seed = 2;
    uint64_t first_data;
    uint32_t epoch;
    mount_up(&host, ram, 0);
    ram->direct = true;
    struct vmfs_inode *file = mount_make(host.root, "disk", S_IFREG | 0600);
    struct vmfs_inode *filler = mount_make(host.root, "filler", S_IFREG | 0600);
    assert_int_equal(vmfs_truncate(file, UNITS * UNIT), 0);
    scramble(file, wanted, 600, &seed);
    assert_int_equal(vmfs_snapshot_take(file, "wanted", &epoch), 0);
    memcpy(present, wanted, sizeof present);
    scramble(file, present, 300, &seed);
    assert_int_equal(vmfs_snapshot_take(file, "newer", &epoch), 0);
    scramble(file, present, 50, &seed);
    assert_int_equal(vmfs_fallocate(file, PUNCH, 0, 2 * MIB), 0);
    memset(present, 0, 2 * MIB / UNIT);
    assert_int_equal(vmfs_fallocate(filler, 0, 0, 256 * MIB), -ENOSPC);
    assert_int_equal(vmfs_fallocate(filler, PUNCH, 0, 5 * MIB), 0);

    assert_int_equal(vmfs_rollback(file, "wanted"), -EDQUOT);
    assert_int_equal(vmfs_open(file, true), 0);
    compare(file, present);
    vmfs_close(file);
    assert_int_equal(vmfs_seek(file, 0, SEEK_DATA, &first_data), 0);
    assert_true(first_data >= 2 * MIB);

    assert_int_equal(vmfs_fallocate(filler, PUNCH, 0, 40 * MIB), 0);
    assert_int_equal(vmfs_rollback_reserve(&file, 1, "wanted"), 0);
    compare(file, present);
    assert_int_equal(vmfs_fallocate(filler, 0, 0, 256 * MIB), -ENOSPC);
    assert_int_equal(vmfs_rollback(file, "wanted"), 0);
    compare(file, wanted);
    vmfs_inode_put(filler);
    vmfs_inode_put(file);
    mount_down(&host);
    (void)mount_lun_check_and_free(ram);
}

/* The kernel would report a short one as EIO, for which QEMU does not wait for space. */
static void
a_direct_write_that_fits_partly_fails_with_enospc(void **state)
{
    (void)state;
    struct ram_lun *ram = mount_lun(256 * MIB, false);
    struct mount_host host;
    mount_up(&host, ram, 0);
    ram->direct = true;
    struct vmfs_inode *file = mount_make(host.root, "disk", S_IFREG | 0600);
    struct vmfs_inode *filler = mount_make(host.root, "filler", S_IFREG | 0600);
    memset(data, 1, sizeof data);
    assert_int_equal(vmfs_fallocate(file, 0, 0, MIB), 0);
    assert_int_equal(vmfs_fallocate(filler, 0, 0, 256 * MIB), -ENOSPC);
    struct vmfs_io io = { .write = true, .inode = file, .offset = MIB / 2, .size = MIB };
    io.data = data;
    assert_in_range(vmfs_io_run(&io), MIB / 2, MIB - 1);
    io.flags = VMFS_IO_DIRECT;
    assert_int_equal(vmfs_io_run(&io), -ENOSPC);
    vmfs_inode_put(filler);
    vmfs_inode_put(file);
    mount_down(&host);
    (void)mount_lun_check_and_free(ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_record_gets_the_reserve_beside_waiting_hosts),
        cmocka_unit_test(a_direct_write_that_fits_partly_fails_with_enospc),
        cmocka_unit_test(only_records_get_the_reserve),
        cmocka_unit_test(a_rollback_to_the_newest_snapshot_frees_all_that_came_after),
        cmocka_unit_test(a_rollback_that_filled_the_volume_is_finished),
        cmocka_unit_test(a_rollback_that_copies_completes_or_keeps_the_present_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
