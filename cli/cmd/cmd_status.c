/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella status, botella events. */
#include "cli/cmd/cmd.h"
#include "cli/run.h"
#include "base/table.h"
#include "cli/cmd/volumes_here.h"

#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

static void
show_guests(const json_t *guests)
{
    struct table *table = table_new("GUEST|STATE|VOLUME");
    size_t i;
    json_t *guest;
    json_array_foreach(guests, i, guest)
        table_row(table, "%s|%s|%s", json_text(guest, "name"), json_text(guest, "state"), json_text(guest, "volume"));
    table_print(table);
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
    hosts_show(json_object_get(status, "hosts"));
    if (json_array_size(volumes)) {
        printf("\n");
        volumes_show(volumes);
    } else if (!json_is_true(json_object_get(status, "volumes_silent"))) {
        printf("\nNo volume is mounted on this host.\n");
    }
    if (json_array_size(guests)) {
        printf("\n");
        show_guests(guests);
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
        json_object_set_new(status, "volumes", volumes_here(command, &host));
        json_object_set_new(status, "volumes_silent", json_boolean(command->incomplete));
        hosts_join_states(status);
        code = command_show(command, status, show_status);
    }
    host_clear(&host);
    return code;
}

/* ---- events ---- */

static void
show_event(const json_t *event)
{
    long long ms = json_number(event, "time_ms");
    time_t seconds = (time_t)(ms / 1000);
    struct tm tm;
    char when[32];
    localtime_r(&seconds, &tm);
    strftime(when, sizeof when, "%Y-%m-%d %H:%M:%S", &tm);
    printf("%s.%03lld  %-18s %s\n", when, ms % 1000, json_text(event, "event"), json_text(event, "text"));
}

static void
show_events(const json_t *result)
{
    size_t i;
    json_t *event;
    json_array_foreach(json_object_get(result, "events"), i, event)
        show_event(event);
}

static void
on_event(void *data, const char *name, json_t *body)
{
    struct command *command = data;
    (void)name;
    if (command->json) {
        json_dumpf(body, stdout, JSON_COMPACT);
        printf("\n");
    } else {
        show_event(body);
    }
    fflush(stdout);
}

/* Shows events as they come, until botellad or the reader of our output has gone. */
static int
follow(struct command *command)
{
    json_t *result;
    const struct rpc_client_hooks hooks = { .event = on_event, .data = command };
    int code = command_call(command, "rpc.events", json_pack("{s:b}", "on", 1), &result);
    if (code)
        return code;
    json_decref(result);
    while (rpc_client_wait(command->client, 0, &hooks) == 0)
        if (ferror(stdout))
            return EXIT_DONE;
    return command_fail(command, -ECONNRESET, "botellad has exited");
}

int
cmd_events(struct command *command)
{
    json_t *result;
    int code = run_request(command, &result);
    if (code)
        return code;
    if (!command_has(command, "follow"))
        return command_show(command, result, show_events);
    if (command->json)
        json_decref(result);
    else
        command_show(command, result, show_events);
    return follow(command);
}
