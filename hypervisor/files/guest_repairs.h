/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The log of a volume's data repairs, VOLUME/.repairs.  A repair changes data that snapshots and
 * linked clones share, so two kinds of readers need it:
 *
 * - One that read a block before its repair, and compares it afterwards, would take the damage for
 *   a write of the guest.
 * - A checksum from between the damage and the repair would have the damage written back.
 *
 * 'folder' is the volume's mount point, or a folder of guest files on it.  The functions return 0
 * or a negative error.
 */
#ifndef BOTELLA_HYPERVISOR_FILES_GUEST_REPAIRS_H
#define BOTELLA_HYPERVISOR_FILES_GUEST_REPAIRS_H

#include "base/err.h"

#include <stddef.h>
#include <stdint.h>

/* The first damaged sector of 4 KiB.  It is logged before it is written, and again after that. */
struct guest_repair {
    uint64_t offset;                  /* in its file */
    uint32_t bad_sector, good_sector; /* CRC32C */
    uint32_t bad_block, good_block;   /* sums_of() */
};

struct guest_repairs {
    struct guest_repair *items; /* for the caller to free */
    size_t count;
};

int guest_repairs_add(const char *folder, const struct guest_repair *items,
                      size_t count) BOT_CHECK_RESULT;
/* Gives the position of the log's end. */
int guest_repairs_end(const char *folder, uint64_t *ret_position) BOT_CHECK_RESULT;
/* Appends the entries from '*position' on to 'repairs', and moves that behind them. */
int guest_repairs_read(const char *folder, uint64_t *position,
                       struct guest_repairs *repairs) BOT_CHECK_RESULT;
/* Reads likewise, and returns -EAGAIN if an entry lies in the 'size' bytes at 'offset'. */
int guest_repairs_missed(const char *folder, uint64_t *position, uint64_t offset,
                         uint64_t size) BOT_CHECK_RESULT;

#endif
