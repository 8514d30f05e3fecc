/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/fsck/fsck_search.h"

#include "base/scope.h"
#include "vmfs/format/geometry.h"
#include "vmfs/format/super.h"
#include "vmfs/iobatch.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define BATCH 256U

struct search {
    uint8_t blocks[BATCH][VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    struct vmfs_io_item items[BATCH];
    struct lun_queue *queue;
    uint64_t lun_bytes;
    struct vmfs_super best; /* its sequence is 0 until one is found */
};

static bool
names_this_lun(const struct search *search, const struct vmfs_super *super)
{
    const struct lun_info *info = &search->queue->lun->info;
    return super->lun_id_length == info->id_length &&
           memcmp(super->lun_id, info->id, super->lun_id_length) == 0;
}

/* An earlier volume, and this one before each growth, may have left copies too.  A guest's disk may
 * hold those of another LUN, with any date. */
static bool
is_better(const struct search *search, const struct vmfs_super *found)
{
    const struct vmfs_super *best = &search->best;
    if (!best->sequence)
        return true;
    if (names_this_lun(search, found) != names_this_lun(search, best))
        return names_this_lun(search, found);
    if (found->created_ns != best->created_ns)
        return found->created_ns > best->created_ns;
    return found->sequence > best->sequence;
}

static int
read_batch(struct search *search, uint64_t first_mib, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        search->items[i] = (struct vmfs_io_item){
            .offset = (first_mib + i) * VMFS_MIB,
            .data = search->blocks[i],
            .size = VMFS_BLOCK_BYTES,
        };
    (void)!vmfs_iobatch_run(search->queue, LUN_READ, search->items, count); /* each has a result */

    for (const struct vmfs_io_item *item = search->items; item < search->items + count; item++) {
        uint64_t block = item->offset >> VMFS_BLOCK_SHIFT;
        struct vmfs_super found;

        if (item->result && item->result != BOT_EMEDIUM)
            return item->result;
        if (item->result || vmfs_block_check(NULL, item->data, block, VMFS_BLOCK_SUPER, NULL))
            continue;

        vmfs_super_decode(item->data, &found);
        if (is_better(search, &found))
            search->best = found;
    }
    return 0;
}

enum head { HEAD_NONE, HEAD_OURS, HEAD_OTHER };

/* Returns whose bitmap is where the best volume would have that of 'group', or an error. */
static int
read_head(struct search *search, uint64_t group)
{
    const struct vmfs_super *super = &search->best;
    const struct vmfs_disk_header *header = (const void *)search->blocks[0];
    uint64_t block = vmfs_group_block(super, group, VMFS_GROUP_BITMAP);

    int error = lun_read(search->queue, block << VMFS_BLOCK_SHIFT, search->blocks[0],
                         VMFS_BLOCK_BYTES);
    if (error && error != BOT_EMEDIUM)
        return error;
    if (error || le32toh(header->magic) != VMFS_MAGIC || le64toh(header->block) != block)
        return HEAD_NONE;

    bool is_ours = memcmp(header->volume, vmfs_super_made_as(super), sizeof header->volume) == 0;
    return is_ours ? HEAD_OURS : HEAD_OTHER;
}

/* mkfs writes one head for each slot, so another volume's in such a place is younger.  A repair of
 * the earlier volume would give that one's data to the old files. */
static int
check_no_later_volume(struct search *search)
{
    const struct vmfs_super *super = &search->best;

    for (uint64_t group = 0; group < MIN_OF(super->group_count, super->slot_count); group++) {
        int head = read_head(search, group);
        if (head < 0)
            return head;
        if (head == HEAD_OTHER)
            return BOT_EIDENTITY;
    }
    return 0;
}

/* A repair by a superblock from before a growth would drop all that is in the later groups. */
static int
check_no_later_group(struct search *search)
{
    const struct vmfs_super *super = &search->best;

    for (uint64_t group = super->group_count;
         vmfs_group_lock_address(super, group + 1) <= search->lun_bytes; group++) {
        int head = read_head(search, group);
        if (head < 0)
            return head;
        if (head == HEAD_OURS)
            return BOT_ESTALE;
    }
    return 0;
}

int
fsck_search_super(struct lun_queue *queue, uint64_t lun_bytes, const struct fsck_options *options,
                  struct vmfs_super *ret_super)
{
    CLEANUP_FREE struct search *search = aligned_alloc(_Alignof(struct search), sizeof *search);
    if (!search)
        return -ENOMEM;

    memset(search, 0, sizeof *search);
    search->queue = queue;
    search->lun_bytes = lun_bytes;

    uint64_t mibs = lun_bytes / VMFS_MIB;
    for (uint64_t mib = 0; mib < mibs; mib += BATCH) {
        if (options->progress)
            options->progress(options->arg, 1, "searching for the superblock", mib, mibs);

        int error = read_batch(search, mib, (unsigned)MIN_OF(mibs - mib, (uint64_t)BATCH));
        if (error)
            return error;
    }

    if (!search->best.sequence)
        return -ENOENT;
    if (search->best.incompat & ~VMFS_INCOMPAT_KNOWN)
        return BOT_EFEATURE;
    if (search->best.size_bytes > lun_bytes)
        return BOT_ESHRUNK;

    *ret_super = search->best;
    int error = check_no_later_volume(search);
    if (error)
        return error;
    return check_no_later_group(search);
}
