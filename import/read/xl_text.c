/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The syntax of an xl configuration: KEY = VALUE or KEY += VALUE, with strings and lists. */
#include "import/read/xl.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/text.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define DEPTH_MAX 4
#define STRING_MAX 8192

struct parser {
    const char *at, *end;
    unsigned line;
    const char *expected;
};

static json_t *
fail(struct parser *p, const char *expected)
{
    p->expected = expected;
    return NULL;
}

static bool
take(struct parser *p, const char *token)
{
    bool found = has_prefix(p->at, token);
    p->at += found ? strlen(token) : 0;
    return found;
}

static void
skip_blanks(struct parser *p)
{
    while (!strchr("\r\n", *p->at)) {
        size_t blank = text_blank(p->at, p->end);
        p->at += blank;
        if (!blank && !take(p, "\x1a"))
            break;
    }
    if (*p->at == '#')
        p->at += strcspn(p->at, "\r\n");
}

static void
skip_lines(struct parser *p)
{
    for (skip_blanks(p); take(p, "\r\n") || take(p, "\n") || take(p, "\r"); skip_blanks(p))
        p->line++;
}

static size_t
word_length(const char *text)
{
    size_t length = 0;
    while (isalnum((unsigned char)text[length]) || text[length] == '_' || text[length] == '.')
        length++;
    return length;
}

/* After a backslash.  Returns 0 if the sequence is invalid. */
static char
parse_escape(struct parser *p)
{
    static const char names[] = "\"'\\abfnrtv", bytes[] = "\"'\\\a\b\f\n\r\t\v";
    const char *name = *p->at ? strchr(names, *p->at) : NULL;
    if (name) {
        p->at++;
        return bytes[name - names];
    }
    bool hex = take(p, "x");
    char digits[4] = "";
    for (int i = 0; i < (hex ? 2 : 3); i++)
        if (hex ? isxdigit((unsigned char)*p->at) : *p->at >= '0' && *p->at <= '7')
            digits[i] = *p->at++;
    return (char)strtol(digits, NULL, hex ? 16 : 8);
}

static json_t *
parse_string(struct parser *p, const char *quote)
{
    char text[STRING_MAX + 1];
    size_t length = 0;
    while (!take(p, quote)) {
        if (strchr("\r\n", *p->at))
            return fail(p, "a closing quote");
        if (length == STRING_MAX)
            return fail(p, "a string of at most 8 KiB");
        char byte = *p->at++;
        if (byte == '\\' && !(byte = parse_escape(p)))
            return fail(p, "an escape sequence after the backslash");
        text[length++] = byte;
    }
    text[length] = '\0';
    return rpc_json_text(text);
}

static json_t *
parse_value(struct parser *p, unsigned depth)
{
    static const char *const quotes[][2] = {
        { "\"", "\"" },
        { "'", "'" },
        { "\xe2\x80\x9c", "\xe2\x80\x9d" }, /* pasted from a web page */
        { "\xe2\x80\x98", "\xe2\x80\x99" },
    };
    for (size_t i = 0; i < ARRAY_SIZE(quotes); i++)
        if (take(p, quotes[i][0]))
            return parse_string(p, quotes[i][1]);
    if (isdigit((unsigned char)*p->at)) {
        size_t length = word_length(p->at);
        p->at += length;
        return json_stringn(p->at - length, length);
    }
    if (depth == DEPTH_MAX || !take(p, "["))
        return fail(p, "a number, a quoted string or a list");
    json_auto_t *list = json_array();
    for (skip_lines(p); !take(p, "]"); skip_lines(p)) {
        if (json_array_append_new(list, parse_value(p, depth + 1)))
            return NULL;
        skip_lines(p);
        if (*p->at != ']' && !take(p, ","))
            return fail(p, "a comma or ]");
    }
    return json_incref(list);
}

static json_t *
appended(struct parser *p, json_t *old, json_t *value)
{
    if (json_typeof(old) != json_typeof(value))
        return fail(p, "a value of the same type after +=");
    if (json_is_array(old))
        return json_array_extend(old, value) ? NULL : json_incref(old);
    if (json_string_length(old) + json_string_length(value) > STRING_MAX)
        return fail(p, "a string of at most 8 KiB");
    return json_sprintf("%s%s", json_string_value(old), json_string_value(value));
}

static bool
parse_setting(struct parser *p, json_t *settings, json_t *machine)
{
    char key[64];
    size_t length = word_length(p->at);
    snprintf(key, sizeof key, "%.*s", (int)MIN_OF(length, sizeof key - 1), p->at);
    text_lower(key);
    p->at += length;
    skip_blanks(p);
    bool appends = take(p, "+=");
    if (!length || (!appends && !take(p, "=")))
        return fail(p, "KEY = VALUE");
    skip_blanks(p);
    json_auto_t *value = parse_value(p, 0);
    if (!value)
        return false;
    skip_blanks(p);
    if (!strchr(";\r\n", *p->at))
        return fail(p, "the end of the line");
    json_t *old = json_object_get(settings, key);
    if (old && !appends && !json_equal(old, value))
        machine_note(machine, "line %u sets %s again: the last value is used", p->line, key);
    return !json_object_set_new(settings, key,
                                old && appends ? appended(p, old, value) : json_incref(value));
}

int
xl_parse_settings(const char *text, json_t *settings, json_t *machine, struct why *why)
{
    struct parser p = { text, text + strlen(text), 1, "a value that fits in memory" };
    for (skip_lines(&p); *p.at; skip_lines(&p))
        if (!take(&p, ";") && !parse_setting(&p, settings, machine))
            return WHY(why, BOT_ECONFIG, "line %u: expected %s; see xl.cfg(5)", p.line, p.expected);
    return 0;
}
