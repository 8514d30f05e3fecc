/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a new restore point takes over from its parent.
 *
 * A pack is retired if it is missing or damaged, so that a new point never inherits known damage,
 * or if it holds too much that is no longer used, so that it can be removed with the last old
 * point. Its blocks are read from the guest again.  A page is shared if nothing in it changes.
 */
#ifndef BOTELLA_BACKUP_INHERIT_H
#define BOTELLA_BACKUP_INHERIT_H

#include "backup/writer.h"

struct backup_inheritance {
    bool *retired;          /* by pack of the parent */
    bool *shared;           /* by page of the parent */
    uint64_t retired_bytes; /* of files' data */
};

/* Returns the parent's file that 'source' is described against, or -1. */
int backup_base_of(const struct backup_plan *plan, const struct backup_source *source);
/* Gives 'point' the parent's packs, in which 'live' is what the shared pages use.  The caller frees
 * them and both arrays, also after an error. */
int backup_inherit(struct backup_store *store, const struct backup_plan *plan,
                   struct backup_point *point, struct backup_inheritance *ret_inherited,
                   struct target_error *why) BOT_CHECK_RESULT;

#endif
