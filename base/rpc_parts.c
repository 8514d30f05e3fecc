/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/rpc_parts.h"

#include "base/rpc.h"
#include "base/scope.h"

#include <errno.h>
#include <string.h>

#define PART_BYTES (RPC_LINE_MAX / 4) /* quoting can double it */

static int
append(const char *text, size_t size, void *buffer)
{
    if (!size)
        return 0;

    char *room = rpc_buffer_room(buffer, size);
    if (!room)
        return -1;
    memcpy(room, text, size);
    ((struct rpc_buffer *)buffer)->end += size;
    return 0;
}

int
rpc_parts_make(json_int_t id, const json_t *result, char **ret_lines, size_t *ret_size)
{
    /* In ASCII, no cut falls inside a character. */
    CLEANUP_FREE char *text = json_dumps(result,
                                         JSON_COMPACT | JSON_ENSURE_ASCII | JSON_ENCODE_ANY);
    if (!text)
        return -ENOMEM;
    size_t size = strlen(text);
    if (size > RPC_RESULT_MAX)
        return -EMSGSIZE;

    struct rpc_buffer lines = { 0 };
    for (size_t at = 0; at < size; at += PART_BYTES) {
        json_auto_t *part = json_pack("{s:I, s:n, s:s%}", "id", id,
                                      size - at > PART_BYTES ? "progress" : "result", "part",
                                      text + at, MIN_OF(size - at, (size_t)PART_BYTES));
        if (!part || json_dump_callback(part, append, &lines, JSON_COMPACT) ||
            append("\n", 1, &lines)) {
            rpc_buffer_free(&lines);
            return -ENOMEM;
        }
    }

    *ret_lines = lines.data;
    *ret_size = lines.end;
    return 0;
}

int
rpc_parts_take(struct rpc_buffer *parts, struct rpc_message *message)
{
    const json_t *part = json_object_get(message->root, "part");
    if (!json_is_string(part) || (message->kind != RPC_PROGRESS && message->kind != RPC_RESULT))
        return 0;

    if (parts->end + json_string_length(part) > RPC_RESULT_MAX)
        return -EMSGSIZE;
    if (append(json_string_value(part), json_string_length(part), parts))
        return -ENOMEM;
    if (message->kind == RPC_PROGRESS)
        return 1;

    json_t *result = json_loadb(parts->data, parts->end, JSON_REJECT_DUPLICATES | JSON_DECODE_ANY,
                                NULL);
    rpc_buffer_free(parts);
    if (json_object_set_new(message->root, "result", result))
        return BOT_EPROTO;
    message->body = json_object_get(message->root, "result");
    return 0;
}
