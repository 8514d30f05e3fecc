/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the run record and the disks of a guest by its name, from the cache where that is safe. */
#ifndef BOTELLA_VMFS_GUEST_GUEST_FIND_H
#define BOTELLA_VMFS_GUEST_GUEST_FIND_H

#include "vmfs/inode/read_ahead.h"

/* Sets this thread's instant (vmfs/as_of.h) to now, and reads ahead to vms/NAME/FILE; 'file' may
 * be empty.  Returns the previous instant, which the caller restores. */
uint64_t vmfs_guest_read_ahead(struct vmfs_volume *vol, const char *name, const char *file,
                               enum vmfs_read_ahead what);

/* As vmfs_guest_find() and vmfs_guest_show(), but the name is looked up as of 'batch_ns'
 * (vmfs_as_of_joined()); 0 is now.  The record itself is always read from the LUN. */
int vmfs_guest_find_in_batch(struct vmfs_volume *vol, const char *name, uint64_t batch_ns,
                             struct vmfs_inode **ret_run) BOT_CHECK_RESULT;
int vmfs_guest_show_in_batch(struct vmfs_volume *vol, const char *name, uint64_t batch_ns,
                             struct vmfs_guest_info *ret_info) BOT_CHECK_RESULT;

/* The run record that had this name when this host last looked. */
int vmfs_guest_find_cached(struct vmfs_volume *vol, const char *name,
                           struct vmfs_inode **ret_run) BOT_CHECK_RESULT;

/* Whether, by the cache, the directory 'number' and its entry 'name' (NULL: none) lie on the path
 * to a disk of a guest that runs here.  No other host can change those names. */
bool vmfs_guest_is_on_path(struct vmfs_volume *vol, uint64_t number, uint32_t generation,
                           const char *name);

/* By the cache, the disk 'file' of a guest that runs here; NULL for any other file.  Put it. */
struct vmfs_inode *vmfs_guest_running_disk(struct vmfs_volume *vol, const char *name,
                                           const char *file);

/* As vmfs_guest_prepare(), but -ENOENT unless vms/NAME has a run record or a guest.conf. */
int vmfs_guest_prepare_existing(struct vmfs_volume *vol, const char *name, const uint8_t uuid[16],
                                const char *const *disks, unsigned disk_count) BOT_CHECK_RESULT;

/* Returns -ENOENT if another host has deleted 'run' since it was found.  Its lock is begun.
 * Records are released by name, so a deleted one must not be pinned. */
int vmfs_guest_check_linked(struct vmfs_inode *run) BOT_CHECK_RESULT;

#endif
