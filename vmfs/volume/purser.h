/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The purser keeps this host's logbook (vmfs/format/logbook.h) while the volume is mounted.  Its
 * thread counts a visit every PURSER_MS, and settles the doubts that any logbook has.
 *
 *      fsck, a recovery, a scrub, a revert --> a logbook --> notes in the guests' folders
 *
 * All but purser_start() do nothing on a volume that has no purser.
 */
#ifndef BOTELLA_VMFS_VOLUME_PURSER_H
#define BOTELLA_VMFS_VOLUME_PURSER_H

#include "vmfs/vmfs.h"

#define PURSER_MS 10000

/* Reports a revert that the file 'memory' (visit.h) shows, and starts the thread.  With a 'memory'
 * of NULL, no visits are counted. */
int purser_start(struct vmfs_volume *vol, const char *memory,
                 const uint8_t host[16]) BOT_CHECK_RESULT;
/* Counts a last visit. */
void purser_stop(struct vmfs_volume *vol);
/* The volume is lost, perhaps by a revert that must be remembered.  Does not block. */
void purser_wake(struct vmfs_volume *vol);

/* Writes the note that is due in 'folder'; for the root, all notes. */
int purser_settle(struct vmfs_inode *folder) BOT_CHECK_RESULT;
/* The same, but without I/O unless this host has already seen that one may be due. */
int purser_settle_known(struct vmfs_inode *folder) BOT_CHECK_RESULT;
/* Returns a number that changes whenever notes were written, by any host; 0 if none ever were. */
uint64_t purser_settled(struct vmfs_volume *vol);

/* A scrub has ended, and has left so many blocks 'damaged'.  'is_foreign': another system has
 * written a partition table. */
int purser_scrubbed(struct vmfs_volume *vol, uint64_t damaged, bool is_foreign) BOT_CHECK_RESULT;

#endif
