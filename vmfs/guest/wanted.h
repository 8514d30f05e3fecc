/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A guest's desired state: in its run record, and in the copy of vmfs/format/wanted_copy.h. */
#ifndef BOTELLA_VMFS_GUEST_WANTED_H
#define BOTELLA_VMFS_GUEST_WANTED_H

#include "vmfs/guest/guest_app.h"

/* Decodes 'record' of 'run', or the copy if the record was made anew after damage. */
int vmfs_wanted_read(struct vmfs_inode *run, const struct lock_record *record,
                     struct vmfs_guest_app *ret_app) BOT_CHECK_RESULT;

/* Writes the record and the copy.  The lock of 'run' is begun for writing. */
int vmfs_wanted_write(struct vmfs_inode *run, const struct vmfs_guest_app *app) BOT_CHECK_RESULT;

/* Makes the copies for the guests that run here, once the volume has begun to keep them. */
int vmfs_wanted_copy_all(struct vmfs_volume *vol) BOT_CHECK_RESULT;

#endif
