/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters of the verbs in api/verbs_volumes.c. */
#include "cli/run.h"

#include "base/scope.h"
#include "base/secret_file.h"
#include "base/table.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

static bool
is_dry(const json_t *result)
{
    return json_is_true(json_object_get(result, "dry_run"));
}

static const char *
size_of(const json_t *object, const char *key, char to[32])
{
    return json_object_get(object, key)
               ? text_format_size((uint64_t)json_number(object, key), to, 32)
               : "-";
}

static void
show_luns(const json_t *result)
{
    const json_t *luns = json_object_get(result, "luns"), *item;
    char size[32];
    size_t i;
    json_array_foreach(json_object_get(result, "warnings"), i, item)
        fprintf(stderr, "botella: %s\n", json_string_value(item));
    if (!json_array_size(luns)) {
        printf("Host %s finds no LUN. Name an iSCSI portal, and let the array admit %s.\n",
               json_text(result, "host"), json_text(result, "initiator"));
        return;
    }
    struct table *table = table_new("SOURCE|ID|>SIZE|>PATHS|CONTENT|DETAIL");
    json_array_foreach(luns, i, item) {
        const json_t *volume = json_object_get(item, "volume");
        bool is_ours = json_says(item, "content", "botella");
        table_row(table, "%s|%s|%s|%lld|%s|%s%s", json_text(item, "source"), json_text(item, "id"),
                  size_of(item, "size_bytes", size), json_number(item, "paths"),
                  json_text(item, "content"), is_ours ? "volume " : "",
                  is_ours ? json_text(volume, "label") : json_text(item, "detail"));
    }
    table_print(table);
}

static void
show_added(const json_t *result)
{
    const json_t *lun = json_object_get(result, "lun"), *host;
    char size[32];
    size_t i;
    if (rpc_args_text(result, "probe"))
        printf("%s\n", json_text(result, "probe"));
    printf("Volume %s, zone %s: %s on LUN %s%s\n", json_text(result, "volume"),
           json_text(result, "zone"), size_of(lun, "size_bytes", size), json_text(lun, "id"),
           is_dry(result) ? "; nothing was changed" : "");
    struct table *table = table_new("HOST|STATE|SOURCE");
    json_array_foreach(json_object_get(result, "hosts"), i, host)
        table_row(table, "%s|%s|%s", json_text(host, "host"), json_text(host, "state"),
                  rpc_args_text(host, "source") ? json_text(host, "source")
                                                : "mounts it when it is back");
    table_print(table);
    char hosts[800];
    if (json_object_get(result, "pending_on"))
        printf("Pending on %s: the new options take effect when a host mounts the "
               "volume again. Evacuate and reboot these hosts in turn.\n",
               json_list(result, "pending_on", hosts, sizeof hosts));
    if (json_says(result, "fence", "time"))
        puts("Warning: this LUN cannot fence a host. Each host needs a watchdog, which resets it "
             "if it stalls.");
}

static void
show_retired(const json_t *result)
{
    char list[2000];
    printf("Volume %s %s on %s. Nothing on its LUN is erased.\n", json_text(result, "volume"),
           is_dry(result) ? "would be unmounted" : "is retired, and unmounted",
           json_list(result, "hosts", list, sizeof list));
    if (json_array_size(json_object_get(result, "files")))
        printf("It still holds: %s\n", json_list(result, "files", list, sizeof list));
    if (json_array_size(json_object_get(result, "fstab")))
        printf("Its line in /etc/fstab is now a comment on %s.\n",
               json_list(result, "fstab", list, sizeof list));
}

/* Anybody who can write to the volume chooses these names. */
static void
print_name(const char *name)
{
    for (; *name; name++)
        putchar((unsigned char)*name < ' ' || *name == 0x7f ? '?' : *name);
}

static void
show_files(const json_t *result)
{
    const json_t *entry;
    char size[32], used[32], when[32];
    size_t i;
    printf("%-10s %10s %10s  %-16s  %s\n", "TYPE", "SIZE", "USED", "MODIFIED", "NAME");
    json_array_foreach(json_object_get(result, "entries"), i, entry) {
        time_t seconds = (time_t)(json_number(entry, "modified_ms") / 1000);
        struct tm tm;
        if (!localtime_r(&seconds, &tm) || !strftime(when, sizeof when, "%F %R", &tm))
            text_copy(when, "-");
        printf("%-10s %10s %10s  %-16s  ",
               json_object_get(entry, "guest") ? "guest" : json_text(entry, "type"),
               size_of(entry, "size_bytes", size), size_of(entry, "used_bytes", used), when);
        print_name(json_text(entry, "name"));
        if (rpc_args_text(entry, "target")) {
            printf(" -> ");
            print_name(json_text(entry, "target"));
        }
        putchar('\n');
    }
    if (rpc_args_text(result, "next")) {
        printf("There are %lld names. Continue with --from ", json_number(result, "total"));
        print_name(json_text(result, "next"));
        putchar('\n');
    }
}

static void
show_registered(const json_t *result)
{
    printf("%s: %s on volume %s\n", json_text(result, "guest"),
           is_dry(result) ? "would be registered" : "registered", json_text(result, "volume"));
}

static int
add_secret(struct command *command, const char *path, json_t *args)
{
    static const struct secret_kind kind = { "secret file", .may_be_pipe = true };
    CLEANUP_SECRET struct secret_file file = { 0 };
    char why[1024];
    int error = secret_file_read(&kind, path, &file, why, sizeof why);
    if (error)
        return command_fail(command, error == BOT_ECONFIG ? -EINVAL : error, "%s", why);
    error = json_object_set_new(args, "chap", json_string(file.text));
    return error ? command_fail(command, -EINVAL, "secret file %s is not UTF-8", path) : 0;
}

static int
run_with_secret(struct command *command)
{
    const char *path = command_option(command, "secret-file");
    json_auto_t *args = NULL;
    json_t *result;
    int code = run_args(command, &args);
    if (!code && path)
        code = add_secret(command, path, args);
    if (!code)
        code = run_call(command, json_incref(args), &result);
    return code ? code : run_report(command, result);
}

const struct verb_code volumes_codes[] = {
    { "lun", "ls", run_with_secret, show_luns },
    { "volume", "create", run_with_secret, show_added },
    { "volume", "mount", run_with_secret, show_added },
    { "volume", "retire", .show = show_retired },
    { "volume", "files", .show = show_files },
    { NULL, "register", .show = show_registered },
    { 0 },
};
