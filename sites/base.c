/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/base.h"

#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

int
site_base_open(struct site_base *base, const struct site_folder *part, const json_t *point,
               const char *file)
{
    char path[PATH_MAX];
    struct stat status;

    base->fd = open(site_point_path(part, point, file, path), O_RDONLY | O_CLOEXEC);
    if (base->fd < 0 || fstat(base->fd, &status))
        return site_fail_at(part->site, -errno, path);

    base->size = (uint64_t)status.st_size;
    return 0;
}

void
site_base_close(struct site_base *base)
{
    scope_close(&base->fd);
    base->fd = -1;
    base->size = 0;
}

/* Returns 'piece' of the message at 'offset' without the sectors that the base lacks even in part.
 */
static struct site_piece
clip(const struct site_base *base, uint64_t offset, struct site_piece piece)
{
    uint64_t left = base->size - MIN_OF(base->size, offset + piece.at);
    if (left < piece.size)
        piece.size = ROUND_DOWN((size_t)left, (size_t)SITE_SECTOR_BYTES);
    return piece;
}

static struct site_piece
block_at(size_t at, size_t length)
{
    return (struct site_piece){ at, MIN_OF(length - at, (size_t)BACKUP_BLOCK_BYTES) };
}

/* Fills that piece of base->data.  What cannot be read is no copy, and must not stop the cycle that
 * replaces it. */
static bool
load(struct site_base *base, uint64_t offset, struct site_piece piece)
{
    ssize_t got = pread(base->fd, base->data + piece.at, piece.size, (off_t)(offset + piece.at));
    return got == (ssize_t)piece.size;
}

int
site_base_mark(struct site_base *base, struct site_changes *written, struct byte_span accepted,
               const uint8_t *message, uint64_t offset, size_t length,
               struct site_unchanged *ret_marks)
{
    *ret_marks = (struct site_unchanged){ 0 };
    struct site_piece shared = clip(base, offset, (struct site_piece){ 0, length });
    bool has_all = shared.size && load(base, offset, shared);

    for (size_t at = 0; at < shared.size; at += BACKUP_BLOCK_BYTES) {
        uint64_t block = (offset + at) / BACKUP_BLOCK_BYTES;
        if (site_span_next(accepted, block) == block)
            continue;

        uint64_t next;
        int error = site_changes_next(written, block, &next);
        if (error)
            return error;

        /* The snapshots know only clusters, of which a write may have left most as it was. */
        struct site_piece piece = block_at(at, shared.size);
        if (next != block)
            site_unchanged_mark(ret_marks, piece, message, message);
        else if (has_all || load(base, offset, piece))
            site_unchanged_mark(ret_marks, piece, message, base->data);
    }
    return 0;
}

struct byte_span
site_base_keep(struct site_base *base, const struct site_unchanged *marks, uint8_t *message,
               uint64_t offset, size_t length)
{
    struct byte_span differing = { 0 };
    struct site_piece shared = clip(base, offset, (struct site_piece){ 0, length });
    if (!site_unchanged_any(marks, shared))
        return differing;

    bool has_all = load(base, offset, shared);
    for (size_t at = 0; at < shared.size; at += BACKUP_BLOCK_BYTES) {
        struct site_piece piece = block_at(at, shared.size);
        if (!has_all && !load(base, offset, piece))
            continue;

        struct byte_span kept = site_unchanged_keep(marks, piece, message, base->data);
        span_widen(&differing, (struct byte_span){ offset + kept.begin, offset + kept.end });
    }
    return differing;
}
