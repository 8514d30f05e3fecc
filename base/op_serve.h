/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The frame of an operation in a helper process, which runs one call of base/runner.h and exits.
 *
 * HELPER_FD is a socket for the messages of base/rpc.h.  For arguments that may exceed a message it
 * is a file instead: the call then has no name and no progress, and its result goes to the next
 * descriptor, with the reason of a failure as "error".
 */
#ifndef BOTELLA_BASE_OP_SERVE_H
#define BOTELLA_BASE_OP_SERVE_H

#include "base/op.h"
#include "base/rpc_message.h"

enum op_cancel {
    OP_KILLED,     /* it dies of SIGTERM, and with its parent */
    OP_BY_SIGTERM, /* which sets 'cancelled'; it dies with its parent */
    OP_BY_SOCKET, /* anything to read on HELPER_FD cancels it; it outlives its parent to clean up */
};

/* Fills 'op', the zeroed first member of the helper's struct, runs it and answers.  Its result is
 * an empty object at first.  Returns the exit code. */
int op_serve(struct op *op, int (*run)(struct op *op, const char *call), enum op_cancel cancel);

/* With OP_BY_SIGTERM, for code that has no op: whether it is cancelled, and an eventfd that becomes
 * readable then. */
bool op_serve_cancelled(void);
int op_serve_cancel_fd(void);

/* For further calls on the socket.  op_serve_receive() blocks, and fails at its end. */
int op_serve_receive(struct rpc_message *ret_message) BOT_CHECK_RESULT;
/* Answers call 'id' with the result, or with 'error' and the reason. */
void op_serve_answer(struct op *op, json_int_t id, int error);

#endif
