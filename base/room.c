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
    if (statvfs(mount_point, &st) || (!bytes && st.f_ffree >= ROOM_FILES))
        return 0;
    uint64_t available = (uint64_t)st.f_bavail * st.f_frsize;
    bytes = bytes ? bytes : ROOM_FILES_BYTES;
    if (available >= bytes || recycle_available_bytes(mount_point, &available) ||
        available >= bytes)
        return 0;
    snprintf(why, why_size, ROOM_MESSAGE, mount_point,
             text_format_size(bytes, needed, sizeof needed),
             text_format_size(available, left, sizeof left));
    return -ENOSPC;
}
