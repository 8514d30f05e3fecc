/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Refuses starts and calls that would take a guest, or its data, from one zone into another. */
#include "daemon/zones/private.h"

#include "api/verb.h"
#include "base/scope.h"
#include "base/text.h"
#include "daemon/inventory/inventory.h"
#include "hypervisor/conf/guest_conf.h"
#include "zones/path.h"
#include "zones/zone.h"

#include <stdio.h>
#include <string.h>

static bool
differ(const char *a, const char *b)
{
    return a && b && *a && *b && strcmp(a, b) != 0 && strcmp(a, REACH_SEVERAL) != 0 &&
           strcmp(b, REACH_SEVERAL) != 0;
}

/* Returns the volume of this host on which 'path' lies, or NULL. */
static const struct volume *
volume_at(struct agent *agent, const char *path)
{
    const struct volume *volume = agent->volumes ? volumes_first(agent->volumes) : NULL;
    while (volume && !(volume->known && path_is_below(path, volume->mount_point)))
        volume = volume->next;
    return volume;
}

static int
check_path(struct agent *agent, const char *zone, const char *path, char *why, size_t why_size)
{
    const struct volume *volume = path && *path == '/' ? volume_at(agent, path) : NULL;
    if (!volume || !differ(volume->zone, zone))
        return 0;
    snprintf(why, why_size, "%.200s is on volume %s of zone %s and cannot be used for zone %s",
             path, volume->label, volume->zone, zone);
    return BOT_EZONE;
}

/* --- guests ----------------------------------------------------------------------------------- */

static int
check_host(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
           char *why, size_t why_size)
{
    const struct roster_host *self = agent->host.self;
    const char *serving = zones_serving(agent, agent->host.name);
    struct zone_host host = { 0 };
    struct zone_volume on = { 0 };
    struct zone_guest guest = { .volumes = &on, .volume_count = 1 };
    text_copy(host.name, agent->host.name);
    for (unsigned i = 0; self && i < self->zones.count; i++)
        text_copy(host.zones[host.zone_count++].name, self->zones.names[i]);
    text_copy(guest.name, conf->name);
    text_copy(guest.zone.name, conf->zone);
    text_copy(on.name, volume->label);
    text_copy(on.zone.name, volume->zone);
    int error = zone_allows_start(&host, &guest, why, why_size);
    if (error || !differ(serving, volume->zone))
        return error;
    snprintf(why, why_size,
             "guest %s is of zone %s, but standby %s serves zone %s; when its "
             "guests have left: botella zone release %s",
             conf->name, volume->zone, host.name, serving, host.name);
    return BOT_EZONE;
}

static int
check_policy(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
             char *why, size_t why_size)
{
    char reason[ZONES_WHY_SIZE];
    int error = confine_check(agent, volume, conf, false, reason, sizeof reason);
    if (error)
        snprintf(why, why_size, "guest %s: %s", conf->name, reason);
    return error;
}

int
zones_may_run(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
              char *why, size_t why_size)
{
    char reason[ZONES_WHY_SIZE];
    struct tap_port port;
    int error = 0;
    if (volume->zone[0] == ZONES_DISPUTED) /* this also notices that the change is now allowed */
        error = check_policy(agent, volume, conf, why, why_size);
    /* A volume without a zone is for every host. */
    if (!error && (volume->zone[0] || conf->zone[0]))
        error = check_host(agent, volume, conf, why, why_size);
    for (unsigned n = 0; !error && n < GUEST_NICS_MAX; n++) {
        if (!conf->nics[n].present || zones_find_network(agent, volume->zone, conf->nics[n].network,
                                                         &port, reason, sizeof reason) != BOT_EZONE)
            continue;
        snprintf(why, why_size, "guest %s: nic.%u: %s", conf->name, n, reason);
        error = BOT_EZONE;
    }
    return error ? error : check_policy(agent, volume, conf, why, why_size);
}

/* --- calls ------------------------------------------------------------------------------------ */

/* Checks the files and further volumes that a call names against 'zone'. */
static int
check_args(struct agent *agent, const struct api_verb *verb, const json_t *args, const char *zone,
           char *why, size_t why_size)
{
    const struct reach reach = peers_reach(agent, NULL);
    int error = 0;
    for (const struct api_param *param = verb->params; !error && param->key; param++) {
        json_t *value = json_object_get(args, param->key), *setting;
        const char *text = json_string_value(value), *key;
        bool is_volume = param->value && strcmp(param->value, "VOLUME") == 0;
        const char *other = text && is_volume ? reach.lookup->volume(agent, text) : NULL;
        if (differ(other, zone)) {
            snprintf(why, why_size, "volume %.200s is not in the zone %s, but in %s", text, zone,
                     other);
            return BOT_EZONE;
        }
        if (strcmp(param->key, "credentials") != 0 && strcmp(param->key, "key_file") != 0)
            error = check_path(agent, zone, text, why, why_size);
        json_object_foreach(value, key, setting)
            if (!error && strcmp(key, "description") != 0)
                error = check_path(agent, zone, json_string_value(setting), why, why_size);
    }
    return error;
}

/* A backup run may cover many zones, and then its target must be on no zone's volume. */
static int
check_backup(struct agent *agent, const json_t *args, char *why, size_t why_size)
{
    const struct reach reach = peers_reach(agent, NULL);
    const struct inventory_table *table = inventory_known(agent->inventory);
    const json_t *names = json_object_get(args, "guests"), *name;
    const char *to = rpc_args_text(args, "to");
    int error = 0;
    size_t i;
    if (!to || *to != '/' || !volume_at(agent, to))
        return 0;
    json_array_foreach(names, i, name)
        if (!error && json_is_string(name))
            error = check_path(agent, reach.lookup->guest(agent, json_string_value(name)), to, why,
                               why_size);
    for (i = 0; !error && !json_array_size(names) && i < table->count; i++)
        error = check_path(agent, reach.lookup->volume(agent, table->entries[i]->volume), to, why,
                           why_size);
    return error;
}

int
zones_check_call(struct agent *agent, const struct api_verb *verb, const json_t *args, char *why,
                 size_t why_size)
{
    const struct reach reach = peers_reach(agent, NULL);
    if (!(verb->flags & API_MUTATES))
        return 0;
    const char *zone = reach_zone_of(&reach, args);
    if (zone)
        return check_args(agent, verb, args, zone, why, why_size);
    return strcmp(verb->call, "backup.run") == 0 ? check_backup(agent, args, why, why_size) : 0;
}
