/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * First writes: those that need a change of the file's map, because there is a hole, a unit was never written, a snapshot shares the
 * cluster, or the file ends before.  Whole units only; for the rest there is slow.c.
 *
 *      LUN's thread   range and place are taken --> the rest of a shared cluster is read --> all of it is written to the new place
 *                                                                                                        |
 *                     answer <-- one transaction changes the maps of all that have come this far <--------'
 *                                (on a thread of our own where it would have to wait)
 *
 * The place is promised (alloc.c): until that transaction nothing on the LUN speaks of it, and a crash leaves the file as it was.  Data is
 * there before the map says so; nobody waits meanwhile but who writes to the same clusters.
 *
 * Writes to clusters that one of these has follow it: they are tried again when it has ended, as most go straight to the LUN then.  What would
 * have to wait even then has a thread for that, too.
 *
 * A snapshot may be deleted while what it shares is copied.  Then the old cluster is the file's alone, others may have written there since,
 * and the copy is worth nothing: the data goes to the old place after all.
 *
 * Failure modes: without plenty of space in our groups slow.c does it, which can wait for more.  A write that gets lost may still land later: its
 * place is given to nobody else so long.  One that fails leaves its place to the next one, which usually is the same again: when the array's
 * pool is full guests try it for hours.
 */
#ifndef BOTELLA_VMFS_DATA_FIRST_H
#define BOTELLA_VMFS_DATA_FIRST_H

#include "vmfs/vmfs.h"

int vmfs_firsts_open(struct vmfs_volume *vol) BOT_CHECK_RESULT;         /* vol->firsts; without it slow.c does it all */
/* Waits until none is under way, and ends the thread. */
void vmfs_firsts_close(struct vmfs_volume *vol);

/* Inside the gate, the lock begun for WRITE: takes 'io' over, which then completes by itself.  False: it is for slow.c.  'wait': the caller
 * may wait; else it is also false where he would have to. */
bool vmfs_first_begin(struct vmfs_io *io, bool wait) BOT_CHECK_RESULT;
/* Out of the gate, the lock ended: if one of these has 'io''s clusters just now, 'io' begins again after it. */
bool vmfs_first_follow(struct vmfs_io *io) BOT_CHECK_RESULT;
/* For flow.h: it is the turn of 'io', which is one of these. */
void vmfs_first_send(struct vmfs_io *io);

#endif
