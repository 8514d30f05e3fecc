/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/bin/uuid_lock.h"

#include "base/table.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Returns the volume to lock after 'previous', or NULL.  All hosts lock in the order of the labels,
 * so they cannot deadlock. */
static const struct volume_ref *
next_volume(const struct volume_refs *volumes, const struct volume_ref *home,
            const struct volume_ref *previous)
{
    const struct volume_ref *next = NULL;

    volume_refs_foreach(*volumes, volume) {
        const char *label = volume->label;
        if (!survey_reaches(home, volume) || (previous && strcmp(label, previous->label) <= 0))
            continue;
        if (!next || strcmp(label, next->label) < 0)
            next = volume;
    }
    return next;
}

int
uuid_lock(const struct bin_survey *survey, const struct volume_ref *home, const char *uuid,
          struct uuid_lock *lock, char why[BIN_WHY_SIZE])
{
    const struct volume_refs *volumes = &survey->volumes;
    const struct volume_ref *volume = NULL;
    char name[48];

    snprintf(name, sizeof name, "uuid-%s", uuid);
    text_lower(name);

    lock->locks = calloc(volumes->count + 1, sizeof(struct guest_lock *));
    if (!lock->locks)
        return bin_fail(why, -ENOMEM, "out of memory");

    while ((volume = next_volume(volumes, home, volume))) {
        int error = guest_lock(volume->mount_point, name, &lock->locks[lock->count++], why,
                               BIN_WHY_SIZE);
        /* A full or damaged volume must not prevent a restore to another one. */
        if (error == -EBUSY || (error && volume == home))
            return error;
        why[0] = '\0';
    }
    return 0;
}

void
uuid_unlock(struct uuid_lock *lock)
{
    while (lock->count)
        guest_unlock(lock->locks[--lock->count]);
    free(lock->locks);
    lock->locks = NULL;
}
