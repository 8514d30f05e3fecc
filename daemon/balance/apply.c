/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The task balance.apply: makes a plan, and migrates its guests one after the other.  A move relies
 * on the ones before it, so the task ends at the first failure, and when the zone changes otherwise
 * than planned.
 */
#include "daemon/balance/private.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/table.h"
#include "daemon/inventory/inventory.h"
#include "daemon/peers/reach.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct applying {
    struct applying *next;
    struct balancer *balancer; /* NULL: closed, and only waits for its migration */
    struct rpc_request *request;
    char zone[ROSTER_NAME_SIZE];
    char task[96];  /* of the migration in progress; "": not known */
    json_t *moves;  /* to be made; the first may be in progress */
    json_t *moved;  /* those that were made */
    json_t *layout; /* what survey_layout() should be */
    qb_loop_timer_handle timer;
    bool automatic, migrating, cancelled;
};

/* Unlinks 'applying'.  It is freed now, or by on_migrated() if a migration is in progress. */
static void
release(struct applying *applying)
{
    struct balancer *balancer = applying->balancer;
    if (balancer) {
        struct applying **link = &balancer->applyings;
        while (*link != applying)
            link = &(*link)->next;
        *link = applying->next;
        agent_timer_stop(balancer->agent, &applying->timer);
        applying->balancer = NULL;
        balancer->applied = true;
    }

    if (applying->migrating)
        return;
    json_decref(applying->moves);
    json_decref(applying->moved);
    json_decref(applying->layout);
    free(applying);
}

static void
refuse(struct applying *applying, int error, const char *why)
{
    struct rpc_request *request = applying->request;
    char zone[ROSTER_NAME_SIZE];
    snprintf(zone, sizeof zone, "%s", applying->zone);
    release(applying);
    rpc_request_error(request, error, "zone %s cannot be balanced now: %s", zone, why);
}

static void
finish(struct applying *applying, int error, const char *why)
{
    struct rpc_request *request = applying->request;
    size_t left = json_array_size(applying->moves);
    char text[1000];

    json_t *result = json_pack("{s:s, s:O, s:O}", "zone", applying->zone, "moved", applying->moved,
                               "left", applying->moves);
    snprintf(text, sizeof text, "%zu of %zu migrations not made: %.900s", left,
             left + json_array_size(applying->moved), why);
    if (error)
        api_set_incomplete(result, error, text);

    release(applying);
    rpc_request_result(request, result);
}

/* --- failures --------------------------------------------------------------------------------- */

static const char *
key_of(const json_t *move, char key[INVENTORY_KEY_SIZE])
{
    snprintf(key, INVENTORY_KEY_SIZE, "%s/%s", json_str(move, "volume"), json_str(move, "guest"));
    return key;
}

/* A guest that did not converge, whose migration somebody has cancelled, or that has failed for
 * another host too, is not tried elsewhere: it would hold up the rest of every plan. */
static void
note_failure(const struct applying *applying, const json_t *move, int error)
{
    struct balancer *balancer = applying->balancer;
    json_int_t now_ms = (json_int_t)clock_now_ms();
    json_int_t window_ms = (json_int_t)policy_window_ms(balancer->agent, applying->zone);
    json_t *failed = json_deep_copy(balancer->failed);
    char key[INVENTORY_KEY_SIZE];

    bool again = json_object_get(failed, key_of(move, key));
    if (!again)
        json_object_set_new(failed, key, json_object());
    json_object_set_new(json_object_get(failed, key), json_str(move, "to"),
                        json_integer(now_ms + BALANCE_HOLD_WINDOWS * window_ms));
    if (again || error == -ETIMEDOUT || error == -ECANCELED)
        json_object_set_new(json_object_get(failed, key), BALANCE_ANY_HOST,
                            json_integer(now_ms + BALANCE_RETURN_WINDOWS * window_ms));

    json_decref(balancer->failed);
    balancer->failed = failed ? failed : json_object();
}

void
apply_tick(struct balancer *balancer)
{
    json_t *kept = json_object();
    json_t *hosts, *until;
    const char *key, *host;

    json_object_foreach(balancer->failed, key, hosts)
        json_object_foreach(hosts, host, until) {
            if ((uint64_t)json_integer_value(until) <= clock_now_ms())
                continue;
            if (!json_object_get(kept, key))
                json_object_set_new(kept, key, json_object());
            json_object_set(json_object_get(kept, key), host, until);
        }

    json_decref(balancer->failed);
    balancer->failed = kept;
}

void
apply_report(const struct balancer *balancer, json_t *balance)
{
    json_t *zones = json_object();
    for (const struct applying *applying = balancer->applyings; applying; applying = applying->next)
        json_object_set_new(zones, applying->zone, json_true());
    json_object_set_new(balance, "applying", zones);
    json_object_set(balance, "failed", balancer->failed);
}

/* --- migrating -------------------------------------------------------------------------------- */

static void step(void *data);

static void
on_migrated(void *data, const struct rpc_answer *answer)
{
    struct applying *applying = data;
    json_t *move = json_array_get(applying->moves, 0);
    char key[INVENTORY_KEY_SIZE];

    applying->migrating = false;
    applying->task[0] = '\0';

    if (!applying->balancer) {
        release(applying);
        return;
    }

    struct agent *agent = applying->balancer->agent;
    if (answer->error) {
        if (answer->error != -EACCES)
            note_failure(applying, move, answer->error);
        finish(applying, applying->cancelled ? -ECANCELED : BOT_EPEER, answer->message);
        return;
    }

    agent_event(agent, EVENT_BALANCE_MOVED,
                notice_values("guest", json_str(move, "guest"), "volume_uuid",
                              json_str(move, "volume"), "from", json_str(move, "from"), "to",
                              json_str(move, "to"), "reason", json_str(move, "reason"), "why",
                              json_text(move, "why")));

    json_array_set(json_object_get(applying->layout, key_of(move, key)), 0,
                   json_object_get(move, "to"));
    json_array_append(applying->moved, move);
    json_array_remove(applying->moves, 0);
    agent_timer(agent, &applying->timer, 0, step, applying);
}

static void
on_told(void *data, const struct rpc_answer *answer)
{
    (void)data, (void)answer; /* the migration's own answer says what became of it */
}

static void
cancel_migration(void *data)
{
    struct applying *applying = data;
    applying->timer = 0;
    if (applying->task[0])
        rpc_verbs_call(applying->balancer->agent->client_verbs, "task.cancel",
                       json_pack("{s:s, s:b}", "task", applying->task, "no_wait", true),
                       rpc_request_peer(applying->request),
                       &(struct rpc_callback){ .done = on_told }, NULL);
}

static void
on_cancel(void *data)
{
    struct applying *applying = data;
    applying->cancelled = true;
    if (applying->task[0])
        agent_timer(applying->balancer->agent, &applying->timer, 0, cancel_migration, applying);
}

static void
on_progress(void *data, json_t *progress)
{
    struct applying *applying = data;
    if (!applying->balancer)
        return;

    if (rpc_args_text(progress, "text"))
        rpc_request_progress(applying->request, json_incref(progress));

    if (!rpc_args_text(progress, "task") || applying->task[0])
        return;
    snprintf(applying->task, sizeof applying->task, "%s", rpc_args_text(progress, "task"));
    if (applying->cancelled)
        on_cancel(applying);
}

/* Through the dispatcher, so that each migration is a task of its own, authorized and audited. */
static void
migrate(struct applying *applying, const json_t *move)
{
    const struct rpc_callback callback = { .done = on_migrated,
                                           .progress = on_progress,
                                           .data = applying };
    rpc_request_progress(applying->request,
                         json_pack("{s:o}", "text",
                                   json_sprintf("%s: migrating to %s: %s", json_text(move, "guest"),
                                                json_text(move, "to"), json_text(move, "why"))));

    applying->migrating = true;
    rpc_verbs_call(applying->balancer->agent->client_verbs, "guest.migrate",
                   json_pack("{s:s, s:s, s:s, s:s}", "guest", json_str(move, "guest"), "volume",
                             json_str(move, "volume"), "from", json_str(move, "from"), "to",
                             json_str(move, "to")),
                   rpc_request_peer(applying->request), &callback, NULL);
}

static void
step(void *data)
{
    struct applying *applying = data;
    struct agent *agent = applying->balancer->agent;
    applying->timer = 0;

    if (!json_array_size(applying->moves)) {
        finish(applying, 0, "");
        return;
    }

    struct survey *survey = survey_take(agent, applying->zone, SURVEY_APPLY, NULL);
    json_auto_t *layout = survey ? survey_layout(survey) : NULL;
    json_auto_t *wait = survey ? survey_wait_text(survey) : NULL;
    survey_free(survey);

    if (applying->cancelled)
        finish(applying, -ECANCELED, "the task was cancelled");
    else if (applying->automatic && policy_mode(agent, applying->zone) != BALANCE_AUTOMATIC)
        finish(applying, -ECANCELED, "automatic balancing was turned off");
    else if (wait)
        finish(applying, -EBUSY, json_string_value(wait));
    else if (!json_equal(layout, applying->layout))
        finish(applying, -EAGAIN,
               "guests, hosts or rules have changed meanwhile; apply a new plan");
    else
        migrate(applying, json_array_get(applying->moves, 0));
}

/* --- the call --------------------------------------------------------------------------------- */

static void
on_planned(void *data, int error, json_t *plans, json_t *layouts)
{
    struct applying *applying = data;
    const json_t *plan = json_array_get(plans, 0);

    if (error) {
        refuse(applying, error, bot_strerror(error));
        return;
    }
    if (rpc_args_text(plan, "waits_for")) {
        refuse(applying, -EBUSY, json_text(plan, "why"));
        return;
    }

    json_array_extend(applying->moves, json_object_get(plan, "moves"));
    applying->layout = json_incref(json_array_get(layouts, 0));
    rpc_request_progress(applying->request,
                         json_pack("{s:{s:s}}", "begun", "zone", applying->zone));
    agent_timer(applying->balancer->agent, &applying->timer, 0, step, applying);
}

void
apply_on_call(struct rpc_request *request, json_t *args, void *data)
{
    struct balancer *balancer = data;
    const char *zone = json_str(args, "zone");
    if (!zones_check_name(balancer->agent, request, zone))
        return;

    for (const struct applying *other = balancer->applyings; other; other = other->next)
        if (strcmp(other->zone, zone) == 0) {
            rpc_request_error(request, -EBUSY,
                              "zone %s is being balanced already; see botella tasks", zone);
            return;
        }

    struct applying *applying = malloc(sizeof *applying);
    if (!applying) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }

    *applying = (struct applying){
        .next = balancer->applyings,
        .balancer = balancer,
        .request = request,
        .moves = json_array(),
        .moved = json_array(),
        .automatic = json_flag(args, "automatic"),
    };
    snprintf(applying->zone, sizeof applying->zone, "%s", zone);
    balancer->applyings = applying;
    rpc_request_on_gone(request, on_cancel, applying);

    json_auto_t *zones = json_pack("[s]", zone);
    int error = advice_make(balancer, zones, SURVEY_APPLY, on_planned, applying);
    if (error)
        on_planned(applying, error, NULL, NULL);
}

/* After advice_close(). */
void
apply_close(struct balancer *balancer)
{
    for (struct applying *applying = balancer->applyings, *next; applying; applying = next) {
        next = applying->next;
        refuse(applying, -ECANCELED, "botellad is stopping");
    }
}
