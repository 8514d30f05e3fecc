/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/doubt_note.h"

#include "base/json_member.h"
#include "base/scope.h"

#include <limits.h>
#include <stdckdint.h>
#include <string.h>

#define DOUBTS_MAX 16 /* each is an alarm; further files are not named */

struct doubt {
    const char *cause, *file; /* 'file' may be empty */
    long long time_ms;
    long long begin, end; /* equal: no range is known */
};

static const char *
known_cause(const char *cause)
{
    static const char *const causes[] = { DOUBT_JOURNAL, DOUBT_REPAIR, DOUBT_OVERWRITTEN,
                                          DOUBT_REVERT };
    for (size_t i = 0; i < ARRAY_SIZE(causes); i++)
        if (strcmp(causes[i], cause) == 0)
            return causes[i];
    return DOUBT_UNKNOWN;
}

static struct doubt
decode(const json_t *json)
{
    struct doubt doubt = {
        .cause = known_cause(json_str(json, "cause")),
        .file = json_str(json, "file"),
        .time_ms = json_number(json, "time_ms"),
        .begin = json_number(json, "offset"),
    };
    if (strlen(doubt.file) > NAME_MAX)
        doubt.file = "";

    long long length = json_number(json, "length");
    if (!doubt.file[0] || doubt.begin < 0 || length <= 0 ||
        ckd_add(&doubt.end, doubt.begin, length))
        doubt.begin = doubt.end = 0;
    return doubt;
}

static json_t *
encode(struct doubt doubt)
{
    json_t *json = json_pack("{s:s, s:I}", "cause", doubt.cause, "time_ms", doubt.time_ms);
    if (doubt.file[0])
        json_object_set_new(json, "file", json_string(doubt.file));
    if (doubt.begin != doubt.end)
        json_object_update_new(json, json_pack("{s:I, s:I}", "offset", doubt.begin, "length",
                                               doubt.end - doubt.begin));
    return json;
}

static struct doubt
merge(struct doubt a, struct doubt b)
{
    bool has_range = a.begin != a.end && b.begin != b.end;

    a.time_ms = MAX_OF(a.time_ms, b.time_ms);
    a.begin = has_range ? MIN_OF(a.begin, b.begin) : 0;
    a.end = has_range ? MAX_OF(a.end, b.end) : 0;
    return a;
}

/* Returns whether 'doubts' has one of that cause and file, which now covers 'doubt' too. */
static bool
widen(json_t *doubts, struct doubt doubt)
{
    for (size_t i = 0; i < json_array_size(doubts); i++) {
        const struct doubt known = decode(json_array_get(doubts, i));
        if (strcmp(known.cause, doubt.cause) == 0 && strcmp(known.file, doubt.file) == 0) {
            json_array_set_new(doubts, i, encode(merge(known, doubt)));
            return true;
        }
    }
    return false;
}

static void
add(json_t *doubts, struct doubt doubt)
{
    if (widen(doubts, doubt))
        return;

    if (json_array_size(doubts) >= DOUBTS_MAX) {
        doubt = (struct doubt){ .cause = doubt.cause, .file = "", .time_ms = doubt.time_ms };
        if (widen(doubts, doubt))
            return;
    }
    json_array_append_new(doubts, encode(doubt));
}

json_t *
doubt_note_parse(const char *text, size_t size)
{
    json_t *doubts = json_array();

    for (size_t at = 0; at < size;) {
        const char *newline = memchr(text + at, '\n', size - at);
        size_t length = newline ? (size_t)(newline - text) - at : size - at;
        json_auto_t *line = json_loadb(text + at, length, 0, NULL);

        add(doubts, decode(line));
        at += length + 1;
    }

    if (size == 0 || size >= DOUBT_NOTE_FULL)
        add(doubts, decode(NULL));
    return doubts;
}
