/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A result that exceeds a line, for a call that has "parts":true.  Its JSON text is cut into parts:
 *
 *      {"id":N,"progress":null,"part":"TEXT"} ... {"id":N,"result":null,"part":"TEXT"}
 *
 * No I/O.
 */
#ifndef BOTELLA_BASE_RPC_PARTS_H
#define BOTELLA_BASE_RPC_PARTS_H

#include "base/rpc_message.h"

#define RPC_RESULT_MAX (64u << 20)
#define RPC_RESULT_TOO_LARGE "the answer exceeds the limit of 64 MiB"

/* Makes all lines of the result.  Returns 0, -EMSGSIZE or -ENOMEM. */
int rpc_parts_make(json_int_t id, const json_t *result, char **ret_lines,
                   size_t *ret_size) BOT_CHECK_RESULT;
/* Adds the part of 'message', if it has one, to 'parts'.  After the last one, the message's body is
 * the whole result.  Returns 0, 1 (more will come), -EMSGSIZE, -ENOMEM or BOT_EPROTO. */
int rpc_parts_take(struct rpc_buffer *parts, struct rpc_message *message) BOT_CHECK_RESULT;

#endif
