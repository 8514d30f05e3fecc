/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/recycle.h"

#include "base/text.h"

#include <errno.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>

#define SEQUENCE_DIGITS_MAX 18
#define RANDOM_DIGITS 8

bool
recycle_parse_id(const char *name, const char *suffix, char ret_id[RECYCLE_ID_SIZE])
{
    size_t digits = strspn(name, "0123456789"), length = digits + 1 + RANDOM_DIGITS;
    if (!digits || digits > SEQUENCE_DIGITS_MAX || name[digits] != '-' ||
        strspn(name + digits + 1, "0123456789abcdef") != RANDOM_DIGITS ||
        strcmp(name + length, suffix))
        return false;
    memcpy(ret_id, name, length);
    ret_id[length] = '\0';
    return true;
}

uint64_t
recycle_reclaimable_bytes(const char *mount_point)
{
    char text[24] = "";
    uint64_t bytes;
    if (getxattr(mount_point, RECYCLE_RECLAIMABLE, text, sizeof text - 1) < 0)
        return 0;
    return text_u64(text, &bytes) ? 0 : bytes;
}

int
recycle_available_bytes(const char *mount_point, uint64_t *ret_bytes)
{
    struct statvfs st;
    if (statvfs(mount_point, &st))
        return -errno;
    *ret_bytes = (uint64_t)st.f_bavail * st.f_frsize + recycle_reclaimable_bytes(mount_point);
    return 0;
}
