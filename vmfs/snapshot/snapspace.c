/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a snapshot was the last to have is on the dead list of its successor (vmfs/tree/snap.c).
 * Writers may wait while a list is read, so only its first blocks are; the rest is extrapolated,
 * and corrected by the file's total.  A base of the head counts for the newest snapshot from before
 * its pair, as the pair is folded when that has gone.
 */
#include "vmfs/snapshot/snapspace.h"

#include "base/scope.h"
#include "vmfs/inode/inode.h"
#include "vmfs/tree/dead.h"
#include "vmfs/tree/pair.h"
#include "vmfs/tree/snaptable.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#define SAMPLE_BLOCKS 32

struct measure {
    uint32_t epoch;
    uint64_t total_bytes; /* of all snapshots */
    struct vmfs_snapshot_space space;
};

/* 'before' is the epoch of the snapshot's predecessor. */
static int
sum_list(const struct vmfs_list *list, uint32_t before, struct vmfs_snapshot_space *ret_space)
{
    uint64_t entries = le64toh(vmfs_list_ref(list)->entries);
    uint64_t held = 0, exclusive = 0, seen = 0;
    struct vmfs_buf *block = NULL;
    int err = 0;

    for (unsigned n = 0; n < SAMPLE_BLOCKS; n++) {
        struct vmfs_buf *next;
        err = vmfs_list_next(list, block, &next);
        if (err || !next)
            break;
        if (block)
            vmfs_buf_put(list->vol, block);
        block = next;

        for (uint32_t i = le32toh(block->list->first); i < le32toh(block->list->count); i++) {
            const struct vmfs_disk_run *run = &block->list->run[i];
            uint64_t count = run->kind == htole32(VMFS_RUN_CLUSTERS) ? le32toh(run->count) : 0;
            held += count;
            if (le32toh(run->birth) > before)
                exclusive += count;
            seen++;
        }
    }
    if (block)
        vmfs_buf_put(list->vol, block);

    double factor = seen && seen < entries ? (double)entries / (double)seen : 1;
    unsigned shift = list->vol->super.cluster_shift;
    *ret_space = (struct vmfs_snapshot_space){
        .held_bytes = (uint64_t)((double)held * factor) << shift,
        .exclusive_bytes = (uint64_t)((double)exclusive * factor) << shift,
        .is_estimate = seen < entries,
    };
    return err;
}

static int
measure_one(const struct vmfs_tree *tree, void *arg)
{
    struct measure *measure = arg;
    const struct vmfs_disk_inode *inode = tree->inode->inode;
    uint32_t before = le32toh(inode->origin_epoch);
    struct vmfs_snap_place place;

    int err = vmfs_snaptable_begin(tree, &place);
    while (!err && place.buf && le32toh(vmfs_snap_entry(&place)->epoch) != measure->epoch) {
        before = le32toh(vmfs_snap_entry(&place)->epoch);
        err = vmfs_snaptable_advance(tree, &place);
    }
    if (err)
        return err;
    if (!place.buf)
        return -ENOENT;
    bool has_clones = vmfs_snap_entry(&place)->clones != 0;

    /* The successor of the newest snapshot is the head. */
    err = vmfs_snaptable_advance(tree, &place);
    if (err)
        return err;
    const struct vmfs_list dead = place.buf ? vmfs_snaptable_dead(tree, &place)
                                            : vmfs_dead_list(tree);
    err = sum_list(&dead, before, &measure->space);
    vmfs_snaptable_put(tree, &place);

    if (has_clones)
        measure->space.exclusive_bytes = 0;
    measure->total_bytes = le64toh(inode->dead_clusters) << tree->vol->super.cluster_shift;
    return err;
}

/* Scales the estimates so that all snapshots together hold 'total_bytes'. */
static void
correct(struct vmfs_snapshot_space *spaces, unsigned count, uint64_t total_bytes)
{
    uint64_t exact = 0, estimated = 0;
    for (unsigned i = 0; i < count; i++) {
        if (spaces[i].is_estimate)
            estimated += spaces[i].held_bytes;
        else
            exact += spaces[i].held_bytes;
    }
    if (!estimated || total_bytes <= exact)
        return;

    for (unsigned i = 0; i < count; i++) {
        double factor = spaces[i].is_estimate ? (double)(total_bytes - exact) / (double)estimated
                                              : 1;
        spaces[i].held_bytes = (uint64_t)((double)spaces[i].held_bytes * factor);
        spaces[i].exclusive_bytes = (uint64_t)((double)spaces[i].exclusive_bytes * factor);
    }
}

struct bases {
    const struct vmfs_snapshot_info *infos;
    unsigned count;
    uint32_t cluster_bytes;
    const struct vmfs_snapshot_space *without; /* what the dead lists alone give */
    struct vmfs_snapshot_space *with;          /* the same plus the bases */
};

static void
add_base(void *arg, uint32_t birth, uint32_t base_birth, double weight)
{
    const struct bases *bases = arg;

    uint64_t bytes = (uint64_t)(weight * bases->cluster_bytes);

    /* Find the newest snapshot from before the pair.  It has the base, unless that is younger. */
    unsigned n = bases->count;
    while (n && bases->infos[n - 1].epoch >= birth)
        n--;
    if (n == 0)
        return;
    n--;
    if (bases->infos[n].epoch < base_birth)
        return;

    bases->with[n].held_bytes += bytes;
    bases->with[n].is_estimate |= weight > 1;
    if (!bases->infos[n].clones && (!n || bases->infos[n - 1].epoch < base_birth))
        bases->with[n].exclusive_bytes += bytes;
}

/* The head of a guest on another host may be unreadable for a moment. */
static int
add_bases(const struct vmfs_tree *tree, void *arg)
{
    struct bases *bases = arg;
    struct vmfs_pair_census census = { .note = add_base, .arg = bases };

    memcpy(bases->with, bases->without, bases->count * sizeof *bases->with);
    int err = vmfs_pair_count(tree, &census);
    for (unsigned i = 0; err && i < bases->count; i++)
        bases->with[i].is_estimate = true;
    return 0;
}

struct vmfs_snapshot_space *
vmfs_snapshot_spaces(struct vmfs_inode *inode, const struct vmfs_snapshot_info *infos,
                     unsigned count)
{
    if (!count)
        return NULL;
    CLEANUP_FREE struct vmfs_snapshot_space *spaces = calloc(count, sizeof *spaces);
    if (!spaces)
        return NULL;

    struct measure measure = { 0 };
    for (unsigned i = 0; i < count; i++) {
        measure.epoch = infos[i].epoch;
        if (vmfs_inode_read(inode, measure_one, &measure))
            return NULL;
        spaces[i] = measure.space;
    }
    correct(spaces, count, measure.total_bytes);

    struct bases bases = {
        .infos = infos,
        .count = count,
        .cluster_bytes = vmfs_cluster_bytes(inode->vol),
        .without = spaces,
        .with = calloc(count, sizeof *spaces),
    };
    if (!bases.with)
        return NULL;
    if (vmfs_inode_read(inode, add_bases, &bases)) {
        free(bases.with);
        return NULL;
    }
    return bases.with;
}
