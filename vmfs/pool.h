/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Writes of metadata that the array refuses.  Most often the pool below a thin LUN is full, which only some arrays say (ENOSPC): others
 * give a generic error, while heartbeats go on because their blocks are allocated.  Guests get such an error, pause, and go on later.
 * Journals and chunks are filled when they are made, so metadata needs no new space unless the array moves what is overwritten.
 * It cannot be left out; so it is written again until that succeeds, and who waits for it waits as well.  Giving the volume up would
 * not help, as the host that replays the journal must write the same blocks.
 *
 * The wait for space has no limit.  Other errors have that of an outage (lockspace_ride_through()), and then fail the volume.
 */
#ifndef BOTELLA_VMFS_POOL_H
#define BOTELLA_VMFS_POOL_H

#include "vmfs/core.h"

#include <errno.h>

/* Space for metadata is written once with this, so that a thin LUN allocates it.  Many arrays do not store zeros. */
#define VMFS_FILLER_BYTE 0xa5
/* The pool has no room for that.  Unlike with -ENOSPC, no other place on the volume would do. */
#define VMFS_EPOOL (-EDQUOT)

struct vmfs_pool_wait {
    bool flush;                 /* the caller's: it is a flush */
    bool blocks;                /* the caller's: no change can become durable meanwhile */
    bool waits, stalls;
    uint64_t since_ms;
};

/* To be asked after each write or flush of metadata, with what it returned: whether to do it again.  Waits before. */
bool vmfs_pool_again(struct vmfs_volume *vol, int err, struct vmfs_pool_wait *wait);

/* Whether a write that blocks all changes has been refused for a lease.  The volume then counts as suspended, so that its guests are
 * paused before their requests time out.  Unlike in an outage, requests that need no change go on. */
bool vmfs_pool_is_stalled(const struct vmfs_volume *vol);

/* The volume is going to be unmounted: from now on all together wait half a minute at most, and then the journal is left for the next
 * mount.  To be said before anything that may wait for such a write. */
void vmfs_pool_leave(struct vmfs_volume *vol);

#endif
