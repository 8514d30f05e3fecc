/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A disk that is used while it is being restored.  Blocks are "present" in the data file, or must
 * still be fetched from the backup; a map has one bit per block.
 *
 * A bit is only ever set, and reaches the map file after its block is durable.  So after a crash
 * each block is either what the guest had flushed (or wrote later), or is fetched again.
 *
 * All functions but open and close may be called from any thread, and return 0 or a negative
 * error.  I/O to present blocks never waits for the backup.
 */
#ifndef BOTELLA_BACKUP_OVERLAY_H
#define BOTELLA_BACKUP_OVERLAY_H

#include "backup/point.h"

struct backup_overlay;

struct backup_overlay_config {
    int data, map; /* descriptors, which stay the caller's; 'map' -1: all blocks are present */
    uint64_t map_offset;
    uint64_t size;
    /* Reads one block from the backup; the last one may be shorter. */
    int (*fetch)(void *arg, void *buffer, size_t size, uint64_t offset);
    void *arg;
};

/* Returns the size of the map of a disk.  A new one is all zeros. */
uint64_t backup_overlay_map_bytes(uint64_t size);
int backup_overlay_open(const struct backup_overlay_config *config,
                        struct backup_overlay **ret_overlay) BOT_CHECK_RESULT;
/* Does not flush.  Accepts NULL. */
void backup_overlay_close(struct backup_overlay *overlay);

int backup_overlay_read(struct backup_overlay *overlay, void *buffer, size_t size,
                        uint64_t offset) BOT_CHECK_RESULT;
/* With 'data' NULL it discards: the range reads as zeros. */
int backup_overlay_write(struct backup_overlay *overlay, const void *data, uint64_t size,
                         uint64_t offset) BOT_CHECK_RESULT;
int backup_overlay_flush(struct backup_overlay *overlay) BOT_CHECK_RESULT;

/* Stores content of the backup (NULL: zeros) in those of its blocks that are not present.  It
 * begins at a block; if it ends inside one, the rest of that is zeros. */
int backup_overlay_fill(struct backup_overlay *overlay, const void *data, uint64_t size,
                        uint64_t offset) BOT_CHECK_RESULT;
bool backup_overlay_has(const struct backup_overlay *overlay, uint64_t offset);
bool backup_overlay_is_complete(const struct backup_overlay *overlay);

#endif
