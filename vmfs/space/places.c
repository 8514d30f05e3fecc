/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Places for new inodes, ahead of time: who makes a file finds a free place whose lock is ready (vlock.h), and does no I/O.
 *
 *      1. free places of our groups      their locks are taken anew, one by one
 *      2. new chunks                     several at once, their lock places written with our name in them; not if space is short
 *
 * How many: four times as many when most of them were used before the thread came, half as many when none was.
 *
 * A chunk stays one for ever, and groups go from host to host.  So what counts is also how many free places a group has: none are made ahead
 * where they take up 1/SHARE of it already.
 *
 * Failure modes: what cannot be had ahead is done by whoever makes the file (create.c), or by the next round.
 */
#include "vmfs/space/places.h"

#include "base/scope.h"
#include "vmfs/format/mirror.h"
#include "vmfs/space/chunk.h"
#include "vmfs/space/group_private.h"
#include "vmfs/iobatch.h"
#include "vmfs/meta/journal.h"
#include "vmfs/meta/vlock.h"
#include "vmfs/pool.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define AHEAD_MAX   512u        /* places */
#define SPARE_MAX   1024u       /* free places whose locks are not ready */
#define CHUNKS_MAX  16u         /* made by one transaction */
#define SHARE       32u         /* of a group's clusters */
#define TX_BLOCKS   (CHUNKS_MAX + 8u)

/* --- the first write of new chunks ------------------------------------------------------------------------------------------ */

static uint64_t
place_address(const struct vmfs_places *places, unsigned n, uint32_t item)
{
    return vmfs_chunk_item_block(&places->vol->super, places->cluster[n], VMFS_CHUNK_INODES, item) << VMFS_BLOCK_SHIFT;
}

/* Where in 'data' it is. */
static uint8_t *
place_data(const struct vmfs_places *places, unsigned n, uint32_t item)
{
    uint64_t first = places->cluster[n] << places->vol->super.cluster_shift;
    return places->data + (size_t)n * vmfs_cluster_bytes(places->vol) + (place_address(places, n, item) - first);
}

static void
encode_places(const struct vmfs_places *places, unsigned n)
{
    for (uint32_t item = 0; item < vmfs_chunk_items(&places->vol->super, VMFS_CHUNK_INODES); item++) {
        struct lock_record record;
        if (places->ours)
            lockspace_record_new(places->vol->ls, place_address(places, n, item), LOCK_KIND_INODE, &record);
        else
            lock_record_init(&record, place_address(places, n, item), LOCK_KIND_INODE);
        memset(place_data(places, n, item), 0, LOCK_PLACE_BYTES);
        lock_record_encode(&record, place_data(places, n, item));
    }
}

struct writes {
    struct vmfs_io_item items[CHUNKS_MAX * 2];
    unsigned count;
};

/* Neighbors share a command. */
static void
add_write(struct writes *writes, uint64_t offset, uint8_t *data, uint32_t size, bool may_join)
{
    struct vmfs_io_item *last = may_join ? &writes->items[writes->count - 1] : NULL;
    if (last && last->offset + last->size == offset && last->size + size <= VMFS_MIB)
        last->size += size;
    else
        writes->items[writes->count++] = (struct vmfs_io_item){ .offset = offset, .data = data, .size = size };
}

/* Adds a write of 'filler', which is as large as all chunks, to the mirror slots that they are going to get. */
static void
add_mirror_slots(const struct vmfs_places *places, uint8_t *filler, struct writes *writes)
{
    const struct vmfs_super *super = &places->vol->super;
    if (!vmfs_feature_is_on(super, VMFS_INCOMPAT_MIRROR))
        return;

    uint32_t taken = vmfs_group_mirror_slots(places->group);
    unsigned count = MIN_OF(places->clusters, vmfs_mirror_room(super, taken));
    for (unsigned n = 0; n < count; n++) {
        uint64_t mirror = vmfs_mirror_place(super, places->cluster[n] * vmfs_cluster_blocks(super), taken + 1 + n);
        add_write(writes, mirror << VMFS_BLOCK_SHIFT, filler, vmfs_cluster_bytes(places->vol), n > 0);
    }
}

int
vmfs_places_write(struct vmfs_tx *tx, struct vmfs_places *places)
{
    struct vmfs_volume *vol = places->vol;
    size_t size = vmfs_cluster_bytes(vol), total = places->clusters * size;
    struct writes writes = { 0 };
    assert(places->clusters <= CHUNKS_MAX);
    if (vmfs_in_hurry())
        return -EAGAIN;
    places->data = aligned_alloc(VMFS_BLOCK_BYTES, 2 * total);
    if (!places->data)
        return -ENOMEM;
    memset(places->data, VMFS_FILLER_BYTE, 2 * total);
    for (unsigned n = 0; n < places->clusters; n++) {
        if (places->kind == VMFS_CHUNK_INODES)
            encode_places(places, n);
        add_write(&writes, places->cluster[n] << vol->super.cluster_shift, places->data + n * size, (uint32_t)size, n > 0);
    }

    unsigned of_chunks = writes.count;
    add_mirror_slots(places, places->data + total, &writes);
    int err = vmfs_iobatch_run(vol->queue, LUN_WRITE, writes.items, writes.count);

    /* A write without a reply may still land.  A cluster can be left unused, but the next chunk would get the same slot. */
    for (unsigned n = 0; n < writes.count; n++) {
        const struct vmfs_io_item *item = &writes.items[n];
        if (item->result != BOT_EUNKNOWN)
            continue;
        if (n < of_chunks)
            vmfs_alloc_lost(tx, item->offset >> vol->super.cluster_shift, item->size >> vol->super.cluster_shift);
        else
            vmfs_volume_fail(vol, BOT_EUNKNOWN);
    }
    if (!err && places->kind == VMFS_CHUNK_INODES)
        err = lun_flush(vol->queue);
    return err == -ENOSPC ? VMFS_EPOOL : err;
}

void
vmfs_places_tell(const struct vmfs_places *places)
{
    for (unsigned n = 0; n < places->clusters; n++)
        for (uint32_t item = 0; item < vmfs_chunk_items(&places->vol->super, VMFS_CHUNK_INODES); item++) {
            struct lock_record record;
            int err = lock_record_decode(place_data(places, n, item), place_address(places, n, item), &record);
            assert(!err);
            vmfs_lock_written(places->vol, &record);
        }
}

/* --- ahead ------------------------------------------------------------------------------------------------------------------- */

/* Finds up to 'room' free places of our groups whose locks are not ready. */
static int
find_free(struct vmfs_volume *vol, uint64_t *ret_inodes, unsigned room, unsigned *ret_count)
{
    struct vmfs_group *group;
    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(vol, 1, &tx);
    if (err)
        return err;
    unsigned count = 0;
    if (vmfs_groups_owned_items(vol->groups, VMFS_CHUNK_INODES) > vmfs_locks_ready(vol))
        TAILQ_FOREACH(group, &vol->groups->owned, link) {
            if (!err && count < room && vmfs_group_items_free(group, VMFS_CHUNK_INODES))
                err = vmfs_chunk_find_unready(vol, group, ret_inodes, room, &count);
        }
    vmfs_tx_abort(tx);
    *ret_count = count;
    return err;
}

/* Takes the locks of free places. */
static int
prepare(struct vmfs_volume *vol, unsigned want)
{
    uint64_t inodes[64];
    unsigned count = 0;
    int err = find_free(vol, inodes, MIN_OF(want, (unsigned)ARRAY_SIZE(inodes)), &count);
    for (unsigned n = 0; n < count && !err; n++) {
        err = vmfs_lock_prepare(vol, inodes[n] << VMFS_BLOCK_SHIFT);
        if (err == BOT_ELOCKED)         /* another host has looked there, or still has it from before: a later round */
            err = 0;
    }
    return err;
}

/* In chunks. */
static uint32_t
share(const struct vmfs_super *super)
{
    uint32_t chunks = super->group_clusters / SHARE;
    if (vmfs_has_mirror(super))
        chunks = MIN_OF(chunks, super->mirror.area_clusters / 2);     /* the other slots are for nodes */
    return MAX_OF(chunks, 1u);
}

static bool
has_room(const struct vmfs_super *super, const struct vmfs_group *group, unsigned chunks)
{
    return vmfs_group_left(group) > chunks + GROUPS_FLOOR_CLUSTERS &&
           vmfs_group_items_free(group, VMFS_CHUNK_INODES) < share(super) * vmfs_chunk_items(super, VMFS_CHUNK_INODES);
}

/* In an open transaction: the group that the next 'chunks' chunks go to, whose clusters are marked; NULL: there is not enough room. */
static struct vmfs_group *
mark_chunks(struct vmfs_tx *tx, struct vmfs_groups *groups, unsigned chunks, uint64_t *ret_clusters, int *ret_err)
{
    const struct vmfs_super *super = &groups->vol->super;
    struct vmfs_group *group;
    TAILQ_FOREACH(group, &groups->owned, link)
        if (has_room(super, group, chunks) && (vmfs_groups_may_go_bare(groups, VMFS_CHUNK_INODES) || vmfs_group_chunk_room(groups, group) >= chunks))
            break;
    for (unsigned n = 0; group && n < chunks && !*ret_err; n++) {
        uint32_t from = vmfs_group_find_chunk_place(groups, group);
        *ret_err = from ? vmfs_group_mark(tx, group, from, 1) : BOT_ECORRUPT;
        ret_clusters[n] = vmfs_group_first_cluster(super, group->number) + from;
    }
    return group;
}

/* Makes chunks with so many places, if that is not too much at once, which are ready. */
static int
make_chunks(struct vmfs_volume *vol, unsigned want)
{
    uint64_t clusters[CHUNKS_MAX];
    uint32_t items = vmfs_chunk_items(&vol->super, VMFS_CHUNK_INODES);
    unsigned most = MIN_OF(share(&vol->super), CHUNKS_MAX), chunks = MIN_OF((want + items - 1) / items, most);
    struct vmfs_places places = { .vol = vol, .kind = VMFS_CHUNK_INODES, .clusters = chunks, .ours = true, .cluster = clusters };
    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(vol, TX_BLOCKS, &tx);
    if (err)
        return err;
    struct vmfs_group *group = NULL;
    if (vmfs_groups_owned_free(vol->groups) > vmfs_groups_low_clusters(vol->groups) + chunks)
        group = mark_chunks(tx, vol->groups, chunks, clusters, &err);
    places.group = group;
    if (group && !err)
        err = vmfs_places_write(tx, &places);
    for (unsigned n = 0; group && n < chunks && !err; n++)
        err = vmfs_chunk_add(tx, group, clusters[n], VMFS_CHUNK_INODES);
    if (group && !err)
        vmfs_places_tell(&places);
    if (group && !err)
        (void)vmfs_tx_commit(tx);
    else
        vmfs_tx_abort(tx);
    free(places.data);
    return err;
}

/* In our groups, ready or not. */
static uint32_t
free_places(struct vmfs_volume *vol)
{
    SCOPED_LOCK(&vol->groups->mutex);
    return vmfs_groups_owned_items(vol->groups, VMFS_CHUNK_INODES);
}

/* Whether to make chunks though there are free places: taking their locks would not keep up.  They are not so many that chunks are made
 * again and again. */
static bool
is_in_need(struct vmfs_volume *vol, unsigned ready, unsigned ahead)
{
    return ready < ahead / 2 && free_places(vol) < ready + SPARE_MAX;
}

int
vmfs_places_stock(struct vmfs_volume *vol)
{
    struct vmfs_groups *groups = vol->groups;
    unsigned ready = vmfs_locks_ready(vol), ahead = groups->ahead;
    bool were_used = atomic_exchange(&groups->took_inode, false);       /* else they went with their group, or there was no room */
    ahead = were_used && ready <= ahead / 4 ? ahead * 4 : ready >= ahead ? ahead / 2 : ahead;
    ahead = MIN_OF(ahead, AHEAD_MAX);
    groups->ahead = ahead = MAX_OF(ahead, VMFS_PLACES_LOW);
    int err = is_in_need(vol, ready, ahead) ? make_chunks(vol, ahead - ready) : 0;
    ready = vmfs_locks_ready(vol);
    if (!err && ready < ahead)
        err = prepare(vol, ahead - ready);
    /* Places that are free are taken first: in the next round, if there was no time for all of them in this one. */
    ready = vmfs_locks_ready(vol);
    return err || ready >= ahead || free_places(vol) > ready ? err : make_chunks(vol, ahead - ready);
}
