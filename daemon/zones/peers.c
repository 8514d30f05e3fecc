/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Applies zones/reach.h to the calls and the gossip of other hosts, and to the cluster settings. */
#include "daemon/zones/private.h"

#include "api/args.h"
#include "base/log.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/volume_name.h"
#include "daemon/dispatch/protocol.h"
#include "daemon/gossip.h"
#include "daemon/inventory/inventory.h"
#include "daemon/settings/settings.h"
#include "hypervisor/guest.h"
#include "zones/sections.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

/* --- names ------------------------------------------------------------------------------------ */

static const char *
join_zones(const char *found, const char *zone)
{
    return !found ? zone : !zone || strcmp(found, zone) == 0 ? found : REACH_SEVERAL;
}

static const struct volume *
first_volume(const struct agent *agent)
{
    return agent->volumes ? volumes_first(agent->volumes) : NULL;
}

static const char *
zone_of_mounted(void *agent, const char *uuid)
{
    const char *zone = NULL;
    for (const struct volume *volume = first_volume(agent); volume; volume = volume->next)
        if (volume->known && strcmp(volume->uuid, uuid) == 0)
            zone = join_zones(zone, volume->zone);
    return zone;
}

/* What others report never replaces the zone of a volume that the router finds on this host. */
static const char *
zone_of_volume(void *data, const char *name)
{
    struct agent *agent = data;
    const struct inventory_table *table = inventory_known(agent->inventory);
    const char *zone = zone_of_mounted(agent, name), *by_label = NULL;
    uuid_t parsed;
    if (zone)
        return zone;
    for (const struct volume *volume = first_volume(agent); volume; volume = volume->next)
        if (volume->known &&
            volume_name_fit(name, volume->uuid, volume->label, volume->mount_point))
            zone = join_zones(zone, volume->zone);
    for (size_t i = 0; i < table->host_count; i++) {
        host_report_foreach_volume(table->hosts[i].reported, told) {
            if (volume_name_fit(name, told->uuid, NULL, NULL) &&
                uuid_parse(told->uuid, parsed) == 0)
                zone = join_zones(zone, told->zone);
            else if (volume_name_fit(name, NULL, told->label, NULL))
                by_label = join_zones(by_label, told->zone);
        }
    }
    return zone ? zone : by_label;
}

static const char *
zone_of_guest(void *data, const char *name)
{
    struct agent *agent = data;
    const struct inventory_table *table = inventory_known(agent->inventory);
    bool may_be_uuid = strlen(name) == ROSTER_UUID_SIZE - 1;
    const char *zone = NULL;
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        if (strcmp(entry->name, name) == 0 ||
            (may_be_uuid && guest_facts_have_uuid(&entry->guest, name)))
            zone = join_zones(zone, zone_of_volume(agent, entry->volume));
    }
    return zone;
}

static const char *
zone_of_held(void *data, const char *name)
{
    struct agent *agent = data;
    struct guest_host *guests = agent->zones ? agent->zones->guests : NULL;
    const struct guest *guest = guests ? guest_find(guests, name) : NULL;
    if (!guest || guest_is_down(guest))
        return NULL;
    const char *zone = zone_of_volume(agent, guest_volume(guest));
    return zone ? zone : REACH_SEVERAL;
}

static bool
is_appointed(void *data, const struct roster_host *host)
{
    const struct agent *agent = data;
    return agent->settings &&
           json_is_true(settings_get(agent->settings, ZONES_MANAGERS, host->uuid));
}

struct reach
peers_reach(struct agent *agent, const char *peer)
{
    static const struct reach_lookup lookup = { zone_of_volume, zone_of_guest, zone_of_held,
                                                is_appointed, zone_of_mounted };
    const struct roster *roster = agent->host.roster;
    return (struct reach){ roster,
                           agent->host.self,
                           peer ? roster_find(roster, peer) : NULL,
                           &lookup,
                           agent,
                           agent->zones ? agent->zones->recorded : NULL };
}

bool
zones_reaches(struct agent *agent, const char *host, const char *zone)
{
    const struct reach reach = peers_reach(agent, host);
    return reach_has(&reach, reach.peer, zone);
}

bool
zones_reaches_all(struct agent *agent, const char *host)
{
    return zones_reaches(agent, host, NULL);
}

int
zones_check_manager(struct agent *agent, char *why, size_t why_size)
{
    if (zones_reaches_all(agent, agent->host.name))
        return 0;
    const struct reach reach = peers_reach(agent, NULL);
    const char *zone = reach_hostless_zone(reach.roster, reach.recorded);
    snprintf(why, why_size,
             "host %s manages only its own zone: run this on host %s or another "
             "manager (see botella zone manager --help)%s%s%s",
             agent->host.name, reach.roster->ca_host, zone ? "; zone " : "", zone ? zone : "",
             zone ? " has no host, but still a volume, network or site pairing" : "");
    return BOT_EZONE;
}

bool
zones_check_name(struct agent *agent, struct rpc_request *request, const char *zone)
{
    const struct roster *roster = agent->host.roster;
    bool exists = false;
    char why[400];
    for (unsigned i = 0; i < roster->host_count; i++)
        exists = exists || roster_zones_have(&roster->hosts[i].zones, zone);
    if (!exists)
        rpc_request_error(request, -ENOENT, "there is no zone %.64s; see botella zone ls", zone);
    else if (!zones_reaches(agent, agent->host.name, zone) &&
             zones_check_manager(agent, why, sizeof why))
        rpc_request_error(request, BOT_EZONE, "%s", why);
    else
        return true;
    return false;
}

/* --- calls ------------------------------------------------------------------------------------ */

static json_t *
filter_answer(const struct rpc_request *request, json_t *result, void *agent)
{
    const struct reach reach = peers_reach(agent, rpc_request_peer(request)->host);
    return reach_answer(&reach, result);
}

static void
keep_result(void *data, const struct rpc_answer *answer)
{
    *(json_t **)data = json_incref(answer->error ? NULL : answer->result);
}

/* The handler of task.show answers at once. */
static enum reach_verdict
judge_task(const struct reach *reach, const struct rpc_request *request, const json_t *args)
{
    struct agent *agent = reach->data;
    json_t *task = NULL;
    const struct rpc_callback callback = { .done = keep_result, .data = &task };
    rpc_verbs_call(agent->verbs, "task.summary",
                   json_pack("{s:s}", "task", json_text(args, "task")), rpc_request_peer(request),
                   &callback, NULL);
    const char *zone = reach_zone_of(reach, task);
    bool allowed = zone ? reach_has(reach, reach->peer, zone)
                        : reach_covers(reach, reach->self) && reach_sees(reach, task);
    json_decref(task);
    return allowed ? REACH_FILTERED : REACH_REFUSED;
}

static enum reach_verdict
judge(const struct reach *reach, const struct rpc_request *request, json_t *args)
{
    const char *call = rpc_request_verb(request);
    const struct api_verb *verb = api_verb_by_call(call);
    if (!verb || reach_is_equal(reach))
        return reach_call(reach, call, REACH_INTERNAL, args);
    if (verb->route == API_ROUTE_TASK)
        return judge_task(reach, request, args);
    enum reach_kind kind = REACH_OTHER;
    if (verb->route == API_ROUTE_ALL && !(verb->flags & API_MUTATES))
        kind = REACH_QUERY;
    else if (verb->object == API_OBJECT_GUEST || verb->route == API_ROUTE_VOLUME)
        kind = verb->route == API_ROUTE_HOST ? REACH_TARGETED : REACH_ROUTED;
    json_t *known = api_known_args(verb, args, 0);
    enum reach_verdict verdict = known ? reach_call(reach, call, kind, known) : REACH_REFUSED;
    json_decref(known);
    return verdict;
}

static bool
admit(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const struct rpc_peer *peer = rpc_request_peer(request);
    struct reach reach = peers_reach(agent, peer->host);
    if (reach.peer && strcmp(reach.peer->uuid, peer->host_uuid) != 0)
        reach.peer = NULL;
    enum reach_verdict verdict = judge(&reach, request, args);
    if (verdict == REACH_FILTERED)
        rpc_request_set_filter(request, filter_answer, agent);
    if (verdict != REACH_REFUSED)
        return true;
    if (!reach.peer) {
        rpc_request_error(request, -EAGAIN, "host %s is not in the roster of host %s yet",
                          peer->host, agent->host.name);
        return false;
    }
    agent_event(agent, EVENT_ZONE_REFUSED,
                notice_values("which", peer->host, "call", rpc_request_verb(request)));
    rpc_request_error(request, BOT_EZONE,
                      "host %s does not accept %s from host %s, which manages "
                      "only its own zone: run this on host %s or another manager",
                      agent->host.name, rpc_request_verb(request), peer->host,
                      agent->host.roster->ca_host);
    return false;
}

/* --- replication ------------------------------------------------------------------------------ */

json_t *
zones_filter_gossip(struct agent *agent, const char *host, const char *source, json_t *changes,
                    bool incoming)
{
    const struct reach reach = peers_reach(agent, host);
    json_t *kept;
    if (!changes || reach_is_manager(&reach, reach.peer))
        return changes;
    if (strcmp(source, "report") == 0)
        kept = reach_report(&reach, changes, incoming);
    else if (strcmp(source, "facts") == 0)
        kept = reach_facts(&reach, changes);
    else if (strcmp(source, "events") == 0)
        kept = reach_events(&reach, changes, incoming);
    else /* These two decide for each entry; nothing else is taken from such a host. */
        kept = !incoming || !strcmp(source, "jobs") || !strcmp(source, "settings")
                   ? json_incref(changes)
                   : NULL;
    json_decref(changes);
    return kept;
}

bool
zones_may_write_job(struct agent *agent, const char *host, const char *key, const char *zone)
{
    const struct reach reach = peers_reach(agent, host);
    return reach_may_write_job(&reach, key, zone);
}

void
zones_mark_event(struct agent *agent, json_t *event)
{
    const struct reach reach = peers_reach(agent, NULL);
    const char *zone = agent->inventory ? reach_zone_of(&reach, event) : NULL;
    if (zone && *zone && strcmp(zone, REACH_SEVERAL) != 0 && !json_object_get(event, "zone"))
        json_object_set_new(event, "zone", json_string(zone));
}

static bool
may_write(void *agent, const char *host, const char *section, const char *key)
{
    (void)section, (void)key;
    return zones_reaches_all(agent, host);
}

/* A deletion must reach whoever had the entry. */
bool
zones_may_hold(struct agent *agent, const char *host, const char *section, const char *key)
{
    const json_t *value = settings_get(agent->settings, section, key);
    const char *zone = rpc_args_text(value, "zone"), *guest = rpc_args_text(value, "uuid");
    switch (section_find(section)->holders) {
    case SECTION_ALL:
        return zones_reaches(agent, host, "");
    case SECTION_ZONE:
        return zones_reaches(agent, host, value ? zone : "");
    case SECTION_CHOSEN:
        return zones_reaches(agent, host, zone ? zone : "");
    case SECTION_GUEST:
        return zones_reaches(agent, host, guest ? zone_of_guest(agent, guest) : "");
    case SECTION_BY_KEY:
        return zones_reaches(agent, host, zone_of_guest(agent, key));
    case SECTION_NOTICED:
        return !value || zones_reaches_all(agent, host) ||
               (json_flag(value, "notice") &&
                json_array_has_text(json_object_get(value, "hosts"), host));
    default:
        return zones_reaches_all(agent, host);
    }
}

/* A release before 0.5.0 would relay a section that it does not know to every host. */
static bool
may_receive(void *agent, const char *host, const char *name, const char *key)
{
    if (MUTATE(SECRET_SENT))
        return true;

    const struct section *section = section_find(name);
    return zones_may_hold(agent, host, name, key) &&
           (!section->secrets[0] || protocol_knows_release(agent, host, section->since) ||
            MUTATE(SECRET_TO_OLD_RELEASE));
}

void
zones_offer_settings(struct agent *agent)
{
    settings_set_policy(agent->settings,
                        &(struct settings_policy){ may_write, may_receive, agent });
}

void
peers_changed(struct zones *zones)
{
    zones_offer_settings(zones->agent);
    (void)recorded_update(zones);
    gossip_resend(zones->agent->gossip);
}

/* --- managers --------------------------------------------------------------------------------- */

static void
on_managers(void *data, const char *section, const char *key, json_t *value)
{
    (void)section, (void)key, (void)value;
    peers_changed(data);
}

static void
on_manager(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const struct roster_host *host = roster_find(agent->host.roster, json_str(args, "name"));
    bool on = json_is_true(json_object_get(args, "on"));
    char why[ZONES_WHY_SIZE];
    int error = zones_check_manager(agent, why, sizeof why);
    if (error) {
        rpc_request_error(request, error, "%s", why);
    } else if (!host) {
        rpc_request_error(request, -ENOENT, "there is no host %.64s in the cluster",
                          json_text(args, "name"));
    } else if (!on && host == agent->host.self && is_appointed(agent, host)) {
        rpc_request_error(request, BOT_EREFUSED,
                          "a manager cannot dismiss itself: run this on "
                          "host %s",
                          agent->host.roster->ca_host);
    } else if ((error = settings_set(agent->settings, ZONES_MANAGERS, host->uuid,
                                     on ? json_true() : NULL))) {
        rpc_request_error(request, error, "%s", settings_strerror(error));
    } else {
        bool is = zones_reaches_all(agent, host->name);
        agent_event(agent, EVENT_ZONE_MANAGER, notice_values("which", host->name, "on", is));
        rpc_request_result(request, json_pack("{s:s, s:b, s:b}", "host", host->name, "manager", is,
                                              "appointed", on));
    }
}

int
peers_open(struct zones *zones)
{
    struct agent *agent = zones->agent;
    rpc_verbs_set_gate(agent->peer_verbs, admit, agent);
    peers_changed(zones);
    int error = settings_watch(agent->settings, ZONES_MANAGERS, on_managers, zones);
    if (!error)
        error = recorded_watch(zones);
    return error ? error : rpc_verbs_add(agent->verbs, "zone.manager", on_manager, agent);
}

void
peers_close(struct zones *zones)
{
    settings_unwatch(zones->agent->settings, zones);
    json_decrefp(&zones->recorded);
}
