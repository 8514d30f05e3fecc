/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A flat copy of a busy file's map, read under RCU: data threads find a block in it without the map
 * lock or the metadata cache, which all of them share.
 *
 * It has only fully written extents, and never changes.  Whoever takes the map lock exclusively
 * drops it; a reader that still has it is like one that has just released the map lock.
 */
#ifndef BOTELLA_VMFS_INODE_HOT_MAP_H
#define BOTELLA_VMFS_INODE_HOT_MAP_H

#include "vmfs/inode/inode.h"

/* Whether 'io' lies in one extent that it may use as it is.  The file's lock is begun and held. */
bool vmfs_hot_map_find(const struct vmfs_io *io, struct vmfs_extent *ret_extent);
/* Counts an I/O that has needed the tree; after many, makes the copy from what is in memory. */
void vmfs_hot_map_missed(const struct vmfs_access *access);
/* With the map lock held exclusively, or when the inode is freed. */
void vmfs_hot_map_drop(struct vmfs_inode *inode);

#endif
