/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Extended attributes within an access or a transaction, and what they and the mode say of who may do what (mode.c). */
#ifndef BOTELLA_VMFS_INODE_XATTR_H
#define BOTELLA_VMFS_INODE_XATTR_H

#include "vmfs/inode/inode.h"

#define VMFS_XATTR_BYTES_MAX (VMFS_BODY_BYTES - sizeof(struct vmfs_disk_xattr))     /* of a name and its value */
#define VMFS_XATTR_ACCESS    "system.posix_acl_access"
#define VMFS_XATTR_DEFAULT   "system.posix_acl_default"

/* --- a packed area (xattr_format.c) ------------------------------------------------------------------------------------------ */

/* The attribute at '*at' in 'area', which is moved behind it; NULL: there is none, or it does not fit ('*at' > size then). */
const struct vmfs_disk_xattr *vmfs_xattr_next(const uint8_t *area, size_t size, size_t *at);
/* Whether the area is well made: attributes that fit, then zeros. */
bool vmfs_xattrs_are_valid(const uint8_t *area, size_t size);
size_t vmfs_xattr_bytes(const struct vmfs_disk_xattr *attr);
bool vmfs_xattr_is(const struct vmfs_disk_xattr *attr, const char *name);

/* --- those of an inode (xattr.c) ---------------------------------------------------------------------------------------------- */

/* As vmfs_getxattr(). */
int vmfs_xattr_get(const struct vmfs_tree *tree, const char *name, void *value, size_t size, size_t *ret_length)
    BOT_CHECK_RESULT;
/* Sets it, whether it was there or not; after an error 'tx' must be aborted. */
int vmfs_xattr_set(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name, const void *value, size_t size)
    BOT_CHECK_RESULT;
/* -ENODATA: it was not there. */
int vmfs_xattr_remove(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name) BOT_CHECK_RESULT;
/* Gives 'to', which has none yet, copies of all that 'from' has. */
int vmfs_xattr_copy(struct vmfs_tx *tx, const struct vmfs_tree *from, const struct vmfs_tree *to) BOT_CHECK_RESULT;

/* --- permissions (mode.c) ------------------------------------------------------------------------------------------------------ */

/* Sets the permission bits, and the access control list's entries with them. */
int vmfs_mode_set(struct vmfs_tx *tx, const struct vmfs_tree *tree, mode_t mode) BOT_CHECK_RESULT;
/* Sets an access control list ('name': VMFS_XATTR_ACCESS or _DEFAULT), and the permission bits with it. */
int vmfs_acl_set(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name, const void *value, size_t size,
                 bool drop_set_group) BOT_CHECK_RESULT;
/* What 'made', new in directory 'dir', gets from there: its lists, or 'umask'. */
int vmfs_mode_inherit(struct vmfs_tx *tx, const struct vmfs_tree *dir, const struct vmfs_tree *made, mode_t umask)
    BOT_CHECK_RESULT;

/* What 'clone', a new file, gets from its origin: owner, permissions and attributes as they are now, but no rights of programs. */
int vmfs_mode_clone(struct vmfs_tx *tx, const struct vmfs_tree *origin, const struct vmfs_tree *clone) BOT_CHECK_RESULT;

/* Whether a program has rights that it must lose when it is written: capabilities, and its set-id bits if 'set_id'.  1, 0 or an
 * error. */
int vmfs_rights_are_lost(const struct vmfs_tree *tree, bool set_id) BOT_CHECK_RESULT;
/* Takes them away. */
int vmfs_rights_take(struct vmfs_tx *tx, const struct vmfs_tree *tree, bool set_id) BOT_CHECK_RESULT;
/* The same in a transaction of its own; the lock begun for WRITE. */
int vmfs_rights_drop(struct vmfs_inode *inode, bool set_id) BOT_CHECK_RESULT;

#endif
