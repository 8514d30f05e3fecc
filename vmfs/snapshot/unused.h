/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The proof that no host uses a file, which comes before its data is overwritten or freed.
 *
 * A host uses a file if it has it open for writing (vmfs/inode/writers.h), holds a QEMU image lock
 * on it (vmfs/flock/image.h), or keeps its cluster lock for a running guest.  Mounts older than
 * 0.3.0 record only the latter two.
 */
#ifndef BOTELLA_VMFS_SNAPSHOT_UNUSED_H
#define BOTELLA_VMFS_SNAPSHOT_UNUSED_H

#include "vmfs/inode/inode.h"

struct vmfs_user {
    char host[LOCK_HOST_NAME_MAX + 1]; /* "": none is known */
    bool is_local;
};

/* -EBUSY: the file is in use; BOT_ELOCKED: another host keeps its lock. */
int vmfs_check_unused(struct vmfs_inode *inode, struct vmfs_user *ret_user) BOT_CHECK_RESULT;
/* The same, but it allows time for closes in flight: the kernel reports them asynchronously. */
int vmfs_await_unused(struct vmfs_inode *inode, struct vmfs_user *ret_user) BOT_CHECK_RESULT;

#endif
