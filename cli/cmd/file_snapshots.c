/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/cmd/file_snapshots.h"

#include "base/table.h"
#include "base/time_limit.h"
#include "cli/cmd/volumes_here.h"

#include "base/file_use.h"
#include "base/scope.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define CALL_MS 600000                  /* of those that do not grow with the file */

bool
file_is_meant(const struct command *command)
{
    return strchr(command->args[0], '/');
}

/* --- where a file is --------------------------------------------------------------------------------------------------------------- */

/* The absolute path of 'path', whose last part need not be there if it 'is_new'. */
static int
find_real(const char *path, bool is_new, char ret_real[PATH_MAX])
{
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    char above[PATH_MAX], real[PATH_MAX];
    if (!is_new)
        return realpath(path, ret_real) ? 0 : -errno;
    if (snprintf(above, sizeof above, "%.*s.", (int)(name - path), path) >= PATH_MAX)
        return -ENAMETOOLONG;
    if (!realpath(above, real))
        return -errno;
    return snprintf(ret_real, PATH_MAX, "%s/%s", real, name) < PATH_MAX ? 0 : -ENAMETOOLONG;
}

/* What 'real' is called on the volume, or NULL: it is not there. */
static const char *
path_inside(const json_t *volume, const char *real)
{
    const char *mount = json_text(volume, "mount_point");
    size_t size = strlen(mount);
    return strncmp(real, mount, size) == 0 && real[size] == '/' ? real + size + 1 : NULL;
}

/* Finds the volume that the file is on, and puts its path there into 'args'. */
static int
find_file(struct command *command, const char *path, json_t *args, json_t **ret_volume)
{
    char real[PATH_MAX];
    json_t *volumes, *volume, *found = NULL;
    size_t i;
    int error = find_real(path, false, real);
    if (error)
        return command_fail(command, error, "%s: %s", path, strerror(-error));
    int code = volumes_get(command, &volumes);
    if (code)
        return code;
    json_array_foreach(volumes, i, volume)
        if (!found && path_inside(volume, real)) {
            found = json_incref(volume);
            json_object_set_new(args, "path", json_string(path_inside(volume, real)));
        }
    json_decref(volumes);
    *ret_volume = found;
    return found ? 0 : command_fail(command, -ENOENT, "%s is on no volume that is mounted on this host", path);
}

/* A clone's path becomes the one on the volume. */
static int
place_clone(struct command *command, const json_t *volume, json_t *args)
{
    const char *to = json_text(args, "to");
    char real[PATH_MAX];
    int error = find_real(to, true, real);
    if (error)
        return command_fail(command, error, "%s: %s", to, strerror(-error));
    if (!path_inside(volume, real))
        return command_fail(command, -EXDEV, "%s is not on volume %s: a clone shares what the file has there", to, json_text(volume, "label"));
    json_object_set_new(args, "to", json_string(path_inside(volume, real)));
    return 0;
}

/* --- asking ------------------------------------------------------------------------------------------------------------------------ */

static int
explain(struct command *command, const char *verb, const json_t *args, int error)
{
    const char *file = command->args[0], *snapshot = json_text(args, "snapshot");
    bool is_clone = strcmp(verb, "snapshot.clone") == 0, is_diff = strcmp(verb, "snapshot.diff") == 0;
    if (error == BOT_ELOCKED || error == BOT_ERUNNING)
        return command_fail(command, error, "%s is a disk of a running guest: specify the guest instead", file);
    if (error == -EEXIST)
        return is_clone ? command_fail(command, error, "%s already exists", command->args[1])
                        : command_fail(command, error, "%s has a snapshot %s already", file, snapshot);
    if (error == -ENOENT && json_object_get(args, "to") && is_diff)
        return command_fail(command, error, "%s does not have both snapshots, %s and %s", file, snapshot, json_text(args, "to"));
    if (error == -ENOENT)
        return command_fail(command, error, "%s has no snapshot %s", file, snapshot);
    if (error == -EINVAL && is_diff)
        return command_fail(command, error, "%s: snapshot %s is not newer than %s", file, json_text(args, "to"), snapshot);
    char real[PATH_MAX], why[PATH_MAX + 200];
    if (error == -EBUSY && strcmp(verb, "snapshot.rollback") == 0 && realpath(file, real) &&
        file_check_unused(real, why, sizeof why) == -EBUSY)
        return command_fail(command, error, "%s", why);
    if (error == -EBUSY)
        return command_fail(command, error, "%s is open, or its rollback did not finish", file);
    return command_fail(command, error, "%s: %s", file, bot_strerror(error));
}

/* Only looks whether the snapshot is there. */
static int
try_only(struct command *command, const json_t *volume, const json_t *args, json_t **ret_result)
{
    json_t *list, *entry;
    size_t i;
    bool found = false;
    int error = command_ask_socket(command, json_text(volume, "socket"), "snapshot.list", json_pack("{s:O}", "path",
                                   json_object_get(args, "path")), CALL_MS, &list);
    if (error)
        return error;
    json_array_foreach(list, i, entry)
        found = found || strcmp(json_text(entry, "snapshot"), json_text(args, "snapshot")) == 0;
    json_decref(list);
    *ret_result = found ? json_pack("{s:b}", "dry_run", true) : NULL;
    return found ? 0 : -ENOENT;
}

/* As botellad would answer about a guest. */
static json_t *
complete(const struct command *command, const json_t *volume, const json_t *args, bool is_clone, json_t *result)
{
    json_t *whole = json_is_object(result) ? json_incref(result) : json_object();
    if (json_is_array(result))
        json_object_set(whole, "files", result);
    json_decref(result);
    json_object_set_new(whole, "path", json_string(command->args[0]));
    json_object_set(whole, "volume", json_object_get(volume, "label"));
    if (json_object_get(args, "snapshot"))
        json_object_set(whole, "snapshot", json_object_get(args, "snapshot"));
    if (is_clone)
        json_object_set_new(whole, "clone", json_string(command->args[1]));
    return whole;
}

static void
name_by_time(json_t *args)
{
    char stamp[32];
    time_t now = time(NULL);
    struct tm utc;
    strftime(stamp, sizeof stamp, "%Y-%m-%dT%H%M%SZ", gmtime_r(&now, &utc));
    json_object_set_new(args, "snapshot", json_string(stamp));
}

static int
ask(struct command *command, const json_t *volume, const char *verb, json_t *args, json_t **ret_result)
{
    json_t *result = NULL;
    bool is_clone = strcmp(verb, "snapshot.clone") == 0;
    int code = is_clone ? place_clone(command, volume, args) : 0;
    if (code)
        return code;
    if (strcmp(verb, "snapshot.create") == 0 && !json_object_get(args, "snapshot"))
        name_by_time(args);
    int error = json_is_true(json_object_get(args, "dry_run"))
                    ? try_only(command, volume, args, &result)
                    : command_ask_socket(command, json_text(volume, "socket"), verb, json_incref(args),
                                         time_limit_volume_call_ms(verb, args, CALL_MS), &result);
    if (error)
        return explain(command, verb, args, error);
    *ret_result = strcmp(verb, "snapshot.list") == 0 ? result : complete(command, volume, args, is_clone, result);
    return 0;
}

int
file_call(struct command *command, const char *verb, json_t *args, json_t **ret_result)
{
    json_t *volume = NULL;
    json_object_del(args, "guest");
    int code = find_file(command, command->args[0], args, &volume);
    if (!code)
        code = ask(command, volume, verb, args, ret_result);
    json_decref(volume);
    json_decref(args);
    return code;
}
