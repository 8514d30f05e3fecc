/* SPDX-License-Identifier: GPL-2.0-or-later */
/* FUSE: copy_file_range(2).  After EOPNOTSUPP the kernel reads and writes the range. */
#include "vmfs/mount/fuse_private.h"

#include <errno.h>

void
vmfs_fuse_copy(fuse_req_t req, fuse_ino_t from_node, off_t from_offset,
               struct fuse_file_info *from_fi, fuse_ino_t to_node, off_t to_offset,
               struct fuse_file_info *to_fi, size_t length, int flags)
{
    struct vmfs_inode *from = NULL, *to = NULL;
    size_t shared = 0;

    bool may_share = !flags && from_offset == to_offset;
    if (may_share && !vmfs_fuse_inode(req, from_node, from_fi, &from) &&
        !vmfs_fuse_inode(req, to_node, to_fi, &to))
        shared = vmfs_share(from, to, (uint64_t)from_offset, length);
    vmfs_inode_put(from);
    vmfs_inode_put(to);

    if (shared)
        fuse_reply_write(req, shared);
    else
        fuse_reply_err(req, EOPNOTSUPP);
}
