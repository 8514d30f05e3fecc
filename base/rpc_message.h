/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The messages of base/rpc.h as lines of text: parsing and writing, and the buffers that lines come from.  No I/O. */
#ifndef BOTELLA_BASE_RPC_MESSAGE_H
#define BOTELLA_BASE_RPC_MESSAGE_H

#include "base/array_time.h"
#include "base/err.h"

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

enum rpc_kind { RPC_CALL, RPC_RESULT, RPC_ERROR, RPC_PROGRESS, RPC_EVENT };

struct rpc_message {
    enum rpc_kind kind;
    json_int_t id;              /* not EVENT; -1 = null (an error that belongs to no call) */
    const char *name;           /* CALL, EVENT */
    json_t *body;               /* args, result, error, progress, data; NULL if left out */
    json_t *root;               /* owns the above */
};

/* Parses one line of 'size' bytes without its newline.  Returns 0; BOT_EPROTO with the reason in '*ret_why'
 * (static). */
int rpc_message_parse(const char *line, size_t size, struct rpc_message *ret_message, const char **ret_why)
    BOT_CHECK_RESULT;
void rpc_message_clear(struct rpc_message *message);

/* Makes the line (with newline) of a message; 'body' is taken over, also on failure; 'name' for CALL and EVENT; 'id' -1
 * for null.  '*ret_line' is the caller's to free.  Returns 0, -EMSGSIZE or -ENOMEM. */
int rpc_message_line(enum rpc_kind kind, json_int_t id, const char *name, json_t *body, char **ret_line,
                     size_t *ret_size) BOT_CHECK_RESULT;

#define RPC_SLOW_EVENT "rpc.slow"

/* Returns the latency that 'message' reports, or 0 if it is no RPC_SLOW_EVENT. */
uint64_t rpc_message_latency_ms(const struct rpc_message *message);

/* The timeout of a call, which runs in the callee's array time. */
struct rpc_deadline {
    struct array_clock clock;
    uint64_t until_ms;
    bool patient;
};

struct rpc_deadline rpc_deadline_new(uint64_t timeout_ms, uint64_t now_ms);
void rpc_deadline_extend(struct rpc_deadline *deadline, uint64_t latency_ms, uint64_t now_ms);
/* Returns 0 if it has passed, or else the least time until it does. */
uint64_t rpc_deadline_left_ms(const struct rpc_deadline *deadline, uint64_t now_ms);

/* Returns the body of an error message, or NULL. */
json_t *rpc_error_body(int error, const char *message);
/* Reads the body of an error message; what is no proper error becomes BOT_EPEER.  '*ret_message' lives as long as
 * 'body'.  Returns the negative error. */
int rpc_error_read(const json_t *body, const char **ret_message);

/* Bytes waiting: appended at the end, taken from the front. */
struct rpc_buffer {
    char *data;
    size_t at;                  /* first byte not yet taken */
    size_t end;
    size_t capacity;
};

/* Makes room for 'size' more bytes and returns where they go (then add to buffer->end), or NULL. */
char *rpc_buffer_room(struct rpc_buffer *buffer, size_t size);
size_t rpc_buffer_pending(const struct rpc_buffer *buffer);
/* Takes 'size' bytes from the front; gives memory back when a big buffer has become empty. */
void rpc_buffer_take(struct rpc_buffer *buffer, size_t size);
void rpc_buffer_free(struct rpc_buffer *buffer);

#endif
