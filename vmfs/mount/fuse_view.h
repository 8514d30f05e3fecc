/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * DIR/.snapshots/NAME/FILE: the files of a directory as they were, read-only.
 *
 *      DIR/.snapshots              the names of all snapshots of DIR's files; not seen in DIR itself
 *      DIR/.snapshots/NAME         the files that have a snapshot NAME
 *      DIR/.snapshots/NAME/FILE    FILE in that snapshot
 *
 * A node id is a hash of what the node shows (struct fuse_view).  The table of nodes has the view itself, so that a restarted daemon can
 * answer, and no size of the volume or age of a file exhausts the id's bits.
 *
 * The kernel would cache the nodes of deleted snapshots until memory is short.  So .snapshots gets another id now and then, which makes
 * the kernel drop all unused nodes below it.  An invalidation request is no alternative: it can block a daemon that is being killed.
 */
#ifndef BOTELLA_VMFS_MOUNT_FUSE_VIEW_H
#define BOTELLA_VMFS_MOUNT_FUSE_VIEW_H

#include "vmfs/mount/fuse_private.h"

#define VMFS_VIEW_NAME ".snapshots"

static inline bool
vmfs_view_is(fuse_ino_t node)
{
    return node >> 63;
}

/* Answer requests about nodes of the view; 'dir' of vmfs_view_begin() is the real directory, where no entry .snapshots is. */
void vmfs_view_begin(fuse_req_t req, struct vmfs_inode *dir);
void vmfs_view_lookup(fuse_req_t req, fuse_ino_t node, const char *name);
void vmfs_view_getattr(fuse_req_t req, fuse_ino_t node);
void vmfs_view_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void vmfs_view_readdir(fuse_req_t req, fuse_ino_t node, size_t size, off_t offset);
void vmfs_view_lseek(fuse_req_t req, fuse_ino_t node, off_t offset, int whence);
/* The directory or file of now whose owner, permissions and attributes a node has. */
int vmfs_view_inode(fuse_req_t req, fuse_ino_t node, struct vmfs_inode **ret_inode) BOT_CHECK_RESULT;
/* The file and the snapshot that a node means, to read from. */
int vmfs_view_file(fuse_req_t req, fuse_ino_t node, struct vmfs_inode **ret_inode, uint32_t *ret_epoch) BOT_CHECK_RESULT;

#endif
