/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What name.c and rename.c share: finding a name, finding it again under the locks, dropping a link. */
#ifndef BOTELLA_VMFS_INODE_NAME_H
#define BOTELLA_VMFS_INODE_NAME_H

#include "vmfs/inode/inode.h"

/* 0 and its length, -EINVAL or -ENAMETOOLONG. */
int vmfs_name_check(const char *name, size_t *ret_length) BOT_CHECK_RESULT;
/* Looks 'name' up in 'dir', which nobody has begun. */
int vmfs_name_find(struct vmfs_inode *dir, const char *name, struct vmfs_dirent *ret_entry) BOT_CHECK_RESULT;
/* The same with a time-out of its own for the directory's lock: -EBUSY. */
int vmfs_name_find_within(struct vmfs_inode *dir, const char *name, uint32_t timeout_ms, struct vmfs_dirent *ret_entry)
    BOT_CHECK_RESULT;
/* Under the directory's access: 0 if 'name' still points to 'expected' (NULL: still is not there), else BOT_ESTALE. */
int vmfs_name_still(const struct vmfs_tree *tree, const char *name, const struct vmfs_dirent *expected) BOT_CHECK_RESULT;

/* record.c: 1 if a new file 'name' in 'dir', which nobody has begun, may use the volume's reserve; else 0 or an error. */
int vmfs_name_is_record(struct vmfs_inode *dir, const char *name, bool is_dir) BOT_CHECK_RESULT;

bool vmfs_tree_is_dir(const struct vmfs_tree *tree);
/* 0, -ENOTDIR, or -ENOENT for a directory that was removed. */
int vmfs_dir_check(const struct vmfs_tree *tree) BOT_CHECK_RESULT;

/* In 'tx', the last thing that can fail in it: the inode has one name less; '*ret_last': it was the last one. */
int vmfs_name_drop(struct vmfs_tx *tx, struct vmfs_access *gone, bool *ret_last) BOT_CHECK_RESULT;
/* After the commit, if it was the last one, before the access ends. */
void vmfs_name_dropped(const struct vmfs_access *gone);

enum vmfs_name_change { VMFS_NAME_REMOVED, VMFS_NAME_RENAMED };

/* guest/protect.c: whether 'name' in 'dir', which is 'entry', may be removed, or be either side of a
 * rename.  Returns 0, -EBUSY (a running guest needs it), -EPERM (a guest's snapshot does), or
 * the error of finding that out. */
int vmfs_guest_allows(struct vmfs_inode *dir, const char *name, const struct vmfs_dirent *entry,
                      enum vmfs_name_change change) BOT_CHECK_RESULT;
/* The same for a new size: a running guest's disk can only grow. */
int vmfs_guest_allows_size(struct vmfs_inode *inode, uint64_t size) BOT_CHECK_RESULT;

#endif
