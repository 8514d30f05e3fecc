/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A read batch on a mounted volume.  Every path lookup normally asks the LUN whether another host
 * has changed each directory.  Within a batch, this thread's lookups and stat calls only need to
 * see what other hosts had done when it began, so each directory is checked once.  Changes made on
 * this host are always seen.  Do not use it for what must be read after taking a lock.
 *
 * These calls do nothing on other filesystems, or without CAP_SYS_ADMIN.
 */
#ifndef BOTELLA_BASE_READ_BATCH_H
#define BOTELLA_BASE_READ_BATCH_H

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/xattr.h>

#define READ_BATCH_BEGIN "trusted.botella.batch-begin"
#define READ_BATCH_JOIN "trusted.botella.batch-join:" /* followed by an instant */
#define READ_BATCH_END "trusted.botella.batch-end"
#define READ_BATCH_FOLDER "trusted.botella.batch-folder:" /* followed by a path */

/* QEMU's user needs no batch on the way to the disks of a guest that runs on this host: botellad
 * has walked those directories before, and their names cannot change while the guest runs. */
#define READ_BATCH_QEMU_UID 74210
#define READ_BATCH_ZONE_UID_FIRST 2100000000U /* likewise the users of zones */
#define READ_BATCH_ZONE_UIDS (1U << 24)

static inline void
read_batch_begin(const char *mount_point)
{
    (void)getxattr(mount_point, READ_BATCH_BEGIN, NULL, 0);
}

/* Within a batch: moves its beginning back to 'began_ns' (clock_now_ns()), so that all threads
 * that name this instant share one check of each directory.  A stale instant is ignored. */
static inline void
read_batch_join(const char *mount_point, uint64_t began_ns)
{
    char name[64];
    snprintf(name, sizeof name, READ_BATCH_JOIN "%" PRIu64, began_ns);
    (void)getxattr(mount_point, name, NULL, 0);
}

/* Within a batch: checks the guest's folder, the path to it and its files in parallel.  From now
 * on the batch also covers opening and reading files. */
static inline void
read_batch_guest(const char *mount_point, const char *guest)
{
    char name[256];
    snprintf(name, sizeof name, READ_BATCH_FOLDER "vms/%.200s", guest);
    (void)getxattr(mount_point, name, NULL, 0);
}

static inline void
read_batch_end(const char *mount_point)
{
    (void)getxattr(mount_point, READ_BATCH_END, NULL, 0);
}

#endif
