/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for backup and restore.  The work is done by botella-backup processes. */
#include "daemon/parts.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "daemon/backup/backup_worker.h"
#include "daemon/inventory/inventory.h"

#include <string.h>

static const char *const calls[] = {
    "backup.run",          "backup.guest",   "backup.list",   "backup.verify",  "backup.prune",
    "backup.copy",         "backup.restore", "zone.restore",  "job.work",       "target.test",
    "backup.cluster",      "drill.run",      "drill.backup",  "drill.failover", "drill.rehearse",
    "backup.look",         "backup.assign",  "backup.accept", "backup.repair",  "backup.sums",
    "backup.release_sums",
};

static void
tell_backup(struct agent *agent, const json_t *args, json_t *progress, json_t *report)
{
    json_t *body = json_copy(report);
    json_object_set(body, "target", json_object_get(args, "to"));
    json_object_set(body, "session", json_object_get(progress, "session"));
    if (json_flag(report, "ok"))
        agent_event(agent, EVENT_BACKUP_DONE, body);
    else
        agent_event(agent, EVENT_BACKUP_FAILED, body);
}

static void
refresh_guest(struct agent *agent, const json_t *report)
{
    inventory_refresh(agent->inventory, json_str(report, "volume_uuid"), json_str(report, "guest"));
}

static void
tell_restore(struct agent *agent, enum event_kind kind, json_t *report)
{
    refresh_guest(agent, report);
    agent_event(agent, kind, json_copy(report));
}

static void
observe(struct agent *agent, const json_t *args, json_t *progress)
{
    json_t *finished = json_object_get(progress, "finished");
    json_t *restoring = json_object_get(progress, "restoring");
    json_t *restored = json_object_get(progress, "restored");
    json_t *repaired = json_object_get(progress, "repaired");
    json_t *copied = json_object_get(progress, "copied"); /* a test copy, which is no event */

    /* Another host reports the guests that were passed on to it. */
    if (finished && json_says(finished, "host", agent->host.name))
        tell_backup(agent, args, progress, finished);

    if (copied)
        refresh_guest(agent, copied);
    if (repaired)
        agent_event(agent, EVENT_GUEST_REPAIRED, json_copy(repaired));
    if (restoring)
        tell_restore(agent, EVENT_GUEST_RESTORING, restoring);
    if (restored)
        tell_restore(agent, EVENT_GUEST_RESTORED, restored);
}

static void
close_part(void *self)
{
    backup_workers_close(self);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct backup_workers *workers;
    int error = backup_workers_open(agent, observe, &workers);
    if (error)
        return error;

    for (size_t i = 0; !error && i < ARRAY_SIZE(calls); i++)
        error = rpc_verbs_add(agent->verbs, calls[i], backup_worker_handle, workers);
    if (!error)
        error = rpc_verbs_add(agent->verbs, "backup.disk", backup_disk_handle, agent);

    if (error)
        backup_workers_close(workers);
    else
        *ret_self = workers;
    return error;
}

const struct agent_part part_backup = { .name = "backup", .open = open_part, .close = close_part };
