/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The repair of a snapshot's data against a model: it mends all that share the data, and no more.
 */
#include "tests/test.h"
#include "tests/vmfs/mount_fixture.h"

#include "base/scope.h"
#include "vmfs/data/fold.h"
#include "vmfs/snapshot/repair.h"

#include <errno.h>
#include <string.h>

#define SECTOR 512UL
#define BLOCK ((size_t)VMFS_REPAIR_BYTES)
#define SIZE (4 * BLOCK + 3 * SECTOR) /* the last block is short, and the third a hole */
#define ROOM (5 * BLOCK)
#define SEEDS 40

struct world {
    alignas(4096) uint8_t buffer[ROOM];
    uint8_t now[ROOM], then[ROOM];
    struct ram_lun *ram;
    struct mount_host host;
    struct vmfs_inode *file;
    uint32_t epoch;
    unsigned seed;
};

static size_t
pick(struct world *w, size_t below)
{
    return (size_t)rand_r(&w->seed) % below;
}

static void
put(struct world *w, size_t at, size_t size)
{
    for (size_t i = 0; i < size; i++)
        w->buffer[i] = w->now[at + i] = (uint8_t)pick(w, 256);
    assert_int_equal(vmfs_write(w->file, at, w->buffer, size), size);
}

static void
begin(struct world *w)
{
    char name[16];
    snprintf(name, sizeof name, "disk%u", w->seed);
    w->file = mount_make(w->host.root, name, S_IFREG | 0600);
    memset(w->now, 0, ROOM);

    put(w, 0, 2 * BLOCK);
    put(w, 3 * BLOCK, SIZE - 3 * BLOCK);
    assert_int_equal(vmfs_snapshot_take(w->file, "then", &w->epoch), 0);
    memcpy(w->then, w->now, ROOM);
}

/* Zeroes the sector of the LUN that has this part of the snapshot. */
static void
rot(struct world *w, size_t at)
{
    SCOPED_LOCK(&w->ram->mutex);
    uint8_t *place = w->ram->image;
    while (memcmp(place, w->then + at, SECTOR) != 0) {
        place += SECTOR;
        assert_true(place < w->ram->image + w->ram->size_bytes);
    }
    memset(place, 0, SECTOR);
}

static bool
reads_as(struct world *w, struct vmfs_inode *file, uint32_t epoch, const uint8_t *model)
{
    assert_int_equal(vmfs_snapshot_read(file, epoch, 0, w->buffer, SIZE), SIZE);
    return memcmp(w->buffer, model, SIZE) == 0;
}

static int
repair(struct world *w, size_t at)
{
    size_t offset = ROUND_DOWN(at, BLOCK);
    return vmfs_snapshot_repair(w->file, w->epoch, offset, w->then + offset);
}

/* Returns whether the damage was repaired. */
static bool
try_seed(struct world *w)
{
    begin(w);
    size_t at = pick(w, 2) ? pick(w, 2 * BLOCK / SECTOR) * SECTOR : SIZE - SECTOR;
    rot(w, at);

    /* Mostly near the damage. */
    for (size_t writes = pick(w, 3); writes; writes--) {
        size_t from = at - MIN_OF(at, pick(w, 12) * SECTOR);
        put(w, from, MIN_OF((1 + pick(w, 12)) * SECTOR, SIZE - from));
    }

    int error = repair(w, at);
    if (error)
        assert_int_equal(error, -EEXIST);
    assert_int_equal(reads_as(w, w->file, w->epoch, w->then), !error);
    assert_int_equal(reads_as(w, w->file, 0, w->now), !error);

    memset(w->now + at, 0, SECTOR);
    assert_true(!error || reads_as(w, w->file, 0, w->now));
    vmfs_inode_put(w->file);
    return !error;
}

static int
set_up(void **state)
{
    struct world *w = *state = aligned_alloc(alignof(struct world), sizeof *w);
    memset(w, 0, sizeof *w);
    assert_int_equal(setenv("BOTELLA_TEST_PARTIAL_COW", "1", 1), 0);
    w->ram = mount_lun(256 << 20, false);
    mount_up(&w->host, w->ram, 0);
    return 0;
}

static int
tear_down(void **state)
{
    struct world *w = *state;
    mount_down(&w->host);
    assert_int_equal(mount_lun_check_and_free(w->ram).leaks, 0);
    free(w);
    return 0;
}

static void
test_no_newer_write_is_undone(void **state)
{
    struct world *w = *state;
    unsigned repaired = 0, seeds = SEEDS / test_brief(2);
    for (unsigned seed = 1; seed <= seeds; seed++) {
        w->seed = seed;
        repaired += try_seed(w);
    }
    assert_in_range(repaired, 1, seeds - 1);
}

/* The fold gives the file a copy of the damage, although nothing has written to it. */
static void
test_a_folded_copy_is_repaired_too(void **state)
{
    struct world *w = *state;
    w->seed = 3000;
    begin(w);
    put(w, BLOCK, 4096);
    assert_int_equal(vmfs_snapshot_take(w->file, "later", &w->epoch), 0);
    memcpy(w->then, w->now, ROOM);

    rot(w, BLOCK + SECTOR);
    assert_int_equal(vmfs_snapshot_delete(w->file, "then"), 0);
    assert_int_equal(vmfs_snapshot_reap(w->file), 0);
    vmfs_folds_drain(w->host.vol, 60000);

    assert_int_equal(repair(w, BLOCK), 0);
    assert_true(reads_as(w, w->file, w->epoch, w->then));
    assert_true(reads_as(w, w->file, 0, w->now));
    vmfs_inode_put(w->file);
}

static void
test_a_clone_is_repaired_too(void **state)
{
    struct world *w = *state;
    struct vmfs_inode *clone;
    w->seed = 1000;
    begin(w);
    assert_int_equal(vmfs_clone(w->file, "then", w->host.root, "clone", &clone), 0);

    rot(w, BLOCK);
    assert_false(reads_as(w, clone, 0, w->then));
    assert_int_equal(repair(w, BLOCK), 0);
    assert_true(reads_as(w, clone, 0, w->then));

    vmfs_inode_put(clone);
    vmfs_inode_put(w->file);
}

static void
test_nothing_is_written_outside_the_snapshot(void **state)
{
    struct world *w = *state;
    w->seed = 2000;
    begin(w);

    assert_int_equal(vmfs_snapshot_repair(w->file, w->epoch, 2 * BLOCK, w->then), -ENXIO);
    assert_int_equal(vmfs_snapshot_repair(w->file, w->epoch, 4 * BLOCK, w->then), -ENXIO);
    assert_int_equal(vmfs_snapshot_repair(w->file, w->epoch, SECTOR, w->then), -EINVAL);
    assert_int_equal(vmfs_snapshot_delete(w->file, "then"), 0);
    assert_int_equal(vmfs_snapshot_repair(w->file, w->epoch, BLOCK, w->then), -ENOENT);

    assert_true(reads_as(w, w->file, 0, w->now));
    vmfs_inode_put(w->file);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_newer_write_is_undone),
        cmocka_unit_test(test_a_folded_copy_is_repaired_too),
        cmocka_unit_test(test_a_clone_is_repaired_too),
        cmocka_unit_test(test_nothing_is_written_outside_the_snapshot),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
