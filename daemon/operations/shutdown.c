/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The call cluster.shutdown.  Each host shuts down its own guests, in the reverse start order of
 * their zone, and then powers off; it needs neither the caller nor another host for that.
 *
 * The guests are parked (hypervisor/run_record.h), so they return as they do after a power cut.
 * RUNDIR/shutdown.json, which a reboot removes, keeps this host from starting any until then:
 *
 *      { began_ms, stop_ms, power_off, orders: [start.order], guests: { NAME: it was forced },
 *        notice?: { began_ms, until_ms }, follows?: HOST }
 *
 * A host that was given the call publishes its "notice", with times on the wall clock, in its
 * report and on its volumes.  A host that has missed the call follows the first notice that it
 * sees, until that host withdraws it.  It publishes nothing, so that a zone cannot shut down
 * another one.
 */
#include "daemon/parts.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/worker.h"
#include "base/writer.h"
#include "daemon/calls/calls.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "daemon/members/members.h"
#include "daemon/peers/reach.h"
#include "daemon/storage/mounts.h"
#include "daemon/zones/zones.h"
#include "hypervisor/launch/start_pace.h"
#include "migrate/migration.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define TIMEOUT_MS 300000
#define TIMEOUT_MIN_MS 10000
#define TIMEOUT_MAX_MS 86400000
#define FINISH_MS UINT64_C(30000) /* to stop the last guests; at most a third of the time */
#define SKEW_MS 60000             /* between the wall clocks of two hosts */
#define LINGER_TICKS 4            /* for the caller to get its result */

struct shutdown {
    struct guests *guests;
    char path[HOST_PATH_SIZE + 16];
    json_t *state;    /* NULL: there is no shutdown */
    json_t *declined; /* the "began_ms" of the notices that a cancellation has applied to */
    bool has_systemd;
    bool has_seen_record; /* a volume has shown the notice of the host that this one follows */
    unsigned idle_ticks;
    struct worker *worker; /* it powers the host off */
};

static void
save(struct shutdown *it)
{
    CLEANUP_FREE char *text = json_dumps(it->state, JSON_COMPACT);
    it->guests->shutting_down = it->state != NULL;
    members_record_shutdown(it->guests->agent, json_incref(json_object_get(it->state, "notice")));
    if (it->state)
        writer_replace(it->path, text, 0600, WRITER_UNSYNCED);
    else
        writer_remove(it->path, WRITER_UNSYNCED);
}

/* Returns the start orders of the guests that still run in 'zone' (NULL: anywhere), once each. */
static json_t *
running_orders(const struct inventory_table *table, const char *zone)
{
    json_t *orders = json_array();
    json_t *told;
    const char *key;

    for (const struct inventory_host *host = table->hosts; host < table->hosts + table->host_count;
         host++)
        json_object_foreach(host->reachable ? host->reported.guests : NULL, key, told) {
            const json_t *plan = json_object_get(told, "plan");
            json_t *order = json_object_get(plan, "order");
            if ((!zone || json_says(plan, "zone", zone)) && !json_array_has(orders, order))
                json_array_append(orders, order);
        }
    return orders;
}

static bool
is_its_turn(const struct shutdown *it, const struct volume *volume, const char *name)
{
    const struct inventory_table *table = it->guests->agent->known;
    const struct inventory_entry *entry = inventory_table_find(table, volume->uuid, name);
    json_int_t own = json_number(entry ? entry->guest.placement : NULL, "order");
    json_auto_t *running = running_orders(table, volume->claimed_zone);

    uint64_t began_ms = (uint64_t)json_number(it->state, "began_ms");
    uint64_t total_ms = (uint64_t)json_number(it->state, "stop_ms") - began_ms;
    return pace_may_shut_down(json_object_get(it->state, "orders"), running, own,
                              clock_now_ms() - began_ms, total_ms);
}

/* A guest that a user is already shutting down stays down. */
static void
bring_down(void *arg, struct guest *guest)
{
    struct shutdown *it = arg;
    const struct guest_machine *machine = guest_machine(guest);
    const struct volume *volume = guests_volume_of(it->guests, guest);
    const char *name = guest_name(guest);
    char by[RUN_RECORD_BY_SIZE], why[GUEST_WHY_SIZE];
    bool is_wanted = machine->wanted == GUEST_WANT_RUNNING;
    bool is_late = (json_int_t)clock_now_ms() >= json_number(it->state, "stop_ms");
    json_t *guests = json_object_get(it->state, "guests");

    if (machine->state == GUEST_MIGRATING)
        (void)!migrations_cancel(it->guests->migrations, name, NULL);
    if (guest_is_down(guest) || !volume)
        return;
    if (!is_late && (!is_wanted || !is_its_turn(it, volume, name)))
        return;

    const char *parked = is_wanted ? run_record_parked_on(it->guests->agent->host.name, by) : NULL;
    int error = guest_wish_by(guest, is_late ? GUEST_EV_STOP : GUEST_EV_SHUTDOWN_FORCE, parked,
                              NULL, NULL, why, sizeof why);
    if (error)
        return; /* the next tick tries again */

    json_object_set_new(guests, name, json_boolean(is_late));
    save(it);
}

static void
power_off(void *arg)
{
    char program[] = "/bin/systemctl", verb[] = "poweroff", why[200];
    (void)arg;
    if (mounts_run((char *const[]){ program, verb, NULL }, why, sizeof why))
        log_err("cannot power this host off: %s", why);
}

/* A repeated call can only bring the deadline forward. */
static void
begin(struct shutdown *it, uint64_t timeout_ms, bool powers_off)
{
    json_int_t stop_ms =
        (json_int_t)(clock_now_ms() + timeout_ms - MIN_OF(timeout_ms / 3, FINISH_MS));

    if (!it->state) {
        it->idle_ticks = 0;
        it->state =
            notice_values("began_ms", clock_now_ms(), "stop_ms", stop_ms, "guests", json_object(),
                          "orders",
                          running_orders(inventory_table(it->guests->agent->inventory), NULL));
    }

    json_object_set_new(it->state, "stop_ms",
                        json_integer(MIN_OF(stop_ms, json_number(it->state, "stop_ms"))));
    json_object_set_new(it->state, "power_off", json_boolean(powers_off));
}

/* --- following another host ------------------------------------------------------------------- */

static json_int_t
wall_ms(void)
{
    return clock_wall_ns() / (int64_t)NS_PER_MS;
}

/* Whether the guests that this host runs, or could take, are within the reach of 'host'. */
static bool
may_follow(struct agent *agent, const char *host)
{
    const char *serving = zones_serving(agent, agent->host.name);
    if (serving)
        return zones_reaches(agent, host, serving);
    return zones_reaches_all(agent, host) ||
           reach_share_a_zone(agent->host.self, roster_find(agent->host.roster, host));
}

/* Returns { HOST: notice } of the other hosts.  What a host reports overrides the volumes, where
 * its notice may be from before a power cut. */
static json_t *
gather_notices(struct agent *agent, const struct inventory_table *table)
{
    json_t *notices = members_shutdowns(agent, zones_serving(agent, agent->host.name));
    const char *name;
    json_t *notice;
    void *next;

    json_object_foreach_safe(notices, next, name, notice) {
        if (json_flag(notice, "ended")) {
            json_object_del(notices, name);
            continue;
        }

        bool is_current = wall_ms() > json_number(notice, "began_ms") - SKEW_MS &&
                          wall_ms() < json_number(notice, "until_ms") + SKEW_MS;
        json_object_set_new(notices, name,
                            notice_values("began_ms", json_number(notice, "began_ms"), "until_ms",
                                          json_number(notice, "until_ms"), "current", is_current));
    }

    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        json_t *reported = json_object_get(host->report, "shutdown");
        if (!host->reachable || !host->report)
            continue;

        if (reported && may_follow(agent, host->name))
            json_object_set(notices, host->name, reported);
        else
            json_object_del(notices, host->name);
    }

    json_object_del(notices, agent->host.name);
    return notices;
}

/* Only a manager's own word switches this host off: any host of a volume can write its record. */
static void
follow(struct shutdown *it, const char *host, const json_t *notice)
{
    struct agent *agent = it->guests->agent;
    json_int_t until_ms = json_number(notice, "until_ms");
    json_int_t left_ms = until_ms - MAX_OF(wall_ms(), json_number(notice, "began_ms"));
    left_ms = MAX_OF(left_ms, (json_int_t)TIMEOUT_MIN_MS);
    left_ms = MIN_OF(left_ms, (json_int_t)TIMEOUT_MAX_MS);
    bool powers_off = json_flag(notice, "power_off") && zones_reaches_all(agent, host);

    log_note("host %s is shutting down with the cluster, so this host does too", host);
    begin(it, (uint64_t)left_ms, it->has_systemd && powers_off);
    it->has_seen_record = false;
    json_object_set_new(it->state, "follows", json_string(host));
    save(it);
}

/* Whether the host that this one follows has booted again or cancelled.  Silence is no proof. */
static bool
is_withdrawn(struct shutdown *it, const struct inventory_table *table, const json_t *notices)
{
    const char *name = json_str(it->state, "follows");
    const struct inventory_host *host = inventory_table_host(table, name);
    if (host && host->reachable && host->report)
        return !json_object_get(notices, name);

    json_auto_t *recorded = members_shutdowns(it->guests->agent, NULL);
    const json_t *notice = json_object_get(recorded, name);
    if (notice)
        it->has_seen_record = true;
    return notice ? json_flag(notice, "ended") : it->has_seen_record;
}

static void
watch_others(struct shutdown *it, const struct inventory_table *table)
{
    json_auto_t *notices = gather_notices(it->guests->agent, table);
    const char *host;
    json_t *notice;

    if (rpc_args_text(it->state, "follows")) {
        if (is_withdrawn(it, table, notices)) {
            log_note("host %s is no longer shutting down, so this host is not either",
                     json_str(it->state, "follows"));
            json_decrefp(&it->state);
            save(it);
        }
        return;
    }

    json_object_foreach(notices, host, notice) {
        bool is_declined = json_array_has(it->declined, json_object_get(notice, "began_ms"));
        if (!it->state && json_flag(notice, "current") && !is_declined)
            follow(it, host, notice);
    }
}

/* The other hosts' notices outlast a cancellation for a moment, or if it cannot reach them. */
static void
cancel(struct shutdown *it)
{
    struct agent *agent = it->guests->agent;
    json_auto_t *notices = gather_notices(agent, agent->known);
    const char *host;
    json_t *notice;

    json_array_clear(it->declined);
    json_object_foreach(notices, host, notice)
        json_array_append(it->declined, json_object_get(notice, "began_ms"));
    json_decrefp(&it->state);
}

static void
add_report(void *self, json_t *report)
{
    const struct shutdown *it = self;
    json_t *notice = json_copy(json_object_get(it->state, "notice"));
    if (!notice)
        return;

    /* A host that boots after the last guest has stopped takes that for the return of the power. */
    json_object_set_new(notice, "current", json_boolean(!json_flag(it->state, "finished")));
    json_object_set(notice, "power_off", json_object_get(it->state, "power_off"));
    json_object_set_new(report, "shutdown", notice);
}

/* --- the tick --------------------------------------------------------------------------------- */

static void
on_tick(void *self, const struct inventory_table *table)
{
    struct shutdown *it = self;

    watch_others(it, table);
    if (!it->state)
        return;

    guest_host_each(it->guests->host, bring_down, it);

    json_auto_t *running = running_orders(table, NULL);
    bool is_over = !json_array_size(running) ||
                   (json_int_t)clock_now_ms() >= json_number(it->state, "stop_ms");
    it->idle_ticks = is_over ? it->idle_ticks + 1 : 0;
    if (it->idle_ticks == LINGER_TICKS) {
        json_object_set_new(it->state, "finished", json_true());
        save(it);
    }
    if (it->idle_ticks < LINGER_TICKS || !json_flag(it->state, "power_off") || it->worker)
        return;

    int error = worker_open(it->guests->agent->loop, &it->worker);
    if (!error)
        error = worker_submit(it->worker, power_off, free, free, NULL);
    if (error)
        log_err("cannot power this host off: out of memory");
}

/* --- the call --------------------------------------------------------------------------------- */

/* This host was given the call itself. */
static void
publish(struct shutdown *it, uint64_t timeout_ms)
{
    const json_t *before = json_object_get(it->state, "notice");
    json_int_t began_ms = wall_ms();
    json_int_t until_ms = began_ms + (json_int_t)timeout_ms;
    if (before) {
        began_ms = json_number(before, "began_ms");
        until_ms = MIN_OF(until_ms, json_number(before, "until_ms"));
    }

    json_object_set_new(it->state, "notice",
                        notice_values("began_ms", began_ms, "until_ms", until_ms));
    json_object_del(it->state, "follows");
}

static void
add_running(void *names, struct guest *guest)
{
    if (!guest_is_down(guest))
        json_array_append_new(names, json_string(guest_name(guest)));
}

/* Returns this host's part of the result. */
static json_t *
describe(const struct shutdown *it)
{
    json_t *guests = json_object_get(it->state, "guests");
    json_t *forced = json_array();
    json_t *running = json_array();
    const char *name;
    json_t *was_forced;

    json_object_foreach(guests, name, was_forced)
        if (json_is_true(was_forced))
            json_array_append_new(forced, json_string(name));
    guest_host_each(it->guests->host, add_running, running);

    return notice_values("host", it->guests->agent->host.name, "shut_down",
                         json_object_size(guests), "forced", forced, "running", running,
                         "power_off", json_flag(it->state, "power_off"));
}

static void
on_call(struct rpc_request *request, json_t *args, void *data)
{
    struct shutdown *it = data;
    struct agent *agent = it->guests->agent;
    const char *timeout = rpc_args_text(args, "timeout");
    uint64_t timeout_ms = TIMEOUT_MS;
    char why[600];

    if (timeout && (text_time(timeout, &timeout_ms) || timeout_ms < TIMEOUT_MIN_MS ||
                    timeout_ms > TIMEOUT_MAX_MS)) {
        rpc_request_error(request, -EINVAL, "--timeout needs a time from 10s to 24h, such as 5min");
        return;
    }
    if (rpc_request_peer(request)->kind == RPC_PEER_LOCAL &&
        zones_check_manager(agent, why, sizeof why)) {
        rpc_request_error(request, BOT_EZONE, "%s", why);
        return;
    }

    if (json_flag(args, "cancel")) {
        cancel(it);
    } else {
        begin(it, timeout_ms, it->has_systemd && !json_flag(args, "keep_hosts"));
        publish(it, timeout_ms);
    }
    save(it);
    rpc_request_result(request, describe(it));
}

static json_t *
merge(json_t *parts, json_t *unreachable, const json_t *args)
{
    json_t *hosts = json_array();
    json_t *part;
    const char *host;
    json_object_foreach(parts, host, part)
        json_array_append(hosts, part);
    return notice_values("cancelled", json_flag(args, "cancel"), "hosts", hosts, "unreachable",
                         json_incref(unreachable));
}

static void
add_status(void *self, json_t *status)
{
    const struct shutdown *it = self;
    const struct inventory_table *table = it->guests->agent->known;
    unsigned count = 0;
    const char *key;
    json_t *told;
    if (!it->state)
        return;

    for (size_t i = 0; i < table->host_count; i++) {
        if (!table->hosts[i].reachable)
            continue;
        json_object_foreach(table->hosts[i].reported.guests, key, told)
            count += !json_says(told, "state", "crashed");
    }
    alarm_raise(status, ALARM_CLUSTER_SHUTDOWN, NULL, "waiting", count);
}

static void
close_part(void *self)
{
    struct shutdown *it = self;
    worker_close(it->worker);
    json_decref(it->state);
    json_decref(it->declined);
    free(it);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct guests *guests = agent->guests;
    struct shutdown *it = guests ? calloc(1, sizeof *it) : NULL;
    if (!it)
        return -ENOENT;

    int error = calls_add_merged(agent->calls, "cluster.shutdown", on_call, it, merge);
    if (error) {
        free(it);
        return error;
    }
    it->guests = guests;

    char systemd[HOST_PATH_SIZE + 32];
    /* Neither a host of a lab nor one under --root may switch the machine off. */
    it->has_systemd =
        getppid() == 1 && getenv("INVOCATION_ID") &&
        !access(host_path(agent->host.run_dir, "../systemd/system", systemd, sizeof systemd), F_OK);

    it->state =
        json_load_file(host_path(agent->host.run_dir, "shutdown.json", it->path, sizeof it->path),
                       0, NULL);
    it->declined = json_array();
    guests->shutting_down = it->state != NULL;
    members_record_shutdown(agent, json_incref(json_object_get(it->state, "notice")));
    *ret_self = it;
    return 0;
}

const struct agent_part part_shutdown = {
    .name = "shutdown",
    .open = open_part,
    .close = close_part,
    .status = add_status,
    .report = add_report,
    .inventory = on_tick,
};
