/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The blocks of a file that have changed since a point. */
#include "sites/folder.h"

#include "base/scope.h"

#include <errno.h>

static int
next_data(struct site_changes *changes, uint64_t offset)
{
    off_t data = lseek(changes->fd, (off_t)offset, SEEK_DATA);
    off_t hole = data < 0 ? data : lseek(changes->fd, data, SEEK_HOLE);
    if (hole < 0 && (data >= 0 || errno != ENXIO))
        return site_fail_at(changes->folder->site, -errno, changes->file);
    changes->diff.begin = data < 0 ? UINT64_MAX : (uint64_t)data;
    changes->diff.end = data < 0 ? UINT64_MAX : (uint64_t)MAX_OF(hole, data + 1);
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

int
site_changes_next(struct site_changes *changes, uint64_t block, uint64_t *ret_block)
{
    uint64_t offset = block * BACKUP_BLOCK_BYTES;
    *ret_block = SITE_NO_BLOCK;
    if (offset >= changes->size)
        return 0;
    while (changes->diff.end <= offset) {
        int error = changes->from ? backup_diff_next(&changes->diff, fetch_changes, changes,
                                                     &changes->folder->site->job->why)
                                  : next_data(changes, offset);
        if (error)
            return error;
    }
    if (changes->diff.begin < changes->size)
        *ret_block = MAX_OF(block, changes->diff.begin / BACKUP_BLOCK_BYTES);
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
