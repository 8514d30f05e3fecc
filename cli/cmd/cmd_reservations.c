/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella volume reservations: what is registered and reserved at the array, and taking away what somebody forgot there.
 *
 * Of a volume that is mounted here, its daemon knows which keys belong to hosts that live; the others are removed one by one.
 * A LUN that nobody uses is looked at directly, and all of its registrations are cleared together.
 */
#include "cli/cmd/cmd.h"
#include "cli/command.h"
#include "base/table.h"
#include "cli/cmd/storage_session.h"
#include "cli/cmd/volumes_here.h"
#include "cli/run.h"

#include "base/scope.h"
#include "vmfs/volume/find.h"
#include "vmfs/volume/inuse.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WHY_SIZE 600

/* ---- a volume that is mounted here ---- */

void
reservations_show(const json_t *answer)
{
    struct table *table;
    size_t i;
    json_t *key;
    printf("Reserved:   %s", json_is_true(json_object_get(answer, "reserved")) ? "yes" : "no");
    if (json_is_true(json_object_get(answer, "reserved")))
        printf(", type %lld", json_number(answer, "type"));
    printf("\n");
    if (!json_array_size(json_object_get(answer, "keys")))
        return;
    table = table_new("KEY|HOST|>SLOT|>PATHS|");
    json_array_foreach(json_object_get(answer, "keys"), i, key) {
        char slot[16] = "-";
        if (json_is_integer(json_object_get(key, "slot")))
            snprintf(slot, sizeof slot, "%lld", json_number(key, "slot"));
        table_row(table, "%s|%s|%s|%lld|%s", json_text(key, "key"), json_text(key, "host"), slot, json_number(key, "paths"),
                  json_is_true(json_object_get(key, "in_use"))   ? ""
                  : json_is_true(json_object_get(key, "joins"))   ? "STALE, unless a host is joining or leaving right now"
                  : json_is_integer(json_object_get(key, "slot")) ? "STALE: from an earlier generation of a host, or kept to block a fenced host"
                                                                  : "STALE: not of this volume");
    }
    table_print(table);
}

static void
show_removed(const json_t *result)
{
    long long count = json_number(result, "removed");
    printf("%lld registration%s removed.\n", count, count == 1 ? "" : "s");
}

static int
confirm_removal(struct command *command, const json_t *answer, size_t count)
{
    char question[160];
    bool keeps = false;
    size_t i;
    json_t *key;
    json_array_foreach(json_object_get(answer, "keys"), i, key)
        keeps = keeps || json_is_true(json_object_get(key, "keeps"));
    if (!command->json)
        reservations_show(answer);
    if (keeps)
        fprintf(stderr, "A host that was fenced, and has only been stalled since, could write again once the last host has unmounted:\n"
                        "make sure that all hosts that were fenced are off or have been restarted.\n");
    snprintf(question, sizeof question, "Remove %zu stale registration%s from the array?", count, count == 1 ? "" : "s");
    return run_confirm(command, question);
}

/* Removes the registrations that belong to nobody.  Returns an exit code. */
static int
forget(struct storage_session *session, json_t *args)
{
    json_t *answer;
    int code = storage_session_plan(session, "volume.clear_reservations", args, &answer);
    if (code)
        return code;
    size_t count = json_array_size(json_object_get(answer, "plan"));
    if (!count || command_has(session->command, "dry-run"))
        return storage_session_report(session, answer, NULL, reservations_show);
    code = confirm_removal(session->command, answer, count);
    json_decref(answer);
    if (!code)
        code = storage_session_call(session, "volume.clear_reservations", args, &answer);
    return code ? code : storage_session_report(session, answer, NULL, show_removed);
}

static int
of_volume(struct storage_session *session, json_t *args)
{
    json_t *answer;
    if (command_has(session->command, "clear"))
        return forget(session, args);
    int code = storage_session_call(session, "volume.reservations", args, &answer);
    return code ? code : storage_session_report(session, answer, NULL, reservations_show);
}

/* ---- a LUN that is not ---- */

struct look {
    struct lun *lun;
    struct lun_queue *queue;
    struct vmfs_findings findings;
    bool live;
    uint64_t keys[LUN_PR_KEYS_MAX];
    struct lun_pr registered, held;
};

/* Opens the LUN, looks at it and reads what is registered. */
static int
look(struct command *command, const char *source, struct look *look)
{
    const struct lun_options options = { .initiator = command_option(command, "initiator"),
                                         .secret_file = command_option(command, "secret-file") };
    const struct lun_queue_options queue = { .role = "tool" };
    char why[WHY_SIZE] = "";
    int error = lun_open(source, &options, &look->lun, why, sizeof why);
    if (error)
        return command_fail(command, error, "%s: %s", source, *why ? why : bot_strerror(error));
    error = lun_queue_open(look->lun, &queue, &look->queue);
    if (!error)
        error = vmfs_inuse_look(look->lun, look->queue, &look->findings);
    look->registered.keys = look->keys;
    struct lun_io io = { .op = LUN_PR_READ_KEYS, .pr = &look->registered };
    if (!error)
        error = lun_run(look->queue, &io);
    io = (struct lun_io){ .op = LUN_PR_READ_RESERVATION, .pr = &look->held };
    if (error >= 0)
        error = lun_run(look->queue, &io);
    for (unsigned i = 0; i < look->findings.count; i++)
        look->live = look->live || look->findings.item[i].kind == VMFS_FOUND_LIVE;
    return error < 0 ? command_fail(command, error, "%s: cannot read the reservations: %s", source, bot_strerror(error)) : 0;
}

static json_t *
look_json(const struct look *look)
{
    json_t *keys = json_array(), *texts = json_array();
    for (unsigned i = 0; i < look->registered.key_count && i < LUN_PR_KEYS_MAX; i++) {
        char key[24];
        snprintf(key, sizeof key, "%016llx", (unsigned long long)look->keys[i]);
        json_array_append_new(keys, json_pack("{s:s, s:b}", "key", key, "in_use", look->live));
    }
    for (unsigned i = 0; i < look->findings.count; i++)
        json_array_append_new(texts, rpc_json_text(look->findings.item[i].text));
    return json_pack("{s:b, s:i, s:b, s:o, s:o}", "reserved", look->held.held, "type", (int)look->held.type, "in_use", look->live,
                     "findings", texts, "keys", keys);
}

static void
show_look(const json_t *answer)
{
    size_t i;
    json_t *item;
    json_array_foreach(json_object_get(answer, "findings"), i, item)
        printf("%s\n", json_string_value(item));
    printf("Reserved:   %s", json_is_true(json_object_get(answer, "reserved")) ? "yes" : "no");
    if (json_is_true(json_object_get(answer, "reserved")))
        printf(", type %lld", json_number(answer, "type"));
    printf("\nRegistered: %zu key%s\n", json_array_size(json_object_get(answer, "keys")),
           json_array_size(json_object_get(answer, "keys")) == 1 ? "" : "s");
    json_array_foreach(json_object_get(answer, "keys"), i, item)
        printf("            %s\n", json_text(item, "key"));
}

static int
clear(struct command *command, const struct look *look)
{
    json_t *answer = look_json(look);
    if (!look->held.held && !look->registered.key_count)
        return command_show(command, answer, show_look);
    if (!command->json || command_has(command, "dry-run"))
        command_show(command, json_incref(answer), show_look);
    json_decref(answer);
    if (look->live)
        return command_fail(command, BOT_EREFUSED, "the LUN is in use now (see above): the registrations of its hosts protect it");
    if (command_has(command, "dry-run"))
        return EXIT_DONE;
    fprintf(stderr, "No active heartbeats on this LUN. A host that is frozen, or has lost its network, could write again once nothing is "
                    "reserved:\nmake sure that each host named above is off, and that all that were fenced are off or have been restarted.\n");
    if (!command_confirm(command, command_has(command, "yes"), "Clear all registrations and the reservation?"))
        return command_fail(command, BOT_EREFUSED, "not confirmed; use --yes");
    int error = vmfs_inuse_clear(look->queue);
    if (error)
        return command_fail(command, error, "the registrations cannot be cleared: %s", bot_strerror(error));
    if (!command->json)
        printf("Cleared.\n");
    return command->json ? command_show(command, json_pack("{s:i}", "removed", (int)look->registered.key_count), NULL) : EXIT_DONE;
}

static int
of_lun(struct command *command)
{
    int code = volume_source(command, false);
    if (code)
        return code;
    CLEANUP_FREE struct look *at = calloc(1, sizeof *at);
    if (!at)
        return command_fail(command, -ENOMEM, "out of memory");
    code = look(command, command->args[0], at);
    if (!code)
        code = command_has(command, "clear") ? clear(command, at) : command_show(command, look_json(at), show_look);
    lun_queue_close(at->queue);
    lun_close(at->lun);
    return code;
}

static int
of_either(struct storage_session *session, json_t *args)
{
    const char *name = session->command->args[0];
    if (storage_session_is_mounted(session, args))
        return of_volume(session, args);
    if (strchr(name, '/') || vmfs_is_tag(name))
        return of_lun(session->command);
    return command_fail(session->command, -ENOENT, "no volume %s is mounted on this host; a LUN is named by its path or iscsi://...", name);
}

int
cmd_volume_reservations(struct command *command)
{
    return storage_session_run(command, of_either);
}
