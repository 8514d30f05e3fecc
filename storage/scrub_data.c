/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "storage/scrub_data.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/scrub_notes.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_changed.h"
#include "hypervisor/files/guest_doubt.h"
#include "storage/scrub_file.h"
#include "storage/volumes.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#define REFUSALS_TOLD_MAX 100
#define LISTINGS_MAX 4 /* of the guests, which may be renamed meanwhile */

/* --- one guest -------------------------------------------------------------------------------- */

/* Adds the names that a snapshot of the folder would have. */
static int
add_file(void *names, int, const struct dirent *entry)
{
    const char *name = entry->d_name;
    if (entry->d_type != DT_REG || *name == '.' || strcmp(name, GUEST_CONF_NAME) == 0 ||
        strcmp(name, "run.json") == 0)
        return 0;
    return json_array_append_new(names, json_string_nocheck(name)) ? -ENOMEM : 0;
}

static bool
find_folders(struct scrubbed_guest *guest)
{
    const struct scrub *scrub = guest->scrub;
    char path[PATH_MAX];

    tree_path(guest->home, "%s/vms/%s", json_str(scrub->home, "mount_point"), guest->name);
    if (scrub->home == scrub->volume) {
        text_copy(guest->folder, guest->home);
        return true;
    }

    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf || guest_conf_read(tree_path(path, "%s/" GUEST_CONF_NAME, guest->home), NULL, conf))
        return false;

    text_lower(conf->uuid);
    json_object_del(scrub->foreign, conf->uuid);
    tree_path(guest->folder, "%s/" GUEST_DISKS_FOLDER "/%s", json_str(scrub->volume, "mount_point"),
              conf->uuid);
    return true;
}

/* Returns -ECANCELED or 0: a guest that cannot have a snapshot is only left without checksums. */
static int
keep_own_sums(struct scrubbed_guest *guest)
{
    struct scrub *scrub = guest->scrub;
    struct scrub_tally *tally = &guest->tally;
    bool is_suspect = tally->damaged_bytes || tally->unreadable_bytes ||
                      guest_changed_has(guest->home);
    if (is_suspect || scrub->order.takes_none || json_flag(scrub->volume, "read_only") ||
        (!guest->needs_own_sums && !guest->has_own_sums))
        return 0;

    char socket[PATH_MAX];
    json_auto_t *result = NULL;
    json_t *args = json_pack("{s:s, s:s, s:s, s:I, s:b}", "guest", guest->name, "volume",
                             json_str(scrub->home, "uuid"), "data_volume",
                             json_str(scrub->volume, "uuid"), "rate",
                             (json_int_t)scrub->order.rate_mib, "release", !guest->needs_own_sums);
    int error = storage_ask(scrub->op, tree_path(socket, "%s/botellad.sock", scrub->op->run_dir),
                            "backup.sums", args, 0, &result);
    if (error == -ECANCELED)
        return error;

    if (error && json_array_size(scrub->refusals) < REFUSALS_TOLD_MAX) {
        json_array_append_new(scrub->refusals,
                              json_pack("{s:s, s:o}", "guest", guest->name, "why",
                                        rpc_json_text(access(socket, F_OK) ? "botellad does not run"
                                                                           : scrub->op->reply)));
    } else if (!error && guest->needs_own_sums) {
        tally->covered_bytes = (uint64_t)json_number(result, "covered_bytes");
        tally->guests_uncovered = 0;
    }
    return 0;
}

/* Whether an interrupted scrub has checked it lately. */
static bool
recall(struct scrubbed_guest *guest)
{
    const struct scrub *scrub = guest->scrub;
    struct scrub_tally tally;
    if (!scrub->order.resumes || scrub_tally_load(guest->folder, &tally))
        return false;
    if (tally.ended_s <= scrub->resumes_after_s || scrub_wall_s() - tally.ended_s > SCRUB_RECENT_S)
        return false;

    guest->tally = tally;
    return true;
}

static bool
has_only_own_files(const struct scrubbed_guest *guest)
{
    char path[PATH_MAX];
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf || guest_conf_read(tree_path(path, "%s/" GUEST_CONF_NAME, guest->home), NULL, conf))
        return false;

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        if (!disk->present || disk->lun[0])
            continue;
        if (disk->volume[0] || strchr(disk->file, '/') ||
            access(tree_path(path, "%s/%s", guest->home, disk->file), F_OK))
            return false;
    }
    return true;
}

static void
clear_doubt(struct scrubbed_guest *guest, int64_t began_ms)
{
    const struct scrub_tally *tally = &guest->tally;
    if (!guest->may_be_cleared || !tally->guests || tally->damaged_bytes ||
        tally->unreadable_bytes || !has_only_own_files(guest))
        return;

    int error = guest_doubt_compared(guest->home, guest->summed_ms, began_ms);
    if (error)
        storage_warn(guest->scrub->op, "the doubt about guest %s cannot be ended: %s", guest->name,
                     bot_strerror(error));
    else if (!guest_doubt_has(guest->home))
        json_array_append_new(guest->scrub->cleared,
                              json_pack("{s:s, s:s}", "guest", guest->name, "volume_uuid",
                                        json_str(guest->scrub->home, "uuid")));
}

static int
check_files(struct scrubbed_guest *guest)
{
    struct scrub_tally *tally = &guest->tally;
    json_auto_t *files = json_array();
    int64_t began_ms = clock_wall_ns() / (int64_t)NS_PER_MS;
    guest->may_be_cleared = guest->scrub->home == guest->scrub->volume &&
                            guest_doubt_look(guest->home) > 0;

    int error = tree_each(AT_FDCWD, guest->folder, add_file, files);
    for (size_t i = 0; !error && i < json_array_size(files); i++)
        error = scrub_check_file(guest, json_string_value(json_array_get(files, i)));

    tally->guests = json_array_size(files) > 0;
    tally->covered_bytes = tally->checked_bytes;
    tally->guests_uncovered = tally->guests_without_sums;
    if (error)
        return error;

    clear_doubt(guest, began_ms);
    error = keep_own_sums(guest);
    if (error || !guest->scrub->order.resumes || !tally->guests)
        return error;

    tally->ended_s = scrub_wall_s();
    error = scrub_tally_store(guest->folder, tally);
    if (error && error != -ENOENT)
        storage_warn(guest->scrub->op, "an interrupted scrub would check guest %s again: %s",
                     guest->name, bot_strerror(error));
    return 0;
}

static int
check_guest(struct scrub *scrub, const char *name)
{
    struct scrubbed_guest guest = { .scrub = scrub, .name = name };
    if (scrub->op->op.cancelled)
        return -ECANCELED;
    if (!find_folders(&guest))
        return 0;

    int error = recall(&guest) ? 0 : check_files(&guest);
    scrub_tally_add(&scrub->tally, &guest.tally);
    return error;
}

/* --- the volume ------------------------------------------------------------------------------- */

static int
add_name(void *names, int, const struct dirent *entry)
{
    if (entry->d_type != DT_DIR || text_check_name(entry->d_name))
        return 0;
    return json_object_set_new(names, entry->d_name, json_true()) ? -ENOMEM : 0;
}

/* Adds the guests' names or UUIDs in a folder of the volume to the keys of 'names'. */
static int
list_folder(const json_t *volume, const char *folder, json_t *names)
{
    char path[PATH_MAX];
    tree_path(path, "%s/%s", json_str(volume, "mount_point"), folder);
    return tree_each(AT_FDCWD, path, add_name, names);
}

static int
check_guests_of(struct scrub *scrub, const json_t *home)
{
    json_auto_t *done = json_object();
    scrub->home = home;

    for (unsigned listings = 0; listings < LISTINGS_MAX; listings++) {
        json_auto_t *names = json_object();
        size_t before = json_object_size(done);
        int error = list_folder(home, "vms", names);
        if (error)
            return error;

        const char *name;
        json_t *value;
        json_object_foreach(names, name, value) {
            error = json_object_get(done, name) ? 0 : check_guest(scrub, name);
            if (error)
                return error;
            json_object_set(done, name, value);
        }
        if (json_object_size(done) == before)
            break;
    }
    return 0;
}

/* Counts the guests that have disks here, and their folder on a volume that this host lacks. */
static int
count_strangers(struct scrub *scrub)
{
    const char *uuid;
    json_t *value;
    json_object_foreach(scrub->foreign, uuid, value) {
        char path[PATH_MAX];
        json_auto_t *files = json_array();
        tree_path(path, "%s/" GUEST_DISKS_FOLDER "/%s", json_str(scrub->volume, "mount_point"),
                  uuid);
        int error = tree_each(AT_FDCWD, path, add_file, files);
        if (error)
            return error;

        const struct scrub_tally stranger = { .guests = 1,
                                              .guests_without_sums = 1,
                                              .guests_uncovered = 1 };
        if (json_array_size(files))
            scrub_tally_add(&scrub->tally, &stranger);
    }
    return 0;
}

/* The checksums of a disk are in its guest's folder, also if that is on another volume. */
static int
check_foreign_disks(struct scrub *scrub)
{
    int error = list_folder(scrub->volume, GUEST_DISKS_FOLDER, scrub->foreign);
    if (error || !json_object_size(scrub->foreign))
        return error;

    json_auto_t *volumes = storage_volumes(scrub->op);
    const json_t *home;
    size_t i;
    json_array_foreach(volumes, i, home) {
        if (json_says(home, "uuid", json_str(scrub->volume, "uuid")) ||
            strcmp(json_str(home, "zone"), json_str(scrub->volume, "zone")) != 0)
            continue;

        error = check_guests_of(scrub, home);
        if (error)
            return error;
    }
    return count_strangers(scrub);
}

/* For volume.show, and for the schedule. */
static void
note_end(struct scrub *scrub)
{
    const char *root = json_str(scrub->volume, "mount_point");
    char text[24];
    scrub->tally.ended_s = scrub_wall_s();
    if (json_flag(scrub->volume, "read_only"))
        return;

    int length = snprintf(text, sizeof text, "%llu", (unsigned long long)scrub->tally.ended_s);
    int error = scrub_tally_store(root, &scrub->tally);
    if (!error && setxattr(root, SCRUB_NOTE_ENDED, text, (size_t)length, 0))
        error = -errno;
    if (error)
        storage_warn(scrub->op, "the end of the scrub cannot be noted on volume %s: %s",
                     json_str(scrub->volume, "label"), bot_strerror(error));
}

static uint64_t
last_end_s(const json_t *volume)
{
    struct scrub_tally last;
    return scrub_tally_load(json_str(volume, "mount_point"), &last) ? 0 : last.ended_s;
}

int
storage_scrub_data(struct storage_op *op, const json_t *volume, struct scrub_order order,
                   json_t **ret_data)
{
    const char *label = json_str(volume, "label");
    CLEANUP_FREE uint8_t *buffer = aligned_alloc(SUMS_BLOCK_BYTES, SCRUB_RUN_BYTES);
    json_auto_t *foreign = json_object();
    struct scrub scrub = {
        .foreign = foreign,
        .op = op,
        .volume = volume,
        .order = order,
        .resumes_after_s = last_end_s(volume),
        .refusals = json_array(),
        .cleared = json_array(),
        .told_ms = clock_now_ms(),
        .buffer = buffer,
        .damage = json_array(),
    };

    int error = buffer ? check_guests_of(&scrub, volume) : -ENOMEM;
    if (!error)
        error = check_foreign_disks(&scrub);
    if (!error)
        error = scrub_check_mounted(&scrub);
    if (!error)
        note_end(&scrub);

    *ret_data = scrub_tally_encode(&scrub.tally);
    json_object_set_new(*ret_data, "damage", scrub.damage);
    json_object_set_new(*ret_data, "cleared", scrub.cleared);
    json_object_set_new(*ret_data, "not_covered", scrub.refusals);

    if (error == -ECANCELED)
        return storage_fail(op, error, "the scrub of volume %s was cancelled", label);
    if (error)
        return storage_fail(op, error, "the guest data of volume %s was not checked completely: %s",
                            label,
                            error == -ENODEV ? "its mount has ended or does not respond"
                                             : bot_strerror(error));
    return 0;
}

int
storage_scrub_release(struct storage_op *op, const json_t *volume)
{
    char socket[PATH_MAX];
    if (access(tree_path(socket, "%s/botellad.sock", op->run_dir), F_OK))
        return 0;

    json_t *args = json_pack("{s:s}", "volume", json_str(volume, "uuid"));
    int error = storage_ask(op, socket, "backup.release_sums", args, 0, NULL);
    if (error)
        return storage_fail(op, error, "the scrub's snapshots on volume %s were not deleted: %s",
                            json_str(volume, "label"), op->reply);
    return 0;
}
