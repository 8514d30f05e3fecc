/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/notices/notices.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/writer.h"
#include "daemon/parts.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/settings.h"
#include "daemon/state/alarms_seen.h"

#include <errno.h>
#include <string.h>

#define NOTICES_MAX 32
#define GUESTS_BYTES 160 /* a notification's text is limited */
#define TOGETHER_MS 8000

struct notices {
    struct agent *agent;
    char path[HOST_PATH_SIZE + 16];
    json_t *list;
    bool dirty;
};

static json_t *
notice_for(json_t *notices, const char *cause, const char *volume)
{
    json_int_t wall_ms = clock_wall_ns() / (int64_t)NS_PER_MS;
    json_t *notice;
    size_t i;
    json_array_foreach(notices, i, notice) {
        if (json_says(notice, "cause", cause) && json_says(notice, "volume_uuid", volume) &&
            llabs(wall_ms - json_number(notice, "started_ms")) < TOGETHER_MS &&
            json_dumpb(json_object_get(notice, "guests"), NULL, 0, JSON_COMPACT) < GUESTS_BYTES)
            return notice;
        wall_ms += wall_ms == json_number(notice, "started_ms"); /* it identifies the notice */
    }
    if (json_array_size(notices) >= NOTICES_MAX)
        json_array_remove(notices, 0);
    notice = notice_values("cause", cause, "started_ms", wall_ms, "volume_uuid", volume, "subjects",
                           json_array(), "guests", json_array());
    return json_array_append_new(notices, notice) ? NULL : notice;
}

void
notices_add_restart(struct agent *agent, const char *cause, const char *volume, json_t *subject,
                    json_t *text)
{
    struct notices *notices = agent_part_self(agent, &part_notices);
    if (!notices) {
        json_decref(subject);
        json_decref(text);
        return;
    }

    json_t *notice = notice_for(notices->list, cause, volume);
    json_array_append_new(json_object_get(notice, "subjects"), subject);
    json_array_append_new(json_object_get(notice, "guests"), text);
    notices->dirty = true;
}

static void
add(struct notices *notices, json_t *values)
{
    if (json_array_size(notices->list) >= NOTICES_MAX)
        json_array_remove(notices->list, 0);
    notices->dirty |= !json_array_append(notices->list, values);
}

void
notices_add_conflict(void *data, const char *key, const char *host, json_t *fields)
{
    struct agent *agent = data;
    struct notices *notices = agent_part_self(agent, &part_notices);
    if (!notices || !zones_reaches_all(agent, agent->host.name))
        return;
    json_auto_t *values = notice_values("what", key, "which", host, "fields",
                                        json_array_size(fields) ? json_incref(fields) : NULL,
                                        "started_ms", clock_wall_ns() / (int64_t)NS_PER_MS);
    agent_event(agent, EVENT_SETTING_LOST, json_copy(values));
    add(notices, values);
}

void
notices_add_import(struct agent *agent, const char *source, const char *why)
{
    struct notices *notices = agent_part_self(agent, &part_notices);
    json_auto_t *values = notice_values("which", source, "why", why, "started_ms",
                                        clock_wall_ns() / (int64_t)NS_PER_MS);
    if (notices)
        add(notices, values);
}

static void
raise_notice(json_t *status, const json_t *notice)
{
    const json_t *guests = json_object_get(notice, "guests");
    char date[32] = "";
    struct tm utc;
    if (!guests) {
        alarm_raise_with(status,
                         json_object_get(notice, "why") ? ALARM_IMPORT_STOPPED : ALARM_SETTING_LOST,
                         NULL, json_deep_copy(notice));
        return;
    }
    if (gmtime_r(&(time_t){ json_number(notice, "started_ms") / 1000 }, &utc))
        strftime(date, sizeof date, "%F %R UTC", &utc);
    alarm_raise(status, ALARM_GUEST_RESTARTED, json_deep_copy(json_object_get(notice, "subjects")),
                "cause", json_str(notice, "cause"), "started_ms", json_number(notice, "started_ms"),
                "date", date, "guests", json_deep_copy(guests), "count", json_array_size(guests));
}

static void
add_status(void *self, json_t *status)
{
    const struct notices *notices = self;
    for (size_t i = 0; i < json_array_size(notices->list); i++)
        raise_notice(status, json_array_get(notices->list, i));
}

static bool
is_acknowledged(const struct agent *agent, const json_t *notice)
{
    json_auto_t *status = json_object();
    char id[ALARM_ID_SIZE];
    raise_notice(status, notice);
    alarm_id(agent->host.name, alarm_details(status, 0), id);
    const json_t *ack = agent->settings ? settings_get(agent->settings, ALARM_ACKS, id) : NULL;
    return ack && !alarm_is_worse(alarm_details(status, 0), ack);
}

static void
on_tick(void *self, const struct inventory_table *table)
{
    struct notices *notices = self;
    (void)table;
    for (size_t i = json_array_size(notices->list); i-- > 0;)
        if (is_acknowledged(notices->agent, json_array_get(notices->list, i)))
            notices->dirty |= !json_array_remove(notices->list, i);
    CLEANUP_FREE char *text = notices->dirty ? json_dumps(notices->list, JSON_COMPACT) : NULL;
    if (text)
        notices->dirty = writer_replace(notices->path, text, 0600, WRITER_SYNCED) != 0;
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct notices *notices = malloc(sizeof *notices);
    if (!notices)
        return -ENOMEM;
    *notices = (struct notices){ agent, .list = json_array() };
    json_auto_t *stored = json_load_file(host_path(agent->host.state_dir, "notices.json",
                                                   notices->path, sizeof notices->path),
                                         0, NULL);
    json_array_extend(notices->list, stored);
    *ret_self = notices;
    return 0;
}

static void
close_part(void *self)
{
    struct notices *notices = self;
    on_tick(notices, NULL);
    json_decref(notices->list);
    free(notices);
}

const struct agent_part part_notices = {
    .name = "notices",
    .open = open_part,
    .close = close_part,
    .status = add_status,
    .inventory = on_tick,
};
