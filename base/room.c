/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/room.h"

#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <sys/statvfs.h>

int
room_check(const char *mount_point, uint64_t bytes, char *why, size_t why_size)
{
    char needed[32], left[32];
    struct statvfs st;
    if (statvfs(mount_point, &st))
        return 0;
    if (!bytes) {
        if (st.f_ffree >= ROOM_FILES)
            return 0;
        bytes = ROOM_FILES_BYTES;
    }

    uint64_t available = (uint64_t)st.f_bavail * st.f_frsize;
    if (available >= bytes)
        return 0;

    /* The recycle bin counts as free space, too. */
    int error = recycle_available_bytes(mount_point, &available);
    if (error || available >= bytes)
        return 0;

    snprintf(why, why_size, ROOM_MESSAGE, mount_point,
             text_format_size(bytes, needed, sizeof needed),
             text_format_size(available, left, sizeof left));
    return -ENOSPC;
}
