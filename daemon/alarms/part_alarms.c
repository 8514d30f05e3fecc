/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for alarm notifications; see daemon/alarms/private.h. */
#include "daemon/parts.h"

#include "daemon/alarms/private.h"
#include "daemon/settings/settings.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Changed settings may have mended a failing channel, so it is tried again at once. */
static void
on_settings(void *data, const char *section, const char *key, json_t *value)
{
    struct alarms *alarms = data;
    (void)section, (void)key, (void)value;
    for (unsigned channel = 0; channel < CHANNEL_COUNT; channel++)
        alarms->routes[channel].retry_ms = alarms->routes[channel].backoff_ms = 0;
}

static void
add_watchdog_alarms(struct volumes *volumes, json_t *status)
{
    if (!volumes)
        return;

    for (const struct volume *volume = volumes_first(volumes); volume; volume = volume->next)
        if (!volume->lost && strcmp(volume->watchdog, "missing") == 0)
            alarm_raise(status, ALARM_NO_WATCHDOG, subject_volume(volume->uuid), "volume",
                        volume->label);
}

static void
add_status(void *self, json_t *status)
{
    const struct alarms *alarms = self;
    for (unsigned channel = CHANNEL_SYSLOG; channel < CHANNEL_COUNT; channel++)
        if (alarms->routes[channel].error[0])
            alarm_raise(status, ALARM_CHANNEL_FAILED, NULL, "channel", alarms_channel_name(channel),
                        "why", alarms->routes[channel].error);
    add_watchdog_alarms(alarms->agent->volumes, status);
}

static void
add_report(void *self, json_t *report)
{
    json_object_set_new(report, "notifier", json_integer(((struct alarms *)self)->rank));
}

static void
on_tick(void *self, const struct inventory_table *table)
{
    alarms_tick(self, table);
}

static void
close_part(void *self)
{
    struct alarms *alarms = self;
    runner_stop(&alarms->runner);
    settings_unwatch(alarms->agent->settings, alarms);
    json_decref(alarms->seen);
    json_decref(alarms->witnessed);
    json_decref(alarms->told);
    json_decref(alarms->filed);
    json_decref(alarms->taken);
    json_decref(alarms->deferred);
    free(alarms);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct alarms *alarms = malloc(sizeof *alarms);
    if (!alarms)
        return -ENOMEM;

    *alarms =
        (struct alarms){ .agent = agent,
                         .runner = { .loop = agent->loop, .limit = 16, .what = "notifications" },
                         .seen = json_object(),
                         .told = json_object(),
                         .deferred = json_object(),
                         .taken = json_object() };
    for (unsigned channel = 0; channel < CHANNEL_COUNT; channel++)
        alarms->routes[channel] = (struct alarm_route){ .alarms = alarms, .channel = channel };

    host_path(agent->host.state_dir, "alarms-sent.json", alarms->path, sizeof alarms->path);
    json_t *filed = json_load_file(alarms->path, 0, NULL);
    alarms->filed = filed ? filed : json_object();

    int error = settings_watch(agent->settings, alarms_form.section, on_settings, alarms);
    if (!error)
        error = alarms_add_verbs(alarms);
    if (error) {
        close_part(alarms);
        return error;
    }

    *ret_self = alarms;
    return 0;
}

const struct agent_part part_alarms = {
    .name = "alarms",
    .open = open_part,
    .close = close_part,
    .status = add_status,
    .report = add_report,
    .inventory = on_tick,
};
