/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Metadata items: nodes and inodes, in chunks.
 *
 * A chunk is a cluster; its header's bitmap says which items are in use, the group's chunk map which clusters are chunks, the
 * group's summary how many items are free.  A chunk stays one for ever.  It is filled when it is made, and the lock places
 * of an inode chunk are written, directly and durably, before the transaction that makes it: until that is committed the cluster is free, so
 * nobody looks there.
 *
 * A chunk without a mirror slot is "bare".  None is made, and no item of one is allocated, while any group of the volume can
 * offer a mirror: the allocation fails, and its caller waits for the thread to get that group (vmfs_space_await_mirror()).
 */
#include "vmfs/space/chunk.h"

#include "base/log.h"
#include "base/scope.h"
#include "vmfs/space/group_private.h"
#include "vmfs/space/places.h"
#include "vmfs/meta/vlock.h"
#include "vmfs/pool.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

static void
set_items_free(struct vmfs_tx *tx, struct vmfs_group *group, uint32_t kind, uint32_t items)
{
    if (kind == VMFS_CHUNK_INODES)
        vmfs_tx_set_counter(tx, group->summary, summary->inode_items_free, htole32(items));
    else
        vmfs_tx_set_counter(tx, group->summary, summary->node_items_free, htole32(items));
}

static int
get_header(struct vmfs_volume *vol, struct vmfs_lock *lock, uint64_t cluster, struct vmfs_buf **ret_buf)
{
    return vmfs_buf_get(vol, lock, cluster << vmfs_cluster_shift_blocks(&vol->super), VMFS_BLOCK_CHUNK,
                        vmfs_group_of_cluster(&vol->super, cluster), ret_buf);
}

static uint32_t
item_of_block(const struct vmfs_volume *vol, uint64_t block, uint32_t kind)
{
    uint32_t at = (uint32_t)(block % vmfs_cluster_blocks(&vol->super)) - 1;
    return kind == VMFS_CHUNK_INODES ? at / 2 : at;
}

/* --- making chunks ------------------------------------------------------------------------------------------------------------ */

/* Gives the new chunk 'header' the group's next mirror slot, if one is left. */
static void
take_mirror_slot(struct vmfs_tx *tx, struct vmfs_group *group, struct vmfs_buf *header)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    uint32_t slots = vmfs_group_mirror_slots(group);
    if (!vmfs_feature_is_on(&vol->super, VMFS_INCOMPAT_MIRROR) || !vmfs_mirror_room(&vol->super, slots)) {
        uint32_t flags = le32toh(group->summary->summary->flags);
        vmfs_tx_set_counter(tx, group->summary, summary->flags, htole32(flags & ~VMFS_SUMMARY_MIRRORED));
        return;
    }

    vmfs_tx_set(tx, header, header->mirror_slot, htole32(slots + 1));
    vmfs_tx_set_counter(tx, group->summary, summary->mirror_slots, htole32(slots + 1));
    if (!vmfs_groups_have_chunk_room(vol->groups, NULL))
        vmfs_groups_kick(vol->groups, false);
}

int
vmfs_chunk_add(struct vmfs_tx *tx, struct vmfs_group *group, uint64_t cluster, uint32_t kind)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    uint32_t from = (uint32_t)(cluster - vmfs_group_first_cluster(&vol->super, group->number));
    uint32_t items = vmfs_chunk_items(&vol->super, kind);
    uint8_t *map = group->chunkmap->bitmap->bits;
    struct vmfs_buf *header;
    if (bits_get(map, from))
        return BOT_ECORRUPT;
    int err = vmfs_tx_new(tx, group->lock, cluster << vmfs_cluster_shift_blocks(&vol->super), VMFS_BLOCK_CHUNK, group->number,
                          &header);
    if (err)
        return err;
    vmfs_tx_set(tx, header, chunk->kind, htole32(kind));
    vmfs_tx_set(tx, header, chunk->items, htole32(items));
    take_mirror_slot(tx, group, header);
    vmfs_buf_put(vol, header);
    vmfs_tx_change(tx, group->chunkmap, (size_t)(map + from / 8 - group->chunkmap->data), 1);
    bits_set(map, from, true);
    set_items_free(tx, group, kind, vmfs_group_items_free(group, kind) + items);
    if (kind == VMFS_CHUNK_INODES && vol->super.incompat & VMFS_INCOMPAT_INODE_COUNT)
        vmfs_tx_set_counter(tx, group->summary, summary->inode_chunks, htole32(le32toh(group->summary->summary->inode_chunks) + 1));
    group->chunk_hint[kind] = from;
    return 0;
}

/* A write that fails leaves the transaction as it was. */
static int
make_chunk(struct vmfs_tx *tx, struct vmfs_group *group, uint32_t from, uint32_t kind, bool is_marked)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    uint64_t cluster = vmfs_group_first_cluster(&vol->super, group->number) + from;
    struct vmfs_places places = { .vol = vol, .group = group, .kind = kind, .clusters = 1, .cluster = &cluster };
    if (bits_get(group->chunkmap->bitmap->bits, from) || bits_get(group->bitmap->bitmap->bits, from) != is_marked)
        return BOT_ECORRUPT;
    int err = vmfs_places_write(tx, &places);
    if (!err && !is_marked)
        err = vmfs_group_mark(tx, group, from, 1);
    if (!err && kind == VMFS_CHUNK_INODES)
        vmfs_places_tell(&places);
    free(places.data);
    return err ? err : vmfs_chunk_add(tx, group, cluster, kind);
}

int
vmfs_chunk_make_at(struct vmfs_tx *tx, struct vmfs_group *group, uint32_t from, uint32_t kind)
{
    return make_chunk(tx, group, from, kind, true);
}

int
vmfs_chunk_make(struct vmfs_tx *tx, struct vmfs_group *group, uint32_t kind)
{
    struct vmfs_groups *groups = vmfs_tx_volume(tx)->groups;
    uint32_t from = vmfs_group_free(group) ? vmfs_group_find_chunk_place(groups, group) : 0;
    return from ? make_chunk(tx, group, from, kind, false) : -ENOSPC;
}

/* Makes a chunk in the first owned group that has room for it; with 'mirrored', also in its mirror area. */
static int
make_in_owned(struct vmfs_tx *tx, uint32_t kind, bool mirrored)
{
    struct vmfs_groups *groups = vmfs_tx_volume(tx)->groups;
    struct vmfs_group *group;

    TAILQ_FOREACH(group, &groups->owned, link) {
        if (mirrored && !vmfs_group_chunk_room(groups, group))
            continue;
        int err = vmfs_chunk_make(tx, group, kind);
        if (err != -ENOSPC)
            return err;
    }
    return -ENOSPC;
}

int
vmfs_chunk_make_anywhere(struct vmfs_tx *tx, uint32_t kind)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    int err = make_in_owned(tx, kind, true);
    if (err != -ENOSPC || !vmfs_feature_is_on(&vol->super, VMFS_INCOMPAT_MIRROR))
        return err;

    err = vmfs_groups_try_slots(vol->groups);
    if (!err)
        err = make_in_owned(tx, kind, true);
    if (err == -ENOSPC && vmfs_groups_may_go_bare(vol->groups, kind))
        err = make_in_owned(tx, kind, false);
    return err;
}

/* --- items -------------------------------------------------------------------------------------------------------------------- */

#define ANY_ITEM UINT32_MAX

static bool
is_bare(const struct vmfs_volume *vol, const struct vmfs_disk_chunk *chunk)
{
    return !chunk->header.mirror_slot && vmfs_feature_is_on(&vol->super, VMFS_INCOMPAT_MIRROR);
}

/* What an allocation asks for, and what it has met. */
struct wish {
    uint32_t kind;
    bool may_be_bare;
    bool has_passed_bare;       /* a free item */
};

/* Takes 'item', or any free one, of the chunk in cluster 'from' of the group, if that is as wished and it is free; else -ENOENT. */
static int
take_item(struct vmfs_tx *tx, struct vmfs_group *group, uint32_t from, struct wish *wish, uint32_t item, uint64_t *ret_block)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    uint64_t cluster = vmfs_group_first_cluster(&vol->super, group->number) + from;
    uint32_t kind = wish->kind;
    struct vmfs_buf *header;
    int err = get_header(vol, group->lock, cluster, &header);
    if (err)
        return err;

    uint64_t used = le64toh(header->chunk->used), all = (1ull << le32toh(header->chunk->items)) - 1;
    if (item == ANY_ITEM && used != all)
        item = (uint32_t)__builtin_ctzll(~used);
    bool is_free = le32toh(header->chunk->kind) == kind && item < le32toh(header->chunk->items) && !(used >> item & 1);
    bool bare = is_free && is_bare(vol, header->chunk);
    if (!is_free || (bare && !wish->may_be_bare)) {
        wish->has_passed_bare |= bare;
        vmfs_buf_put(vol, header);
        return -ENOENT;
    }

    vmfs_tx_set(tx, header, chunk->used, htole64(used | 1ull << item));
    vmfs_buf_put(vol, header);
    set_items_free(tx, group, kind, vmfs_group_items_free(group, kind) - 1);
    group->chunk_hint[kind] = from;
    if (bare) {
        group->bare_free[kind] -= group->bare_free[kind] > 0;
        vol->groups->bare_taken++;
        vol->groups->wants_mirrored = true;
    }
    *ret_block = vmfs_chunk_item_block(&vol->super, cluster, kind, item);
    return 0;
}

/* Takes an item of any chunk of the group; -ENOENT: there is none, whatever the summary says. */
static int
take_item_of_group(struct vmfs_tx *tx, struct vmfs_group *group, struct wish *wish, uint64_t *ret_block)
{
    uint32_t end = vmfs_tx_volume(tx)->super.group_clusters, hint = group->chunk_hint[wish->kind];
    const uint8_t *map = group->chunkmap->bitmap->bits;
    for (unsigned round = 0; round < 2; round++) {
        uint32_t from = round ? 0 : hint, to = round ? hint : end;
        for (uint32_t n = bits_find(map, from, to, true); n < to; n = bits_find(map, n + 1, to, true)) {
            int err = take_item(tx, group, n, wish, ANY_ITEM, ret_block);
            if (err != -ENOENT)
                return err;
        }
    }
    return -ENOENT;
}

/* Takes an item of an owned group, that of 'near' first. */
static int
take_owned(struct vmfs_tx *tx, const struct vmfs_group *near, uint32_t kind, bool may_be_bare, uint64_t *ret_block)
{
    struct vmfs_groups *groups = vmfs_tx_volume(tx)->groups;
    struct vmfs_group *group;
    for (unsigned round = 0; round < 2; round++)
        TAILQ_FOREACH(group, &groups->owned, link) {
            uint32_t items = may_be_bare ? vmfs_group_items_free(group, kind) : vmfs_group_items_mirrored(group, kind);
            if ((group == near) != (round == 0) || !items)
                continue;

            struct wish wish = { .kind = kind, .may_be_bare = may_be_bare };
            int err = take_item_of_group(tx, group, &wish, ret_block);
            if (err != -ENOENT)
                return err;

            if (wish.has_passed_bare) {
                group->bare_free[kind] = vmfs_group_items_free(group, kind);
                continue;
            }
            log_err("group %lu: free items of metadata are not where the summary says: run fsck.botella",
                    (unsigned long)group->number);
            set_items_free(tx, group, kind, 0);
        }
    return -ENOENT;
}

static int
take_existing(struct vmfs_tx *tx, const struct vmfs_group *near, uint32_t kind, bool may_be_bare, uint64_t *ret_block)
{
    int err = take_owned(tx, near, kind, false, ret_block);
    return err == -ENOENT && may_be_bare ? take_owned(tx, near, kind, true, ret_block) : err;
}

static bool
has_slot_left(const struct vmfs_groups *groups)
{
    const struct vmfs_group *group;
    TAILQ_FOREACH(group, &groups->owned, link)
        if (vmfs_group_chunk_room(groups, group))
            return true;
    return false;
}

static int
make_somewhere(struct vmfs_tx *tx, struct vmfs_group *near, uint32_t kind)
{
    struct vmfs_groups *groups = vmfs_tx_volume(tx)->groups;
    bool needs_mirror = !vmfs_groups_may_go_bare(groups, kind);
    /* The map of a preallocated disk grows on a full volume too, but not into the space for records. */
    int err = vmfs_tx_use(tx) == VMFS_USE_RECORD ? 0 : vmfs_groups_admit(groups, VMFS_USE_SMALL);
    if (err)
        return err;
    err = near && vmfs_group_chunk_room(groups, near) ? vmfs_chunk_make(tx, near, kind) : -ENOSPC;
    if (err != -ENOSPC)
        return err;
    do {
        err = vmfs_chunk_make_anywhere(tx, kind);
        if (err != -ENOSPC)
            return err;
    } while (!needs_mirror && vmfs_groups_try_more(groups) == 0);

    if (needs_mirror && !has_slot_left(groups))
        vmfs_groups_want_mirrored(groups, kind);
    else
        vmfs_groups_starve(groups, 0);
    return -ENOSPC;
}

/* A full pool takes no new chunk, but a deletion needs some items.  Another group may have them, or the one just taken. */
static int
take_in_full_pool(struct vmfs_tx *tx, uint32_t kind, int refusal, uint64_t *ret_block)
{
    int err = take_existing(tx, NULL, kind, true, ret_block);
    if (err == -ENOENT && vmfs_groups_try_items(vmfs_tx_volume(tx)->groups, kind) == 0)
        err = take_existing(tx, NULL, kind, true, ret_block);
    if (err != -ENOENT)
        return err;
    return refusal == VMFS_EPOOL ? -ENOSPC : refusal;
}

static int
alloc_item(struct vmfs_tx *tx, uint64_t near_block, uint32_t kind, uint64_t *ret_block)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    struct vmfs_groups *groups = vol->groups;
    uint64_t number = near_block ? vmfs_group_of_block(&vol->super, near_block) : VMFS_GROUP_NONE;
    struct vmfs_group *near = vmfs_group_if_owned(groups, number);
    int err = take_existing(tx, near, kind, vmfs_groups_may_go_bare(groups, kind), ret_block);
    if (err == -ENOENT) {
        err = make_somewhere(tx, near, kind);
        if (err == VMFS_EPOOL || err == -EIO)       /* not every array says why it refuses */
            err = take_in_full_pool(tx, kind, err, ret_block);
        else if (!err)
            err = take_existing(tx, near, kind, true, ret_block);       /* the new chunk is bare only if it may be */
        if (err == -ENOENT)
            err = BOT_ECORRUPT;
    }
    uint32_t low = kind == VMFS_CHUNK_INODES ? GROUPS_INODES_LOW : GROUPS_NODES_LOW;
    if (!err && vmfs_groups_owned_items(groups, kind) < low)
        vmfs_groups_kick(groups, false);
    return err;
}

int
vmfs_alloc_node(struct vmfs_tx *tx, uint64_t near, uint64_t *ret_block)
{
    return alloc_item(tx, near, VMFS_CHUNK_NODES, ret_block);
}

/* Takes the place at 'block', whose lock is ready; -ENOENT: it is not free, or not in a group of ours. */
static int
take_place(struct vmfs_tx *tx, uint64_t block, uint64_t *ret_inode)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    struct vmfs_group *group = vmfs_group_if_owned(vol->groups, vmfs_group_of_block(&vol->super, block));
    if (!group)
        return -ENOENT;
    uint64_t first = vmfs_group_first_cluster(&vol->super, group->number);
    uint32_t from = (uint32_t)(vmfs_cluster_of_block(&vol->super, block) - first);
    if (!bits_get(group->chunkmap->bitmap->bits, from))
        return -ENOENT;         /* the transaction that made the chunk was aborted */
    struct wish wish = { .kind = VMFS_CHUNK_INODES, .may_be_bare = vmfs_groups_may_go_bare(vol->groups, VMFS_CHUNK_INODES) };
    return take_item(tx, group, from, &wish, item_of_block(vol, block, VMFS_CHUNK_INODES), ret_inode);
}

int
vmfs_alloc_inode(struct vmfs_tx *tx, uint64_t near, uint64_t *ret_inode)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    uint64_t address;
    int refused = vmfs_tx_use(tx) == VMFS_USE_RECORD ? 0 : vmfs_groups_admit(vol->groups, vmfs_tx_use(tx));
    if (refused)
        return refused;
    vol->groups->took_inode = true;
    while (vmfs_lock_first_ready(vol, &address)) {
        int err = take_place(tx, address >> VMFS_BLOCK_SHIFT, ret_inode);
        if (!err && vmfs_locks_ready(vol) < vol->groups->ahead / 2)
            vmfs_groups_kick(vol->groups, false);
        if (!err)
            return 0;
        if (err == -EAGAIN)
            return err;
        vmfs_locks_unready(vol, address, address + 1);
        if (err != -ENOENT)
            return err;
    }
    vmfs_groups_kick(vol->groups, false);       /* the next one finds one */
    return alloc_item(tx, near, VMFS_CHUNK_INODES, ret_inode);
}

/* --- ahead ------------------------------------------------------------------------------------------------------------------- */

static void
add_unready(struct vmfs_volume *vol, uint64_t cluster, const struct vmfs_disk_chunk *chunk, uint64_t *inodes, unsigned room,
            unsigned *count)
{
    if (le32toh(chunk->kind) != VMFS_CHUNK_INODES || (is_bare(vol, chunk) && !vmfs_groups_may_go_bare(vol->groups, VMFS_CHUNK_INODES)))
        return;
    for (uint32_t item = 0; item < le32toh(chunk->items) && *count < room; item++) {
        uint64_t block = vmfs_chunk_item_block(&vol->super, cluster, VMFS_CHUNK_INODES, item);
        if (!(le64toh(chunk->used) >> item & 1) && !vmfs_lock_is_ready(vol, block << VMFS_BLOCK_SHIFT))
            inodes[(*count)++] = block;
    }
}

int
vmfs_chunk_find_unready(struct vmfs_volume *vol, struct vmfs_group *group, uint64_t *inodes, unsigned room, unsigned *count)
{
    const uint8_t *map = group->chunkmap->bitmap->bits;
    uint64_t first = vmfs_group_first_cluster(&vol->super, group->number);
    uint32_t hint = group->unready_hint;
    for (unsigned round = 0; round < 2; round++) {
        uint32_t from = round ? 0 : hint, to = round ? hint : vol->super.group_clusters;
        for (uint32_t n = bits_find(map, from, to, true); n < to; n = bits_find(map, n + 1, to, true)) {
            struct vmfs_buf *header;
            int err = get_header(vol, group->lock, first + n, &header);
            if (err)
                return err;
            add_unready(vol, first + n, header->chunk, inodes, room, count);
            vmfs_buf_put(vol, header);
            group->unready_hint = n;
            if (*count == room)
                return 0;
        }
    }
    return 0;
}

/* --- giving items back -------------------------------------------------------------------------------------------------------- */

int
vmfs_chunk_free_item(struct vmfs_tx *tx, struct vmfs_lock *lock, struct vmfs_buf *summary, uint64_t block, uint32_t kind)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    uint32_t item = item_of_block(vol, block, kind);
    struct vmfs_buf *header;
    int err = get_header(vol, lock, vmfs_cluster_of_block(&vol->super, block), &header);
    if (err)
        return err;
    uint64_t used = le64toh(header->chunk->used);
    if (le32toh(header->chunk->kind) == kind && item < le32toh(header->chunk->items) && used >> item & 1) {
        vmfs_tx_set(tx, header, chunk->used, htole64(used & ~(1ull << item)));
        if (kind == VMFS_CHUNK_INODES)
            vmfs_tx_set_counter(tx, summary, summary->inode_items_free, htole32(le32toh(summary->summary->inode_items_free) + 1));
        else
            vmfs_tx_set_counter(tx, summary, summary->node_items_free, htole32(le32toh(summary->summary->node_items_free) + 1));
    } else {
        err = BOT_ECORRUPT;
    }
    vmfs_buf_put(vol, header);
    return err;
}
