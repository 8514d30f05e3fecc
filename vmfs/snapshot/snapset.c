/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Taking snapshots: of one file, or of several at the same instant.
 *
 *      locks of all files -> gates closed: no write is under way -> one transaction -> gates open
 *
 * So what was acknowledged before is in all of the snapshots, and what is written after it in none: to the guest it is as if its
 * power had been cut.  A transaction has room for about 40 files, less with a small journal; the others follow in the next one, while
 * the gates are still closed.
 *
 * Failure modes: if one cannot be taken none is.  A host that dies between two transactions leaves the first one's.
 */
#include "vmfs/inode/inode.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/inode/bypass.h"
#include "vmfs/inode/reclaim.h"
#include "vmfs/meta/journal.h"
#include "vmfs/meta/tx.h"
#include "vmfs/snapshot/snapset.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>

#define LOCK_ROUNDS 64u
#define TAKE_BLOCKS 24u             /* more than one file's part of a transaction changes */

struct set {
    struct vmfs_volume *vol;
    struct vmfs_inode *inodes[VMFS_SNAPSHOT_FILES_MAX];         /* ascending, each once */
    struct vmfs_access access[VMFS_SNAPSHOT_FILES_MAX];
    unsigned count;
    unsigned taken;                 /* committed */
    const char *name;
    int64_t created_ns;             /* 0: now */
    int64_t now_ns;
    uint32_t epoch;                 /* of the last one */
    vmfs_snapshot_held *held;       /* may be NULL */
    void *arg;
};

static void
set_add(struct set *set, struct vmfs_inode *inode)
{
    unsigned at = set->count;
    for (unsigned i = 0; i < set->count; i++)
        if (set->inodes[i] == inode)
            return;
    for (; at > 0 && set->inodes[at - 1]->number > inode->number; at--)
        set->inodes[at] = set->inodes[at - 1];
    set->inodes[at] = inode;
    set->count++;
}

/* --- locks and gates ------------------------------------------------------------------------------------------------------- */

static void
end_locks(const struct set *set, unsigned count)
{
    while (count)
        vmfs_lock_close(set->vol, set->inodes[--count]->lock, VMFS_LOCK_WRITE);
}

/* Begins all locks, or none.  One that does not come at once is waited for with none begun: a guest's disks are one family, and
 * another host that wants it would get it between two of them. */
static int
begin_locks(const struct set *set)
{
    struct vmfs_volume *vol = set->vol;
    for (unsigned round = 0; round < LOCK_ROUNDS; round++) {
        unsigned got = 0;
        int err = 0;
        while (!err && got < set->count) {
            err = vmfs_lock_begin(vol, set->inodes[got]->lock, VMFS_LOCK_WRITE, 0);
            got += !err;
        }
        if (!err)
            return 0;
        end_locks(set, got);
        if (err != BOT_ELOCKED)
            return err;
        err = vmfs_lock_begin(vol, set->inodes[got]->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
        if (err)
            return err;
        vmfs_lock_close(vol, set->inodes[got]->lock, VMFS_LOCK_WRITE);
    }
    return BOT_ELOCKED;
}

/* --- taking ----------------------------------------------------------------------------------------------------------------- */

static int
take_one(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct set *set)
{
    mode_t mode = le32toh(tree->inode->inode->mode);
    if (!S_ISREG(mode))
        return S_ISDIR(mode) ? -EISDIR : -EINVAL;
    if (!tree->inode->inode->nlink)
        return -ESTALE;             /* deleted, and still open or not yet destroyed */
    if (tree->inode->inode->rollback_epoch)
        return -EBUSY;              /* a mixture */
    int err = vmfs_snap_take(tx, tree, set->name, set->now_ns, &set->epoch);
    if (!err)
        vmfs_inode_touch(tx, tree, false, true);
    return err;
}

/* As many as one transaction has room for. */
static int
take_some(struct set *set)
{
    unsigned at = set->taken;
    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(set->vol, set->count == 1 ? VMFS_OP_BLOCKS : vmfs_journal_tx_blocks_max(set->vol), &tx);
    if (err)
        return err;
    while (!err && at < set->count && vmfs_tx_room(tx) >= TAKE_BLOCKS)
        err = take_one(tx, &set->access[at++].tree, set);
    if (!err)
        err = vmfs_tx_check(tx);
    if (err) {
        vmfs_tx_abort(tx);
        return err;
    }
    uint64_t lsn = vmfs_tx_commit(tx);
    while (set->taken < at)
        vmfs_inode_changed(set->inodes[set->taken++], lsn);
    return 0;
}

/* With the gates closed. */
static int
take_all(struct set *set)
{
    unsigned mapped = 0;
    int err = 0;
    for (; !err && mapped < set->count; mapped += !err)
        err = vmfs_access_map(&set->access[mapped], set->inodes[mapped], true);
    while (!err && set->taken < set->count)
        err = take_some(set);
    while (mapped)
        vmfs_access_unmap(&set->access[--mapped]);
    return err;
}

/* Returns how long writes had to wait. */
static uint64_t
take_closed(struct set *set, int *ret_err)
{
    uint64_t began_ns = clock_now_ns();
    /* A write that was planned in place would land in the snapshot, and be lost to a head that was copied meanwhile. */
    for (unsigned i = 0; i < set->count; i++)
        vmfs_inode_close_gate(set->inodes[i]);
    set->now_ns = set->created_ns ? set->created_ns : clock_wall_ns();
    *ret_err = take_all(set);
    if (!*ret_err && set->held)
        set->held(set->arg);
    for (unsigned i = set->count; i > 0; i--)
        vmfs_gate_open(&set->inodes[i - 1]->gate);
    return clock_now_ns() - began_ns;
}

static int
take(struct set *set, uint64_t *ret_held_ns)
{
    unsigned tries = 0;
    int err = begin_locks(set);
    if (err)
        return err;
    do
        *ret_held_ns = take_closed(set, &err);
    while (set->taken == 0 && vmfs_space_again(set->vol, err, &tries));
    end_locks(set, set->count);
    int left = 0;
    for (; err && set->taken > 0; set->taken--) {
        int undo = vmfs_snapshot_delete(set->inodes[set->taken - 1], set->name);
        if (undo && undo != -ENOENT && undo != -ESTALE)         /* gone with its file */
            left = undo;
    }
    return left ? left : err;
}

int
vmfs_snapshot_take_all(struct vmfs_inode *const *inodes, unsigned count, const char *name, uint64_t *ret_held_ns)
{
    return vmfs_snapshot_take_held(inodes, count, name, 0, NULL, NULL, ret_held_ns);
}

int
vmfs_snapshot_take_held(struct vmfs_inode *const *inodes, unsigned count, const char *name, int64_t created_ns, vmfs_snapshot_held *held,
                        void *arg, uint64_t *ret_held_ns)
{
    if (count == 0 || count > VMFS_SNAPSHOT_FILES_MAX)
        return count ? -E2BIG : -ENOENT;
    if (inodes[0]->vol->read_only)
        return -EROFS;
    CLEANUP_FREE struct set *set = calloc(1, sizeof *set);
    if (!set)
        return -ENOMEM;
    set->vol = inodes[0]->vol;
    set->name = name;
    set->created_ns = created_ns;
    set->held = held;
    set->arg = arg;
    for (unsigned i = 0; i < count; i++)
        set_add(set, inodes[i]);
    return take(set, ret_held_ns);
}

int
vmfs_snapshot_take(struct vmfs_inode *inode, const char *name, uint32_t *ret_epoch)
{
    struct set set = { .vol = inode->vol, .inodes = { inode }, .count = 1, .name = name };
    uint64_t held_ns;
    if (inode->vol->read_only)
        return -EROFS;
    int err = take(&set, &held_ns);
    if (!err)
        *ret_epoch = set.epoch;
    return err;
}

int
vmfs_snapshot_delete_all(struct vmfs_inode *const *inodes, unsigned count, const char *name)
{
    if (count == 0 || count > VMFS_SNAPSHOT_FILES_MAX)
        return count ? -E2BIG : 0;
    struct set set = { .vol = inodes[0]->vol };
    unsigned done = 0;
    for (unsigned i = 0; i < count; i++)
        set_add(&set, inodes[i]);
    int err = set.vol->read_only ? -EROFS : begin_locks(&set);
    if (err)
        return err;
    while (done < set.count && !vmfs_snapshot_delete_begun(set.inodes[done], name))
        done++;
    end_locks(&set, set.count);
    while (!err && done < set.count)
        err = vmfs_snapshot_delete(set.inodes[done++], name);
    return err;
}
