/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Clones of files: what vmfs/tree/snap.c does to trees, done to files that are in use.  The origin's tree is brought home, then one
 * transaction makes file, name and clone.  Owner, permissions and extended attributes are no part of a snapshot: the clone gets copies of
 * what its origin has of them then, and shares none of it.
 *
 * Failure modes: as for making a file.
 */
#include "vmfs/inode/inode.h"

#include <endian.h>
#include <errno.h>

#define CLONE_TRIES 16u

struct find {
    const char *name;
    struct vmfs_new what;
};

static int
find(const struct vmfs_tree *tree, void *arg)
{
    struct find *find = arg;
    const struct vmfs_disk_inode *disk = tree->inode->inode;
    struct vmfs_disk_snapshot snapshot;
    if (!S_ISREG(le32toh(disk->mode)))
        return S_ISDIR(le32toh(disk->mode)) ? -EISDIR : -EINVAL;
    int err = vmfs_snap_find(tree, find->name, 0, &snapshot);
    find->what = (struct vmfs_new){ .mode = S_IFREG, .origin_epoch = err ? 0 : le32toh(snapshot.epoch) };
    return err;
}

int
vmfs_snapshot_settle(struct vmfs_inode *inode)
{
    struct vmfs_volume *vol = inode->vol;
    int err = vmfs_lock_begin(vol, inode->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
    if (err)
        return err;
    err = vmfs_checkpoint(vol, inode->lock);
    int end = vmfs_lock_end(vol, inode->lock, VMFS_LOCK_WRITE);
    return err ? err : end;
}

int
vmfs_clone(struct vmfs_inode *origin, const char *snapshot, struct vmfs_inode *dir, const char *name,
           struct vmfs_inode **ret_inode)
{
    struct find args = { .name = snapshot };
    if (origin->vol->read_only)
        return -EROFS;
    int err = vmfs_inode_read(origin, find, &args);
    args.what.origin = origin;
    if (!err && dir == origin)
        err = -ENOTDIR;
    if (err)
        return err;
    for (unsigned round = 0; round < CLONE_TRIES; round++) {
        err = vmfs_snapshot_settle(origin);
        if (!err)
            err = vmfs_make(dir, name, &args.what, ret_inode);
        if (err != -EAGAIN)
            break;
    }
    return err;
}
