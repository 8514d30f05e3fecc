/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/move.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/conf/guest_conf.h"
#include "import/vsphere/estate.h"
#include "import/vsphere/pass.h"
#include "import/warm.h"

#include <net/if.h>
#include <poll.h>
#include <string.h>

#define PASSES_MAX 4
#define SMALL_MS 15000
#define CALL_MS 3600000
#define LISTED_MS 60000 /* until botellad has found a new guest */

static bool
is_in(const struct remote *remote, const char *state)
{
    return member_is(remote->journal, "state", state);
}

static bool
wants(const struct remote *remote, const char *option)
{
    return json_flag(remote->batch->args, option);
}

static const char *
volume_of(const struct remote *remote)
{
    return json_str(remote->batch->args, "mount_point");
}

/* Calls botellad.  It takes over 'args'; 'ret_result' may be NULL. */
static int
call(const struct remote *remote, const char *verb, json_t *args, json_t **ret_result)
{
    json_auto_t *owned = args, *unused = NULL;
    struct why *why = remote->batch->client.why;
    struct rpc_client *client;
    if (rpc_client_open(json_str(remote->batch->args, "botellad"), &client))
        return WHY(why, -ECONNREFUSED, "botellad cannot be reached");
    int error = rpc_client_call(client, verb, json_incref(owned), CALL_MS, NULL,
                                ret_result ? ret_result : &unused);
    if (error)
        why_set(why, "%s", rpc_client_message(client));
    rpc_client_close(client);
    return error;
}

static json_t *
our_guest(const struct remote *remote)
{
    return json_pack("{s:s}", "guest", json_str(remote->journal, "uuid"));
}

static json_t *
bare_report(const struct remote *remote)
{
    return json_pack("{s:s, s:s, s:[], s:[]}", "name", remote_name(remote), "uuid",
                     json_str(remote->journal, "uuid"), "disks", "notes");
}

/* The process may have died between publishing the guest and storing that.  Returns 1, 0 or an
 * error. */
static int
is_published(const struct remote *remote)
{
    const char *uuid = json_str(remote->journal, "uuid");
    CLEANUP_FREE char *text = NULL;
    char path[PATH_MAX];
    size_t size;
    snprintf(path, sizeof path, "%s/vms/%s/" GUEST_CONF_NAME, volume_of(remote),
             remote_name(remote));
    int error = file_read(path, 1 << 20, &text, &size);
    if (error && error != -ENOENT)
        return WHY(remote->batch->client.why, error, "%s: %s", path, bot_strerror(error));
    return (text && strstr(text, uuid)) ||
           json_array_has_text(json_object_get(remote->batch->args, "uuids"), uuid);
}

static int
drop_warm_copy(const struct remote *remote)
{
    if (!json_flag(remote->journal, "has_stage") ||
        !warm_exists(volume_of(remote), remote_name(remote)))
        return 0;
    return warm_abandon(volume_of(remote), remote_name(remote), false, remote->batch->client.why);
}

/* --- before anything is changed ----------------------------------------------------------------
 */

static int
check_networks(const struct remote *remote, json_t *conf)
{
    json_auto_t *list = NULL;
    const json_t *value, *network;
    const char *key;
    size_t i;
    int error = call(remote, "network.list", json_object(), &list);
    json_object_foreach(conf, key, value) {
        bool exists = !has_suffix(key, ".network") || if_nametoindex(json_string_value(value));
        json_array_foreach(list, i, network)
            exists |= json_equal(json_object_get(network, "name"), value);
        if (!error && !exists)
            error = WHY(remote->batch->client.why, BOT_ECONFIG,
                        "it could not start, as there is no network or bridge %s: map its port "
                        "group with --network",
                        json_string_value(value));
    }
    return error;
}

/* A guest that the administrator has shut down for the cutover still counts as running. */
static int
observe(struct remote *remote)
{
    static const char *const options[] = { "network", "conf", "new_identity", "generic", "luns" };
    struct batch *batch = remote->batch;
    json_auto_t *now = estate_describe(batch->client.objects, remote->vm);
    const json_t *disk;
    size_t i;
    if (soap_item(now, "problems", 0))
        return WHY(batch->client.why, BOT_EREFUSED, "%s",
                   soap_text(soap_item(now, "problems", 0), ""));
    if (json_flag(now, "running") && !wants(remote, "warm") && !wants(remote, "cutover"))
        return WHY(batch->client.why, -EBUSY,
                   "it is running: copy it with --warm, or move it with --cutover");
    json_array_foreach(json_object_get(now, "disks"), i, disk)
        if (json_flag(disk, "independent") && json_flag(now, "running") && !wants(remote, "cold"))
            return WHY(batch->client.why, BOT_EREFUSED,
                       "snapshots do not freeze %s: use --cutover --cold", json_str(disk, "file"));
    for (i = 0; i < ARRAY_SIZE(options); i++) {
        json_auto_t *given = json_pack("{s:o*}", options[i],
                                       json_deep_copy(json_object_get(batch->args, options[i])));
        json_object_update_recursive(json_object_get(remote->journal, "options"), given);
    }
    if (json_flag(now, "running") || !json_flag(remote->journal, "running")) {
        json_object_set(remote->journal, "nics", json_object_get(now, "nics"));
        json_object_set(remote->journal, "running", json_object_get(now, "running"));
    }
    return 0;
}

static int
prepare(struct remote *remote, json_t **report)
{
    int error = observe(remote);
    if (!error && !json_flag(remote->journal, "has_stage") &&
        warm_exists(volume_of(remote), remote_name(remote)))
        return WHY(remote->batch->client.why, -EEXIST,
                   "another import has a warm copy %s: choose another --name", remote_name(remote));
    if (!error)
        error = remote_check_privileges(remote, !remote_is_off(remote) && !wants(remote, "cold"),
                                        wants(remote, "cutover"));
    if (!error)
        error = pass_run(remote, PASS_PLAN, report);
    member_set_text(remote->journal, "uuid", json_str(*report, "uuid"));
    if (!error && wants(remote, "cutover") && !wants(remote, "no_start") &&
        json_flag(remote->journal, "running"))
        error = check_networks(remote, json_object_get(*report, "conf"));
    return error;
}

/* --- forward ---------------------------------------------------------------------------------- */

/* What the guest writes during a pass takes at most about as long to copy as that pass. */
static int
converge(struct remote *remote, json_t **report)
{
    uint64_t last_ms = UINT64_MAX;
    member_set_flag(remote->journal, "has_stage", true);
    member_set_flag(remote->journal, "is_warm", false);
    int error = remote_save(remote, "copying");
    for (unsigned n = 0; !error && n < PASSES_MAX && !(error = remote_snapshot(remote)); n++) {
        uint64_t began_ms = clock_now_ms();
        error = pass_run(remote, PASS_WARM, report);
        uint64_t ms = clock_now_ms() - began_ms;
        member_set_number(remote->journal, "expected_downtime_ms", ms);
        if (ms < SMALL_MS || ms > last_ms / 4 * 3)
            break;
        last_ms = ms;
    }
    member_set_flag(remote->journal, "is_warm", !error);
    return error ? error : remote_save(remote, "");
}

static bool
has_lost_botellad(void)
{
    return poll(&(struct pollfd){ .fd = HELPER_FD, .events = POLLRDHUP }, 1, 0) > 0;
}

/* The next botellad continues an interrupted cutover; any other failure gives the guest back. */
static int
fall_back(struct remote *remote, int error)
{
    struct vsphere *client = &remote->batch->client;
    struct why cause = *client->why;
    if (error == -ETIME || has_lost_botellad() || is_published(remote))
        return WHY(client->why, error, "%s", cause.text);
    client->http.ignores_cancel = true;
    int failed = remote_restore(remote);
    client->http.ignores_cancel = false;
    if (failed)
        return WHY(client->why, error, "%.400s; restoring it in VMware has failed too: %s",
                   cause.text, client->why->text);
    member_set_flag(remote->journal, "asked", false);
    member_set_flag(remote->journal, "is_warm",
                    json_flag(remote->journal, "is_warm") &&
                        !json_flag(remote->journal, "stopped"));
    member_set_flag(remote->journal, "stopped", false);
    (void)!remote_save(remote, "copying");
    return WHY(client->why, error, "%s%s", cause.text,
               json_flag(remote->journal, "running") ? "; it runs in VMware" : "");
}

static void
announce(const struct remote *remote)
{
    json_array_append(json_object_get(remote->batch->args, "uuids"),
                      json_object_get(remote->journal, "uuid"));
    op_progress(&remote->batch->job->op,
                json_pack("{s:s+, s:{s:s, s:s}}", "text", remote_name(remote), ": imported",
                          "imported", "name", remote_name(remote), "uuid",
                          json_str(remote->journal, "uuid")));
}

static int
cut_over(struct remote *remote, json_t **report)
{
    bool is_warm = json_flag(remote->journal, "is_warm");
    int error = is_published(remote);
    if (error)
        return error < 0 ? error : remote_save(remote, "imported");
    error = remote_shut_down(remote);
    if (!error)
        error = remote_disconnect(remote);
    member_set_flag(remote->journal, "stopped", !error);
    if (!error && !is_warm)
        error = drop_warm_copy(remote);
    if (!error)
        error = pass_run(remote, is_warm ? PASS_CUTOVER : PASS_COLD, report);
    if (error)
        return fall_back(remote, error);
    announce(remote);
    json_object_set(remote->journal, "report", *report);
    return remote_save(remote, "imported");
}

/* Returns 0 with its state, or -ENOENT if there is no such guest here. */
static int
show_guest(const struct remote *remote, json_t **ret_guest)
{
    const struct vsphere *client = &remote->batch->client;
    uint64_t until_ms = clock_now_ms() + LISTED_MS;
    int error;
    while ((error = call(remote, "guest.show", our_guest(remote), ret_guest)) == -ENOENT &&
           is_published(remote))
        if (clock_now_ms() > until_ms || http_pause(&client->http, 200, client->why))
            return -EAGAIN;
    return error;
}

static int
start(struct remote *remote)
{
    struct vsphere *client = &remote->batch->client;
    json_auto_t *guest = NULL;
    if (!json_flag(remote->journal, "running") || wants(remote, "no_start"))
        return remote_save(remote, "moved");
    job_step(remote->batch->job, 0, "%s: starting", remote_name(remote));
    int error = show_guest(remote, &guest);
    if (!error && !remote_is_off(remote))
        return WHY(client->why, -EBUSY, "it was imported, but has since been started in VMware");
    if (!error && !json_says(guest, "state", "running"))
        error = call(remote, "guest.start", our_guest(remote), NULL);
    member_set_flag(remote->journal, "started", !error);
    return error ? WHY(client->why, error, "it was imported, but does not start: %s",
                       client->why->text)
                 : remote_save(remote, "moved");
}

static int
finish(struct remote *remote, json_t **report)
{
    struct why *why = remote->batch->client.why;
    int error = is_in(remote, "stopping") ? cut_over(remote, report) : 0;
    if (!error && is_in(remote, "imported"))
        error = start(remote);
    if (error && !is_in(remote, "copying")) {
        remote->batch->halts = true;
        return WHY(why, error, "%s; repeat --cutover, or go back with --revert", why->text);
    }
    if (!error && json_flag(remote->journal, "has_stage") &&
        (error = remote_delete_snapshots(remote)))
        return WHY(why, error,
                   "it was imported, but its snapshots remain in VMware: %s; repeat --cutover",
                   why->text);
    return error;
}

static int
begin(struct remote *remote, json_t **report)
{
    int error = prepare(remote, report);
    if (error || wants(remote, "dry_run"))
        return error;
    json_object_del(*report, "conf");
    if (!wants(remote, "warm") && !wants(remote, "cutover")) {
        if (!(error = pass_run(remote, PASS_COLD, report)))
            announce(remote);
        return error;
    }
    if (!remote_is_off(remote) && !wants(remote, "cold"))
        error = converge(remote, report);
    else if (wants(remote, "warm"))
        machine_note(*report, "it is powered off, so --cutover will copy it");
    if (error && !is_in(remote, "") && !remote->batch->filling)
        return WHY(remote->batch->client.why, error, "%s; --abandon deletes its snapshots",
                   remote->batch->client.why->text);
    return error ? error : remote_save(remote, wants(remote, "cutover") ? "stopping" : "copying");
}

int
move_forward(struct remote *remote, json_t **report)
{
    bool has_begun = !is_in(remote, "") && !is_in(remote, "copying"),
         cuts = wants(remote, "cutover");
    if (is_in(remote, "reverting") || (has_begun && !cuts && !is_in(remote, "moved")))
        return WHY(remote->batch->client.why, -EBUSY,
                   "an earlier command was interrupted: finish it with %s--revert",
                   is_in(remote, "reverting") ? "" : "--cutover or ");
    if (is_in(remote, "moved") && !is_published(remote))
        return WHY(remote->batch->client.why, -ENOENT,
                   "it was imported before, but is no longer here: use --revert to start afresh");
    int error = has_begun ? 0 : begin(remote, report);
    if (!error && cuts && !wants(remote, "dry_run"))
        error = finish(remote, report);
    if (!*report) {
        *report = soap_get(remote->journal, "report")
                      ? json_deep_copy(soap_get(remote->journal, "report"))
                      : bare_report(remote);
        machine_note(*report, "an earlier run has imported it");
    }
    json_object_set(*report, "started", json_object_get(remote->journal, "started"));
    if (wants(remote, "warm") && !has_begun)
        json_object_set(*report, "expected_downtime_ms",
                        json_object_get(remote->journal, "expected_downtime_ms"));
    return error;
}

/* --- back ------------------------------------------------------------------------------------- */

/* The copy stays, as it may have newer data than the original. */
static int
retire_copy(const struct remote *remote, json_t *report)
{
    json_auto_t *guest = NULL, *settings = json_pack("{s:s}", "start", "manual");
    int error = show_guest(remote, &guest);
    char key[32];
    if (error)
        return error == -ENOENT ? 0 : error;
    job_step(remote->batch->job, 0, "%s: shutting down here", remote_name(remote));
    if ((!json_says(guest, "state", "stopped") || json_says(guest, "wanted", "running")) &&
        (error = call(remote, "guest.shutdown", our_guest(remote), NULL)))
        return error;
    const json_t *nic;
    for (size_t i = 0; (nic = soap_item(guest, "nics", i)); i++) {
        snprintf(key, sizeof key, "nic.%u.link", (unsigned)member_number(nic, "number"));
        member_set_text(settings, key, "down");
    }
    json_t *args = our_guest(remote);
    json_object_set(args, "conf", settings);
    machine_note(report,
                 "what it has written here is only in the stopped copy, whose links are now down");
    return call(remote, "guest.set", args, NULL);
}

int
move_back(struct remote *remote, bool reverts, json_t **report)
{
    bool has_begun = !is_in(remote, "copying");
    int error = 0;
    if (is_in(remote, "") || (!reverts && is_in(remote, "moved")))
        return 0;
    if (has_begun && !reverts)
        return WHY(remote->batch->client.why, BOT_EREFUSED, "its cutover has begun: use --revert");
    *report = bare_report(remote);
    if ((error = remote_check_privileges(remote, false, has_begun)) || wants(remote, "dry_run"))
        return error;
    if (has_begun && !(error = remote_save(remote, "reverting")) &&
        !(error = retire_copy(remote, *report)))
        error = remote_restore(remote);
    if (!error)
        error = remote_delete_snapshots(remote);
    if (!error)
        error = drop_warm_copy(remote);
    return error ? error : remote_forget(remote);
}
