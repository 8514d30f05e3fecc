/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps the ALUA state of each path of a queue, and prefers an active/optimized path.  The state
 * only orders the paths: whether one may carry a command is decided in iscsi_route.c.
 */
#include "lun/iscsi/iscsi_queue.h"

#include "base/clock.h"
#include "base/scope.h"

#define REFRESH_NS (30 * NS_PER_S) /* not every array announces a change */
#define RETRY_NS (500 * NS_PER_MS)

static void
on_report(struct iscsi_command *command, const struct scsi_outcome *o)
{
    struct iscsi_path *path = CONTAINER_OF(command, struct iscsi_path, alua.command);
    struct iscsi_alua *alua = &path->alua;
    alua->answered = true;
    if (o->kind == SCSI_DONE)
        alua->state = alua_group_state(alua->data, o->transferred, path->session.port_group);
    if (o->kind == SCSI_BUSY || o->kind == SCSI_ATTENTION ||
        (o->kind == SCSI_DONE && alua->state == ALUA_TRANSITIONING))
        alua->due_ns = MIN_OF(alua->due_ns, clock_now_ns() + RETRY_NS);
}

static void
ask(struct iscsi_path *path, uint64_t now_ns)
{
    struct iscsi_alua *alua = &path->alua;
    alua->iov = (struct iovec){ alua->data, sizeof alua->data };
    alua->command = (struct iscsi_command){
        .cdb = cdb_report_port_groups(sizeof alua->data),
        .op = LUN_CHECK,
        .iov = &alua->iov,
        .iovcnt = 1,
        .done = on_report,
    };
    bool sent = iscsi_session_send(&path->session, &alua->command) == 0;
    alua->due_ns = now_ns + (sent ? REFRESH_NS : RETRY_NS);
}

/* Lower is better; paths of an array without ALUA are all equal. */
static unsigned
cost(const struct iscsi_path *path)
{
    switch (path->alua.state) {
    case ALUA_NON_OPTIMIZED:
        return 1;
    case ALUA_INACTIVE:
    case ALUA_TRANSITIONING:
        return 2;
    default:
        return 0;
    }
}

static void
prefer_best(struct iscsi_queue *q)
{
    for (unsigned n = 0; n < q->path_count; n++) {
        const struct iscsi_path *path = &q->paths[n];
        if (path->alua.state != ALUA_UNKNOWN && cost(path) < cost(&q->paths[q->preferred]) &&
            iscsi_path_is_up(path) && path->allowed && !path->session.standby)
            q->preferred = n;
    }
}

bool
iscsi_alua_is_pending(const struct iscsi_queue *q, unsigned path)
{
    const struct iscsi_path *p = &q->paths[path];
    return q->path_count > 1 && p->session.port_group >= 0 && !p->alua.answered;
}

uint32_t
iscsi_alua_best_paths(const struct iscsi_queue *q)
{
    uint32_t by_cost[3] = { 0 };
    for (unsigned n = 0; n < q->path_count; n++) {
        const struct iscsi_path *path = &q->paths[n];
        if (iscsi_path_is_up(path) && path->allowed && !path->session.standby &&
            !iscsi_alua_is_pending(q, n))
            by_cost[cost(path)] |= 1U << n;
    }
    return by_cost[0] ? by_cost[0] : by_cost[1];
}

uint64_t
iscsi_alua_tick(struct iscsi_queue *q, uint64_t now_ns)
{
    uint64_t wake = UINT64_MAX;
    bool changed = false; /* on one path: then probably on all */
    if (q->path_count < 2)
        return wake;
    for (unsigned n = 0; n < q->path_count; n++) {
        changed |= q->paths[n].session.access_changed;
        q->paths[n].session.access_changed = false;
    }
    for (unsigned n = 0; n < q->path_count; n++) {
        struct iscsi_path *path = &q->paths[n];
        if (!iscsi_path_is_up(path) || path->session.port_group < 0)
            continue;
        if (changed)
            path->alua.due_ns = now_ns;
        if (!path->alua.command.flight && now_ns >= path->alua.due_ns && iscsi_path_claim(q, n))
            ask(path, now_ns);
        if (!path->alua.command.flight && path->lane == iscsi_lane_here(q))
            wake = MIN_OF(wake, path->alua.due_ns);
    }
    if (!q->reserve6)
        prefer_best(q);
    return wake;
}
