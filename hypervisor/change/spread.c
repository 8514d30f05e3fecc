/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Lists, creates, compares and deletes snapshots across volumes; spread.h has the protocol. */
#include "hypervisor/change/spread.h"

#include "base/clock.h"
#include "base/read_batch.h"
#include "base/room.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/change/move.h"
#include "hypervisor/files/guest_folder.h"

#include <errno.h>
#include <string.h>

#define RANGES_MAX 8192 /* in one answer */

int
spread_run(struct change *change, const struct spread_call *call, json_t **ret_result)
{
    SPREAD(spread, change);
    spread.call = *call;
    spread.result = json_object();

    op_forget(&change->op);
    int error = call->run(&spread);
    if (!call->is_held)
        change_let_go(change);
    if (error)
        return error;

    op_forget(&change->op);
    if (ret_result)
        *ret_result = json_incref(spread.result);
    return 0;
}

static void
set_result(struct spread *spread, json_t *result)
{
    json_decref(spread->result);
    spread->result = result;
}

int
spread_pass(struct spread *spread)
{
    const struct spread_call *call = &spread->call;
    struct change *change = spread->change;
    json_t *args = json_pack("{s:s, s:s*, s:s*, s:s*, s:O*, s:o*}", "guest", change->name,
                             "snapshot", call->snapshot, "to", call->to, "file", call->file,
                             "offset", call->offset, "space", call->measures ? json_true() : NULL);

    json_t *result = NULL;
    int error = change_volume_call(change, change->volume, call->verb, args, &result);
    if (!error)
        set_result(spread, result);
    return error;
}

void
spread_report(struct spread *spread, const json_t *parts)
{
    json_t *names = json_array();
    const json_t *part;
    size_t i;

    json_array_foreach(parts, i, part)
        json_array_append_new(names,
                              guest_snapshot_file(spread_volume_of(part), json_str(part, "file")));
    json_object_set_new(spread->result, "files", names);
}

int
spread_call_list(struct spread *spread)
{
    int error = spread_open(spread);
    if (error)
        return error;

    error = spread->index ? spread_scan(spread) : spread_pass(spread);
    if (error)
        return error;
    if (spread->index)
        set_result(spread, json_incref(spread->list));

    for (size_t i = json_array_size(spread->result); i-- > 0;)
        if (guest_snapshot_is_temporary(json_str(json_array_get(spread->result, i), "snapshot")))
            json_array_remove(spread->result, i);
    return 0;
}

/* --- create ----------------------------------------------------------------------------------- */

json_t *
spread_disks(const struct spread *spread)
{
    json_t *disks = json_array();

    for (unsigned n = 0; spread->defined && n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &spread->change->conf.disks[n];
        bool is_elsewhere = disk->present && disk->volume[0] && !disk->lun[0];
        if (!is_elsewhere || (spread->call.for_backup && !disk->backup))
            continue;

        json_t *part = json_pack("{s:s, s:s}", "file", disk->file, "volume", disk->volume);
        if (json_array_append_new(disks, part)) {
            json_decref(disks);
            return NULL;
        }
    }
    return disks;
}

int
spread_check_disks(const struct spread *spread, const json_t *disks, const char *advice)
{
    struct change *change = spread->change;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &change->conf.disks[n];
        if (disk->present && disk->volume[0] && json_find(disks, "volume", disk->volume) &&
            !spread_mount(change, disk->volume))
            return op_fail(&change->op, BOT_EREFUSED,
                           "disk.%u is on volume %s, which is not mounted for writing on this "
                           "host, or is in another zone%s",
                           n, disk->volume, advice);
    }
    return 0;
}

/* A snapshot knows its files by their names, which a move keeps. */
static int
check_names(struct change *change, const json_t *disks)
{
    const json_t *disk;
    size_t i;
    json_array_foreach(disks, i, disk) {
        const char *file = json_str(disk, "file");
        if (json_find(disks, "file", file) != disk || !guest_folder_lacks(change->folder, file))
            return op_fail(&change->op, BOT_EREFUSED,
                           "two of its files on different volumes are named %s: rename one", file);
    }
    return 0;
}

/* Takes the journal's snapshot of the guest's folder, and appends its parts to 'taken'. */
static int
take_own(struct change *change, const json_t *journal, json_t *taken)
{
    CLEANUP_JSON json_t *result = NULL;
    json_t *name;
    size_t i;

    int error = change_volume_call(change, change->volume, "snapshot.create",
                                   json_pack("{s:s, s:s, s:O}", "guest", change->name, "snapshot",
                                             json_str(journal, "snapshot"), "created_ns",
                                             json_object_get(journal, "created_ns")),
                                   &result);

    json_array_foreach(json_object_get(result, "files"), i, name)
        if (json_array_append_new(taken, json_pack("{s:O}", "file", name)))
            return -ENOMEM;

    if (error != -ENOENT)
        return error;
    op_forget(&change->op); /* its folder has no files */
    return 0;
}

/* Does the same for those of 'disks' that are on the volume 'label'. */
static int
take_on(struct change *change, const json_t *journal, const char *label, const json_t *disks,
        json_t *taken)
{
    CLEANUP_JSON json_t *paths = json_array();
    json_t *disk;
    size_t i;

    json_array_foreach(disks, i, disk) {
        if (strcmp(spread_volume_of(disk), label) != 0)
            continue;
        if (json_array_append_new(paths, spread_path(change, disk)) ||
            json_array_append(taken, disk))
            return -ENOMEM;
    }

    return change_volume_call(change, spread_mount(change, label), "snapshot.create",
                              json_pack("{s:O, s:s, s:O}", "paths", paths, "snapshot",
                                        json_str(journal, "snapshot"), "created_ns",
                                        json_object_get(journal, "created_ns")),
                              NULL);
}

/* A QEMU that has crashed is restarted, and would write between two parts. */
static int
still_paused_step(struct change *change, void *arg)
{
    const struct guest *guest = change_guest(change);
    (void)arg;
    if (guest && guest->machine.state == GUEST_PAUSED)
        return 0;
    return op_fail(&change->op, -EAGAIN, "it was stopped or restarted meanwhile; try again");
}

static int
take_all(struct spread *spread, const json_t *disks, json_t *taken)
{
    struct change *change = spread->change;
    const json_t *label;
    size_t i;
    bool pauses = change->live && !spread->call.is_held;

    int error = pauses ? move_pause(change) : 0;
    move_reached(change, "snapshot.paused");
    if (!error)
        error = take_own(change, spread->journal, taken);

    json_array_foreach(json_object_get(spread->journal, "volumes"), i, label) {
        move_reached(change, "snapshot.part");
        if (!error)
            error = take_on(change, spread->journal, json_string_value(label), disks, taken);
    }
    move_reached(change, "snapshot.taken");

    if (error || !pauses)
        return error;
    return change_call(change, still_paused_step, NULL);
}

int
spread_take(struct spread *spread, const json_t *disks, json_t *taken)
{
    struct change *change = spread->change;
    bool ran = false, resume = false;
    int error = spread->call.is_held ? 0 : move_hold(change, &ran, &resume);
    if (error)
        return error;

    json_object_set_new(spread->journal, "resume", json_boolean(resume));
    json_object_set_new(spread->journal, "created_ns", json_integer(clock_wall_ns()));
    error = spread_write_journal(spread);

    uint64_t began_ns = clock_now_ns();
    if (!error)
        error = take_all(spread, disks, taken);

    /* The guest is resumed after a failure too. */
    int resume_error = spread->call.is_held ? 0 : move_resume(change, resume);
    change->unfinished = resume_error != 0;

    json_object_set_new(spread->result, "held_ns",
                        json_integer(resume ? (json_int_t)(clock_now_ns() - began_ns) : 0));
    move_reached(change, "snapshot.resumed");
    return error ? error : resume_error;
}

/* An undo deletes by name, so it must not meet a snapshot that was there before. */
static int
check_unused_name(struct spread *spread, const char *name, const json_t *disks)
{
    struct change *change = spread->change;
    CLEANUP_JSON json_t *labels = spread_volumes(disks);

    int error = snapshot_index_add(change->folder, labels, 0);
    if (error)
        return error;
    error = spread_scan(spread);
    if (error)
        return error;

    const json_t *part = json_find(spread->parts, "snapshot", name);
    if (!part)
        return 0;

    CLEANUP_JSON json_t *path = spread_path(change, part);
    return op_fail(&change->op, -EEXIST, "its file %s has a snapshot %s already",
                   json_string_value(path), name);
}

static int
save_record(struct spread *spread, const char *name)
{
    struct change *change = spread->change;
    const struct guest_snapshot snapshot = spread_snapshot(change, name);
    int error = guest_snapshot_save(&snapshot, json_object_get(spread->result, "files"));
    move_reached(change, "snapshot.recorded");
    if (error)
        return op_fail(&change->op, error, "the list of its files cannot be saved: %s",
                       bot_strerror(error));
    return 0;
}

/* Gets the guest and makes the journal, unless something is in the way of the snapshot. */
static int
begin_create(struct spread *spread, const char *name, const json_t *disks)
{
    struct change *change = spread->change;
    char why[GUEST_WHY_SIZE];

    /* A lack of space is found here, before the guest is paused. */
    if (!guest_snapshot_is_backup_base(name) && room_check(change->volume, 0, why, sizeof why))
        return op_fail(&change->op, -ENOSPC, "%s", why);
    int error = spread_check_disks(spread, disks, "; --partial leaves out other volumes");
    if (error)
        return error;

    error = spread_begin(spread, "create", name, disks);
    if (error)
        return error;

    error = check_names(change, disks);
    if (error)
        return error;
    return check_unused_name(spread, name, disks);
}

int
spread_call_create(struct spread *spread)
{
    struct change *change = spread->change;
    const char *name = spread->call.snapshot;

    if (guest_snapshot_is_temporary(name))
        return op_fail(&change->op, -EINVAL, "the snapshot name %s is reserved", name);

    int error = spread_prepare(spread);
    if (error)
        return error;

    if (spread->call.partial)
        return spread_pass(spread);

    read_batch_begin(change->volume);
    read_batch_guest(change->volume, change->name);
    spread_read_definition(spread);
    read_batch_end(change->volume);

    CLEANUP_JSON json_t *disks = spread_disks(spread);
    if (!disks)
        return -ENOMEM;
    if (!json_array_size(disks))
        return spread_pass(spread);

    error = begin_create(spread, name, disks);
    if (error)
        return error;

    CLEANUP_JSON json_t *taken = json_array();
    error = spread_take(spread, disks, taken);
    spread_report(spread, taken);
    if (!error)
        error = save_record(spread, name);
    if (!error)
        error = spread_remove_journal(spread);
    return error ? spread_end(spread, error) : 0;
}

/* --- delete ----------------------------------------------------------------------------------- */

int
spread_call_delete(struct spread *spread)
{
    struct change *change = spread->change;
    const char *name = spread->call.snapshot;
    const json_t *snapshot = NULL;

    int error = spread_prepare(spread);
    if (error)
        return error;
    if (!spread->index)
        return spread_pass(spread);

    /* The next backup deletes what is left of its base, so that needs no journal. */
    if (guest_snapshot_is_backup_base(name) && json_find(spread->parts, "snapshot", name))
        return spread_delete(spread, name);

    error = spread_find(spread, name, &snapshot);
    if (error)
        return error;

    CLEANUP_JSON json_t *files = json_incref(json_object_get(snapshot, "files"));
    if (spread_is_plain(files) && json_array_size(files))
        return spread_pass(spread);

    spread_report(spread, files);
    if (spread->journal) /* of a rollback, which may need the space */
        return spread_delete(spread, name);

    error = spread_begin(spread, "delete", name, files);
    if (error)
        return error;
    error = spread_write_journal(spread);
    if (error && error != -ENOSPC) /* a full volume must not prevent it */
        return error;

    op_forget(&change->op);
    error = spread_delete(spread, name);
    if (error)
        return error;
    return spread_remove_journal(spread);
}

/* --- diff ------------------------------------------------------------------------------------- */

/* Cuts the ranges of 'diff' to '*room', and takes them off it.  '*room' never becomes 0: every file
 * keeps at least one range, so that its caller makes progress. */
static void
fit(json_t *diff, size_t *room)
{
    json_t *ranges = json_object_get(diff, "ranges");

    if (json_array_size(ranges) > *room)
        json_object_set(diff, "next", json_array_get(json_array_get(ranges, *room), 0));
    while (json_array_size(ranges) > *room)
        json_array_remove(ranges, json_array_size(ranges) - 1);

    *room -= MIN_OF(json_array_size(ranges), *room - 1);
}

int
spread_call_diff(struct spread *spread)
{
    struct change *change = spread->change;
    const char *name = spread->call.snapshot;
    const char *only = spread->call.file;
    const json_t *file;
    size_t i, room = RANGES_MAX;

    int error = spread_open(spread);
    if (!error && spread->index)
        error = spread_scan(spread);
    if (error)
        return error;
    const json_t *files = json_object_get(json_find(spread->list, "snapshot", name), "files");
    if (!files)
        return spread_pass(spread);

    set_result(spread, json_array());
    json_array_foreach(files, i, file) {
        CLEANUP_JSON json_t *diffs = NULL;
        if (only && !json_says(file, "file", only))
            continue;

        error = spread_call_part(change, file, "snapshot.diff",
                                 json_pack("{s:s, s:s*, s:I}", "snapshot", name, "to",
                                           spread->call.to, "offset",
                                           json_integer_value(spread->call.offset)),
                                 &diffs);
        if (error)
            return error;

        fit(json_array_get(diffs, 0), &room);
        if (json_array_extend(spread->result, diffs))
            return -ENOMEM;
    }
    return 0;
}
