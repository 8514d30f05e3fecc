/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The calls for a vSphere server.  A batch selects its guests, checks them all, and then moves one
 * after the other.  A guest that fails the check is left out.  A failure after a change ends the
 * batch, as the next guest would probably meet it too.
 */
#include "import/calls.h"

#include "api/args.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "import/paths.h"
#include "import/vsphere/answer.h"
#include "import/vsphere/check.h"
#include "import/vsphere/depend.h"
#include "import/vsphere/move.h"

#include <dirent.h>
#include <string.h>

/* A selected guest. */
struct member {
    const struct estate_guest *guest;
    bool is_down;    /* an earlier command may have left it off at both sides */
    bool is_settled; /* the result has all there is to say about it */
    json_t *preview; /* its report from the check, or NULL */
    json_t *report;  /* its entry among the result's guests, or NULL; borrowed */
};

/* The work on the members, and its result. */
struct round {
    struct batch *batch;
    struct member *members;
    size_t count;
    json_t *guests, *failed;
    int error;       /* of the last guest that has failed */
    struct why last; /* its message */
    bool halts;      /* no other guest is touched */
    bool lacks_virtio;
};

#define members_foreach(round, member) \
    for ((member) = (round)->members; (member) < (round)->members + (round)->count; (member)++)

static bool
goes_back(const struct batch *batch)
{
    return batch->args.goal == GOAL_ABANDON || batch->args.goal == GOAL_REVERT;
}

static int
read_guests(struct batch *batch, struct estate_list *ret_list)
{
    struct why *why = &batch->job->why;
    const char *tag = batch->args.selection.tag;

    job_step(batch->job, 0, "reading the inventory of vSphere");
    int error = vsphere_read_estate(&batch->client);
    if (error)
        return error;

    /* Unless the selection depends on the tags, their loss is only worth a note. */
    int tags_error = vsphere_read_tags(&batch->client, tag);
    const struct why tags_why = *why;
    if (tags_error && tag)
        return tags_error;

    error = estate_select(batch->client.objects, &batch->args.selection, ret_list, why);
    if (error)
        return error;
    for (size_t i = 0; tags_error && i < ret_list->count; i++)
        machine_note(ret_list->guests[i].machine, "%s", tags_why.text);
    batch->count = ret_list->count;
    return 0;
}

/* --- the result ------------------------------------------------------------------------------- */

static void
add_failure(struct round *round, struct member *member, const char *runs, const char *message)
{
    json_array_append_new(round->failed,
                          json_pack("{s:s, s:o, s:s*}", "name", member->guest->name, "message",
                                    rpc_json_text(message), "runs", runs));
    member->is_settled = true;
}

/* The message is the job's. */
static void
fail(struct round *round, struct member *member, const char *runs, int error)
{
    const char *message = round->batch->job->why.text;

    add_failure(round, member, runs, message);
    round->error = WHY(&round->last, error, "%s: %s", member->guest->name, message);
    round->halts |= error == -ECANCELED || error == -EHOSTUNREACH;
    if (round->count > 1)
        op_progress(&round->batch->job->op,
                    json_pack("{s:o}", "text", rpc_json_text(round->last.text)));
}

/* Tells botellad that a guest may be down, or that its snapshots need attention. */
static void
raise_alarm(const struct round *round)
{
    op_progress(&round->batch->job->op,
                json_pack("{s:s, s:s}", "text", "the batch has stopped", "state", "unfinished"));
}

static int
conclude(struct round *round, json_t *result)
{
    struct why *why = &round->batch->job->why;
    size_t done = json_array_size(round->guests);
    size_t count = round->count;
    struct member *member;

    if (round->lacks_virtio)
        api_set_incomplete(result, BOT_ECONFIG,
                           "a guest was imported without virtio: see its notes");
    if (!round->error && !done)
        return WHY(why, -ENOENT, "there is nothing to undo for these guests on this volume");
    if (!round->error)
        return 0;
    if (count == 1)
        return WHY(why, round->error, "%s", round->last.text);

    members_foreach(round, member) if (!member->is_settled)
        add_failure(round, member, NULL, "it was not touched, as the batch has stopped");
    why_set(why, "%zu of %zu guests %s%s; %s", done, count,
            round->batch->args.import.dry_run ? "can move" : "are done",
            round->halts ? ", and the batch has stopped" : "", round->last.text);
    api_set_incomplete(result, round->error == -ECANCELED ? round->error : BOT_ECONFIG, why->text);
    return 0;
}

/* --- snapshots that fill a datastore ---------------------------------------------------------- */

static void
abandon_for_space(struct round *round, struct member *member)
{
    struct batch *batch = round->batch;
    struct outcome outcome = { 0 };
    struct remote remote;
    char name[256];

    snprintf(name, sizeof name, "%s", soap_text(batch->filling, "summary/name"));
    int error = remote_open(&remote, batch, member->guest, false);
    bool fills = !error &&
                 json_array_has_text(remote.journal.datastores, soap_text(batch->filling, ""));
    remote_close(&remote);
    if (!fills)
        return;

    error = remote_open(&remote, batch, member->guest, true);
    if (!error)
        error = move_run(&remote, GOAL_ABANDON, &outcome);
    remote_close(&remote);
    json_decref(outcome.report);

    if (!error)
        error = WHY(&batch->job->why, BOT_EREFUSED,
                    "its snapshots and its warm copy were deleted to keep the datastore %s from "
                    "filling: free some space, or use --cutover --cold",
                    name);
    fail(round, member, outcome.runs, error);
    raise_alarm(round);
}

/* Snapshots grow for as long as they exist, so stopping the batch is not enough. */
static void
relieve_datastore(struct round *round)
{
    struct member *member;

    round->halts = true;
    members_foreach(round, member) abandon_for_space(round, member);
}

/* Watches the datastores that any journal from this server names.  Returns how many journals do. */
static size_t
watch_journals(struct batch *batch)
{
    DIR *folder = opendir(batch->folder);
    const struct dirent *file;
    char path[PATH_MAX];
    size_t count = 0;

    while (folder && (file = readdir(folder))) {
        struct journal journal;
        struct why ignored;
        if (!has_suffix(file->d_name, ".json"))
            continue;

        int error = journal_open(&journal, paths_join(batch->folder, file->d_name, path), "",
                                 &ignored);
        if (!error && journal.datastores &&
            json_says(journal.origin, "source", batch->args.server.url)) {
            batch_watch(batch, &journal);
            count++;
        }
        journal_close(&journal);
    }

    if (folder)
        closedir(folder);
    return count;
}

/* --- checking and moving ---------------------------------------------------------------------- */

/* A journal that cannot be read is reported by the check. */
static void
recall(struct round *round)
{
    enum batch_goal goal = round->batch->args.goal;
    struct member *member;

    members_foreach(round, member)
    {
        struct remote remote;
        int error = remote_open(&remote, round->batch, member->guest, false);
        enum journal_state state = error ? JOURNAL_NEW : remote.journal.state;
        bool is_off = remote_is_off(&remote);
        if (!error && goal != GOAL_IMPORT)
            batch_watch(round->batch, &remote.journal);
        remote_close(&remote);

        if (goal == GOAL_CUTOVER)
            member->is_down = (state == JOURNAL_STOPPING || state == JOURNAL_IMPORTED) && is_off;
        else if (goal == GOAL_REVERT)
            member->is_down = state == JOURNAL_REVERTING;
    }
}

static void
check_member(struct round *round, struct member *member, struct tally *tally)
{
    struct batch *batch = round->batch;
    struct outcome outcome = { 0 };
    struct remote remote;

    job_step(batch->job, 0, "%s: checking", member->guest->name);
    int error = remote_open(&remote, batch, member->guest, false);
    if (!error)
        error = move_preview(&remote, batch->args.goal, &outcome);
    if (!error && json_object_get(outcome.report, "conf"))
        error = tally_add(tally, &remote, outcome.report);
    remote_close(&remote);

    member->preview = outcome.report;
    if (error)
        fail(round, member, outcome.runs, error);
}

/* For a warm copy, the networks and settings can still be given with the cutover. */
static void
apply_placement(struct round *round, const json_t *refused)
{
    struct member *member;

    members_foreach(round, member)
    {
        const char *why = json_str(refused, json_str(member->preview, "uuid"));
        if (member->is_settled || !*why)
            continue;

        if (round->batch->args.goal == GOAL_WARM) {
            machine_note(member->guest->machine, "%s", why); /* for the report of its passes */
            machine_note(member->preview, "%s", why);
            continue;
        }
        why_set(&round->batch->job->why, "%s", why);
        fail(round, member, rpc_args_text(member->preview, "runs"), BOT_ECONFIG);
    }
}

static int
check_members(struct round *round)
{
    struct tally tally = tally_new();
    json_auto_t *refused = NULL;
    struct member *member;

    members_foreach(round, member) if (!member->is_settled && !round->halts)
        check_member(round, member, &tally);

    int error = round->halts ? 0 : tally_place(&tally, round->batch, &refused);
    tally_free(&tally);
    apply_placement(round, refused);
    return error;
}

static void
move_member(struct round *round, struct member *member)
{
    struct batch *batch = round->batch;
    struct outcome outcome = { 0 };
    struct remote remote;

    int error = remote_open(&remote, batch, member->guest, true);
    if (!error)
        error = move_run(&remote, batch->args.goal, &outcome);
    remote_close(&remote);
    json_auto_t *report = outcome.report;

    member->is_settled = true;
    if (error)
        fail(round, member, outcome.runs, error);
    else if (report)
        json_array_append(round->guests, report);
    member->report = error ? NULL : report;
    round->lacks_virtio |= !error && json_is_false(json_object_get(report, "virtio"));

    /* Deleting the snapshots of the other guests can only help. */
    if (error && (outcome.has_changed || member->is_down)) {
        round->halts |= batch->args.goal != GOAL_ABANDON;
        raise_alarm(round);
    }
}

/* A guest that fails its comparison is not done. */
static void
confirm_member(struct round *round, struct member *member)
{
    struct outcome outcome = { 0 };
    struct remote remote;

    int error = remote_open(&remote, round->batch, member->guest, true);
    if (!error)
        error = move_confirm(&remote, member->report, &outcome);
    remote_close(&remote);
    if (!error)
        return;

    for (size_t i = json_array_size(round->guests); i-- > 0;)
        if (json_array_get(round->guests, i) == member->report)
            json_array_remove(round->guests, i);
    member->report = NULL;
    fail(round, member, outcome.runs, error);
    raise_alarm(round);
}

static int
show_members(struct round *round)
{
    struct member *member;

    int error = check_members(round);
    members_foreach(round, member)
    {
        if (member->is_settled || round->halts)
            continue;
        member->is_settled = true;
        json_array_append(round->guests, member->preview);
    }
    return error;
}

static int
move_members(struct round *round)
{
    struct batch *batch = round->batch;
    struct member *member;

    /* A guest that is down does not wait for the check of the others, nor for their datastores. */
    members_foreach(round, member) if (member->is_down && !round->halts) move_member(round, member);

    int error = round->halts || goes_back(batch) ? 0 : batch_check_space(batch);
    if (!error)
        error = check_members(round);
    if (!error && batch->args.goal != GOAL_IMPORT)
        depend_save_addresses(batch);

    members_foreach(round, member) if (!error && !member->is_settled && !round->halts &&
                                       !batch->filling) move_member(round, member);
    if (batch->filling)
        relieve_datastore(round);

    answer_await(batch);

    /* This reads all data once more, so it waits until no guest is down for it. */
    members_foreach(round, member) if (member->report && batch->args.goal == GOAL_CUTOVER)
        confirm_member(round, member);
    return batch->filling && round->error ? 0 : error;
}

static int
run_round(struct batch *batch, const struct estate_list *list, json_t *result)
{
    CLEANUP_FREE struct member *members = calloc(list->count + 1, sizeof *members);
    struct round round = {
        .batch = batch,
        .members = members,
        .count = list->count,
        .guests = json_object_get(result, "guests"),
        .failed = json_object_get(result, "failed"),
    };
    int error = 0;

    if (!members)
        return WHY(&batch->job->why, -ENOMEM, "out of memory");
    for (size_t i = 0; i < round.count; i++)
        members[i].guest = &list->guests[i];

    if (batch->args.goal == GOAL_WATCH) {
        relieve_datastore(&round);
        return round.error ? WHY(&batch->job->why, BOT_EREFUSED, "%s", round.last.text) : 0;
    }

    recall(&round);
    error = batch->args.import.dry_run ? show_members(&round) : move_members(&round);
    for (size_t i = 0; i < list->count; i++)
        json_decref(members[i].preview);
    return error ? error : conclude(&round, result);
}

/* --- the calls -------------------------------------------------------------------------------- */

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
run_selected(struct batch *batch, const struct estate_list *list, json_t *result)
{
    if (batch->args.goal == GOAL_INSPECT) {
        inspect(batch, list, result);
        return 0;
    }
    if (!list->count)
        return WHY(&batch->job->why, -ENOENT,
                   "no guest is selected; --inspect lists them with their folders and tags");
    int error = check_names(batch, list);
    if (error)
        return error;

    member_set_flag(result, "dry_run", batch->args.import.dry_run);
    member_set_flag(result, "warm", batch->args.goal == GOAL_WARM);
    member_set_flag(result, "reverted", goes_back(batch));
    json_object_set_new(result, "guests", json_array());
    json_object_set_new(result, "failed", json_array());
    return run_round(batch, list, result);
}

static int
run(struct batch *batch, json_t *result)
{
    bool watches = batch->args.goal == GOAL_WATCH;
    struct estate_list list = { 0 };

    /* A watch reads no more than it must, as it comes every minute. */
    if (watches) {
        if (access(batch->folder, R_OK) && errno != ENOENT)
            return WHY_ERRNO(&batch->job->why, batch->folder);
        size_t count = watch_journals(batch);
        member_set_number(result, "watched", count);
        if (!count)
            return 0;
    }

    batch->args.server.last_address = json_str(batch->addresses, batch->args.server.url);
    int error = vsphere_open(&batch->client, &batch->args.server, &batch->job->why);
    if (!error && watches)
        error = batch_check_space(batch);
    if (!batch->filling && (error || watches))
        return error;

    error = read_guests(batch, &list);
    if (!error)
        error = run_selected(batch, &list, result);
    estate_list_free(&list);
    return error;
}

int
vsphere_run(struct job *job, json_t **ret_result)
{
    json_auto_t *result = json_pack("{s:s}", "format", "vsphere");
    struct batch batch = {
        .job = job,
        .args = batch_args_parse(job->op.args),
        .watched = json_object(),
        .granted = json_object(),
        .reached = json_object(),
        .started = json_array(),
    };

    /* An inspection has no volume. */
    if (*batch.args.import.mount_point)
        paths_join(batch.args.import.mount_point, ".vsphere", batch.folder);
    batch.addresses = *batch.folder ? depend_load_addresses(&batch) : json_object();
    int error = run(&batch, result);

    vsphere_close(&batch.client);
    json_decref(batch.watched);
    json_decref(batch.granted);
    json_decref(batch.reached);
    json_decref(batch.addresses);
    json_decref(batch.started);
    if (!error)
        *ret_result = json_incref(result);
    return error;
}
