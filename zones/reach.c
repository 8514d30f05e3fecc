/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "zones/reach.h"

#include "api/alarm.h"
#include "api/verb.h"
#include "base/rpc.h"
#include "base/scope.h"

#include <stdio.h>
#include <string.h>

#define UUID_LENGTH 36

/* These calls concern one host and its own guests. */
static const char *const of_host[] = { "host.maintenance", "host.evacuate", "host.plan",
                                       "host.capacity",    "host.release",  NULL };

static bool
is_listed(const char *const *list, const char *name)
{
    while (*list && strcmp(*list, name) != 0)
        list++;
    return *list != NULL;
}

/* --- hosts ------------------------------------------------------------------------------------ */

static bool
has_zones_of(const struct roster_host *host, const struct roster_host *other)
{
    for (unsigned i = 0; i < other->zones.count; i++)
        if (!roster_zones_have(&host->zones, other->zones.names[i]))
            return false;
    return true;
}

bool
reach_share_a_zone(const struct roster_host *host, const struct roster_host *other)
{
    for (unsigned i = 0; host && other && i < other->zones.count; i++)
        if (roster_zones_have(&host->zones, other->zones.names[i]))
            return true;
    return false;
}

bool
reach_has_host(const struct roster *roster, const char *zone)
{
    for (unsigned i = 0; i < roster->host_count; i++)
        if (roster_zones_have(&roster->hosts[i].zones, zone))
            return true;
    return false;
}

const char *
reach_hostless_zone(const struct roster *roster, json_t *zones)
{
    const char *zone;
    json_t *unused;
    json_object_foreach(zones, zone, unused)
        if (!reach_has_host(roster, zone))
            return zone;
    return NULL;
}

bool
reach_is_in_every_zone(const struct reach *reach, const struct roster_host *host)
{
    for (unsigned i = 0; i < reach->roster->host_count; i++)
        if (!has_zones_of(host, &reach->roster->hosts[i]))
            return false;
    return !reach_hostless_zone(reach->roster, reach->recorded);
}

bool
reach_is_manager(const struct reach *reach, const struct roster_host *host)
{
    return host &&
           (strcmp(reach->roster->ca_host, host->name) == 0 ||
            reach_is_in_every_zone(reach, host) || reach->lookup->is_manager(reach->data, host));
}

bool
reach_has(const struct reach *reach, const struct roster_host *host, const char *zone)
{
    if (!host)
        return false;
    return (zone && (!*zone || roster_zones_have(&host->zones, zone))) ||
           reach_is_manager(reach, host);
}

bool
reach_covers(const struct reach *reach, const struct roster_host *host)
{
    return reach_is_manager(reach, reach->peer) ||
           (reach->peer && host && has_zones_of(reach->peer, host));
}

bool
reach_is_equal(const struct reach *reach)
{
    return reach_is_manager(reach, reach->peer) ||
           (reach_covers(reach, reach->self) && !reach_is_manager(reach, reach->self));
}

static bool
shares_a_zone(const struct reach *reach)
{
    for (unsigned i = 0; reach->self && i < reach->self->zones.count; i++)
        if (reach_has(reach, reach->peer, reach->self->zones.names[i]))
            return true;
    return false;
}

static bool
is_foreign(const struct reach *reach, const char *zone)
{
    return zone && !reach_has(reach, reach->peer, zone);
}

/* --- objects ---------------------------------------------------------------------------------- */

/* The target of a task is its verb's first argument, which may as well be a host, job or file. */
static const char *
zone_of_target(const struct reach *reach, const json_t *task)
{
    const char *call = rpc_args_text(task, "call"), *target = rpc_args_text(task, "target");
    const struct api_verb *verb = call && target ? api_verb_by_call(call) : NULL;
    const char *key = verb && verb->params[0].key ? verb->params[0].key : "";
    if (strcmp(key, "guest") == 0 ||
        (strcmp(key, "guests") == 0 && !json_object_get(task, "by_selector")))
        return reach->lookup->guest(reach->data, target);
    return strcmp(key, "volume") == 0 ? reach->lookup->volume(reach->data, target) : NULL;
}

const char *
reach_zone_of(const struct reach *reach, const json_t *item)
{
    static const struct {
        const char *key;
        bool is_volume;
    } keys[] = {
        { "volume_uuid", true }, { "volume", true }, { "guest_uuid", false }, { "guest", false }
    };
    const char *zone = rpc_args_text(item, "zone"), *several = NULL;
    if (zone && *zone)
        return zone;
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        const char *name = rpc_args_text(item, keys[i].key);
        zone = !name               ? NULL
               : keys[i].is_volume ? reach->lookup->volume(reach->data, name)
                                   : reach->lookup->guest(reach->data, name);
        if (zone && strcmp(zone, REACH_SEVERAL) != 0)
            return zone;
        several = several ? several : zone;
        if (name && strcmp(keys[i].key, "guest_uuid") == 0)
            return several; /* its name may be another guest's by now */
    }
    const json_t *args = json_object_get(item, "args");
    zone = several ? several : zone_of_target(reach, item);
    return zone || !args ? zone : reach_zone_of(reach, args);
}

/* What a standby says about itself is for all of its zones. */
static bool
sees_host(const struct reach *reach, const struct roster_host *host)
{
    return reach_covers(reach, host) || (host == reach->self && shares_a_zone(reach));
}

static bool
sees_subjects(const void *arg, const json_t *subjects)
{
    const struct reach *reach = arg;
    const json_t *subject;
    size_t i;
    json_array_foreach(subjects, i, subject) {
        const char *host = rpc_args_text(subject, "host");
        if (host ? !sees_host(reach, roster_find(reach->roster, host))
                 : !reach_has(reach, reach->peer, reach_zone_of(reach, subject)))
            return false;
    }
    return json_array_size(subjects) > 0;
}

/* The peer may not raise alarms about other zones. */
static bool
has_no_foreign_subject(const void *reach, const json_t *subjects)
{
    const json_t *subject;
    size_t i;
    json_array_foreach(subjects, i, subject)
        if (is_foreign(reach, reach_zone_of(reach, subject)))
            return false;
    return true;
}

static bool
is_host_event(const struct reach *reach, const json_t *event)
{
    const char *which = rpc_args_text(event, "which");
    unsigned subjects = event_subjects(event);
    if (subjects & NOTICE_PEER)
        return which && reach_covers(reach, roster_find(reach->roster, which));
    return subjects & NOTICE_HOST;
}

bool
reach_sees(const struct reach *reach, const json_t *item)
{
    if (reach_is_equal(reach))
        return true;
    if (rpc_args_text(item, "event") && event_subjects(item) & NOTICE_CLUSTER)
        return false;
    if (json_object_get(item, "subjects"))
        return sees_subjects(reach, json_object_get(item, "subjects"));
    const char *zone = reach_zone_of(reach, item), *name = rpc_args_text(item, "host");
    if (zone)
        return !is_foreign(reach, zone);
    const struct roster_host *host = name ? roster_find(reach->roster, name) : NULL;
    host = host ? host : reach->self;
    /* Such a host knows nothing that is beyond the peer's reach. */
    if (reach_covers(reach, host) && !reach_is_manager(reach, host))
        return true;
    if (!sees_host(reach, host) || rpc_args_text(item, "guest") || rpc_args_text(item, "volume"))
        return false;
    if (rpc_args_text(item, "event"))
        return is_host_event(reach, item);
    if (rpc_args_text(item, "call"))
        return reach_covers(reach, host) && is_listed(of_host, rpc_args_text(item, "call"));
    return !rpc_args_text(item, "target");
}

/* Whether 'key' is "VOLUME UUID", "VOLUME UUID/..." or "ZONE/..." of another zone. */
static bool
is_foreign_key(const struct reach *reach, const char *key)
{
    char first[ROSTER_NAME_SIZE];
    size_t length = strcspn(key, "/");
    snprintf(first, sizeof first, "%.*s", (int)length, key);
    if (length == UUID_LENGTH && is_foreign(reach, reach->lookup->volume(reach->data, first)))
        return true;
    for (unsigned i = 0; key[length] && i < reach->roster->host_count; i++)
        if (roster_zones_have(&reach->roster->hosts[i].zones, first))
            return is_foreign(reach, first);
    return false;
}

/* The items of the outermost arrays must be visible if 'strict'; the rest must not be foreign. */
static json_t *
filter(const struct reach *reach, json_t *json, bool strict)
{
    const char *key;
    json_t *value;
    size_t i;
    if (!json_is_array(json) && !json_is_object(json))
        return json_incref(json);
    json_t *kept = json_is_array(json) ? json_array() : json_object();
    json_array_foreach(json, i, value)
        if (strict ? reach_sees(reach, value) : !is_foreign(reach, reach_zone_of(reach, value)))
            json_array_append_new(kept, filter(reach, value, false));
    json_object_foreach(json, key, value)
        if (!is_foreign_key(reach, key) && !is_foreign(reach, reach_zone_of(reach, value)))
            json_object_set_new(kept, key, filter(reach, value, strict));
    return kept;
}

json_t *
reach_answer(const struct reach *reach, json_t *json)
{
    return reach_is_equal(reach) ? json_incref(json) : filter(reach, json, true);
}

/* --- replication ------------------------------------------------------------------------------ */

/* Guests count only on the volumes that are left. */
static void
drop_orphans(json_t *report)
{
    char uuid[UUID_LENGTH + 1];
    const char *key;
    json_t *value, *guests = json_object_get(report, "guests");
    void *next;
    json_object_foreach_safe(guests, next, key, value) {
        snprintf(uuid, sizeof uuid, "%s", key);
        if (!json_object_get(json_object_get(report, "volumes"), uuid))
            json_object_del(guests, key);
    }
}

json_t *
reach_report(const struct reach *reach, json_t *json, bool incoming)
{
    if (reach_is_manager(reach, reach->peer) || (!incoming && reach_is_equal(reach)))
        return json_incref(json);
    json_t *copy = json_copy(json);
    if (!incoming) /* they include addresses in zones that the peer lacks */
        json_object_del(copy, "ips");
    if (json_is_array(json_object_get(copy, "alarms")))
        alarm_keep_if(copy, incoming ? has_no_foreign_subject : sees_subjects, reach);
    json_t *report = filter(reach, copy, false);
    /* An alarm that lost one of its subjects would be shown to more users. */
    json_object_set(report, "alarm_details", json_object_get(copy, "alarm_details"));
    json_decref(copy);
    drop_orphans(report);
    return report;
}

static json_t *
unless_empty(json_t *list)
{
    if (json_array_size(list))
        return list;
    json_decref(list);
    return NULL;
}

json_t *
reach_facts(const struct reach *reach, json_t *json)
{
    json_t *kept = json_array(), *item;
    size_t i;
    json_array_foreach(json, i, item) {
        const char *volume = rpc_args_text(item, "volume");
        if (reach_has(reach, reach->peer,
                      volume ? reach->lookup->volume(reach->data, volume) : NULL))
            json_array_append(kept, item);
    }
    return unless_empty(kept);
}

json_t *
reach_events(const struct reach *reach, json_t *json, bool incoming)
{
    json_t *kept = json_array(), *event;
    size_t i;
    json_array_foreach(json, i, event) {
        const char *name = rpc_args_text(event, "host");
        const struct roster_host *host = name ? roster_find(reach->roster, name) : NULL;
        bool may_tell = reach_covers(reach, host) &&
                        !is_foreign(reach, rpc_args_text(event, "zone"));
        const struct notice_kind *kind = event_kind_find(rpc_args_text(event, "event"));
        if (kind && kind->subjects & NOTICE_CLUSTER && !reach_is_manager(reach, reach->peer))
            continue;
        if (incoming ? may_tell : reach_sees(reach, event))
            json_array_append(kept, event);
    }
    return unless_empty(kept);
}

bool
reach_may_write_job(const struct reach *reach, const char *key, const char *zone)
{
    const char *slash = strchr(key, '/');
    if (reach_is_manager(reach, reach->peer))
        return true;
    return slash && zone && !is_foreign(reach, zone) &&
           reach_covers(reach, roster_find(reach->roster, slash + 1));
}

/* --- calls ------------------------------------------------------------------------------------ */

/* Counts the guests and volumes that 'args' names; -1 if one is beyond the peer's reach. */
static int
count_targets(const struct reach *reach, const json_t *args)
{
    const char *volume = rpc_args_text(args, "volume"), *guest = rpc_args_text(args, "guest");
    const char *zone = NULL;
    const json_t *item;
    size_t i;
    if (volume && *volume)
        zone = reach->lookup->volume(reach->data, volume);
    else if (guest)
        zone = reach->lookup->guest(reach->data, guest);
    /* A name is unique on a host, so a handler may find a running guest on any volume. */
    if (is_foreign(reach, zone) || is_foreign(reach, rpc_args_text(args, "zone")) ||
        (guest && is_foreign(reach, reach->lookup->held(reach->data, guest))))
        return -1;
    if (volume && *volume && !zone)
        return -1;
    int count = zone != NULL;
    json_array_foreach(json_object_get(args, "guests"), i, item) {
        int more = count_targets(reach, item);
        if (more < 0)
            return -1;
        count += more;
    }
    return count;
}

enum reach_verdict
reach_call(const struct reach *reach, const char *call, enum reach_kind kind, const json_t *args)
{
    /* These reveal no guest, or check the caller themselves. */
    static const char *const open[] = {
        "gossip.push",       "gossip.flush",     "rpc.ping",     "rpc.verbs",
        "failover.capacity", "migrate.ready",    "migrate.runs", "migrate.refused",
        "migrate.ask",       "session.withdraw", NULL,
    };
    /* These name a volume, unless the caller has lost it. */
    static const char *const optional[] = { "migrate.status", "migrate.accept", "migrate.abort",
                                            "guest.fit", NULL };
    /* These format any LUN that the host can reach. */
    if (strcmp(call, "qualify.step") == 0 || strcmp(call, "lun.step") == 0)
        return reach_is_manager(reach, reach->peer) ? REACH_ALLOWED : REACH_REFUSED;
    if (strncmp(call, "roster.", 7) == 0 || reach_is_equal(reach))
        return REACH_ALLOWED;
    if (!reach->peer)
        return REACH_REFUSED;
    if (is_listed(open, call))
        return REACH_ALLOWED;
    if (kind == REACH_QUERY)
        return REACH_FILTERED;
    if (is_listed(of_host, call)) {
        const char *name = strcmp(call, "host.release") ? NULL : rpc_args_text(args, "host");
        const struct roster_host *host = name ? roster_find(reach->roster, name) : reach->self;
        return reach_covers(reach, host) ? REACH_ALLOWED : REACH_REFUSED;
    }
    /* Backup targets are directories and credentials of the host that does the work. */
    bool uses_host = strncmp(call, "backup.", 7) == 0 || strcmp(call, "zone.restore") == 0;
    if (kind == REACH_OTHER || (uses_host && !reach_covers(reach, reach->self)))
        return REACH_REFUSED;
    /* The router looks up anything else in the inventory, to which the peer contributes. */
    const char *volume = rpc_args_text(args, "volume");
    if (kind == REACH_ROUTED && (!volume || !reach->lookup->mounted(reach->data, volume)))
        return REACH_REFUSED;
    int count = count_targets(reach, args);
    return count > 0 || (count == 0 && is_listed(optional, call)) ? REACH_ALLOWED : REACH_REFUSED;
}
