/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/op.h"

#include "base/json_member.h"
#include "base/text.h"
#include "base/time_limit.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CALL_MS ((uint64_t)10 * 60 * 1000)

/* --- on the loop ------------------------------------------------------------------------------ */

void *
op_new(const struct op_class *class, struct rpc_request *request, const json_t *args)
{
    struct op *op = calloc(1, class->size);
    if (op)
        op->args = args ? json_deep_copy(args) : json_object();
    if (op && op->args) {
        op->class = class;
        op->request = request;
        return op;
    }

    free(op);
    if (request)
        rpc_request_error(request, -ENOMEM, "out of memory");
    return NULL;
}

void
op_free(struct op *op)
{
    if (op->class->clear)
        op->class->clear(op);
    json_decref(op->args);
    json_decref(op->result);
    free(op->volumes.items);
    free(op);
}

void
op_answer(struct op *op, int error)
{
    bool is_awaited = op->request && !op->is_answered;
    if (is_awaited && error)
        rpc_request_error(op->request, error, "%s", op_why(op, error));
    else if (is_awaited)
        rpc_request_result(op->request, json_incref(op->result));
    op_free(op);
}

static int
on_run(void *arg)
{
    struct op *op = arg;
    return op->class->run(op);
}

static void
on_cancel(void *arg)
{
    struct op *op = arg;
    op->cancelled = true;
    if (op->class->wake)
        op->class->wake(op);
}

static json_t *
on_poll(void *arg)
{
    struct op *op = arg;
    return op->class->poll(op);
}

static void
on_stalled(void *arg)
{
    struct op *op = arg;
    op->is_answered = true;
    if (op->request)
        rpc_request_error(
            op->request, -ETIMEDOUT,
            "the copy has stalled, as a volume does not respond; see botella alarm "
            "ls. It is cancelled, and its files are removed when that volume is back");
}

static void
on_drop(void *op)
{
    op_free(op);
}

static void
on_done(void *arg, const struct rpc_answer *outcome)
{
    struct op *op = arg;
    if (outcome->message[0])
        text_copy(op->why, outcome->message);

    if (op->class->done)
        op->class->done(op, outcome->error);
    else
        op_answer(op, outcome->error);
}

bool
op_start(struct op *op, struct runner *runner, unsigned flags)
{
    bool polls = flags & OP_WATCHED && op->class->poll;
    const struct run_config config = {
        .arg = op,
        .done = on_done,
        .request = op->request,
        .cancellable = flags & OP_CANCELLABLE,
        .idle_ms = flags & OP_WATCHED ? RUN_TASK_IDLE_MS : 0,
        .thread = { .work = on_run,
                    .cancel = on_cancel,
                    .poll = polls ? on_poll : NULL,
                    .stalled = flags & OP_WATCHED ? on_stalled : NULL,
                    .drop = on_drop },
    };
    return run_start(runner, &config);
}

/* --- on the thread ---------------------------------------------------------------------------- */

int
op_fail(struct op *op, int error, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    if (!op->why[0])
        vsnprintf(op->why, sizeof op->why, format, list);
    va_end(list);
    return error;
}

int
op_fail_at(struct op *op, int error, const char *path)
{
    return op_fail(op, error, "%s: %s", path, bot_strerror(error));
}

int
op_reword(struct op *op, int error, const char *format, ...)
{
    char why[sizeof op->why];
    va_list list;
    va_start(list, format);
    vsnprintf(why, sizeof why, format, list);
    va_end(list);
    text_copy(op->why, why);
    return error;
}

void
op_forget(struct op *op)
{
    op->why[0] = '\0';
}

const char *
op_why(const struct op *op, int error)
{
    return op->why[0] ? op->why : bot_strerror(error);
}

int
op_check_cancel(struct op *op)
{
    return op->cancelled ? op_reword(op, -ECANCELED, "cancelled; nothing was changed") : 0;
}

void
op_progress(const struct op *op, json_t *progress)
{
    if (op->request)
        run_progress(progress);
    else if (op->send_progress)
        op->send_progress(progress);
    json_decref(progress);
}

bool
op_has(const struct op *op, const char *key)
{
    return json_flag(op->args, key);
}

const struct volume_ref *
op_volume(const struct op *op, const char *name)
{
    return volume_refs_find(&op->volumes, name);
}

const struct volume_ref *
op_volume_labelled(const struct op *op, const char *label)
{
    for (size_t i = 0; *label && i < op->volumes.count; i++)
        if (strcmp(op->volumes.items[i].label, label) == 0)
            return &op->volumes.items[i];
    return NULL;
}

int
op_call(struct op *op, const struct volume_ref *volume, const char *call, json_t *args,
        json_t **ret_result)
{
    struct rpc_client *client = NULL;
    json_t *result = NULL;

    int error = rpc_client_open(volume->socket, &client);
    if (error) {
        json_decref(args);
        return op_fail(op, -ENOTCONN, "volume %s does not respond: %s", volume->label,
                       bot_strerror(error));
    }

    uint64_t limit_ms = time_limit_volume_call_ms(call, args, CALL_MS);
    error = rpc_client_call(client, call, args, limit_ms, NULL, &result);
    if (error)
        op_fail(op, error, "volume %s: %s", volume->label, rpc_client_message(client));
    else if (ret_result)
        *ret_result = result;
    else
        json_decref(result);

    rpc_client_close(client);
    return error;
}
