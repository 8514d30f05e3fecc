/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What people ask about guests, their moves, failover, and hosts that are worked on. */
#include "daemon/guests/guests_private.h"

#include "api/args.h"
#include "base/changes.h"
#include "base/table.h"
#include "base/writer.h"

#include "base/scope.h"
#include "daemon/calls/calls.h"
#include "daemon/inventory/inventory.h"
#include "daemon/peers/reach.h"
#include "daemon/plan/standby.h"
#include "daemon/settings/settings.h"
#include "hypervisor/guest_rpc.h"
#include "migrate/failover.h"
#include "migrate/history.h"
#include "migrate/migration.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define ORDERS "maintenance-orders"     /* settings: { HOST UUID: true } */

/* host.plan: where the guests of this host would go. */
static void
on_plan(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    (void)args;
    rpc_request_result(request, failover_plan(guests->failover, NULL));
}

/* Takes the consequences of a change that has ended with 'error'. */
static bool
note_maintenance(struct guests *guests, struct rpc_request *request, int error, bool on, bool was)
{
    if (error) {
        rpc_request_error(request, error, "%s cannot be %s: %s", guests->maintenance.path, on ? "written" : "removed", bot_strerror(error));
        return false;
    }
    guests->maintenance_ordered &= on;
    if (!on)
        guests_start_waiting(guests);
    if (request)
        rpc_request_progress(request, changes_progress(changes_of_flag("maintenance", was, on)));
    if (on != was)
        agent_event(guests->agent, EVENT_HOST_MAINTENANCE, notice_values("on", on));
    return true;
}

bool
guests_begin_maintenance(struct guests *guests, struct rpc_request *request, bool is_for_task)
{
    bool was = maintenance_is_on(&guests->maintenance);
    return note_maintenance(guests, request, maintenance_begin(&guests->maintenance, is_for_task), true, was);
}

static void
on_order(void *data, const char *section, const char *uuid, json_t *order)
{
    struct guests *guests = data;
    (void)section;
    if (!order || strcmp(uuid, guests->agent->host.uuid) != 0 || guests->maintenance_ordered || maintenance_set(&guests->maintenance, true))
        return;
    guests->maintenance_ordered = true;
    agent_event(guests->agent, EVENT_HOST_MAINTENANCE, notice_values("on", (bool)true));
}

void
guests_follow_orders(struct guests *guests)
{
    struct agent *agent = guests->agent;
    for (unsigned i = 0; agent->settings && i < agent->host.roster->host_count; i++) {
        const struct roster_host *host = &agent->host.roster->hosts[i];
        const struct inventory_host *known = inventory_table_host(agent->known, host->name);
        json_t *order = settings_get(agent->settings, ORDERS, host->uuid);
        if (order && known && known->reachable && json_flag(known->report, "maintenance_ordered"))
            (void)!settings_note(agent->settings, ORDERS, host->uuid, NULL);
        else
            on_order(guests, ORDERS, host->uuid, order);
    }
}

/* For a host that cannot be reached. */
static void
order_maintenance(struct agent *agent, struct rpc_request *request, const struct roster_host *host, bool on)
{
    bool was = agent->settings && settings_get(agent->settings, ORDERS, host->uuid);
    int error;
    if (!agent->settings || (!on && !was))
        rpc_request_error(request, -ENOTCONN, "host %s cannot be reached; try again when it is up", host->name);
    else if ((error = settings_set(agent->settings, ORDERS, host->uuid, on ? json_true() : NULL)))
        rpc_request_error(request, error, "host %s cannot be reached, and the order cannot be stored: %s", host->name, settings_strerror(error));
    else
        rpc_request_result(request, json_pack("{s:s, s:b, s:b, s:b}", "host", host->name, "on", on, "was", was, "pending", true));
}

/* host.maintenance {host, on}. */
static void
on_maintenance(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    bool on = json_is_true(json_object_get(args, "on")), was = maintenance_is_on(&guests->maintenance);
    const struct roster_host *host = roster_find(guests->agent->host.roster, json_str(args, "host"));
    on = on || (json_flag(args, "rolling") && host == guests->agent->host.self && guests->maintenance.is_for_admin);
    if (host && host != guests->agent->host.self)
        order_maintenance(guests->agent, request, host, on);
    else if (note_maintenance(guests, request, maintenance_set(&guests->maintenance, on), on, was))
        rpc_request_result(request, json_pack("{s:s, s:b, s:b}", "host", guests->agent->host.name, "on", on, "was", was));
}

static void
on_migrations(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    (void)args;
    rpc_request_result(request, migrations_list(guests->migrations));
}

static void
on_failover_status(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    (void)args;
    rpc_request_result(request, json_pack("{s:b, s:o, s:o, s:o, s:o*}", "armed", failover_is_armed(guests->failover), "hosts",
                                          failover_status(guests->failover), "orphans", failover_orphans(guests->failover), "unseen",
                                          failover_unseen(guests->failover), "prestart", standby_status(guests)));
}

static void
on_failover_history(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    (void)args;
    rpc_request_result(request, failover_history(guests->failover));
}

static json_t *
merge_histories(json_t *parts, json_t *unreachable, const json_t *args)
{
    (void)args;
    return history_merge(parts, unreachable);
}

static const char *
disarmed_path(const struct guests *guests, char to[HOST_PATH_SIZE + 16])
{
    return host_path(guests->agent->host.state_dir, "disarmed", to, HOST_PATH_SIZE + 16);
}

/* failover.arm {armed}; failover.disarm has no such argument. */
static void
on_failover_arm(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    bool armed = json_is_true(json_object_get(args, "armed"));
    char path[HOST_PATH_SIZE + 16];
    disarmed_path(guests, path);
    int error = armed ? writer_remove(path, WRITER_PROMISED) : writer_replace(path, "", 0644, WRITER_PROMISED);
    if (error) {
        rpc_request_error(request, error, "%s cannot be %s: %s", path, armed ? "removed" : "written", bot_strerror(error));
        return;
    }

    rpc_request_progress(request, changes_progress(changes_of_flag("failover", failover_is_armed(guests->failover), armed)));
    failover_arm(guests->failover, armed);
    agent_event(guests->agent, armed ? EVENT_FAILOVER_ARMED : EVENT_FAILOVER_DISARMED, NULL);
    rpc_request_result(request, NULL);
}

/* Returns the names of the hosts that can have it in quarantine: those that share a volume. */
static json_t *
judges_of(const struct roster *roster, const struct roster_host *host)
{
    json_t *names = json_array();
    for (const struct roster_host *other = roster->hosts; other < roster->hosts + roster->host_count; other++)
        if (other != host && (!host->zones.count || !other->zones.count || reach_share_a_zone(host, other)))
            json_array_append_new(names, json_string(other->name));
    return names;
}

/* host.release {host}: every host judges for itself, so all are told. */
static void
on_release(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    const char *host = rpc_args_text(args, "host");
    const struct roster *roster = guests->agent->host.roster;
    bool was = false;
    if (!host || !roster_find(roster, host)) {
        rpc_request_error(request, host ? -ENOENT : -EINVAL, "there is no host %s in the cluster", host ? host : "without name");
        return;
    }
    int error = failover_release(guests->failover, host, &was);
    if (!error && was)
        agent_event(guests->agent, EVENT_HOST_RELEASED, notice_values("which", host));
    rpc_request_result(request, json_pack("{s:s, s:b, s:o}", "host", host, "was_quarantined", was, "judges",
                                          judges_of(roster, roster_find(roster, host))));
}

/* A host that has not heard it keeps the quarantine, and says so in an alarm. */
static json_t *
merge_releases(json_t *parts, json_t *unreachable, const json_t *args)
{
    const char *host;
    json_t *part, *judge;
    bool was = false, is_missed = false;
    size_t i;
    json_object_foreach(parts, host, part) {
        was = was || json_is_true(json_object_get(part, "was_quarantined"));
        json_array_foreach(json_object_get(part, "judges"), i, judge)
            is_missed = is_missed || json_array_has(unreachable, judge);
    }

    json_t *result = json_pack("{s:s, s:b, s:O}", "host", json_text(args, "host"), "was_quarantined", was, "unreachable", unreachable);
    if (is_missed) {
        char why[600], names[400];
        snprintf(why, sizeof why, "%s may keep the quarantine: repeat this when all hosts respond",
                 json_list(result, "unreachable", names, sizeof names));
        api_set_incomplete(result, -EHOSTUNREACH, why);
    }
    return result;
}

int
guests_add_verbs(struct guests *guests)
{
    static const struct { const char *name; rpc_handler *handler; } table[] = {
        { "guest.migrate", guests_on_migrate }, { "migrate.list", on_migrations }, { "failover.status", on_failover_status },
        { "failover.arm", on_failover_arm }, { "failover.disarm", on_failover_arm }, { "host.evacuate", guests_on_evacuate },
        { "host.plan", on_plan }, { "host.maintenance", on_maintenance },
    };
    struct agent *agent = guests->agent;
    char path[HOST_PATH_SIZE + 16];
    failover_arm(guests->failover, access(disarmed_path(guests, path), F_OK) != 0);

    int error = guest_rpc_register(agent->verbs, guests->host);
    for (size_t i = 0; !error && i < ARRAY_SIZE(table); i++)
        error = rpc_verbs_add(agent->verbs, table[i].name, table[i].handler, guests);
    if (!error)
        error = calls_add_merged(agent->calls, "failover.history", on_failover_history, guests, merge_histories);
    if (!error)
        error = calls_add_merged(agent->calls, "host.release", on_release, guests, merge_releases);
    if (!error && agent->settings)
        error = settings_watch(agent->settings, ORDERS, on_order, guests);
    if (!error)
        error = migrations_add_peer_verbs(guests->migrations, agent->peer_verbs);
    return error ? error : failover_add_peer_verbs(guests->failover, agent->peer_verbs);
}
