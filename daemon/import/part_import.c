/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Import and export as tasks.  Each runs in a botella-convert process. */
#include "daemon/parts.h"

#include "base/runner.h"
#include "base/scope.h"
#include "base/text.h"
#include "daemon/inventory/inventory.h"
#include "import/machine.h"
#include "import/why.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define TRANSFERS_MAX 16
#define CLEAN_UP_MS 600000 /* for a cancelled process to remove its partial files */

struct transfers {
    struct agent *agent;
    struct runner runner;
};

struct transfer {
    struct transfers *part;
    struct rpc_request *request;
    bool is_import;
    char label[64], volume[37];
    int error;
    struct why why;
    json_t *result;
};

/* The part may be closed by now. */
static void
answer(void *data)
{
    struct transfer *transfer = data;
    if (transfer->error)
        rpc_request_error(transfer->request, transfer->error, "%s", transfer->why.text);
    else
        rpc_request_result(transfer->request, json_incref(transfer->result));
    json_decref(transfer->result);
    free(transfer);
}

static void
tell(const struct transfer *transfer, enum event_kind kind, const char *guest, const char *uuid)
{
    agent_event(transfer->part->agent, kind,
                notice_values("guest", guest, "guest_uuid", uuid, "volume", transfer->label));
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
        answer(transfer);
        return;
    }
    member_set_text(transfer->result, "volume", transfer->label);
    if (!transfer->is_import && !transfer->error)
        tell(transfer, EVENT_GUEST_EXPORTED, member_text(transfer->result, "guest"), NULL);
    if (!transfer->is_import || member_flag(transfer->result, "dry_run")) {
        answer(transfer);
        return;
    }
    json_array_foreach(json_object_get(transfer->result, "guests"), i, guest)
        tell(transfer, EVENT_GUEST_IMPORTED, member_text(guest, "name"),
             member_text(guest, "uuid"));
    inventory_settle(agent->inventory, NULL, answer, transfer);
}

/* 'name' NULL: the only one. */
static int
use_volume(struct transfer *transfer, const char *name, json_t *args)
{
    struct volumes *volumes = transfer->part->agent->volumes;
    const struct volume *volume = !volumes ? NULL
                                  : name   ? volumes_find(volumes, name)
                                           : volumes_first(volumes);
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
    return 0;
}

static int
prepare_import(struct transfer *transfer, json_t *args)
{
    const struct inventory_table *table = inventory_table(transfer->part->agent->inventory);
    if (*member_text(args, "source") != '/')
        return WHY(&transfer->why, -EINVAL, "\"source\" must be an absolute path");
    if (member_flag(args, "all") && (rpc_args_text(args, "guest") || rpc_args_text(args, "name")))
        return WHY(&transfer->why, -EINVAL, "--all cannot be combined with --guest or --name");
    json_t *uuids = json_array();
    for (size_t i = 0; i < table->count; i++)
        if (rpc_args_text(table->entries[i]->facts, "uuid"))
            json_array_append(uuids, json_object_get(table->entries[i]->facts, "uuid"));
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
    if (*member_text(args, "file") != '/')
        return WHY(why, -EINVAL, "\"file\" must be an absolute path");
    int error = only ? inventory_find_volume(table, only, transfer->volume, why->text,
                                             sizeof why->text)
                     : 0;
    if (!error)
        error = inventory_find_guest(table, member_text(args, "guest"),
                                     only ? transfer->volume : NULL, &entry, why->text,
                                     sizeof why->text);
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
    transfer->request = request;
    transfer->is_import = !strcmp(rpc_request_verb(request), "guest.import");
    transfer->error = transfer->is_import ? prepare_import(transfer, args)
                                          : prepare_export(transfer, args);
    const struct run_config config = {
        .arg = transfer,
        .done = on_done,
        .request = request,
        .cancellable = true,
        .idle_ms = RUN_TASK_IDLE_MS,
        .process = { HELPER_CONVERT, transfer->is_import ? "import" : "export", args, .quiet = true,
                     .watches_socket = true, .grace_ms = CLEAN_UP_MS },
    };
    if (transfer->error)
        answer(transfer);
    else if (run_start(&part->runner, &config))
        rpc_request_progress(request, json_pack("{s:{s:s}}", "begun", "volume", transfer->label));
}

/* Each helper sees its socket close, removes its partial files and exits. */
static void
close_part(void *self)
{
    struct transfers *part = self;
    runner_stop(&part->runner);
    free(part);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct transfers *part = calloc(1, sizeof *part);
    if (!part)
        return -ENOMEM;
    *part = (struct transfers){ agent, { agent->loop, TRANSFERS_MAX, "imports and exports" } };
    int error = rpc_verbs_add(agent->verbs, "guest.import", on_call, part);
    if (!error)
        error = rpc_verbs_add(agent->verbs, "guest.export", on_call, part);
    if (error)
        free(part);
    else
        *ret_self = part;
    return error;
}

const struct agent_part part_import = { .name = "import", .open = open_part, .close = close_part };
