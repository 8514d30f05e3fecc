/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The syntax of a .vmx file: lines of key = "value", in the encoding that .encoding names. */
#include "import/read/vmx.h"

#include "base/encoding.h"
#include "base/scope.h"
#include "base/text.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define WORD_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

char *
vmx_decode(const char *data, size_t size)
{
    const char *wide = encoding_wide(data, size);
    /* Valid UTF-8 overrides .encoding: an editor that converts the file leaves that line alone. */
    char *text = encoding_convert(wide ? wide : "UTF-8", data, size), name[32];
    if (text || wide)
        return text;
    char *bytes = encoding_convert("ISO-8859-1", data, size);
    const char *declared = bytes ? strcasestr(bytes, ".encoding") : NULL;
    if (declared) {
        declared += strlen(".encoding");
        declared += strspn(declared, " \t=\"");
        snprintf(name, sizeof name, "%.*s", (int)strspn(declared, WORD_CHARACTERS), declared);
        /* VMware's Shift_JIS is the code page of Windows, which keeps the backslash. */
        text = *name ? encoding_convert(strcasecmp(name, "Shift_JIS") ? name : "CP932", data, size)
                     : NULL;
    }
    if (!text)
        text = encoding_convert("WINDOWS-1252", data, size);
    if (!text)
        return bytes;
    free(bytes);
    return text;
}

/* |22 stands for the byte 0x22. */
static void
unescape(char *value)
{
    char *to = value;
    for (const char *at = value; *at; at++) {
        if (*at == '|' && isxdigit((unsigned char)at[1]) && isxdigit((unsigned char)at[2])) {
            long byte = strtol((char[]){ at[1], at[2], 0 }, NULL, 16);
            *to++ = (char)(byte ? byte : ' ');
            at += 2;
        } else {
            *to++ = *at;
        }
    }
    *to = '\0';
}

/* Returns the value that begins at 'text', or NULL if its closing quote is missing. */
static char *
cut_value(char *text)
{
    static const char *const quotes[][2] = {
        { "\"", "\"" },
        { "'", "'" },
        { "\xe2\x80\x9c", "\xe2\x80\x9d" }, /* pasted from a web page */
    };
    text = (char *)text_skip_blanks(text, text + strlen(text));
    for (size_t i = 0; i < ARRAY_SIZE(quotes); i++) {
        if (!has_prefix(text, quotes[i][0]))
            continue;
        text += strlen(quotes[i][0]);
        char *end = strstr(text, quotes[i][1]);
        if (end)
            *end = '\0';
        return end ? text : NULL;
    }
    text[strcspn(text, "#")] = '\0';
    text_tidy(text);
    return text;
}

static void
parse_line(char *line, unsigned number, json_t *settings, json_t *machine)
{
    line = (char *)text_skip_blanks(line, line + strlen(line));
    if (!*line || *line == '#' || *line == '\x1a')
        return;
    char *equals = strchr(line, '=');
    if (!equals) {
        machine_note(machine, "line %u is not key = \"value\" and is ignored", number);
        return;
    }
    *equals = '\0';
    text_tidy(line);
    text_lower(line);
    char *value = cut_value(equals + 1);
    if (!value) {
        machine_problem(machine, "line %u has no closing quote: is the file truncated?", number);
        return;
    }
    unescape(value);
    if (json_object_get(settings, line) && !member_is(settings, line, value))
        machine_note(machine, "line %u sets %.64s again: the last value is used", number, line);
    json_object_del(settings, line);
    member_set_text(settings, line, value);
}

json_t *
vmx_parse_settings(const char *data, size_t size, json_t *machine)
{
    CLEANUP_FREE char *text = vmx_decode(data, size);
    json_t *settings = text ? json_object() : NULL;
    unsigned number = 1;
    for (char *line = text; line && *line; number++) {
        char *end = line + strcspn(line, "\r\n"), *next = end + strspn(end, "\r");
        next = *next == '\n' ? next + 1 : *end ? end + 1 : end;
        *end = '\0';
        parse_line(line, number, settings, machine);
        line = next;
    }
    return settings;
}
