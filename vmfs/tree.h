/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The trees of an inode: its extents with their snapshots (files), its entries (directories).
 *
 * A node or extent whose birth is above the inode's 'shared_epoch' is this file's head's alone and changed in place;
 * others may be shared with snapshots or a clone's origin and are copied first.  A fresh inode has epoch 1.
 *
 * All functions work on the inode block the caller has in 'tree', under the inode's 'map' lock: shared for lookups,
 * exclusive for changes; changes also within the volume's open transaction.  A function that changes touches a bounded
 * number of blocks (VMFS_TREE_BLOCKS_MAX), so that a caller can begin a transaction that has room; longer work returns
 * how far it came.
 */
#ifndef BOTELLA_VMFS_TREE_H
#define BOTELLA_VMFS_TREE_H

#include "vmfs/core.h"

#define VMFS_TREE_BLOCKS_MAX 64

struct vmfs_tree {
    struct vmfs_volume *vol;
    struct vmfs_lock *lock;     /* the inode's, begun */
    struct vmfs_buf *inode;
    bool cached_only;           /* look-ups wait for nothing: -EAGAIN where the LUN would have to be read */
};

/* Gets a block of the tree, as vmfs_buf_get(). */
static inline int BOT_CHECK_RESULT
vmfs_tree_get(const struct vmfs_tree *tree, uint64_t block, uint16_t type, uint64_t owner, struct vmfs_buf **ret_buf)
{
    return tree->cached_only ? vmfs_buf_get_cached(tree->vol, tree->lock, block, type, owner, ret_buf)
                             : vmfs_buf_get(tree->vol, tree->lock, block, type, owner, ret_buf);
}

/* --- extents (extents.c) ------------------------------------------------------------------------------------------ */

/* What is at a place of a file; in clusters. */
struct vmfs_extent {
    uint64_t logical;
    uint64_t length;            /* >= 1; of a hole: up to the next extent or 'length' asked for */
    uint64_t physical;          /* 0: hole */
    uint32_t birth;
    uint64_t mask;              /* 4 KiB units that are written at 'physical' */
    uint64_t base;              /* where the others are (format/partial.h); 0: they are zero */
    bool in_place;              /* no snapshot and no clone's origin shares it: may be overwritten where it is */
};

/* All bits of a mask for this volume's clusters. */
uint64_t vmfs_mask_full(const struct vmfs_volume *vol);

/* Looks up the extent that holds cluster 'logical', clipped to begin there and to be at most 'length' long. */
int vmfs_extents_lookup(const struct vmfs_tree *tree, uint64_t logical, uint64_t length, struct vmfs_extent *ret_extent)
    BOT_CHECK_RESULT;

/* Maps 'extent' (logical, length, physical, mask; birth is the inode's epoch) where a hole is; merges with neighbours.
 * Adds to inode 'clusters'.  A mask that is neither 0 nor full only with length 1.  -EEXIST: not a hole; -EFBIG. */
int vmfs_extents_insert(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_extent *extent)
    BOT_CHECK_RESULT;

/* Maps 'extent' of a clone's origin, with its birth, where a hole is or, for one cluster, where it is mapped already. */
int vmfs_extents_share(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_extent *extent) BOT_CHECK_RESULT;

/* Says that the units in 'mask' of each of 'length' clusters from 'logical' on are written now (or'ed); splits and
 * merges as needed.  -EINVAL if one is not mapped or not 'in_place'.  With a mask that is not full: at most 256
 * clusters. */
int vmfs_extents_written(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint64_t logical, uint64_t length,
                         uint64_t mask) BOT_CHECK_RESULT;

/* Copy-on-write: the range now has its data at 'extent->physical' instead.  The old clusters go to the head's dead
 * list, to the free queue, or (origin's) nowhere, but for 'extent->base': the old cluster, or its base.
 * The range is within one extent (as looked up before), or at most 256 clusters. */
int vmfs_extents_replace(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_extent *extent)
    BOT_CHECK_RESULT;

/* Unmaps clusters [from, to) (to UINT64_MAX: the end), going from the end towards 'from', as far as one transaction
 * reaches: what is left to do is [from, *ret_left); equal to 'from' when done (in a clone a 'to' of UINT64_MAX stays
 * until then). Old clusters and nodes go as in replace. */
int vmfs_extents_punch(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint64_t from, uint64_t to, uint64_t *ret_left)
    BOT_CHECK_RESULT;

/* Clears the units in 'mask' of mapped cluster 'logical': they read as zero again (partial punch, zero range,
 * truncate), also where the cluster is shared.  -EINVAL: not mapped, or it has a base. */
int vmfs_extents_clear(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint64_t logical, uint64_t mask)
    BOT_CHECK_RESULT;

/* --- snapshots (snap.c) ------------------------------------------------------------------------------------------- */

/* Takes a snapshot 'name' (1 to 63 bytes, unique in the file): constant work.  '*ret_epoch' names it. -EEXIST,
 * -ENOSPC.  No write of the file's data may be under way: what was planned in place would land in the snapshot and be lost
 * to the head (clone.c closes the gate). */
int vmfs_snap_take(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name, int64_t now_ns,
                   uint32_t *ret_epoch) BOT_CHECK_RESULT;
/* The snapshot of 'epoch', even if it is deleted; its tree is valid only while it has clones. */
int vmfs_snap_find_origin(const struct vmfs_tree *tree, uint32_t epoch, struct vmfs_disk_snapshot *ret_snapshot) BOT_CHECK_RESULT;
/* As vmfs_snap_clone(), but 'clone' stays empty. */
int vmfs_snap_attach(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint32_t epoch, const struct vmfs_tree *clone) BOT_CHECK_RESULT;
/* Finds a snapshot by name or (name NULL) by epoch. */
int vmfs_snap_find(const struct vmfs_tree *tree, const char *name, uint32_t epoch,
                   struct vmfs_disk_snapshot *ret_snapshot) BOT_CHECK_RESULT;
/* Lists: the n-th snapshot in order of age; -ENOENT after the last. */
int vmfs_snap_nth(const struct vmfs_tree *tree, unsigned n, struct vmfs_disk_snapshot *ret_snapshot) BOT_CHECK_RESULT;
/* Marks a snapshot deleted (it vanishes from lists unless clones need it).  The space comes back through
 * vmfs_snap_reap(). */
int vmfs_snap_delete(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint32_t epoch) BOT_CHECK_RESULT;
/* One bounded step of reclaiming deleted snapshots without clones: dead lists are walked, freed or handed to the
 * next snapshot.  '*ret_more' false when there is nothing left to do.  Can be interrupted by a crash anywhere and
 * goes on. */
int vmfs_snap_reap(struct vmfs_tx *tx, const struct vmfs_tree *tree, bool *ret_more) BOT_CHECK_RESULT;
/* Which one that would be now, by its epoch; 0: there is none. */
int vmfs_snap_next_reaped(const struct vmfs_tree *tree, uint32_t *ret_epoch) BOT_CHECK_RESULT;
/* Makes the file of 'clone' (a fresh inode without extents) a clone of snapshot 'epoch' of 'tree'; both locks are begun for
 * WRITE.  The clone reads its origin's nodes under its own lock, so they must be at home: call vmfs_checkpoint() for the
 * origin's lock after the snapshot was taken, before this (-EAGAIN: it was not).  -ENOENT: no such snapshot, or deleted. */
int vmfs_snap_clone(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint32_t epoch, const struct vmfs_tree *clone)
    BOT_CHECK_RESULT;
/* A clone is gone (in the transaction that frees its inode): its origin's snapshot counts one less. */
int vmfs_snap_unclone(struct vmfs_tx *tx, const struct vmfs_tree *origin, uint32_t epoch) BOT_CHECK_RESULT;
/* As vmfs_extents_lookup(), in a snapshot. */
int vmfs_snap_lookup(const struct vmfs_tree *tree, const struct vmfs_disk_snapshot *snapshot, uint64_t logical,
                     uint64_t length, struct vmfs_extent *ret_extent) BOT_CHECK_RESULT;
/* Finds the next range at or after 'logical' that differs between 'older' and the newer snapshot or head (newer
 * NULL): skips subtrees born before.  -ENOENT when there is none. */
int vmfs_snap_diff(const struct vmfs_tree *tree, const struct vmfs_disk_snapshot *older,
                   const struct vmfs_disk_snapshot *newer, uint64_t logical, uint64_t *ret_logical,
                   uint64_t *ret_length) BOT_CHECK_RESULT;
/* The same in at most '*steps' comparisons, which it subtracts.  With a length of 0, nothing differs before '*ret_logical'. */
int vmfs_snap_diff_some(const struct vmfs_tree *tree, const struct vmfs_disk_snapshot *older, const struct vmfs_disk_snapshot *newer,
                        uint64_t logical, uint64_t *steps, uint64_t *ret_logical, uint64_t *ret_length) BOT_CHECK_RESULT;
/* If '*logical' is in a subtree of the head that was born up to 'epoch', moves it to the end of that subtree, which is not read. */
int vmfs_snap_skip_older(const struct vmfs_tree *tree, uint32_t epoch, uint64_t *logical) BOT_CHECK_RESULT;

/* --- directories (dir.c) ------------------------------------------------------------------------------------------ */

struct vmfs_dirent {
    uint64_t cookie;            /* of this entry: reading goes on after it */
    uint64_t inode;
    uint32_t generation;
    uint8_t type;               /* DT_* */
    uint8_t name_length;
    char name[VMFS_NAME_MAX + 1];
};

/* Names are 1 to 255 bytes.  Cookies are 256 at least: lower ones are free for "." and "..". */

/* -ENOENT if there is no entry 'name' of 'length' bytes. */
int vmfs_dir_lookup(const struct vmfs_tree *tree, const char *name, size_t length, struct vmfs_dirent *ret_entry)
    BOT_CHECK_RESULT;
/* -EEXIST; -ENOSPC when 256 names collide in one hash. */
int vmfs_dir_insert(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name, size_t length, uint64_t inode,
                    uint32_t generation, uint8_t type) BOT_CHECK_RESULT;
int vmfs_dir_remove(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name, size_t length) BOT_CHECK_RESULT;
/* Makes the existing entry point to another inode (rename over it). */
int vmfs_dir_replace(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name, size_t length, uint64_t inode,
                     uint32_t generation, uint8_t type) BOT_CHECK_RESULT;
/* The first entry with a cookie greater than 'after' (0 = from the beginning); -ENOENT at the end.  Entries that
 * stay are seen exactly once however the directory changes meanwhile. */
int vmfs_dir_next(const struct vmfs_tree *tree, uint64_t after, struct vmfs_dirent *ret_entry) BOT_CHECK_RESULT;
/* Gives an empty directory's blocks back (rmdir). */
int vmfs_dir_destroy(struct vmfs_tx *tx, const struct vmfs_tree *tree) BOT_CHECK_RESULT;

#endif
