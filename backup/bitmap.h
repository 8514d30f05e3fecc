/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A set of the blocks of a file.  It takes time and resident memory only for the pages (point.h)
 * that have a block in it. */
#ifndef BOTELLA_BACKUP_BITMAP_H
#define BOTELLA_BACKUP_BITMAP_H

#include "backup/point.h"

struct backup_bitmap {
    uint64_t size, pages; /* of the file */
    uint64_t count;       /* of blocks in the set */
    uint8_t bytes[];      /* a flag for each page, then a bit for each block */
};

/* Returns an empty set for a file of 'size' bytes, to be freed; NULL without memory. */
struct backup_bitmap *backup_bitmap_new(uint64_t size);
/* Adds the blocks that a range of bytes touches, as far as it is inside the file. */
void backup_bitmap_add(struct backup_bitmap *bitmap, uint64_t offset, uint64_t length);
bool backup_bitmap_has(const struct backup_bitmap *bitmap, uint64_t block);
/* Whether it has any block of that page. */
bool backup_bitmap_has_page(const struct backup_bitmap *bitmap, uint64_t page);
/* Returns its first block from 'block' on, or UINT64_MAX. */
uint64_t backup_bitmap_next(const struct backup_bitmap *bitmap, uint64_t block);

#endif
