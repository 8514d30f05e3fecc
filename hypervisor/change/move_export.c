/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The vhost-user disks of a move.  mount.botella tells what the guest has written. */
#include "hypervisor/change/move.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/qemu/qemu_device.h"

#include <errno.h>
#include <stdio.h>

#define PAUSE_MS 300      /* a pass that is no longer than this can be repeated in the pause */
#define PAUSE_MS_MAX 5000 /* the same for a guest whose passes stop getting shorter */
#define SLOW_PASSES 5
#define RECONNECT_MS 30000
#define RECONNECT_POLL_MS 20

static const char *
original_volume(struct change *change, const struct move *move, unsigned i)
{
    return move_mount(change, move->items[i].volume[0] ? move->items[i].volume : move->home);
}

/* Calls the volume of the original about the export of item 'i'.  'args' are taken over. */
static int
ask(struct change *change, const struct move *move, unsigned i, const char *verb, json_t *args,
    json_t **ret_result)
{
    const char *volume = original_volume(change, move, i);
    if (!volume) {
        json_decref(args);
        return -ENODEV;
    }
    return change_export_call(change, volume, (unsigned)move->items[i].disk, verb, args,
                              ret_result);
}

static int
stop_tracking(struct change *change, const struct move *move, unsigned i)
{
    return ask(change, move, i, "disk.changes", json_pack("{s:b}", "stop", true), NULL);
}

/* Copies what has changed since the last pass: all, if mount.botella was restarted. */
static int
copy_changes(struct change *change, const struct move *move, unsigned i, bool blank,
             struct move_meter *meter)
{
    for (json_int_t offset = 0;;) {
        CLEANUP_JSON json_t *answer = NULL;
        int error = ask(change, move, i, "disk.changes", json_pack("{s:I}", "offset", offset),
                        &answer);
        if (error)
            return error;

        /* The pause, whose meter never tells, is too short for copying all. */
        if (meter->told_ms == UINT64_MAX && json_flag(answer, "begun"))
            return op_fail(&change->op, -EAGAIN, "mount.botella was restarted; try again");

        const json_t *ranges = json_object_get(answer, "ranges");
        error = move_copy_ranges(change, move, i, NULL, ranges, blank, meter);
        if (error || !json_flag(answer, "more"))
            return error;

        const json_t *last = json_array_get(ranges, json_array_size(ranges) - 1);
        offset = json_integer_value(json_array_get(last, 0)) +
                 json_integer_value(json_array_get(last, 1));
        blank = false;
    }
}

/* Whether botellad, and not a mirror of QEMU, copies what the guest writes to the item. */
static bool
is_followed(const struct move_item *item)
{
    return item->history ? move_is_in_use(item) : item->exported;
}

static int
follow(struct change *change, struct move *move, unsigned i, bool first, struct move_meter *meter)
{
    if (move->items[i].history)
        return move_history_copy(change, move, i, meter);

    int error = first ? stop_tracking(change, move, i) : 0;
    if (error)
        return error;
    return copy_changes(change, move, i, first, meter);
}

static int
pass(struct change *change, struct move *move, bool first, struct move_meter *meter)
{
    int error = 0;
    for (unsigned i = 0; !error && i < move->count; i++) {
        if (!is_followed(&move->items[i]))
            continue;
        error = follow(change, move, i, first, meter);
        if (!error)
            error = move_flush(change, move, i);
    }
    return error;
}

/* Only the first pass is limited in bandwidth: the others must keep up with the guest. */
int
move_exports_copy(struct change *change, struct move *move, struct move_meter *meter)
{
    int error = pass(change, move, true, meter);
    if (error)
        return error;

    struct move_meter unlimited = *meter;
    unlimited.bandwidth = 0;
    uint64_t shortest_ms = UINT64_MAX;
    unsigned slow_passes = 0;
    for (;;) {
        uint64_t began_ms = clock_now_ms();
        error = pass(change, move, false, &unlimited);
        if (error)
            return error;

        /* A pass is slow unless it beats the shortest one by a tenth. */
        uint64_t took_ms = clock_now_ms() - began_ms;
        if (took_ms > shortest_ms - shortest_ms / 10)
            slow_passes++;
        shortest_ms = MIN_OF(shortest_ms, took_ms);

        bool is_stalled = slow_passes >= SLOW_PASSES;
        if (took_ms <= (is_stalled ? PAUSE_MS_MAX : PAUSE_MS))
            return 0;
        if (is_stalled)
            return op_fail(&change->op, -ETIMEDOUT,
                           "the guest writes faster than its disk can be copied; move it "
                           "when it is less busy, or paused");
    }
}

/* QEMU before 9.0 stops noticing reconnects if it is disconnected while the guest is paused.  The
 * query gives its main loop a turn to notice. */
int
move_exports_disconnect(struct change *change, const struct move *move)
{
    int error = 0;
    for (unsigned i = 0; !error && i < move->count; i++) {
        if (!move->items[i].exported)
            continue;
        error = ask(change, move, i, "disk.changes", json_pack("{s:b}", "disconnect", true), NULL);
        if (!error)
            error = change_qmp(change, qmp_query_status(), NULL);
    }
    return error;
}

int
move_exports_finish(struct change *change, struct move *move)
{
    struct move_meter silent = { .told_ms = UINT64_MAX };
    int error = 0;
    for (unsigned i = 0; !error && i < move->count; i++)
        if (is_followed(&move->items[i]))
            error = follow(change, move, i, false, &silent);
    return error;
}

/* QEMU keeps the file open, so that its volume stays in use. */
static int
hold_copy(struct change *change, const struct move *move, unsigned i)
{
    char path[CHANGE_PATH_SIZE], node[CHANGE_ID_SIZE];
    if (!move_item_path(change, move, i, true, path))
        return -ENODEV;

    snprintf(node, sizeof node, QEMU_ID_DISK CHANGE_FILE_NODE, (unsigned)move->items[i].disk);
    (void)change_qmp_try(change, qmp_blockdev_del(node));
    return change_qmp(change,
                      qmp_blockdev_add(qemu_raw_node("file", node, path, change->aio, true, false)),
                      NULL);
}

/* QEMU tries once a second.  Before 9.0, its device would not start if the guest were resumed
 * earlier. */
static int
await_qemu(struct change *change, unsigned n)
{
    for (uint64_t until_ms = array_time_ms() + RECONNECT_MS;; clock_sleep_ms(RECONNECT_POLL_MS)) {
        CLEANUP_JSON json_t *exports = NULL;
        int error = change_export_call(change, NULL, n, "disk.list", NULL, &exports);
        if (error || json_flag(json_array_get(exports, 0), "connected"))
            return error;
        if (array_time_ms() > until_ms)
            return op_fail(&change->op, -ETIMEDOUT, "QEMU does not connect to disk.%u", n);
    }
}

static int
keep_original(struct change *change, const struct move *move, unsigned i)
{
    unsigned n = (unsigned)move->items[i].disk;
    CLEANUP_JSON json_t *exports = NULL;

    (void)stop_tracking(change, move, i);
    if (move->phase != MOVE_SWITCHING)
        return 0;

    int error = change_export_call(change, NULL, n, "disk.list", NULL, &exports);
    if (error || json_array_size(exports))
        return error;
    return change_export_serve(change, n);
}

static int
serve_copy(struct change *change, const struct move *move, unsigned i)
{
    int error = ask(change, move, i, "disk.end", NULL, NULL);
    if (error)
        return error;
    error = change_export_serve(change, (unsigned)move->items[i].disk);
    if (error)
        return error;
    return hold_copy(change, move, i);
}

/* A guest that was restarted meanwhile may have another backend. */
static bool
is_still_exported(const struct change *change, const struct move_item *item)
{
    return item->exported && change_is_exported(change, (unsigned)item->disk);
}

int
move_exports_end(struct change *change, const struct move *move, bool pivot)
{
    int error = 0;

    for (unsigned i = 0; !error && i < move->count; i++)
        if (is_still_exported(change, &move->items[i]))
            error = pivot ? serve_copy(change, move, i) : keep_original(change, move, i);

    /* QEMU is disconnected only for the switch. */
    if (move->phase != MOVE_SWITCHING)
        return error;
    for (unsigned i = 0; !error && i < move->count; i++)
        if (is_still_exported(change, &move->items[i]))
            error = await_qemu(change, (unsigned)move->items[i].disk);
    return error;
}
