/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 *      parts[0]  parts[1]  parts[2]  ...       place of a group: part n has those of 2^n groups, and is made when first needed,
 *         0        1 2     3 4 5 6             so that readers need no lock while the volume grows
 *
 * What is known of a group are bits up to its last chunk or journal: nearly nothing, as these stand at its beginning.
 *
 * A chunk map that cannot be read, or is damaged, forbids nothing: guests in that group go on.
 */
#include "vmfs/space/metamap.h"

#include "base/log.h"
#include "base/scope.h"
#include "vmfs/format/bits.h"
#include "vmfs/format/geometry.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define PARTS 48u
#define READS 3u                    /* of a chunk map that its owner may be writing */

struct known {
    uint32_t end;                   /* no cluster of the group from this one on */
    uint8_t bits[];
};

struct place {
    _Atomic(struct known *) known;
};

struct vmfs_metamap {
    _Atomic(struct place *) parts[PARTS];
    _Atomic uint64_t told;          /* the inode that was last in the log */
};

int
vmfs_metamap_open(struct vmfs_volume *vol)
{
    vol->metamap = calloc(1, sizeof *vol->metamap);
    return vol->metamap ? 0 : -ENOMEM;
}

void
vmfs_metamap_close(struct vmfs_volume *vol)
{
    struct vmfs_metamap *map = vol->metamap;
    for (unsigned part = 0; map && part < PARTS; part++) {
        struct place *places = map->parts[part];
        for (uint64_t n = 0; places && n < 1ull << part; n++)
            free(places[n].known);
        free(places);
    }
    free(map);
    vol->metamap = NULL;
}

/* --- looking at a group ------------------------------------------------------------------------------------------------------- */

static void
add_chunks(struct vmfs_volume *vol, uint64_t group, uint8_t *bits)
{
    struct vmfs_disk_bitmap map __attribute__((aligned(4096)));
    uint64_t block = vmfs_group_block(&vol->super, group, VMFS_GROUP_CHUNKMAP);
    for (unsigned n = 0; n < READS; n++)
        if (!lun_read(vol->queue, block << VMFS_BLOCK_SHIFT, &map, sizeof map)
            && !vmfs_block_check(&vol->super, &map, block, VMFS_BLOCK_CHUNKMAP, NULL)) {
            memcpy(bits, map.bits, sizeof map.bits);
            return;
        }
}

static int
add_journals(struct vmfs_volume *vol, uint64_t group, uint8_t *bits)
{
    uint64_t first = vmfs_group_first_cluster(&vol->super, group), end = first + vol->super.group_clusters;
    CLEANUP_FREE struct lock_slot_info *slots = calloc(LOCK_SLOTS_MAX, sizeof *slots);
    if (!slots)
        return -ENOMEM;
    int count = lockspace_slots(vol->ls, slots, LOCK_SLOTS_MAX);
    for (int n = 0; n < count; n++) {
        uint64_t from = slots[n].journal_offset >> vol->super.cluster_shift;
        uint64_t to = from + (slots[n].journal_bytes >> vol->super.cluster_shift);
        for (uint64_t at = MAX_OF(from, first); at < MIN_OF(to, end); at++)
            bits_set(bits, (uint32_t)(at - first), true);
    }
    return 0;
}

static int
look(struct vmfs_volume *vol, uint64_t group, struct known **ret_known)
{
    uint8_t bits[sizeof(struct vmfs_disk_bitmap)] = { 0 };
    uint32_t end = vol->super.group_clusters;
    add_chunks(vol, group, bits);
    int err = add_journals(vol, group, bits);
    if (err)
        return err;
    while (end && !bits_get(bits, end - 1))
        end--;
    size_t size = ROUND_UP(end, 64u) / 8;
    struct known *known = malloc(sizeof *known + size);
    if (!known)
        return -ENOMEM;
    known->end = end;
    memcpy(known->bits, bits, size);
    *ret_known = known;
    return 0;
}

/* --- asking ------------------------------------------------------------------------------------------------------------------- */

static struct known *
find(struct vmfs_metamap *map, uint64_t group)
{
    unsigned part = 63 - (unsigned)__builtin_clzll(group + 1);
    struct place *places = atomic_load_explicit(&map->parts[part], memory_order_acquire);
    return places ? atomic_load_explicit(&places[group + 1 - (1ull << part)].known, memory_order_acquire) : NULL;
}

/* Looks at 'group' and keeps what is seen, unless somebody else was faster. */
static int
learn(struct vmfs_volume *vol, uint64_t group, struct known **ret_known)
{
    unsigned part = 63 - (unsigned)__builtin_clzll(group + 1);
    struct place *places = vol->metamap->parts[part], *none = NULL;
    struct known *known, *before = NULL;
    if (!places) {
        places = calloc(1ull << part, sizeof *places);
        if (!places)
            return -ENOMEM;
        if (!atomic_compare_exchange_strong(&vol->metamap->parts[part], &none, places)) {
            free(places);
            places = none;
        }
    }
    int err = look(vol, group, &known);
    if (err)
        return err;
    if (!atomic_compare_exchange_strong(&places[group + 1 - (1ull << part)].known, &before, known)) {
        free(known);
        known = before;
    }
    *ret_known = known;
    return 0;
}

int
vmfs_metamap_ask(struct vmfs_volume *vol, uint64_t start, uint64_t count, bool wait)
{
    if (!vol->metamap)
        return 0;
    uint64_t group = vmfs_group_of_cluster(&vol->super, start);
    if (group == VMFS_GROUP_NONE)
        return BOT_ECORRUPT;
    struct known *known = find(vol->metamap, group);
    int err = known ? 0 : wait ? learn(vol, group, &known) : -EAGAIN;
    if (err)
        return err;
    uint32_t from = (uint32_t)(start - vmfs_group_first_cluster(&vol->super, group));
    uint32_t to = (uint32_t)MIN_OF(from + count, (uint64_t)known->end);
    return from < to && bits_find(known->bits, from, to, true) < to ? BOT_ECORRUPT : 0;
}

int
vmfs_metamap_check(const struct vmfs_tree *tree, uint64_t start, uint64_t count)
{
    struct vmfs_volume *vol = tree->vol;
    int err = vmfs_metamap_ask(vol, start, count, !tree->cached_only);
    uint64_t inode = tree->inode->block - 1;
    if (err == BOT_ECORRUPT && atomic_exchange(&vol->metamap->told, inode) != inode)
        log_err("volume %s: the map of inode %lu is damaged: it leads to metadata at cluster %lu, which is not overwritten; run "
                "fsck.botella", vol->super.label, (unsigned long)inode, (unsigned long)start);
    return err;
}

void
vmfs_metamap_damaged(struct vmfs_volume *vol, uint64_t inode, int err)
{
    bool is_damage = err == BOT_EMAGIC || err == BOT_ECHECKSUM || err == BOT_ECORRUPT;
    if (is_damage && vol->metamap && atomic_exchange(&vol->metamap->told, inode) != inode)
        log_err("volume %s: metadata of inode %lu is damaged, and operations that need it fail: %s; run botella volume scrub", vol->super.label,
                (unsigned long)inode, bot_strerror(err));
}

uint64_t
vmfs_metamap_told(const struct vmfs_volume *vol)
{
    return vol->metamap ? atomic_load(&vol->metamap->told) : 0;
}

void
vmfs_metamap_retract(struct vmfs_volume *vol, uint64_t inode)
{
    if (vol->metamap)
        atomic_compare_exchange_strong(&vol->metamap->told, &inode, 0);
}
