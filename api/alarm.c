/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "api/alarm.h"

#include "api/conform.h"
#include "api/message.h"
#include "base/redact.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/siphash.h"
#include "base/table.h"

#include <stdio.h>
#include <string.h>

/* A message holds 1 MiB, so further alarms have only their text. */
#define WITH_DETAILS_MAX 1000

static json_t *
array_at(json_t *object, const char *key)
{
    if (!json_is_array(json_object_get(object, key)))
        json_object_set_new(object, key, json_array());
    return json_object_get(object, key);
}

static void
append(json_t *status, json_t *text, json_t *details)
{
    json_t *texts = array_at(status, "alarms"), *all = array_at(status, "alarm_details");
    size_t index = json_array_size(texts);
    if (json_array_append(texts, text))
        return;
    while (json_array_size(all) <= index)
        if (json_array_append_new(all, json_object()))
            return;
    if (details && index < WITH_DETAILS_MAX)
        json_array_set(all, index, details);
}

static bool
are_declared(const struct notice_kind *kind, const json_t *subjects)
{
    const json_t *subject;
    size_t i;
    json_array_foreach(subjects, i, subject) {
        unsigned type = json_object_get(subject, "guest")         ? NOTICE_GUEST
                        : json_object_get(subject, "volume_uuid") ? NOTICE_VOLUME
                        : json_object_get(subject, "job")         ? NOTICE_JOB
                        : json_object_get(subject, "zone")        ? NOTICE_ZONE
                                                                  : 0;
        if (!(kind->subjects & type))
            return false;
    }
    return json_array_size(subjects) || !(kind->subjects & NOTICE_IN_ZONE);
}

void
alarm_raise_with(json_t *status, enum alarm_kind which, json_t *subjects, json_t *values)
{
    const struct notice_kind *kind = &alarm_kinds[which];
    char buffer[ALARM_TEXT_SIZE];
    values = redact_json(values);
    json_object_set(values, "guest", json_object_get(subjects, "guest"));
    conform_log_alarm(which, values);
    if (!json_is_array(subjects))
        subjects = json_pack("[o*]", subjects);
    /* With the wrong subjects it is still raised, but only for those who see everything. */
    if (!are_declared(kind, subjects))
        json_array_clear(subjects);
    else if (kind->subjects & NOTICE_HOST)
        json_array_insert_new(subjects, 0, subject_host(rpc_args_text(status, "host")));
    json_auto_t *text = rpc_json_text(message_render(kind->message, values, buffer, sizeof buffer));
    json_auto_t *details = notice_values("kind", kind->name, "severity",
                                         notice_severities[kind->severity], "subjects", subjects,
                                         "values", values);
    append(status, text, details);
}

json_t *
alarm_details(const json_t *status, size_t index)
{
    json_t *details = json_array_get(json_object_get(status, "alarm_details"), index);
    return rpc_args_text(details, "kind") ? details : NULL;
}

void
alarm_add_all(json_t *status, const json_t *from)
{
    json_t *text;
    size_t i;
    json_array_foreach(json_object_get(from, "alarms"), i, text)
        append(status, text, alarm_details(from, i));
}

void
alarm_keep_if(json_t *status, bool (*test)(const void *arg, const json_t *subjects),
              const void *arg)
{
    json_t *kept = json_pack("{s:[], s:[]}", "alarms", "alarm_details"), *text;
    size_t i;
    json_array_foreach(json_object_get(status, "alarms"), i, text)
        if (test(arg, json_object_get(alarm_details(status, i), "subjects")))
            append(kept, text, alarm_details(status, i));
    if (json_object_update_new(status, kept))
        json_object_clear(status);
}

json_t *
alarm_annotate(json_t *alarm)
{
    const struct notice_kind *kind = alarm_kind_find(rpc_args_text(alarm, "kind"));
    if (kind)
        json_object_update_new(alarm, notice_values("severity", notice_severities[kind->severity],
                                                    "runbook", kind->runbook));
    return alarm;
}

/* --- identity --------------------------------------------------------------------------------- */

bool
alarm_is_local(const json_t *details)
{
    const struct notice_kind *kind = alarm_kind_find(rpc_args_text(details, "kind"));
    return !kind || kind->subjects & NOTICE_LOCAL;
}

static uint64_t
hash_of(const json_t *json)
{
    static const uint8_t key[16];
    CLEANUP_FREE char *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
    return text ? siphash24(key, text, strlen(text)) : 0;
}

/* Independent of their order, of the reporting host, and of the name of a guest with a UUID. */
static uint64_t
hash_subjects(const json_t *subjects)
{
    const json_t *subject;
    uint64_t sum = 0;
    size_t i;
    json_array_foreach(subjects, i, subject) {
        const char *guest = rpc_args_text(subject, "guest_uuid") ? "guest_uuid" : "guest";
        /* A missing member is hashed as "-".  Every release must compute the same IDs. */
        json_auto_t *parts = json_pack("[ssss]", text_or_dash(json_str(subject, guest)),
                                       text_or_dash(json_str(subject, "volume_uuid")),
                                       text_or_dash(json_str(subject, "job")),
                                       text_or_dash(json_str(subject, "zone")));
        if (!json_object_get(subject, "host"))
            sum += hash_of(parts);
    }
    return sum;
}

void
alarm_id(const char *reporter, const json_t *details, char ret_id[ALARM_ID_SIZE])
{
    const struct notice_kind *kind = alarm_kind_find(rpc_args_text(details, "kind"));
    const json_t *values = json_object_get(details, "values");
    /* A missing kind is hashed as "-". */
    json_auto_t *parts = json_pack("[ss]", text_or_dash(json_str(details, "kind")),
                                   alarm_is_local(details) ? reporter : "");
    for (const char *key = kind ? kind->identity : ""; *key; key += strspn(key, " ")) {
        char name[32];
        size_t length = strcspn(key, " ");
        snprintf(name, sizeof name, "%.*s", (int)length, key);
        json_t *value = json_object_get(values, name);
        json_array_append(parts, value ? value : json_null());
        key += length;
    }
    uint64_t hash = hash_of(parts);
    if (!kind || !(kind->subjects & NOTICE_VARYING))
        hash += hash_subjects(json_object_get(details, "subjects"));
    snprintf(ret_id, ALARM_ID_SIZE, "%016llx", (unsigned long long)hash);
}

/* Returns a copy with its "id", or NULL for NULL. */
static json_t *
identified(const char *reporter, json_t *details)
{
    char id[ALARM_ID_SIZE];
    json_t *copy = json_copy(details);
    alarm_id(reporter, details, id);
    json_object_set_new(copy, "id", json_string(id));
    return copy;
}

/* 'listed' is { ID: the first host that reports it }. */
static void
merge_report(json_t *status, json_t *listed, const char *host, const json_t *report)
{
    char buffer[ALARM_TEXT_SIZE];
    const json_t *original;
    size_t i;
    json_array_foreach(json_object_get(report, "alarms"), i, original) {
        json_auto_t *details = identified(host, alarm_details(report, i));
        const char *id = rpc_args_text(details, "id");
        const char *first = id ? rpc_args_text(listed, id) : NULL;
        if (!json_is_string(original) || (first && strcmp(first, host) != 0))
            continue;
        json_object_set_new(listed, id, json_string(host));
        json_object_set_new(details, "host", json_string(host));
        snprintf(buffer, sizeof buffer, "host %s: %s", host, json_string_value(original));
        json_auto_t *text = rpc_json_text(buffer);
        append(status, text, details);
    }
}

void
alarm_merge(json_t *status, const json_t *reports)
{
    json_auto_t *listed = json_object();
    json_t *own = json_object_get(status, "alarm_details"), *report;
    /* The reporter is part of an ID, in which a missing one is hashed as "-". */
    const char *host = text_or_dash(json_str(status, "host"));
    for (size_t i = 0; i < json_array_size(own); i++) {
        json_t *details = identified(host, alarm_details(status, i));
        json_object_set_new(listed, rpc_args_text(details, "id"), json_string(host));
        json_object_set_new(details, "local", json_boolean(alarm_is_local(details)));
        json_array_set_new(own, i, details);
    }
    json_object_foreach((json_t *)reports, host, report)
        merge_report(status, listed, host, report);
}
