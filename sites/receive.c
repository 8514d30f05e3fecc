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
#include "sites/base.h"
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
#define KEPT_POINTS_MAX 32           /* they never expire, and the sender is not trusted */
#define ROOM_STEP_BYTES (8ULL << 20) /* the free space is checked after so much data */
#define ROOM_MAX_BYTES (8ULL << 30)
#define AGE_MAX_MS (365 * 86400000LL) /* of the snapshot that a sender offers */

struct receiving {
    const struct site *site;
    struct site_link *link;
    struct site_replica replica;
    struct backup_codec *codec;
    bool is_imagined; /* nothing is locked or changed */

    /* The cycle. */
    json_t *request;
    const json_t *base;    /* in replica.points; may be NULL */
    json_int_t instant_ms; /* the sender looks at the guest after this */
    json_t *answer;        /* the last one */

    /* The new point. */
    json_t *point;
    json_t *files;      /* as the sender has announced them */
    json_t *outside;    /* {FILE: LABEL}, also of new files */
    json_t *created;    /* paths of the files that this cycle has created */
    uint64_t written;   /* bytes, in this cycle */
    size_t begun;       /* files; the last one is open */
    bool is_committing; /* all data has arrived */

    /* The open file. */
    struct site_folder part; /* that has it */
    struct site_changes changes;
    uint64_t blocks;
    uint64_t summed; /* the sender knows the checksums below this block, and may write there */
    struct site_base base_file;
    struct byte_span differing; /* where it has kept the base's bytes instead of the sender's */

    uint8_t sums[SITE_SUMS_MAX * SITE_SUM_BYTES];
    uint8_t raw[BACKUP_DATA_FRAME_MAX];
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
    site_base_close(&it->base_file);

    if (!error && it->summed < it->blocks)
        return malformed(it, "a file is unfinished");
    return site_fail_at(it->site, error, changes->file);
}

/* Writes the number and the checksum of 'block' to 'entry'. */
static int
sum_block(struct receiving *it, uint64_t block, uint8_t entry[SITE_SUM_BYTES])
{
    uint64_t offset = block * BACKUP_BLOCK_BYTES;
    size_t size = MIN_OF(it->changes.size - offset, (uint64_t)BACKUP_BLOCK_BYTES);
    int error = site_changes_read(&it->changes, it->raw, size, offset);
    if (error)
        return error;
    error = site_link_check(it->link);
    if (error)
        return error;

    uint64_t number = htobe64(block);
    memcpy(entry, &number, sizeof number);
    backup_hash(it->raw, size, entry + sizeof number);
    return 0;
}

/* Sends the checksums of the next blocks that the open file has changed since the base. */
static int
send_sums(struct receiving *it)
{
    struct site_changes *changes = &it->changes;
    size_t count = 0;

    while (count < SITE_SUMS_MAX && it->summed < it->blocks) {
        uint64_t block;
        int error = site_changes_next(changes, it->summed, &block);
        if (error)
            return error;
        if (block == SITE_NO_BLOCK) {
            it->summed = it->blocks;
            break;
        }

        error = sum_block(it, block, it->sums + count * SITE_SUM_BYTES);
        if (error)
            return error;
        it->summed = block + 1;
        count++;
    }

    json_t *answer = json_pack("{s:b, s:b, s:I}", "based", changes->from != NULL, "checks",
                               it->base_file.fd >= 0, "end", (json_int_t)it->summed);
    return site_link_send(it->link, answer, it->sums, count * SITE_SUM_BYTES);
}

/* Opens or creates a file in it->part, and gives it its new size.  Its changes count from the
 * snapshot 'from', which may be NULL. */
static int
open_file(struct receiving *it, const char *name, uint64_t size, const char *from)
{
    char path[PATH_MAX];
    struct stat status;
    if (lstat(site_folder_path(&it->part, name, path), &status) && errno == ENOENT)
        json_array_append_new(it->created, json_string(path));

    int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0640);
    if (fd < 0)
        return site_fail_at(it->site, -errno, path);
    it->changes = (struct site_changes){
        .folder = &it->part,
        .file = name,
        .from = from,
        .fd = fd,
        .size = size,
    };
    it->blocks = (size + BACKUP_BLOCK_BYTES - 1) / BACKUP_BLOCK_BYTES;
    it->summed = 0;
    it->differing = (struct byte_span){ 0 };

    if (fstat(fd, &status))
        return site_fail_at(it->site, -errno, path);
    if ((uint64_t)status.st_size != size && ftruncate(fd, (off_t)size))
        return site_fail_at(it->site, -errno, path);
    return 0;
}

/* Handles "file", which must name the next one of it->files. */
static int
next_file(struct receiving *it, const json_t *message)
{
    const json_t *file = json_array_get(it->files, it->begun++);
    const char *name = rpc_args_text(file, "name");
    int error = close_file(it);
    if (error)
        return error;
    if (!name || !json_same(message, file, "name"))
        return malformed(it, "a file is out of order");

    error = site_folder_part(&it->replica.folder, json_str(it->outside, name), &it->part);
    if (error)
        return error;
    if (it->part.home) {
        error = site_folder_make(&it->part);
        if (error)
            return error;
    }

    uint64_t size = (uint64_t)json_number(file, "size");
    struct byte_span accepted;
    const char *wrong = site_wire_span(json_object_get(message, "accepted"),
                                       (struct byte_span){ 0, size }, &accepted);
    if (wrong)
        return malformed(it, wrong);

    bool has_base = site_point_is_in(&it->part, it->base, name);
    bool based = has_base && json_flag(message, "based");
    error = open_file(it, name, size, based ? site_point_snapshot(it->base) : NULL);
    if (error)
        return error;
    if (based)
        it->changes.accepted = accepted;

    if (has_base) {
        error = site_base_open(&it->base_file, &it->part, it->base, name);
        if (error)
            return error;
    }
    return send_sums(it);
}

/* A large cycle leaves 1 % of the volume to the small ones, and to the guests that run there. */
static int
check_room(struct receiving *it, size_t length)
{
    uint64_t before = it->written;
    it->written += length;
    if (it->written / ROOM_STEP_BYTES == before / ROOM_STEP_BYTES)
        return 0;

    const char *mount_point = it->part.volume->mount_point;
    struct statvfs status;
    if (statvfs(mount_point, &status))
        return 0;
    uint64_t spare = MIN_OF((uint64_t)status.f_blocks * status.f_frsize / 100, ROOM_MAX_BYTES);
    uint64_t needed = spare + ROOM_STEP_BYTES;
    if ((uint64_t)status.f_bavail * status.f_frsize >= needed)
        return 0;

    /* What the recycle bin would give up counts as free. */
    uint64_t available;
    if (recycle_available_bytes(mount_point, &available) || available >= needed)
        return 0;

    return site_fail(it->site, -ENOSPC, "volume %s: %s; this cycle needs more than %llu MiB",
                     volume_ref_title(it->part.volume), bot_strerror(-ENOSPC),
                     (unsigned long long)before >> 20);
}

/* Writes the first 'length' bytes of it->raw to the open file. */
static int
write_raw(struct receiving *it, uint64_t offset, size_t length)
{
    const struct site_changes *changes = &it->changes;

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

/* Gives the marked sectors of it->raw the base's content.  Returns whether that has altered any. */
static bool
keep_unchanged(struct receiving *it, const struct site_unchanged *marks, uint64_t offset,
               size_t length)
{
    struct byte_span kept = site_base_keep(&it->base_file, marks, it->raw, offset, length);
    span_widen(&it->differing, kept);
    return kept.begin != kept.end;
}

/* Puts the content of "data" or "zero" into it->raw.  Returns NULL, or what is malformed. */
static const char *
decode(struct receiving *it, const json_t *message, size_t length)
{
    if (is_op(message, "zero")) {
        memset(it->raw, 0, length);
        return NULL;
    }

    size_t size;
    uint8_t *stored = site_link_data(it->link, &size);
    return site_wire_data(it->codec, message, stored, size, it->raw, length);
}

/* Handles "data" and "zero". */
static int
write_range(struct receiving *it, const json_t *message)
{
    const struct site_changes *changes = &it->changes;
    uint64_t limit = MIN_OF(changes->size, it->summed * BACKUP_BLOCK_BYTES);
    uint64_t offset = 0;
    size_t length = 0;
    struct site_unchanged marks;
    const char *wrong = site_wire_range(message, limit, &offset, &length);
    if (!wrong)
        wrong = site_wire_unchanged(message, length, &marks);
    if (!wrong)
        wrong = decode(it, message, length);
    if (wrong)
        return malformed(it, wrong);

    bool is_altered = keep_unchanged(it, &marks, offset, length);
    if (is_op(message, "zero") && !is_altered) {
        if (fallocate(changes->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset,
                      (off_t)length))
            return site_fail_at(it->site, -errno, changes->file);
        return 0;
    }

    int error = check_room(it, length);
    if (error)
        return error;
    return write_raw(it, offset, length);
}

/* Handles "difference". */
static int
send_difference(struct receiving *it)
{
    json_t *answer = json_pack("{s:o*}", "range", site_wire_span_encode(it->differing));
    return site_link_send(it->link, answer, NULL, 0);
}

/* --- a point ---------------------------------------------------------------------------------- */

/* Adds a file that the replica lacks to it->outside, if its volume maps to another one than the
 * folder's.  Otherwise it is created in the folder. */
static int
place_new_file(struct receiving *it, const json_t *file)
{
    const struct site_folder *folder = &it->replica.folder;

    /* The replica may have the file on a volume that is not available. */
    int error = site_folder_check_volumes(folder);
    if (error)
        return error;

    json_auto_t *mapped = site_map_volume(it->site->pairing.json, rpc_args_text(file, "volume"));
    const char *label = json_string_value(mapped);
    if (!label || site_volume(it->site, label) == folder->volume)
        return 0;

    struct site_folder guest, part;
    site_folder_of_guest(&guest, it->site, folder->volume, "", it->replica.uuid);
    error = site_folder_part(&guest, label, &part);
    if (error)
        return error;

    /* A name that a disk has left behind in disks/UUID would be in the way of a failover. */
    const char *name = json_str(file, "name");
    char path[PATH_MAX];
    if (access(site_folder_path(&part, name, path), F_OK))
        json_object_set(it->outside, name, mapped);
    return 0;
}

/* Makes it->outside say where each of it->files is, or will be. */
static int
place_files(struct receiving *it)
{
    int error = it->is_imagined ? 0 : site_stay_restore(&it->replica);
    if (error)
        return error;

    json_auto_t *present = NULL;
    error = site_folder_files(&it->replica.folder, &present);
    if (error)
        return error;
    error = site_folder_outside(&it->replica.folder, &it->outside);
    if (error)
        return error;

    size_t count = json_array_size(present);
    const json_t *file;
    size_t i;
    json_array_foreach(it->files, i, file) {
        if (json_array_has_text(present, json_str(file, "name")))
            continue;
        error = place_new_file(it, file);
        if (error)
            return error;
        count++;
    }

    if (count > FOLDER_FILES_MAX)
        return site_fail(it->site, -E2BIG, "the replica's points have more than %d files",
                         FOLDER_FILES_MAX);
    return 0;
}

/* Writes the record: the newest point has the guest's writes up to 'current_ms'. */
static int
note(struct receiving *it, json_int_t current_ms)
{
    json_int_t theirs = site_wire_generation(json_object_get(it->request, "generation"));
    json_int_t generation = MAX_OF(theirs, json_number(it->replica.record, "generation"));

    json_t *changes = json_pack("{s:s, s:I, s:I, s:I}", "guest", json_str(it->request, "guest"),
                                "generation", generation, "rpo_ms",
                                json_number(it->request, "rpo_ms"), "current_ms", current_ms);
    return site_replica_note(&it->replica, changes);
}

static int
create_folder(struct receiving *it)
{
    int error = note(it, 0);
    if (error)
        return error;

    const char *path = it->replica.folder.path;
    error = mkdir(path, 0750) ? -errno : file_sync_folder_of(path);
    return site_fail_at(it->site, error, path);
}

/* Makes the replica's files ready to be written. */
static int
prepare_folder(struct receiving *it)
{
    struct site_replica *replica = &it->replica;
    if (!replica->exists)
        return create_folder(it);

    int error = MUTATE(CYCLE_IN_USE) ? 0 : site_folder_check_unused(&replica->folder);
    if (error)
        return error;
    return site_finish_rollback(replica);
}

/* Makes it->point from a valid "begin", without the keys that the other site must not set. */
static int
make_point(struct receiving *it, const json_t *message)
{
    json_auto_t *names = json_array();
    json_auto_t *raw = json_array();
    const json_t *file;
    size_t i;
    json_array_foreach(it->files, i, file) {
        json_array_append(names, json_object_get(file, "name"));
        if (json_flag(file, "raw"))
            json_array_append(raw, json_object_get(file, "name"));
    }

    const char *theirs = json_str(message, "conf");
    CLEANUP_FREE char *conf = strdup(theirs);
    if (!conf)
        return site_fail(it->site, -ENOMEM, "out of memory");

    struct target_error *why = &it->site->job->why;
    int error = site_definition_check(conf, it->replica.uuid, names, why);
    if (error)
        return error;
    json_auto_t *dropped = json_array();
    error = site_definition_accept(&conf, it->site->pairing.json, dropped, why);
    if (error)
        return error;

    it->point = site_point_new(&it->replica.folder, SITE_RECEIVED, json_str(message, "point"), conf,
                               names);
    if (!it->point)
        return site_fail(it->site, -ENOMEM, "out of memory");

    json_t *facts = site_point_facts(it->point);
    json_object_update_new(facts,
                           json_pack("{s:b, s:O, s:O}", "running", json_flag(message, "running"),
                                     "raw", raw, "dropped", dropped));
    json_object_set(facts, "group", json_object_get(message, "group"));
    json_object_set_new(it->replica.record, "left_out", site_left_out(theirs, dropped));
    return 0;
}

/* Whether the sender's guest has been in the state of 'newest'.  'message' is "begin". */
static bool
descends_from(const struct receiving *it, const json_t *newest, const json_t *message)
{
    if (!it->base)
        return false;
    return it->base == newest || json_says(message, "successor", site_point_id(newest));
}

/* A guest that was restored, or whose LUN was reverted, may be older than its replica.  The newest
 * point is then the only copy of its last writes, and must not expire. */
static int
keep_abandoned_state(struct receiving *it, const json_t *message)
{
    json_t *newest = json_array_get(it->replica.points, 0);
    if (!newest || site_point_kind(newest) == SITE_KEPT || descends_from(it, newest, message))
        return 0;

    size_t kept = 0;
    const json_t *point;
    size_t i;
    json_array_foreach(it->replica.points, i, point)
        kept += site_point_kind(point) == SITE_KEPT;
    if (kept >= KEPT_POINTS_MAX)
        return site_fail(it->site, BOT_EREFUSED,
                         "the replica has %d kept points, and needs another; there, delete one "
                         "with: botella site remove %s %s --at POINT",
                         KEPT_POINTS_MAX, it->site->name, it->replica.uuid);

    json_object_set_new(it->answer, "kept", json_string(site_point_id(newest)));
    return site_point_keep(&it->replica.folder, newest);
}

/* Handles "begin". */
static int
begin_point(struct receiving *it, const json_t *message)
{
    const char *wrong = site_wire_check_begin(message);
    if (wrong)
        return malformed(it, wrong);
    if (site_point_find(it->replica.points, json_str(message, "point")))
        return malformed(it, "the point exists");

    it->files = json_incref(json_object_get(message, "files"));
    int error = place_files(it);
    if (error)
        return error;
    error = make_point(it, message);
    if (error || it->is_imagined)
        return error;

    error = prepare_folder(it);
    if (error)
        return error;
    return keep_abandoned_state(it, message);
}

/* Follows "pin" of "commit" or "current", if it is there.  The pinned point is the one that was the
 * newest when the sender began to ask for it, so a sender can pin no more than one. */
static int
follow_pin(struct receiving *it, const json_t *message)
{
    if (!json_object_get(message, "pin"))
        return 0;

    const struct site_folder *folder = &it->replica.folder;
    bool is_wanted = json_flag(message, "pin");
    json_t *point;
    size_t i;
    json_array_foreach(it->replica.points, i, point)
        if (site_point_is_pinned(point))
            return is_wanted ? 0 : site_point_pin(folder, point, false);

    json_t *newest = json_array_get(it->replica.points, 0);
    return is_wanted && newest ? site_point_pin(folder, newest, true) : 0;
}

/* Deletes the points that have expired (keep.h), except for a pinned one and the newest that its
 * group shares. */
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
    if (!times_ms)
        return site_fail(it->site, -ENOMEM, "out of memory");
    json_array_foreach(expiring, i, point)
        times_ms[i] = site_point_clock_ms(point);

    int64_t keep_ms = (int64_t)site_keep_ms(it->site->pairing.json);
    json_array_foreach(expiring, i, point) {
        if (point == shared || site_point_is_pinned(point) ||
            site_keeps(times_ms, count, i, backup_wall_ms(), keep_ms))
            continue;
        int error = site_point_forget(folder, point);
        if (error)
            return error;
    }

    return site_folder_sweep(folder, json_array_get(it->replica.points, 0));
}

/* Undoes a cycle that did not fit, and prunes, since old points may be what fills the volume.
 * Keeps job->why. */
static void
give_space_back(struct receiving *it)
{
    const json_t *newest = json_array_get(it->replica.points, 0);
    const json_t *path;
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
commit(struct receiving *it, const json_t *message)
{
    const struct site_folder *folder = &it->replica.folder;
    int error = close_file(it);
    if (error)
        return error;
    it->is_committing = true;
    if (it->begun != json_array_size(it->files))
        return malformed(it, "a file is missing");
    error = follow_pin(it, message);
    if (error)
        return error;

    json_object_set_new(site_point_facts(it->point), "time_ms", json_integer(it->instant_ms));
    error = site_point_take(folder, it->point);
    if (error)
        return error;
    error = site_point_save(folder, it->point, it->replica.points);
    if (error)
        return error;
    error = note(it, it->instant_ms);
    if (error)
        return error;

    if (!it->replica.points)
        it->replica.points = json_array();
    json_array_insert(it->replica.points, 0, it->point);
    return prune(it);
}

/* Handles a message between "begin" and "commit". */
static int
receive_content(struct receiving *it, const json_t *message)
{
    if (is_op(message, "data") || is_op(message, "zero"))
        return write_range(it, message);
    if (is_op(message, "file"))
        return next_file(it, message);
    if (is_op(message, "more") && it->summed < it->blocks)
        return send_sums(it);
    if (is_op(message, "difference"))
        return send_difference(it);
    return malformed(it, "unknown operation");
}

static int
receive_point(struct receiving *it, const json_t *message)
{
    int error = begin_point(it, message);
    if (error)
        return error;

    for (;;) {
        error = site_link_receive(it->link, &message);
        if (error)
            return error;
        if (is_op(message, "commit"))
            return commit(it, message);

        error = receive_content(it, message);
        if (error)
            return error;
    }
}

/* --- the cycle -------------------------------------------------------------------------------- */

/* Whether a replica may be created.  'volume' is the one with this 'label', or NULL. */
static int
check_new(struct receiving *it, const char *label, const struct volume_ref *volume)
{
    const struct site *site = it->site;
    int error = site_census_check_room(site);
    if (error)
        return error;
    error = site_check_no_guest(site, it->replica.uuid);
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
lock_replica(struct receiving *it)
{
    struct site_replica *replica = &it->replica;
    struct target_error *why = &it->site->job->why;

    /* Not even the lock files of a new replica may draw on the volume's reserve. */
    if (!replica->exists) {
        int error = room_check(replica->folder.volume->mount_point, 0, why->text, sizeof why->text);
        if (error)
            return error;
    }

    return it->is_imagined ? 0 : site_replica_lock(replica, SITE_LOCK_WAIT_MS);
}

/* Finds and locks the replica of the request, or the place for a new one. */
static int
open_replica(struct receiving *it)
{
    const struct site *site = it->site;
    struct site_replica *replica = &it->replica;
    const char *wrong = site_wire_check_cycle(it->request);
    if (wrong)
        return malformed(it, wrong);
    if (!json_object_get(it->request, "volume"))
        return site_refuse_release(site);

    json_auto_t *mapped = site_map_volume(site->pairing.json, rpc_args_text(it->request, "volume"));
    const char *label = mapped ? json_string_value(mapped) : site->pairing.volume;
    const struct volume_ref *volume = site_volume(site, label ? label : "");
    int error = site_replica_find(site, json_str(it->request, "uuid"), volume, replica);
    if (error)
        return error;

    if (replica->folder.volume) {
        error = lock_replica(it);
        if (error)
            return error;
    }

    /* A replica on another volume may have vanished before it was locked. */
    if (!replica->exists) {
        error = check_new(it, label, replica->folder.volume == volume ? volume : NULL);
        if (error)
            return error;
    }

    if (it->link)
        site_link_watch(it->link, site_replica_is_wanted, replica);
    return 0;
}

/* Returns the first of the sender's points that the replica has too, or NULL. */
static const json_t *
find_base(const struct receiving *it)
{
    const json_t *id;
    size_t i;
    json_array_foreach(json_object_get(it->request, "points"), i, id) {
        const json_t *point = site_point_find(it->replica.points, json_string_value(id));
        if (point)
            return point;
    }
    return NULL;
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

/* Handles "current". */
static int
confirm_newest(struct receiving *it, const json_t *message)
{
    int error = follow_pin(it, message);
    if (error)
        return error;
    return note(it, it->instant_ms);
}

static int
run(struct receiving *it)
{
    int error = open_replica(it);
    if (error)
        return error;

    it->base = find_base(it);
    bool newest = is_whole_newest(it);
    json_int_t age_ms = MAX_OF(json_number(it->request, "age_ms"), 0LL);
    it->instant_ms = backup_wall_ms() - MIN_OF(age_ms, AGE_MAX_MS);

    json_t *base_id = json_object_get(site_point_facts(it->base), "point");
    json_t *answer = json_pack("{s:O*, s:b, s:b}", "base", base_id, "newest", newest, "volumes",
                               true);
    const json_t *message;
    error = site_link_ask(it->link, answer, &message);
    if (error)
        return error;

    if (is_op(message, "current") && newest)
        return confirm_newest(it, message);
    if (is_op(message, "begin"))
        return receive_point(it, message);
    return malformed(it, "no point");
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
    if (!it)
        return site_fail(site, -ENOMEM, "out of memory");
    it->codec = backup_codec_new(NULL);
    if (!it->codec)
        return site_fail(site, -ENOMEM, "out of memory");

    json_auto_t *answer = json_object();
    it->site = site;
    it->link = link;
    it->answer = answer;
    it->changes.fd = -1;
    it->base_file.fd = -1;
    it->created = json_array();
    it->request = json_incref((json_t *)request);

    int error = run(it);

    site_link_watch(link, NULL, NULL);
    scope_close(&it->changes.fd);
    site_changes_clear(&it->changes);
    site_base_close(&it->base_file);
    if (error == -ENOSPC)
        give_space_back(it);

    json_decref(it->created);
    site_replica_clear(&it->replica);
    backup_codec_free(it->codec);
    json_decref(it->request);
    json_decref(it->files);
    json_decref(it->outside);
    json_decref(it->point);

    if (error)
        return error;
    return site_link_send(link, json_incref(answer), NULL, 0);
}
