/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * QEMU's image locks among the byte-range locks of a file.  No state, no I/O.
 *
 * QEMU takes a read lock on byte 100 + N for each permission N that it uses, and on byte 200 + N
 * for each that it denies to others.  It then tests the opposite bytes with F_OFD_GETLK and gives
 * up if one is locked.  Writing is permission 1, and its two bytes are all that other hosts need:
 *
 *                                    101   201
 *      writer                         x     x
 *      writer with share-rw           x
 *      reader                               x
 *      reader with force-share, or an inactive end of a live migration: neither
 *
 * A read lock is an image lock if it lies within one of the two ranges.  All other locks are plain.
 */
#ifndef BOTELLA_VMFS_FLOCK_IMAGE_H
#define BOTELLA_VMFS_FLOCK_IMAGE_H

#include "vmfs/flock/spans.h"

enum { VMFS_IMAGE_WRITES = 1, VMFS_IMAGE_DENIES_WRITES = 2 };

/* Whether 'flock' takes an image lock, or tests for one. */
bool vmfs_image_is_meant(const struct vmfs_flock *flock);
/* The VMFS_IMAGE_* that 'flock' takes or tests. */
unsigned vmfs_image_wanted(const struct vmfs_flock *flock);
/* Those that are held, after the bytes of 'unlocked' (may be NULL) are unlocked. */
unsigned vmfs_image_held(const struct vmfs_spans *spans, const struct vmfs_span *unlocked);
/* The most that any plain lock has, after vmfs_spans_set() of 'what' (may be NULL).  What is left
 * of a plain lock counts as plain, wherever it lies. */
enum vmfs_flock_mode vmfs_image_plain_mode(const struct vmfs_spans *spans,
                                           const struct vmfs_span *what);
/* What F_GETLK reports if other hosts hold 'image', which is not 0. */
struct vmfs_span vmfs_image_blocker(unsigned image);

#endif
