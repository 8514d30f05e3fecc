/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Keeps the notices in notices.json, an array with the oldest first, and raises their alarms. */
#include "daemon/notices/notices.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "base/writer.h"
#include "daemon/parts.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/settings.h"
#include "daemon/state/alarms_seen.h"
#include "daemon/state/table.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#define NOTICES_MAX 32
#define GUESTS_BYTES 160 /* a notification's text is limited */
#define TOGETHER_MS 8000 /* restarts within this time share a notice */

struct notice {
    struct notice *next;
    json_t *stored; /* its item in the file, with any members that this release does not know */
    enum alarm_kind kind;  /* ALARM_GUEST_RESTARTED, ALARM_SETTING_LOST or ALARM_IMPORT_STOPPED */
    json_int_t started_ms; /* on the wall clock; it tells the notice from others of its kind */

    /* Only for restarts.  These point into 'stored', so what is added to the arrays is saved. */
    const char *cause;  /* "crash" or "failover" */
    const char *volume; /* a UUID */
    json_t *subjects;   /* one for each guest */
    json_t *guests;     /* for each guest, a text with its name and downtime */
};

struct notices {
    struct agent *agent;
    char path[HOST_PATH_SIZE + 16];
    struct notice *first; /* the oldest */
    size_t count;
    bool dirty; /* the file is out of date */
};

/* --- the list and its file -------------------------------------------------------------------- */

/* The file does not name the kind of a notice; its members tell. */
static enum alarm_kind
kind_of(const json_t *stored)
{
    if (json_object_get(stored, "guests"))
        return ALARM_GUEST_RESTARTED;
    return json_object_get(stored, "why") ? ALARM_IMPORT_STOPPED : ALARM_SETTING_LOST;
}

/* Decodes 'stored' (borrowed) into a new last notice.  Returns NULL without memory. */
static struct notice *
append(struct notices *notices, json_t *stored)
{
    struct notice *notice = stored ? malloc(sizeof *notice) : NULL;
    if (!notice)
        return NULL;

    *notice = (struct notice){
        .stored = json_incref(stored),
        .kind = kind_of(stored),
        .started_ms = json_number(stored, "started_ms"),
        .cause = json_str(stored, "cause"),
        .volume = json_str(stored, "volume_uuid"),
        .subjects = json_object_get(stored, "subjects"),
        .guests = json_object_get(stored, "guests"),
    };

    struct notice **link = &notices->first;
    while (*link)
        link = &(*link)->next;
    *link = notice;
    notices->count++;
    return notice;
}

static void
drop(struct notices *notices, struct notice **link)
{
    struct notice *notice = *link;
    assert(notice);

    *link = notice->next;
    notices->count--;
    json_decref(notice->stored);
    free(notice);
}

/* A missing or damaged file counts as empty. */
static void
load(struct notices *notices)
{
    json_auto_t *list = json_load_file(notices->path, 0, NULL);
    for (size_t i = 0; i < json_array_size(list); i++)
        append(notices, json_array_get(list, i));
}

/* After a failure 'dirty' stays set, so the next tick tries again. */
static void
save(struct notices *notices)
{
    json_auto_t *list = json_array();
    for (const struct notice *notice = notices->first; notice; notice = notice->next)
        if (json_array_append(list, notice->stored) != 0)
            return;

    CLEANUP_FREE char *text = json_dumps(list, JSON_COMPACT);
    if (!text)
        return;

    if (writer_replace(notices->path, text, 0600, WRITER_SYNCED) == 0)
        notices->dirty = false;
}

/* --- new notices ------------------------------------------------------------------------------ */

static json_int_t
wall_ms(void)
{
    return clock_wall_ns() / (int64_t)NS_PER_MS;
}

/* As append(), but the oldest notice gives way if the list is full. */
static struct notice *
add(struct notices *notices, json_t *values)
{
    if (notices->count >= NOTICES_MAX)
        drop(notices, &notices->first);

    notices->dirty = true;
    return append(notices, values);
}

static bool
takes_restart(const struct notice *notice, const char *cause, const char *volume, json_int_t now_ms)
{
    return strcmp(notice->cause, cause) == 0 && strcmp(notice->volume, volume) == 0 &&
           llabs(now_ms - notice->started_ms) < TOGETHER_MS &&
           json_dumpb(notice->guests, NULL, 0, JSON_COMPACT) < GUESTS_BYTES;
}

/* Returns a recent notice that has room for one more guest, or a new one; NULL without memory. */
static struct notice *
notice_for_restart(struct notices *notices, const char *cause, const char *volume)
{
    json_int_t now_ms = wall_ms();

    for (struct notice *notice = notices->first; notice; notice = notice->next) {
        if (takes_restart(notice, cause, volume, now_ms))
            return notice;
        if (now_ms == notice->started_ms)
            now_ms++; /* the time identifies the notice */
    }

    json_auto_t *values = notice_values("cause", cause, "started_ms", now_ms, "volume_uuid", volume,
                                        "subjects", json_array(), "guests", json_array());
    return add(notices, values);
}

void
notices_add_restart(struct agent *agent, const char *cause, const char *volume, json_t *subject,
                    json_t *text)
{
    struct notices *notices = agent_part_self(agent, &part_notices);
    struct notice *notice = notices ? notice_for_restart(notices, cause, volume) : NULL;
    if (!notice) {
        json_decref(subject);
        json_decref(text);
        return;
    }

    json_array_append_new(notice->subjects, subject);
    json_array_append_new(notice->guests, text);
    notices->dirty = true;
}

void
notices_add_conflict(struct agent *agent, const char *key, const char *host, json_t *fields)
{
    struct notices *notices = agent_part_self(agent, &part_notices);
    if (!notices || !zones_reaches_all(agent, agent->host.name))
        return;

    json_auto_t *values = notice_values("what", key, "which", host, "fields",
                                        json_array_size(fields) ? json_incref(fields) : NULL,
                                        "started_ms", wall_ms());
    agent_event(agent, EVENT_SETTING_LOST, json_copy(values));
    add(notices, values);
}

static bool
reports_conflict(const struct inventory_host *host, const char *key)
{
    for (size_t i = 0; i < json_array_size(host->reported.alarms); i++) {
        const json_t *alarm = alarm_details(host->report, i);
        if (json_says(alarm, "kind", alarm_kinds[ALARM_SETTING_LOST].name) &&
            json_says(json_object_get(alarm, "values"), "what", key))
            return true;
    }
    return false;
}

/* A notice that is acknowledged stays in a report until the next tick of its host. */
bool
notices_have_conflict(const struct agent *agent, const char *key)
{
    const struct notices *notices = agent_part_self(agent, &part_notices);
    for (const struct notice *notice = notices ? notices->first : NULL; notice;
         notice = notice->next)
        if (notice->kind == ALARM_SETTING_LOST && json_says(notice->stored, "what", key))
            return true;

    const struct inventory_table *table = agent->known;
    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        if (host->reachable && strcmp(host->name, table->self) != 0 && reports_conflict(host, key))
            return true;
    }
    return false;
}

void
notices_add_import(struct agent *agent, const char *source, const char *why)
{
    struct notices *notices = agent_part_self(agent, &part_notices);
    if (!notices)
        return;

    json_auto_t *values = notice_values("which", source, "why", why, "started_ms", wall_ms());
    add(notices, values);
}

/* --- the part --------------------------------------------------------------------------------- */

static void
raise_notice(json_t *status, const struct notice *notice)
{
    if (notice->kind != ALARM_GUEST_RESTARTED) {
        alarm_raise_with(status, notice->kind, NULL, json_deep_copy(notice->stored));
        return;
    }

    const time_t started = notice->started_ms / 1000;
    char date[32] = "";
    struct tm utc;
    if (gmtime_r(&started, &utc))
        strftime(date, sizeof date, "%F %R UTC", &utc);

    alarm_raise(status, ALARM_GUEST_RESTARTED, json_deep_copy(notice->subjects), "cause",
                notice->cause, "started_ms", notice->started_ms, "date", date, "guests",
                json_deep_copy(notice->guests), "count", json_array_size(notice->guests));
}

static void
add_status(void *self, json_t *status)
{
    const struct notices *notices = self;
    for (const struct notice *notice = notices->first; notice; notice = notice->next)
        raise_notice(status, notice);
}

static bool
is_acknowledged(const struct agent *agent, const struct notice *notice)
{
    if (!agent->settings)
        return false;

    /* An acknowledgement is stored under the ID of the alarm, so raise it on a scratch status. */
    json_auto_t *status = json_object();
    raise_notice(status, notice);
    const json_t *alarm = alarm_details(status, 0);

    char id[ALARM_ID_SIZE];
    alarm_id(agent->host.name, alarm, id);
    const json_t *ack = settings_get(agent->settings, ALARM_ACKS, id);
    return ack && !alarm_is_worse(alarm, ack);
}

static void
on_tick(void *self, const struct inventory_table *table)
{
    struct notices *notices = self;
    (void)table;

    struct notice **link = &notices->first;
    while (*link) {
        if (is_acknowledged(notices->agent, *link)) {
            drop(notices, link);
            notices->dirty = true;
        } else {
            link = &(*link)->next;
        }
    }

    if (notices->dirty)
        save(notices);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct notices *notices = malloc(sizeof *notices);
    if (!notices)
        return -ENOMEM;

    *notices = (struct notices){ .agent = agent };
    host_path(agent->host.state_dir, "notices.json", notices->path, sizeof notices->path);
    load(notices);

    *ret_self = notices;
    return 0;
}

static void
close_part(void *self)
{
    struct notices *notices = self;

    on_tick(notices, NULL); /* saves what was added since the last tick */
    while (notices->first)
        drop(notices, &notices->first);
    free(notices);
}

const struct agent_part part_notices = {
    .name = "notices",
    .open = open_part,
    .close = close_part,
    .status = add_status,
    .inventory = on_tick,
};
