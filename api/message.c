/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "api/message.h"

#include "base/table.h"
#include "base/text.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define LIST_SIZE 200

struct output {
    char *at;
    size_t left;
};

static void
put(struct output *out, const char *text, size_t length)
{
    if (length > out->left) {
        for (length = out->left; length && (text[length] & 0xc0) == 0x80;)
            length--;
        out->left = length;
    }
    memcpy(out->at, text, length);
    out->at += length;
    out->left -= length;
}

/* Returns the first 'wanted' outside nested braces, or 'end'. */
static const char *
find(const char *at, const char *end, char wanted)
{
    for (int depth = 0; at < end && (depth || *at != wanted); at++)
        depth += (*at == '{') - (*at == '}');
    return at;
}

static bool
is_word(const char *at, const char *end, const char *word)
{
    return strlen(word) == (size_t)(end - at) && memcmp(at, word, strlen(word)) == 0;
}

/* 'test' is empty or "=word". */
static bool
holds(const json_t *value, const char *test, const char *end)
{
    char digits[24];
    long long number = json_integer_value(value) + (long long)json_array_size(value);
    if (test == end)
        return number || json_is_true(value) || json_string_length(value);
    snprintf(digits, sizeof digits, "%lld", number);
    return is_word(test + 1, end, json_is_string(value) ? json_string_value(value) : digits);
}

static void
put_value(struct output *out, const json_t *values, const char *key, const char *format,
          const char *end)
{
    const json_t *value = json_object_get(values, key);
    char buffer[LIST_SIZE];
    const char *text = buffer;
    if (json_is_array(value))
        json_list(values, key, buffer, sizeof buffer);
    else if (!json_is_integer(value))
        text = json_text(values, key);
    else if (is_word(format, end, ":size"))
        text_format_size((uint64_t)json_integer_value(value), buffer, sizeof buffer);
    else if (is_word(format, end, ":duration"))
        text_duration((uint64_t)json_integer_value(value), buffer, sizeof buffer);
    else
        snprintf(buffer, sizeof buffer, "%lld", json_integer_value(value));
    put(out, text, strlen(text));
}

static void
render(struct output *out, const char *at, const char *end, const json_t *values)
{
    char key[32];
    while (at < end) {
        const char *open = find(at, end, '{');
        put(out, at, (size_t)(open - at));
        if (open++ == end)
            return;
        const char *close = find(open, end, '}'), *rest = open + strcspn(open, ":=?}");
        const char *question = find(rest, close, '?'), *bar = find(question, close, '|');
        snprintf(key, sizeof key, "%.*s", (int)(rest - open), open);
        if (question == close)
            put_value(out, values, key, rest, close);
        else if (holds(json_object_get(values, key), rest, question))
            render(out, question + 1, bar, values);
        else
            render(out, bar + 1, close, values);
        at = close + 1;
    }
}

const char *
message_render(const char *message, const json_t *values, char *to, size_t size)
{
    struct output out = { to, size - 1 };
    render(&out, message, message + strlen(message), values);
    *out.at = '\0';
    return to;
}
