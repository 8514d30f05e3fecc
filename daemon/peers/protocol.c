/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/peers/protocol.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/writer.h"
#include "daemon/peers/gossip.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/settings.h"
#include "daemon/state/table.h"
#include "zones/sections.h"

#include <stdio.h>
#include <string.h>

#define SHARED_SECTION "roster"
#define SHARED_KEY "versions"
#define VERSIONS_NAME "protocols.json"

void
protocol_load(struct agent *agent)
{
    char path[HOST_PATH_SIZE * 2];
    host_path(agent->host.state_dir, VERSIONS_NAME, path, sizeof path);
    agent->protocols = json_load_file(path, 0, NULL);
}

/* The CA's host publishes what it remembers, for hosts that have joined or were down since. */
static json_int_t
remembered(const struct agent *agent, const char *part, const struct roster_host *member)
{
    const json_t *own = agent->protocols;
    const json_t *shared = NULL;
    if (agent->settings)
        shared = settings_get(agent->settings, SHARED_SECTION, SHARED_KEY);

    if (part) {
        own = json_object_get(own, part);
        shared = json_object_get(shared, part);
    }
    return MAX_OF(json_number(own, member->uuid), json_number(shared, member->uuid));
}

unsigned
protocol_of(struct agent *agent, const char *host)
{
    if (strcmp(host, agent->host.name) == 0)
        return PROTOCOL_VERSION;
    if (gossip_is_unknown_to(agent->gossip, host))
        return 1;

    const struct inventory_host *known = inventory_table_host(agent->known, host);
    unsigned version = known ? (unsigned)known->reported.protocol : 0;
    const struct roster_host *member = roster_find(agent->host.roster, host);
    if (!version && member)
        version = (unsigned)remembered(agent, NULL, member);
    return version;
}

json_int_t
protocol_release_of(struct agent *agent, const char *name)
{
    const struct inventory_host *host = inventory_table_host(agent->known, name);
    const struct roster_host *member = roster_find(agent->host.roster, name);

    if (strcmp(name, agent->host.name) == 0)
        return PROTOCOL_RELEASE;
    if (gossip_is_unknown_to(agent->gossip, name))
        return 1;
    if (host && host->reported.release)
        return host->reported.release;
    return member ? remembered(agent, "releases", member) : 0;
}

void
protocol_remember(struct agent *agent)
{
    const struct roster *roster = agent->host.roster;
    char path[HOST_PATH_SIZE * 2];
    json_t *versions = json_pack("{s:{}}", "releases");

    for (unsigned i = 0; i < roster->host_count; i++) {
        const struct roster_host *host = &roster->hosts[i];
        json_object_set_new(versions, host->uuid, json_integer(protocol_of(agent, host->name)));
        json_object_set_new(json_object_get(versions, "releases"), host->uuid,
                            json_integer(protocol_release_of(agent, host->name)));
    }

    bool same = json_equal(versions, agent->protocols);
    json_decref(agent->protocols);
    agent->protocols = versions;
    if (same)
        return;

    CLEANUP_FREE char *text = json_dumps(versions, 0);
    host_path(agent->host.state_dir, VERSIONS_NAME, path, sizeof path);
    if (text)
        writer_replace(path, text, 0644, WRITER_SYNCED);

    if (agent->settings && strcmp(roster->ca_host, agent->host.name) == 0)
        (void)!settings_note(agent->settings, SHARED_SECTION, SHARED_KEY, json_deep_copy(versions));
    if (agent->zones)
        zones_offer_settings(agent);
}

unsigned
protocol_of_cluster(struct agent *agent)
{
    const struct roster *roster = agent->host.roster;
    unsigned lowest = PROTOCOL_VERSION;
    for (unsigned i = 0; i < roster->host_count; i++) {
        unsigned has = protocol_of(agent, roster->hosts[i].name);
        if (has < lowest)
            lowest = has ? has : 1;
    }
    return lowest;
}

/* Release 0.4.0 did not store the hosts' releases, but its sections needed it on all of them. */
static bool
uses_section_of_0_4(const struct agent *agent)
{
    if (!agent->settings)
        return false;

    for (const struct section *section = sections; section->name; section++) {
        if (section->since != 4)
            continue;
        json_auto_t *entries = settings_list(agent->settings, section->name);
        if (json_object_size(entries))
            return true;
    }
    return false;
}

bool
protocol_knows_release(struct agent *agent, const char *host, unsigned release)
{
    json_int_t known = protocol_release_of(agent, host);
    if (!known && uses_section_of_0_4(agent))
        known = 4;
    return release <= 3 || known >= release;
}

const char *
protocol_host_known_before(struct agent *agent, unsigned release)
{
    const struct roster *roster = agent->host.roster;
    for (unsigned i = 0; i < roster->host_count; i++) {
        json_int_t known = protocol_release_of(agent, roster->hosts[i].name);
        if (known && known < release)
            return roster->hosts[i].name;
    }
    return NULL;
}

const char *
protocol_host_before(struct agent *agent, unsigned release)
{
    const struct roster *roster = agent->host.roster;
    for (unsigned i = 0; i < roster->host_count; i++)
        if (!protocol_knows_release(agent, roster->hosts[i].name, release))
            return roster->hosts[i].name;
    return NULL;
}
