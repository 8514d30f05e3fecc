/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Baselines: what the pages of memory maps contained when the kernel last read or wrote them.
 *
 * write() bypasses the page cache.  The kernel drops the cached page first, but a program that uses
 * the map can fault it in again before the write is carried out:
 *
 *      write()   drops the page ............. WRITE byte 0
 *      map                       READ page ................ stores byte 3000, WRITE whole page
 *
 * The second WRITE would undo the first.  It is therefore compared with the baseline, and only the
 * bytes that differ are written.  A page without a baseline is written whole.
 *
 * Asking the kernel to drop the page is no alternative: that call waits uninterruptibly for other
 * requests, so a daemon killed in it would never exit and could not be restarted.
 */
#ifndef BOTELLA_VMFS_DATA_BASELINE_H
#define BOTELLA_VMFS_DATA_BASELINE_H

#include "vmfs/vmfs.h"

#define VMFS_BASELINE_BYTES 4096u /* of one page */
#define VMFS_BASELINES_MAX 8192u  /* the least recently used one is dropped */

struct vmfs_baselines;

/* NULL: out of memory. */
struct vmfs_baselines *vmfs_baselines_new(void);
void vmfs_baselines_free(struct vmfs_baselines *all);

/* The read 'io' for the page cache has returned 'length' bytes; the rest is zero.  Does no I/O. */
void vmfs_baselines_fill(struct vmfs_baselines *all, const struct vmfs_io *io, size_t length);
/* The kernel changes the cached page at 'offset' by itself. */
void vmfs_baselines_drop(struct vmfs_baselines *all, struct vmfs_inode *inode, uint64_t offset);
/* Whether some page of 'io' has a baseline. */
bool vmfs_baselines_cover(struct vmfs_baselines *all, const struct vmfs_io *io);
/* Like vmfs_io_run(), for a write from the page cache. */
ssize_t vmfs_baselines_write(struct vmfs_baselines *all, const struct vmfs_io *io) BOT_CHECK_RESULT;

#endif
