/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters of the verbs for import and export. */
#include "cli/run.h"

#include "base/helper.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "import/machine.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>

#define EXIT_WAIT_MS 5000

static void
show_sentences(const json_t *object, const char *key, const char *label)
{
    size_t i;
    const json_t *sentence;
    json_array_foreach(json_object_get(object, key), i, sentence)
        printf("  %s: %s\n", label, json_string_value(sentence));
}

static void
show_machine(const json_t *machine)
{
    char size[32];
    size_t i;
    const json_t *device;
    printf("Name:      %s\nUUID:      %s\nOS:        %s\nvCPUs:     %lld\nMemory:    %lld MiB\n"
           "Firmware:  %s%s%s\n",
           json_text(machine, "name"), json_text(machine, "uuid"), json_text(machine, "os"),
           json_number(machine, "vcpus"), json_number(machine, "memory_mib"),
           json_text(machine, "firmware"), json_flag(machine, "secure_boot") ? ", secure boot" : "",
           json_flag(machine, "tpm") ? ", TPM" : "");
    json_array_foreach(json_object_get(machine, "disks"), i, device) {
        uint64_t bytes = member_number(device, "capacity_bytes");
        printf("Disk %-5zu %s, %s%s%s\n", i,
               *json_str(device, "file") ? json_str(device, "file") : "empty",
               json_text(device, "bus"), bytes ? ", " : "",
               bytes ? text_format_size(bytes, size, sizeof size) : "");
    }
    json_array_foreach(json_object_get(machine, "cdroms"), i, device)
        printf("CD %-7zu %s\n", i, json_text(device, "file"));
    json_array_foreach(json_object_get(machine, "nics"), i, device)
        printf("NIC %-6zu \"%s\", %s, MAC %s\n", i, json_str(device, "network"),
               json_text(device, "model"), json_text(device, "mac"));
    show_sentences(machine, "notes", "note");
    show_sentences(machine, "problems", "problem");
}

static void
show_inspection(const json_t *result)
{
    const json_t *guests = json_object_get(result, "guests"), *guest;
    size_t i;
    printf("Format:    %s", json_text(result, "format"));
    if (member_number(result, "version"))
        printf("-%lld", json_number(result, "version"));
    printf("\n");
    if (!guests) {
        show_machine(result);
        return;
    }
    printf("Guests:    %zu\n", json_array_size(guests));
    if (!json_array_size(guests))
        return;
    struct table *table = table_new("NAME|>VCPUS|>MIB|FIRMWARE|>DISKS|>NICS|>PROBLEMS|PATH|TAGS");
    json_array_foreach(guests, i, guest)
        table_row(table, "%s|%lld|%lld|%s|%zu|%zu|%zu|%s|%s", json_text(guest, "name"),
                  json_number(guest, "vcpus"), json_number(guest, "memory_mib"),
                  json_text(guest, "firmware"), json_array_size(json_object_get(guest, "disks")),
                  json_array_size(json_object_get(guest, "nics")),
                  json_array_size(json_object_get(guest, "problems")), json_text(guest, "path"),
                  json_text(guest, "tags"));
    table_print(table);
    json_array_foreach(guests, i, guest)
        show_sentences(guest, "problems", json_text(guest, "name"));
}

static void
show_disk(const json_t *disk, bool is_verified)
{
    char size[32];
    printf("  %s: %s, %s%s", json_text(disk, "file"),
           text_format_size(member_number(disk, "bytes"), size, sizeof size),
           *json_str(disk, "source") ? "from " : "empty", json_str(disk, "source"));
    if (json_object_get(disk, "path"))
        printf(", by %s", member_is(disk, "path", "lun")     ? "its LUN"
                          : member_is(disk, "path", "https") ? "HTTPS"
                                                             : "an export");
    if (json_object_get(disk, "images_copied"))
        printf("; images: %lld new, %lld from earlier passes", json_number(disk, "images_copied"),
               json_number(disk, "images_kept"));
    if (member_number(disk, "delta_bytes"))
        printf("; %s of changes",
               text_format_size(member_number(disk, "delta_bytes"), size, sizeof size));
    printf("%s\n", is_verified ? "; verified" : "");
}

static const char *
start_of(const json_t *guest)
{
    if (!json_flag(guest, "started"))
        return "";
    if (!json_object_get(guest, "answered"))
        return ", and started";
    return json_flag(guest, "answered")
               ? ", and started; the guest has answered"
               : ", and started; QEMU runs, but the guest has not answered: check its console";
}

static const char *
return_of(const json_t *guest, bool is_dry_run)
{
    if (!is_dry_run && member_is(guest, "runs", "here"))
        return "still here";
    if (!is_dry_run && member_is(guest, "runs", "nowhere"))
        return "back in VMware and powered off";
    return "back in VMware";
}

static void
show_imported(const json_t *result)
{
    const json_t *guest, *item;
    const char *key, *would = json_flag(result, "dry_run") ? "would be " : "";
    bool is_warm = json_flag(result, "warm");
    size_t i, n;
    if (*json_str(result, "abandoned"))
        printf("%s: warm copy %sremoved\n", json_text(result, "abandoned"), would);
    json_array_foreach(json_object_get(result, "guests"), i, guest) {
        if (json_flag(result, "reverted"))
            printf("%s: %s%s, without snapshots of the import\n", json_text(guest, "name"), would,
                   return_of(guest, *would));
        else if (is_warm && !*would && !json_array_size(json_object_get(guest, "disks")))
            printf("%s: not copied\n", json_text(guest, "name"));
        else
            printf("%s: %s%s to volume %s%s\n", json_text(guest, "name"), would,
                   is_warm ? "copied up to its last snapshot" : "imported",
                   json_text(result, "volume"), start_of(guest));
        json_array_foreach(json_object_get(guest, "disks"), n, item)
            show_disk(item, json_flag(guest, "verified"));
        json_object_foreach(json_object_get(guest, "conf"), key, item)
            printf("    %s = %s\n", key, json_string_value(item));
        show_sentences(guest, "notes", "note");
        if (member_number(guest, "expected_downtime_ms"))
            printf("  expected downtime: %lld s%s, plus its shutdown and boot\n",
                   json_number(guest, "expected_downtime_ms") / 1000 + 1,
                   json_flag(guest, "cold") ? " for a cold copy" : "");
        if (member_number(guest, "expected_downtime_ms") && !*would)
            printf("  next: --cutover or --abandon; until then its snapshots grow\n");
        if (is_warm && !*would && !member_is(result, "format", "vsphere"))
            printf("  next: take another snapshot and repeat --warm, or shut it down and use "
                   "--cutover; delete no snapshot\n");
    }
    json_array_foreach(json_object_get(result, "failed"), i, guest)
        printf("%s: failed: %s\n", json_text(guest, "name"), json_text(guest, "message"));
}

static void
show_exported(const json_t *result)
{
    const json_t *file;
    char size[32];
    size_t i;
    json_array_foreach(json_object_get(result, "files"), i, file)
        printf("%s: exported to %s (%s)\n", json_text(result, "guest"), json_text(file, "path"),
               text_format_size(member_number(file, "bytes"), size, sizeof size));
    show_sentences(result, "notes", "note");
}

/* Makes the path in args[key] absolute; with 'separators', each of a list. */
static void
make_absolute(json_t *args, const char *key, const char *separators)
{
    CLEANUP_FREE char *here = get_current_dir_name(), *list = strdup(json_str(args, key));
    CLEANUP_FREE char *text = NULL;
    size_t size;
    FILE *to = here && list && *list ? open_memstream(&text, &size) : NULL;
    if (!to)
        return;
    for (char *rest = list, *path; (path = strsep(&rest, separators));)
        if (*path)
            fprintf(to, "%s%s%s%s", *path == '/' ? "" : here, *path == '/' ? "" : "/", path,
                    rest ? separators : "");
    if (!fclose(to))
        json_object_set_new(args, key, rpc_json_text(text));
}

/* Returns the helper's answer, or NULL. */
static json_t *
ask_helper(int fd, json_t *args)
{
    json_auto_t *call = json_pack("{s:i, s:s, s:O}", "id", 1, "call", "inspect", "args", args);
    CLEANUP_FREE char *line = json_dumps(call, JSON_COMPACT);
    FILE *from = fdopen(fd, "r");
    json_t *message = NULL;
    if (!from) {
        close(fd);
        return NULL;
    }
    bool sent = line && send(fd, line, strlen(line), MSG_NOSIGNAL) > 0 &&
                send(fd, "\n", 1, MSG_NOSIGNAL) > 0;
    while (sent && (message = json_loadf(from, JSON_DISABLE_EOF_CHECK, NULL)) &&
           json_object_get(message, "progress"))
        json_decref(message);
    fclose(from);
    return message;
}

static int
inspect(struct command *command, json_t *args)
{
    struct process process;
    int fd = helper_start(HELPER_CONVERT, -1, &process);
    if (fd < 0)
        return command_fail(command, fd, "cannot run botella-convert: %s", bot_strerror(fd));
    json_auto_t *answer = ask_helper(fd, args);
    (void)process_wait(&process, EXIT_WAIT_MS, NULL);
    process_forget(&process);
    const json_t *error = json_object_get(answer, "error");
    if (error)
        return command_fail(command, (int)json_number(error, "number"), "%s",
                            json_text(error, "message"));
    if (!json_object_get(answer, "result"))
        return command_fail(command, -EIO, "botella-convert exited unexpectedly");
    return command_show(command, json_incref(json_object_get(answer, "result")), show_inspection);
}

/* Only botellad has the stored logins. */
static int
inspect_in_cluster(struct command *command, json_t *args)
{
    static const char *const keys[] = { "source", "credentials", "fingerprint",
                                        "guest",  "folder",      "tag" };
    json_t *asked = json_object(), *result;
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        json_object_set(asked, keys[i], json_object_get(args, keys[i]));
    int code = command_call(command, "import.inspect", asked, &result);
    return code ? code : command_show(command, result, show_inspection);
}

static int
run_with_paths(struct command *command)
{
    json_auto_t *args = NULL;
    json_t *result;
    int code = run_args(command, &args);
    if (code)
        return code;
    const char *login = json_str(args, "credentials");
    struct stat file;
    bool is_stored = !text_check_name(login) && (stat(login, &file) || !S_ISREG(file.st_mode));
    if (!has_prefix(json_str(args, "source"), VSPHERE_SCHEME))
        make_absolute(args, "source", "");
    if (!is_stored)
        make_absolute(args, "credentials", "");
    make_absolute(args, "file", "");
    make_absolute(args, "allow", ",");
    make_absolute(args, "extents", ",");
    if (!strcmp(command->verb->name, "import") && command_has(command, "inspect"))
        return (is_stored ? inspect_in_cluster : inspect)(command, args);
    code = run_call(command, json_incref(args), &result);
    return code ? code : run_report(command, result);
}

const struct verb_code import_codes[] = {
    { NULL, "import", run_with_paths, show_imported },
    { NULL, "export", run_with_paths, show_exported },
    { 0 },
};
