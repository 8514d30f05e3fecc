/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Orphans: inodes without a name that still have to be destroyed, or are still open.
 *
 *      slot root --orphan_head--> newest --orphan_next--> ... --> oldest --> 0
 *
 * The chain on the LUN survives a crash: this host's next life, or whoever recovers or next uses the slot, goes on with it.
 * Its picture in memory changes only within a transaction, so both always agree; what others have left is read bit by bit, when there
 * is nothing else to do.  The thread destroys what is not open: the
 * data goes in bounded steps, then one transaction takes the inode out of the chain and frees its place.  Newest first,
 * because the head of the chain has no predecessor whose lock were needed.
 *
 * A file whose snapshots have clones is hidden instead: it leaves the chain and stays, until its last clone's end puts it on
 * the chain of the host that destroyed that one.
 *
 * A file that nobody has open and that has nothing to give back never gets there: its place is freed with its last name (orphan_leave.c).
 *
 * An orphan may be there only to remind of deleted snapshots, whose space is given back before it goes: reclaim.c.
 *
 * Failure modes: an inode that cannot be destroyed now (another host holds its lock, no room in the journal, bad block) is
 * left alone and tried again later; it costs space only.
 */
#include "vmfs/inode/orphan_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "vmfs/inode/bypass.h"
#include "vmfs/inode/writers.h"
#include "vmfs/meta/vlock.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <time.h>

static uint64_t
slot_block(struct vmfs_volume *vol)
{
    return (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + lockspace_self(vol->ls).slot;
}

int
vmfs_orphan_slot(struct vmfs_volume *vol, struct vmfs_buf **ret_buf)
{
    return vmfs_buf_get(vol, NULL, slot_block(vol), VMFS_BLOCK_SLOT, lockspace_self(vol->ls).slot, ret_buf);
}

struct orphan *
vmfs_orphan_find(struct vmfs_orphans *orphans, uint64_t number)
{
    struct orphan *orphan = orphans->head;
    while (orphan && orphan->number != number)
        orphan = orphan->next;
    return orphan;
}

/* --- on the chain ------------------------------------------------------------------------------------------------------- */

int
vmfs_orphan_push(struct vmfs_tx *tx, struct vmfs_inode *inode, const struct vmfs_tree *tree)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    struct vmfs_orphans *orphans = *vmfs_inodes_orphans(vol);
    struct vmfs_buf *slot;
    int err = vmfs_orphan_slot(vol, &slot);
    if (err)
        return err;
    struct orphan *orphan = calloc(1, sizeof *orphan);
    if (!orphan) {
        vmfs_buf_put(vol, slot);
        return -ENOMEM;
    }
    vmfs_tx_set(tx, tree->inode, inode->nlink, 0);
    vmfs_tx_set(tx, tree->inode, inode->orphan_prev, 0);
    vmfs_tx_set(tx, tree->inode, inode->orphan_next, slot->slot->orphan_head);
    vmfs_tx_set(tx, slot, slot->orphan_head, htole64(inode->number));
    vmfs_tx_set(tx, slot, slot->orphan_count, htole64(le64toh(slot->slot->orphan_count) + 1));
    vmfs_buf_put(vol, slot);
    err = vmfs_tx_check(tx);            /* before it is in the list: an abort does not take it out */
    if (err) {
        free(orphan);
        return err;
    }
    orphan->number = inode->number;
    orphan->generation = inode->generation;
    SCOPED_LOCK(&orphans->mutex);
    orphan->next = orphans->head;
    *(orphans->head ? &orphans->head->prev : &orphans->last) = orphan;
    orphans->head = orphan;
    return 0;
}

void
vmfs_orphan_ready(struct vmfs_volume *vol, uint64_t number)
{
    struct vmfs_orphans *orphans = *vmfs_inodes_orphans(vol);
    if (!orphans)
        return;
    SCOPED_LOCK(&orphans->mutex);
    struct orphan *orphan = vmfs_orphan_find(orphans, number);
    if (!orphan)
        return;
    orphan->ready = true;
    orphan->not_before_ms = 0;
    pthread_cond_broadcast(&orphans->changed);
}

void
vmfs_forgotten(struct vmfs_volume *vol, uint64_t number)
{
    vmfs_orphan_ready(vol, number);
}

/* --- destroying ----------------------------------------------------------------------------------------------------------- */

static int
free_block(struct vmfs_tx *tx, struct vmfs_buf *buf, __le64 *field)
{
    if (!*field)
        return 0;
    int err = vmfs_free_node(tx, le64toh(*field));
    if (err)
        return err;
    vmfs_tx_change(tx, buf, (size_t)((uint8_t *)field - buf->data), sizeof *field);
    *field = 0;
    return 0;
}

/* '*arg' (bool): there was one. */
static int
delete_snapshot(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    struct vmfs_disk_snapshot snapshot;
    int err = vmfs_snap_nth(tree, 0, &snapshot);
    *(bool *)arg = err == 0;
    return err == -ENOENT ? 0 : err ? err : vmfs_snap_delete(tx, tree, le32toh(snapshot.epoch));
}

static int
has_snapshots(const struct vmfs_tree *tree, void *arg)
{
    *(bool *)arg = S_ISREG(le32toh(tree->inode->inode->mode)) && tree->inode->inode->snapshot_count;
    return 0;
}

/* Other hosts must see them deleted before their space is freed (vmfs_snap_confirm()). */
static int
delete_snapshots(struct vmfs_inode *inode)
{
    bool any = false;
    int err = vmfs_inode_read(inode, has_snapshots, &any);
    for (bool found = any; !err && found;)
        err = vmfs_inode_change(inode, delete_snapshot, &found);
    return err || !any ? err : vmfs_snapshot_settle(inode);
}

/* One transaction's worth of giving back what the inode has. '*arg' (bool): there is more to do. */
static int
shrink(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    struct vmfs_disk_inode *disk = tree->inode->inode;
    bool *more = arg;
    uint64_t left = 0;
    int err = 0;
    *more = false;
    if (disk->nlink != 0)
        return -EEXIST;
    if (S_ISREG(le32toh(disk->mode))) {
        if (disk->snapshot_count)
            err = vmfs_snap_reap(tx, tree, more);
        if (!err && !*more)
            err = vmfs_extents_punch(tx, tree, 0, UINT64_MAX, &left);
        *more = *more || left > 0;
    } else if (S_ISDIR(le32toh(disk->mode))) {
        err = vmfs_dir_destroy(tx, tree);
    }
    if (!err && !*more && disk->overflow_block)
        vmfs_tx_set(tx, tree->inode, inode->size, htole64(VMFS_INODE_INLINE_BYTES));    /* of a symlink; the rest goes */
    if (!err && !*more)
        err = free_block(tx, tree->inode, &disk->overflow_block);
    if (!err && !*more)
        err = free_block(tx, tree->inode, &disk->xattr_block);
    return err;
}

bool
vmfs_orphan_has_more(const struct vmfs_disk_inode *disk)
{
    return disk->root.level || disk->root.count || disk->snapshot_count || disk->clusters || disk->dead.head || disk->overflow_block ||
           disk->xattr_block;
}

/* '*arg' (bool): there is more to do. */
static int
look_for_more(const struct vmfs_tree *tree, void *arg)
{
    const struct vmfs_disk_inode *disk = tree->inode->inode;
    *(bool *)arg = vmfs_orphan_has_more(disk);
    return disk->nlink ? -EEXIST : 0;
}

/* A guest's disk belongs to nobody but itself from now on: so will what is made in its place. */
static int
untie(struct vmfs_inode *inode)
{
    struct vmfs_volume *vol = inode->vol;
    int err = vmfs_lock_begin(vol, inode->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
    if (err)
        return err;
    err = vmfs_lock_set_parent(vol, inode->lock, 0);
    vmfs_lock_close(vol, inode->lock, VMFS_LOCK_WRITE);
    return err;
}

static int
destroy(struct vmfs_orphans *orphans, uint64_t number, uint32_t generation)
{
    struct vmfs_inode *inode;
    bool more = true, freed = false;
    int err = vmfs_inode_get(orphans->vol, number, generation, &inode);
    if (err)
        return err;
    err = vmfs_inode_bury(inode) ? vmfs_reclaim(inode, &orphans->quit) : -EBUSY;
    vmfs_inode_close_gate(inode);
    if (!err)
        err = vmfs_inode_read(inode, look_for_more, &more);
    if (!err && more)
        err = delete_snapshots(inode);
    while (!err && more && !orphans->quit)
        err = vmfs_inode_change(inode, shrink, &more);
    vmfs_gate_open(&inode->gate);
    if (!err && !more)
        err = untie(inode);
    if (!err && !more)
        err = vmfs_orphan_leave(orphans, inode, &freed);
    else if (!err)
        err = -EINTR;
    if (freed && !err)
        vmfs_inode_forget(inode);           /* its lock is given back when its place is (freeq_apply.c) */
    vmfs_inode_put(inode);
    return err;
}

/* --- reading on ----------------------------------------------------------------------------------------------------------- */

static int
read_next(const struct vmfs_tree *tree, void *arg)
{
    if (tree->inode->inode->nlink != 0)
        return BOT_ECORRUPT;
    *(uint64_t *)arg = le64toh(tree->inode->inode->orphan_next);
    return 0;
}

/* As vmfs_inode_read(), in a recovery. */
static int
read_next_soon(struct vmfs_inode *inode, uint64_t *ret_next)
{
    struct vmfs_access access;
    int err = vmfs_access_begin_within(&access, inode, VMFS_LOCK_READ, false, ORPHAN_ADOPT_MS);
    if (err)
        return err;
    err = read_next(&access.tree, ret_next);
    int end = vmfs_access_end(&access);
    return end ? end : err;
}

/* Reads orphan 'number'; '*ret_next' comes after it. */
static int
read_orphan(struct vmfs_volume *vol, uint64_t number, bool recovers, struct orphan **ret_orphan, uint64_t *ret_next)
{
    struct vmfs_inode *inode;
    int err = vmfs_inode_get(vol, number, 0, &inode);
    if (err)
        return err;
    err = recovers ? read_next_soon(inode, ret_next) : vmfs_inode_read(inode, read_next, ret_next);
    struct orphan *orphan = err ? NULL : calloc(1, sizeof *orphan);
    if (orphan)
        *orphan = (struct orphan){ .number = number, .generation = inode->generation, .ready = true };
    vmfs_inode_put(inode);
    *ret_orphan = orphan;
    return err ? err : orphan ? 0 : -ENOMEM;
}

static bool
is_damage(int err)
{
    return err == -ESTALE || (err <= BOT_ECHECKSUM && err >= BOT_ECORRUPT);
}

/* The next one to be read, or 0. */
static uint64_t
get_rest(struct vmfs_orphans *orphans, uint64_t *ret_turn)
{
    SCOPED_LOCK(&orphans->mutex);
    *ret_turn = orphans->rest_turn;
    return orphans->rest;
}

/* Two may read the same one, as the thread that waits for its lock must not hold up a recovery: the first counts. */
int
vmfs_orphan_read_on(struct vmfs_orphans *orphans, bool recovers)
{
    struct orphan *orphan = NULL;
    uint64_t turn, next = 0, number = get_rest(orphans, &turn);
    if (!number)
        return 0;
    int err = read_orphan(orphans->vol, number, recovers, &orphan, &next);
    if (err == -ESTALE)                     /* this host knew only an earlier file at that place */
        err = read_orphan(orphans->vol, number, recovers, &orphan, &next);
    SCOPED_LOCK(&orphans->mutex);
    if (orphans->rest_turn != turn) {
        free(orphan);
        return 0;
    }
    if (orphan && vmfs_orphan_find(orphans, orphan->number)) {
        free(orphan);
        orphan = NULL;
        err = BOT_ECORRUPT;                 /* it goes in a circle */
    }
    if (err && !is_damage(err)) {
        orphans->rest_not_before_ms = clock_now_ms() + ORPHAN_RETRY_MS;
        return err;
    }
    orphans->rest = orphan ? next : 0;
    orphans->rest_turn++;
    if (orphan) {
        orphan->prev = orphans->last;
        *(orphans->last ? &orphans->last->next : &orphans->head) = orphan;
        orphans->last = orphan;
    } else {
        log_warn("the list of unlinked inodes is damaged (%s): run fsck.botella; some space stays in use", bot_strerror(err));
    }
    return 0;
}

/* Whether there is something to be read now; else '*wait_ms' until there may be.  Under the mutex. */
static bool
can_read_on(const struct vmfs_orphans *orphans, uint64_t *wait_ms)
{
    uint64_t now_ms = clock_now_ms();
    if (!orphans->rest || vmfs_check(orphans->vol))
        return false;
    if (orphans->rest_not_before_ms <= now_ms)
        return true;
    *wait_ms = MIN_OF(*wait_ms, orphans->rest_not_before_ms - now_ms);
    return false;
}

/* --- the thread ------------------------------------------------------------------------------------------------------------ */

/* The next that can be tried, or NULL; '*wait_ms' until there may be one. Under the mutex. */
static struct orphan *
next_ready(struct vmfs_orphans *orphans, uint64_t *wait_ms)
{
    uint64_t now_ms = clock_now_ms();
    *wait_ms = ORPHAN_RETRY_MS;
    for (struct orphan *orphan = orphans->head; orphan; orphan = orphan->next) {
        if (!orphan->ready)
            continue;
        if (orphan->not_before_ms <= now_ms)
            return orphan;
        *wait_ms = MIN_OF(*wait_ms, orphan->not_before_ms - now_ms);
    }
    return NULL;
}

static void
wait_for_work(struct vmfs_orphans *orphans, uint64_t ms)
{
    struct timespec until = clock_monotonic_after_ms(ms);
    pthread_cond_clockwait(&orphans->changed, &orphans->mutex, CLOCK_MONOTONIC, &until);
}

static void *
run(void *arg)
{
    struct vmfs_orphans *orphans = arg;
    pthread_mutex_lock(&orphans->mutex);
    while (!orphans->quit) {
        if (orphans->closed && orphans->closed_not_before_ms <= clock_now_ms()) {
            pthread_mutex_unlock(&orphans->mutex);
            vmfs_writers_retry(orphans->vol);
            pthread_mutex_lock(&orphans->mutex);
            continue;
        }
        uint64_t wait_ms = ORPHAN_RETRY_MS;
        struct orphan *orphan = vmfs_check(orphans->vol) ? NULL : next_ready(orphans, &wait_ms);
        if (!orphan && can_read_on(orphans, &wait_ms)) {
            orphans->busy = true;
            pthread_mutex_unlock(&orphans->mutex);
            int err = vmfs_orphan_read_on(orphans, false);
            pthread_mutex_lock(&orphans->mutex);
            if (err)
                log_debug("an unlinked inode cannot be read now: %s", bot_strerror(err));
            continue;
        }
        if (!orphan) {
            orphans->busy = false;
            pthread_cond_broadcast(&orphans->changed);
            wait_for_work(orphans, orphans->closed ? MIN_OF(wait_ms, (uint64_t)VMFS_WRITERS_RETRY_MS) : wait_ms);
            continue;
        }
        uint64_t number = orphan->number;
        uint32_t generation = orphan->generation;
        orphan->not_before_ms = UINT64_MAX;     /* unless vmfs_orphan_ready() is called meanwhile */
        orphans->busy = true;
        pthread_mutex_unlock(&orphans->mutex);
        int err = destroy(orphans, number, generation);
        pthread_mutex_lock(&orphans->mutex);
        orphan = vmfs_orphan_find(orphans, number);
        if (orphan && orphan->not_before_ms == UINT64_MAX)
            orphan->not_before_ms = err ? clock_now_ms() + ORPHAN_RETRY_MS : 0;
        if (err) {
            if (err != -EINTR && err != -EBUSY && err != -EAGAIN && err != BOT_ELOCKED && !vmfs_check(orphans->vol))
                log_warn("inode %lu has no name any more but cannot be freed now: %s", (unsigned long)number,
                         bot_strerror(err));
        }
    }
    pthread_mutex_unlock(&orphans->mutex);
    return NULL;
}

void
vmfs_orphans_drain(struct vmfs_volume *vol)
{
    struct vmfs_orphans *orphans = *vmfs_inodes_orphans(vol);
    if (!orphans)
        return;
    uint64_t wait_ms;
    pthread_mutex_lock(&orphans->mutex);
    while (orphans->busy || (!vmfs_check(vol) && (next_ready(orphans, &wait_ms) || can_read_on(orphans, &wait_ms))))
        wait_for_work(orphans, 20);
    pthread_mutex_unlock(&orphans->mutex);
}

bool
vmfs_orphans_are_busy(struct vmfs_volume *vol)
{
    struct vmfs_orphans *orphans = *vmfs_inodes_orphans(vol);
    uint64_t wait_ms;
    SCOPED_LOCK(&orphans->mutex);
    return orphans->busy || next_ready(orphans, &wait_ms) || can_read_on(orphans, &wait_ms);
}

bool
vmfs_orphans_are_caller(struct vmfs_volume *vol)
{
    const struct vmfs_orphans *orphans = *vmfs_inodes_orphans(vol);
    return orphans && pthread_equal(orphans->thread, pthread_self());
}

/* --- open and close ------------------------------------------------------------------------------------------------------- */

static void
orphans_free(struct vmfs_orphans *orphans)
{
    while (orphans->head) {
        struct orphan *orphan = orphans->head;
        orphans->head = orphan->next;
        free(orphan);
    }
    pthread_mutex_destroy(&orphans->mutex);
    pthread_cond_destroy(&orphans->changed);
    free(orphans);
}

int
vmfs_orphans_open(struct vmfs_volume *vol)
{
    struct vmfs_orphans *orphans = calloc(1, sizeof *orphans);
    struct vmfs_buf *slot;
    if (!orphans)
        return -ENOMEM;
    orphans->vol = vol;
    pthread_mutex_init(&orphans->mutex, NULL);
    pthread_cond_init(&orphans->changed, NULL);
    int err = vmfs_orphan_slot(vol, &slot);
    if (!err) {
        orphans->rest = le64toh(slot->slot->orphan_head);       /* what an earlier life, or an earlier user of the slot, has left */
        vmfs_buf_put(vol, slot);
        *vmfs_inodes_orphans(vol) = orphans;                    /* the thread needs it, too */
        err = -pthread_create(&orphans->thread, NULL, run, orphans);
    }
    if (err) {
        *vmfs_inodes_orphans(vol) = NULL;
        orphans_free(orphans);
    }
    return err;
}

void
vmfs_orphans_close(struct vmfs_volume *vol)
{
    struct vmfs_orphans *orphans = vol->inodes ? *vmfs_inodes_orphans(vol) : NULL;
    if (!orphans)
        return;
    pthread_mutex_lock(&orphans->mutex);
    orphans->quit = true;
    pthread_cond_broadcast(&orphans->changed);
    pthread_mutex_unlock(&orphans->mutex);
    pthread_join(orphans->thread, NULL);
    vmfs_writers_retry(vol);            /* only frees the list now */
    *vmfs_inodes_orphans(vol) = NULL;
    orphans_free(orphans);
}
