/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tells image formats and archives from raw disks.
 *
 * A guest can write any header to its own disk, so the content of a disk that a guest has used
 * proves nothing.  Such a disk is marked with an extended attribute, which clones and `cp -a`
 * keep.  It holds the smallest and the largest size that the disk was started with: a guest cannot
 * change the size, so an image that was copied over a marked disk is still noticed.
 *
 * File I/O on a volume: not for the thread of a loop.
 */
#ifndef BOTELLA_HYPERVISOR_HOST_DISK_FORMAT_H
#define BOTELLA_HYPERVISOR_HOST_DISK_FORMAT_H

#include "base/err.h"

#define DISK_FORMAT_MARK "user.botella.raw"

struct disk_format {
    const char *name; /* for people */
    const char *qemu; /* for qemu-img -f; NULL: an archive, to be unpacked */
};

/* Returns the format of the file; NULL if it is raw, was used as raw, or cannot be read. */
const struct disk_format *disk_format_detect(const char *path);
/* Marks the file as used by a guest, durably.  Returns 0 or a negative errno. */
int disk_format_mark(const char *path) BOT_CHECK_RESULT;

#endif
