/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The table of inodes in memory.
 *
 * A hash by number.  An inode that nobody references stays, on a list in order of use, so that its cluster lock and the
 * blocks cached under it stay useful; beyond INODES_IDLE_MAX the oldest goes.  When the place of an inode has been reused by
 * another host, who asks for the new generation gets a new struct, and the old one stays as long as it is used: its users see -ESTALE,
 * and still have to close it.
 *
 * Failure modes: none of its own; the table only needs memory.
 */
#include "vmfs/inode/inode.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "vmfs/inode/bypass.h"
#include "vmfs/inode/hot_map.h"
#include "vmfs/inode/writers.h"
#include "vmfs/meta/flush.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <string.h>

#define INODES_HASH      4096u
#define INODES_IDLE_MAX  8192u

struct vmfs_inodes {
    pthread_mutex_t mutex;
    struct vmfs_inode *hash[INODES_HASH];
    struct vmfs_inode *newest, *oldest;     /* idle */
    unsigned idle;
    uint32_t lock_timeout_ms;
    bool (*knows)(void *arg, uint64_t number, uint32_t generation);     /* vmfs_set_knows() */
    void *knows_arg;
    pthread_mutex_t rename_mutex;           /* one rename of a directory into another one at a time */
    struct vmfs_orphans *orphans;
};

int
vmfs_inodes_open(struct vmfs_volume *vol, uint32_t lock_timeout_ms)
{
    struct vmfs_inodes *inodes = calloc(1, sizeof *inodes);
    if (!inodes)
        return -ENOMEM;
    pthread_mutex_init(&inodes->mutex, NULL);
    pthread_mutex_init(&inodes->rename_mutex, NULL);
    inodes->lock_timeout_ms = lock_timeout_ms;
    vol->inodes = inodes;
    return 0;
}

uint32_t
vmfs_inodes_lock_timeout(const struct vmfs_volume *vol)
{
    return vol->inodes->lock_timeout_ms;
}

pthread_mutex_t *
vmfs_inodes_rename_mutex(struct vmfs_volume *vol)
{
    return &vol->inodes->rename_mutex;
}

struct vmfs_orphans **
vmfs_inodes_orphans(struct vmfs_volume *vol)
{
    return &vol->inodes->orphans;
}

static unsigned
hash_of(uint64_t number)
{
    return (unsigned)((number * 0x9e3779b97f4a7c15ull) >> 52) % INODES_HASH;
}

/* --- the idle list and the hash; all under the table's mutex ---------------------------------------------------------- */

static void
idle_remove(struct vmfs_inodes *inodes, struct vmfs_inode *inode)
{
    *(inode->newer ? &inode->newer->older : &inodes->newest) = inode->older;
    *(inode->older ? &inode->older->newer : &inodes->oldest) = inode->newer;
    inode->newer = inode->older = NULL;
    inodes->idle--;
}

static void
idle_add(struct vmfs_inodes *inodes, struct vmfs_inode *inode)
{
    inode->newer = NULL;
    inode->older = inodes->newest;
    *(inodes->newest ? &inodes->newest->newer : &inodes->oldest) = inode;
    inodes->newest = inode;
    inodes->idle++;
}

static void
hash_remove(struct vmfs_inodes *inodes, struct vmfs_inode *inode)
{
    struct vmfs_inode **at = &inodes->hash[hash_of(inode->number)];
    while (*at != inode)
        at = &(*at)->next;
    *at = inode->next;
    inode->hashed = false;
}

/* 'generation' 0: the one that was last seen on the LUN.  Generations wrap around, so they have no order. */
static struct vmfs_inode *
hash_find(struct vmfs_inodes *inodes, uint64_t number, uint32_t generation)
{
    struct vmfs_inode *unread = NULL;
    for (struct vmfs_inode *inode = inodes->hash[hash_of(number)]; inode; inode = inode->next) {
        if (inode->number != number)
            continue;
        uint32_t has = inode->generation, wanted = generation ? generation : inode->lock->generation;
        if (!wanted || has == wanted)
            return inode;
        if (!has)
            unread = inode;
    }
    return unread;
}

static void
inode_free(struct vmfs_inode *inode)
{
    assert(inode->magic == VMFS_INODE_MAGIC && inode->refs == 0 && inode->opens == 0);
    vmfs_lock_put(inode->vol, inode->lock);
    vmfs_hot_map_drop(inode);
    pthread_rwlock_destroy(&inode->map);
    pthread_mutex_destroy(&inode->append);
    pthread_mutex_destroy(&inode->unheld.mutex);
    free(inode->unheld.content);
    vmfs_gate_destroy(&inode->gate);
    vmfs_ranges_destroy(&inode->ranges);
    inode->magic = 0;
    free(inode);
}

static int
inode_new(struct vmfs_volume *vol, uint64_t number, uint32_t generation, struct vmfs_inode **ret_inode)
{
    struct vmfs_inode *inode = calloc(1, sizeof *inode);
    if (!inode)
        return -ENOMEM;
    int err = vmfs_lock_get(vol, number << VMFS_BLOCK_SHIFT, &inode->lock);
    if (err) {
        free(inode);
        return err;
    }
    inode->magic = VMFS_INODE_MAGIC;
    inode->vol = vol;
    inode->number = number;
    inode->generation = generation;
    inode->lsn = UINT64_MAX;
    pthread_rwlockattr_t attr;
    pthread_rwlockattr_init(&attr);
    pthread_rwlockattr_setkind_np(&attr, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&inode->map, &attr);
    pthread_rwlockattr_destroy(&attr);
    pthread_mutex_init(&inode->append, NULL);
    pthread_mutex_init(&inode->unheld.mutex, NULL);
    vmfs_gate_init(&inode->gate);
    vmfs_ranges_init(&inode->ranges);
    *ret_inode = inode;
    return 0;
}

/* Takes 'inode', which nobody uses, off the hash; it is to be freed outside of the mutex. */
static struct vmfs_inode *
unhash(struct vmfs_inodes *inodes, struct vmfs_inode *inode)
{
    assert(inode->refs == 0);
    vmfs_flush_forget(inode->vol, &inode->unflushed);
    hash_remove(inodes, inode);
    idle_remove(inodes, inode);
    return inode;
}

/* One that nobody uses, and whose place another file has taken; NULL: none. */
static struct vmfs_inode *
unhash_replaced(struct vmfs_inodes *inodes, uint64_t number)
{
    for (struct vmfs_inode *inode = inodes->hash[hash_of(number)]; inode; inode = inode->next)
        if (inode->number == number && inode->refs == 0 && inode->generation != inode->lock->generation)
            return unhash(inodes, inode);
    return NULL;
}

static bool
is_number(const struct vmfs_volume *vol, uint64_t number)
{
    uint64_t offset = number << VMFS_BLOCK_SHIFT;
    return number < (1ull << 51) && offset >= VMFS_GROUPS_OFFSET && offset < vol->super.super2_offset;
}

int
vmfs_inode_get(struct vmfs_volume *vol, uint64_t number, uint32_t generation, struct vmfs_inode **ret_inode)
{
    struct vmfs_inodes *inodes = vol->inodes;
    struct vmfs_inode *fresh = NULL, *drop = NULL;
    if (!is_number(vol, number))
        return -ESTALE;
    for (;;) {
        pthread_mutex_lock(&inodes->mutex);
        struct vmfs_inode *inode = hash_find(inodes, number, generation);
        if (!inode && fresh)            /* which keeps the lock */
            drop = unhash_replaced(inodes, number);
        if (!inode && fresh) {
            inode = fresh;
            fresh = NULL;
            inode->next = inodes->hash[hash_of(number)];
            inodes->hash[hash_of(number)] = inode;
            inode->hashed = true;
        } else if (inode && inode->refs == 0) {
            idle_remove(inodes, inode);
        }
        if (inode)
            inode->refs++;
        pthread_mutex_unlock(&inodes->mutex);
        if (drop)
            inode_free(drop);
        drop = NULL;
        if (inode) {
            if (fresh)
                inode_free(fresh);
            *ret_inode = inode;
            return 0;
        }
        int err = inode_new(vol, number, generation, &fresh);
        if (err)
            return err;
    }
}

void
vmfs_inode_put(struct vmfs_inode *inode)
{
    if (!inode)
        return;
    assert(inode->magic == VMFS_INODE_MAGIC);
    struct vmfs_inodes *inodes = inode->vol->inodes;
    struct vmfs_inode *drop = NULL;
    pthread_mutex_lock(&inodes->mutex);
    assert(inode->refs > 0);
    if (--inode->refs == 0) {
        if (!inode->hashed) {
            drop = inode;
        } else {
            idle_add(inodes, inode);
            if (inodes->idle > INODES_IDLE_MAX)
                drop = unhash(inodes, inodes->oldest);
        }
    }
    pthread_mutex_unlock(&inodes->mutex);
    if (drop)
        inode_free(drop);
}

void
vmfs_inode_forget(struct vmfs_inode *inode)
{
    SCOPED_LOCK(&inode->vol->inodes->mutex);
    assert(inode->refs > 0);
    if (inode->hashed)
        hash_remove(inode->vol->inodes, inode);
}

void
vmfs_inodes_trim(struct vmfs_volume *vol)
{
    struct vmfs_inodes *inodes = vol->inodes;
    for (;;) {
        pthread_mutex_lock(&inodes->mutex);
        struct vmfs_inode *inode = inodes->oldest ? unhash(inodes, inodes->oldest) : NULL;
        pthread_mutex_unlock(&inodes->mutex);
        if (!inode)
            return;
        inode_free(inode);
    }
}

void
vmfs_inodes_close(struct vmfs_volume *vol)
{
    if (!vol->inodes)
        return;
    vmfs_inodes_trim(vol);
    for (unsigned i = 0; i < INODES_HASH; i++)
        assert(!vol->inodes->hash[i]);
    pthread_mutex_destroy(&vol->inodes->mutex);
    pthread_mutex_destroy(&vol->inodes->rename_mutex);
    free(vol->inodes);
    vol->inodes = NULL;
}

/* --- run records of guests ------------------------------------------------------------------------------------------ */

bool
vmfs_inode_set_guest_held(struct vmfs_inode *inode, bool held)
{
    pthread_mutex_lock(&inode->vol->inodes->mutex);
    bool was = inode->guest_held;
    inode->guest_held = held;
    inode->guest_changing = inode->guest_changing && held;
    if (held && !was)
        inode->refs++;
    if (held != was)
        vmfs_guest_leave(inode, held);
    pthread_mutex_unlock(&inode->vol->inodes->mutex);
    if (was && !held)
        vmfs_inode_put(inode);
    return was;
}

static int
guest_taken(const struct vmfs_inode *inode)
{
    return !inode->guest_held ? 0 : inode->guest_changing ? -EBUSY : BOT_ERUNNING;
}

int
vmfs_inode_take_guest(struct vmfs_inode *inode, bool changing)
{
    SCOPED_LOCK(&inode->vol->inodes->mutex);
    int err = guest_taken(inode);
    if (err)
        return err;
    inode->guest_held = true;
    inode->guest_changing = changing;
    inode->refs++;
    vmfs_guest_leave(inode, true);
    return 0;
}

void
vmfs_inode_guest_changed(struct vmfs_inode *inode)
{
    SCOPED_LOCK(&inode->vol->inodes->mutex);
    inode->guest_changing = false;
}

int
vmfs_inode_guest_taken(struct vmfs_inode *inode)
{
    SCOPED_LOCK(&inode->vol->inodes->mutex);
    return guest_taken(inode);
}

void
vmfs_inodes_unhold(struct vmfs_volume *vol)
{
    for (unsigned i = 0; i < INODES_HASH; i++) {
        struct vmfs_inode *held;
        do {
            pthread_mutex_lock(&vol->inodes->mutex);
            for (held = vol->inodes->hash[i]; held && !held->guest_held; held = held->next)
                ;
            pthread_mutex_unlock(&vol->inodes->mutex);
            if (held)
                vmfs_inode_set_guest_held(held, false);
        } while (held);
    }
}

/* --- small questions --------------------------------------------------------------------------------------------------- */

uint64_t
vmfs_root(const struct vmfs_volume *vol)
{
    return vol->super.root_inode;
}

uint64_t
vmfs_inode_number(const struct vmfs_inode *inode)
{
    return inode->number;
}

struct vmfs_volume *
vmfs_inode_volume(const struct vmfs_inode *inode)
{
    return inode->vol;
}

uint32_t
vmfs_inode_generation(const struct vmfs_inode *inode)
{
    return inode->generation;
}

void
vmfs_inode_changed(struct vmfs_inode *inode, uint64_t lsn)
{
    uint64_t old = inode->lsn;
    while ((old == UINT64_MAX || old < lsn) && !atomic_compare_exchange_weak(&inode->lsn, &old, lsn))
        ;
}

void
vmfs_inode_set_unlinked(struct vmfs_inode *inode, bool unlinked)
{
    SCOPED_LOCK(&inode->vol->inodes->mutex);
    inode->unlinked = unlinked;
}

bool
vmfs_inode_is_open(struct vmfs_inode *inode)
{
    SCOPED_LOCK(&inode->vol->inodes->mutex);
    return inode->opens > 0;
}

/* --- files without a name ---------------------------------------------------------------------------------------------------- */

void
vmfs_set_knows(struct vmfs_volume *vol, bool (*knows)(void *arg, uint64_t number, uint32_t generation), void *arg)
{
    SCOPED_LOCK(&vol->inodes->mutex);
    vol->inodes->knows = knows;
    vol->inodes->knows_arg = arg;
}

/* Whether somebody can still use it without a name; under the table's mutex. */
static bool
is_wanted(const struct vmfs_inode *inode)
{
    const struct vmfs_inodes *inodes = inode->vol->inodes;
    return inode->opens > 0 || (!inode->purged && inodes->knows && inodes->knows(inodes->knows_arg, inode->number, inode->generation));
}

bool
vmfs_inode_is_wanted(struct vmfs_inode *inode)
{
    SCOPED_LOCK(&inode->vol->inodes->mutex);
    return is_wanted(inode);
}

bool
vmfs_inode_bury(struct vmfs_inode *inode)
{
    SCOPED_LOCK(&inode->vol->inodes->mutex);
    inode->buried = !is_wanted(inode);
    return inode->buried;
}

void
vmfs_inode_unbury(struct vmfs_inode *inode)
{
    SCOPED_LOCK(&inode->vol->inodes->mutex);
    inode->buried = false;
}

int
vmfs_known(struct vmfs_inode *inode)
{
    SCOPED_LOCK(&inode->vol->inodes->mutex);
    return inode->buried ? -ESTALE : 0;
}

int
vmfs_inodes_release_hook(void *arg, struct vmfs_lock *lock)
{
    struct vmfs_volume *vol = arg;
    struct vmfs_inodes *inodes = vol->inodes;
    if (!inodes)
        return 0;
    pthread_mutex_lock(&inodes->mutex);
    struct vmfs_inode *inode = hash_find(inodes, lock->address >> VMFS_BLOCK_SHIFT, 0);
    if (inode && inode->refs++ == 0)
        idle_remove(inodes, inode);
    pthread_mutex_unlock(&inodes->mutex);
    if (!inode)
        return vol->lun->info.volatile_cache ? vmfs_flush_rest(vol, NULL) : 0;
    int err = 0;
    vmfs_bypass_off(inode);
    if (inode->written_ns)
        err = vmfs_inode_store_times(inode);
    if (!err && inode->has_writer)
        err = vmfs_writers_record(inode);
    if (!err && vol->lun->info.volatile_cache)
        err = vmfs_flush_rest(vol, &inode->unflushed);
    vmfs_inode_put(inode);
    return err;
}

/* --- open and close ---------------------------------------------------------------------------------------------------- */

static int
check_type(const struct vmfs_tree *tree, void *arg)
{
    (void)arg;
    if (tree->inode->inode->rollback_epoch) {
        log_warn("inode %lu is being rolled back to a snapshot; if that was interrupted, repeat the rollback before using it",
                 (unsigned long)le64toh(tree->inode->header->owner));
        return -EBUSY;
    }
    return S_ISDIR(le32toh(tree->inode->inode->mode)) ? -EISDIR : 0;
}

int
vmfs_inode_hold(struct vmfs_inode *inode)
{
    SCOPED_LOCK(&inode->vol->inodes->mutex);
    if (inode->buried)
        return -ESTALE;
    inode->refs++;
    inode->opens++;
    return 0;
}

static int
open_for_writing(struct vmfs_inode *inode)
{
    struct vmfs_access access;
    int err = vmfs_access_begin(&access, inode, VMFS_LOCK_WRITE, false);
    if (err)
        return err;
    err = check_type(&access.tree, NULL);
    vmfs_access_unmap(&access);
    if (!err) {
        vmfs_writers_add(inode);
        err = vmfs_writers_record(inode);
        if (err == -EAGAIN && vmfs_in_hurry())
            err = 0;                    /* the release hook makes up for it */
    }
    int end = vmfs_lock_end(inode->vol, inode->lock, VMFS_LOCK_WRITE);
    return err ? err : end;
}

int
vmfs_open(struct vmfs_inode *inode, bool write)
{
    if (write && inode->vol->read_only)
        return -EROFS;
    /* Counted first, so that an unlink on this host sees it. */
    int err = vmfs_inode_hold(inode);
    if (err)
        return err;
    if (write) {
        err = open_for_writing(inode);
    } else {
        err = vmfs_inode_read(inode, check_type, NULL);
        if (err == -EISDIR)
            err = 0;
    }
    if (err)
        vmfs_close(inode);
    return err;
}

void
vmfs_reopen(struct vmfs_inode *inode, unsigned count, bool writes)
{
    SCOPED_LOCK(&inode->vol->inodes->mutex);
    inode->refs += count;
    inode->opens += count;
    inode->unlinked = true;             /* it may be; if it is not, nobody waits to hear of its last close */
    if (writes)
        inode->has_writer = inode->is_recorded = true;
    if (writes && !inode->written_ns)
        inode->written_ns = clock_wall_ns();        /* the daemon that knew better had not stored it */
}

void
vmfs_close(struct vmfs_inode *inode)
{
    struct vmfs_volume *vol = inode->vol;
    struct vmfs_inodes *inodes = vol->inodes;
    if (inode->written_ns && !vmfs_check(vol)) {
        int err = vmfs_inode_write_times(inode);
        if (err)
            log_debug("inode %lu: time of last change not written: %s", (unsigned long)inode->number, bot_strerror(err));
    }
    pthread_mutex_lock(&inodes->mutex);
    assert(inode->opens > 0);
    inode->opens--;
    bool destroy = inode->unlinked && !is_wanted(inode);
    if (!inode->opens)
        inode->has_writer = inode->is_swept = false;
    bool was_recorded = !inode->opens && atomic_exchange(&inode->is_recorded, false);
    pthread_mutex_unlock(&inodes->mutex);
    if (was_recorded)
        vmfs_writers_remove(inode);
    if (destroy)
        vmfs_orphan_ready(vol, inode->number);
    vmfs_inode_put(inode);
}

void
vmfs_close_all(struct vmfs_volume *vol)
{
    for (unsigned i = 0; i < INODES_HASH; i++) {
        struct vmfs_inode *inode;
        do {
            pthread_mutex_lock(&vol->inodes->mutex);
            for (inode = vol->inodes->hash[i]; inode && !inode->opens; inode = inode->next)
                ;
            pthread_mutex_unlock(&vol->inodes->mutex);
            if (inode)
                vmfs_close(inode);
        } while (inode);
    }
}
