/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/guest_repairs.h"

#include "base/scope.h"
#include "hypervisor/bin/tree.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define ENTRY_BYTES sizeof(struct guest_repair)
static_assert(ENTRY_BYTES == 24);

static const char *
path_of(const char *folder, char to[PATH_MAX])
{
    struct stat own = { 0 }, above = { 0 };
    bool is_mount_point = stat(folder, &own) == 0 &&
                          stat(tree_path(to, "%s/..", folder), &above) == 0 &&
                          own.st_dev != above.st_dev;
    return tree_path(to, "%s/%s.repairs", folder, is_mount_point ? "" : "../../");
}

/* Between the host's byte order and the log's, which is little-endian. */
static struct guest_repair
swapped(struct guest_repair it)
{
    return (struct guest_repair){ htole64(it.offset), htole32(it.bad_sector),
                                  htole32(it.good_sector), htole32(it.bad_block),
                                  htole32(it.good_block) };
}

int
guest_repairs_add(const char *folder, const struct guest_repair *items, size_t count)
{
    char path[PATH_MAX];
    CLEANUP_FREE struct guest_repair *stored = calloc(count, ENTRY_BYTES);
    if (!stored)
        return -ENOMEM;
    for (size_t i = 0; i < count; i++)
        stored[i] = swapped(items[i]);

    CLEANUP_CLOSE int fd = open(path_of(folder, path),
                                O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    ssize_t written = fd < 0 ? -1 : write(fd, stored, count * ENTRY_BYTES);
    if (written < 0 || fsync(fd))
        return -errno;
    return (size_t)written == count * ENTRY_BYTES ? 0 : -ENOSPC;
}

int
guest_repairs_end(const char *folder, uint64_t *ret_position)
{
    char path[PATH_MAX];
    struct stat status = { 0 };
    int error = stat(path_of(folder, path), &status) ? -errno : 0;

    *ret_position = (uint64_t)status.st_size / ENTRY_BYTES * ENTRY_BYTES;
    return error == -ENOENT ? 0 : error;
}

int
guest_repairs_read(const char *folder, uint64_t *position, struct guest_repairs *repairs)
{
    uint64_t end;
    int error = guest_repairs_end(folder, &end);
    if (error || end <= *position)
        return error;

    size_t count = (size_t)(end - *position) / ENTRY_BYTES;
    struct guest_repair *items = reallocarray(repairs->items, repairs->count + count, ENTRY_BYTES);
    if (!items)
        return -ENOMEM;
    repairs->items = items;
    items += repairs->count;

    char path[PATH_MAX];
    CLEANUP_CLOSE int fd = open(path_of(folder, path), O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    ssize_t got = fd < 0 ? -1 : pread(fd, items, count * ENTRY_BYTES, (off_t)*position);
    if (got != (ssize_t)(count * ENTRY_BYTES))
        return got < 0 ? -errno : -EIO;

    for (size_t i = 0; i < count; i++)
        items[i] = swapped(items[i]);
    repairs->count += count;
    *position = end;
    return 0;
}

int
guest_repairs_missed(const char *folder, uint64_t *position, uint64_t offset, uint64_t size)
{
    struct guest_repairs repairs = { 0 };
    int error = guest_repairs_read(folder, position, &repairs);

    for (size_t i = 0; !error && i < repairs.count; i++)
        if (repairs.items[i].offset - offset < size)
            error = -EAGAIN;
    free(repairs.items);
    return error;
}
