/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "api/bytes.h"

#include "api/verb.h"
#include "base/scope.h"

#include <errno.h>
#include <nettle/base64.h>
#include <string.h>

#define PIECE_BYTES ((size_t)API_TEXT_MAX / 4 * 3)

json_t *
bytes_to_json(const void *data, size_t size)
{
    json_t *list = json_array();
    char text[API_TEXT_MAX];
    for (size_t at = 0; list && at < size; at += PIECE_BYTES) {
        size_t piece = MIN_OF(size - at, PIECE_BYTES);
        base64_encode_raw(text, piece, (const uint8_t *)data + at);
        if (json_array_append_new(list,
                                  json_stringn_nocheck(text, BASE64_ENCODE_RAW_LENGTH(piece)))) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

int
bytes_from_json(const json_t *list, struct rpc_buffer *to)
{
    const json_t *text;
    size_t i;
    json_array_foreach(list, i, text) {
        struct base64_decode_ctx decoder;
        size_t length = json_string_length(text), size = BASE64_DECODE_LENGTH(length);
        char *room = rpc_buffer_room(to, size + 1);
        if (!room)
            return -ENOMEM;
        base64_decode_init(&decoder);
        if (!json_is_string(text) ||
            !base64_decode_update(&decoder, &size, (uint8_t *)room, length,
                                  json_string_value(text)) ||
            !base64_decode_final(&decoder))
            return -EINVAL;
        to->end += size;
    }
    return 0;
}

int
bytes_append(struct rpc_buffer *to, const void *data, size_t size)
{
    char *room = size ? rpc_buffer_room(to, size) : NULL;
    if (!room)
        return size ? -ENOMEM : 0;
    memcpy(room, data, size);
    to->end += size;
    return 0;
}
