/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The alarm settings, the election of the sender, and the delivery of notices with retries. */
#include "daemon/alarms/private.h"

#include "backup/jobs/settings.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/quantity.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/writer.h"
#include "daemon/alarms/syslog_url.h"
#include "daemon/alarms/told.h"
#include "daemon/inventory/inventory.h"
#include "daemon/peers/gossip.h"
#include "daemon/settings/settings.h"
#include "daemon/settings/stored_login.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define STATE_SECTION "alarm-state"
#define WAIT_FOR_HOSTS_MS 20000
#define WAIT_FOR_STATE_MS 2000
#define SETTLE_MS 3000 /* later versions of an adopted state may still be on their way */
#define TAKEOVER_MS 8000
#define DELAY_MAX_MS 3600000
#define RETRY_MIN_MS 2000
#define RETRY_MAX_MS 60000
#define DEFERRED_ATTEMPTS 11 /* the pauses double, and add up to 68 minutes */
#define DEFERRED_NOTICES 100
#define SEND_MS 90000
/* Summands of a rank.  Among equals the sender stays, as a handover can repeat a notice. */
enum { RANK_ANY = 1, RANK_SENDER = 1, RANK_LISTED = 2, RANK_MANAGER = 4 };
_Static_assert(1U << CHANNEL_COUNT <= TOLD_IN_DOUBT, "a channel has the bit of TOLD_IN_DOUBT");

static const struct {
    const char *name, *key;
} channels[CHANNEL_COUNT] = {
    [CHANNEL_SYSLOG] = { "syslog", "syslog" },
    [CHANNEL_MAIL] = { "mail", "mail-to" },
    [CHANNEL_HOOK] = { "hook", "hook" },
};

static int
check_syslog(const char *key, const char *text, struct target_error *why)
{
    if (strcmp(text, "local") == 0 || syslog_url_parse(text, &(struct syslog_url){ 0 }))
        return 0;
    return target_fail(why, BOT_ECONFIG, "%s must be local, udp://HOST[:PORT] or tcp://HOST[:PORT]",
                       key);
}

static int
check_duration(const char *key, const char *text, struct target_error *why)
{
    uint64_t ms;
    if (text_time(text, &ms) == 0 && ms >= 1000 && ms <= DELAY_MAX_MS)
        return 0;
    return target_fail(why, BOT_ECONFIG, "%s must be a duration from 1s to 1h", key);
}

static int
check_limit(const char *key, const char *text, struct target_error *why)
{
    if (strcmp(text, "off") == 0)
        return 0;

    bool is_age = strcmp(key, "snapshot-age") == 0;
    bool has_unit = *quantity_unit(text);
    if (has_unit) {
        uint64_t value = 0;
        int error = is_age ? text_time(text, &value) : text_size(text, &value);
        if (!error && value)
            return 0;
    }

    return target_fail(why, BOT_ECONFIG, "%s must be %s, or off", key,
                       is_age ? "a duration such as 14d" : "a size such as 100G");
}

static const struct form_field fields[] = {
    { "syslog", check_syslog },
    { "mail-to", job_setting_check },
    { "mail-from", job_setting_check },
    { "mail-server", job_setting_check, "smtp://localhost" },
    { "mail-credentials", form_check_login },
    { "hook", form_check_path },
    { "hook-timeout", check_duration, "30s" },
    { "delay", check_duration, "10s" },
    { "hosts", job_setting_check },
    { "snapshot-age", check_limit, "30d" },
    { "snapshot-size", check_limit, "100G" },
    { 0 },
};

const struct form alarms_form = { "alarms", fields };

static uint64_t
duration_ms(const struct alarms *alarms, const char *key)
{
    uint64_t ms = 0;
    return text_time(form_text(&alarms_form, alarms->agent, key), &ms) ? 0 : ms;
}

const char *
alarms_channel_name(enum alarm_channel channel)
{
    return channels[channel].name;
}

bool
alarms_is_configured(const struct alarms *alarms, enum alarm_channel channel)
{
    for (unsigned i = CHANNEL_SYSLOG; i < CHANNEL_COUNT; i++)
        if ((channel == i || channel == CHANNEL_EVENT) &&
            form_text(&alarms_form, alarms->agent, channels[i].key))
            return true;
    return false;
}

/* --- delivery --------------------------------------------------------------------------------- */

/* 'settings' and 'notices' are taken over. */
static void
send_with(struct alarms *alarms, enum alarm_channel channel, json_t *settings, json_t *notices,
          run_done *done, void *data)
{
    assert(channel < CHANNEL_COUNT);

    const struct agent *agent = alarms->agent;
    stored_login_resolve(agent, settings, "mail-credentials");

    uint64_t hooks_ms = json_array_size(notices) * duration_ms(alarms, "hook-timeout");
    json_auto_t *input = json_pack("{s:s, s:o, s:s, s:s, s:o}", "channel", channels[channel].name,
                                   "settings", settings, "cluster", agent->host.roster->cluster,
                                   "host", agent->host.name, "notices", notices);
    const struct run_config config = {
        .arg = data,
        .done = done,
        .idle_ms = SEND_MS + (channel == CHANNEL_HOOK ? hooks_ms : 0),
        .process = { HELPER_NOTIFY, .args = input },
    };
    run_start(&alarms->runner, &config);
}

void
alarms_send(struct alarms *alarms, enum alarm_channel channel, json_t *notices, run_done *done,
            void *data)
{
    send_with(alarms, channel, form_values(&alarms_form, alarms->agent), notices, done, data);
}

/* An address that is waiting also gets the later notices, so its last mail has the latest state. */
static void
defer(struct alarms *alarms, const json_t *addresses, json_t *sent)
{
    const char *address;
    json_t *item;
    size_t i;

    json_array_foreach(addresses, i, item)
        if (!json_object_get(alarms->deferred, json_string_value(item)))
            json_object_set_new(alarms->deferred, json_string_value(item),
                                json_pack("{s:[], s:I}", "notices", "due_ms",
                                          (json_int_t)clock_now_ms() + RETRY_MIN_MS));

    json_object_foreach(alarms->deferred, address, item) {
        json_t *notices = json_object_get(item, "notices");
        json_array_extend(notices, sent);
        while (json_array_size(notices) > DEFERRED_NOTICES)
            json_array_remove(notices, 0);
    }
}

static void
on_retried(void *data, const struct rpc_answer *outcome)
{
    struct alarms *alarms = data;
    json_t *item = json_object_get(alarms->deferred, alarms->retried);
    json_int_t attempts = json_number(item, "attempts") + 1;
    alarms->routes[CHANNEL_MAIL].busy = false;

    json_object_set_new(item, "attempts", json_integer(attempts));
    json_object_set_new(item, "due_ms",
                        json_integer((json_int_t)clock_now_ms() + (RETRY_MIN_MS << attempts)));

    if (outcome->error && attempts < DEFERRED_ATTEMPTS)
        return;
    if (outcome->error)
        log_warn("alarm notification: giving up on %s: %s", alarms->retried, outcome->message);
    json_object_del(alarms->deferred, alarms->retried);
}

static void
retry_deferred(struct alarms *alarms)
{
    if (alarms->routes[CHANNEL_MAIL].busy)
        return;

    const char *address;
    json_t *item;
    json_object_foreach(alarms->deferred, address, item)
        if ((uint64_t)json_number(item, "due_ms") <= clock_now_ms())
            break;
    if (!address) /* none is due */
        return;

    text_copy(alarms->retried, address);
    if (!job_has_word(form_text(&alarms_form, alarms->agent, "mail-to"), address)) {
        json_object_del(alarms->deferred, alarms->retried);
        return;
    }

    json_t *settings = form_values(&alarms_form, alarms->agent);
    json_t *notices = json_object_get(json_object_get(alarms->deferred, address), "notices");
    json_object_set_new(settings, "mail-to", json_string(address));
    alarms->routes[CHANNEL_MAIL].busy = true;
    send_with(alarms, CHANNEL_MAIL, settings, json_incref(notices), on_retried, alarms);
}

/* The file is empty while the settings have the state. */
static void
save_file(struct alarms *alarms)
{
    json_auto_t *state = alarms->adopted ? json_object() : json_incref(alarms->told);
    if (!alarms->rank || json_equal(state, alarms->filed))
        return;

    CLEANUP_FREE char *text = json_dumps(state, JSON_COMPACT);
    if (writer_replace(alarms->path, text, 0600, WRITER_SYNCED))
        return;

    json_decref(alarms->filed);
    alarms->filed = json_deep_copy(state);
}

/* After a failure the state in memory counts, and the next tick tries again. */
static void
save(struct alarms *alarms)
{
    save_file(alarms);
    if (!alarms->adopted)
        return;

    struct settings *settings = alarms->agent->settings;
    const char *self = alarms->agent->host.name;
    json_auto_t *states = settings_list(settings, STATE_SECTION);
    if (!states)
        return;

    json_t *stored = json_object_get(states, self);
    bool has_changed = stored ? !json_equal(stored, alarms->told)
                              : json_object_size(alarms->told) > 0;
    if (has_changed) {
        if (settings_note(settings, STATE_SECTION, self, json_incref(alarms->told)))
            return;
    }

    /* Our stored state now includes those of earlier senders, so theirs can be deleted. */
    const char *host;
    json_t *state;
    json_object_foreach(states, host, state) {
        bool has_settled = clock_now_ms() - alarms->taken_ms >= SETTLE_MS;
        bool is_adopted = json_equal(state, json_object_get(alarms->taken, host));
        if (strcmp(host, self) == 0 || !has_settled || !is_adopted)
            continue;
        if (settings_retire(settings, STATE_SECTION, host))
            return;
    }
}

static void
on_sent(void *data, const struct rpc_answer *outcome)
{
    struct alarm_route *route = data;
    const char *error = outcome->error ? outcome->message : NULL;
    const json_t *notice;
    size_t i;

    bool is_mailed = json_flag(outcome->result, "final");
    if (is_mailed)
        defer(route->alarms, json_object_get(outcome->result, "deferred"),
              json_object_get(outcome->result, "sent"));

    /* One wrong address must not delay the mail of the others. */
    if (error && is_mailed) {
        log_warn("alarm notification: %s", error);
        error = NULL;
    }

    json_array_foreach(json_object_get(outcome->result, "sent"), i, notice)
        told_confirm(route->alarms->told, 1u << route->channel, notice);

    snprintf(route->error, sizeof route->error, "%s", error ? error : "");
    route->backoff_ms = error ? MAX_OF(route->backoff_ms * 2, (uint64_t)RETRY_MIN_MS) : 0;
    route->backoff_ms = MIN_OF(route->backoff_ms, (uint64_t)RETRY_MAX_MS);
    route->retry_ms = clock_now_ms() + route->backoff_ms;
    route->busy = false;

    save(route->alarms);
}

static json_t *
pending_notices(const struct alarms *alarms, enum alarm_channel channel)
{
    return told_pending(alarms->told, 1u << channel, clock_wall_ns() / (int64_t)NS_PER_MS);
}

static void
tell_events(struct alarms *alarms)
{
    json_t *notices = pending_notices(alarms, CHANNEL_EVENT);
    json_t *notice;
    size_t i;

    json_array_foreach(notices, i, notice) {
        bool raised = json_says(notice, "state", "raised");
        agent_event(alarms->agent, raised ? EVENT_ALARM_RAISED : EVENT_ALARM_CLEARED,
                    notice_values("alarm", json_str(notice, "id"), "alarm_kind",
                                  rpc_args_text(notice, "kind"), "message",
                                  json_text(notice, "text")));
        told_confirm(alarms->told, 1u << CHANNEL_EVENT, notice);
    }
    json_decref(notices);
}

static void
deliver(struct alarms *alarms, struct alarm_route *route)
{
    if (route->busy)
        return;

    json_t *notices = NULL;
    if (alarms_is_configured(alarms, route->channel))
        notices = pending_notices(alarms, route->channel);
    if (!json_array_size(notices))
        route->error[0] = '\0';
    if (!json_array_size(notices) || clock_now_ms() < route->retry_ms) {
        json_decref(notices);
        return;
    }

    route->busy = true;
    alarms_send(alarms, route->channel, notices, on_sent, route);
}

/* --- the sender ------------------------------------------------------------------------------- */

/* Only a host that sees all zones is given the state. */
static bool
is_manager(const struct agent *agent)
{
    return settings_may_receive(agent->settings, agent->host.name, STATE_SECTION, agent->host.name);
}

/* A host offers to send once it has the others' state, and has watched for the delay. */
static void
update_rank(struct alarms *alarms, const struct alarm_time *time)
{
    struct agent *agent = alarms->agent;
    uint64_t now_ms = (uint64_t)time->now_ms;

    if (!alarms->ready_ms) {
        json_auto_t *unreachable = gossip_unreachable(agent->gossip);
        bool has_waited = now_ms > agent->started_ms + WAIT_FOR_HOSTS_MS;
        if (unreachable && (!json_array_size(unreachable) || has_waited))
            alarms->ready_ms = now_ms;
    }

    uint64_t wait_ms = MAX_OF((uint64_t)time->delay_ms, (uint64_t)WAIT_FOR_STATE_MS);
    if (!alarms->rank && (!alarms->ready_ms || now_ms < alarms->ready_ms + wait_ms))
        return;

    /* It can now tell which of the alarms that it had raised before a restart have cleared. */
    if (!alarms->rank)
        told_adopt(alarms->told, alarms->filed);

    int before = alarms->rank;
    alarms->rank = RANK_ANY;
    if (job_has_word(form_text(&alarms_form, agent, "hosts"), agent->host.name))
        alarms->rank += RANK_LISTED;
    if (strcmp(alarms->sender, agent->host.name) == 0)
        alarms->rank += RANK_SENDER;
    if (is_manager(agent))
        alarms->rank += RANK_MANAGER;

    if (alarms->rank != before)
        (void)inventory_table(agent->inventory); /* sends the report */
}

/* A sender that is only slow must not be replaced: two senders repeat each other. */
static void
elect(struct alarms *alarms, const struct inventory_table *table)
{
    const struct inventory_host *sender = inventory_table_host(table, alarms->sender);
    long long best = 0;
    if (sender && !sender->reachable && clock_now_ms() - alarms->sender_seen_ms < TAKEOVER_MS)
        return;

    alarms->sender_seen_ms = clock_now_ms();
    alarms->sender[0] = '\0';
    if (!alarms->agent->host.self) {
        text_copy(alarms->sender, alarms->agent->host.name); /* no other host hears it */
        return;
    }

    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        if (host->reachable && host->reported.notifier > best) {
            best = host->reported.notifier;
            text_copy(alarms->sender, host->name);
        }
    }
}

/* Each stored state is adopted once, or one that cannot be deleted would repeat its notices. */
static void
adopt(struct alarms *alarms)
{
    json_t *states = settings_list(alarms->agent->settings, STATE_SECTION);
    json_t *state;
    const char *host;

    json_object_foreach(states, host, state) {
        bool is_own = strcmp(host, alarms->agent->host.name) == 0;
        bool is_new = is_own ? !alarms->adopted
                             : !json_equal(state, json_object_get(alarms->taken, host));
        if (is_new) {
            told_adopt(alarms->told, state);
            alarms->taken_ms = clock_now_ms();
        }
    }

    json_decref(alarms->taken);
    alarms->taken = states;
    alarms->adopted = true;
}

/* A removed host sees every other host as silent, so it tells only of its removal. */
static json_t *
report_of_removal(void)
{
    json_t *report = json_pack("{s:[], s:[]}", "alarms", "alarm_details");
    alarm_raise(report, ALARM_HOST_REMOVED, NULL);
    return report;
}

/* Updates alarms->seen from the hosts' reports, and adds the hosts that have none to 'away'. */
static void
observe(struct alarms *alarms, const struct inventory_table *table, json_t *away,
        const struct alarm_time *time)
{
    const struct roster *roster = alarms->agent->host.roster;
    json_t *reports = json_object();

    if (!alarms->agent->host.self)
        json_object_set_new(reports, alarms->agent->host.name, report_of_removal());

    for (unsigned i = 0; alarms->agent->host.self && i < roster->host_count; i++) {
        const char *name = roster->hosts[i].name;
        const struct inventory_host *host = inventory_table_host(table, name);
        json_t *texts = host && host->reachable ? host->reported.alarms : NULL;
        if (json_is_array(texts)) /* a botellad that has just started knows none yet */
            json_object_set(reports, name, host->report);
        else
            json_object_set_new(away, name, json_true());
    }

    alarms_observe(alarms->seen, reports, time);
    json_decref(reports);
}

/* Remembers what another sender may be raising, and makes up for it after a takeover.  The copy
 * shares its alarms with alarms->seen, so it follows them until they end. */
static void
witness(struct alarms *alarms, const struct inventory_table *table, const struct told_input *input)
{
    const struct inventory_host *sender = inventory_table_host(table, alarms->sender);

    if (input->may_raise && alarms->witnessed) {
        struct told_input earlier = *input;
        earlier.seen = alarms->witnessed;
        told_recall(alarms->told, &earlier);
        json_decrefp(&alarms->witnessed);
    } else if (!input->may_raise && sender && sender->reachable) {
        json_decref(alarms->witnessed);
        alarms->witnessed = json_copy(alarms->seen);
    }
}

/* A host that may not store the state sends only while no other can; it clears what it raised. */
void
alarms_tick(struct alarms *alarms, const struct inventory_table *table)
{
    json_t *away = json_object();
    struct told_input input = {
        .seen = alarms->seen,
        .away = away,
        .time = { .now_ms = (int64_t)clock_now_ms(),
                  .wall_ms = clock_wall_ns() / (int64_t)NS_PER_MS,
                  .delay_ms = (int64_t)duration_ms(alarms, "delay") },
    };

    observe(alarms, table, away, &input.time);
    elect(alarms, table);
    update_rank(alarms, &input.time);
    input.may_raise = strcmp(alarms->sender, alarms->agent->host.name) == 0;

    if (input.may_raise && is_manager(alarms->agent)) {
        adopt(alarms);
        alarms_drop_acks(alarms, away);
    } else if (alarms->adopted) {
        json_object_clear(alarms->told);
        json_object_clear(alarms->taken);
        alarms->adopted = false;
    }
    witness(alarms, table, &input);

    for (unsigned channel = 0; channel < CHANNEL_COUNT; channel++)
        input.channels |= (unsigned)alarms_is_configured(alarms, channel) << channel;
    if (input.channels)
        told_step(alarms->told, &input);
    else
        json_object_clear(alarms->told);

    tell_events(alarms);
    for (unsigned channel = CHANNEL_SYSLOG; channel < CHANNEL_COUNT; channel++)
        deliver(alarms, &alarms->routes[channel]);
    retry_deferred(alarms);

    save(alarms);
    json_decref(away);
}
