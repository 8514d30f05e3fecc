/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella host, botella zone: what botellad knows of hosts, shown. */
#include "cli/cmd/cmd.h"
#include "cli/command.h"
#include "base/table.h"
#include "cli/cmd/volumes_here.h"

#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Gets the hosts as botellad knows them, as a new array. */
static int
get_hosts(struct command *command, json_t **ret_hosts)
{
    json_t *status;
    int code = command_call(command, "status", NULL, &status);
    if (code)
        return code;
    hosts_join_states(status);
    *ret_hosts = json_incref(json_object_get(status, "hosts"));
    json_decref(status);
    return *ret_hosts ? 0 : command_fail(command, BOT_EPEER, "botellad's answer has no hosts");
}

void
hosts_join_states(json_t *status)
{
    static const char *const keys[] = { "state", "quarantined", "quarantined_ms", "deaths_in_hour", "maintenance" };
    json_t *host, *judged;
    size_t i, j;
    json_array_foreach(json_object_get(status, "hosts"), i, host)
        json_array_foreach(json_object_get(json_object_get(status, "failover"), "hosts"), j, judged) {
            if (strcmp(json_text(host, "name"), json_text(judged, "host")))
                continue;
            for (size_t k = 0; k < ARRAY_SIZE(keys); k++)
                json_object_set(host, keys[k], json_object_get(judged, keys[k]));
            json_object_set(host, "state_since_ms", json_object_get(judged, "since_ms"));
        }
}

void
hosts_show(const json_t *hosts)
{
    struct table *table = table_new("HOST|ADDRESS|ZONES|STATE|NETWORK|RING|CHANNEL|");
    size_t i;
    json_t *host;
    char zones[400];
    json_array_foreach(hosts, i, host) {
        bool self = json_is_true(json_object_get(host, "self"));
        table_row(table, "%s|%s|%s|%s|%s|%s|%s|%s%s%s%s", json_text(host, "name"), json_text(host, "address"),
                  json_list(host, "zones", zones, sizeof zones), json_text(host, "state"), self ? "this host" : json_text(host, "network"),
                  json_yes(host, "in_ring"), self ? "-" : json_text(host, "channel"),
                  json_is_true(json_object_get(host, "standby")) ? "standby " : "",
                  json_is_true(json_object_get(host, "quarantined")) ? "QUARANTINED " : "",
                  json_is_true(json_object_get(host, "maintenance")) ? "MAINTENANCE " : "",
                  !self && strcmp(json_text(host, "channel"), "up") ? json_text(host, "channel_why") : "");
    }
    table_print(table);
}

int
cmd_host_ls(struct command *command)
{
    json_t *hosts;
    int code = get_hosts(command, &hosts);
    return code ? code : command_show(command, hosts, hosts_show);
}

/* How it is judged from here; hosts that share no volume with this one are not. */
static void
show_state(const json_t *host)
{
    char text[40];
    if (!json_is_string(json_object_get(host, "state"))) {
        printf("State:     unknown: no volume is mounted both there and here\n");
        return;
    }
    printf("State:     %s for %s", json_text(host, "state"),
           text_duration((unsigned long long)json_number(host, "state_since_ms"), text, sizeof text));
    if (json_number(host, "deaths_in_hour"))
        printf("; died %lld times in the last hour", json_number(host, "deaths_in_hour"));
    printf("\n");
    if (json_is_true(json_object_get(host, "quarantined")))
        printf("Quarantine: for %s; it accepts no guests until: botella host release %s\n",
               text_duration((unsigned long long)json_number(host, "quarantined_ms"), text, sizeof text),
               json_text(host, "name"));
}

static void
show_host(const json_t *host)
{
    char text[400];
    printf("Name:      %s%s\n", json_text(host, "name"),
           json_is_true(json_object_get(host, "self")) ? " (this host)" : "");
    printf("UUID:      %s\n", json_text(host, "uuid"));
    printf("Node id:   %lld\n", json_number(host, "id"));
    printf("Addresses: %s", json_text(host, "address"));
    if (strcmp(json_text(host, "address2"), "-"))
        printf(", %s", json_text(host, "address2"));
    printf("\nZones:     %s\n", json_list(host, "zones", text, sizeof text));
    printf("Standby:   %s\n", json_yes(host, "standby"));
    if (json_is_true(json_object_get(host, "maintenance")))
        printf("Maintenance: it accepts no guests until: botella host maintenance %s off\n", json_text(host, "name"));
    printf("In ring:   %s\n", json_yes(host, "in_ring"));
    if (json_is_true(json_object_get(host, "self")))
        return;
    show_state(host);
    printf("Network:   %s", json_text(host, "network"));
    if (json_is_integer(json_object_get(host, "heard_ms_ago")))
        printf(", %s ago", text_duration((unsigned long long)json_number(host, "heard_ms_ago"), text, sizeof text));
    printf("\nChannel:   %s since %s", json_text(host, "channel"),
           text_duration((unsigned long long)json_number(host, "channel_since_ms"), text, sizeof text));
    if (strcmp(json_text(host, "channel_why"), "-"))
        printf(": %s", json_text(host, "channel_why"));
    printf("\n");
}

int
cmd_host_show(struct command *command)
{
    json_t *hosts, *host, *found = NULL;
    size_t i;
    int code = get_hosts(command, &hosts);
    if (code)
        return code;
    json_array_foreach(hosts, i, host)
        if (command->arg_count ? !strcmp(json_text(host, "name"), command->args[0]) ||
                                 !strcmp(json_text(host, "uuid"), command->args[0])
                               : json_is_true(json_object_get(host, "self")))
            found = json_incref(host);
    json_decref(hosts);
    if (!found)
        return command_fail(command, -ENOENT, "there is no host %s in the cluster",
                            command->arg_count ? command->args[0] : "like this one");
    return command_show(command, found, show_host);
}

static void
show_removed(const json_t *result)
{
    if (json_is_true(json_object_get(result, "dry_run")))
        printf("Host %s would be removed from the roster, and its connections closed.\n", json_text(result, "removed"));
    else
        printf("Host %s was removed; its certificate is revoked.\n", json_text(result, "removed"));
}

int
cmd_host_remove(struct command *command)
{
    char question[160];
    json_t *result;
    if (command_has(command, "dry-run"))
        return command_show(command, json_pack("{s:s, s:b}", "removed", command->args[0], "dry_run", true), show_removed);
    snprintf(question, sizeof question, "Permanently remove host %.60s from the cluster?", command->args[0]);
    if (!command_confirm(command, command_has(command, "yes"), question))
        return command_fail(command, BOT_EREFUSED, "not confirmed; use --yes");
    int code = command_call(command, "host.remove", json_pack("{s:s}", "name", command->args[0]), &result);
    return code ? code : command_show(command, result, show_removed);
}

/* ---- zones ---- */

/* Returns the entry of zone 'name' in 'zones', made if it is not there. */
static json_t *
zone_entry(json_t *zones, const char *name)
{
    size_t i;
    json_t *zone;
    json_array_foreach(zones, i, zone)
        if (!strcmp(json_text(zone, "name"), name))
            return zone;
    zone = json_pack("{s:s,s:[],s:[]}", "name", name, "hosts", "volumes");
    json_array_append_new(zones, zone);
    return zone;
}

/* Gets all zones with their hosts, and the volumes that are mounted here. */
static int
get_zones(struct command *command, json_t **ret_zones)
{
    json_t *hosts, *host, *name, *volumes, *volume, *zones = json_array();
    size_t i, j;
    struct host self;
    int code = get_hosts(command, &hosts);
    if (!code)
        code = command_host(command, &self);
    if (code) {
        json_decref(zones);
        return code;
    }
    json_array_foreach(hosts, i, host)
        json_array_foreach(json_object_get(host, "zones"), j, name)
            json_array_append(json_object_get(zone_entry(zones, json_string_value(name)), "hosts"),
                              json_object_get(host, "name"));
    volumes = volumes_here(command, &self);
    json_array_foreach(volumes, i, volume)
        json_array_append(json_object_get(zone_entry(zones, json_text(volume, "zone")), "volumes"),
                          json_object_get(volume, "label"));
    json_decref(volumes);
    json_decref(hosts);
    host_clear(&self);
    *ret_zones = zones;
    return 0;
}

static void
show_zones(const json_t *zones)
{
    struct table *table = table_new("ZONE|HOSTS|VOLUMES MOUNTED HERE");
    size_t i;
    json_t *zone;
    char hosts[800], volumes[800];
    json_array_foreach(zones, i, zone)
        table_row(table, "%s|%s|%s", json_text(zone, "name"), json_list(zone, "hosts", hosts, sizeof hosts),
                  json_list(zone, "volumes", volumes, sizeof volumes));
    table_print(table);
}

int
cmd_zone_ls(struct command *command)
{
    json_t *zones;
    int code = get_zones(command, &zones);
    return code ? code : command_show(command, zones, show_zones);
}

static void
show_zone(const json_t *zone)
{
    char text[800];
    printf("Zone:    %s\n", json_text(zone, "name"));
    printf("Hosts:   %s\n", json_list(zone, "hosts", text, sizeof text));
    printf("Volumes: %s (mounted here)\n", json_list(zone, "volumes", text, sizeof text));
}

int
cmd_zone_show(struct command *command)
{
    json_t *zones, *zone, *found = NULL;
    size_t i;
    int code = get_zones(command, &zones);
    if (code)
        return code;
    json_array_foreach(zones, i, zone)
        if (!strcmp(json_text(zone, "name"), command->args[0]))
            found = json_incref(zone);
    json_decref(zones);
    if (!found)
        return command_fail(command, -ENOENT, "no host and no volume here belongs to a zone %s", command->args[0]);
    return command_show(command, found, show_zone);
}
