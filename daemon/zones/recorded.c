/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The zones that exist even without a host, because the cluster settings record a volume, a network
 * or a site pairing of theirs.  They count when a host is judged to be in every zone.
 *
 * Ordinary hosts do not receive other zones' entries, so the host with the CA publishes the names.
 */
#include "daemon/zones/private.h"

#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/inventory/catalog.h"
#include "daemon/settings/settings.h"
#include "daemon/storage/zone_mounts.h"
#include "sites/pairing.h"

#include <string.h>

#define SECTION "zones" /* { ZONE: true } */

/* The value of each entry has a "zone". */
static const struct {
    const char *name;
    bool is_secret;
} sections[] = {
    { CATALOG_SECTION, false },
    { ZONES_NETWORKS, false },
    { ZONE_MOUNTS_SECTION, true },
    { SITE_SECTION, true },
};

static json_t *
zones_with_entries(const struct settings *settings)
{
    json_t *names = json_object(), *value;
    const char *key;
    for (size_t i = 0; i < ARRAY_SIZE(sections); i++) {
        json_auto_t *entries = settings_list(settings, sections[i].name);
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

/* Deletes the secrets that this host received as a manager.  An entry stays while it is the only
 * trace of its zone, as without it the host would take itself for a manager again. */
static void
drop_secrets(struct agent *agent, const char *section, const json_t *published)
{
    json_auto_t *entries = settings_list(agent->settings, section);
    const char *key;
    json_t *value;
    json_object_foreach(entries, key, value) {
        const char *zone = rpc_args_text(value, "zone");
        if (!zone || zones_reaches(agent, agent->host.name, zone) ||
            (!json_object_get(published, zone) && !reach_has_host(agent->host.roster, zone)))
            continue;
        log_info("dropping the setting %s/%s: this host does not manage zone %s", section, key,
                 zone);
        settings_drop(agent->settings, section, key);
    }
}

bool
recorded_update(struct zones *zones)
{
    struct agent *agent = zones->agent;
    const struct roster *roster = agent->host.roster;
    if (zones->recording) /* for a change that is made below */
        return false;
    zones->recording = true;
    bool had_hostless = reach_hostless_zone(roster, zones->recorded) != NULL;
    json_decref(zones->recorded);
    zones->recorded = zones_with_entries(agent->settings);
    if (strcmp(roster->ca_host, agent->host.name) == 0)
        publish(agent->settings, zones->recorded);
    json_auto_t *published = settings_list(agent->settings, SECTION);
    json_object_update(zones->recorded, published);
    for (size_t i = 0; agent->host.self && i < ARRAY_SIZE(sections); i++)
        if (sections[i].is_secret)
            drop_secrets(agent, sections[i].name, published);
    zones->recording = false;
    return had_hostless != (reach_hostless_zone(roster, zones->recorded) != NULL);
}

static void
on_change(void *zones, const char *section, const char *key, json_t *value)
{
    (void)section, (void)key, (void)value;
    if (recorded_update(zones))
        peers_changed(zones);
}

int
recorded_watch(struct zones *zones)
{
    int error = settings_watch(zones->agent->settings, SECTION, on_change, zones);
    for (size_t i = 0; !error && i < ARRAY_SIZE(sections); i++)
        error = settings_watch(zones->agent->settings, sections[i].name, on_change, zones);
    return error;
}
