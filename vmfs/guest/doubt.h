/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Turns the doubts of the logbooks into notes in the guests' folders (base/doubt_note.h). */
#ifndef BOTELLA_VMFS_GUEST_DOUBT_H
#define BOTELLA_VMFS_GUEST_DOUBT_H

#include "vmfs/format/logbook.h"
#include "vmfs/vmfs.h"

/* Whether 'books' has a doubt that is not settled. */
bool vmfs_doubts_are_due(const struct vmfs_logbooks *books);

/* Notes in 'folder' those of them that concern it, durably.  Repeating it changes nothing. */
int vmfs_doubts_note(struct vmfs_inode *folder, const struct vmfs_logbooks *books) BOT_CHECK_RESULT;

/* The same for every guest of the volume, also in the recycle bin, and for the disks of guests of
 * other volumes.  It goes on after an error, and ends early if 'is_due' returns false, as when
 * another host has done it, and an administrator may be removing the notes. */
int vmfs_doubts_note_all(struct vmfs_volume *vol, const struct vmfs_logbooks *books,
                         bool (*is_due)(void *arg), void *arg) BOT_CHECK_RESULT;

/* Returns the doubts of the note in 'folder' as doubt_note_parse(); -ENOENT if it has none. */
int vmfs_doubts_read(struct vmfs_inode *folder, json_t **ret_doubts) BOT_CHECK_RESULT;

#endif
