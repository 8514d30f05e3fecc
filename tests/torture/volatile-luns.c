/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * File LUNs behind a volatile write cache, as a FUSE filesystem.
 *
 *      volatile-luns DIRECTORY MOUNT-POINT SEED
 *
 * Writes and punched holes go to the files in DIRECTORY at once.  For each sector that was changed
 * without O_DSYNC since the last fsync(), one earlier content is kept.  SIGUSR1 cuts the power just
 * before one of the next flushes: a random part of those sectors reverts, and the program exits.
 */
#define FUSE_USE_VERSION 314

#include "base/text.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <fuse.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SECTOR 512
#define SECTORS_MAX (8 << 20)
#define LUNS_MAX 4

struct undo {
    off_t sector;
    char data[SECTOR];
};

struct cached_lun {
    char path[64];
    int fd;
    struct undo *undo;
    uint32_t count, capacity;
    uint32_t *position; /* by sector: 1 + its index in 'undo', or 0 if it is durable */
};

static struct cached_lun luns[LUNS_MAX];
static volatile sig_atomic_t cut_requested;
static unsigned seed;

static bool
chance(int percent)
{
    return rand_r(&seed) % 100 < percent;
}

static int
result_of(ssize_t result)
{
    return result < 0 ? -errno : (int)result;
}

/* The cache may have written back any earlier version of a sector. */
static void
remember(struct cached_lun *lun, off_t offset, size_t size)
{
    bool written_back = chance(30);
    for (off_t at = offset; at < offset + (off_t)size; at += SECTOR) {
        uint32_t *position = &lun->position[at / SECTOR];
        if (*position && !written_back)
            continue;
        if (lun->count == lun->capacity) {
            lun->capacity = 2 * lun->capacity + 1024;
            lun->undo = reallocarray(lun->undo, lun->capacity, sizeof *lun->undo);
            if (!lun->undo)
                err(1, "%s", lun->path);
        }
        if (!*position)
            *position = ++lun->count;
        struct undo *undo = &lun->undo[*position - 1];
        undo->sector = at / SECTOR;
        if (pread(lun->fd, undo->data, SECTOR, at) != SECTOR)
            err(1, "%s", lun->path);
    }
}

/* Whole blocks of 4 KiB are lost or kept, and a few are torn. */
static void
cut_power(void)
{
    static const int percents[] = { 100, 90, 50, 10 };
    int percent = percents[rand_r(&seed) % 4];
    unsigned lost = 0;
    bool loses = true;
    for (struct cached_lun *lun = luns; lun < luns + LUNS_MAX; lun++) {
        for (uint32_t n = 0; n < lun->count; n++) {
            const struct undo *undo = &lun->undo[n];
            if (undo->sector % 8 == 0 || chance(2))
                loses = chance(percent);
            if (!loses || lun->position[undo->sector] != n + 1)
                continue;
            if (pwrite(lun->fd, undo->data, SECTOR, undo->sector * SECTOR) != SECTOR)
                err(1, "%s", lun->path);
            lost++;
        }
    }
    printf("%u\n", lost);
    exit(0);
}

/* Most flushes follow a heartbeat.  A cut is more likely when there is more to lose. */
static void
before_flush(const struct cached_lun *lun)
{
    if (cut_requested && chance(lun->count > 16 ? 20 : 1))
        cut_power();
}

static int
on_getattr(const char *path, struct stat *status, struct fuse_file_info *file)
{
    (void)file;
    return result_of(lstat(path[1] ? path + 1 : ".", status));
}

static int
on_readlink(const char *path, char *target, size_t size)
{
    memset(target, 0, size);
    return readlink(path + 1, target, size - 1) < 0 ? -errno : 0;
}

static int
on_open(const char *path, struct fuse_file_info *file)
{
    for (file->fh = 0; file->fh < LUNS_MAX; file->fh++) {
        struct cached_lun *lun = &luns[file->fh];
        if (!lun->position) {
            text_copy(lun->path, path);
            lun->fd = open(path + 1, O_RDWR | O_CLOEXEC);
            lun->position = calloc(SECTORS_MAX, sizeof *lun->position);
            if (lun->fd < 0 || !lun->position)
                err(1, "%s", path);
        }
        if (strcmp(lun->path, path) == 0)
            return 0;
    }
    return -EMFILE;
}

static int
on_read(const char *path, char *data, size_t size, off_t offset, struct fuse_file_info *file)
{
    (void)path;
    return result_of(pread(luns[file->fh].fd, data, size, offset));
}

static bool
is_valid(off_t offset, off_t size)
{
    return (offset | size) % SECTOR == 0 && (offset + size) / SECTOR <= SECTORS_MAX;
}

static int
on_write(const char *path, const char *data, size_t size, off_t offset, struct fuse_file_info *file)
{
    struct cached_lun *lun = &luns[file->fh];
    (void)path;
    if (!is_valid(offset, (off_t)size))
        return -EINVAL;
    remember(lun, offset, size);
    int result = result_of(pwrite(lun->fd, data, size, offset));
    if (file->flags & O_DSYNC) {
        before_flush(lun);
        memset(&lun->position[offset / SECTOR], 0, size / SECTOR * sizeof *lun->position);
    }
    return result;
}

static int
on_fallocate(const char *path, int mode, off_t offset, off_t size, struct fuse_file_info *file)
{
    (void)path;
    if (!is_valid(offset, size))
        return -EINVAL;
    remember(&luns[file->fh], offset, (size_t)size);
    return result_of(fallocate(luns[file->fh].fd, mode, offset, size));
}

static int
on_fsync(const char *path, int data_only, struct fuse_file_info *file)
{
    struct cached_lun *lun = &luns[file->fh];
    (void)path, (void)data_only;
    before_flush(lun);
    while (lun->count)
        lun->position[lun->undo[--lun->count].sector] = 0;
    return 0;
}

static void *
on_init(struct fuse_conn_info *connection, struct fuse_config *config)
{
    (void)connection;
    config->use_ino = config->direct_io = 1; /* the inode number is the LUN's identity */
    config->attr_timeout = 0;                /* the LUN may grow */
    return NULL;
}

static void
on_signal(int number)
{
    (void)number;
    cut_requested = 1;
}

static int
on_truncate(const char *path, off_t size, struct fuse_file_info *info)
{
    (void)info;
    return truncate(path + 1, size) ? -errno : 0;
}

int
main(int argc, char **argv)
{
    static const struct fuse_operations operations = {
        .init = on_init,
        .getattr = on_getattr,
        .readlink = on_readlink,
        .open = on_open,
        .read = on_read,
        .write = on_write,
        .fallocate = on_fallocate,
        .fsync = on_fsync,
        .truncate = on_truncate,
    };
    uint64_t number;
    if (argc != 4 || text_u64(argv[3], &number) < 0)
        errx(2, "usage: volatile-luns DIRECTORY MOUNT-POINT SEED");
    seed = (unsigned)number;
    struct fuse_args args = FUSE_ARGS_INIT(1, argv);
    struct fuse *fuse = fuse_new(&args, &operations, sizeof operations, NULL);
    if (!fuse || chdir(argv[1]) < 0 || signal(SIGUSR1, on_signal) == SIG_ERR ||
        fuse_mount(fuse, argv[2]) < 0)
        err(1, "cannot mount %s on %s", argv[1], argv[2]);
    return fuse_loop(fuse) != 0;
}
