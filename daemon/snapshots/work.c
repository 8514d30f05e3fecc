/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/snapshots/private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/conf/guest_lock.h"
#include "hypervisor/snapshot_tree.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

int
snapwork_fail(struct snapshot_work *work, int error, const char *format, ...)
{
    if (work->why[0])
        return error;
    size_t used = (size_t)snprintf(work->why, sizeof work->why, "guest %s: ", work->guest);
    va_list list;
    va_start(list, format);
    vsnprintf(work->why + used, sizeof work->why - used, format, list);
    va_end(list);
    return error;
}

/* --- a call, on the loop ---------------------------------------------------------------------- */

static void
reach(struct snapshot_work *work, enum work_stage stage)
{
    struct run *waiter = stage >= work->awaited ? work->waiter : NULL;
    work->stage = stage;
    if (!waiter)
        return;
    work->waiter = NULL;
    run_reply(waiter, stage == WORK_ANSWERED ? work->error : 0);
}

static void
on_ready(struct snapshot_loan *loan, struct ask *ask, const char *snapshot)
{
    struct snapshot_work *work = (struct snapshot_work *)loan;
    snprintf(work->snapshot, sizeof work->snapshot, "%s", snapshot);
    work->ask = ask;
    reach(work, WORK_READY);
}

static void
on_taken(struct snapshot_loan *loan)
{
    reach((struct snapshot_work *)loan, WORK_TAKEN);
}

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    struct snapshot_work *work = data;
    work->error = answer->error;
    snprintf(work->message, sizeof work->message, "%s", answer->error ? answer->message : "");
    work->answer = json_deep_copy(answer->result);
    reach(work, WORK_ANSWERED);
}

static void
on_progress(void *data, json_t *progress)
{
    const struct snapshot_work *work = data;
    /* The start's own task is not the caller's. */
    bool is_news = work->is_own || (work->is_outer && rpc_args_text(progress, "text"));
    if (is_news && work->part->agent->volumes)
        rpc_request_progress(work->request, json_incref(progress));
}

static int
await_step(struct run *run, void *arg)
{
    struct snapshot_work *work = arg;
    if (work->stage >= work->awaited)
        return work->stage == WORK_ANSWERED ? work->error : 0;
    work->waiter = run;
    return RUN_LATER;
}

static int
call_step(struct run *run, void *arg)
{
    struct snapshot_work *work = arg;
    const struct rpc_callback callback = { on_answer, on_progress, work };
    const struct rpc_peer *peer = rpc_request_peer(work->request);
    json_auto_t *args = json_deep_copy(work->call_args);
    work->stage = WORK_CALLED;
    if (work->is_outer) {
        rpc_verbs_call(work->part->agent->client_verbs, work->verb, json_incref(args), peer,
                       &callback, NULL);
        return await_step(run, work);
    }
    struct rpc_request *request = rpc_request_new(work->verb, json_incref(args), peer, &callback);
    if (request)
        snapshots_call(work->part, request, args, &work->loan);
    return await_step(run, work);
}

/* Lets a snapshot.create that is ready go on to work->awaited. */
static int
go_step(struct run *run, void *arg)
{
    struct snapshot_work *work = arg;
    struct ask *ask = work->ask;
    work->ask = NULL;
    if (ask)
        snapshots_go(ask, work->awaited == WORK_TAKEN);
    return await_step(run, work);
}

/* --- a call, on the thread -------------------------------------------------------------------- */

static int
await(struct snapshot_work *work, int (*step)(struct run *run, void *arg), enum work_stage stage)
{
    work->awaited = stage;
    int error = run_on_loop(step, work);
    if (error && error != -ESHUTDOWN && !work->why[0])
        text_copy(work->why, work->message);
    return error;
}

/* 'args' are taken over. */
static int
begin_call(struct snapshot_work *work, const char *verb, json_t *args, enum work_stage until)
{
    json_decref(work->answer);
    work->answer = NULL;
    work->verb = verb;
    work->call_args = args;
    work->loan.ready = until == WORK_READY ? on_ready : NULL;
    work->loan.taken = until == WORK_READY ? on_taken : NULL;
    if (work->loan.volume[0])
        json_object_set_new(args, "volume", json_string(work->loan.volume));
    int error = args ? await(work, call_step, until) : -ENOMEM;
    json_decref(args);
    snprintf(work->folder, sizeof work->folder, "%s/vms/%s", work->loan.mount_point, work->guest);
    return error;
}

static json_t *
args_for(const struct snapshot_work *work, const char *name)
{
    return json_pack("{s:s, s:s*, s:s*}", "guest", work->guest, "volume",
                     rpc_args_text(work->args, "volume"), "snapshot", name);
}

int
snapwork_call(struct snapshot_work *work, const char *verb, const char *name)
{
    work->is_own = false;
    return begin_call(work, verb, args_for(work, name), WORK_ANSWERED);
}

int
snapwork_call_own(struct snapshot_work *work, const char *verb)
{
    work->is_own = true;
    int error = begin_call(work, verb, json_deep_copy(work->args), WORK_ANSWERED);
    if (error)
        return error;
    json_decref(work->result);
    work->result = json_incref(work->answer);
    if (rpc_args_text(work->result, "snapshot"))
        text_copy(work->snapshot, json_text(work->result, "snapshot"));
    return 0;
}

int
snapwork_try_rollback(struct snapshot_work *work)
{
    json_t *args = json_deep_copy(work->args);
    json_object_set_new(args, "dry_run", json_true());
    work->is_own = false;
    return begin_call(work, "snapshot.rollback", args, WORK_ANSWERED);
}

int
snapwork_start_guest(struct snapshot_work *work)
{
    json_t *args = args_for(work, NULL);
    json_object_set(args, "on", json_object_get(work->args, "on"));
    json_object_set(args, "no_wait", json_object_get(work->args, "no_wait"));
    work->is_own = false;
    work->is_outer = true;
    return begin_call(work, "guest.start", args, WORK_ANSWERED);
}

int
snapwork_prepare_create(struct snapshot_work *work, const char *name)
{
    work->is_own = false;
    return begin_call(work, "snapshot.create", args_for(work, name), WORK_READY);
}

int
snapwork_take(struct snapshot_work *work)
{
    return await(work, go_step, WORK_TAKEN);
}

int
snapwork_end_create(struct snapshot_work *work)
{
    return await(work, go_step, WORK_ANSWERED);
}

void
snapwork_undo(struct snapshot_work *work, const char *name)
{
    char why[sizeof work->why];
    text_copy(why, work->why);
    int error = snapwork_call(work, "snapshot.delete", name);
    if (error && error != -ENOENT)
        log_warn("guest %s: its incomplete snapshot %s stays: %s", work->guest, name,
                 bot_strerror(error));
    text_copy(work->why, why);
}

/* --- the lock and the tree -------------------------------------------------------------------- */

int
snapwork_lock(struct snapshot_work *work)
{
    int error = snapwork_call(work, "snapshot.list", NULL);
    return error ? error
                 : guest_lock(work->loan.mount_point, work->guest, &work->loan.lock, work->why,
                              sizeof work->why);
}

void
snapwork_unlock(struct snapshot_work *work)
{
    if (work->save) {
        memory_save_release(work->save);
    } else if (work->loan.lock) {
        guest_lock_allow_starts(work->loan.lock);
        guest_unlock(work->loan.lock);
    }
    work->loan.lock = NULL;
}

int
snapwork_read_tree(struct snapshot_work *work, json_t **ret_tree)
{
    json_auto_t *stored = NULL;
    int error = snapwork_call(work, "snapshot.list", NULL);
    if (error)
        return error;
    error = json_array_size(work->answer) ? snapshot_tree_read(work->folder, &stored) : 0;
    if (error)
        return snapwork_fail(work, error, "the notes on its snapshots cannot be read: %s",
                             bot_strerror(error));
    *ret_tree = snapshot_tree_update(stored, work->answer, clock_wall_ns());
    return *ret_tree ? 0 : -ENOMEM;
}

int
snapwork_note(struct snapshot_work *work, bool has_memory)
{
    const char *description = rpc_args_text(work->args, "description");
    json_auto_t *tree = NULL;
    int error = snapwork_read_tree(work, &tree);
    if (error)
        return error;
    json_object_update_new(snapshot_tree_entry(tree, work->snapshot),
                           json_pack("{s:s*, s:s*, s:o*}", "description",
                                     description && *description ? description : NULL, "job",
                                     rpc_args_text(work->args, "job"), "memory",
                                     has_memory ? json_true() : NULL));
    json_object_set(work->result, "description", json_object_get(work->args, "description"));
    error = snapshot_tree_write(work->folder, tree);
    return error ? snapwork_fail(work, error, "the notes on its snapshot cannot be written: %s",
                                 bot_strerror(error))
                 : 0;
}

/* --- beginning and end ------------------------------------------------------------------------ */

/* After an abandonment a call may still be using it, and botellad is about to exit. */
static void
work_free(void *arg)
{
    struct snapshot_work *work = arg;
    if (work->stage != WORK_ANSWERED)
        return;
    memory_save_free(work->save);
    json_decref(work->args);
    json_decref(work->result);
    json_decref(work->answer);
    free(work->loan.definition);
    free(work);
}

static int
run_work(void *arg)
{
    struct snapshot_work *work = arg;
    int error = work->run(work);
    if (error && work->save && *memory_save_why(work->save))
        snapwork_fail(work, error, "%s", memory_save_why(work->save));
    if (error != -ESHUTDOWN)
        snapwork_unlock(work);
    return error;
}

static void
cancel(void *arg)
{
    const struct snapshot_work *work = arg;
    if (work->save)
        memory_save_cancel(work->save);
}

static void
on_worked(void *arg, const struct rpc_answer *outcome)
{
    struct snapshot_work *work = arg;
    if (work->has_suspended)
        agent_event(work->part->agent, EVENT_GUEST_SUSPENDED,
                    notice_values("guest", work->guest, "volume", work->loan.mount_point,
                                  "memory_bytes", json_number(work->result, "memory_bytes")));
    if (outcome->error) {
        snapwork_fail(work, 0, "%s",
                      *outcome->message ? outcome->message : bot_strerror(outcome->error));
        rpc_request_error(work->request, outcome->error, "%s", work->why);
    } else {
        rpc_request_result(work->request, json_incref(work->result));
    }
    work_free(work);
}

void
snapwork_start(struct snapshots *part, struct rpc_request *request, const json_t *args,
               int (*run)(struct snapshot_work *work), struct memory_save *save)
{
    struct snapshot_work *work = malloc(sizeof *work);
    if (!work) {
        memory_save_free(save);
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    *work = (struct snapshot_work){
        .part = part,
        .request = request,
        .run = run,
        .args = json_deep_copy(args),
        .result = json_object(),
        .save = save,
        .stage = WORK_ANSWERED,
    };
    text_copy(work->guest, json_text(args, "guest"));
    text_copy(work->snapshot, json_text(args, "snapshot"));
    const struct run_config config = {
        .arg = work,
        .done = on_worked,
        .request = request,
        .cancellable = save != NULL,
        .idle_ms = save ? RUN_TASK_IDLE_MS : 0,
        .thread = { run_work, cancel, .drop = work_free },
    };
    (void)run_start(&part->runner, &config);
}
