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
 * The second WRITE would undo the first.  The baseline therefore notes which bytes write() has made
 * stale, and the second WRITE leaves those out unless the map has changed them.
 *
 * All other bytes are written, changed or not, as is a page without a baseline.  A program may have
 * stored the value that a byte already had in the map, while another host has put a different one
 * into the file.  Leaving that byte out would mix two versions of the page.
 *
 * Asking the kernel to drop the page is no alternative: that call waits uninterruptibly for other
 * requests, so a daemon killed in it would never exit and could not be restarted.
 */
#ifndef BOTELLA_VMFS_DATA_BASELINE_H
#define BOTELLA_VMFS_DATA_BASELINE_H

#include "vmfs/vmfs.h"

#include <sys/queue.h>

#define VMFS_BASELINE_BYTES 4096u /* of one page */
#define VMFS_BASELINES_MAX 8192u  /* the least recently used one is dropped */

struct vmfs_baselines;

/* A write that bypasses the page cache, while it is under way. */
struct vmfs_uncached {
    const struct vmfs_io *io;
    LIST_ENTRY(vmfs_uncached) link;
};

/* NULL: out of memory. */
struct vmfs_baselines *vmfs_baselines_new(void);
void vmfs_baselines_free(struct vmfs_baselines *all);

/* Before the read 'io' for the page cache begins, so that no write() during it is missed. */
void vmfs_baselines_expect(struct vmfs_baselines *all, const struct vmfs_io *io);
/* It has returned 'result' bytes, and the rest is zero; or an error.  Does no I/O. */
void vmfs_baselines_fill(struct vmfs_baselines *all, const struct vmfs_io *io, ssize_t result);
/* Around the write 'io', which bypasses the page cache.  'has_run': it was not withdrawn. */
void vmfs_baselines_uncached_begin(struct vmfs_baselines *all, struct vmfs_uncached *write,
                                   const struct vmfs_io *io);
void vmfs_baselines_uncached_end(struct vmfs_baselines *all, struct vmfs_uncached *write,
                                 bool has_run);
/* The kernel changes the cached page at 'offset' by itself. */
void vmfs_baselines_drop(struct vmfs_baselines *all, struct vmfs_inode *inode, uint64_t offset);
/* Whether some page of 'io' has a baseline. */
bool vmfs_baselines_cover(struct vmfs_baselines *all, const struct vmfs_io *io);
/* Like vmfs_io_run(), for a write from the page cache. */
ssize_t vmfs_baselines_write(struct vmfs_baselines *all, const struct vmfs_io *io) BOT_CHECK_RESULT;

#endif
