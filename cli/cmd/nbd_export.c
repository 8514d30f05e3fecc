/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runs nbdkit with our plugin (backup/jobs/nbd_plugin.c) in the foreground. */
#include "cli/cmd/nbd_export.h"

#include "backup/target/url.h"
#include "base/helper.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "cli/cmd/cmd.h"
#include "cli/credentials.h"
#include "cli/run.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>

#define WORDS_MAX 1024
#define GUESTS_AT_ONCE 500
#define LIST_MS 30000

static const char *const point_keys[] = { "from", "at", "session", "credentials", "key_file" };

static json_t *
find_plugin(void)
{
    char path[PATH_MAX];
    return json_string_nocheck(helper_path(HELPER_NBD_PLUGIN, path));
}

static int
check_args(struct command *command, const json_t *args)
{
    const char *from = rpc_args_text(args, "from"), *socket = rpc_args_text(args, "socket");
    const char *snapshot = rpc_args_text(args, "snapshot");
    struct target_error why;
    struct stat status;
    if (!from == !snapshot)
        return command_fail(command, -EINVAL, "give either --from or --snapshot");
    if (!socket && !rpc_args_text(args, "run"))
        return command_fail(command, -EINVAL, "give --socket or --run");
    if (socket && lstat(socket, &status) == 0)
        return command_fail(command, -EEXIST, "%s already exists", socket);
    if (rpc_args_text(args, "since") && (from || text_check_name(json_str(args, "since"))))
        return command_fail(command, -EINVAL,
                            "--since needs --snapshot, and the name of an older snapshot");
    if (from && rpc_args_text(args, "volume"))
        return command_fail(command, -EINVAL, "--volume goes with --snapshot only");
    if (from)
        return target_url_check(from, &why) ? command_fail(command, -EINVAL, "%s", why.text) : 0;
    for (size_t i = 0; i < ARRAY_SIZE(point_keys); i++)
        if (json_object_get(args, point_keys[i]))
            return command_fail(command, -EINVAL,
                                "--at, --session, --credentials and --key-file need --from");
    return text_check_name(snapshot) ? command_fail(command, -EINVAL, "invalid snapshot name") : 0;
}

static bool
is_mounted(const json_t *status, const char *uuid)
{
    const json_t *volume, *host;
    size_t i, k;
    json_array_foreach(json_object_get(status, "cluster_volumes"), i, volume)
        json_array_foreach(json_object_get(volume, "hosts"), k, host)
            if (json_equal(host, json_object_get(status, "host")) &&
                json_says(volume, "uuid", uuid))
                return true;
    return false;
}

/* Any host that has the volume mounted can read the snapshot, wherever the guest runs. */
static int
add_snapshot(struct command *command, json_t *args, json_t *words)
{
    json_t *guest = NULL, *status = NULL;
    int code = command_call(command, "guest.show",
                            json_pack("{s:s, s:s*}", "guest", json_str(args, "guest"), "volume",
                                      rpc_args_text(args, "volume")),
                            &guest);
    if (!code)
        code = command_call(command, "status", NULL, &status);
    bool has_mount_point = *json_str(guest, "volume");
    if (!code && (!has_mount_point || !is_mounted(status, json_str(guest, "volume_uuid"))))
        code = command_fail(command, -ENODEV, "volume %s is not mounted on this host",
                            json_text(guest, "volume_label"));
    json_object_set_new(args, "folder",
                        json_sprintf("%s/vms/%s/.snapshots", json_str(guest, "volume"),
                                     json_str(guest, "name")));
    json_array_append_new(words, json_sprintf("snapshot=%s/%s", json_str(args, "folder"),
                                              json_str(args, "snapshot")));
    json_decref(guest);
    json_decref(status);
    return code;
}

/* Returns the cluster's guests; NULL if botellad does not tell, as an export works without it. */
static json_t *
list_guests(const struct command *command)
{
    json_auto_t *guests = json_array();
    struct rpc_client *client = NULL;
    struct conf_error ignored;
    struct host host;
    if (host_init(&host, command->root))
        return NULL;
    bool failed = host_read(&host, &ignored) || credentials_connect(&host, &client);
    host_clear(&host);
    for (size_t count = GUESTS_AT_ONCE; !failed && count == GUESTS_AT_ONCE;) {
        json_auto_t *page = NULL;
        json_t *args = json_pack("{s:I, s:i}", "offset", (json_int_t)json_array_size(guests),
                                 "limit", GUESTS_AT_ONCE);
        failed = rpc_client_call(client, "guest.list", args, LIST_MS, NULL, &page) != 0;
        count = json_array_size(page);
        json_array_extend(guests, page);
    }
    rpc_client_close(client);
    return failed ? NULL : json_incref(guests);
}

/* Lets the plugin find a renamed guest.  nbdkit inherits '*ret_fd'. */
static int
add_guests(struct command *command, json_t *words, int *ret_fd)
{
    json_auto_t *guests = list_guests(command);
    if (!guests)
        return 0;
    *ret_fd = memfd_create("guests", 0);
    if (*ret_fd < 0 || json_dumpfd(guests, *ret_fd, JSON_COMPACT))
        return command_fail(command, -ENOMEM, "out of memory");
    json_array_append_new(words, json_sprintf("guests=/proc/self/fd/%d", *ret_fd));
    return 0;
}

/* Waits for nbdkit, and passes on the signals that would end this process. */
static int
supervise(pid_t pid, const sigset_t *signals)
{
    int status = 0;
    while (waitpid(pid, &status, WNOHANG) == 0) {
        int number = sigwaitinfo(signals, NULL);
        if (number > 0 && number != SIGCHLD)
            kill(pid, SIGTERM);
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int
nbd_export_run(struct command *command, const json_t *words, const char *socket, int *inherited)
{
    char *argv[WORDS_MAX + 1] = { 0 };
    posix_spawnattr_t attributes;
    sigset_t signals, before;
    struct stat file;
    pid_t pid;
    for (size_t i = 0; i < json_array_size(words) && i < WORDS_MAX; i++)
        argv[i] = (char *)json_string_value(json_array_get(words, i));
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGHUP);
    signal(SIGCHLD, SIG_DFL);
    sigprocmask(SIG_BLOCK, &signals, &before);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    posix_spawnattr_setsigmask(&attributes, &before);
    int error = posix_spawnp(&pid, json_string_value(json_array_get(words, 0)), NULL, &attributes,
                             argv, environ);
    posix_spawnattr_destroy(&attributes);
    scope_close(inherited);
    *inherited = -1;
    if (error)
        return command_fail(command, -EIO, "cannot run %s: %s; install its package", argv[0],
                            strerror(error));
    int status = supervise(pid, &signals);
    if (socket && lstat(socket, &file) == 0 && S_ISSOCK(file.st_mode))
        unlink(socket);
    if (status)
        return command_fail(command, -EIO, "the export or its command failed with status %d",
                            status);
    return command_show(command, json_pack("{s:b}", "done", true), NULL);
}

int
nbd_export(struct command *command)
{
    CLEANUP_CLOSE int guests_fd = -1;
    json_t *args;
    int code = run_args(command, &args);
    if (code)
        return code;
    const char *socket = rpc_args_text(args, "socket"), *run = rpc_args_text(args, "run");
    json_t *words = json_pack("[s, s, s, s, s, s, s*, s*, o]", "nbdkit", "--readonly",
                              "--foreground", "--exit-with-parent", "--unix", socket ? socket : "-",
                              run ? "--run" : NULL, run, find_plugin());
    json_auto_t *named = json_object_get(args, "snapshot")
                             ? NULL
                             : cmd_targets_find(command, rpc_args_text(args, "from"));
    json_object_set(args, "from", json_object_get(named, "url"));
    json_object_update_missing(args, named); /* its credentials and key_file */
    code = check_args(command, args);
    if (!code && json_object_get(args, "snapshot"))
        code = add_snapshot(command, args, words);
    else if (!code)
        code = add_guests(command, words, &guests_fd);
    /* The plugin is sent "-" for an empty value, which must not pass for an omitted one. */
    for (size_t i = 0; i < ARRAY_SIZE(point_keys); i++)
        if (rpc_args_text(args, point_keys[i]))
            json_array_append_new(words, json_sprintf("%s=%s", point_keys[i],
                                                      text_or_dash(json_str(args, point_keys[i]))));
    json_array_append_new(words, json_sprintf("guest=%s", text_or_dash(json_str(args, "guest"))));
    if (!code)
        code = rpc_args_text(args, "since") ? nbd_export_changes(command, args)
                                            : nbd_export_run(command, words, socket, &guests_fd);
    json_decref(words);
    json_decref(args);
    return code;
}
