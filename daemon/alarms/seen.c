/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/alarms/seen.h"

#include "base/subject.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/siphash.h"
#include "base/table.h"

#include <stdio.h>
#include <string.h>

#define TEXT_SIZE 400
#define CLAUSE_WORDS_MIN 4

static bool
is_local(const char *text)
{
    return strstr(text, "this host");
}

/* A name may be a number. */
static bool
precedes_name(const char *word)
{
    static const char *const words[] = { "guest", "guests", "host", "volume", "job", "zone" };
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (strcmp(word, words[i]) == 0)
            return true;
    return false;
}

static bool
is_number(const char *word)
{
    return *word >= '0' && *word <= '9' && !word[strspn(word, "0123456789.,:-%")];
}

void
alarm_id(const char *host, const char *text, char ret_id[ALARM_ID_SIZE])
{
    static const uint8_t key[16];
    char words[TEXT_SIZE], identity[TEXT_SIZE + 80], *rest = NULL;
    const char *previous = "";
    bool is_unit = false;
    unsigned count = 0;
    /* What a host says of another depends on whether it has heard it since its own start. */
    const char *unheard = strstr(text, " is not heard on the network");
    snprintf(words, sizeof words, "%.*s%s", unheard ? (int)(unheard - text) : TEXT_SIZE, text,
             unheard ? " is silent on the network" : "");
    int used = snprintf(identity, sizeof identity, "%.63s", is_local(text) ? host : "");
    for (char *word = strtok_r(words, " ", &rest); word; word = strtok_r(NULL, " ", &rest)) {
        char *last = word + strlen(word) - 1;
        bool ends = ++count >= CLAUSE_WORDS_MIN && (*last == ':' || *last == ';');
        if (ends)
            *last = '\0';
        bool is_quantity = is_number(word) && !precedes_name(previous);
        if (!is_quantity && !is_unit)
            used += snprintf(identity + used, sizeof identity - (size_t)used, " %s", word);
        if (ends)
            break;
        is_unit = is_quantity;
        previous = word;
    }
    snprintf(ret_id, ALARM_ID_SIZE, "%016llx",
             (unsigned long long)siphash24(key, identity, (size_t)used));
}

static void
observe(json_t *seen, const char *host, const char *text, json_t *subjects,
        const struct alarm_time *time)
{
    char id[ALARM_ID_SIZE], shown[TEXT_SIZE];
    alarm_id(host, text, id);
    json_t *alarm = json_object_get(seen, id);
    if (!alarm) {
        alarm = json_pack("{s:s, s:[], s:s*, s:I, s:I}", "id", id, "hosts", "host",
                          is_local(text) ? host : NULL, "since_ms", (json_int_t)time->wall_ms,
                          "first_ms", (json_int_t)time->now_ms);
        if (json_object_set_new(seen, id, alarm))
            return;
    }
    json_t *hosts = json_object_get(alarm, "hosts");
    const char *last = json_string_value(json_array_get(hosts, json_array_size(hosts) - 1));
    /* The text and its subjects come from one host; an older one has no subjects. */
    if (!last || (subjects && !json_array_size(json_object_get(alarm, "subjects")))) {
        json_object_set_new(alarm, "subjects", subjects ? json_incref(subjects) : json_array());
        if (is_local(text))
            snprintf(shown, sizeof shown, "host %s: %s", host, text);
        else
            snprintf(shown, sizeof shown, "%s", text);
        json_object_set_new(alarm, "text", rpc_json_text(shown));
        json_object_set_new(alarm, "last_ms", json_integer(time->now_ms));
    }
    if (!last || strcmp(last, host) != 0)
        json_array_append_new(hosts, json_string(host));
}

void
alarms_observe(json_t *seen, const json_t *reports, const struct alarm_time *time)
{
    json_t *alarm, *report, *text;
    const char *id, *host;
    void *next;
    size_t i;
    json_object_foreach(seen, id, alarm)
        json_object_set_new(alarm, "hosts", json_array());
    json_object_foreach((json_t *)reports, host, report)
        json_array_foreach(json_object_get(report, "alarms"), i, text)
            if (json_is_string(text))
                observe(seen, host, json_string_value(text), alarm_subjects(report, i), time);
    json_object_foreach_safe(seen, next, id, alarm)
        if (!json_array_size(json_object_get(alarm, "hosts")) &&
            time->now_ms - json_number(alarm, "last_ms") >= time->delay_ms)
            json_object_del(seen, id);
}
