/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Guests: their life, failover. */
#include "cli/cmd/cmd.h"
#include "cli/command.h"
#include "api/news.h"
#include "base/table.h"

#include "hypervisor/host/console.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static json_t *
guest_args(struct command *command)
{
    json_t *args = json_pack("{s:s}", "guest", command->args[0]);
    if (command_option(command, "volume"))
        json_object_set_new(args, "volume", json_string(command_option(command, "volume")));
    if (command_has(command, "no-wait"))
        json_object_set_new(args, "no_wait", json_true());
    return args;
}

static void
show_state(const json_t *result)
{
    if (json_is_object(result))
        printf("%s: %s\n", json_text(result, "guest"), json_text(result, "state"));
}

static int
simple(struct command *command, const char *verb, json_t *args)
{
    json_t *result;
    int code = command_call(command, verb, args, &result);
    return code ? code : command_show(command, result, show_state);
}

int cmd_guest_start(struct command *command) { return simple(command, "guest.start", guest_args(command)); }
int cmd_guest_stop(struct command *command) { return simple(command, "guest.stop", guest_args(command)); }
int cmd_guest_reboot(struct command *command) { return simple(command, "guest.reboot", guest_args(command)); }
int cmd_guest_reset(struct command *command) { return simple(command, "guest.reset", guest_args(command)); }
int cmd_guest_pause(struct command *command) { return simple(command, "guest.pause", guest_args(command)); }
int cmd_guest_resume(struct command *command) { return simple(command, "guest.resume", guest_args(command)); }

int
cmd_guest_shutdown(struct command *command)
{
    json_t *args = guest_args(command);
    if (command_has(command, "force"))
        json_object_set_new(args, "force", json_true());
    return simple(command, "guest.shutdown", args);
}

/* --- lists ---------------------------------------------------------------------------------------------------------------------------- */

/* Where it runs: here, or as its run record says. */
static const char *
place_of(const json_t *guest)
{
    const json_t *record = json_object_get(guest, "record");
    const char *state = json_text(guest, "state");
    if (strcmp(state, "stopped") != 0 && strcmp(state, "crashed") != 0)
        return "here";
    return json_is_object(record) && json_text(record, "owner")[0] ? json_text(record, "owner") : "-";
}

static void
show_list(const json_t *guests)
{
    struct table *table = table_new("GUEST|STATE HERE|RUNS ON|VOLUME");
    const json_t *guest;
    size_t i;
    json_array_foreach(guests, i, guest)
        table_row(table, "%s|%s|%s|%s", json_text(guest, "name"), json_text(guest, "state"), place_of(guest),
                  json_text(guest, "volume"));
    table_print(table);
}

int
cmd_guest_list(struct command *command)
{
    json_t *result;
    int code = command_call(command, "guest.list", json_object(), &result);
    return code ? code : command_show(command, result, show_list);
}

static void
show_all(const json_t *guest)
{
    json_dumpf(guest, stdout, JSON_INDENT(2));
    putchar('\n');
}

int
cmd_guest_show(struct command *command)
{
    json_t *result;
    int code = command_call(command, "guest.show", guest_args(command), &result);
    return code ? code : command_show(command, result, show_all);
}

static void
show_check(const json_t *result)
{
    const json_t *text;
    size_t i;
    json_array_foreach(json_object_get(result, "errors"), i, text)
        printf("%s\n", json_string_value(text));
    puts(json_is_true(json_object_get(result, "good")) ? "good" : "not valid");
}

int
cmd_guest_check(struct command *command)
{
    json_t *result;
    int code = command_call(command, "guest.check", guest_args(command), &result);
    if (code)
        return code;
    bool good = json_is_true(json_object_get(result, "good"));
    code = command_show(command, result, show_check);
    return code ? code : good ? EXIT_DONE : EXIT_FAILED;
}

/* --- definitions ------------------------------------------------------------------------------------------------------------------------- */

/* "key=value" words after the guest's name. */
static int
conf_words(struct command *command, json_t **ret_conf)
{
    json_t *conf = json_object();
    for (unsigned i = 1; i < command->arg_count; i++) {
        const char *equals = strchr(command->args[i], '=');
        if (!equals || equals == command->args[i]) {
            json_decref(conf);
            return command_fail(command, -EINVAL, "%s: expected KEY=VALUE", command->args[i]);
        }
        char key[128];
        snprintf(key, sizeof key, "%.*s", (int)(equals - command->args[i]), command->args[i]);
        json_object_set_new(conf, key, json_string(equals + 1));
    }
    *ret_conf = conf;
    return 0;
}

static void
show_created(const json_t *guest)
{
    printf("%s: created on %s\n", json_text(guest, "name"), json_text(guest, "volume"));
}

int
cmd_guest_create(struct command *command)
{
    json_t *conf, *result;
    int code = conf_words(command, &conf);
    if (code)
        return code;
    json_t *args = guest_args(command);
    json_object_set_new(args, "conf", conf);
    if (command_option(command, "disk"))
        json_object_set_new(args, "disks", json_pack("[s]", command_option(command, "disk")));
    code = command_call(command, "guest.create", args, &result);
    return code ? code : command_show(command, result, show_created);
}

int
cmd_guest_set(struct command *command)
{
    json_t *conf, *result = NULL, *value;
    const char *key;
    int code = conf_words(command, &conf);
    if (code)
        return code;
    json_object_foreach(conf, key, value) {
        json_t *args = guest_args(command);
        json_object_set_new(args, "key", json_string(key));
        json_object_set_new(args, "value", json_string_length(value) ? json_incref(value) : json_null());
        json_decref(result);
        result = NULL;
        code = command_call(command, "guest.set", args, &result);
        if (code)
            break;
    }
    json_decref(conf);
    if (!code)
        return command_show(command, result, NULL);
    json_decref(result);
    return code;
}

static void
list_deleted(FILE *to, const json_t *result)
{
    const json_t *path, *left = json_object_get(result, "left");
    size_t i;
    json_array_foreach(json_object_get(result, "removed"), i, path)
        fprintf(to, "%s\n", json_string_value(path));
    if (!json_array_size(left))
        return;
    fprintf(to, "Not deleted, but in the guest's folder (--all deletes them, too; once the guest is deleted, rm -r):\n");
    json_array_foreach(left, i, path)
        fprintf(to, "%s\n", json_string_value(path));
}

static void
show_deleted(const json_t *result)
{
    list_deleted(stdout, result);
}

static int
delete_guest(struct command *command, bool dry_run, json_t **ret_result)
{
    json_t *args = guest_args(command);
    json_object_set_new(args, "keep_disks", json_boolean(command_has(command, "keep-disks")));
    json_object_set_new(args, "all", json_boolean(command_has(command, "all")));
    json_object_set_new(args, "dry_run", json_boolean(dry_run));
    return command_call(command, "guest.delete", args, ret_result);
}

int
cmd_guest_delete(struct command *command)
{
    json_t *result;
    bool dry_run = command_has(command, "dry-run"), yes = command_has(command, "yes");
    int code;
    if (command_has(command, "all") && command_has(command, "keep-disks"))
        return command_fail(command, -EINVAL, "--all and --keep-disks exclude each other");
    if (!dry_run && !yes && isatty(STDIN_FILENO)) {         /* who is asked sees of what */
        code = delete_guest(command, true, &result);
        if (code)
            return code;
        list_deleted(stderr, result);                       /* as the question: only the result is for a program */
        json_decref(result);
    }
    if (!dry_run && !command_confirm(command, yes, "Delete this guest and these files?"))
        return command_fail(command, BOT_EREFUSED, "not confirmed; use --yes");
    code = delete_guest(command, dry_run, &result);
    return code ? code : command_show(command, result, show_deleted);
}

/* --- console ------------------------------------------------------------------------------------------------------------------------------ */

static void
show_console(const json_t *result)
{
    printf("serial %s\nvnc    %s\nlog    %s\n", json_text(result, "serial"), json_text(result, "vnc"), json_text(result, "log"));
}

int
cmd_guest_console(struct command *command)
{
    json_t *result;
    int code = command_call(command, "guest.console", guest_args(command), &result);
    if (code)
        return code;
    if (command->json || command_has(command, "path"))
        return command_show(command, result, show_console);
    if (!json_is_string(json_object_get(result, "serial"))) {
        json_decref(result);
        return command_fail(command, BOT_ENOTRUNNING, "guest %s is not running on this host, or has no serial port; open its "
                            "console on the host that `botella list` shows", command->args[0]);
    }
    fprintf(stderr, "connected to %s; leave with ctrl-]\n", command->args[0]);
    enum console_end end;
    int error = console_attach(json_text(result, "serial"), STDIN_FILENO, STDOUT_FILENO, false, &end);
    json_decref(result);
    return error ? command_fail(command, error, "console of %s: %s", command->args[0], bot_strerror(error)) : EXIT_DONE;
}

/* --- failover -------------------------------------------------------------------------------------------------------------------------------- */

static const char *
orphan_reason(const json_t *orphan)
{
    if (json_is_true(json_object_get(orphan, "starting")))
        return "it is being started";
    const char *reason = rpc_args_text(orphan, "reason");
    return reason && reason[0] ? reason : "it will be started";
}

static void
show_failover(const json_t *status)
{
    struct table *table = table_new("HOST|STATE|HEARTBEAT|NETWORK|QUARANTINED");
    const json_t *host, *unseen;
    char text[400];
    size_t i;
    printf("failover is %s on this host\n", json_is_true(json_object_get(status, "armed")) ? "armed" : "DISARMED");
    json_array_foreach(json_object_get(status, "hosts"), i, host)
        table_row(table, "%s|%s|%s|%s|%s", json_text(host, "host"), json_text(host, "state"),
                  json_is_true(json_object_get(host, "beat_late")) ? "late" : "moves",
                  json_is_true(json_object_get(host, "net_silent")) ? "silent" : "heard",
                  json_is_true(json_object_get(host, "quarantined")) ? "yes" : "-");
    table_print(table);
    json_array_foreach(json_object_get(status, "orphans"), i, host)
        printf("guest %s is down (desired state: running) for %lld s: %s\n", json_text(host, "guest"),
               (long long)json_integer_value(json_object_get(host, "since_ms")) / 1000,
               orphan_reason(host));
    json_array_foreach(json_object_get(status, "unseen"), i, unseen)
        puts(news_text("failover.unseen", unseen, text, sizeof text));
}

int
cmd_failover_status(struct command *command)
{
    json_t *result;
    int code = command_call(command, "failover.status", json_object(), &result);
    return code ? code : command_show(command, result, show_failover);
}

static void
show_times(const char *what, const json_t *times, json_int_t zero_ns)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)times, key, value)
        if (json_is_integer(value))
            printf("  %s%-20s %+9.1f ms\n", what, key, (double)(json_integer_value(value) - zero_ns) / 1e6);
}

static void
show_history(const json_t *history)
{
    const json_t *entry;
    size_t i;
    json_array_foreach(history, i, entry) {
        const json_t *times = json_object_get(entry, "times");
        const char *guest;
        json_t *of_guest, *first = json_object_get(times, "last_beat");
        json_int_t zero_ns = json_integer_value(first ? first : json_object_get(times, "suspect"));
        printf("host %s, since its last heartbeat:\n", json_text(entry, "host"));
        show_times("", times, zero_ns);
        json_object_foreach(json_object_get(entry, "guests"), guest, of_guest) {
            printf("  guest %s, to %s\n", guest, json_text(of_guest, "to"));
            show_times("  ", of_guest, zero_ns);
        }
    }
}

int
cmd_failover_history(struct command *command)
{
    json_t *result;
    int code = command_call(command, "failover.history", json_object(), &result);
    return code ? code : command_show(command, result, show_history);
}

static int
arm(struct command *command, bool armed)
{
    json_t *result;
    int code = command_call(command, "failover.arm", json_pack("{s:b}", "armed", armed), &result);
    if (code)
        return code;
    json_decref(result);
    return command_show(command, json_pack("{s:b}", "armed", armed), NULL);
}

int cmd_failover_arm(struct command *command) { return arm(command, true); }
int cmd_failover_disarm(struct command *command) { return arm(command, false); }
