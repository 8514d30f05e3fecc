/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The beginning and end of a change, and the way from its thread to the loop. */
#include "hypervisor/change/change_priv.h"

#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/volume_name.h"
#include "hypervisor/change/move.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static const struct change_kind kinds[] = {
    { .call = "disk.add", .run = change_disk_add },
    { .call = "disk.grow", .run = change_disk_grow },
    { .call = "disk.remove", .run = change_disk_remove },
    { .call = "disk.move", .run = move_disk, .is_move = true },
    { .call = "guest.move", .run = move_guest, .is_move = true },
    { .call = "cdrom.insert", .run = change_cdrom_insert },
    { .call = "cdrom.eject", .run = change_cdrom_eject },
    { .call = "nic.add", .run = change_nic_add },
    { .call = "nic.remove", .run = change_nic_remove },
    { .call = "nic.set", .run = change_nic_set },
    { .call = "guest.resize", .run = change_resize },
};

/* --- between thread and loop ------------------------------------------------------------------ */

void
change_reply(struct change *change, int result)
{
    run_reply(change->run, result);
}

static int
run_step(struct run *run, void *arg)
{
    struct change *change = arg;
    change->run = run;
    return change->step(change, change->step_arg);
}

int
change_call(struct change *change, change_step *step, void *arg)
{
    change->step = step;
    change->step_arg = arg;
    return run_on_loop(run_step, change);
}

/* --- outcome ---------------------------------------------------------------------------------- */

int
change_fail(struct change *change, int error, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    if (!change->why[0])
        vsnprintf(change->why, sizeof change->why, format, list);
    va_end(list);
    return error;
}

int
change_fail_errno(struct change *change, const char *path)
{
    int error = errno ? -errno : -EIO;
    return change_fail(change, error, "%s: %s", path, bot_strerror(error));
}

void
change_say(struct change *change, const char *key, const char *format, ...)
{
    char text[CHANGE_PATH_SIZE + GUEST_WHY_SIZE];
    va_list list;
    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);
    json_object_set_new(change->result, key, rpc_json_text(text));
}

void
change_set_result(struct change *change, json_t *result)
{
    json_decref(change->result);
    change->result = result;
}

static int
protocol_step(struct change *change, void *protocol)
{
    *(unsigned *)protocol = change->changes->ops->protocol(change->changes->context);
    return 0;
}

unsigned
change_protocol(struct change *change)
{
    unsigned protocol = 0;
    (void)change_call(change, protocol_step, &protocol);
    return protocol;
}

void
change_applied(struct change *change, const char *reason)
{
    change_say(change, "applied", "%s", !change->live ? "saved" : reason ? "pending" : "live");
    if (change->live && reason)
        change_say(change, "reason", "%s", reason);
}

void
change_progress(struct change *change, json_t *progress)
{
    if (change->request)
        run_progress(progress);
    json_decref(progress);
}

/* --- arguments -------------------------------------------------------------------------------- */

bool
change_is_dry_run(const struct change *change)
{
    return json_is_true(json_object_get(change->args, "dry_run"));
}

int
change_number(struct change *change, const char *key, const char *group, unsigned limit,
              unsigned *ret_number)
{
    const char *given = json_text(change->args, key), *text = given;
    uint64_t number;
    if (strncmp(text, group, strlen(group)) == 0)
        text += strlen(group) + (text[strlen(group)] == '.');
    if (text_u64(text, &number) || number >= limit)
        return change_fail(change, -EINVAL, "\"%.40s\" is not a number from 0 to %u, such as %s.0",
                           given, limit - 1, group);
    *ret_number = (unsigned)number;
    return 0;
}

const json_t *
change_volume(const struct change *change, const char *name)
{
    return volume_name_find(name, change->volumes);
}

static void
warn_of_hosts(struct change *change, const json_t *home, const json_t *volume)
{
    const json_t *host, *other;
    size_t i, j;
    json_array_foreach(json_object_get(home, "hosts"), i, host) {
        bool has = false;
        json_array_foreach(json_object_get(volume, "hosts"), j, other)
            has = has || json_equal(host, other);
        if (!has)
            change_say(change, "warning",
                       "volume %s is not mounted on host %s: the guest cannot migrate or fail "
                       "over to it",
                       json_text(volume, "label"), json_string_value(host));
    }
}

int
change_target_volume(struct change *change, const char *name, const json_t **ret_volume)
{
    const json_t *volume = change_volume(change, name);
    const json_t *home = change_volume(change, change->volume);
    if (!volume || !home)
        return change_fail(change, -ENODEV,
                           "volume %.100s is not mounted for writing on the guest's host",
                           volume ? change->volume : name);
    if (!json_equal(json_object_get(volume, "zone"), json_object_get(home, "zone")))
        return change_fail(change, BOT_EZONE, "volume %s is not in the zone of its volume %s",
                           json_text(volume, "label"), json_text(home, "label"));
    warn_of_hosts(change, home, volume);
    *ret_volume = volume;
    return change_check_reach(change, volume);
}

/* --- beginning and end ------------------------------------------------------------------------ */

static void
change_clear(struct change *change)
{
    json_decref(change->args);
    json_decref(change->result);
    json_decref(change->volumes);
}

static void
change_free(void *change)
{
    change_clear(change);
    free(change);
}

static void
unlink_change(struct change *change)
{
    struct change **link = &change->changes->first;
    while (*link != change)
        link = &(*link)->next;
    *link = change->next;
}

void
change_delist(struct change *change)
{
    if (!change->abandoned)
        unlink_change(change);
    change_clear(change);
}

static void
answer(void *arg, const struct rpc_answer *outcome)
{
    struct change *change = arg;
    struct changes *changes = change->changes;
    const char *why = outcome->message[0] ? outcome->message
                      : change->why[0]    ? change->why
                                          : bot_strerror(outcome->error);
    unlink_change(change);
    if (!outcome->error && json_object_get(change->result, "applied"))
        changes->ops->tell(changes->context,
                           json_object_get(change->result, "to") ? "guest.moved" : "guest.changed",
                           change->result);
    if (change->kind->is_snapshot && outcome->error)
        rpc_request_error(change->request, outcome->error, "%s", why);
    else if (change->request && outcome->error)
        rpc_request_error(change->request, outcome->error, "guest %s: %s", change->name, why);
    else if (change->request)
        rpc_request_result(change->request, json_deep_copy(change->result));
    else if (outcome->error)
        log_info("guest %s: an interrupted change is not settled yet: %s", change->name, why);
    change_free(change);
}

static int
work(void *arg)
{
    struct change *change = arg;
    int error = change->kind->run(change);
    change_release(change);
    return error;
}

static void
cancel(void *arg)
{
    struct change *change = arg;
    change->cancelled = true;
}

int
change_enlist(struct change *change, struct changes *changes, const struct change_kind *kind,
              struct rpc_request *request, const json_t *args)
{
    change->changes = changes;
    change->host = changes->host;
    change->kind = kind;
    change->request = request;
    snprintf(change->name, sizeof change->name, "%s", json_text(args, "guest"));
    change->args = json_deep_copy(args);
    change->result = json_pack("{s:s}", "guest", change->name);
    change->volumes = changes->ops->volumes(changes->context);
    if (!change->args || !change->result || !change->volumes) {
        change_clear(change);
        return -ENOMEM;
    }
    change->next = changes->first;
    changes->first = change;
    return 0;
}

int
change_begin(struct changes *changes, const struct change_kind *kind, struct rpc_request *request,
             const json_t *args)
{
    struct change *change = calloc(1, sizeof *change);
    if (!change || change_enlist(change, changes, kind, request, args)) {
        free(change);
        return -ENOMEM;
    }
    const struct run_config config = {
        .arg = change,
        .done = answer,
        .request = request,
        .cancellable = kind->is_move,
        .idle_ms = kind->is_move ? RUN_TASK_IDLE_MS : 0,
        .thread = { work, cancel, .drop = change_free },
    };
    run_start(&changes->runner, &config);
    return 0;
}

static void
on_call(struct rpc_request *request, json_t *args, void *changes)
{
    const struct change_kind *kind = kinds;
    const char *name = rpc_args_text(args, "guest");
    while (strcmp(kind->call, rpc_request_verb(request)) != 0)
        kind++;
    if (!name || text_check_name(name)) {
        rpc_request_error(request, -EINVAL, "\"%.64s\" cannot be a guest's name", name ? name : "");
        return;
    }
    int error = change_begin(changes, kind, request, args);
    if (error)
        rpc_request_error(request, error, "guest %s: %s", name, bot_strerror(error));
}

int
changes_open(struct guest_host *host, struct rpc_verbs *verbs, const struct changes_ops *ops,
             void *context, struct changes **ret_changes)
{
    struct changes *changes = calloc(1, sizeof *changes);
    if (!changes)
        return -ENOMEM;
    *changes = (struct changes){ .host = host, .ops = ops, .context = context };
    changes->runner.loop = host->loop;
    int error = change_watch_open(changes);
    for (size_t i = 0; !error && i < ARRAY_SIZE(kinds); i++)
        error = rpc_verbs_add(verbs, kinds[i].call, on_call, changes);
    if (error)
        changes_close(changes);
    else
        *ret_changes = changes;
    return error;
}

void
changes_close(struct changes *changes)
{
    if (!changes)
        return;
    change_watch_close(changes);
    for (struct change *change = changes->first; change; change = change->next)
        change->abandoned = true;
    runner_stop(&changes->runner);
    free(changes);
}
