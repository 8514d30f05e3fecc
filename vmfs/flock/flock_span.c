/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Locks of bytes between the programs of this host: who is in the way, and whether he waits for us.
 *
 *      1 has a, wants b ---> 2 has b, wants c ---> 3 has c, wants a: -EDEADLK
 *
 * Each that waits is followed to the first that is in his way, as Linux does it.  When that one changes, those that wait are tried again,
 * and so the question is asked again.  Whether programs of several hosts wait for each other nobody knows.
 */
#include "vmfs/flock/flock.h"

#include <errno.h>

#define STEPS_MAX 16u           /* between owners that wait for each other */

/* Who keeps 'owner' from bytes that he waits for, or NULL. */
static const struct vmfs_span *
blocker_of(struct vmfs_flocks *flocks, uint64_t owner)
{
    const struct flock_file *file;
    const struct vmfs_flock *flock;
    for (unsigned i = 0; i < VMFS_FLOCK_BUCKETS; i++)
        LIST_FOREACH(file, &flocks->buckets[i], link)
            TAILQ_FOREACH(flock, &file->waiters, link)
                if (flock->kind == VMFS_FLOCK_SPAN && flock->wait && !flock->refused && flock->owner == owner)
                    return vmfs_spans_blocker(&file->spans, &flock->span);
    return NULL;
}

static bool
waits_for(struct vmfs_flocks *flocks, const struct vmfs_span *span, uint64_t owner)
{
    for (unsigned i = 0; span && i < STEPS_MAX; i++) {
        if (span->owner == owner)
            return true;
        span = blocker_of(flocks, span->owner);
    }
    return false;
}

int
vmfs_flock_check_span(struct vmfs_flocks *flocks, struct flock_file *file, struct vmfs_flock *flock)
{
    const struct vmfs_span *blocker = vmfs_spans_blocker(&file->spans, &flock->span);
    if (!blocker)
        return 0;
    flock->blocker = *blocker;
    if (!flock->wait || !waits_for(flocks, blocker, flock->owner))
        return -EWOULDBLOCK;
    flock->refused = true;              /* so that no other in the circle is */
    return -EDEADLK;
}
