/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "access/audit.h"

#include "base/subject.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"

#include <string.h>

static size_t
limit_of(const json_t *query)
{
    long long limit = json_number(query, "limit");
    return limit > 0 ? (size_t)limit : AUDIT_LIMIT_DEFAULT;
}

/* Whether 'text' is 'wanted', or starts with it and then 'separator'.  'wanted' NULL: any. */
static bool
starts_with(const char *text, const char *wanted, char separator)
{
    size_t length = wanted ? strlen(wanted) : 0;
    return !wanted || (text && strncasecmp(text, wanted, length) == 0 &&
                       (!text[length] || text[length] == separator));
}

static bool
has_guest(const json_t *record, const json_t *query)
{
    const json_t *selected = json_object_get(query, "selected");
    if (selected && subject_selects(selected, record))
        return true;
    if (rpc_args_text(selected, "guest_uuid") && json_object_get(record, "guest_uuid"))
        return false;
    return starts_with(rpc_args_text(json_object_get(record, "args"), "guest"),
                       rpc_args_text(query, "guest"), '\0');
}

bool
audit_matches(const json_t *record, const json_t *query, json_int_t since_ms)
{
    const json_t *args = json_object_get(record, "args");
    const char *user = rpc_args_text(query, "user");
    json_int_t time_ms = json_number(record, "time_ms");
    json_int_t before_ms = json_number(query, "before_ms");
    bool is_login = json_says(record, "call", "session.login");
    return time_ms > 0 && time_ms >= since_ms && (!before_ms || time_ms < before_ms) &&
           (starts_with(rpc_args_text(record, "actor"), user, '@') ||
            (is_login && starts_with(rpc_args_text(args, "user"), user, '@'))) &&
           starts_with(rpc_args_text(record, "call"), rpc_args_text(query, "call"), '.') &&
           starts_with(rpc_args_text(record, "outcome"), rpc_args_text(query, "outcome"), '\0') &&
           has_guest(record, query);
}

void
audit_select(const char *text, size_t size, const json_t *query, json_int_t since_ms,
             json_t *records)
{
    while (size && json_array_size(records) < limit_of(query)) {
        const char *newline = memrchr(text, '\n', size), *line = newline ? newline + 1 : text;
        json_t *record = json_loadb(line, size - (size_t)(line - text), 0, NULL);
        if (audit_matches(record, query, since_ms))
            json_array_append(records, record);
        json_decref(record);
        size = newline ? (size_t)(newline - text) : 0;
    }
}

struct ranked {
    json_t *record;
    size_t place; /* among those of the same millisecond */
};

static int
newest_first(const void *a, const void *b)
{
    const struct ranked *one = a, *other = b;
    long long one_ms = json_number(one->record, "time_ms");
    long long other_ms = json_number(other->record, "time_ms");
    if (one_ms != other_ms)
        return one_ms > other_ms ? -1 : 1;
    return (one->place > other->place) - (one->place < other->place);
}

/* A record without "id" is from an older version, and is always kept. */
static json_t *
without_doubles(json_t *parts)
{
    json_t *all = json_array(), *places = json_object(), *part, *record;
    const char *host;
    size_t i;
    json_object_foreach(parts, host, part) {
        json_array_foreach(part, i, record) {
            const char *id = rpc_args_text(record, "id");
            const json_t *place = id ? json_object_get(places, id) : NULL;
            if (!place) {
                json_object_set_new(places, id, json_integer((json_int_t)json_array_size(all)));
                json_array_append(all, record);
            } else if (json_says(record, "host", host)) {
                json_array_set(all, (size_t)json_integer_value(place), record);
            }
        }
    }
    json_decref(places);
    return all;
}

json_t *
audit_merge(json_t *parts, const json_t *query)
{
    json_t *all = without_doubles(parts), *merged = json_array();
    size_t count = json_array_size(all), bytes = 0;
    CLEANUP_FREE struct ranked *ranked = calloc(count + 1, sizeof *ranked);
    for (size_t i = 0; ranked && i < count; i++)
        ranked[i] = (struct ranked){ json_array_get(all, i), i };
    if (ranked)
        qsort(ranked, count, sizeof *ranked, newest_first);
    for (size_t i = 0; ranked && i < count && i < limit_of(query); i++) {
        bytes += json_dumpb(ranked[i].record, NULL, 0, JSON_COMPACT);
        if (bytes > AUDIT_ANSWER_BYTES_MAX)
            break;
        json_array_insert(merged, 0, ranked[i].record);
    }
    json_decref(all);
    return merged;
}
