/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/access/authorize.h"

#include "access/decide.h"
#include "base/mirror.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/backup/targets.h"
#include "daemon/calls/originals.h"
#include "daemon/inventory/inventory.h"
#include "daemon/members/members.h"
#include "daemon/zones/zones.h"
#include "templates/series.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* --- who -------------------------------------------------------------------------------------- */

/* Another host is believed: it has authenticated the caller. */
static json_t *
relayed_identity(const struct rpc_peer *caller, const json_t *args)
{
    const json_t *told = json_object_get(args, "caller");
    json_t *groups = json_object_get(told, "groups");
    if (!json_is_array(groups))
        return NULL;

    return json_pack("{s:s, s:O, s:s*}", "user", caller->user, "groups", groups, "session",
                     rpc_args_text(told, "session"));
}

/* A new token may have got the name of the revoked one. */
bool
authorize_token_is_revoked(const struct agent *agent, const struct call *call)
{
    const char *digest = identity_token_digest(agent, call->viewer.identity);
    return digest && (!*digest || strcmp(digest, call->token_digest) != 0);
}

/* A bulk action may take hours, so each of its steps gets the rights that its user has by then.  A
 * logout or an expiry withdraws nothing. */
static int
identify_step(struct call *call, struct agent *agent, const struct call *parent)
{
    json_t *identity = parent->viewer.identity;
    bool is_revoked = parent->is_revoked || authorize_token_is_revoked(agent, parent);

    viewer_init(&call->viewer, agent, is_revoked ? NULL : json_incref(identity), false);
    if (call->viewer.rights.cluster == API_RIGHT_ADMIN)
        call->caller.uid = 0;
    else if (call->caller.uid == 0)
        call->caller.uid = CALLER_NO_UID;
    return is_revoked ? BOT_EAUTH : 0;
}

int
authorize_identify(struct call *call, struct agent *agent, const struct sessions *sessions,
                   const json_t *args, const struct call *parent)
{
    /* A bulk action that is cancelled must still be able to cancel its own steps. */
    bool is_step = parent && parent->verb->flags & API_HAS_STEPS &&
                   call->verb->route != API_ROUTE_TASK;
    if (is_step && parent->viewer.identity)
        return identify_step(call, agent, parent);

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
    else if (call->hops && (!is_root || call->verb->flags & API_TASK))
        identity = relayed_identity(caller, args);

    const char *digest = identity_token_digest(agent, identity);
    if (digest)
        text_copy(call->token_digest, digest);

    viewer_init(&call->viewer, agent, identity, is_root);
    /* The name must not be empty: that marks a peer whose caller has not been identified. */
    if (identity)
        snprintf(caller->user, sizeof caller->user, "%s", text_or_dash(json_str(identity, "user")));

    /* As under sudo, an administrator acts as root under their own name.  Hosts of every version
     * accept that, and so does a task that is resumed. */
    if (!is_root && call->viewer.rights.cluster == API_RIGHT_ADMIN)
        caller->uid = 0;
    else if (has_token)
        caller->uid = CALLER_NO_UID;
    caller_text(caller, call->actor);

    bool has_bad_token = has_token && !identity && !(call->verb->flags & API_NO_LOGIN);
    return has_bad_token ? BOT_EAUTH : 0;
}

bool
authorize_is_possible(const struct call *call)
{
    const struct viewer *viewer = &call->viewer;
    if (call->verb->flags & API_NO_LOGIN || viewer->rights.best)
        return true;

    if (!viewer->identity)
        return false;
    return call->verb->flags & API_NO_ROLE ||
           viewer_best_role(viewer, inventory_table(viewer->agent->inventory));
}

bool
authorize_needs_settings(const json_t *identity)
{
    return identity && !json_flag(identity, "root");
}

int
authorize_check_settings(struct agent *agent, const json_t *identity, char why[ACCESS_WHY_SIZE])
{
    json_auto_t *doubt = authorize_needs_settings(identity) ? members_doubt_access(agent) : NULL;
    if (!doubt)
        return 0;

    snprintf(why, ACCESS_WHY_SIZE, "host %s admits only root, as it may lack a revocation: %s",
             agent->host.name, json_string_value(doubt));
    return BOT_EREFUSED;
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
    if (!name || call->verb->route == API_ROUTE_VOLUME)
        return NULL;

    bool has_volume = rpc_args_text(call->args, "volume");
    if (has_volume && !find_volume(call, table, "volume", volume))
        return NULL;
    if (inventory_find_guest(table, name, has_volume ? volume : NULL, &entry, why, sizeof why))
        return NULL;
    return entry;
}

/* The handler's default must be known before the decision: the only volume mounted here. */
static void
default_volume(struct call *call, const struct inventory_table *table)
{
    const struct inventory_host *self = inventory_table_host(table, table->self);
    bool lacks_volume = access_find_check(call->verb, call->args, API_CHECK_CREATES) &&
                        call->verb->route == API_ROUTE_VOLUME &&
                        !rpc_args_text(call->args, "volume");

    if (lacks_volume && self && self->reported.volume_count == 1)
        json_object_set_new(call->args, "volume", json_string(self->reported.volumes[0].uuid));
}

static json_t *
mount_points_of(const struct inventory_table *table, const char *zone)
{
    json_t *mount_points = json_array();
    for (size_t i = 0; zone && i < table->host_count; i++)
        host_report_foreach_volume(table->hosts[i].reported, told)
            if (strcmp(told->zone, zone) == 0)
                json_array_append_new(mount_points, json_string(told->mount_point));
    return mount_points;
}

/* Returns { NAME: true } for the names that the call gives to guests; a deployment numbers them. */
static json_t *
new_names(const struct call *call)
{
    const struct api_check *check = access_find_check(call->verb, call->args, API_CHECK_NEW_NAME);
    const json_t *count = json_object_get(call->args, "count");
    const json_t *first = json_object_get(call->args, "first");
    unsigned from = json_is_integer(first) ? (unsigned)json_integer_value(first) : 1;
    bool numbered = json_is_integer(count) || json_is_integer(first);
    char name[SERIES_NAME_SIZE], why[200];
    json_t *names = json_object();

    for (unsigned i = 0; check && (i == 0 || i < json_integer_value(count)); i++)
        if (!series_name(json_str(call->args, check->param), numbered, from + i, name, why,
                         sizeof why))
            json_object_set_new(names, name, json_true());
    return names;
}

/* Sets target->namesake to the guest on which the caller has the lowest role, among those that have
 * a name which the call gives, or that run here under the name of the call's guest. */
static void
find_namesake(const struct call *call, const struct inventory_table *table,
              struct access_target *target)
{
    json_auto_t *names = new_names(call);
    bool runs_here = call->route.guest[0] && !call->route.host[0];

    for (size_t i = 0; (json_object_size(names) || runs_here) && i < table->count; i++) {
        const struct inventory_entry *other = table->entries[i];
        bool is_taken = json_object_get(names, other->name) && inventory_shows(table, other);
        bool is_in_the_way = runs_here && strcmp(other->name, call->route.guest) == 0 &&
                             strcmp(other->volume, call->route.volume) != 0 &&
                             inventory_holds(table, other, table->self);
        if (!is_taken && !is_in_the_way)
            continue;

        enum api_right role = viewer_role(&call->viewer, table, other->volume, other->name);
        if (target->namesake.name && role >= target->namesake.role)
            continue;
        target->namesake.name = other->name;
        target->namesake.role = role;
        target->namesake.runs_here = !is_taken;
    }
}

/* Returns the host 'name' if running the call's guest there would latch it, else NULL. */
static const struct roster_host *
latched_by(const struct call *call, const char *name)
{
    struct agent *agent = call->viewer.agent;
    const struct roster_host *host = roster_find(agent->host.roster, name);
    const char *zone = viewer_zone_of(agent->known, call->route.volume);
    bool is_spare = host && host->zones.count > 1 && !zones_serving(agent, name);
    return is_spare && (!zone || roster_zones_have(&host->zones, zone)) ? host : NULL;
}

/* Returns 0 if the call may bring its guest to 'host'; see access_decide_latch(). */
static int
may_bring_to(const struct call *call, const char *host, char why[ACCESS_WHY_SIZE])
{
    return access_decide_latch(&call->viewer.rights, latched_by(call, host), why);
}

/* A guest starts by default on the host that is asked, which may be the standby. */
static void
avoid_standby(struct call *call, const struct inventory_table *table)
{
    char why[ACCESS_WHY_SIZE];

    if (!access_find_check(call->verb, call->args, API_CHECK_STARTS) || !call->route.guest[0])
        return;

    bool has_host = call->hops || call->route.host[0] || rpc_args_text(call->args, "on");
    if (has_host || may_bring_to(call, table->self, why) == 0)
        return;

    const char *other = inventory_pick_other_host(table, call->route.volume);
    if (other)
        snprintf(call->route.host, sizeof call->route.host, "%s", other);
}

static const struct roster_host *
find_standby(const struct call *call, const struct inventory_table *table)
{
    const struct api_check *to = access_find_check(call->verb, call->args, API_CHECK_DESTINATION);
    if (to)
        return latched_by(call, json_str(call->args, to->param));
    return latched_by(call, call->route.host[0] ? call->route.host : table->self);
}

/* The default target is that of the host which runs the call, and which decides again. */
static void
find_backup_target(const struct call *call, struct access_target *target)
{
    struct agent *agent = call->viewer.agent;
    const struct api_param *param = call->verb->params;
    while (param->key && !(param->flags & API_TARGET))
        param++;
    if (!param->key)
        return;

    const char *name = rpc_args_text(call->args, param->key);
    bool gets_default = !name && !call->route.host[0] && targets_has_default(param, call->args);
    json_auto_t *sole = gets_default ? targets_sole(agent) : NULL;
    if (!name && !sole)
        return;

    const char *zone = targets_zone(agent, name ? name : json_string_value(sole));
    const char *only = zones_sole(agent);
    target->backup.is_foreign = !zone;
    if (zone && *zone && !(only && strcmp(only, zone) == 0))
        target->backup.zone = zone;
}

static int
decide(struct call *call, const struct inventory_table *table, const json_t *definition, char *why)
{
    const struct viewer *viewer = &call->viewer;
    const struct inventory_entry *entry = find_guest(call, table);
    const struct access_guest guest = entry ? viewer_guest_of(viewer, table, entry)
                                            : (struct access_guest){ 0 };

    const char *name = rpc_args_text(call->args, "host");
    const struct roster_host *host = name ? roster_find(viewer->agent->host.roster, name) : NULL;

    const char *key = rpc_args_text(call->args, "destination") ? "destination" : "volume";
    char volume[37];
    const char *zone = find_volume(call, table, key, volume) ? viewer_zone_of(table, volume) : NULL;
    json_auto_t *zones = viewer_zones(viewer, table);
    json_auto_t *mount_points = mount_points_of(table, zone);

    struct access_target target = {
        .guest = entry ? &guest : NULL,
        .is_template = entry && entry->guest.is_template,
        .definition = rpc_args_text(definition, "text"),
        .saved = rpc_args_text(definition, "saved"),
        .zone = zone,
        .mount_points = mount_points,
        .host_zones = host ? &host->zones : NULL,
        .sees_zone = zone && (viewer->rights.cluster || json_object_get(zones, zone)),
        .anywhere = viewer_best_role(viewer, table),
        .is_relayed = call->hops > 0,
        .has_copy = entry && originals_is_shared(table, entry),
        .standby = find_standby(call, table),
    };

    find_namesake(call, table, &target);
    find_backup_target(call, &target);
    access_complete_args(&viewer->rights, call->verb, call->args, &target);
    return access_decide(&viewer->rights, call->verb, call->args, &target, why);
}

int
authorize_call(struct call *call, const json_t *task, const json_t *definition,
               char why[ACCESS_WHY_SIZE])
{
    const struct viewer *viewer = &call->viewer;
    bool is_admin = viewer->rights.cluster == API_RIGHT_ADMIN;
    struct access_target target = { .is_root = is_admin && !viewer->identity && !call->hops };

    if (viewer->identity && mirror_is(MIRROR_ACCOUNTS, MIRROR_STALLED)) {
        snprintf(why, ACCESS_WHY_SIZE, MIRROR_STALLED_TEXT, viewer->agent->host.name);
        return -EAGAIN;
    }

    if (!(call->verb->flags & (API_NO_ROLE | API_NO_LOGIN))) {
        int error = authorize_check_settings(viewer->agent, viewer->identity, why);
        if (error)
            return error;
    }

    if (is_admin || call->verb->flags & API_NO_LOGIN) /* nothing else needs to be looked up */
        return access_decide(&viewer->rights, call->verb, call->args, &target, why);

    const struct inventory_table *table = inventory_table(viewer->agent->inventory);
    if (call->verb->route == API_ROUTE_TASK) {
        const char *action = rpc_args_text(task, "action"); /* of a bulk action */
        target.task.verb = api_verb_by_call(action ? action : json_str(task, "call"));
        target.task.role = viewer_task_role(viewer, table, task);
        target.task.is_elsewhere = call->route.host[0];
        return access_decide(&viewer->rights, call->verb, call->args, &target, why);
    }

    default_volume(call, table);
    avoid_standby(call, table);
    return decide(call, table, definition, why);
}

int
authorize_destination(struct calls *calls, const struct rpc_peer *caller, const char *host,
                      char *why, size_t why_size)
{
    struct call *call = calls_find(calls, caller);
    char reason[ACCESS_WHY_SIZE];

    if (!call || !may_bring_to(call, host, reason))
        return 0;

    call->denied = true;
    snprintf(why, why_size, "permission denied: %s", reason);
    return -EACCES;
}
