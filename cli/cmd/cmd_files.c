/* SPDX-License-Identifier: GPL-2.0-or-later */
/* file ls and file get: each opens a view, uses it, and closes it. */
#include "cli/cmd/cmd.h"

#include "api/args.h"
#include "api/bytes.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "cli/fields.h"
#include "cli/run.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define PARTIAL_NAME ".botella-partial-XXXXXX"
#define QUIET_MS 1000 /* a copy shows no progress at first */

struct reading {
    struct command *command;
    json_t *args;
    json_t *result, *handle; /* of the open view */
    char partial[PATH_MAX];  /* the copy that is being written; "": none */
};

/* --- the view --------------------------------------------------------------------------------- */

static void
on_interrupt(void *arg)
{
    struct reading *reading = arg;
    json_t *ignored;
    if (reading->partial[0])
        unlink(reading->partial);
    (void)command_call_aside(reading->command, "files.close", reading->handle, &ignored);
    (void)raise(SIGINT);
}

static int
check_source(struct reading *reading)
{
    static const char *const point_keys[] = { "at", "session", "credentials", "key_file" };
    struct command *command = reading->command;
    int code = run_args(command, &reading->args);
    if (code)
        return code;
    bool is_backup = !json_object_get(reading->args, "snapshot");
    if (!is_backup && json_object_get(reading->args, "from"))
        return command_fail(command, -EINVAL, "give either --from or --snapshot");
    if (is_backup && json_object_get(reading->args, "volume"))
        return command_fail(command, -EINVAL, "--volume goes with --snapshot only");
    for (size_t i = 0; !is_backup && i < ARRAY_SIZE(point_keys); i++)
        if (json_object_get(reading->args, point_keys[i]))
            return command_fail(command, -EINVAL,
                                "--at, --session, --credentials and --key-file need --from");
    return 0;
}

static int
open_view(struct reading *reading)
{
    struct command *command = reading->command;
    const char *call = json_object_get(reading->args, "snapshot") ? "snapshot.browse"
                                                                  : "backup.browse";
    const json_t *warning;
    size_t i;
    json_object_set(reading->args, "host", json_object_get(reading->args, "on"));
    json_auto_t *args = api_known_args(api_verb_by_call(call), reading->args, 0);
    int code = cmd_backup_paths(command, args);
    if (code || (code = command_call(command, call, json_incref(args), &reading->result)))
        return code;
    reading->handle = json_incref(json_object_get(reading->result, "handle"));
    json_object_del(reading->result, "handle");
    json_object_del(reading->result, "host");
    (void)signal(SIGPIPE, SIG_IGN); /* the view is to be closed then too */
    command_on_interrupt(command, on_interrupt, reading);
    if (command->json)
        return 0;
    if (rpc_args_text(reading->result, "point"))
        fprintf(stderr, "Restore point %s\n", json_text(reading->result, "point"));
    json_array_foreach(json_object_get(reading->result, "warnings"), i, warning)
        fprintf(stderr, "Warning: %s\n", json_string_value(warning));
    return 0;
}

/* 'more' is taken over. */
static int
call_view(const struct reading *reading, const char *call, json_t *more, json_t **ret_result)
{
    json_object_update(more, reading->handle);
    return command_call(reading->command, call, more, ret_result);
}

/* Closes the view, and shows the result unless 'code' is a failure.  Returns the exit code. */
static int
finish(struct reading *reading, int code, verb_formatter *show)
{
    struct command *command = reading->command;
    json_auto_t *ignored = NULL;
    sigset_t interrupt;
    if (reading->handle) /* if this fails, it is closed once it has been unused for a while */
        (void)!rpc_client_call(command->client, "files.close", reading->handle, 0, NULL, &ignored);
    sigemptyset(&interrupt);
    sigaddset(&interrupt, SIGINT);
    (void)sigprocmask(SIG_UNBLOCK, &interrupt, NULL);
    (void)signal(SIGPIPE, SIG_DFL);
    if (!code)
        code = command_show(command, json_incref(reading->result), show);
    json_decref(reading->result);
    json_decref(reading->args);
    return code;
}

/* --- file ls ---------------------------------------------------------------------------------- */

static void
show_filesystems(const json_t *entries)
{
    const json_t *entry;
    char size[32];
    size_t i, width = strlen("FILESYSTEM");
    json_array_foreach(entries, i, entry)
        width = MAX_OF(width, strlen(json_text(entry, "name")) + 1);
    printf("%-*s  %-11s  %10s  LABEL\n", (int)width, "FILESYSTEM", "TYPE", "SIZE");
    json_array_foreach(entries, i, entry)
        printf("/%-*s  %-11s  %10s  %s\n", (int)width - 1, json_text(entry, "name"),
               json_text(entry, "format"),
               text_format_size((uint64_t)json_number(entry, "size"), size, sizeof size),
               json_text(entry, "label"));
}

static void
show_entry(const json_t *entry)
{
    const char *target = rpc_args_text(entry, "target");
    char mode[] = "-rwxrwxrwx", date[FIELDS_DATE_SIZE] = "?";
    bool is_known = json_object_get(entry, "mode");
    for (int bit = 0; bit < 9; bit++)
        if (!(json_number(entry, "mode") & 1 << bit))
            mode[9 - bit] = is_known ? '-' : '?';
    if (!json_says(entry, "type", "file"))
        mode[0] = (char)(is_known ? json_text(entry, "type")[0] : '?');
    if (is_known)
        fields_date(json_number(entry, "mtime_ms"), date);
    printf("%s %6lld %6lld %12lld  %-19s  %s%s%s\n", mode, json_number(entry, "uid"),
           json_number(entry, "gid"), json_number(entry, "size"), date, json_text(entry, "name"),
           target ? " -> " : "", target ? target : "");
}

static void
show_listing(const json_t *result)
{
    const json_t *entries = json_object_get(result, "entries"), *entry;
    size_t i;
    if (json_says(result, "directory", "/"))
        show_filesystems(entries);
    else
        json_array_foreach(entries, i, entry)
            show_entry(entry);
}

static int
list_all(struct reading *reading)
{
    json_auto_t *entries = json_array();
    for (bool more = true; more;) {
        json_auto_t *page = NULL;
        int code = call_view(reading, "files.readdir",
                             json_pack("{s:O*, s:I}", "path",
                                       json_object_get(reading->args, "path"), "offset",
                                       (json_int_t)json_array_size(entries)),
                             &page);
        if (code)
            return code;
        json_array_extend(entries, json_object_get(page, "entries"));
        json_object_set(reading->result, "directory", json_object_get(page, "directory"));
        more = json_object_get(page, "next_offset");
    }
    json_object_set(reading->result, "entries", entries);
    return 0;
}

static int
cmd_file_ls(struct command *command)
{
    struct reading reading = { command };
    int code = check_source(&reading);
    if (!code)
        code = open_view(&reading);
    if (!code)
        code = list_all(&reading);
    return finish(&reading, code, show_listing);
}

/* --- file get --------------------------------------------------------------------------------- */

static int
check_destination(struct command *command, const json_t *files, const char *to)
{
    const json_t *other;
    struct stat status;
    size_t i;
    json_array_foreach(files, i, other)
        if (json_says(other, "to", to))
            return command_fail(command, -EINVAL, "two files would be copied to %s", to);
    if (lstat(to, &status))
        return errno == ENOENT ? 0 : command_fail(command, -EIO, "cannot write %s: %m", to);
    if (!S_ISREG(status.st_mode))
        return command_fail(command, -EEXIST, "%s exists and is not a regular file", to);
    if (!command_has(command, "force"))
        return command_fail(command, -EEXIST, "%s exists; use --force to replace it", to);
    return 0;
}

/* A copy is named as the user has written its path, never by the guest. */
static int
plan_copies(const struct reading *reading, json_t *files)
{
    struct command *command = reading->command;
    const json_t *paths = json_object_get(reading->args, "paths");
    const char *given = rpc_args_text(reading->args, "to"), *to = given ? given : ".";
    bool is_output = strcmp(to, "-") == 0;
    struct stat status;
    bool is_directory = !is_output && !stat(to, &status) && S_ISDIR(status.st_mode);
    if (!*to)
        return command_fail(command, -EINVAL, "--to must not be empty");
    if (is_output && command->json)
        return command_fail(command, -EINVAL, "--json does not go with --to -");
    if (!is_directory && json_array_size(paths) > 1)
        return command_fail(command, -EINVAL, "for several files, --to must be a directory");
    for (size_t i = 0; i < json_array_size(paths); i++) {
        const char *path = json_string_value(json_array_get(paths, i));
        const char *name = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
        json_auto_t *copy = is_directory ? json_sprintf("%s/%s", to, name) : json_string(to);
        if (!*name || !copy)
            return command_fail(command, -EINVAL, "%s is not the path of a file", path);
        int code = is_output ? 0 : check_destination(command, files, json_string_value(copy));
        if (code)
            return code;
        json_array_append_new(files, json_pack("{s:s, s:O}", "path", path, "to", copy));
    }
    return 0;
}

static bool
write_all(int fd, const struct rpc_buffer *bytes)
{
    for (size_t done = 0; done < bytes->end;) {
        ssize_t written = write(fd, bytes->data + done, bytes->end - done);
        if (written < 0)
            return false;
        done += (size_t)written;
    }
    return true;
}

static int
transfer(const struct reading *reading, const json_t *file, int fd)
{
    struct command *command = reading->command;
    const char *path = json_str(file, "path");
    json_int_t size = json_number(file, "size");
    uint64_t began_ms = clock_now_ms();
    int code = 0;
    for (json_int_t done = 0; !code && done < size;) {
        json_auto_t *piece = NULL;
        struct rpc_buffer bytes = { 0 };
        code = call_view(reading, "files.read",
                         json_pack("{s:s, s:I}", "path", path, "offset", done), &piece);
        if (!code && (bytes_from_json(json_object_get(piece, "data"), &bytes) || !bytes.end ||
                      (json_int_t)bytes.end > size - done))
            code = command_fail(command, -EIO, "%s does not have its size of %lld bytes", path,
                                size);
        if (!code && !write_all(fd, &bytes))
            code = command_fail(command, -EIO, "cannot write %s: %m", json_text(file, "to"));
        done += (json_int_t)bytes.end;
        rpc_buffer_free(&bytes);
        json_auto_t *progress = json_pack("{s:s, s:I, s:I}", "text", "copying", "done_bytes", done,
                                          "total_bytes", size);
        if (!code && clock_now_ms() - began_ms > QUIET_MS)
            command_hooks(command).progress(command, progress);
        command->progress_line = false; /* the next call must not end the line */
    }
    command->progress_line = command->progress_ms > began_ms && isatty(STDERR_FILENO);
    command_end_progress(command);
    return code;
}

static bool
publish(const char *partial, const char *to, bool replaces)
{
    if (replaces)
        return !rename(partial, to);
    if (!renameat2(AT_FDCWD, partial, AT_FDCWD, to, RENAME_NOREPLACE))
        return true;
    return errno == EINVAL && !link(partial, to) && !unlink(partial); /* as on NFS */
}

static int
save(struct reading *reading, const json_t *file, json_int_t mtime_ms)
{
    struct command *command = reading->command;
    const char *to = json_str(file, "to"), *slash = strrchr(to, '/');
    const struct timespec times[] = { { .tv_nsec = UTIME_NOW },
                                      { mtime_ms / 1000, mtime_ms % 1000 * 1000000 } };
    snprintf(reading->partial, sizeof reading->partial, "%.*s" PARTIAL_NAME,
             slash ? (int)(slash + 1 - to) : 0, to);
    CLEANUP_CLOSE int fd = mkostemp(reading->partial, O_CLOEXEC);
    if (fd < 0)
        return command_fail(command, -EIO, "cannot write %s: %m", to);
    int code = transfer(reading, file, fd);
    (void)futimens(fd, times);
    if (!code && (fsync(fd) || !publish(reading->partial, to, command_has(command, "force"))))
        code = command_fail(command, -EIO, "cannot write %s: %m", to);
    if (code)
        unlink(reading->partial);
    reading->partial[0] = '\0';
    int error = code ? 0 : file_sync_folder_of(to);
    return error ? command_fail(command, -EIO, "cannot sync %s: %s", to, bot_strerror(error))
                 : code;
}

static int
copy_out(struct reading *reading, json_t *file)
{
    json_auto_t *opened = NULL;
    char size[32];
    int code = call_view(reading, "files.open", json_pack("{s:s}", "path", json_str(file, "path")),
                         &opened);
    if (code)
        return code;
    const json_t *entry = json_object_get(opened, "file");
    json_object_set(file, "size", json_object_get(entry, "size"));
    if (json_says(file, "to", "-"))
        return transfer(reading, file, STDOUT_FILENO);
    code = save(reading, file, json_number(entry, "mtime_ms"));
    if (!code && !reading->command->json)
        printf("%s: %s\n", json_text(file, "to"),
               text_format_size((uint64_t)json_number(file, "size"), size, sizeof size));
    return code;
}

static int
cmd_file_get(struct command *command)
{
    struct reading reading = { command };
    json_auto_t *files = json_array();
    int code = check_source(&reading);
    if (!code)
        code = plan_copies(&reading, files);
    if (!code)
        code = open_view(&reading);
    for (size_t i = 0; !code && i < json_array_size(files); i++)
        code = copy_out(&reading, json_array_get(files, i));
    json_object_set(reading.result, "files", files);
    return finish(&reading, code, NULL);
}

const struct verb_code files_codes[] = {
    { "file", "ls", cmd_file_ls },
    { "file", "get", cmd_file_get },
    { 0 },
};
