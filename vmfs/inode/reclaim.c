/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Deleting snapshots.  One transaction says that a snapshot is deleted; its space comes back in the background, in bounded steps
 * (snap.c).  That it still has to survives a crash by a reminder: an empty inode without a name, made in the same transaction, on the
 * slot's chain of orphans.
 *
 *      slot root --orphan_head--> ... --> reminder (mode S_IFREG | 0) --parent--> the file
 *
 * The last clone of a snapshot that was deleted before becomes a reminder, too, when it is destroyed (orphan_leave.c).
 *
 * The thread of the orphans gives back what the file's deleted snapshots have, and waits for the folds that this allows (data/fold.h),
 * before it destroys the reminder.  A host that dies leaves
 * both to its next life, or to whoever recovers its slot, as all orphans.  A reminder that is not needed (the file is gone, its place
 * is another's, somebody was faster) does no harm.
 *
 * Failure modes: without room for a reminder the space is given back at once, by the caller.  While another host has the file (a guest
 * that has moved) nothing can be given back here: it is tried again.
 */
#include "vmfs/inode/inode.h"
#include "vmfs/inode/reclaim.h"

#include <endian.h>
#include <errno.h>

#define REMINDER_MODE S_IFREG           /* no permissions: what people make seldom is like that, and then only looked at in vain */

/* --- the reminder ----------------------------------------------------------------------------------------------------------- */

void
vmfs_reclaim_remind(struct vmfs_tx *tx, struct vmfs_buf *orphan, uint64_t number)
{
    vmfs_tx_set(tx, orphan, inode->mode, htole32(REMINDER_MODE));
    vmfs_tx_set(tx, orphan, inode->parent, htole64(number));
    vmfs_tx_set(tx, orphan, inode->origin_inode, 0);
    vmfs_tx_set(tx, orphan, inode->origin_generation, 0);
    vmfs_tx_set(tx, orphan, inode->origin_epoch, 0);
    vmfs_tx_set(tx, orphan, inode->shared_epoch, 0);
}

/* The last thing that can fail in 'tx'.  On success 'made' is begun. */
static int
remind(struct vmfs_tx *tx, const struct vmfs_inode *inode, struct vmfs_access *made)
{
    const struct vmfs_new what = { .mode = REMINDER_MODE };
    int err = vmfs_inode_create(tx, inode->number, &what, made);
    if (err)
        return err;
    vmfs_reclaim_remind(tx, made->tree.inode, inode->number);
    return vmfs_orphan_push(tx, made->inode, &made->tree);
}

static int
read_reminder(const struct vmfs_tree *tree, void *arg)
{
    const struct vmfs_disk_inode *disk = tree->inode->inode;
    bool is_reminder = disk->mode == htole32(REMINDER_MODE) && disk->nlink == 0;
    *(uint64_t *)arg = is_reminder ? le64toh(disk->parent) : 0;
    return 0;
}

/* --- giving back ------------------------------------------------------------------------------------------------------------ */

/* By their epochs; 0: none. */
struct reaping {
    uint32_t next;                      /* the snapshot whose turn it is */
    uint32_t gone;                      /* the one of which it is durable that it was deleted, and that no clone has it */
};

/* One step, if that is durable of the next one. */
static int
reap(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    struct reaping *reaping = arg;
    bool more;
    reaping->next = 0;
    int err = S_ISREG(le32toh(tree->inode->inode->mode)) ? vmfs_snap_next_reaped(tree, &reaping->next) : 0;
    return err || !reaping->next || reaping->next != reaping->gone ? err : vmfs_snap_reap(tx, tree, &more);
}

/* What only the file has in the end is written in place.  So it must be durable before that the snapshot was deleted: a crash would bring it
 * back with what was written since.  Another one may be deleted at any time, so this is looked after for each.  It must be at home too,
 * where other hosts that read the snapshot look for it (vmfs_snap_confirm()). */
static int
reap_until(struct vmfs_inode *inode, const atomic_bool *quit)
{
    struct reaping reaping = { 0 };
    int err;
    do {
        err = vmfs_inode_change(inode, reap, &reaping);
        if (!err && reaping.gone && reaping.next != reaping.gone)
            vmfs_fold_after(inode, reaping.gone);
        if (!err && reaping.next && reaping.next != reaping.gone) {
            err = vmfs_sync(inode->vol, 0);
            if (!err)
                err = vmfs_snapshot_settle(inode);
            reaping.gone = reaping.next;
        }
    } while (!err && reaping.next && !(quit && *quit));
    return !err && reaping.next ? -EINTR : err;
}

int
vmfs_snapshot_reap(struct vmfs_inode *inode)
{
    return reap_until(inode, NULL);
}

int
vmfs_reclaim(struct vmfs_inode *orphan, const atomic_bool *quit)
{
    struct vmfs_inode *inode;
    uint64_t number;
    int err = vmfs_inode_read(orphan, read_reminder, &number);
    if (err || !number)
        return err;
    err = vmfs_fold_return_reminder(orphan->vol, orphan->number);
    if (err != -ENOENT)
        return err;
    unsigned tries = 0;
    do {                                    /* this host may know only an earlier file at that place */
        err = vmfs_inode_get(orphan->vol, number, 0, &inode);
        if (err)
            return err;
        err = reap_until(inode, quit);
        if (!err && vmfs_fold_take_reminder(inode, orphan->number))
            err = -EBUSY;
        vmfs_inode_put(inode);
    } while (err == -ESTALE && ++tries < 2);
    return err == -ESTALE ? 0 : err;
}

/* --- deleting ----------------------------------------------------------------------------------------------------------------- */

static int
delete(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name)
{
    struct vmfs_disk_snapshot snapshot;
    int err = vmfs_snap_find(tree, name, 0, &snapshot);
    if (!err && tree->inode->inode->rollback_epoch == snapshot.epoch)
        err = -EBUSY;               /* the file is not yet what it has */
    return err ? err : vmfs_snap_delete(tx, tree, le32toh(snapshot.epoch));
}

/* The transaction is committed: the reminder counts from now on. */
static void
reminded(struct vmfs_access *made, uint64_t lsn)
{
    made->inode->lsn = lsn;
    vmfs_access_close(made);
    vmfs_orphan_ready(made->inode->vol, made->inode->number);
    vmfs_inode_put(made->inode);
}

static int
delete_mapped(struct vmfs_access *access, const char *name, bool with_reminder)
{
    struct vmfs_inode *inode = access->inode;
    struct vmfs_access made = { 0 };
    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(inode->vol, VMFS_OP_BLOCKS, &tx);
    if (!err) {
        err = delete(tx, &access->tree, name);
        if (!err && with_reminder)
            err = remind(tx, inode, &made);
        if (err) {
            vmfs_tx_abort(tx);
            if (made.inode)
                vmfs_inode_uncreate(&made);
        } else {
            uint64_t lsn = vmfs_tx_commit(tx);
            vmfs_inode_changed(inode, lsn);
            if (made.inode)
                reminded(&made, lsn);
        }
    }
    return err;
}

static int
delete_once(struct vmfs_inode *inode, const char *name, bool with_reminder)
{
    struct vmfs_access access;
    int err = vmfs_access_begin(&access, inode, VMFS_LOCK_WRITE, true);
    if (err)
        return err;
    err = delete_mapped(&access, name, with_reminder);
    vmfs_access_close(&access);
    return err;
}

int
vmfs_snapshot_delete_begun(struct vmfs_inode *inode, const char *name)
{
    struct vmfs_access access;
    int err = vmfs_access_map(&access, inode, true);
    if (err)
        return err;
    err = delete_mapped(&access, name, true);
    vmfs_access_unmap(&access);
    return err;
}

int
vmfs_snapshot_delete(struct vmfs_inode *inode, const char *name)
{
    if (inode->vol->read_only)
        return -EROFS;
    unsigned tries = 0;
    int err;
    do
        err = delete_once(inode, name, true);
    while (vmfs_space_again_for(inode->vol, err, &tries, UINT64_MAX));
    if (err != -ENOSPC)
        return err;
    err = delete_once(inode, name, false);
    return err ? err : vmfs_snapshot_reap(inode);
}
