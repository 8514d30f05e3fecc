/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/backup/backup_worker.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/runner.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/backup/targets.h"
#include "daemon/bin/part_bin.h"
#include "daemon/calls/caller.h"
#include "daemon/inventory/inventory.h"
#include "daemon/settings/proofs.h"
#include "daemon/peers/protocol.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define CANCEL_GRACE_MS 10000
#define OWNERS_RELEASE 7

struct child {
    struct child *next;
    struct backup_workers *workers;
    struct rpc_request *request;
    json_t *args;
    char record[40]; /* the name of its undo record */
    struct worker_look look;
};

struct backup_workers {
    struct agent *agent;
    backup_observer *observe;
    const struct target_watcher *watcher; /* NULL until botellad has started */
    backup_pairings *pairings;            /* likewise */
    struct backup_undo *undo;
    struct child *children;
    struct runner runner;
};

static bool
record_in_use(void *arg, const char *name)
{
    const struct backup_workers *workers = arg;
    for (const struct child *child = workers->children; child; child = child->next)
        if (strncmp(name, child->record, strlen(child->record)) == 0)
            return true;
    return false;
}

static void
free_child(struct child *child)
{
    struct child **link = &child->workers->children;
    while (*link != child)
        link = &(*link)->next;
    *link = child->next;
    json_decref(child->args);
    free(child);
}

struct settling {
    struct rpc_request *request;
    json_t *result;
};

static void
on_settled(void *arg)
{
    struct settling *settling = arg;
    rpc_request_result(settling->request, settling->result);
    free(settling);
}

/* Guests may have been restored: the next command must see them. */
static void
answer_settled(struct agent *agent, struct rpc_request *request, json_t *result)
{
    struct settling *settling = malloc(sizeof *settling);
    if (!settling) {
        rpc_request_result(request, result);
        return;
    }

    *settling = (struct settling){ .request = request, .result = result };
    inventory_settle(agent->inventory, NULL, on_settled, settling);
}

/* A worker that is cancelled or dies takes no look at what it has pruned. */
static void
doubt_if_cut_short(const struct child *child, const struct rpc_answer *answer)
{
    const char *verb = rpc_request_verb(child->request);
    const struct target_watcher *watcher = child->workers->watcher;
    const char *message;
    int error = answer->error ? answer->error : api_incomplete(answer->result, &message);
    if (!watcher || (error != -ECANCELED && error != BOT_EUNKNOWN))
        return;

    if (strcmp(verb, "backup.prune") == 0)
        watcher->doubt(child->workers->agent, json_str(child->args, "from"));
    else if (strcmp(verb, "backup.run") == 0 || strcmp(verb, "backup.guest") == 0)
        watcher->doubt(child->workers->agent, json_str(child->args, "to"));
}

static void
note_verification(const struct child *child, const json_t *result)
{
    const char *target = json_str(child->args, "from");
    json_int_t ok = json_number(result, "ok");
    json_int_t failed = json_number(result, "failed");
    if (strcmp(rpc_request_verb(child->request), "backup.verify") == 0 && (ok || failed))
        proofs_note(child->workers->agent, "verify", target,
                    json_pack("{s:s, s:I, s:I}", "target", target, "ok", ok, "failed", failed));
}

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    struct child *child = data;
    struct backup_workers *workers = child->workers;
    struct rpc_request *request = child->request;
    bool stopping = workers->runner.stopped;

    if (!stopping)
        doubt_if_cut_short(child, answer);
    if (!stopping && !answer->error)
        note_verification(child, answer->result);
    free_child(child);

    if (stopping)
        rpc_request_error(request, -ECANCELED, "botellad is stopping");
    else if (answer->error)
        rpc_request_error(request, answer->error == BOT_EUNKNOWN ? -EIO : answer->error, "%s",
                          answer->message);
    else if (strstr(rpc_request_verb(request), ".restore"))
        answer_settled(workers->agent, request, json_incref(answer->result));
    else
        rpc_request_result(request, json_incref(answer->result));

    if (!stopping)
        backup_undo_look(workers->undo);
}

static void
on_progress(void *data, json_t *progress)
{
    struct child *child = data;
    const json_t *look = json_object_get(progress, "look");
    if (look) {
        if (child->workers->watcher)
            child->workers->watcher->look(child->workers->agent, &child->look, look);
        json_object_del(progress, "look"); /* it is not for the caller */
        return;
    }

    char actor[CALLER_TEXT_SIZE];
    json_auto_t *seen = json_deep_copy(progress); /* its events name the caller */
    json_auto_t *name = rpc_json_text(caller_text(rpc_request_peer(child->request), actor));
    json_object_set(json_object_get(seen, "restored"), "actor", name);
    json_object_set(json_object_get(seen, "restoring"), "actor", name);
    json_object_set(json_object_get(seen, "finished"), "actor", name);
    child->workers->observe(child->workers->agent, child->args, seen);
}

json_t *
backup_worker_context(struct agent *agent)
{
    json_t *survey = bin_survey(agent);
    const char *site;
    json_t *claims;

    /* These may exceed a message. */
    json_object_del(survey, "guests");
    json_object_foreach(json_object_get(survey, "sites"), site, claims)
        json_object_clear(claims);

    json_t *volumes = volumes_encode(agent->volumes, VOLUME_WRITABLE);
    return json_pack("{s:s, s:s, s:s, s:s, s:o, s:o, s:o}", "host", agent->host.name, "host_uuid",
                     agent->host.uuid, "run_dir", agent->host.run_dir, "state_dir",
                     agent->host.state_dir, "survey", survey, "volumes", volumes, "cluster_volumes",
                     inventory_volumes(agent->inventory));
}

/* Returns the UUID that the argument "guest" stands for, or NULL if that is not certain. */
static const char *
uuid_of_guest(const struct agent *agent, const char *guest)
{
    const struct inventory_table *table = agent->known;
    const char *found = NULL;
    if (!guest || uuid_parse(guest, (uuid_t){ 0 }) == 0)
        return guest;

    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        if (strcmp(entry->name, guest) != 0 || !entry->guest.uuid)
            continue;
        if (found)
            return NULL;
        found = entry->guest.uuid;
    }
    return found;
}

/* Whether the call has come from a host that does not say which job a backup is for. */
static bool
hides_owner(struct agent *agent, const struct rpc_peer *peer)
{
    bool is_remote = peer->host[0] && strcmp(peer->host, agent->host.name) != 0;
    return is_remote && protocol_release_of(agent, peer->host) < OWNERS_RELEASE;
}

/* Adds the targets and sites that may have copies of the guests of a volume. */
static void
add_copies(const struct backup_workers *workers, const json_t *args, json_t *context)
{
    struct agent *agent = workers->agent;
    const char *uuid = json_str(args, "volume");
    const struct volume *volume = agent->volumes ? volumes_find(agent->volumes, uuid) : NULL;
    if (!volume)
        return;

    json_t *targets = targets_known(agent), *access;
    const char *name;
    void *next;
    json_object_foreach_safe(targets, next, name, access) {
        json_auto_t *objection = targets_objection(agent, name, volume->zone);
        if (objection)
            json_object_del(targets, name);
    }

    json_object_set_new(context, "targets", targets);
    if (workers->pairings)
        json_object_set_new(context, "pairings", workers->pairings(agent, volume));
}

void
backup_worker_handle(struct rpc_request *request, json_t *args, void *data)
{
    struct backup_workers *workers = data;
    struct child *child = malloc(sizeof *child);
    if (!child) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }

    *child = (struct child){
        .next = workers->children,
        .workers = workers,
        .request = request,
        .args = json_copy(args),
        .look.is_unattended = strcmp(rpc_request_verb(request), "backup.look") == 0,
    };
    workers->children = child;
    snprintf(child->record, sizeof child->record, "%016llx", (unsigned long long)clock_wall_ns());

    const struct host *host = &workers->agent->host;
    const char *uuid = uuid_of_guest(workers->agent, rpc_args_text(args, "guest"));
    json_t *context = backup_worker_context(workers->agent);
    json_object_set_new(context, "undo",
                        json_sprintf("%s/%s", backup_undo_directory(workers->undo), child->record));
    if (json_flag(args, "resume"))
        json_object_set_new(context, "targets", targets_known(workers->agent));
    if (strcmp(rpc_request_verb(request), "backup.repair") == 0)
        add_copies(workers, args, context);
    json_object_set_new(context, "refusals", targets_refusals(workers->agent, args));
    json_object_update_new(context, json_pack("{s:s, s:s, s:s, s:s*}", "conf_dir", host->conf_dir,
                                              "ca_host", host->roster->ca_host, "cluster_uuid",
                                              host->roster->uuid, "guest_uuid", uuid));
    json_object_set_new(context, "caller_hides_owner",
                        json_boolean(hides_owner(workers->agent, rpc_request_peer(request))));
    json_object_set_new(child->args, "context", context);

    const struct run_config config = {
        .arg = child,
        .done = on_answer,
        .request = request,
        .cancellable = true,
        .idle_ms = RUN_TASK_IDLE_MS,
        .observe = on_progress,
        .process = { HELPER_BACKUP, rpc_request_verb(request), child->args,
                     .grace_ms = CANCEL_GRACE_MS },
    };
    if (run_start(&workers->runner, &config))
        rpc_request_progress(request, json_pack("{s:{}}", "begun"));
}

int
backup_workers_open(struct agent *agent, backup_observer *observe,
                    struct backup_workers **ret_workers)
{
    struct backup_workers *workers = malloc(sizeof *workers);
    if (!workers)
        return -ENOMEM;

    *workers = (struct backup_workers){
        .agent = agent,
        .observe = observe,
        .undo = backup_undo_open(agent, record_in_use, workers),
    };
    if (!workers->undo) {
        free(workers);
        return -ENOMEM;
    }

    workers->runner = (struct runner){ agent->loop, BACKUP_WORKERS_MAX, "backup commands" };
    *ret_workers = workers;
    return 0;
}

void
backup_workers_watch(struct backup_workers *workers, const struct target_watcher *watcher)
{
    workers->watcher = watcher;
}

void
backup_workers_use_sites(struct backup_workers *workers, backup_pairings *pairings)
{
    workers->pairings = pairings;
}

void
backup_workers_close(struct backup_workers *workers)
{
    runner_stop(&workers->runner);
    backup_undo_close(workers->undo);
    free(workers);
}
