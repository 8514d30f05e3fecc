/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Locks of programs: who has which file; taking and letting go.  flock.h has the picture.
 *
 * Failure modes: the record cannot be had when somebody lets go (its owner is dead and not recovered yet): then the thread puts it right
 * later, and until then other hosts believe that the file is locked.
 */
#include "vmfs/flock/flock.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "vmfs/inode/inode.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#define YIELD_MS    250u        /* more than the longest pause between two looks of those that wait elsewhere */
#define PATIENCE_MS 2000u       /* so long a record is waited for, and two beats, in which its owner reads that it is wanted */

/* --- files that somebody has locked; all under the mutex ------------------------------------------------------------------- */

static unsigned
bucket_of(uint64_t number)
{
    return (unsigned)((number * 0x9e3779b97f4a7c15ull) >> 48) % VMFS_FLOCK_BUCKETS;
}

static struct flock_file *
file_find(struct vmfs_flocks *flocks, uint64_t number, uint32_t generation)
{
    struct flock_file *file;
    LIST_FOREACH(file, &flocks->buckets[bucket_of(number)], link)
        if (file->number == number && file->generation == generation)
            return file;
    return NULL;
}

/* Finds or makes it, in use. */
static struct flock_file *
file_get(struct vmfs_flocks *flocks, uint64_t number, uint32_t generation)
{
    struct flock_file *file = file_find(flocks, number, generation);
    if (!file) {
        file = calloc(1, sizeof *file);
        if (!file)
            return NULL;
        if (!vmfs_is_read_only(flocks->vol) && !(number & VMFS_FLOCK_LOCAL) &&
            vmfs_lock_get(flocks->vol, number << VMFS_BLOCK_SHIFT, &file->lock)) {
            free(file);
            return NULL;
        }
        file->number = number;
        file->generation = generation;
        file->look_ms = UINT64_MAX;
        TAILQ_INIT(&file->waiters);
        LIST_INSERT_HEAD(&flocks->buckets[bucket_of(number)], file, link);
    }
    file->users++;
    return file;
}

static void
file_free(struct vmfs_flocks *flocks, struct flock_file *file)
{
    LIST_REMOVE(file, link);
    vmfs_lock_put(flocks->vol, file->lock);
    while (file->holders) {
        struct flock_holder *holder = file->holders;
        file->holders = holder->next;
        free(holder);
    }
    vmfs_spans_clear(&file->spans);
    free(file);
}

static struct flock_holder **
holder_find(struct flock_file *file, uint64_t owner)
{
    struct flock_holder **at = &file->holders;
    while (*at && (*at)->owner != owner)
        at = &(*at)->next;
    return at;
}

/* Returns whether there was one. */
static bool
holder_remove(struct flock_file *file, uint64_t owner)
{
    struct flock_holder **at = holder_find(file, owner), *holder = *at;
    if (!holder)
        return false;
    *at = holder->next;
    free(holder);
    return true;
}

bool
vmfs_flock_excludes(enum vmfs_flock_mode held, enum vmfs_flock_mode wanted)
{
    return held == VMFS_FLOCK_EXCLUSIVE || (held == VMFS_FLOCK_SHARED && wanted == VMFS_FLOCK_EXCLUSIVE);
}

bool
vmfs_flock_is_shut_out(enum vmfs_flock_mode elsewhere, const struct vmfs_flock *flock)
{
    /* What is shared elsewhere may be other bytes.  QEMU, which shares some bytes of each image and tests others, and SQLite, which takes a
     * byte that is locked for a writer at work, are better off without the guess. */
    return flock->test ? elsewhere == VMFS_FLOCK_EXCLUSIVE : vmfs_flock_excludes(elsewhere, flock->mode);
}

static enum vmfs_flock_mode
mode_of_holders(const struct flock_file *file)
{
    return file->holders ? file->holders->mode : VMFS_FLOCK_NONE;       /* all the same, or it is the only one */
}

/* What other hosts are to read of the bytes that programs here have, after vmfs_spans_set() of 'what' (may be NULL). */
static enum vmfs_flock_mode
mode_of_spans(const struct flock_file *file, const struct vmfs_span *what)
{
    const struct vmfs_span *unlocked = what && what->mode == VMFS_FLOCK_NONE ? what : NULL;
    enum vmfs_flock_mode plain = vmfs_image_plain_mode(&file->spans, what);
    return !plain && vmfs_image_held(&file->spans, unlocked) ? VMFS_FLOCK_SHARED : plain;
}

/* The most that a program of this host has: what counts for others. */
static enum vmfs_flock_mode
mode_here(const struct flock_file *file, enum vmfs_flock_kind kind)
{
    return kind == VMFS_FLOCK_FILE ? mode_of_holders(file) : mode_of_spans(file, NULL);
}

/* The same after 'owner' has let go of what he has by flock(2). */
static enum vmfs_flock_mode
mode_without(const struct flock_file *file, uint64_t owner)
{
    bool is_alone = file->holders && file->holders->owner == owner && !file->holders->next;
    return is_alone ? VMFS_FLOCK_NONE : mode_of_holders(file);
}

void
vmfs_flock_file_put(struct vmfs_flocks *flocks, struct flock_file *file)
{
    assert(file->users > 0);
    if (--file->users == 0 && !file->holders && !file->spans.first && TAILQ_EMPTY(&file->waiters) && !file->untold &&
        clock_now_ms() >= file->yield_ms)
        file_free(flocks, file);
}

/* --- the record; 'file->lock' is begun ----------------------------------------------------------------------------------------- */

/* Entries of a file that had this place before mean nothing. */
void
vmfs_flock_others(struct vmfs_flocks *flocks, const struct flock_file *file, const uint8_t app[VMFS_LOCK_APP_BYTES],
                  struct vmfs_flock_record *ret_others)
{
    if (!vmfs_flock_decode(app, ret_others) || ret_others->generation != file->generation)
        *ret_others = (struct vmfs_flock_record){ .count = 0 };
    vmfs_flock_drop_hosts(flocks->vol->ls, ret_others, flocks->self);
}

static void
read_others(struct vmfs_flocks *flocks, const struct flock_file *file, struct vmfs_flock_record *ret_others)
{
    uint8_t app[VMFS_LOCK_APP_BYTES];
    vmfs_lock_get_app(flocks->vol, file->lock, app);
    vmfs_flock_others(flocks, file, app, ret_others);
    /* The guest's lock has taken the disk from other hosts; what they had open must not block its start or failover. */
    bool pinned = vmfs_lock_is_pinned(flocks->vol, file->lock);
    for (unsigned i = 0; pinned && i < ret_others->count; i++)
        ret_others->hosts[i].image = 0;
}

uint64_t
vmfs_flock_image_slots(struct vmfs_inode *inode)
{
    struct vmfs_flocks *flocks = inode->vol->flocks;
    struct vmfs_flock_record others;
    uint8_t app[VMFS_LOCK_APP_BYTES];
    uint64_t slots = 0;
    vmfs_lock_get_app(inode->vol, inode->lock, app);
    vmfs_flock_others(flocks, &(struct flock_file){ .generation = inode->generation }, app, &others);
    for (unsigned i = 0; i < others.count; i++)
        if (others.hosts[i].image)
            slots |= 1ull << (others.hosts[i].life >> 40);
    SCOPED_LOCK(&flocks->mutex);
    const struct flock_file *file = file_find(flocks, inode->number, inode->generation);
    return file && vmfs_image_held(&file->spans, NULL) ? slots | 1ull << lockspace_self(inode->vol->ls).slot : slots;
}

/* Spares the next host a request, which in a live migration would be part of the downtime.  'lock' is not begun. */
static void
release_early(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    int err = vmfs_lock_is_pinned(vol, lock) ? 0 : vmfs_lock_try_release(vol, lock);
    if (err)
        log_debug("lock %lu is kept until it is requested: %s", (unsigned long)lock->address, bot_strerror(err));
}

void
vmfs_flock_yield_to_writer(struct vmfs_inode *inode)
{
    struct vmfs_flock_record others;
    read_others(inode->vol->flocks, &(struct flock_file){ .generation = inode->generation, .lock = inode->lock }, &others);
    if (vmfs_flock_images(&others) & VMFS_IMAGE_WRITES)
        release_early(inode->vol, inode->lock);
}

/* Whether the file of generation 'a' had its place after that of 'b'. */
static bool
is_newer(uint32_t a, uint32_t b)
{
    return (int32_t)(a - b) > 0;
}

/* What is to be said of this host; the file that has the place now counts.  'with_guest': flock.h says what is left out.
 * Its image locks are in hosts[0]. */
static struct vmfs_flock_record
describe(struct vmfs_flocks *flocks, uint64_t number, bool with_guest)
{
    struct flock_file *file, *newest = NULL;
    SCOPED_LOCK(&flocks->mutex);
    LIST_FOREACH(file, &flocks->buckets[bucket_of(number)], link)
        if (file->number == number && (!newest || is_newer(file->generation, newest->generation)))
            newest = file;
    if (!newest)
        return (struct vmfs_flock_record){ .count = 0 };
    newest->told[VMFS_FLOCK_FILE] = mode_of_holders(newest);
    newest->told[VMFS_FLOCK_SPAN] = with_guest ? VMFS_FLOCK_NONE : mode_of_spans(newest, NULL);
    newest->told_image = with_guest ? 0 : vmfs_image_held(&newest->spans, NULL);
    newest->untold_spans |= with_guest && newest->spans.first;
    return (struct vmfs_flock_record){ .modes = { newest->told[0], newest->told[1] }, .wanted = newest->elsewhere,
                                       .generation = newest->generation, .hosts[0].image = newest->told_image };
}

/* Puts what is so of this host into 'record', which has no host of this life.  If others have locked a newer file in this place, what we
 * have is deleted and concerns nobody. */
static void
merge(struct vmfs_flock_record *record, const struct vmfs_flock_record *ours, uint64_t self)
{
    unsigned has = (ours->modes[VMFS_FLOCK_FILE] ? VMFS_FLOCK_BIT(VMFS_FLOCK_FILE) : 0) |
                   (ours->modes[VMFS_FLOCK_SPAN] ? VMFS_FLOCK_BIT(VMFS_FLOCK_SPAN) : 0);
    bool counts = (has || ours->wanted) &&
                  (record->count == 0 || !is_newer(record->generation, ours->generation));
    if (counts) {
        if (record->generation != ours->generation)
            *record = (struct vmfs_flock_record){ .generation = ours->generation };
        if (has && record->count < VMFS_FLOCK_HOSTS_MAX) {
            record->hosts[record->count++] = (struct vmfs_flock_host){ .life = self, .has = has, .image = ours->hosts[0].image };
            for (unsigned kind = 0; kind < VMFS_FLOCK_KINDS; kind++)
                record->modes[kind] = MAX_OF(record->modes[kind], ours->modes[kind]);
        }
    }
    record->wanted = (counts ? ours->wanted : 0) | (record->wanted & vmfs_flock_kinds(record));
}

bool
vmfs_flocks_are_told(struct vmfs_volume *vol, uint64_t address)
{
    struct vmfs_flocks *flocks = vol->flocks;
    uint64_t number = address >> VMFS_BLOCK_SHIFT;
    struct flock_file *file;

    SCOPED_LOCK(&flocks->mutex);
    LIST_FOREACH(file, &flocks->buckets[bucket_of(number)], link) {
        bool has_file = file->told[VMFS_FLOCK_FILE] && file->holders;
        bool has_bytes = file->told[VMFS_FLOCK_SPAN] && file->spans.first;

        if (file->number == number && (has_file || has_bytes))
            return true;
    }
    return false;
}

int
vmfs_flocks_tell(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    struct vmfs_flocks *flocks = vol->flocks;
    uint8_t before[VMFS_LOCK_APP_BYTES], after[VMFS_LOCK_APP_BYTES];
    struct vmfs_flock_record record, ours;
    if (!flocks)
        return 0;
    SCOPED_LOCK(&flocks->tell);
    vmfs_lock_get_app(vol, lock, before);
    ours = describe(flocks, lock->address >> VMFS_BLOCK_SHIFT, lock->root && lock->root->pinned);
    bool is_needless = before[0] == 0 && !ours.modes[VMFS_FLOCK_FILE] && !ours.modes[VMFS_FLOCK_SPAN] && !ours.wanted;
    if (!vmfs_flock_decode(before, &record) || is_needless)
        return 0;
    vmfs_flock_drop_hosts(vol->ls, &record, flocks->self);
    merge(&record, &ours, flocks->self);
    vmfs_flock_encode(&record, after);
    return memcmp(before, after, sizeof after) ? vmfs_lock_set_app(vol, lock, after) : 0;
}

/* Somebody on another host may wait for what was let go of here: he is told now, and comes first for a moment.  The lock is begun. */
static void
tell_waiters(struct vmfs_flocks *flocks, struct flock_file *file, enum vmfs_flock_kind kind)
{
    uint8_t app[VMFS_LOCK_APP_BYTES];
    struct vmfs_flock_record record;
    vmfs_lock_get_app(flocks->vol, file->lock, app);
    if (!vmfs_flock_decode(app, &record) || !(record.wanted & VMFS_FLOCK_BIT(kind)) || record.generation != file->generation)
        return;
    int err = vmfs_flocks_tell(flocks->vol, file->lock);
    SCOPED_LOCK(&flocks->mutex);
    if (err) {
        file->untold = true;
        vmfs_flock_look(flocks, file, clock_now_ms());
    } else if (mode_here(file, kind) == VMFS_FLOCK_NONE) {
        file->yield_ms = clock_now_ms() + YIELD_MS + vmfs_lock_handover_ms();
        vmfs_flock_look(flocks, file, file->yield_ms);
    }
}

/* --- taking --------------------------------------------------------------------------------------------------------------------- */

/* Whether who waits here must let those come first who wait elsewhere; under the mutex. */
static bool
must_yield(struct vmfs_flocks *flocks, const struct flock_file *file)
{
    return file->yield_ms && clock_now_ms() < file->yield_ms && vmfs_lock_is_held(flocks->vol, file->lock);
}

/* What 'others', the hosts that have the file, say to 'flock'. */
static int
check_elsewhere(struct flock_file *file, struct vmfs_flock *flock, const struct vmfs_flock_record *others)
{
    enum vmfs_flock_mode mode = others->modes[flock->kind];
    if (vmfs_flock_is_shut_out(mode, flock)) {
        file->elsewhere |= VMFS_FLOCK_BIT(flock->kind);
        flock->blocker = (struct vmfs_span){ .last = INT64_MAX, .mode = mode };
        return -EWOULDBLOCK;
    }
    unsigned image = flock->test ? vmfs_image_wanted(flock) & vmfs_flock_images(others) : 0;
    if (image) {
        flock->blocker = vmfs_image_blocker(image);
        return -EWOULDBLOCK;
    }
    /* Any number of hosts can share an image: those in the record keep out what must be kept out. */
    return others->count == VMFS_FLOCK_HOSTS_MAX && !flock->test && !vmfs_image_is_meant(flock) ? -ENOLCK : 0;
}

/* As on any Linux, who changes what he has loses it first. */
static int
take_file(struct vmfs_flocks *flocks, struct flock_file *file, struct vmfs_flock *flock, int elsewhere)
{
    struct flock_holder *holder = malloc(sizeof *holder);
    if (!holder)
        return -ENOLCK;
    if (holder_remove(file, flock->owner) && !TAILQ_EMPTY(&file->waiters))
        vmfs_flock_look(flocks, file, clock_now_ms());
    int err = vmfs_flock_excludes(mode_of_holders(file), flock->mode) ? -EWOULDBLOCK : elsewhere;
    if (err) {
        free(holder);
        return err;
    }
    *holder = (struct flock_holder){ .owner = flock->owner, .mode = flock->mode, .next = file->holders };
    file->holders = holder;
    return 0;
}

/* Here who is refused keeps what he has. */
static int
take_span(struct vmfs_flocks *flocks, struct flock_file *file, struct vmfs_flock *flock, int elsewhere)
{
    int err = vmfs_flock_check_span(flocks, file, flock);
    if (err || elsewhere || flock->test)
        return err ? err : elsewhere;
    if (!file->spans.first)
        file->untold_spans = false;
    if (!TAILQ_EMPTY(&file->waiters))
        vmfs_flock_look(flocks, file, clock_now_ms());      /* he may share now what he had alone */
    return vmfs_spans_set(&file->spans, &flock->span);
}

/* Under the mutex.  No other host can take the file meanwhile: its cluster lock is begun, or this host has as much already. */
static int
take(struct vmfs_flocks *flocks, struct flock_file *file, struct vmfs_flock *flock, const struct vmfs_flock_record *others)
{
    int elsewhere = check_elsewhere(file, flock, others);
    int err = flock->kind == VMFS_FLOCK_FILE ? take_file(flocks, file, flock, elsewhere) : take_span(flocks, file, flock, elsewhere);
    if (!flock->test)
        vmfs_flock_leave(flocks, file);
    return err;
}

/* Whether this host may have less than before once 'flock' was tried: then those that wait elsewhere must hear of it. */
static bool
may_lower(struct flock_file *file, const struct vmfs_flock *flock)
{
    if (flock->kind == VMFS_FLOCK_SPAN)
        return !flock->test && mode_of_spans(file, &flock->span) < MIN_OF(file->told[VMFS_FLOCK_SPAN], mode_of_spans(file, NULL));
    const struct flock_holder *before = *holder_find(file, flock->owner);
    return before && before->mode != flock->mode;
}

/* Whether a program of this host is in the way, or somebody elsewhere comes first; under the mutex. */
static int
check_here(struct vmfs_flocks *flocks, struct flock_file *file, struct vmfs_flock *flock)
{
    if (flock->wait && must_yield(flocks, file))
        return -EWOULDBLOCK;
    if (flock->kind == VMFS_FLOCK_SPAN)
        return vmfs_flock_check_span(flocks, file, flock);
    bool has_some = *holder_find(file, flock->owner) != NULL;
    return !has_some && vmfs_flock_excludes(mode_of_holders(file), flock->mode) ? -EWOULDBLOCK : 0;
}

/* Whether the programs of this host together have as much as 'flock' wants already, so that all other hosts are kept from what it
 * excludes; under the mutex.  The record is here, or they read it there. */
static bool
has_enough(struct vmfs_flocks *flocks, struct flock_file *file, const struct vmfs_flock *flock)
{
    if (flock->kind == VMFS_FLOCK_SPAN && file->untold_spans)
        return false;
    /* An image lock may have been granted without the record. */
    enum vmfs_flock_mode mode = flock->kind == VMFS_FLOCK_SPAN ? vmfs_image_plain_mode(&file->spans, NULL) : mode_of_holders(file);
    return mode >= flock->mode &&
           (file->told[flock->kind] >= flock->mode || vmfs_lock_is_held(flocks->vol, file->lock));
}

/* Whether 'flock' can be decided without the record; under the mutex. */
static bool
is_decided_here(struct vmfs_flocks *flocks, struct flock_file *file, const struct vmfs_flock *flock, bool lowers)
{
    if (!file->lock)
        return true;
    if (vmfs_image_is_meant(flock) && !vmfs_image_wanted(flock))
        return !lowers;
    /* While other hosts are kept from all bytes they have no image locks, and need not know ours. */
    if (vmfs_image_wanted(flock) && file->told[VMFS_FLOCK_SPAN] != VMFS_FLOCK_EXCLUSIVE)
        return false;
    return !lowers && has_enough(flocks, file, flock);
}

/* Another host keeps the record: its guest has the disk, or it does not respond.  A guest's disk is protected by the guest's lock, and a
 * reader does no harm, so only the image lock of a writer of another file is refused. */
static int
take_without_record(struct vmfs_flocks *flocks, struct flock_file *file, struct vmfs_flock *flock)
{
    const struct vmfs_flock_record nobody = { .count = 0 };
    struct lock_record record;
    if (!vmfs_image_is_meant(flock))
        return -EWOULDBLOCK;
    int err = lockspace_read(flocks->vol->ls, file->lock->address, &record);
    if (err)
        return err;
    SCOPED_LOCK(&flocks->mutex);
    unsigned image = vmfs_image_held(&file->spans, NULL) | (flock->test ? 0 : vmfs_image_wanted(flock));
    return !record.parent && (image & VMFS_IMAGE_WRITES) ? -EWOULDBLOCK : take(flocks, file, flock, &nobody);
}

int
vmfs_flock_try(struct vmfs_flocks *flocks, struct flock_file *file, struct vmfs_flock *flock)
{
    struct vmfs_flock_record others = { .count = 0 };
    int err = vmfs_check(flocks->vol);
    if (err)
        return err;
    pthread_mutex_lock(&flocks->mutex);
    bool lowers = may_lower(file, flock), is_enough = is_decided_here(flocks, file, flock, lowers);
    err = check_here(flocks, file, flock);
    if (!err && is_enough)
        err = take(flocks, file, flock, &others);
    pthread_mutex_unlock(&flocks->mutex);
    if (err || is_enough)
        return err;
    flock->blocker = (struct vmfs_span){ .last = INT64_MAX, .mode = VMFS_FLOCK_EXCLUSIVE };     /* who keeps the record: a guest */
    err = vmfs_lock_begin(flocks->vol, file->lock, VMFS_LOCK_WRITE, flocks->patience_ms);
    if (err)
        return err == BOT_ELOCKED ? take_without_record(flocks, file, flock) : err;
    read_others(flocks, file, &others);
    if (vmfs_image_is_meant(flock) && vmfs_lock_is_pinned(flocks->vol, file->lock))
        others.modes[VMFS_FLOCK_SPAN] = VMFS_FLOCK_NONE;        /* nor must their plain locks block a guest */
    pthread_mutex_lock(&flocks->mutex);
    err = take(flocks, file, flock, &others);
    pthread_mutex_unlock(&flocks->mutex);
    if (lowers)
        tell_waiters(flocks, file, flock->kind);
    vmfs_lock_close(flocks->vol, file->lock, VMFS_LOCK_WRITE);
    return err;
}

void
vmfs_flock_submit(struct vmfs_flock *flock)
{
    struct vmfs_flocks *flocks = flock->vol->flocks;
    assert(flock->mode != VMFS_FLOCK_NONE);
    pthread_mutex_lock(&flocks->mutex);
    bool ended = flocks->ended;
    struct flock_file *file = ended ? NULL : file_get(flocks, flock->number, flock->generation);
    pthread_mutex_unlock(&flocks->mutex);
    int err = ended ? -EIO : file ? vmfs_flock_try(flocks, file, flock) : -ENOLCK;
    pthread_mutex_lock(&flocks->mutex);
    bool queued = err == -EWOULDBLOCK && !flocks->ended;
    if (queued)
        vmfs_flock_queue(flocks, file, flock);
    else if (err == -EWOULDBLOCK)
        err = -EIO;                     /* unmounting */
    if (file)
        vmfs_flock_file_put(flocks, file);
    pthread_mutex_unlock(&flocks->mutex);
    if (!queued)
        flock->done(flock, err);
}

/* --- letting go ------------------------------------------------------------------------------------------------------------------- */

int
vmfs_flock_settle(struct vmfs_flocks *flocks, struct flock_file *file)
{
    int err = vmfs_lock_begin(flocks->vol, file->lock, VMFS_LOCK_WRITE, flocks->patience_ms);
    if (err)
        return err;
    err = vmfs_flocks_tell(flocks->vol, file->lock);
    vmfs_lock_close(flocks->vol, file->lock, VMFS_LOCK_WRITE);
    return err;
}

/* Lets go of the bytes of 'span' or (NULL) of what 'owner' has by flock(2).  'file' is in use; under the mutex, which is released
 * meanwhile. */
static int
let_go(struct vmfs_flocks *flocks, struct flock_file *file, uint64_t owner, const struct vmfs_span *span)
{
    enum vmfs_flock_kind kind = span ? VMFS_FLOCK_SPAN : VMFS_FLOCK_FILE;
    enum vmfs_flock_mode after = span ? mode_of_spans(file, span) : mode_without(file, owner);
    bool ends_image = span && (file->told_image & ~vmfs_image_held(&file->spans, span));
    bool lowers = file->lock && (ends_image || after < file->told[kind]);     /* else nobody need hear of it */
    int untold = 0, err = 0;
    if (lowers) {
        pthread_mutex_unlock(&flocks->mutex);
        untold = vmfs_lock_begin(flocks->vol, file->lock, VMFS_LOCK_WRITE, flocks->patience_ms);
        pthread_mutex_lock(&flocks->mutex);
    }
    if (span)
        err = vmfs_spans_set(&file->spans, span);
    else
        holder_remove(file, owner);
    vmfs_flock_leave(flocks, file);
    if (untold)
        file->untold = true;
    if (untold || !TAILQ_EMPTY(&file->waiters))
        vmfs_flock_look(flocks, file, clock_now_ms());
    if (lowers && !untold) {
        /* A writer is done with an image that another host has looked at. */
        bool hands_over = ends_image && (file->told_image & VMFS_IMAGE_WRITES) && !vmfs_image_held(&file->spans, NULL);
        pthread_mutex_unlock(&flocks->mutex);
        tell_waiters(flocks, file, kind);
        vmfs_lock_close(flocks->vol, file->lock, VMFS_LOCK_WRITE);
        if (hands_over)
            release_early(flocks->vol, file->lock);
        pthread_mutex_lock(&flocks->mutex);
    }
    return err;
}

void
vmfs_flock_drop(struct vmfs_volume *vol, uint64_t number, uint32_t generation, uint64_t owner)
{
    struct vmfs_flocks *flocks = vol->flocks;
    SCOPED_LOCK(&flocks->mutex);
    struct flock_file *file = file_find(flocks, number, generation);
    if (!file || !*holder_find(file, owner))
        return;
    file->users++;
    (void)let_go(flocks, file, owner, NULL);        /* needs no memory */
    vmfs_flock_file_put(flocks, file);
}

int
vmfs_flock_drop_span(struct vmfs_volume *vol, uint64_t number, uint32_t generation, const struct vmfs_span *what)
{
    struct vmfs_flocks *flocks = vol->flocks;
    assert(what->mode == VMFS_FLOCK_NONE);
    SCOPED_LOCK(&flocks->mutex);
    struct flock_file *file = file_find(flocks, number, generation);
    if (!file || !vmfs_spans_has(&file->spans, what))
        return 0;
    if (vmfs_in_hurry())
        return -EAGAIN;
    file->users++;
    int err = let_go(flocks, file, what->owner, what);
    vmfs_flock_file_put(flocks, file);
    return err;
}

void
vmfs_flock_drop_handle(struct vmfs_volume *vol, uint64_t number, uint32_t generation, uint64_t handle)
{
    struct vmfs_flocks *flocks = vol->flocks;
    const struct vmfs_span *span;
    SCOPED_LOCK(&flocks->mutex);
    struct flock_file *file = file_find(flocks, number, generation);
    if (!file)
        return;
    file->users++;
    /* A process lets go when it closes the file.  What is left is the open file's own. */
    while ((span = vmfs_spans_through(&file->spans, handle))) {
        const struct vmfs_span all = { .last = INT64_MAX, .owner = span->owner };
        (void)let_go(flocks, file, all.owner, &all);
    }
    vmfs_flock_file_put(flocks, file);
}

/* A program has had this since a daemon before ours.  Other hosts may have been told of no more than there is now. */
static int
have(struct vmfs_flocks *flocks, const struct vmfs_flock *had)
{
    struct flock_file *file = file_get(flocks, had->number, had->generation);
    struct flock_holder *holder = file && had->kind == VMFS_FLOCK_FILE ? malloc(sizeof *holder) : NULL;
    int err = file && (holder || had->kind == VMFS_FLOCK_SPAN) ? 0 : -ENOMEM;
    if (holder) {
        holder_remove(file, had->owner);
        *holder = (struct flock_holder){ .owner = had->owner, .mode = had->mode, .next = file->holders };
        file->holders = holder;
    } else if (!err) {
        err = vmfs_spans_set(&file->spans, &had->span);
        file->untold_spans = true;
    }
    if (file) {
        file->told[had->kind] = mode_here(file, had->kind);
        file->told_image = vmfs_image_held(&file->spans, NULL);
        vmfs_flock_file_put(flocks, file);
    }
    return err;
}

/* --- open and close ---------------------------------------------------------------------------------------------------------------- */

int
vmfs_flocks_open(struct vmfs_volume *vol)
{
    struct vmfs_flocks *flocks = calloc(1, sizeof *flocks);
    pthread_condattr_t attr;
    if (!flocks)
        return -ENOMEM;
    flocks->vol = vol;
    flocks->patience_ms = PATIENCE_MS + 2 * vol->super.beat_interval_ms;
    if (!vol->read_only)
        flocks->self = vmfs_flock_life(lockspace_self(vol->ls), lockspace_since(vol->ls));
    pthread_mutex_init(&flocks->tell, NULL);
    pthread_mutex_init(&flocks->mutex, NULL);
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&flocks->work, &attr);
    pthread_cond_init(&flocks->turn, NULL);
    pthread_condattr_destroy(&attr);
    vol->flocks = flocks;
    int err = vol->relay ? vmfs_flocks_take_up(flocks, have) : 0;
    return err ? err : vmfs_flock_threads_start(flocks);
}

void
vmfs_flocks_end(struct vmfs_volume *vol)
{
    struct vmfs_flocks *flocks = vol->flocks;
    if (!flocks)
        return;
    vmfs_flock_threads_end(flocks);
    SCOPED_LOCK(&flocks->mutex);
    for (unsigned i = 0; i < VMFS_FLOCK_BUCKETS; i++)
        while (!LIST_EMPTY(&flocks->buckets[i]))
            file_free(flocks, LIST_FIRST(&flocks->buckets[i]));
}

void
vmfs_flocks_close(struct vmfs_volume *vol)
{
    struct vmfs_flocks *flocks = vol->flocks;
    if (!flocks)
        return;
    assert(flocks->thread_count == 0);
    pthread_cond_destroy(&flocks->work);
    pthread_cond_destroy(&flocks->turn);
    pthread_mutex_destroy(&flocks->mutex);
    pthread_mutex_destroy(&flocks->tell);
    free(flocks);
    vol->flocks = NULL;
}
