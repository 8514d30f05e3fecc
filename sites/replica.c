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
    if (!*ret_record)
        return site_fail(folder->site, BOT_ECORRUPT, "%s is damaged", path);
    if (json_number(*ret_record, "format") != SITE_FORMAT)
        return site_fail(folder->site, BOT_EVERSION,
                         "%s has a format that this version cannot read", path);
    return 0;
}

static void
place(struct site_folder *folder, const struct site *site, const struct volume_ref *volume,
      const char *uuid)
{
    site_folder_init(folder, site, volume, SITE_FOLDER "/%s/%s", site->name, uuid);
    snprintf(folder->others, sizeof folder->others, "%.180s.disks", folder->place);
}

/* A guest may have moved since its role last changed, so several volumes can have a record.  The
 * highest generation counts, and among equals the record on the folder's volume. */
static bool
outranks(const json_t *record, const struct volume_ref *volume, const struct site_replica *replica)
{
    if (!json_object_size(replica->record))
        return true;

    json_int_t generation = json_number(record, "generation");
    json_int_t best = json_number(replica->record, "generation");
    return generation > best || (generation == best && volume == replica->folder.volume);
}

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

        if (record && outranks(record, volume, replica)) {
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
    if (*ret_exists || errno == ENOENT)
        return 0;
    return site_fail_at(folder->site, -errno, folder->path);
}

/* The record comes first: without the lock, a later one could be that of a point not yet seen. */
int
site_replica_reload(struct site_replica *replica)
{
    json_decref(replica->points);
    replica->points = NULL;

    int error = load_record(replica);
    if (error)
        return error;

    if (replica->folder.volume) {
        error = look(&replica->folder, &replica->exists);
        if (error)
            return error;
    }
    return replica->exists ? site_points(&replica->folder, &replica->points) : 0;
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
    if (error)
        return error;
    return load_record(ret_replica);
}

int
site_replica_find(const struct site *site, const char *uuid, const struct volume_ref *volume,
                  struct site_replica *ret_replica)
{
    int error = begin(site, uuid, volume, ret_replica);
    if (error)
        return error;

    volume_refs_foreach(site->volumes, other) {
        struct site_folder folder;
        bool exists = false;
        place(&folder, site, other, ret_replica->uuid);
        error = look(&folder, &exists);
        if (error)
            return error;
        if (!exists)
            continue;

        if (ret_replica->exists)
            return site_fail(site, -EEXIST, "there are two replicas, %s and %s; move one away",
                             ret_replica->folder.path, folder.path);
        ret_replica->folder = folder;
        ret_replica->exists = true;
    }

    return site_replica_reload(ret_replica);
}

/* --- the lock --------------------------------------------------------------------------------- */

static int
open_lock(const struct site_replica *replica, const char *suffix, int *ret_fd)
{
    const int flags = O_RDONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC;
    const struct site_folder *folder = &replica->folder;
    char path[PATH_MAX];

    *ret_fd = open(tree_path(path, "%s.%s", folder->path, suffix), flags, 0600);
    if (*ret_fd < 0 && errno == ENOENT) {
        /* It is the pairing's first file on this volume. */
        char above[PATH_MAX];
        tree_path(above, "%s/" SITE_FOLDER "/%s", folder->volume->mount_point, folder->site->name);
        int error = file_make_folder(above, 0700);
        if (error)
            return site_fail_at(folder->site, error, above);
        *ret_fd = open(path, flags, 0600);
    }
    return *ret_fd < 0 ? site_fail_at(folder->site, -errno, path) : 0;
}

/* 'until_ms' is a time of array_time_ms(). */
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
site_lock_file(const struct site *site, int fd, unsigned wait_ms)
{
    return take(site, fd, array_time_ms() + wait_ms);
}

/* Holds UUID.want while it waits for UUID.lock, so that a receiver which has that gives up. */
static int
await_lock(const struct site_replica *replica, uint64_t until_ms)
{
    const struct site *site = replica->folder.site;
    int error = take(site, replica->want_fd, until_ms);
    if (!error)
        error = take(site, replica->lock_fd, until_ms);
    (void)flock(replica->want_fd, LOCK_UN);
    return error;
}

int
site_replica_lock(struct site_replica *replica, unsigned wait_ms)
{
    uint64_t until_ms = array_time_ms() + wait_ms;
    replica->is_locked = true;
    replica->want_fd = -1;

    int error = open_lock(replica, "lock", &replica->lock_fd);
    if (error)
        return error;
    error = open_lock(replica, "want", &replica->want_fd);
    if (error)
        return error;

    /* A caller that does not wait must not make a receiver give up. */
    if (!wait_ms)
        error = take(replica->folder.site, replica->lock_fd, until_ms);
    else if (flock(replica->lock_fd, LOCK_EX | LOCK_NB))
        error = await_lock(replica, until_ms);
    if (error)
        return error;

    return site_replica_gather(replica);
}

int
site_replica_open(const struct site *site, const char *uuid, unsigned wait_ms,
                  struct site_replica *ret_replica)
{
    int error = site_replica_find(site, uuid, NULL, ret_replica);
    if (error || !ret_replica->exists)
        return error;
    return site_replica_lock(ret_replica, wait_ms);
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
    json_object_set_new(replica->record, "format", json_integer(SITE_FORMAT));
    bool failed = json_object_update_new(replica->record, changes) != 0;

    char path[PATH_MAX];
    CLEANUP_FREE char *text = failed ? NULL : json_dumps(replica->record, JSON_INDENT(2));
    return site_store(replica->folder.site, tree_path(path, "%s.json", replica->folder.path), text);
}

/* Like site_folder_outside(), but with the files that are set aside. */
static int
list_outside(const struct site_folder *folder, json_t **ret_outside)
{
    int error = site_folder_outside(folder, ret_outside);
    if (error)
        return error;

    struct site_folder part;
    for (size_t n = 1; site_folder_part_at(folder, n, &part); n++) {
        json_auto_t *names = json_array();
        error = guest_aside_list(part.path, names);
        if (error)
            return site_fail_at(folder->site, error, part.path);

        const json_t *name;
        size_t i;
        json_array_foreach(names, i, name)
            json_object_set_new(*ret_outside, json_string_value(name),
                                json_string(part.volume->label));
    }
    return 0;
}

int
site_replica_forget_outside(struct site_replica *replica)
{
    if (!json_object_get(replica->record, "outside"))
        return 0;

    json_object_del(replica->record, "outside");
    return site_replica_note(replica, json_object());
}

int
site_replica_note_outside(struct site_replica *replica, const struct site_folder *folder)
{
    json_auto_t *outside = NULL;
    int error = list_outside(folder, &outside);
    if (error)
        return error;

    /* A replica's files that were not fetched yet stay in the note. */
    if (folder == &replica->folder)
        json_object_update_missing(outside, json_object_get(replica->record, "outside"));

    if (!json_object_size(outside))
        return site_replica_forget_outside(replica);
    return site_replica_note(replica, json_pack("{s:O}", "outside", outside));
}

/* A file's place in both roles. */
struct places {
    struct site_folder guest; /* only as the home of 'as_guest' */
    struct site_folder as_guest, as_replica;
};

static int
find_places(const struct site_replica *replica, const char *label, struct places *ret_places)
{
    const struct site_folder *folder = &replica->folder;
    site_folder_of_guest(&ret_places->guest, folder->site, folder->volume, "", replica->uuid);

    int error = site_folder_part(&ret_places->guest, label, &ret_places->as_guest);
    if (error)
        return error;
    return site_folder_part(folder, label, &ret_places->as_replica);
}

static int
move_file(const struct site_folder *from, const struct site_folder *to, const char *file)
{
    const char *run_dir = site_run_dir(to->site);
    char old[PATH_MAX], new[PATH_MAX];

    debug_stop_here(run_dir, "site.moving");
    int error = site_folder_make(to);
    if (error)
        return error;
    if (renameat2(AT_FDCWD, site_folder_path(from, file, old), AT_FDCWD,
                  site_folder_path(to, file, new), RENAME_NOREPLACE))
        return site_fail_at(to->site, -errno, new);

    error = file_sync_folder_of(new);
    if (!error)
        error = file_sync_folder_of(old);
    if (!error)
        (void)rmdir(from->path); /* if that was its last file */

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
    int error = site_replica_reload(replica);
    if (error || !replica->exists)
        return error;

    json_t *outside = json_object_get(replica->record, "outside");
    bool is_complete = true;
    const char *file;
    json_t *value;
    json_object_foreach(outside, file, value) {
        const char *label = json_str(outside, file);
        struct places places;
        if (!*label || find_places(replica, label, &places)) {
            is_complete = false; /* the note stays until that volume is back */
            continue;
        }
        if (!is_own(replica, &places.as_guest, file))
            continue;

        error = move_file(&places.as_guest, &places.as_replica, file);
        if (error)
            return error;
    }

    return is_complete ? site_replica_forget_outside(replica) : 0;
}

int
site_replica_disperse(struct site_replica *replica)
{
    int error = site_replica_note_outside(replica, &replica->folder);
    if (error)
        return error;

    json_auto_t *outside = NULL;
    error = list_outside(&replica->folder, &outside);
    if (error)
        return error;

    const char *file;
    json_t *label;
    json_object_foreach(outside, file, label) {
        struct places places;
        error = find_places(replica, json_string_value(label), &places);
        if (error)
            return error;
        error = move_file(&places.as_replica, &places.as_guest, file);
        if (error)
            return error;
    }
    return 0;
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
        if (!error)
            error = file_sync_folder_of(part.path);
        if (error)
            return site_fail_at(folder->site, error, part.path);
    }

    return site_fail_at(folder->site, tree_remove(AT_FDCWD, folder->path), folder->path);
}

int
site_replica_delete(struct site_replica *replica)
{
    const struct site_folder *folder = &replica->folder;
    int error = site_folder_check_volumes(folder);
    if (error)
        return error;
    error = site_folder_check_unused(folder);
    if (error)
        return error;

    /* The points go first, so that an interruption leaves no complete one that lacks its files. */
    const json_t *point;
    size_t i;
    json_array_foreach(replica->points, i, point) {
        error = site_point_forget(folder, point);
        if (error)
            return error;
    }

    error = remove_parts(folder);
    if (error)
        return error;

    /* Removing the record syncs the directory, and with it the removal of the folder. */
    char path[PATH_MAX];
    error = file_remove(tree_path(path, "%s.json", folder->path));
    if (error == -ENOENT)
        error = file_sync_folder_of(path);
    return site_fail_at(folder->site, error, path);
}

bool
site_stores(const struct site *site, const char *uuid, const char *suffix)
{
    volume_refs_foreach(site->volumes, volume) {
        char path[PATH_MAX];
        tree_path(path, "%s/" SITE_FOLDER "/%s/%s%s", volume->mount_point, site->name, uuid,
                  suffix);
        if (access(path, F_OK) == 0)
            return true;
    }
    return false;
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
    *ret_uuids = json_object();
    volume_refs_foreach(site->volumes, volume) {
        char path[PATH_MAX];
        tree_path(path, "%s/" SITE_FOLDER "/%s", volume->mount_point, site->name);
        int error = tree_each(AT_FDCWD, path, add_uuid, *ret_uuids);
        if (error)
            return site_fail_at(site, error, path);
    }
    return 0;
}
