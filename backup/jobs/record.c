/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/jobs/record.h"

#include "backup/jobs/ledger.h"
#include "base/scope.h"
#include "base/siphash.h"
#include "base/table.h"
#include "base/text.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define KEY_SIZE 300
#define URL_BYTES_MAX 4096

void
record_init(struct record *record, const char *self)
{
    *record = (struct record){ .index = NULL };
    replica_init(&record->map, self);
}

void
record_clear(struct record *record)
{
    replica_clear(&record->map);
    json_decref(record->index);
}

static uint64_t
hash_of(const char *url)
{
    static const uint8_t key[16] = "botella folders";
    char plain[URL_BYTES_MAX];
    size_t length = 0;

    for (const char *at = url; *at && length < sizeof plain; at++) {
        bool is_redundant = *at == '/' && (at[1] == '/' || (!at[1] && length));
        if (!is_redundant)
            plain[length++] = *at;
    }
    return siphash24(key, plain, length);
}

bool
record_is_same_target(const char *url, const char *other_url)
{
    return strcmp(url, other_url) == 0 || hash_of(url) == hash_of(other_url);
}

static json_t *
value_of(const json_t *entry)
{
    return json_object_get(entry, "value");
}

static bool
has_expired(const json_t *entry, int64_t now_ms)
{
    return json_number(value_of(entry), "seen_ms") < now_ms - RECORD_KEPT_MS;
}

static bool
has_room_for(const struct record *record, const char *key)
{
    return json_object_get(record->map.entries, key) ||
           json_object_size(record->map.entries) < RECORD_ENTRIES_MAX;
}

bool
record_merge(struct record *record, const json_t *entry, int64_t now_ms)
{
    const char *key = json_str(entry, "key");
    const char *zone = json_str(value_of(entry), "zone");
    size_t length = strlen(zone);

    /* Who may write an entry is decided by its zone, so it must not replace another zone's. */
    bool is_in_zone = !strchr(zone, '/') && strncmp(key, zone, length) == 0 && key[length] == '/';
    if (!is_in_zone || has_expired(entry, now_ms) || !has_room_for(record, key))
        return false;
    return replica_merge(&record->map, entry);
}

bool
record_expire(struct record *record, int64_t now_ms)
{
    size_t count = json_object_size(record->map.entries);
    const char *key;
    json_t *entry;
    void *next;

    json_object_foreach_safe(record->map.entries, next, key, entry)
        if (has_expired(entry, now_ms))
            json_object_del(record->map.entries, key);
    if (json_object_size(record->map.entries) == count)
        return false;

    json_decref(record->index);
    record->index = NULL;
    return true;
}

/* --- looks ------------------------------------------------------------------------------------ */

static bool
has_changed_since(const json_t *entry, uint64_t began)
{
    return (uint64_t)json_number(entry, "change") > began;
}

/* Clocks are compared only if two looks overlap. */
static bool
is_outdated(const json_t *sighting, const json_t *entry, uint64_t began, int64_t now_ms)
{
    int64_t known_ms = json_number(value_of(entry), "seen_ms");
    return has_changed_since(entry, began) && known_ms > json_number(sighting, "seen_ms") &&
           known_ms <= now_ms + LEDGER_SKEW_MS;
}

static bool
lists(const json_t *sighting, const char *list, const char *id)
{
    return json_array_has_text(json_object_get(sighting, list), id);
}

/* Returns the points of the sighting, with the failures that are known from 'before'. */
static json_t *
points_of(const json_t *sighting, const json_t *before)
{
    json_t *points = json_deep_copy(json_object_get(sighting, "points"));
    json_t *point;
    size_t i;

    json_array_foreach(points, i, point) {
        const char *id = json_str(point, "point");
        const json_t *known = json_find(json_object_get(before, "points"), "point", id);
        if (json_flag(known, "failed") && !lists(sighting, "passed", id))
            json_object_update_new(point, json_pack("{s:b, s:b}", "damaged", true, "failed", true));
        if (!json_object_get(point, "wrong_key") && json_flag(known, "wrong_key"))
            json_object_set_new(point, "wrong_key", json_true());
    }
    return points;
}

static json_t *
verified_of(const json_t *sighting, const json_t *before)
{
    json_t *passed = json_object_get(sighting, "passed");
    if (json_array_size(passed))
        return json_pack("{s:O, s:O}", "point", json_array_get(passed, json_array_size(passed) - 1),
                         "time_ms", json_object_get(sighting, "seen_ms"));

    json_t *known = json_object_get(before, "verified");
    return lists(sighting, "whole", json_str(known, "point")) ? json_incref(known) : NULL;
}

void
record_note(struct record *record, const json_t *sighting, const char *zone, uint64_t began,
            int64_t now_ms)
{
    bool guest_exists = zone != NULL;
    if (!guest_exists)
        zone = json_str(sighting, "zone");

    char key[KEY_SIZE];
    snprintf(key, sizeof key, "%.63s/%016" PRIx64 "/%.200s", zone,
             hash_of(json_str(sighting, "url")), json_str(sighting, "folder"));
    const json_t *entry = json_object_get(record->map.entries, key);
    json_t *before = value_of(entry);
    if (entry && is_outdated(sighting, entry, began, now_ms))
        return;

    /* Writing it again keeps it out of the sweep, but its sighting gets no younger. */
    const json_t *points = json_object_get(sighting, "points");
    if (!points && entry)
        replica_write(&record->map, key, json_incref(before), now_ms);
    if (!points)
        return;
    if (!entry && (!guest_exists || !json_array_size(points) || !has_room_for(record, key)))
        return;

    json_t *value =
        json_pack("{s:s, s:s, s:s, s:s, s:I, s:o, s:o*}", "url", json_str(sighting, "url"),
                  "session", json_str(sighting, "session"), "uuid", json_str(sighting, "uuid"),
                  "zone", zone, "seen_ms", (json_int_t)json_number(sighting, "seen_ms"), "points",
                  points_of(sighting, before), "verified", verified_of(sighting, before));
    if (value)
        replica_write(&record->map, key, value, now_ms);
}

static bool
is_in_scope(const json_t *entry, const struct record_scope *scope)
{
    const json_t *value = value_of(entry);
    if (scope->uuid && !json_says_uuid(value, "uuid", scope->uuid))
        return false;
    if (scope->session && !json_says(value, "session", scope->session))
        return false;
    return !json_object_get(scope->spared, json_str(entry, "origin")) &&
           record_is_same_target(json_str(value, "url"), scope->url);
}

void
record_sweep(struct record *record, const struct record_scope *scope, int64_t now_ms)
{
    assert(scope->began <= record->map.changes);
    json_auto_t *gone = json_object();
    const char *key;
    json_t *item;

    json_object_foreach(record->map.entries, key, item)
        if (!has_changed_since(item, scope->began) && is_in_scope(item, scope) &&
            json_array_size(json_object_get(value_of(item), "points")))
            json_object_set_new(gone, key, json_copy(value_of(item)));

    json_object_foreach(gone, key, item) {
        json_object_set_new(item, "points", json_array());
        json_object_set_new(item, "seen_ms", json_integer(now_ms));
        json_object_del(item, "verified");
        replica_write(&record->map, key, json_incref(item), now_ms);
    }
}

/* --- questions -------------------------------------------------------------------------------- */

static void
make_index(struct record *record)
{
    const char *key;
    json_t *entry;

    json_decref(record->index);
    record->index = json_object();
    record->indexed = record->map.changes;

    json_object_foreach(record->map.entries, key, entry) {
        const char *uuid = json_str(value_of(entry), "uuid");
        if (!json_object_get(record->index, uuid))
            json_object_set_new(record->index, uuid, json_array());
        json_array_append(json_object_get(record->index, uuid), value_of(entry));
    }
}

const json_t *
record_of(struct record *record, const char *uuid)
{
    if (!record->index || record->indexed != record->map.changes)
        make_index(record);

    char lower[37];
    snprintf(lower, sizeof lower, "%s", uuid);
    text_lower(lower);
    return json_object_get(record->index, lower);
}

const json_t *
record_verified(const struct record *record, const char *url)
{
    const char *key;
    json_t *entry;

    json_object_foreach(record->map.entries, key, entry) {
        const json_t *value = value_of(entry);
        if (json_object_get(value, "verified") &&
            record_is_same_target(json_str(value, "url"), url))
            return value;
    }
    return NULL;
}
