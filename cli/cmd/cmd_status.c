/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella status. */
#include "cli/cmd/cmd.h"
#include "base/volume_name.h"
#include "cli/credentials.h"
#include "cli/run.h"
#include "api/hosts.h"
#include "base/scope.h"
#include "base/table.h"
#include "cli/cmd/guest_table.h"
#include "cli/cmd/volumes_here.h"

#include <stdio.h>

/* Those that are mounted 'here' have their own table, unless there is more to say about them. */
static void
show_other_volumes(const json_t *volumes, const json_t *here)
{
    struct table *table = NULL;
    size_t i;
    json_t *volume;
    char hosts[800], note[820];
    json_array_foreach(volumes, i, volume) {
        if (json_object_get(volume, "suspended_on"))
            snprintf(note, sizeof note, "SUSPENDED on %s", json_list(volume, "suspended_on", hosts, sizeof hosts));
        else
            snprintf(note, sizeof note, "%s", json_is_true(json_object_get(volume, "stale")) ? "stale: no reachable host can read it" : "");
        if (!*note && volume_name_find(json_str(volume, "uuid"), here))
            continue;
        table = table ? table : table_new("CLUSTER VOLUME|ZONE|HOSTS|");
        table_row(table, "%s|%s|%s|%s", json_text(volume, "label"), json_text(volume, "zone"), json_list(volume, "hosts", hosts, sizeof hosts), note);
    }
    if (table) {
        printf("\n");
        table_print(table);
    }
}

static void
show_status(const json_t *status)
{
    char up[32];
    size_t i;
    json_t *alarm, *alarms = json_object_get(status, "alarms"), *guests = json_object_get(status, "guests");
    json_t *volumes = json_object_get(status, "volumes");
    printf("Cluster %s (%s), seen from host %s; botellad uptime %s\n\n", json_text(status, "cluster"),
           json_text(status, "profile"), json_text(status, "host"),
           text_duration((unsigned long long)json_number(status, "up_ms"), up, sizeof up));
    show_host_list(json_object_get(status, "hosts"));
    show_other_volumes(json_object_get(status, "cluster_volumes"), volumes);
    if (json_array_size(volumes)) {
        printf("\n");
        volumes_show(volumes);
    } else if (!json_is_true(json_object_get(status, "volumes_silent"))) {
        printf("\nNo volume is mounted on this host.\n");
    }
    if (json_array_size(guests)) {
        printf("\n");
        guest_table_summarize(guests, MAX_OF(json_array_size(guests), (size_t)json_number(status, "guests_total")));
    }
    printf("\n%s\n", json_array_size(alarms) ? "ALARMS" : "No alarms.");
    json_array_foreach(alarms, i, alarm)
        printf("  %s\n", json_string_value(alarm));
}

int
cmd_status(struct command *command)
{
    struct host host;
    json_t *status;
    int code = command_host(command, &host);
    if (code)
        return code;
    code = command_call(command, "status", NULL, &status);
    if (!code) {
        bool asks = !credentials_are_limited(&host);
        json_object_set_new(status, "volumes", asks ? volumes_here(command, &host) : json_array());
        json_object_set_new(status, "volumes_silent", json_boolean(command->incomplete || !asks));
        api_join_host_states(status);
        code = command_show(command, status, show_status);
    }
    host_clear(&host);
    return code;
}
