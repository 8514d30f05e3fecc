/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella host fence: shuts a host out of the volumes that are mounted here; botella host release: ends its quarantine.
 *
 * Fencing asks the daemons of the volumes, so it works without botellad.  Without --force a host goes only if it is dead as far as
 * the lock layer can tell; with it, a host that still beats goes too, where the array keeps its writes out.
 */
#include "cli/cmd/cmd.h"
#include "cli/command.h"
#include "base/table.h"
#include "cli/cmd/volumes_here.h"

#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define CALL_MS    10000
#define RECOVER_MS 120000

/* The slot of host 'name' (or uuid) on 'volume', or NULL. */
static json_t *
find_slot(const json_t *volume, const char *name)
{
    size_t i;
    json_t *slot;
    json_array_foreach(json_object_get(volume, "slots"), i, slot)
        if (strcmp(json_text(slot, "state"), "free") &&
            (!strcmp(json_text(slot, "host"), name) || !strcmp(json_text(slot, "host_uuid"), name)))
            return slot;
    return NULL;
}

static bool
beats(const json_t *volume, const json_t *slot)
{
    const json_t *age = json_object_get(slot, "beat_age_ms");
    return !strcmp(json_text(slot, "state"), "active") && json_is_integer(age) &&
           json_integer_value(age) < json_number(volume, "suspect_ms");
}

/* Whether the host may be fenced on 'volume'.  Returns 0 or an exit code, after words. */
static int
may_fence(struct command *command, const json_t *volume, const json_t *slot)
{
    char age[32];
    const char *host = command->args[0], *label = json_text(volume, "label");
    bool force = command_has(command, "force");
    if (json_is_true(json_object_get(slot, "mine")))
        return command_fail(command, BOT_EREFUSED, "%s is this host: it cannot fence itself; unmount %s, or fence it from another "
                            "host", host, json_text(volume, "mount_point"));
    if (json_is_object(json_object_get(volume, "lost")))
        return command_fail(command, BOT_EREFUSED, "this host has lost volume %s itself (%s): fence from another host", label,
                            json_text(json_object_get(volume, "lost"), "why"));
    if (!beats(volume, slot))
        return 0;
    text_duration((unsigned long long)json_number(slot, "beat_age_ms"), age, sizeof age);
    if (!force)
        return command_fail(command, BOT_EREFUSED, "host %s is alive: its last heartbeat on volume %s was %s ago. With --force "
                            "it is fenced anyway, and its guests there are killed and restarted elsewhere", host, label, age);
    if (strcmp(json_text(volume, "fence"), "pr"))
        return command_fail(command, BOT_EREFUSED, "host %s is alive (heartbeat %s ago) and volume %s is fenced by time: nothing "
                            "would keep it from writing. Power that host off", host, age, label);
    return 0;
}

/* Fences on one volume.  Returns 0 or an exit code, after words. */
static int
fence(struct command *command, const json_t *volume, const json_t *slot)
{
    json_t *result = NULL, *life = json_pack("{s:O, s:O}", "slot", json_object_get(slot, "slot"), "generation",
                                             json_object_get(slot, "generation"));
    const char *socket = json_text(volume, "socket"), *label = json_text(volume, "label");
    int error = 0;
    if (command_has(command, "force") && !strcmp(json_text(volume, "fence"), "pr"))
        error = command_ask_socket(command, socket, "host.force", json_incref(life), CALL_MS, &result);
    json_decref(result);
    result = NULL;
    json_object_set_new(life, "timeout_ms", json_integer(RECOVER_MS));
    if (!error)
        error = command_ask_socket(command, socket, "host.recover", life, RECOVER_MS + CALL_MS, &result);
    else
        json_decref(life);
    json_decref(result);
    if (!error)
        return 0;
    if (error == BOT_EREFUSED)
        return command_fail(command, error, "volume %s: host %s is not known to be dead: that takes %lld ms without a heartbeat, "
                            "or %lld ms if it is also unreachable on the network. Wait, or use --force", label, command->args[0],
                            json_number(volume, "lease_ms") * 9 / 8 + json_number(volume, "beat_interval_ms"),
                            json_number(volume, "suspect_ms"));
    if (error == -ETIMEDOUT)
        return command_fail(command, BOT_EUNKNOWN, "volume %s: the recovery of host %s is still in progress; see `botella volume "
                            "show %s`", label, command->args[0], label);
    return command_fail(command, error, "volume %s: host %s cannot be fenced: %s", label, command->args[0], bot_strerror(error));
}

static void
show_fenced(const json_t *result)
{
    char text[400];
    size_t count = json_array_size(json_object_get(result, "volumes"));
    if (json_is_true(json_object_get(result, "dry_run"))) {
        printf("%s would be fenced from %zu volume%s: %s.\n", json_text(result, "host"), count, count == 1 ? "" : "s",
               json_list(result, "volumes", text, sizeof text));
        return;
    }
    printf("Host %s is fenced from %s; its locks there are free.\n"
           "To rejoin, unmount and mount the volumes again on that host.\n", json_text(result, "host"),
           json_list(result, "volumes", text, sizeof text));
}

/* Fences on all volumes of 'list', [[volume, slot], ...]; with --dry-run only says so. */
static int
fence_all(struct command *command, const json_t *list)
{
    json_t *names = json_array(), *pair;
    bool dry_run = command_has(command, "dry-run");
    size_t i;
    json_array_foreach(list, i, pair) {
        int code = dry_run ? 0 : fence(command, json_array_get(pair, 0), json_array_get(pair, 1));
        if (code) {
            json_decref(names);
            return code;
        }
        json_array_append(names, json_object_get(json_array_get(pair, 0), "label"));
    }
    return command_show(command, json_pack("{s:s, s:o, s:b}", "host", command->args[0], "volumes", names, "dry_run", dry_run), show_fenced);
}

/* Everything that may be refused is looked at before anything is done. */
static int
fence_checked(struct command *command, const json_t *list)
{
    json_t *pair;
    char question[300];
    size_t i;
    if (!json_array_size(list))
        return command_fail(command, -ENOENT, "host %s has none of the volumes mounted that are mounted here",
                            command->args[0]);
    json_array_foreach(list, i, pair) {
        int code = may_fence(command, json_array_get(pair, 0), json_array_get(pair, 1));
        if (code)
            return code;
    }
    snprintf(question, sizeof question, "Fence host %.60s from %zu volume%s? It loses its guests there.", command->args[0],
             json_array_size(list), json_array_size(list) == 1 ? "" : "s");
    if (!command_has(command, "dry-run") && !command_confirm(command, command_has(command, "yes"), question))
        return command_fail(command, BOT_EREFUSED, "not confirmed; use --yes");
    return fence_all(command, list);
}

int
cmd_host_fence(struct command *command)
{
    json_t *volumes, *volume, *slot, *list;
    size_t i;
    int code = volumes_get(command, &volumes);
    if (code)
        return code;
    list = json_array();
    json_array_foreach(volumes, i, volume)
        if ((slot = find_slot(volume, command->args[0])))
            json_array_append_new(list, json_pack("[O, O]", volume, slot));
    code = fence_checked(command, list);
    json_decref(list);
    json_decref(volumes);
    return code;
}

/* ---- release ---- */

static void
show_released(const json_t *result)
{
    printf("Host %s %s.\n", json_text(result, "host"),
           json_is_true(json_object_get(result, "was_quarantined")) ? "accepts guests again" : "was not in quarantine here");
}

int
cmd_host_release(struct command *command)
{
    json_t *result;
    int code = command_call(command, "host.release", json_pack("{s:s}", "host", command->args[0]), &result);
    return code ? code : command_show(command, result, show_released);
}
