/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The call guest.migrate, on the host that runs the guest.  It reports success only when the QEMU
 * here has exited and every host knows that the guest runs at the destination.
 */
#include "daemon/guests/guests_private.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/access/authorize.h"
#include "daemon/calls/calls.h"
#include "daemon/inventory/inventory.h"
#include "daemon/peers/gossip.h"
#include "daemon/plan/plan.h"
#include "migrate/failover.h"
#include "migrate/migration.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define EXIT_POLL_MS 10
#define EXIT_MS (GUEST_QUIT_MS + 5000)
#define RESTART_MS 1000 /* for a released device to leave the resolved configuration */
#define RESTARTS_MAX 10
#define RESUME_POLL_MS 200
#define RESUME_MS 120000

/* One call of guest.migrate, from its arrival until finish() answers and frees it. */
struct move {
    struct move *next;
    struct guests *guests;
    struct rpc_request *request;
    char guest[GUEST_NAME_SIZE], volume[37];
    char to[ROSTER_NAME_SIZE]; /* "": any host; not chosen yet */
    struct migration_limit limit;
    bool dry_run;
    bool started; /* migrate/ has been given the migration, so cancelling must tell it */
    bool cancelled;
    unsigned restarts;
    uint64_t until_ms; /* array time at which the wait for QEMU's exit or the run record ends */
    qb_loop_timer_handle timer;
    json_t *result; /* NULL until it has succeeded */
};

static struct move *
new_move(struct guests *guests, struct rpc_request *request, const json_t *args)
{
    struct move *move = malloc(sizeof *move);
    if (!move) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return NULL;
    }

    *move = (struct move){ .next = guests->moves, .guests = guests, .request = request };
    snprintf(move->guest, sizeof move->guest, "%s", json_str(args, "guest"));
    snprintf(move->volume, sizeof move->volume, "%s", json_str(args, "volume"));
    snprintf(move->to, sizeof move->to, "%s", json_str(args, "to"));
    guests->moves = move;
    return move;
}

static void
finish(struct move *move, int error, const char *why)
{
    struct move **link = &move->guests->moves;
    while (*link != move)
        link = &(*link)->next;
    *link = move->next;
    agent_timer_stop(move->guests->agent, &move->timer);

    if (error)
        rpc_request_error(move->request, error, "%s", why);
    else
        rpc_request_result(move->request, json_incref(move->result));

    json_decref(move->result);
    free(move);
}

void
guests_close_moves(struct guests *guests)
{
    while (guests->moves)
        finish(guests->moves, guests->moves->result ? 0 : -ECANCELED, "botellad is stopping");
}

static bool
is_in_state(const struct move *move, enum guest_state state)
{
    const struct guest *guest = guest_find(move->guests->host, move->guest);
    return guest && guest_machine(guest)->state == state;
}

/* --- after the hand-over ---------------------------------------------------------------------- */

static void
on_flushed(void *data, const struct rpc_answer *answer)
{
    (void)answer; /* the guest has moved, whoever has heard of it */
    finish(data, 0, "");
}

static void
await_exit(void *data)
{
    struct move *move = data;
    struct agent *agent = move->guests->agent;
    const struct rpc_callback callback = { .done = on_flushed, .data = move };

    move->timer = 0;
    if (is_in_state(move, GUEST_STOPPING) && array_time_ms() < move->until_ms) {
        agent_timer(agent, &move->timer, EXIT_POLL_MS, await_exit, move);
        return;
    }

    /* The destination tells all hosts that it runs the guest.  If it cannot be asked, the guest has
     * moved nevertheless. */
    int error = agent_call_host(agent, json_str(move->result, "to"), "gossip.flush", NULL,
                                2 * GOSSIP_BARRIER_MS, &callback);
    if (error)
        finish(move, 0, "");
}

static void restart(void *data);

static void
on_migrated(void *data, const struct rpc_answer *answer)
{
    struct move *move = data;
    if (answer->error == -EAGAIN && move->restarts < RESTARTS_MAX) {
        move->restarts++;
        move->started = false;
        agent_timer(move->guests->agent, &move->timer, RESTART_MS, restart, move);
        return;
    }
    if (answer->error) {
        finish(move, answer->error, answer->message);
        return;
    }

    move->result = json_copy(answer->result);
    const struct guest *guest = guest_find(move->guests->host, move->guest);
    move->until_ms = array_time_ms() + EXIT_MS + (guest ? guest_machine(guest)->memory_ms : 0);
    agent_timer(move->guests->agent, &move->timer, 0, await_exit, move);
}

/* --- after a restart of botellad -------------------------------------------------------------- */

static void await_outcome(void *data);

static void
on_word(void *data, const struct rpc_answer *answer)
{
    struct move *move = data;
    struct agent *agent = move->guests->agent;
    enum source_event word = migration_word(answer);

    if (word == SOURCE_EV_D_RUNS) {
        json_auto_t *result = json_pack("{s:s, s:s, s:s, s:n, s:n, s:b}", "guest", move->guest,
                                        "from", agent->host.name, "to", move->to, "total_ms",
                                        "downtime_ms", "resumed", true);
        on_migrated(move, &(struct rpc_answer){ .message = "", .result = result });
        return;
    }

    bool may_come = word == SOURCE_EV_D_BUSY || word == SOURCE_EV_D_LOST;
    if (may_come && array_time_ms() < move->until_ms) {
        agent_timer(agent, &move->timer, RESUME_POLL_MS, await_outcome, move);
        return;
    }

    char why[GUEST_WHY_SIZE];
    enum source_outcome outcome = word == SOURCE_EV_D_COLD ? SOURCE_REBOOTED : SOURCE_UNCONFIRMED;
    int error = migration_explain_loss(outcome, move->guest, move->to, why, sizeof why);
    finish(move, error, why);
}

/* Only the host that has the run record knows whether the guest has kept its memory. */
static void
ask_destination(struct move *move, const char *host)
{
    const struct rpc_callback callback = { .done = on_word, .data = move };
    json_t *args = json_pack("{s:s, s:s}", "guest", move->guest, "volume", move->volume);

    snprintf(move->to, sizeof move->to, "%s", host);
    int error = agent_call_host(move->guests->agent, move->to, "migrate.status", args, SHOW_MS,
                                &callback);
    if (error)
        on_word(move, &(struct rpc_answer){ .error = error, .message = "" });
}

/* migrate/ has completed or undone the migration by now, and the run record says which. */
static void
on_record(void *data, const struct rpc_answer *answer)
{
    struct move *move = data;
    const char *self = move->guests->agent->host.name;
    const json_t *owner = json_object_get(answer->result, "owner");
    const char *host = json_flag(owner, "alive") ? rpc_args_text(owner, "host") : NULL;
    bool has_arrived = host && strcmp(host, self) != 0 &&
                       (!move->to[0] || strcmp(host, move->to) == 0);
    char why[300];

    if (answer->error && array_time_ms() < move->until_ms) {
        agent_timer(move->guests->agent, &move->timer, RESUME_POLL_MS, await_outcome, move);
    } else if (answer->error) {
        snprintf(why, sizeof why,
                 "botellad was restarted during the migration, and cannot tell where guest %s is "
                 "now: %.100s",
                 move->guest, answer->message);
        finish(move, BOT_EUNKNOWN, why);
    } else if (has_arrived) {
        ask_destination(move, host);
    } else {
        snprintf(why, sizeof why, "botellad was restarted during the migration: guest %s %s%s",
                 move->guest, host ? "runs on " : "is not running", host ? host : "");
        finish(move, BOT_EPEER, why);
    }
}

static void
await_outcome(void *data)
{
    struct move *move = data;
    struct volume *volume = volumes_find(move->guests->agent->volumes, move->volume);
    const struct rpc_callback callback = { .done = on_record, .data = move };

    move->timer = 0;
    if (is_in_state(move, GUEST_MIGRATING)) {
        agent_timer(move->guests->agent, &move->timer, RESUME_POLL_MS, await_outcome, move);
        return;
    }

    int error = -ENODEV;
    if (volume)
        error = volume_call(volume, "guest.show", json_pack("{s:s}", "name", move->guest), SHOW_MS,
                            &callback);
    if (error)
        on_record(move,
                  &(struct rpc_answer){ .error = -ENODEV, .message = "its volume is not mounted" });
}

/* --- starting --------------------------------------------------------------------------------- */

static void
on_progress(void *data, json_t *progress)
{
    rpc_request_progress(((struct move *)data)->request, json_incref(progress));
}

static void
on_cancel(void *data)
{
    struct move *move = data;
    move->cancelled = true;
    /* If there is none any more, the task's outcome says what became of it. */
    if (move->started)
        (void)!migrations_cancel(move->guests->migrations, move->guest, NULL);
}

__attribute__((format(printf, 3, 4))) static void
refuse(struct move *move, int error, const char *format, ...)
{
    char why[2 * GUEST_WHY_SIZE];
    va_list list;
    va_start(list, format);
    vsnprintf(why, sizeof why, format, list);
    va_end(list);
    finish(move, error, why);
}

/* Looks the guest up again after a wait.  If the move was cancelled or the guest is down, this ends
 * the move and returns NULL. */
static struct guest *
still_here(struct move *move)
{
    struct guest *guest = guest_find(move->guests->host, move->guest);
    if (move->cancelled)
        refuse(move, -ECANCELED, "the migration of guest %s was cancelled", move->guest);
    else if (!guest || guest_is_down(guest))
        refuse(move, BOT_ENOTRUNNING, "guest %s is not running", move->guest);
    else
        return guest;
    return NULL;
}

/* 'move' may have been freed: only its address is compared. */
static bool
is_listed(const struct guests *guests, const struct move *move)
{
    for (const struct move *other = guests->moves; other; other = other->next)
        if (other == move)
            return true;
    return false;
}

static void
start(struct move *move, struct guest *guest)
{
    struct guests *guests = move->guests;
    char why[GUEST_WHY_SIZE] = "";
    const struct rpc_callback callback = { .done = on_migrated,
                                           .progress = on_progress,
                                           .data = move };
    struct rpc_request *inner = rpc_request_new("guest.migrate", json_object(),
                                                rpc_request_peer(move->request), &callback);
    if (!inner)
        return;

    move->started = true;
    int error = migrations_start(guests->migrations, guest, move->to, move->limit, inner, why,
                                 sizeof why);
    if (error) {
        rpc_request_error(inner, error, "%s", why);
        return;
    }

    /* The migration may have failed already, and then 'move' is gone. */
    if (!is_listed(guests, move))
        return;

    failover_sends(guests->failover, move->to, guest_conf(guest)->memory_bytes);
    rpc_request_progress(move->request,
                         json_pack("{s:{s:s, s:s, s:s}}", "begun", "guest", move->guest, "from",
                                   guests->agent->host.name, "to", move->to));
}

static void
restart(void *data)
{
    struct move *move = data;
    move->timer = 0;

    struct guest *guest = still_here(move);
    if (guest)
        start(move, guest);
}

/* Whether 'guest' may go there, as far as the cluster is concerned; else the move has ended. */
static bool
may_go(struct move *move, struct guest *guest)
{
    struct guests *guests = move->guests;
    const char *to = move->to;
    const struct roster_host *host = roster_find(guests->agent->host.roster, to);
    const struct volume *volume = guests_volume_of(guests, guest);
    uint64_t since_ns = failover_quarantined_ns(guests->failover, to);
    char age[32];

    if (volume && volume->claimed_zone[0] && host &&
        !roster_zones_have(&host->zones, volume->claimed_zone))
        refuse(move, BOT_EZONE, "host %s is not in zone %s, to which guest %s belongs", to,
               volume->claimed_zone, guest_name(guest));
    else if (since_ns)
        refuse(move, BOT_EREFUSED,
               "host %s is in quarantine for %s, as it died three times in an hour; "
               "after fixing the cause: botella host release %s",
               to, text_duration((clock_now_ns() - since_ns) / NS_PER_MS, age, sizeof age), to);
    else
        return true;
    return false;
}

/* --- a dry run: this host's objections, the destination's, the network, the forecast ---------- */

static void
on_surveyed(void *data, int error, const char *why, json_t *forecast)
{
    struct move *move = data;
    if (error) {
        refuse(move, error, "guest %s cannot be migrated to %s: %s", move->guest, move->to, why);
        return;
    }

    json_object_set_new(forecast, "timeout_ms", json_integer((json_int_t)move->limit.ms));
    json_object_set_new(forecast, "on_timeout",
                        json_string(move->limit.pause ? "pause" : "cancel"));
    move->result = json_pack("{s:s, s:s, s:s, s:b, s:O*}", "guest", move->guest, "from",
                             move->guests->agent->host.name, "to", move->to, "possible", true,
                             "forecast", forecast);
    finish(move, 0, "");
}

static void
on_fit(void *data, json_t *reasons)
{
    struct move *move = data;
    char why[GUEST_WHY_SIZE] = "";
    int error = fit_refusal(reasons, move->guest, move->to, why, sizeof why);
    if (error) {
        finish(move, error, why);
        return;
    }

    struct guest *guest = still_here(move);
    if (!guest)
        return;

    error = migrations_survey(move->guests->migrations, guest, move->to, on_surveyed, move);
    if (error)
        on_surveyed(move, error, bot_strerror(error), NULL);
}

static void
check(struct move *move, struct guest *guest)
{
    char why[GUEST_WHY_SIZE] = "";
    int error = migrations_check(move->guests->migrations, guest, move->to, why, sizeof why);
    if (!error)
        error = fit_ask_migration(move->guests->fit, guest, move->to, on_fit, move);
    if (error)
        finish(move, error, why[0] ? why : bot_strerror(error));
}

/* --- the call --------------------------------------------------------------------------------- */

static void
go(struct move *move, struct guest *guest)
{
    if (!may_go(move, guest))
        return;
    if (move->dry_run)
        check(move, guest);
    else
        start(move, guest);
}

static void
on_planned(void *data, json_t *plan)
{
    struct move *move = data;
    if (!plan) {
        finish(move, -ECANCELED, "botellad is stopping");
        return;
    }

    struct guest *guest = still_here(move);
    if (!guest)
        return;

    const char *to = rpc_args_text(json_array_get(plan, 0), "to");
    if (!to) {
        const char *reason = rpc_args_text(json_array_get(plan, 0), "why");
        refuse(move, BOT_EREFUSED, "no host can take guest %s: %s", move->guest,
               reason ? reason : "its volume is unavailable");
        return;
    }

    /* The call named no destination, so the caller's right to this one is still unchecked. */
    char why[GUEST_WHY_SIZE];
    if (authorize_destination(move->guests->agent->calls, rpc_request_peer(move->request), to, why,
                              sizeof why)) {
        finish(move, -EACCES, why);
        return;
    }

    snprintf(move->to, sizeof move->to, "%s", to);
    go(move, guest);
}

static void
migrate(struct guests *guests, struct rpc_request *request, const json_t *args, struct guest *guest)
{
    struct migration_limit limit;
    if (!migration_limit_parse(request, args, &limit))
        return;

    struct move *move = new_move(guests, request, args);
    if (!move)
        return;
    move->limit = (struct migration_limit){
        .given = true,
        .ms = migration_limit_ms(limit, guest),
        .pause = limit.pause,
    };
    move->dry_run = json_flag(args, "dry_run");
    rpc_request_on_gone(request, on_cancel, move);

    if (move->to[0]) {
        go(move, guest);
        return;
    }
    int error = plan_moves(guests->plan, move->guest, NULL, on_planned, move);
    if (error)
        finish(move, error, bot_strerror(error));
}

static void
cancel(struct guests *guests, struct rpc_request *request, const json_t *args)
{
    const char *name = json_str(args, "guest");
    bool waits = !json_flag(args, "no_wait");

    int error = migrations_cancel(guests->migrations, name, waits ? request : NULL);
    if (error == -EALREADY)
        rpc_request_error(request, error, "the migration of guest %s is being cancelled already",
                          name);
    else if (error)
        rpc_request_error(request, BOT_EREFUSED, "guest %s is not being migrated", name);
    else if (!waits)
        rpc_request_result(request, NULL);
}

/* The guest that the call means, if this host runs it or is handing it over. */
static struct guest *
find_here(struct guests *guests, const json_t *args)
{
    struct guest *guest = guest_find(guests->host, json_str(args, "guest"));
    if (!guest || guest_is_down(guest))
        return NULL;

    const struct volume *volume = guests_volume_of(guests, guest);
    const char *meant = rpc_args_text(args, "volume");
    if (meant && (!volume || strcmp(volume->uuid, meant) != 0))
        return NULL;
    return guest;
}

static void
refuse_absent(struct guests *guests, struct rpc_request *request, const json_t *args)
{
    const char *name = json_text(args, "guest");
    const char *volume = rpc_args_text(args, "volume");
    const struct inventory_table *table = inventory_table(guests->agent->inventory);
    const struct inventory_entry *entry =
        volume ? inventory_table_find(table, volume, json_str(args, "guest")) : NULL;
    const char *owner = entry ? inventory_owner(table, entry) : NULL;

    if (!entry || !entry->facts)
        rpc_request_error(request, -ENOENT, "there is no guest %.64s", name);
    else if (json_flag(args, "cancel") &&
             (owner || rpc_request_peer(request)->kind == RPC_PEER_HOST))
        rpc_request_error(request, BOT_EREFUSED, "guest %s is not being migrated", name);
    else
        rpc_request_error(request, BOT_ENOTRUNNING, "guest %s is not running%s%s", name,
                          owner ? " on " : "", owner ? guests->agent->host.name : "");
}

/* Continues a call that was in progress when botellad was restarted. */
static void
resume(struct guests *guests, struct rpc_request *request, const json_t *args)
{
    struct move *move = new_move(guests, request, args);
    if (!move)
        return;

    move->until_ms = array_time_ms() + RESUME_MS;
    move->started = true;
    rpc_request_on_gone(request, on_cancel, move);
    await_outcome(move);
}

void
guests_on_migrate(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    const char *to = rpc_args_text(args, "to");
    const char *from = rpc_args_text(args, "from");
    const struct roster *roster = guests->agent->host.roster;
    struct guest *guest = find_here(guests, args);

    if (json_flag(args, "resumed")) {
        resume(guests, request, args);
    } else if (to && !roster_find(roster, to)) {
        rpc_request_error(request, -ENOENT, "there is no host %.64s in the cluster", to);
    } else if (from && !roster_find(roster, from)) {
        rpc_request_error(request, -ENOENT, "there is no host %.64s in the cluster", from);
    } else if (!guest) {
        refuse_absent(guests, request, args);
    } else if (json_flag(args, "cancel")) {
        cancel(guests, request, args);
    } else if (from && strcmp(from, guests->agent->host.name) != 0) {
        rpc_request_error(request, BOT_ENOTRUNNING, "guest %s is not running on %s",
                          guest_name(guest), from);
    } else {
        migrate(guests, request, args, guest);
    }
}
