/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/operations/depart.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/agent.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <sys/queue.h>
#include <unistd.h>

#define TICK_MS 100
#define RETRY_MS 1000 /* while another change has the guest */

struct departure {
    struct departures *all; /* NULL: botellad is ending, and on_saved() frees this */
    char guest[GUEST_NAME_SIZE];
    char by[RUN_RECORD_BY_SIZE];
    enum depart_phase phase;
    enum depart_way way;
    uint64_t began_ms, retry_ms;
    uint64_t cluster_stop_ms, drain_stop_ms;
    uint64_t memory_bytes;
    char unsaved[GUEST_WHY_SIZE]; /* why it is not suspended */
    struct rpc_request *request;  /* of guest.depart, or NULL */
    struct rpc_request *saving;   /* our guest.suspend, in the phase DEPART_SAVING */
    LIST_ENTRY(departure) link;
};

struct departures {
    struct guests *guests;
    depart_observer *observer;
    void *arg;
    qb_loop_timer_handle timer;
    LIST_HEAD(, departure) list;
};

static const char *const way_names[] = {
    [DEPART_BY_SUSPENSION] = "suspended",
    [DEPART_BY_SHUTDOWN] = "shut_down",
    [DEPART_BY_POWER_CUT] = "power_cut",
};

/* --- the ways --------------------------------------------------------------------------------- */

static void
enter(struct departure *it, enum depart_phase phase, enum depart_way way)
{
    it->phase = phase;
    it->way = way;
    it->all->observer(it->all->arg, it->guest, way);
}

static void
finish(struct departure *it)
{
    assert(!it->saving);
    LIST_REMOVE(it, link);

    const char *why = it->way == DEPART_BY_SUSPENSION ? NULL : it->unsaved;
    if (it->request)
        rpc_request_result(it->request, json_pack("{s:s, s:s, s:s, s:o*}", "guest", it->guest,
                                                  "state", "stopped", "way", way_names[it->way],
                                                  "why", why ? rpc_json_text(why) : NULL));
    free(it);
}

static void
on_saved(void *arg, const struct rpc_answer *answer)
{
    struct departure *it = arg;
    it->saving = NULL;
    if (!it->all) {
        free(it);
        return;
    }
    if (it->phase != DEPART_SAVING)
        return; /* its power was cut meanwhile */

    if (!answer->error) {
        finish(it);
        return;
    }

    if (answer->error != -ECANCELED)
        text_copy(it->unsaved, answer->message);
    it->retry_ms = answer->error == -EBUSY ? clock_now_ms() + RETRY_MS : 0;
    enter(it, answer->error == -EBUSY ? DEPART_BEGUN : DEPART_UNSAVED, DEPART_BY_SHUTDOWN);
}

static void
suspend(struct departure *it, const struct guest *guest)
{
    const struct volume *volume = guests_volume_of(it->all->guests, guest);
    const struct rpc_peer peer = { .kind = RPC_PEER_LOCAL, .uid = geteuid(), .user = "botellad" };
    json_t *args = json_pack("{s:s, s:s*, s:s*}", "guest", it->guest, "volume",
                             volume ? volume->uuid : NULL, "stopped_by", *it->by ? it->by : NULL);

    enter(it, DEPART_SAVING, DEPART_BY_SUSPENSION);
    rpc_verbs_call(it->all->guests->agent->verbs, "guest.suspend", args, &peer,
                   &(struct rpc_callback){ .done = on_saved, .data = it }, &it->saving);
}

/* A wish that is refused is made again at the next tick. */
static bool
wish(const struct departure *it, struct guest *guest, enum guest_event event)
{
    char why[GUEST_WHY_SIZE];
    return guest_wish_by(guest, event, *it->by ? it->by : NULL, NULL, NULL, why, sizeof why) == 0;
}

static void
shut_down(struct departure *it, struct guest *guest)
{
    if (!wish(it, guest, GUEST_EV_SHUTDOWN))
        return;

    log_note("guest %s is shut down, not suspended: %s", it->guest, it->unsaved);
    enter(it, DEPART_SHUTTING, DEPART_BY_SHUTDOWN);
}

static void
note_power_cut(struct departure *it)
{
    enter(it, DEPART_CUT, DEPART_BY_POWER_CUT);
    agent_event(it->all->guests->agent, EVENT_GUEST_POWER_CUT,
                notice_values("guest", it->guest, "why", it->unsaved));
}

static void
cut_power(struct departure *it, struct guest *guest)
{
    if (it->phase != DEPART_CUT)
        note_power_cut(it);
    (void)wish(it, guest, GUEST_EV_STOP);
}

/* --- the tick --------------------------------------------------------------------------------- */

static enum depart_guest
look_at(const struct guest *guest)
{
    if (!guest || guest_is_down(guest))
        return DEPART_GUEST_DOWN;

    const struct guest_machine *machine = guest_machine(guest);
    switch (machine->state) {
    case GUEST_RUNNING:
        return DEPART_GUEST_RUNS;
    case GUEST_PAUSED:
        /* Without a reason it has been told to go on, as after a suspension that has failed. */
        return machine->paused_by ? DEPART_GUEST_PAUSED : DEPART_GUEST_CHANGES;
    case GUEST_STOPPING:
    case GUEST_RELEASING:
        return DEPART_GUEST_ENDS;
    default:
        return DEPART_GUEST_CHANGES;
    }
}

static uint64_t
bytes_being_saved(const struct departures *all)
{
    const struct departure *it;
    uint64_t bytes = 0;
    LIST_FOREACH(it, &all->list, link)
    bytes += it->saving ? it->memory_bytes : 0;
    return bytes;
}

static void
step(struct departure *it, uint64_t now_ms)
{
    struct guest *guest = guest_find(it->all->guests->host, it->guest);

    /* Only a timeout shows that it ignores the power button: it may have been started again. */
    bool runs = look_at(guest) == DEPART_GUEST_RUNS;
    if (it->phase == DEPART_SHUTTING && runs && !guest_machine(guest)->timed_out)
        it->phase = DEPART_UNSAVED;

    const struct depart_facts facts = {
        .phase = it->phase,
        .guest = look_at(guest),
        .began_ms = it->began_ms,
        .stop_ms = MIN_OF(it->cluster_stop_ms, it->drain_stop_ms),
        .shutdown_ms = guest ? guest_machine(guest)->shutdown_ms : 0,
        .memory_bytes = it->memory_bytes + bytes_being_saved(it->all),
    };

    switch (depart_next(&facts, now_ms)) {
    case DEPART_WAIT:
        break;
    case DEPART_SUSPEND:
        if (now_ms >= it->retry_ms)
            suspend(it, guest);
        break;
    case DEPART_CANCEL:
        (void)rpc_request_cancel(it->saving);
        break;
    case DEPART_SHUT_DOWN:
        shut_down(it, guest);
        break;
    case DEPART_CUT_POWER:
        cut_power(it, guest);
        break;
    case DEPART_DONE:
        if (it->phase == DEPART_SHUTTING && guest && !guest_machine(guest)->powered_off)
            note_power_cut(it); /* its QEMU has died, or somebody has stopped it */
        if (!it->saving)
            finish(it);
        break;
    }
}

static void
on_tick(void *arg)
{
    struct departures *all = arg;
    all->timer = 0;

    for (struct departure *it = LIST_FIRST(&all->list), *next; it; it = next) {
        next = LIST_NEXT(it, link);
        step(it, clock_now_ms());
    }

    if (!LIST_EMPTY(&all->list))
        agent_timer(all->guests->agent, &all->timer, TICK_MS, on_tick, all);
}

/* --- orders ----------------------------------------------------------------------------------- */

/* Returns the guest's departure, which may be new; NULL without memory. */
static struct departure *
begin(struct departures *all, const struct guest *guest, const struct depart_order *order)
{
    struct departure *it;
    LIST_FOREACH(it, &all->list, link)
    if (strcmp(it->guest, guest_name(guest)) == 0)
        return it;

    it = malloc(sizeof *it);
    if (!it)
        return NULL;

    *it = (struct departure){
        .all = all,
        .phase = order->may_suspend ? DEPART_BEGUN : DEPART_UNSAVED,
        .way = DEPART_BY_SHUTDOWN,
        .began_ms = clock_now_ms(),
        .cluster_stop_ms = DEPART_NEVER,
        .drain_stop_ms = DEPART_NEVER,
        .memory_bytes = guest_conf(guest)->memory_bytes,
    };
    text_copy(it->guest, guest_name(guest));
    text_copy(it->by, order->by ? order->by : "");
    text_copy(it->unsaved, order->may_suspend ? "there was no time to save its memory"
                                              : "a suspension was not wanted");

    LIST_INSERT_HEAD(&all->list, it, link);
    if (!all->timer)
        agent_timer(all->guests->agent, &all->timer, 0, on_tick, all);
    return it;
}

void
departures_order(struct departures *departures, struct guest *guest,
                 const struct depart_order *order)
{
    struct departure *it = begin(departures, guest, order);
    if (it)
        it->cluster_stop_ms = MIN_OF(it->cluster_stop_ms, order->stop_ms);
}

void
departures_relax(struct departures *departures)
{
    struct departure *it;
    LIST_FOREACH(it, &departures->list, link)
    it->cluster_stop_ms = DEPART_NEVER;
}

static void
on_call(struct rpc_request *request, json_t *args, void *data)
{
    struct departures *all = data;
    const char *name = json_str(args, "guest");
    const char *parked_on = rpc_args_text(args, "parked_on");
    const struct guest *guest = guest_find(all->guests->host, name);
    char by[RUN_RECORD_BY_SIZE];

    if (!guest || guest_is_down(guest)) {
        rpc_request_error(request, BOT_ENOTRUNNING, "guest %.64s is not running on this host",
                          name);
        return;
    }

    struct depart_order order = {
        .by = parked_on ? run_record_parked_on(parked_on, by) : RUN_RECORD_DRAINED,
        .stop_ms = DEPART_NEVER,
        .may_suspend = !json_flag(args, "no_suspend"),
    };
    if (json_object_get(args, "within_ms"))
        order.stop_ms = clock_now_ms() + (uint64_t)json_number(args, "within_ms");

    struct departure *it = begin(all, guest, &order);
    if (!it) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }

    /* A later drain takes over from one that was interrupted. */
    if (it->request)
        rpc_request_error(it->request, -ECANCELED, "another drain has taken guest %s over", name);
    it->request = request;
    it->drain_stop_ms = MIN_OF(it->drain_stop_ms, order.stop_ms);

    const char *state = guest_state_name(guest_machine(guest)->state);
    rpc_request_progress(request,
                         json_pack("{s:{s:s, s:s}}", "begun", "guest", name, "state", state));
}

int
departures_open(struct guests *guests, depart_observer *observer, void *arg,
                struct departures **ret_departures)
{
    struct departures *all = malloc(sizeof *all);
    if (!all)
        return -ENOMEM;
    *all = (struct departures){ .guests = guests, .observer = observer, .arg = arg };

    int error = rpc_verbs_add(guests->agent->verbs, "guest.depart", on_call, all);
    if (error) {
        free(all);
        return error;
    }

    *ret_departures = all;
    return 0;
}

void
departures_close(struct departures *departures)
{
    if (!departures)
        return;

    agent_timer_stop(departures->guests->agent, &departures->timer);
    for (struct departure *it; (it = LIST_FIRST(&departures->list));) {
        LIST_REMOVE(it, link);
        if (it->request)
            rpc_request_error(it->request, -ESHUTDOWN, "botellad is stopping");

        it->all = NULL;
        if (!it->saving)
            free(it);
    }
    free(departures);
}
