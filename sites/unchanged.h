/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The sectors of a message that the guest has not changed since the base.  Pure.
 *
 * Both sites have the base, so both have those sectors.  If their copies differ, one of the LUNs
 * has changed by itself.  Nothing tells which, so each site keeps its own.
 */
#ifndef BOTELLA_SITES_UNCHANGED_H
#define BOTELLA_SITES_UNCHANGED_H

#include "backup/frame.h"
#include "hypervisor/files/guest_changed.h"

#define SITE_SECTOR_BYTES 512

/* A bit for each sector of a message, lowest bit first.  Its last sector may be short. */
struct site_unchanged {
    uint8_t bits[BACKUP_DATA_FRAME_MAX / SITE_SECTOR_BYTES / 8];
};

/* A piece of a message: 'size' bytes from 'at' on, which is a multiple of SITE_SECTOR_BYTES. */
struct site_piece {
    size_t at, size;
};

/* Returns how many bytes of 'bits' a message of 'length' bytes uses. */
size_t site_unchanged_size(size_t length);
/* Whether a sector of 'piece' is marked. */
bool site_unchanged_any(const struct site_unchanged *marks, struct site_piece piece);

/* Marks the sectors of 'piece' that are the same in 'message' and 'base', which has the same place
 * in the file. */
void site_unchanged_mark(struct site_unchanged *marks, struct site_piece piece,
                         const uint8_t *message, const uint8_t *base);

/* Gives the marked sectors of 'piece' the bytes of 'base' in 'message'.  Returns the span of the
 * message that this has altered. */
struct byte_span site_unchanged_keep(const struct site_unchanged *marks, struct site_piece piece,
                                     uint8_t *message, const uint8_t *base);

#endif
