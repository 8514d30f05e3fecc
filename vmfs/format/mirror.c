/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/format/mirror.h"

#include "base/scope.h"
#include "vmfs/format/bits.h"
#include "vmfs/iobatch.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#define AREA_PARTS 128U    /* an area is this part of a group by default, */
#define AREA_PARTS_MIN 16U /* and at most this one */

/* The last 'stride' groups keep an area for growth, so a longer stride would waste space. */
#define STRIDE_BYTES_MAX (256ULL << 30)
#define DISTANCE_BYTES_MIN (1ULL << 30)

/* --- the layout ------------------------------------------------------------------------------- */

static uint64_t
group_bytes(const struct vmfs_super *super)
{
    return (uint64_t)super->group_clusters << super->cluster_shift;
}

/* The first cluster of the area that mirrors 'group'. */
static uint64_t
area_of(const struct vmfs_super *super, uint64_t group)
{
    const struct vmfs_mirror_layout *layout = &super->mirror;
    uint64_t early = vmfs_mirror_early_groups(super);
    uint64_t host = group - layout->stride;
    uint64_t index = 0; /* from the end of the host */

    if (group < early) {
        host = early + group / layout->share;
        index = 1 + group % layout->share;
    }
    assert(host < super->group_count);
    return vmfs_group_first_cluster(super, host + 1) - (index + 1) * layout->area_clusters;
}

bool
vmfs_mirror_layout_is_valid(const struct vmfs_super *super)
{
    const struct vmfs_mirror_layout *layout = &super->mirror;
    if (!vmfs_has_mirror(super))
        return !layout->first_host && !layout->stride && !layout->share && !layout->area_clusters &&
               !layout->salt;

    uint64_t groups = super->group_count;
    if (layout->first_host >= groups || !layout->stride || layout->stride >= groups)
        return false;
    if (!layout->share || layout->area_clusters < 2 || !layout->salt)
        return false;

    uint64_t early = vmfs_mirror_early_groups(super);
    uint64_t last_host = early + (early - 1) / layout->share;
    uint64_t most_hosted = (layout->share + 1ULL) * layout->area_clusters;
    return last_host < groups && most_hosted <= super->group_clusters / 2;
}

uint64_t
vmfs_mirror_distance(const struct vmfs_super *super)
{
    /* Of the early groups, the last is the nearest to its host. */
    uint64_t early = vmfs_mirror_early_groups(super);
    uint64_t forward = (early - 1) / super->mirror.share;
    uint64_t backward = super->mirror.stride - 1;
    return MIN_OF(forward, backward) * group_bytes(super);
}

int
vmfs_mirror_plan(struct vmfs_super *super, uint64_t first_host, uint32_t chunks, uint32_t salt)
{
    uint64_t groups = vmfs_groups_usable(super);
    if (first_host + 2 > groups)
        return -ENOSPC;

    uint32_t mib = vmfs_mib_clusters(super);
    uint32_t wanted = MAX_OF(super->group_clusters / AREA_PARTS, chunks + 1);
    uint32_t allowed = ROUND_DOWN(super->group_clusters / AREA_PARTS_MIN, mib);
    uint64_t stride = MIN_OF((groups - first_host) / 2, STRIDE_BYTES_MAX / group_bytes(super));
    uint64_t early = first_host + stride;
    uint64_t hosts = groups - early;
    uint64_t share = (early + hosts - 1) / hosts;

    struct vmfs_super planned = *super;
    planned.incompat |= VMFS_INCOMPAT_MIRROR;
    planned.mirror = (struct vmfs_mirror_layout){
        .first_host = first_host,
        .stride = stride,
        .share = (uint32_t)MIN_OF(share, (uint64_t)super->group_clusters),
        .area_clusters = MIN_OF(ROUND_UP(wanted, mib), allowed),
        .salt = salt | 1,
    };
    if (!vmfs_mirror_layout_is_valid(&planned))
        return -ENOSPC;

    /* A new volume takes what it can get; an existing one can be grown first. */
    uint64_t least = MIN_OF(DISTANCE_BYTES_MIN, super->size_bytes / 8);
    if (first_host > 0 && vmfs_mirror_distance(&planned) < least)
        return -ENOSPC;

    *super = planned;
    return 0;
}

uint64_t
vmfs_mirror_growth_needed(const struct vmfs_super *super, uint64_t first_host, uint32_t chunks)
{
    struct vmfs_super grown = *super;
    do {
        grown.group_count++;
        grown.size_bytes += group_bytes(super);
    } while (vmfs_mirror_plan(&grown, first_host, chunks, 1));

    /* Rounded up generously, as the size is printed with few digits. */
    uint64_t needed = grown.size_bytes - super->size_bytes + group_bytes(super);
    return needed + needed / 16;
}

void
vmfs_mirror_mark(const struct vmfs_super *super, uint64_t group, uint8_t *bits)
{
    uint32_t end = super->group_clusters;
    for (uint32_t n = end - vmfs_mirror_hosted(super, group); n < end; n++)
        bits_set(bits, n, true);
}

/* The number of areas in the groups below 'end'. */
static uint64_t
areas_below(const struct vmfs_super *super, uint64_t end)
{
    uint64_t early = vmfs_mirror_early_groups(super);
    uint64_t areas = end - MIN_OF(end, super->mirror.first_host);
    if (end > early)
        areas += MIN_OF((end - early) * super->mirror.share, early);
    return areas;
}

uint64_t
vmfs_mirror_hosted_by(const struct vmfs_super *super, uint64_t from, uint64_t to)
{
    if (!vmfs_has_mirror(super))
        return 0;
    return (areas_below(super, to) - areas_below(super, from)) * super->mirror.area_clusters;
}

/* --- slots ------------------------------------------------------------------------------------ */

struct vmfs_mirror_slot
vmfs_mirror_slot_decode(const struct vmfs_super *super, uint32_t slot)
{
    uint32_t size = super->mirror.area_clusters;
    assert(size > 0);

    return (struct vmfs_mirror_slot){
        .lender = slot < size ? VMFS_GROUP_NONE : slot / size - 1,
        .index = slot % size,
    };
}

uint32_t
vmfs_mirror_slot_encode(const struct vmfs_super *super, struct vmfs_mirror_slot slot)
{
    assert(slot.index > 0 && slot.index < super->mirror.area_clusters);
    if (slot.lender == VMFS_GROUP_NONE)
        return slot.index;
    return (uint32_t)((slot.lender + 1) * super->mirror.area_clusters) + slot.index;
}

bool
vmfs_mirror_slot_is_valid(const struct vmfs_super *super, uint32_t slot)
{
    struct vmfs_mirror_slot where = vmfs_mirror_slot_decode(super, slot);
    if (where.lender == VMFS_GROUP_NONE)
        return true;
    return vmfs_has_full_mirror(super) && where.lender < super->group_count && where.index > 0;
}

static bool
fits_in_a_header(const struct vmfs_super *super, uint64_t lender)
{
    return lender + 2 <= UINT32_MAX / super->mirror.area_clusters;
}

bool
vmfs_mirror_may_lend(const struct vmfs_super *super, uint64_t lender, uint64_t group)
{
    uint64_t host = vmfs_group_of_cluster(super, area_of(super, lender));
    if (lender == group || host == group || !fits_in_a_header(super, lender))
        return false;

    uint64_t between = MAX_OF(host, group) - MIN_OF(host, group) - 1;
    return between * group_bytes(super) >= vmfs_mirror_distance(super) / 2;
}

/* --- blocks ----------------------------------------------------------------------------------- */

uint64_t
vmfs_mirror_place(const struct vmfs_super *super, uint64_t block, uint32_t slot)
{
    struct vmfs_mirror_slot where = vmfs_mirror_slot_decode(super, slot);
    uint64_t group = where.lender;
    if (group == VMFS_GROUP_NONE)
        group = vmfs_group_of_block(super, block);

    uint64_t cluster = area_of(super, group) + where.index;
    return cluster * vmfs_cluster_blocks(super) + block % vmfs_cluster_blocks(super);
}

/* They are dealt out to the early groups, whose areas are far from the volume's start: first to the
 * blocks that would mirror the locks, and then to those after the heads. */
uint64_t
vmfs_mirror_of_fixed(const struct vmfs_super *super, uint64_t block)
{
    bool is_root = block >= VMFS_SLOT_BLOCK(0) && block < VMFS_SLOT_BLOCK(super->slot_count);
    if (!vmfs_has_full_mirror(super) || (!is_root && block != VMFS_VOLUME_BLOCK))
        return 0;

    uint64_t turn = is_root ? 2 + block - VMFS_SLOT_BLOCK(0) : 1; /* 0: the spare superblock */
    uint64_t early = vmfs_mirror_early_groups(super);
    uint64_t n = turn < early ? VMFS_GROUP_LOCK : VMFS_GROUP_CHUNKMAP + turn / early;
    if (n >= vmfs_cluster_blocks(super))
        return 0;
    return area_of(super, turn % early) * vmfs_cluster_blocks(super) + n;
}

uint64_t
vmfs_mirror_of(const struct vmfs_super *super, const void *data)
{
    const struct vmfs_disk_header *header = data;
    uint16_t type = le16toh(header->type);
    uint32_t slot = le32toh(header->mirror_slot);
    bool is_head = type >= VMFS_BLOCK_BITMAP && type <= VMFS_BLOCK_CHUNKMAP;

    if (type == VMFS_BLOCK_VOLUME || type == VMFS_BLOCK_SLOT)
        return vmfs_mirror_of_fixed(super, le64toh(header->block));
    if (!vmfs_has_mirror(super) || (!is_head && !slot))
        return 0;
    return vmfs_mirror_place(super, le64toh(header->block), slot);
}

static bool
is_in_a_head(const struct vmfs_super *super, uint64_t block)
{
    uint64_t group = vmfs_group_of_block(super, block);
    return vmfs_cluster_of_block(super, block) == vmfs_group_first_cluster(super, group);
}

bool
vmfs_mirror_is_kept(const struct vmfs_super *super, uint64_t block)
{
    if (vmfs_group_of_block(super, block) == VMFS_GROUP_NONE)
        return vmfs_full_mirror_is_on(super) && vmfs_mirror_of_fixed(super, block);
    if (is_in_a_head(super, block))
        return vmfs_feature_is_on(super, VMFS_INCOMPAT_MIRROR);
    return vmfs_has_mirror(super);
}

/* With the salt, what an earlier volume of the same UUID has left is no mirror. */
void
vmfs_mirror_flip(const struct vmfs_super *super, void *data)
{
    struct vmfs_disk_header *header = data;
    header->crc ^= htole32(super->mirror.salt);
}

bool
vmfs_mirror_matches(const struct vmfs_super *super, const void *mirror, const void *data)
{
    struct vmfs_disk_header header;
    memcpy(&header, mirror, sizeof header);
    vmfs_mirror_flip(super, &header);

    return memcmp(&header, data, sizeof header) == 0 &&
           memcmp((const uint8_t *)mirror + sizeof header, (const uint8_t *)data + sizeof header,
                  VMFS_BODY_BYTES) == 0;
}

bool
vmfs_mirror_decode(const struct vmfs_super *super, void *data, uint64_t place, uint64_t block)
{
    vmfs_mirror_flip(super, data);
    return !vmfs_block_check(super, data, block, 0, NULL) && vmfs_mirror_of(super, data) == place;
}

/* --- on the LUN ------------------------------------------------------------------------------- */

/* Places that are read at once, and their content. */
struct search {
    _Alignas(VMFS_BLOCK_BYTES) uint8_t pages[VMFS_IOBATCH_DEPTH][VMFS_BLOCK_BYTES];
    struct vmfs_io_item items[VMFS_IOBATCH_DEPTH];
    struct lun_queue *queue;
    const struct vmfs_super *super;
};

static void
aim(struct search *search, unsigned i, uint64_t place)
{
    search->items[i] = (struct vmfs_io_item){
        .offset = place << VMFS_BLOCK_SHIFT,
        .data = search->pages[i],
        .size = VMFS_BLOCK_BYTES,
    };
}

/* Reads the first 'count' places.  A lost sector reads as zeros. */
static int
read_places(struct search *search, unsigned count)
{
    (void)!vmfs_iobatch_run(search->queue, LUN_READ, search->items, count); /* each has a result */

    for (unsigned i = 0; i < count; i++) {
        int result = search->items[i].result;
        if (result && result != BOT_EMEDIUM)
            return result;
        if (result)
            memset(search->pages[i], 0, VMFS_BLOCK_BYTES);
    }
    return 0;
}

static int
pick(struct search *search, unsigned count, uint64_t block, void *ret_data)
{
    int error = read_places(search, count);
    if (error)
        return error;

    for (unsigned i = 0; i < count; i++) {
        uint64_t place = search->items[i].offset >> VMFS_BLOCK_SHIFT;
        if (vmfs_mirror_decode(search->super, search->pages[i], place, block)) {
            memcpy(ret_data, search->pages[i], VMFS_BLOCK_BYTES);
            return 0;
        }
    }
    return -ENOENT;
}

static int
search_area(struct search *search, uint64_t group, uint64_t block, void *ret_data)
{
    const struct vmfs_super *super = search->super;
    uint32_t slots = super->mirror.area_clusters;
    uint32_t blocks = vmfs_cluster_blocks(super);
    int error = -ENOENT;

    for (uint32_t from = 1; from < slots && error == -ENOENT; from += VMFS_IOBATCH_DEPTH) {
        unsigned count = MIN_OF(slots - from, VMFS_IOBATCH_DEPTH);
        for (unsigned i = 0; i < count; i++)
            aim(search, i, (area_of(super, group) + from + i) * blocks + block % blocks);
        error = pick(search, count, block, ret_data);
    }
    return error;
}

/* Sets a bit for each of the groups from 'first' on whose summary, or its mirror, has lent slots.
 */
static int
find_lenders(struct search *search, uint64_t first, unsigned count, uint64_t *ret_lenders)
{
    const struct vmfs_super *super = search->super;
    for (unsigned i = 0; i < count; i++) {
        uint64_t summary = vmfs_group_block(super, first + i, VMFS_GROUP_SUMMARY);
        aim(search, 2 * i, summary);
        aim(search, 2 * i + 1, vmfs_mirror_place(super, summary, 0));
    }
    int error = read_places(search, 2 * count);
    if (error)
        return error;

    *ret_lenders = 0;
    for (unsigned i = 0; i < 2 * count; i++) {
        const struct vmfs_disk_summary *summary = (const void *)search->pages[i];
        if (le32toh(summary->header.magic) == VMFS_MAGIC && summary->mirror_lent)
            *ret_lenders |= 1ULL << i / 2;
    }
    return 0;
}

static int
search_lenders(struct search *search, uint64_t block, void *ret_data)
{
    uint64_t groups = search->super->group_count;

    for (uint64_t first = 0; first < groups; first += VMFS_IOBATCH_DEPTH / 2) {
        unsigned count = (unsigned)MIN_OF(groups - first, (uint64_t)VMFS_IOBATCH_DEPTH / 2);
        uint64_t lenders;
        int error = find_lenders(search, first, count, &lenders);
        if (error)
            return error;

        for (; lenders; lenders &= lenders - 1) {
            uint64_t lender = first + (unsigned)__builtin_ctzll(lenders);
            error = search_area(search, lender, block, ret_data);
            if (error != -ENOENT)
                return error;
        }
    }
    return -ENOENT;
}

int
vmfs_mirror_find(struct lun_queue *queue, const struct vmfs_super *super, uint64_t block,
                 void *ret_data)
{
    if (!vmfs_mirror_is_kept(super, block))
        return -ENOENT;

    CLEANUP_FREE struct search *search = aligned_alloc(_Alignof(struct search), sizeof *search);
    if (!search)
        return -ENOMEM;
    search->queue = queue;
    search->super = super;

    uint64_t group = vmfs_group_of_block(super, block);
    if (group == VMFS_GROUP_NONE) {
        aim(search, 0, vmfs_mirror_of_fixed(super, block));
        return pick(search, 1, block, ret_data);
    }
    if (is_in_a_head(super, block)) {
        aim(search, 0, vmfs_mirror_place(super, block, 0));
        return pick(search, 1, block, ret_data);
    }

    int error = search_area(search, group, block, ret_data);
    if (error == -ENOENT && vmfs_has_full_mirror(super))
        error = search_lenders(search, block, ret_data);
    return error;
}

int
vmfs_mirror_write(struct lun_queue *queue, const struct vmfs_super *super, const void *blocks,
                  unsigned count, bool fua)
{
    uint64_t place = vmfs_mirror_of(super, blocks);
    if (!place)
        return 0;

    size_t size = (size_t)count * VMFS_BLOCK_BYTES;
    CLEANUP_FREE uint8_t *mirrors = aligned_alloc(VMFS_BLOCK_BYTES, size);
    if (!mirrors)
        return -ENOMEM;

    memcpy(mirrors, blocks, size);
    for (size_t at = 0; at < size; at += VMFS_BLOCK_BYTES)
        vmfs_mirror_flip(super, mirrors + at);
    return lun_write(queue, place << VMFS_BLOCK_SHIFT, mirrors, size, fua);
}
