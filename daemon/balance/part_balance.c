/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for load balancing; on a zone's balancer, the periodic plan. */
#include "daemon/parts.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/subject.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/balance/private.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void
on_applied(void *data, const struct rpc_answer *answer)
{
    (void)data, (void)answer; /* it is in the list of tasks */
}

static void
on_advice(void *arg, int error, json_t *plans, json_t *layouts)
{
    struct balancer *balancer = arg;
    struct agent *agent = balancer->agent;
    json_t *plan = json_array_get(plans, 0);
    const char *zone = json_str(plan, "zone");
    struct rpc_peer peer = { .kind = RPC_PEER_LOCAL, .uid = geteuid(), .user = "botellad" };
    (void)layouts;

    balancer->advising = false;
    if (error || rpc_args_text(plan, "waits_for"))
        return;

    json_decref(balancer->advice);
    balancer->advice = json_incref(plan);
    balancer->applied = false;

    if (policy_mode(agent, zone) != BALANCE_AUTOMATIC ||
        !json_array_size(json_object_get(plan, "moves")))
        return;
    text_copy(peer.host, agent->host.name);
    rpc_verbs_call(agent->client_verbs, "balance.apply",
                   json_pack("{s:s, s:b}", "zone", zone, "automatic", true), &peer,
                   &(struct rpc_callback){ .done = on_applied }, NULL);
}

static void
on_inventory(void *self, const struct inventory_table *table)
{
    struct balancer *balancer = self;
    struct agent *agent = balancer->agent;
    const char *zone = policy_zone_of(agent, agent->host.name);

    if (balancer->guests) {
        gauges_tick(balancer, table);
        crashed_tick(balancer);
    }
    apply_tick(balancer);

    bool is_on = policy_mode(agent, zone) != BALANCE_OFF;
    const char *leader = is_on ? survey_balancer(agent, table, zone) : NULL;
    uint64_t now_ms = clock_now_ms();
    if (!leader || strcmp(leader, agent->host.name) != 0) {
        json_decrefp(&balancer->advice);
        balancer->advised_ms = now_ms; /* a new balancer first hears from all hosts */
        return;
    }

    if (balancer->advising ||
        now_ms - balancer->advised_ms < policy_window_ms(agent, zone) / BALANCE_PLANS_PER_WINDOW)
        return;

    json_auto_t *zones = json_pack("[s]", zone);
    balancer->advised_ms = now_ms;
    balancer->advising = !advice_make(balancer, zones, SURVEY_SHOW, on_advice, balancer);
}

static void
on_status(void *self, json_t *status)
{
    const struct balancer *balancer = self;
    const char *zone = json_str(balancer->advice, "zone");
    enum balance_mode mode = balancer->advice ? policy_mode(balancer->agent, zone) : BALANCE_OFF;
    size_t moves = json_array_size(json_object_get(balancer->advice, "moves"));
    size_t broken = 0; /* rules between two guests that no migration can restore */
    size_t i;
    const json_t *note;

    json_array_foreach(json_object_get(balancer->advice, "blocked"), i, note)
        broken += rpc_args_text(note, "other") != NULL;

    if (mode == BALANCE_ADVISE && moves && !balancer->applied)
        alarm_raise(status, ALARM_BALANCE_ADVISED, subject_zone(zone), "zone", zone, "count",
                    moves);
    if (mode != BALANCE_OFF && broken)
        alarm_raise(status, ALARM_RULES_BROKEN, subject_zone(zone), "zone", zone, "count", broken);
}

static void
on_report(void *self, json_t *report)
{
    struct balancer *balancer = self;
    if (json_object_set_new(report, "balance", json_object()))
        return;
    if (balancer->guests)
        gauges_report(balancer, report);
    apply_report(balancer, json_object_get(report, "balance"));
}

static void
on_event(void *self, json_t *event)
{
    const struct notice_kind *kind = event_kind_find(rpc_args_text(event, "event"));

    if (kind == &event_kinds[EVENT_MIGRATE_ARRIVED])
        gauges_arrived(self, json_str(event, "guest"), json_str(event, "from"));
    else if (kind == &event_kinds[EVENT_GUEST_CRASHED] && !json_flag(event, "again"))
        crashed_note(self, json_str(event, "guest"));
}

static void
close_part(void *self)
{
    struct balancer *balancer = self;
    balancer->agent->balancer = NULL;
    advice_close(balancer);
    apply_close(balancer);
    gauges_close(balancer);
    json_decref(balancer->arrivals);
    json_decref(balancer->failed);
    json_decref(balancer->starting);
    json_decref(balancer->crashed);
    json_decref(balancer->advice);
    free(balancer);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    static const struct {
        const char *call;
        rpc_handler *handler;
    } verbs[] = {
        { "balance.set", policy_on_set },
        { "balance.plan", advice_on_plan },
        { "balance.apply", apply_on_call },
    };
    struct balancer *balancer = malloc(sizeof *balancer);
    int error = 0;
    if (!balancer)
        return -ENOMEM;

    *balancer = (struct balancer){
        .agent = agent,
        .guests = agent->guests,
        .arrivals = json_object(),
        .failed = json_object(),
        .starting = json_object(),
        .crashed = json_object(),
        .advised_ms = clock_now_ms(),
    };

    for (size_t i = 0; !error && i < ARRAY_SIZE(verbs); i++)
        error = rpc_verbs_add(agent->verbs, verbs[i].call, verbs[i].handler, balancer);
    if (error) {
        close_part(balancer);
        return error;
    }

    agent->balancer = balancer;
    *ret_self = balancer;
    return 0;
}

const struct agent_part part_balance = {
    .name = "balance",
    .open = open_part,
    .close = close_part,
    .status = on_status,
    .report = on_report,
    .inventory = on_inventory,
    .event = on_event,
};
