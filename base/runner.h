/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Runs long calls beside the loop, each on a thread or in a helper process, with progress,
 * cancellation, a deadline and clean-up.  For short jobs that must run in order, see worker.h.
 *
 * Everything belongs to the loop's thread unless noted.
 */
#ifndef BOTELLA_BASE_RUNNER_H
#define BOTELLA_BASE_RUNNER_H

#include "base/helper.h"
#include "base/rpc.h"

#define RUN_LATER 1 /* a step's result: it calls run_reply() later */
/* The 'idle_ms' of tasks.  qemu-img reports only whole percents, however large the disk is. */
#define RUN_TASK_IDLE_MS ((uint64_t)6 * 3600 * 1000)

struct run;

typedef void run_done(void *arg, const struct rpc_answer *outcome);

/* The runs of one feature.  Set the first three members, and zero the rest. */
struct runner {
    qb_loop_t *loop;
    unsigned limit;   /* of 'count'; 0: none */
    const char *what; /* for the message about the limit: "backup commands" */
    unsigned count;
    bool stopped;
    struct run *first;
};

struct run_config {
    void *arg; /* of all callbacks */
    /* The work has ended; answer the request now or later.  The message of the outcome is empty if
     * the error is that of 'work'. */
    run_done *done;
    struct rpc_request *request; /* receives the progress; may be NULL */
    bool cancellable;            /* through 'request' */
    /* The run is cancelled when its progress has not changed for this long, plus the "wait_ms"
     * of that progress and the time to copy a percent of its "total_bytes".  0: never, for work
     * whose every wait has a limit of its own. */
    uint64_t idle_ms;
    /* Optional: sees progress before 'request' does. */
    void (*observe)(void *arg, json_t *progress);
    struct run **ret_run; /* optional: gets the run, which is valid until 'done' */

    struct {
        int (*work)(void *arg);     /* on the thread; returns the error of the outcome */
        void (*cancel)(void *arg);  /* optional: makes 'work' return -ECANCELED soon */
        json_t *(*poll)(void *arg); /* optional: returns the progress, twice a second */
        void (*drop)(void *arg);    /* frees 'arg' after runner_stop(), on either thread */
        /* Optional: it has been in one step of a copy (run_copying()) for STALL_MS.  The run is
         * cancelled and no longer uses 'request', which can be answered now; 'done' follows when
         * the thread returns. */
        void (*stalled)(void *arg);
    } thread;

    /* Used if there is no thread.work.  A process that dies gives BOT_EUNKNOWN. */
    struct {
        enum helper helper;
        const char *call; /* of rpc.h; NULL: files are used (op_serve.h) */
        json_t *args;     /* borrowed during run_start() */
        bool quiet;       /* its standard error is discarded */
        /* It is cancelled by a message instead of SIGTERM, and exits when its socket closes. */
        bool watches_socket;
        uint64_t grace_ms; /* from its cancellation or answer to SIGKILL, in array time */
    } process;
};

/* Returns false if the work cannot start; 'done' has then been called with the reason. */
bool run_start(struct runner *runner, const struct run_config *config);

/* Cancels it; 'done' follows later. */
void run_cancel(struct run *run);
/* Makes a further call to a process that has a 'call', as rpc_conn_call() without a timeout.  Such
 * calls end before 'done'. */
int run_call_process(struct run *run, const char *call, json_t *args,
                     const struct rpc_callback *callback) BOT_CHECK_RESULT;

/*
 * Ends all runs without waiting for one that hangs.  For a process, 'done' gets -ECANCELED.  A
 * thread is cancelled and abandoned: its request fails with BOT_EUNKNOWN, and 'drop' is called
 * instead of 'done' once 'work' has returned.
 */
void runner_stop(struct runner *runner);

/* From 'work': runs 'step' on the loop and returns its result; -ESHUTDOWN once abandoned. */
int run_on_loop(int (*step)(struct run *run, void *arg), void *arg);
void run_reply(struct run *run, int result);
/* From 'work': reports 'progress', which is borrowed. */
void run_progress(const json_t *progress);
/* From 'work': a step of a copy begins or ends, in which a volume that hangs blocks the thread. */
void run_copying(bool is_in_step);

#endif
