/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Saves the memory of a running guest (guest_memory.h).  It is a change of that guest, but runs on
 * the caller's thread of base/runner.h, which takes the snapshot of the disks in between:
 *
 *      acquire -> copy -> [snapshot] -> finish -> [guest_memory_name()] -> stop -> release
 *                     `---- pause -------'
 *
 * QEMU migrates into a socket, so it needs no access to the file, and goes on by itself if botellad
 * dies during the copy.  The next botellad ends a pause, or completes a suspension.
 */
#ifndef BOTELLA_HYPERVISOR_CHANGE_MEMORY_SAVE_H
#define BOTELLA_HYPERVISOR_CHANGE_MEMORY_SAVE_H

#include "hypervisor/change/change.h"

struct guest_lock;
struct memory_save;

/* These three are for the loop.  'args' has "guest" and "volume".  With 'stops', the guest is
 * paused from the beginning, and stays so.  Returns NULL without memory. */
struct memory_save *memory_save_new(struct changes *changes, struct rpc_request *request,
                                    const json_t *args, bool stops);
void memory_save_cancel(struct memory_save *save);
void memory_save_free(struct memory_save *save);

/* The rest is for the thread, and returns 0 or a negative error with this reason. */
const char *memory_save_why(const struct memory_save *save);
/* Takes the guest's lock, which is lent until the release, and checks that it can be saved. */
int memory_save_acquire(struct memory_save *save, struct guest_lock **ret_lock) BOT_CHECK_RESULT;
/* Returns when the CPUs have stopped and the disks are idle. */
int memory_save_copy(struct memory_save *save) BOT_CHECK_RESULT;
/* Ends the pause, and completes the file GUEST_MEMORY_UNNAMED.  Fails if the CPUs have run since
 * the copy.  Adds "memory_bytes" and "pause_ms" to 'result'. */
int memory_save_finish(struct memory_save *save, const char *snapshot,
                       json_t *result) BOT_CHECK_RESULT;
/* Ends QEMU, and frees the run record. */
int memory_save_stop(struct memory_save *save) BOT_CHECK_RESULT;
/* After a failure: lets the guest go on, unless it is suspended. */
void memory_save_abort(struct memory_save *save);
/* After any outcome: the same, and removes an unnamed file. */
void memory_save_release(struct memory_save *save);

#endif
