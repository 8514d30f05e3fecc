/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The layout of a volume's recycle bin.  botellad fills it (hypervisor/bin/), and mount.botella
 * purges from it when a write finds the volume full (vmfs/volume/recycle.c).
 *
 *      .recycle/ID.entry       an empty file with the attributes below; created first, removed last
 *      .recycle/ID/guest/      files from vms/NAME/
 *      .recycle/ID/disks/      files from disks/UUID/
 *
 * An ID is "SEQUENCE-RANDOM".  The sequence, not a clock, says which entry is the oldest.  An entry
 * needs no data block, so a guest can be deleted from a full volume.
 *
 * Whoever changes an entry first creates RECYCLE_CLAIM with XATTR_CREATE.  That succeeds on one
 * host only, which decides a race between a purge and an undelete.
 */
#ifndef BOTELLA_BASE_RECYCLE_H
#define BOTELLA_BASE_RECYCLE_H

#include "base/err.h"

#include <stdbool.h>
#include <stdint.h>

#define RECYCLE_FOLDER ".recycle"
#define RECYCLE_SUFFIX ".entry"
#define RECYCLE_ID_SIZE 32

#define RECYCLE_RECORD "user.botella.record" /* JSON; see hypervisor/bin/entry.h */
#define RECYCLE_RECORD_MAX 3900
#define RECYCLE_CLAIM "user.botella.claim"
#define RECYCLE_CLAIM_SIZE 4
#define RECYCLE_OPEN "open" /* files are moving in or out; after a crash they all move out */
#define RECYCLE_HOLD "hold" /* not purged automatically until its replacement is complete */
#define RECYCLE_GONE "gone" /* being purged; final, and any host may continue */

/* Of the mount point, computed by mount.botella: the bytes that it can reclaim, in decimal. */
#define RECYCLE_RECLAIMABLE "user.botella.reclaimable"

/* Whether 'name' is an ID followed by 'suffix'; if so, writes the ID. */
bool recycle_parse_id(const char *name, const char *suffix, char ret_id[RECYCLE_ID_SIZE]);

/* These two block on the volume. */
/* Returns the bytes that the bin would give way to a write on this host; 0 if unknown. */
uint64_t recycle_reclaimable_bytes(const char *mount_point);
/* The bytes that can be written, including those.  Returns 0 or a negative errno. */
int recycle_available_bytes(const char *mount_point, uint64_t *ret_bytes) BOT_CHECK_RESULT;

#endif
