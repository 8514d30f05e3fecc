/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Walks all that belongs to a file: map, snapshots, dead lists.  Checks the shape of the trees and the invariants of
 * vmfs/tree/snap.c on the way (cmocka asserts), and tells what it finds, so that the caller can hold that against what is
 * allocated.
 */
#ifndef BOTELLA_TESTS_VMFS_TREE_WALK_H
#define BOTELLA_TESTS_VMFS_TREE_WALK_H

#include "vmfs/tree.h"

struct tree_walk {
    const struct vmfs_tree *tree;
    /* A node, or a run of clusters.  'owned': the file's, told once for each; else another tree's too. */
    void (*node)(void *arg, uint64_t block, bool owned);
    void (*clusters)(void *arg, uint64_t start, uint32_t count, bool owned);
    void *arg;
    uint64_t owned_clusters;    /* so far */
    uint64_t dead_clusters;     /* of these, on dead lists */
    bool owns;                  /* internal: false in the trees of snapshots */
};

void tree_walk(struct tree_walk *walk);

#endif
