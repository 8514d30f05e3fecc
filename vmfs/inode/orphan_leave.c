/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An orphan leaves its chain: one transaction takes it out, frees its place, and tells its origin, if it was a clone, that it
 * has one less.
 *
 *      chain     ... --> before --orphan_next--> X --> ...       before's lock and X's
 *      clone     X --origin_inode--> O: clones - 1               O's lock too
 *      reminds   that was the last clone of a deleted snapshot of O: X stays on the chain, as a reminder that O has space to give back
 *                (reclaim.c), and leaves the next time
 *      hidden    O has no name, and only clones kept it: it goes on our chain in the same transaction
 *      hides     X itself has snapshots with clones: it leaves the chain and stays, with the flag HIDDEN
 *
 * Failure modes: one of the locks is another host's that does not let go (O may be a running guest's disk): tried again later,
 * and until then only X's place is in use.
 */
#include "vmfs/inode/orphan_private.h"

#include "vmfs/tree/snaptable.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

/* An orphan that leaves the chain, with the inodes that change with it. */
struct leaving {
    struct vmfs_access access[3];       /* [0]: itself */
    unsigned count;
    struct vmfs_access *before;         /* its predecessor in the chain, or NULL */
    struct vmfs_access *origin;         /* a clone's origin, which counts one clone less; or NULL */
    uint32_t origin_epoch;
    bool freed;                         /* out: its place is free; else it was hidden */
    bool revived;                       /* out: its origin was hidden and is on the chain now */
    bool reminds;                       /* out: it stays on the chain, as a reminder */
};

/* What is left of the snapshots is what clones need: then the inode stays, on no chain; -EAGAIN: something can be reaped. */
static int
hide(struct vmfs_tx *tx, const struct vmfs_tree *tree)
{
    struct vmfs_snap_place place;
    int err = vmfs_snaptable_begin(tree, &place);
    while (!err && place.buf) {
        if (!vmfs_snap_entry(&place)->clones) {
            vmfs_snaptable_put(tree, &place);
            return -EAGAIN;
        }
        err = vmfs_snaptable_advance(tree, &place);
    }
    if (!err)
        vmfs_tx_set(tx, tree->inode, inode->flags, tree->inode->inode->flags | htole32(VMFS_INODE_HIDDEN));
    return err;
}

/* The clone 'leaving' is no more; what its origin has to give back now must not be forgotten by a crash. */
static int
leave_origin(struct vmfs_tx *tx, struct leaving *leaving)
{
    const struct vmfs_access *origin = leaving->origin;
    uint32_t reaped = 0;
    int err = vmfs_snap_unclone(tx, &origin->tree, leaving->origin_epoch);
    if (!err && !(origin->tree.inode->inode->flags & htole32(VMFS_INODE_HIDDEN)))
        err = vmfs_snap_next_reaped(&origin->tree, &reaped);
    leaving->reminds = reaped != 0;
    if (!err && leaving->reminds)
        vmfs_reclaim_remind(tx, leaving->access[0].tree.inode, origin->inode->number);
    return err;
}

/* An origin that only its clones kept goes on our chain: it may be destroyed now. */
static int
revive_origin(struct vmfs_tx *tx, struct leaving *leaving)
{
    const struct vmfs_tree *tree = &leaving->origin->tree;
    uint32_t flags = le32toh(tree->inode->inode->flags);
    if (!(flags & VMFS_INODE_HIDDEN))
        return 0;
    vmfs_tx_set(tx, tree->inode, inode->flags, htole32(flags & ~VMFS_INODE_HIDDEN));
    int err = vmfs_orphan_push(tx, leaving->origin->inode, tree);
    leaving->revived = !err;
    return err;
}

/* All that can fail in the transaction. */
static int
prepare_leaving(struct vmfs_tx *tx, struct leaving *leaving)
{
    struct vmfs_access *self = &leaving->access[0];
    if (self->tree.inode->inode->snapshot_count)
        return hide(tx, &self->tree);
    int err = leaving->origin ? leave_origin(tx, leaving) : 0;
    if (err || leaving->reminds)
        return err;
    leaving->freed = true;
    err = vmfs_free_inode(tx, self->inode->number);
    if (!err && leaving->origin)
        err = revive_origin(tx, leaving);
    if (!err && leaving->revived && !leaving->before)
        leaving->before = leaving->origin;      /* it is the chain's first now, before us */
    return err;
}

/* A free place has no kind and no origin. */
static void
clear_place(struct vmfs_tx *tx, struct vmfs_buf *self)
{
    vmfs_tx_set(tx, self, inode->mode, 0);
    vmfs_tx_set(tx, self, inode->flags, 0);
    vmfs_tx_set(tx, self, inode->origin_inode, 0);
    vmfs_tx_set(tx, self, inode->origin_generation, 0);
    vmfs_tx_set(tx, self, inode->origin_epoch, 0);
    vmfs_tx_set(tx, self, inode->shared_epoch, 0);
    vmfs_tx_set(tx, self, inode->rollback_epoch, 0);
}

/* Whether all that there is of it is its block, and it means nothing to anybody else. */
static bool
is_bare(const struct vmfs_inode *inode, const struct vmfs_disk_inode *disk)
{
    return !vmfs_orphan_has_more(disk) && !disk->flags && !disk->origin_inode && inode->lock->root == inode->lock &&
           !inode->lock->record.parent;
}

int
vmfs_orphan_skip(struct vmfs_tx *tx, struct vmfs_inode *inode, const struct vmfs_tree *tree, bool *ret_freed)
{
    *ret_freed = is_bare(inode, tree->inode->inode) && vmfs_inode_bury(inode);
    if (!*ret_freed)
        return 0;
    int err = vmfs_free_inode(tx, inode->number);
    if (!err) {
        vmfs_tx_set(tx, tree->inode, inode->nlink, 0);
        clear_place(tx, tree->inode);
        err = vmfs_tx_check(tx);
    }
    if (err)
        vmfs_inode_unbury(inode);
    *ret_freed = !err;
    return err == -ENOSPC ? 0 : err;        /* the queue needs a block more, which is not to be had now: the chain needs none */
}

/* Takes it out of the chain, in 'tx' and in memory. */
static int
unlink_orphan(struct vmfs_tx *tx, struct vmfs_orphans *orphans, struct orphan *orphan, const struct leaving *leaving,
              struct vmfs_buf *slot)
{
    struct vmfs_buf *self = leaving->access[0].tree.inode;
    if (leaving->before)
        vmfs_tx_set(tx, leaving->before->tree.inode, inode->orphan_next, self->inode->orphan_next);
    else
        vmfs_tx_set(tx, slot, slot->orphan_head, self->inode->orphan_next);
    vmfs_tx_set(tx, slot, slot->orphan_count, htole64(le64toh(slot->slot->orphan_count) - 1));
    vmfs_tx_set(tx, self, inode->orphan_next, 0);
    if (leaving->freed)
        clear_place(tx, self);
    int err = vmfs_tx_check(tx);
    if (err)
        return err;
    pthread_mutex_lock(&orphans->mutex);
    *(orphan->prev ? &orphan->prev->next : &orphans->head) = orphan->next;
    *(orphan->next ? &orphan->next->prev : &orphans->last) = orphan->prev;
    pthread_mutex_unlock(&orphans->mutex);
    free(orphan);
    return 0;
}

/* Takes it out of the chain, unless it is to be a reminder, and frees its place, unless clones need its snapshots. */
static int
take_out(struct vmfs_orphans *orphans, struct leaving *leaving)
{
    struct vmfs_volume *vol = orphans->vol;
    struct vmfs_buf *slot;
    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(vol, VMFS_OP_BLOCKS, &tx);
    if (err)
        return err;
    struct orphan *orphan = vmfs_orphan_find(orphans, leaving->access[0].inode->number);    /* it changes in transactions only */
    if (!orphan || (orphan->prev != NULL) != (leaving->before != NULL) ||
        (orphan->prev && orphan->prev->number != leaving->before->inode->number)) {
        vmfs_tx_abort(tx);
        return BOT_ESTALE;
    }
    err = vmfs_orphan_slot(vol, &slot);
    if (!err) {
        err = prepare_leaving(tx, leaving);
        if (!err && !leaving->reminds)
            err = unlink_orphan(tx, orphans, orphan, leaving, slot);
        vmfs_buf_put(vol, slot);
    }
    if (err) {
        vmfs_tx_abort(tx);
        return err;
    }
    uint64_t lsn = vmfs_tx_commit(tx);
    for (unsigned i = 0; i < leaving->count; i++)
        vmfs_inode_changed(leaving->access[i].inode, lsn);
    if (leaving->revived)
        vmfs_orphan_ready(vol, leaving->origin->inode->number);
    return 0;
}

/* Adds an inode to those that change; '*ret_access' may be one that is there already. */
static int
leaving_add(struct vmfs_volume *vol, struct leaving *leaving, uint64_t number, uint32_t generation,
            struct vmfs_access **ret_access)
{
    for (unsigned i = 1; i < leaving->count; i++)
        if (leaving->access[i].inode->number == number) {
            *ret_access = &leaving->access[i];
            return 0;
        }
    int err = vmfs_inode_get(vol, number, generation, &leaving->access[leaving->count].inode);
    if (!err)
        *ret_access = &leaving->access[leaving->count++];
    return err;
}

struct origin {
    uint64_t inode;
    uint32_t generation, epoch;
};

static int
read_origin(const struct vmfs_tree *tree, void *arg)
{
    const struct vmfs_disk_inode *disk = tree->inode->inode;
    struct origin origin = { le64toh(disk->origin_inode), le32toh(disk->origin_generation), le32toh(disk->origin_epoch) };
    *(struct origin *)arg = origin;
    return 0;
}

/* Which inodes change when 'inode' leaves; each has a reference. */
static int
plan_leaving(struct vmfs_orphans *orphans, struct vmfs_inode *inode, const struct origin *origin, struct leaving *leaving)
{
    uint64_t before = 0;
    uint32_t generation = 0;
    *leaving = (struct leaving){ .access = { { .inode = inode } }, .count = 1, .origin_epoch = origin->epoch };
    pthread_mutex_lock(&orphans->mutex);
    struct orphan *orphan = vmfs_orphan_find(orphans, inode->number);
    if (orphan && orphan->prev) {
        before = orphan->prev->number;
        generation = orphan->prev->generation;
    }
    pthread_mutex_unlock(&orphans->mutex);
    int err = before ? leaving_add(orphans->vol, leaving, before, generation, &leaving->before) : 0;
    if (!err && origin->inode)
        err = leaving_add(orphans->vol, leaving, origin->inode, origin->generation, &leaving->origin);
    return err;
}

int
vmfs_orphan_leave(struct vmfs_orphans *orphans, struct vmfs_inode *inode, bool *ret_freed)
{
    struct origin origin;
    int err = vmfs_inode_read(inode, read_origin, &origin);
    for (unsigned round = 0; !err && round < VMFS_RETRIES_MAX; round++) {
        struct leaving leaving;
        err = plan_leaving(orphans, inode, &origin, &leaving);
        if (!err)
            err = vmfs_access_begin_all(leaving.access, leaving.count);
        if (!err) {
            err = take_out(orphans, &leaving);
            vmfs_access_end_all(leaving.access, leaving.count);
        }
        for (unsigned i = 1; i < leaving.count; i++)
            vmfs_inode_put(leaving.access[i].inode);
        *ret_freed = leaving.freed;
        if (err != BOT_ESTALE)
            return err;
        err = 0;
    }
    return err ? err : -EBUSY;
}
