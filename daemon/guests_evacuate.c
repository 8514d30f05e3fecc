/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The call host.evacuate, on the host to be emptied: maintenance mode, then one migration after the
 * other.  It plans again before each, as others move, start and stop guests meanwhile.
 */
#include "daemon/guests_private.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/table.h"
#include "base/text.h"
#include "migrate/failover.h"
#include "migrate/migration.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define POLL_MS 250
#define BUSY_MS 60000 /* in all, for guests that are starting or migrating already */
#define RECONNECT_MS \
    3000 /* after a restart, so that it does not just take the first host to answer */
#define RESUMED_MS 15000 /* after a restart, until volumes and other hosts are known */

struct evacuation {
    struct guests *guests;
    struct rpc_request *request;
    json_t *moved;               /* results of guest.migrate */
    json_t *tried;               /* guest -> why it is not tried again */
    char guest[GUEST_NAME_SIZE]; /* being migrated; "": none */
    uint64_t waited_ms, patient_until_ms;
    qb_loop_timer_handle timer;
    bool cancelled, resumed;
};

static void step(void *data);

static void
release(struct evacuation *evacuation)
{
    evacuation->guests->evacuation = NULL;
    agent_timer_stop(evacuation->guests->agent, &evacuation->timer);
    json_decref(evacuation->moved);
    json_decref(evacuation->tried);
    free(evacuation);
}

void
guests_close_evacuation(struct guests *guests)
{
    if (!guests->evacuation)
        return;
    rpc_request_error(guests->evacuation->request, -ECANCELED, "botellad is stopping");
    release(guests->evacuation);
}

/* 'plan' has the guests that are still here. */
static void
finish(struct evacuation *evacuation, json_t *plan)
{
    const char *self = evacuation->guests->agent->host.name;
    struct rpc_request *request = evacuation->request;
    char why[200];
    json_t *left;
    size_t i;
    json_array_foreach(plan, i, left) {
        json_t *tried = json_object_get(evacuation->tried, json_text(left, "guest"));
        if (tried)
            json_object_set(left, "why", tried);
        else if (rpc_args_text(left, "to"))
            json_object_set_new(left, "why", json_string("not tried any more"));
        json_object_del(left, "to");
        json_object_del(left, "soon");
    }
    json_t *result = json_pack("{s:s, s:O, s:O}", "host", self, "moved", evacuation->moved, "left",
                               plan);
    if (evacuation->resumed) /* "moved" has only those since the restart */
        json_object_set_new(result, "resumed", json_true());
    snprintf(why, sizeof why, "%s%zu guest%s still on host %s",
             evacuation->cancelled ? "the evacuation was cancelled: " : "", json_array_size(plan),
             json_array_size(plan) == 1 ? " is" : "s are", self);
    if (json_array_size(plan))
        api_set_incomplete(result, evacuation->cancelled ? -ECANCELED : BOT_EPEER, why);
    release(evacuation);
    rpc_request_result(request, result);
}

static void
on_migrated(void *data, const struct rpc_answer *answer)
{
    struct evacuation *evacuation = data;
    json_object_set_new(evacuation->tried, evacuation->guest,
                        rpc_json_text(answer->error ? answer->message : "it has come back"));
    if (!answer->error) {
        json_array_append(evacuation->moved, answer->result);
        rpc_request_progress(evacuation->request,
                             json_pack("{s:o, s:O}", "text",
                                       json_sprintf("%s: migrated to %s", evacuation->guest,
                                                    json_text(answer->result, "to")),
                                       "moved", answer->result));
    }
    evacuation->guest[0] = '\0';
    agent_timer(evacuation->guests->agent, &evacuation->timer, 0, step, evacuation);
}

static void
on_progress(void *data, json_t *progress)
{
    const struct evacuation *evacuation = data;
    if (rpc_args_text(progress, "text"))
        rpc_request_progress(evacuation->request, json_incref(progress));
}

/* Through the dispatcher, so that each migration is a task of its own, and audited. */
static void
migrate(struct evacuation *evacuation, const json_t *planned)
{
    struct agent *agent = evacuation->guests->agent;
    const struct rpc_callback callback = { on_migrated, on_progress, evacuation };
    text_copy(evacuation->guest, json_text(planned, "guest"));
    rpc_verbs_call(agent->client_verbs, "guest.migrate",
                   json_pack("{s:s, s:s, s:s}", "guest", evacuation->guest, "to",
                             json_text(planned, "to"), "from", agent->host.name),
                   rpc_request_peer(evacuation->request), &callback, NULL);
}

static void
step(void *data)
{
    struct evacuation *evacuation = data;
    json_t *plan = failover_plan(evacuation->guests->failover, NULL), *planned, *next = NULL;
    bool busy = false;
    size_t i;
    evacuation->timer = 0;
    json_array_foreach(plan, i, planned) {
        bool tried = json_object_get(evacuation->tried, json_text(planned, "guest"));
        if (!next && !tried && rpc_args_text(planned, "to"))
            next = planned;
        busy = busy || json_is_true(json_object_get(planned, "soon")) ||
               (!tried && clock_now_ms() < evacuation->patient_until_ms);
    }
    /* Turning maintenance off takes the evacuation back. */
    if (!maintenance_is_on(&evacuation->guests->maintenance))
        evacuation->cancelled = true;
    if (!evacuation->cancelled && next) {
        migrate(evacuation, next);
    } else if (!evacuation->cancelled && busy && evacuation->waited_ms < BUSY_MS) {
        evacuation->waited_ms += POLL_MS;
        agent_timer(evacuation->guests->agent, &evacuation->timer, POLL_MS, step, evacuation);
    } else {
        finish(evacuation, plan);
    }
    json_decref(plan);
}

static void
on_cancel(void *data)
{
    struct evacuation *evacuation = data;
    evacuation->cancelled = true;
    if (evacuation->guest[0]) /* if it is too late for this guest, it is the last one */
        (void)!migrations_cancel(evacuation->guests->migrations, evacuation->guest, NULL);
}

void
guests_on_evacuate(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    const char *self = guests->agent->host.name;
    bool resumed = json_is_true(json_object_get(args, "resumed"));
    if (json_is_true(json_object_get(args, "dry_run"))) {
        rpc_request_result(request, failover_plan(guests->failover, NULL));
        return;
    }
    if (guests->evacuation) {
        rpc_request_error(request, -EBUSY, "host %s is being evacuated already; see botella tasks",
                          self);
        return;
    }
    if (!resumed && !guests_set_maintenance(guests, request, true))
        return;
    struct evacuation *evacuation = malloc(sizeof *evacuation);
    if (!evacuation) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    *evacuation = (struct evacuation){
        .guests = guests,
        .request = request,
        .moved = json_array(),
        .tried = json_object(),
        .patient_until_ms = resumed ? clock_now_ms() + RESUMED_MS : 0,
        .resumed = resumed,
    };
    guests->evacuation = evacuation;
    rpc_request_on_gone(request, on_cancel, evacuation);
    rpc_request_progress(request, json_pack("{s:{s:s}}", "begun", "host", self));
    agent_timer(guests->agent, &evacuation->timer, resumed ? RECONNECT_MS : 0, step, evacuation);
}
