/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/redact.h"

#include "base/scope.h"

#include <stdlib.h>
#include <string.h>

#define ROUNDS_MAX 16
#define BLANKS " \t\r\n"
#define PASSWORD "password="
#define DIGEST "?digest=header" /* the only option that any address of ours has */

struct span {
    const char *start, *end; /* both NULL: none */
};

/* DOUBTFUL: "KEY:12" may be a host and a port, or begin "KEY:12/ab@host". */
enum authority { PLAIN, DOUBTFUL, CREDENTIALS };

/* Says whether the 'length' bytes after "://" have a login.  A sentence's punctuation may follow a
 * port. */
static enum authority
classify(const char *at, size_t length)
{
    bool is_numeric = *at == '[' ||
                      (at[strspn(at, "0123456789.")] == ':' && strcspn(at, ".") < strcspn(at, ":"));
    enum authority kind = PLAIN;
    bool in_brackets = false;

    for (const char *end = at + length; at < end; at++) {
        in_brackets = *at == '[' || (in_brackets && *at != ']');
        if (*at == '@' || (*at == '%' && !in_brackets))
            return CREDENTIALS;
        if (*at != ':' || in_brackets)
            continue;

        const char *after = at + 1 + strspn(at + 1, "0123456789");
        if (after < end && !strchr(",;:.)'`\"", *after))
            return CREDENTIALS;
        kind = is_numeric ? PLAIN : DOUBTFUL;
    }
    return kind;
}

/* 'at' follows "://".  A login may also stand after a slash: in DOMAIN/user:password@host, and
 * before a later portal of an iSCSI source. */
static struct span
find_login(const char *at, bool is_iscsi, bool is_address)
{
    size_t length = strcspn(at, "/" BLANKS);
    enum authority kind = classify(at, length);
    size_t reach = is_address ? strlen(at) : strcspn(at, kind == CREDENTIALS ? "\n" : BLANKS);
    const char *sign = memrchr(at, '@', reach);

    if (sign && (kind != PLAIN || is_iscsi || strchrnul(at + length, ':') < sign))
        return (struct span){ at, sign };
    if (kind == CREDENTIALS)
        return (struct span){ at, at + (is_address ? reach : strcspn(at, BLANKS "\"")) };
    return (struct span){ 0 };
}

static struct span
find_option(const char *at, bool is_address)
{
    const char *end = at + (is_address ? strlen(at) : strcspn(at, BLANKS "\""));
    for (; at < end; at++) {
        if (strncasecmp(at, PASSWORD, strlen(PASSWORD)) == 0)
            return (struct span){ at + strlen(PASSWORD), end };
        if (*at == '?' && (strncmp(at, DIGEST, strlen(DIGEST)) != 0 || at[strlen(DIGEST)] == '&'))
            return memchr(at, '=', (size_t)(end - at)) ? (struct span){ at + 1, end }
                                                       : (struct span){ 0 };
    }
    return (struct span){ 0 };
}

/* Whether 'span' has a secret that has not been replaced yet. */
static bool
is_left(struct span span)
{
    size_t length = (size_t)(span.end - span.start);
    return length && (length != strlen(REDACTED) || memcmp(span.start, REDACTED, length) != 0);
}

/* An address without a scheme, such as "user:password@host" or "//user:password@host/share". */
static struct span
find_bare_login(const char *text)
{
    const char *at = text + strspn(text, "/\\");
    const char *sign = strrchr(at, '@');
    const char *separator = at + strcspn(at, *text == '/' ? ":%/" : ":%");
    bool is_path = *text == '/' && (text[1] != '/' || *separator == '/');
    return sign && separator < sign && !is_path ? (struct span){ at, sign } : (struct span){ 0 };
}

/* Returns the first secret of 'text' that is not yet removed. */
static struct span
find(const char *text, bool is_address)
{
    const char *at = strstr(text, "://");
    if (!at && is_address && is_left(find_bare_login(text)))
        return find_bare_login(text);

    for (; at; at = strstr(at, "://")) {
        bool is_iscsi = at - text >= 5 && strncasecmp(at - 5, "iscsi", 5) == 0;
        at += strlen("://");
        if (*at == '/')
            continue; /* a file or a socket of this host */

        struct span span = find_login(at, is_iscsi, is_address);
        if (is_left(span))
            return span;
        span = find_option(at, is_address);
        if (is_left(span))
            return span;
    }
    return (struct span){ 0 };
}

/* Each round searches from the start, so the text ends with the last round that is allowed. */
static void
redact(char *text, size_t size, bool is_address)
{
    for (unsigned round = 1;; round++) {
        struct span span = find(text, is_address);
        if (!span.start)
            return;

        size_t start = (size_t)(span.start - text);
        size_t room = size - start - 1;
        size_t mark = MIN_OF(strlen(REDACTED), room);
        size_t rest = round == ROUNDS_MAX ? 0 : MIN_OF(strlen(span.end), room - mark);

        memmove(text + start + mark, span.end, rest);
        memcpy(text + start, REDACTED, mark); /* NOLINT(bugprone-not-null-terminated-result) */
        text[start + mark + rest] = '\0';
        if (!rest)
            return;
    }
}

void
redact_text(char *text, size_t size)
{
    redact(text, size, false);
}

static char *
copy_of(const char *text, bool is_address)
{
    size_t length = strlen(text);
    size_t size = length + ROUNDS_MAX * sizeof REDACTED;
    char *copy = malloc(size);
    if (copy)
        redact(memcpy(copy, text, length + 1), size, is_address);
    return copy;
}

char *
redact_copy(const char *text)
{
    return copy_of(text, false);
}

bool
redact_finds(const char *text)
{
    return find(text, false).start != NULL;
}

static bool
names_address(const char *key)
{
    static const char *const keys[] = { "to",      "from",   "target",   "source",
                                        "servers", "places", "addresses" };
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (strcmp(key, keys[i]) == 0)
            return true;
    return false;
}

static json_t *
clean_string(const char *text, bool is_address)
{
    CLEANUP_FREE char *copy = copy_of(text, is_address);
    json_t *string = copy ? json_string(copy) : NULL;
    return string ? string : json_null();
}

/* Returns a changed copy of 'json', or NULL if it has no secret. */
static json_t *
clean(json_t *json, bool is_address)
{
    json_t *copy = NULL;
    json_t *member;
    const char *key;
    size_t i;

    if (json_is_string(json) && find(json_string_value(json), is_address).start)
        return clean_string(json_string_value(json), is_address);

    json_array_foreach(json, i, member) {
        json_t *changed = clean(member, is_address);
        if (!changed)
            continue;
        if (!copy)
            copy = json_copy(json);
        if (json_array_set_new(copy, i, changed))
            return json_null();
    }

    json_object_foreach(json, key, member) {
        bool in_key = redact_finds(key); /* from a word KEY=VALUE that was meant as an address */
        json_t *changed = in_key ? NULL : clean(member, names_address(key));
        if (!in_key && !changed)
            continue;
        if (!copy)
            copy = json_copy(json);
        int error = in_key ? json_object_del(copy, key) : json_object_set_new(copy, key, changed);
        if (error)
            return json_null();
    }
    return copy;
}

json_t *
redact_json(json_t *json)
{
    json_t *copy = clean(json, false);
    if (!copy)
        return json;
    json_decref(json);
    return copy;
}
