/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/vhost/vhost_dirty.h"

#include "base/scope.h"

#include <errno.h>
#include <string.h>

#define SHIFT_MIN 16
#define BITS_MAX (8ULL << 20)

int
vhost_dirty_start(struct vhost_dirty *dirty, uint64_t size_bytes)
{
    unsigned shift = SHIFT_MIN;

    vhost_dirty_stop(dirty);
    while (size_bytes >> shift >= BITS_MAX)
        shift++;

    uint64_t count = (size_bytes + (1ULL << shift) - 1) >> shift;
    size_t bytes = (count / 64 + 1) * sizeof *dirty->bits;
    uint64_t *bits = malloc(bytes);
    if (!bits)
        return -ENOMEM;

    memset(bits, 0xff, bytes);
    *dirty = (struct vhost_dirty){
        .bits = bits,
        .count = count,
        .size_bytes = size_bytes,
        .shift = shift,
    };
    return 0;
}

void
vhost_dirty_stop(struct vhost_dirty *dirty)
{
    free(dirty->bits);
    *dirty = (struct vhost_dirty){ 0 };
}

void
vhost_dirty_mark(struct vhost_dirty *dirty, uint64_t offset, uint64_t bytes)
{
    if (!bytes || offset >= dirty->size_bytes)
        return;

    uint64_t last = (offset + MIN_OF(bytes, dirty->size_bytes - offset) - 1) >> dirty->shift;
    for (uint64_t bit = offset >> dirty->shift; bit <= last; bit++)
        dirty->bits[bit / 64] |= 1ULL << bit % 64;
}

static bool
is_dirty(const struct vhost_dirty *dirty, uint64_t bit)
{
    return (dirty->bits[bit / 64] >> (bit % 64)) & 1;
}

uint64_t
vhost_dirty_take(struct vhost_dirty *dirty, uint64_t *offset)
{
    uint64_t bit = *offset >> dirty->shift;
    if (*offset >= dirty->size_bytes)
        return 0;

    while (bit < dirty->count && !is_dirty(dirty, bit))
        bit = dirty->bits[bit / 64] ? bit + 1 : (bit | 63) + 1;
    if (bit >= dirty->count)
        return 0;

    *offset = bit << dirty->shift;
    for (; bit < dirty->count && is_dirty(dirty, bit); bit++)
        dirty->bits[bit / 64] &= ~(1ULL << bit % 64);
    return MIN_OF(bit << dirty->shift, dirty->size_bytes) - *offset;
}
