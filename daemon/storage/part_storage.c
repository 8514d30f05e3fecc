/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Serves the calls of storage/.  They block, so each runs on a thread of its own. */
#include "daemon/parts.h"

#include "api/args.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/backup/integrity.h"
#include "daemon/inventory/inventory.h"
#include "daemon/storage/volume_job.h"
#include "storage/calls.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* Counted separately, so that queries that wait for a hung volume cannot prevent fencing. */
#define QUERIES_MAX 32
#define CHANGES_MAX 8
#define UPGRADE_CALL_MS 10000

struct storage {
    struct agent *agent;
    struct runner queries, changes;
};

struct job {
    struct storage_op storage;
    struct agent *agent;
    const char *call;
    char run_dir[HOST_PATH_SIZE], state_dir[HOST_PATH_SIZE];
    char relayed_to[ROSTER_NAME_SIZE]; /* this host, if the caller is on another one */
};

static void
clear(struct op *op)
{
    scope_close(&((struct storage_op *)op)->cancel_fd);
    storage_op_clear((struct storage_op *)op);
}

static void
wake(struct op *op)
{
    (void)eventfd_write(((struct storage_op *)op)->cancel_fd, 1);
}

static void
post_progress(void *data, json_t *body)
{
    (void)data;
    run_progress(body);
}

static int
run(struct op *op)
{
    struct job *job = (struct job *)op;
    if (job->relayed_to[0])
        storage_warn(&job->storage, "the volume is not mounted here; \"this host\" below is %s",
                     job->relayed_to);

    int error = storage_run(&job->storage, job->call, op->args, &op->result);
    if (!error && job->relayed_to[0])
        json_object_set_new(op->result, "answered_by", json_string(job->relayed_to));
    return error;
}

static void
refresh_guests(struct inventory *inventory, const json_t *guests)
{
    const json_t *guest;
    size_t i;
    json_array_foreach(guests, i, guest)
        inventory_refresh(inventory, json_str(guest, "volume_uuid"), json_str(guest, "guest"));
}

/* Raises and clears the alarms of the guests whose data a scrub has checked. */
static void
done(struct op *op, int error)
{
    struct inventory *inventory = ((struct job *)op)->agent->inventory;
    const json_t *volume;
    size_t i;

    json_array_foreach(json_object_get(op->result, "volumes"), i, volume) {
        const json_t *data = json_object_get(volume, "data");
        refresh_guests(inventory, json_object_get(data, "damage"));
        refresh_guests(inventory, json_object_get(data, "cleared"));
    }
    if (json_object_get(op->args, "every"))
        integrity_read_schedules(((struct job *)op)->agent);
    op_answer(op, error);
}

/* A slot may carry another name than the roster, so a host is also matched by its UUID. */
static void
add_host_uuid(const struct host *host, json_t *args)
{
    const char *name = rpc_args_text(args, "host");
    const struct roster_host *known = name ? roster_find(host->roster, name) : NULL;
    if (known)
        json_object_set_new(args, "host_uuid", json_string(known->uuid));
}

static void
on_call(struct rpc_request *request, json_t *args, void *data)
{
    static const struct op_class class = { sizeof(struct job), run, done, clear, wake };
    struct storage *part = data;
    const struct host *host = &part->agent->host;
    const struct api_verb *verb = api_verb_by_call(rpc_request_verb(request));
    const char *from = rpc_request_peer(request)->host;
    struct job *job = op_new(&class, request, args);
    if (!job)
        return;

    struct op *op = &job->storage.op;
    job->agent = part->agent;
    job->call = verb->call;
    job->storage.run_dir = job->run_dir;
    job->storage.state_dir = job->state_dir;
    job->storage.progress = post_progress;
    job->storage.cancel_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    add_host_uuid(host, op->args);
    snprintf(job->run_dir, sizeof job->run_dir, "%s", host->run_dir);
    snprintf(job->state_dir, sizeof job->state_dir, "%s", host->state_dir);
    if (from[0] && strcmp(from, host->name))
        snprintf(job->relayed_to, sizeof job->relayed_to, "%s", host->name);

    if (job->storage.cancel_fd < 0)
        op_answer(op, op_fail(op, -ENOMEM, "out of memory or file descriptors"));
    else if (api_mutates(verb, args)) /* not cancellable: the audit log needs its outcome */
        op_start(op, &part->changes, 0);
    else
        op_start(op, &part->queries, OP_CANCELLABLE);
}

static void
on_upgrade_allowed(void *data, const struct rpc_answer *answer)
{
    /* If the call has failed, the volume's next status asks for it again. */
    (void)data, (void)answer;
}

/* A mount sees only the hosts that have the volume now, and an older one may be rebooting. */
static void
allow_upgrades(void *self, const struct inventory_table *table)
{
    struct agent *agent = ((struct storage *)self)->agent;
    const struct rpc_callback callback = { .done = on_upgrade_allowed };
    (void)table;
    if (!agent->volumes)
        return;

    for (struct volume *volume = volumes_first(agent->volumes); volume; volume = volume->next) {
        if (!volume->holds_upgrade || !volume_features_are_allowed(agent))
            continue;
        if (!volume_call(volume, "volume.upgrade", json_object(), UPGRADE_CALL_MS, &callback))
            volume->holds_upgrade = false;
    }
}

static void
storage_close(void *self)
{
    struct storage *storage = self;
    runner_stop(&storage->queries);
    runner_stop(&storage->changes);
    free(storage);
}

static int
storage_open(struct agent *agent, void **ret_self)
{
    struct storage *storage = calloc(1, sizeof *storage);
    if (!storage)
        return -ENOMEM;

    storage->agent = agent;
    storage->queries =
        (struct runner){ .loop = agent->loop, .limit = QUERIES_MAX, .what = "storage queries" };
    storage->changes =
        (struct runner){ .loop = agent->loop, .limit = CHANGES_MAX, .what = "storage changes" };

    int error = 0;
    for (size_t i = 0; !error && storage_call_at(i); i++)
        error = rpc_verbs_add(agent->verbs, storage_call_at(i), on_call, storage);
    if (error) {
        storage_close(storage);
        return error;
    }

    *ret_self = storage;
    return 0;
}

const struct agent_part part_storage = {
    .name = "storage",
    .open = storage_open,
    .close = storage_close,
    .inventory = allow_upgrades,
};
