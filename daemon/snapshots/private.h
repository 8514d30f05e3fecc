/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One verb in progress.  It has a thread, which makes the calls of part_snapshots.c in turn and
 * sleeps meanwhile.  Functions that return int give 0, or a negative error with work->why.
 */
#ifndef BOTELLA_DAEMON_SNAPSHOTS_PRIVATE_H
#define BOTELLA_DAEMON_SNAPSHOTS_PRIVATE_H

#include "daemon/snapshots/snapshots.h"
#include "hypervisor/change/memory_save.h"

#define WORK_WHY_SIZE 1536

enum work_stage { WORK_CALLED, WORK_READY, WORK_TAKEN, WORK_ANSWERED };

struct snapshot_work {
    struct snapshot_loan loan; /* first: its callbacks find the rest by it */
    struct snapshots *part;    /* for the loop */
    struct rpc_request *request;
    int (*run)(struct snapshot_work *work);
    json_t *args, *result;
    char guest[64], snapshot[64], folder[VOLUME_PATH_SIZE + 72];
    char why[WORK_WHY_SIZE];
    struct memory_save *save; /* has the lock, if it is not NULL */
    bool has_suspended;

    /* The call in progress. */
    const char *verb;
    json_t *call_args, *answer;
    bool is_outer; /* it goes through the dispatcher */
    bool is_own;   /* it is what the caller has asked for, and gives the progress */
    enum work_stage stage, awaited;
    struct run *waiter;
    struct ask *ask;
    int error;
    char message[WORK_WHY_SIZE];
};

/* ---- work.c ---- */

/* From the loop.  'save' (may be NULL) is taken over. */
void snapwork_start(struct snapshots *part, struct rpc_request *request, const json_t *args,
                    int (*run)(struct snapshot_work *work), struct memory_save *save);
/* Keeps the first reason, after the guest's name; returns 'error'. */
int snapwork_fail(struct snapshot_work *work, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Calls 'verb' for the snapshot 'name' (may be NULL); its result is work->answer. */
int snapwork_call(struct snapshot_work *work, const char *verb, const char *name) BOT_CHECK_RESULT;
/* The same with the caller's arguments; its result becomes work->result. */
int snapwork_call_own(struct snapshot_work *work, const char *verb) BOT_CHECK_RESULT;
/* Likewise the dry run of a rollback, of which only work->loan.definition is kept. */
int snapwork_try_rollback(struct snapshot_work *work) BOT_CHECK_RESULT;
/* Starts the guest with the caller's rights, and waits until it runs. */
int snapwork_start_guest(struct snapshot_work *work) BOT_CHECK_RESULT;
/* snapshot.create in three steps: all before the snapshot, the snapshot, and the rest.  The last
 * one follows the first also after errors. */
int snapwork_prepare_create(struct snapshot_work *work, const char *name) BOT_CHECK_RESULT;
int snapwork_take(struct snapshot_work *work) BOT_CHECK_RESULT;
int snapwork_end_create(struct snapshot_work *work) BOT_CHECK_RESULT;
/* Finds the guest, and takes its lock until the end. */
int snapwork_lock(struct snapshot_work *work) BOT_CHECK_RESULT;
/* Lets go of the lock earlier. */
void snapwork_unlock(struct snapshot_work *work);
/* Lists the snapshots into work->answer, and reads their tree. */
int snapwork_read_tree(struct snapshot_work *work, json_t **ret_tree) BOT_CHECK_RESULT;
/* Stores the description and job in the arguments for the new work->snapshot. */
int snapwork_note(struct snapshot_work *work, bool has_memory) BOT_CHECK_RESULT;
/* Deletes a snapshot that was just made, if it exists; work->why stays. */
void snapwork_undo(struct snapshot_work *work, const char *name);

/* ---- memory.c: the verbs ---- */

int snapwork_create_memory(struct snapshot_work *work);
int snapwork_suspend(struct snapshot_work *work);
int snapwork_resume(struct snapshot_work *work);
int snapwork_stop(struct snapshot_work *work);
int snapwork_rollback(struct snapshot_work *work);

/* ---- foresee.c ---- */

/* Whether the guest could continue here from the memory of work->snapshot, with the definition in
 * work->loan.  It changes nothing. */
int snapwork_foresee(struct snapshot_work *work) BOT_CHECK_RESULT;

#endif
