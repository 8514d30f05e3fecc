/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The calls for a vSphere server: selects its guests, and moves one after the other. */
#include "import/calls.h"

#include "api/args.h"
#include "base/rpc.h"
#include "import/paths.h"
#include "import/vsphere/estate.h"
#include "import/vsphere/move.h"

#include <string.h>

static int
read_guests(struct batch *batch, json_t **ret_guests)
{
    struct why *why = &batch->job->why;
    json_t *machine;
    size_t i;
    job_step(batch->job, 0, "reading the inventory of vSphere");
    int error = vsphere_open(&batch->client, batch->args, why);
    if (error || (error = vsphere_read_estate(&batch->client)))
        return error;
    int no_tags = vsphere_read_tags(&batch->client);
    if (no_tags && rpc_args_text(batch->args, "tag"))
        return no_tags;
    error = estate_select(batch->client.objects, batch->args, ret_guests, why);
    json_array_foreach(no_tags ? *ret_guests : NULL, i, machine)
        machine_note(machine, "%s", why->text);
    return error;
}

static void
add_failure(json_t *result, const json_t *machine, const char *message)
{
    json_array_append_new(json_object_get(result, "failed"),
                          json_pack("{s:s, s:o}", "name", json_str(machine, "name"), "message",
                                    rpc_json_text(message)));
}

/* Watches the snapshots of earlier commands, and puts first the guests that are down. */
static void
recall(struct batch *batch, json_t *guests)
{
    size_t i, first = 0;
    json_t *machine;
    json_array_foreach(guests, i, machine) {
        struct remote remote;
        const char *state = remote_open(&remote, batch, machine, false)
                                ? ""
                                : json_str(remote.journal, "state");
        if (!strcmp(state, "copying") && json_flag(remote.journal, "has_stage") &&
            !json_flag(batch->args, "dry_run"))
            remote_watch(&remote);
        if ((!strcmp(state, "stopping") || !strcmp(state, "imported")) &&
            !json_array_insert(guests, first++, machine))
            json_array_remove(guests, i + 1);
        remote_close(&remote);
    }
}

/* Snapshots grow for as long as they exist, so stopping is not enough. */
static void
relieve_datastore(struct batch *batch, const json_t *guests, json_t *result)
{
    json_t *machine;
    size_t i;
    json_array_foreach(guests, i, machine) {
        json_auto_t *report = NULL;
        struct remote remote;
        int error = remote_open(&remote, batch, machine, true);
        json_object_clear(batch->watched);
        if (!error && member_is(remote.journal, "state", "copying") &&
            json_flag(remote.journal, "has_stage"))
            remote_watch(&remote);
        if (json_object_get(batch->watched, soap_text(batch->filling, "")))
            add_failure(
                result, machine,
                move_back(&remote, false, &report)
                    ? batch->job->why.text
                    : "its snapshots and its copy were deleted to keep the datastore from filling");
        remote_close(&remote);
    }
}

static int
move_one(struct batch *batch, json_t *machine, json_t *result)
{
    json_auto_t *report = NULL;
    struct remote remote;
    int error = remote_open(&remote, batch, machine, !json_flag(batch->args, "dry_run"));
    if (!error)
        error = json_flag(result, "reverted")
                    ? move_back(&remote, json_flag(batch->args, "revert"), &report)
                    : move_forward(&remote, &report);
    if (error && !json_flag(batch->args, "dry_run") && *json_str(remote.journal, "state"))
        op_progress(&batch->job->op, json_pack("{s:s+, s:s}", "text", remote_name(&remote),
                                               ": failed", "state", "unfinished"));
    remote_close(&remote);
    if (error)
        add_failure(result, machine, batch->job->why.text);
    else
        json_array_append(json_object_get(result, "guests"), report);
    if (json_is_false(json_object_get(report, "virtio")) && !json_flag(result, "warm"))
        api_set_incomplete(result, BOT_ECONFIG,
                           "a guest was imported without virtio: see its notes");
    return error;
}

static int
move_all(struct batch *batch, json_t *guests, json_t *result)
{
    struct why *why = &batch->job->why, last = { "" };
    size_t i, count = json_array_size(guests);
    int error = 0;
    if (!count)
        return WHY(why, -ENOENT,
                   "no guest is selected; --inspect lists them with their folders and tags");
    recall(batch, guests);
    for (i = 0; i < count && !batch->halts && !batch->filling; i++) {
        int failed = move_one(batch, json_array_get(guests, i), result);
        if (failed)
            error = WHY(&last, failed, "%s: %s", json_str(json_array_get(guests, i), "name"),
                        why->text);
        batch->halts |= failed == -ECANCELED || failed == -EHOSTUNREACH;
    }
    if (batch->filling)
        relieve_datastore(batch, guests, result);
    size_t done = json_array_size(json_object_get(result, "guests"));
    if (!error)
        return done ? 0
                    : WHY(why, -ENOENT, "there is nothing to undo for these guests on this volume");
    if (count == 1)
        return WHY(why, error, "%s", last.text);
    why_set(why, "%zu of %zu guests are done%s; %s", done, count,
            i < count ? ", and the batch has stopped" : "", last.text);
    api_set_incomplete(result, error == -ECANCELED ? error : BOT_ECONFIG, why->text);
    return 0;
}

int
vsphere_run(struct job *job, json_t **ret_result)
{
    json_auto_t *watched = json_object(), *guests = NULL,
                *result = json_pack("{s:s}", "format", "vsphere");
    struct batch batch = { job, job->op.args, .watched = watched };
    const json_t *args = batch.args;
    paths_join(json_str(args, "mount_point"), ".vsphere", batch.folder);
    int error = read_guests(&batch, &guests);
    if (!error && member_is(args, "call", "inspect") && rpc_args_text(args, "guest")) {
        json_object_update(result, json_array_get(guests, 0));
    } else if (!error && member_is(args, "call", "inspect")) {
        json_object_set(result, "guests", guests);
    } else if (!error) {
        json_object_update_new(result,
                               json_pack("{s:b, s:b, s:b, s:[], s:[]}", "dry_run",
                                         json_flag(args, "dry_run"), "warm",
                                         json_flag(args, "warm"), "reverted",
                                         json_flag(args, "revert") || json_flag(args, "abandon"),
                                         "guests", "failed"));
        error = move_all(&batch, guests, result);
    }
    vsphere_close(&batch.client);
    if (!error)
        *ret_result = json_incref(result);
    return error;
}
