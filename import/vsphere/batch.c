/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The calls for a vSphere server: selects its guests, and moves one after the other. */
#include "import/calls.h"

#include "api/args.h"
#include "base/rpc.h"
#include "import/paths.h"
#include "import/vsphere/move.h"

#include <string.h>

static bool
goes_back(const struct batch *batch)
{
    return batch->args.goal == GOAL_ABANDON || batch->args.goal == GOAL_REVERT;
}

/* Logs in, and selects the guests. */
static int
read_guests(struct batch *batch, struct estate_list *ret_list)
{
    struct why *why = &batch->job->why;

    job_step(batch->job, 0, "reading the inventory of vSphere");
    int error = vsphere_open(&batch->client, &batch->args.server, why);
    if (error)
        return error;
    error = vsphere_read_estate(&batch->client);
    if (error)
        return error;

    /* Unless the selection depends on the tags, their loss is only worth a note. */
    int tags_error = vsphere_read_tags(&batch->client);
    if (tags_error && batch->args.selection.tag)
        return tags_error;

    error = estate_select(batch->client.objects, &batch->args.selection, ret_list, why);
    if (error)
        return error;
    if (tags_error)
        for (size_t i = 0; i < ret_list->count; i++)
            machine_note(ret_list->guests[i].machine, "%s", why->text);
    return 0;
}

static void
add_failure(json_t *result, const struct estate_guest *guest, const char *message)
{
    json_array_append_new(json_object_get(result, "failed"),
                          json_pack("{s:s, s:o}", "name", guest->name, "message",
                                    rpc_json_text(message)));
}

/* Whether the guest may be running on snapshots of ours, which then grow. */
static bool
has_growing_snapshots(const struct journal *journal)
{
    return journal->state == JOURNAL_COPYING && journal->has_stage;
}

/* Whether the guest may be down at both sides. */
static bool
may_be_down(const struct journal *journal)
{
    return journal->state == JOURNAL_STOPPING || journal->state == JOURNAL_IMPORTED;
}

/* Moves a guest to an earlier place, and keeps the order of the others. */
static void
move_up(struct estate_list *list, size_t from, size_t to)
{
    struct estate_guest guest = list->guests[from];

    memmove(&list->guests[to + 1], &list->guests[to], (from - to) * sizeof guest);
    list->guests[to] = guest;
}

/* Watches the snapshots of earlier commands, and puts first the guests that are down.  A journal
 * that cannot be read is reported later, in its guest's turn. */
static void
recall(struct batch *batch, struct estate_list *list)
{
    size_t down_count = 0;

    for (size_t i = 0; i < list->count; i++) {
        struct remote remote;
        int error = remote_open(&remote, batch, &list->guests[i], false);
        bool is_down = !error && may_be_down(&remote.journal);
        if (!error && has_growing_snapshots(&remote.journal) && !batch->args.import.dry_run)
            remote_watch(&remote);
        remote_close(&remote);

        if (is_down)
            move_up(list, i, down_count++);
    }
}

/* Whether it has snapshots on the datastore that is filling.  This replaces the set of watched
 * datastores, which a batch that has stopped no longer needs. */
static bool
fills_datastore(const struct remote *remote)
{
    struct batch *batch = remote->batch;

    if (!has_growing_snapshots(&remote->journal))
        return false;

    json_object_clear(batch->watched);
    remote_watch(remote);
    return json_object_get(batch->watched, soap_text(batch->filling, "")) != NULL;
}

static void
abandon_for_space(struct remote *remote, json_t *result)
{
    json_auto_t *report = NULL;

    if (move_back(remote, false, &report))
        add_failure(result, remote->guest, remote->batch->job->why.text);
    else
        add_failure(result, remote->guest,
                    "its snapshots and its copy were deleted to keep the datastore from filling");
}

/* Snapshots grow for as long as they exist, so stopping the batch is not enough. */
static void
relieve_datastore(struct batch *batch, const struct estate_list *list, json_t *result)
{
    for (size_t i = 0; i < list->count; i++) {
        struct remote remote;
        int error = remote_open(&remote, batch, &list->guests[i], true);
        if (!error && fills_datastore(&remote))
            abandon_for_space(&remote, result);
        remote_close(&remote);
    }
}

static int
pursue_goal(struct remote *remote, json_t **report)
{
    if (goes_back(remote->batch))
        return move_back(remote, remote->batch->args.goal == GOAL_REVERT, report);
    return move_forward(remote, report);
}

/* Adds the guest's outcome to 'result'. */
static int
move_one(struct batch *batch, const struct estate_guest *guest, json_t *result)
{
    bool dry_run = batch->args.import.dry_run;
    json_auto_t *report = NULL;
    struct remote remote;

    int error = remote_open(&remote, batch, guest, !dry_run);
    if (!error)
        error = pursue_goal(&remote, &report);

    /* "unfinished" tells botellad that the guest may be down, or have snapshots. */
    if (error && !dry_run && remote.journal.state != JOURNAL_NEW)
        op_progress(&batch->job->op, json_pack("{s:s+, s:s}", "text", remote.journal.name,
                                               ": failed", "state", "unfinished"));
    remote_close(&remote);

    if (error)
        add_failure(result, guest, batch->job->why.text);
    else if (report)
        json_array_append(json_object_get(result, "guests"), report);

    bool lacks_virtio = json_is_false(json_object_get(report, "virtio"));
    if (lacks_virtio && batch->args.goal != GOAL_WARM)
        api_set_incomplete(result, BOT_ECONFIG,
                           "a guest was imported without virtio: see its notes");
    return error;
}

/* If one of several guests fails, the call succeeds with an incomplete result. */
static int
move_all(struct batch *batch, struct estate_list *list, json_t *result)
{
    struct why *why = &batch->job->why;
    struct why last = { "" };
    int last_error = 0;
    size_t tried = 0;

    if (!list->count)
        return WHY(why, -ENOENT,
                   "no guest is selected; --inspect lists them with their folders and tags");
    recall(batch, list);

    while (tried < list->count && !batch->halts && !batch->filling) {
        const struct estate_guest *guest = &list->guests[tried++];
        int error = move_one(batch, guest, result);
        if (error)
            last_error = WHY(&last, error, "%s: %s", guest->name, why->text);
        if (error == -ECANCELED || error == -EHOSTUNREACH)
            batch->halts = true;
    }
    if (batch->filling)
        relieve_datastore(batch, list, result);

    size_t done = json_array_size(json_object_get(result, "guests"));
    if (!last_error && !done)
        return WHY(why, -ENOENT, "there is nothing to undo for these guests on this volume");
    if (!last_error)
        return 0;
    if (list->count == 1)
        return WHY(why, last_error, "%s", last.text);

    why_set(why, "%zu of %zu guests are done%s; %s", done, list->count,
            tried < list->count ? ", and the batch has stopped" : "", last.text);
    api_set_incomplete(result, last_error == -ECANCELED ? last_error : BOT_ECONFIG, why->text);
    return 0;
}

/* The guest of --guest is described by the result itself, and any others in a list. */
static void
inspect(const struct batch *batch, const struct estate_list *list, json_t *result)
{
    if (batch->args.selection.guest) {
        if (list->count)
            json_object_update(result, list->guests[0].machine);
        return;
    }

    json_t *machines = json_array();
    for (size_t i = 0; i < list->count; i++)
        json_array_append(machines, list->guests[i].machine);
    json_object_set_new(result, "guests", machines);
}

static int
run(struct batch *batch, struct estate_list *list, json_t *result)
{
    if (batch->args.goal == GOAL_INSPECT) {
        inspect(batch, list, result);
        return 0;
    }

    member_set_flag(result, "dry_run", batch->args.import.dry_run);
    member_set_flag(result, "warm", batch->args.goal == GOAL_WARM);
    member_set_flag(result, "reverted", goes_back(batch));
    json_object_set_new(result, "guests", json_array());
    json_object_set_new(result, "failed", json_array());
    return move_all(batch, list, result);
}

int
vsphere_run(struct job *job, json_t **ret_result)
{
    json_auto_t *result = json_pack("{s:s}", "format", "vsphere");
    json_auto_t *watched = json_object();
    struct batch batch = { .job = job, .args = batch_args_parse(job->op.args), .watched = watched };
    struct estate_list list = { 0 };

    paths_join(batch.args.import.mount_point, ".vsphere", batch.folder);
    int error = read_guests(&batch, &list);
    if (!error)
        error = run(&batch, &list, result);

    estate_list_free(&list);
    vsphere_close(&batch.client);
    if (error)
        return error;

    *ret_result = json_incref(result);
    return 0;
}
