/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/snapshots/hooks.h"

#include "base/file.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/calls/calls.h"
#include "daemon/inventory/inventory.h"
#include "daemon/settings/pairings.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/files/guest_snapshot.h"
#include "sites/arrival.h"

#include <errno.h>
#include <string.h>

static struct agent *
agent_of(const struct change *change)
{
    return ((const struct snapshot_op *)change)->context;
}

struct news {
    enum event_kind kind;
    json_t *values;
};

static int
tell_step(struct change *change, void *arg)
{
    const struct news *news = arg;
    calls_event(agent_of(change)->calls, change->op.request, news->kind,
                json_deep_copy(news->values));
    return 0;
}

static void
tell(struct snapshot_op *s, enum snapshot_event event, const char *what)
{
    static const enum event_kind kinds[] = {
        [SNAPSHOT_TAKEN] = EVENT_GUEST_SNAPSHOT,
        [SNAPSHOT_DELETED] = EVENT_GUEST_SNAPSHOT_DELETED,
        [SNAPSHOT_ROLLED_BACK] = EVENT_GUEST_ROLLBACK,
        [SNAPSHOT_CLONED] = EVENT_GUEST_CLONED,
        [SNAPSHOT_SUSPENDED] = EVENT_GUEST_SUSPENDED,
    };
    struct change *change = &s->change;
    json_auto_t *values =
        what ? notice_values("guest", change->name, "volume", s->home->label, "what", what)
             : notice_values("guest", change->name, "volume", change->volume, "memory_bytes",
                             json_number(change->op.result, "memory_bytes"));
    if (event == SNAPSHOT_ROLLED_BACK)
        json_object_set(values, "changes", change->written);
    (void)change_call(change, tell_step, &(struct news){ kinds[event], values });
}

static int
reach_step(struct change *change, void *host)
{
    const struct agent *agent = agent_of(change);
    return agent_is_connected(agent, host) && !agent_is_silent(agent, host) ? 0 : -ENOTCONN;
}

static bool
reaches(struct snapshot_op *s, const char *host)
{
    return strcmp(host, s->host) == 0 || !change_call(&s->change, reach_step, (void *)host);
}

static int
hold_step(struct change *change, void *volume)
{
    const struct inventory_table *table = inventory_table(agent_of(change)->inventory);
    const struct inventory_entry *entry = inventory_table_find(table, volume, change->name);
    return entry && inventory_holds(table, entry, table->self) ? BOT_ERUNNING : 0;
}

static bool
holds(struct snapshot_op *s)
{
    return change_call(&s->change, hold_step, (void *)s->home->uuid) == BOT_ERUNNING;
}

static int
admit_step(struct change *change, void *volume)
{
    const char *refusal = inventory_table_refusal(agent_of(change)->known, volume, 1);
    return refusal ? op_fail(&change->op, BOT_EREFUSED, "%s", refusal) : 0;
}

static int
admit_clone(struct snapshot_op *s)
{
    return change_call(&s->change, admit_step, (void *)s->home->uuid);
}

static int
pairings_step(struct change *change, void *pairings)
{
    *(json_t **)pairings = sites_copy_pairings(agent_of(change));
    return 0;
}

static int
read_point(struct snapshot_op *s, bool for_clone)
{
    struct change *change = &s->change;
    const struct guest_snapshot snapshot = { change->volume, change->name, s->name };
    json_auto_t *record = NULL;
    json_auto_t *pairings = NULL;
    CLEANUP_FREE char *present = NULL;
    struct site_arrival arrival = { 0 };
    struct target_error cause;
    char path[PATH_MAX];
    size_t size;

    int error = change_call(change, pairings_step, (void *)&pairings);
    if (error)
        return error;
    if (guest_snapshot_record(&snapshot, &record))
        return 0; /* guest_snapshot_load() explains it */

    tree_path(path, "%s/" GUEST_CONF_NAME, change->folder);
    (void)!file_read(path, GUEST_CONF_BYTES_MAX, &present, &size);
    error = site_arrive_snapshot(for_clone ? SITE_TO_CLONE : SITE_TO_ROLL_BACK, record, pairings,
                                 present, &arrival, &cause);

    s->point_warnings = json_incref(arrival.warnings);
    s->point_conf = arrival.text;
    arrival.text = NULL;
    site_arrival_clear(&arrival);
    return error ? op_reword(&change->op, error, "%s", cause.text) : 0;
}

struct starting {
    struct snapshot_op *s;
    json_t **ret_result;
};

static void
on_started(void *arg, const struct rpc_answer *answer)
{
    const struct starting *starting = arg;
    struct change *change = &starting->s->change;
    *starting->ret_result = json_deep_copy(answer->result);

    int error = 0;
    if (answer->error)
        error = op_reword(&change->op, answer->error, "%s", answer->message);
    else if (!op_has(&change->op, "no_wait") && !json_flag(answer->result, "resumed"))
        error = op_reword(&change->op, BOT_EQEMU,
                          "guest %s has booted from its disks, as its saved memory was discarded "
                          "meanwhile",
                          change->name);
    change_reply(change, error);
}

/* Only its texts: the start's own task is not the caller's. */
static void
on_start_progress(void *arg, json_t *progress)
{
    const struct change *change = &((struct starting *)arg)->s->change;
    if (!change->abandoned && rpc_args_text(progress, "text"))
        rpc_request_progress(change->op.request, json_incref(progress));
}

static int
start_step(struct change *change, void *arg)
{
    const struct starting *starting = arg;
    json_t *args = json_pack("{s:s, s:s, s:s*, s:O*}", "guest", change->name, "volume",
                             starting->s->home->uuid, "on", rpc_args_text(change->op.args, "on"),
                             "no_wait", json_object_get(change->op.args, "no_wait"));
    rpc_verbs_call(agent_of(change)->client_verbs, "guest.start", args,
                   rpc_request_peer(change->op.request),
                   &(struct rpc_callback){ on_started, on_start_progress, arg }, NULL);
    return CHANGE_LATER;
}

static int
start(struct snapshot_op *s, json_t **ret_result)
{
    return change_call(&s->change, start_step, &(struct starting){ s, ret_result });
}

const struct snapshot_hooks snapshots_hooks = {
    .tell = tell,
    .reaches = reaches,
    .holds = holds,
    .admit_clone = admit_clone,
    .read_point = read_point,
    .foresee = snapshots_foresee,
    .start = start,
};
