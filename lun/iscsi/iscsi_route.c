/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which path a command takes.  Plain reads and writes of the data queue are spread over the best
 * paths (spread_step.h).  Everything else keeps to the preferred one while that works.
 *
 * An array reports a cached write that it has lost to the session that sent it.  So a flush goes
 * over every path that has carried a write since its last one.
 *
 * A RESERVE(6) ends with its session, and no other session is told.  So what is sent 'once' under
 * it takes that session or none.
 */
#include "lun/iscsi/iscsi_part.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/iscsi/iscsi_flight.h"
#include "lun/iscsi/spread_step.h"

#define ENGAGED_NS (20 * NS_PER_MS)
#define LATENCY_VALID_NS NS_PER_S /* then a path that was slow is tried again */
#define LATENCY_SAMPLES 64U
#define STALLED_NS (50 * NS_PER_MS)

static bool
is_spread(const struct iscsi_queue *q, const struct iscsi_part *part)
{
    const struct lun_io *io = part->owner->io;
    return q->spreads && !q->reserve6 && (io->op == LUN_READ || io->op == LUN_WRITE) && !io->once &&
           !io->fua;
}

static uint64_t
latency_of(const struct iscsi_path *path, uint64_t now_ns)
{
    const struct iscsi_flight *oldest = path->session.oldest;
    if (oldest && path->session.last_reply_ns + STALLED_NS < now_ns)
        return now_ns - oldest->sent_ns;
    return path->timed_ns + LATENCY_VALID_NS > now_ns ? path->latency_ns : 0;
}

/* Chooses among the paths in the mask 'best', and counts the part's bytes there.  Returns -1 if
 * none has room. */
static int
spread(struct iscsi_queue *q, struct iscsi_part *part, uint32_t best, uint64_t now_ns)
{
    const struct iscsi_lane *here = iscsi_lane_here(q);
    struct spread_path paths[ISCSI_PATHS_MAX];
    int own = -1; /* the first usable path, preferably one of this lane */

    for (unsigned turn = 0; turn < q->path_count; turn++) {
        unsigned n = (q->preferred + turn) % q->path_count;
        const struct iscsi_path *path = &q->paths[n];
        paths[n] = (struct spread_path){
            .is_usable = ((best >> n) & 1) && iscsi_path_has_room(path),
            .is_engaged = path->lane != here && path->lane->watched_ns + ENGAGED_NS > now_ns,
            .bytes = path->bytes,
            .latency_ns = latency_of(path, now_ns),
        };
        if (!paths[n].is_usable)
            continue;
        if (part->route == path)
            return (int)n; /* another lane has chosen */
        if (own < 0 || (path->lane == here && q->paths[own].lane != here))
            own = (int)n;
    }

    iscsi_route_end(part);
    if (own < 0)
        return -1;

    for (unsigned n = 0; n < q->path_count && q->paths[own].lane != here; n++)
        paths[n].is_engaged = false; /* it changes threads anyway */
    unsigned chosen = spread_choose(paths, q->path_count, (unsigned)own, part->length);
    part->route = &q->paths[chosen];
    part->route->bytes += part->length;
    return (int)chosen;
}

/* Whether path 'n' can be taken now; 'strict': only if it may carry writes. */
static bool
may_take(const struct iscsi_queue *q, unsigned n, bool strict)
{
    const struct iscsi_path *path = &q->paths[n];
    return iscsi_path_has_room(path) && (path->allowed || !strict);
}

bool
iscsi_route_is_reserved(const struct iscsi_queue *q, const struct iscsi_part *part)
{
    const struct lun_io *io = part->owner->io;
    return q->reserver && io->once &&
           (io->op == LUN_READ || io->op == LUN_WRITE || io->op == LUN_RELEASE6);
}

/* Whether only new sessions are up.  The heartbeat thread admits them, and waits for a lock
 * change. */
static bool
awaits_admission(const struct iscsi_queue *q)
{
    bool awaits = false;
    for (const struct iscsi_path *path = q->paths; path < q->paths + q->path_count; path++) {
        if (iscsi_path_is_up(path) && path->allowed)
            return false;
        awaits = awaits || (iscsi_path_is_up(path) && !path->given_up);
    }
    return awaits;
}

bool
iscsi_route_must_restart(const struct iscsi_queue *q, const struct iscsi_part *part)
{
    const struct lun_io *io = part->owner->io;
    if (iscsi_route_is_reserved(q, part))
        return !iscsi_path_is_up(q->reserver) || q->reserver->session.lives != q->reserver_life;
    return io->once && (io->op == LUN_RESERVE6 || io->op == LUN_RESET) && awaits_admission(q);
}

int
iscsi_route_choose(struct iscsi_queue *q, struct iscsi_part *part, uint64_t now_ns)
{
    if (iscsi_route_is_reserved(q, part))
        return iscsi_path_has_room(q->reserver) ? (int)(q->reserver - q->paths) : -1;

    uint32_t best = is_spread(q, part) ? iscsi_alua_best_paths(q) : 0;
    if (best && !iscsi_path_is_up(&q->paths[q->preferred]))
        q->preferred = (unsigned)__builtin_ctz(best);
    if (best)
        return spread(q, part, best, now_ns);

    if (part->only_path >= 0)
        return may_take(q, (unsigned)part->only_path, false) ? part->only_path : -1;

    for (unsigned n = 0; n < q->path_count; n++) {
        unsigned path = (q->preferred + n) % q->path_count;
        if (may_take(q, path, true) && !iscsi_queue_passes_by(q, path)) {
            if (!iscsi_path_is_up(&q->paths[q->preferred]))
                q->preferred = path;
            return (int)path;
        }
    }

    /* A read may also take a path that must not carry writes. */
    for (unsigned n = 0; n < q->path_count && iscsi_is_read(part->command.op); n++)
        if (may_take(q, n, false) && !iscsi_queue_passes_by(q, n))
            return (int)n;
    return -1;
}

void
iscsi_route_done(const struct iscsi_part *part)
{
    struct iscsi_queue *q = part->owner->queue;
    struct iscsi_path *path = &q->paths[part->path];
    uint64_t now_ns = path->session.last_reply_ns;

    if (part->command.op == LUN_RESERVE6) {
        q->reserver = path;
        q->reserver_life = path->session.lives;
    }

    if (part->command.op == LUN_WRITE)
        path->writes++;
    if (part->command.op == LUN_FLUSH)
        path->flushed = MAX_OF(path->flushed, part->covers);
    if (!part->route)
        return;

    /* A moving average, which starts anew if its last sample is old. */
    uint64_t earlier = path->timed_ns + LATENCY_VALID_NS > now_ns ? LATENCY_SAMPLES - 1 : 0;
    path->latency_ns = (earlier * path->latency_ns + (now_ns - part->sent_ns)) / (earlier + 1);
    path->timed_ns = now_ns;
}

void
iscsi_route_end(struct iscsi_part *part)
{
    if (part->route)
        part->route->bytes -= part->length;
    part->route = NULL;
}

uint32_t
iscsi_route_unflushed(const struct iscsi_queue *q)
{
    uint32_t paths = 0;
    for (unsigned n = 0; q->spreads && !q->reserve6 && n < q->path_count; n++)
        if (n != q->preferred && q->paths[n].allowed && q->paths[n].flushed < q->paths[n].writes)
            paths |= 1U << n;
    return q->queue.lun->info.volatile_cache ? paths : 0;
}
