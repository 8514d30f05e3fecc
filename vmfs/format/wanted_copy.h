/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A lock record has no mirror, so a run record's inode has a copy of its 'app', as an extended
 * attribute.  It counts only while the record itself says nothing (format.md, 5.4).
 */
#ifndef BOTELLA_VMFS_FORMAT_WANTED_COPY_H
#define BOTELLA_VMFS_FORMAT_WANTED_COPY_H

#include "vmfs/format/mirror.h"

#define VMFS_XATTR_WANTED "trusted.botella.wanted"

/* Release 0.6.0 would leave a copy outdated, and cannot mount a volume with the full mirror. */
static inline bool
vmfs_keeps_wanted_copies(const struct vmfs_super *super)
{
    return vmfs_full_mirror_is_on(super);
}

/* Whether 'inode' is that of a run record, and has a copy that counts (xattr_format.c).  A file
 * that was copied from a run.json has the attribute, but is no run record. */
bool vmfs_has_wanted_copy(const struct vmfs_super *super, const struct vmfs_disk_inode *inode);

#endif
