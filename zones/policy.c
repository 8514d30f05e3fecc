/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "zones/policy.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/conf/guest_drill.h"
#include "zones/path.h"

#include <stdio.h>
#include <string.h>

#define GUEST_MARK "{guest}"

struct verdict {
    const struct policy_host *host;
    const char *zone;
    const struct guest_conf *conf;
    char *why;
    size_t why_size;
    bool crosses; /* which no rule can allow */
    bool lacks;
};

bool
policy_restricts(const struct policy_host *host)
{
    if (host->several_zones)
        return true;
    if (host->policy->restricted == POLICY_AUTO)
        return host->is_exposed;
    return host->policy->restricted == POLICY_YES;
}

bool
policy_allows_root(const struct policy_host *host)
{
    return !policy_restricts(host) && host->policy->root == POLICY_YES;
}

static bool
applies(const struct policy_rule *rule, const char *zone, enum policy_kind kind)
{
    return rule->kind == kind && (!rule->zone[0] || strcmp(rule->zone, zone) == 0);
}

bool
policy_lists(const struct policy *policy, const char *zone, enum policy_kind kind,
             const char *value)
{
    for (size_t i = 0; i < policy->count; i++)
        if (applies(&policy->rules[i], zone, kind) && strcmp(policy->rules[i].value, value) == 0)
            return true;
    return false;
}

/* --- paths ------------------------------------------------------------------------------------ */

static const json_t *
volume_at(const struct policy_host *host, const char *path)
{
    const char *mount_point;
    json_t *volume, *found = NULL;
    size_t longest = 0;
    json_object_foreach((json_t *)host->volumes, mount_point, volume)
        if (strlen(mount_point) > longest && path_is_below(path, mount_point)) {
            found = volume;
            longest = strlen(mount_point);
        }
    return found;
}

static const char *
zone_of(const json_t *volume)
{
    const char *zone = json_string_value(json_object_get(volume, "zone"));
    return zone ? zone : "";
}

/* Hosts of any zone may have written a guest without one. */
static bool
is_foreign(const struct policy_host *host, const char *zone, const json_t *volume)
{
    return *zone_of(volume) && strcmp(zone_of(volume), zone) != 0 &&
           (*zone || policy_restricts(host));
}

static void
check_crossing(struct verdict *verdict, const char *path)
{
    const json_t *volume = volume_at(verdict->host, path);
    if (verdict->crosses || !is_foreign(verdict->host, verdict->zone, volume))
        return;
    verdict->crosses = true;
    snprintf(verdict->why, verdict->why_size,
             "%.200s is on volume %s of zone %s and cannot be used for %s%s", path,
             json_text(volume, "label"), zone_of(volume),
             *verdict->zone ? "zone " : "a guest without a zone", verdict->zone);
}

/* Access to a folder extends to what is mounted below it, so such a rule is void. */
static bool
exposes_other_zone(const struct policy_host *host, const char *zone, const char *path)
{
    const char *mount_point;
    json_t *volume;
    json_object_foreach((json_t *)host->volumes, mount_point, volume)
        if (is_foreign(host, zone, volume) && path_is_below(mount_point, path))
            return true;
    return is_foreign(host, zone, volume_at(host, path));
}

static bool
grants_path(const struct policy_host *host, const char *zone, const struct policy_rule *rule)
{
    return (applies(rule, zone, POLICY_PATH) || applies(rule, zone, POLICY_WRITE_PATH)) &&
           !exposes_other_zone(host, zone, rule->value);
}

json_t *
policy_paths(const struct policy_host *host, const char *zone)
{
    json_t *paths = json_object(), *volume;
    const char *mount_point;
    json_object_foreach((json_t *)host->volumes, mount_point, volume)
        if (!is_foreign(host, zone, volume))
            json_object_set_new(paths, mount_point,
                                json_string(strcmp(zone_of(volume), zone) == 0 ? "rw" : "r"));
    for (size_t i = 0; i < host->policy->count; i++) {
        const struct policy_rule *rule = &host->policy->rules[i];
        bool writes = rule->kind == POLICY_WRITE_PATH;
        if (grants_path(host, zone, rule) && (writes || !json_object_get(paths, rule->value)))
            json_object_set_new(paths, rule->value, json_string(writes ? "rwc" : "r"));
    }
    return paths;
}

/* --- the decision ----------------------------------------------------------------------------- */

static void
need(struct verdict *verdict, enum policy_kind kind, const char *value)
{
    const struct policy_host *host = verdict->host;
    if (verdict->crosses || !policy_restricts(host))
        return;
    CLEANUP_FREE char *quoted = conf_quote(value);
    if (!verdict->lacks)
        snprintf(verdict->why, verdict->why_size, POLICY_NAME " of host %s lacks", host->name);
    size_t used = strlen(verdict->why);
    snprintf(verdict->why + used, verdict->why_size - used, "%s `allow.%s%s%s = %s`",
             verdict->lacks ? "," : "", verdict->zone, *verdict->zone ? "." : "",
             policy_kind_name(kind), quoted ? quoted : value);
    verdict->lacks = true;
}

static void
check_listed(struct verdict *verdict, enum policy_kind kind, const char *value)
{
    if (!policy_lists(verdict->host->policy, verdict->zone, kind, value))
        need(verdict, kind, value);
}

/* The parser has refused "..", so a relative path is in the guest's folder. */
static void
check_file(struct verdict *verdict, const char *path)
{
    const struct policy *policy = verdict->host->policy;
    check_crossing(verdict, path);
    if (*path != '/' || volume_at(verdict->host, path))
        return;
    for (size_t i = 0; i < policy->count; i++)
        if (grants_path(verdict->host, verdict->zone, &policy->rules[i]) &&
            path_is_below(path, policy->rules[i].value))
            return;
    need(verdict, POLICY_PATH, path);
}

/* A volume's hosts choose its label, so every volume that has this one counts. */
static void
check_disk(struct verdict *verdict, const struct guest_disk *disk)
{
    const char *mount_point;
    json_t *volume;
    json_object_foreach((json_t *)verdict->host->volumes, mount_point, volume) {
        if (!disk->volume[0] || !json_says(volume, "label", disk->volume) ||
            strcmp(zone_of(volume), verdict->zone) == 0)
            continue;
        verdict->crosses = true;
        snprintf(verdict->why, verdict->why_size,
                 "it has a disk on volume %s, which belongs to another zone", disk->volume);
    }
    check_crossing(verdict, disk->lun);
    if (disk->lun[0] && !policy_lists(verdict->host->policy, verdict->zone, POLICY_LUN, disk->lun))
        check_listed(verdict, disk->readonly ? POLICY_READONLY_LUN : POLICY_LUN, disk->lun);
}

/* Only managers define networks.  Any other name is that of a bridge. */
static void
check_network(struct verdict *verdict, const char *name)
{
    const char *key;
    json_t *network;
    json_object_foreach((json_t *)verdict->host->networks, key, network)
        if (strcmp(zone_of(network), verdict->zone) == 0 && json_says(network, "role", "guests") &&
            (json_says(network, "name", name) ||
             (json_says(network, "bridge", name) && !json_number(network, "vlan"))))
            return;
    check_listed(verdict, POLICY_BRIDGE, name);
}

/* A guest's name has no slash, comma or blank, so it cannot add a path or an option. */
static bool
args_match(const char *pattern, const char *args, const char *guest)
{
    for (const char *mark; (mark = strstr(pattern, GUEST_MARK));) {
        size_t length = (size_t)(mark - pattern);
        if (strncmp(pattern, args, length) != 0 ||
            strncmp(args + length, guest, strlen(guest)) != 0)
            return false;
        args += length + strlen(guest);
        pattern = mark + strlen(GUEST_MARK);
    }
    return strcmp(pattern, args) == 0;
}

static void
check_args(struct verdict *verdict)
{
    const struct policy *policy = verdict->host->policy;
    const char *args = verdict->conf->qemu_args;
    for (const char *at = args; (at = strchr(at, '/'));) {
        char path[GUEST_TEXT_SIZE];
        size_t length = strcspn(at, ", \"'");
        snprintf(path, sizeof path, "%.*s", (int)length, at);
        check_crossing(verdict, path);
        at += length;
    }
    for (size_t i = 0; i < policy->count; i++)
        if (applies(&policy->rules[i], verdict->zone, POLICY_QEMU_ARGS) &&
            args_match(policy->rules[i].value, args, verdict->conf->name))
            return;
    if (*args)
        need(verdict, POLICY_QEMU_ARGS, args);
}

int
policy_check(const struct policy_host *host, const char *zone, const struct guest_conf *conf,
             bool restoring, char *why, size_t why_size)
{
    struct verdict verdict = { host, zone, conf, why, why_size };
    char devices[sizeof conf->passthrough];
    *why = '\0';
    check_file(&verdict, conf->boot_kernel);
    check_file(&verdict, conf->boot_initrd);
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++)
        if (conf->cdroms[n].present && conf->cdroms[n].media == GUEST_MEDIA_INSERTED)
            check_file(&verdict, conf->cdroms[n].file);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (conf->disks[n].present)
            check_disk(&verdict, &conf->disks[n]);
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        if (conf->nics[n].present && !guest_is_island(conf->nics[n].network, NULL))
            check_network(&verdict, conf->nics[n].network);
    text_copy(devices, conf->passthrough);
    for (char *rest = *devices ? devices : NULL; rest;)
        check_listed(&verdict, POLICY_PASSTHROUGH, strsep(&rest, ","));
    if (restoring)
        check_listed(&verdict, POLICY_LIVE_RESTORE, "yes");
    check_args(&verdict);
    return verdict.crosses || verdict.lacks ? BOT_EZONE : 0;
}
