/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella delete, undelete and bin. */
#include "cli/cmd/cmd.h"

#include "base/clock.h"
#include "base/table.h"
#include "base/text.h"
#include "cli/command.h"
#include "cli/run.h"

#include <errno.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

static void
print_lines(FILE *to, const json_t *result, const char *key)
{
    const json_t *line;
    size_t i;
    json_array_foreach(json_object_get(result, key), i, line)
        fprintf(to, "%s\n", json_string_value(line));
}

static void
list_deleted(FILE *to, const json_t *result)
{
    print_lines(to, result, "removed");
    if (json_array_size(json_object_get(result, "left")))
        fprintf(to, "Not deleted, but in the guest's folder (--all deletes them, too; once the "
                    "guest is deleted, rm -r):\n");
    print_lines(to, result, "left");
    fflush(to);
    print_lines(stderr, result, "notes");
    if (!json_object_get(result, "purged"))
        fprintf(stderr, "Its host runs a release without a recycle bin: deletion is permanent.\n");
}

/* Standard output has only the files, as scripts expect. */
static void
show_deleted(const json_t *result)
{
    list_deleted(stdout, result);
    if (rpc_args_text(result, "bin"))
        fprintf(stderr, "Moved to the recycle bin. To bring it back: botella undelete %s\n",
                json_text(result, "bin"));
}

static int
cmd_delete(struct command *command)
{
    json_t *args, *result;
    if (command_has(command, "all") && command_has(command, "keep-disks"))
        return command_fail(command, -EINVAL, "--all and --keep-disks exclude each other");
    if (command_has(command, "dry-run") || command_has(command, "yes") || !isatty(STDIN_FILENO))
        return run_generic(command);
    int code = run_args(command, &args);
    if (code)
        return code;
    json_object_set_new(args, "dry_run", json_true());
    code = run_call(command, args, &result);
    if (code)
        return code;
    list_deleted(stderr, result);
    if (command_has(command, "purge"))
        fprintf(stderr, "With --purge, this cannot be undone.\n");
    json_decref(result);
    return run_generic(command);
}

static void
show_undeleted(const json_t *result)
{
    printf("%s: undeleted on volume %s\n", json_text(result, "guest"), json_text(result, "volume"));
}

static void
show_retention(const json_t *result)
{
    const json_t *volume;
    size_t i;
    json_array_foreach(json_object_get(result, "volumes"), i, volume) {
        long long seconds = json_number(volume, "retention_s");
        printf("Retention time on volume %s: ", json_text(volume, "volume"));
        if (!json_is_integer(json_object_get(volume, "retention_s")))
            printf("unreadable, so nothing expires\n");
        else if (seconds % 86400 == 0)
            printf("%lld d\n", seconds / 86400);
        else if (seconds % 3600 == 0)
            printf("%lld h\n", seconds / 3600);
        else
            printf("%lld s\n", seconds);
    }
}

static const char *
time_of(const json_t *entry, const char *key, char to[32])
{
    time_t seconds = (time_t)(json_number(entry, key) / (long long)NS_PER_S);
    struct tm local;
    return seconds && localtime_r(&seconds, &local) && strftime(to, 32, "%F %R", &local) ? to : "-";
}

static void
show_table(const json_t *entries)
{
    struct table *table = table_new("ID|GUEST|VOLUME|>USED|DELETED|EXPIRES|STATE");
    const json_t *entry;
    size_t i;
    json_array_foreach(entries, i, entry) {
        const char *problem = rpc_args_text(entry, "problem");
        const char *state = json_is_true(json_object_get(entry, "held"))
                                ? "held until its replacement is complete"
                                : "whole";
        char used[32], deleted[32], expires[32];
        table_row(table, "%s|%s|%s|%s|%s|%s|%s", json_text(entry, "id"), json_text(entry, "guest"),
                  json_text(entry, "volume"),
                  text_format_size((uint64_t)json_number(entry, "used_bytes"), used, sizeof used),
                  time_of(entry, "deleted_ns", deleted), time_of(entry, "expires_ns", expires),
                  problem ? problem : state);
    }
    table_print(table);
}

static void
show_omitted(const json_t *result, const json_t *entries)
{
    long long omitted = json_number(result, "total") - (long long)json_array_size(entries);
    if (omitted > 0)
        printf("... and %lld older entries\n", omitted);
}

static void
show_entries(const json_t *result)
{
    const json_t *entries = json_object_get(result, "entries");
    char labels[400];
    if (json_array_size(entries))
        show_table(entries);
    else
        printf("No deleted guests.\n");
    show_omitted(result, entries);
    show_retention(result);
    if (json_array_size(json_object_get(result, "unseen")))
        printf("Volumes of other hosts, which need --volume: %s\n",
               json_list(result, "unseen", labels, sizeof labels));
}

static void
show_purged(const json_t *result)
{
    const json_t *entries = json_object_get(result, "purged"), *entry;
    size_t i;
    json_array_foreach(entries, i, entry)
        printf("%s (%s): %s\n", json_text(entry, "guest"), json_text(entry, "id"),
               json_is_true(json_object_get(result, "dry_run")) ? "would be purged" : "purged");
    show_omitted(result, entries);
    if (!json_array_size(entries))
        printf("Nothing was purged.\n");
}

const struct verb_code bin_codes[] = {
    { NULL, "delete", cmd_delete, show_deleted },   { NULL, "undelete", .show = show_undeleted },
    { "bin", "ls", .show = show_entries },          { "bin", "purge", .show = show_purged },
    { "bin", "retention", .show = show_retention }, { 0 },
};
