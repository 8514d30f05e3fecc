/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/inode/hot_map.h"

#include "base/scope.h"
#include "vmfs/inode/xattr.h"
#include "vmfs/space/metamap.h"

#include <endian.h>
#include <urcu/urcu-bp.h>

/* The thread sanitizer does not see what liburcu orders. */
#ifdef __SANITIZE_THREAD__
#include <sanitizer/tsan_interface.h>
#define NOTE_LEFT(map) __tsan_release(map)
#define NOTE_ALONE(map) __tsan_acquire(map)
#else
#define NOTE_LEFT(map) (void)(map)
#define NOTE_ALONE(map) (void)(map)
#endif

#define EXTENTS_MAX 4096U
#define MISSES_MIN 64U
#define MISSES_PER_LOOKUP 16U /* so copying costs a sixteenth of the lookups at worst */

struct vmfs_hot_map {
    uint64_t sequence; /* of the lock: another host may have changed the file since */
    uint64_t size;
    unsigned count;
    struct hot_extent {
        uint64_t logical, physical;
        uint32_t length;
        bool writable;
    } extents[];
};

static uint64_t
sequence_of(const struct vmfs_inode *inode)
{
    return __atomic_load_n(&inode->lock->cached_sequence, __ATOMIC_RELAXED);
}

/* Returns the last extent that begins at or before 'cluster', or NULL. */
static const struct hot_extent *
extent_at_or_before(const struct vmfs_hot_map *map, uint64_t cluster)
{
    unsigned low = 0, high = map->count;
    while (low < high) {
        unsigned middle = (low + high) / 2;
        if (map->extents[middle].logical <= cluster)
            low = middle + 1;
        else
            high = middle;
    }
    return low ? &map->extents[low - 1] : NULL;
}

static bool
search(const struct vmfs_hot_map *map, const struct vmfs_io *io, struct vmfs_extent *ret_extent)
{
    const struct vmfs_volume *vol = io->inode->vol;
    uint64_t first = io->offset >> vol->super.cluster_shift;
    uint64_t last = (io->offset + io->size - 1) >> vol->super.cluster_shift;

    const struct hot_extent *found = extent_at_or_before(map, first);
    if (!found || last >= found->logical + found->length || io->offset + io->size > map->size)
        return false;
    if (io->write && !found->writable)
        return false;
    if (map->sequence != sequence_of(io->inode))
        return false;

    *ret_extent = (struct vmfs_extent){ .logical = found->logical,
                                        .length = found->length,
                                        .physical = found->physical,
                                        .mask = vmfs_mask_full(vol),
                                        .in_place = found->writable };
    return true;
}

bool
vmfs_hot_map_find(const struct vmfs_io *io, struct vmfs_extent *ret_extent)
{
    if (!io->inode->hot_map)
        return false;

    urcu_bp_read_lock();
    struct vmfs_hot_map *map = io->inode->hot_map;
    bool found = map && search(map, io, ret_extent);
    NOTE_LEFT(io->inode);
    urcu_bp_read_unlock();
    return found;
}

static void
retire(struct vmfs_inode *inode, struct vmfs_hot_map *map)
{
    if (!map)
        return;
    urcu_bp_synchronize_rcu();
    NOTE_ALONE(inode);
    free(map);
}

/* Stops at the first part of the tree that is not in memory.  Returns how many lookups it made. */
static unsigned
fill(struct vmfs_hot_map *map, const struct vmfs_tree *tree)
{
    uint64_t end = map->size >> tree->vol->super.cluster_shift;
    bool plain = vmfs_rights_are_lost(tree, true) == 0; /* a write has no rights to remove */
    struct vmfs_extent extent;
    unsigned lookups = 0;

    for (uint64_t at = 0; at < end && lookups < EXTENTS_MAX; at += extent.length, lookups++) {
        if (vmfs_extents_lookup(tree, at, end - at, &extent))
            break;
        if (!extent.physical || extent.mask != vmfs_mask_full(tree->vol))
            continue;

        bool writable = plain && extent.in_place &&
                        vmfs_metamap_ask(tree->vol, extent.physical, extent.length, false) == 0;
        map->extents[map->count++] = (struct hot_extent){
            .logical = at,
            .physical = extent.physical,
            .length = (uint32_t)extent.length,
            .writable = writable,
        };
    }
    return lookups;
}

void
vmfs_hot_map_missed(const struct vmfs_access *access)
{
    struct vmfs_inode *inode = access->inode;
    if (++inode->hot_misses != MISSES_MIN + MISSES_PER_LOOKUP * inode->hot_lookups)
        return;

    struct vmfs_hot_map *map = malloc(sizeof *map + EXTENTS_MAX * sizeof map->extents[0]);
    if (!map)
        return;
    *map = (struct vmfs_hot_map){
        .sequence = sequence_of(inode),
        .size = le64toh(access->tree.inode->inode->size),
    };
    inode->hot_lookups = fill(map, &access->tree);

    struct vmfs_hot_map *fitted = realloc(map, sizeof *map + map->count * sizeof map->extents[0]);
    retire(inode, atomic_exchange(&inode->hot_map, fitted ? fitted : map));
    inode->hot_misses = 0;
}

void
vmfs_hot_map_drop(struct vmfs_inode *inode)
{
    inode->hot_misses = 0;
    retire(inode, atomic_exchange(&inode->hot_map, NULL));
}
