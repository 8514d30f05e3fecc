/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The zones that exist even without a host, because the cluster settings record a volume, a network
 * or a site pairing of theirs.  They count when a host is judged to be in every zone.
 *
 * Ordinary hosts do not receive other zones' entries, so the host with the CA publishes the names.
 */
#include "daemon/zones/private.h"

#include "base/log.h"
#include "base/mutate.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/settings/settings.h"
#include "zones/sections.h"

#include <string.h>

#define SECTION "zones" /* { ZONE: true } */

static json_t *
zones_with_entries(const struct settings *settings)
{
    json_t *names = json_object(), *value;
    const char *key;
    for (const struct section *section = sections; section->name; section++) {
        if (!(section->flags & SECTION_NAMES_ZONE))
            continue;

        json_auto_t *entries = settings_list(settings, section->name);
        json_object_foreach(entries, key, value) {
            const char *zone = rpc_args_text(value, "zone");
            if (zone && !text_check_name(zone) && !json_object_get(value, "forgotten"))
                json_object_set_new(names, zone, json_true());
        }
    }
    return names;
}

/* After a failure, which has its own alarm, the next change tries again. */
static void
publish(struct settings *settings, json_t *names)
{
    json_auto_t *published = settings_list(settings, SECTION);
    const char *zone;
    json_t *unused;

    json_object_foreach(names, zone, unused)
        if (!json_object_get(published, zone))
            (void)!settings_note(settings, SECTION, zone, json_true());
    json_object_foreach(published, zone, unused)
        if (!json_object_get(names, zone))
            (void)!settings_note(settings, SECTION, zone, NULL);
}

/* Deletes the secrets that this host may no longer hold.  An entry stays while it is the only
 * trace of its zone, as without it the host would take itself for a manager again. */
static void
drop_secrets(struct agent *agent, const struct section *section, const json_t *published)
{
    if (MUTATE(SECRET_KEPT))
        return;

    json_auto_t *entries = settings_list(agent->settings, section->name);
    const char *key;
    json_t *value;
    json_object_foreach(entries, key, value) {
        const char *zone = rpc_args_text(value, "zone");
        bool is_trace = section->flags & SECTION_NAMES_ZONE && agent->host.self &&
                        (!zone || (!json_object_get(published, zone) &&
                                   !reach_has_host(agent->host.roster, zone)));
        if (is_trace || zones_may_hold(agent, agent->host.name, section->name, key))
            continue;

        log_info("dropping a setting of the section %s: this host may not hold it", section->name);
        settings_drop(agent->settings, section->name, key);
    }
}

bool
recorded_update(struct zones *zones)
{
    struct agent *agent = zones->agent;
    const struct roster *roster = agent->host.roster;
    if (zones->recording) /* this function's own changes call it again, through on_change() */
        return false;

    zones->recording = true;
    bool had_hostless = reach_hostless_zone(roster, agent->recorded_zones) != NULL;
    json_decref(agent->recorded_zones);
    agent->recorded_zones = zones_with_entries(agent->settings);
    if (strcmp(roster->ca_host, agent->host.name) == 0)
        publish(agent->settings, agent->recorded_zones);
    json_auto_t *published = settings_list(agent->settings, SECTION);
    json_object_update(agent->recorded_zones, published);

    /* A roster that merely lacks this host may be a mistake, which must not cost the keys. */
    bool is_decided = agent->host.self || roster_is_removed(roster, agent->host.uuid);
    for (const struct section *section = sections; is_decided && section->name; section++)
        if (section->secrets[0])
            drop_secrets(agent, section, published);

    zones->recording = false;
    return had_hostless != (reach_hostless_zone(roster, agent->recorded_zones) != NULL);
}

static void
on_change(void *zones, const char *section, const char *key, json_t *value)
{
    (void)section, (void)key, (void)value;
    if (recorded_update(zones))
        gate_changed(zones);
}

int
recorded_watch(struct zones *zones)
{
    int error = settings_watch(zones->agent->settings, SECTION, on_change, zones);
    for (const struct section *section = sections; !error && section->name; section++)
        if (section->flags & SECTION_NAMES_ZONE || section->secrets[0])
            error = settings_watch(zones->agent->settings, section->name, on_change, zones);
    return error;
}

const char *
zones_sole(struct agent *agent)
{
    const struct reach reach = peers_reach(agent, NULL);
    const char *zone = reach.roster->hosts[0].zones.names[0];
    for (unsigned i = 0; i < reach.roster->host_count; i++)
        if (reach.roster->hosts[i].zones.count > 1 ||
            !roster_zones_have(&reach.roster->hosts[i].zones, zone))
            return NULL;
    return reach_hostless_zone(reach.roster, reach.recorded) ? NULL : zone;
}
