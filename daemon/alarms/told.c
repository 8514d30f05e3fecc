/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/alarms/told.h"

#include "api/conform.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"

#include <string.h>

#define SKEW_MAX_MS 2000 /* between the times for which two hosts see the same alarm */

static unsigned
bits(const json_t *entry, const char *key)
{
    return (unsigned)json_number(entry, key);
}

static void
set_bits(json_t *entry, const char *key, unsigned value)
{
    json_object_set_new(entry, key, json_integer(value));
}

static bool
has_cleared(const json_t *entry)
{
    return json_object_get(entry, "cleared_ms");
}

static size_t
bytes_of(const json_t *json)
{
    return json_dumpb(json, NULL, 0, JSON_COMPACT);
}

/* Gives up cleared alarms that a failing channel has not been told of, if that makes room. */
static bool
make_room(json_t *state, size_t needed, size_t *used)
{
    const char *id;
    json_t *entry;
    void *next;
    json_object_foreach_safe(state, next, id, entry)
        if (*used + needed > TOLD_BYTES_MAX && has_cleared(entry) &&
            bits(entry, "cleared") & ~TOLD_IN_DOUBT) {
            json_object_del(state, id);
            *used = bytes_of(state);
        }
    return *used + needed <= TOLD_BYTES_MAX;
}

static void
link_entry(json_t *entry, const char *key, const json_t *alarm)
{
    json_object_set(entry, "kind", json_object_get(alarm, "kind"));
    if (!json_says(alarm, "id", key))
        json_object_set(entry, "alarm", json_object_get(alarm, "id"));
}

/* Returns the alarms of input->seen by the keys that they have, or will get, in 'state'. */
static json_t *
by_key(const json_t *state, const struct told_input *input)
{
    json_auto_t *linked = json_object(); /* { ID: KEY } */
    json_t *alarms = json_object();
    json_t *entry, *alarm;
    const char *id, *key;

    json_object_foreach((json_t *)state, key, entry)
        json_object_set_new(linked, rpc_args_text(entry, "alarm"), json_string(key));

    json_object_foreach((json_t *)input->seen, id, alarm) {
        const char *of_text = rpc_args_text(alarm, "text_id");
        entry = json_object_get(state, of_text);
        bool is_free = entry && !json_object_get(entry, "alarm");

        key = json_object_get(state, id) ? id : rpc_args_text(linked, id);
        if (!key)
            key = is_free && !json_object_get(alarms, of_text) ? of_text : id;
        json_object_set(alarms, key, alarm);
    }
    return alarms;
}

/* Follows a known alarm that has come back or got worse.  'used' is as for raise_alarm(). */
static void
update_entry(json_t *entry, const char *id, const json_t *alarm, size_t *used)
{
    /* A channel that may have been told of the clearing must be told of the alarm again. */
    if (has_cleared(entry)) {
        unsigned cleared = bits(entry, "cleared");
        unsigned maybe_told = cleared & TOLD_IN_DOUBT ? ~0u : cleared;
        set_bits(entry, "raised", bits(entry, "raised") & ~maybe_told);
        set_bits(entry, "cleared", 0);
        json_object_set(entry, "raised_ms", json_object_get(alarm, "since_ms"));
        json_object_del(entry, "cleared_ms");
    }
    if (!used)
        return;

    if (!json_object_get(entry, "kind") && *used < TOLD_BYTES_MAX) {
        *used -= bytes_of(entry);
        link_entry(entry, id, alarm);
        *used += bytes_of(entry);
    }

    if (alarm_is_worse(alarm, entry)) {
        *used -= bytes_of(entry);
        set_bits(entry, "raised", 0);
        alarm_keep_extent(alarm, entry);
        if (*used < TOLD_BYTES_MAX)
            json_object_set(entry, "text", json_object_get(alarm, "text"));
        *used += bytes_of(entry);
    }
}

/* Returns false if there is no room.  '*used' is the size of 'state'; NULL: there is no limit. */
static bool
raise_alarm(json_t *state, const char *id, const json_t *alarm, size_t *used)
{
    json_t *entry = json_object_get(state, id);
    if (entry) {
        update_entry(entry, id, alarm, used);
        return true;
    }

    /* A missing text is stored as "-". */
    entry = json_pack("{s:s, s:O, s:O*, s:I, s:i, s:i}", "text",
                      text_or_dash(json_str(alarm, "text")), "hosts",
                      json_object_get(alarm, "hosts"), "host", json_object_get(alarm, "host"),
                      "raised_ms", json_number(alarm, "since_ms"), "raised", 0, "cleared", 0);
    link_entry(entry, id, alarm);
    alarm_keep_extent(alarm, entry);

    if (used) {
        size_t needed = bytes_of(entry) + ALARM_ID_SIZE + 4;
        /* Notices that nobody acknowledges must leave room for what is broken now. */
        size_t reserve = alarm_is_notice(alarm) ? TOLD_BYTES_MAX / 2 : 0;
        if (!make_room(state, needed + reserve, used)) {
            json_decref(entry);
            return false;
        }
        *used += needed;
    }

    json_object_set_new(state, id, entry);
    return true;
}

/* Returns whether some did not fit. */
static bool
raise_due(json_t *state, json_t *alarms, const struct told_input *input)
{
    size_t used = bytes_of(state);
    bool overflow = false;
    const char *id;
    json_t *alarm;

    json_object_foreach(alarms, id, alarm)
        if (json_array_size(json_object_get(alarm, "hosts")) &&
            input->time.now_ms - json_number(alarm, "first_ms") >= input->time.delay_ms)
            overflow |= !raise_alarm(state, id, alarm, &used);

    if (overflow) {
        const struct notice_kind *kind = &alarm_kinds[ALARM_OVERFLOW];
        json_auto_t *no_values = json_object();
        conform_log_alarm(ALARM_OVERFLOW, no_values);
        alarm = notice_values("kind", kind->name, "text", kind->message, "hosts", json_array(),
                              "since_ms", input->time.wall_ms);
        raise_alarm(state, TOLD_OVERFLOW_ID, alarm, NULL);
        json_decref(alarm);
    }
    return overflow;
}

void
told_step(json_t *state, const struct told_input *input)
{
    const char *id;
    json_t *entry;
    void *next;

    json_auto_t *alarms = by_key(state, input);
    bool overflow = input->may_raise && raise_due(state, alarms, input);

    json_object_foreach_safe(state, next, id, entry) {
        bool stands = json_object_get(alarms, id) ||
                      json_object_get(input->away, json_str(entry, "host")) ||
                      (overflow && strcmp(id, TOLD_OVERFLOW_ID) == 0);
        if (!stands && !has_cleared(entry))
            json_object_set_new(entry, "cleared_ms", json_integer(input->time.wall_ms));
        if (has_cleared(entry) && !(input->channels & ~bits(entry, "cleared")))
            json_object_del(state, id);
    }
}

void
told_recall(json_t *state, const struct told_input *input)
{
    json_auto_t *alarms = by_key(state, input);
    int64_t least_ms = input->time.delay_ms -
                       MIN_OF(input->time.delay_ms / 4, (int64_t)SKEW_MAX_MS);
    size_t used = bytes_of(state);
    const char *id;
    json_t *alarm;

    json_object_foreach(alarms, id, alarm) {
        bool has_ended = !json_array_size(json_object_get(alarm, "hosts"));
        bool was_due = json_number(alarm, "last_ms") - json_number(alarm, "first_ms") >= least_ms;

        /* Without room, what is broken now matters more. */
        if (has_ended && was_due && !json_object_get(state, id))
            (void)raise_alarm(state, id, alarm, &used);
    }
}

static json_t *
notice_of(const char *id, const json_t *entry, const char *state, const char *time_key)
{
    /* A missing text is sent as "-", which told_confirm() expects. */
    return alarm_annotate(
        json_pack("{s:s, s:s, s:s, s:O?, s:I, s:s*}", "id", id, "state", state, "text",
                  text_or_dash(json_str(entry, "text")), "hosts", json_object_get(entry, "hosts"),
                  "time_ms", json_number(entry, time_key), "kind", rpc_args_text(entry, "kind")));
}

/* A time in the future does not hold the notice: the clock was set back. */
static bool
is_clearing_due(const json_t *entry, int64_t wall_ms)
{
    int64_t cleared_ms = json_number(entry, "cleared_ms");
    return has_cleared(entry) && (cleared_ms > wall_ms || cleared_ms <= wall_ms - TOLD_HOLD_MS);
}

json_t *
told_pending(const json_t *state, unsigned channel, int64_t wall_ms)
{
    json_t *notices = json_array();
    json_t *entry;
    const char *id;

    json_object_foreach((json_t *)state, id, entry) {
        if (!(bits(entry, "raised") & channel))
            json_array_append_new(notices, notice_of(id, entry, "raised", "raised_ms"));
        if (is_clearing_due(entry, wall_ms) && !(bits(entry, "cleared") & channel))
            json_array_append_new(notices, notice_of(id, entry, "cleared", "cleared_ms"));
    }
    return notices;
}

void
told_confirm(json_t *state, unsigned channel, const json_t *notice)
{
    json_t *entry = json_object_get(state, json_str(notice, "id"));
    /* The text that was shown differs if the alarm has got worse while the notice was sent. */
    bool is_current = json_says(notice, "text", text_or_dash(json_str(entry, "text")));

    if (json_says(notice, "state", "raised"))
        set_bits(entry, "raised", bits(entry, "raised") | (is_current ? channel : 0));
    else if (has_cleared(entry))
        set_bits(entry, "cleared", bits(entry, "cleared") | channel);
    else /* it came back while the notice was being sent */
        set_bits(entry, "raised", bits(entry, "raised") & ~channel);
}

void
told_adopt(json_t *state, const json_t *other)
{
    const char *id;
    json_t *theirs;
    json_object_foreach((json_t *)other, id, theirs) {
        json_t *ours = json_object_get(state, id);
        if (!ours && json_is_object(theirs)) {
            ours = json_deep_copy(theirs);
            json_object_set_new(state, id, ours);
        }

        /* That sender may have failed between telling of the clearing and recording it. */
        if (!has_cleared(theirs))
            set_bits(ours, "raised", bits(ours, "raised") | bits(theirs, "raised"));
        else if (has_cleared(ours))
            set_bits(ours, "cleared", bits(ours, "cleared") | TOLD_IN_DOUBT);
        else
            set_bits(ours, "raised", 0);
    }
}
