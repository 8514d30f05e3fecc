/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The cluster-wide lock of a guest's definition: flock(2) on VOLUME/.locks/NAME.
 *
 * It locks the name, so it stays valid while the folder is created, renamed, replaced or removed,
 * and the guest need not exist.  It ends with its process, or when a dead host has been recovered.
 * It is not recursive.  Take it before the run record; by itself it prevents no start.
 */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_LOCK_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_LOCK_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>

#define GUEST_LOCK_FOLDER ".locks"
#define GUEST_LOCK_WAIT_MS 45000 /* longer than the recovery of a dead host */

struct guest_lock;

/*
 * Locks guest 'name' on the volume mounted at 'volume'.  It blocks for up to GUEST_LOCK_WAIT_MS, so
 * call it on a thread that nothing else waits for.  Returns 0, or a negative error with 'why':
 * -EBUSY after that time; -ENOSPC if the lock file does not exist and cannot be created, in which
 * case an operation that only frees space may continue without the lock.
 */
int guest_lock(const char *volume, const char *name, struct guest_lock **ret_lock, char *why,
               size_t why_size) BOT_CHECK_RESULT;
/* The same, but returns -EBUSY at once. */
int guest_try_lock(const char *volume, const char *name, struct guest_lock **ret_lock, char *why,
                   size_t why_size) BOT_CHECK_RESULT;
/* Releases and frees it; accepts NULL.  Accesses the volume. */
void guest_unlock(struct guest_lock *lock);
/* The same in the background, for the thread of a loop. */
void guest_unlock_soon(struct guest_lock *lock);

/* For a change that cannot hold the run record throughout: marks the folder, so that a start fails
 * until the mark is removed or the lock ends.  Look at the run record only afterwards. */
int guest_lock_bar_starts(struct guest_lock *lock) BOT_CHECK_RESULT;
void guest_lock_allow_starts(struct guest_lock *lock);
/* For a start that has taken the run record.  Removes the mark of a command that has died. */
bool guest_lock_bars_start(const char *volume, const char *name);

/* VOLUME, and VOLUME/vms/NAME */
const char *guest_lock_volume(const struct guest_lock *lock);
const char *guest_lock_folder(const struct guest_lock *lock);

static inline void
guest_unlock_at(struct guest_lock **lock)
{
    guest_unlock(*lock);
}
#define CLEANUP_GUEST_UNLOCK __attribute__((cleanup(guest_unlock_at)))

#endif
