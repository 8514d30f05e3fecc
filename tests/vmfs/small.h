/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Included before everything when the trees are compiled with small nodes: see vmfs/format/limits.h. */
#ifndef BOTELLA_TESTS_VMFS_SMALL_H
#define BOTELLA_TESTS_VMFS_SMALL_H

#include <stddef.h>
#include <stdint.h>

#define VMFS_LIMITS
#define VMFS_LIMIT_EXTENTS         5u
#define VMFS_LIMIT_BRANCHES        4u
#define VMFS_LIMIT_INLINE_EXTENTS  3u
#define VMFS_LIMIT_DIR_BYTES       832u
#define VMFS_LIMIT_DIR_BRANCHES    4u
#define VMFS_LIMIT_INLINE_BYTES    300u
#define VMFS_LIMIT_RUNS            5u
#define VMFS_LIMIT_SNAPSHOTS       2u
#define VMFS_LIMIT_PUNCH           7u

/* A bad hash, so that names collide. */
uint64_t small_hash(const uint8_t key[16], const void *data, size_t size);
#define VMFS_DIR_HASH small_hash

#endif
