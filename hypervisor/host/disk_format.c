/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/host/disk_format.h"

#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define SECTOR 512
#define TAIL_BYTES (1 << 20) /* of a disk that has grown: must be zeros */
#define MAGIC(text) text, sizeof(text) - 1

static const struct {
    struct disk_format format;
    size_t offset;
    const char *magic;
    size_t size;
} known[] = {
    { { "qcow", "qcow" }, 0, MAGIC("QFI\xfb\0\0\0\1") },
    { { "qcow2", "qcow2" }, 0, MAGIC("QFI\xfb") },
    { { "QED", "qed" }, 0, MAGIC("QED\0") },
    { { "VMDK", "vmdk" }, 0, MAGIC("KDMV") },
    { { "VMDK", "vmdk" }, 0, MAGIC("COWD") },
    { { "VMDK", "vmdk" }, 0, MAGIC("\xbe\xba\xfe\xca\0\0\0\0") },
    { { "VMDK", "vmdk" }, 0, MAGIC("# Disk DescriptorFile") },
    { { "VHDX", "vhdx" }, 0, MAGIC("vhdxfile") },
    { { "VHD", "vpc" }, 0, MAGIC("conectix") },
    { { "VDI", "vdi" }, 64, MAGIC("\x7f\x10\xda\xbe") },
    { { "Parallels", "parallels" }, 0, MAGIC("WithoutFreeSpace") },
    { { "Parallels", "parallels" }, 0, MAGIC("WithouFreSpacExt") },
    { { "gzip", NULL }, 0, MAGIC("\x1f\x8b\x08") },
    { { "bzip2", NULL }, 4, MAGIC("1AY&SY") },
    { { "xz", NULL }, 0, MAGIC("\3757zXZ\0") },
    { { "zstd", NULL }, 0, MAGIC("\x28\xb5\x2f\xfd") },
    { { "zip", NULL }, 0, MAGIC("PK\3\4") },
    { { "7z", NULL }, 0, MAGIC("7z\xbc\xaf\x27\x1c") },
    { { "tar or OVA", NULL }, 257, MAGIC("ustar") },
    { { "VMA", NULL }, 0, MAGIC("VMA\0") },
};

/* The sizes in DISK_FORMAT_MARK. */
struct mark {
    long long smallest, largest;
};

static bool
read_mark(const char *path, struct mark *ret_mark)
{
    char text[64] = "";
    if (lgetxattr(path, DISK_FORMAT_MARK, text, sizeof text - 1) <= 0)
        return false;

    char *end;
    ret_mark->smallest = strtoll(text, &end, 10);
    ret_mark->largest = strtoll(end, &end, 10);
    return !*end;
}

static const struct disk_format *
format_of_sector(int fd, off_t offset)
{
    char sector[SECTOR] = "";
    if (pread(fd, sector, sizeof sector, offset) <= 0)
        return NULL;
    for (size_t i = 0; i < ARRAY_SIZE(known); i++)
        if (!memcmp(sector + known[i].offset, known[i].magic, known[i].size))
            return &known[i].format;
    return NULL;
}

static bool
has_data_at(int fd, off_t offset)
{
    CLEANUP_FREE char *data = malloc(TAIL_BYTES);

    ssize_t size = data ? pread(fd, data, TAIL_BYTES, offset) : 0;
    while (size > 0 && !data[size - 1])
        size--;
    return size > 0;
}

const struct disk_format *
disk_format_detect(const char *path)
{
    struct mark mark = { 0 };
    struct stat st;
    if (lstat(path, &st) || !S_ISREG(st.st_mode))
        return NULL;

    /* A disk that a guest has used is raw, unless the guest cannot have caused what it is now:
     * smaller than ever, or larger with data in the new part. */
    bool used = read_mark(path, &mark) && st.st_size >= mark.smallest;
    if (used && st.st_size <= mark.largest)
        return NULL;
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || (used && !has_data_at(fd, mark.largest)))
        return NULL;

    const struct disk_format *format = format_of_sector(fd, 0);
    if (format || st.st_size <= SECTOR)
        return format;

    /* A fixed-size VHD has only a footer. */
    format = format_of_sector(fd, st.st_size - SECTOR);
    return format && !strcmp(format->name, "VHD") ? format : NULL;
}

int
disk_format_mark(const char *path)
{
    struct mark mark;
    struct stat st;
    if (lstat(path, &st))
        return -errno;

    if (!read_mark(path, &mark))
        mark = (struct mark){ .smallest = st.st_size, .largest = st.st_size };
    else if (st.st_size < mark.smallest)
        mark.smallest = st.st_size;
    else if (st.st_size > mark.largest)
        mark.largest = st.st_size;
    else
        return 0;

    char text[64];
    int size = snprintf(text, sizeof text, "%lld %lld", mark.smallest, mark.largest);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    if (fsetxattr(fd, DISK_FORMAT_MARK, text, (size_t)size, 0))
        return -errno;
    return fsync(fd) ? -errno : 0;
}
