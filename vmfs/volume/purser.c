/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/volume/purser.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "vmfs/guest/doubt.h"
#include "vmfs/volume/visit.h"
#include "vmfs/volume/volume.h"

#include <errno.h>

/* Fewer damaged blocks are taken for bad sectors, which say nothing about guest data. */
#define OVERWRITTEN_BLOCKS 4

struct purser {
    struct vmfs_volume *vol;
    unsigned slot;
    char *path; /* of the memory; NULL: there is none */
    pthread_t thread;
    int failure; /* of the thread's last round */

    _Atomic bool knows_due; /* the logbooks had doubts to settle when it last saw them */

    pthread_mutex_t settling; /* one thread at a time writes all notes; taken first */

    pthread_mutex_t writing; /* guards the logbook on the LUN, and these: */
    struct visit_memory memory;
    bool has_visited;
    uint64_t healed, damaged; /* blocks that have been judged */
    bool is_foreign;          /* likewise */

    pthread_mutex_t mutex; /* guards the rest; never held for I/O */
    pthread_cond_t changed;
    bool is_woken, is_stopped;
    uint64_t settled[VMFS_SLOTS_MAX]; /* outlasts damage to the logbooks */
};

static struct purser *
purser_of(struct vmfs_volume *vol)
{
    return vmfs_mounted_of(vol)->purser;
}

static uint64_t
wall_ns(void)
{
    return (uint64_t)MAX_OF(clock_wall_ns(), (int64_t)0);
}

/* --- the logbook ------------------------------------------------------------------------------ */

/* Gives both 'books' and the purser what either knows to be settled. */
static void
share_settled(struct purser *purser, struct vmfs_logbooks *books)
{
    SCOPED_LOCK(&purser->mutex);

    for (unsigned slot = 0; slot < books->count; slot++) {
        purser->settled[slot] = MAX_OF(purser->settled[slot], books->settled[slot]);
        books->settled[slot] = purser->settled[slot];
    }
    purser->knows_due = vmfs_doubts_are_due(books);
}

static int
read_books(struct purser *purser, struct vmfs_logbooks **ret_books)
{
    int error = vmfs_logbooks_read(purser->vol->queue, &purser->vol->super, ret_books);
    if (!error)
        share_settled(purser, *ret_books);
    return error;
}

/* Adds the next visit to 'books'.  It must not overwrite the evidence of a revert. */
static int
count_visit(struct purser *purser, struct vmfs_logbooks *books, struct visit_memory *next)
{
    uint64_t count = vmfs_logbooks_visits(books, purser->slot, next->host);
    if (purser->has_visited && count && count < next->count) {
        lockspace_give_up(purser->vol->ls, BOT_EREVERTED,
                          "the LUN has gone back in time, as when the array reverts it to a "
                          "snapshot: it lacks what this host had written");
        return BOT_EREVERTED;
    }

    /* If a revert has removed the visit, the lock layer notices that. */
    if (purser->has_visited && !count)
        books->has_gap = true;

    next->slot = (uint16_t)purser->slot;
    next->count = MAX_OF(next->count, count) + 1;
    next->era = books->era = MAX_OF(next->era, books->era);
    next->is_reverted = false;

    struct vmfs_visit visit = { .count = next->count };
    memcpy(visit.host, next->host, sizeof visit.host);
    vmfs_logbooks_visit(books, purser->slot, visit);
    return 0;
}

/* With 'writing': writes our logbook, with a visit and with 'cause' unless that is 0. */
static int
write_book(struct purser *purser, enum vmfs_doubt_cause cause)
{
    struct vmfs_volume *vol = purser->vol;

    /* An earlier write that landed after this one would look like a revert. */
    if (!lockspace_has_landed(vol->ls))
        return -EAGAIN;

    CLEANUP_FREE struct vmfs_logbooks *books = NULL;
    int error = read_books(purser, &books);
    if (error)
        return error;

    struct visit_memory next = purser->memory;
    if (cause == VMFS_DOUBT_REVERT)
        next.era = MAX_OF(next.era + 1, wall_ns());
    if (cause)
        vmfs_logbooks_add(books, purser->slot, &(struct vmfs_doubt){ cause }, 1, wall_ns());
    error = purser->path ? count_visit(purser, books, &next) : 0;
    if (error)
        return error;

    error = vmfs_logbooks_write(vol->queue, &vol->super, books, purser->slot);
    if (error)
        return error;

    purser->memory = next;
    purser->has_visited = true;
    purser->knows_due = vmfs_doubts_are_due(books);
    return 0;
}

/* --- the memory ------------------------------------------------------------------------------- */

/* Only one thread calls this at a time.  A hung system disk must not hold up the others. */
static int
remember(struct purser *purser)
{
    pthread_mutex_lock(&purser->writing);
    struct visit_memory memory = purser->memory;
    pthread_mutex_unlock(&purser->writing);

    memory.is_reverted = vmfs_check(purser->vol) == BOT_EREVERTED;
    return purser->path ? visit_store(purser->path, &memory) : 0;
}

static int
visit(struct purser *purser)
{
    if (!purser->path)
        return 0;

    pthread_mutex_lock(&purser->writing);
    int error = write_book(purser, 0);
    pthread_mutex_unlock(&purser->writing);
    return error ? error : remember(purser);
}

static int
look_for_revert(struct purser *purser)
{
    CLEANUP_FREE struct vmfs_logbooks *books = NULL;
    int error = read_books(purser, &books);
    if (error || !visit_finds_revert(&purser->memory, books))
        return error;

    log_err("volume %s: its LUN has gone back in time since this host last had it mounted, so its "
            "guests start only by hand; see \"An array snapshot was reverted\" in the runbooks",
            purser->vol->super.label);

    SCOPED_LOCK(&purser->writing);
    return write_book(purser, VMFS_DOUBT_REVERT);
}

/* --- doubts ----------------------------------------------------------------------------------- */

static bool
is_stopped(struct purser *purser)
{
    SCOPED_LOCK(&purser->mutex);
    return purser->is_stopped;
}

static bool
is_still_due(void *arg)
{
    struct purser *purser = arg;
    if (is_stopped(purser))
        return false;

    CLEANUP_FREE struct vmfs_logbooks *books = NULL;
    return read_books(purser, &books) != 0 || vmfs_doubts_are_due(books);
}

static int
settle_all(struct purser *purser)
{
    SCOPED_LOCK(&purser->settling);

    CLEANUP_FREE struct vmfs_logbooks *books = NULL;
    int error = read_books(purser, &books);
    if (error || !vmfs_doubts_are_due(books))
        return error;

    error = vmfs_doubts_note_all(purser->vol, books, is_still_due, purser);
    if (error || is_stopped(purser))
        return error; /* they stay due */

    for (unsigned slot = 0; slot < books->count; slot++)
        for (unsigned i = 0; i < books->of[slot].doubt_count; i++)
            books->settled[slot] = MAX_OF(books->settled[slot], books->of[slot].doubts[i].serial);
    share_settled(purser, books);

    SCOPED_LOCK(&purser->writing);
    return write_book(purser, 0);
}

static uint64_t
growth(uint64_t before, uint64_t now)
{
    return now > before ? now - before : 0;
}

/* With 'writing': puts all guests in doubt if much damage was found since the last call. */
static int
judge_damage(struct purser *purser, uint64_t damaged, bool is_foreign)
{
    uint64_t healed = atomic_load(&purser->vol->healed);
    uint64_t blocks = growth(purser->healed, healed) + growth(purser->damaged, damaged);

    if (blocks >= OVERWRITTEN_BLOCKS || (is_foreign && !purser->is_foreign)) {
        log_err("volume %s: a part of its LUN was overwritten, so its guests start only by hand; "
                "see \"A guest in doubt\" in the runbooks",
                purser->vol->super.label);
        int error = write_book(purser, VMFS_DOUBT_OVERWRITTEN);
        if (error)
            return error;
    }

    purser->healed = healed;
    purser->damaged = damaged;
    purser->is_foreign = is_foreign;
    return 0;
}

/* Healing removes the evidence, so a start or an unmount must not come before the next round. */
static int
judge_healed(struct purser *purser)
{
    uint64_t healed = atomic_load(&purser->vol->healed);
    if (healed < OVERWRITTEN_BLOCKS)
        return 0;

    SCOPED_LOCK(&purser->writing);
    if (growth(purser->healed, healed) < OVERWRITTEN_BLOCKS)
        return 0;
    return judge_damage(purser, purser->damaged, purser->is_foreign);
}

int
purser_settle(struct vmfs_inode *folder)
{
    struct vmfs_volume *vol = vmfs_inode_volume(folder);
    struct purser *purser = purser_of(vol);
    if (!purser)
        return 0;

    int error = judge_healed(purser);
    if (error)
        return error;
    if (vmfs_inode_number(folder) == vmfs_root(vol))
        return settle_all(purser);

    CLEANUP_FREE struct vmfs_logbooks *books = NULL;
    error = read_books(purser, &books);
    return error ? error : vmfs_doubts_note(folder, books);
}

int
purser_settle_known(struct vmfs_inode *folder)
{
    const struct purser *purser = purser_of(vmfs_inode_volume(folder));
    return purser && purser->knows_due ? purser_settle(folder) : 0;
}

uint64_t
purser_settled(struct vmfs_volume *vol)
{
    struct purser *purser = purser_of(vol);
    if (!purser)
        return 0;

    SCOPED_LOCK(&purser->mutex);
    uint64_t sum = 0;
    for (unsigned slot = 0; slot < VMFS_SLOTS_MAX; slot++)
        sum += purser->settled[slot];
    return sum;
}

int
purser_scrubbed(struct vmfs_volume *vol, uint64_t damaged, bool is_foreign)
{
    struct purser *purser = purser_of(vol);
    if (!purser)
        return 0;

    pthread_mutex_lock(&purser->writing);
    int error = judge_damage(purser, damaged, is_foreign);
    pthread_mutex_unlock(&purser->writing);

    purser_wake(vol);
    return error;
}

/* --- the thread ------------------------------------------------------------------------------- */

static int
do_round(struct purser *purser)
{
    pthread_mutex_lock(&purser->writing);
    int judged = judge_damage(purser, purser->damaged, purser->is_foreign);
    pthread_mutex_unlock(&purser->writing);

    /* A visit has read the logbooks already. */
    int visited = visit(purser);
    bool may_be_due = !purser->path || visited || purser->knows_due;
    int settled = may_be_due ? settle_all(purser) : 0;
    if (judged)
        return judged;
    return settled ? settled : visited;
}

static void
tell_failure(struct purser *purser, int error)
{
    if (error && error != purser->failure)
        log_warn("volume %s: its logbook, or this host's record of it, cannot be updated: %s",
                 purser->vol->super.label, bot_strerror(error));
    purser->failure = error;
}

static bool
can_write(const struct purser *purser)
{
    return !vmfs_check(purser->vol) && !lockspace_is_suspended(purser->vol->ls);
}

/* Returns false when the thread is to end. */
static bool
rest(struct purser *purser)
{
    const struct timespec until = clock_monotonic_after_ms(PURSER_MS);
    int error = 0;

    SCOPED_LOCK(&purser->mutex);
    while (!purser->is_woken && !purser->is_stopped && !error)
        error = pthread_cond_clockwait(&purser->changed, &purser->mutex, CLOCK_MONOTONIC, &until);
    purser->is_woken = false;
    return !purser->is_stopped;
}

static void *
run(void *arg)
{
    struct purser *purser = arg;

    do {
        if (can_write(purser))
            tell_failure(purser, do_round(purser));
    } while (!vmfs_check(purser->vol) && rest(purser));

    if (can_write(purser)) {
        tell_failure(purser, judge_healed(purser));
        tell_failure(purser, visit(purser));
    }
    if (vmfs_check(purser->vol) == BOT_EREVERTED)
        tell_failure(purser, remember(purser));
    return NULL;
}

static void
purser_free(struct purser *purser)
{
    pthread_cond_destroy(&purser->changed);
    pthread_mutex_destroy(&purser->mutex);
    pthread_mutex_destroy(&purser->writing);
    pthread_mutex_destroy(&purser->settling);
    free(purser->path);
    free(purser);
}

int
purser_start(struct vmfs_volume *vol, const char *memory, const uint8_t host[16])
{
    if (vol->read_only)
        return 0;

    struct purser *purser = malloc(sizeof *purser);
    if (!purser)
        return -ENOMEM;
    *purser = (struct purser){
        .vol = vol,
        .slot = lockspace_self(vol->ls).slot,
        .path = memory ? strdup(memory) : NULL,
        .settling = PTHREAD_MUTEX_INITIALIZER,
        .writing = PTHREAD_MUTEX_INITIALIZER,
        .mutex = PTHREAD_MUTEX_INITIALIZER,
        .changed = PTHREAD_COND_INITIALIZER,
    };

    int error = memory && !purser->path ? -ENOMEM : 0;
    if (purser->path) {
        purser->memory = visit_load(memory, visit_identity(&vol->super), host);
        error = look_for_revert(purser);
    }
    if (!error)
        error = -pthread_create(&purser->thread, NULL, run, purser);
    if (error) {
        purser_free(purser);
        return error;
    }

    vmfs_mounted_of(vol)->purser = purser;
    return 0;
}

void
purser_wake(struct vmfs_volume *vol)
{
    struct purser *purser = purser_of(vol);
    if (!purser)
        return;

    SCOPED_LOCK(&purser->mutex);
    purser->is_woken = true;
    pthread_cond_signal(&purser->changed);
}

void
purser_stop(struct vmfs_volume *vol)
{
    struct purser *purser = purser_of(vol);
    if (!purser)
        return;

    pthread_mutex_lock(&purser->mutex);
    purser->is_stopped = true;
    pthread_cond_signal(&purser->changed);
    pthread_mutex_unlock(&purser->mutex);

    pthread_join(purser->thread, NULL);
    vmfs_mounted_of(vol)->purser = NULL;
    purser_free(purser);
}
