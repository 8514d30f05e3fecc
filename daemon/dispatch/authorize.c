/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds out who makes a call and what it is about, and asks access/decide.h. */
#include "daemon/dispatch/call.h"

#include "access/decide.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/inventory/inventory.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* --- who -------------------------------------------------------------------------------------- */

/* Another host is believed: it has authenticated the caller. */
static json_t *
relayed_identity(const struct rpc_peer *caller, const json_t *args)
{
    json_t *groups = json_object_get(json_object_get(args, "caller"), "groups");
    return json_is_array(groups) ? json_pack("{s:s, s:O}", "user", caller->user, "groups", groups)
                                 : NULL;
}

int
authorize_identify(struct call *call, struct agent *agent, const struct sessions *sessions,
                   const json_t *args, const struct call *parent)
{
    const struct rpc_peer *peer = rpc_request_peer(call->request);
    struct rpc_conn *conn = rpc_request_conn(call->request);
    struct rpc_peer *caller = &call->caller;
    bool is_local = conn && peer->kind == RPC_PEER_LOCAL;
    bool has_token = is_local && json_object_get(args, "auth");
    bool is_root = !has_token && caller_may(caller, call->verb, geteuid());
    json_t *identity = NULL;
    if (has_token && !(call->verb->flags & API_NO_LOGIN))
        identity = identity_of_token(agent, sessions, rpc_args_text(args, "auth"));
    else if (!has_token && !is_root && is_local)
        identity = identity_of_process(conn);
    else if (!is_root && parent)
        identity = json_incref(parent->viewer.identity);
    else if (!is_root && call->hops)
        identity = relayed_identity(caller, args);
    viewer_init(&call->viewer, agent, identity, is_root);
    if (identity)
        snprintf(caller->user, sizeof caller->user, "%s", json_text(identity, "user"));
    /* As under sudo, an administrator acts as root under his own name.  Hosts of every version
     * accept that, and so does a task that is resumed. */
    if (!is_root && call->viewer.rights.cluster == API_RIGHT_ADMIN)
        caller->uid = 0;
    else if (has_token)
        caller->uid = CALLER_NO_UID;
    caller_text(caller, call->actor);
    return has_token && !identity && !(call->verb->flags & API_NO_LOGIN) ? BOT_EAUTH : 0;
}

bool
authorize_is_possible(const struct call *call)
{
    const struct viewer *viewer = &call->viewer;
    if (call->verb->flags & API_NO_LOGIN || viewer->rights.best)
        return true;
    return viewer->identity &&
           (call->verb->flags & API_NO_ROLE ||
            viewer_best_role(viewer, inventory_table(viewer->agent->inventory)));
}

/* --- what ------------------------------------------------------------------------------------- */

/* Writes the UUID of the volume that the parameter 'key' names; false if there is none. */
static bool
find_volume(const struct call *call, const struct inventory_table *table, const char *key,
            char uuid[37])
{
    const char *name = rpc_args_text(call->args, key);
    char why[200];
    return name && inventory_find_volume(table, name, uuid, why, sizeof why) == 0;
}

static const struct inventory_entry *
find_guest(const struct call *call, const struct inventory_table *table)
{
    const struct inventory_entry *entry = NULL;
    const char *name = rpc_args_text(call->args, "guest");
    char volume[37], why[200];
    if (call->verb->route == API_ROUTE_OWNER || call->verb->route == API_ROUTE_GUEST)
        return inventory_table_find(table, call->route.volume, call->route.guest);
    bool has_volume = rpc_args_text(call->args, "volume");
    if (!name || call->verb->route == API_ROUTE_VOLUME ||
        (has_volume && !find_volume(call, table, "volume", volume)) ||
        inventory_find_guest(table, name, has_volume ? volume : NULL, &entry, why, sizeof why))
        return NULL;
    return entry;
}

/* The handler's default must be known before the decision: the only volume mounted here. */
static void
default_volume(struct call *call, const struct inventory_table *table)
{
    const struct inventory_host *self = inventory_table_host(table, table->self);
    json_t *volumes = self ? json_object_get(self->report, "volumes") : NULL;
    if (strcmp(call->verb->call, "guest.create") == 0 && !rpc_args_text(call->args, "volume") &&
        json_object_size(volumes) == 1)
        json_object_set_new(call->args, "volume",
                            json_string(json_object_iter_key(json_object_iter(volumes))));
}

static json_t *
mount_points_of(const struct inventory_table *table, const char *zone)
{
    json_t *mount_points = json_array(), *told;
    const char *uuid;
    for (size_t i = 0; zone && i < table->host_count; i++)
        json_object_foreach(json_object_get(table->hosts[i].report, "volumes"), uuid, told)
            if (strcmp(rpc_args_text(told, "zone") ? json_text(told, "zone") : "", zone) == 0)
                json_array_append(mount_points, json_object_get(told, "mount_point"));
    return mount_points;
}

static int
decide(struct call *call, const struct inventory_table *table, const json_t *definition, char *why)
{
    const struct viewer *viewer = &call->viewer;
    default_volume(call, table);
    const struct inventory_entry *entry = find_guest(call, table);
    const struct access_guest guest = entry ? viewer_guest_of(table, entry)
                                            : (struct access_guest){ 0 };
    const char *name = rpc_args_text(call->args, "host");
    const struct roster_host *host = name ? roster_find(viewer->agent->host.roster, name) : NULL;
    const char *key = rpc_args_text(call->args, "destination") ? "destination" : "volume";
    char volume[37];
    const char *zone = find_volume(call, table, key, volume) ? viewer_zone_of(table, volume) : NULL;
    json_t *zones = viewer_zones(viewer, table), *mount_points = mount_points_of(table, zone);
    const struct access_target target = {
        .guest = entry ? &guest : NULL,
        .is_template = entry && json_is_true(json_object_get(entry->facts, "template")),
        .definition = rpc_args_text(definition, "text"),
        .saved = rpc_args_text(definition, "saved"),
        .zone = zone,
        .mount_points = mount_points,
        .host_zones = host ? &host->zones : NULL,
        .sees_zone = zone && (viewer->rights.cluster || json_object_get(zones, zone)),
        .is_filtered = filter_covers(call->verb),
        .anywhere = viewer_best_role(viewer, table),
    };
    access_complete_args(&viewer->rights, call->verb, call->args, &target);
    int error = access_decide(&viewer->rights, call->verb, call->args, &target, why);
    json_decref(zones);
    json_decref(mount_points);
    return error;
}

/* Returns the name that the call gives to a guest, or NULL. */
static const char *
new_name(const struct call *call)
{
    static const char *const keys[][2] = {
        { "guest.create", "guest" },
        { "guest.rename", "to" },
        { "snapshot.clone", "to" },
        { "template.deploy", "name" },
    };
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (strcmp(call->verb->call, keys[i][0]) == 0)
            return rpc_args_text(call->args, keys[i][1]);
    return NULL;
}

/* A name is unique only on its volume, but a host knows its running guests by name alone.  So
 * nobody may take the name of a foreign guest, or act on a host where such a namesake runs. */
static int
check_namesakes(const struct call *call, const struct inventory_table *table, char *why)
{
    const char *name = new_name(call);
    bool runs_here = call->route.guest[0] && !call->route.host[0];
    for (size_t i = 0; (name || runs_here) && i < table->count; i++) {
        const struct inventory_entry *other = table->entries[i];
        bool is_taken = name && strcmp(other->name, name) == 0 && inventory_shows(table, other);
        bool is_in_the_way = runs_here && strcmp(other->name, call->route.guest) == 0 &&
                             strcmp(other->volume, call->route.volume) != 0 &&
                             inventory_holds(table, other, table->self);
        if ((!is_taken && !is_in_the_way) ||
            viewer_role(&call->viewer, table, other->volume, other->name) >= call->verb->right)
            continue;
        snprintf(why, ACCESS_WHY_SIZE, "another guest has the name %s%s", other->name,
                 is_taken ? "" : " and runs on this host; ask an administrator to rename one");
        return -EACCES;
    }
    return 0;
}

/* Only the host that has the task can tell.  To cancel it takes the right to start it. */
static int
decide_task(const struct call *call, const struct inventory_table *table, const json_t *task,
            char *why)
{
    const struct api_verb *started = api_verb_by_call(json_text(task, "call"));
    enum api_right needed = call->verb->right;
    enum api_right role = viewer_task_role(&call->viewer, table, task);
    if (needed > API_RIGHT_VIEW && started && started->right > needed)
        needed = started->right;
    if (call->route.host[0] || role >= needed)
        return 0;
    snprintf(why, ACCESS_WHY_SIZE,
             "it needs the role %s on the object of task %.100s, or there is "
             "no such task",
             access_role_name(role ? needed : call->verb->right), json_text(call->args, "task"));
    return -EACCES;
}

int
authorize_call(struct call *call, const json_t *task, const json_t *definition,
               char why[ACCESS_WHY_SIZE])
{
    const struct viewer *viewer = &call->viewer;
    if (viewer->rights.cluster == API_RIGHT_ADMIN || call->verb->flags & API_NO_LOGIN)
        return 0;
    const struct inventory_table *table = inventory_table(viewer->agent->inventory);
    if (call->verb->route == API_ROUTE_TASK && call->verb->right < API_RIGHT_ADMIN)
        return decide_task(call, table, task, why);
    int error = decide(call, table, definition, why);
    return error ? error : check_namesakes(call, table, why);
}
