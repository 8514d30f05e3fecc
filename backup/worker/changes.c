/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/changes.h"

#include "backup/frame.h"
#include "backup/store.h"
#include "base/text.h"
#include "hypervisor/files/snapshot_identity.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

void
backup_base_prefix(const char *destination, const char *session,
                   char ret_prefix[BACKUP_BASE_PREFIX_SIZE])
{
    char place[PATH_MAX];
    char tag[9];
    uint8_t hash[BACKUP_HASH_BYTES];

    snprintf(place, sizeof place, "%s\n%s", destination, session);
    backup_hash(place, strlen(place), hash);
    text_hex(hash, 4, tag);
    snprintf(ret_prefix, BACKUP_BASE_PREFIX_SIZE, "backup-%s-", tag);
}

/* In a snapshot, the inode number stands for the file and the snapshot. */
json_t *
backup_file_identity(const char *path, const struct stat *status)
{
    return json_sprintf("%llx", (unsigned long long)snapshot_identity(path, status->st_ino));
}

static int
next_page(struct backup_diff *diff, backup_diff_fetch *fetch, void *arg, struct target_error *why)
{
    json_auto_t *files = NULL;
    int error = fetch(arg, diff->more, &files);
    if (error)
        return error;

    const json_t *page = json_array_get(files, 0);
    const json_t *next = json_object_get(page, "next");
    json_t *ranges = json_object_get(page, "ranges");
    bool advances = json_is_null(next) || json_integer_value(next) > (json_int_t)diff->more;
    if (!json_is_array(ranges) || !advances)
        return backup_fail(why, BOT_EPROTO, "a file's list of changes is malformed");

    json_decref(diff->ranges);
    *diff = (struct backup_diff){ .ranges = json_incref(ranges),
                                  .more = (uint64_t)json_integer_value(next),
                                  .is_last = json_is_null(next) };
    return 0;
}

int
backup_diff_next(struct backup_diff *diff, backup_diff_fetch *fetch, void *arg,
                 struct target_error *why)
{
    while (diff->index >= json_array_size(diff->ranges) && !diff->is_last) {
        int error = next_page(diff, fetch, arg, why);
        if (error)
            return error;
    }

    const json_t *range = json_array_get(diff->ranges, diff->index++);
    diff->begin = range ? (uint64_t)json_integer_value(json_array_get(range, 0)) : UINT64_MAX;
    diff->end = diff->begin + (uint64_t)json_integer_value(json_array_get(range, 1));
    return 0;
}

void
backup_diff_clear(struct backup_diff *diff)
{
    json_decref(diff->ranges);
    diff->ranges = NULL;
}

int
backup_diff_mark(backup_diff_fetch *fetch, void *arg, struct backup_bitmap *bitmap,
                 struct target_error *why)
{
    __attribute__((cleanup(backup_diff_clear))) struct backup_diff diff = { 0 };
    for (;;) {
        int error = backup_diff_next(&diff, fetch, arg, why);
        if (error || diff.begin == UINT64_MAX)
            return error;
        backup_bitmap_add(bitmap, diff.begin, diff.end - diff.begin);
    }
}
