/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/replica.h"

#include "base/array_time.h"
#include "base/debug_stop.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/bin/guest_aside.h"
#include "hypervisor/bin/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>

#define RECORD_BYTES_MAX 65536
#define LOCK_PAUSE_MS 50

int
site_check_volumes(const struct site *site)
{
    if (!site->pairing.elsewhere)
        return 0;
    return site_fail(site, -ENODEV,
                     "volume %s is not mounted on host %s; replicas are handled by hosts that have "
                     "all volumes of their zone",
                     site->pairing.elsewhere, backup_job_host(site->job));
}

static int
read_record(const struct site_folder *folder, json_t **ret_record)
{
    CLEANUP_FREE char *text = NULL;
    char path[PATH_MAX];
    size_t size;
    *ret_record = NULL;
    int error = file_read(tree_path(path, "%s.json", folder->path), RECORD_BYTES_MAX, &text, &size);
    if (error)
        return error == -ENOENT ? 0 : site_fail_at(folder->site, error, path);
    *ret_record = json_loadb(text, size, 0, NULL);
    if (json_number(*ret_record, "format") == SITE_FORMAT)
        return 0;
    return site_fail(folder->site, *ret_record ? BOT_EVERSION : BOT_ECORRUPT, "%s %s", path,
                     *ret_record ? "has a format that this version cannot read" : "is damaged");
}

static void
place(struct site_folder *folder, const struct site *site, const struct volume_ref *volume,
      const char *uuid)
{
    site_folder_init(folder, site, volume, SITE_FOLDER "/%s/%s", site->name, uuid);
    snprintf(folder->others, sizeof folder->others, "%.180s.disks", folder->place);
}

/* A guest may have moved since its role last changed: the highest generation counts. */
static int
load_record(struct site_replica *replica)
{
    const struct site *site = replica->folder.site;
    json_decref(replica->record);
    replica->record = json_object();
    volume_refs_foreach(site->volumes, volume) {
        struct site_folder folder;
        json_auto_t *record = NULL;
        place(&folder, site, volume, replica->uuid);
        int error = read_record(&folder, &record);
        if (error)
            return error;
        json_int_t lead = json_number(record, "generation") -
                          json_number(replica->record, "generation");
        if (record && (!json_object_size(replica->record) || lead > 0 ||
                       (!lead && volume == replica->folder.volume))) {
            json_decref(replica->record);
            replica->record = json_incref(record);
        }
    }
    return 0;
}

static int
look(const struct site_folder *folder, bool *ret_exists)
{
    *ret_exists = access(folder->path, F_OK) == 0;
    return *ret_exists || errno == ENOENT ? 0 : site_fail_at(folder->site, -errno, folder->path);
}

/* The record comes first: without the lock, a later one could be that of a point not yet seen. */
int
site_replica_reload(struct site_replica *replica)
{
    json_decref(replica->points);
    replica->points = NULL;
    int error = load_record(replica);
    if (!error && replica->folder.volume)
        error = look(&replica->folder, &replica->exists);
    return error || !replica->exists ? error : site_points(&replica->folder, &replica->points);
}

static int
begin(const struct site *site, const char *uuid, const struct volume_ref *volume,
      struct site_replica *replica)
{
    *replica = (struct site_replica){ 0 };
    if (uuid && strlen(uuid) < sizeof replica->uuid)
        text_copy(replica->uuid, uuid);
    text_lower(replica->uuid);
    place(&replica->folder, site, volume, replica->uuid);
    return site_is_uuid(replica->uuid) ? 0 : site_fail(site, -EINVAL, "it has no valid UUID");
}

int
site_replica_of_guest(const struct site *site, const char *uuid, const struct volume_ref *volume,
                      struct site_replica *ret_replica)
{
    int error = begin(site, uuid, volume, ret_replica);
    return error ? error : load_record(ret_replica);
}

int
site_replica_find(const struct site *site, const char *uuid, const struct volume_ref *volume,
                  struct site_replica *ret_replica)
{
    int error = begin(site, uuid, volume, ret_replica);
    volume_refs_foreach(site->volumes, other) {
        struct site_folder folder;
        bool exists = false;
        place(&folder, site, other, ret_replica->uuid);
        if (error || (error = look(&folder, &exists)) || !exists)
            continue;
        if (ret_replica->exists)
            return site_fail(site, -EEXIST, "there are two replicas, %s and %s; move one away",
                             ret_replica->folder.path, folder.path);
        ret_replica->folder = folder;
        ret_replica->exists = true;
    }
    return error ? error : site_replica_reload(ret_replica);
}

/* --- the lock --------------------------------------------------------------------------------- */

static int
open_lock(const struct site_replica *replica, const char *suffix, int *ret_fd)
{
    const int flags = O_RDONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC;
    char path[PATH_MAX], above[PATH_MAX];
    *ret_fd = open(tree_path(path, "%s.%s", replica->folder.path, suffix), flags, 0600);
    if (*ret_fd < 0 && errno == ENOENT) {
        int error = file_make_folder(tree_path(above, "%s/" SITE_FOLDER "/%s",
                                               replica->folder.volume->mount_point,
                                               replica->folder.site->name),
                                     0700);
        if (error)
            return site_fail_at(replica->folder.site, error, above);
        *ret_fd = open(path, flags, 0600);
    }
    return *ret_fd < 0 ? site_fail_at(replica->folder.site, -errno, path) : 0;
}

static int
take(const struct site *site, int fd, uint64_t until_ms)
{
    while (flock(fd, LOCK_EX | LOCK_NB)) {
        if (errno != EWOULDBLOCK && errno != EBUSY)
            return site_fail_at(site, -errno, "its lock");
        array_time_ask_fd(fd);
        if (array_time_ms() >= until_ms)
            return site_fail(site, -EBUSY,
                             "it is being replicated, or another site command is using it; see "
                             "botella site status and botella tasks");
        int error = backup_job_pause(site->job, LOCK_PAUSE_MS);
        if (error)
            return error;
    }
    return 0;
}

int
site_replica_lock(struct site_replica *replica, unsigned wait_ms)
{
    const struct site *site = replica->folder.site;
    uint64_t until_ms = array_time_ms() + wait_ms;
    replica->is_locked = true;
    replica->want_fd = -1;
    int error = open_lock(replica, "lock", &replica->lock_fd);
    if (!error)
        error = open_lock(replica, "want", &replica->want_fd);
    if (!error && flock(replica->lock_fd, LOCK_EX | LOCK_NB)) {
        error = take(site, replica->want_fd, until_ms);
        if (!error)
            error = take(site, replica->lock_fd, until_ms);
        (void)flock(replica->want_fd, LOCK_UN);
    }
    return error ? error : site_replica_gather(replica);
}

bool
site_replica_is_wanted(void *replica)
{
    int fd = ((const struct site_replica *)replica)->want_fd;
    if (flock(fd, LOCK_EX | LOCK_NB))
        return errno == EWOULDBLOCK;
    (void)flock(fd, LOCK_UN);
    return false;
}

void
site_replica_clear(struct site_replica *replica)
{
    if (replica->is_locked) {
        (void)flock(replica->lock_fd, LOCK_UN);
        scope_close(&replica->lock_fd);
        scope_close(&replica->want_fd);
    }
    json_decref(replica->record);
    json_decref(replica->points);
    *replica = (struct site_replica){ 0 };
}

/* --- changes ---------------------------------------------------------------------------------- */

int
site_replica_note(struct site_replica *replica, json_t *changes)
{
    char path[PATH_MAX];
    json_object_set_new(replica->record, "format", json_integer(SITE_FORMAT));
    bool failed = json_object_update_new(replica->record, changes) != 0;
    CLEANUP_FREE char *text = failed ? NULL : json_dumps(replica->record, JSON_INDENT(2));
    return site_store(replica->folder.site, tree_path(path, "%s.json", replica->folder.path), text);
}

static int
list_outside(const struct site_folder *folder, json_t **ret_outside)
{
    struct site_folder part;
    int error = site_folder_outside(folder, ret_outside);
    for (size_t n = 1; !error && site_folder_part_at(folder, n, &part); n++) {
        json_auto_t *names = json_array();
        const json_t *name;
        size_t i;
        error = site_fail_at(folder->site, guest_aside_list(part.path, names), part.path);
        json_array_foreach(names, i, name)
            json_object_set_new(*ret_outside, json_string_value(name),
                                json_string(part.volume->label));
    }
    return error;
}

int
site_replica_forget_outside(struct site_replica *replica)
{
    return json_object_del(replica->record, "outside") ? 0
                                                       : site_replica_note(replica, json_object());
}

int
site_replica_note_outside(struct site_replica *replica, const struct site_folder *folder)
{
    json_auto_t *outside = NULL;
    int error = list_outside(folder, &outside);
    if (folder == &replica->folder) /* those that were not fetched yet */
        json_object_update_missing(outside, json_object_get(replica->record, "outside"));
    if (error || json_object_size(outside))
        return error ? error : site_replica_note(replica, json_pack("{s:O}", "outside", outside));
    return site_replica_forget_outside(replica);
}

/* A file's place in both roles. */
struct places {
    struct site_folder guest, as_guest, as_replica;
};

static int
find_places(const struct site_replica *replica, const char *label, struct places *ret_places)
{
    const struct site_folder *folder = &replica->folder;
    site_folder_of_guest(&ret_places->guest, folder->site, folder->volume, "", replica->uuid);
    int error = site_folder_part(&ret_places->guest, label, &ret_places->as_guest);
    return error ? error : site_folder_part(folder, label, &ret_places->as_replica);
}

static int
move_file(const struct site_folder *from, const struct site_folder *to, const char *file)
{
    const char *run_dir = json_text(to->site->job->context, "run_dir");
    char old[PATH_MAX], new[PATH_MAX];
    debug_stop_here(run_dir, "site.moving");
    int error = site_folder_make(to);
    if (error)
        return error;
    if (renameat2(AT_FDCWD, site_folder_path(from, file, old), AT_FDCWD,
                  site_folder_path(to, file, new), RENAME_NOREPLACE))
        return site_fail_at(to->site, -errno, new);
    if (!(error = file_sync_folder_of(new)) && !(error = file_sync_folder_of(old)))
        (void)rmdir(from->path);
    debug_stop_here(run_dir, "site.moved");
    return site_fail_at(to->site, error, new);
}

/* A name is no proof that the file is the replica's; a point's snapshot of it is. */
static bool
is_own(const struct site_replica *replica, const struct site_folder *part, const char *file)
{
    const json_t *point;
    char path[PATH_MAX];
    size_t i;
    if (guest_aside_file(file))
        return access(site_folder_path(part, file, path), F_OK) == 0;
    json_array_foreach(replica->points, i, point)
        if (site_point_is_in(part, point, file))
            return true;
    return false;
}

int
site_replica_gather(struct site_replica *replica)
{
    struct places places;
    const char *file;
    json_t *label;
    bool is_complete = true;
    int error = site_replica_reload(replica);
    if (error || !replica->exists)
        return error;
    json_t *outside = json_object_get(replica->record, "outside");
    json_object_foreach(outside, file, label) {
        if (find_places(replica, json_text(outside, file), &places))
            is_complete = false;
        else if (is_own(replica, &places.as_guest, file) &&
                 (error = move_file(&places.as_guest, &places.as_replica, file)))
            return error;
    }
    return is_complete ? site_replica_forget_outside(replica) : 0;
}

int
site_replica_disperse(struct site_replica *replica)
{
    json_auto_t *outside = NULL;
    struct places places;
    const char *file;
    json_t *label;
    int error = site_replica_note_outside(replica, &replica->folder);
    if (!error)
        error = list_outside(&replica->folder, &outside);
    json_object_foreach(outside, file, label)
        if (!error && !(error = find_places(replica, json_string_value(label), &places)))
            error = move_file(&places.as_replica, &places.as_guest, file);
    return error;
}

/* The folder goes last, as it is how the other parts are found. */
static int
remove_parts(const struct site_folder *folder)
{
    struct site_folder part;
    for (size_t i = 1; site_folder_part_at(folder, i, &part); i++) {
        if (access(part.path, F_OK) && errno == ENOENT)
            continue;
        int error = tree_remove(AT_FDCWD, part.path);
        if (error || (error = file_sync_folder_of(part.path)))
            return site_fail_at(folder->site, error, part.path);
    }
    return site_fail_at(folder->site, tree_remove(AT_FDCWD, folder->path), folder->path);
}

/* After an interruption, the rest has no complete point that lacks its files. */
int
site_replica_delete(struct site_replica *replica)
{
    const struct site_folder *folder = &replica->folder;
    const json_t *point;
    char path[PATH_MAX];
    size_t i;
    int error = site_folder_check_volumes(folder);
    if (!error)
        error = site_folder_check_unused(folder);
    json_array_foreach(replica->points, i, point)
        if (!error)
            error = site_point_forget(folder, point);
    if (!error)
        error = remove_parts(folder);
    if (error)
        return error;
    error = file_remove(tree_path(path, "%s.json", folder->path));
    return site_fail_at(folder->site, error == -ENOENT ? file_sync_folder_of(path) : error, path);
}

static int
add_uuid(void *uuids, int folder, const struct dirent *entry)
{
    char uuid[37];
    (void)folder;
    snprintf(uuid, sizeof uuid, "%.36s", entry->d_name);
    if (site_is_uuid(uuid) && (!entry->d_name[36] || !strcmp(entry->d_name + 36, ".json")))
        json_object_set_new(uuids, uuid, json_true());
    return 0;
}

int
site_replica_uuids(const struct site *site, json_t **ret_uuids)
{
    char path[PATH_MAX];
    int error = 0;
    *ret_uuids = json_object();
    volume_refs_foreach(site->volumes, volume) {
        tree_path(path, "%s/" SITE_FOLDER "/%s", volume->mount_point, site->name);
        if (!error)
            error = site_fail_at(site, tree_each(AT_FDCWD, path, add_uuid, *ret_uuids), path);
    }
    return error;
}
