/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The paths of a queue, and who may use one now.
 *
 *      command     take --> SG_IO over it ... --> give back
 *                   '- at most BLOCK_PATH_COMMANDS at once: the next one takes another path, or waits
 *
 * A path that has fallen silent keeps what was sent over it: the kernel lets SG_IO wait for 7 s at least, whatever time-out it was given
 * (BLK_MIN_SG_TIMEOUT), and longer while it tries to recover the path.  So each path has workers enough, and those that are stuck
 * on one are no others' loss.  One that is late with an answer comes last.
 *
 *      there --- the kernel has deleted it, and the multipath device has it no more ---> gone: its place is free for the next one
 *
 * A path that was away for long (dev_loss_tmo) comes back as another device.  The old one keeps its number as long as it is open, so it is
 * closed, once no command uses it.
 */
#include "lun/block/block.h"

#include "base/clock.h"
#include "base/scope.h"

#include <assert.h>
#include <errno.h>
#include <stdatomic.h>
#include <string.h>

#define WAIT_MS 50

/* --- registrations that the kernel has ---------------------------------------------------------------------------------- */

int
block_path_opens(struct block_queue *q, unsigned path)
{
    struct block_lun *lun = (struct block_lun *)q->queue.lun;
    SCOPED_LOCK(&q->mutex);
    for (int number = 0; number < BLOCK_LATE_MAX; number++) {
        uint64_t until_ns = lun->late_keys[number].until_ns;
        if (until_ns <= clock_now_ns() && atomic_compare_exchange_strong(&lun->late_keys[number].until_ns, &until_ns, UINT64_MAX)) {
            lun->late_keys[number].device = q->paths[path].device;
            return number;
        }
    }
    return -EBUSY;
}

void
block_path_opened(struct block_queue *q, int number, bool is_lost)
{
    ((struct block_lun *)q->queue.lun)->late_keys[number].until_ns = is_lost ? lost_command(&q->lost, block_lost_ms(q), clock_now_ns()) : 0;
}

static bool
is_opened_late(const struct block_queue *q, const struct block_path *p)
{
    const struct block_lun *lun = (const struct block_lun *)q->queue.lun;
    bool late = false;
    for (unsigned number = 0; number < BLOCK_LATE_MAX; number++)
        late = late || (lun->late_keys[number].device == p->device && lun->late_keys[number].until_ns > clock_now_ns());
    return late && block_path_is_there(p);
}

uint32_t
block_path_late_keys(struct block_queue *q)
{
    SCOPED_LOCK(&q->mutex);
    uint32_t late = 0;
    for (unsigned path = 0; path < q->path_count; path++)
        late |= (uint32_t)is_opened_late(q, &q->paths[path]) << path;
    return late;
}

/* --- who uses one -------------------------------------------------------------------------------------------------------- */

static bool
may_carry(const struct block_path *p, bool strict)
{
    return p->up && p->fd >= 0 && (p->allowed || !strict);
}

/* 0: the best ones. */
static unsigned
rank_of(const struct block_path *p)
{
    return (p->standby ? 2u : 0u) + (p->late > 0);
}

/* The next path behind 'after' in order of preference (-1: the first), those that are late with an answer last, and those in standby behind them.
 * -1: none; then '*ret_full' says whether one has only too much to do. */
static int
choose(const struct block_queue *q, int after, bool strict, bool *ret_full)
{
    *ret_full = false;
    for (unsigned rank = 0; rank < 4; rank++) {
        bool passed = after < 0;
        for (unsigned n = 0; n < q->path_count; n++) {
            unsigned path = (q->preferred + n) % q->path_count;
            const struct block_path *p = &q->paths[path];
            bool can = passed && may_carry(p, strict) && !(strict && is_opened_late(q, p));
            bool full = p->commands >= BLOCK_PATH_COMMANDS;
            if (can && !full && rank_of(p) == rank)
                return (int)path;
            *ret_full = *ret_full || (can && full);
            passed = passed || path == (unsigned)after;
        }
    }
    return -1;
}

static void
wait_a_little(struct block_queue *q)
{
    struct timespec until = clock_monotonic_after_ms(WAIT_MS);
    (void)pthread_cond_timedwait(&q->changed, &q->mutex, &until);
}

/* Whether a path answers, and has yet to be let in. */
static bool
is_shut(const struct block_queue *q)
{
    bool shut = false;
    for (unsigned path = 0; path < q->path_count; path++)
        shut = shut || (may_carry(&q->paths[path], false) && !q->paths[path].allowed);
    return shut;
}

int
block_path_take(struct block_queue *q, int after, enum block_use use, uint64_t until_ns)
{
    SCOPED_LOCK(&q->mutex);
    for (;;) {
        bool full;
        int path = choose(q, after, use != BLOCK_ASK, &full);
        if (path >= 0) {
            q->paths[path].commands++;
            if (after < 0)
                q->preferred = (unsigned)path;
            return path;
        }
        if (use == BLOCK_CHANGE_NOW && !full && is_shut(q))
            return -EAGAIN;
        if ((after >= 0 && !full) || clock_now_ns() + WAIT_MS * NS_PER_MS >= until_ns)
            return -ETIMEDOUT;
        wait_a_little(q);
    }
}

int
block_path_take_this(struct block_queue *q, unsigned path, uint64_t until_ns)
{
    SCOPED_LOCK(&q->mutex);
    struct block_path *p = &q->paths[path];
    while (may_carry(p, false) && p->commands >= BLOCK_PATH_COMMANDS) {
        if (clock_now_ns() + WAIT_MS * NS_PER_MS >= until_ns)
            return -ETIMEDOUT;
        wait_a_little(q);
    }
    if (!may_carry(p, false))
        return -ENODEV;
    p->commands++;
    return 0;
}

void
block_path_give_back(struct block_queue *q, unsigned path)
{
    SCOPED_LOCK(&q->mutex);
    assert(q->paths[path].commands > 0);
    q->paths[path].commands--;
    pthread_cond_broadcast(&q->changed);
}

/* --- what is heard of one ------------------------------------------------------------------------------------------------ */

void
block_path_note(struct block_queue *q, unsigned path, bool answered)
{
    SCOPED_LOCK(&q->mutex);
    struct block_path *p = &q->paths[path];
    if (answered || !p->up)
        return;                     /* what comes back does so in block_watch.c alone */
    p->up = false;
    p->allowed = false;
    p->key = 0;
    p->key_is_sure = false;
}

void
block_path_heard(struct block_queue *q, unsigned path, const struct cdb *cdb, const struct scsi_outcome *o)
{
    SCOPED_LOCK(&q->mutex);
    if (o->kind == SCSI_STANDBY && q->preferred == path)
        q->preferred = (path + 1) % q->path_count;
    if (o->kind == SCSI_STANDBY || (o->kind == SCSI_DONE && cdb_needs_active_path(cdb->bytes)))
        q->paths[path].standby = o->kind == SCSI_STANDBY;
}

void
block_path_attention(struct block_queue *q, unsigned path, const struct scsi_outcome *o)
{
    SCOPED_LOCK(&q->mutex);
    if (o->events & (1u << LUN_EVENT_REGISTRATIONS_LOST | 1u << LUN_EVENT_RESET))
        q->paths[path].key_is_sure = false;
}

/* --- which there are ----------------------------------------------------------------------------------------------------- */

static bool
has(const struct block_paths *found, dev_t device)
{
    for (unsigned n = 0; n < found->count; n++)
        if (found->devices[n] == device)
            return true;
    return false;
}

bool
block_path_is_there(const struct block_path *p)
{
    return p->node[0] != '\0';
}

/* The place of the path 'device', or a free one, or the next one; BLOCK_PATHS_MAX: there is none. */
static unsigned
find_place(const struct block_queue *q, dev_t device)
{
    unsigned place = q->path_count;
    for (unsigned path = q->path_count; path-- > 0;) {
        const struct block_path *p = &q->paths[path];
        if (block_path_is_there(p) && p->device == device)
            return path;
        if (!block_path_is_there(p))
            place = path;
    }
    return place;
}

static void
add(struct block_queue *q, const struct block_paths *found)
{
    for (unsigned n = 0; n < found->count; n++) {
        unsigned path = find_place(q, found->devices[n]);
        if (path == BLOCK_PATHS_MAX || (path < q->path_count && block_path_is_there(&q->paths[path])))
            continue;
        struct block_path *p = &q->paths[path];
        *p = (struct block_path){ .device = found->devices[n], .fd = -1 };
        memcpy(p->node, found->nodes[n], sizeof p->node);
        q->path_count = MAX_OF(q->path_count, path + 1);
    }
}

/* Frees the places of those that are gone, and tells which; their descriptors go to 'fds'. */
static uint32_t
drop(struct block_queue *q, const struct block_paths *found, int fds[BLOCK_PATHS_MAX])
{
    uint32_t dropped = 0;
    for (unsigned path = 0; path < q->path_count; path++) {
        struct block_path *p = &q->paths[path];
        if (!block_path_is_there(p) || p->up || p->commands > 0 || p->tested || is_opened_late(q, p) || has(found, p->device))
            continue;
        fds[path] = p->fd;
        *p = (struct block_path){ .fd = -1 };
        dropped |= 1u << path;
    }
    return dropped;
}

uint32_t
block_path_set(struct block_queue *q, const struct block_paths *found)
{
    int fds[BLOCK_PATHS_MAX];
    pthread_mutex_lock(&q->mutex);
    uint32_t dropped = drop(q, found, fds), gone = dropped;
    add(q, found);
    for (unsigned path = 0; path < q->path_count; path++)
        if (block_path_is_there(&q->paths[path]))
            gone &= ~(1u << path);
    pthread_mutex_unlock(&q->mutex);
    for (unsigned path = 0; path < BLOCK_PATHS_MAX; path++)
        if (dropped >> path & 1 && fds[path] >= 0)
            close(fds[path]);
    return gone;
}
