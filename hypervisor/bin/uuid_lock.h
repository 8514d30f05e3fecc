/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Serializes the commands that bring a guest with a given UUID back, to whichever volume: undelete,
 * restore --keep-identity and restore --replace.  Take it before the lock of a guest's name.
 */
#ifndef BOTELLA_HYPERVISOR_BIN_UUID_LOCK_H
#define BOTELLA_HYPERVISOR_BIN_UUID_LOCK_H

#include "hypervisor/bin/survey.h"
#include "hypervisor/conf/guest_lock.h"

struct uuid_lock {
    struct guest_lock **locks;
    size_t count;
};

/* Locks 'uuid' on every volume of 'survey' that 'home' reaches.  Call uuid_unlock() after an error,
 * too. */
int uuid_lock(const struct bin_survey *survey, const struct volume_ref *home, const char *uuid,
              struct uuid_lock *lock, char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* Accepts one that is all zeros, and leaves it so. */
void uuid_unlock(struct uuid_lock *lock);
#define CLEANUP_UUID_UNLOCK __attribute__((cleanup(uuid_unlock)))

#endif
