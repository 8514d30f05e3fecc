/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/snapshot_identity.h"

#include "base/scope.h"

#include <endian.h>
#include <errno.h>
#include <sys/xattr.h>

#define ATTRIBUTE "user.botella.moved" /* struct snapshot_alias[], little-endian */

uint64_t
snapshot_identity(const char *path, uint64_t inode)
{
    struct snapshot_alias stored[SNAPSHOT_ALIASES_MAX];
    ssize_t size = getxattr(path, ATTRIBUTE, stored, sizeof stored);
    for (ssize_t i = 0; i < size / (ssize_t)sizeof *stored; i++)
        if (le64toh(stored[i].inode) == inode)
            return le64toh(stored[i].identity);
    return inode;
}

int
snapshot_identity_set(const char *path, const struct snapshot_alias *aliases, size_t count)
{
    struct snapshot_alias stored[SNAPSHOT_ALIASES_MAX] = { 0 };
    count = MIN_OF(count, ARRAY_SIZE(stored));
    for (size_t i = 0; i < count; i++)
        stored[i] = (struct snapshot_alias){ .inode = htole64(aliases[i].inode),
                                             .identity = htole64(aliases[i].identity) };
    return lsetxattr(path, ATTRIBUTE, stored, count * sizeof *stored, 0) ? -errno : 0;
}
