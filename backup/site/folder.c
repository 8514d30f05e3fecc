/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/site/folder.h"

#include "base/file.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/guest_aside.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define POINT_BYTES_MAX ((size_t)8 * GUEST_CONF_BYTES_MAX)
#define PREFIX_SIZE BACKUP_BASE_PREFIX_SIZE

static const char *const kinds[] = { "sent", "received", "kept" };

void
site_folder_init(struct site_folder *folder, const struct site *site, const json_t *volume,
                 const char *format, ...)
{
    va_list list;
    char place[sizeof folder->place];
    va_start(list, format);
    vsnprintf(place, sizeof place, format, list);
    va_end(list);
    *folder = (struct site_folder){ site, volume };
    text_copy(folder->place, place);
    snprintf(folder->path, sizeof folder->path, "%.800s/%s", json_text(volume, "mount_point"),
             place);
}

const char *
site_folder_path(const struct site_folder *folder, const char *name, char to[PATH_MAX])
{
    return tree_path(to, "%s/%s", folder->path, name);
}

int
site_fail_at(const struct site *site, int error, const char *path)
{
    return error ? site_fail(site, error, "%s: %s", path, bot_strerror(error)) : 0;
}

/* botellad passes it on to the guest's host. */
static int
call_elsewhere(struct rpc_client *client, const struct site_folder *folder, const char *call,
               json_t *args, const struct rpc_client_hooks *hooks, json_t **ret_result)
{
    json_auto_t *result = NULL;
    json_object_update_new(args, json_pack("{s:s, s:s, s:s}", "action", call, "guest",
                                           strrchr(folder->place, '/') + 1, "volume",
                                           json_text(folder->volume, "uuid")));
    int error = rpc_client_call(client, "site.member", args, 0, hooks, &result);
    if (!error && !(*ret_result = json_loads(json_text(result, "answer"), 0, NULL)))
        return BOT_EPROTO;
    return error;
}

/* A connection for each call, as the daemon accepts few and a cycle can last for hours. */
int
site_volume_follow(const struct site_folder *folder, const char *call, json_t *args,
                   const struct rpc_client_hooks *hooks, json_t **ret_result)
{
    const char *label = json_text(folder->volume, "label");
    const char *run_dir = json_text(folder->site->job->context, "run_dir");
    struct rpc_client *client;
    json_auto_t *result = NULL;
    char path[PATH_MAX];
    int error = rpc_client_open(*folder->host
                                    ? tree_path(path, "%s/botellad.sock", run_dir)
                                    : tree_path(path, "%s/volume-%s.sock", run_dir, label),
                                &client);
    if (error) {
        json_decref(args);
        return site_fail(folder->site, -ENODEV, "volume %s does not respond: %s", label,
                         bot_strerror(error));
    }
    error = *folder->host ? call_elsewhere(client, folder, call, args, hooks, &result)
                          : rpc_client_call(client, call, args, 0, hooks, &result);
    if (error)
        site_fail(folder->site, error, "volume %s, %s of %s: %s", label, call, folder->place,
                  rpc_client_message(client));
    rpc_client_close(client);
    if (!error && ret_result)
        *ret_result = json_incref(result);
    return error;
}

int
site_volume_call(const struct site_folder *folder, const char *call, json_t *args,
                 json_t **ret_result)
{
    return site_volume_follow(folder, call, args, NULL, ret_result);
}

static int
add_file(void *names, int folder, const struct dirent *entry)
{
    const char *name = entry->d_name;
    (void)folder;
    if (entry->d_type != DT_REG || name[0] == '.' || !strcmp(name, "run.json") ||
        !strcmp(name, GUEST_CONF_NAME))
        return 0;
    return json_array_append_new(names, json_string(name)) ? -EILSEQ : 0;
}

int
site_folder_files(const struct site_folder *folder, json_t **ret_names)
{
    *ret_names = json_array();
    return site_fail_at(folder->site, tree_each(AT_FDCWD, folder->path, add_file, *ret_names),
                        folder->path);
}

int
site_folder_definition(const struct site_folder *folder, char **ret_text)
{
    char path[PATH_MAX];
    size_t size;
    *ret_text = NULL;
    int error = file_read(site_folder_path(folder, GUEST_CONF_NAME, path), GUEST_CONF_BYTES_MAX,
                          ret_text, &size);
    return error == -ENOENT ? 0 : site_fail_at(folder->site, error, path);
}

int
site_store(const struct site *site, const char *path, const char *text)
{
    return site_fail_at(site, text ? file_replace(path, text, strlen(text), 0640) : -ENOMEM, path);
}

/* --- points ----------------------------------------------------------------------------------- */

/* A sent point is named like the base of a backup, which a move of the guest may drop. */
static void
prefix_of(const struct site *site, enum site_kind kind, char ret_prefix[PREFIX_SIZE])
{
    if (kind == SITE_SENT)
        backup_base_prefix("site", site->name, ret_prefix);
    else
        snprintf(ret_prefix, PREFIX_SIZE, "%s", kind == SITE_KEPT ? "kept-" : "replica-");
}

static bool
is_point_name(const struct site *site, enum site_kind kind, const char *snapshot)
{
    char prefix[PREFIX_SIZE];
    prefix_of(site, kind, prefix);
    return strncmp(snapshot, prefix, strlen(prefix)) == 0 &&
           backup_is_id(snapshot + strlen(prefix));
}

static const char *
saved_path(const struct site_folder *folder, const char *snapshot, char to[PATH_MAX])
{
    return tree_path(to, "%s/" GUEST_SNAPSHOT_PREFIX "%s.json", folder->path, snapshot);
}

enum site_kind
site_point_kind(const json_t *point)
{
    const char *kind = json_text(site_point_facts(point), "kind");
    return !strcmp(kind, kinds[SITE_SENT])       ? SITE_SENT
           : !strcmp(kind, kinds[SITE_RECEIVED]) ? SITE_RECEIVED
                                                 : SITE_KEPT;
}

struct listing {
    const struct site_folder *folder;
    json_t *points;
    bool explained;
};

static int
load_point(struct listing *listing, const char *snapshot)
{
    const struct site *site = listing->folder->site;
    CLEANUP_FREE char *text = NULL;
    char path[PATH_MAX];
    size_t size, at = 0;
    int error = file_read(saved_path(listing->folder, snapshot, path), POINT_BYTES_MAX, &text,
                          &size);
    if (error)
        return error == -ENOENT ? 0 : site_fail_at(site, error, path);
    json_auto_t *point = json_loadb(text, size, 0, NULL);
    const json_t *facts = site_point_facts(point);
    if (!point)
        return site_fail(site, BOT_ECORRUPT, "%s is damaged; remove it to give that point up",
                         path);
    if (strcmp(json_text(facts, "name"), site->name) != 0)
        return 0;
    if (json_number(facts, "format") != SITE_FORMAT)
        return site_fail(site, BOT_EVERSION, "%s has format %lld, which this version cannot read",
                         path, json_number(facts, "format"));
    json_object_set_new(point, "snapshot", json_string(snapshot));
    while (json_number(site_point_facts(json_array_get(listing->points, at)), "stored_ms") >
               json_number(facts, "stored_ms") &&
           at < json_array_size(listing->points))
        at++;
    return json_array_insert(listing->points, at, point) ? site_fail_at(site, -ENOMEM, path) : 0;
}

static int
add_point(void *arg, int folder, const struct dirent *entry)
{
    struct listing *listing = arg;
    const size_t skip = strlen(GUEST_SNAPSHOT_PREFIX), length = strlen(entry->d_name);
    char snapshot[SITE_SNAPSHOT_SIZE];
    (void)folder;
    if (strncmp(entry->d_name, GUEST_SNAPSHOT_PREFIX, skip) != 0 || length < skip + 5 ||
        strcmp(entry->d_name + length - 5, ".json") != 0)
        return 0;
    snprintf(snapshot, sizeof snapshot, "%.*s", (int)(length - skip - 5), entry->d_name + skip);
    for (enum site_kind kind = SITE_SENT; kind <= SITE_KEPT; kind++) {
        int error = is_point_name(listing->folder->site, kind, snapshot)
                        ? load_point(listing, snapshot)
                        : 0;
        listing->explained = error != 0;
        if (error)
            return error;
    }
    return 0;
}

int
site_points(const struct site_folder *folder, json_t **ret_points)
{
    struct listing listing = { folder, *ret_points = json_array() };
    int error = tree_each(AT_FDCWD, folder->path, add_point, &listing);
    return listing.explained ? error : site_fail_at(folder->site, error, folder->path);
}

const json_t *
site_point_find(const json_t *points, const char *id)
{
    const json_t *point;
    size_t i;
    json_array_foreach(points, i, point)
        if (id && (!strcmp(json_text(site_point_facts(point), "point"), id) ||
                   !strcmp(json_text(point, "snapshot"), id)))
            return point;
    return NULL;
}

json_t *
site_point_new(const struct site_folder *folder, enum site_kind kind, const char *id,
               const char *conf, json_t *files)
{
    char prefix[PREFIX_SIZE];
    prefix_of(folder->site, kind, prefix);
    return json_pack("{s:o, s:O, s:s, s:{s:i, s:s, s:s, s:s, s:I}}", "snapshot",
                     json_sprintf("%s%s", prefix, id), "files", files, "conf", conf, "site",
                     "format", SITE_FORMAT, "name", folder->site->name, "point", id, "kind",
                     kinds[kind], "time_ms", (json_int_t)backup_wall_ms());
}

void
site_point_paths(const struct site_folder *folder, const json_t *point, json_t *paths)
{
    const json_t *name;
    size_t i;
    json_array_foreach(json_object_get(point, "files"), i, name)
        json_array_append_new(paths, json_sprintf("%s/%s", folder->place, json_string_value(name)));
}

int
site_snapshot(const struct site_folder *folder, const char *snapshot, json_t *paths)
{
    if (json_array_size(paths) > SITE_FILES_MAX)
        return site_fail(folder->site, -E2BIG, "a point has at most %d files", SITE_FILES_MAX);
    if (!json_array_size(paths))
        return 0;
    return site_volume_call(folder, "snapshot.create",
                            json_pack("{s:O, s:s}", "paths", paths, "snapshot", snapshot), NULL);
}

int
site_point_take(const struct site_folder *folder, const json_t *point)
{
    json_auto_t *paths = json_array();
    site_point_paths(folder, point, paths);
    return site_snapshot(folder, json_text(point, "snapshot"), paths);
}

const char *
site_point_path(const struct site_folder *folder, const json_t *point, const char *file,
                char to[PATH_MAX])
{
    return tree_path(to, "%s/.snapshots/%s/%s", folder->path, json_text(point, "snapshot"), file);
}

static json_t *
describe_file(const char *path)
{
    struct stat status;
    if (stat(path, &status))
        return NULL;
    return json_pack("{s:o, s:I}", "id", backup_file_identity(path, &status), "size",
                     (json_int_t)status.st_size);
}

int
site_point_save(const struct site_folder *folder, json_t *point, const json_t *points)
{
    json_t *facts = site_point_facts(point), *name;
    json_int_t newest_ms = json_number(site_point_facts(json_array_get(points, 0)), "stored_ms");
    char path[PATH_MAX];
    size_t i;
    json_object_update_new(facts, json_pack("{s:{}, s:I}", "contents", "stored_ms",
                                            MAX_OF(newest_ms + 1, (json_int_t)backup_wall_ms())));
    json_array_foreach(json_object_get(point, "files"), i, name) {
        json_t *file = describe_file(site_point_path(folder, point, json_string_value(name), path));
        if (!file)
            return site_fail_at(folder->site, errno ? -errno : -ENOMEM, path);
        json_object_set_new(json_object_get(facts, "contents"), json_string_value(name), file);
    }
    json_auto_t *saved = json_copy(point);
    json_object_del(saved, "snapshot");
    CLEANUP_FREE char *text = json_dumps(saved, JSON_INDENT(2));
    return site_store(folder->site, saved_path(folder, json_text(point, "snapshot"), path), text);
}

static const json_t *
content_of(const json_t *point, const char *file)
{
    return json_object_get(json_object_get(site_point_facts(point), "contents"), file);
}

bool
site_point_has(const struct site_folder *folder, const json_t *point, const char *file)
{
    char path[PATH_MAX];
    if (!content_of(point, file))
        return false;
    json_auto_t *now = describe_file(site_point_path(folder, point, file, path));
    return json_equal(now, content_of(point, file));
}

/* Only a running guest's own host knows its files' present size. */
static int
ask_size(const struct site_changes *changes, json_t *file)
{
    json_auto_t *files = NULL;
    int error =
        site_volume_call(changes->folder, "snapshot.diff",
                         json_pack("{s:o, s:s, s:I, s:b}", "path",
                                   json_sprintf("%s/%s", changes->folder->place, changes->file),
                                   "snapshot", changes->from, "offset", (json_int_t)changes->size,
                                   "size", true),
                         &files);
    json_object_set_new(file, "size",
                        json_integer(json_number(json_array_get(files, 0), "size_bytes")));
    return error;
}

int
site_point_is_current(const struct site_folder *folder, const json_t *point, bool *ret_current)
{
    json_auto_t *names = NULL;
    const json_t *name;
    char path[PATH_MAX];
    size_t i;
    *ret_current = false;
    int error = site_folder_files(folder, &names);
    if (error || !point ||
        json_array_size(names) != json_array_size(json_object_get(point, "files")))
        return error;
    json_array_foreach(names, i, name) {
        const char *file = json_string_value(name);
        json_auto_t *now = describe_file(site_folder_path(folder, file, path));
        struct site_changes changes = { folder, file, json_text(point, "snapshot"), .fd = -1,
                                        .size = (uint64_t)json_number(content_of(point, file),
                                                                      "size") };
        uint64_t block = 0;
        if (!now || !site_point_has(folder, point, file))
            return 0;
        if ((*folder->host && (error = ask_size(&changes, now))) ||
            json_number(now, "size") != (json_int_t)changes.size)
            return error;
        error = site_changes_next(&changes, 0, &block);
        site_changes_clear(&changes);
        if (error || block != SITE_NO_BLOCK)
            return error;
    }
    *ret_current = true;
    return 0;
}

int
site_point_forget(const struct site_folder *folder, const json_t *point)
{
    char path[PATH_MAX];
    int error = file_remove(saved_path(folder, json_text(point, "snapshot"), path));
    return error == -ENOENT ? 0 : site_fail_at(folder->site, error, path);
}

bool
site_is_cycle_snapshot(const struct site *site, const char *snapshot)
{
    return is_point_name(site, SITE_SENT, snapshot) || is_point_name(site, SITE_RECEIVED, snapshot);
}

static bool
is_incomplete(const struct site_folder *folder, const char *snapshot)
{
    char path[PATH_MAX];
    return site_is_cycle_snapshot(folder->site, snapshot) &&
           access(saved_path(folder, snapshot, path), F_OK) && errno == ENOENT;
}

static int
sweep_file(const struct site_folder *folder, const char *file, bool is_spare)
{
    json_auto_t *place = json_sprintf("%s/%s", folder->place, file), *snapshots = NULL;
    const json_t *snapshot;
    char path[PATH_MAX];
    size_t i;
    int error = site_volume_call(folder, "snapshot.list", json_pack("{s:O}", "path", place),
                                 &snapshots);
    json_array_foreach(snapshots, i, snapshot) {
        const char *name = json_text(snapshot, "snapshot");
        if (!error && is_incomplete(folder, name))
            error = site_volume_call(folder, "snapshot.delete",
                                     json_pack("{s:O, s:s}", "path", place, "snapshot", name),
                                     NULL);
        else
            is_spare = false;
    }
    if (error || !is_spare)
        return error == -ENOENT ? 0 : error;
    return site_fail_at(folder->site, file_remove(site_folder_path(folder, file, path)), path);
}

int
site_folder_sweep(const struct site_folder *folder, const json_t *newest)
{
    json_auto_t *names = NULL;
    const json_t *name;
    size_t i;
    int error = site_folder_files(folder, &names);
    if (!error)
        error = site_fail_at(folder->site, guest_aside_list(folder->path, names), folder->path);
    json_array_foreach(names, i, name)
        if (!error)
            error = sweep_file(folder, json_string_value(name),
                               guest_aside_file(json_string_value(name)) ||
                                   (newest && !content_of(newest, json_string_value(name))));
    return error;
}

/* --- changed blocks --------------------------------------------------------------------------- */

static int
next_data(struct site_changes *changes, uint64_t offset)
{
    off_t data = lseek(changes->fd, (off_t)offset, SEEK_DATA);
    off_t hole = data < 0 ? data : lseek(changes->fd, data, SEEK_HOLE);
    if (hole < 0 && (data >= 0 || errno != ENXIO))
        return site_fail_at(changes->folder->site, -errno, changes->file);
    changes->diff.begin = data < 0 ? UINT64_MAX : (uint64_t)data;
    changes->diff.end = data < 0 ? UINT64_MAX : (uint64_t)MAX_OF(hole, data + 1);
    return 0;
}

static int
fetch_changes(void *arg, uint64_t offset, json_t **ret_files)
{
    const struct site_changes *changes = arg;
    const struct site_folder *folder = changes->folder;
    return site_volume_call(folder, "snapshot.diff",
                            json_pack("{s:o, s:s, s:s*, s:I}", "path",
                                      json_sprintf("%s/%s", folder->place, changes->file),
                                      "snapshot", changes->from, "to", changes->to, "offset",
                                      (json_int_t)offset),
                            ret_files);
}

int
site_changes_next(struct site_changes *changes, uint64_t block, uint64_t *ret_block)
{
    uint64_t offset = block * BACKUP_BLOCK_BYTES;
    *ret_block = SITE_NO_BLOCK;
    if (offset >= changes->size)
        return 0;
    while (changes->diff.end <= offset) {
        int error = changes->from ? backup_diff_next(&changes->diff, fetch_changes, changes,
                                                     &changes->folder->site->job->why)
                                  : next_data(changes, offset);
        if (error)
            return error;
    }
    if (changes->diff.begin < changes->size)
        *ret_block = MAX_OF(block, changes->diff.begin / BACKUP_BLOCK_BYTES);
    return 0;
}

void
site_changes_clear(struct site_changes *changes)
{
    backup_diff_clear(&changes->diff);
}

int
site_changes_read(const struct site_changes *changes, void *to, size_t size, uint64_t offset)
{
    for (size_t done = 0; done < size;) {
        ssize_t got = pread(changes->fd, (char *)to + done, size - done, (off_t)(offset + done));
        if (got <= 0)
            return site_fail_at(changes->folder->site, got ? -errno : -ENODATA, changes->file);
        done += (size_t)got;
    }
    return 0;
}
