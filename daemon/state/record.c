/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/state/record.h"

#include "base/json_member.h"
#include "base/replica.h"
#include "base/scope.h"

#include <string.h>

#define RECORD_VERSION 1

enum record_owner {
    OWNER_NONE,  /* there is no record, or it names no cluster */
    OWNER_SELF,  /* this host's cluster */
    OWNER_OTHER, /* another cluster, or another life of this one */
};

/* A stored record, as far as it counts here.  Only this cluster's has a version and changes. */
struct record {
    enum record_owner owner;
    bool is_newer;   /* a later release has written it, in a version that this one must not write */
    json_t *changes; /* its marks, borrowed and unchecked; may be NULL */
    json_t *shutdowns; /* likewise */
};

static struct record
decode_record(const struct record_input *input)
{
    const json_t *stored = input->stored;

    if (!json_object_get(stored, "cluster"))
        return (struct record){ .owner = OWNER_NONE };
    if (!json_says(stored, "cluster", input->roster->uuid) || record_is_foreign(input))
        return (struct record){ .owner = OWNER_OTHER };

    return (struct record){
        .owner = OWNER_SELF,
        .is_newer = json_number(stored, "version") > RECORD_VERSION,
        .changes = json_object_get(stored, "changes"),
        .shutdowns = json_object_get(stored, "shutdowns"),
    };
}

bool
record_has_member(const struct roster *roster, const char *uuid)
{
    for (unsigned i = 0; i < roster->host_count; i++)
        if (strcmp(roster->hosts[i].uuid, uuid) == 0)
            return true;
    return false;
}

/* A cluster that was rebuilt from a backup counts its generations from that backup.  So a removal
 * of this host holds whatever its generation is, and a roster that does not know it never does. */
bool
record_supersedes(const struct roster *offered, const struct roster *own, const char *self)
{
    if (strcmp(offered->uuid, own->uuid) != 0 || roster_is_removed(own, self))
        return false;
    if (roster_is_removed(offered, self))
        return true;
    return offered->generation > own->generation && record_has_member(offered, self);
}

const char *
record_missing_under(json_t *changes, const json_t *marks, const char *prefix)
{
    const char *mark;
    json_t *number;

    json_object_foreach(changes, mark, number)
        if (strncmp(mark, prefix, strlen(prefix)) == 0 &&
            json_integer_value(number) > json_number(marks, mark))
            return mark;
    return NULL;
}

const char *
record_missing(json_t *changes, const json_t *marks)
{
    return record_missing_under(changes, marks, "");
}

json_int_t
record_missing_own(json_t *changes, const json_t *marks, const char *name)
{
    size_t length = strlen(name);
    json_int_t highest = 0;
    const char *mark;
    json_t *number;

    json_object_foreach(changes, mark, number) {
        const char *slash = strrchr(mark, '/');
        bool is_own = slash && strcspn(slash + 1, REPLICA_ALIAS) == length &&
                      strncmp(slash + 1, name, length) == 0;
        if (is_own && json_integer_value(number) > json_number(marks, mark))
            highest = MAX_OF(highest, json_integer_value(number));
    }
    return highest;
}

static bool
has_removed_a_host_of(const struct roster *roster, const struct roster *other)
{
    for (unsigned i = 0; i < other->host_count; i++)
        if (roster_is_removed(roster, other->hosts[i].uuid))
            return true;
    return false;
}

static bool
share_a_host(const struct roster *roster, const struct roster *other)
{
    for (unsigned i = 0; i < other->host_count; i++)
        if (record_has_member(roster, other->hosts[i].uuid))
            return true;
    return false;
}

bool
record_is_rebuild(const struct roster *roster, const struct roster *former)
{
    return roster && former && !share_a_host(roster, former) &&
           has_removed_a_host_of(roster, former);
}

/* Returns the "hosts" of "left", or NULL.  A resignatured copy has those of its original. */
static json_t *
hosts_that_left(const struct record_input *input)
{
    const json_t *left = json_object_get(input->stored, "left");
    return input->volume && json_says(left, "volume", input->volume)
               ? json_object_get(left, "hosts")
               : NULL;
}

/* Whether hosts of another roster have taken the volume from ours.  An administrator who has added
 * it to this cluster since then has overruled that. */
static bool
is_displaced(const struct record_input *input)
{
    const json_t *left = hosts_that_left(input);

    for (unsigned i = 0; i < input->roster->host_count; i++)
        if (json_number(left, input->roster->hosts[i].uuid) > input->added_ms)
            return true;
    return false;
}

bool
record_is_foreign(const struct record_input *input)
{
    const struct roster *recorded = input->recorded;

    if (!recorded || share_a_host(input->roster, recorded))
        return false;
    if (has_removed_a_host_of(input->roster, recorded))
        return false; /* it is this cluster's past */
    return input->has_outlived || !is_displaced(input);
}

/* Whether this host's roster replaces the recorded one, which may be NULL. */
static bool
replaces_roster(const struct roster *own, const struct roster *recorded)
{
    if (!recorded)
        return true;

    /* The hosts from before a rebuild give way to those after it, in any generation. */
    if (has_removed_a_host_of(own, recorded))
        return true;
    if (has_removed_a_host_of(recorded, own))
        return false;

    return recorded->generation < own->generation;
}

/* Returns the marks that the record should have. */
static json_t *
merge_changes(const struct record *record, const struct record_input *input)
{
    json_t *changes = json_object();
    replica_raise(changes, record->changes);

    if (input->forgets) {
        const char *mark;
        while ((mark = record_missing(changes, input->marks)))
            json_object_del(changes, mark);
    }

    replica_raise(changes, input->zone_marks);
    return changes;
}

/* Returns the shutdowns that the record should have. */
static json_t *
merge_shutdowns(const struct record *record, const struct record_input *input)
{
    const json_t *own = json_object_get(record->shutdowns, input->name);
    bool has_returned = own && !input->shutdown;
    json_t *shutdowns = json_object();
    const char *host;
    json_t *item;

    json_object_foreach(record->shutdowns, host, item) {
        if (!roster_find(input->roster, host) || !json_is_object(item))
            continue;
        json_t *copy = json_copy(item);
        if (has_returned && json_says(item, "id", json_str(own, "id")))
            json_object_set_new(copy, "ended", json_true());
        json_object_set_new(shutdowns, host, copy);
    }

    /* A shutdown that another host has marked as ended stays so. */
    bool is_recorded = json_says(own, "id", json_str(input->shutdown, "id"));
    if (!input->shutdown)
        json_object_del(shutdowns, input->name);
    else if (!is_recorded || !json_flag(own, "ended"))
        json_object_set(shutdowns, input->name, input->shutdown);
    return shutdowns;
}

/* Notes in 'next' which hosts this host's roster displaces. */
static void
note_leavers(const struct record_input *input, json_t *next)
{
    const struct roster *recorded = input->recorded;
    json_auto_t *hosts = json_object();
    json_object_update(hosts, hosts_that_left(input));

    for (unsigned i = 0; recorded && i < recorded->host_count; i++)
        if (!record_has_member(input->roster, recorded->hosts[i].uuid))
            json_object_set_new(hosts, recorded->hosts[i].uuid, json_integer(input->now_ms));
    for (unsigned i = 0; i < input->roster->host_count; i++)
        json_object_del(hosts, input->roster->hosts[i].uuid);

    if (json_object_size(hosts))
        json_object_set_new(next, "left",
                            json_pack("{s:s, s:O}", "volume", input->volume, "hosts", hosts));
    else
        json_object_del(next, "left");
}

static json_t *
encode_record(const struct record *record, const struct record_input *input,
              const struct record_verdict *verdict)
{
    json_t *next;
    if (record->owner == OWNER_SELF)
        next = json_copy(input->stored); /* keeps the members that this release does not know */
    else
        next = json_pack("{s:i, s:s}", "version", RECORD_VERSION, "cluster", input->roster->uuid);

    json_object_set(next, "changes", verdict->changes);
    if (json_object_size(verdict->shutdowns))
        json_object_set(next, "shutdowns", verdict->shutdowns);
    else
        json_object_del(next, "shutdowns");

    bool replaces = record->owner != OWNER_SELF || replaces_roster(input->roster, input->recorded);
    if (replaces && input->signed_roster) {
        json_object_update(next, input->signed_roster);
        note_leavers(input, next);
    }
    return next;
}

struct record_verdict
record_step(const struct record_input *input)
{
    const struct record record = decode_record(input);

    /* A record is taken over only when no stranger uses the volume.  The hosts from before a
     * rebuild are strangers, and if they are alive, or have taken the volume back, the rebuild is
     * only a rehearsal. */
    bool succeeds = record_is_rebuild(input->roster, input->recorded);
    bool takes_over = record.owner == OWNER_OTHER || succeeds;
    if ((takes_over && input->has_strangers) || (succeeds && is_displaced(input)))
        return (struct record_verdict){ .is_ours = false, .changes = json_object() };

    struct record_verdict verdict = {
        .is_ours = true,
        .changes = merge_changes(&record, input),
        .shutdowns = merge_shutdowns(&record, input),
    };
    if (record.is_newer || !record_has_member(input->roster, input->self))
        return verdict;

    json_auto_t *next = encode_record(&record, input, &verdict);
    if (!json_equal(next, input->stored))
        verdict.next = json_incref(next);
    return verdict;
}
