/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The record of a rolling maintenance: which hosts a new one takes, and who may continue one. */
#include "daemon/migration/private.h"

#include "base/table.h"
#include "base/text.h"
#include "daemon/inventory/inventory.h"
#include "daemon/peers/protocol.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/settings.h"

#include <errno.h>
#include <string.h>
#include <uuid/uuid.h>

#define SECTION "maintenance"
#define KEY "rolling"
#define TIMEOUT_MS 1800000
#define TIMEOUT_MIN_MS 10000
#define TIMEOUT_MAX_MS 86400000
#define UPGRADE_RELEASE 5

static json_t *
stored(const struct agent *agent)
{
    return agent->settings ? settings_get(agent->settings, SECTION, KEY) : NULL;
}

int
rolling_record_store(struct agent *agent, const json_t *record)
{
    return agent->settings ? settings_set(agent->settings, SECTION, KEY, json_deep_copy(record))
                           : -ENODEV;
}

const char *
rolling_record_runner(struct agent *agent)
{
    const char *by = rpc_args_text(stored(agent), "by");
    bool runs = json_says(stored(agent), "state", "running");
    return by && runs && roster_find(agent->host.roster, by) ? by : NULL;
}

const char *
rolling_record_rival(struct agent *agent)
{
    const char *by = rpc_args_text(stored(agent), "by");
    return by && strcmp(by, agent->host.name) != 0 ? by : NULL;
}

void
rolling_record_renew_id(json_t *record)
{
    char text[37];
    uuid_t id;
    uuid_generate(id);
    uuid_unparse_lower(id, text);
    json_object_set_new(record, "id", json_string(text));
}

static const struct roster_host *
find_host(const struct roster *roster, const char *name)
{
    for (unsigned i = 0; name && i < roster->host_count; i++)
        if (!strcmp(roster->hosts[i].name, name) || !strcasecmp(roster->hosts[i].uuid, name))
            return &roster->hosts[i];
    return NULL;
}

/* A host that is in maintenance already is left alone. */
static void
add_all(struct agent *agent, const char *zone, bool standbys, json_t *hosts, json_t *skipped)
{
    const struct roster *roster = agent->host.roster;
    const struct inventory_table *table = inventory_table(agent->inventory);
    for (unsigned i = 0; i < roster->host_count; i++) {
        const struct roster_host *host = &roster->hosts[i];
        const struct inventory_host *known = inventory_table_host(table, host->name);
        if (host->standby != standbys || (zone && !roster_zones_have(&host->zones, zone)))
            continue;
        bool busy = known && known->reported.maintenance;
        json_array_append_new(busy ? skipped : hosts, json_string(host->name));
    }
}

/* These two return false after answering 'request'. */
static bool
add_named(struct agent *agent, struct rpc_request *request, const json_t *named, json_t *hosts)
{
    const json_t *name;
    size_t i;
    json_array_foreach(named, i, name) {
        const struct roster_host *host = find_host(agent->host.roster, json_string_value(name));
        if (!host) {
            rpc_request_error(request, -ENOENT, "there is no host %.64s in the cluster",
                              json_is_string(name) ? json_string_value(name) : "without a name");
            return false;
        }
        if (!json_array_has_text(hosts, host->name))
            json_array_append_new(hosts, json_string(host->name));
    }
    return true;
}

static bool
are_ready(struct agent *agent, struct rpc_request *request, const json_t *hosts)
{
    const struct inventory_table *table = inventory_table(agent->inventory);
    const json_t *name;
    size_t i;
    json_array_foreach(hosts, i, name) {
        const struct inventory_host *host = inventory_table_host(table, json_string_value(name));
        if (host && host->reachable && host->report)
            continue;
        rpc_request_error(request, BOT_EREFUSED,
                          "host %s does not respond, or runs an older botellad; fix that, or name "
                          "the other hosts",
                          json_string_value(name));
        return false;
    }
    if (!json_array_size(hosts))
        rpc_request_error(request, -ENOENT,
                          "no host to work on: the zone has none, or all are in maintenance");
    return json_array_size(hosts) > 0;
}

/* For an upgrade or a reboot.  An older host would run its own maintenance hook instead. */
static bool
add_action(struct agent *agent, struct rpc_request *request, const json_t *args, json_t *record)
{
    const char *old = protocol_host_known_before(agent, UPGRADE_RELEASE);
    const char *timeout = rpc_args_text(args, "timeout");
    bool upgrades = json_flag(args, "upgrade");
    uint64_t ms = TIMEOUT_MS;
    if (!upgrades && !json_flag(args, "reboot"))
        return true;
    if (json_flag(args, "hook")) {
        rpc_request_error(request, -EINVAL, "give either --hook or --reboot");
    } else if (timeout && (text_time(timeout, &ms) || ms < TIMEOUT_MIN_MS || ms > TIMEOUT_MAX_MS)) {
        rpc_request_error(request, -EINVAL, "--timeout needs a time from 10s to 24h, such as 1h");
    } else if (old) {
        rpc_request_error(request, BOT_EREFUSED,
                          "host %s runs a release before 0.5.0; upgrade it by hand first", old);
    } else {
        json_object_update_new(record,
                               json_pack("{s:b, s:b, s:b, s:I, s:s}", "hook", true, "reboot", true,
                                         "upgrade", upgrades, "timeout_ms", (json_int_t)ms, "phase",
                                         upgrades ? "check" : "evacuate"));
        return true;
    }
    return false;
}

static json_t *
make(struct agent *agent, struct rpc_request *request, const json_t *args)
{
    const json_t *named = json_object_get(args, "hosts");
    const char *zone = rpc_args_text(args, "zone");
    if (zone && json_array_size(named)) {
        rpc_request_error(request, -EINVAL, "give either hosts or --zone");
        return NULL;
    }
    json_t *record = json_pack("{s:[], s:[], s:i, s:s, s:b, s:I, s:i}", "hosts", "skipped", "next",
                               0, "phase", "evacuate", "hook",
                               json_is_true(json_object_get(args, "hook")), "parallel",
                               (json_int_t)json_number(args, "parallel"), "migrations", 0);
    json_t *hosts = json_object_get(record, "hosts");
    if (!json_array_size(named)) { /* standbys come last, so that they end up empty */
        add_all(agent, zone, false, hosts, json_object_get(record, "skipped"));
        add_all(agent, zone, true, hosts, json_object_get(record, "skipped"));
    }
    if (!add_named(agent, request, named, hosts) || !are_ready(agent, request, hosts) ||
        !add_action(agent, request, args, record)) {
        json_decref(record);
        return NULL;
    }
    rolling_record_renew_id(record);
    return record;
}

/* It may come from another host or version. */
static bool
is_unfinished(const json_t *record)
{
    const json_t *hosts = json_object_get(record, "hosts"), *name;
    long long next = json_number(record, "next");
    size_t i;
    json_array_foreach(hosts, i, name)
        if (!json_is_string(name))
            return false;
    return next >= 0 && (size_t)next < json_array_size(hosts) && rpc_args_text(record, "id");
}

json_t *
rolling_record_open(struct agent *agent, struct rpc_request *request, const json_t *args)
{
    const json_t *last = stored(agent);
    const char *rival = rolling_record_rival(agent);
    bool restarted = json_is_true(json_object_get(args, "resumed"));
    bool resumes = json_is_true(json_object_get(args, "resume"));
    bool runs = rival && json_says(last, "state", "running");
    bool chooses = json_array_size(json_object_get(args, "hosts")) || rpc_args_text(args, "zone") ||
                   json_is_true(json_object_get(args, "hook")) || json_number(args, "parallel") ||
                   json_flag(args, "reboot") || rpc_args_text(args, "timeout");
    char why[400];
    int error = restarted ? 0 : zones_check_manager(agent, why, sizeof why);
    if (error)
        rpc_request_error(request, error, "%s", why);
    else if (restarted && rival)
        rpc_request_error(request, -ECANCELED, "host %.64s has taken the work over", rival);
    else if (runs && roster_find(agent->host.roster, rival) &&
             (agent_is_connected(agent, rival) || !resumes))
        rpc_request_error(request, -EBUSY,
                          "host %s is running a rolling maintenance; see botella tasks, or take it "
                          "over with --resume if that host is down",
                          rival);
    else if (resumes && chooses)
        rpc_request_error(request, -EINVAL, "--resume keeps the hosts and options of the last run");
    else if (!resumes && !restarted)
        return make(agent, request, args);
    else if (!is_unfinished(last))
        rpc_request_error(request, -ENOENT, "there is no unfinished rolling maintenance");
    else if (!restarted && json_flag(last, "upgrade") != json_flag(args, "upgrade"))
        rpc_request_error(request, BOT_EREFUSED, "the unfinished work needs: botella %s --resume",
                          json_flag(last, "upgrade") ? "cluster upgrade" : "host rolling");
    else
        return json_deep_copy(last);
    return NULL;
}
