/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/state/record.h"

#include "base/replica.h"
#include "base/table.h"

#include <string.h>

#define RECORD_VERSION 1

bool
record_has_member(const struct roster *roster, const char *uuid)
{
    for (unsigned i = 0; i < roster->host_count; i++)
        if (strcmp(roster->hosts[i].uuid, uuid) == 0)
            return true;
    return false;
}

/* A cluster that was rebuilt from a backup counts its generations from there.  So a removal holds
 * in any generation, and a roster that does not know this host in none. */
bool
record_supersedes(const struct roster *offered, const struct roster *own, const char *self)
{
    if (strcmp(offered->uuid, own->uuid) != 0 || roster_is_removed(own, self))
        return false;
    return roster_is_removed(offered, self) ||
           (offered->generation > own->generation && record_has_member(offered, self));
}

const char *
record_missing(json_t *changes, const json_t *marks)
{
    const char *mark;
    json_t *number;
    json_object_foreach(changes, mark, number)
        if (json_integer_value(number) > json_number(marks, mark))
            break;
    return mark;
}

static bool
replaces_roster(const struct record_input *input)
{
    const struct roster *recorded = input->recorded;
    if (!recorded)
        return true;
    /* The hosts from before a rebuild give way to those after it. */
    for (unsigned i = 0; i < recorded->host_count; i++)
        if (roster_is_removed(input->roster, recorded->hosts[i].uuid))
            return true;
    for (unsigned i = 0; i < input->roster->host_count; i++)
        if (roster_is_removed(recorded, input->roster->hosts[i].uuid))
            return false;
    return recorded->generation < input->roster->generation;
}

struct record_verdict
record_step(const struct record_input *input)
{
    struct record_verdict verdict = { true, json_object(), NULL };
    bool is_known = json_says(input->stored, "cluster", input->roster->uuid);
    if (!is_known && json_object_get(input->stored, "cluster") && input->has_strangers) {
        verdict.is_ours = false;
        return verdict;
    }
    json_auto_t *next = is_known ? json_copy(input->stored)
                                 : json_pack("{s:i, s:s}", "version", RECORD_VERSION, "cluster",
                                             input->roster->uuid);
    replica_raise(verdict.changes, json_object_get(next, "changes"));
    for (const char *mark;
         input->forgets && (mark = record_missing(verdict.changes, input->marks));)
        json_object_del(verdict.changes, mark);
    replica_raise(verdict.changes, input->zone_marks);
    json_object_set(next, "changes", verdict.changes);
    if (replaces_roster(input))
        json_object_update(next, input->signed_roster);
    if (!json_equal(next, input->stored) && json_number(next, "version") <= RECORD_VERSION &&
        record_has_member(input->roster, input->self))
        verdict.next = json_incref(next);
    return verdict;
}
