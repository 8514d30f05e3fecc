/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A stand-in for libguestfs, for tests that need no appliance.  It has one filesystem, which is the
 * folder $LIBGUESTFS_PATH.  Its file /disk has the bytes of the first disk, read over NBD.
 */
#include "backup/files/library.h"
#include "base/scope.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

static int disk = -1, last_errno, drives;

static const char *
local(const char *path, const char *name)
{
    static char whole[PATH_MAX];
    snprintf(whole, sizeof whole, "%s/%s/%s", getenv("LIBGUESTFS_PATH"), path, name);
    if (!*name)
        *strrchr(whole, '/') = '\0';
    return whole;
}

static void *
failed(void)
{
    last_errno = errno;
    return NULL;
}

static char **
strings(const char *const *list)
{
    char **copy = calloc(16, sizeof *copy);
    for (size_t i = 0; copy && list[i]; i++)
        copy[i] = strdup(list[i]);
    return copy;
}

static bool
take(void *to, size_t size)
{
    return recv(disk, to, size, MSG_WAITALL) == (ssize_t)size;
}

static int
launch(void)
{
    static const char go[] = "\0\0\0\1IHAVEOPT\0\0\0\7\0\0\0\6\0\0\0\0\0\0";
    const struct sockaddr_un address = { AF_UNIX, "/tmp/disk0.sock" };
    char greeting[18], replies[3 * 20 + 12 + 14];
    disk = socket(AF_UNIX, SOCK_STREAM, 0);
    return !connect(disk, (const struct sockaddr *)&address, sizeof address) &&
                   take(greeting, sizeof greeting) && write(disk, go, sizeof go - 1) > 0 &&
                   take(replies, sizeof replies)
               ? 0
               : -1;
}

static ssize_t
read_disk(char *to, size_t size, int64_t offset)
{
    const struct __attribute__((packed)) {
        uint32_t magic, command;
        uint64_t cookie, offset;
        uint32_t length;
    } request = { htobe32(0x25609513), 0, 0, htobe64((uint64_t)offset), htobe32((uint32_t)size) };
    uint32_t reply[4];
    bool good = write(disk, &request, sizeof request) > 0 && take(reply, sizeof reply) &&
                !reply[1] && take(to, size);
    errno = EIO;
    return good ? (ssize_t)size : -1;
}

static char *
read_file(void *g, const char *path, int count, int64_t offset, size_t *ret_size)
{
    CLEANUP_CLOSE int fd = open(local(path, ""), O_RDONLY);
    char *data = malloc((size_t)count);
    ssize_t got = fd < 0 ? -1 : pread(fd, data, (size_t)count, offset);
    (void)g;
    if (got > 0 && strcmp(path, "/disk") == 0)
        got = read_disk(data, (size_t)got, offset);
    *ret_size = (size_t)got;
    if (got >= 0)
        return data;
    free(data);
    return failed();
}

static char **
list(void *g, const char *directory)
{
    struct dirent **entries;
    int count = scandir(local(directory, ""), &entries, NULL, alphasort);
    char **names = count < 0 ? failed() : calloc((size_t)count + 1, sizeof *names);
    (void)g;
    for (int i = 0, kept = 0; i < count; free(entries[i++]))
        if (names && strcmp(entries[i]->d_name, ".") && strcmp(entries[i]->d_name, ".."))
            names[kept++] = strdup(entries[i]->d_name);
    if (count >= 0)
        free(entries);
    return names;
}

static struct guestfs_status
describe(const char *path, int flags)
{
    struct stat st;
    if (fstatat(AT_FDCWD, path, &st, flags))
        return (struct guestfs_status){ .inode = -1 };
    return (struct guestfs_status){
        .mode = st.st_mode, .uid = st.st_uid, .size = st.st_size, .mtime = { st.st_mtime }
    };
}

static struct guestfs_status *
status_of(void *g, const char *path)
{
    struct guestfs_status status = describe(local(path, ""), 0);
    struct guestfs_status *copy = status.inode < 0 ? failed() : malloc(sizeof status);
    (void)g;
    if (copy)
        *copy = status;
    return copy;
}

static size_t
count_of(char *const *names)
{
    size_t count = 0;
    while (names[count])
        count++;
    return count;
}

static struct guestfs_statuses *
statuses_of(void *g, const char *directory, char *const *names)
{
    struct guestfs_statuses *all = malloc(sizeof *all + count_of(names) * sizeof *all->items);
    (void)g;
    if (!all)
        return failed();
    *all = (struct guestfs_statuses){ (uint32_t)count_of(names), (void *)(all + 1) };
    for (size_t i = 0; names[i]; i++)
        all->items[i] = describe(local(directory, names[i]), AT_SYMLINK_NOFOLLOW);
    return all;
}

static char **
targets_of(void *g, const char *directory, char *const *names)
{
    char **targets = calloc(count_of(names) + 1, sizeof *targets);
    (void)g;
    for (size_t i = 0; targets && names[i]; i++) {
        char target[PATH_MAX] = "";
        (void)!readlink(local(directory, names[i]), target, sizeof target - 1);
        targets[i] = strdup(target);
    }
    return targets;
}

/* The calling convention lets each ignore its further arguments. */
/* clang-format off */
#define EXPORT(name, type, ...) \
    __attribute__((visibility("default"))) type guestfs_##name(void *g, void *a, void *b, \
                                                               int64_t c, void *d); \
    type guestfs_##name(void *g, void *a, void *b, int64_t c, void *d) \
    { \
        (void)g, (void)a, (void)b, (void)c, (void)d; \
        return __VA_ARGS__; \
    }

EXPORT(create, void *, &disk)
EXPORT(set_error_handler, int, 0)
EXPORT(last_error, const char *, "failed")
EXPORT(last_errno, int, last_errno)
EXPORT(add_drive_opts, int, (drives++, 0))
EXPORT(launch, int, launch())
EXPORT(is_config, int, 0)
EXPORT(list_devices, void *, strings((const char *[]){
    "/dev/sda", drives > 1 ? "/dev/sdb" : NULL, NULL }))
EXPORT(list_filesystems, void *, strings((const char *[]){
    "/dev/sda1", "ext4", "/dev/sda2", "crypto_LUKS", "/dev/vg/swap", "swap",
    drives > 1 ? "/dev/sdb1" : NULL, "ext4", NULL }))
EXPORT(vfs_label, void *, strdup(strcmp(a, "/dev/sda1") ? "" : "<b>\033[2J"))
EXPORT(blockdev_getsize64, int64_t, 1 << 20)
EXPORT(mount_options, int, 0)
EXPORT(umount_all, int, 0)
EXPORT(ls, void *, list(g, a))
EXPORT(statns, void *, status_of(g, a))
EXPORT(free_statns, int, (free(g), 0))
EXPORT(lstatnslist, void *, statuses_of(g, a, b))
EXPORT(free_statns_list, int, (free(g), 0))
EXPORT(readlinklist, void *, targets_of(g, a, b))
EXPORT(pread, void *, read_file(g, a, (int)(intptr_t)b, c, d))
/* clang-format on */
