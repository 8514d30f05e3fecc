/* SPDX-License-Identifier: GPL-2.0-or-later */
/* snapshot.create, and the steps that a snapshot with memory shares with it. */
#include "hypervisor/snapshot/steps.h"

#include "base/json_member.h"
#include "base/log.h"
#include "base/read_batch.h"
#include "hypervisor/monitor/guest_agent.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define SNAPSHOTS_MAX 4096
#define FREEZE_TIMEOUT_S 30

/* --- the guest's file systems ----------------------------------------------------------------- */

/* From the loop: returns the guest if it runs here, and notes that in s->was_active. */
static struct guest *
find_active(struct snapshot_op *s)
{
    struct guest *guest = guest_find(s->change.host, s->change.name);
    if (!guest || guest_is_down(guest) || strcmp(guest_volume(guest), s->home->mount_point) != 0)
        return NULL;
    s->was_active = true;
    return guest;
}

/* Sets '*mode' by the definition that the guest runs with, if it runs here with an agent. */
static int
mode_step(struct change *change, void *mode)
{
    const struct guest *guest = find_active((struct snapshot_op *)change);
    if (guest && guest_has_agent(guest))
        *(enum guest_freeze *)mode = guest_freeze_mode(&guest_resolved(guest)->conf);
    return 0;
}

static void
on_agent(void *arg)
{
    struct snapshot_op *s = arg;
    s->awaits_agent = false;
    if (s->change.abandoned)
        freeze_abandon(&s->freeze);
    change_reply(&s->change, 0);
}

static int
freeze_step(struct change *change, void *arg)
{
    struct snapshot_op *s = (struct snapshot_op *)change;
    enum guest_freeze mode = *(enum guest_freeze *)arg;
    long long seconds = json_number(change->op.args, "freeze_timeout");
    struct guest *guest = find_active(s);
    s->wants_freeze = guest && guest_has_agent(guest) && mode != GUEST_FREEZE_NO &&
                      !op_has(&change->op, "no_quiesce");

    s->freeze = (struct freeze){
        .limit_ms = (uint32_t)(seconds ? seconds : FREEZE_TIMEOUT_S) * 1000,
        .done = on_agent,
        .arg = s,
    };
    if (!s->wants_freeze)
        return 0;

    s->awaits_agent = guest_freeze(guest, mode, &s->freeze);
    return s->awaits_agent ? CHANGE_LATER : 0;
}

/* A snapshot is taken even if this fails; its result says so. */
static void
freeze_guest(struct snapshot_op *s)
{
    struct change *change = &s->change;
    const struct guest_snapshot guest = spread_snapshot(change, "");
    enum guest_freeze mode = GUEST_FREEZE_AUTO;
    (void)change_call(change, mode_step, &mode);

    /* agent.freeze applies without a restart. */
    if (mode != GUEST_FREEZE_AUTO && guest_snapshot_present(&guest, &change->conf))
        mode = guest_freeze_mode(&change->conf);

    (void)change_call(change, freeze_step, &mode);
}

static int
thaw_step(struct change *change, void *waits)
{
    struct snapshot_op *s = (struct snapshot_op *)change;
    (void)find_active(s); /* it may have been started meanwhile */
    s->awaits_agent = *(bool *)waits && freeze_end(&s->freeze);
    if (!s->awaits_agent)
        freeze_abandon(&s->freeze);
    return s->awaits_agent ? CHANGE_LATER : 0;
}

static void
thaw_guest(struct snapshot_op *s, bool waits)
{
    (void)change_call(&s->change, thaw_step, &waits);
}

/* --- the snapshot ----------------------------------------------------------------------------- */

/* The time, and a number if that is taken. */
static void
choose_name(const struct snapshot_op *s, char name[GUEST_NAME_SIZE])
{
    char stamp[32];
    time_t now = time(NULL);
    struct tm utc;
    strftime(stamp, sizeof stamp, "%Y-%m-%dT%H%M%SZ", gmtime_r(&now, &utc));

    snprintf(name, GUEST_NAME_SIZE, "%s", stamp);
    for (unsigned n = 2; json_find(s->list, "snapshot", name); n++)
        snprintf(name, GUEST_NAME_SIZE, "%s-%u", stamp, n);
}

/* A snapshot that goes with memory has all disks, whatever the arguments say. */
static bool
has_switch(const struct snapshot_op *s, const char *key)
{
    return s->verb->run == snapshot_create && op_has(&s->change.op, key);
}

static int
check_disks(struct snapshot_op *s, const char *name)
{
    const struct guest_snapshot snapshot = spread_snapshot(&s->change, name);
    char why[GUEST_WHY_SIZE] = "";
    int error = guest_snapshot_check_restored(&snapshot, why, sizeof why);
    if (error)
        return snapshot_refuse(s, error, "%s", why);
    if (has_switch(s, "skip_luns"))
        return 0;

    error = guest_snapshot_check_whole(&snapshot, why, sizeof why);
    if (error)
        return snapshot_refuse(
            s, error, "%s; to take a snapshot of its other disks, use --skip-luns or --partial",
            why);
    return 0;
}

int
snapshot_check_new(struct snapshot_op *s, char name[GUEST_NAME_SIZE])
{
    struct change *change = &s->change;
    int error = snapshot_prepare(s, "snapshot.create", name);
    if (error)
        return error;

    if (!name[0])
        choose_name(s, name);
    if (json_find(s->list, "snapshot", name))
        return op_fail(&change->op, -EEXIST, "guest %s has a snapshot %s already", change->name,
                       name);
    /* Backups and suspending go on at the limit. */
    if (json_array_size(s->list) >= SNAPSHOTS_MAX && strcmp(snapshot_kind(NULL, name), "user") == 0)
        return op_fail(&change->op, BOT_EREFUSED,
                       "a guest can have at most %d snapshots: delete some first", SNAPSHOTS_MAX);

    if (has_switch(s, "partial"))
        return 0;
    read_batch_begin(change->volume);
    read_batch_guest(change->volume, change->name);
    error = check_disks(s, name);
    read_batch_end(change->volume);
    return error;
}

int
snapshot_take(struct snapshot_op *s, const char *name, json_t **ret_taken)
{
    const struct spread_call call = {
        .verb = "snapshot.create",
        .run = spread_call_create,
        .snapshot = name,
        .is_held = s->save,
        .partial = has_switch(s, "partial"),
        .for_backup = has_switch(s, "for_backup"),
    };

    int error = spread_run(&s->change, &call, ret_taken);
    if (error == -ENOENT)
        return snapshot_refuse(s, error, "%s; a snapshot or suspend needs at least one disk image",
                               op_why(&s->change.op, error));
    return snapshot_explain(s, error);
}

static void
add_consistency(const struct snapshot_op *s, json_t *result)
{
    bool quiesced = s->wants_freeze && !s->freeze.why[0];
    const char *consistency = "stopped";
    if (quiesced)
        consistency = "quiesced";
    else if (s->was_active)
        consistency = "crash-consistent";

    json_object_set_new(result, "quiesced", json_boolean(quiesced));
    json_object_set_new(result, "consistency", json_string(consistency));
    if (quiesced)
        json_object_set_new(result, "frozen_ms", json_integer((json_int_t)s->freeze.frozen_ms));
    else if (s->wants_freeze)
        json_object_set_new(result, "quiesce_error", rpc_json_text(s->freeze.why));
}

void
snapshot_record(struct snapshot_op *s, const char *name, json_t *taken)
{
    struct change *change = &s->change;
    const struct guest_snapshot snapshot = spread_snapshot(change, name);

    read_batch_begin(change->volume);
    read_batch_guest(change->volume, change->name);
    int error = guest_snapshot_save(&snapshot, json_object_get(taken, "files"));
    /* The disks of a guest whose memory is saved are those of a running system. */
    s->was_active = s->was_active || s->save || guest_memory_is_suspended(change->folder) > 0;
    read_batch_end(change->volume);

    if (error) {
        log_warn("guest %s: snapshot %s holds its disks, but not its guest.conf: %s", change->name,
                 name, bot_strerror(error));
        json_object_set_new(taken, "warning",
                            json_sprintf("it has the disks, but not guest.conf: %s",
                                         bot_strerror(error)));
    }
    json_object_set_new(taken, "definition", json_boolean(!error));
    add_consistency(s, taken);

    if (strcmp(name, GUEST_SUSPENDED) != 0)
        s->hooks->tell(s, SNAPSHOT_TAKEN, name);
}

int
snapshot_create(struct snapshot_op *s)
{
    const json_t *args = s->change.op.args;
    json_auto_t *taken = NULL;
    int error = snapshot_lock_guest(s);
    if (error)
        return error;
    error = snapshot_check_new(s, s->name);
    if (error || snapshot_ends_dry(s))
        return error;

    freeze_guest(s);
    snapshot_announce(s);
    error = snapshot_take(s, s->name, &taken);
    thaw_guest(s, !error);
    if (error)
        return error;

    snapshot_record(s, s->name, taken);
    snapshot_report(s, taken);
    if (rpc_args_text(args, "job") || rpc_args_text(args, "description"))
        error = snapshot_write_notes(s, false);
    return error ? snapshot_undo(s, s->name, error) : 0;
}
