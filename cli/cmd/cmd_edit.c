/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella edit: a copy of guest.conf is edited here, then validated and saved by botellad. */
#include "cli/cmd/cmd_templates.h"

#include "base/file.h"
#include "base/scope.h"
#include "base/table.h"
#include "cli/run.h"
#include "templates/pieces.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#define SUFFIX ".conf"

static void
show_edited(const json_t *result)
{
    printf("%s: guest.conf %s\n", json_text(result, "guest"),
           json_is_true(json_object_get(result, "changed")) ? "saved" : "is unchanged");
}

/* The editor may have arguments, so a shell runs it; the path is not part of the shell's text.
 * Ctrl-C belongs to the editor meanwhile. */
static int
run_editor(struct command *command, const char *path)
{
    static const char script[] = "trap : INT QUIT; eval \"${VISUAL:-${EDITOR:-vi}}\" '\"$0\"'";
    const char *const argv[] = { "sh", "-c", script, path, NULL };
    struct sigaction ignore = { .sa_handler = SIG_IGN }, before;
    int status = 0;
    pid_t pid;
    int error = posix_spawn(&pid, "/bin/sh", NULL, NULL, (char *const *)(uintptr_t)argv, environ);
    if (error)
        return command_fail(command, -error, "/bin/sh: %s", strerror(error));
    sigaction(SIGINT, &ignore, &before);
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    sigaction(SIGINT, &before, NULL);
    if (!status)
        return 0;
    return command_fail(command, -ECANCELED, "the editor failed (see $VISUAL and $EDITOR)");
}

static int
save(struct command *command, const char *path, json_t *args, json_t **ret_result)
{
    int code = cmd_add_file(command, path, args, "text");
    return code ? code : run_call(command, json_copy(args), ret_result);
}

static int
edit_until_valid(struct command *command, const char *path, json_t *args, json_t **ret_result)
{
    int code;
    do {
        code = run_editor(command, path);
        if (!code)
            code = save(command, path, args, ret_result);
    } while (code == EXIT_USAGE && command_confirm(command, false, "Edit it again?"));
    return code;
}

static bool
has_text(const char *path, const char *text)
{
    CLEANUP_FREE char *now = NULL;
    size_t size;
    return !file_read(path, PIECES_BYTES_MAX, &now, &size) && !strcmp(now, text);
}

static int
edit_copy(struct command *command, const char *text, json_t *args, json_t **ret_result)
{
    const char *folder = getenv("TMPDIR");
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/botella-guest-XXXXXX" SUFFIX, folder ? folder : "/tmp");
    int fd = mkostemps(path, sizeof SUFFIX - 1, O_CLOEXEC);
    int error = fd < 0 ? -errno : file_replace(path, text, strlen(text), 0600);
    scope_close(&fd);
    int code = error ? command_fail(command, error, "%s: %s", path, bot_strerror(error))
                     : edit_until_valid(command, path, args, ret_result);
    if (code && !error && !has_text(path, text))
        fprintf(stderr, "Nothing was saved. Your version is in %s\n", path);
    else if (fd >= 0)
        (void)unlink(path);
    return code;
}

static int
edit_interactively(struct command *command, json_t *args, json_t **ret_result)
{
    json_t *reading = json_copy(args), *present;
    json_object_set_new(reading, "dry_run", json_true());
    int code = run_call(command, reading, &present);
    if (code)
        return code;
    /* The editor may stay open while botellad is restarted. */
    rpc_client_close(command->client);
    command->client = NULL;
    json_object_set(args, "checksum", json_object_get(present, "checksum"));
    code = edit_copy(command, json_str(present, "text"), args, ret_result);
    json_decref(present);
    return code;
}

int
cmd_edit(struct command *command)
{
    const char *file = command_option(command, "file");
    json_t *args, *result = NULL;
    int code = run_args(command, &args);
    if (code)
        return code;
    code = file ? save(command, file, args, &result) : edit_interactively(command, args, &result);
    json_decref(args);
    return code ? code : run_report_with(command, result, show_edited);
}
