/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The flushes of files, where the LUN's cache is volatile: one for all who wait, and none for who has written nothing.
 *
 *      A --> flush 1 --------------> done: A
 *      B, C ------> wait, flush 2 --------------> done: B, C
 *                                                    D, which has written nothing since: done at once
 *
 * One is under way at a time.  It covers what was written before it began, so who has written meanwhile waits for the next one, with all
 * others who have.  (A kernel's block layer does the same with those of a disk.)
 *
 * What another host has written to a file counts as flushed: who gives a file away flushes it first, and taking the lock of one that a dead
 * host had flushes the LUN, after that host was shut out (ls_settle() in lock/).
 */
#ifndef BOTELLA_VMFS_META_FLUSH_H
#define BOTELLA_VMFS_META_FLUSH_H

#include "vmfs/vmfs.h"

struct vmfs_flusher;

int vmfs_flusher_open(struct vmfs_volume *vol) BOT_CHECK_RESULT;       /* vol->flusher */
void vmfs_flusher_close(struct vmfs_volume *vol);                      /* nobody may wait for it any more */

/* What the cache may still hold of a file.  All zero: not known, as others may have written it before. */
struct vmfs_unflushed {
    _Atomic bool written;       /* set once data is at the LUN, before anybody is told so */
    _Atomic bool was_read;      /* set when a read has its data, before anybody is told so */
    uint64_t flush;             /* this one, and each after it, covers what was written before 'written' was cleared; 0: none yet */
};

/* Has flush->done() called once all that was written to its file so far is durable, or with the LUN's error: at once, or on the thread of
 * the LUN's queue. */
void vmfs_flush_submit(struct vmfs_volume *vol, struct vmfs_unflushed *data, struct vmfs_flush *flush);
/* For a file with writes in flight: they count as written if a read may have seen them. */
void vmfs_flush_count_reads(struct vmfs_volume *vol, struct vmfs_unflushed *data);
/* Begins nothing: a flush that somebody else begins from now on is good for what was written to the file so far, too. */
void vmfs_flush_note(struct vmfs_volume *vol, struct vmfs_unflushed *data);
/* As vmfs_flush_submit(), waiting: returns 0 or the error. */
int vmfs_flush_run(struct vmfs_volume *vol, struct vmfs_unflushed *data) BOT_CHECK_RESULT;

/* The same for all that was written to the LUN so far. */
int vmfs_flush_all(struct vmfs_volume *vol) BOT_CHECK_RESULT;

/* What is known of a file goes: vmfs_flush_rest() answers for it from now on. */
void vmfs_flush_forget(struct vmfs_volume *vol, const struct vmfs_unflushed *data);
/* Makes durable what this host has written to a file that it gives away.  'data': NULL if nothing is known of it. */
int vmfs_flush_rest(struct vmfs_volume *vol, struct vmfs_unflushed *data) BOT_CHECK_RESULT;

#endif
