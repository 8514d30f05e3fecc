/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/origin.h"

#include "backup/ids.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/files/guest_snapshot.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define REMEDY                                                    \
    "give the copy a new uuid (from uuidgen) in its guest.conf; " \
    "see \"A copied guest\" in the runbooks"

/* Two members that are missing count as the same. */
static bool
same(const json_t *a, const char *a_key, const json_t *b, const char *b_key)
{
    return strcmp(json_str(a, a_key), json_str(b, b_key)) == 0;
}

/* Sets "source" of 'guest', which a rename keeps and a copy does not, and "born_ns".  It sets
 * neither if the guest's folder cannot be reached from this host. */
static void
identify(const struct backup_job *job, json_t *guest)
{
    const struct volume_ref *volume = op_volume(&job->op, json_str(guest, "volume_uuid"));
    const char *name = json_str(guest, "name");
    if (!volume || !*name)
        return;

    char path[PATH_MAX];
    struct statx status;
    snprintf(path, sizeof path, "%s/vms/%s", volume->mount_point, name);
    if (statx(AT_FDCWD, path, 0, STATX_INO | STATX_BTIME, &status))
        return;

    json_int_t born_ns = 0;
    if (status.stx_mask & STATX_BTIME)
        born_ns = status.stx_btime.tv_sec * 1000000000LL + status.stx_btime.tv_nsec;
    json_object_set_new(guest, "born_ns", json_integer(born_ns));
    json_object_set_new(guest, "source", json_sprintf("%llx-%lld", status.stx_ino, born_ns));
}

int
origin_guests(struct backup_job *job, json_t **ret_guests)
{
    int error = backup_job_guests(job, ret_guests);
    if (error)
        return error;

    json_auto_t *seen = json_object();
    json_t *guest;
    size_t i;
    json_array_foreach(*ret_guests, i, guest) {
        json_t *twin = json_object_get(seen, json_str(guest, "uuid"));
        if (twin) {
            identify(job, twin);
            identify(job, guest);
        }
        json_object_set(seen, json_str(guest, "uuid"), guest);
    }
    return 0;
}

/* Returns the guest in the form of guest.list. */
static json_t *
describe_self(const struct origin *origin)
{
    json_t *self = json_pack("{s:s, s:s, s:s, s:s}", "name", origin->guest, "uuid", origin->uuid,
                             "volume_uuid", origin->volume->uuid, "volume_label",
                             volume_ref_title(origin->volume));
    identify(origin->job, self);
    return self;
}

void
origin_record(const struct origin *origin, json_t *manifest)
{
    json_auto_t *self = describe_self(origin);
    json_object_set(manifest, "volume_uuid", json_object_get(self, "volume_uuid"));
    json_object_set(manifest, "source", json_object_get(self, "source"));
}

static const json_t *
manifest_at(const struct origin *origin, size_t i)
{
    const struct backup_point *point = origin->survey->entries[i].point;
    return point ? point->manifest : NULL;
}

/* --- volumes that are not available ----------------------------------------------------------- */

/* A manifest without "volume_uuid" has only the label, where "" and "-" both stand for none. */
static bool
was_on(const json_t *manifest, const char *uuid, const char *label)
{
    if (rpc_args_text(manifest, "volume_uuid"))
        return json_says(manifest, "volume_uuid", uuid);
    return strcmp(text_or_dash(json_str(manifest, "volume")), text_or_dash(label)) == 0;
}

/* Whether the point is from a volume that is not available.  'manifest' may be NULL. */
static bool
is_unproven(const struct origin *origin, const json_t *manifest)
{
    if (!manifest)
        return false;
    if (origin->volume && was_on(manifest, origin->volume->uuid, origin->volume->label))
        return false;

    const json_t *volume;
    size_t i;
    json_array_foreach(json_object_get(origin->job->context, "cluster_volumes"), i, volume)
        if (was_on(manifest, json_str(volume, "uuid"), json_str(volume, "label")) &&
            !json_flag(volume, "stale"))
            return false;
    return true;
}

int
origin_unproven(const struct origin *origin, json_t *ids)
{
    for (size_t i = 0; i < origin->survey->count; i++) {
        if (!is_unproven(origin, manifest_at(origin, i)))
            continue;
        int error = backup_ids_add(ids, origin->survey->entries[i].id, &origin->job->why);
        if (error)
            return error;
    }
    return 0;
}

/* Refuses a copy whose original is on a volume that is not available.  cp takes along the file that
 * is saved with a backup's snapshot, but not the snapshot.  A move takes both or neither, and a
 * restore neither. */
static int
check_absent_original(const struct origin *origin, const json_t *self)
{
    for (size_t i = 0; i < origin->survey->count; i++) {
        const json_t *manifest = manifest_at(origin, i);
        const char *snapshot = json_str(manifest, "snapshot");
        if (!*snapshot || !is_unproven(origin, manifest) ||
            same(manifest, "source", self, "source"))
            continue;

        char path[PATH_MAX];
        snprintf(path, sizeof path, "%s/vms/%s/.snapshots/%s", origin->volume->mount_point,
                 origin->guest, snapshot);
        if (access(path, F_OK) == 0)
            continue;

        snprintf(path, sizeof path, "%s/vms/%s/" GUEST_SNAPSHOT_PREFIX "%s.json",
                 origin->volume->mount_point, origin->guest, snapshot);
        if (access(path, F_OK) == 0)
            return backup_fail(&origin->job->why, BOT_EREFUSED,
                               "it has the same UUID as guest %s on volume %s, which is not "
                               "available; if it replaces that guest, remove %s; otherwise " REMEDY,
                               json_text(manifest, "guest"), json_text(manifest, "volume"), path);
    }
    return 0;
}

/* --- the rules; each returns one of 'guests', or NULL ----------------------------------------- */

static bool
has_uuid(const json_t *guest)
{
    return strlen(json_str(guest, "uuid")) == 36;
}

static bool
is_same_guest(const json_t *a, const json_t *b)
{
    return same(a, "name", b, "name") && same(a, "volume_uuid", b, "volume_uuid");
}

static const json_t *
by_folder(const struct origin *origin, const json_t *guests)
{
    const json_t *guest;
    size_t n;

    for (size_t i = 0; i < origin->survey->count; i++) {
        const json_t *manifest = manifest_at(origin, i);
        json_array_foreach(guests, n, guest)
            if (same(manifest, "volume_uuid", guest, "volume_uuid") &&
                rpc_args_text(guest, "source") && same(manifest, "source", guest, "source"))
                return guest;
    }
    return NULL;
}

static const json_t *
by_place(const struct origin *origin, const json_t *guests)
{
    const json_t *found = NULL;
    const json_t *guest;
    size_t n;

    for (size_t i = 0; i < origin->survey->count; i++) {
        const json_t *manifest = manifest_at(origin, i);
        json_array_foreach(guests, n, guest) {
            if (!same(manifest, "guest", guest, "name") ||
                !same(manifest, "volume", guest, "volume_label"))
                continue;
            if (found && found != guest)
                return NULL;
            found = guest;
        }
    }
    return found;
}

/* guest.select resolves a shared UUID to the guest that alone has run. */
static const json_t *
by_run_record(const struct origin *origin, const json_t *guests)
{
    json_auto_t *selection = NULL;
    if (backup_job_call(origin->job, "guest.select", json_pack("{s:[s]}", "guests", origin->uuid),
                        &selection))
        return NULL;

    const json_t *selected = json_array_get(json_object_get(selection, "guests"), 0);
    const json_t *guest;
    size_t n;
    json_array_foreach(guests, n, guest)
        if (is_same_guest(guest, selected))
            return guest;
    return NULL;
}

static const json_t *
by_age(const json_t *guests)
{
    const json_t *oldest = NULL;
    const json_t *guest;
    size_t n;

    json_array_foreach(guests, n, guest) {
        json_int_t born_ns = json_number(guest, "born_ns");
        if (!has_uuid(guest))
            continue;
        if (!born_ns || born_ns == json_number(oldest, "born_ns"))
            return NULL;
        if (!oldest || born_ns < json_number(oldest, "born_ns"))
            oldest = guest;
    }
    return oldest;
}

int
origin_check(struct origin *origin)
{
    json_auto_t *self = describe_self(origin);
    json_auto_t *all = NULL;
    int error = backup_job_guests(origin->job, &all);
    if (error)
        return error;

    /* A guest whose definition is invalid may have this UUID, too, so it is a candidate. */
    json_auto_t *guests = json_pack("[O]", self);
    const json_t *twin = NULL; /* one that certainly has it */
    json_t *guest;
    size_t i;
    json_array_foreach(all, i, guest) {
        if (is_same_guest(guest, self) ||
            (has_uuid(guest) && !json_says_uuid(guest, "uuid", origin->uuid)))
            continue;
        identify(origin->job, guest);
        json_array_append(guests, guest);
        if (has_uuid(guest))
            twin = guest;
    }
    origin->has_copies = twin != NULL;

    const json_t *original = by_folder(origin, guests);
    if (!original)
        original = by_place(origin, guests);
    if (!original)
        original = twin ? by_run_record(origin, guests) : self;
    if (!original)
        original = by_age(guests);
    if (original == self)
        return check_absent_original(origin, self);

    const json_t *other = original ? original : twin;
    return backup_fail(&origin->job->why, BOT_EREFUSED,
                       "it has the same UUID as guest %s on volume %s, and %s a copy: " REMEDY,
                       json_text(other, "name"), json_text(other, "volume_label"),
                       original ? "is" : "may be");
}
