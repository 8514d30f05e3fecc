/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A directory of this host.  It is held open, so nothing lands below an unmounted mount point. */
#include "backup/target/driver.h"

#include "backup/target/listing.h"
#include "base/scope.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

struct directory {
    int fd;
};

static int
sync_parent(const struct directory *root, const char *path)
{
    char parent[DRIVER_PATH_SIZE];
    const char *slash = strrchr(path, '/');
    snprintf(parent, sizeof parent, "./%.*s", slash ? (int)(slash - path) : 0, path);
    CLEANUP_CLOSE int fd = openat(root->fd, parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -errno;

    /* EINVAL: the file system, CIFS for one, cannot flush directories. */
    if (fsync(fd) && errno != EINVAL)
        return -errno;
    return 0;
}

/* Whether 'path' is at or below 'mount_point', and nothing is mounted there. */
static bool
lacks_mount(const char *path, const char *mount_point)
{
    size_t length = strlen(mount_point);
    while (length && mount_point[length - 1] == '/')
        length--;
    if (!length || strncmp(path, mount_point, length) != 0 || (path[length] && path[length] != '/'))
        return false;

    struct statx status;
    if (statx(AT_FDCWD, mount_point, 0, 0, &status))
        return false;
    /* A kernel that does not report this attribute gets the benefit of the doubt. */
    return (status.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT) &&
           !(status.stx_attributes & STATX_ATTR_MOUNT_ROOT);
}

/* The mount point of a share that is not mounted would pass for an empty target. */
static int
check_mounted(struct driver_config *config)
{
    CLEANUP_FREE char *real = realpath(config->url.path, NULL);
    FILE *table = setmntent(_PATH_MNTTAB, "re");
    if (!table)
        return 0;

    char line[3 * PATH_MAX];
    struct mntent entry;
    int error = 0;
    while (!error && getmntent_r(table, &entry, line, sizeof line))
        if (lacks_mount(config->url.path, entry.mnt_dir) ||
            (real && lacks_mount(real, entry.mnt_dir)))
            error = target_fail(&config->detail, -ENOTCONN, "%s is in %s, but is not mounted",
                                entry.mnt_dir, _PATH_MNTTAB);

    endmntent(table);
    return error;
}

static int
directory_open(struct driver_config *config, void **ret_self)
{
    struct directory *root = malloc(sizeof *root);
    if (!root)
        return -ENOMEM;
    *ret_self = root;

    root->fd = open(*config->url.path ? config->url.path : "/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = root->fd < 0 ? -errno : 0;

    /* A missing mount is the better explanation of a missing directory. */
    int unmounted = check_mounted(config);
    return unmounted ? unmounted : error;
}

static void
directory_close(void *self)
{
    struct directory *root = self;
    scope_close(&root->fd);
    free(root);
}

static int
directory_write(void *self, const char *path, const void *data, size_t size)
{
    const struct directory *root = self;
    CLEANUP_CLOSE int fd = openat(root->fd, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return -errno;

    for (size_t done = 0; done < size;) {
        ssize_t count = TEMP_FAILURE_RETRY(write(fd, (const char *)data + done, size - done));
        if (count < 0)
            return -errno;
        done += (size_t)count;
    }

    if (fdatasync(fd))
        return -errno;
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* the memory is the guests' */
    return 0;
}

static int
directory_rename(void *self, const char *from, const char *to)
{
    const struct directory *root = self;
    return renameat(root->fd, from, root->fd, to) ? -errno : sync_parent(root, to);
}

static int
directory_read(void *self, const char *path, uint64_t offset, void *data, size_t size)
{
    const struct directory *root = self;
    CLEANUP_CLOSE int fd = openat(root->fd, path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return -errno;

    for (size_t done = 0; done < size;) {
        ssize_t count =
            TEMP_FAILURE_RETRY(pread(fd, (char *)data + done, size - done, (off_t)(offset + done)));
        if (count <= 0)
            return count ? -errno : -ENODATA;
        done += (size_t)count;
    }
    return 0;
}

static int
directory_size(void *self, const char *path, uint64_t *ret_size)
{
    const struct directory *root = self;
    struct stat status;
    if (fstatat(root->fd, path, &status, AT_EMPTY_PATH))
        return -errno;

    if (S_ISDIR(status.st_mode)) {
        bool is_removed_root = !*path && status.st_nlink == 0;
        return is_removed_root ? -ENOENT : -EISDIR;
    }
    *ret_size = (uint64_t)status.st_size;
    return 0;
}

static int
add_entries(DIR *directory, struct target_listing *listing)
{
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        if (!entry)
            return -errno;

        int error = listing_add(listing, entry->d_name, entry->d_type == DT_DIR, LISTING_UNKNOWN);
        if (error)
            return error;
    }
}

static int
directory_list(void *self, const char *path, struct target_listing *listing)
{
    const struct directory *root = self;
    int fd = openat(root->fd, *path ? path : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    DIR *directory = fdopendir(fd);
    if (!directory) {
        close(fd);
        return -ENOMEM;
    }

    int error = add_entries(directory, listing);
    closedir(directory);
    if (error || listing->count)
        return error;

    /* A root that has been removed reads as empty. */
    struct stat status;
    if (fstat(root->fd, &status) || status.st_nlink == 0)
        return -ENOENT;
    return 0;
}

static int
directory_unlink(void *self, const char *path)
{
    const struct directory *root = self;
    return unlinkat(root->fd, path, 0) ? -errno : sync_parent(root, path);
}

static int
directory_mkdir(void *self, const char *path)
{
    const struct directory *root = self;
    return mkdirat(root->fd, path, 0700) ? -errno : sync_parent(root, path);
}

static int
directory_rmdir(void *self, const char *path)
{
    const struct directory *root = self;
    return unlinkat(root->fd, path, AT_REMOVEDIR) ? -errno : 0;
}

const struct driver driver_directory = {
    .concurrent = true,
    .open = directory_open,
    .close = directory_close,
    .write = directory_write,
    .rename = directory_rename,
    .read = directory_read,
    .size = directory_size,
    .list = directory_list,
    .unlink = directory_unlink,
    .mkdir = directory_mkdir,
    .rmdir = directory_rmdir,
};
