/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/unchanged.h"

#include "base/scope.h"

#include <assert.h>
#include <string.h>

/* Returns where 'piece' ends. */
static size_t
end_of(struct site_piece piece)
{
    assert(piece.at % SITE_SECTOR_BYTES == 0);
    assert(piece.at + piece.size <= BACKUP_DATA_FRAME_MAX);
    return piece.at + piece.size;
}

static size_t
sector_size(struct site_piece piece, size_t at)
{
    return MIN_OF(end_of(piece) - at, (size_t)SITE_SECTOR_BYTES);
}

static bool
is_marked(const struct site_unchanged *marks, size_t at)
{
    size_t sector = at / SITE_SECTOR_BYTES;
    return marks->bits[sector / 8] & (1U << sector % 8);
}

static void
mark(struct site_unchanged *marks, size_t at)
{
    size_t sector = at / SITE_SECTOR_BYTES;
    marks->bits[sector / 8] |= (uint8_t)(1U << sector % 8);
}

size_t
site_unchanged_size(size_t length)
{
    const size_t covered = (size_t)8 * SITE_SECTOR_BYTES;
    return (length + covered - 1) / covered;
}

bool
site_unchanged_any(const struct site_unchanged *marks, struct site_piece piece)
{
    for (size_t at = piece.at; at < end_of(piece); at += SITE_SECTOR_BYTES)
        if (is_marked(marks, at))
            return true;
    return false;
}

void
site_unchanged_mark(struct site_unchanged *marks, struct site_piece piece, const uint8_t *message,
                    const uint8_t *base)
{
    for (size_t at = piece.at; at < end_of(piece); at += SITE_SECTOR_BYTES)
        if (memcmp(message + at, base + at, sector_size(piece, at)) == 0)
            mark(marks, at);
}

struct byte_span
site_unchanged_keep(const struct site_unchanged *marks, struct site_piece piece, uint8_t *message,
                    const uint8_t *base)
{
    struct byte_span altered = { 0 };
    for (size_t at = piece.at; at < end_of(piece); at += SITE_SECTOR_BYTES) {
        size_t size = sector_size(piece, at);
        if (!is_marked(marks, at) || memcmp(message + at, base + at, size) == 0)
            continue;

        memcpy(message + at, base + at, size);
        span_widen(&altered, (struct byte_span){ at, at + size });
    }
    return altered;
}
