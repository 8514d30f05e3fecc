/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The blocks of a file that have changed since a point. */
#include "sites/folder.h"

#include "base/scope.h"

#include <errno.h>

/* Makes the next range with data, from 'offset' on, the current range of changes. */
static int
next_data(struct site_changes *changes, uint64_t offset)
{
    off_t data = lseek(changes->fd, (off_t)offset, SEEK_DATA);
    if (data < 0 && errno == ENXIO) { /* the rest is a hole */
        changes->diff.begin = UINT64_MAX;
        changes->diff.end = UINT64_MAX;
        return 0;
    }
    if (data < 0)
        return site_fail_at(changes->folder->site, -errno, changes->file);

    off_t hole = lseek(changes->fd, data, SEEK_HOLE);
    if (hole < 0)
        return site_fail_at(changes->folder->site, -errno, changes->file);

    changes->diff.begin = (uint64_t)data;
    changes->diff.end = (uint64_t)MAX_OF(hole, data + 1);
    return 0;
}

static int
fetch_changes(void *arg, uint64_t offset, json_t **ret_files)
{
    const struct site_changes *changes = arg;
    const struct site_folder *folder = changes->folder;
    return site_volume_call(folder, "snapshot.diff",
                            json_pack("{s:o, s:s, s:s*, s:I}", "path",
                                      json_sprintf("%s/%s", folder->place, changes->file),
                                      "snapshot", changes->from, "to", changes->to, "offset",
                                      (json_int_t)offset),
                            ret_files);
}

uint64_t
site_span_next(struct byte_span span, uint64_t block)
{
    if (span.begin == span.end || block * BACKUP_BLOCK_BYTES >= span.end)
        return SITE_NO_BLOCK;
    return MAX_OF(block, span.begin / BACKUP_BLOCK_BYTES);
}

int
site_changes_next(struct site_changes *changes, uint64_t block, uint64_t *ret_block)
{
    uint64_t offset = block * BACKUP_BLOCK_BYTES;
    *ret_block = SITE_NO_BLOCK;
    if (offset >= changes->size)
        return 0;

    while (changes->diff.end <= offset) {
        int error;
        if (changes->from)
            error = backup_diff_next(&changes->diff, fetch_changes, changes,
                                     &changes->folder->site->job->why);
        else
            error = next_data(changes, offset);
        if (error)
            return error;
    }

    if (changes->diff.begin < changes->size)
        *ret_block = MAX_OF(block, changes->diff.begin / BACKUP_BLOCK_BYTES);
    *ret_block = MIN_OF(*ret_block, site_span_next(changes->accepted, block));
    return 0;
}

void
site_changes_clear(struct site_changes *changes)
{
    backup_diff_clear(&changes->diff);
}

int
site_changes_read(const struct site_changes *changes, void *to, size_t size, uint64_t offset)
{
    for (size_t done = 0; done < size;) {
        ssize_t got = pread(changes->fd, (char *)to + done, size - done, (off_t)(offset + done));
        if (got <= 0)
            return site_fail_at(changes->folder->site, got ? -errno : -ENODATA, changes->file);
        done += (size_t)got;
    }
    return 0;
}
