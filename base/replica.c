/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/replica.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"

#include <stdio.h>
#include <string.h>

#define BATCH_BYTES ((size_t)128 << 10)
#define VERSION_MAX (1LL << 53)
#define VERSIONS "@versions"
#define MEMBER_SIZE 64
#define BLANK_ORIGIN "0"
#define OVERRULE_AHEAD_MS (366LL * 86400000) /* how fast the clock of an overruled host may be */
#define OVERRULE_ENTRIES_MAX 65536           /* beyond this, it adds no deleted keys */

void
replica_init(struct replica *replica, const char *self)
{
    *replica = (struct replica){ .entries = json_object() };
    text_copy(replica->self, self);
    text_copy(replica->marker, self);
}

void
replica_clear(struct replica *replica)
{
    json_decref(replica->entries);
    replica->entries = NULL;
}

json_t *
replica_get(const struct replica *replica, const char *key)
{
    json_t *value = json_object_get(json_object_get(replica->entries, key), "value");
    return json_is_null(value) ? NULL : value;
}

/* The entry moves to the end, which keeps the object in the order of its changes. */
static void
store(struct replica *replica, const char *key, json_int_t version, const char *origin,
      json_t *value)
{
    json_t *entry = json_pack("{s:s, s:I, s:s, s:o?, s:I}", "key", key, "version", version,
                              "origin", origin, "value", value, "change",
                              (json_int_t)++replica->changes);
    json_object_set(entry, "seen", json_object_get(json_object_get(replica->entries, key), "seen"));
    json_object_del(replica->entries, json_str(entry, "key"));
    json_object_set_new(replica->entries, json_str(entry, "key"), entry);
}

void
replica_write(struct replica *replica, const char *key, json_t *value, int64_t now_ms)
{
    json_int_t version = json_number(json_object_get(replica->entries, key), "version");
    store(replica, key, MAX_OF(version + 1, now_ms), replica->self, value);
}

/* --- fields ----------------------------------------------------------------------------------- */

static json_int_t
stamp_number(const json_t *stamp, size_t index)
{
    return json_integer_value(json_array_get(stamp, index));
}

static const char *
stamp_origin(const json_t *stamp)
{
    const char *origin = json_string_value(json_array_get(stamp, 1));
    return origin ? origin : "";
}

static bool
supersedes(const json_t *a, const json_t *b)
{
    int origins = strcmp(stamp_origin(a), stamp_origin(b));
    if (stamp_number(a, 0) != stamp_number(b, 0))
        return stamp_number(a, 0) > stamp_number(b, 0);
    if (origins)
        return origins > 0;
    if (stamp_number(a, 2) != stamp_number(b, 2))
        return stamp_number(a, 2) > stamp_number(b, 2);
    return stamp_number(a, 3) < stamp_number(b, 3);
}

static json_t *
stamp_of(const json_t *entry)
{
    /* Without an entry the origin is "-", which is stored and sent to other hosts. */
    const char *origin = text_or_dash(json_str(entry, "origin"));
    return json_pack("[I, s]", json_number(entry, "version"), origin);
}

static json_t *
versions_in(const json_t *value, const char *which)
{
    return json_object_get(json_object_get(value, VERSIONS), which);
}

static json_t *
field_stamp(const json_t *value, const char *field)
{
    json_t *stamp = json_object_get(versions_in(value, "fields"), field);
    return stamp ? stamp : versions_in(value, "whole");
}

/* Returns a copy of the entry's value (an empty object if it has none) with valid versions. */
static json_t *
versioned_copy(const json_t *entry)
{
    const json_t *old = json_object_get(entry, "value");
    json_t *value = json_is_object(old) ? json_deep_copy(old) : json_object();
    json_auto_t *stamp = stamp_of(entry);
    if (!json_equal(versions_in(value, "of"), stamp) || !versions_in(value, "whole") ||
        !json_is_object(versions_in(value, "fields")))
        json_object_set_new(value, VERSIONS, json_pack("{s:O, s:{}}", "whole", stamp, "fields"));
    json_object_del(json_object_get(value, VERSIONS), "of");
    return value;
}

/* Returns the object within 'value' that holds the field, and makes '*field' its key there. */
static json_t *
holder_of(json_t *value, const char **field)
{
    const char *slash = strchr(*field, '/');
    char member[MEMBER_SIZE];
    if (**field == VERSIONS[0])
        return NULL;
    if (!slash)
        return value;
    snprintf(member, sizeof member, "%.*s", (int)(slash - *field), *field);
    *field = slash + 1;
    return json_object_get(value, member);
}

static void
set_field(json_t *value, const char *field, const json_t *content, json_t *stamp)
{
    json_object_set(versions_in(value, "fields"), field, stamp);
    json_t *holder = holder_of(value, &field);
    if (content && !json_is_null(content))
        json_object_set_new(holder, field, json_deep_copy(content));
    else
        json_object_del(holder, field);
}

static void
store_versioned(struct replica *replica, const char *key, json_int_t version, json_t *value)
{
    json_object_set_new(json_object_get(value, VERSIONS), "of",
                        json_pack("[I, s]", version, replica->self));
    store(replica, key, version, replica->self, value);
}

void
replica_change(struct replica *replica, const char *key, json_t *fields, int64_t now_ms)
{
    const json_t *entry = json_object_get(replica->entries, key);
    json_int_t version = MAX_OF(json_number(entry, "version") + 1, now_ms);
    json_auto_t *stamp = json_pack("[I, s]", version, replica->self);
    json_t *value = versioned_copy(entry), *content;
    const char *field;
    json_object_foreach(fields, field, content)
        set_field(value, field, content, stamp);
    store_versioned(replica, key, version, value);
}

void
replica_amend(struct replica *replica, const char *key, json_t *fields, int64_t now_ms)
{
    const json_t *entry = json_object_get(replica->entries, key);
    json_t *value = versioned_copy(entry), *content;
    const char *field;
    json_object_foreach(fields, field, content) {
        const json_t *old = field_stamp(value, field);
        json_auto_t *stamp = json_pack("[I, s, I, I]", stamp_number(old, 0), stamp_origin(old),
                                       MIN_OF(stamp_number(old, 2), VERSION_MAX) + 1,
                                       (json_int_t)now_ms);
        set_field(value, field, content, stamp);
    }
    store_versioned(replica, key, json_number(entry, "version") + 1, value);
}

/* Returns the value with the latest change of each field, or NULL if that is the winner's. */
static json_t *
join(const json_t *winner, const json_t *loser)
{
    const json_t *won = json_object_get(winner, "value"), *lost = json_object_get(loser, "value");
    if (!json_is_object(won) || !json_is_object(lost) ||
        (!json_object_get(won, VERSIONS) && !json_object_get(lost, VERSIONS)))
        return NULL;
    json_auto_t *first = versioned_copy(winner), *second = versioned_copy(loser);
    bool differs = supersedes(versions_in(second, "whole"), versions_in(first, "whole"));
    json_t *base = differs ? second : first, *other = differs ? first : second, *stamp;
    const char *field;
    json_object_foreach(versions_in(other, "fields"), field, stamp) {
        const char *member = field;
        const json_t *holder = holder_of(other, &member);
        if (!supersedes(stamp, field_stamp(base, field)))
            continue;
        set_field(base, field, json_object_get(holder, member), stamp);
        differs = true;
    }
    return differs ? json_incref(base) : NULL;
}

json_t *
replica_plain(json_t *value)
{
    json_t *plain = json_object_get(value, VERSIONS) ? json_copy(value) : json_incref(value);
    json_object_del(plain, VERSIONS);
    return plain;
}

json_t *
replica_difference(json_t *from, json_t *to)
{
    json_auto_t *fields = json_is_object(from) && json_is_object(to) ? json_object() : NULL;
    const char *field;
    json_t *content;
    json_object_foreach(from, field, content)
        if (!json_object_get(to, field))
            json_object_set(fields, field, json_null());
    json_object_foreach(to, field, content)
        if (!json_equal(content, json_object_get(from, field)))
            json_object_set(fields, field, content);
    json_object_foreach(fields, field, content)
        if (strpbrk(field, "/@") || json_is_null(json_object_get(to, field)))
            return NULL;
    return json_incref(fields);
}

/* --- concurrent changes ----------------------------------------------------------------------- */

bool
replica_raise(json_t *to, json_t *from)
{
    bool raised = false;
    const char *key;
    json_t *number;
    json_object_foreach(from, key, number)
        if (json_integer_value(number) > json_number(to, key) &&
            json_integer_value(number) <= VERSION_MAX)
            raised |= !json_object_set(to, key, number);
    return raised;
}

static bool
add_seen(struct replica *replica, const char *key, json_t *more)
{
    json_t *entry = json_object_get(replica->entries, key);
    json_auto_t *seen = json_object();
    replica_raise(seen, json_object_get(entry, "seen"));
    if (!entry || !replica_raise(seen, more))
        return false;
    replica->marked = MAX_OF(replica->marked, (int64_t)json_number(seen, replica->marker));
    store(replica, key, json_number(entry, "version"), json_str(entry, "origin"),
          json_incref(json_object_get(entry, "value")));
    return !json_object_set(json_object_get(replica->entries, key), "seen", seen);
}

void
replica_mark(struct replica *replica, const char *key)
{
    json_int_t version = json_number(json_object_get(replica->entries, key), "version");
    json_auto_t *own = json_pack("{s:I}", replica->marker,
                                 MAX_OF(version, (json_int_t)replica->marked + 1));
    add_seen(replica, key, own);
}

/* Returns a host whose change is in 'entry' and unknown to 'other', or NULL. */
static const char *
unseen_writer(const json_t *entry, const json_t *other)
{
    const char *host;
    json_t *number;
    json_object_foreach(replica_is_blank(entry) ? NULL : json_object_get(entry, "seen"), host,
                        number)
        if (json_integer_value(number) > json_number(json_object_get(other, "seen"), host))
            break;
    return host;
}

/* Times, whose names end in "_ms", come with a change and are none of their own. */
static void
report_loss(const struct replica *replica, const char *key, const json_t *side, const json_t *other)
{
    const json_t *merged = json_object_get(replica->entries, key);
    json_auto_t *was = versioned_copy(side), *is = versioned_copy(merged), *fields = json_array();
    json_auto_t *before = replica_plain(json_object_get(side, "value"));
    json_auto_t *after = replica_plain(json_object_get(merged, "value"));
    bool is_whole = !json_equal(versions_in(was, "whole"), versions_in(is, "whole"));
    const char *field;
    json_t *stamp;
    json_object_foreach(is_whole ? NULL : versions_in(was, "fields"), field, stamp) {
        const char *member = field, *same = field;
        const json_t *old = holder_of(was, &member), *new = holder_of(is, &same);
        old = json_object_get(old, member);
        new = json_object_get(new, member);
        if (old != new && !json_equal(old, new) && !strstr(field, "_ms") &&
            stamp_number(stamp, 0) >
                json_number(json_object_get(other, "seen"), stamp_origin(stamp)))
            json_array_append_new(fields, json_string(member));
    }
    if (is_whole ? json_equal(before, after) : !json_array_size(fields))
        return;

    const char *marker = unseen_writer(side, other);
    char host[sizeof replica->self];
    snprintf(host, sizeof host, "%.*s", (int)strcspn(marker, REPLICA_ALIAS), marker);
    replica->lost(replica->data, key, host, fields, is_whole ? before : NULL);
}

/* --- replication ------------------------------------------------------------------------------ */

json_t *
replica_blank(const json_t *entry)
{
    json_t *blank = json_copy((json_t *)entry);
    json_object_update_new(blank, json_pack("{s:s, s:n}", "origin", BLANK_ORIGIN, "value"));
    return blank;
}

bool
replica_is_blank(const json_t *entry)
{
    return json_says(entry, "origin", BLANK_ORIGIN) &&
           json_is_null(json_object_get(entry, "value"));
}

bool
replica_merge(struct replica *replica, const json_t *entry)
{
    const char *key = json_string_value(json_object_get(entry, "key"));
    const char *origin = json_str(entry, "origin");
    json_int_t version = json_number(entry, "version");
    if (!key || text_check_name(origin) || version <= 0 || version > VERSION_MAX)
        return false;
    json_auto_t *ours = json_incref(json_object_get(replica->entries, key));
    json_int_t known = json_number(ours, "version");
    bool wins = version > known ||
                (version == known && strcmp(origin, json_str(ours, "origin")) > 0);
    json_t *joined = wins ? join(entry, ours) : join(ours, entry);
    if (joined)
        store_versioned(replica, key, MAX_OF(version, known) + 1, joined);
    else if (wins)
        store(replica, key, version, origin, json_incref(json_object_get(entry, "value")));
    if (replica->lost && unseen_writer(ours, entry) && unseen_writer(entry, ours)) {
        report_loss(replica, key, ours, entry);
        report_loss(replica, key, entry, ours);
    }
    return add_seen(replica, key, json_object_get(entry, "seen")) || joined || wins;
}

bool
replica_overrule(struct replica *replica, const json_t *entry, const char *from, int64_t now_ms)
{
    const char *key = json_str(entry, "key");
    const json_t *ours = json_object_get(replica->entries, key);
    json_int_t version = json_number(entry, "version");
    json_int_t number = json_number(json_object_get(entry, "seen"), from);
    if (replica_is_blank(entry) || number <= json_number(json_object_get(ours, "seen"), from))
        return false;

    /* That host is not trusted, so it must exhaust neither the numbers nor the memory. */
    if (MAX_OF(version, number) > now_ms + OVERRULE_AHEAD_MS)
        return false;
    if (!ours && json_object_size(replica->entries) >= OVERRULE_ENTRIES_MAX)
        return false;

    json_auto_t *value = replica_plain(replica_get(replica, key));
    json_auto_t *theirs = replica_plain(json_object_get(entry, "value"));
    json_auto_t *mark = json_pack("{s:I}", from, number);
    replica_write(replica, key, json_incref(value), version + 1);
    add_seen(replica, key, mark);

    json_auto_t *fields = json_array();
    if (replica->lost && !json_equal(value ? value : json_null(), theirs))
        replica->lost(replica->data, key, from, fields, NULL);
    return true;
}

void
replica_touch(struct replica *replica)
{
    const char *key;
    json_t *entry;
    json_object_foreach(replica->entries, key, entry)
        json_object_set_new(entry, "change", json_integer((json_int_t)++replica->changes));
}

json_t *
replica_collect(const struct replica *replica, uint64_t after,
                bool (*wanted)(const void *data, const char *key), const void *data,
                uint64_t *ret_until)
{
    json_t *batch = NULL, *entry;
    const char *key;
    size_t bytes = 0;
    *ret_until = replica->changes;
    json_object_foreach(replica->entries, key, entry) {
        uint64_t change = (uint64_t)json_number(entry, "change");
        if (change <= after || (wanted && !wanted(data, key)))
            continue;
        bytes += json_dumpb(entry, NULL, 0, JSON_COMPACT);
        if (batch && bytes > BATCH_BYTES) {
            *ret_until = change - 1;
            break;
        }
        batch = batch ? batch : json_array();
        json_array_append(batch, entry);
    }
    return batch;
}

json_t *
replica_entries(const struct replica *replica)
{
    json_t *entries = json_array(), *entry;
    const char *key;
    json_object_foreach(replica->entries, key, entry)
        json_array_append(entries, entry);
    return entries;
}
