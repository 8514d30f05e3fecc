/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/dispatch/definition.h"

#include "base/file.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/settings/pairings.h"
#include "hypervisor/conf/guest_text.h"
#include "sites/arrival.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

#define SAVED_BYTES_MAX (4u << 20)

struct reading {
    struct agent *agent;
    struct worker **worker;
    const json_t *args;
    struct rpc_callback callback;
    char path[PATH_MAX];
    json_t *result, *pairings;
    int error;
};

static void
reading_free(void *data)
{
    struct reading *reading = data;
    json_decref(reading->result);
    json_decref(reading->pairings);
    free(reading);
}

static void
finish(void *data)
{
    struct reading *reading = data;
    char why[200];
    snprintf(why, sizeof why, "cannot read the definition in the snapshot: %s",
             bot_strerror(reading->error));
    reading->callback.done(reading->callback.data,
                           &(struct rpc_answer){ reading->error, why, reading->result });
    reading_free(reading);
}

/* On the worker.  See hypervisor/files/guest_snapshot.h for the file. */
static void
read_saved(void *data)
{
    struct reading *reading = data;
    CLEANUP_FREE char *text = NULL;
    size_t size;

    int error = file_read(reading->path, SAVED_BYTES_MAX, &text, &size);
    json_t *saved = error ? NULL : json_loadb(text, size, 0, NULL);

    /* Rights are needed only for what a rollback or clone would bring back. */
    const char *conf = rpc_args_text(saved, "conf");
    /* A missing or empty definition becomes "-", which does not parse. */
    const char *present = text_or_dash(json_str(reading->result, "text"));
    CLEANUP_FREE char *merged = NULL;
    CLEANUP_ARRIVAL struct site_arrival point = { 0 };
    struct target_error why;
    char unused[1];
    int refusal = site_arrive_snapshot(SITE_TO_ROLL_BACK, saved, reading->pairings, present, &point,
                                       &why);
    if (!refusal && point.text)
        conf = point.text;
    if (conf && !guest_text_merge(conf, present, &merged, unused, sizeof unused))
        conf = merged;

    if (!error && json_object_set_new(reading->result, "saved", json_string(conf)))
        error = BOT_ECONFIG;
    reading->error = error == -ENOENT ? 0 : error;
    json_decref(saved);
}

static int
submit(struct reading *reading, const char *snapshot)
{
    struct agent *agent = reading->agent;
    const struct volume *volume =
        agent->volumes ? volumes_find(agent->volumes, json_str(reading->args, "volume")) : NULL;
    if (!volume)
        return -ENODEV;
    if (!reading->result)
        return -ENOMEM;

    /* guest.edit has accepted the name, so the path is in the folder of a guest. */
    snprintf(reading->path, sizeof reading->path,
             "%s/vms/%.64s/" GUEST_SNAPSHOT_PREFIX "%.64s.json", volume->mount_point,
             json_str(reading->args, "guest"), snapshot);
    reading->pairings = sites_copy_pairings(agent);

    int error = *reading->worker ? 0 : worker_open(agent->loop, reading->worker);
    if (error)
        return error;
    return worker_submit(*reading->worker, read_saved, finish, reading_free, reading);
}

static void
on_present(void *data, const struct rpc_answer *answer)
{
    struct reading *reading = data;
    const char *snapshot = rpc_args_text(reading->args, "snapshot");

    /* The handler refuses an invalid name. */
    if (answer->error || !snapshot || text_check_name(snapshot)) {
        reading->callback.done(reading->callback.data, answer);
        reading_free(reading);
        return;
    }

    reading->result = json_deep_copy(answer->result);
    int error = submit(reading, snapshot);
    if (error) {
        reading->error = error;
        finish(reading);
    }
}

void
definition_read(struct agent *agent, struct worker **worker, const json_t *args,
                const struct rpc_peer *caller, const struct rpc_callback *callback)
{
    struct reading *reading = malloc(sizeof *reading);
    if (!reading) {
        callback->done(callback->data, &(struct rpc_answer){ -ENOMEM, "out of memory", NULL });
        return;
    }

    *reading = (struct reading){
        .agent = agent,
        .worker = worker,
        .args = args,
        .callback = *callback,
    };
    rpc_verbs_call(agent->verbs, "guest.edit",
                   json_pack("{s:s, s:s*, s:b}", "guest", json_str(args, "guest"), "volume",
                             rpc_args_text(args, "volume"), "dry_run", true),
                   caller, &(struct rpc_callback){ .done = on_present, .data = reading }, NULL);
}
