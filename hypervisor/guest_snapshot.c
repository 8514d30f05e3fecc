/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/guest_snapshot.h"

#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/conf/guest_clone.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/guest_folder.h"
#include "hypervisor/guest_restore.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#define SAVED_BYTES_MAX ((size_t)4 * GUEST_CONF_BYTES_MAX)
#define HEX2 "[0-9a-f][0-9a-f]"
#define BACKUP_BASE "backup-" HEX2 HEX2 HEX2 HEX2 "-[0-9]*T[0-9]*Z-" HEX2 HEX2 HEX2

struct paths {
    char folder[GUEST_PATH_SIZE * 2], conf[GUEST_FOLDER_PATH_SIZE], saved[GUEST_FOLDER_PATH_SIZE];
};

static struct paths
paths_of(const struct guest_snapshot *snapshot)
{
    struct paths paths;
    snprintf(paths.folder, sizeof paths.folder, "%s/vms/%s", snapshot->volume, snapshot->guest);
    guest_folder_path(paths.folder, GUEST_CONF_NAME, paths.conf);
    snprintf(paths.saved, sizeof paths.saved, "%s/" GUEST_SNAPSHOT_PREFIX "%s.json", paths.folder,
             snapshot->name);
    return paths;
}

/* Returns the text of a valid definition, or NULL. */
static char *
present_definition(const struct paths *paths)
{
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    char *text = NULL;
    size_t size;
    if (conf && !file_read(paths->conf, GUEST_CONF_BYTES_MAX, &text, &size) &&
        !guest_conf_parse(text, size, paths->conf, NULL, conf))
        return text;
    free(text);
    CLEANUP_FREE struct guest_conf *last = guest_folder_last_started(paths->folder);
    return last ? guest_conf_format(last) : NULL;
}

int
guest_snapshot_check_whole(const struct guest_snapshot *snapshot, char *why, size_t why_size)
{
    struct paths paths = paths_of(snapshot);
    CLEANUP_FREE char *text = present_definition(&paths);
    CLEANUP_FREE struct guest_conf *conf = text ? malloc(sizeof *conf) : NULL;
    if (!conf || guest_conf_parse(text, strlen(text), paths.conf, NULL, conf))
        return 0;
    return guest_conf_foreign_disk(conf, why, why_size) ? BOT_EREFUSED : 0;
}

int
guest_snapshot_check_restored(const struct guest_snapshot *snapshot, char *why, size_t why_size)
{
    struct paths paths = paths_of(snapshot);
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf || guest_conf_read(paths.conf, NULL, conf) ||
        !guest_restore_disks(paths.folder, conf))
        return 0;
    snprintf(why, why_size, GUEST_RESTORE_UNFINISHED);
    return BOT_EREFUSED;
}

bool
guest_snapshot_is_backup_base(const char *name)
{
    return fnmatch(BACKUP_BASE, name, 0) == 0;
}

bool
guest_snapshot_is_backup_file(const char *file)
{
    return fnmatch(GUEST_SNAPSHOT_PREFIX BACKUP_BASE ".json", file, 0) == 0;
}

static bool
is_saved_for_any(const char *file, const json_t *snapshots)
{
    char saved[NAME_MAX + 1];
    const json_t *snapshot;
    size_t i;
    json_array_foreach(snapshots, i, snapshot) {
        snprintf(saved, sizeof saved, GUEST_SNAPSHOT_PREFIX "%s.json",
                 json_text(snapshot, "snapshot"));
        if (strcmp(saved, file) == 0)
            return true;
    }
    return false;
}

void
guest_snapshot_sweep(const char *folder, const char *prefix, const json_t *snapshots)
{
    DIR *directory = opendir(folder);
    if (!directory)
        return;
    for (const struct dirent *entry; (entry = readdir(directory));)
        if (guest_snapshot_is_backup_file(entry->d_name) &&
            !strncmp(entry->d_name + strlen(GUEST_SNAPSHOT_PREFIX), prefix, strlen(prefix)) &&
            !is_saved_for_any(entry->d_name, snapshots))
            (void)unlinkat(dirfd(directory), entry->d_name, 0);
    closedir(directory);
}

int
guest_snapshot_save(const struct guest_snapshot *snapshot, json_t *files)
{
    struct paths paths = paths_of(snapshot);
    CLEANUP_FREE char *conf = present_definition(&paths);
    json_t *saved = conf ? json_pack("{s:O, s:s}", "files", files, "conf", conf) : NULL;
    CLEANUP_FREE char *text = saved ? json_dumps(saved, JSON_INDENT(2)) : NULL;
    json_decref(saved);
    int error = !conf ? BOT_ECONFIG : !text ? -ENOMEM : 0;
    if (!error)
        error = file_replace(paths.saved, text, strlen(text), 0640);
    if (error)
        guest_snapshot_forget(snapshot); /* of an earlier snapshot with this name */
    return error;
}

void
guest_snapshot_forget(const struct guest_snapshot *snapshot)
{
    struct paths paths = paths_of(snapshot);
    int error = file_remove(paths.saved);
    if (error && error != -ENOENT)
        log_warn("%s cannot be removed: %s", paths.saved, bot_strerror(error));
}

static bool
has_file(const json_t *files, const char *name)
{
    const json_t *file;
    size_t i;
    json_array_foreach(files, i, file)
        if (!strcmp(json_text(file, "file"), name))
            return true;
    return false;
}

/* Returns a file that the snapshot had and no longer has, or NULL. */
static const char *
lost_file(const json_t *saved, const json_t *files)
{
    const json_t *name;
    size_t i;
    json_array_foreach(json_object_get(saved, "files"), i, name)
        if (json_is_string(name) && !has_file(files, json_string_value(name)))
            return json_string_value(name);
    return NULL;
}

/* Without a saved list, only a disk that the guest has now can be missed. */
static const char *
missing_disk(const struct paths *paths, const struct guest_conf *conf)
{
    for (unsigned n = 0; conf && n < GUEST_DISKS_MAX; n++)
        if (guest_folder_lacks(paths->folder, conf->disks[n].file))
            return conf->disks[n].file;
    return NULL;
}

/* The guest may have been renamed since, or be a copy with a UUID of its own ('now'; NULL: not
 * known).  A copy does not get the original's MAC addresses. */
static int
adapt(const char *text, const char *name, const struct guest_conf *now, char **ret_text)
{
    CLEANUP_FREE struct guest_conf *then = malloc(sizeof *then);
    CLEANUP_FREE char *copy = NULL;
    char why[256];
    uint8_t unused[16];
    int error = then ? guest_conf_parse(text, strlen(text), GUEST_CONF_NAME, NULL, then) : -ENOMEM;
    if (error)
        return error;
    if (now && strcasecmp(now->uuid, then->uuid)) {
        error = guest_clone_conf(text, name, GUEST_CONF_NAME, &copy, unused, why, sizeof why);
        return error ? error
                     : guest_conf_edit(copy, "uuid", now->uuid, GUEST_CONF_NAME, NULL, ret_text);
    }
    if (strcmp(then->name, name))
        return guest_conf_edit(text, "name", name, GUEST_CONF_NAME, NULL, ret_text);
    *ret_text = strdup(text);
    return *ret_text ? 0 : -ENOMEM;
}

int
guest_snapshot_load(const struct guest_snapshot *snapshot, const json_t *files, char **ret_text,
                    char *why, size_t why_size)
{
    struct paths paths = paths_of(snapshot);
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    CLEANUP_FREE char *text = NULL;
    size_t size;
    const struct guest_conf *now = conf && !guest_conf_read(paths.conf, NULL, conf) ? conf : NULL;
    int error = file_read(paths.saved, SAVED_BYTES_MAX, &text, &size);
    json_t *saved = error ? NULL : json_loadb(text, size, 0, NULL);
    const char *then = json_string_value(json_object_get(saved, "conf"));
    const char *lost = error == -ENOENT ? missing_disk(&paths, now) : lost_file(saved, files);
    *ret_text = NULL;
    if (lost) {
        snprintf(why, why_size, "snapshot %s is incomplete: %s is missing from it", snapshot->name,
                 lost);
        error = BOT_EREFUSED;
    } else if (error == -ENOENT) {
        error = 0;
    } else {
        if (!error)
            error = then ? adapt(then, snapshot->guest, now, ret_text) : BOT_ECONFIG;
        if (error)
            snprintf(why, why_size, "%s: %s; remove it to keep the present " GUEST_CONF_NAME,
                     paths.saved, bot_strerror(error));
    }
    json_decref(saved);
    return error;
}

int
guest_snapshot_restore(const struct guest_snapshot *snapshot, const char *text)
{
    struct paths paths = paths_of(snapshot);
    return file_replace(paths.conf, text, strlen(text), 0640);
}
