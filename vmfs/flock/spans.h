/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Who has locked which bytes of a file, as fcntl(2) has it: what an owner locks takes the place of what he had there, and his neighbouring
 * spans of one mode become one.  Nothing but a list in memory, without a lock of its own.
 *
 *      owner 1    |--- exclusive ---|
 *                        owner 1 shares these
 *                        |----|
 *      then he has|- ex -|-sh-|- ex-|
 */
#ifndef BOTELLA_VMFS_FLOCK_SPANS_H
#define BOTELLA_VMFS_FLOCK_SPANS_H

#include "vmfs/vmfs.h"

struct vmfs_spans {
    struct vmfs_span *first;            /* in no order; those of one owner do not overlap */
};

/* Whether the owner of 'what' has some of its bytes. */
bool vmfs_spans_has(const struct vmfs_spans *spans, const struct vmfs_span *what);
/* Who keeps the owner of 'wanted' from it, or NULL. */
const struct vmfs_span *vmfs_spans_blocker(const struct vmfs_spans *spans, const struct vmfs_span *wanted);
/* Does it, whoever has the bytes; mode NONE: they are let go.  -ENOLCK (no memory): nothing has changed. */
int vmfs_spans_set(struct vmfs_spans *spans, const struct vmfs_span *what) BOT_CHECK_RESULT;
/* One that came through the open file 'handle', or NULL. */
const struct vmfs_span *vmfs_spans_through(const struct vmfs_spans *spans, uint64_t handle);
void vmfs_spans_clear(struct vmfs_spans *spans);

#endif
