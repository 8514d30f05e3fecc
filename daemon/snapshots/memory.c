/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The verbs that involve a guest's memory (hypervisor/guest_memory.h).  Naming the file is the last
 * step of each, so a crash leaves at most a snapshot of the disks.
 *
 * A rollback to a snapshot with memory leaves the guest suspended, and then starts it.  So memory
 * is loaded in one way only, and after a failure any host can try again.
 */
#include "daemon/snapshots/private.h"

#include "base/table.h"
#include "base/text.h"
#include "hypervisor/guest_memory.h"
#include "hypervisor/snapshot_tree.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* --- saving ----------------------------------------------------------------------------------- */

static int
fail_file(struct snapshot_work *work, int error)
{
    return error ? snapwork_fail(work, error, "the file of its memory: %s", bot_strerror(error))
                 : 0;
}

/* Forgets that the guest was suspended, if it was. */
static int
drop_suspension(struct snapshot_work *work)
{
    int error = fail_file(work, guest_memory_remove(work->folder, GUEST_SUSPENDED));
    if (!error)
        error = snapwork_call(work, "snapshot.delete", GUEST_SUSPENDED);
    if (error == -ENOENT)
        work->why[0] = '\0';
    return error == -ENOENT ? 0 : error;
}

static int
acquire(struct snapshot_work *work)
{
    int error = memory_save_acquire(work->save, &work->loan.lock);
    work->loan.is_held = !error;
    return error ? error : snapwork_call(work, "snapshot.list", NULL);
}

/* Takes the snapshot 'name' (NULL: a new name) with an unnamed file of memory, or nothing. */
static int
save(struct snapshot_work *work, const char *name, json_t *begun)
{
    json_auto_t *progress = json_pack("{s:o}", "begun", begun);
    int error = snapwork_prepare_create(work, name);
    if (error)
        return error;
    run_progress(progress);
    error = memory_save_copy(work->save);
    bool was_asked = !error;
    if (!error)
        error = snapwork_take(work);
    if (!error)
        error = memory_save_finish(work->save, work->snapshot, work->result);
    if (error && *memory_save_why(work->save))
        snapwork_fail(work, error, "%s", memory_save_why(work->save));
    if (error)
        memory_save_abort(work->save);
    int ended = snapwork_end_create(work);
    if (error && was_asked && !ended)
        snapwork_undo(work, work->snapshot);
    return error ? error : ended;
}

int
snapwork_create_memory(struct snapshot_work *work)
{
    int error = acquire(work);
    if (!error)
        error = save(work, rpc_args_text(work->args, "snapshot"),
                     json_pack("{s:s, s:b}", "guest", work->guest, "running", true));
    if (error)
        return error;
    json_object_update(work->result, work->answer);
    json_object_set_new(work->result, "memory", json_true());
    /* A file of that name may be left from a snapshot that was deleted behind botellad's back. */
    error = fail_file(work, guest_memory_remove(work->folder, work->snapshot));
    if (!error)
        error = snapwork_note(work, true);
    if (!error)
        error = fail_file(work, guest_memory_name(work->folder, work->snapshot));
    if (error)
        snapwork_undo(work, work->snapshot);
    return error;
}

int
snapwork_suspend(struct snapshot_work *work)
{
    int error = acquire(work);
    if (!error)
        error = drop_suspension(work);
    if (!error)
        error = save(work, GUEST_SUSPENDED,
                     json_pack("{s:s, s:s}", "guest", work->guest, "state", "paused"));
    if (error)
        return error;
    error = fail_file(work, guest_memory_name(work->folder, GUEST_SUSPENDED));
    if (error)
        snapwork_undo(work, GUEST_SUSPENDED);
    else
        error = memory_save_stop(work->save);
    work->has_suspended = !error;
    json_object_update_new(work->result, json_pack("{s:s, s:s, s:b}", "guest", work->guest, "state",
                                                   "stopped", "suspended", true));
    return error;
}

/* --- resuming --------------------------------------------------------------------------------- */

int
snapwork_resume(struct snapshot_work *work)
{
    int error = snapwork_call(work, "snapshot.list", NULL);
    int suspended = error ? error : guest_memory_is_suspended(work->folder);
    if (!suspended) {
        snprintf(work->why, sizeof work->why, "guest %s is not running", work->guest);
        return BOT_ENOTRUNNING;
    }
    error = suspended < 0 ? fail_file(work, suspended) : snapwork_start_guest(work);
    json_object_update(work->result, error ? NULL : work->answer);
    return error;
}

/* A guest that is not suspended is left alone, whatever holds its lock. */
int
snapwork_stop(struct snapshot_work *work)
{
    snprintf(work->folder, sizeof work->folder, "%s/vms/%s", json_text(work->args, "volume"),
             work->guest);
    int suspended = guest_memory_is_suspended(work->folder);
    if (!suspended && !json_is_true(json_object_get(work->args, "was_wanted"))) {
        snprintf(work->why, sizeof work->why, "guest %s is not running", work->guest);
        return BOT_ENOTRUNNING;
    }
    json_object_update_new(work->result,
                           json_pack("{s:s, s:s}", "guest", work->guest, "state", "stopped"));
    if (suspended <= 0)
        return fail_file(work, suspended);
    json_object_set_new(work->result, "warning", json_string("its saved memory was discarded"));
    int error = snapwork_lock(work);
    return error ? error : drop_suspension(work);
}

static bool
has_memory(struct snapshot_work *work, const json_t *tree)
{
    json_auto_t *list = json_pack("[{s:s}]", "snapshot", work->snapshot);
    if (!snapshot_tree_entry(tree, work->snapshot))
        return false;
    snapshot_tree_annotate(work->folder, tree, list);
    return json_is_true(json_object_get(json_array_get(list, 0), "memory"));
}

/* The disks are those of work->snapshot, and no start can come between. */
static int
suspend_there(struct snapshot_work *work)
{
    char from[GUEST_FOLDER_PATH_SIZE], to[GUEST_FOLDER_PATH_SIZE];
    int error = guest_memory_remove(work->folder, GUEST_MEMORY_UNNAMED);
    if (!error && link(guest_memory_path(work->folder, work->snapshot, from),
                       guest_memory_path(work->folder, GUEST_MEMORY_UNNAMED, to)))
        error = -errno;
    if (!fail_file(work, error))
        error = drop_suspension(work);
    if (!error)
        error = snapwork_call(work, "snapshot.create", GUEST_SUSPENDED);
    return error ? error : fail_file(work, guest_memory_name(work->folder, GUEST_SUSPENDED));
}

static int
fail_halfway(struct snapshot_work *work, int error, const char *format)
{
    char why[sizeof work->why];
    text_copy(why, work->why[0] ? work->why : bot_strerror(error));
    work->why[0] = '\0';
    return snapwork_fail(work, error, "its disks were rolled back, but %s: %s", format, why);
}

int
snapwork_rollback(struct snapshot_work *work)
{
    bool is_dry = json_is_true(json_object_get(work->args, "dry_run"));
    json_auto_t *tree = NULL;
    int error = snapwork_lock(work);
    if (!error)
        error = snapwork_read_tree(work, &tree);
    bool resumes = !error && !json_is_true(json_object_get(work->args, "disks_only")) &&
                   has_memory(work, tree);
    bool was_suspended = snapshot_tree_entry(tree, GUEST_SUSPENDED) ||
                         (!error && guest_memory_is_suspended(work->folder) != 0);
    if (resumes && !(error = snapwork_try_rollback(work)))
        error = snapwork_foresee(work);
    if (!error)
        error = snapwork_call_own(work, "snapshot.rollback");
    if (!error && resumes)
        json_object_set_new(work->result, "memory", json_true());
    if (error || is_dry)
        return error;
    json_object_set_new(tree, "current", json_string(work->snapshot));
    if (snapshot_tree_write(work->folder, tree))
        json_object_set_new(work->result, "warning",
                            json_string("its place in the tree of snapshots was not stored"));
    error = resumes ? suspend_there(work) : was_suspended ? drop_suspension(work) : 0;
    if (error)
        return fail_halfway(work, error, "not its memory (repeat the rollback)");
    if (!resumes)
        return 0;
    snapwork_unlock(work);
    error = snapwork_start_guest(work);
    if (error)
        return fail_halfway(work, error, "it did not resume");
    json_object_set(work->result, "resumed_on", json_object_get(work->answer, "host"));
    return 0;
}
