/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a host remembers of a volume on its system disk, to notice that the LUN has been reverted
 * since (docs/internals/locking.md, "A LUN that goes back in time").  The count is written to the
 * logbook first, so a crash leaves the memory behind the LUN, and never ahead.
 */
#ifndef BOTELLA_VMFS_VOLUME_VISIT_H
#define BOTELLA_VMFS_VOLUME_VISIT_H

#include "vmfs/format/logbook.h"

#define VISIT_BYTES 64

struct visit_memory {
    uint8_t host[16];
    uint64_t identity; /* visit_identity() */
    uint64_t count;    /* 0: nothing is remembered */
    uint64_t era;      /* of the logbooks at that time */
    uint16_t slot;
    bool is_reverted; /* the host has seen a revert, and has not reported it yet */
};

/* Differs for a volume that was created again, or a copy on another LUN, under the same UUID. */
uint64_t visit_identity(const struct vmfs_super *super);

/* Whether the LUN is older than 'memory', and no host has reported that. */
bool visit_finds_revert(const struct visit_memory *memory, const struct vmfs_logbooks *books);

void visit_encode(const struct visit_memory *memory, uint8_t ret_bytes[VISIT_BYTES]);
int visit_decode(const uint8_t *bytes, size_t size,
                 struct visit_memory *ret_memory) BOT_CHECK_RESULT;

/* Returns an empty memory if the file is missing or damaged, or is about another host or LUN. */
struct visit_memory visit_load(const char *path, uint64_t identity, const uint8_t host[16]);
int visit_store(const char *path, const struct visit_memory *memory) BOT_CHECK_RESULT;
/* For a mount that has failed with BOT_EREVERTED.  It logs a failure. */
void visit_note_revert(const char *path, uint64_t identity, const uint8_t host[16]);

#endif
