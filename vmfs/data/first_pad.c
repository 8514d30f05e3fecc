/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The padding of a first write: the rest of the units that it writes for the first time, and
 * whatever else it copies.  Each unit comes from the old cluster, from its base, or is zero.
 *
 * A unit that is written already is padded only to whole blocks, as others may be writing the rest
 * of it in place without holding a range.  A patch keeps them out of those blocks (inode/gate.h).
 */
#include "vmfs/data/first_private.h"

#include "vmfs/format/partial.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>

#define UNIT ((uint64_t)VMFS_UNIT_BYTES)
#define HUGE_BYTES ((size_t)2 << 20)

/* Returns a buffer of one cluster from the arena, or NULL if that is used up. */
static uint8_t *
spare_get(struct vmfs_firsts *firsts)
{
    SCOPED_LOCK(&firsts->mutex);
    struct first_spare *spare = firsts->spares;
    if (spare) {
        firsts->spares = spare->next;
        return (uint8_t *)spare;
    }

    if (!firsts->arena) {
        firsts->arena = aligned_alloc(HUGE_BYTES, FIRST_ARENA_BYTES);
        if (firsts->arena)
            (void)madvise(firsts->arena, FIRST_ARENA_BYTES, MADV_HUGEPAGE);
    }
    if (!firsts->arena || firsts->arena_used == FIRST_ARENA_BYTES)
        return NULL;

    uint8_t *buffer = firsts->arena + firsts->arena_used;
    firsts->arena_used += vmfs_cluster_bytes(firsts->vol);
    return buffer;
}

static uint8_t *
buffer_get(struct vmfs_firsts *firsts)
{
    uint8_t *buffer = spare_get(firsts);
    return buffer ? buffer : aligned_alloc(UNIT, vmfs_cluster_bytes(firsts->vol));
}

static void
buffer_put(struct vmfs_firsts *firsts, uint8_t *buffer)
{
    struct first_spare *spare = (void *)buffer;
    if (!buffer)
        return;

    SCOPED_LOCK(&firsts->mutex);
    bool is_from_arena = firsts->arena &&
                         (uintptr_t)buffer - (uintptr_t)firsts->arena < FIRST_ARENA_BYTES;
    if (!is_from_arena) {
        free(buffer);
        return;
    }

    spare->next = firsts->spares;
    firsts->spares = spare;
}

static uint64_t
begin_of(uint64_t units)
{
    return (unsigned)__builtin_ctzll(units) * UNIT;
}

static uint64_t
end_of(uint64_t units)
{
    return (64 - (unsigned)__builtin_clzll(units)) * UNIT;
}

static int
plan_source(struct vmfs_volume *vol, struct first_source *source, uint64_t cluster, uint64_t units)
{
    source->buffer = buffer_get(vol->firsts);
    if (!source->buffer)
        return -ENOMEM;

    source->units = units;
    if (!units)
        return 0;

    source->iov = (struct iovec){
        .iov_base = source->buffer + begin_of(units),
        .iov_len = end_of(units) - begin_of(units),
    };
    source->lun = (struct lun_io){
        .op = LUN_READ,
        .offset = (cluster << vol->super.cluster_shift) + begin_of(units),
        .iov = &source->iov,
        .iovcnt = 1,
    };
    return 0;
}

int
first_pad_plan(struct vmfs_first *first, struct first_run *run, const struct vmfs_extent *old,
               uint64_t units, uint64_t present)
{
    struct vmfs_volume *vol = first->io->inode->vol;
    uint64_t begin = run->logical << vol->super.cluster_shift;
    uint64_t block = vol->super.block_bytes;
    uint64_t from = begin + begin_of(units);
    uint64_t to = begin + end_of(units);
    uint64_t data_from, data_to;

    first_part_of(first, run, &data_from, &data_to);
    if (present & first_units(begin, from, from + 1))
        from = ROUND_DOWN(data_from, block);
    if (present & first_units(begin, to - 1, to))
        to = ROUND_UP(data_to, block);
    if (from == data_from && to <= data_to)
        return 0;

    struct first_pad *pad = calloc(1, sizeof *pad);
    run->pad = pad;
    if (!pad)
        return -ENOMEM;
    pad->from = from;
    pad->to = to;
    pad->units = first_units(begin, from, data_from) | first_units(begin, data_to, to);

    uint64_t of_base = old->base ? pad->units & units & ~old->mask : 0;
    int err = plan_source(vol, &pad->sources[0], old->physical, pad->units & old->mask);
    if (err || !of_base)
        return err;
    return plan_source(vol, &pad->sources[1], vmfs_base_cluster(old->base), of_base);
}

uint8_t *
first_pad_join(struct first_pad *pad)
{
    const struct first_source *own = &pad->sources[0];
    const struct first_source *base = &pad->sources[1];

    for (uint64_t left = pad->units & ~own->units; left; left &= left - 1) {
        uint64_t at = begin_of(left);
        if ((base->units >> (at / UNIT)) & 1)
            memcpy(own->buffer + at, base->buffer + at, UNIT);
        else
            memset(own->buffer + at, 0, UNIT);
    }
    return own->buffer;
}

void
first_pad_free(struct vmfs_firsts *firsts, struct first_pad *pad)
{
    for (unsigned i = 0; pad && i < ARRAY_SIZE(pad->sources); i++)
        buffer_put(firsts, pad->sources[i].buffer);
    free(pad);
}
