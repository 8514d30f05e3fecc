/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/folder.h"

#include "base/file.h"
#include "base/file_use.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "base/text.h"
#include "base/volume_name.h"
#include "hypervisor/bin/guest_aside.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/snapshot_journal.h"
#include "sites/keep.h"
#include "sites/placement.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define POINT_BYTES_MAX ((size_t)8 * GUEST_CONF_BYTES_MAX)
#define PREFIX_SIZE BACKUP_BASE_PREFIX_SIZE
#define SPREAD_FORMAT 2 /* of a point with files on several volumes, which 0.3.0 must refuse */

static const char *const kinds[] = { "sent", "received", "kept" };

void
site_folder_init(struct site_folder *folder, const struct site *site,
                 const struct volume_ref *volume, const char *format, ...)
{
    va_list list;
    char place[sizeof folder->place];
    va_start(list, format);
    vsnprintf(place, sizeof place, format, list);
    va_end(list);
    *folder = (struct site_folder){ site, volume };
    text_copy(folder->place, place);
    snprintf(folder->path, sizeof folder->path, "%.800s/%s", site_mount_point(volume), place);
}

void
site_folder_of_guest(struct site_folder *folder, const struct site *site,
                     const struct volume_ref *volume, const char *name, const char *uuid)
{
    site_folder_init(folder, site, volume, "vms/%s", name);
    snprintf(folder->others, sizeof folder->others, GUEST_DISKS_FOLDER "/%s", uuid);
}

static bool
is_guest(const struct site_folder *folder)
{
    return folder->place[0] != '.';
}

const struct volume_ref *
site_volume(const struct site *site, const char *name)
{
    return volume_refs_find(&site->volumes, name);
}

static const char *
label_of(const struct site_folder *part)
{
    return part->home ? part->volume->label : "";
}

static bool
find_part(const struct site_folder *folder, const char *label, struct site_folder *ret_part)
{
    const struct volume_ref *volume = *label && *folder->others ? site_volume(folder->site, label)
                                                                : NULL;
    *ret_part = *folder;
    if (!volume)
        return !*label;
    site_folder_init(ret_part, folder->site, volume, "%s", folder->others);
    text_copy(ret_part->host, folder->host);
    ret_part->home = folder;
    return true;
}

bool
site_folder_part_at(const struct site_folder *folder, size_t index, struct site_folder *ret_part)
{
    if (!index)
        return find_part(folder, "", ret_part);
    volume_refs_foreach(folder->site->volumes, volume)
        if (*volume->label && !--index) /* guest.conf names a disk's volume by its label */
            return find_part(folder, volume->label, ret_part);
    return false;
}

int
site_folder_part(const struct site_folder *folder, const char *label, struct site_folder *ret_part)
{
    if (find_part(folder, label, ret_part))
        return 0;
    return site_fail(folder->site, -ENODEV,
                     "it needs volume %s, which is not mounted on host %s, or is in another zone",
                     label, backup_job_host(folder->site->job));
}

int
site_folder_make(const struct site_folder *part)
{
    char above[PATH_MAX];
    tree_path(above, "%.*s", (int)(strrchr(part->path, '/') - part->path), part->path);
    int error = is_guest(part) ? file_make_shared_folder(above, 0755)
                               : file_make_folder(above, 0700);
    return site_fail_at(part->site, error ? error : file_make_folder(part->path, 0711), part->path);
}

int
site_folder_check_volumes(const struct site_folder *folder)
{
    const json_t *label;
    json_auto_t *index = NULL;
    struct site_folder part;
    size_t i;
    if (!folder->site->pairing.lost && !folder->site->pairing.elsewhere)
        return 0;
    int error = snapshot_index_read(folder->path, &index);
    if (error)
        return error == -ENOENT ? 0 : site_fail_at(folder->site, error, folder->path);
    json_array_foreach(json_object_get(index, "volumes"), i, label)
        if (site_folder_part(folder, json_string_value(label), &part))
            return site_fail(folder->site, -ENODEV, "%s; if it is lost, use botella volume forget",
                             folder->site->job->why.text);
    return 0;
}

int
site_folder_check_unused(const struct site_folder *folder)
{
    struct target_error *why = &folder->site->job->why;
    struct site_folder part;
    int error = 0;
    for (size_t i = 0; !error && site_folder_part_at(folder, i, &part); i++)
        error = file_check_unused(part.path, why->text, sizeof why->text);
    return error;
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

static int
list_part(const struct site_folder *part, json_t **ret_names)
{
    *ret_names = json_array();
    return site_fail_at(part->site, tree_each(AT_FDCWD, part->path, add_file, *ret_names),
                        part->path);
}

static int
refuse_namesake(const struct site_folder *folder, const char *label, const char *file)
{
    return site_fail(
        folder->site, BOT_EREFUSED,
        "%s/%s on volume %s has the name of another of its files: rename or remove one",
        folder->others, file, label);
}

static int
find_disks(const struct site_folder *folder, json_t *outside)
{
    CLEANUP_FREE char *conf = NULL;
    struct site_folder part;
    struct stat status;
    char path[PATH_MAX];
    const char *file;
    json_t *label;
    int error = site_folder_definition(folder, &conf);
    if (!error && conf)
        error = site_definition_flatten(&conf, outside, &folder->site->job->why);
    json_object_foreach(outside, file, label) {
        if (error || (error = site_folder_part(folder, json_string_value(label), &part)))
            break;
        if (lstat(site_folder_path(&part, file, path), &status))
            error = site_fail_at(folder->site, -errno, path);
        else if (!S_ISREG(status.st_mode) || !backup_is_file_name(file))
            error = site_fail(folder->site, BOT_EREFUSED, "%s is not a plain file", path);
    }
    return error;
}

int
site_folder_outside(const struct site_folder *folder, json_t **ret_outside)
{
    struct site_folder part;
    *ret_outside = json_object();
    if (is_guest(folder))
        return find_disks(folder, *ret_outside);
    for (size_t n = 1; site_folder_part_at(folder, n, &part); n++) {
        json_auto_t *names = NULL;
        const json_t *name;
        size_t i;
        int error = list_part(&part, &names);
        if (error)
            return error;
        json_array_foreach(names, i, name) {
            if (json_object_get(*ret_outside, json_string_value(name)))
                return refuse_namesake(folder, label_of(&part), json_string_value(name));
            json_object_set_new(*ret_outside, json_string_value(name),
                                json_string(label_of(&part)));
        }
    }
    return 0;
}

static int
list_all(const struct site_folder *folder, json_t **ret_names, json_t **ret_outside)
{
    const char *file;
    json_t *label;
    int error = list_part(folder, ret_names);
    if (error || (error = site_folder_outside(folder, ret_outside)))
        return error;
    json_object_foreach(*ret_outside, file, label) {
        if (json_array_has_text(*ret_names, file))
            return refuse_namesake(folder, json_string_value(label), file);
        json_array_append_new(*ret_names, json_string(file));
    }
    return 0;
}

int
site_folder_files(const struct site_folder *folder, json_t **ret_names)
{
    json_auto_t *outside = NULL;
    return list_all(folder, ret_names, &outside);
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
    const char *kind = json_str(site_point_facts(point), "kind");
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
    if (!json_says(facts, "name", site->name))
        return 0;
    if (json_number(facts, "format") != SITE_FORMAT &&
        json_number(facts, "format") != SPREAD_FORMAT)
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
        if (id &&
            (json_says(site_point_facts(point), "point", id) || json_says(point, "snapshot", id)))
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

/* Where the file was when the point was taken. */
static const char *
noted_label(const json_t *point, const char *file)
{
    return json_str(json_object_get(site_point_facts(point), "volumes"), file);
}

/* With the index, the guest's snapshot commands find all parts of a point. */
int
site_point_place(const struct site_folder *folder, json_t *point)
{
    json_auto_t *outside = NULL, *volumes = json_object(), *labels = json_array();
    const json_t *files = json_object_get(point, "files"), *name;
    size_t i;
    if (json_array_size(files) > SITE_FILES_MAX)
        return site_fail(folder->site, -E2BIG, "a point has at most %d files", SITE_FILES_MAX);
    int error = site_folder_outside(folder, &outside);
    json_array_foreach(files, i, name) {
        json_t *label = json_object_get(outside, json_string_value(name));
        json_object_set(volumes, json_string_value(name), label);
        json_array_append(labels, label);
    }
    if (error || !json_object_size(volumes))
        return error;
    json_object_update_new(site_point_facts(point),
                           json_pack("{s:i, s:O}", "format", SPREAD_FORMAT, "volumes", volumes));
    return site_fail_at(folder->site, snapshot_index_add(folder->path, labels, 0), folder->path);
}

json_t *
site_point_paths(const struct site_folder *part, const json_t *point)
{
    json_t *paths = json_array(), *name;
    size_t i;
    json_array_foreach(json_object_get(point, "files"), i, name)
        if (!strcmp(noted_label(point, json_string_value(name)), label_of(part)))
            json_array_append_new(paths,
                                  json_sprintf("%s/%s", part->place, json_string_value(name)));
    return paths;
}

int
site_snapshot(const struct site_folder *folder, const char *snapshot, json_t *paths)
{
    return site_volume_call(folder, "snapshot.create",
                            json_pack("{s:O, s:s}", "paths", paths, "snapshot", snapshot), NULL);
}

/* The snapshots must be durable before the file that declares them complete. */
int
site_point_take(const struct site_folder *folder, json_t *point)
{
    struct site_folder part;
    int error = site_point_place(folder, point);
    for (size_t i = 0; !error && site_folder_part_at(folder, i, &part); i++) {
        json_auto_t *paths = site_point_paths(&part, point);
        if (json_array_size(paths) &&
            !(error = site_snapshot(&part, json_text(point, "snapshot"), paths)))
            error = site_volume_call(&part, "volume.sync", NULL, NULL);
    }
    return error;
}

const char *
site_point_path(const struct site_folder *part, const json_t *point, const char *file,
                char to[PATH_MAX])
{
    return tree_path(to, "%s/.snapshots/%s/%s", part->path, json_text(point, "snapshot"), file);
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

int64_t
site_point_clock_ms(const json_t *point)
{
    const json_t *facts = site_point_facts(point);
    return json_number(facts, json_object_get(facts, "clock_ms") ? "clock_ms" : "stored_ms");
}

int64_t
site_sending_ms(const struct site *site, const json_t *points)
{
    const json_t *newest = json_array_get(points, 0);
    if (!newest || site_point_kind(newest) != SITE_SENT)
        return 0;
    return json_number(site_point_facts(newest), "sending_ms") +
           site_time_passed(site_point_clock_ms(newest), backup_wall_ms(),
                            (int64_t)site_keep_ms(site->pairing.json));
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
    json_object_set_new(facts, "clock_ms", json_integer(backup_wall_ms()));
    if (site_point_kind(point) == SITE_SENT)
        json_object_set_new(facts, "sending_ms",
                            json_integer(site_sending_ms(folder->site, points)));
    json_array_foreach(json_object_get(point, "files"), i, name) {
        struct site_folder part;
        int error = site_folder_part(folder, noted_label(point, json_string_value(name)), &part);
        if (error)
            return error;
        json_t *file = describe_file(site_point_path(&part, point, json_string_value(name), path));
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
site_point_is_in(const struct site_folder *part, const json_t *point, const char *file)
{
    char path[PATH_MAX];
    if (!content_of(point, file))
        return false;
    json_auto_t *now = describe_file(site_point_path(part, point, file, path));
    return json_equal(now, content_of(point, file));
}

static bool
find_file(const struct site_folder *folder, const json_t *point, const char *file,
          struct site_folder *ret_part)
{
    bool found = find_part(folder, noted_label(point, file), ret_part) &&
                 site_point_is_in(ret_part, point, file);
    for (size_t i = 0; !found && site_folder_part_at(folder, i, ret_part); i++)
        found = site_point_is_in(ret_part, point, file);
    return found;
}

int
site_point_locate(const struct site_folder *folder, const json_t *point, const char *file,
                  struct site_folder *ret_part)
{
    if (find_file(folder, point, file, ret_part))
        return 0;
    int error = site_folder_check_volumes(folder);
    return error ? error
                 : site_fail(folder->site, BOT_ECORRUPT, "the file %s of point %s is missing", file,
                             json_text(site_point_facts(point), "point"));
}

bool
site_point_has(const struct site_folder *folder, const json_t *point, const char *file)
{
    struct site_folder part;
    return find_file(folder, point, file, &part);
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
    json_auto_t *names = NULL, *outside = NULL;
    const json_t *name;
    char path[PATH_MAX];
    size_t i;
    *ret_current = false;
    int error = list_all(folder, &names, &outside);
    if (error || !point ||
        json_array_size(names) != json_array_size(json_object_get(point, "files")))
        return error;
    json_array_foreach(names, i, name) {
        const char *file = json_string_value(name);
        struct site_folder part;
        if ((error = site_folder_part(folder, json_str(outside, file), &part)))
            return error;
        json_auto_t *now = describe_file(site_folder_path(&part, file, path));
        struct site_changes changes = { &part, file, json_text(point, "snapshot"), .fd = -1,
                                        .size = (uint64_t)json_number(content_of(point, file),
                                                                      "size") };
        uint64_t block = 0;
        if (!now || !site_point_is_in(&part, point, file))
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
    folder = folder->home ? folder->home : folder;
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

static int
stop_at_incomplete(void *part, int folder, const struct dirent *entry)
{
    (void)folder;
    return is_incomplete(part, entry->d_name) ? -EEXIST : 0;
}

static int
sweep_part(struct site_folder *part, const json_t *newest)
{
    json_auto_t *names = NULL;
    const json_t *name;
    char path[PATH_MAX];
    size_t i;
    /* Disks that were never replicated need no call, which a host of 0.3.0 would refuse. */
    if (part->home && is_guest(part) &&
        !tree_each(AT_FDCWD, site_folder_path(part, ".snapshots", path), stop_at_incomplete, part))
        return 0;
    int error = list_part(part, &names);
    if (!error)
        error = site_fail_at(part->site, guest_aside_list(part->path, names), part->path);
    json_array_foreach(names, i, name)
        if (!error)
            error = sweep_file(part, json_string_value(name),
                               guest_aside_file(json_string_value(name)) ||
                                   (newest && !content_of(newest, json_string_value(name))));
    if (part->home && !is_guest(part) && json_array_size(names))
        (void)rmdir(part->path);
    return error;
}

int
site_folder_sweep(const struct site_folder *folder, const json_t *newest)
{
    struct site_folder part;
    int error = 0;
    for (size_t i = 0; !error && site_folder_part_at(folder, i, &part); i++)
        error = sweep_part(&part, newest);
    return error;
}
