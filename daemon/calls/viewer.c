/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/calls/viewer.h"

#include "access/decide.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/calls/identity.h"
#include "daemon/calls/originals.h"
#include "daemon/settings/settings.h"

#include <string.h>

void
viewer_init(struct viewer *viewer, struct agent *agent, json_t *identity, bool is_root)
{
    *viewer = (struct viewer){ .agent = agent, .identity = identity };

    if (identity) {
        json_t *grants = agent->settings ? settings_list(agent->settings, SETTINGS_GRANTS) : NULL;
        access_rights_init(&viewer->rights, grants, json_object_get(identity, "groups"));
        json_decref(grants);
    }

    if (is_root || json_is_true(json_object_get(identity, "root")))
        viewer->rights.cluster = viewer->rights.best = API_RIGHT_ADMIN;
}

void
viewer_clear(struct viewer *viewer)
{
    access_rights_clear(&viewer->rights);
    json_decref(viewer->identity);
    viewer->identity = NULL;
}

const char *
viewer_zone_of(const struct inventory_table *table, const char *volume)
{
    const struct reported_volume *told =
        inventory_host_volume(inventory_table_host(table, table->self), volume);
    for (size_t i = 0; !told && i < table->host_count; i++)
        told = inventory_host_volume(&table->hosts[i], volume);
    return told ? told->zone : NULL;
}

static struct access_guest
own_rights_of(const struct viewer *viewer, const struct inventory_table *table,
              const struct inventory_entry *entry)
{
    const char *uuid = entry->guest.uuid;
    bool is_copy = json_object_get(viewer->rights.guests, uuid) &&
                   !originals_has(viewer->agent, table, entry);
    return (struct access_guest){
        .uuid = is_copy ? NULL : uuid,
        .tags = entry->guest.tags,
        .owner = entry->guest.owner,
        .zone = viewer_zone_of(table, entry->volume),
    };
}

/* A test copy has the data of its original, so the rights on that decide. */
struct access_guest
viewer_guest_of(const struct viewer *viewer, const struct inventory_table *table,
                const struct inventory_entry *entry)
{
    struct access_guest guest = own_rights_of(viewer, table, entry);
    if (!entry->guest.trial.id || !entry->guest.trial.of)
        return guest;

    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *original = table->entries[i];
        if (strcmp(original->volume, entry->volume) == 0 &&
            guest_facts_have_uuid(&original->guest, entry->guest.trial.of))
            guest = own_rights_of(viewer, table, original);
    }
    guest.is_test_copy = true;
    return guest;
}

static bool
has_name_or_uuid(const struct inventory_entry *entry, const char *text)
{
    return strcmp(entry->name, text) == 0 ||
           (entry->guest.uuid && strcmp(entry->guest.uuid, text) == 0);
}

static enum api_right
role_on(const struct viewer *viewer, const struct inventory_table *table,
        const struct inventory_entry *entry)
{
    const struct access_guest guest = viewer_guest_of(viewer, table, entry);
    return access_on_guest(&viewer->rights, &guest);
}

enum api_right
viewer_role(const struct viewer *viewer, const struct inventory_table *table, const char *volume,
            const char *name)
{
    char uuid[37], why[200];

    if (volume && inventory_find_volume(table, volume, uuid, why, sizeof why))
        return viewer->rights.cluster;

    const struct inventory_entry *entry = volume && name ? inventory_table_find(table, uuid, name)
                                                         : NULL;
    if (entry)
        return role_on(viewer, table, entry);

    /* Several guests may be meant, so the lowest role counts. */
    enum api_right lowest = API_RIGHT_ADMIN;
    bool found = false;
    for (size_t i = 0; name && i < table->count; i++) {
        entry = table->entries[i];
        if (!entry->facts || !has_name_or_uuid(entry, name))
            continue;
        if (volume && strcmp(entry->volume, uuid) != 0)
            continue;

        enum api_right role = role_on(viewer, table, entry);
        lowest = MIN_OF(lowest, role);
        found = true;
    }

    if (found)
        return lowest;
    return access_on_zone(&viewer->rights, volume ? viewer_zone_of(table, uuid) : NULL);
}

enum api_right
viewer_best_role(const struct viewer *viewer, const struct inventory_table *table)
{
    enum api_right best = viewer->rights.best;
    for (size_t i = 0; best < API_RIGHT_OWN && i < table->count; i++)
        if (table->entries[i]->guest.owner &&
            role_on(viewer, table, table->entries[i]) >= API_RIGHT_OWN)
            best = API_RIGHT_OWN;
    return best;
}

json_t *
viewer_zones(const struct viewer *viewer, const struct inventory_table *table)
{
    json_t *zones = json_object();
    json_t *role;
    const char *zone;

    json_object_foreach(viewer->rights.zones, zone, role)
        json_object_set_new(zones, zone, json_true());

    for (size_t i = 0; i < table->count; i++) {
        zone = viewer_zone_of(table, table->entries[i]->volume);
        if (zone && !json_object_get(zones, zone) && role_on(viewer, table, table->entries[i]))
            json_object_set_new(zones, zone, json_true());
    }
    return zones;
}

bool
viewer_is(const struct viewer *viewer, const char *actor)
{
    const char *user = rpc_args_text(viewer->identity, "user");
    const char *end = actor ? strrchr(actor, '@') : NULL;
    return user && end && strlen(user) == (size_t)(end - actor) &&
           strncmp(user, actor, strlen(user)) == 0;
}

enum api_right
viewer_record_role(const struct viewer *viewer, const struct inventory_table *table,
                   const json_t *record)
{
    const struct inventory_entry *entry = inventory_identify(table, record);
    const char *volume = rpc_args_text(record, "volume_uuid");

    if (entry)
        return role_on(viewer, table, entry);

    if (!volume)
        volume = rpc_args_text(record, "volume");
    /* A mount point of another host means nothing here. */
    if (volume && volume[0] != '/')
        return viewer_role(viewer, table, volume, NULL);
    return access_on_zone(&viewer->rights, rpc_args_text(record, "zone"));
}

bool
viewer_sees_subjects(const struct viewer *viewer, const struct inventory_table *table,
                     const json_t *subjects)
{
    const json_t *subject;
    bool sees = viewer->rights.cluster;
    size_t i;

    json_array_foreach(subjects, i, subject) {
        if (rpc_args_text(subject, "host"))
            continue;
        if (!viewer_record_role(viewer, table, subject))
            return false;
        sees = true;
    }
    return sees;
}

bool
viewer_sees_event(const struct viewer *viewer, const struct inventory_table *table,
                  const json_t *event)
{
    unsigned subjects = event_subjects(event);

    if (viewer->rights.cluster || subjects & NOTICE_CLUSTER)
        return viewer->rights.cluster;
    if (viewer_is(viewer, rpc_args_text(event, "actor")))
        return true;
    if (subjects & NOTICE_IN_ZONE && access_on_zone(&viewer->rights, rpc_args_text(event, "zone")))
        return true;
    return subjects & NOTICE_GUEST && rpc_args_text(event, "guest") &&
           viewer_record_role(viewer, table, event);
}

enum api_right
viewer_task_role(const struct viewer *viewer, const struct inventory_table *table,
                 const json_t *task)
{
    if (viewer_is(viewer, rpc_args_text(task, "owner")))
        return API_RIGHT_ADMIN;

    /* A deployment names guests that the viewers of its template need not see. */
    const struct api_verb *verb = api_verb_by_call(json_str(task, "call"));
    bool is_deployment = verb && access_find_check(verb, NULL, API_CHECK_TEMPLATE);
    if (is_deployment || !rpc_args_text(task, "guest"))
        return viewer_role(viewer, table, rpc_args_text(task, "volume"), NULL);
    return viewer_record_role(viewer, table, task);
}
