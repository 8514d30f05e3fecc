/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/space/areas.h"

#include "base/scope.h"
#include "vmfs/format/mirror.h"
#include "vmfs/meta/heal.h"
#include "vmfs/meta/journal.h"
#include "vmfs/pool.h"
#include "vmfs/space/group_private.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/random.h>

#define BEGUN_HOSTS_MAX UINT64_C(1024) /* each takes a lock, while no group can be begun */
#define TX_BLOCKS 16U

/* --- a group under its lock ------------------------------------------------------------------- */

struct held {
    struct vmfs_group *group;
    struct vmfs_lock *lock;
    struct vmfs_buf *summary;
};

static int
get_block(struct vmfs_volume *vol, const struct held *held, unsigned which, uint16_t type,
          struct vmfs_buf **ret_buf)
{
    uint64_t number = held->group->number;
    uint64_t block = vmfs_group_block(&vol->super, number, which);
    return vmfs_buf_get(vol, held->lock, block, type, number, ret_buf);
}

/* Accepts what hold() has not filled in. */
static void
let_go(struct vmfs_volume *vol, struct held *held)
{
    vmfs_buf_put(vol, held->summary);
    if (held->lock)
        vmfs_group_end_lock(vol, held->lock);
    *held = (struct held){};
}

static int
hold(struct vmfs_volume *vol, uint64_t number, struct held *ret_held)
{
    struct held held = { .group = vmfs_group_find(vol->groups, number) };
    if (!held.group)
        return -ENOMEM;

    int error = vmfs_lock_get(vol, vmfs_group_lock_address(&vol->super, number), &held.lock);
    if (error)
        return error;
    error = vmfs_group_ask_lock(vol->groups, held.lock, GROUPS_ASK_MS);
    if (error) {
        vmfs_lock_put(vol, held.lock);
        return error;
    }

    error = get_block(vol, &held, VMFS_GROUP_SUMMARY, VMFS_BLOCK_SUMMARY, &held.summary);
    if (error)
        let_go(vol, &held);
    else
        *ret_held = held;
    return error;
}

/* A look at the LUN would show a change only once it is at home.  In an open transaction. */
static void
see(struct vmfs_volume *vol, const struct held *held)
{
    const struct vmfs_disk_summary *summary = held->summary->summary;

    SCOPED_LOCK(&vol->groups->mutex);
    held->group->seen_mirror_slots = le32toh(summary->mirror_slots);
    held->group->seen_mirrored = le32toh(summary->flags) & VMFS_SUMMARY_MIRRORED;
}

static int
end_tx(struct vmfs_tx *tx, int error)
{
    if (error)
        vmfs_tx_abort(tx);
    else
        (void)vmfs_tx_commit(tx);
    return error;
}

/* --- planning --------------------------------------------------------------------------------- */

static int
read_head(struct vmfs_volume *vol, uint64_t group, unsigned which, void *ret_data)
{
    bool is_damaged;
    return vmfs_heal_read(vol, vmfs_group_block(&vol->super, group, which), ret_data, &is_damaged);
}

struct measures {
    uint32_t chunks;
    uint32_t aside; /* of the clusters at the group's end */
    uint32_t tail;  /* those, and the free ones before them */
};

static int
measure(struct vmfs_volume *vol, uint64_t group, struct measures *ret_measures)
{
    alignas(VMFS_BLOCK_BYTES) struct vmfs_disk_bitmap block;
    uint32_t end = vol->super.group_clusters;
    struct measures measures;

    int error = read_head(vol, group, VMFS_GROUP_CHUNKMAP, &block);
    if (error)
        return error;
    measures.chunks = bits_count(block.bits, 0, end);

    struct vmfs_disk_summary summary;
    error = read_head(vol, group, VMFS_GROUP_SUMMARY, &block);
    if (error)
        return error;
    memcpy(&summary, &block, sizeof summary);
    measures.aside = le32toh(summary.set_aside);

    error = read_head(vol, group, VMFS_GROUP_BITMAP, &block);
    if (error)
        return error;
    measures.tail = measures.aside;
    while (measures.tail < end && !bits_get(block.bits, end - 1 - measures.tail))
        measures.tail++;

    *ret_measures = measures;
    return 0;
}

/* Whether the groups from 'first_host' on can host the areas; then 'plan' has that layout. */
static bool
fits(struct vmfs_areas_plan *plan, const uint32_t *tails, uint64_t first_host, uint32_t chunks,
     uint32_t salt)
{
    struct vmfs_super super = plan->super;
    if (vmfs_mirror_plan(&super, first_host, chunks, salt))
        return false;

    for (uint64_t group = first_host; group < plan->begun; group++)
        if (tails[group] < vmfs_mirror_hosted(&super, group))
            return false;

    plan->super = super;
    return true;
}

int
vmfs_areas_plan(struct vmfs_volume *vol, const struct vmfs_super *super,
                struct vmfs_areas_plan *ret_plan)
{
    uint32_t salt;
    if (getrandom(&salt, sizeof salt, 0) != sizeof salt)
        return -errno;

    uint64_t begun = vmfs_areas_groups(vol);
    CLEANUP_FREE uint32_t *tails = calloc(begun, sizeof *tails);
    if (!tails)
        return -ENOMEM;

    uint64_t all_chunks = 0;
    uint64_t first_aside = begun;
    for (uint64_t group = 0; group < begun; group++) {
        struct measures measures;
        int error = measure(vol, group, &measures);
        if (error)
            return error;

        tails[group] = measures.tail;
        all_chunks += measures.chunks;
        if (measures.aside)
            first_aside = MIN_OF(first_aside, group);
    }

    /* Groups with more chunks borrow slots, of which about half are far enough away. */
    uint32_t chunks = (uint32_t)(3 * all_chunks / vmfs_groups_usable(super));

    /* Groups that were never used need no allocation.  Otherwise the most distant layout wins. */
    *ret_plan = (struct vmfs_areas_plan){
        .super = *super,
        .begun = begun,
        .first_aside = first_aside,
    };
    if (fits(ret_plan, tails, begun, chunks, salt))
        return 0;
    for (uint64_t first = begun - MIN_OF(begun - 1, BEGUN_HOSTS_MAX); first < begun; first++)
        if (fits(ret_plan, tails, first, chunks, salt))
            return 0;

    ret_plan->grow_bytes = vmfs_mirror_growth_needed(super, begun, chunks);
    return -ENOSPC;
}

/* --- adding ----------------------------------------------------------------------------------- */

/* Makes the last 'count' clusters of the group those that it has set aside. */
static int
mark_tail(struct vmfs_tx *tx, struct held *held, uint32_t count)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    struct vmfs_group *group = held->group;
    uint32_t end = vol->super.group_clusters;

    if (!group->owned) {
        int error = vmfs_group_own(vol->groups, group, held->lock);
        if (error)
            return error;
        held->lock = NULL; /* it is the group's now */
    }

    uint32_t had = le32toh(group->summary->summary->set_aside);
    vmfs_tx_set(tx, group->summary, summary->set_aside, htole32(count));
    if (count == had)
        return 0;
    if (count < had)
        return vmfs_free_clusters(tx,
                                  vmfs_group_first_cluster(&vol->super, group->number + 1) - had,
                                  had - count);

    uint32_t from = end - count;
    uint32_t to = end - had;
    if (bits_find(group->bitmap->bitmap->bits, from, to, true) < to ||
        bits_find(group->promised, from, to, true) < to)
        return -EAGAIN;
    return vmfs_group_mark(tx, group, from, to - from);
}

static int
allocate_tail(struct vmfs_volume *vol, uint64_t group, uint32_t count)
{
    struct held held;
    int error = hold(vol, group, &held);
    if (error)
        return error;

    struct vmfs_tx *tx;
    error = vmfs_tx_begin(vol, TX_BLOCKS, &tx);
    if (!error) {
        error = mark_tail(tx, &held, count);
        if (!held.lock) { /* after the transaction, anybody may release the group */
            vmfs_buf_put(vol, held.summary);
            held.summary = NULL;
        }
        error = end_tx(tx, error);
    }
    let_go(vol, &held);
    return error;
}

int
vmfs_areas_allocate(struct vmfs_volume *vol, const struct vmfs_areas_plan *plan)
{
    uint64_t first = MIN_OF(plan->super.mirror.first_host, plan->first_aside);
    int error = 0;
    for (uint64_t group = first; group < plan->begun && !error; group++)
        error = allocate_tail(vol, group, vmfs_mirror_hosted(&plan->super, group));

    /* Also after an error, as the next plan reads the homes. */
    int written = vmfs_checkpoint(vol, NULL);
    return error ? error : written;
}

int
vmfs_areas_copy_head(struct vmfs_volume *vol, uint64_t group)
{
    struct held held;
    int error = hold(vol, group, &held);
    if (error)
        return error;

    for (unsigned which = VMFS_GROUP_BITMAP; which <= VMFS_GROUP_CHUNKMAP && !error; which++)
        error = vmfs_heal_copy(vol, vmfs_group_block(&vol->super, group, which));
    let_go(vol, &held);
    return error;
}

/* --- what this host has seen ------------------------------------------------------------------ */

uint64_t
vmfs_areas_groups(struct vmfs_volume *vol)
{
    return vol->groups->begun;
}

/* Under the mutex, for a group that is owned or was seen. */
static uint32_t
slots_left(const struct vmfs_super *super, const struct vmfs_group *group)
{
    uint32_t given = group->owned ? vmfs_group_mirror_slots(group) : group->seen_mirror_slots;
    return vmfs_mirror_room(super, given);
}

bool
vmfs_areas_may_have_gaps(struct vmfs_volume *vol, uint64_t number)
{
    SCOPED_LOCK(&vol->groups->mutex);
    const struct vmfs_group *group = vol->groups->table[number];
    if (!group || !(group->owned || group->seen))
        return true;

    /* Without the feature no summary tells, but only a full area has ever denied a slot. */
    if (!vmfs_full_mirror_is_on(&vol->super))
        return !slots_left(&vol->super, group);
    return !(group->owned ? vmfs_group_is_mirrored(group) : group->seen_mirrored);
}

uint64_t
vmfs_areas_bare_taken(const struct vmfs_volume *vol)
{
    return vol->groups->bare_taken;
}

/* --- slots ------------------------------------------------------------------------------------ */

/* The group's own area, or else the emptiest, preferably one that no other host is using. */
static uint64_t
choose_area(struct vmfs_volume *vol, uint64_t borrower)
{
    struct vmfs_groups *groups = vol->groups;
    uint64_t best = VMFS_GROUP_NONE;
    uint64_t best_rank = 0;

    SCOPED_LOCK(&groups->mutex);
    for (uint64_t n = 0; n < groups->begun; n++) {
        const struct vmfs_group *group = groups->table[n];
        if (!group || group->damaged || !(group->owned || group->seen))
            continue;

        uint32_t left = slots_left(&vol->super, group);
        if (left && n == borrower)
            return n;
        if (!left || !vmfs_mirror_may_lend(&vol->super, n, borrower))
            continue;

        bool is_busy = !group->owned && group->seen_taken;
        uint64_t rank = left + (is_busy ? 0 : (uint64_t)UINT32_MAX);
        if (rank > best_rank) {
            best = n;
            best_rank = rank;
        }
    }
    return best;
}

/* The last of the groups that are not begun and could lend to 'borrower'; 0: none. */
static uint64_t
last_unbegun_lender(struct vmfs_volume *vol, uint64_t borrower)
{
    SCOPED_LOCK(&vol->groups->mutex);
    for (uint64_t n = vol->groups->usable - 1; n >= vol->groups->begun; n--)
        if (vmfs_mirror_may_lend(&vol->super, n, borrower))
            return n;
    return 0;
}

static int
find_area(struct vmfs_volume *vol, uint64_t borrower, uint64_t *ret_group)
{
    for (;;) {
        int error = vmfs_groups_look_unseen(vol->groups, GROUPS_LOOK_MAX, false);
        if (error && error != BOT_EMEDIUM)
            return error;

        *ret_group = choose_area(vol, borrower);
        if (*ret_group != VMFS_GROUP_NONE)
            return 0;

        error = last_unbegun_lender(vol, borrower) ? vmfs_groups_begin_new(vol->groups) : -ENOSPC;
        if (error)
            return error;
    }
}

/* A full thin pool then refuses this write, and not a checkpoint. */
static int
fill_slot(struct vmfs_volume *vol, uint64_t header, uint32_t slot)
{
    size_t size = vmfs_cluster_bytes(vol);
    CLEANUP_FREE uint8_t *filler = aligned_alloc(VMFS_BLOCK_BYTES, size);
    if (!filler)
        return -ENOMEM;

    memset(filler, VMFS_FILLER_BYTE, size);
    uint64_t place = vmfs_mirror_place(&vol->super, header, slot);
    int error = lun_write(vol->queue, place << VMFS_BLOCK_SHIFT, filler, size, false);
    if (error == BOT_EUNKNOWN)
        vmfs_volume_fail(vol, error); /* it could land on the slot's mirrors */
    return error == -ENOSPC ? VMFS_EPOOL : error;
}

static int
assign(struct vmfs_tx *tx, const struct held *own, const struct held *area, struct vmfs_buf *header)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    const struct vmfs_disk_summary *summary = area->summary->summary;
    uint32_t given = le32toh(summary->mirror_slots);

    see(vol, area);
    if (header->header->mirror_slot)
        return 0;
    if (!vmfs_mirror_room(&vol->super, given))
        return -EAGAIN;

    const struct vmfs_mirror_slot where = {
        .lender = area == own ? VMFS_GROUP_NONE : area->group->number,
        .index = given + 1,
    };
    uint32_t slot = vmfs_mirror_slot_encode(&vol->super, where);
    int error = fill_slot(vol, header->block, slot);
    if (error)
        return error;

    uint32_t lent = le32toh(summary->mirror_lent) + (area != own);
    vmfs_tx_set(tx, header, header->mirror_slot, htole32(slot));
    vmfs_tx_set_counter(tx, area->summary, summary->mirror_slots, htole32(where.index));
    vmfs_tx_set(tx, area->summary, summary->mirror_lent, htole32(lent));
    see(vol, area);

    own->group->bare_free[VMFS_CHUNK_INODES] = 0;
    own->group->bare_free[VMFS_CHUNK_NODES] = 0;
    return 0;
}

static int
give_slot(struct vmfs_volume *vol, const struct held *own, const struct held *area,
          uint64_t cluster, uint32_t *ret_slot)
{
    struct vmfs_buf *header;
    int error = vmfs_buf_get(vol, own->lock, cluster << vmfs_cluster_shift_blocks(&vol->super),
                             VMFS_BLOCK_CHUNK, own->group->number, &header);
    if (error)
        return error;

    struct vmfs_tx *tx;
    error = vmfs_tx_begin(vol, TX_BLOCKS, &tx);
    if (!error) {
        error = assign(tx, own, area, header);
        *ret_slot = le32toh(header->header->mirror_slot);
        error = end_tx(tx, error);
    }
    vmfs_buf_put(vol, header);
    return error;
}

int
vmfs_areas_give_slot(struct vmfs_volume *vol, uint64_t cluster, uint32_t *ret_slot)
{
    uint64_t own = vmfs_group_of_cluster(&vol->super, cluster);
    uint64_t area;
    int error = find_area(vol, own, &area);
    if (error)
        return error;

    /* Locks are taken in the order of their addresses. */
    struct held low = {};
    struct held high = {};
    error = hold(vol, MIN_OF(own, area), &low);
    if (!error && area != own)
        error = hold(vol, MAX_OF(own, area), &high);
    if (!error)
        error = give_slot(vol, own > area ? &high : &low, area > own ? &high : &low, cluster,
                          ret_slot);

    let_go(vol, &high);
    let_go(vol, &low);
    return error;
}

static int
set_mirrored(struct vmfs_tx *tx, const struct held *held, uint32_t chunks)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    struct vmfs_buf *map;
    int error = get_block(vol, held, VMFS_GROUP_CHUNKMAP, VMFS_BLOCK_CHUNKMAP, &map);
    if (error)
        return error;

    uint32_t present = bits_count(map->bitmap->bits, 0, vol->super.group_clusters);
    vmfs_buf_put(vol, map);
    if (present != chunks)
        return -EAGAIN;

    uint32_t flags = le32toh(held->summary->summary->flags) | VMFS_SUMMARY_MIRRORED;
    vmfs_tx_set_counter(tx, held->summary, summary->flags, htole32(flags));
    see(vol, held);
    return 0;
}

int
vmfs_areas_set_mirrored(struct vmfs_volume *vol, uint64_t group, uint32_t chunks)
{
    struct held held;
    int error = hold(vol, group, &held);
    if (error)
        return error;

    struct vmfs_tx *tx;
    error = vmfs_tx_begin(vol, TX_BLOCKS, &tx);
    if (!error)
        error = end_tx(tx, set_mirrored(tx, &held, chunks));
    if (!error)
        error = vmfs_checkpoint(vol, held.lock);
    if (!error)
        vmfs_groups_changed(vol->groups, group, 1);

    let_go(vol, &held);
    return error;
}
