/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Snapshots and clones of a file: roots that stay, and lists of what died since.
 *
 *      births      1 ..... o | ..... e1 | ..... e2 | ........ ek | ... epoch    o = origin_epoch, 0 if it is no clone
 *      trees         origin        S1         S2           Sk       head            ek = shared_epoch
 *      dead lists              D1         D2          ..Dk       Dh (the inode's)
 *
 * A thing is a cluster or a node of the extent tree.  Its birth, in the pointer to it, is the file's epoch when it was
 * allocated; taking snapshot Si gives it the epoch as ei and makes the next one current.
 *
 * Invariants, at the end of every transaction:
 *  1. o < e1 < ... < ek < epoch; shared_epoch = ek, or o without snapshots.  The table has all of S1 ... Sk, deleted
 *     ones too.
 *  2. Things born up to o belong to the origin.  They are on no list, never freed here and not in the inode's
 *     'clusters'.
 *  3. Every other thing is either reached from the head's root, or on exactly one dead list, once.  So this file's
 *     space is the head's tree and the lists; nobody has to look at the snapshots' trees for it.
 *  4. Di has what S(i-1)'s tree has and Si's has not; Dh what Sk's has and the head has not: births of what is on Di
 *     are in (o, e(i-1)], on Dh in (o, ek].  D1 is empty, and so is Dh without snapshots.
 *  5. No node born up to ek is written again, and no unit that a snapshot reads (pair.h).  A node born after ek has only
 *     such nodes above it.
 *  6. The blocks of table and lists themselves are reached from the inode alone, one way.
 *
 * Take: Sk+1 gets the head's root and Dh; Dh is empty then.  The head lets go of a thing (dead.c) born up to ek: append
 * to Dh.
 *
 * Reap of a deleted snapshot Si without clones, next to N (the next snapshot, or the head), p = e(i-1), or o for the
 * first: what only Si had was born after p and is on N's list, for it died between Si and N.  So N's list is walked:
 * what was born after p is freed, the rest goes over to Di.  When N's list is empty it takes Di over, and Si leaves the
 * table.  Each step is one block of N's list and one transaction.  In between 3 holds, and 4 for the union of Di and
 * N's list; Si's tree is not valid any more, and nobody looks at it.  So a crash, or whatever happens to the file
 * meanwhile, does no harm:
 *    - the head lets go of more: it comes to Dh with births up to ek, and is walked like the rest;
 *    - a snapshot is taken while N is the head: it gets Dh and is N from now on;
 *    - S(i-1) is deleted too: it is older, so it is reaped first; Di is then N's list for it, and what it leaves on Di
 *      is what both left;
 *    - N is deleted: it waits for Si, the older one.  If N has clones, it stays, which is nothing to Si.
 *
 * Clones: a clone of Si has Si's root, o = ei, and a lock and epochs of its own.  While it lives Si is not reaped
 * (hidden when deleted), so all that it reaches stays.  A file that is deleted has its head punched and its snapshots
 * deleted and reaped; then it has nothing left (3), or it has snapshots with clones and is kept, hidden, until they are
 * gone.  Nodes from the origin are read under the clone's lock: they do not change while Si stays.  But they must be at
 * home on the LUN, not in the origin's journal alone, for the clone's lock may go to another host without the origin's:
 * whoever clones calls vmfs_checkpoint() for the origin's lock before, and vmfs_snap_clone() refuses if that was forgotten.
 *
 * Going back to a snapshot: by 3 and 4 the head can take only the youngest one's tree again (rewind.c).  For the others it is done by
 * writing (rollback.c).
 *
 * What can fail: reading blocks; allocating in take, and when a dead list grows.  Reaping allocates nothing.
 */
#include "vmfs/tree/dead.h"
#include "vmfs/tree/extents.h"
#include "vmfs/tree/snaptable.h"

#include "base/scope.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <string.h>

static bool
snap_is_deleted(const struct vmfs_disk_snapshot *snapshot)
{
    return snapshot->flags & htole32(VMFS_SNAPSHOT_DELETED);
}

/* Finds the entry of 'epoch', deleted or not. */
static int BOT_CHECK_RESULT
snap_seek(const struct vmfs_tree *tree, uint32_t epoch, struct vmfs_snap_place *place)
{
    int ret = vmfs_snaptable_begin(tree, place);

    while (ret == 0 && place->buf && le32toh(vmfs_snap_entry(place)->epoch) != epoch)
        ret = vmfs_snaptable_advance(tree, place);
    return ret == 0 && !place->buf ? -ENOENT : ret;
}

/* --- looking ------------------------------------------------------------------------------------------------------ */

int
vmfs_snap_find(const struct vmfs_tree *tree, const char *name, uint32_t epoch, struct vmfs_disk_snapshot *ret_snapshot)
{
    struct vmfs_snap_place place;

    int ret = vmfs_snaptable_begin(tree, &place);
    while (ret == 0 && place.buf) {
        const struct vmfs_disk_snapshot *entry = vmfs_snap_entry(&place);
        bool match = name ? strncmp((const char *)entry->name, name, sizeof(entry->name)) == 0
                          : le32toh(entry->epoch) == epoch;
        if (match && !snap_is_deleted(entry)) {
            *ret_snapshot = *entry;
            vmfs_snaptable_put(tree, &place);
            return 0;
        }
        ret = vmfs_snaptable_advance(tree, &place);
    }
    return ret < 0 ? ret : -ENOENT;
}

int
vmfs_snap_find_origin(const struct vmfs_tree *tree, uint32_t epoch, struct vmfs_disk_snapshot *ret_snapshot)
{
    struct vmfs_snap_place place;

    int ret = snap_seek(tree, epoch, &place);
    if (ret < 0)
        return ret;
    *ret_snapshot = *vmfs_snap_entry(&place);
    vmfs_snaptable_put(tree, &place);
    return 0;
}

int
vmfs_snap_nth(const struct vmfs_tree *tree, unsigned n, struct vmfs_disk_snapshot *ret_snapshot)
{
    struct vmfs_snap_place place;

    int ret = vmfs_snaptable_begin(tree, &place);
    while (ret == 0 && place.buf) {
        const struct vmfs_disk_snapshot *entry = vmfs_snap_entry(&place);
        if (!snap_is_deleted(entry) && n-- == 0) {
            *ret_snapshot = *entry;
            vmfs_snaptable_put(tree, &place);
            return 0;
        }
        ret = vmfs_snaptable_advance(tree, &place);
    }
    return ret < 0 ? ret : -ENOENT;
}

int
vmfs_snap_lookup(const struct vmfs_tree *tree, const struct vmfs_disk_snapshot *snapshot, uint64_t logical,
                 uint64_t length, struct vmfs_extent *ret_extent)
{
    int ret = vmfs_extents_lookup_root(tree, &snapshot->root, logical, length, ret_extent);

    if (ret == 0)
        ret_extent->in_place = false;
    return ret;
}

/* --- taking, deleting, cloning ------------------------------------------------------------------------------------ */

int
vmfs_snap_take(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name, int64_t now_ns, uint32_t *ret_epoch)
{
    struct vmfs_disk_inode *inode = tree->inode->inode;
    struct vmfs_disk_snapshot snapshot = { .created_ns = htole64((uint64_t)now_ns) };
    uint32_t epoch = le32toh(inode->epoch);
    size_t length = strlen(name);

    if (length == 0 || length >= sizeof(snapshot.name) || strchr(name, '/'))
        return -EINVAL;
    if (epoch == UINT32_MAX)
        return -EOVERFLOW;
    int ret = vmfs_snap_find(tree, name, 0, &snapshot);
    if (ret != -ENOENT)
        return ret == 0 ? -EEXIST : ret;
    ret = vmfs_extents_outgrow(tx, tree);
    if (ret < 0)
        return ret;
    snapshot.epoch = htole32(epoch);
    snapshot.size = inode->size;
    snapshot.root = inode->root;
    snapshot.dead = inode->dead;
    memcpy(snapshot.name, name, length);
    ret = vmfs_snaptable_append(tx, tree, &snapshot);
    if (ret < 0)
        return ret;
    vmfs_tx_set(tx, tree->inode, inode->dead, (struct vmfs_disk_list_ref){ 0 });
    vmfs_tx_set(tx, tree->inode, inode->shared_epoch, htole32(epoch));
    vmfs_tx_set(tx, tree->inode, inode->epoch, htole32(epoch + 1));
    *ret_epoch = epoch;
    return 0;
}

int
vmfs_snap_delete(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint32_t epoch)
{
    struct vmfs_snap_place place;

    int ret = snap_seek(tree, epoch, &place);
    if (ret < 0)
        return ret;
    uint32_t flags = le32toh(vmfs_snap_entry(&place)->flags);
    if (flags & VMFS_SNAPSHOT_DELETED)
        ret = -ENOENT;
    else
        vmfs_tx_set(tx, place.buf, snapshots->entry[place.index].flags, htole32(flags | VMFS_SNAPSHOT_DELETED));
    vmfs_snaptable_put(tree, &place);
    return ret;
}

static int BOT_CHECK_RESULT
snap_clone(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint32_t epoch, const struct vmfs_tree *clone, bool whole)
{
    const struct vmfs_disk_inode *origin = tree->inode->inode, *inode = clone->inode->inode;
    struct vmfs_snap_place place;

    assert(inode->root.level == 0 && inode->root.count == 0 && !inode->snapshots && !inode->dead.head);
    int ret = snap_seek(tree, epoch, &place);
    if (ret < 0)
        return ret;
    const struct vmfs_disk_snapshot *snapshot = vmfs_snap_entry(&place);
    uint32_t clones = le32toh(snapshot->clones);
    if (snap_is_deleted(snapshot) || clones == UINT32_MAX) {
        ret = clones == UINT32_MAX ? -EMLINK : -ENOENT;
    } else if (whole && !vmfs_nodes_are_home(tree->vol, tree->lock, epoch)) {
        ret = -EAGAIN;
    } else {
        vmfs_tx_set(tx, place.buf, snapshots->entry[place.index].clones, htole32(clones + 1));
        if (whole) {
            vmfs_tx_set(tx, clone->inode, inode->root, snapshot->root);
            vmfs_tx_set(tx, clone->inode, inode->size, snapshot->size);
        }
        vmfs_tx_set(tx, clone->inode, inode->origin_inode, origin->header.owner);
        vmfs_tx_set(tx, clone->inode, inode->origin_generation, origin->generation);
        vmfs_tx_set(tx, clone->inode, inode->origin_epoch, htole32(epoch));
        vmfs_tx_set(tx, clone->inode, inode->shared_epoch, htole32(epoch));
        vmfs_tx_set(tx, clone->inode, inode->epoch, htole32(epoch + 1));
    }
    vmfs_snaptable_put(tree, &place);
    return ret;
}

int
vmfs_snap_clone(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint32_t epoch, const struct vmfs_tree *clone)
{
    return snap_clone(tx, tree, epoch, clone, true);
}

int
vmfs_snap_attach(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint32_t epoch, const struct vmfs_tree *clone)
{
    return snap_clone(tx, tree, epoch, clone, false);
}

int
vmfs_snap_unclone(struct vmfs_tx *tx, const struct vmfs_tree *origin, uint32_t epoch)
{
    struct vmfs_snap_place place;

    int ret = snap_seek(origin, epoch, &place);
    if (ret < 0)
        return ret;
    uint32_t clones = le32toh(vmfs_snap_entry(&place)->clones);
    if (clones == 0)
        ret = BOT_ECORRUPT;
    else
        vmfs_tx_set(tx, place.buf, snapshots->entry[place.index].clones, htole32(clones - 1));
    vmfs_snaptable_put(origin, &place);
    return ret;
}

/* --- reaping ------------------------------------------------------------------------------------------------------ */

struct reap {
    struct vmfs_tx *tx;
    const struct vmfs_tree *tree;
    struct vmfs_snap_place place;       /* of the snapshot that goes */
    uint32_t before;                    /* epoch of the one before it, or the origin's */
};

/* Finds the oldest deleted snapshot without clones; no 'place.buf' if there is none. */
static int BOT_CHECK_RESULT
reap_find(struct reap *reap)
{
    reap->before = le32toh(reap->tree->inode->inode->origin_epoch);
    int ret = vmfs_snaptable_begin(reap->tree, &reap->place);
    while (ret == 0 && reap->place.buf) {
        const struct vmfs_disk_snapshot *entry = vmfs_snap_entry(&reap->place);
        if (snap_is_deleted(entry) && !entry->clones)
            return 0;
        reap->before = le32toh(entry->epoch);
        ret = vmfs_snaptable_advance(reap->tree, &reap->place);
    }
    return ret;
}

int
vmfs_snap_next_reaped(const struct vmfs_tree *tree, uint32_t *ret_epoch)
{
    struct reap reap = { .tree = tree };

    int ret = reap_find(&reap);
    *ret_epoch = reap.place.buf ? le32toh(vmfs_snap_entry(&reap.place)->epoch) : 0;
    vmfs_snaptable_put(tree, &reap.place);
    return ret;
}

/* Whether the older snapshots have what a run names; if not, it is freed. */
static int
reap_keep(void *arg, const struct vmfs_disk_run *run)
{
    const struct reap *reap = arg;

    if (le32toh(run->birth) <= reap->before)
        return 1;
    if (run->kind == htole32(VMFS_RUN_CLUSTERS)) {
        struct vmfs_buf *inode = reap->tree->inode;
        uint64_t dead = le64toh(inode->inode->dead_clusters), count = le32toh(run->count);
        /* Not below 0: a volume of an older program has some that were not counted. */
        vmfs_tx_set(reap->tx, inode, inode->dead_clusters, htole64(dead - MIN_OF(dead, count)));
    }
    return vmfs_dead_free(reap->tx, reap->tree, run);
}

/* One step: a block of the list of 'next' (no buf: of the head), or the end. */
static int BOT_CHECK_RESULT
reap_step(struct reap *reap, struct vmfs_snap_place *next)
{
    const struct vmfs_tree *tree = reap->tree;
    struct vmfs_list from = next->buf ? vmfs_snaptable_dead(tree, next) : vmfs_dead_list(tree);
    struct vmfs_list to = vmfs_snaptable_dead(tree, &reap->place);

    if (vmfs_list_ref(&from)->head)
        return vmfs_list_sift(reap->tx, &from, &to, reap_keep, reap);
    vmfs_tx_change(reap->tx, from.holder, from.offset, sizeof(struct vmfs_disk_list_ref));
    *vmfs_list_ref(&from) = *vmfs_list_ref(&to);
    if (!next->buf)
        vmfs_tx_set(reap->tx, tree->inode, inode->shared_epoch, htole32(reap->before));
    return vmfs_snaptable_remove(reap->tx, tree, &reap->place);
}

int
vmfs_snap_reap(struct vmfs_tx *tx, const struct vmfs_tree *tree, bool *ret_more)
{
    struct reap reap = { .tx = tx, .tree = tree };
    struct vmfs_snap_place next;

    int ret = reap_find(&reap);
    if (ret < 0)
        return ret;
    if (!reap.place.buf) {
        *ret_more = false;
        return 0;
    }
    /* a second way to the same entry goes on to the next one */
    ret = snap_seek(tree, le32toh(vmfs_snap_entry(&reap.place)->epoch), &next);
    if (ret == 0)
        ret = vmfs_snaptable_advance(tree, &next);
    if (ret == 0)
        ret = reap_step(&reap, &next);
    vmfs_snaptable_put(tree, &next);
    vmfs_snaptable_put(tree, &reap.place);
    if (ret == 0)
        *ret_more = true;
    return ret;
}
