/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Going back to a snapshot.  What differs between it and the file is written over, or punched out; all snapshots stay, younger ones too,
 * and the present state is lost unless one was taken of it.
 *
 *      rollback_epoch = its epoch -> space is taken -> durable -> size -> holes are punched -> data is copied -> durable -> 0
 *
 * Owner, permissions and extended attributes are no part of a snapshot: they stay as they are, but for the rights of programs.
 *
 * For the newest snapshot, the file first takes that one's map (tree/rewind.h), which frees space and leaves nothing to write.  Otherwise
 * what it has discarded, or shares with a newer snapshot, needs space.  Other writers could take it, on the volume or in the array's pool,
 * so those ranges are first rewritten with their present contents.  If that fails, the mark is removed and the file reads as before.
 *
 * Failure modes: interrupted anywhere, the file may be a mixture.  Its rollback_epoch says so, and it cannot be opened, nor a
 * snapshot taken of it; to do it again finishes it.
 */
#include "vmfs/inode/xattr.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "vmfs/inode/bypass.h"
#include "vmfs/meta/journal.h"
#include "vmfs/snapshot/unused.h"
#include "vmfs/tree/rewind.h"

#include <endian.h>
#include <errno.h>
#include <linux/falloc.h>

#define COPY_BYTES (1u << 20)
#define CLOSE_MS   1000u        /* the kernel reports a close(2) only after it has returned */

struct back {
    struct vmfs_inode *inode;
    const char *name;
    struct vmfs_disk_snapshot snapshot;
    __le32 before;              /* rollback_epoch: not 0 if an earlier one was interrupted */
    uint64_t at;                /* cluster: before it all is done */
    uint64_t length;            /* what comes next */
    bool hole;
    uint64_t own_clusters;      /* that rewinding frees */
    uint8_t *data;
    struct vmfs_range_bytes *filled;    /* holes that reserve() has written to */
    size_t filled_count;
};

static int
mark(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    struct back *back = arg;
    if (!S_ISREG(le32toh(tree->inode->inode->mode)))
        return S_ISDIR(le32toh(tree->inode->inode->mode)) ? -EISDIR : -EINVAL;
    int err = vmfs_snap_find(tree, back->name, 0, &back->snapshot);
    back->before = tree->inode->inode->rollback_epoch;
    if (!err)
        vmfs_tx_set(tx, tree->inode, inode->rollback_epoch, back->snapshot.epoch);
    return err;
}

static int
unmark(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    vmfs_tx_set(tx, tree->inode, inode->rollback_epoch, *(__le32 *)arg);
    return 0;
}

static int
finish(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    __le32 done = 0;
    (void)arg;
    int err = vmfs_rights_take(tx, tree, true);         /* they were given to what was in the file before */
    if (!err)
        vmfs_inode_touch(tx, tree, true, true);
    return err ? err : unmark(tx, tree, &done);
}

/* Finds the next piece that differs, all of it data or hole in the snapshot.  -ENOENT: there is none. */
static int
find_next(const struct vmfs_tree *tree, void *arg)
{
    struct back *back = arg;
    struct vmfs_extent extent;
    uint64_t begin, length;
    int err = vmfs_snap_diff(tree, &back->snapshot, NULL, back->at, &begin, &length);
    if (!err)
        err = vmfs_snap_lookup(tree, &back->snapshot, begin, length, &extent);
    if (err)
        return err;
    back->hole = !extent.physical || !extent.mask;
    back->length = MIN_OF(extent.length, length);
    back->at = begin;           /* all before it is equal, also if this is tried again */
    return 0;
}

/* Writes what the snapshot of 'epoch' has there; with 0, what the file has. */
static int
copy(struct back *back, uint32_t epoch, uint64_t from, uint64_t to)
{
    while (from < to) {
        size_t want = MIN_OF(to - from, (uint64_t)COPY_BYTES);
        ssize_t size = epoch ? vmfs_snapshot_read(back->inode, epoch, from, back->data, want) : vmfs_read(back->inode, from, back->data, want);
        if (size <= 0)
            return size ? (int)size : BOT_ECORRUPT;
        ssize_t written = vmfs_write(back->inode, from, back->data, (size_t)size);
        if (written != size)
            return written < 0 ? (int)written : -ENOSPC;
        from += (uint64_t)size;
    }
    return 0;
}

/* Either the holes or the data. */
static int
restore(struct back *back, bool holes)
{
    unsigned shift = back->inode->vol->super.cluster_shift;
    uint64_t size = le64toh(back->snapshot.size);
    int err = 0;
    back->at = 0;
    while (!err && back->at << shift < size) {
        err = vmfs_inode_read(back->inode, find_next, back);
        uint64_t from = back->at << shift, to = MIN_OF((back->at + back->length) << shift, size);
        if (err == -ENOENT || from >= size)
            return err == -ENOENT ? 0 : err;
        if (!err && back->hole && holes)
            err = vmfs_fallocate(back->inode, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, from, ROUND_UP(to, 1ull << shift) - from);
        else if (!err && !back->hole && !holes)
            err = copy(back, le32toh(back->snapshot.epoch), from, to);
        back->at += back->length;
    }
    return err;
}

static int
check_rewind(const struct vmfs_tree *tree, void *arg)
{
    struct back *back = arg;
    int err = vmfs_snap_find(tree, back->name, 0, &back->snapshot);
    return err ? err : vmfs_rewind_check(tree, &back->snapshot, vmfs_journal_tx_blocks_max(tree->vol), &back->own_clusters);
}

/* A newer snapshot is in the way until it is reaped, and may have been deleted for that reason. */
static int
may_rewind(struct back *back)
{
    if (back->inode->vol->read_only)
        return -EOPNOTSUPP;
    int err = vmfs_inode_read(back->inode, check_rewind, back);
    if (err == -EOPNOTSUPP && vmfs_snapshot_reap(back->inode) == 0)
        err = vmfs_inode_read(back->inode, check_rewind, back);
    return err;
}

struct own {
    uint64_t from;
    struct vmfs_extent extent;
};

static int
find_own(const struct vmfs_tree *tree, void *arg)
{
    struct own *own = arg;
    return vmfs_rewind_next(tree, own->from, &own->extent);
}

static int
punch_own(struct vmfs_inode *inode)
{
    unsigned shift = inode->vol->super.cluster_shift;
    for (struct own own = { 0 };; own.from = own.extent.logical) {
        int err = vmfs_inode_read(inode, find_own, &own);
        if (err)
            return err == -ENOENT ? 0 : err;
        err = vmfs_fallocate(inode, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, own.extent.logical << shift, own.extent.length << shift);
        if (err)
            return err;
    }
}

/* The lock is begun, and the gate closed. */
static int
take_map(struct back *back)
{
    struct vmfs_volume *vol = back->inode->vol;
    struct vmfs_access access;
    struct vmfs_tx *tx;
    int err = vmfs_access_map(&access, back->inode, true);
    if (err)
        return err;
    err = vmfs_snap_find(&access.tree, NULL, le32toh(back->snapshot.epoch), &back->snapshot);
    if (!err)
        err = vmfs_tx_begin(vol, vmfs_journal_tx_blocks_max(vol), &tx);
    if (!err) {
        err = vmfs_rewind(tx, &access.tree, &back->snapshot);
        if (!err)
            err = vmfs_tx_check(tx);
        if (err)
            vmfs_tx_abort(tx);
        else
            vmfs_inode_changed(back->inode, vmfs_tx_commit(tx));
    }
    vmfs_access_unmap(&access);
    return err;
}

/* -EOPNOTSUPP: it must be done by writing. */
static int
rewind_file(struct back *back)
{
    struct vmfs_inode *inode = back->inode;
    unsigned tries = 0;
    int err = may_rewind(back);
    if (!err)
        err = punch_own(inode);
    if (!err)
        err = vmfs_lock_begin(inode->vol, inode->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(inode->vol));
    if (err)
        return err;
    vmfs_inode_close_gate(inode);
    do
        err = take_map(back);
    while (vmfs_space_again(inode->vol, err, &tries));
    inode->swept_epoch = 0;     /* bases that were folded since are back */
    vmfs_gate_open(&inode->gate);
    vmfs_lock_close(inode->vol, inode->lock, VMFS_LOCK_WRITE);
    return err;
}

struct step {
    struct back back;
    struct vmfs_extent now;     /* what the file has there */
    uint64_t size;              /* of the file */
    int64_t bytes;              /* that it takes or frees */
};

static int
measure_next(const struct vmfs_tree *tree, void *arg)
{
    struct step *step = arg;
    struct back *back = &step->back;
    struct vmfs_extent now;
    int err = vmfs_snap_find(tree, back->name, 0, &back->snapshot);
    if (!err)
        err = find_next(tree, back);
    if (!err)
        err = vmfs_extents_lookup(tree, back->at, back->length, &now);
    if (err)
        return err;
    bool is_own = now.physical && now.in_place;
    int64_t bytes = (int64_t)(now.length << tree->vol->super.cluster_shift);
    step->now = now;
    step->size = le64toh(tree->inode->inode->size);
    /* Only an interrupted rollback frees before it takes: it has no present state to keep. */
    step->bytes = back->hole ? (is_own && tree->inode->inode->rollback_epoch ? -bytes : 0) : (is_own ? 0 : bytes);
    if (!is_own && (now.physical || !back->hole))
        step->bytes += VMFS_BLOCK_BYTES;        /* a node of the map may be copied */
    return 0;
}

int
vmfs_rollback_space(struct vmfs_inode *inode, const char *snapshot, int64_t *ret_bytes)
{
    struct step step = { .back = { .inode = inode, .name = snapshot } };
    struct vmfs_snapshot_info info;
    int err = vmfs_snapshot_find(inode, snapshot, 0, &info);
    *ret_bytes = 0;
    if (!err)
        err = may_rewind(&step.back);
    if (!err)
        *ret_bytes = -(int64_t)(step.back.own_clusters << inode->vol->super.cluster_shift);
    if (err != -EOPNOTSUPP)
        return err;
    while (!(err = vmfs_inode_read(inode, measure_next, &step))) {
        *ret_bytes += step.bytes;
        step.back.at += step.now.length;
    }
    return err == -ENOENT ? 0 : err;
}

static int
note_filled(struct back *back, uint64_t from, uint64_t to)
{
    size_t count = back->filled_count;
    if (!(count & (count - 1))) {
        struct vmfs_range_bytes *more = reallocarray(back->filled, count ? 2 * count : 1, sizeof *more);
        if (!more)
            return -ENOMEM;
        back->filled = more;
    }
    back->filled[back->filled_count++] = (struct vmfs_range_bytes){ .offset = from, .length = to - from };
    return 0;
}

static int
reserve_step(struct back *back, const struct step *step)
{
    const struct vmfs_extent *now = &step->now;
    unsigned shift = back->inode->vol->super.cluster_shift;
    uint64_t from = step->back.at << shift, to = from + (now->length << shift);
    if (step->back.hole || (now->physical && now->in_place && now->mask == vmfs_mask_full(back->inode->vol)))
        return 0;
    int err = now->physical ? 0 : note_filled(back, from, to);
    if (!err)
        err = copy(back, 0, from, MIN_OF(to, step->size));
    if (!err && to > step->size)
        err = vmfs_fallocate(back->inode, FALLOC_FL_KEEP_SIZE, from, to - from);
    return err;
}

/* Makes every cluster that the rollback will write the file's own.  It is marked, so nobody else writes to it. */
static int
reserve(struct back *back)
{
    struct step step = { .back = { .inode = back->inode, .name = back->name } };
    int err = back->before ? 0 : may_rewind(back);
    if (err != -EOPNOTSUPP)
        return err;
    while (!(err = vmfs_inode_read(back->inode, measure_next, &step)) && !(err = reserve_step(back, &step)))
        step.back.at += step.now.length;
    return err == -ENOENT ? vmfs_fsync(back->inode, true) : err;
}

/* Copies of shared clusters stay, and the next attempt uses them. */
static int
unreserve(struct back *back)
{
    int err = 0;
    for (size_t i = 0; !err && i < back->filled_count; i++)
        err = vmfs_fallocate(back->inode, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, back->filled[i].offset, back->filled[i].length);
    return err;
}

static int
unmark_all(struct back *backs, unsigned count)
{
    int err = 0;
    for (unsigned i = 0; i < count; i++) {
        int undone = vmfs_inode_change(backs[i].inode, unmark, &backs[i].before);
        err = undone ? undone : err;
    }
    return err || !count ? err : vmfs_sync(backs[0].inode->vol, 0);
}

/* After an error, no file has a new mark. */
static int
reserve_all(struct back *backs, unsigned count)
{
    int err = 0;
    for (unsigned i = 0; !err && i < count; i++)
        err = reserve(&backs[i]);
    if (!err)
        return 0;
    for (unsigned i = 0; i < count; i++)
        if (unreserve(&backs[i]))
            log_warn("inode %llu keeps the space of a rollback that was not begun", (unsigned long long)backs[i].inode->number);
    int undone = unmark_all(backs, count);
    return undone ? undone : err == -ENOSPC ? -EDQUOT : err;
}

/* Marks all files, or none if one is in use.  Marked first: who opens it from now on is refused, who did before is seen. */
static int
mark_all(struct back *backs, unsigned count)
{
    struct vmfs_user user;
    unsigned marked = 0;
    int err = 0;
    for (unsigned i = 0; !err && i < count; i++) {
        err = MUTATE(ROLLBACK_IN_USE) ? 0 : vmfs_await_unused(backs[i].inode, &user);
        for (unsigned ms = 0; !err && ms < CLOSE_MS && vmfs_inode_is_open(backs[i].inode); ms += 10)
            clock_sleep_ms(10);
    }
    while (!err && marked < count) {
        struct back *back = &backs[marked];
        err = vmfs_inode_change(back->inode, mark, back);
        if (err)
            break;
        marked++;
        if (!MUTATE(ROLLBACK_IN_USE))
            err = vmfs_inode_is_open(back->inode) ? -EBUSY : vmfs_check_unused(back->inode, &user);
    }
    int undone = err ? unmark_all(backs, marked) : 0;
    return undone ? undone : err;
}

/* What is written in place must not be there before the mark is. */
static int
free_space(struct back *back)
{
    int err = vmfs_sync(back->inode->vol, 0);
    if (!err)
        err = rewind_file(back);
    if (err == -EOPNOTSUPP)
        err = vmfs_truncate(back->inode, le64toh(back->snapshot.size));
    return err ? err : restore(back, true);
}

static int
roll_back(struct back *back)
{
    int err = restore(back, false);
    if (!err)
        err = vmfs_fsync(back->inode, false);
    if (!err)
        err = vmfs_inode_change(back->inode, finish, NULL);
    return err ? err : vmfs_sync(back->inode->vol, 0);
}

/* The inode with the lowest number above 'after', or NULL. */
static struct vmfs_inode *
next_inode(struct vmfs_inode *const *inodes, unsigned count, uint64_t after)
{
    struct vmfs_inode *next = NULL;
    for (unsigned i = 0; i < count; i++)
        if (inodes[i]->number > after && (!next || inodes[i]->number < next->number))
            next = inodes[i];
    return next;
}

static int
roll_back_all(struct back *backs, unsigned count)
{
    int err = 0;
    for (unsigned i = 0; !err && i < count; i++)
        err = free_space(&backs[i]);
    for (unsigned i = 0; !err && i < count; i++)
        err = roll_back(&backs[i]);
    return err;
}

static int
reserve_and(int (*then)(struct back *, unsigned), struct vmfs_inode *const *inodes, unsigned count, const char *snapshot)
{
    CLEANUP_FREE uint8_t *data = aligned_alloc(VMFS_BLOCK_BYTES, COPY_BYTES);
    CLEANUP_FREE struct back *backs = calloc(count + 1, sizeof *backs);
    unsigned locked = 0;
    if (!data || !backs)
        return -ENOMEM;
    /* One rollback at a time.  In ascending order, and once for all hard links. */
    for (struct vmfs_inode *inode = next_inode(inodes, count, 0); inode; inode = next_inode(inodes, count, inode->number)) {
        pthread_mutex_lock(&inode->append);
        backs[locked++] = (struct back){ .inode = inode, .name = snapshot, .data = data };
    }
    int err = mark_all(backs, locked);
    if (!err)
        err = reserve_all(backs, locked);
    if (!err)
        err = then(backs, locked);
    while (locked--) {
        pthread_mutex_unlock(&backs[locked].inode->append);
        free(backs[locked].filled);
    }
    return err;
}

int
vmfs_rollback_reserve(struct vmfs_inode *const *inodes, unsigned count, const char *snapshot)
{
    return reserve_and(unmark_all, inodes, count, snapshot);
}

int
vmfs_rollback_all(struct vmfs_inode *const *inodes, unsigned count, const char *snapshot)
{
    return reserve_and(roll_back_all, inodes, count, snapshot);
}

int
vmfs_rollback(struct vmfs_inode *inode, const char *snapshot)
{
    return vmfs_rollback_all(&inode, 1, snapshot);
}
