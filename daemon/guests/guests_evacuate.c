/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The call host.evacuate, on the host to be emptied: maintenance mode, then a few migrations at a
 * time.  It plans again after each, as others move, start and stop guests meanwhile.
 */
#include "daemon/guests/guests_private.h"

#include "api/args.h"
#include "api/verbs_migration.h"
#include "base/array_time.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/plan/plan.h"
#include "hypervisor/monitor/guest_transfer.h"
#include "migrate/forecast.h"
#include "migrate/migration.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define POLL_MS 250
#define BUSY_MS 60000 /* in all, for guests that are starting or migrating already */
/* After a restart, wait this long, so that the guests do not all go to the first host to answer. */
#define RECONNECT_MS 3000
#define RESUMED_MS 15000 /* after a restart, until volumes and other hosts are known */

_Static_assert(FORECAST_PARALLEL_MAX <= API_MIGRATE_PARALLEL_MAX, "each needs a slot");

/* Room for one of the migrations that run in parallel. */
struct slot {
    struct evacuation *evacuation;
    char guest[GUEST_NAME_SIZE]; /* being migrated; "": none */
    char to[ROSTER_NAME_SIZE];
};

struct evacuation {
    struct guests *guests;
    struct rpc_request *request;
    json_t *args;
    json_t *moved; /* results of guest.migrate */
    json_t *lost;  /* the guests that have left, and may not have kept their memory */
    json_t *tried; /* guest -> why it is not tried again */
    json_t *avoid; /* guest -> host -> why its migration there has failed */
    struct slot slots[API_MIGRATE_PARALLEL_MAX];
    unsigned parallel;
    bool planning;             /* a plan has been asked for and has not arrived */
    bool outdated;             /* a migration has ended since the plan was asked for */
    uint64_t waited_ms;        /* so far, for guests that are not ready to go */
    uint64_t patient_until_ms; /* until then, a guest that no host takes is waited for too */
    uint64_t until_ms;         /* no migration begins that cannot end by then; 0: no limit */
    qb_loop_timer_handle timer;
    bool cancelled;
    bool resumed; /* botellad was restarted during the evacuation */
};

static void step(void *data);

static void
release(struct evacuation *evacuation)
{
    evacuation->guests->evacuation = NULL;
    agent_timer_stop(evacuation->guests->agent, &evacuation->timer);
    json_decref(evacuation->args);
    json_decref(evacuation->moved);
    json_decref(evacuation->lost);
    json_decref(evacuation->tried);
    json_decref(evacuation->avoid);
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

/* Answers the call and frees 'evacuation'.  'plan' has the guests that are still here, and is
 * changed into the member "left" of the result. */
static void
finish(struct evacuation *evacuation, json_t *plan)
{
    const char *self = evacuation->guests->agent->host.name;
    struct rpc_request *request = evacuation->request;
    char why[200];
    json_t *left;
    size_t i;

    json_array_foreach(plan, i, left) {
        json_t *tried = json_object_get(evacuation->tried, json_str(left, "guest"));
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
    if (json_array_size(evacuation->lost))
        json_object_set(result, "interrupted", evacuation->lost);

    if (json_array_size(plan))
        api_set_incomplete(result, evacuation->cancelled ? -ECANCELED : BOT_EPEER, why);
    else if (json_array_size(evacuation->lost))
        api_set_incomplete(result, BOT_EQEMU, json_str(json_array_get(evacuation->lost, 0), "why"));

    release(evacuation);
    rpc_request_result(request, result);
}

/* A failure of the destination leaves the guest to the next host. */
static void
note_failure(struct evacuation *evacuation, const struct slot *slot,
             const struct rpc_answer *answer)
{
    int error = answer->error;
    json_t *why = rpc_json_text(answer->message);

    bool has_left = error == BOT_EQEMU || error == BOT_EUNKNOWN; /* migration_explain_loss() */
    if (has_left)
        json_array_append_new(evacuation->lost, json_pack("{s:s, s:s, s:O}", "guest", slot->guest,
                                                          "to", slot->to, "why", why));

    if (has_left || error == -ECANCELED || error == BOT_ENOTRUNNING || error == -ETIMEDOUT) {
        json_object_set_new(evacuation->tried, slot->guest, why);
        return;
    }

    if (!json_object_get(evacuation->avoid, slot->guest))
        json_object_set_new(evacuation->avoid, slot->guest, json_object());
    json_object_set_new(json_object_get(evacuation->avoid, slot->guest), slot->to, why);
}

static void
on_migrated(void *data, const struct rpc_answer *answer)
{
    struct slot *slot = data;
    struct evacuation *evacuation = slot->evacuation;
    if (answer->error) {
        note_failure(evacuation, slot, answer);
    } else {
        json_object_set_new(evacuation->tried, slot->guest, json_string("it has come back"));
        json_array_append(evacuation->moved, answer->result);
        rpc_request_progress(evacuation->request,
                             json_pack("{s:o, s:O}", "text",
                                       json_sprintf("%s: migrated to %s", slot->guest,
                                                    json_text(answer->result, "to")),
                                       "moved", answer->result));
    }

    slot->guest[0] = '\0';
    evacuation->outdated = true;
    agent_timer(evacuation->guests->agent, &evacuation->timer, 0, step, evacuation);
}

static void
on_progress(void *data, json_t *progress)
{
    const struct slot *slot = data;
    if (rpc_args_text(progress, "text"))
        rpc_request_progress(slot->evacuation->request, json_incref(progress));
}

/* Returns the slot in which 'guest' is migrated, a free one for "", or NULL. */
static struct slot *
slot_of(struct evacuation *evacuation, const char *guest)
{
    for (unsigned i = 0; i < evacuation->parallel; i++)
        if (strcmp(evacuation->slots[i].guest, guest) == 0)
            return &evacuation->slots[i];
    return NULL;
}

static bool
is_migrating(const struct evacuation *evacuation)
{
    for (unsigned i = 0; i < evacuation->parallel; i++)
        if (evacuation->slots[i].guest[0])
            return true;
    return false;
}

/* Through the dispatcher, so that each migration is a task of its own, and audited. */
static void
migrate(struct evacuation *evacuation, struct slot *slot, const json_t *planned)
{
    struct agent *agent = evacuation->guests->agent;
    const struct rpc_callback callback = { .done = on_migrated,
                                           .progress = on_progress,
                                           .data = slot };

    slot->evacuation = evacuation;
    snprintf(slot->guest, sizeof slot->guest, "%s", json_str(planned, "guest"));
    snprintf(slot->to, sizeof slot->to, "%s", json_str(planned, "to"));

    json_t *args = json_pack("{s:s, s:s, s:s}", "guest", slot->guest, "to", slot->to, "from",
                             agent->host.name);
    rpc_verbs_call(agent->client_verbs, "guest.migrate",
                   migration_limit_pass(evacuation->args, args),
                   rpc_request_peer(evacuation->request), &callback, NULL);
}

/* Whether the guests from number 'index' of the plan on need more slots than are free. */
static bool
lacks_slots(struct evacuation *evacuation, const json_t *plan, size_t index)
{
    unsigned needed = 0;

    for (unsigned i = 0; i < evacuation->parallel; i++)
        needed += evacuation->slots[i].guest[0] != '\0';
    for (size_t i = index; i < json_array_size(plan); i++) {
        const json_t *planned = json_array_get(plan, i);
        const char *name = json_str(planned, "guest");
        needed += rpc_args_text(planned, "to") && !slot_of(evacuation, name) &&
                  !json_object_get(evacuation->tried, name);
    }
    return needed > evacuation->parallel;
}

/* Marks a guest as tried if even its used memory could not be sent in the time that is left.  The
 * network's rate is a guess, so it counts only if the guest would hold up another one. */
static void
check_time(struct evacuation *evacuation, const json_t *plan, size_t index)
{
    const json_t *planned = json_array_get(plan, index);
    const char *name = json_str(planned, "guest");
    const struct guest *guest = guest_find(evacuation->guests->host, name);
    if (!evacuation->until_ms || !guest || json_object_get(evacuation->tried, name))
        return;

    uint64_t rate = guest_conf(guest)->migrate_bandwidth;
    uint64_t network = migrations_best_rate(evacuation->guests->migrations, json_str(planned, "to"),
                                            evacuation->parallel);
    if (network && (!rate || network < rate) && lacks_slots(evacuation, plan, index))
        rate = network;

    uint64_t least_ms = forecast_least_ms(guest_transfer_resident_bytes(guest), rate);
    if (clock_now_ms() + least_ms > evacuation->until_ms)
        json_object_set_new(evacuation->tried, name,
                            json_string("its memory cannot be copied in the time that is left"));
}

/* Fills the free slots.  Returns whether some guest may be ready to go later. */
static bool
start_migrations(struct evacuation *evacuation, const json_t *plan)
{
    const json_t *planned;
    bool busy = false;
    size_t i;

    json_array_foreach(plan, i, planned) {
        const char *guest = json_str(planned, "guest");
        struct slot *slot = slot_of(evacuation, "");
        bool is_next = slot && rpc_args_text(planned, "to") && !slot_of(evacuation, guest);
        if (is_next)
            check_time(evacuation, plan, i);

        bool tried = json_object_get(evacuation->tried, guest);
        if (is_next && !tried)
            migrate(evacuation, slot, planned);

        if (json_flag(planned, "soon") ||
            (!tried && array_time_ms() < evacuation->patient_until_ms))
            busy = true;
    }
    return busy;
}

/* How long to wait in all for the guests of 'plan' that are starting or migrating already. */
static uint64_t
patience_ms(const struct evacuation *evacuation, const json_t *plan)
{
    uint64_t longest_ms = 0;
    const json_t *planned;
    size_t i;

    json_array_foreach(plan, i, planned) {
        const struct guest *guest = guest_find(evacuation->guests->host,
                                               json_str(planned, "guest"));
        if (!guest || !json_flag(planned, "soon"))
            continue;

        enum guest_state state = guest_machine(guest)->state;
        uint64_t ms = state == GUEST_MIGRATING || state == GUEST_INCOMING
                          ? migration_limit_ms((struct migration_limit){ 0 }, guest)
                          : guest_machine(guest)->memory_ms;
        longest_ms = MAX_OF(longest_ms, ms);
    }
    return BUSY_MS + longest_ms;
}

static void
on_planned(void *data, json_t *plan)
{
    struct evacuation *evacuation = data;
    struct agent *agent = evacuation->guests->agent;

    evacuation->planning = false;
    if (!plan) /* botellad is stopping */
        return;

    /* Turning maintenance off takes the evacuation back. */
    if (!maintenance_is_on(&evacuation->guests->maintenance))
        evacuation->cancelled = true;

    bool busy = false;
    if (!evacuation->outdated && !evacuation->cancelled)
        busy = start_migrations(evacuation, plan);

    if (evacuation->outdated) {
        agent_timer(agent, &evacuation->timer, 0, step, evacuation);
    } else if (is_migrating(evacuation)) {
        return; /* the end of each brings the next step */
    } else if (busy && evacuation->waited_ms < patience_ms(evacuation, plan)) {
        evacuation->waited_ms += POLL_MS / array_time_scale(1);
        agent_timer(agent, &evacuation->timer, POLL_MS, step, evacuation);
    } else {
        json_t *left = json_deep_copy(plan);
        finish(evacuation, left);
        json_decref(left);
    }
}

static void
step(void *data)
{
    struct evacuation *evacuation = data;
    evacuation->timer = 0;
    if (evacuation->planning)
        return;

    evacuation->outdated = false;
    int error = plan_moves(evacuation->guests->plan, NULL, evacuation->avoid, on_planned,
                           evacuation);
    evacuation->planning = !error;
    if (error)
        agent_timer(evacuation->guests->agent, &evacuation->timer, POLL_MS, step, evacuation);
}

static void
on_cancel(void *data)
{
    struct evacuation *evacuation = data;
    evacuation->cancelled = true;
    for (unsigned i = 0; i < evacuation->parallel; i++) /* for some it may be too late */
        if (evacuation->slots[i].guest[0])
            (void)!migrations_cancel(evacuation->guests->migrations, evacuation->slots[i].guest,
                                     NULL);
}

static void
on_dry_run(void *data, json_t *plan)
{
    if (plan)
        rpc_request_result(data, json_incref(plan));
    else
        rpc_request_error(data, -ECANCELED, "botellad is stopping");
}

void
guests_on_evacuate(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    const char *self = guests->agent->host.name;
    bool resumed = json_flag(args, "resumed");
    long long parallel = json_number(args, "parallel");
    uint64_t within_ms = (uint64_t)json_number(args, "within_ms");

    if (!migration_limit_parse(request, args, &(struct migration_limit){ 0 }))
        return;
    if (json_flag(args, "dry_run")) {
        int error = plan_moves(guests->plan, NULL, NULL, on_dry_run, request);
        if (error)
            rpc_request_error(request, error, "cannot plan: %s", bot_strerror(error));
        return;
    }

    if (guests->evacuation) {
        rpc_request_error(request, -EBUSY, "host %s is being evacuated already; see botella tasks",
                          self);
        return;
    }
    if (!resumed && !guests_begin_maintenance(guests, request, json_flag(args, "rolling")))
        return;

    struct evacuation *evacuation = malloc(sizeof *evacuation);
    if (!evacuation) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    *evacuation = (struct evacuation){
        .guests = guests,
        .request = request,
        .args = json_incref(args),
        .moved = json_array(),
        .lost = json_array(),
        .tried = json_object(),
        .avoid = json_object(),
        .parallel = parallel ? (unsigned)parallel : migrations_parallel(guests->migrations),
        .until_ms = within_ms ? clock_now_ms() + within_ms : 0,
        .patient_until_ms = resumed ? array_time_ms() + RESUMED_MS : 0,
        .resumed = resumed,
    };
    guests->evacuation = evacuation;

    rpc_request_on_gone(request, on_cancel, evacuation);
    rpc_request_progress(request, json_pack("{s:{s:s}}", "begun", "host", self));
    agent_timer(guests->agent, &evacuation->timer, resumed ? RECONNECT_MS : 0, step, evacuation);
}
