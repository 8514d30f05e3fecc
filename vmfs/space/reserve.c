/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 *      slot root: reserve_head, reserve_clusters --> one list block of runs; taken from the end
 *
 * The first run may be the twin of the journal (twin.h), which is never taken.
 *
 * Failure modes: a reserve list that cannot be read is no reserve; everything else works.
 */
#include "vmfs/space/reserve.h"

#include "base/scope.h"
#include "vmfs/space/group_private.h"
#include "vmfs/space/twin.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>

struct reserve {
    struct vmfs_buf *slot, *list;       /* 'list' NULL: there is none yet */
    uint16_t owner;
    struct vmfs_disk_run twin;          /* all 0: there is none */
};

static void
reserve_put(struct vmfs_volume *vol, struct reserve *reserve)
{
    vmfs_buf_put(vol, reserve->list);
    vmfs_buf_put(vol, reserve->slot);
}

/* Gets slot root and list; in an open transaction. */
static int
reserve_get(struct vmfs_volume *vol, struct reserve *ret_reserve)
{
    struct reserve reserve = { .owner = lockspace_self(vol->ls).slot };
    uint64_t block = (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + reserve.owner;
    int err = vmfs_buf_get(vol, NULL, block, VMFS_BLOCK_SLOT, reserve.owner, &reserve.slot);
    if (err)
        return err;
    uint64_t head = le64toh(reserve.slot->slot->reserve_head);
    if (head)
        err = vmfs_buf_get(vol, NULL, head, VMFS_BLOCK_LIST, reserve.owner, &reserve.list);
    if (err) {
        vmfs_buf_put(vol, reserve.slot);
        return err;
    }
    const struct vmfs_disk_list *list = reserve.list ? reserve.list->list : NULL;
    if (list && list->first != list->count && vmfs_twin_fits(vol, &list->run[le32toh(list->first)]))
        reserve.twin = list->run[le32toh(list->first)];
    *ret_reserve = reserve;
    return 0;
}

static uint32_t
run_count(const struct reserve *reserve)
{
    uint32_t all = reserve->list ? le32toh(reserve->list->list->count) - le32toh(reserve->list->list->first) : 0;
    return all - (reserve->twin.count != 0);
}

static uint64_t
cluster_count(const struct reserve *reserve)
{
    uint64_t all = le64toh(reserve->slot->slot->reserve_clusters);
    return all - MIN_OF(all, (uint64_t)le32toh(reserve->twin.count));
}

/* The last run. */
static struct vmfs_disk_run *
last_run(const struct reserve *reserve)
{
    return &reserve->list->list->run[le32toh(reserve->list->list->count) - 1];
}

static void
set_clusters(struct vmfs_tx *tx, struct reserve *reserve, int64_t more)
{
    uint64_t clusters = le64toh(reserve->slot->slot->reserve_clusters) + (uint64_t)more;
    vmfs_tx_set(tx, reserve->slot, slot->reserve_clusters, htole64(clusters));
}

int
vmfs_reserve_take(struct vmfs_tx *tx, uint32_t want, uint64_t *ret_start, uint32_t *ret_got)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    struct reserve reserve;
    int err = reserve_get(vol, &reserve);
    if (err)
        return err;
    if (!run_count(&reserve)) {
        reserve_put(vol, &reserve);
        return -ENOSPC;
    }
    struct vmfs_disk_run *run = last_run(&reserve);
    uint32_t count = le32toh(run->count), got = MIN_OF(want, count), entries = le32toh(reserve.list->list->count);
    if (run->kind != htole32(VMFS_RUN_CLUSTERS) || le64toh(reserve.slot->slot->reserve_clusters) < got) {
        reserve_put(vol, &reserve);
        return BOT_ECORRUPT;
    }
    uint64_t start = le64toh(run->start) + count - got;
    if (vmfs_alloc_is_promised(tx, start, got)) {       /* a chunk was to be made of it, and its first write was lost */
        reserve_put(vol, &reserve);
        return -ENOSPC;
    }
    if (got == count)
        vmfs_tx_set(tx, reserve.list, list->count, htole32(entries - 1));
    else
        vmfs_tx_set(tx, reserve.list, list->run[entries - 1].count, htole32(count - got));
    set_clusters(tx, &reserve, -(int64_t)got);
    *ret_start = start;
    *ret_got = got;
    reserve_put(vol, &reserve);
    return 0;
}

/* Adds a run; makes the list if there is none. */
static int
reserve_add(struct vmfs_tx *tx, struct reserve *reserve, uint64_t start, uint32_t count)
{
    if (!reserve->list) {
        uint64_t block;
        int err = vmfs_alloc_node(tx, 0, &block);
        if (!err)
            err = vmfs_tx_new(tx, NULL, block, VMFS_BLOCK_LIST, reserve->owner, &reserve->list);
        if (err)
            return err;
        vmfs_tx_set(tx, reserve->slot, slot->reserve_head, htole64(block));
    }
    uint32_t entries = le32toh(reserve->list->list->count);
    if (entries == VMFS_LIST_RUNS_MAX)
        return -ENOSPC;
    struct vmfs_disk_run run = { .start = htole64(start), .count = htole32(count), .kind = htole32(VMFS_RUN_CLUSTERS) };
    vmfs_tx_set(tx, reserve->list, list->run[entries], run);
    vmfs_tx_set(tx, reserve->list, list->count, htole32(entries + 1));
    set_clusters(tx, reserve, count);
    return 0;
}

int
vmfs_reserve_count(struct vmfs_volume *vol, uint64_t *ret_clusters)
{
    struct vmfs_tx *tx;
    struct reserve reserve;
    int err = vmfs_tx_begin(vol, 1, &tx);
    if (err)
        return err;
    err = reserve_get(vol, &reserve);
    if (!err) {
        *ret_clusters = cluster_count(&reserve);
        reserve_put(vol, &reserve);
    }
    vmfs_tx_abort(tx);
    return err;
}

int
vmfs_reserve_find_twin(struct vmfs_volume *vol, uint64_t *ret_start)
{
    struct vmfs_tx *tx;
    struct reserve reserve;
    int err = vmfs_tx_begin(vol, 1, &tx);
    if (err)
        return err;
    err = reserve_get(vol, &reserve);
    if (!err) {
        *ret_start = le64toh(reserve.twin.start);
        reserve_put(vol, &reserve);
    }
    vmfs_tx_abort(tx);
    return err;
}

int
vmfs_reserve_add_twin(struct vmfs_tx *tx, uint64_t start, uint32_t count)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    struct reserve reserve;
    int err = reserve_get(vol, &reserve);
    if (err)
        return err;
    err = reserve_add(tx, &reserve, start, count);
    if (!err) {
        uint32_t first = le32toh(reserve.list->list->first), last = le32toh(reserve.list->list->count) - 1;
        struct vmfs_disk_run twin = reserve.list->list->run[last], other = reserve.list->list->run[first];
        vmfs_tx_set(tx, reserve.list, list->run[first], twin);
        vmfs_tx_set(tx, reserve.list, list->run[last], other);
    }
    reserve_put(vol, &reserve);
    return err;
}

/* One run more, in 'tx'. */
static int
fill_once(struct vmfs_tx *tx, bool *ret_full)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    struct reserve reserve;
    uint64_t start;
    uint32_t got;
    int err = reserve_get(vol, &reserve);
    if (err)
        return err;
    uint64_t has = cluster_count(&reserve);
    *ret_full = has >= VMFS_RESERVE_CLUSTERS
        || vmfs_groups_owned_free(vol->groups) <= vmfs_groups_low_clusters(vol->groups);
    if (!*ret_full)
        err = vmfs_alloc_clusters(tx, NULL, VMFS_RESERVE_CLUSTERS - (uint32_t)has, false, &start, &got);
    if (!*ret_full && !err)
        err = reserve_add(tx, &reserve, start, got);
    reserve_put(vol, &reserve);
    return err;
}

int
vmfs_reserve_fill(struct vmfs_volume *vol)
{
    bool full = false;
    while (!full) {
        struct vmfs_tx *tx;
        int err = vmfs_tx_begin(vol, 16, &tx);
        if (err)
            return err;
        err = fill_once(tx, &full);
        if (err || full) {
            vmfs_tx_abort(tx);
            return err;
        }
        (void)vmfs_tx_commit(tx);
    }
    return 0;
}

/* The group that the next cluster of the reserve lies in. */
static int
reserve_group(struct vmfs_volume *vol, uint64_t *ret_group)
{
    struct vmfs_tx *tx;
    struct reserve reserve;
    int err = vmfs_tx_begin(vol, 1, &tx);
    if (err)
        return err;
    err = reserve_get(vol, &reserve);
    if (!err) {
        if (run_count(&reserve))
            *ret_group = vmfs_group_of_cluster(&vol->super, le64toh(last_run(&reserve)->start));
        else
            err = -ENOSPC;
        reserve_put(vol, &reserve);
    }
    vmfs_tx_abort(tx);
    return err;
}

/* With the group's 'lock' begun: one cluster out of the reserve becomes a chunk. */
static int
make_chunk(struct vmfs_volume *vol, struct vmfs_group *group, struct vmfs_lock *lock, uint32_t kind, bool *ret_owned)
{
    struct vmfs_tx *tx;
    uint64_t start;
    uint32_t got;
    int err = vmfs_tx_begin(vol, 16, &tx);
    if (err)
        return err;
    if (!group->owned) {
        err = vmfs_group_own(vol->groups, group, lock);
        *ret_owned = err == 0;
    }
    if (!err && !vmfs_mirror_room(&vol->super, vmfs_group_mirror_slots(group)) && !vmfs_groups_may_go_bare(vol->groups, kind))
        err = -ENOSPC;
    if (!err)
        err = vmfs_reserve_take(tx, 1, &start, &got);
    if (!err && vmfs_group_of_cluster(&vol->super, start) != group->number)
        err = BOT_ESTALE;               /* taken meanwhile: the next one is elsewhere */
    if (!err)
        err = vmfs_chunk_make_at(tx, group, (uint32_t)(start - vmfs_group_first_cluster(&vol->super, group->number)), kind);
    if (err)
        vmfs_tx_abort(tx);
    else
        (void)vmfs_tx_commit(tx);
    return err;
}

int
vmfs_reserve_make_chunk(struct vmfs_volume *vol, uint32_t kind)
{
    uint64_t number;
    struct vmfs_lock *lock;
    bool owned = false;
    int err = reserve_group(vol, &number);
    if (err)
        return err;
    struct vmfs_group *group = vmfs_group_find(vol->groups, number);
    if (!group)
        return -ENOMEM;
    err = vmfs_lock_get(vol, vmfs_group_lock_address(&vol->super, number), &lock);
    if (err)
        return err;
    err = vmfs_group_ask_lock(vol->groups, lock, GROUPS_ASK_MS);
    if (err) {
        vmfs_lock_put(vol, lock);
        return err;
    }
    err = make_chunk(vol, group, lock, kind, &owned);
    if (!owned)                         /* else begun lock and reference are the group's now */
        vmfs_group_end_lock(vol, lock);
    return err;
}
