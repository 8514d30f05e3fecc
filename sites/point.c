/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The points of a folder: how they are listed, taken, found and deleted. */
#include "sites/folder.h"

#include "base/file.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "hypervisor/bin/guest_aside.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/snapshot_journal.h"
#include "sites/keep.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define POINT_BYTES_MAX ((size_t)8 * GUEST_CONF_BYTES_MAX)
#define PREFIX_SIZE BACKUP_BASE_PREFIX_SIZE
#define SPREAD_FORMAT 2 /* of a point with files on several volumes, which 0.3.0 must refuse */

static const char *const kinds[] = {
    [SITE_SENT] = "sent",
    [SITE_RECEIVED] = "received",
    [SITE_KEPT] = "kept",
};

/* --- names ------------------------------------------------------------------------------------ */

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

/* Returns the path of the file that describes a point. */
static const char *
saved_path(const struct site_folder *folder, const char *snapshot, char to[PATH_MAX])
{
    return tree_path(to, "%s/" GUEST_SNAPSHOT_PREFIX "%s.json", folder->path, snapshot);
}

enum site_kind
site_point_kind(const json_t *point)
{
    const char *kind = json_str(site_point_facts(point), "kind");
    if (!strcmp(kind, kinds[SITE_SENT]))
        return SITE_SENT;
    if (!strcmp(kind, kinds[SITE_RECEIVED]))
        return SITE_RECEIVED;
    return SITE_KEPT; /* so an unknown kind never expires */
}

/* --- listing ---------------------------------------------------------------------------------- */

struct listing {
    const struct site_folder *folder;
    json_t *points;
    bool explained; /* the error has its message in job->why */
};

/* Of points with the same time, the one that is inserted last comes first. */
static int
insert_by_time(json_t *points, json_t *point)
{
    json_int_t stored_ms = json_number(site_point_facts(point), "stored_ms");
    size_t at = 0;
    while (at < json_array_size(points) &&
           json_number(site_point_facts(json_array_get(points, at)), "stored_ms") > stored_ms)
        at++;
    return json_array_insert(points, at, point) ? -ENOMEM : 0;
}

/* Skips a point that was deleted meanwhile, or belongs to another pairing. */
static int
load_point(struct listing *listing, const char *snapshot)
{
    const struct site *site = listing->folder->site;
    CLEANUP_FREE char *text = NULL;
    char path[PATH_MAX];
    size_t size;

    int error = file_read(saved_path(listing->folder, snapshot, path), POINT_BYTES_MAX, &text,
                          &size);
    if (error)
        return error == -ENOENT ? 0 : site_fail_at(site, error, path);
    json_auto_t *point = json_loadb(text, size, 0, NULL);
    if (!point)
        return site_fail(site, BOT_ECORRUPT, "%s is damaged; remove it to give that point up",
                         path);

    const json_t *facts = site_point_facts(point);
    if (!json_says(facts, "name", site->name))
        return 0;
    long long format = json_number(facts, "format");
    if (format != SITE_FORMAT && format != SPREAD_FORMAT)
        return site_fail(site, BOT_EVERSION, "%s has format %lld, which this version cannot read",
                         path, format);

    json_object_set_new(point, "snapshot", json_string(snapshot));
    return site_fail_at(site, insert_by_time(listing->points, point), path);
}

/* The reverse of saved_path().  Returns false for any other file. */
static bool
snapshot_of_file(const char *file, char ret_snapshot[SITE_SNAPSHOT_SIZE])
{
    const size_t prefix = strlen(GUEST_SNAPSHOT_PREFIX);
    const size_t suffix = strlen(".json");
    const size_t length = strlen(file);
    if (strncmp(file, GUEST_SNAPSHOT_PREFIX, prefix) != 0 || length < prefix + suffix ||
        strcmp(file + length - suffix, ".json") != 0)
        return false;

    snprintf(ret_snapshot, SITE_SNAPSHOT_SIZE, "%.*s", (int)(length - prefix - suffix),
             file + prefix);
    return true;
}

static int
add_point(void *arg, int folder, const struct dirent *entry)
{
    struct listing *listing = arg;
    const struct site *site = listing->folder->site;
    char snapshot[SITE_SNAPSHOT_SIZE];
    (void)folder;

    if (!snapshot_of_file(entry->d_name, snapshot))
        return 0;
    if (!site_is_cycle_snapshot(site, snapshot) && !is_point_name(site, SITE_KEPT, snapshot))
        return 0;

    int error = load_point(listing, snapshot);
    listing->explained = error != 0;
    return error;
}

int
site_points(const struct site_folder *folder, json_t **ret_points)
{
    *ret_points = json_array();

    struct listing listing = { .folder = folder, .points = *ret_points };
    int error = tree_each(AT_FDCWD, folder->path, add_point, &listing);
    return listing.explained ? error : site_fail_at(folder->site, error, folder->path);
}

const json_t *
site_point_find(const json_t *points, const char *id)
{
    if (!id)
        return NULL;

    const json_t *point;
    size_t i;
    json_array_foreach(points, i, point)
        if (json_says(site_point_facts(point), "point", id) || json_says(point, "snapshot", id))
            return point;
    return NULL;
}

/* --- taking a point --------------------------------------------------------------------------- */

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

int
site_point_place(const struct site_folder *folder, json_t *point)
{
    const json_t *files = json_object_get(point, "files");
    if (json_array_size(files) > SITE_FILES_MAX)
        return site_fail(folder->site, -E2BIG, "a point has at most %d files", SITE_FILES_MAX);

    json_auto_t *outside = NULL;
    int error = site_folder_outside(folder, &outside);
    if (error)
        return error;

    json_auto_t *volumes = json_object();
    json_auto_t *labels = json_array();
    const json_t *name;
    size_t i;
    json_array_foreach(files, i, name) {
        json_t *label = json_object_get(outside, json_string_value(name));
        if (!label)
            continue;
        json_object_set(volumes, json_string_value(name), label);
        json_array_append(labels, label);
    }
    if (!json_object_size(volumes))
        return 0;

    json_object_update_new(site_point_facts(point),
                           json_pack("{s:i, s:O}", "format", SPREAD_FORMAT, "volumes", volumes));

    /* With the index, the guest's snapshot commands find all parts of a point. */
    return site_fail_at(folder->site, snapshot_index_add(folder->path, labels, 0), folder->path);
}

json_t *
site_point_paths(const struct site_folder *part, const json_t *point)
{
    json_t *paths = json_array();
    const json_t *name;
    size_t i;

    json_array_foreach(json_object_get(point, "files"), i, name) {
        const char *file = json_string_value(name);
        if (!strcmp(noted_label(point, file), site_part_label(part)))
            json_array_append_new(paths, json_sprintf("%s/%s", part->place, file));
    }
    return paths;
}

int
site_snapshot(const struct site_folder *folder, const char *snapshot, json_t *paths)
{
    return site_volume_call(folder, "snapshot.create",
                            json_pack("{s:O, s:s}", "paths", paths, "snapshot", snapshot), NULL);
}

int
site_point_take(const struct site_folder *folder, json_t *point)
{
    int error = site_point_place(folder, point);
    if (error)
        return error;

    struct site_folder part;
    for (size_t i = 0; site_folder_part_at(folder, i, &part); i++) {
        json_auto_t *paths = site_point_paths(&part, point);
        if (!json_array_size(paths))
            continue;

        error = site_snapshot(&part, site_point_snapshot(point), paths);
        if (error)
            return error;

        /* The snapshots must be durable before the file that declares them complete. */
        error = site_volume_call(&part, "volume.sync", NULL, NULL);
        if (error)
            return error;
    }
    return 0;
}

const char *
site_point_path(const struct site_folder *part, const json_t *point, const char *file,
                char to[PATH_MAX])
{
    return tree_path(to, "%s/.snapshots/%s/%s", part->path, site_point_snapshot(point), file);
}

/* Returns {id, size}, by which a file is recognized later, or NULL. */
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

static int
store_point(const struct site_folder *folder, json_t *point)
{
    json_auto_t *saved = json_copy(point);
    json_object_del(saved, "snapshot");

    char path[PATH_MAX];
    CLEANUP_FREE char *text = json_dumps(saved, JSON_INDENT(2));
    return site_store(folder->site, saved_path(folder, site_point_snapshot(point), path), text);
}

int
site_point_save(const struct site_folder *folder, json_t *point, const json_t *points)
{
    json_t *facts = site_point_facts(point);

    /* "stored_ms" orders the points, so it increases even if the clock goes back. */
    json_int_t newest_ms = json_number(site_point_facts(json_array_get(points, 0)), "stored_ms");
    json_object_update_new(facts, json_pack("{s:{}, s:I}", "contents", "stored_ms",
                                            MAX_OF(newest_ms + 1, (json_int_t)backup_wall_ms())));
    json_object_set_new(facts, "clock_ms", json_integer(backup_wall_ms()));
    if (site_point_kind(point) == SITE_SENT)
        json_object_set_new(facts, "sending_ms",
                            json_integer(site_sending_ms(folder->site, points)));

    char path[PATH_MAX];
    const json_t *name;
    size_t i;
    json_array_foreach(json_object_get(point, "files"), i, name) {
        const char *file = json_string_value(name);
        struct site_folder part;
        int error = site_folder_part(folder, noted_label(point, file), &part);
        if (error)
            return error;

        json_t *content = describe_file(site_point_path(&part, point, file, path));
        if (!content)
            return site_fail_at(folder->site, errno ? -errno : -ENOMEM, path);
        json_object_set_new(json_object_get(facts, "contents"), file, content);
    }

    return store_point(folder, point);
}

int
site_point_pin(const struct site_folder *folder, json_t *point, bool is_pinned)
{
    if (is_pinned)
        json_object_set_new(site_point_facts(point), "pinned", json_true());
    else
        json_object_del(site_point_facts(point), "pinned");
    return store_point(folder, point);
}

int
site_point_keep(const struct site_folder *folder, json_t *point)
{
    json_object_set_new(site_point_facts(point), "kind", json_string(kinds[SITE_KEPT]));
    return store_point(folder, point);
}

int
site_point_note_successor(const struct site_folder *folder, json_t *base, const char *id)
{
    json_object_set_new(site_point_facts(base), "successor", json_string(id));
    return store_point(folder, base);
}

/* --- the files of a point --------------------------------------------------------------------- */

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
    if (site_folder_find_part(folder, noted_label(point, file), ret_part) &&
        site_point_is_in(ret_part, point, file))
        return true;

    /* It may have moved to another volume since. */
    for (size_t i = 0; site_folder_part_at(folder, i, ret_part); i++)
        if (site_point_is_in(ret_part, point, file))
            return true;
    return false;
}

int
site_point_locate(const struct site_folder *folder, const json_t *point, const char *file,
                  struct site_folder *ret_part)
{
    if (find_file(folder, point, file, ret_part))
        return 0;

    int error = site_folder_check_volumes(folder);
    if (error)
        return error;
    return site_fail(folder->site, BOT_ECORRUPT, "the file %s of point %s is missing", file,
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
ask_size(const struct site_changes *changes, json_int_t *ret_size)
{
    json_auto_t *files = NULL;
    json_t *path = json_sprintf("%s/%s", changes->folder->place, changes->file);
    json_t *args = json_pack("{s:o, s:s, s:I, s:b}", "path", path, "snapshot", changes->from,
                             "offset", (json_int_t)changes->size, "size", true);

    int error = site_volume_call(changes->folder, "snapshot.diff", args, &files);
    *ret_size = json_number(json_array_get(files, 0), "size_bytes");
    return error;
}

/* Whether 'file' is the one in the point, with the same size and no changed block. */
static int
is_unchanged(const struct site_folder *part, const json_t *point, const char *file,
             bool *ret_unchanged)
{
    *ret_unchanged = false;

    char path[PATH_MAX];
    json_auto_t *now = describe_file(site_folder_path(part, file, path));
    if (!now || !site_point_is_in(part, point, file))
        return 0;

    struct site_changes changes = {
        .folder = part,
        .file = file,
        .from = site_point_snapshot(point),
        .fd = -1,
        .size = (uint64_t)json_number(content_of(point, file), "size"),
    };
    json_int_t size = json_number(now, "size");
    if (*part->host) {
        int error = ask_size(&changes, &size);
        if (error)
            return error;
    }
    if (size != (json_int_t)changes.size)
        return 0;

    uint64_t block = 0;
    int error = site_changes_next(&changes, 0, &block);
    site_changes_clear(&changes);
    *ret_unchanged = !error && block == SITE_NO_BLOCK;
    return error;
}

int
site_point_is_current(const struct site_folder *folder, const json_t *point, bool *ret_current)
{
    *ret_current = false;

    json_auto_t *names = NULL;
    json_auto_t *outside = NULL;
    int error = site_folder_list(folder, &names, &outside);
    if (error)
        return error;
    if (!point || json_array_size(names) != json_array_size(json_object_get(point, "files")))
        return 0;

    const json_t *name;
    size_t i;
    json_array_foreach(names, i, name) {
        const char *file = json_string_value(name);
        struct site_folder part;
        error = site_folder_part(folder, json_str(outside, file), &part);
        if (error)
            return error;

        bool unchanged;
        error = is_unchanged(&part, point, file, &unchanged);
        if (error || !unchanged)
            return error;
    }

    *ret_current = true;
    return 0;
}

struct byte_span
site_point_accepted(const struct site_folder *folder, const json_t *point, const char *file)
{
    json_int_t time_ms = json_number(site_point_facts(point), "time_ms");
    struct byte_span span = guest_changed_accepted(folder->path, file, time_ms);

    /* What lies beyond the point's end of the file is sent anyway. */
    span.end = MIN_OF(span.end, (uint64_t)json_number(content_of(point, file), "size"));
    return span.begin < span.end ? span : (struct byte_span){ 0 };
}

int
site_point_is_idle(const struct site_folder *folder, const json_t *point, bool *ret_idle)
{
    *ret_idle = false;

    const json_t *name;
    size_t i;
    json_array_foreach(json_object_get(point, "files"), i, name)
        if (json_is_string(name) && site_point_accepted(folder, point, json_string_value(name)).end)
            return 0;

    return site_point_is_current(folder, point, ret_idle);
}

/* --- deleting --------------------------------------------------------------------------------- */

int
site_point_forget(const struct site_folder *folder, const json_t *point)
{
    char path[PATH_MAX];
    int error = file_remove(saved_path(folder, site_point_snapshot(point), path));
    return error == -ENOENT ? 0 : site_fail_at(folder->site, error, path);
}

bool
site_is_cycle_snapshot(const struct site *site, const char *snapshot)
{
    return is_point_name(site, SITE_SENT, snapshot) || is_point_name(site, SITE_RECEIVED, snapshot);
}

/* Whether 'snapshot' is a cycle's, and no file describes it. */
static bool
is_incomplete(const struct site_folder *part, const char *snapshot)
{
    const struct site_folder *folder = part->home ? part->home : part;
    if (!site_is_cycle_snapshot(folder->site, snapshot))
        return false;

    char path[PATH_MAX];
    return access(saved_path(folder, snapshot, path), F_OK) && errno == ENOENT;
}

/* Deletes the file's incomplete snapshots.  If it 'is_spare' and has no other, it goes too. */
static int
sweep_file(const struct site_folder *part, const char *file, bool is_spare)
{
    json_auto_t *place = json_sprintf("%s/%s", part->place, file);
    json_auto_t *snapshots = NULL;
    int error = site_volume_call(part, "snapshot.list", json_pack("{s:O}", "path", place),
                                 &snapshots);
    if (error)
        return error == -ENOENT ? 0 : error;

    const json_t *snapshot;
    size_t i;
    json_array_foreach(snapshots, i, snapshot) {
        const char *name = json_str(snapshot, "snapshot");
        if (!is_incomplete(part, name)) {
            is_spare = false;
            continue;
        }
        error = site_volume_call(part, "snapshot.delete",
                                 json_pack("{s:O, s:s}", "path", place, "snapshot", name), NULL);
        if (error)
            return error == -ENOENT ? 0 : error;
    }
    if (!is_spare)
        return 0;

    char path[PATH_MAX];
    return site_fail_at(part->site, file_remove(site_folder_path(part, file, path)), path);
}

static int
stop_at_incomplete(void *part, int folder, const struct dirent *entry)
{
    (void)folder;
    return is_incomplete(part, entry->d_name) ? -EEXIST : 0;
}

static bool
may_have_incomplete(struct site_folder *part)
{
    char path[PATH_MAX];
    site_folder_path(part, ".snapshots", path);
    return tree_each(AT_FDCWD, path, stop_at_incomplete, part) != 0;
}

/* Adds those that are set aside to 'names', the part's files, and sweeps all. */
static int
sweep_files(const struct site_folder *part, json_t *names, const json_t *newest)
{
    int error = guest_aside_list(part->path, names);
    if (error)
        return site_fail_at(part->site, error, part->path);

    const json_t *name;
    size_t i;
    json_array_foreach(names, i, name) {
        const char *file = json_string_value(name);
        bool is_spare = guest_aside_file(file) || (newest && !content_of(newest, file));
        error = sweep_file(part, file, is_spare);
        if (error)
            return error;
    }
    return 0;
}

static int
sweep_part(struct site_folder *part, const json_t *newest)
{
    /* Disks that were never replicated need no call. */
    if (part->home && site_folder_is_guest(part) && !may_have_incomplete(part))
        return 0;

    json_auto_t *names = NULL;
    int error = site_part_files(part, &names);
    if (!error)
        error = sweep_files(part, names, newest);

    /* A replica's part on another volume goes with its last file. */
    if (part->home && !site_folder_is_guest(part) && json_array_size(names))
        (void)rmdir(part->path);
    return error;
}

int
site_folder_sweep(const struct site_folder *folder, const json_t *newest)
{
    struct site_folder part;
    for (size_t i = 0; site_folder_part_at(folder, i, &part); i++) {
        int error = sweep_part(&part, newest);
        if (error)
            return error;
    }
    return 0;
}
