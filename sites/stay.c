/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/stay.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/file_use.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "hypervisor/bin/guest_aside.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_memory.h"
#include "hypervisor/files/guest_snapshot.h"
#include "hypervisor/files/snapshot_journal.h"
#include "hypervisor/files/snapshot_tree.h"
#include "sites/role.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

/* --- its files -------------------------------------------------------------------------------- */

typedef int place_visitor(const struct site_folder *place, void *arg);

/* Visits disks/UUID on each volume, where the disks are that are not replicated. */
static int
each_disks_place(const struct site_replica *replica, place_visitor *visit, void *arg)
{
    const struct site *site = replica->folder.site;
    volume_refs_foreach(site->volumes, volume) {
        struct site_folder place;
        site_folder_init(&place, site, volume, GUEST_DISKS_FOLDER "/%s", replica->uuid);
        int error = visit(&place, arg);
        if (error)
            return error;
    }
    return 0;
}

/* Visits the parts of the replica itself. */
static int
each_own_place(const struct site_replica *replica, place_visitor *visit, void *arg)
{
    struct site_folder part;
    for (size_t i = 0; site_folder_part_at(&replica->folder, i, &part); i++) {
        int error = visit(&part, arg);
        if (error)
            return error;
    }
    return 0;
}

static int
add_name(void *names, int folder, const struct dirent *entry)
{
    const char *name = entry->d_name;
    (void)folder;

    if (entry->d_type != DT_REG || (name[0] == '.' && !guest_aside_file(name)) ||
        !strcmp(name, "run.json") || !strcmp(name, GUEST_CONF_NAME))
        return 0;
    return json_array_append_new(names, json_string(name)) ? -EILSEQ : 0;
}

/* Adds the names of its files, those that are set aside included. */
static int
list_place(const struct site_folder *place, void *names)
{
    return site_fail_at(place->site, tree_each(AT_FDCWD, place->path, add_name, names),
                        place->path);
}

/* Visits both kinds of directory.  If a guest here has the UUID too, the disks are that guest's,
 * and are left out. */
static int
each_place(const struct site_replica *replica, place_visitor *visit, void *arg)
{
    int error = each_own_place(replica, visit, arg);
    if (error)
        return error;

    json_auto_t *disks = NULL;
    error = site_stay_disks(replica, &disks);
    if (error || !json_array_size(disks))
        return error;
    return each_disks_place(replica, visit, arg);
}

/* Makes a volume call about the file 'name'.  It is no error if that has vanished. */
static int
call_file(const struct site_folder *place, const char *call, const json_t *name, json_t *args,
          json_t **ret_result)
{
    json_object_set_new(args, "path", json_sprintf("%s/%s", place->place, json_string_value(name)));
    int error = site_volume_call(place, call, args, ret_result);
    return error == -ENOENT ? 0 : error;
}

static bool
is_renamed(const struct site_arrival *arrival, const char *label, const char *file)
{
    const json_t *rename;
    size_t i;
    json_array_foreach(arrival->renames, i, rename)
        if (json_says(rename, "volume", label) && json_says(rename, "from", file))
            return true;
    return false;
}

/* The guest's files on other volumes need their names in disks/UUID. */
static int
check_free(const struct site_replica *replica, const struct site_arrival *arrival, json_t *outside)
{
    const struct site *site = replica->folder.site;
    struct site_folder guest, part;
    struct stat status;
    char path[PATH_MAX];
    const char *file;
    json_t *label;
    site_folder_of_guest(&guest, site, replica->folder.volume, "", replica->uuid);

    json_object_foreach(outside, file, label) {
        int error = site_folder_part(&guest, json_string_value(label), &part);
        if (error)
            return error;

        bool needs_name = json_array_has_text(arrival->files, file) &&
                          !is_renamed(arrival, json_string_value(label), file);
        if (needs_name && lstat(site_folder_path(&part, file, path), &status) == 0)
            return site_fail(site, -EEXIST,
                             "%s is in the way of one of its disks: rename that file", path);
    }
    return 0;
}

static int
check_renames(const struct site *site, const struct site_arrival *arrival)
{
    const json_t *rename;
    size_t i;
    json_array_foreach(arrival->renames, i, rename)
        if (!site_volume(site, json_str(rename, "volume")))
            return site_fail(site, -ENODEV, "volume %s, which has its %s, is not mounted",
                             json_text(rename, "volume"), json_text(rename, "from"));
    return 0;
}

int
site_stay_meet(const struct site_replica *replica, enum site_purpose purpose, const json_t *point,
               struct site_arrival *ret_arrival)
{
    const struct site_folder *folder = &replica->folder;
    *ret_arrival = (struct site_arrival){ 0 };

    /* Only a replica that has been a guest here has a definition. */
    CLEANUP_FREE char *own = NULL;
    int error = site_folder_definition(folder, &own);
    if (error)
        return error;

    json_auto_t *files = NULL;
    error = site_folder_files(folder, &files);
    if (error)
        return error;
    json_auto_t *outside = NULL;
    error = site_folder_outside(folder, &outside);
    if (error)
        return error;
    json_auto_t *taken = json_array();
    if (own) {
        error = each_disks_place(replica, list_place, taken);
        if (error)
            return error;
    }

    const struct site_stay stay = {
        .definition = own,
        .files = files,
        .outside = outside,
        .taken = taken,
        .is_suspended = own && guest_memory_is_suspended(folder->path) != 0,
        .is_newest = point == json_array_get(replica->points, 0),
    };
    error = site_arrive(purpose, point, folder->site->pairing.json, &stay, ret_arrival,
                        &folder->site->job->why);
    if (error)
        return error;

    if (purpose == SITE_TO_ACTIVATE) {
        error = check_free(replica, ret_arrival, outside);
        if (error)
            return error;
    }
    return check_renames(folder->site, ret_arrival);
}

/* --- snapshots -------------------------------------------------------------------------------- */

struct listing {
    const json_t *points; /* their snapshots are left out */
    bool measures;
    json_t *found; /* by name */
};

/* 'part' is one file's share of a snapshot, as snapshot.list describes it. */
static void
add_part(struct listing *listing, const json_t *part)
{
    const char *name = json_str(part, "snapshot");
    const json_t *file = json_array_get(json_object_get(part, "files"), 0);
    if (site_point_find(listing->points, name))
        return;

    if (!json_object_get(listing->found, name))
        json_object_set_new(listing->found, name,
                            json_pack("{s:s, s:I}", "snapshot", name, "time_ms",
                                      json_number(part, "created_ns") / (json_int_t)NS_PER_MS));
    json_t *item = json_object_get(listing->found, name);

    if (listing->measures)
        json_object_set_new(item, "used_bytes",
                            json_integer(json_number(item, "used_bytes") +
                                         json_number(file, "held_bytes")));
}

static int
list_snapshots(const struct site_folder *place, void *arg)
{
    struct listing *listing = arg;
    json_auto_t *names = json_array();
    int error = list_place(place, names);
    if (error)
        return error;

    const json_t *name;
    size_t i;
    json_array_foreach(names, i, name) {
        json_auto_t *parts = NULL;
        error = call_file(place, "snapshot.list", name,
                          json_pack("{s:b}", "space", listing->measures), &parts);
        if (error)
            return error;

        const json_t *part;
        size_t n;
        json_array_foreach(parts, n, part)
            add_part(listing, part);
    }
    return 0;
}

int
site_stay_snapshots(const struct site_replica *replica, bool measures, json_t **ret_snapshots)
{
    const struct site_folder *folder = &replica->folder;
    char path[PATH_MAX];

    *ret_snapshots = json_array();
    if (access(site_folder_path(folder, GUEST_CONF_NAME, path), F_OK)) /* it was never a guest */
        return 0;

    /* After an error, the caller still gets those that were found. */
    json_auto_t *found = json_object();
    struct listing listing = { .points = replica->points, .measures = measures, .found = found };
    int error = each_place(replica, list_snapshots, &listing);

    const char *name;
    json_t *item;
    json_object_foreach(found, name, item) {
        if (site_is_cycle_snapshot(folder->site, name)) /* it is being taken or deleted */
            continue;

        char memory[GUEST_FOLDER_PATH_SIZE];
        struct stat status;
        bool has_memory = stat(guest_memory_path(folder->path, name, memory), &status) == 0;
        json_object_set_new(item, "memory", json_boolean(has_memory));
        if (has_memory && measures)
            json_object_set_new(item, "used_bytes",
                                json_integer(json_number(item, "used_bytes") +
                                             (json_int_t)status.st_blocks * 512));
        json_array_append(*ret_snapshots, item);
    }
    return error;
}

static int
delete_parts(const struct site_folder *place, void *snapshot)
{
    json_auto_t *names = json_array();
    int error = list_place(place, names);
    if (error)
        return error;

    const json_t *name;
    size_t i;
    json_array_foreach(names, i, name) {
        error = call_file(place, "snapshot.delete", name,
                          json_pack("{s:s}", "snapshot", (const char *)snapshot), NULL);
        if (error)
            return error;
    }
    return 0;
}

int
site_stay_delete_snapshot(const struct site_replica *replica, const char *snapshot)
{
    const struct site_folder *folder = &replica->folder;
    int error = guest_memory_remove(folder->path, snapshot);
    if (error)
        return site_fail_at(folder->site, error, folder->path);
    error = each_place(replica, delete_parts, (void *)snapshot);
    if (error)
        return error;

    guest_snapshot_forget(&(struct guest_snapshot){ .name = snapshot, .folder = folder->path });
    snapshot_tree_forget(folder->path, snapshot);
    return 0;
}

/* --- files that are set aside ----------------------------------------------------------------- */

/* A file whose name is taken, on any volume, stays aside. */
static int
restore_place(const struct site_folder *place, void *unused)
{
    (void)unused;

    json_auto_t *names = json_array();
    int error = guest_aside_list(place->path, names);
    if (error)
        return site_fail_at(place->site, error, place->path);

    const json_t *name;
    size_t i;
    json_array_foreach(names, i, name) {
        const char *aside = json_string_value(name);
        json_auto_t *present = NULL;
        error = site_folder_files(place->home ? place->home : place, &present);
        if (error)
            return error;
        if (json_array_has_text(present, guest_aside_file(aside)))
            continue;

        error = guest_aside_restore(place->path, aside);
        if (error && error != -EEXIST)
            return site_fail_at(place->site, error, place->path);
    }
    return 0;
}

int
site_stay_restore(const struct site_replica *replica)
{
    return each_own_place(replica, restore_place, NULL);
}

static int
put_aside(const struct site_folder *place, void *leftovers)
{
    json_auto_t *names = json_array();
    int error = list_place(place, names);
    if (error)
        return error;

    const json_t *name;
    size_t i;
    json_array_foreach(names, i, name) {
        if (!json_array_has(leftovers, name))
            continue;
        error = guest_aside_put(place->path, json_string_value(name));
        if (error)
            return site_fail_at(place->site, error, place->path);
    }
    return 0;
}

int
site_stay_clear_strays(const struct site_replica *replica)
{
    json_auto_t *names = NULL;
    int error = site_folder_files(&replica->folder, &names);
    if (error)
        return error;
    return each_own_place(replica, put_aside, names);
}

int
site_stay_clear_away(const struct site_replica *replica, const struct site_arrival *arrival)
{
    const struct site_folder *folder = &replica->folder;
    if (arrival->drops_memory) {
        int error = site_stay_delete_snapshot(replica, GUEST_SUSPENDED);
        if (error)
            return error;
    }
    if (!json_array_size(arrival->leftovers))
        return 0;

    /* Only a guest with an index is searched for files that are set aside. */
    int error = snapshot_index_add(folder->path, NULL, 0);
    if (error)
        return site_fail_at(folder->site, error, folder->path);

    error = each_own_place(replica, put_aside, arrival->leftovers);
    if (error)
        return error;
    return site_folder_sweep(folder, NULL);
}

/* --- disks that are not replicated ------------------------------------------------------------ */

/* 'disk' is a rename, or one of site_stay_disks().  Its member 'key' is the name of a file. */
static const char *
disk_path(const struct site_replica *replica, const json_t *disk, const char *key,
          char to[PATH_MAX])
{
    const struct volume_ref *volume = site_volume(replica->folder.site, json_str(disk, "volume"));
    return tree_path(to, "%s/" GUEST_DISKS_FOLDER "/%s/%s", site_mount_point(volume), replica->uuid,
                     json_str(disk, key));
}

/* The disk has both names until no definition has the old one. */
static int
add_disk_name(const struct site_replica *replica, const json_t *rename)
{
    const struct site_folder *folder = &replica->folder;
    char from[PATH_MAX], to[PATH_MAX];
    disk_path(replica, rename, "from", from);
    disk_path(replica, rename, "to", to);

    int error = link(from, to) ? -errno : file_sync_folder_of(to);
    if (error && error != -ENOENT) /* the start reports a missing disk */
        return site_fail_at(folder->site, error, to);

    error = guest_snapshot_rename_file(folder->path, json_str(rename, "from"),
                                       json_str(rename, "to"));
    return site_fail_at(folder->site, error, folder->path);
}

int
site_stay_define(const struct site_replica *replica, const struct site_arrival *arrival,
                 const char *text)
{
    const struct site_folder *folder = &replica->folder;
    const json_t *rename;
    char path[PATH_MAX];
    size_t i;

    json_array_foreach(arrival->renames, i, rename) {
        int error = add_disk_name(replica, rename);
        if (error)
            return error;
    }

    int error = site_store(folder->site, site_folder_path(folder, GUEST_CONF_NAME, path), text);
    if (error)
        return error;

    json_array_foreach(arrival->renames, i, rename) {
        error = file_remove(disk_path(replica, rename, "from", path));
        if (error && error != -ENOENT)
            return site_fail_at(folder->site, error, path);
    }
    return 0;
}

static int
describe_disks(const struct site_folder *place, void *disks)
{
    json_auto_t *names = json_array();
    const json_t *name;
    char path[PATH_MAX];
    struct stat status;
    size_t i;

    int error = list_place(place, names);
    json_array_foreach(names, i, name)
        if (stat(site_folder_path(place, json_string_value(name), path), &status) == 0)
            json_array_append_new(disks,
                                  json_pack("{s:s, s:O, s:I}", "volume",
                                            volume_ref_title(place->volume), "file", name,
                                            "used_bytes", (json_int_t)status.st_blocks * 512));
    return error;
}

int
site_stay_disks(const struct site_replica *replica, json_t **ret_disks)
{
    *ret_disks = json_array();
    int error = each_disks_place(replica, describe_disks, *ret_disks);

    /* If a guest here has the UUID too, the disks are that guest's. */
    if (json_array_size(*ret_disks) &&
        site_check_no_guest(replica->folder.site, replica->uuid) == -EEXIST)
        json_array_clear(*ret_disks);
    return error;
}

/* Fails if a guest or a program needs one of 'disks'. */
static int
check_disposable(const struct site_replica *replica, const json_t *disks)
{
    const struct site *site = replica->folder.site;
    const json_t *disk;
    char path[PATH_MAX];
    size_t i;

    json_auto_t *paths = json_array();
    json_array_foreach(disks, i, disk)
        json_array_append_new(paths, json_string(disk_path(replica, disk, "file", path)));

    int error = site_check_no_guest(site, replica->uuid);
    if (error)
        return error;
    error = site_check_unnamed(site, replica->folder.volume, paths);
    if (error)
        return error;

    json_array_foreach(disks, i, disk) {
        error = file_check_unused(disk_path(replica, disk, "file", path), site->job->why.text,
                                  sizeof site->job->why.text);
        if (error)
            return error;
    }
    return 0;
}

int
site_stay_delete_disks(const struct site_replica *replica, const json_t *disks)
{
    if (!json_array_size(disks))
        return 0;

    int error = check_disposable(replica, disks);
    if (error)
        return error;

    const json_t *disk;
    size_t i;
    json_array_foreach(disks, i, disk) {
        char path[PATH_MAX];
        error = file_remove(disk_path(replica, disk, "file", path));
        if (error)
            return site_fail_at(replica->folder.site, error, path);

        /* The directory goes with its last file. */
        *strrchr(path, '/') = '\0';
        (void)rmdir(path);
    }
    return 0;
}
