/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/move.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_conf.h"
#include "import/vsphere/pass.h"
#include "import/warm.h"

#include <assert.h>
#include <net/if.h>
#include <poll.h>
#include <string.h>

#define PASSES_MAX 4
#define SMALL_MS 15000 /* a warm pass this short needs no further one */
#define CALL_MS 3600000
#define LISTED_MS 60000 /* until botellad has found a new guest */

/* --- the copy on this side -------------------------------------------------------------------- */

/* Takes over 'args'.  'ret_result' may be NULL. */
static int
call_botellad(const struct remote *remote, const char *verb, json_t *args, json_t **ret_result)
{
    struct why *why = remote->batch->client.why;
    json_auto_t *owned = args;
    json_auto_t *unused = NULL;
    struct rpc_client *client;

    if (rpc_client_open(remote->batch->args.botellad, &client))
        return WHY(why, -ECONNREFUSED, "botellad cannot be reached");

    int error = rpc_client_call(client, verb, json_incref(owned), CALL_MS, NULL,
                                ret_result ? ret_result : &unused);
    if (error)
        why_set(why, "%s", rpc_client_message(client));

    rpc_client_close(client);
    return error;
}

/* Returns the arguments that name the copy in a call to botellad. */
static json_t *
our_guest(const struct remote *remote)
{
    return json_pack("{s:s}", "guest", remote->journal.uuid);
}

static json_t *
bare_report(const struct remote *remote)
{
    return json_pack("{s:s, s:s, s:[], s:[]}", "name", remote->journal.name, "uuid",
                     remote->journal.uuid, "disks", "notes");
}

/* Returns 1 if the copy is a guest of the cluster, 0 if it is not, or an error.  The journal cannot
 * tell, as the process may have died between publishing the guest and storing that. */
static int
is_published(const struct remote *remote)
{
    const struct import_args *args = &remote->batch->args.import;
    const char *uuid = remote->journal.uuid;
    CLEANUP_FREE char *text = NULL;
    char path[PATH_MAX];
    size_t size;

    snprintf(path, sizeof path, "%s/vms/%s/" GUEST_CONF_NAME, args->mount_point,
             remote->journal.name);
    int error = file_read(path, 1 << 20, &text, &size);
    if (error && error != -ENOENT)
        return WHY(remote->batch->client.why, error, "%s: %s", path, bot_strerror(error));

    /* botellad's list also has a guest that was renamed, or moved to another volume. */
    return (text && strstr(text, uuid)) || json_array_has_text(args->uuids, uuid);
}

/* Returns 0 with what guest.show says, or -ENOENT if there is no such guest here.  It waits for
 * botellad to find a guest that has just been published. */
static int
show_guest(const struct remote *remote, json_t **ret_guest)
{
    const struct vsphere *client = &remote->batch->client;
    uint64_t until_ms = clock_now_ms() + LISTED_MS;

    for (;;) {
        int error = call_botellad(remote, "guest.show", our_guest(remote), ret_guest);
        if (error != -ENOENT || is_published(remote) == 0)
            return error;

        if (clock_now_ms() > until_ms)
            return -EAGAIN;
        if (http_pause(&client->http, 200, client->why))
            return -EAGAIN;
    }
}

static int
drop_warm_copy(const struct remote *remote)
{
    const char *volume = remote->batch->args.import.mount_point;
    const struct journal *journal = &remote->journal;

    /* Without a stage of ours, a warm copy of this name belongs to another import. */
    if (!journal->has_stage || !warm_exists(volume, journal->name))
        return 0;
    return warm_abandon(volume, journal->name, false, remote->batch->client.why);
}

/* --- before anything is changed --------------------------------------------------------------- */

/* Checks that each NIC among the keys 'conf' has a network of the cluster, or a bridge. */
static int
check_networks(const struct remote *remote, json_t *conf)
{
    json_auto_t *networks = NULL;
    const json_t *value;
    const char *key;

    int error = call_botellad(remote, "network.list", json_object(), &networks);
    if (error)
        return error;

    json_object_foreach(conf, key, value) {
        const char *name = json_string_value(value);
        if (!has_suffix(key, ".network"))
            continue;
        if (!if_nametoindex(name) && !json_find(networks, "name", name))
            return WHY(remote->batch->client.why, BOT_ECONFIG,
                       "it could not start, as there is no network or bridge %s: map its port "
                       "group with --network",
                       name);
    }
    return 0;
}

/* Whether a guest in this condition can be taken as 'args' ask.  No I/O. */
static int
check_movable(const struct estate_guest *guest, const struct batch_args *args, struct why *why)
{
    if (guest->problem)
        return WHY(why, BOT_EREFUSED, "%s", guest->problem);
    if (!guest->is_running)
        return 0;

    if (args->goal == GOAL_IMPORT)
        return WHY(why, -EBUSY, "it is running: copy it with --warm, or move it with --cutover");
    if (guest->independent_disk && !args->cold)
        return WHY(why, BOT_EREFUSED, "snapshots do not freeze %s: use --cutover --cold",
                   guest->independent_disk);
    return 0;
}

/* Checks the guest as of the last refresh, and notes it and the options in the journal. */
static int
observe(struct remote *remote)
{
    struct batch *batch = remote->batch;
    struct journal *journal = &remote->journal;
    struct estate_guest now = estate_describe(batch->client.objects, remote->vm);

    int error = check_movable(&now, &batch->args, batch->client.why);
    if (!error) {
        journal_merge_options(journal, batch->args.import.options);

        /* A guest that the administrator has shut down for the cutover still counts as running. */
        if (now.is_running || !journal->was_running)
            journal_set_original(journal, now.is_running, now.nics);
    }

    json_decref(now.machine);
    return error;
}

/* Whether a move copies the guest from snapshots before any shutdown. */
static bool
takes_snapshots(const struct remote *remote)
{
    return !remote_is_off(remote) && !remote->batch->args.cold;
}

/* Whether a cutover ends by starting the copy. */
static bool
starts_copy(const struct remote *remote)
{
    return remote->journal.was_running && !remote->batch->args.no_start;
}

/* Makes all checks and plans the guest.  The journal changes only in memory. */
static int
prepare(struct remote *remote, json_t **report)
{
    const struct batch_args *args = &remote->batch->args;
    struct journal *journal = &remote->journal;

    int error = observe(remote);
    if (error)
        return error;
    if (!journal->has_stage && warm_exists(args->import.mount_point, journal->name))
        return WHY(remote->batch->client.why, -EEXIST,
                   "another import has a warm copy %s: choose another --name", journal->name);
    error = remote_check_privileges(remote, takes_snapshots(remote), args->goal == GOAL_CUTOVER);
    if (error)
        return error;

    error = pass_run(remote, PASS_PLAN, report);
    if (error)
        return error;
    journal_set_uuid(journal, json_str(*report, "uuid"));

    if (args->goal == GOAL_CUTOVER && starts_copy(remote))
        return check_networks(remote, json_object_get(*report, "conf"));
    return 0;
}

/* --- forward ---------------------------------------------------------------------------------- */

/* Runs warm passes until one is short, or saves less than a quarter of the time of the one before.
 * What the guest writes during a pass takes at most about as long to copy as that pass, so the last
 * one predicts the downtime. */
static int
converge(struct remote *remote, json_t **report)
{
    struct journal *journal = &remote->journal;
    uint64_t last_ms = UINT64_MAX;

    journal->has_stage = true;
    journal->is_warm = false;
    int error = remote_enter(remote, JOURNAL_COPYING);
    if (error)
        return error;

    for (unsigned n = 0; n < PASSES_MAX; n++) {
        error = remote_snapshot(remote);
        if (error)
            return error;

        uint64_t began_ms = clock_now_ms();
        error = pass_run(remote, PASS_WARM, report);
        if (error)
            return error;
        uint64_t ms = clock_now_ms() - began_ms;

        journal->has_timing = true;
        journal->expected_downtime_ms = ms;
        if (ms < SMALL_MS || ms > last_ms / 4 * 3)
            break;
        last_ms = ms;
    }

    journal->is_warm = true;
    return remote_save(remote);
}

static bool
has_lost_botellad(void)
{
    return poll(&(struct pollfd){ .fd = HELPER_FD, .events = POLLRDHUP }, 1, 0) > 0;
}

/* Whether a cutover that has failed with 'error' may restore the original.  It may overwrite the
 * job's message. */
static bool
may_fall_back(const struct remote *remote, int error)
{
    /* The original may still be shutting down. */
    if (error == -ETIME)
        return false;

    /* The next botellad continues an interrupted cutover. */
    if (has_lost_botellad())
        return false;

    /* The guest must not be able to run at both sides, so an error counts as published. */
    return is_published(remote) == 0;
}

/* Gives the guest back to VMware, if that is safe.  Returns 'error', the cutover's. */
static int
fall_back(struct remote *remote, int error)
{
    struct vsphere *client = &remote->batch->client;
    struct why cause = *client->why;

    if (!may_fall_back(remote, error))
        return WHY(client->why, error, "%s", cause.text);

    /* The cause may be a cancellation, which must not leave the guest down. */
    client->http.ignores_cancel = true;
    int failed = remote_restore(remote);
    client->http.ignores_cancel = false;
    if (failed)
        return WHY(client->why, error, "%.400s; restoring it in VMware has failed too: %s",
                   cause.text, client->why->text);

    journal_fall_back(&remote->journal);
    (void)!remote_save(remote);
    return WHY(client->why, error, "%s%s", cause.text,
               remote->journal.was_running ? "; it runs in VMware" : "");
}

/* Tells the rest of the batch, and botellad, that the guest is published. */
static void
announce(const struct remote *remote)
{
    const struct journal *journal = &remote->journal;

    if (*journal->uuid)
        json_array_append_new(remote->batch->args.import.uuids, json_string(journal->uuid));
    op_progress(&remote->batch->job->op,
                json_pack("{s:s+, s:{s:s, s:s}}", "text", journal->name, ": imported", "imported",
                          "name", journal->name, "uuid", journal->uuid));
}

/* Shuts the original down, disconnects it, and publishes the copy. */
static int
stop_and_copy(struct remote *remote, json_t **report)
{
    remote->journal.has_stopped = false;
    int error = remote_shut_down(remote);
    if (error)
        return error;
    error = remote_disconnect(remote);
    if (error)
        return error;
    remote->journal.has_stopped = true;

    if (remote->journal.is_warm)
        return pass_run(remote, PASS_CUTOVER, report);

    error = drop_warm_copy(remote);
    if (error)
        return error;
    return pass_run(remote, PASS_COLD, report);
}

static int
cut_over(struct remote *remote, json_t **report)
{
    assert(remote->journal.state == JOURNAL_STOPPING);

    int published = is_published(remote);
    if (published < 0)
        return published;
    if (published)
        return remote_enter(remote, JOURNAL_IMPORTED);

    int error = stop_and_copy(remote, report);
    if (error)
        return fall_back(remote, error);

    announce(remote);
    journal_set_report(&remote->journal, *report);
    return remote_enter(remote, JOURNAL_IMPORTED);
}

static int
fail_start(const struct remote *remote, int error)
{
    struct why *why = remote->batch->client.why;
    return WHY(why, error, "it was imported, but does not start: %s", why->text);
}

static int
start(struct remote *remote)
{
    json_auto_t *guest = NULL;

    assert(remote->journal.state == JOURNAL_IMPORTED);
    if (!starts_copy(remote))
        return remote_enter(remote, JOURNAL_MOVED);

    job_step(remote->batch->job, 0, "%s: starting", remote->journal.name);
    int error = show_guest(remote, &guest);
    if (error)
        return fail_start(remote, error);
    if (!remote_is_off(remote))
        return WHY(remote->batch->client.why, -EBUSY,
                   "it was imported, but has since been started in VMware");

    if (!json_says(guest, "state", "running")) {
        error = call_botellad(remote, "guest.start", our_guest(remote), NULL);
        if (error)
            return fail_start(remote, error);
    }

    remote->journal.has_started = true;
    return remote_enter(remote, JOURNAL_MOVED);
}

/* Takes a cutover from the journal's state to JOURNAL_MOVED. */
static int
switch_sides(struct remote *remote, json_t **report)
{
    if (remote->journal.state == JOURNAL_STOPPING) {
        int error = cut_over(remote, report);
        if (error)
            return error;
    }

    if (remote->journal.state == JOURNAL_IMPORTED)
        return start(remote);
    return 0;
}

/* Does what remains of a cutover that has begun. */
static int
finish(struct remote *remote, json_t **report)
{
    struct why *why = remote->batch->client.why;

    /* Unless it has fallen back, a guest that fails here may be down at both sides. */
    int error = switch_sides(remote, report);
    if (error && remote->journal.state == JOURNAL_COPYING)
        return error;
    if (error) {
        remote->batch->halts = true;
        return WHY(why, error, "%s; repeat --cutover, or go back with --revert", why->text);
    }

    if (!remote->journal.has_stage)
        return 0;
    error = remote_delete_snapshots(remote);
    if (error)
        return WHY(why, error,
                   "it was imported, but its snapshots remain in VMware: %s; repeat --cutover",
                   why->text);
    return 0;
}

/* Does all that comes before a shutdown.  A cutover is then in JOURNAL_STOPPING. */
static int
begin(struct remote *remote, json_t **report)
{
    struct batch *batch = remote->batch;
    struct why *why = batch->client.why;
    enum batch_goal goal = batch->args.goal;

    int error = prepare(remote, report);
    if (error || batch->args.import.dry_run)
        return error;
    json_object_del(*report, "conf"); /* only a dry run reports it */

    if (goal == GOAL_IMPORT) {
        error = pass_run(remote, PASS_COLD, report);
        if (!error)
            announce(remote);
        return error;
    }

    if (takes_snapshots(remote)) {
        /* If a datastore is filling, the batch itself deletes the snapshots on it. */
        error = converge(remote, report);
        if (error && batch->filling)
            return error;
        if (error)
            return WHY(why, error, "%s; --abandon deletes its snapshots", why->text);
    } else if (goal == GOAL_WARM) {
        machine_note(*report, "it is powered off, so --cutover will copy it");
    }

    return remote_enter(remote, goal == GOAL_CUTOVER ? JOURNAL_STOPPING : JOURNAL_COPYING);
}

/* Refuses a goal that cannot follow on what an earlier command has left.  No I/O. */
static int
check_resumable(enum journal_state state, enum batch_goal goal, struct why *why)
{
    switch (state) {
    case JOURNAL_NEW:
    case JOURNAL_COPYING:
    case JOURNAL_MOVED:
        break;
    case JOURNAL_STOPPING:
    case JOURNAL_IMPORTED:
    case JOURNAL_UNKNOWN:
        if (goal == GOAL_CUTOVER)
            break;
        return WHY(why, -EBUSY,
                   "an earlier command was interrupted: finish it with --cutover or --revert");
    case JOURNAL_REVERTING:
        return WHY(why, -EBUSY, "an earlier command was interrupted: finish it with --revert");
    }
    return 0;
}

/* Adds what the journal knows.  If no pass has left a report, that of an earlier run is used. */
static void
complete_report(const struct remote *remote, bool shows_downtime, json_t **report)
{
    const struct journal *journal = &remote->journal;

    if (!*report) {
        *report = journal->report ? json_deep_copy(journal->report) : bare_report(remote);
        machine_note(*report, "an earlier run has imported it");
    }

    if (journal->has_started)
        member_set_flag(*report, "started", true);
    if (shows_downtime && journal->has_timing)
        member_set_number(*report, "expected_downtime_ms", journal->expected_downtime_ms);
}

int
move_forward(struct remote *remote, json_t **report)
{
    const struct batch_args *args = &remote->batch->args;
    struct why *why = remote->batch->client.why;
    bool has_begun = journal_has_cutover_begun(&remote->journal);

    assert(args->goal == GOAL_IMPORT || args->goal == GOAL_WARM || args->goal == GOAL_CUTOVER);
    int error = check_resumable(remote->journal.state, args->goal, why);
    if (error)
        return error;
    if (remote->journal.state == JOURNAL_MOVED && is_published(remote) == 0)
        return WHY(why, -ENOENT,
                   "it was imported before, but is no longer here: use --revert to start afresh");

    if (!has_begun)
        error = begin(remote, report);
    if (!error && args->goal == GOAL_CUTOVER && !args->import.dry_run)
        error = finish(remote, report);

    complete_report(remote, args->goal == GOAL_WARM && !has_begun, report);
    return error;
}

/* --- back ------------------------------------------------------------------------------------- */

/* Returns the keys that keep a guest, as guest.show describes it, from starting by itself and from
 * reaching a network. */
static json_t *
retired_settings(const json_t *guest)
{
    json_t *settings = json_pack("{s:s}", "start", "manual");
    const json_t *nic;
    char key[32];
    size_t i;

    json_array_foreach(json_object_get(guest, "nics"), i, nic) {
        snprintf(key, sizeof key, "nic.%u.link", (unsigned)member_number(nic, "number"));
        member_set_text(settings, key, "down");
    }
    return settings;
}

/* Stops the copy for good.  It is not deleted, as it may have newer data than the original. */
static int
retire_copy(const struct remote *remote, json_t *report)
{
    json_auto_t *guest = NULL;

    int error = show_guest(remote, &guest);
    if (error == -ENOENT)
        return 0;
    if (error)
        return error;

    job_step(remote->batch->job, 0, "%s: shutting down here", remote->journal.name);
    bool stays_off = json_says(guest, "state", "stopped") && !json_says(guest, "wanted", "running");
    if (!stays_off) {
        error = call_botellad(remote, "guest.shutdown", our_guest(remote), NULL);
        if (error)
            return error;
    }

    json_t *args = our_guest(remote);
    json_object_set_new(args, "conf", retired_settings(guest));
    machine_note(report,
                 "what it has written here is only in the stopped copy, whose links are now down");
    return call_botellad(remote, "guest.set", args, NULL);
}

static int
undo_cutover(struct remote *remote, json_t *report)
{
    int error = remote_enter(remote, JOURNAL_REVERTING);
    if (error)
        return error;
    error = retire_copy(remote, report);
    if (error)
        return error;
    return remote_restore(remote);
}

int
move_back(struct remote *remote, bool reverts, json_t **report)
{
    enum journal_state state = remote->journal.state;
    bool has_begun = journal_has_cutover_begun(&remote->journal);

    if (state == JOURNAL_NEW || (state == JOURNAL_MOVED && !reverts))
        return 0;
    if (has_begun && !reverts)
        return WHY(remote->batch->client.why, BOT_EREFUSED, "its cutover has begun: use --revert");

    *report = bare_report(remote);
    int error = remote_check_privileges(remote, false, has_begun);
    if (error || remote->batch->args.import.dry_run)
        return error;

    if (has_begun) {
        error = undo_cutover(remote, *report);
        if (error)
            return error;
    }

    /* The journal goes last, so that a repeated command finds what remains. */
    error = remote_delete_snapshots(remote);
    if (error)
        return error;
    error = drop_warm_copy(remote);
    if (error)
        return error;
    return remote_forget(remote);
}
