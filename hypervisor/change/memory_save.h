/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Saves the memory of a running guest (guest_memory.h).  These are steps of a change, which
 * takes the snapshot of the disks in between:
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

struct change;
struct memory_save;

/* From the loop, for a change of the kind GUEST_MEMORY_CHANGE.  With 'stops', the guest is paused
 * from the beginning, and stays so.  The result is to be freed; NULL without memory. */
struct memory_save *memory_save_new(struct change *change, bool stops);

/* Acquires and locks the guest, and checks that it can be saved. */
int memory_save_acquire(struct memory_save *save) BOT_CHECK_RESULT;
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
