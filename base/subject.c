/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/subject.h"

#include "base/rpc.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define TEXT_SIZE 700
#define WITH_SUBJECTS_MAX 1000 /* alarms; a message holds 1 MiB */

json_t *
subject_host(const char *name)
{
    return json_pack("{s:s}", "host", name);
}

json_t *
subject_zone(const char *name)
{
    return json_pack("{s:s}", "zone", name);
}

json_t *
subject_volume(const char *uuid)
{
    return json_pack("{s:s?}", "volume_uuid", uuid);
}

json_t *
subject_guest(const char *uuid, const char *volume_uuid, const char *name)
{
    return json_pack("{s:o, s:s?, s:s?}", "guest", rpc_json_text(name), "guest_uuid", uuid,
                     "volume_uuid", volume_uuid);
}

static bool
is_same(const json_t *a, const json_t *b, const char *key)
{
    return json_equal(json_object_get(a, key), json_object_get(b, key));
}

bool
subject_selects(const json_t *subject, const json_t *record)
{
    const char *uuid = rpc_args_text(subject, "guest_uuid");
    const char *wanted = uuid ? uuid : rpc_args_text(subject, "guest");
    const char *recorded = rpc_args_text(record, "guest_uuid");
    bool has_uuid = wanted && recorded && strcasecmp(wanted, recorded) == 0;
    if (!uuid || !json_object_get(record, "guest_uuid"))
        return has_uuid || is_same(subject, record, "guest");
    if (!json_object_get(subject, "uuid_shared") && !json_object_get(record, "uuid_shared"))
        return has_uuid;
    return has_uuid && is_same(subject, record, "guest") &&
           (!rpc_args_text(record, "volume_uuid") || is_same(subject, record, "volume_uuid"));
}

static json_t *
array_at(json_t *object, const char *key)
{
    if (!json_is_array(json_object_get(object, key)))
        json_object_set_new(object, key, json_array());
    return json_object_get(object, key);
}

static void
append(json_t *status, json_t *text, json_t *subjects)
{
    json_t *texts = array_at(status, "alarms"), *all = array_at(status, "alarm_subjects");
    size_t index = json_array_size(texts);
    if (json_array_append(texts, text))
        return;
    while (json_array_size(all) <= index)
        if (json_array_append_new(all, json_array()))
            return;
    if (subjects && index < WITH_SUBJECTS_MAX)
        json_array_set(all, index, subjects);
}

void
alarm_add(json_t *status, json_t *subjects, const char *format, ...)
{
    char buffer[TEXT_SIZE];
    va_list list;
    va_start(list, format);
    vsnprintf(buffer, sizeof buffer, format, list);
    va_end(list);
    json_t *text = rpc_json_text(buffer);
    if (json_is_object(subjects))
        subjects = json_pack("[o]", subjects);
    append(status, text, subjects);
    json_decref(text);
    json_decref(subjects);
}

json_t *
alarm_subjects(const json_t *status, size_t index)
{
    json_t *subjects = json_array_get(json_object_get(status, "alarm_subjects"), index);
    return json_array_size(subjects) ? subjects : NULL;
}

void
alarm_add_all(json_t *status, const json_t *from)
{
    json_t *text;
    size_t i;
    json_array_foreach(json_object_get(from, "alarms"), i, text)
        append(status, text, alarm_subjects(from, i));
}

void
alarm_keep_if(json_t *status, bool (*test)(const void *arg, const json_t *subjects),
              const void *arg)
{
    json_t *kept = json_pack("{s:[], s:[]}", "alarms", "alarm_subjects"), *text;
    size_t i;
    json_array_foreach(json_object_get(status, "alarms"), i, text)
        if (test(arg, alarm_subjects(status, i)))
            append(kept, text, alarm_subjects(status, i));
    if (json_object_update_new(status, kept))
        json_object_clear(status);
}
