/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The cache of metadata blocks: a hash by block number, a list of those nobody references (evicted oldest first), a list per
 * cluster lock, a list of the dirty ones.  One mutex; it is never held across I/O.
 *
 * A block is cached by number AND lock.  Clones and their origin share nodes that none of them ever changes, each reading them
 * under its own lock: each has a copy of its own, clean.  A copy that is of an earlier use of the block does no harm: its lock's
 * trees do not lead to it any more, and when a tree gets the block anew, vmfs_cache_new() puts away all copies there are.
 *
 * Two threads that want the same block read it once: the first leaves it READING and reads without the mutex, the others wait.
 * A block that is dropped (its lock moved on) or fails leaves the hash at once; whoever references it keeps the memory.
 *
 * The limit counts all blocks; dirty and referenced ones cannot be evicted, so it may be exceeded for a while.  The hash table
 * grows with the limit, a few buckets at a time, so that nobody waits long for the mutex.
 */
#include "vmfs/meta/buf.h"

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/scope.h"
#include "vmfs/meta/heal.h"
#include "vmfs/meta/slab.h"
#include "vmfs/meta/vlock_private.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define BATCH 256u              /* blocks or buckets that background work handles without releasing the mutex */
#define SPARE_BLOCKS 1024u      /* whose memory is kept for the next ones */

LIST_HEAD(cached_list, vmfs_cached);
TAILQ_HEAD(cached_tailq, vmfs_cached);

struct vmfs_cache {
    pthread_mutex_t mutex;
    pthread_cond_t cond;            /* a read ended, a transaction ended, a home write ended */
    struct cached_list *buckets;
    uint32_t bucket_mask;
    struct cached_list *old_buckets;        /* while the table grows; else NULL */
    uint32_t old_mask, old_moved;           /* the first 'old_moved' of them are no longer used */
    struct cached_tailq idle;       /* unreferenced and clean, oldest first */
    struct cached_tailq dirty;      /* by first_lsn */
    unsigned blocks, blocks_base, blocks_max, dirty_count;
    uint32_t round;                 /* of vmfs_cache_age() */
    uint64_t hits, misses, evictions;
    struct vmfs_slabs slabs;
};

static struct cached_list *
cache_bucket(struct vmfs_cache *cache, uint64_t block)
{
    uint64_t h = block * 0x9e3779b97f4a7c15ull >> 32;

    if (cache->old_buckets && (h & cache->old_mask) >= cache->old_moved)
        return &cache->old_buckets[h & cache->old_mask];
    return &cache->buckets[h & cache->bucket_mask];
}

/* CRC of all but the header's own checksum, which memory does not keep up to date. */
static uint32_t
cache_crc(const struct vmfs_cached *cached)
{
    size_t at = offsetof(struct vmfs_disk_header, crc), after = at + sizeof(cached->buf.header->crc);

    return crc32c_add(crc32c(cached->buf.data, at), cached->buf.data + after, VMFS_BLOCK_BYTES - after);
}

int
vmfs_cache_open(struct vmfs_volume *vol, uint64_t base_bytes)
{
    struct vmfs_cache *cache = calloc(1, sizeof(*cache));
    pthread_condattr_t attr;
    uint32_t buckets = 1024;

    if (!cache)
        return -ENOMEM;
    cache->blocks_max = cache->blocks_base = (unsigned)MAX_OF(base_bytes / VMFS_BLOCK_BYTES, 64ull);
    while (buckets < cache->blocks_max)
        buckets *= 2;
    cache->buckets = calloc(buckets, sizeof(*cache->buckets));
    if (!cache->buckets) {
        free(cache);
        return -ENOMEM;
    }
    cache->bucket_mask = buckets - 1;
    cache->slabs = VMFS_SLABS_EMPTY;
    TAILQ_INIT(&cache->idle);
    TAILQ_INIT(&cache->dirty);
    pthread_mutex_init(&cache->mutex, NULL);
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&cache->cond, &attr);
    pthread_condattr_destroy(&attr);
    vol->cache = cache;
    return 0;
}

static void
cached_free(struct vmfs_cache *cache, struct vmfs_cached *cached)
{
    assert(cached->refs == 0 && !cached->hashed && !cached->idle && !cached->in_tx && !cached->writing);
    cached->magic = 0;
    vmfs_slabs_put(&cache->slabs, cached->buf.data);
    free(cached);
}

/* --- lists; all with the mutex held -------------------------------------------------------------------------------------------- */

static void
cached_set_idle(struct vmfs_cache *cache, struct vmfs_cached *cached)
{
    bool idle = cached->refs == 0 && cached->hashed && cached->first_lsn == 0 && cached->state == VMFS_BUF_VALID;

    if (idle == cached->idle)
        return;
    if (idle)
        TAILQ_INSERT_TAIL(&cache->idle, cached, idle_link);
    else
        TAILQ_REMOVE(&cache->idle, cached, idle_link);
    cached->idle = idle;
    cached->idle_since = cache->round;
}

/* One that is dirty comes to its lock, or (false) goes. */
static void
cached_count_dirty(struct vmfs_cached *cached, bool comes)
{
    struct vmfs_vlock *vlock = cached->vlock, *root = vmfs_vlock_root_of(vlock);

    vlock->dirty += comes ? 1 : -1u;
    if (root != vlock)
        root->dirty += comes ? 1 : -1u;
}

static void
cached_unhash(struct vmfs_cache *cache, struct vmfs_cached *cached)
{
    assert(cached->hashed);
    if (cached->first_lsn)
        cached_count_dirty(cached, false);
    if (cached->idle) {
        TAILQ_REMOVE(&cache->idle, cached, idle_link);
        cached->idle = false;
    }
    LIST_REMOVE(cached, hash_link);
    LIST_REMOVE(cached, lock_link);
    cached->hashed = false;
    cached->vlock->blocks--;
    cache->blocks--;
}

static void
cached_hash(struct vmfs_cache *cache, struct vmfs_cached *cached, struct vmfs_vlock *vlock)
{
    cached->hashed = true;
    cached->vlock = vlock;
    LIST_INSERT_HEAD(cache_bucket(cache, cached->buf.block), cached, hash_link);
    LIST_INSERT_HEAD(&vlock->cached, cached, lock_link);
    vlock->blocks++;
    cache->blocks++;
}

static void
cached_set_clean(struct vmfs_cache *cache, struct vmfs_cached *cached)
{
    if (cached->first_lsn) {
        TAILQ_REMOVE(&cache->dirty, cached, dirty_link);
        cache->dirty_count--;
        if (cached->hashed)
            cached_count_dirty(cached, false);
    }
    cached->first_lsn = cached->last_lsn = cached->next_first_lsn = 0;
    cached->clean_crc = cache_crc(cached);
}

/* Puts it where it belongs by 'lsn': at the end, or near it if it was changed while it was written home. */
static void
dirty_insert(struct vmfs_cache *cache, struct vmfs_cached *cached, uint64_t lsn)
{
    struct vmfs_cached *before = TAILQ_LAST(&cache->dirty, cached_tailq);

    while (before && before->first_lsn > lsn)
        before = TAILQ_PREV(before, cached_tailq, dirty_link);
    if (before)
        TAILQ_INSERT_AFTER(&cache->dirty, before, cached, dirty_link);
    else
        TAILQ_INSERT_HEAD(&cache->dirty, cached, dirty_link);
    cached->first_lsn = lsn;
}

static void
cached_set_dirty(struct vmfs_cache *cache, struct vmfs_cached *cached, uint64_t lsn)
{
    assert(!cached->first_lsn && cached->hashed);
    dirty_insert(cache, cached, lsn);
    cache->dirty_count++;
    cached_count_dirty(cached, true);
}

static void
cached_forget(struct vmfs_cache *cache, struct vmfs_cached *cached)
{
    assert(cached->refs == 0 && !cached->in_tx && !cached->writing);
    if (cached->first_lsn)
        cached_set_clean(cache, cached);
    if (cached->hashed)
        cached_unhash(cache, cached);
    cached_free(cache, cached);
}

/* Forgets a block without references: a clean one must be what was read or written, else somebody changed it behind the
 * journal's back. */
static void
cached_discard(struct vmfs_cache *cache, struct vmfs_cached *cached)
{
    if (cached->state == VMFS_BUF_VALID && !cached->first_lsn)
        assert(cached->clean_crc == cache_crc(cached));
    cached_forget(cache, cached);
}

/* Returns false if no block can be evicted. */
static bool
cache_evict_oldest(struct vmfs_cache *cache)
{
    struct vmfs_cached *cached = TAILQ_FIRST(&cache->idle);

    if (cached)
        cached_discard(cache, cached);
    return cached != NULL;
}

static void
cache_evict(struct vmfs_cache *cache)
{
    while (cache->blocks > cache->blocks_max && cache_evict_oldest(cache))
        cache->evictions++;
}

/* Finds the copy of 'block' under 'vlock'; '*ret_dirty': one under another lock is dirty or in the open transaction. */
static struct vmfs_cached *
cache_find(struct vmfs_cache *cache, const struct vmfs_vlock *vlock, uint64_t block, bool *ret_dirty)
{
    struct vmfs_cached *cached, *found = NULL;

    *ret_dirty = false;
    LIST_FOREACH(cached, cache_bucket(cache, block), hash_link) {
        if (cached->buf.block != block)
            continue;
        if (cached->vlock == vlock)
            found = cached;
        else if (cached->first_lsn || cached->in_tx)
            *ret_dirty = true;
    }
    return found;
}

static void
cached_unref(struct vmfs_cache *cache, struct vmfs_cached *cached)
{
    assert(cached->magic == VMFS_BUF_MAGIC && cached->refs > 0);
    if (--cached->refs)
        return;
    if (cached->hashed)
        cached_set_idle(cache, cached);
    else if (cached->first_lsn)
        cached_discard(cache, cached);      /* dropped while dirty: the volume has failed */
    else
        cached_free(cache, cached);
}

/* Takes a block out of the way; one that is being read is referenced by its reader. */
static void
cached_detach(struct vmfs_cache *cache, struct vmfs_cached *cached)
{
    if (cached->refs == 0)
        cached_discard(cache, cached);
    else
        cached_unhash(cache, cached);
}

void
vmfs_cache_close(struct vmfs_volume *vol)
{
    struct vmfs_cache *cache = vol->cache;

    if (!cache)
        return;
    for (uint32_t i = 0; i <= cache->bucket_mask; i++)
        while (!LIST_EMPTY(&cache->buckets[i]))
            cached_discard(cache, LIST_FIRST(&cache->buckets[i]));
    assert(cache->blocks == 0 && TAILQ_EMPTY(&cache->dirty) && TAILQ_EMPTY(&cache->idle));
    pthread_cond_destroy(&cache->cond);
    pthread_mutex_destroy(&cache->mutex);
    vmfs_slabs_free(&cache->slabs);
    free(cache->buckets);
    free(cache);
    vol->cache = NULL;
}

/* --- the size ------------------------------------------------------------------------------------------------------------------- */

/* Returns whether more buckets are to be moved. */
static bool
cache_move_buckets(struct vmfs_cache *cache)
{
    SCOPED_LOCK(&cache->mutex);
    for (unsigned n = 0; n < BATCH && cache->old_moved <= cache->old_mask; n++) {
        struct cached_list *bucket = &cache->old_buckets[cache->old_moved++];
        struct vmfs_cached *cached;

        while ((cached = LIST_FIRST(bucket))) {
            LIST_REMOVE(cached, hash_link);
            LIST_INSERT_HEAD(cache_bucket(cache, cached->buf.block), cached, hash_link);
        }
    }
    if (cache->old_moved > cache->old_mask)
        cache->old_buckets = NULL;
    return cache->old_buckets != NULL;
}

/* Without memory for a larger table, the chains get longer. */
static void
cache_grow_table(struct vmfs_cache *cache, unsigned blocks)
{
    size_t count = (size_t)cache->bucket_mask + 1;
    if (count >= blocks)
        return;
    while (count < blocks)
        count *= 2;
    struct cached_list *buckets = calloc(count, sizeof *buckets), *old = cache->buckets;
    if (!buckets)
        return;

    pthread_mutex_lock(&cache->mutex);
    cache->old_buckets = old;
    cache->old_mask = cache->bucket_mask;
    cache->old_moved = 0;
    cache->buckets = buckets;
    cache->bucket_mask = (uint32_t)(count - 1);
    pthread_mutex_unlock(&cache->mutex);

    while (cache_move_buckets(cache))
        sched_yield();
    free(old);
}

/* The limit follows the blocks down, or the next reader would evict them all at once.  Returns whether it is still too high. */
static bool
cache_approach_limit(struct vmfs_cache *cache, unsigned limit)
{
    unsigned evicted = 0;

    SCOPED_LOCK(&cache->mutex);
    while (evicted < BATCH && cache->blocks > limit && cache_evict_oldest(cache))
        evicted++;
    cache->blocks_max = evicted < BATCH ? limit : MAX_OF(limit, cache->blocks);
    return cache->blocks_max > limit;
}

void
vmfs_cache_set_limit(struct vmfs_volume *vol, unsigned blocks)
{
    struct vmfs_cache *cache = vol->cache;

    assert(blocks >= cache->blocks_base);
    cache_grow_table(cache, blocks);
    while (cache_approach_limit(cache, blocks))
        sched_yield();
    vmfs_slabs_trim(&cache->slabs, SPARE_BLOCKS);
}

/* Returns whether there may be more. */
static bool
cache_drop_unused(struct vmfs_cache *cache, unsigned rounds)
{
    SCOPED_LOCK(&cache->mutex);
    for (unsigned n = 0; n < BATCH; n++) {
        struct vmfs_cached *oldest = TAILQ_FIRST(&cache->idle);

        if (!oldest || cache->blocks <= cache->blocks_base || cache->round - oldest->idle_since <= rounds)
            return false;
        cached_discard(cache, oldest);
    }
    return true;
}

void
vmfs_cache_age(struct vmfs_volume *vol, unsigned rounds)
{
    struct vmfs_cache *cache = vol->cache;

    pthread_mutex_lock(&cache->mutex);
    cache->round++;
    pthread_mutex_unlock(&cache->mutex);

    while (cache_drop_unused(cache, rounds))
        sched_yield();
}

/* --- getting -------------------------------------------------------------------------------------------------------------------- */

static struct vmfs_cached *
cached_alloc(struct vmfs_cache *cache, struct vmfs_lock *lock, uint64_t block)
{
    struct vmfs_cached *cached = calloc(1, sizeof(*cached));

    if (!cached)
        return NULL;
    cached->buf.data = vmfs_slabs_get(&cache->slabs);
    if (!cached->buf.data) {
        free(cached);
        return NULL;
    }
    cached->magic = VMFS_BUF_MAGIC;
    cached->buf.block = block;
    cached->buf.lock = lock;
    cached->buf.priv = cached;
    cached->refs = 1;
    return cached;
}

/* Reads and checks the block; without the mutex. */
static int
cached_read(struct vmfs_volume *vol, struct vmfs_cached *cached, uint16_t type)
{
    bool is_damaged;
    int r = vmfs_heal_read(vol, cached->buf.block, cached->buf.data, &is_damaged);

    if (r < 0)
        return r;
    if (type && le16toh(cached->buf.header->type) != type)
        return BOT_ECORRUPT;
    if (is_damaged)
        vmfs_heal_after_read(vol, cached->buf.lock, cached->buf.block);
    cached->clean_crc = cache_crc(cached);
    return 0;
}

/* Waits, with the mutex held, until somebody else's read of 'cached' (referenced) has ended. */
static int
cached_wait_read(struct vmfs_cache *cache, struct vmfs_cached *cached)
{
    while (cached->state == VMFS_BUF_READING)
        pthread_cond_wait(&cache->cond, &cache->mutex);
    return cached->state == VMFS_BUF_FAILED ? cached->error : 0;
}

/* Hands the caller's reference of a valid block out, if that is what he takes it for. */
static int
cached_give(struct vmfs_cache *cache, struct vmfs_cached *cached, uint16_t type, uint64_t owner, struct vmfs_buf **ret_buf)
{
    const struct vmfs_disk_header *header = cached->buf.header;
    int r = type && le16toh(header->type) != type ? BOT_EMAGIC : owner && le64toh(header->owner) != owner ? BOT_ECORRUPT : 0;

    if (r < 0)
        cached_unref(cache, cached);
    else
        *ret_buf = &cached->buf;
    return r;
}

/* Finds 'block' under 'vlock' with a new reference, or NULL: then the caller reads it. */
static int
cache_lookup(struct vmfs_cache *cache, struct vmfs_vlock *vlock, uint64_t block, struct vmfs_cached **ret_cached)
{
    bool dirty;
    struct vmfs_cached *cached = cache_find(cache, vlock, block, &dirty);
    int r;

    *ret_cached = NULL;
    if (dirty)
        /* Two owners claim it, or the caller follows a pointer that is not current, as readers without the lock may.  (What a
         * clone shares was brought home before there was a clone.) */
        return BOT_ECORRUPT;
    if (!cached)
        return 0;
    cached->refs++;
    cached_set_idle(cache, cached);
    r = cached_wait_read(cache, cached);
    if (r < 0) {
        cached_unref(cache, cached);
        return r;
    }
    cache->hits++;
    *ret_cached = cached;
    return 0;
}

/* Reads a block that is not in the cache; with the mutex held, released while reading. */
static int
cache_load(struct vmfs_volume *vol, struct vmfs_vlock *vlock, struct vmfs_lock *lock, uint64_t block, uint16_t type,
           struct vmfs_cached **ret_cached)
{
    struct vmfs_cache *cache = vol->cache;
    struct vmfs_cached *cached = cached_alloc(cache, lock, block);
    int r;

    if (!cached && cache_evict_oldest(cache))
        cached = cached_alloc(cache, lock, block);
    if (!cached)
        return -ENOMEM;
    cache->misses++;
    cached->state = VMFS_BUF_READING;
    if (vmfs_vlock_caches(vlock))
        cached_hash(cache, cached, vlock);
    vmfs_vlock_loaded(vlock);
    pthread_mutex_unlock(&cache->mutex);
    r = cached_read(vol, cached, type);
    pthread_mutex_lock(&cache->mutex);
    cached->state = r < 0 ? VMFS_BUF_FAILED : VMFS_BUF_VALID;
    cached->error = r;
    if (r < 0 && cached->hashed)
        cached_unhash(cache, cached);
    pthread_cond_broadcast(&cache->cond);
    if (r < 0) {
        cached_unref(cache, cached);
        return r;
    }
    cache_evict(cache);
    *ret_cached = cached;
    return 0;
}

int
vmfs_buf_get(struct vmfs_volume *vol, struct vmfs_lock *lock, uint64_t block, uint16_t type, uint64_t owner,
             struct vmfs_buf **ret_buf)
{
    struct vmfs_cache *cache = vol->cache;
    struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock);
    struct vmfs_cached *cached;
    int r;

    if (block >= vol->super.size_bytes >> VMFS_BLOCK_SHIFT || block < VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT)
        return BOT_ECORRUPT;
    if (vmfs_in_hurry())
        return vmfs_buf_get_cached(vol, lock, block, type, owner, ret_buf);
    SCOPED_LOCK(&cache->mutex);
    r = cache_lookup(cache, vlock, block, &cached);
    if (r == 0 && !cached)
        r = cache_load(vol, vlock, lock, block, type, &cached);
    return r < 0 ? r : cached_give(cache, cached, type, owner, ret_buf);
}

int
vmfs_buf_get_cached(struct vmfs_volume *vol, struct vmfs_lock *lock, uint64_t block, uint16_t type, uint64_t owner,
                    struct vmfs_buf **ret_buf)
{
    bool dirty;

    SCOPED_LOCK(&vol->cache->mutex);
    struct vmfs_cached *cached = cache_find(vol->cache, vmfs_vlock_of(vol, lock), block, &dirty);
    if (!cached || dirty || cached->state != VMFS_BUF_VALID)
        return -EAGAIN;
    cached->refs++;
    cached_set_idle(vol->cache, cached);
    return cached_give(vol->cache, cached, type, owner, ret_buf);
}

void
vmfs_buf_put(struct vmfs_volume *vol, struct vmfs_buf *buf)
{
    if (!buf)
        return;
    SCOPED_LOCK(&vol->cache->mutex);
    cached_unref(vol->cache, vmfs_cached_of(buf));
    cache_evict(vol->cache);
}

/* --- dropping -------------------------------------------------------------------------------------------------------------------- */

void
vmfs_cache_drop(struct vmfs_volume *vol, struct vmfs_vlock *vlock)
{
    struct vmfs_cache *cache = vol->cache;
    struct vmfs_cached *cached, *next;
    unsigned count = 0;

    SCOPED_LOCK(&cache->mutex);
    for (cached = LIST_FIRST(&vlock->cached); cached; cached = next) {
        next = LIST_NEXT(cached, lock_link);
        assert(!cached->in_tx && !cached->writing);
        assert(!cached->first_lsn || atomic_load(&vol->failed));
        /* The checksums of a large map would hold up the whole volume. */
        if (++count > VMFS_CACHE_BYTES / VMFS_BLOCK_BYTES && cached->refs == 0)
            cached_forget(cache, cached);
        else
            cached_detach(cache, cached);
    }
}

void
vmfs_cache_drop_clean(struct vmfs_volume *vol, struct vmfs_vlock *vlock)
{
    struct vmfs_cache *cache = vol->cache;
    struct vmfs_cached *cached, *next;

    SCOPED_LOCK(&cache->mutex);
    for (cached = LIST_FIRST(&vlock->cached); cached; cached = next) {
        next = LIST_NEXT(cached, lock_link);
        if (!cached->first_lsn && !cached->in_tx && !cached->writing)
            cached_detach(cache, cached);
    }
}

bool
vmfs_nodes_are_home(struct vmfs_volume *vol, struct vmfs_lock *lock, uint32_t birth)
{
    const struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock);
    const struct vmfs_cached *cached;

    SCOPED_LOCK(&vol->cache->mutex);
    TAILQ_FOREACH(cached, &vol->cache->dirty, dirty_link)
        if (cached->vlock == vlock && le16toh(cached->buf.header->type) == VMFS_BLOCK_EXTENTS &&
            le32toh(cached->buf.header->birth) <= birth)
            return false;
    return true;
}

void
vmfs_cache_set_mirror_slot(struct vmfs_volume *vol, struct vmfs_buf *buf, uint32_t slot)
{
    struct vmfs_cached *cached = vmfs_cached_of(buf);

    SCOPED_LOCK(&vol->cache->mutex);
    assert(!cached->first_lsn && !cached->in_tx);
    buf->header->mirror_slot = htole32(slot);
    cached->clean_crc = cache_crc(cached);
}

/* --- transactions ---------------------------------------------------------------------------------------------------------------- */

/* Puts away all copies of 'block', whose highest sequence is '*ret_sequence'; false if one is dirty. */
static bool
cache_clear_block(struct vmfs_cache *cache, uint64_t block, uint64_t *ret_sequence)
{
    struct vmfs_cached *cached, *next;
    bool dirty;

    (void)cache_find(cache, NULL, block, &dirty);
    if (dirty)
        return false;
    for (cached = LIST_FIRST(cache_bucket(cache, block)); cached; cached = next) {
        next = LIST_NEXT(cached, hash_link);
        if (cached->buf.block != block)
            continue;
        if (cached->state == VMFS_BUF_VALID)
            *ret_sequence = MAX_OF(*ret_sequence, le64toh(cached->buf.header->sequence));
        cached_detach(cache, cached);
    }
    return true;
}

int
vmfs_cache_new(struct vmfs_volume *vol, struct vmfs_lock *lock, uint64_t block, uint16_t type, uint64_t owner,
               struct vmfs_cached **ret_cached)
{
    struct vmfs_cache *cache = vol->cache;
    struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock);
    struct vmfs_cached *cached = cached_alloc(cache, lock, block);
    uint64_t sequence = 0;

    SCOPED_LOCK(&cache->mutex);
    if (!cached && cache_evict_oldest(cache))
        cached = cached_alloc(cache, lock, block);
    if (!cached)
        return -ENOMEM;
    if (!cache_clear_block(cache, block, &sequence)) {
        cached->refs = 0;
        cached_free(cache, cached);
        return BOT_ECORRUPT;
    }
    vmfs_block_init(&vol->super, cached->buf.data, block, type, owner);
    cached->buf.header->sequence = htole64(sequence);
    cached->state = VMFS_BUF_VALID;
    cached->tx_fresh = true;
    cached->clean_crc = cache_crc(cached);
    cached_hash(cache, cached, vlock);
    cache_evict(cache);
    *ret_cached = cached;
    return 0;
}

void
vmfs_cache_enter_tx(struct vmfs_volume *vol, struct vmfs_cached *cached, uint8_t *undo)
{
    SCOPED_LOCK(&vol->cache->mutex);
    assert(cached->magic == VMFS_BUF_MAGIC && !cached->in_tx && cached->hashed && cached->refs > 0);
    cached->refs++;
    cached->in_tx = true;
    cached->tx_lines = 0;
    cached->tx_shift = (struct journal_shift){ 0 };
    cached->tx_undo = undo;
    memcpy(undo, cached->buf.data, VMFS_BLOCK_BYTES);
}

bool
vmfs_cache_needs_full(struct vmfs_volume *vol, struct vmfs_cached *cached)
{
    SCOPED_LOCK(&vol->cache->mutex);
    return !cached->first_lsn || (cached->writing && !cached->next_first_lsn);
}

static void
cached_leave_tx(struct vmfs_cache *cache, struct vmfs_cached *cached)
{
    cached->in_tx = cached->tx_fresh = false;
    cached->tx_lines = 0;
    cached->tx_undo = NULL;
    pthread_cond_broadcast(&cache->cond);
}

void
vmfs_cache_committed(struct vmfs_volume *vol, struct vmfs_cached *cached, uint64_t lsn, bool full)
{
    struct vmfs_cache *cache = vol->cache;

    SCOPED_LOCK(&cache->mutex);
    assert(cached->in_tx);
    if (!cached->first_lsn) {
        assert(full && !cached->writing);
        cached_set_dirty(cache, cached, lsn);
    } else if (cached->writing && !cached->next_first_lsn) {
        assert(full);               /* no home write begins while a block is in a transaction */
        cached->next_first_lsn = lsn;
    }
    cached->last_lsn = lsn;
    cached_leave_tx(cache, cached);
    cached_set_idle(cache, cached);
    cached_unref(cache, cached);
}

/* Word by word, as other threads may be reading the counters of vmfs_tx_set_counter(). */
static void
undo_changes(struct vmfs_cached *cached)
{
    uint32_t *words = (uint32_t *)(void *)cached->buf.data;
    for (size_t i = 0; i < VMFS_BLOCK_BYTES / sizeof *words; i++) {
        uint32_t before;
        memcpy(&before, cached->tx_undo + i * sizeof before, sizeof before);
        __atomic_store_n(&words[i], before, __ATOMIC_RELAXED);
    }
}

void
vmfs_cache_aborted(struct vmfs_volume *vol, struct vmfs_cached *cached)
{
    struct vmfs_cache *cache = vol->cache;
    bool fresh = cached->tx_fresh;

    SCOPED_LOCK(&cache->mutex);
    assert(cached->in_tx);
    undo_changes(cached);
    cached_leave_tx(cache, cached);
    if (fresh && cached->hashed)
        cached_unhash(cache, cached);
    cached_unref(cache, cached);
}

/* --- write-back ------------------------------------------------------------------------------------------------------------------ */

/* The one after 'cached' (NULL: the first): the oldest comes first, but those of one lock are looked for from the newest on, as it is
 * mostly given back soon after they were changed, or long after they went home. */
static struct vmfs_cached *
dirty_next(struct vmfs_cache *cache, struct vmfs_cached *cached, const struct vmfs_vlock *vlock)
{
    if (vlock)
        return cached ? TAILQ_PREV(cached, cached_tailq, dirty_link) : TAILQ_LAST(&cache->dirty, cached_tailq);
    return cached ? TAILQ_NEXT(cached, dirty_link) : TAILQ_FIRST(&cache->dirty);
}

unsigned
vmfs_cache_copy(struct vmfs_volume *vol, struct vmfs_vlock *vlock, uint64_t lsn_max, struct vmfs_cache_copy *copies,
                unsigned room, uint64_t *ret_lsn, unsigned *ret_skipped)
{
    struct vmfs_cache *cache = vol->cache;
    struct vmfs_cached *cached;
    unsigned count = 0, skipped = 0;
    uint64_t lsn = 0;

    SCOPED_LOCK(&cache->mutex);
    for (cached = dirty_next(cache, NULL, vlock); cached && count < room; cached = dirty_next(cache, cached, vlock)) {
        if (vlock ? count + skipped == vlock->dirty : cached->first_lsn > lsn_max)
            break;
        if (cached->first_lsn > lsn_max || (vlock && !vmfs_vlock_covers(vlock, cached->vlock)))
            continue;
        if (cached->in_tx || cached->writing) {
            skipped++;
            continue;
        }
        cached->writing = true;
        cached->copy_lsn = cached->last_lsn;
        cached->refs++;
        memcpy(copies[count].data, cached->buf.data, VMFS_BLOCK_BYTES);
        copies[count].cached = cached;
        copies[count].block = cached->buf.block;
        lsn = MAX_OF(lsn, cached->last_lsn);
        count++;
    }
    *ret_lsn = lsn;
    *ret_skipped = skipped;
    return count;
}

void
vmfs_cache_copied(struct vmfs_volume *vol, struct vmfs_cache_copy *copies, unsigned count, bool ok)
{
    struct vmfs_cache *cache = vol->cache;

    SCOPED_LOCK(&cache->mutex);
    for (unsigned i = 0; i < count; i++) {
        struct vmfs_cached *cached = copies[i].cached;

        assert(cached->writing);
        cached->writing = false;
        if (ok && cached->last_lsn == cached->copy_lsn && !cached->in_tx)
            cached_set_clean(cache, cached);
        else if (ok && cached->next_first_lsn) {
            TAILQ_REMOVE(&cache->dirty, cached, dirty_link);
            dirty_insert(cache, cached, cached->next_first_lsn);
        }
        cached->next_first_lsn = 0;
        cached_set_idle(cache, cached);
        cached_unref(cache, cached);
    }
    cache_evict(cache);
    pthread_cond_broadcast(&cache->cond);
}

void
vmfs_cache_wait(struct vmfs_volume *vol, unsigned ms)
{
    struct timespec until = clock_monotonic_after_ms(ms);

    SCOPED_LOCK(&vol->cache->mutex);
    pthread_cond_timedwait(&vol->cache->cond, &vol->cache->mutex, &until);
}

uint64_t
vmfs_cache_first_lsn(struct vmfs_volume *vol)
{
    SCOPED_LOCK(&vol->cache->mutex);
    const struct vmfs_cached *first = TAILQ_FIRST(&vol->cache->dirty);

    return first ? first->first_lsn : UINT64_MAX;
}

unsigned
vmfs_cache_dirty_count(struct vmfs_volume *vol)
{
    SCOPED_LOCK(&vol->cache->mutex);
    return vol->cache->dirty_count;
}

bool
vmfs_cache_is_crowded(struct vmfs_volume *vol)
{
    SCOPED_LOCK(&vol->cache->mutex);
    return vol->cache->dirty_count > vol->cache->blocks_base / 2;
}

void
vmfs_cache_stats(struct vmfs_volume *vol, struct vmfs_cache_stats *ret_stats)
{
    SCOPED_LOCK(&vol->cache->mutex);
    ret_stats->hits = vol->cache->hits;
    ret_stats->misses = vol->cache->misses;
    ret_stats->evictions = vol->cache->evictions;
    ret_stats->blocks = vol->cache->blocks;
    ret_stats->dirty = vol->cache->dirty_count;
    ret_stats->base = vol->cache->blocks_base;
    ret_stats->limit = vol->cache->blocks_max;
}
