/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/bitmap.h"

#include "base/scope.h"

struct backup_bitmap *
backup_bitmap_new(uint64_t size)
{
    uint64_t pages = size / BACKUP_PAGE_BYTES + 1;
    struct backup_bitmap *bitmap = calloc(1, sizeof *bitmap + pages * (1 + BACKUP_PAGE_BLOCKS / 8));
    if (bitmap)
        *bitmap = (struct backup_bitmap){ .size = size, .pages = pages };
    return bitmap;
}

void
backup_bitmap_add(struct backup_bitmap *bitmap, uint64_t offset, uint64_t length)
{
    if (offset >= bitmap->size || !length)
        return;

    uint64_t last = (offset + MIN_OF(length, bitmap->size - offset) - 1) / BACKUP_BLOCK_BYTES;
    for (uint64_t block = offset / BACKUP_BLOCK_BYTES; block <= last; block++) {
        bitmap->count += !backup_bitmap_has(bitmap, block);
        bitmap->bytes[block / BACKUP_PAGE_BLOCKS] = true;
        bitmap->bytes[bitmap->pages + block / 8] |= (uint8_t)(1U << block % 8);
    }
}

bool
backup_bitmap_has_page(const struct backup_bitmap *bitmap, uint64_t page)
{
    return page < bitmap->pages && bitmap->bytes[page];
}

bool
backup_bitmap_has(const struct backup_bitmap *bitmap, uint64_t block)
{
    return backup_bitmap_has_page(bitmap, block / BACKUP_PAGE_BLOCKS) &&
           bitmap->bytes[bitmap->pages + block / 8] >> block % 8 & 1;
}

uint64_t
backup_bitmap_next(const struct backup_bitmap *bitmap, uint64_t block)
{
    while (block / BACKUP_PAGE_BLOCKS < bitmap->pages) {
        uint64_t page = block / BACKUP_PAGE_BLOCKS;
        if (backup_bitmap_has(bitmap, block))
            return block;
        block = bitmap->bytes[page] ? block + 1 : (page + 1) * BACKUP_PAGE_BLOCKS;
    }
    return UINT64_MAX;
}
