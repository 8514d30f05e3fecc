/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The orphans of a dead host: its chain is put behind ours while we recover its slot.
 *
 *      ours --> ... --> tail --orphan_next--> theirs --> ... --> 0          their slot root: empty
 *
 * Only our tail and the two slot roots change, in one transaction: nothing of the dead host's inodes, of which some may have
 * been given to other hosts.  They are read and destroyed later, when the slot is free and with it their locks: however many there are,
 * recovery takes no longer.
 *
 * Failure modes: another host holds our tail, or there are too many of an earlier chain that are not read yet: then it stays where it is,
 * for the slot's next user.  Nobody waits long for that host: it may be the dead one, whose locks stay closed until we are through here, and
 * guests wait for that.
 */
#include "vmfs/inode/orphan_private.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/meta/vlock.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#define READ_MAX 1000u      /* of an earlier chain, to find its end */

/* Finds the end of our chain: '*ret_tail' (of '*ret_generation'), or 0 if it is empty. */
static int
find_tail(struct vmfs_orphans *orphans, uint64_t *ret_tail, uint32_t *ret_generation)
{
    for (unsigned i = 0; i < READ_MAX; i++) {
        pthread_mutex_lock(&orphans->mutex);
        const struct orphan *last = orphans->last;
        bool known = !orphans->rest;
        *ret_tail = last ? last->number : 0;
        *ret_generation = last ? last->generation : 0;
        pthread_mutex_unlock(&orphans->mutex);
        int err = known ? 0 : vmfs_orphan_read_on(orphans, true);
        if (err || known)
            return err;
    }
    return -EBUSY;
}

/* Whether 'tail' is still the end of our chain; in the open transaction. */
static bool
is_tail(struct vmfs_orphans *orphans, uint64_t tail)
{
    SCOPED_LOCK(&orphans->mutex);
    return !orphans->rest && (orphans->last ? orphans->last->number : 0) == tail;
}

/* Links the chain of 'theirs' behind 'tail' (begun as 'access'; 0: ours is empty), in one transaction. */
static int
append_chain(struct vmfs_orphans *orphans, struct vmfs_access *access, uint64_t tail, struct vmfs_buf *theirs)
{
    struct vmfs_volume *vol = orphans->vol;
    const __le64 first = theirs->slot->orphan_head, count = theirs->slot->orphan_count;
    struct vmfs_buf *ours;
    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(vol, VMFS_OP_BLOCKS, &tx);
    if (err)
        return err;
    err = is_tail(orphans, tail) ? vmfs_orphan_slot(vol, &ours) : BOT_ESTALE;
    if (err) {
        vmfs_tx_abort(tx);
        return err;
    }
    if (tail)
        vmfs_tx_set(tx, access->tree.inode, inode->orphan_next, first);
    else
        vmfs_tx_set(tx, ours, slot->orphan_head, first);
    vmfs_tx_set(tx, ours, slot->orphan_count, htole64(le64toh(ours->slot->orphan_count) + le64toh(count)));
    vmfs_tx_set(tx, theirs, slot->orphan_head, 0);
    vmfs_tx_set(tx, theirs, slot->orphan_count, 0);
    vmfs_buf_put(vol, ours);
    pthread_mutex_lock(&orphans->mutex);
    orphans->rest = le64toh(first);
    orphans->rest_turn++;
    orphans->rest_not_before_ms = clock_now_ms() + ORPHAN_RETRY_MS;         /* their locks are free once the slot is */
    pthread_cond_broadcast(&orphans->changed);
    pthread_mutex_unlock(&orphans->mutex);
    vmfs_tx_commit(tx);
    return 0;
}

static int
adopt_chain(struct vmfs_orphans *orphans, struct vmfs_buf *theirs)
{
    for (unsigned round = 0; round < VMFS_RETRIES_MAX; round++) {
        struct vmfs_access access;
        struct vmfs_inode *inode = NULL;
        uint64_t tail;
        uint32_t generation;
        int err = find_tail(orphans, &tail, &generation);
        if (!err && tail)
            err = vmfs_inode_get(orphans->vol, tail, generation, &inode);
        if (!err && inode)
            err = vmfs_access_begin_within(&access, inode, VMFS_LOCK_WRITE, true, ORPHAN_ADOPT_MS);
        if (!err) {
            err = append_chain(orphans, &access, tail, theirs);
            if (inode)
                vmfs_access_close(&access);
        }
        vmfs_inode_put(inode);
        if (err != BOT_ESTALE && err != -ESTALE)
            return err;
    }
    return -EBUSY;
}

int
vmfs_orphans_adopt(struct vmfs_volume *vol, unsigned slot, uint32_t generation)
{
    struct vmfs_orphans *orphans = *vmfs_inodes_orphans(vol);
    struct vmfs_lock *lock;
    struct vmfs_buf *theirs;
    int err = vmfs_lock_adopt(vol, slot, generation, &lock);
    if (err)
        return err;
    err = vmfs_lock_begin(vol, lock, VMFS_LOCK_WRITE, 0);
    if (err) {
        vmfs_lock_put(vol, lock);
        return err;
    }
    err = vmfs_buf_get(vol, lock, (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + slot, VMFS_BLOCK_SLOT, slot, &theirs);
    if (!err) {
        if (theirs->slot->orphan_head)
            err = adopt_chain(orphans, theirs);
        vmfs_buf_put(vol, theirs);
    }
    vmfs_lock_close(vol, lock, VMFS_LOCK_WRITE);
    if (!err)
        err = vmfs_checkpoint(vol, lock);
    vmfs_lock_put(vol, lock);
    return err;
}
