/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/guest_doubt.h"

#include "base/doubt_note.h"
#include "base/file.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_changed.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>

struct path {
    char text[PATH_MAX];
};

static struct path
note_of(const char *folder)
{
    struct path path;
    snprintf(path.text, sizeof path.text, "%.4000s/" DOUBT_NOTE, folder);
    return path;
}

int
guest_doubt_settle(const char *folder)
{
    if (getxattr(folder, DOUBT_SETTLE_XATTR, NULL, 0) >= 0)
        return 0;

    /* It is an older mount, or another filesystem. */
    return errno == ENODATA || errno == EOPNOTSUPP ? 0 : -errno;
}

int
guest_doubt_look(const char *folder)
{
    int error = guest_doubt_settle(folder);
    if (!error && access(note_of(folder).text, F_OK) == 0)
        return 1;

    error = error ? error : -errno;
    return error == -ENOENT ? 0 : error;
}

bool
guest_doubt_has(const char *folder)
{
    return guest_doubt_look(folder) != 0;
}

/* A note that cannot be read is an empty one.  Free '*ret_text'. */
static size_t
read_note(const char *folder, char **ret_text)
{
    size_t size;
    *ret_text = NULL;
    return file_read(note_of(folder).text, DOUBT_NOTE_MAX, ret_text, &size) ? 0 : size;
}

int
guest_doubt_copy(const char *from, const char *to)
{
    int found = guest_doubt_look(from);
    if (found <= 0)
        return found;

    const struct path path = note_of(to);
    CLEANUP_CLOSE int fd = open(path.text, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC,
                                0640);
    if (fd < 0)
        return -errno;

    /* Without space for its lines, the note still counts. */
    CLEANUP_FREE char *text = NULL;
    size_t size = read_note(from, &text);
    if (size && write(fd, text, size) < 0 && errno != ENOSPC && errno != EDQUOT)
        return -errno;
    return fsync(fd) ? -errno : file_sync_folder_of(path.text);
}

static int
collect_from(const char *other, const char *folder)
{
    int found = guest_doubt_look(other);
    if (found <= 0)
        return found;

    /* Otherwise the note could be written again after the guest has been accepted. */
    char mount_point[GUEST_DISK_PATH_SIZE + 8];
    snprintf(mount_point, sizeof mount_point, "%s/../..", other);
    int error = guest_doubt_settle(mount_point);
    if (error)
        return error;

    error = guest_doubt_copy(other, folder);
    if (error)
        return error;

    error = file_remove(note_of(other).text);
    return error == -ENOENT ? 0 : error;
}

int
guest_doubt_collect(const char *folder, const struct guest_conf *conf)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        char other[GUEST_DISK_PATH_SIZE];

        /* Without the volume, the guest can neither start nor be copied on this host. */
        if (!disk->present || !disk->volume[0] ||
            guest_disk_path(folder, conf, n, other, sizeof other))
            continue;

        other[strlen(other) - strlen(disk->file) - 1] = '\0';
        int error = collect_from(other, folder);
        if (error)
            return error;
    }
    return 0;
}

int
guest_doubt_accept(const char *folder, json_t **ret_doubts)
{
    CLEANUP_FREE char *text = NULL;
    size_t size = read_note(folder, &text);

    int error = file_remove(note_of(folder).text);
    if (!error)
        *ret_doubts = doubt_note_parse(text, size);
    return error;
}

int
guest_doubt_compared(const char *folder, int64_t summed_ms, int64_t began_ms)
{
    int found = guest_doubt_look(folder);
    if (found <= 0)
        return found;

    CLEANUP_FREE char *text = NULL;
    size_t size = read_note(folder, &text);
    json_auto_t *doubts = doubt_note_parse(text, size);
    if (!json_array_size(doubts))
        return -ENOMEM;

    const json_t *doubt;
    size_t i;
    json_array_foreach(doubts, i, doubt) {
        bool is_damage = json_says(doubt, "cause", DOUBT_REPAIR) ||
                         json_says(doubt, "cause", DOUBT_OVERWRITTEN);
        int64_t time_ms = json_number(doubt, "time_ms");
        if (!is_damage || time_ms <= summed_ms || time_ms >= began_ms)
            return 0;
    }

    int error = file_remove(note_of(folder).text);
    return error == -ENOENT ? 0 : error;
}

const char *
guest_keeps_copies_if(bool has_finding, bool is_in_doubt, const char **ret_what)
{
    if (has_finding) {
        *ret_what = "silent data corruption";
        return "botella backup accept";
    }

    *ret_what = "data that is in doubt";
    return is_in_doubt ? "botella accept" : NULL;
}

const char *
guest_keeps_copies(const char *folder, const char **ret_what)
{
    return guest_keeps_copies_if(guest_changed_has(folder), guest_doubt_has(folder), ret_what);
}
