/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/meta/journal_ring.h"

#include "base/scope.h"
#include "vmfs/iobatch.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#define COPIES 2U
#define FILL_BYTES VMFS_MIB
#define FILL_DEPTH 8U

/* Writes that are sent together. */
struct writes {
    struct vmfs_io_item items[FILL_DEPTH];
    unsigned count;
};

static void
add(struct writes *writes, uint64_t offset, void *data, uint64_t bytes)
{
    assert(writes->count < ARRAY_SIZE(writes->items));
    writes->items[writes->count++] =
        (struct vmfs_io_item){ .offset = offset, .data = data, .size = (uint32_t)bytes };
}

/* Where each FUA write would be followed by a flush of its own, one flush serves them all. */
static int
write_durably(struct lun_queue *queue, struct writes *writes)
{
    const struct lun_info *info = &queue->lun->info;
    bool shares_flush = info->volatile_cache && !info->fua_works && writes->count > 1;

    for (unsigned i = 0; i < writes->count; i++)
        writes->items[i].fua = info->volatile_cache && !shares_flush;

    int error = vmfs_iobatch_run(queue, LUN_WRITE, writes->items, writes->count);
    return error || !shares_flush ? error : lun_flush(queue);
}

int
journal_ring_write(struct lun_queue *queue, const struct journal_place *place,
                   const struct journal_commit *commit, uint8_t *data)
{
    const uint64_t extents[COPIES] = { place->offset, commit->twin };
    uint64_t ring = journal_ring_bytes(place);
    uint64_t bytes = journal_commit_bytes(commit->stream_bytes);
    uint64_t first = MIN_OF(bytes, ring - commit->position % ring);
    struct writes writes = { 0 };

    for (unsigned i = 0; i < COPIES && extents[i]; i++) {
        add(&writes, journal_offset_in(place, extents[i], commit->position), data, first);
        if (first < bytes)
            add(&writes, journal_offset_in(place, extents[i], 0), data + first, bytes - first);
    }
    return write_durably(queue, &writes);
}

int
journal_ring_anchor(struct lun_queue *queue, const struct journal_place *place,
                    const struct journal_commit *commit)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t anchors[COPIES][VMFS_BLOCK_BYTES];
    const uint64_t extents[COPIES] = { place->offset, commit->twin };
    struct writes writes = { 0 };

    for (unsigned i = 0; i < COPIES && extents[i]; i++) {
        journal_anchor_encode(place, extents[i], commit, anchors[i]);
        add(&writes, extents[i], anchors[i], VMFS_BLOCK_BYTES);
    }
    return write_durably(queue, &writes);
}

int
journal_ring_clear_anchor(struct lun_queue *queue, uint64_t extent)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t filler[VMFS_BLOCK_BYTES];

    journal_filler_encode(filler, sizeof filler);
    return lun_write(queue, extent, filler, sizeof filler, true);
}

int
journal_ring_fill(struct lun_queue *queue, const struct journal_place *place, uint64_t extent,
                  uint64_t position, uint64_t bytes)
{
    uint64_t ring = journal_ring_bytes(place);
    uint64_t end = position + bytes;
    CLEANUP_FREE uint8_t *filler = aligned_alloc(VMFS_BLOCK_BYTES, FILL_BYTES);
    if (!filler)
        return -ENOMEM;
    journal_filler_encode(filler, FILL_BYTES);

    int error = 0;
    while (position < end && !error) {
        struct writes writes = { 0 };

        while (position < end && writes.count < FILL_DEPTH) {
            uint64_t left = MIN_OF(end - position, ring - position % ring);
            uint64_t part = MIN_OF(left, (uint64_t)FILL_BYTES);
            add(&writes, journal_offset_in(place, extent, position), filler, part);
            position += part;
        }
        error = vmfs_iobatch_run(queue, LUN_WRITE, writes.items, writes.count);
    }
    return error || !queue->lun->info.volatile_cache ? error : lun_flush(queue);
}

bool
journal_ring_is_refused(int error)
{
    return error == -ENOSPC || error == -EIO;
}

int
journal_ring_is_filled(struct lun_queue *queue, const struct journal_place *place, uint64_t extent,
                       bool *ret_filled)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    struct journal_anchor anchor;

    int error = lun_read(queue, extent, data, sizeof data);
    if (error && error != BOT_EMEDIUM)
        return error;

    *ret_filled = !error && !journal_anchor_parse(place->volume, extent, data, &anchor) &&
                  journal_anchor_is_of(&anchor, place) && anchor.is_filled;
    return 0;
}

bool
journal_ring_is_twin(const struct journal_place *place, uint64_t twin, const uint8_t *data)
{
    struct journal_anchor anchor;

    return !journal_anchor_parse(place->volume, twin, data, &anchor) && anchor.is_twin &&
           journal_anchor_is_of(&anchor, place) && anchor.place.generation == place->generation;
}

int
journal_ring_confirm_twin(struct lun_queue *queue, const struct journal_place *place, uint64_t twin,
                          uint64_t *ret_twin)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];

    *ret_twin = 0;
    if (!twin)
        return 0;

    int error = lun_read(queue, twin, data, sizeof data);
    if (!error && journal_ring_is_twin(place, twin, data))
        *ret_twin = twin;
    return error == BOT_EMEDIUM ? 0 : error;
}
