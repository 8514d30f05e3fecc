/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/change/spread_list.h"

#include "base/table.h"
#include "hypervisor/files/guest_snapshot.h"
#include "hypervisor/files/snapshot_journal.h"

#include <string.h>

const char *
spread_volume_of(const json_t *part)
{
    return json_str(part, "volume");
}

bool
spread_is_plain(const json_t *parts)
{
    const json_t *part;
    size_t i;
    json_array_foreach(parts, i, part)
        if (*spread_volume_of(part) || json_object_get(part, "aside"))
            return false;
    return true;
}

bool
spread_is_attached(const struct guest_conf *conf, const json_t *part)
{
    if (json_object_get(part, "aside"))
        return false;

    for (unsigned n = 0; conf && n < GUEST_DISKS_MAX; n++)
        if (conf->disks[n].present && json_says(part, "file", conf->disks[n].file) &&
            strcmp(conf->disks[n].volume, spread_volume_of(part)) == 0)
            return true;
    return false;
}

static bool
is_hidden(const struct spread_facts *facts, const char *snapshot)
{
    return guest_snapshot_is_temporary(snapshot) ||
           json_array_has_text(facts->unfinished, snapshot);
}

/* Whether 'part' belongs to the guest's snapshot of that name.  A record names files, not places: a
 * disk takes its snapshots along when it moves. */
static bool
belongs(const struct spread_facts *facts, const json_t *part)
{
    const char *snapshot = json_str(part, "snapshot");
    const json_t *record = json_object_get(facts->records, snapshot);
    const json_t *names = json_object_get(record, "files");

    if (is_hidden(facts, snapshot) ||
        json_array_has(facts->abandoned, json_object_get(part, "created_ns")))
        return false;
    if (!*spread_volume_of(part))
        return true;

    for (size_t i = 0; i < json_array_size(names); i++)
        if (json_says(part, "file", guest_snapshot_file_name(json_array_get(names, i))))
            return true;
    return !record && spread_is_attached(facts->conf, part);
}

/* Until a move is settled, the original and its copy both have the snapshot. */
static bool
is_spare(const struct spread_facts *facts, const json_t *parts, size_t at)
{
    const json_t *part = json_array_get(parts, at);
    const json_t *other;
    size_t i;

    if (spread_is_attached(facts->conf, part))
        return false;
    json_array_foreach(parts, i, other)
        if (i != at && json_same(other, part, "file") &&
            (i < at || spread_is_attached(facts->conf, other)))
            return true;
    return false;
}

static json_t *
missing_files(const json_t *record, const json_t *parts)
{
    json_t *missing = json_array();
    const json_t *recorded;
    size_t i;

    json_array_foreach(json_object_get(record, "files"), i, recorded) {
        const char *name = guest_snapshot_file_name(recorded);
        if (!json_find(parts, "file", name))
            json_array_append_new(missing, json_string(name));
    }
    return missing;
}

static json_t *
describe(const struct spread_facts *facts, const char *snapshot, const json_t *parts)
{
    const json_t *record = json_object_get(facts->records, snapshot);
    const json_t *dated = json_array_size(parts) ? json_array_get(parts, 0) : record;
    json_auto_t *missing = missing_files(record, parts);
    json_auto_t *files = json_array();
    const json_t *part;
    size_t i;

    json_array_foreach(parts, i, part) {
        if (is_spare(facts, parts, i))
            continue;
        json_t *file = json_deep_copy(part);
        json_object_del(file, "snapshot");
        json_object_del(file, "created_ns");
        if (json_array_append_new(files, file))
            return NULL;
    }

    return json_pack("{s:s, s:I, s:O, s:O*}", "snapshot", snapshot, "created_ns",
                     (json_int_t)json_number(dated, "created_ns"), "files", files, "missing",
                     json_array_size(missing) ? missing : NULL);
}

/* Returns {SNAPSHOT: [part]}. */
static json_t *
group(const struct spread_facts *facts)
{
    json_auto_t *groups = json_object();
    const char *snapshot;
    json_t *part, *record;
    size_t i;

    json_array_foreach(facts->parts, i, part) {
        snapshot = json_str(part, "snapshot");
        if (!belongs(facts, part))
            continue;
        if (!json_object_get(groups, snapshot))
            json_object_set_new(groups, snapshot, json_array());
        if (json_array_append(json_object_get(groups, snapshot), part))
            return NULL;
    }

    /* All parts of a recorded snapshot may be on the volume that was not read. */
    json_object_foreach((json_t *)facts->records, snapshot, record)
        if (facts->incomplete && !json_object_get(groups, snapshot) &&
            !is_hidden(facts, snapshot) && json_array_size(json_object_get(record, "files")))
            json_object_set_new(groups, snapshot, json_array());
    return json_incref(groups);
}

json_t *
spread_list(const struct spread_facts *facts)
{
    json_auto_t *groups = group(facts);
    json_auto_t *list = json_array();
    const char *snapshot;
    json_t *parts;

    json_object_foreach(groups, snapshot, parts) {
        json_t *entry = describe(facts, snapshot, parts);
        size_t at = json_array_size(list);
        while (at && json_number(json_array_get(list, at - 1), "created_ns") >
                         json_number(entry, "created_ns"))
            at--;
        if (json_array_insert_new(list, at, entry))
            return NULL;
    }
    return groups ? json_incref(list) : NULL;
}
