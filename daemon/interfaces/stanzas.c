/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/interfaces/stanzas.h"

#include "base/scope.h"

#include <stdio.h>
#include <string.h>

static bool
is_blank(const char *at)
{
    return *at == ' ' || *at == '\t' || *at == '\r' || *at == '\n' ||
           (*at == '\\' && (at[1] == '\n' || at[1] == '\r' || !at[1]));
}

/* Finds the first word from '*at' on, and leaves '*at' behind it.  Returns its length. */
static size_t
take_word(const struct stanza_line *line, const char **at)
{
    const char *end = line->raw + line->size;
    while (*at < end && is_blank(*at))
        ++*at;
    const char *start = *at;
    while (*at < end && !is_blank(*at))
        ++*at;
    return (size_t)(*at - start);
}

char *
stanza_word(const struct stanza_line *line, unsigned index, char to[STANZA_WORD_SIZE])
{
    const char *at = line->raw;
    size_t length = 0;
    for (unsigned i = 0; i <= index; i++)
        length = take_word(line, &at);
    snprintf(to, STANZA_WORD_SIZE, "%.*s", (int)MIN_OF(length, (size_t)STANZA_WORD_SIZE - 1),
             at - length);
    return to;
}

bool
stanza_has_word(const struct stanza_line *line, const char *word, const char *ends)
{
    const char *at = line->raw;
    size_t wanted = strlen(word);
    (void)take_word(line, &at);
    for (size_t length; (length = take_word(line, &at));)
        if (length >= wanted && memcmp(at - length, word, wanted) == 0 &&
            (length == wanted || strchr(ends, (at - length)[wanted])))
            return true;
    return false;
}

static bool
ends_stanza(const char *key)
{
    static const char *const keys[] = {
        "mapping", "auto",         "source",     "source-dir",
        "rename",  "no-auto-down", "no-scripts", "source-directory"
    };
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (strcmp(key, keys[i]) == 0)
            return true;
    return strncmp(key, "allow-", strlen("allow-")) == 0;
}

bool
stanza_next(struct stanza_line *line)
{
    if (!*line->next)
        return false;

    /* A backslash at its end continues a line, unless that is a comment. */
    line->raw = line->next;
    const char *at = line->raw;
    bool is_comment = at[strspn(at, " \t")] == '#';
    for (bool continues = true; continues && *at;) {
        size_t length = strcspn(at, "\n");
        size_t last = length && at[length - 1] == '\r' ? length - 1 : length;
        continues = !is_comment && last && at[last - 1] == '\\';
        at += length + (at[length] == '\n');
    }
    line->next = at;
    line->size = (size_t)(at - line->raw);

    stanza_word(line, 0, line->key);
    if (is_comment) {
        line->key[0] = '\0';
    } else if (strcmp(line->key, "iface") == 0) {
        stanza_word(line, 1, line->iface);
        stanza_word(line, 3, line->method);
    } else if (ends_stanza(line->key)) {
        line->iface[0] = line->method[0] = '\0';
    }
    return true;
}

bool
stanza_is_of(const struct stanza_line *line, const char *iface)
{
    return line->key[0] && line->iface[0] && strcmp(line->iface, iface) == 0;
}

bool
stanza_starts(const struct stanza_line *line, const char *iface)
{
    return (strcmp(line->key, "auto") == 0 || strncmp(line->key, "allow-", 6) == 0) &&
           stanza_has_word(line, iface, "");
}

bool
stanzas_start(const char *text, const char *iface)
{
    for (struct stanza_line line = { text }; stanza_next(&line);)
        if (stanza_starts(&line, iface))
            return true;
    return false;
}

bool
stanzas_define(const char *text, const char *iface)
{
    for (struct stanza_line line = { text }; stanza_next(&line);)
        if (stanza_is_of(&line, iface))
            return true;
    return false;
}

char *
stanzas_option(const char *text, const char *iface, const char *option, char to[STANZA_WORD_SIZE])
{
    to[0] = '\0';
    for (struct stanza_line line = { text }; stanza_next(&line);)
        if (stanza_is_of(&line, iface) && strcmp(line.key, option) == 0)
            return stanza_word(&line, 1, to);
    return to;
}

bool
stanzas_find_user(const char *text, const char *iface, char ret_user[STANZA_WORD_SIZE])
{
    for (struct stanza_line line = { text }; stanza_next(&line);) {
        if (!line.key[0] || !line.iface[0] || stanza_is_of(&line, iface) ||
            strcmp(line.key, STANZA_PORT_OF) == 0 || strcmp(line.key, STANZA_KIND) == 0)
            continue;

        /* Its own ports name it, too, in the style of ifenslave. */
        if (strcmp(line.key, "bond-master") != 0 && stanza_has_word(&line, iface, ".:")) {
            memcpy(ret_user, line.iface, STANZA_WORD_SIZE);
            return true;
        }
    }
    return false;
}
