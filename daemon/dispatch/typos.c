/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Warns of networks, bridges, groups and hosts that a change names, but that are not known.  They
 * are stored all the same: they may be created later, or exist only on a host that is down.
 * It also warns of ambiguous durations and sizes, of damaged SSH keys, of a guest that could not
 * fail over, and of one that is too small for its system.
 */
#include "daemon/dispatch/private.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "base/text.h"
#include "daemon/access/groups.h"
#include "daemon/dispatch/conf_args.h"
#include "daemon/dispatch/quantities.h"
#include "daemon/inventory/inventory.h"
#include "daemon/zones/bridges.h"
#include "hypervisor/conf/guest_profile.h"
#include "templates/pieces.h"
#include "templates/ssh_keys.h"

#include <fnmatch.h>
#include <string.h>

struct review {
    struct agent *agent;
    const struct call *call;
    json_t *warnings;
};

static void
add(const struct review *review, json_t *warning)
{
    json_auto_t *owned = warning;
    for (size_t i = 0; warning && i < json_array_size(review->warnings); i++)
        if (json_equal(warning, json_array_get(review->warnings, i)))
            return;
    json_array_append(review->warnings, owned);
}

static void
check_network(const struct review *review, const char *network)
{
    json_auto_t *volumes = inventory_volumes(review->agent->inventory);
    const json_t *volume;
    size_t i;

    if (!network)
        return;
    json_array_foreach(volumes, i, volume)
        if (json_says(volume, "uuid", review->call->route.volume))
            add(review, bridges_warn_of_network(review->agent, json_str(volume, "zone"), network));
}

static json_t *
warn_of_host(struct agent *agent, const char *host)
{
    if (roster_find(agent->host.roster, host))
        return NULL;
    return json_sprintf("there is no host %s; see botella host ls", host);
}

/* 'list' is separated by commas, and may be NULL. */
static void
check_each(const struct review *review, const char *list,
           json_t *(*warn)(struct agent *agent, const char *name))
{
    json_auto_t *names = access_split_tags(list);
    const char *name;
    json_t *value;
    json_object_foreach(names, name, value)
        add(review, warn(review->agent, name));
}

/* Failover needs a host of the guest's zone besides the one that fails. */
static json_t *
warn_of_failover(const struct review *review, const char *list)
{
    const struct inventory_table *table = review->agent->known;
    const char *zone = viewer_zone_of(table, review->call->route.volume);
    json_auto_t *names = access_split_tags(list);
    const char *only = NULL;
    const char *name;
    json_t *value;

    if (!json_object_size(names))
        return NULL;

    json_object_foreach(names, name, value) {
        const struct roster_host *host = roster_find(review->agent->host.roster, name);
        bool is_in_zone = host && (!zone || !*zone || roster_zones_have(&host->zones, zone));
        if (!is_in_zone)
            continue;
        if (only)
            return NULL; /* there are at least two */
        only = name;
    }

    if (only)
        return json_sprintf("failover.hosts allows only host %s: if the guest runs there "
                            "and that host fails, it stays down",
                            only);
    return json_string("failover.hosts allows no host of the guest's zone: it stays "
                       "down after a host failure");
}

/* Each of those guests takes a host, and one more host may fail. */
static json_t *
warn_of_apart(const struct review *review, const char *list)
{
    const struct inventory_table *table = review->agent->known;
    json_auto_t *names = access_split_tags(list);
    size_t hosts = 0;

    for (size_t i = 0; i < table->host_count; i++)
        hosts += inventory_host_volume(&table->hosts[i], review->call->route.volume) != NULL;

    if (!json_object_size(names) || hosts > json_object_size(names) + 1)
        return NULL;
    return json_sprintf("with %zu host%s on its volume, apart may leave the guest without a "
                        "failover host; see botella failover plan",
                        hosts, hosts == 1 ? "" : "s");
}

static json_t *
warn_of_size(const struct review *review, const char *os)
{
    const struct guest_minimum *least = guest_profile_minimum(os);
    const json_t *guest = review->call->result;
    const char *size =
        json_string_value(json_array_get(json_object_get(review->call->args, "disks"), 0));
    uint64_t disk_bytes = UINT64_MAX;

    if (!least || !json_number(guest, "cpus") || (size && text_size(size, &disk_bytes)))
        return NULL;

    if (json_number(guest, "cpus") >= least->cpus &&
        json_number(guest, "memory_bytes") >> 30 >= least->memory_gib &&
        disk_bytes >> 30 >= least->disk_gib)
        return NULL;
    return json_sprintf("%s needs at least cpu.count=%u, memory=%uG and a disk of %uG", os,
                        least->cpus, least->memory_gib, least->disk_gib);
}

static void
check_key(void *arg, const char *key, const char *value)
{
    const struct review *review = arg;
    if (fnmatch("nic.*.network", key, 0) == 0)
        check_network(review, value);
    else if (strcmp(key, "owner") == 0)
        add(review, groups_warn(review->agent, value));
    else if (strcmp(key, "os") == 0)
        add(review, warn_of_size(review, value));
    else if (strcmp(key, "apart") == 0)
        add(review, warn_of_apart(review, value));
    if (strcmp(key, "failover.hosts") != 0)
        return;
    check_each(review, value, warn_of_host);
    add(review, warn_of_failover(review, value));
}

static void
check_settings(const struct review *review, const json_t *args)
{
    conf_args_each(review->call->verb, args, check_key, (void *)review);
}

static void
check_nic(const struct review *review, const json_t *args)
{
    check_network(review, rpc_args_text(args, "network"));
}

static void
check_bridge(const struct review *review, const json_t *args)
{
    const char *bridge = rpc_args_text(args, "bridge");
    const char *zone = json_str(review->call->result, "zone");

    /* An empty zone would select all hosts. */
    if (bridge && *zone)
        add(review, bridges_warn_of_bridge(review->agent, zone, bridge));
}

static void
check_groups(const struct review *review, const json_t *args)
{
    add(review, groups_warn(review->agent, rpc_args_text(args, "group")));
    check_each(review, rpc_args_text(args, "groups"), groups_warn);
}

static void
check_ssh_keys(const struct review *review, const json_t *args)
{
    CLEANUP_FREE char *text = pieces_join(json_object_get(args, "ssh_keys"));
    json_auto_t *keys = json_array();
    json_auto_t *warnings = json_array();
    char why[100];
    if (text && ssh_keys_read(text, keys, warnings, why, sizeof why) == 0)
        json_array_extend(review->warnings, warnings);
}

void
typos_warn(struct agent *agent, struct call *call)
{
    static const struct {
        enum api_warnings of;
        void (*check)(const struct review *review, const json_t *args);
    } checks[] = {
        { API_WARN_KEYS, check_settings }, { API_WARN_SSH_KEYS, check_ssh_keys },
        { API_WARN_NETWORK, check_nic },   { API_WARN_BRIDGE, check_bridge },
        { API_WARN_GROUPS, check_groups },
    };
    json_auto_t *warnings = json_array();
    json_auto_t *of_values = quantities_warnings(call->verb, call->args);
    const struct review review = { .agent = agent, .call = call, .warnings = warnings };

    for (size_t i = 0; i < json_array_size(of_values); i++)
        add(&review, json_incref(json_array_get(of_values, i)));
    for (size_t i = 0; i < ARRAY_SIZE(checks); i++)
        if (call->verb->warns & checks[i].of)
            checks[i].check(&review, call->args);

    /* On a copy: a handler may answer with an object that the settings store. */
    json_t *result = json_array_size(warnings) ? json_copy(call->result) : NULL;
    if (!result)
        return;

    json_object_set(result, "name_warnings", warnings);
    json_decref(call->result);
    call->result = result;
}
