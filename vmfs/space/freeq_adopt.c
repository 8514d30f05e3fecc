/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a dead host had still to free becomes ours.
 *
 *      their queue, block by block:   entries appended to ours and taken off theirs, in one transaction
 *      their reserve:                 its clusters are queued, too
 *
 * Each transaction leaves every entry in exactly one queue, so it can end anywhere; their journal was replayed before, so
 * nothing in it speaks of what is freed.
 */
#include "vmfs/space/freeq_private.h"

#include "base/scope.h"
#include "vmfs/space/group_private.h"
#include "vmfs/meta/vlock.h"

#include <endian.h>
#include <errno.h>

#define ADOPT_ENTRIES 64u           /* moved by one transaction */
#define ADOPT_BLOCKS  24u

static int
free_run(struct vmfs_tx *tx, const struct vmfs_disk_run *run)
{
    uint64_t start = le64toh(run->start);
    switch (le32toh(run->kind)) {
    case VMFS_RUN_CLUSTERS: return vmfs_free_clusters(tx, start, le32toh(run->count));
    case VMFS_RUN_NODE: return vmfs_free_node(tx, start);
    default: return vmfs_free_inode(tx, start);
    }
}

/* Moves the first entries of their queue. */
static int
move_entries(struct vmfs_tx *tx, const struct vmfs_list *theirs)
{
    struct vmfs_volume *vol = theirs->vol;
    struct vmfs_buf *head;
    int err = vmfs_list_next(theirs, NULL, &head);
    if (err || !head)
        return err ? err : BOT_ECORRUPT;
    uint32_t first = le32toh(head->list->first), left = le32toh(head->list->count) - first;
    uint32_t count = MIN_OF(left, ADOPT_ENTRIES);
    for (uint32_t n = 0; n < count && !err; n++)
        err = free_run(tx, &head->list->run[first + n]);
    vmfs_buf_put(vol, head);
    if (!err)
        err = count ? vmfs_list_pop(tx, theirs, count) : BOT_ECORRUPT;
    return err;
}

/* Frees the last block of their queue, which has no entries, and their reserve with its list. */
static int
move_rest(struct vmfs_tx *tx, struct vmfs_lock *lock, struct vmfs_buf *root, uint16_t slot)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    uint64_t head = le64toh(root->slot->queue_head), reserve = le64toh(root->slot->reserve_head);
    struct vmfs_buf *list;
    int err = head ? vmfs_free_node(tx, head) : 0;
    if (!err && reserve) {
        err = vmfs_buf_get(vol, lock, reserve, VMFS_BLOCK_LIST, slot, &list);
        if (err)
            return err;
        for (uint32_t n = le32toh(list->list->first); n < le32toh(list->list->count) && !err; n++)
            err = free_run(tx, &list->list->run[n]);
        vmfs_buf_put(vol, list);
        if (!err)
            err = vmfs_free_node(tx, reserve);
    }
    if (err)
        return err;
    vmfs_tx_set(tx, root, slot->queue_head, 0);
    vmfs_tx_set(tx, root, slot->queue_tail, 0);
    vmfs_tx_set(tx, root, slot->reserve_head, 0);
    vmfs_tx_set(tx, root, slot->reserve_clusters, 0);
    return 0;
}

/* One transaction; '*ret_more': there is something left. */
static int
adopt_once(struct vmfs_volume *vol, struct vmfs_lock *lock, uint16_t slot, struct vmfs_buf *root, bool *ret_more)
{
    struct vmfs_list theirs = vmfs_freeq_list(vol, lock, slot, root);
    struct vmfs_tx *tx;
    theirs.keep_last = false;
    int err = vmfs_tx_begin(vol, ADOPT_BLOCKS, &tx);
    if (err)
        return err;
    if (root->slot->queue_entries)
        err = move_entries(tx, &theirs);
    else
        err = move_rest(tx, lock, root, slot);
    if (err) {
        vmfs_tx_abort(tx);
        return err;
    }
    (void)vmfs_tx_commit(tx);
    *ret_more = root->slot->queue_head || root->slot->reserve_head;
    return 0;
}

int
vmfs_freeq_adopt(struct vmfs_volume *vol, unsigned slot, uint32_t generation)
{
    struct vmfs_lock *lock;
    struct vmfs_buf *root;
    if (!vol->freeq || slot == lockspace_self(vol->ls).slot)
        return 0;
    int err = vmfs_lock_adopt(vol, slot, generation, &lock);
    if (err)
        return err;
    err = vmfs_lock_begin(vol, lock, VMFS_LOCK_WRITE, 0);
    if (err) {
        vmfs_lock_put(vol, lock);
        return err;
    }
    err = vmfs_freeq_root(vol, lock, (uint16_t)slot, &root);
    if (!err) {
        bool more = root->slot->queue_head || root->slot->reserve_head;
        while (!err && more)
            err = adopt_once(vol, lock, (uint16_t)slot, root, &more);
        vmfs_buf_put(vol, root);
    }
    if (!err)
        err = vmfs_checkpoint(vol, lock);
    vmfs_group_end_lock(vol, lock);
    if (!err)
        vmfs_groups_kick(vol->groups, false);
    return err;
}
