/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The frame of an operation that blocks: its arguments, volumes, result, failure and cancellation.
 * A feature makes it the first member of its own struct, and describes that with an op_class.
 *
 *      loop:    op_new() -> op_start() ...................... 'done' -> op_answer()
 *      thread:                  `--> 'run', with op_fail() ---'
 *
 * A helper process has op_serve() in place of the loop (op_serve.h).
 * While the thread runs, the loop uses only atomic members, except in a step of run_on_loop().
 */
#ifndef BOTELLA_BASE_OP_H
#define BOTELLA_BASE_OP_H

#include "base/runner.h"
#include "base/volume_ref.h"

#include <stdatomic.h>

#define OP_WHY_SIZE 2048

struct op;

/* Only 'size' and 'run' are required. */
struct op_class {
    size_t size;                            /* of the feature's struct */
    int (*run)(struct op *op);              /* on the thread: 0 with a result, or op_fail() */
    void (*done)(struct op *op, int error); /* calls op_answer(), now or later */
    void (*clear)(struct op *op);           /* frees the feature's members, on either thread */
    void (*wake)(struct op *op);            /* ends a wait of the thread, which is cancelled */
    json_t *(*poll)(struct op *op);         /* with OP_WATCHED: returns the progress */
};

enum op_flags {
    OP_CANCELLABLE = 1 << 0, /* by its caller */
    OP_WATCHED = 1 << 1,     /* it is cancelled after RUN_TASK_IDLE_MS without progress */
};

struct op {
    const struct op_class *class;
    struct rpc_request *request;                   /* NULL: botellad has begun it by itself */
    void (*send_progress)(const json_t *progress); /* in a helper process */
    json_t *args, *result;
    struct volume_refs volumes;
    atomic_bool cancelled;
    bool is_answered; /* before its end, as its copy has stalled (run_copying()) */
    char why[OP_WHY_SIZE];
};

/* ---- on the loop ---- */

/* Returns the feature's struct, zeroed, with a copy of 'args' (may be NULL).  Without memory it
 * answers 'request' and returns NULL. */
void *op_new(const struct op_class *class, struct rpc_request *request, const json_t *args);
/* Returns false if it cannot start; 'done' has then been called. */
bool op_start(struct op *op, struct runner *runner, unsigned flags);
/* Answers with the result, or with 'error' and its reason, and frees the operation. */
void op_answer(struct op *op, int error);
void op_free(struct op *op);

/* ---- on the thread ---- */

/* Returns 'error'.  The first reason is kept, as a failed clean-up is not the cause. */
int op_fail(struct op *op, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same with "PATH: text of the error". */
int op_fail_at(struct op *op, int error, const char *path);
/* Replaces the reason, which may be among the arguments. */
int op_reword(struct op *op, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Drops the reason of an error that was handled. */
void op_forget(struct op *op);
/* Returns the reason, or else the text of 'error'. */
const char *op_why(const struct op *op, int error);

/* Before the first irreversible step: returns -ECANCELED if it is cancelled. */
int op_check_cancel(struct op *op) BOT_CHECK_RESULT;
/* 'progress' is taken over. */
void op_progress(const struct op *op, json_t *progress);
/* Whether the switch 'key' of the call is set. */
bool op_has(const struct op *op, const char *key);
/* Returns the volume that 'name' (base/volume_name.h; may be NULL) stands for, or NULL. */
const struct volume_ref *op_volume(const struct op *op, const char *name);
/* The same for a label that was stored, which must not be taken for a UUID or a path. */
const struct volume_ref *op_volume_labelled(const struct op *op, const char *label);
/* Calls the volume's mount.botella.  'args' are taken over; 'ret_result' may be NULL. */
int op_call(struct op *op, const struct volume_ref *volume, const char *call, json_t *args,
            json_t **ret_result) BOT_CHECK_RESULT;

#endif
