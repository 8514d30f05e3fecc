/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The receiver's half of a cycle.  The sender is not trusted: it can add points, and no more. */
#include "sites/cycle.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/json_member.h"
#include "base/mutate.h"
#include "base/recycle.h"
#include "base/room.h"
#include "base/scope.h"
#include "hypervisor/files/snapshot_journal.h"
#include "sites/census.h"
#include "sites/definition.h"
#include "sites/group.h"
#include "sites/keep.h"
#include "sites/placement.h"
#include "sites/role.h"
#include "sites/stay.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#define FOLDER_FILES_MAX 256
#define ROOM_STEP_BYTES (8ULL << 20) /* the free space is checked after so much data */
#define ROOM_MAX_BYTES (8ULL << 30)
#define AGE_MAX_MS (365 * 86400000LL)

struct receiving {
    const struct site *site;
    struct site_link *link;
    struct site_replica replica;
    struct backup_codec *codec;
    json_t *request, *files, *point;
    json_t *created;         /* paths of the files that this cycle has created */
    uint64_t written;        /* bytes, in this cycle */
    bool is_committing;      /* all data has arrived */
    bool is_imagined;        /* nothing is locked or changed */
    json_t *outside;         /* {FILE: LABEL}, also of new files */
    const json_t *base;      /* in replica.points; may be NULL */
    size_t begun;            /* files; the last one is open */
    json_int_t instant_ms;   /* the sender looks at the guest after this */
    struct site_folder part; /* that has it */
    struct site_changes changes;
    uint64_t blocks, summed; /* of that file */
    uint8_t sums[SITE_SUMS_MAX * SITE_SUM_BYTES], raw[BACKUP_DATA_FRAME_MAX];
};

static int
malformed(const struct receiving *it, const char *what)
{
    return site_fail(it->site, BOT_EPROTO, "the request is malformed: %s", what);
}

static bool
is_op(const json_t *message, const char *op)
{
    return json_says(message, "op", op);
}

/* --- a file ----------------------------------------------------------------------------------- */

static int
close_file(struct receiving *it)
{
    struct site_changes *changes = &it->changes;
    if (changes->fd < 0)
        return 0;
    int error = fsync(changes->fd) ? -errno : 0;
    if (close(changes->fd) && !error)
        error = -errno;
    changes->fd = -1;
    site_changes_clear(changes);
    if (!error && it->summed < it->blocks)
        return malformed(it, "a file is unfinished");
    return site_fail_at(it->site, error, changes->file);
}

static int
send_sums(struct receiving *it)
{
    struct site_changes *changes = &it->changes;
    size_t count = 0;
    while (count < SITE_SUMS_MAX && it->summed < it->blocks) {
        uint64_t block;
        int error = site_changes_next(changes, it->summed, &block);
        it->summed = block == SITE_NO_BLOCK ? it->blocks : block + 1;
        if (!error && block == SITE_NO_BLOCK)
            break;
        uint64_t offset = block * BACKUP_BLOCK_BYTES, number = htobe64(block);
        size_t size = MIN_OF(changes->size - offset, (uint64_t)BACKUP_BLOCK_BYTES);
        if (error || (error = site_changes_read(changes, it->raw, size, offset)) ||
            (error = site_link_check(it->link)))
            return error;
        memcpy(it->sums + count * SITE_SUM_BYTES, &number, sizeof number);
        backup_hash(it->raw, size, it->sums + count++ * SITE_SUM_BYTES + sizeof number);
    }
    return site_link_send(it->link,
                          json_pack("{s:b, s:I}", "based", changes->from != NULL, "end",
                                    (json_int_t)it->summed),
                          it->sums, count * SITE_SUM_BYTES);
}

static int
open_file(struct receiving *it, const json_t *message)
{
    struct site_folder *folder = &it->part;
    const json_t *file = json_array_get(it->files, it->begun++);
    const char *name = rpc_args_text(file, "name");
    uint64_t size = (uint64_t)json_number(file, "size");
    char path[PATH_MAX];
    struct stat status;
    int error = close_file(it);
    if (error)
        return error;
    if (!name || !json_equal(json_object_get(message, "name"), json_object_get(file, "name")))
        return malformed(it, "a file is out of order");
    if ((error = site_folder_part(&it->replica.folder, json_str(it->outside, name), folder)) ||
        (folder->home && (error = site_folder_make(folder))))
        return error;
    bool based = json_is_true(json_object_get(message, "based")) &&
                 site_point_is_in(folder, it->base, name);
    if (lstat(site_folder_path(folder, name, path), &status) && errno == ENOENT)
        json_array_append_new(it->created, json_string(path));
    int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0640);
    it->changes = (struct site_changes){
        folder, name, based ? json_text(it->base, "snapshot") : NULL, NULL, fd, size
    };
    it->blocks = (size + BACKUP_BLOCK_BYTES - 1) / BACKUP_BLOCK_BYTES;
    it->summed = 0;
    if (fd < 0 || fstat(fd, &status) ||
        ((uint64_t)status.st_size != size && ftruncate(fd, (off_t)size)))
        return site_fail_at(it->site, -errno, path);
    return send_sums(it);
}

/* A large cycle leaves 1 % of the volume to the small ones, and to the guests that run there. */
static int
check_room(struct receiving *it, size_t length)
{
    const char *mount_point = it->part.volume->mount_point;
    struct statvfs status;
    uint64_t before = it->written, available;
    it->written += length;
    if (it->written / ROOM_STEP_BYTES == before / ROOM_STEP_BYTES || statvfs(mount_point, &status))
        return 0;
    uint64_t spare = MIN_OF((uint64_t)status.f_blocks * status.f_frsize / 100, ROOM_MAX_BYTES);
    if ((uint64_t)status.f_bavail * status.f_frsize >= spare + ROOM_STEP_BYTES ||
        recycle_available_bytes(mount_point, &available) || available >= spare + ROOM_STEP_BYTES)
        return 0;
    return site_fail(it->site, -ENOSPC, "volume %s: %s; this cycle needs more than %llu MiB",
                     volume_ref_title(it->part.volume), bot_strerror(-ENOSPC),
                     (unsigned long long)before >> 20);
}

static int
write_range(struct receiving *it, const json_t *message)
{
    const struct site_changes *changes = &it->changes;
    uint64_t limit = MIN_OF(changes->size, it->summed * BACKUP_BLOCK_BYTES), offset = 0;
    size_t size, length = 0;
    uint8_t *stored = site_link_data(it->link, &size);
    const char *wrong = site_wire_range(message, limit, &offset, &length);
    if (wrong)
        return malformed(it, wrong);
    if (is_op(message, "zero"))
        return fallocate(changes->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset,
                         (off_t)length)
                   ? site_fail_at(it->site, -errno, changes->file)
                   : 0;
    if ((wrong = site_wire_data(it->codec, message, stored, size, it->raw, length)))
        return malformed(it, wrong);
    int error = check_room(it, length);
    if (error)
        return error;
    for (size_t done = 0; done < length;) {
        ssize_t written = pwrite(changes->fd, it->raw + done, length - done,
                                 (off_t)(offset + done));
        if (written < 0 && errno == ENOSPC)
            return site_fail(it->site, -ENOSPC, "volume %s: %s; this cycle needs at least %llu KiB",
                             volume_ref_title(it->part.volume), bot_strerror(-ENOSPC),
                             (unsigned long long)it->written >> 10);
        if (written <= 0)
            return site_fail_at(it->site, written ? -errno : -EIO, changes->file);
        done += (size_t)written;
    }
    return 0;
}

/* --- a point ---------------------------------------------------------------------------------- */

/* A name that a disk has left behind in disks/UUID would be in the way of a failover. */
static int
place_new_file(struct receiving *it, const json_t *file)
{
    const struct site_folder *folder = &it->replica.folder;
    json_auto_t *mapped = site_map_volume(it->site->pairing.json, rpc_args_text(file, "volume"));
    const char *label = json_string_value(mapped);
    struct site_folder guest, part;
    char path[PATH_MAX];
    /* The replica may have the file on a volume that is not available. */
    int error = site_folder_check_volumes(folder);
    if (error || !label || site_volume(it->site, label) == folder->volume)
        return error;
    site_folder_of_guest(&guest, it->site, folder->volume, "", it->replica.uuid);
    error = site_folder_part(&guest, label, &part);
    if (!error && access(site_folder_path(&part, json_text(file, "name"), path), F_OK))
        json_object_set(it->outside, json_str(file, "name"), mapped);
    return error;
}

static int
read_files(struct receiving *it, json_t *names, json_t *raw)
{
    json_auto_t *present = NULL;
    json_t *file;
    size_t i;
    int error = it->is_imagined ? 0 : site_stay_restore(&it->replica);
    if (!error)
        error = site_folder_files(&it->replica.folder, &present);
    if (!error)
        error = site_folder_outside(&it->replica.folder, &it->outside);
    size_t count = json_array_size(present);
    json_array_foreach(it->files, i, file) {
        json_array_append(names, json_object_get(file, "name"));
        if (json_is_true(json_object_get(file, "raw")))
            json_array_append(raw, json_object_get(file, "name"));
        if (error || json_array_has_text(present, json_text(file, "name")))
            continue;
        error = place_new_file(it, file);
        count++;
    }
    if (!error && count > FOLDER_FILES_MAX)
        error = site_fail(it->site, -E2BIG, "the replica's points have more than %d files",
                          FOLDER_FILES_MAX);
    return error;
}

static int
note(struct receiving *it, json_int_t current_ms)
{
    const json_t *record = it->replica.record;
    json_int_t theirs = site_wire_generation(json_object_get(it->request, "generation"));
    return site_replica_note(&it->replica,
                             json_pack("{s:s, s:I, s:I, s:I}", "guest",
                                       json_text(it->request, "guest"), "generation",
                                       MAX_OF(theirs, json_number(record, "generation")), "rpo_ms",
                                       json_number(it->request, "rpo_ms"), "current_ms",
                                       current_ms));
}

static int
prepare_folder(struct receiving *it)
{
    struct site_replica *replica = &it->replica;
    const char *path = replica->folder.path;
    if (replica->exists) {
        int error = MUTATE(CYCLE_IN_USE) ? 0 : site_folder_check_unused(&replica->folder);
        return error ? error : site_finish_rollback(replica);
    }
    int error = note(it, 0);
    return error ? error
                 : site_fail_at(it->site, mkdir(path, 0750) ? -errno : file_sync_folder_of(path),
                                path);
}

static int
begin_point(struct receiving *it, const json_t *message)
{
    json_auto_t *names = json_array(), *raw = json_array(), *dropped = json_array();
    const char *id = rpc_args_text(message, "point"), *text = rpc_args_text(message, "conf");
    struct target_error *why = &it->site->job->why;
    it->files = json_incref(json_object_get(message, "files"));
    const char *wrong = site_wire_check_begin(message);
    if (wrong || site_point_find(it->replica.points, id))
        return malformed(it, wrong ? wrong : "the point exists");
    CLEANUP_FREE char *conf = strdup(text);
    int error = conf ? read_files(it, names, raw) : site_fail(it->site, -ENOMEM, "out of memory");
    if (!error)
        error = site_definition_check(conf, it->replica.uuid, names, why);
    if (!error)
        error = site_definition_accept(&conf, it->site->pairing.json, dropped, why);
    if (error)
        return error;
    if (!(it->point = site_point_new(&it->replica.folder, SITE_RECEIVED, id, conf, names)))
        return site_fail(it->site, -ENOMEM, "out of memory");
    json_object_update_new(site_point_facts(it->point),
                           json_pack("{s:b, s:O, s:O}", "running",
                                     json_is_true(json_object_get(message, "running")), "raw", raw,
                                     "dropped", dropped));
    json_object_set(site_point_facts(it->point), "group", json_object_get(message, "group"));
    json_object_set_new(it->replica.record, "left_out", site_left_out(text, dropped));
    return it->is_imagined ? 0 : prepare_folder(it);
}

/* 'replica.points' has the new point. */
static int
prune(struct receiving *it)
{
    const struct site_folder *folder = &it->replica.folder;
    const json_t *shared = site_shared_point(&it->replica);
    json_auto_t *expiring = json_array();
    json_t *point;
    size_t i;
    json_array_foreach(it->replica.points, i, point)
        if (site_point_kind(point) != SITE_KEPT)
            json_array_append(expiring, point);
    size_t count = json_array_size(expiring);
    CLEANUP_FREE int64_t *times_ms = calloc(count + 1, sizeof *times_ms);
    int error = times_ms ? 0 : site_fail(it->site, -ENOMEM, "out of memory");
    for (i = 0; times_ms && i < count; i++)
        times_ms[i] = site_point_clock_ms(json_array_get(expiring, i));
    json_array_foreach(expiring, i, point)
        if (!error && point != shared &&
            !site_keeps(times_ms, count, i, backup_wall_ms(),
                        (int64_t)site_keep_ms(it->site->pairing.json)))
            error = site_point_forget(folder, point);
    return error ? error : site_folder_sweep(folder, json_array_get(it->replica.points, 0));
}

/* After a cycle that did not fit.  Old points may be what fills the volume, too. */
static void
give_space_back(struct receiving *it)
{
    const json_t *newest = json_array_get(it->replica.points, 0), *path;
    struct target_error cause = it->site->job->why;
    size_t i;
    /* The point may be stored although its commit has failed. */
    if (!it->is_committing) {
        json_array_foreach(it->created, i, path)
            (void)!file_remove(json_string_value(path));
        if (newest && it->written)
            (void)!site_roll_back(&it->replica, newest);
    }
    if (newest)
        (void)!prune(it);
    it->site->job->why = cause;
}

static int
commit(struct receiving *it)
{
    const struct site_folder *folder = &it->replica.folder;
    int error = close_file(it);
    it->is_committing = !error;
    if (!error && it->begun != json_array_size(it->files))
        error = malformed(it, "a file is missing");
    json_object_set_new(site_point_facts(it->point), "time_ms", json_integer(it->instant_ms));
    if (!error)
        error = site_point_take(folder, it->point);
    if (!error)
        error = site_point_save(folder, it->point, it->replica.points);
    if (!error)
        error = note(it, it->instant_ms);
    if (error)
        return error;
    if (!it->replica.points)
        it->replica.points = json_array();
    json_array_insert(it->replica.points, 0, it->point);
    return prune(it);
}

static int
receive_point(struct receiving *it, const json_t *message)
{
    int error = begin_point(it, message);
    while (!error && !(error = site_link_receive(it->link, &message))) {
        if (is_op(message, "commit"))
            return commit(it);
        if (is_op(message, "data") || is_op(message, "zero"))
            error = write_range(it, message);
        else if (is_op(message, "file"))
            error = open_file(it, message);
        else if (is_op(message, "more") && it->summed < it->blocks)
            error = send_sums(it);
        else
            error = malformed(it, "unknown operation");
    }
    return error;
}

/* --- the cycle -------------------------------------------------------------------------------- */

static int
check_new(struct receiving *it, const char *label, const struct volume_ref *volume)
{
    const struct site *site = it->site;
    int error = site_check_no_guest(site, it->replica.uuid);
    if (error)
        return error;
    if (!label)
        return site_fail(site, BOT_EREFUSED,
                         "no volume is set for new replicas; there, run: botella site set %s "
                         "volume=LABEL",
                         site->name);
    if (!volume || site->pairing.lost)
        return site_fail(site, -ENODEV, "volume %s is not available",
                         volume ? site->pairing.lost : label);
    return 0;
}

static int
open_replica(struct receiving *it)
{
    const struct site *site = it->site;
    json_auto_t *mapped = site_map_volume(site->pairing.json, rpc_args_text(it->request, "volume"));
    const char *label = mapped ? json_string_value(mapped) : site->pairing.volume;
    const struct volume_ref *volume = site_volume(site, label ? label : "");
    const char *wrong = site_wire_check_cycle(it->request);
    if (wrong)
        return malformed(it, wrong);
    int error = site_replica_find(site, rpc_args_text(it->request, "uuid"), volume, &it->replica);
    if (!error && it->replica.folder.volume && !it->replica.exists) /* spare the reserve */
        error = room_check(it->replica.folder.volume->mount_point, 0, site->job->why.text,
                           sizeof site->job->why.text);
    if (!error && it->replica.folder.volume && !it->is_imagined)
        error = site_replica_lock(&it->replica, SITE_LOCK_WAIT_MS);
    if (!error && !it->replica.exists)
        error = site_census_check_room(site);
    if (!error && !it->replica.exists)
        error = check_new(it, label, it->replica.folder.volume == volume ? volume : NULL);
    if (!error && it->link)
        site_link_watch(it->link, site_replica_is_wanted, &it->replica);
    return error;
}

/* Whether the newest point is the base, and still has all its files. */
static bool
is_whole_newest(const struct receiving *it)
{
    const json_t *name;
    size_t i;
    json_array_foreach(json_object_get(it->base, "files"), i, name)
        if (!site_point_has(&it->replica.folder, it->base, json_string_value(name)))
            return false;
    return it->base && it->base == json_array_get(it->replica.points, 0);
}

static int
run(struct receiving *it)
{
    const json_t *offer, *message;
    size_t i;
    int error = open_replica(it);
    if (error)
        return error;
    json_array_foreach(json_object_get(it->request, "points"), i, offer)
        if (!it->base)
            it->base = site_point_find(it->replica.points, json_string_value(offer));
    bool newest = is_whole_newest(it);
    json_int_t age_ms = MAX_OF(json_number(it->request, "age_ms"), 0LL);
    it->instant_ms = backup_wall_ms() - MIN_OF(age_ms, AGE_MAX_MS);
    error = site_link_ask(it->link,
                          json_pack("{s:O*, s:b, s:b}", "base",
                                    json_object_get(site_point_facts(it->base), "point"), "newest",
                                    newest, "volumes", true),
                          &message);
    if (error)
        return error;
    if (is_op(message, "current") && newest)
        return note(it, it->instant_ms);
    return is_op(message, "begin") ? receive_point(it, message) : malformed(it, "no point");
}

int
site_imagine_cycle(const struct site *site, const json_t *offer, struct site_replica *ret_replica,
                   json_t **ret_point)
{
    CLEANUP_FREE struct receiving *it = calloc(1, sizeof *it);
    if (!it)
        return site_fail(site, -ENOMEM, "out of memory");
    it->site = site;
    it->request = (json_t *)offer;
    it->is_imagined = true;
    int error = open_replica(it);
    if (!error)
        error = begin_point(it, offer);
    json_decref(it->files);
    json_decref(it->outside);
    *ret_replica = it->replica;
    *ret_point = it->point;
    return error;
}

int
site_receive(const struct site *site, struct site_link *link, const json_t *request)
{
    CLEANUP_FREE struct receiving *it = calloc(1, sizeof *it);
    if (!it || !(it->codec = backup_codec_new(NULL)))
        return site_fail(site, -ENOMEM, "out of memory");
    it->site = site;
    it->link = link;
    it->changes.fd = -1;
    it->created = json_array();
    it->request = json_incref((json_t *)request);
    int error = run(it);
    site_link_watch(link, NULL, NULL);
    scope_close(&it->changes.fd);
    site_changes_clear(&it->changes);
    if (error == -ENOSPC)
        give_space_back(it);
    json_decref(it->created);
    site_replica_clear(&it->replica);
    backup_codec_free(it->codec);
    json_decref(it->request);
    json_decref(it->files);
    json_decref(it->outside);
    json_decref(it->point);
    return error ? error : site_link_send(link, json_object(), NULL, 0);
}
