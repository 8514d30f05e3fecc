/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/dispatch/route.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/balance/start.h"
#include "daemon/inventory/inventory.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define RECORD_MS 10000
#define RECORD_OPTIONAL_MS 3000

struct routing {
    struct agent *agent;
    const struct api_verb *verb;
    json_t *args;
    unsigned hops;
    struct route route;
    bool rechecked; /* the guest that its UUID has led to was read again */
    route_done *done;
    void *arg;
};

/* Like send_to(), this ends the routing and frees it. */
__attribute__((format(printf, 3, 4))) static void
refuse(struct routing *routing, int error, const char *format, ...)
{
    char why[600];
    va_list list;

    va_start(list, format);
    vsnprintf(why, sizeof why, format, list);
    va_end(list);

    routing->done(routing->arg, error, why, &routing->route);
    free(routing);
}

/* Ends the routing and frees it.  If 'host' is NULL, the call stays on this host. */
static void
send_to(struct routing *routing, const char *host)
{
    if (host && strcmp(host, routing->agent->host.name) != 0) {
        if (routing->hops >= ROUTE_HOPS_MAX) {
            refuse(routing, -EBUSY, "guest %s is moving between hosts; try again",
                   routing->route.guest);
            return;
        }
        snprintf(routing->route.host, sizeof routing->route.host, "%s", host);
    }

    routing->done(routing->arg, 0, "", &routing->route);
    free(routing);
}

/* --- guests ----------------------------------------------------------------------------------- */

/* Whether 'host' has a guest of the same name on another volume. */
static bool
holds_namesake(const struct inventory_table *table, const struct route *route, const char *host)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        if (strcmp(entry->name, route->guest) == 0 && strcmp(entry->volume, route->volume) != 0 &&
            inventory_holds(table, entry, host))
            return true;
    }
    return false;
}

static bool
has_record(const struct inventory_table *table, const struct route *route, const char *host)
{
    const struct inventory_entry *entry = inventory_table_find(table, route->volume, route->guest);
    if (!entry || !entry->guest.record.alive || !entry->guest.record.owner)
        return false;
    return strcmp(entry->guest.record.owner, host) == 0;
}

/* To a host that has the volume; a call that was passed on already is not passed on for that. */
static void
send_to_volume(struct routing *routing)
{
    const struct inventory_table *table = inventory_table(routing->agent->inventory);
    const char *host = routing->hops ? NULL : inventory_pick_host(table, routing->route.volume);

    /* A host cannot act on a guest while it runs another of that name.  Nor can the others if it
     * has the run record, and its own refusal says best what to do. */
    if (host && holds_namesake(table, &routing->route, host) &&
        !has_record(table, &routing->route, host)) {
        const char *other = inventory_pick_host_but(table, routing->route.volume, host);
        if (other)
            host = other;
    }

    if (host || routing->hops)
        send_to(routing, host);
    else
        refuse(routing, -EHOSTUNREACH,
               "guest %s: no reachable host has its volume mounted; see botella status",
               routing->route.guest);
}

/* Any host of a volume can write its run records, and the next host may trust this one more than
 * the caller.  So a peer's call goes on only to a host where it cannot mean another guest. */
static bool
may_pass_on(const struct routing *routing, const char *host)
{
    const struct inventory_table *table = routing->agent->known;
    const struct route *route = &routing->route;
    if (!routing->hops)
        return true;
    if (holds_namesake(table, route, host))
        return false;
    return inventory_host_volume(inventory_table_host(table, host), route->volume);
}

static void
send_to_owner(struct routing *routing, const char *owner)
{
    struct agent *agent = routing->agent;
    bool optional = routing->verb->flags & API_ANY_HOST;
    bool self = strcmp(owner, agent->host.name) == 0;

    if (self) {
        send_to(routing, owner);
        return;
    }

    bool is_usable = agent_is_connected(agent, owner) && may_pass_on(routing, owner);
    if (is_usable && !(optional && agent_is_silent(agent, owner)))
        send_to(routing, owner);
    else if (optional)
        send_to_volume(routing);
    else
        refuse(routing, -ENOTCONN, "guest %s runs on host %s, which cannot be reached",
               routing->route.guest, owner);
}

static bool
is_starting(const struct inventory_table *table, const struct inventory_entry *entry)
{
    const char *owner = inventory_owner(table, entry);
    const struct inventory_host *host = owner ? inventory_table_host(table, owner) : NULL;
    return host && host->reachable;
}

static const char *chosen_host(const struct routing *routing);
static void send_to_chosen(struct routing *routing, const struct inventory_table *table,
                           const char *name);

static void
on_record(void *data, const struct rpc_answer *answer)
{
    struct routing *routing = data;
    const struct inventory_table *table = inventory_table(routing->agent->inventory);
    const struct inventory_entry *entry = inventory_table_find(table, routing->route.volume,
                                                               routing->route.guest);
    const json_t *owner = json_object_get(answer->result, "owner");
    const char *host = json_flag(owner, "alive") ? rpc_args_text(owner, "host") : NULL;
    bool unknown = answer->error && answer->error != -ENOENT;

    /* The record is still free while a host is only beginning to start the guest. */
    if (entry && (unknown || (!host && !routing->hops && is_starting(table, entry))))
        host = inventory_owner(table, entry);

    if (host)
        send_to_owner(routing, host);
    else if (unknown && !(routing->verb->flags & API_ANY_HOST))
        refuse(routing, answer->error, "cannot tell where guest %s runs: %s", routing->route.guest,
               answer->message);
    else if (chosen_host(routing) && !routing->hops)
        send_to_chosen(routing, table, chosen_host(routing));
    else
        send_to(routing, NULL);
}

/* Routes to the host that runs the guest.  Where the inventory does not settle that, the guest's
 * run record is read from its volume. */
static void
find_owner(struct routing *routing, const struct inventory_table *table)
{
    struct agent *agent = routing->agent;
    const struct route *route = &routing->route;
    const struct inventory_entry *entry = inventory_table_find(table, route->volume, route->guest);
    const char *owner = entry ? inventory_owner(table, entry) : NULL;
    struct volume *volume = agent->volumes ? volumes_find(agent->volumes, route->volume) : NULL;

    bool is_writable_here = volume && !volume->read_only;
    if (entry && inventory_holds(table, entry, table->self)) {
        send_to(routing, NULL);
    } else if (!routing->hops && owner && inventory_holds(table, entry, owner) &&
               inventory_table_host(table, owner)->reachable) {
        send_to(routing, owner);
    } else if (!is_writable_here && chosen_host(routing) && !routing->hops) {
        send_to_chosen(routing, table, chosen_host(routing));
    } else if (!is_writable_here) {
        send_to_volume(routing);
    } else {
        const struct rpc_callback callback = { .done = on_record, .data = routing };
        uint64_t limit_ms = routing->verb->flags & API_ANY_HOST ? RECORD_OPTIONAL_MS : RECORD_MS;
        int error = volume_call(volume, "guest.show", json_pack("{s:s}", "name", route->guest),
                                limit_ms, &callback);
        if (error)
            on_record(routing, &(struct rpc_answer){ .error = error,
                                                     .message = "its volume does not respond" });
    }
}

static void route_host(struct routing *routing, const char *host);

static bool
has_volume(const struct inventory_host *host, const char *volume)
{
    const struct reported_volume *told = inventory_host_volume(host, volume);
    return told && !told->lost;
}

/* Returns the host that the caller has chosen with --on, or NULL. */
static const char *
chosen_host(const struct routing *routing)
{
    const struct api_param *on = api_verb_param(routing->verb, "on");
    bool is_host = on && on->value && strcmp(on->value, "HOST") == 0;
    return is_host ? rpc_args_text(routing->args, "on") : NULL;
}

static void
send_to_chosen(struct routing *routing, const struct inventory_table *table, const char *name)
{
    const struct inventory_host *host = inventory_table_host(table, name);
    if (!routing->hops && host && host->reachable && !has_volume(host, routing->route.volume))
        refuse(routing, BOT_EREFUSED, "guest %s: its volume is not mounted on host %s",
               routing->route.guest, name);
    else
        route_host(routing, name);
}

/* To a host that has the guest's volume and 'other', preferably this one. */
static void
send_to_both(struct routing *routing, const struct inventory_table *table, const char *other)
{
    const char *found = NULL;
    char uuid[37], why[400];
    int error = inventory_find_volume(table, other, uuid, why, sizeof why);
    if (error) {
        refuse(routing, error, "%s", why);
        return;
    }

    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        if (!host->reachable || !has_volume(host, uuid) || !has_volume(host, routing->route.volume))
            continue;
        if (!found || strcmp(host->name, table->self) == 0)
            found = host->name;
    }
    if (!found) {
        refuse(routing, BOT_EREFUSED, "no reachable host has both volume %.200s and that of %s",
               other, routing->route.guest);
        return;
    }

    json_object_set_new(routing->args, "destination", json_string(uuid));
    send_to(routing, found);
}

/* With "on", the chosen host does not choose again. */
static void
on_placed(void *arg, const char *host)
{
    struct routing *routing = arg;
    bool is_self = host && strcmp(host, routing->agent->host.name) == 0;
    if (!host || (!is_self && !may_pass_on(routing, host))) {
        send_to_volume(routing);
        return;
    }

    routing->route.is_placed = true;
    json_object_set_new(routing->args, "placed", json_true());
    if (!is_self)
        json_object_set_new(routing->args, "on", json_string(host));
    send_to(routing, host);
}

static void
guest_found(struct routing *routing, const struct inventory_table *table, const char *volume,
            const char *name)
{
    snprintf(routing->route.volume, sizeof routing->route.volume, "%s", volume);
    text_copy(routing->route.guest, name);
    json_object_set_new(routing->args, "guest", json_string(routing->route.guest));
    json_object_set_new(routing->args, "volume", json_string(routing->route.volume));

    if (routing->verb->route == API_ROUTE_OWNER)
        find_owner(routing, table);
    else if (chosen_host(routing))
        send_to_chosen(routing, table, chosen_host(routing));
    else if (routing->verb->flags & API_PLACES)
        balance_start(routing->agent, routing->route.volume, routing->route.guest, on_placed,
                      routing);
    else if (rpc_args_text(routing->args, "destination") && !routing->hops)
        send_to_both(routing, table, rpc_args_text(routing->args, "destination"));
    else
        send_to_volume(routing);
}

/* With "from", the caller means the guest of that name that runs there. */
static const struct inventory_entry *
running_on(const struct inventory_table *table, const char *name, const char *host)
{
    for (size_t i = 0; host && i < table->count; i++)
        if (strcmp(table->entries[i]->name, name) == 0 &&
            inventory_holds(table, table->entries[i], host))
            return table->entries[i];
    return NULL;
}

static void
find_guest(void *arg)
{
    struct routing *routing = arg;
    const struct inventory_table *table = inventory_table(routing->agent->inventory);
    const char *name = rpc_args_text(routing->args, "guest");
    const char *only = rpc_args_text(routing->args, "volume");
    const struct inventory_entry *entry = NULL;
    char volume[37], why[400];
    int error = 0;

    if (only)
        error = inventory_find_volume(table, only, volume, why, sizeof why);
    else
        entry = running_on(table, name, rpc_args_text(routing->args, "from"));

    if (!error && !entry) {
        error = inventory_find_guest(table, name, only ? volume : NULL, &entry, why, sizeof why);
        if (error == -ENOENT) {
            /* The inventory may be behind: the handler looks at the volumes itself. */
            if (only)
                json_object_set_new(routing->args, "volume", json_string(volume));
            if (chosen_host(routing))
                route_host(routing, chosen_host(routing));
            else
                send_to(routing, NULL);
            return;
        }
    }

    if (error || !entry) {
        refuse(routing, error, "%s", why);
    } else if (strcmp(entry->name, name) != 0 && !routing->rechecked) {
        /* Its folder may hold another guest by now. */
        routing->rechecked = true;
        inventory_publish(routing->agent->inventory, entry->volume,
                          (const char *const[]){ entry->name, NULL }, find_guest, routing);
    } else {
        guest_found(routing, table, entry->volume, entry->name);
    }
}

static void
route_guest(struct routing *routing)
{
    const char *name = rpc_args_text(routing->args, "guest");
    const char *volume = rpc_args_text(routing->args, "volume");
    uuid_t parsed;

    if (!name || text_check_name(name))
        send_to(routing, NULL); /* the handler says what is wrong */
    else if (routing->hops && volume && uuid_parse(volume, parsed) == 0)
        guest_found(routing, inventory_table(routing->agent->inventory), volume, name);
    else
        inventory_settle(routing->agent->inventory, uuid_parse(name, parsed) ? name : NULL,
                         find_guest, routing);
}

/* --- volumes, hosts, tasks -------------------------------------------------------------------- */

static void
route_volume(struct routing *routing)
{
    const struct inventory_table *table = inventory_table(routing->agent->inventory);
    const char *name = rpc_args_text(routing->args, "volume");
    char *volume = routing->route.volume;
    char why[400];

    int error = name ? inventory_find_volume(table, name, volume, why, sizeof why) : -ENOENT;
    if (error == -ENOENT) {
        send_to(routing, NULL);
        return;
    }
    if (error) {
        refuse(routing, error, "%s", why);
        return;
    }

    bool is_here = inventory_host_volume(inventory_table_host(table, table->self), volume);
    const char *host = NULL;
    if (!is_here && !routing->hops)
        host = inventory_pick_host(table, volume);

    if (host || (is_here && routing->verb->object == API_OBJECT_GUEST))
        json_object_set_new(routing->args, "volume", json_string(volume));
    send_to(routing, host);
}

static void
route_host(struct routing *routing, const char *host)
{
    if (!roster_find(routing->agent->host.roster, host))
        refuse(routing, -ENOENT, "there is no host %.64s in the cluster", host);
    else if (routing->hops && strcmp(host, routing->agent->host.name) != 0)
        refuse(routing, BOT_EREFUSED, "this is host %s, not %s", routing->agent->host.name, host);
    else if (routing->verb->flags & API_ANY_HOST &&
             (!agent_is_connected(routing->agent, host) || agent_is_silent(routing->agent, host)))
        send_to(routing, NULL);
    else
        send_to(routing, host);
}

static void
route_task(struct routing *routing)
{
    char host[ROSTER_NAME_SIZE];
    const char *id = json_str(routing->args, "task");
    const char *colon = strchr(id, ':');

    if (!colon || colon == id || colon - id >= (int)sizeof host) {
        refuse(routing, -EINVAL, "\"%.64s\" is not a task id such as h1:17; see botella tasks",
               json_text(routing->args, "task"));
        return;
    }

    snprintf(host, sizeof host, "%.*s", (int)(colon - id), id);
    route_host(routing, host);
}

/* Replaces UUIDs with names in the parameters that name a host. */
static void
resolve_hosts(const struct agent *agent, const struct api_verb *verb, json_t *args)
{
    const struct roster *roster = agent->host.roster;
    for (const struct api_param *param = verb->params; param->key; param++) {
        const char *text = rpc_args_text(args, param->key);
        if (!text || !param->value || strcmp(param->value, "HOST") != 0)
            continue;
        for (unsigned i = 0; i < roster->host_count; i++) {
            if (strcasecmp(roster->hosts[i].uuid, text) == 0) {
                json_object_set_new(args, param->key, json_string(roster->hosts[i].name));
                break;
            }
        }
    }
}

/* The verbs that also take a volume which is mounted nowhere have no record of mount points. */
static void
resolve_mount_point(const struct agent *agent, const struct api_verb *verb, json_t *args)
{
    const struct api_param *param = api_verb_param(verb, "name");
    const char *name = json_str(args, "name");
    char uuid[37], why[400];

    bool names_volume = param && param->value && strcmp(param->value, "VOLUME") == 0;
    if (!names_volume || *name != '/')
        return;

    if (!inventory_find_volume(inventory_table(agent->inventory), name, uuid, why, sizeof why))
        json_object_set_new(args, "name", json_string(uuid));
}

void
route_find(struct agent *agent, const struct api_verb *verb, json_t *args, unsigned hops,
           route_done *done, void *arg)
{
    struct routing *routing = malloc(sizeof *routing);
    if (!routing) {
        done(arg, -ENOMEM, "out of memory", &(struct route){ 0 });
        return;
    }
    *routing = (struct routing){
        .agent = agent,
        .verb = verb,
        .args = args,
        .hops = hops,
        .done = done,
        .arg = arg,
    };

    resolve_hosts(agent, verb, args);
    resolve_mount_point(agent, verb, args);

    if (verb->route == API_ROUTE_OWNER || verb->route == API_ROUTE_GUEST)
        route_guest(routing);
    else if (verb->route == API_ROUTE_VOLUME)
        route_volume(routing);
    else if (verb->route == API_ROUTE_HOST && rpc_args_text(args, "host"))
        route_host(routing, json_str(args, "host"));
    else if (verb->route == API_ROUTE_TASK)
        route_task(routing);
    else
        send_to(routing, NULL);
}
