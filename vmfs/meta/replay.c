/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Replay, in passes:
 *
 *      1  find the end; read all commits from its tail on into memory              (journal_survey.c)
 *      2  read the lock record of every lock that is named, judge each (lock, sequence)
 *      3  build the final image of each block from the records that count, in order
 *      4  check all images; read what is at home; write what is newer; flush
 *      5  write the mark: an empty commit with flag REPLAYED
 *
 * A record counts if its lock is still the dead host's, in the same tenure; then nobody else can have changed the block since.
 * Nothing is written before every image has been built and found valid.
 *
 * If a commit is lost in all copies, those before it are replayed, as if the host had died then.  But it has lived on, and may have
 * written newer blocks home: so a lock is left out if any of its blocks has gone on, and replay_loss.c limits the harm.
 *
 * Why the mark: after replay, and before the slot is free, the recoverer changes blocks under the dead host's own name (its
 * free queue, its orphans).  If it dies in that, the next recoverer must not bring the older images back.
 *
 * Why versions are not enough: a block that got a new life (FRESH) begins to count anew, so the version at home may be higher
 * and yet of an older life.
 */
#include "vmfs/meta/replay.h"

#include "base/scope.h"
#include "lock/slot.h"
#include "vmfs/format/mirror.h"
#include "vmfs/iobatch.h"
#include "vmfs/meta/journal_ring.h"
#include "vmfs/meta/journal_survey.h"
#include "vmfs/meta/replay_loss.h"
#include "vmfs/meta/replay_tenure.h"

#include <endian.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define REPLAY_BUCKETS 4096u
#define REPLAY_CHUNK   128u

struct replay_commit {
    struct replay_commit *next;
    struct journal_commit commit;
    uint8_t *stream;
};

struct replay_lock {
    struct replay_lock *next;           /* in its bucket */
    uint64_t address;
    uint64_t sequence;                  /* with which it is the dead host's; UINT64_MAX: it is not */
    uint64_t named;                     /* the highest one in the journal */
    int damage;                         /* of its record; then 'sequence' is a guess, until 'tenure' has been examined */
    bool is_outdated;                   /* commits are lost, and its images may be older than what is at home */
    struct replay_tenure tenure;
};

struct replay_image {
    struct replay_image *next;          /* in its bucket */
    struct replay_lock *lock;           /* of its last record */
    uint64_t block, version;
    uint16_t type;
    bool fresh;
    bool wanted;                        /* not yet at home */
    uint64_t mirror;                    /* its block number; 0: it has none */
    uint8_t *mirror_page;               /* room to make the mirror in; NULL: that is up to date */
    uint8_t *data;
};

struct replay {
    struct lun_queue *queue;
    const struct vmfs_super *super;
    const struct lock_slot_info *info;
    unsigned slot;
    struct journal_place place;
    struct journal_survey survey;
    struct replay_commit *commits;
    struct replay_lock *locks[REPLAY_BUCKETS];
    struct replay_image *images[REPLAY_BUCKETS];
    struct replay_image **all;          /* the images in order of block number */
    unsigned lock_count, image_count;
    unsigned trust;                     /* enum vmfs_replay_trust */
    struct vmfs_replay_report report;
    char *why;
    size_t why_size;
};

__attribute__((format(printf, 3, 4))) static int
replay_fail(struct replay *replay, int error, const char *format, ...)
{
    va_list args;

    if (replay->why && replay->why_size) {
        va_start(args, format);
        vsnprintf(replay->why, replay->why_size, format, args);
        va_end(args);
    }
    return error;
}

static void
replay_free(struct replay *replay)
{
    while (replay->commits) {
        struct replay_commit *commit = replay->commits;

        replay->commits = commit->next;
        free(commit->stream);
        free(commit);
    }
    for (unsigned i = 0; i < REPLAY_BUCKETS; i++) {
        while (replay->locks[i]) {
            struct replay_lock *lock = replay->locks[i];

            replay->locks[i] = lock->next;
            free(lock);
        }
        while (replay->images[i]) {
            struct replay_image *image = replay->images[i];

            replay->images[i] = image->next;
            free(image->data);
            free(image);
        }
    }
    journal_survey_free(&replay->survey);
    free(replay->all);
    free(replay);
}

/* --- pass 1: commits ---------------------------------------------------------------------------------------------------------------- */

/* Reads from the tail to the end, or to the first transaction that is missing.  A commit that has none may be missing itself. */
static int
replay_read_commits(struct replay *replay)
{
    const struct journal_end *end = &replay->survey.end;
    struct replay_commit **tail = &replay->commits;
    uint64_t position = end->commit.tail_position, next_lsn = end->commit.tail_lsn;

    while (position < end->next_position && next_lsn <= end->last_lsn) {
        CLEANUP_FREE uint8_t *stream = NULL;
        struct journal_commit commit;
        int r = journal_survey_read(&replay->survey, position, &commit, &stream);

        if (journal_scan_is_missing(r)) {
            position += VMFS_BLOCK_BYTES;
            continue;
        }
        if (r < 0)
            return r;
        if (commit.first_lsn > next_lsn)
            break;
        *tail = malloc(sizeof(**tail));
        if (!*tail)
            return -ENOMEM;
        **tail = (struct replay_commit){ .commit = commit, .stream = stream };
        stream = NULL;
        tail = &(*tail)->next;
        position += journal_commit_bytes(commit.stream_bytes);
        next_lsn = MAX_OF(next_lsn, commit.last_lsn + 1);
        replay->report.commits++;
    }
    replay->report.is_incomplete = replay->survey.lacks_tail || (!end->empty && next_lsn <= end->last_lsn);
    return 0;
}

/* Calls 'visit' for every record that is not before the tail. */
static int
replay_each(struct replay *replay, int (*visit)(struct replay *replay, const struct journal_record *record))
{
    for (struct replay_commit *commit = replay->commits; commit; commit = commit->next) {
        struct journal_record record;
        size_t at = 0;
        int r;

        while ((r = journal_record_next(&commit->commit, replay->super->size_bytes, commit->stream, &at, &record)) > 0) {
            if (record.lsn < replay->survey.end.commit.tail_lsn)
                continue;
            r = visit(replay, &record);
            if (r < 0)
                return r;
        }
        if (r < 0)
            return replay_fail(replay, r, "journal of slot %u: a record of the commit at position %llu is invalid",
                               replay->slot, (unsigned long long)commit->commit.position);
    }
    return 0;
}

/* --- pass 2: locks ------------------------------------------------------------------------------------------------------------------ */

static unsigned
replay_bucket(uint64_t n)
{
    return (unsigned)((n * 0x9e3779b97f4a7c15ull) >> 40) % REPLAY_BUCKETS;
}

static struct replay_lock *
replay_find_lock(const struct replay *replay, uint64_t address)
{
    struct replay_lock *lock = replay->locks[replay_bucket(address)];

    while (lock && lock->address != address)
        lock = lock->next;
    return lock;
}

static int
replay_note_lock(struct replay *replay, const struct journal_record *record)
{
    unsigned bucket = replay_bucket(record->lock);
    struct replay_lock *lock = replay_find_lock(replay, record->lock);

    replay->report.records++;
    if (lock) {
        lock->named = MAX_OF(lock->named, record->lock_sequence);
        return 0;
    }
    lock = calloc(1, sizeof(*lock));
    if (!lock)
        return -ENOMEM;
    lock->address = record->lock;
    lock->sequence = UINT64_MAX;
    lock->named = record->lock_sequence;
    lock->next = replay->locks[bucket];
    replay->locks[bucket] = lock;
    replay->lock_count++;
    return 0;
}

/* The lock at a slot's STATE: the dead host's own slot, or one that it was recovering when it died. */
static int
replay_judge_slot(struct replay *replay, struct replay_lock *lock, const uint8_t *data)
{
    unsigned slot = (unsigned)((lock->address - VMFS_STATE_OFFSET) / VMFS_BLOCK_BYTES);
    struct slot_state state;
    int r;

    if (slot == replay->slot) {
        lock->sequence = replay->info->generation;
        return 0;
    }
    r = slot_state_decode(data, (uint16_t)slot, replay->super->volume_key, &state);
    if (r < 0)
        return replay_fail(replay, BOT_ECORRUPT, "state of slot %u, named in the journal of slot %u: %s", slot, replay->slot,
                           bot_strerror(r));
    if (state.state == LOCK_SLOT_RECOVERING && state.recoverer.slot == replay->slot &&
        state.recoverer.generation == replay->info->generation)
        lock->sequence = state.generation;
    return 0;
}

static int
replay_judge(struct replay *replay, struct replay_lock *lock, const uint8_t *data, int if_damaged)
{
    struct lock_host dead = { .slot = (uint16_t)replay->slot, .generation = replay->info->generation };
    struct lock_record record;
    int r;

    if (lock->address < VMFS_STATE_OFFSET + (uint64_t)replay->super->slot_count * VMFS_BLOCK_BYTES)
        return replay_judge_slot(replay, lock, data);
    r = lock_record_decode(data, lock->address, &record);
    if (r < 0) {
        lock->sequence = lock->named;
        lock->damage = replay->trust & VMFS_TRUST_LOCKS ? 0 : if_damaged;
        return 0;
    }
    if (record.mode == LOCK_EXCLUSIVE && record.phase == LOCK_PHASE_HELD && record.parent == 0 &&
        lock_record_is_held_by(&record, dead))
        lock->sequence = record.sequence;
    return 0;
}

struct replay_io {
    struct vmfs_io_item items[2 * REPLAY_CHUNK];        /* blocks and their mirrors */
    void *whose[2 * REPLAY_CHUNK];
    uint8_t *pages;
    unsigned count;
};

static struct replay_io *
replay_io_alloc(void)
{
    struct replay_io *io = calloc(1, sizeof(*io));

    if (!io)
        return NULL;
    io->pages = aligned_alloc(VMFS_BLOCK_BYTES, 2 * REPLAY_CHUNK * VMFS_BLOCK_BYTES);
    if (!io->pages) {
        free(io);
        return NULL;
    }
    return io;
}

static void
replay_io_free(struct replay_io *io)
{
    if (!io)
        return;
    free(io->pages);
    free(io);
}

/* Adds a block to the batch; 'data' NULL: the batch's own page. */
static void
replay_io_add(struct replay_io *io, uint64_t offset, void *data, void *whose)
{
    io->items[io->count].offset = offset;
    io->items[io->count].data = data ? data : io->pages + (size_t)io->count * VMFS_BLOCK_BYTES;
    io->items[io->count].size = VMFS_BLOCK_BYTES;
    io->whose[io->count] = whose;
    io->count++;
}

static int
replay_judge_batch(struct replay *replay, struct replay_io *io)
{
    int r = vmfs_iobatch_run(replay->queue, LUN_READ, io->items, io->count);

    if (r == BOT_EMEDIUM)
        r = 0;
    for (unsigned i = 0; i < io->count && r == 0; i++) {
        bool lost = io->items[i].result == BOT_EMEDIUM;

        r = lost ? 0 : io->items[i].result;
        if (lost)
            memset(io->items[i].data, 0, VMFS_BLOCK_BYTES);         /* no record */
        if (r == 0)
            r = replay_judge(replay, io->whose[i], io->items[i].data, lost ? BOT_EMEDIUM : BOT_ECORRUPT);
    }
    io->count = 0;
    return r;
}

static int
replay_judge_locks(struct replay *replay)
{
    struct replay_io *io = replay_io_alloc();
    int r = io ? replay_each(replay, replay_note_lock) : -ENOMEM;

    for (unsigned i = 0; i < REPLAY_BUCKETS && r == 0; i++)
        for (struct replay_lock *lock = replay->locks[i]; lock && r == 0; lock = lock->next) {
            replay_io_add(io, lock->address, NULL, lock);
            if (io->count == REPLAY_CHUNK)
                r = replay_judge_batch(replay, io);
        }
    if (r == 0)
        r = replay_judge_batch(replay, io);
    replay_io_free(io);
    return r;
}

/* --- pass 3: images ------------------------------------------------------------------------------------------------------------------ */

static struct replay_image *
replay_find_image(const struct replay *replay, uint64_t block)
{
    struct replay_image *image = replay->images[replay_bucket(block)];

    while (image && image->block != block)
        image = image->next;
    return image;
}

static struct replay_image *
replay_new_image(struct replay *replay, uint64_t block)
{
    struct replay_image *image = calloc(1, sizeof(*image));
    unsigned bucket = replay_bucket(block);

    if (!image)
        return NULL;
    image->block = block;
    image->data = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    if (!image->data) {
        free(image);
        return NULL;
    }
    image->next = replay->images[bucket];
    replay->images[bucket] = image;
    replay->image_count++;
    return image;
}

static int
replay_apply(struct replay *replay, const struct journal_record *record)
{
    struct replay_image *image = replay_find_image(replay, record->block);
    struct replay_lock *lock = replay_find_lock(replay, record->lock);

    if (lock->sequence != record->lock_sequence) {
        replay->report.foreign++;
        return 0;
    }
    if (record->lines != JOURNAL_LINES_FULL) {
        if (!image) {
            replay->report.relics++;
            return 0;
        }
        if (record->version != image->version + 1 || record->type != image->type)
            return replay_fail(replay, BOT_ECORRUPT, "journal of slot %u: record of block %llu does not follow the one "
                               "before it (version %llu after %llu)", replay->slot, (unsigned long long)record->block,
                               (unsigned long long)record->version, (unsigned long long)image->version);
    } else if (!image) {
        image = replay_new_image(replay, record->block);
        if (!image)
            return -ENOMEM;
    }
    journal_record_apply(record, image->data);
    image->lock = lock;
    image->version = record->version;
    image->type = record->type;
    image->fresh |= record->flags & JOURNAL_RECORD_FRESH;
    return 0;
}

static int
replay_compare_images(const void *a, const void *b)
{
    const struct replay_image *const *x = a, *const *y = b;

    return (*x)->block < (*y)->block ? -1 : (*x)->block > (*y)->block;
}

/* Seals and checks every image, and sorts them. */
static int
replay_check_images(struct replay *replay)
{
    unsigned count = 0;

    replay->all = calloc(replay->image_count + 1ul, sizeof(struct replay_image *));
    if (!replay->all)
        return -ENOMEM;
    for (unsigned i = 0; i < REPLAY_BUCKETS; i++)
        for (struct replay_image *image = replay->images[i]; image; image = image->next) {
            const char *what = "";
            int r;

            vmfs_block_seal(image->data);
            r = vmfs_block_check(replay->super, image->data, image->block, image->type, &what);
            if (r < 0)
                return replay_fail(replay, BOT_ECORRUPT, "journal of slot %u: its image of block %llu is not valid: %s",
                                   replay->slot, (unsigned long long)image->block, what ? what : bot_strerror(r));
            replay->all[count++] = image;
        }
    qsort(replay->all, count, sizeof(*replay->all), replay_compare_images);
    replay->report.blocks = count;
    return 0;
}

/* Whether the home of 'image' is a later version of it, or has been freed and reused. */
static int
replay_is_outdated(const struct replay *replay, const struct replay_image *image, bool *ret_outdated)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    const struct vmfs_disk_header *home = (const struct vmfs_disk_header *)data, *own = (const struct vmfs_disk_header *)image->data;
    int r = lun_read(replay->queue, image->block << VMFS_BLOCK_SHIFT, data, sizeof(data));

    if (r < 0 && r != BOT_EMEDIUM)
        return r;
    *ret_outdated = r == 0 && vmfs_block_check(replay->super, data, image->block, 0, NULL) == 0 &&
                    (home->type != own->type || home->owner != own->owner || le64toh(home->sequence) > image->version);
    return 0;
}

static int
replay_find_outdated(struct replay *replay)
{
    int r = 0;

    for (unsigned i = 0; i < replay->image_count && r == 0; i++)
        if (!replay->all[i]->lock->is_outdated)
            r = replay_is_outdated(replay, replay->all[i], &replay->all[i]->lock->is_outdated);
    return r;
}

/* Keeps the images under a damaged lock record only if their blocks prove that this is right. */
static int
replay_judge_tenures(struct replay *replay)
{
    unsigned kept = 0;

    for (unsigned i = 0; i < replay->image_count; i++) {
        struct replay_lock *lock = replay->all[i]->lock;
        int r = lock->damage ? replay_tenure_examine(&lock->tenure, replay->queue, replay->super, replay->all[i]->data) : 0;

        if (r < 0)
            return r;
    }
    for (unsigned i = 0; i < replay->image_count; i++) {
        const struct replay_lock *lock = replay->all[i]->lock;
        enum tenure_verdict verdict = lock->damage ? replay_tenure_verdict(&lock->tenure) : TENURE_REPLAY;

        if (lock->is_outdated || (verdict == TENURE_UNKNOWN && replay->report.is_incomplete))
            continue;
        if (verdict == TENURE_UNKNOWN)
            return replay_fail(replay, lock->damage, "the lock record at byte %llu, named in the journal of slot %u, is damaged, and "
                               "its blocks do not show who held it: run fsck.botella", (unsigned long long)lock->address, replay->slot);
        if (verdict == TENURE_REPLAY)
            replay->all[kept++] = replay->all[i];
    }
    replay->image_count = kept;
    return 0;
}

/* --- pass 4: home -------------------------------------------------------------------------------------------------------------------- */

/* Whether 'image' must be written over what is at home, which could be read or not. */
static bool
replay_is_newer(const struct replay *replay, const struct replay_image *image, const uint8_t *home, int read_result)
{
    const struct vmfs_disk_header *header = (const struct vmfs_disk_header *)home;

    if (read_result < 0 || vmfs_block_check(replay->super, home, image->block, image->type, NULL) < 0)
        return true;
    if (image->fresh)
        return memcmp(home, image->data, VMFS_BLOCK_BYTES) != 0;
    return le64toh(header->sequence) < image->version;
}

/* A block that is lost at home is written anew. */
static bool
replay_is_lost(int read_result)
{
    return read_result == -EIO || read_result == BOT_EMEDIUM;
}

static bool
replay_is_valid(const struct replay *replay, const struct replay_image *image, const struct vmfs_io_item *home)
{
    return home->result == 0 && vmfs_block_check(replay->super, home->data, image->block, image->type, NULL) == 0;
}

/* Decides which copies of a block are written.  What is on the LUN replaces an image that is not newer.  'mirror' may be NULL. */
static void
replay_choose(const struct replay *replay, struct replay_image *image, const struct vmfs_io_item *home,
              const struct vmfs_io_item *mirror)
{
    bool home_is_valid = replay_is_valid(replay, image, home);
    bool mirror_is_valid = mirror && mirror->result == 0 &&
                           vmfs_mirror_decode(replay->super, mirror->data, mirror->offset >> VMFS_BLOCK_SHIFT, image->block);
    const struct vmfs_io_item *present = !home_is_valid && mirror_is_valid ? mirror : home;

    bool is_newer = replay_is_newer(replay, image, present->data, present->result);
    if (!is_newer)
        memcpy(image->data, present->data, VMFS_BLOCK_BYTES);

    image->wanted = is_newer || !home_is_valid;
    image->mirror_page = NULL;
    if (mirror && (!mirror_is_valid || memcmp(mirror->data, image->data, VMFS_BLOCK_BYTES) != 0))
        image->mirror_page = mirror->data;
}

/* Mirrors travel beside their homes, so that they cost a failover no round trip. */
static int
replay_run_batch(struct replay *replay, enum lun_op op, struct replay_io *io)
{
    unsigned depth = (vmfs_has_mirror(replay->super) ? 2 : 1) * VMFS_IOBATCH_DEPTH;

    return vmfs_iobatch_run_deep(replay->queue, op, io->items, io->count, depth);
}

static int
replay_read_homes(struct replay *replay, struct replay_io *io, struct replay_image **images, unsigned count)
{
    io->count = 0;
    for (unsigned i = 0; i < count; i++) {
        replay_io_add(io, images[i]->block << VMFS_BLOCK_SHIFT, NULL, images[i]);
        images[i]->mirror = vmfs_mirror_of(replay->super, images[i]->data);
        if (images[i]->mirror)
            replay_io_add(io, images[i]->mirror << VMFS_BLOCK_SHIFT, NULL, images[i]);
    }

    int r = replay_run_batch(replay, LUN_READ, io);
    if (r < 0 && !replay_is_lost(r))
        return r;
    for (unsigned i = 0; i < io->count; i++)
        if (io->items[i].result < 0 && !replay_is_lost(io->items[i].result))
            return io->items[i].result;

    const struct vmfs_io_item *next = io->items;
    for (unsigned i = 0; i < count; i++) {
        const struct vmfs_io_item *home = next++;
        const struct vmfs_io_item *mirror = images[i]->mirror ? next++ : NULL;
        replay_choose(replay, images[i], home, mirror);
    }
    return 0;
}

static int
replay_home_batch(struct replay *replay, struct replay_io *io, struct replay_image **images, unsigned count)
{
    int r = replay_read_homes(replay, io, images, count);
    if (r < 0)
        return r;

    io->count = 0;
    for (unsigned i = 0; i < count; i++) {
        struct replay_image *image = images[i];

        if (image->wanted) {
            replay_io_add(io, image->block << VMFS_BLOCK_SHIFT, image->data, image);
            replay->report.written++;
        }
        if (image->mirror_page) {
            memcpy(image->mirror_page, image->data, VMFS_BLOCK_BYTES);
            vmfs_mirror_flip(replay->super, image->mirror_page);
            replay_io_add(io, image->mirror << VMFS_BLOCK_SHIFT, image->mirror_page, image);
        }
    }
    return replay_run_batch(replay, LUN_WRITE, io);
}

static int
replay_write_home(struct replay *replay)
{
    struct replay_io *io = replay_io_alloc();
    unsigned left = replay->image_count;
    int r = io ? 0 : -ENOMEM;

    for (struct replay_image **at = replay->all; left > 0 && r == 0;) {
        unsigned count = MIN_OF(left, REPLAY_CHUNK);

        r = replay_home_batch(replay, io, at, count);
        at += count;
        left -= count;
    }
    replay_io_free(io);
    if (r == 0 && replay->queue->lun->info.volatile_cache)
        r = lun_flush(replay->queue);
    return r;
}

/* --- pass 5 -------------------------------------------------------------------------------------------------------------------------- */

/* After a loss the slot no longer owns its twin, which must not be found again. */
static int
replay_write_mark(struct replay *replay)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES] = { 0 };
    const struct journal_survey *survey = &replay->survey;
    const struct journal_end *end = &survey->end;
    bool is_incomplete = replay->report.is_incomplete, is_damaged = survey->is_damaged || is_incomplete;
    struct journal_commit mark = {
        .flags = JOURNAL_COMMIT_REPLAYED,
        .incarnation = end->commit.incarnation,
        .position = survey->durable,
        .previous = survey->durable == end->next_position ? end->commit.position : survey->durable,
        .first_lsn = end->last_lsn + 1,
        .last_lsn = end->last_lsn,
        .tail_position = survey->durable,
        .tail_lsn = end->last_lsn + 1,
        .twin = is_incomplete ? 0 : survey->confirmed_twin,
        .traits = is_damaged ? 0 : end->commit.traits & JOURNAL_TRAIT_FILLED,
    };

    journal_commit_encode(&replay->place, &mark, data, data);
    int r = journal_ring_write(replay->queue, &replay->place, &mark, data);
    if (r < 0 || !is_damaged)
        return r;

    /* Any reader shall reach the mark, and see that nothing has followed it. */
    r = journal_ring_anchor(replay->queue, &replay->place, &mark);
    if (r == 0)
        r = journal_ring_fill(replay->queue, &replay->place, replay->place.offset, mark.position + VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    if (r == 0 && is_incomplete && survey->confirmed_twin)
        r = journal_ring_clear_anchor(replay->queue, survey->confirmed_twin);
    return r;
}

/* --- all together -------------------------------------------------------------------------------------------------------------------- */

/* Finds the end; '*ret_dirty' false if nothing is left to replay. */
static int
replay_open(struct replay *replay, bool *ret_dirty)
{
    const struct journal_end *end = &replay->survey.end;
    int r;

    *ret_dirty = false;
    if (replay->info->journal_bytes == 0)
        return 0;
    memcpy(replay->place.volume, vmfs_super_made_as(replay->super), sizeof(replay->place.volume));
    replay->place.slot = (uint16_t)replay->slot;
    replay->place.generation = replay->info->generation;
    replay->place.offset = replay->info->journal_offset;
    replay->place.bytes = replay->info->journal_bytes;
    if (!journal_place_is_valid(&replay->place, replay->super->size_bytes))
        return replay_fail(replay, BOT_ECORRUPT, "slot %u: its journal cannot be at byte %llu, %llu bytes long", replay->slot,
                           (unsigned long long)replay->info->journal_offset,
                           (unsigned long long)replay->info->journal_bytes);
    r = journal_survey_take(replay->queue, replay->super, &replay->place, &replay->survey);
    if (r < 0)
        return r;
    *ret_dirty = replay->survey.lacks_tail || (!end->empty && end->commit.tail_lsn <= end->last_lsn);
    return 0;
}

static int
replay_contain_loss(const struct replay *replay)
{
    const struct journal_commit *last = &replay->survey.end.commit;
    bool knows_locks = !replay->survey.lacks_tail && last->traits & JOURNAL_TRAIT_CHANGED;
    struct lock_host dead = { .slot = (uint16_t)replay->slot, .generation = replay->info->generation };

    return replay_loss_contain(replay->queue, replay->super, dead, knows_locks ? &last->changed : NULL);
}

static int
replay_bring_home(struct replay *replay)
{
    int r = replay_read_commits(replay);
    bool is_incomplete = replay->report.is_incomplete;

    if (r == 0 && is_incomplete && !(replay->trust & VMFS_TRUST_END))
        return replay_fail(replay, BOT_ECORRUPT, "the journal of slot %u (host %s) is damaged: changes may be lost", replay->slot,
                           replay->info->host_name);
    if (r == 0)
        r = replay_judge_locks(replay);
    if (r == 0)
        r = replay_each(replay, replay_apply);
    if (r == 0)
        r = replay_check_images(replay);
    if (r == 0 && is_incomplete)
        r = replay_find_outdated(replay);
    if (r == 0)
        r = replay_judge_tenures(replay);
    if (r == 0)
        r = replay_write_home(replay);
    if (r == 0 && is_incomplete && replay->trust & VMFS_CONTAIN_LOSS)
        r = replay_contain_loss(replay);
    return r;
}

static int
replay_run(struct replay *replay)
{
    bool dirty;
    int r = replay_open(replay, &dirty);

    if (r == 0 && dirty)
        r = replay_bring_home(replay);
    if (r == 0 && (dirty || replay->survey.is_damaged))
        r = replay_write_mark(replay);
    return r;
}

static struct replay *
replay_new(struct lun_queue *queue, const struct vmfs_super *super, unsigned slot, const struct lock_slot_info *info, char *why,
           size_t why_size)
{
    struct replay *replay = calloc(1, sizeof(*replay));

    if (!replay)
        return NULL;
    replay->queue = queue;
    replay->super = super;
    replay->slot = slot;
    replay->info = info;
    replay->why = why;
    replay->why_size = why_size;
    return replay;
}

static int
replay_all(struct lun_queue *queue, const struct vmfs_super *super, unsigned slot, const struct lock_slot_info *info,
           unsigned trust, struct vmfs_replay_report *ret_report, char *why, size_t why_size)
{
    struct replay *replay = replay_new(queue, super, slot, info, why, why_size);
    int r;

    if (!replay)
        return -ENOMEM;
    replay->trust = trust;
    (void)replay_fail(replay, 0, "%s", "");
    r = replay_run(replay);
    if (r < 0 && why && why_size && why[0] == '\0')
        (void)replay_fail(replay, r, "replaying the journal of slot %u: %s", slot, bot_strerror(r));
    if (r == 0 && ret_report)
        *ret_report = replay->report;
    replay_free(replay);
    return r;
}

int
vmfs_replay(struct lun_queue *queue, const struct vmfs_super *super, unsigned slot, const struct lock_slot_info *info,
            struct vmfs_replay_report *ret_report, char *why, size_t why_size)
{
    return replay_all(queue, super, slot, info, 0, ret_report, why, why_size);
}

int
vmfs_replay_trusting(struct lun_queue *queue, const struct vmfs_super *super, unsigned slot, const struct lock_slot_info *info,
                     unsigned trust, struct vmfs_replay_report *ret_report, char *why, size_t why_size)
{
    return replay_all(queue, super, slot, info, trust, ret_report, why, why_size);
}

int
vmfs_replay_needed(struct lun_queue *queue, const struct vmfs_super *super, unsigned slot, const struct lock_slot_info *info,
                   bool *ret_dirty)
{
    struct replay *replay = replay_new(queue, super, slot, info, NULL, 0);
    bool dirty;
    int r;

    if (!replay)
        return -ENOMEM;
    r = replay_open(replay, &dirty);
    if (r == 0)
        *ret_dirty = dirty;
    replay_free(replay);
    return r;
}
