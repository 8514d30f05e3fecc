/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Compares a repaired volume with what it was.  repair.md states the promise that is checked. */
#include "tests/test.h"
#include "tests/vmfs/ranges.h"

#include "base/scope.h"
#include "vmfs/format/bits.h"
#include "vmfs/format/geometry.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>

/* Where a unit is found at its offset; each level includes those before it. */
enum place { NOWHERE, IN_ANY_FILE, IN_ITS_INODE, UNDER_ITS_NAME };

struct trial {
    const struct census *before, *after;
    const struct outcome *outcome;
    unsigned failures;
};

static bool
is_hit(uint64_t block)
{
    return ranges_hit(block << VMFS_BLOCK_SHIFT, VMFS_BLOCK_BYTES);
}

static void
blame(struct trial *trial, unsigned failure, const struct unit *unit, const char *what)
{
    if (!(trial->failures & failure))
        printf("  %.40s (inode %" PRIu64 ", epoch %u, leaf %" PRIu64 "), byte %" PRIu64 ": %s\n",
               unit->file->path, unit->file->inode, unit->epoch, unit->leaf, unit->offset, what);
    trial->failures |= failure;
}

static enum place
place_in(const struct census *census, const struct unit *unit)
{
    enum place best = NOWHERE;
    for (size_t i = census_find(census, &unit->stamp); i < census->unit_count; i++) {
        const struct unit *other = &census->units[i];
        if (memcmp(&other->stamp, &unit->stamp, sizeof unit->stamp) != 0)
            break;
        if (other->offset != unit->offset)
            continue;

        if (other->file->inode != unit->file->inode || other->epoch != unit->epoch)
            best = best ? best : IN_ANY_FILE;
        else if (strcmp(other->file->path, unit->file->path) != 0)
            best = IN_ITS_INODE;
        else
            return UNDER_ITS_NAME;
    }
    return best;
}

static bool
commits_are_hit(const struct last_journal *journal, uint64_t extent)
{
    for (uint64_t at = journal->tail; at < journal->end; at += VMFS_BLOCK_BYTES)
        if (ranges_hit(journal_offset_in(&journal->place, extent, at), VMFS_BLOCK_BYTES))
            return true;
    return false;
}

/* Only the journal knew of it, and the range reaches from its commits to the twin. */
static bool
both_rings_are_hit(const struct trial *trial, const struct unit *unit)
{
    const struct last_journal *journal = &trial->outcome->journal;

    return trial->outcome->mounted && unit->stamp.family == FAMILY_BUSY &&
           commits_are_hit(journal, journal->place.offset) &&
           (commits_are_hit(journal, journal->twin) || ranges_hit(journal->twin, VMFS_BLOCK_BYTES));
}

static bool
has_stamp(const void *data, const struct stamp *stamp)
{
    return memcmp(data, stamp, sizeof *stamp) == 0 &&
           memcmp(data, (const struct stamp *)data + 1, VMFS_UNIT_BYTES - sizeof *stamp) == 0;
}

static bool
is_kept(const struct census *census, const struct unit *unit)
{
    const struct vmfs_super *super = &census->super;
    uint64_t group = vmfs_group_of_block(super, unit->block);
    uint64_t n = vmfs_cluster_of_block(super, unit->block) - vmfs_group_first_cluster(super, group);
    uint64_t home = vmfs_group_block(super, group, VMFS_GROUP_BITMAP) << VMFS_BLOCK_SHIFT;
    const struct vmfs_disk_bitmap *bitmap = (const void *)(census->image + home);
    return bits_get(bitmap->bits, (uint32_t)n) &&
           has_stamp(census->image + (unit->block << VMFS_BLOCK_SHIFT), &unit->stamp);
}

static bool
is_listed(const struct trial *trial, uint64_t inode, uint64_t offset)
{
    for (unsigned i = 0; i < trial->outcome->loss_count; i++) {
        const struct repair_loss *loss = &trial->outcome->losses[i];
        if (loss->inode == inode && offset >= loss->offset &&
            (!loss->length || offset < loss->offset + loss->length))
            return true;
    }
    return false;
}

static bool
is_reported(const struct trial *trial, const struct unit *unit, enum place place)
{
    if (is_listed(trial, unit->file->inode, unit->offset))
        return true;

    /* A directory stands for files that have only moved with it, or that have left no trace. */
    if (place != IN_ITS_INODE && !is_hit(unit->file->inode + 1))
        return false;
    for (unsigned i = 0; i < trial->before->file_count; i++) {
        const struct census_file *dir = &trial->before->files[i];
        size_t length = strlen(dir->path);
        if (strncmp(dir->path, unit->file->path, length) == 0 && unit->file->path[length] == '/' &&
            is_listed(trial, dir->inode, 0))
            return true;
    }
    return false;
}

static void
judge_old(struct trial *trial, const struct unit *unit)
{
    enum place place = place_in(trial->after, unit);
    if (is_hit(unit->block) || place == UNDER_ITS_NAME)
        return;
    trial->failures |= FAILS_FULL;
    if (!both_rings_are_hit(trial, unit))
        blame(trial, FAILS_MAPPED, unit, "not under its name");

    /* A host keeps what a lost commit had mapped only until the repair. */
    bool is_due = trial->outcome->was_recovered && both_rings_are_hit(trial, unit);
    if (place == NOWHERE && !is_due && !is_kept(trial->after, unit))
        blame(trial, FAILS_KEPT, unit, "freed or overwritten");
    if (!is_reported(trial, unit, place))
        blame(trial, FAILS_REPORT, unit, "its loss was not reported");
}

static void
judge_new(struct trial *trial, const struct unit *unit)
{
    if (is_hit(unit->block) || place_in(trial->before, unit) >= IN_ITS_INODE)
        return;
    if (strncmp(unit->file->path, "/lost+found/", strlen("/lost+found/")) == 0)
        return;

    const struct unit *old = trial->before->units;
    const struct unit *end = old + trial->before->unit_count;
    while (old < end && strcmp(old->file->path, unit->file->path) != 0)
        old++;

    if (old == end || old->stamp.family != unit->stamp.family || unit->stamp.offset != unit->offset)
        blame(trial, FAILS_FOREIGN, unit, "data of another file");
    else if (!unit->epoch && !is_listed(trial, unit->file->inode, unit->offset))
        blame(trial, FAILS_REPORT, unit, "older data, which was not reported");
}

/* A mount must read what the census has found. */
static void
read_file(struct mount_host *host, const struct census *census, const struct census_file *file)
{
    uint8_t data[VMFS_UNIT_BYTES] __attribute__((aligned(4096)));
    struct vmfs_inode *inode = mount_walk(host, file->path + 1);
    for (size_t i = 0; i < census->unit_count; i++) {
        const struct unit *unit = &census->units[i];
        if (unit->file != file || is_hit(unit->block) || unit->offset != unit->stamp.offset)
            continue;

        ssize_t got = unit->epoch
                          ? vmfs_snapshot_read(inode, unit->epoch, unit->offset, data, sizeof data)
                          : vmfs_read(inode, unit->offset, data, sizeof data);
        assert_int_equal(got, sizeof data);
        assert_true(has_stamp(data, &unit->stamp));
    }
    vmfs_inode_put(inode);
}

/* Lets a mount free what the repair has left for it, and reuse free space. */
static void
use_volume(struct ram_lun *ram, const struct census *census)
{
    struct mount_host host;
    mount_up(&host, ram, 2);
    for (unsigned i = 1; i < census->file_count; i++)
        read_file(&host, census, &census->files[i]);

    struct vmfs_inode *file = mount_make(host.root, "new", S_IFREG | 0600);
    for (uint64_t i = 0; i < 4; i++)
        ranges_write(file, FAMILY_DELETED, i << 16, 16);
    vmfs_inode_put(file);
    assert_int_equal(vmfs_unlink(host.root, "new"), 0);
    mount_down(&host);
    (void)mount_lun_check(ram);
}

static void
print_error_finding(void *arg, const struct fsck_finding *finding)
{
    (void)arg;
    if (finding->severity == FSCK_ERROR)
        printf("  %s: %s\n", finding->code, finding->text);
}

static void
delete_snapshots(struct vmfs_inode *inode)
{
    CLEANUP_FREE struct vmfs_snapshot_info *infos = NULL;
    unsigned count;
    assert_int_equal(vmfs_snapshot_list(inode, &infos, &count), 0);
    for (unsigned i = 0; i < count; i += 2)
        assert_int_equal(vmfs_snapshot_delete(inode, infos[i].name), 0);
    assert_int_equal(vmfs_snapshot_reap(inode), 0);
}

/* Rebuilt files must not free what others still have.  Dropped dead lists may leave leaks. */
static void
wear_volume(struct ram_lun *ram, const struct census *census)
{
    struct mount_host host;
    mount_up(&host, ram, 2);
    for (unsigned i = 1; i < census->file_count; i++) {
        const struct census_file *file = &census->files[i];
        if (!file->size)
            continue;

        struct vmfs_inode *inode = mount_walk(&host, file->path + 1);
        uint64_t length = ROUND_UP(file->size / (1 + i % 3), (uint64_t)VMFS_MIB);
        assert_int_equal(vmfs_fallocate(inode, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
                                        length),
                         0);
        delete_snapshots(inode);
        vmfs_inode_put(inode);
    }
    mount_down(&host);

    const struct fsck_options options = { .finding = print_error_finding };
    struct fsck_result result;
    struct lun_queue *queue;
    assert_int_equal(lun_queue_open(&ram->lun, &(struct lun_queue_options){ 0 }, &queue), 0);
    assert_int_equal(vmfs_fsck(&ram->lun, queue, &options, &result), 0);
    lun_queue_close(queue);
    assert_int_equal(result.errors, 0);
}

unsigned
ranges_judge(struct ram_lun *ram, const struct census *before, const struct outcome *outcome)
{
    (void)mount_lun_check(ram);
    struct census *after = census_take(ram);
    use_volume(ram, after);

    struct trial trial = { .before = before, .after = after, .outcome = outcome };
    for (size_t i = 0; i < before->unit_count; i++)
        judge_old(&trial, &before->units[i]);
    for (size_t i = 0; i < after->unit_count; i++)
        judge_new(&trial, &after->units[i]);

    wear_volume(ram, after);
    census_free(after);
    return trial.failures;
}
