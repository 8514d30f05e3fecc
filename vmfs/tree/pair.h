/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A cluster and its base (format/partial.h) are a *pair*.  It has two places for each unit, and a
 * tree reads the one that its mask selects.  A place that no snapshot reads may be written, even if
 * snapshots share the pair (VMFS_INCOMPAT_FAST_COW).  So a disk with a snapshot every few seconds
 * alternates between the two places, and copies nothing.
 *
 *      unit              0   1   2   3        o: own cluster, b: base
 *      oldest snapshot   o   b   b   b
 *      newest snapshot   o   b   o   b
 *      head              o   b   o   o
 *      a write goes to   b   o   -   o        -: to a new cluster, with a copy of the own units
 *
 * A unit cannot return to a place that the oldest snapshot reads, so it moves at most once between
 * that and the head, and the snapshots in between need no lookup.  A clone reads no more than its
 * snapshot does.
 *
 * A shared pair becomes one cluster only by a fold, and only if it is *settled*: no snapshot has it
 * with another mask.  snapdiff.c relies on that.
 */
#ifndef BOTELLA_VMFS_TREE_PAIR_H
#define BOTELLA_VMFS_TREE_PAIR_H

#include "vmfs/tree.h"

struct vmfs_pair {
    struct vmfs_extent extent; /* the head's */
    uint64_t oldest, newest;   /* its masks in the snapshots; the head's if none has it */
    bool is_known;             /* false: one of those is being deleted, and cannot be read */
    bool is_own;               /* the cluster does not belong to a clone's origin */
    bool base_is_own;
    bool base_is_kept; /* by the origin, or by a snapshot from before the pair */
};

/* 'extent' is the head's, and has a base. */
int vmfs_pair_look(const struct vmfs_tree *tree, const struct vmfs_extent *extent,
                   struct vmfs_pair *ret_pair) BOT_CHECK_RESULT;

static inline bool
vmfs_pair_is_settled(const struct vmfs_pair *pair)
{
    return pair->is_own && pair->is_known && pair->oldest == pair->extent.mask;
}

/* The mask of a shared pair after a write of 'units', which all go to one of its two clusters.
 * 0: the write needs a new cluster. */
uint64_t vmfs_pair_place(const struct vmfs_pair *pair, uint64_t units, uint64_t full);

/* The head's pairs with a base of its own, in the leaves that have changed since the oldest
 * snapshot.  Only an even sample of many leaves is read; a pair then stands for 'weight' pairs. */
struct vmfs_pair_census {
    void (*note)(void *arg, uint32_t birth, uint32_t base_birth, double weight); /* may be NULL */
    void *arg;
    double count; /* out */
};
int vmfs_pair_count(const struct vmfs_tree *tree, struct vmfs_pair_census *census) BOT_CHECK_RESULT;

/* Gives the head's pair at 'logical' another mask.  With a full one only its own cluster stays,
 * and with 0 only the base.  -EINVAL: there is no pair, or it is an origin's. */
int vmfs_pair_set(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint64_t logical,
                  uint64_t mask) BOT_CHECK_RESULT;

#endif
