/* SPDX-License-Identifier: GPL-2.0-or-later */
/* grant.add, grant.remove and grant.list.  A grant's key is SCOPE/NAME/GROUP; a guest's NAME is its
 * UUID. */
#include "daemon/access/private.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/calls/originals.h"
#include "daemon/inventory/inventory.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define KEY_SIZE (SETTINGS_KEY_MAX + 1)

struct grant {
    char group[ACCESS_GROUP_SIZE];
    const char *scope; /* "guest", "tag", "zone" or "cluster" */
    const char *name;  /* "" for the cluster */
    const char *uuid;  /* of a guest, once it has been found; else NULL */
};

void
access_answer(struct rpc_request *request, int error, json_t *result)
{
    if (!error) {
        rpc_request_result(request, result);
        return;
    }
    json_decref(result);
    rpc_request_error(request, error, "cannot store the change: %s", settings_strerror(error));
}

static const char *
key_of(const struct grant *grant, char to[KEY_SIZE])
{
    snprintf(to, KEY_SIZE, "%.8s/%.64s/%s", grant->scope, grant->uuid ? grant->uuid : grant->name,
             grant->group);
    return to;
}

static json_t *
to_json(const struct grant *grant, enum api_right role)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:s*}", "group", grant->group, "role",
                     access_role_name(role), "scope", grant->scope, "name", grant->name, "uuid",
                     grant->uuid);
}

/* Reads group and scope, or answers and returns false. */
static bool
read_grant(struct rpc_request *request, const json_t *args, struct grant *grant)
{
    static const char *const scopes[] = { "guest", "tag", "zone" };
    unsigned count = json_flag(args, "cluster");

    *grant = (struct grant){ .scope = "cluster", .name = "" };
    for (size_t i = 0; i < ARRAY_SIZE(scopes); i++) {
        if (!rpc_args_text(args, scopes[i]))
            continue;
        grant->scope = scopes[i];
        grant->name = rpc_args_text(args, scopes[i]);
        count++;
    }

    if (!access_group_normalize(rpc_args_text(args, "group"), grant->group))
        rpc_request_error(request, -EINVAL,
                          "\"%.200s\" is not a group; use NAME, NAME@DOMAIN, user:NAME or "
                          "token:NAME, at most %d bytes",
                          json_text(args, "group"), ACCESS_GROUP_SIZE - 1);
    else if (count != 1)
        rpc_request_error(request, -EINVAL, "give one of --guest, --tag, --zone and --cluster");
    else if (strcmp(grant->scope, "cluster") != 0 && text_check_name(grant->name))
        rpc_request_error(request, -EINVAL, "\"%.100s\" cannot be the name of a %s", grant->name,
                          grant->scope);
    else
        return true;
    return false;
}

static int
find_guest(struct agent *agent, const json_t *args, struct grant *grant, char *why, size_t why_size)
{
    const struct inventory_table *table = inventory_table(agent->inventory);
    const struct inventory_entry *entry;
    const char *only = rpc_args_text(args, "volume");
    char volume[37];

    int error = only ? inventory_find_volume(table, only, volume, why, why_size) : 0;
    if (!error)
        error = inventory_find_guest(table, grant->name, only ? volume : NULL, &entry, why,
                                     why_size);
    if (error)
        return error;

    grant->name = entry->name;
    grant->uuid = entry->guest.uuid;
    if (!grant->uuid) {
        snprintf(why, why_size, "guest %s has no valid guest.conf; see botella check", entry->name);
        return BOT_ECONFIG;
    }
    return originals_add(agent, table, entry, why, why_size);
}

static bool
is_zone(struct agent *agent, const char *name)
{
    const struct roster *roster = agent->host.roster;
    json_t *volumes = inventory_volumes(agent->inventory);
    bool found = false;

    for (unsigned i = 0; i < roster->host_count; i++)
        for (unsigned j = 0; j < roster->hosts[i].zones.count; j++)
            found = found || strcmp(roster->hosts[i].zones.names[j], name) == 0;
    for (size_t i = 0; i < json_array_size(volumes); i++)
        found = found || json_says(json_array_get(volumes, i), "zone", name);
    json_decref(volumes);
    return found;
}

static int
check_exists(struct agent *agent, const json_t *args, struct grant *grant, char *why,
             size_t why_size)
{
    const char *token = strncmp(grant->group, "token:", 6) == 0 ? grant->group + 6 : NULL;

    if (token && !settings_get(agent->settings, SETTINGS_TOKENS, token)) {
        snprintf(why, why_size, "there is no token %s; see botella token ls", token);
        return -ENOENT;
    }

    if (sids_other_name(agent, grant->group)) {
        snprintf(why, why_size,
                 "%s stands for %.70s, which no longer has that name; remove its grants, or give "
                 "them to the name's new holder with botella directory rebind",
                 grant->group, sids_find(agent, grant->group));
        return BOT_EREFUSED;
    }

    if (strcmp(grant->scope, "zone") == 0 && !is_zone(agent, grant->name)) {
        snprintf(why, why_size, "there is no zone %s; see botella zone ls", grant->name);
        return -ENOENT;
    }

    return strcmp(grant->scope, "guest") == 0 ? find_guest(agent, args, grant, why, why_size) : 0;
}

/* Repeating a grant of an older release must not take it from its user: see enum sids_claim. */
static int
store_grant(struct agent *agent, const struct grant *grant, json_t *json)
{
    char key[KEY_SIZE];
    const json_t *old = settings_get(agent->settings, SETTINGS_GRANTS, key_of(grant, key));
    bool is_repeated = json_says(old, "role", json_str(json, "role")) && !json_flag(old, "strict");
    bool may_sign_on = strncmp(grant->group, "user:", 5) == 0 && strchr(grant->group, '@');

    json_auto_t *stored = json_copy(json);
    if (!stored)
        return -ENOMEM;
    if (may_sign_on && !is_repeated && json_object_set_new(stored, "strict", json_true()))
        return -ENOMEM;
    return settings_set(agent->settings, SETTINGS_GRANTS, key, json_incref(stored));
}

static void
on_add(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    enum api_right role = access_role_parse(rpc_args_text(args, "role"));
    struct grant grant;
    char why[400];

    if (!read_grant(request, args, &grant))
        return;
    if (!role) {
        rpc_request_error(request, -EINVAL,
                          "the role must be viewer, operator, owner or administrator");
        return;
    }
    int error = check_exists(agent, args, &grant, why, sizeof why);
    if (error) {
        rpc_request_error(request, error, "%s", why);
        return;
    }

    json_t *json = to_json(&grant, role);
    if (!json) {
        access_answer(request, -ENOMEM, NULL);
        return;
    }
    error = store_grant(agent, &grant, json);
    json_object_set_new(json, "sign_on", json_string(sids_sign_on(agent, grant.group)));
    access_answer(request, error, json);
}

/* Returns the grants, with the present names of their guests. */
static json_t *
current_grants(struct agent *agent)
{
    const struct inventory_table *table = inventory_table(agent->inventory);
    json_t *stored = settings_list(agent->settings, SETTINGS_GRANTS);
    json_t *grants = json_deep_copy(stored);
    json_t *names = json_object(); /* by the UUIDs of guests */
    json_t *grant;
    const char *key;

    json_object_foreach(grants, key, grant)
        json_object_set(names, rpc_args_text(grant, "uuid"), json_object_get(grant, "name"));

    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        const char *uuid = text_or_dash(entry->guest.uuid);
        if (json_object_get(names, uuid) && originals_has(agent, table, entry))
            json_object_set_new(names, uuid, json_string(entry->name));
    }

    json_object_foreach(grants, key, grant)
        json_object_set(grant, "name", json_object_get(names, json_str(grant, "uuid")));

    json_decref(stored);
    json_decref(names);
    return grants;
}

static int
remove_grant(struct agent *agent, const char *key, const char *group)
{
    int error = settings_set(agent->settings, SETTINGS_GRANTS, key, NULL);
    return error ? error : sids_release(agent, group);
}

/* Whether the stored 'grant' is the one that the caller means, who may give a guest's UUID. */
static bool
is_wanted(const json_t *grant, const struct grant *wanted)
{
    if (!json_says(grant, "group", wanted->group) || !json_says(grant, "scope", wanted->scope))
        return false;

    const char *uuid = rpc_args_text(grant, "uuid");
    return strcmp(json_str(grant, "name"), wanted->name) == 0 ||
           (uuid && strcasecmp(uuid, wanted->name) == 0);
}

/* The guest may have been deleted, so it is looked for among the grants. */
static void
on_remove(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    struct grant wanted;
    const char *key;
    const char *found = NULL;
    unsigned count = 0;

    if (!read_grant(request, args, &wanted))
        return;

    json_t *grants = current_grants(agent);
    json_t *grant;
    json_object_foreach(grants, key, grant) {
        if (!is_wanted(grant, &wanted))
            continue;
        found = key;
        count++;
    }

    if (count == 1)
        access_answer(request, remove_grant(agent, found, wanted.group),
                      json_incref(json_object_get(grants, found)));
    else if (count)
        rpc_request_error(request, BOT_EREFUSED,
                          "%s has grants on several guests named %s: use the UUID from botella "
                          "grant ls --json",
                          wanted.group, wanted.name);
    else
        rpc_request_error(request, -ENOENT, "%s has no grant on %s %s; see botella grant ls",
                          wanted.group, wanted.name[0] ? wanted.scope : "the",
                          wanted.name[0] ? wanted.name : wanted.scope);
    json_decref(grants);
}

static void
on_list(struct rpc_request *request, json_t *args, void *agent)
{
    json_t *grants = current_grants(agent);
    json_t *list = json_array();
    json_t *grant;
    const char *key;

    (void)args;
    json_object_foreach(grants, key, grant) {
        const char *group = json_str(grant, "group");
        json_object_set_new(grant, "sid", json_string(sids_find(agent, group)));
        json_object_set_new(grant, "group_now", json_string(sids_other_name(agent, group)));
        json_object_set_new(grant, "sign_on", json_string(sids_sign_on(agent, group)));
        json_array_append(list, grant);
    }

    json_decref(grants);
    rpc_request_result(request, json_pack("{s:o}", "grants", list));
}

static struct grant
on_cluster(const char *group)
{
    struct grant grant = { .scope = "cluster", .name = "" };
    snprintf(grant.group, sizeof grant.group, "%s", group);
    return grant;
}

int
grants_set_on_cluster(struct agent *agent, const char *group, enum api_right role)
{
    const struct grant grant = on_cluster(group);
    char key[KEY_SIZE];
    return settings_set(agent->settings, SETTINGS_GRANTS, key_of(&grant, key),
                        to_json(&grant, role));
}

enum api_right
grants_role_on_cluster(const struct agent *agent, const char *group)
{
    const struct grant grant = on_cluster(group);
    char key[KEY_SIZE];
    const json_t *stored = settings_get(agent->settings, SETTINGS_GRANTS, key_of(&grant, key));
    return access_role_parse(rpc_args_text(stored, "role"));
}

int
grants_remove_group(struct agent *agent, const char *group)
{
    json_auto_t *grants = settings_list(agent->settings, SETTINGS_GRANTS);
    if (!grants)
        return -ENOMEM;

    const char *key;
    json_t *grant;
    json_object_foreach(grants, key, grant) {
        if (!json_says(grant, "group", group))
            continue;
        int error = settings_set(agent->settings, SETTINGS_GRANTS, key, NULL);
        if (error)
            return error;
    }
    return 0;
}

int
grants_add_verbs(struct agent *agent)
{
    int error = rpc_verbs_add(agent->verbs, "grant.add", on_add, agent);
    if (error)
        return error;
    error = rpc_verbs_add(agent->verbs, "grant.remove", on_remove, agent);
    if (error)
        return error;
    return rpc_verbs_add(agent->verbs, "grant.list", on_list, agent);
}
