/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which parts of a served disk the guest has written, for a copy while it runs.  No locks. */
#ifndef BOTELLA_VMFS_VHOST_VHOST_DIRTY_H
#define BOTELLA_VMFS_VHOST_VHOST_DIRTY_H

#include "base/err.h"

#include <stdbool.h>
#include <stdint.h>

struct vhost_dirty {
    uint64_t *bits; /* NULL: not tracking */
    uint64_t count; /* of bits */
    uint64_t size_bytes;
    unsigned shift; /* a bit stands for 1 << shift bytes */
};

/* Starts anew with everything dirty, in at most 1 MiB of memory.  Returns 0 or -ENOMEM. */
int vhost_dirty_start(struct vhost_dirty *dirty, uint64_t size_bytes) BOT_CHECK_RESULT;
void vhost_dirty_stop(struct vhost_dirty *dirty);
void vhost_dirty_mark(struct vhost_dirty *dirty, uint64_t offset, uint64_t bytes);
/* Cleans the first dirty range at or after '*offset' and returns its length, or 0. */
uint64_t vhost_dirty_take(struct vhost_dirty *dirty, uint64_t *offset);

#endif
