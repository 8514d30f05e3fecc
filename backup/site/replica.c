/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/site/replica.h"

#include "base/array_time.h"
#include "base/file.h"
#include "base/file_use.h"
#include "base/scope.h"
#include "base/text.h"
#include "base/volume_name.h"
#include "hypervisor/bin/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>

#define RECORD_BYTES_MAX 65536
#define LOCK_PAUSE_MS 50

const json_t *
site_volume(const struct site *site, const char *name)
{
    return volume_name_find(name, json_object_get(site->pairing, "volumes"));
}

int
site_check_volumes(const struct site *site)
{
    if (!rpc_args_text(site->pairing, "elsewhere"))
        return 0;
    return site_fail(site, -ENODEV,
                     "volume %s is not mounted on host %s; replicas are handled by hosts that have "
                     "all volumes of their zone",
                     json_text(site->pairing, "elsewhere"), backup_job_host(site->job));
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
place(struct site_folder *folder, const struct site *site, const json_t *volume, const char *uuid)
{
    site_folder_init(folder, site, volume, SITE_FOLDER "/%s/%s", site->name, uuid);
}

/* A guest may have moved since its role last changed: the highest generation counts. */
static int
load_record(struct site_replica *replica)
{
    const struct site *site = replica->folder.site;
    const json_t *volume;
    size_t i;
    json_decref(replica->record);
    replica->record = json_object();
    json_array_foreach(json_object_get(site->pairing, "volumes"), i, volume) {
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
begin(const struct site *site, const char *uuid, const json_t *volume, struct site_replica *replica)
{
    *replica = (struct site_replica){ 0 };
    if (uuid && strlen(uuid) < sizeof replica->uuid)
        text_copy(replica->uuid, uuid);
    text_lower(replica->uuid);
    place(&replica->folder, site, volume, replica->uuid);
    return site_is_uuid(replica->uuid) ? 0 : site_fail(site, -EINVAL, "it has no valid UUID");
}

int
site_replica_of_guest(const struct site *site, const char *uuid, const json_t *volume,
                      struct site_replica *ret_replica)
{
    int error = begin(site, uuid, volume, ret_replica);
    return error ? error : load_record(ret_replica);
}

int
site_replica_find(const struct site *site, const char *uuid, const json_t *volume,
                  struct site_replica *ret_replica)
{
    const json_t *other;
    size_t i;
    int error = begin(site, uuid, volume, ret_replica);
    json_array_foreach(json_object_get(site->pairing, "volumes"), i, other) {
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
                                               json_text(replica->folder.volume, "mount_point"),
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
    return error ? error : site_replica_reload(replica);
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

/* After an interruption, the rest has no complete point that lacks its files. */
int
site_replica_delete(struct site_replica *replica)
{
    const struct site_folder *folder = &replica->folder;
    struct target_error *why = &folder->site->job->why;
    const json_t *point;
    char path[PATH_MAX];
    size_t i;
    int error = file_check_unused(folder->path, why->text, sizeof why->text);
    json_array_foreach(replica->points, i, point)
        if (!error)
            error = site_point_forget(folder, point);
    if (!error)
        error = site_fail_at(folder->site, tree_remove(AT_FDCWD, folder->path), folder->path);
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
    const json_t *volume;
    char path[PATH_MAX];
    size_t i;
    int error = 0;
    *ret_uuids = json_object();
    json_array_foreach(json_object_get(site->pairing, "volumes"), i, volume) {
        tree_path(path, "%s/" SITE_FOLDER "/%s", json_text(volume, "mount_point"), site->name);
        if (!error)
            error = site_fail_at(site, tree_each(AT_FDCWD, path, add_uuid, *ret_uuids), path);
    }
    return error;
}
