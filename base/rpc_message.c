/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Lines of JSON to messages and back; see base/rpc.h for the protocol.
 *
 * Everything here takes bytes from anybody: nesting is limited by jansson (2048), size by the caller (RPC_LINE_MAX),
 * duplicate members and invalid UTF-8 are refused.
 */
#include "base/rpc_message.h"

#include "base/rpc.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define BUFFER_KEEP (64u << 10)

static const struct {
    const char *key;
    enum rpc_kind kind;
} keys[] = {
    { "call", RPC_CALL }, { "result", RPC_RESULT }, { "error", RPC_ERROR }, { "progress", RPC_PROGRESS },
    { "event", RPC_EVENT },
};

/* Finds out what 'message' is; exactly one of the keys must be there.  Returns 0 or BOT_EPROTO. */
static int
find_kind(struct rpc_message *message)
{
    int found = 0;
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        json_t *value = json_object_get(message->root, keys[i].key);
        if (!value)
            continue;
        found++;
        message->kind = keys[i].kind;
        message->body = value;
    }
    return found == 1 ? 0 : BOT_EPROTO;
}

/* Reads name, id and body as the kind wants them.  Returns NULL or what is wrong. */
static const char *
read_members(struct rpc_message *message)
{
    if (message->kind == RPC_CALL || message->kind == RPC_EVENT) {
        message->name = json_string_value(message->body);
        if (!message->name || !*message->name)
            return "the name is no text";
        message->body = json_object_get(message->root, message->kind == RPC_CALL ? "args" : "data");
        if (message->kind == RPC_CALL && message->body && !json_is_object(message->body))
            return "args is no object";
    }
    if (message->kind == RPC_EVENT)
        return NULL;
    json_t *id = json_object_get(message->root, "id");
    if (message->kind == RPC_ERROR && json_is_null(id)) {
        message->id = -1;
        return NULL;
    }
    if (!json_is_integer(id) || json_integer_value(id) < 0)
        return "id is no number";
    message->id = json_integer_value(id);
    return NULL;
}

int
rpc_message_parse(const char *line, size_t size, struct rpc_message *ret_message, const char **ret_why)
{
    struct rpc_message message = { 0 };
    json_error_t error;
    message.root = json_loadb(line, size, JSON_REJECT_DUPLICATES, &error);
    const char *why = NULL;
    if (!message.root)
        why = json_error_code(&error) == json_error_stack_overflow ? "the request exceeds the nesting limit of 2048 levels"
              : json_error_code(&error) == json_error_duplicate_key ? "a key occurs twice"
              : json_error_code(&error) == json_error_invalid_utf8  ? "not JSON: invalid UTF-8"
                                                                    : "not JSON";
    else if (!json_is_object(message.root))
        why = "not an object";
    else if (find_kind(&message))
        why = "must have one of call, result, error, progress, event";
    else
        why = read_members(&message);
    if (why) {
        json_decref(message.root);
        *ret_why = why;
        return BOT_EPROTO;
    }
    *ret_message = message;
    return 0;
}

void
rpc_message_clear(struct rpc_message *message)
{
    json_decref(message->root);
    *message = (struct rpc_message){ 0 };
}

/* Puts 'value' (taken over) into 'object'; a NULL value fails. */
static bool
put(json_t *object, const char *key, json_t *value)
{
    return value && json_object_set_new(object, key, value) == 0;
}

/* Returns the message as an object, or NULL; 'body' is taken over. */
static json_t *
build(enum rpc_kind kind, json_int_t id, const char *name, json_t *body)
{
    json_t *root = json_object();
    bool good = root != NULL;
    if (good && kind != RPC_EVENT)
        good = put(root, "id", id < 0 ? json_null() : json_integer(id));
    const char *body_key = "args";
    if (kind == RPC_CALL || kind == RPC_EVENT) {
        good = good && put(root, kind == RPC_CALL ? "call" : "event", json_string(name));
        good = good && (kind != RPC_CALL || (put(root, "patient", json_true()) && put(root, "parts", json_true())));
        body_key = kind == RPC_CALL ? "args" : "data";
    } else {
        body_key = keys[kind].key;
        if (!body)
            body = json_null();
    }
    if (!good) {
        json_decref(body);
        json_decref(root);
        return NULL;
    }
    if (body && !put(root, body_key, body)) {
        json_decref(root);
        return NULL;
    }
    return root;
}

int
rpc_message_line(enum rpc_kind kind, json_int_t id, const char *name, json_t *body, char **ret_line, size_t *ret_size)
{
    json_t *root = build(kind, id, name, body);
    if (!root)
        return -ENOMEM;
    char *line = json_dumps(root, JSON_COMPACT);
    size_t size = line ? strlen(line) : 0;
    int error = size == 0 ? -ENOMEM : size + 1 > RPC_LINE_MAX ? -EMSGSIZE : 0;
    if (error) {
        free(line);
    } else {
        line[size] = '\n';              /* in place of the NUL */
        *ret_line = line;
        *ret_size = size + 1;
    }
    json_decref(root);
    return error;
}

uint64_t
rpc_message_latency_ms(const struct rpc_message *message)
{
    if (message->kind != RPC_EVENT || strcmp(message->name, RPC_SLOW_EVENT) != 0)
        return 0;
    json_int_t latency_ms = json_integer_value(json_object_get(message->body, "latency_ms"));
    return latency_ms > 0 ? (uint64_t)latency_ms : 0;
}

struct rpc_deadline
rpc_deadline_new(uint64_t timeout_ms, uint64_t now_ms)
{
    return (struct rpc_deadline){ .until_ms = now_ms + timeout_ms, .patient = timeout_ms >= RPC_PATIENT_MS };
}

void
rpc_deadline_extend(struct rpc_deadline *deadline, uint64_t latency_ms, uint64_t now_ms)
{
    if (deadline->patient)
        array_clock_report(&deadline->clock, latency_ms, now_ms);
}

uint64_t
rpc_deadline_left_ms(const struct rpc_deadline *deadline, uint64_t now_ms)
{
    uint64_t array_ms = array_clock_read(&deadline->clock, now_ms);
    return deadline->until_ms > array_ms ? deadline->until_ms - array_ms : 0;
}

json_t *
rpc_json_text(const char *text)
{
    json_t *value = json_string(text);
    if (value)
        return value;
    char *copy = strdup(text);
    if (!copy)
        return NULL;
    for (char *c = copy; *c; c++)
        if ((unsigned char)*c >= 0x80)
            *c = '?';
    value = json_string(copy);
    free(copy);
    return value;
}

const char *
rpc_args_text(const json_t *args, const char *key)
{
    return json_string_value(json_object_get(args, key));
}

json_t *
rpc_error_body(int error, const char *message)
{
    json_t *body = json_object();
    if (body && put(body, "code", json_string(bot_errname(error))) && put(body, "number", json_integer(error)) &&
        put(body, "message", rpc_json_text(message)))
        return body;
    json_decref(body);
    return NULL;
}

int
rpc_error_read(const json_t *body, const char **ret_message)
{
    json_t *number = json_object_get(body, "number");
    const char *message = rpc_args_text(body, "message");
    json_int_t value = json_integer_value(number);
    int error = value < 0 && value > INT_MIN ? (int)value : BOT_EPEER;
    *ret_message = message && *message ? message : bot_strerror(error);
    return error;
}

char *
rpc_buffer_room(struct rpc_buffer *buffer, size_t size)
{
    if (buffer->capacity - buffer->end >= size)
        return buffer->data + buffer->end;
    size_t pending = buffer->end - buffer->at;
    if (buffer->capacity - pending < size) {
        size_t capacity = buffer->capacity ? buffer->capacity : 4096;
        while (capacity - pending < size)
            capacity *= 2;
        char *data = malloc(capacity);
        if (!data)
            return NULL;
        if (pending)
            memcpy(data, buffer->data + buffer->at, pending);
        free(buffer->data);
        buffer->data = data;
        buffer->capacity = capacity;
    } else {
        memmove(buffer->data, buffer->data + buffer->at, pending);
    }
    buffer->at = 0;
    buffer->end = pending;
    return buffer->data + pending;
}

size_t
rpc_buffer_pending(const struct rpc_buffer *buffer)
{
    return buffer->end - buffer->at;
}

void
rpc_buffer_take(struct rpc_buffer *buffer, size_t size)
{
    buffer->at += size;
    if (buffer->at < buffer->end)
        return;
    buffer->at = buffer->end = 0;
    if (buffer->capacity > BUFFER_KEEP)
        rpc_buffer_free(buffer);
}

void
rpc_buffer_free(struct rpc_buffer *buffer)
{
    free(buffer->data);
    *buffer = (struct rpc_buffer){ 0 };
}
