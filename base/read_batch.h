/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A read batch on a mounted volume.  Every path lookup normally asks the LUN whether another host
 * has changed each directory.  Within a batch, this thread's lookups and stat calls only need to
 * see what other hosts had done when it began, so each directory is checked once.  Changes made on
 * this host are always seen.  Do not use it for what must be read after taking a lock.
 *
 * Both calls do nothing on other filesystems, or without CAP_SYS_ADMIN.
 */
#ifndef BOTELLA_BASE_READ_BATCH_H
#define BOTELLA_BASE_READ_BATCH_H

#include <stddef.h>
#include <sys/xattr.h>

#define READ_BATCH_BEGIN "trusted.botella.batch-begin"
#define READ_BATCH_END "trusted.botella.batch-end"

static inline void
read_batch_begin(const char *mount_point)
{
    (void)getxattr(mount_point, READ_BATCH_BEGIN, NULL, 0);
}

static inline void
read_batch_end(const char *mount_point)
{
    (void)getxattr(mount_point, READ_BATCH_END, NULL, 0);
}

#endif
