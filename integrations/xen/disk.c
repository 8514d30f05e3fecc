/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "integrations/xen/disk.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/file_use.h"
#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/loop.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define SECTOR 512
/* The kernel closes the file of a detached loop device asynchronously. */
#define RELEASE_MS 2000
#define RETRY_MS 50

/* QEMU's image locks (vmfs/flock/image.h). */
enum { BYTE_WRITES = 101, BYTE_DENIES_WRITES = 201 };

static bool
is_volume(dev_t device)
{
    CLEANUP_FREE char *line = NULL;
    char number[32];
    size_t size = 0;
    bool found = false;
    FILE *mounts = fopen("/proc/self/mountinfo", "re");
    if (!mounts)
        return false;
    snprintf(number, sizeof number, " %u:%u /", major(device), minor(device));
    while (!found && getline(&line, &size, mounts) > 0)
        found = strstr(line, number) && strstr(line, " - fuse.botella ");
    (void)fclose(mounts);
    return found;
}

int
disk_find(struct disk *disk, const char *target, struct why *why)
{
    struct stat st;
    if (*target != '/')
        return WHY(why, -EINVAL, "the target \"%s\" is not an absolute path", target);
    if (!realpath(target, disk->path) || stat(disk->path, &st))
        return WHY_ERRNO(why, target);
    if (!S_ISREG(st.st_mode) || !is_volume(st.st_dev))
        return WHY(why, -EINVAL,
                   "%s is not a file on a Botella volume: mount the volume, or remove "
                   "script=block-botella from this disk",
                   target);
    if (disk->writable && !(st.st_mode & 0222))
        return WHY(why, -EACCES, "%s is read-only: use access=ro, or a clone of it", target);
    return 0;
}

static int
lock_byte(const struct disk *disk, off_t byte)
{
    return fcntl(disk->file, F_OFD_SETLK,
                 &(struct flock){ .l_type = F_RDLCK, .l_start = byte, .l_len = 1 });
}

static int
test_byte(const struct disk *disk, off_t byte)
{
    struct flock lock = { .l_type = F_WRLCK, .l_start = byte, .l_len = 1 };
    if (fcntl(disk->file, F_OFD_GETLK, &lock))
        return -errno;
    return lock.l_type == F_UNLCK ? 0 : -EWOULDBLOCK;
}

static int
open_image(struct disk *disk, struct why *why)
{
    disk->file = open(disk->path, (disk->writable ? O_RDWR : O_RDONLY) | O_CLOEXEC);
    if (disk->file < 0)
        return WHY_ERRNO(why, disk->path);
    if (lock_byte(disk, BYTE_DENIES_WRITES) || (disk->writable && lock_byte(disk, BYTE_WRITES)))
        return WHY(why, -errno, "cannot lock %s: %m", disk->path);
    return 0;
}

static int
try_lock(const struct disk *disk)
{
    /* ENOLCK: the lock has no room for another reading host. */
    if (flock(disk->file, (disk->writable ? LOCK_EX : LOCK_SH) | LOCK_NB) &&
        (disk->writable || errno != ENOLCK))
        return -errno;
    int error = test_byte(disk, BYTE_WRITES);
    return error || !disk->writable ? error : test_byte(disk, BYTE_DENIES_WRITES);
}

int
disk_open_unused(struct disk *disk, struct why *why)
{
    /* This also finds writers that take no lock, such as Xen's own disk backends. */
    int error = disk->writable ? file_check_unused(disk->path, why->text, sizeof why->text) : 0;
    if (!error)
        error = open_image(disk, why);
    if (error)
        return error;
    uint64_t deadline_ms = array_time_ms() + RELEASE_MS;
    while ((error = try_lock(disk)) == -EWOULDBLOCK && array_time_left_ms(deadline_ms)) {
        array_time_ask_fd(disk->file);
        clock_sleep_ms(RETRY_MS);
    }
    if (error == -EWOULDBLOCK)
        return WHY(why, -EBUSY, "%s is in use: stop the domain or program that has locked it",
                   disk->path);
    return error ? WHY(why, error, "cannot lock %s: %s", disk->path, bot_strerror(error)) : 0;
}

int
disk_open_incoming(struct disk *disk, struct why *why)
{
    int error = open_image(disk, why);
    if (error)
        return error;
    if (!flock(disk->file, LOCK_SH | LOCK_NB))
        return WHY(why, BOT_EREFUSED,
                   "the source of the migration has no lock on %s: its host was fenced, or it "
                   "uses another file; shut the domain down there and start it here",
                   disk->path);
    return errno == EWOULDBLOCK ? 0 : WHY(why, -errno, "cannot lock %s: %m", disk->path);
}

int
disk_await_lock(const struct disk *disk, struct why *why)
{
    if (TEMP_FAILURE_RETRY(flock(disk->file, LOCK_EX)))
        return WHY(why, -errno, "cannot lock %s: %m", disk->path);
    /* udev or the device model may have read through the device's page cache before the source's
     * last write.  The volume itself has no cache. */
    return ioctl(disk->loop, BLKFLSBUF, 0) ? WHY_ERRNO(why, disk->device) : 0;
}

/* O_DIRECT lets requests run in parallel, but on a LUN with 4 KiB blocks it rejects sectors. */
static bool
accepts_direct_sectors(const struct disk *disk)
{
    _Alignas(4096) char sector[SECTOR];
    CLEANUP_CLOSE int fd = open(disk->path, O_RDONLY | O_DIRECT | O_CLOEXEC);
    return fd >= 0 && pread(fd, sector, SECTOR, SECTOR) == SECTOR;
}

int
disk_attach(struct disk *disk, struct why *why)
{
    bool direct = accepts_direct_sectors(disk) && !fcntl(disk->file, F_SETFL, O_DIRECT);
    unsigned flags = (direct ? LO_FLAGS_DIRECT_IO : 0) | (disk->writable ? 0 : LO_FLAGS_READ_ONLY);
    disk->loop = loop_attach_file(disk->file, flags, disk->device, why);
    return MIN_OF(disk->loop, 0);
}

int
disk_keep(const struct disk *disk, struct why *why)
{
    const struct loop_info64 without_autoclear = { 0 };
    return ioctl(disk->loop, LOOP_SET_STATUS64, &without_autoclear) ? WHY_ERRNO(why, disk->device)
                                                                    : 0;
}

int
disk_detach(const char *device, struct why *why)
{
    CLEANUP_CLOSE int fd = open(device, O_RDONLY | O_CLOEXEC);
    return fd < 0 || (ioctl(fd, LOOP_CLR_FD, 0) && errno != ENXIO) ? WHY_ERRNO(why, device) : 0;
}

/* LOOP_GET_STATUS64 would access the volume, which may be suspended or lost. */
bool
disk_is_detaching(const struct disk *disk)
{
    char path[LOOP_PATH_SIZE + 32], flag;
    snprintf(path, sizeof path, "/sys/block/%s/loop/autoclear", disk->device + strlen("/dev/"));
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd >= 0 && read(fd, &flag, 1) == 1 && flag == '1';
}
