/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/files/name.h"

#include "base/scope.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define ESCAPE_BYTES 4

/* Controls, surrogates, and what is invisible or changes the direction of the text. */
static bool
is_hidden(uint32_t code)
{
    static const uint32_t ranges[][2] = {
        { 0, 0x1f },        { 0x7f, 0x9f },     { 0xad, 0xad },       { 0x61c, 0x61c },
        { 0x200b, 0x200f }, { 0x2028, 0x202e }, { 0x2060, 0x206f },   { 0xd800, 0xdfff },
        { 0xfeff, 0xfeff }, { 0xfff9, 0xffff }, { 0xe0000, 0xe007f }, { 0x110000, UINT32_MAX },
    };
    for (size_t i = 0; i < ARRAY_SIZE(ranges); i++)
        if (code >= ranges[i][0] && code <= ranges[i][1])
            return true;
    return false;
}

/* Returns the size of the printable character at 'text', or 0. */
static size_t
printable_size(const char *text)
{
    /* By the size of a sequence: a smaller code would be an overlong encoding. */
    static const uint32_t least[] = { 0, 0, 0x80, 0x800, 0x10000 };
    const uint8_t *at = (const uint8_t *)text;

    if (*at < 0x80)
        return *at >= ' ' && *at != 0x7f;
    if (*at < 0xc0 || *at >= 0xf8)
        return 0;

    size_t size = 2;
    if (*at >= 0xf0)
        size = 4;
    else if (*at >= 0xe0)
        size = 3;

    uint32_t code = *at & (0x7fU >> size);
    for (size_t i = 1; i < size; i++) {
        if ((at[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (at[i] & 0x3fU);
    }

    return code < least[size] || is_hidden(code) ? 0 : size;
}

json_t *
files_name_text(const char *name)
{
    CLEANUP_FREE char *text = malloc(strlen(name) * ESCAPE_BYTES + 1);
    if (!text)
        return NULL;

    size_t length = 0;
    while (*name) {
        size_t size = *name == '\\' ? 0 : printable_size(name);
        if (size) {
            memcpy(text + length, name, size);
            length += size;
            name += size;
        } else {
            snprintf(text + length, ESCAPE_BYTES + 1, "\\x%02x", (uint8_t)*name);
            length += ESCAPE_BYTES;
            name++;
        }
    }
    return json_stringn(text, length);
}

bool
files_is_printable(json_t *json)
{
    const char *text = json_string_value(json);
    for (size_t at = 0; at < json_string_length(json);) {
        size_t size = printable_size(text + at);
        if (!size)
            return false;
        at += size;
    }

    const char *key;
    json_t *item;
    size_t i;
    json_array_foreach(json, i, item)
        if (!files_is_printable(item))
            return false;
    json_object_foreach(json, key, item)
        if (!files_is_printable(item))
            return false;
    return true;
}

/* Decodes the component at '*text' into 'to', and moves past it.  Returns NULL, or what is wrong
 * with it. */
static const char *
decode_component(const char **text, char *to)
{
    const char *at = *text;
    size_t length = 0;

    while (*at && *at != '/') {
        bool is_escape = at[0] == '\\' && at[1] == 'x' && isxdigit((uint8_t)at[2]) &&
                         isxdigit((uint8_t)at[3]);
        to[length] = *at;
        if (is_escape)
            to[length] = (char)strtoul((char[]){ at[2], at[3], 0 }, NULL, 16);
        if (!to[length] || to[length] == '/')
            return "a name cannot contain \\x00 or \\x2f";
        length++;
        at += is_escape ? ESCAPE_BYTES : 1;
    }

    to[length] = '\0';
    *text = at;
    return strcmp(to, ".") && strcmp(to, "..") ? NULL : "the path must not contain . or ..";
}

const char *
files_path_parse(const char *text, struct files_path *ret_path)
{
    *ret_path = (struct files_path){ .inside = "/" };
    if (strlen(text) > API_TEXT_MAX)
        return "the path is too long";

    char *end = ret_path->inside;
    for (text += strspn(text, "/"); *text; text += strspn(text, "/")) {
        const char *wrong;
        if (!ret_path->filesystem[0]) {
            wrong = decode_component(&text, ret_path->filesystem);
        } else {
            *end++ = '/';
            wrong = decode_component(&text, end);
            end += strlen(end);
        }
        if (wrong)
            return wrong;
    }
    return NULL;
}

json_t *
files_path_text(const struct files_path *path)
{
    char whole[sizeof *path + 1];
    snprintf(whole, sizeof whole, "/%s%s", path->filesystem, path->inside[1] ? path->inside : "");
    return files_name_text(whole);
}
