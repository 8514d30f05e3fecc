/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The handlers of alarm.list, .ack, .show, .set and .test. */
#include "daemon/alarms/private.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/peers/gossip.h"
#include "daemon/settings/proofs.h"
#include "daemon/settings/settings.h"
#include "daemon/state/alarms_seen.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define LIST_MAX 1000
#define COMMENT_MAX 500

/* An alarm.test in progress: one attempt for each configured channel. */
struct trial {
    struct rpc_request *request;
    struct agent *agent;
    json_t *result;
    json_t *settings; /* those that are tested */
    unsigned open;    /* attempts in progress, and one more while on_test() starts them */
    struct attempt {
        struct trial *trial;
        json_t *outcome; /* in the result */
    } attempts[CHANNEL_COUNT];
};

static json_t *
list_item(const struct alarms *alarms, const json_t *alarm)
{
    static const char *const keys[] = { "id",   "text",     "hosts",  "since_ms",
                                        "kind", "subjects", "values", NULL };
    json_t *item = json_object();
    for (const char *const *key = keys; *key; key++)
        json_object_set(item, *key, json_object_get(alarm, *key));

    const json_t *ack = settings_get(alarms->agent->settings, ALARM_ACKS, json_str(alarm, "id"));
    if (ack && !alarm_is_worse(alarm, ack))
        json_object_set_new(item, "acknowledged",
                            json_pack("{s:s, s:I, s:s}", "user", json_str(ack, "user"), "time_ms",
                                      json_number(ack, "time_ms"), "comment",
                                      json_str(ack, "comment")));

    return alarm_annotate(item);
}

static void
on_list(struct rpc_request *request, json_t *args, void *data)
{
    struct alarms *alarms = data;
    json_t *list = json_array();
    json_t *alarm;
    const char *id;
    (void)args;

    json_object_foreach(alarms->seen, id, alarm) {
        json_t *hosts = json_object_get(alarm, "hosts");
        if (json_array_size(hosts) && json_array_size(list) < LIST_MAX)
            json_array_append_new(list, list_item(alarms, alarm));
    }

    rpc_request_result(request, json_pack("{s:o, s:o}", "alarms", list, "unreachable",
                                          gossip_unreachable(alarms->agent->gossip)));
}

/* Adds the active alarms whose ID or kind is 'word' to 'chosen'; returns whether there are any. */
static bool
choose(const struct alarms *alarms, const char *word, json_t *chosen)
{
    bool found = false;
    const char *id;
    json_t *alarm;

    json_object_foreach(alarms->seen, id, alarm)
        if (json_array_size(json_object_get(alarm, "hosts")) &&
            (strcmp(id, word) == 0 || json_says(alarm, "kind", word)))
            found |= !json_object_set(chosen, id, alarm);
    return found;
}

static bool
is_comment(const char *text)
{
    for (const char *at = text; *at; at++)
        if ((unsigned char)*at < ' ' || *at == '\x7f')
            return false;
    return strlen(text) <= COMMENT_MAX;
}

static void
on_ack(struct rpc_request *request, json_t *args, void *data)
{
    struct alarms *alarms = data;
    json_auto_t *chosen = json_object(), *list = json_array();
    json_t *word, *alarm;
    const char *id;
    size_t i;

    if (!is_comment(json_str(args, "comment"))) {
        rpc_request_error(request, -EINVAL, "a comment is one line of at most %d bytes",
                          COMMENT_MAX);
        return;
    }

    json_array_foreach(json_object_get(args, "alarms"), i, word) {
        const char *text = text_or_dash(json_string_value(word));
        if (choose(alarms, text, chosen))
            continue;
        rpc_request_error(request, -ENOENT, "there is no active alarm %.64s; see botella alarm ls",
                          text);
        return;
    }

    json_object_foreach(chosen, id, alarm) {
        json_auto_t *ack = json_pack("{s:o, s:I, s:s, s:o}", "user",
                                     rpc_json_text(rpc_request_peer(request)->user), "time_ms",
                                     (json_int_t)(clock_wall_ns() / (int64_t)NS_PER_MS), "comment",
                                     json_str(args, "comment"), "hosts",
                                     json_deep_copy(json_object_get(alarm, "hosts")));
        alarm_keep_extent(alarm, ack);
        if (alarm_is_notice(alarm))
            json_object_set_new(ack, "notice", json_true());

        int error = settings_set(alarms->agent->settings, ALARM_ACKS, id,
                                 json_flag(args, "undo") ? NULL : json_incref(ack));
        if (error) {
            rpc_request_error(request, error, "cannot store it: %s", settings_strerror(error));
            return;
        }

        if (json_array_size(list) < API_ITEMS_MAX)
            json_array_append_new(list, list_item(alarms, alarm));
    }

    rpc_request_result(request, json_pack("{s:O}", "alarms", list));
}

void
alarms_drop_acks(struct alarms *alarms, const json_t *away)
{
    json_auto_t *acks = settings_list(alarms->agent->settings, ALARM_ACKS);
    const char *id;
    json_t *ack, *host;
    size_t i;

    json_object_foreach(acks, id, ack) {
        bool may_last = json_object_get(alarms->seen, id);
        json_array_foreach(json_object_get(ack, "hosts"), i, host)
            may_last |= json_object_get(away, json_string_value(host)) != NULL;

        if (!may_last || alarm_is_worse(json_object_get(alarms->seen, id), ack))
            (void)!settings_note(alarms->agent->settings, ALARM_ACKS, id, NULL);
    }
}

static void
on_show(struct rpc_request *request, json_t *args, void *data)
{
    const struct alarms *alarms = data;
    (void)args;
    rpc_request_result(request, json_pack("{s:o, s:s?}", "settings",
                                          form_values(&alarms_form, alarms->agent), "sender",
                                          alarms->sender[0] ? alarms->sender : NULL));
}

static void
on_set(struct rpc_request *request, json_t *args, void *data)
{
    struct alarms *alarms = data;
    struct target_error why;
    int error = form_change(&alarms_form, alarms->agent, json_object_get(args, "settings"), &why);
    if (error)
        rpc_request_error(request, error, "%s", why.text);
    else
        on_show(request, args, data);
}

static void
release(struct trial *trial)
{
    if (--trial->open)
        return;

    proofs_note(trial->agent, "notify", "last",
                json_pack("{s:b, s:o}", "ok", !json_object_get(trial->result, "incomplete"),
                          "settings", trial->settings));
    rpc_request_result(trial->request, trial->result);
    free(trial);
}

static void
on_tried(void *data, const struct rpc_answer *answer)
{
    struct attempt *attempt = data;
    json_object_set_new(attempt->outcome, "ok", json_boolean(!answer->error));
    if (answer->error) {
        json_object_set_new(attempt->outcome, "error", rpc_json_text(answer->message));
        api_set_incomplete(attempt->trial->result, -EIO, "not every test message was sent");
    }
    release(attempt->trial);
}

static void
try_channel(struct alarms *alarms, struct trial *trial, enum alarm_channel channel)
{
    struct attempt *attempt = &trial->attempts[channel];
    json_t *notices = json_pack("[{s:s, s:s, s:s, s:[s], s:I}]", "id", "test", "state", "test",
                                "text", "this is a test of alarm notifications", "hosts",
                                alarms->agent->host.name, "time_ms",
                                (json_int_t)(clock_wall_ns() / (int64_t)NS_PER_MS));

    *attempt = (struct attempt){
        .trial = trial,
        .outcome = json_pack("{s:s}", "channel", alarms_channel_name(channel)),
    };
    json_array_append_new(json_object_get(trial->result, "channels"), attempt->outcome);
    trial->open++;
    alarms_send(alarms, channel, notices, on_tried, attempt);
}

static void
on_test(struct rpc_request *request, json_t *args, void *data)
{
    struct alarms *alarms = data;
    (void)args;

    if (!alarms_is_configured(alarms, CHANNEL_EVENT)) {
        rpc_request_error(request, BOT_ECONFIG,
                          "no notification is configured; see botella alarm set --help");
        return;
    }

    struct trial *trial = malloc(sizeof *trial);
    if (!trial) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }

    *trial = (struct trial){
        .request = request,
        .agent = alarms->agent,
        .settings = form_values(&alarms_form, alarms->agent),
        .result = json_pack("{s:s, s:[]}", "host", alarms->agent->host.name, "channels"),
        .open = 1,
    };

    for (unsigned channel = CHANNEL_SYSLOG; channel < CHANNEL_COUNT; channel++)
        if (alarms_is_configured(alarms, channel))
            try_channel(alarms, trial, channel);
    release(trial);
}

int
alarms_add_verbs(struct alarms *alarms)
{
    static const struct {
        const char *call;
        rpc_handler *handler;
    } verbs[] = {
        { "alarm.list", on_list }, { "alarm.ack", on_ack },   { "alarm.show", on_show },
        { "alarm.set", on_set },   { "alarm.test", on_test },
    };

    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
        int error = rpc_verbs_add(alarms->agent->verbs, verbs[i].call, verbs[i].handler, alarms);
        if (error)
            return error;
    }
    return 0;
}
