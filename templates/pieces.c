/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/pieces.h"

#include "api/verb.h"
#include "base/scope.h"

#include <string.h>

json_t *
pieces_split(const char *text, size_t size)
{
    json_t *pieces = memchr(text, '\0', size) ? NULL : json_array();
    for (size_t at = 0, length; pieces && at < size; at += length) {
        length = MIN_OF(size - at, (size_t)API_TEXT_MAX);
        while (length > 1 && at + length < size && (text[at + length] & 0xc0) == 0x80)
            length--; /* not within a character */
        if (json_array_append_new(pieces, json_stringn(text + at, length))) {
            json_decref(pieces);
            return NULL;
        }
    }
    return pieces;
}

char *
pieces_join(const json_t *pieces)
{
    const json_t *piece;
    size_t i, size = 0;
    json_array_foreach(pieces, i, piece) {
        if (!json_is_string(piece))
            return NULL;
        size += json_string_length(piece);
    }
    char *text = json_is_array(pieces) && size <= PIECES_BYTES_MAX ? calloc(1, size + 1) : NULL;
    char *end = text;
    for (i = 0; text && (piece = json_array_get(pieces, i)); i++)
        end = mempcpy(end, json_string_value(piece), json_string_length(piece));
    return text;
}
