/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The verbs that involve a guest's memory (hypervisor/files/guest_memory.h).  Naming the file is
 * the last step of each, so a crash leaves at most a snapshot of the disks.
 */
#include "hypervisor/snapshot/steps.h"

#include "hypervisor/change/memory_save.h"

#include <errno.h>
#include <stdio.h>

static int
fail_file(struct snapshot_op *s, int error)
{
    return error ? snapshot_refuse(s, error, "the file of its memory: %s", bot_strerror(error)) : 0;
}

int
snapshot_drop_suspension(struct snapshot_op *s)
{
    int error = fail_file(s, guest_memory_remove(s->change.folder, GUEST_SUSPENDED));
    if (error)
        return error;
    return snapshot_discard(s, GUEST_SUSPENDED);
}

static int
acquire_guest(struct snapshot_op *s)
{
    int error = snapshot_of_guest(s, memory_save_acquire(s->save));
    if (error)
        return error;
    return snapshot_find_guest(s, false, false);
}

/* Copies the memory, and takes the snapshot between that and the end of the stream. */
static int
save_and_take(struct snapshot_op *s, json_t **ret_taken)
{
    int error = memory_save_copy(s->save);
    if (error)
        return snapshot_of_guest(s, error);

    error = snapshot_take(s, s->name, ret_taken);
    if (error)
        return error;

    error = memory_save_finish(s->save, s->name, s->change.op.result);
    return snapshot_of_guest(s, error);
}

/* Takes the snapshot s->name with an unnamed file of memory, or nothing.  'begun' is borrowed. */
static int
take_with_memory(struct snapshot_op *s, json_t *begun, json_t **ret_taken)
{
    int error = snapshot_check_new(s, s->name);
    if (error)
        return error;

    op_progress(&s->change.op, json_pack("{s:O}", "begun", begun));
    error = save_and_take(s, ret_taken);
    if (error)
        memory_save_abort(s->save);
    if (!*ret_taken)
        return error;

    snapshot_record(s, s->name, *ret_taken);
    return error ? snapshot_undo(s, s->name, error) : 0;
}

/* Gives the unnamed file of memory to the new snapshot. */
static int
attach_memory(struct snapshot_op *s)
{
    /* A file of that name may be left from a snapshot that was deleted behind botellad's back. */
    int error = guest_memory_remove(s->change.folder, s->name);
    if (error)
        return fail_file(s, error);

    error = snapshot_write_notes(s, true);
    if (error)
        return error;

    return fail_file(s, guest_memory_name(s->change.folder, s->name));
}

int
snapshot_create_memory(struct snapshot_op *s)
{
    struct change *change = &s->change;
    json_auto_t *begun = json_pack("{s:s, s:b}", "guest", change->name, "running", true);
    json_auto_t *taken = NULL;

    int error = acquire_guest(s);
    if (error)
        return error;
    error = take_with_memory(s, begun, &taken);
    if (error)
        return error;

    snapshot_report(s, taken);
    json_object_set_new(change->op.result, "memory", json_true());
    error = attach_memory(s);
    return error ? snapshot_undo(s, s->name, error) : 0;
}

int
snapshot_suspend(struct snapshot_op *s)
{
    struct change *change = &s->change;
    json_auto_t *begun = json_pack("{s:s, s:s}", "guest", change->name, "state", "paused");
    json_auto_t *taken = NULL;
    text_copy(s->name, GUEST_SUSPENDED);

    int error = acquire_guest(s);
    if (error)
        return error;
    error = snapshot_drop_suspension(s);
    if (error)
        return error;

    error = take_with_memory(s, begun, &taken);
    if (error)
        return error;
    error = fail_file(s, guest_memory_name(change->folder, s->name));
    if (error)
        return snapshot_undo(s, s->name, error);

    error = memory_save_stop(s->save);
    if (error)
        return snapshot_of_guest(s, error);

    json_object_update_new(change->op.result,
                           json_pack("{s:s, s:b}", "state", "stopped", "suspended", true));
    s->hooks->tell(s, SNAPSHOT_SUSPENDED, NULL);
    return 0;
}

int
snapshot_suspend_there(struct snapshot_op *s)
{
    const char *folder = s->change.folder;
    char from[GUEST_FOLDER_PATH_SIZE], to[GUEST_FOLDER_PATH_SIZE];
    char name[GUEST_NAME_SIZE] = GUEST_SUSPENDED;
    json_auto_t *taken = NULL;

    /* The link comes first, because s->name may be the suspension that is dropped below. */
    int error = guest_memory_remove(folder, GUEST_MEMORY_UNNAMED);
    if (error)
        return fail_file(s, error);
    if (link(guest_memory_path(folder, s->name, from),
             guest_memory_path(folder, GUEST_MEMORY_UNNAMED, to)))
        return fail_file(s, -errno);

    error = snapshot_drop_suspension(s);
    if (error)
        return error;
    error = snapshot_check_new(s, name);
    if (error)
        return error;
    error = snapshot_take(s, name, &taken);
    if (error)
        return error;

    snapshot_record(s, name, taken);
    return fail_file(s, guest_memory_name(folder, name));
}

static int
refuse_stopped(struct snapshot_op *s)
{
    return op_fail(&s->change.op, BOT_ENOTRUNNING, "guest %s is not running", s->change.name);
}

int
snapshot_resume(struct snapshot_op *s)
{
    json_t *started = NULL;
    int error = snapshot_find_guest(s, false, false);
    if (error)
        return error;

    int suspended = guest_memory_is_suspended(s->change.folder);
    if (suspended < 0)
        return fail_file(s, suspended);
    if (!suspended)
        return refuse_stopped(s);

    error = s->hooks->start(s, &started);
    change_set_result(&s->change, started);
    return error;
}

/* A guest that is not suspended is left alone, whatever holds its lock. */
int
snapshot_stop(struct snapshot_op *s)
{
    struct change *change = &s->change;
    const struct volume_ref *home = volume_refs_find(&s->mounted,
                                                     rpc_args_text(change->op.args, "volume"));
    if (!home)
        return refuse_stopped(s);
    snapshot_set_home(s, home);

    int suspended = guest_memory_is_suspended(change->folder);
    if (!suspended && !op_has(&change->op, "was_wanted"))
        return refuse_stopped(s);
    change_say(change, "state", "stopped");
    if (suspended <= 0)
        return fail_file(s, suspended);

    change_say(change, "warning", "its saved memory was discarded");
    int error = snapshot_lock_guest(s);
    if (error)
        return error;
    return snapshot_drop_suspension(s);
}
