/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/replica.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"

#include <string.h>

#define BATCH_BYTES ((size_t)128 << 10)
#define VERSION_MAX (1LL << 53)

void
replica_init(struct replica *replica, const char *self)
{
    *replica = (struct replica){ .entries = json_object() };
    text_copy(replica->self, self);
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
    json_object_del(replica->entries, json_text(entry, "key"));
    json_object_set_new(replica->entries, json_text(entry, "key"), entry);
}

void
replica_write(struct replica *replica, const char *key, json_t *value, int64_t now_ms)
{
    json_int_t version = json_number(json_object_get(replica->entries, key), "version");
    store(replica, key, MAX_OF(version + 1, now_ms), replica->self, value);
}

bool
replica_merge(struct replica *replica, const json_t *entry)
{
    const char *key = json_string_value(json_object_get(entry, "key"));
    const char *origin = json_text(entry, "origin");
    json_int_t version = json_number(entry, "version");
    if (!key || text_check_name(origin) || version <= 0 || version > VERSION_MAX)
        return false;
    const json_t *ours = json_object_get(replica->entries, key);
    json_int_t known = json_number(ours, "version");
    if (version < known || (version == known && strcmp(origin, json_text(ours, "origin")) <= 0))
        return false;
    store(replica, key, version, origin, json_incref(json_object_get(entry, "value")));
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
