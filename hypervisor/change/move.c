/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella disk move and botella move; move.h has the protocol. */
#include "hypervisor/change/move.h"

#include "base/changes.h"
#include "base/clock.h"
#include "base/debug_stop.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/files/guest_folder.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define TELL_MS 250
#define BANDWIDTH_MIN (64U << 10)

static int
reached_step(struct change *change, void *place)
{
    debug_stop_here(change->changes->host->run_directory, place);
    return 0;
}

void
move_reached(struct change *change, const char *place)
{
    (void)change_call(change, reached_step, (void *)place);
}

int
move_tell(struct change *change, const struct move *move, struct move_meter *meter, uint64_t more)
{
    if (change->op.cancelled)
        return op_fail(&change->op, -ECANCELED, "the move was cancelled; nothing has changed");
    if (meter->told_ms > clock_now_ms() - TELL_MS)
        return 0;

    meter->told_ms = clock_now_ms();
    const char *activity = meter->compares ? "checking the copy on" : "copying to";
    uint64_t done = MIN_OF(meter->done + more, meter->total);
    double percent = meter->total ? 100.0 * (double)done / (double)meter->total : 0.0;
    op_progress(&change->op,
                json_pack("{s:o, s:f, s:I, s:I}", "text",
                          json_sprintf("%s volume %s", activity, move->to), "percent", percent,
                          "done_bytes", (json_int_t)done, "total_bytes", (json_int_t)meter->total));
    return 0;
}

int
move_pace(struct change *change, const struct move *move, struct move_meter *meter,
          uint64_t began_ms, uint64_t bytes)
{
    uint64_t until_ms = began_ms + (meter->bandwidth ? bytes * 1000 / meter->bandwidth : 0);
    for (;;) {
        int error = move_tell(change, move, meter, 0);
        if (error)
            return error;

        uint64_t now_ms = clock_now_ms();
        if (now_ms >= until_ms)
            return 0;
        clock_sleep_ms(MIN_OF(until_ms - now_ms, (uint64_t)CHANGE_POLL_MS));
    }
}

int
move_need_record(struct change *change)
{
    if (change->live || change->has_record)
        return 0;

    int error = change_record(change, change->volume, CHANGE_RECORD_CREATE);
    if (!error)
        error = change_record(change, change->volume, CHANGE_RECORD_TAKE);
    change->has_record = !error;
    return error;
}

/* For a guest of an older release, only run.json shows that it has used its disks, and that file
 * does not survive the move.  So the disks are marked now. */
static void
mark_disks(struct change *change)
{
    CLEANUP_FREE struct guest_conf *last = guest_folder_last_started(change->folder);
    if (!last)
        return;

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (guest_folder_check_disk(change->folder, last, n, NULL, 0))
            return;
    guest_folder_mark_disks(change->folder, last);
}

static int
make_folder(struct change *change, const struct move *move)
{
    char path[CHANGE_PATH_SIZE];
    struct stat st;

    if (!move_folder_path(change, move->to, GUEST_CONF_NAME, path))
        return -ENODEV;

    if (stat(change->folder, &st))
        return change_fail_errno(change, change->folder);
    int error = change_make_folders(change, path, st.st_mode & 0777);
    if (error)
        return error;

    if (chown(move_folder_path(change, move->to, "", path), st.st_uid, st.st_gid))
        return change_fail_errno(change, path);
    return 0;
}

static int
create_item(struct change *change, struct move *move, unsigned i)
{
    struct move_item *item = &move->items[i];

    int error = move_stamp(change, move, i, false);
    if (!error)
        error = move_create(change, move, i);
    if (!error)
        error = move_stamp(change, move, i, true);

    /* The guest goes on writing to a file in use, so only the inodes can be compared later. */
    if (move_is_in_use(item))
        item->original.mtime_ns = item->copy.mtime_ns = 0;
    return error;
}

/* The journal gets the inodes before the copies get data, so an undo knows its own files. */
static int
create_all(struct change *change, struct move *move)
{
    int error = move->whole ? make_folder(change, move) : 0;
    if (error)
        return error;

    for (unsigned i = 0; i < move->count; i++) {
        error = create_item(change, move, i);
        if (error)
            return error;
    }
    return move_journal_write(change, move);
}

static int
copy_idle_item(struct change *change, struct move *move, unsigned i, struct move_meter *meter)
{
    int error;
    if (move->items[i].history)
        error = move_history_copy(change, move, i, meter);
    else
        error = move_copy(change, move, i, meter);
    if (error)
        return error;

    error = move_flush(change, move, i);
    if (error)
        return error;
    return move_stamp(change, move, i, true);
}

/* Copies the files that the guest does not use, and starts QEMU's mirrors. */
static int
begin_copying(struct change *change, struct move *move, struct move_meter *meter)
{
    int error = create_all(change, move);
    if (error)
        return error;

    for (unsigned i = 0; i < move->count; i++) {
        if (move_is_in_use(&move->items[i]))
            continue;
        error = copy_idle_item(change, move, i, meter);
        if (error)
            return error;
    }

    if (!change->live)
        return 0;
    return move_mirror_start(change, move, meter->bandwidth);
}

static int
flush_items_in_use(struct change *change, const struct move *move)
{
    int error = 0;
    for (unsigned i = 0; !error && i < move->count; i++)
        if (move_is_in_use(&move->items[i]))
            error = move_flush(change, move, i);
    return error;
}

static int
copy_all(struct change *change, struct move *move, struct move_meter *meter,
         struct move_suspects *ret_suspects)
{
    int error = begin_copying(change, move, meter);
    move_reached(change, "move.copy");
    if (error)
        return error;

    if (change->live) {
        error = move_mirror_wait(change, move, meter, false);
        if (error)
            return error;
    }
    error = move_compare(change, move, meter, ret_suspects);
    if (error)
        return error;
    error = move_exports_copy(change, move, meter);
    if (error)
        return error;

    /* Most of the flush happens here, while the guest still runs. */
    return flush_items_in_use(change, move);
}

/* Takes the guest's lock again, and checks or copies what may have changed without it. */
static int
prepare_switch(struct change *change, struct move *move, struct move_meter *meter)
{
    int error = change_lock(change);
    if (error)
        return error;

    error = move_check_plan(change, move);
    if (error)
        return error;
    error = move_check_unused(change, move);
    if (error)
        return error;

    error = move_history_finish(change, move, meter);
    if (error)
        return error;
    if (move->whole) {
        error = move_records_copy(change, move);
        if (error)
            return error;
    }

    return move_tell(change, move, meter, meter->total);
}

/* Pauses the guest, and makes the copies of the files that it uses equal and durable. */
static int
pause_and_finish(struct change *change, struct move *move, struct move_meter *meter)
{
    int error = move_exports_disconnect(change, move);
    if (error)
        return error;
    if (change->live) {
        error = move_pause(change);
        if (error)
            return error;
    }

    error = move_exports_finish(change, move);
    if (error)
        return error;
    if (change->live) {
        error = move_mirror_start_history(change, move);
        if (error)
            return error;
        error = move_mirror_wait(change, move, meter, true);
        if (error)
            return error;
    }

    return flush_items_in_use(change, move);
}

static int
switch_over(struct change *change, struct move *move, struct move_meter *meter,
            const struct move_suspects *suspects, uint64_t *ret_paused_ms)
{
    int error = prepare_switch(change, move, meter);
    if (error)
        return error;
    error = move_hold(change, &move->restart, &move->resume);
    if (error)
        return error;

    move->phase = MOVE_SWITCHING;
    error = move_journal_write(change, move);
    *ret_paused_ms = clock_now_ms();
    if (!error)
        error = pause_and_finish(change, move, meter);
    move_reached(change, "move.paused");
    if (error)
        return error;

    error = move_check_equal(change, move);
    if (error)
        return error;
    error = move_compare_suspects(change, move, suspects);
    if (error)
        return error;
    return move_commit(change, move);
}

/* The guest appears on the destination before its originals are deleted, and nothing may change it
 * in between. */
static int
lock_destination(struct change *change, const struct move *move, struct guest_lock **ret_lock)
{
    char why[GUEST_WHY_SIZE];
    const char *to = move_mount(change, move->to);
    if (!to)
        return -ENODEV;

    int error = guest_lock(to, change->name, ret_lock, why, sizeof why);
    return error ? op_fail(&change->op, error, "%s", why) : 0;
}

static int
begin_journal(struct change *change, const struct move *move)
{
    int error = move_need_record(change);
    if (error)
        return error;

    if (!move->whole) {
        error = move_records_note(change, move);
        if (error)
            return error;
    }
    return move_journal_write(change, move);
}

static int
carry_out(struct change *change, struct move *move, struct move_meter *meter)
{
    char why[sizeof change->op.why];
    CLEANUP_GUEST_UNLOCK struct guest_lock *destination = NULL;
    struct move_suspects suspects = { .count = 0 };
    uint64_t paused_ms = 0, resumed_ms = 0;

    int error = begin_journal(change, move);
    if (error)
        return error;
    op_progress(&change->op, json_pack("{s:{s:s}}", "begun", "guest", change->name));
    mark_disks(change);
    change_unlock(change);

    error = copy_all(change, move, meter, &suspects);
    if (!error && move->whole)
        error = lock_destination(change, move, &destination);
    if (!error)
        error = switch_over(change, move, meter, &suspects, &paused_ms);

    /* The move is settled after a failure too.  That may fail for a reason of its own. */
    text_copy(why, change->op.why);
    op_forget(&change->op);
    int unsettled = move_settle(change, move, &resumed_ms);
    if (unsettled)
        log_warn("guest %s: its move is not settled yet: %s", change->name, change->op.why);

    if (move->phase == MOVE_DONE) {
        if (unsettled)
            change_say(change, "warning", "the originals are not deleted yet: %s", change->op.why);
        if (move->resume && change->live)
            json_object_set_new(change->op.result, "downtime_ms",
                                json_integer((json_int_t)(resumed_ms - paused_ms)));
        return 0;
    }

    if (error) {
        bool leaves_files = unsettled || json_object_get(change->op.result, "kept");
        if (*why && leaves_files)
            snprintf(why + strlen(why), sizeof why - strlen(why), "; files are left on volume %s",
                     move->to);
        text_copy(change->op.why, why);
    }
    if (move->phase == MOVE_SWITCHING)
        return BOT_EUNKNOWN;
    if (error && error != BOT_EUNKNOWN)
        return error;
    return op_fail(&change->op, BOT_EQEMU, "it restarted");
}

static bool
drops_backup_base(struct change *change, const struct move *move)
{
    char path[CHANGE_PATH_SIZE];
    for (unsigned i = 0; i < move->count; i++) {
        if (move->items[i].history || !move_item_path(change, move, i, false, path))
            continue;
        if (change_has_backup_base(change, move_item_mount(change, move, i, false), path))
            return true;
    }
    return false;
}

/* Returns the end of the summary. */
static const char *
describe_snapshots(struct change *change, const struct move *move)
{
    if (drops_backup_base(change, move))
        return ", without its backup snapshot: the next backup reads all data";
    return move_has_history(move) ? ", with its snapshots" : "";
}

/* 'disk' is the number of the disk to move, or -1 for the whole guest. */
static int
run_move(struct change *change, int disk)
{
    const char *bandwidth = rpc_args_text(change->op.args, "bandwidth");
    char what[CHANGE_ID_SIZE] = "the guest";
    char size[32];
    struct move_meter meter = { 0 };

    if (bandwidth && (text_size(bandwidth, &meter.bandwidth) || meter.bandwidth < BANDWIDTH_MIN ||
                      meter.bandwidth > INT64_MAX))
        return op_fail(&change->op, -EINVAL, "--bandwidth is in bytes per second, at least 64K");

    CLEANUP_FREE struct move *move = calloc(1, sizeof *move);
    if (!move)
        return -ENOMEM;
    int error = change_open(change);
    if (error)
        return error;
    error = move_plan(change, disk, move, &meter.total);
    if (error)
        return error;

    bool dry_run = op_has(&change->op, "dry_run");
    if (disk >= 0) {
        snprintf(what, sizeof what, "disk.%d", disk);
        change_say(change, "device", "%s", what);
    }
    change_say(change, "to", "%s", move->to);
    change_say(change, "summary", "%s %s to volume %s, %s%s", dry_run ? "would move" : "moved",
               what, move->to, text_format_size(meter.total, size, sizeof size),
               describe_snapshots(change, move));

    json_object_set_new(change->op.result, "bytes", json_integer((json_int_t)meter.total));
    if (dry_run)
        return 0;

    change_applied(change, NULL);
    if (disk < 0)
        change_note(change, changes_of_text("volume", move->home, move->to));
    return carry_out(change, move, &meter);
}

int
move_disk(struct change *change)
{
    unsigned n = 0;
    int error = change_number(change, "disk", "disk", GUEST_DISKS_MAX, &n);
    if (error)
        return error;
    return run_move(change, (int)n);
}

int
move_guest(struct change *change)
{
    return run_move(change, -1);
}
