/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella migrate, evacuate, host maintenance: guests go to other hosts while they run, and stay away from one that is worked on. */
#include "cli/cmd/cmd.h"
#include "cli/run.h"
#include "base/table.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define BUSY_S 60       /* for guests that cannot be moved just now */

/* A guest is being moved; Ctrl-C asks for it to stay. */
struct move {
    struct command *command;
    const char *guest;          /* NULL: none just now */
    bool interrupted;
};

static void
interrupted(void *arg)
{
    struct move *move = arg;
    json_t *result = NULL;
    move->interrupted = true;
    if (!move->guest)
        return;
    fprintf(stderr, "cancelling the migration of %s; press Ctrl-C again to exit without waiting\n", move->guest);
    if (command_call_aside(move->command, "guest.migrate", json_pack("{s:s, s:b, s:b}", "guest", move->guest, "cancel", true, "no_wait", true),
                           &result))
        fprintf(stderr, "the migration continues; another Ctrl-C only exits this command\n");
    json_decref(result);
}

static void
show_moved(const json_t *result)
{
    if (json_object_get(result, "possible")) {
        printf("%s would be migrated from %s to %s\n", json_text(result, "guest"), json_text(result, "from"), json_text(result, "to"));
        return;
    }
    const json_t *downtime = json_object_get(result, "downtime_ms");
    printf("%s: migrated from %s to %s in %.0f ms", json_text(result, "guest"), json_text(result, "from"), json_text(result, "to"),
           json_number_value(json_object_get(result, "total_ms")));
    if (json_is_true(json_object_get(result, "paused")))
        printf(", where it stays paused\n");
    else if (json_is_number(downtime))
        printf(", downtime %.1f ms\n", json_number_value(downtime));
    else
        printf("; downtime unknown\n");
}

static void
show_cancelled(const json_t *result)
{
    printf("%s: its migration to %s was cancelled, it stays on %s\n", json_text(result, "guest"), json_text(result, "to"),
           json_text(result, "from"));
}

static int
cancel(struct command *command)
{
    json_t *result;
    if (command->arg_count > 1 || command_has(command, "dry-run"))
        return command_fail(command, -EINVAL, "--cancel takes only a guest");
    int code = command_call(command, "guest.migrate", json_pack("{s:s, s:b}", "guest", command->args[0], "cancel", true), &result);
    return code ? code : command_show(command, result, show_cancelled);
}

int
cmd_guest_migrate(struct command *command)
{
    struct move move = { command, command->args[0], false };
    bool dry_run = command_has(command, "dry-run");
    if (command_has(command, "cancel"))
        return cancel(command);
    json_t *result, *args;
    if (run_args(command, &args))
        return EXIT_USAGE;
    if (!dry_run)
        command_on_interrupt(command, interrupted, &move);
    int code = command_call(command, "guest.migrate", args, &result);
    return code ? code : command_show(command, result, show_moved);
}

/* --- a host that is worked on --------------------------------------------------------------------------------------------------------------- */

static int
set_maintenance(struct command *command, bool on, json_t **ret_result)
{
    return command_call(command, "host.maintenance", json_pack("{s:s, s:b}", "host", command->args[0], "on", on), ret_result);
}

static void
show_maintenance(const json_t *result)
{
    const char *host = json_text(result, "host");
    if (json_is_true(json_object_get(result, "on")))
        printf("Host %s is in maintenance: it accepts no guests until: botella host maintenance %s off\n"
               "Its running guests stay; to migrate them: botella evacuate %s\n", host, host, host);
    else
        printf("Host %s accepts guests%s.\n", host, json_is_true(json_object_get(result, "was")) ? " again" : ", as before");
}

int
cmd_host_maintenance(struct command *command)
{
    json_t *result;
    bool on = strcmp(command->args[1], "on") == 0;
    if (!on && strcmp(command->args[1], "off") != 0)
        return command_fail(command, -EINVAL, "host maintenance: expected on or off, not %s", command->args[1]);
    int code = set_maintenance(command, on, &result);
    return code ? code : command_show(command, result, show_maintenance);
}

static int
get_plan(struct command *command, json_t **ret_plan)
{
    return command_call(command, "host.plan", json_pack("{s:s}", "host", command->args[0]), ret_plan);
}

/* The next guest of 'plan' that has a place to go and was not tried yet; NULL: none. */
static const json_t *
next_guest(const json_t *plan, const json_t *tried)
{
    const json_t *guest;
    size_t i;
    json_array_foreach(plan, i, guest)
        if (json_is_string(json_object_get(guest, "to")) && !json_object_get(tried, json_text(guest, "guest")))
            return guest;
    return NULL;
}

/* Moves one guest.  Adds it to 'moved', or to 'tried' with what hindered it. */
static void
move_one(struct move *move, const json_t *guest, json_t *moved, json_t *tried)
{
    struct command *command = move->command;
    const char *name = json_text(guest, "guest"), *why;
    json_t *result;
    move->guest = name;
    int error = command_try(command, "guest.migrate", json_pack("{s:s, s:O, s:s}", "guest", name, "to", json_object_get(guest, "to"),
                                                                "from", command->args[0]), &result, &why);
    move->guest = NULL;
    if (error) {
        json_object_set_new(tried, name, json_string(why));
        return;
    }
    json_object_set_new(tried, name, json_string("it is back already"));
    if (!command->json)
        show_moved(result);
    fflush(stdout);
    json_array_append_new(moved, result);
}

static bool
has_busy(const json_t *plan)
{
    const json_t *guest;
    size_t i;
    json_array_foreach(plan, i, guest)
        if (json_is_true(json_object_get(guest, "soon")))
            return true;
    return false;
}

/* Moves all that can be moved, planning anew each time: others move, start and stop guests meanwhile, and hosts die.  Who is just starting
 * or being moved is waited for.  '*ret_left': the guests that are still there.  Ctrl-C ends it. */
static int
move_each(struct move *move, json_t *moved, json_t *tried, json_t **ret_left)
{
    const json_t *guest;
    json_t *plan;
    int code;
    for (unsigned waited_s = 0; !(code = get_plan(move->command, &plan)); json_decref(plan)) {
        if (move->interrupted) {
            break;
        } else if ((guest = next_guest(plan, tried))) {
            move_one(move, guest, moved, tried);
        } else if (has_busy(plan) && waited_s < BUSY_S) {
            sleep(1);
            waited_s++;
        } else {
            break;
        }
    }
    *ret_left = code ? NULL : plan;
    return code;
}

static int
move_all(struct move *move, json_t *moved, json_t **ret_left)
{
    json_t *left, *why, *tried = json_object();
    size_t i;
    int code = move_each(move, moved, tried, ret_left);
    json_array_foreach(*ret_left, i, left) {
        if ((why = json_object_get(tried, json_text(left, "guest"))))
            json_object_set(left, "why", why);
        else if (json_is_string(json_object_get(left, "to")))
            json_object_set_new(left, "why", json_string("not attempted"));
        json_object_del(left, "to");
        json_object_del(left, "soon");
    }
    json_decref(tried);
    return code;
}

static void
show_plan(const json_t *plan)
{
    const json_t *guest;
    size_t i;
    json_array_foreach(plan, i, guest)
        if (json_is_string(json_object_get(guest, "to")))
            printf("%s would be migrated to %s\n", json_text(guest, "guest"), json_text(guest, "to"));
        else
            printf("%s would stay: %s\n", json_text(guest, "guest"), json_text(guest, "why"));
    if (!json_array_size(plan))
        puts("no guest is running there");
}

static void
show_evacuated(const json_t *result)
{
    const json_t *guest, *left = json_object_get(result, "left");
    const char *host = json_text(result, "host");
    size_t i;
    json_array_foreach(left, i, guest)
        printf("%s is still on %s: %s\n", json_text(guest, "guest"), host, json_text(guest, "why"));
    if (json_array_size(left))
        printf("Host %s is not empty. Fix the cause, then repeat: botella evacuate %s\n", host, host);
    else
        printf("Host %s has no guests, and accepts none until: botella host maintenance %s off\n", host, host);
}

int
cmd_evacuate(struct command *command)
{
    struct move move = { command, NULL, false };
    json_t *left, *result, *moved;
    int code;
    if (command_has(command, "dry-run")) {
        code = get_plan(command, &result);
        return code ? code : command_show(command, result, show_plan);
    }
    code = set_maintenance(command, true, &result);
    if (code)
        return code;
    json_decref(result);
    moved = json_array();
    command_on_interrupt(command, interrupted, &move);
    code = move_all(&move, moved, &left);
    if (code) {
        json_decref(moved);
        return code;
    }
    code = json_array_size(left) ? EXIT_FAILED : EXIT_DONE;
    (void)command_show(command, json_pack("{s:s, s:o, s:o}", "host", command->args[0], "moved", moved, "left", left), show_evacuated);
    return code;
}
