/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Import and export as tasks.  Each runs in a botella-convert process. */
#include "daemon/parts.h"

#include "api/args.h"
#include "base/runner.h"
#include "base/scope.h"
#include "base/text.h"
#include "daemon/import/batches.h"
#include "daemon/import/watches.h"
#include "daemon/inventory/inventory.h"
#include "daemon/inventory/zone_hardware.h"
#include "daemon/storage/fanout.h"
#include "hypervisor/conf/guest_level.h"
#include "import/machine.h"
#include "import/why.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define TRANSFERS_MAX 16
#define INSPECT_MS 600000
#define CLEAN_UP_MS 600000 /* for a cancelled process to remove its partial files */

struct transfers {
    struct agent *agent;
    struct runner runner;
    struct batches batches;
    struct watches watches;
    unsigned references; /* the agent's, and one for each transfer */
};

struct transfer {
    struct transfers *part;
    struct rpc_request *request;
    json_t *batch;      /* the entry of a call for vSphere in the part's batches */
    bool is_unfinished; /* it has left a guest down, or with snapshots */
    bool is_import;
    json_t *to_confirm; /* the arguments of a cutover whose guests are compared at the end */
    bool starts;        /* the imported guests are started afterwards */
    size_t next;        /* the guest of the result that is to be started */
    bool is_calling;    /* start_guests() is on the stack, and goes on by itself after an answer */
    bool is_waiting;    /* for the answer to guest.start */
    char label[64], volume[37];
    int error;
    struct why why;
    json_t *result;
};

static void
release(struct transfers *part)
{
    if (!--part->references)
        free(part);
}

/* The part may be closed by now. */
static void
answer(void *data)
{
    struct transfer *transfer = data;
    if (transfer->error)
        rpc_request_error(transfer->request, transfer->error, "%s", transfer->why.text);
    else
        rpc_request_result(transfer->request, json_incref(transfer->result));
    json_decref(transfer->to_confirm);
    json_decref(transfer->result);
    release(transfer->part);
    free(transfer);
}

static void
on_confirmed(void *data, const struct rpc_answer *outcome)
{
    struct transfer *transfer = data;
    if (outcome->error) {
        why_set(&transfer->why,
                "imported, but not compared with the source: %s; repeat the command",
                outcome->message);
        api_set_incomplete(transfer->result,
                           outcome->error == -ECANCELED ? -ECANCELED : BOT_ECONFIG,
                           transfer->why.text);
    } else {
        json_decref(transfer->result);
        transfer->result = json_deep_copy(outcome->result);
    }
    answer(transfer);
}

/* Has the guests of a cutover compared with their source (import/baseline.h), and then answers. */
static void
confirm_guests(struct transfer *transfer)
{
    const json_t *guests = json_object_get(transfer->result, "guests");
    bool has_work = false;
    for (size_t i = 0; i < json_array_size(guests); i++)
        has_work |= !json_flag(json_array_get(guests, i), "verified");

    if (!transfer->to_confirm || !has_work) {
        answer(transfer);
        return;
    }
    if (transfer->part->runner.stopped) {
        on_confirmed(transfer, &(struct rpc_answer){ -ECANCELED, "botellad is stopping" });
        return;
    }

    json_object_set(transfer->to_confirm, "imported", transfer->result);
    const struct run_config config = {
        .arg = transfer,
        .done = on_confirmed,
        .request = transfer->request,
        .cancellable = true,
        .idle_ms = RUN_TASK_IDLE_MS,
        .process = { HELPER_CONVERT, "confirm", transfer->to_confirm, .quiet = true,
                     .watches_socket = true, .grace_ms = CLEAN_UP_MS },
    };
    (void)run_start(&transfer->part->runner, &config);
}

/* Whether an earlier command has imported it, so that this one only compares it. */
static bool
is_earlier(const json_t *guest)
{
    return json_object_get(guest, "started") != NULL;
}

static json_t *
next_guest(const struct transfer *transfer)
{
    return json_array_get(json_object_get(transfer->result, "guests"), transfer->next);
}

static void
record_start(struct transfer *transfer, const struct rpc_answer *outcome)
{
    json_t *guest = next_guest(transfer);
    member_set_flag(guest, "started", !outcome->error);
    if (outcome->error) {
        machine_note(guest, "not started: %s", outcome->message);
        why_set(&transfer->why, "%s was imported, but not started: %s", json_str(guest, "name"),
                outcome->message);
        api_set_incomplete(transfer->result, outcome->error, transfer->why.text);
    }
    transfer->next++;
    transfer->is_waiting = false;
}

static void start_guests(void *data);

static void
on_started(void *data, const struct rpc_answer *outcome)
{
    struct transfer *transfer = data;
    record_start(transfer, outcome);
    if (!transfer->is_calling)
        start_guests(transfer);
}

/* Starts the guests of a cutover one by one, and then has them compared. */
static void
start_guests(void *data)
{
    struct transfer *transfer = data;
    const struct rpc_callback callback = { .done = on_started, .data = transfer };

    while (transfer->starts && next_guest(transfer)) {
        const json_t *guest = next_guest(transfer);
        if (json_is_false(json_object_get(guest, "virtio")) || is_earlier(guest)) {
            transfer->next++;
            continue;
        }

        transfer->is_calling = true;
        transfer->is_waiting = true;
        if (transfer->part->runner.stopped)
            record_start(transfer, &(struct rpc_answer){ -ECANCELED, "botellad is stopping" });
        else
            rpc_verbs_call(transfer->part->agent->client_verbs, "guest.start",
                           json_pack("{s:s, s:s}", "guest", json_str(guest, "name"), "volume",
                                     transfer->volume),
                           rpc_request_peer(transfer->request), &callback, NULL);
        transfer->is_calling = false;
        if (transfer->is_waiting)
            return;
    }

    confirm_guests(transfer);
}

static void
tell(const struct transfer *transfer, enum event_kind kind, const char *guest, const char *uuid)
{
    agent_event(transfer->part->agent, kind,
                notice_values("guest", guest, "guest_uuid", uuid, "volume", transfer->label));
}

static void
on_progress(void *data, json_t *progress)
{
    struct transfer *transfer = data;
    transfer->is_unfinished |= member_is(progress, "state", "unfinished");
    const json_t *guest = json_object_get(progress, "imported");
    if (guest)
        tell(transfer, EVENT_GUEST_IMPORTED, json_str(guest, "name"), json_str(guest, "uuid"));
}

static void
on_done(void *data, const struct rpc_answer *outcome)
{
    struct transfer *transfer = data;
    struct agent *agent = transfer->part->agent;
    size_t i;
    const json_t *guest;

    transfer->error = outcome->error;
    why_set(&transfer->why, "%s", outcome->message);
    transfer->result = json_deep_copy(outcome->result);
    if (transfer->part->runner.stopped) {
        start_guests(transfer);
        return;
    }

    if (transfer->batch && outcome->error == BOT_EUNKNOWN)
        why_set(&transfer->why, "%s; a guest may be off at both sides, so repeat the command",
                outcome->message);
    batches_end(&transfer->part->batches, transfer->batch, transfer->is_unfinished, outcome);
    member_set_text(transfer->result, "volume", transfer->label);
    if (!transfer->is_import && !transfer->error)
        tell(transfer, EVENT_GUEST_EXPORTED, json_str(transfer->result, "guest"), NULL);
    if (!transfer->is_import || json_flag(transfer->result, "dry_run") ||
        json_flag(transfer->result, "warm")) {
        answer(transfer);
        return;
    }

    /* The guests of a batch were announced one by one, in on_progress(). */
    if (!transfer->batch) {
        json_array_foreach(json_object_get(transfer->result, "guests"), i, guest)
            if (!is_earlier(guest))
                tell(transfer, EVENT_GUEST_IMPORTED, json_str(guest, "name"),
                     json_str(guest, "uuid"));
    }
    inventory_settle(agent->inventory, NULL, start_guests, transfer);
}

/* 'name' NULL: the only one. */
static int
use_volume(struct transfer *transfer, const char *name, json_t *args)
{
    struct volumes *volumes = transfer->part->agent->volumes;
    const struct volume *volume = NULL;
    if (volumes)
        volume = name ? volumes_find(volumes, name) : volumes_first(volumes);

    if (!volume && name)
        return WHY(&transfer->why, -ENOENT,
                   "volume %s is not mounted on this host: run the command "
                   "on a host that has it",
                   name);
    if (!volume || !volume->known)
        return WHY(&transfer->why, -ENOENT, "no volume is mounted on this host");
    if (!name && volume->next)
        return WHY(&transfer->why, -EINVAL,
                   "several volumes are mounted: choose one with --volume");
    if (volume->lost || (volume->read_only && transfer->is_import))
        return WHY(&transfer->why, BOT_EREFUSED, "volume %s is %s on this host", volume->label,
                   volume->lost ? "lost" : "read-only");

    text_copy(transfer->label, volume->label);
    member_set_text(args, "mount_point", volume->mount_point);
    if (transfer->is_import) {
        text_copy(transfer->volume, volume->uuid);
        member_set_text(args, "socket", volume->path);
        json_object_del(args, "level");
        json_object_set_new(args, "level",
                            zone_hardware_level(transfer->part->agent, volume->zone));
    }
    return 0;
}

static int
check_switches(const json_t *args, struct why *why)
{
    bool warm = json_flag(args, "warm"), cutover = json_flag(args, "cutover");
    bool abandon = json_flag(args, "abandon");
    if (warm + cutover + abandon + json_flag(args, "revert") > 1)
        return WHY(why, -EINVAL, "give only one of --warm, --cutover, --abandon and --revert");
    if (warm && json_flag(args, "ignore_locks"))
        return WHY(why, -EINVAL,
                   "--warm relies on locks: it cannot be combined with --ignore-locks");
    if (warm && json_flag(args, "virtio"))
        return WHY(why, -EINVAL, "give --virtio with --cutover, not with --warm");
    if (abandon && json_flag(args, "all") && !batches_is_one(args))
        return WHY(why, -EINVAL, "--abandon removes one copy: choose it with --guest or --name");
    if (!cutover && json_flag(args, "no_start"))
        return WHY(why, -EINVAL, "--no-start needs --cutover: other imports start no guest");
    return 0;
}

static int
prepare_import(struct transfer *transfer, json_t *args)
{
    const struct inventory_table *table = inventory_table(transfer->part->agent->inventory);
    int error = batches_prepare(transfer->part->agent, args, true, &transfer->why);
    if (error)
        return error;

    if (json_flag(args, "all") && (rpc_args_text(args, "guest") || rpc_args_text(args, "name")))
        return WHY(&transfer->why, -EINVAL, "--all cannot be combined with --guest or --name");
    if (json_is_array(json_object_get(args, "only")) && !json_flag(args, "all"))
        return WHY(&transfer->why, -EINVAL, "\"only\" needs \"all\"");
    error = check_switches(args, &transfer->why);
    if (error)
        return error;

    transfer->starts = json_flag(args, "cutover") && !json_flag(args, "no_start") &&
                       !json_flag(args, "dry_run") && !batches_is_one(args);

    bool is_file_cutover = json_flag(args, "cutover") && !batches_is_one(args);
    if (is_file_cutover && !json_flag(args, "dry_run"))
        transfer->to_confirm = json_incref(args);

    char path[HOST_PATH_SIZE + 16];
    member_set_text(args, "botellad",
                    host_path(transfer->part->agent->host.run_dir, "botellad.sock", path,
                              sizeof path));

    json_t *uuids = json_array();
    for (size_t i = 0; i < table->count; i++)
        if (table->entries[i]->guest.uuid)
            json_array_append_new(uuids, json_string(table->entries[i]->guest.uuid));
    json_object_set_new(args, "uuids", uuids);
    return use_volume(transfer, rpc_args_text(args, "volume"), args);
}

static int
prepare_export(struct transfer *transfer, json_t *args)
{
    struct agent *agent = transfer->part->agent;
    const struct inventory_table *table = inventory_table(agent->inventory);
    const char *only = rpc_args_text(args, "volume");
    const struct inventory_entry *entry = NULL;
    struct why *why = &transfer->why;

    if (*json_str(args, "file") != '/')
        return WHY(why, -EINVAL, "\"file\" must be an absolute path");

    if (only) {
        int error = inventory_find_volume(table, only, transfer->volume, why->text,
                                          sizeof why->text);
        if (error)
            return error;
    }
    int error = inventory_find_guest(table, json_str(args, "guest"), only ? transfer->volume : NULL,
                                     &entry, why->text, sizeof why->text);
    if (error)
        return error;

    if (inventory_owner(table, entry))
        return WHY(why, BOT_ERUNNING,
                   "guest %s runs on host %s: shut it down, or export a clone "
                   "of it",
                   entry->name, inventory_owner(table, entry));
    error = use_volume(transfer, entry->volume, args);
    if (error)
        return error;

    const struct volume *home = volumes_find(agent->volumes, entry->volume);
    json_t *mounted = json_object();
    for (const struct volume *volume = volumes_first(agent->volumes); volume; volume = volume->next)
        if (volume->known && !volume->lost && home && strcmp(volume->zone, home->zone) == 0)
            member_set_text(mounted, volume->label, volume->mount_point);
    json_object_set_new(args, "volumes", mounted);
    member_set_text(args, "guest", entry->name);
    return 0;
}

static void
on_call(struct rpc_request *request, json_t *given, void *data)
{
    struct transfers *part = data;
    json_auto_t *args = json_copy(given);
    struct transfer *transfer = calloc(1, sizeof *transfer);
    if (!transfer) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }

    transfer->part = part;
    part->references++;
    transfer->request = request;
    transfer->is_import = !strcmp(rpc_request_verb(request), "guest.import");
    transfer->error = transfer->is_import ? prepare_import(transfer, args)
                                          : prepare_export(transfer, args);

    const struct run_config config = {
        .arg = transfer,
        .done = on_done,
        .observe = on_progress,
        .request = request,
        .cancellable = true,
        .idle_ms = RUN_TASK_IDLE_MS,
        .process = { HELPER_CONVERT, transfer->is_import ? "import" : "export", args, .quiet = true,
                     .watches_socket = true, .grace_ms = CLEAN_UP_MS },
    };

    if (!transfer->error && batches_is_one(args) && !json_flag(args, "dry_run"))
        transfer->batch = batches_begin(&part->batches, given, transfer->volume);
    if (transfer->batch && (json_flag(args, "warm") || json_flag(args, "cutover")))
        watches_add(&part->watches, given, transfer->volume);
    if (transfer->error)
        answer(transfer);
    else if (run_start(&part->runner, &config))
        rpc_request_progress(request, json_pack("{s:{s:s}}", "begun", "volume", transfer->label));
}

static void
on_inspect(struct rpc_request *request, json_t *given, void *data)
{
    json_auto_t *args = json_copy(given);
    struct why why;
    struct transfers *part = data;
    const struct run_config config = {
        .arg = request,
        .done = fanout_answer,
        .request = request,
        .cancellable = true,
        .idle_ms = INSPECT_MS,
        .process = { HELPER_CONVERT, "inspect", args, .quiet = true, .watches_socket = true,
                     .grace_ms = CLEAN_UP_MS },
    };
    if (batches_prepare(part->agent, args, false, &why))
        rpc_request_error(request, -EINVAL, "%s", why.text);
    else
        (void)run_start(&part->runner, &config);
}

/* Each helper sees its socket close, removes its partial files and exits. */
static void
close_part(void *self)
{
    struct transfers *part = self;
    runner_stop(&part->runner);
    batches_close(&part->batches);
    watches_close(&part->watches);
    release(part);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct transfers *part = calloc(1, sizeof *part);
    if (!part)
        return -ENOMEM;
    *part = (struct transfers){
        .agent = agent,
        .runner = { agent->loop, TRANSFERS_MAX, "imports and exports" },
        .references = 1,
    };

    int error = rpc_verbs_add(agent->verbs, "guest.import", on_call, part);
    if (!error)
        error = rpc_verbs_add(agent->verbs, "guest.export", on_call, part);
    if (!error)
        error = rpc_verbs_add(agent->verbs, "import.inspect", on_inspect, part);
    if (error) {
        free(part);
        return error;
    }

    batches_open(&part->batches, agent);
    watches_open(&part->watches, agent);
    *ret_self = part;
    return 0;
}

static void
on_tick(void *self, const struct inventory_table *table)
{
    struct transfers *part = self;

    (void)table;
    batches_resume(&part->batches);
    watches_tick(&part->watches, json_array_size(part->batches.running));
}

const struct agent_part part_import = {
    .name = "import", .open = open_part, .close = close_part, .inventory = on_tick
};
