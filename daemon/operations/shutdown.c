/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The call cluster.shutdown.  Each host takes its own guests down (depart.h), in the reverse start
 * order of their zone, and then powers off; it needs neither the caller nor another host for that.
 *
 * The guests are parked (hypervisor/run_record.h), so they return as they do after a power cut.
 * RUNDIR/shutdown.json, which a reboot removes, keeps this host from starting any until then:
 *
 *      { id, began_ms, stop_ms, end_ms, power_off, no_suspend, orders: [start.order],
 *        guests: { NAME: enum depart_way }, finished?,
 *        notice?: { id, began_ms, until_ms, no_suspend? }, follows?: HOST, was_empty? }
 *
 * A host that was given the call publishes its "notice", with times on the wall clock, in its
 * report and on its volumes.  A host that has missed the call follows the first notice that it
 * sees, until that host withdraws it.  It publishes nothing, so that a zone cannot shut down
 * another one.
 *
 * The "id" is that of the first call, and the same on all hosts.  RUNDIR/shutdowns-ended.json has
 * those that this host will not follow again: { ended: [ID], cancelled: [ID] }.
 *
 * The empty file STATEDIR/shutting-down outlasts the reboot.  It tells this host that the others
 * are off on purpose, before any volume can.
 */
#include "daemon/parts.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/worker.h"
#include "base/writer.h"
#include "daemon/calls/call.h"
#include "daemon/calls/calls.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "daemon/members/members.h"
#include "daemon/operations/depart.h"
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
#define IDS_MAX 16
#define LINGER_TICKS 4 /* for the caller to get its result */

struct shutdown {
    struct guests *guests;
    struct departures *departures;
    char path[HOST_PATH_SIZE + 16], ended_path[HOST_PATH_SIZE + 32];
    char mark_path[HOST_PATH_SIZE + 16];
    json_t *state;     /* NULL: there is no shutdown */
    json_t *ended;     /* the latest IDs of shutdowns that are over for this host */
    json_t *cancelled; /* those of them that a manager has cancelled for all hosts */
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
    if (it->state) {
        writer_replace(it->path, text, 0600, WRITER_UNSYNCED);
        writer_replace(it->mark_path, "", 0600, WRITER_SYNCED);
        return;
    }

    json_auto_t *over = json_pack("{s:O, s:O}", "ended", it->ended, "cancelled", it->cancelled);
    CLEANUP_FREE char *over_text = json_dumps(over, JSON_COMPACT);
    if (over_text)
        writer_replace(it->ended_path, over_text, 0600, WRITER_UNSYNCED);
    writer_remove(it->path, WRITER_UNSYNCED);
    writer_remove(it->mark_path, WRITER_SYNCED);
}

static void
remember(json_t *ids, json_t *id)
{
    if (!json_is_string(id) || json_array_has(ids, id))
        return;

    json_array_append(ids, id);
    if (json_array_size(ids) > IDS_MAX)
        json_array_remove(ids, 0);
}

static void
end(struct shutdown *it)
{
    remember(it->ended, json_object_get(it->state, "id"));
    json_decrefp(&it->state);
    departures_relax(it->departures);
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
            bool is_in_zone = !zone || strcmp(json_str(plan, "zone"), zone) == 0;
            if (order && is_in_zone && !json_array_has(orders, order))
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
    char by[RUN_RECORD_BY_SIZE];
    bool is_wanted = machine->wanted == GUEST_WANT_RUNNING;
    bool is_late = (json_int_t)clock_now_ms() >= json_number(it->state, "stop_ms");

    if (machine->state == GUEST_MIGRATING)
        (void)!migrations_cancel(it->guests->migrations, name, NULL);
    if (guest_is_down(guest) || !volume)
        return;
    if (!is_late && (!is_wanted || !is_its_turn(it, volume, name)))
        return;

    const struct depart_order order = {
        .by = is_wanted ? run_record_parked_on(it->guests->agent->host.name, by) : NULL,
        .stop_ms = (uint64_t)json_number(it->state, "stop_ms"),
        .may_suspend = !json_flag(it->state, "no_suspend"),
    };
    departures_order(it->departures, guest, &order);
}

static void
note_way(void *arg, const char *guest, enum depart_way way)
{
    struct shutdown *it = arg;
    if (!it->state)
        return;

    json_object_set_new(json_object_get(it->state, "guests"), guest, json_integer(way));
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
begin(struct shutdown *it, const char *id, uint64_t timeout_ms, bool powers_off)
{
    json_int_t end_ms = (json_int_t)clock_now_ms() + (json_int_t)timeout_ms;
    json_int_t stop_ms = end_ms - (json_int_t)MIN_OF(timeout_ms / 3, FINISH_MS);

    if (!it->state) {
        it->idle_ticks = 0;
        it->state =
            notice_values("id", id, "began_ms", clock_now_ms(), "stop_ms", stop_ms, "end_ms",
                          end_ms, "guests", json_object(), "orders",
                          running_orders(inventory_table(it->guests->agent->inventory), NULL));
    }

    json_object_set_new(it->state, "stop_ms",
                        json_integer(MIN_OF(stop_ms, json_number(it->state, "stop_ms"))));
    json_object_set_new(it->state, "end_ms",
                        json_integer(MIN_OF(end_ms, json_number(it->state, "end_ms"))));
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

/* Wall clocks may be wrong, so they judge only what was recorded before this host looked. */
static bool
is_current(const json_t *recorded)
{
    if (json_flag(recorded, "ended"))
        return false;
    return json_flag(recorded, "is_new") ||
           (wall_ms() > json_number(recorded, "began_ms") - SKEW_MS &&
            wall_ms() < json_number(recorded, "until_ms") + SKEW_MS);
}

static const struct inventory_host *
find_heard(const struct inventory_table *table, const char *name)
{
    const struct inventory_host *host = inventory_table_host(table, name);
    return host && host->reachable && host->report ? host : NULL;
}

/* Returns the notice of the host 'name', borrowed, if this host should follow it.  What a host
 * reports overrides the volumes, where its notice may be from before a power cut. */
static json_t *
notice_of(const struct shutdown *it, const json_t *records, const char *name)
{
    struct agent *agent = it->guests->agent;
    const struct inventory_host *host = find_heard(agent->known, name);
    json_t *recorded = json_object_get(records, name);
    json_t *notice = host ? json_object_get(host->report, "shutdown") : recorded;

    if (!notice || json_array_has(it->ended, json_object_get(notice, "id")))
        return NULL;
    if (!host)
        return is_current(recorded) ? recorded : NULL;
    if (!may_follow(agent, name))
        return NULL;

    /* Once its guests are down, a boot of any host that took part means that the power is back. */
    bool is_over = json_flag(notice, "finished") &&
                   (json_flag(notice, "overdue") || json_flag(recorded, "ended"));
    return is_over ? NULL : notice;
}

static void
count_running(void *count, struct guest *guest)
{
    *(unsigned *)count += !guest_is_down(guest);
}

/* Only a manager's own word switches this host off: any host of a volume can write its record. */
static void
follow(struct shutdown *it, const char *host, const json_t *notice)
{
    struct agent *agent = it->guests->agent;
    json_int_t from_ms = json_number(notice, "began_ms");
    if (!json_flag(notice, "is_new"))
        from_ms = MAX_OF(wall_ms(), from_ms);

    json_int_t left_ms = json_number(notice, "until_ms") - from_ms;
    left_ms = MAX_OF(left_ms, (json_int_t)TIMEOUT_MIN_MS);
    left_ms = MIN_OF(left_ms, (json_int_t)TIMEOUT_MAX_MS);
    bool is_heard = find_heard(agent->known, host);
    bool powers_off = is_heard && json_flag(notice, "power_off") && zones_reaches_all(agent, host);

    unsigned running = 0;
    guest_host_each(it->guests->host, count_running, &running);

    log_note("host %s is shutting down with the cluster, so this host does too", host);
    begin(it, json_str(notice, "id"), (uint64_t)left_ms, it->has_systemd && powers_off);
    it->has_seen_record = false;
    json_object_set_new(it->state, "follows", json_string(host));
    json_object_set_new(it->state, "no_suspend", json_boolean(json_flag(notice, "no_suspend")));
    json_object_set_new(it->state, "was_empty", json_boolean(running == 0));
    save(it);
}

/* Whether the host that this one follows has booted again or cancelled.  Silence is no proof, so a
 * host whose guests were shut down keeps them down.  One that has booted meanwhile gives up a
 * minute after the deadline, as if it had booted then. */
static bool
is_withdrawn(struct shutdown *it, const json_t *records)
{
    struct agent *agent = it->guests->agent;
    const char *name = json_str(it->state, "follows");
    const struct inventory_host *host = find_heard(agent->known, name);
    bool was_empty = json_flag(it->state, "was_empty");

    if (host && was_empty)
        return !notice_of(it, records, name);
    if (host)
        return !json_object_get(host->report, "shutdown");
    if (was_empty && (json_int_t)clock_now_ms() > json_number(it->state, "end_ms") + SKEW_MS)
        return true;

    const json_t *recorded = json_object_get(records, name);
    if (recorded)
        it->has_seen_record = true;
    return recorded ? json_flag(recorded, "ended") : it->has_seen_record;
}

static bool
is_cancelled_elsewhere(const struct shutdown *it, const struct inventory_table *table)
{
    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        const json_t *cancelled = json_object_get(host->report, "shutdowns_cancelled");
        if (host->reachable && json_array_has(cancelled, json_object_get(it->state, "id")) &&
            may_follow(it->guests->agent, host->name))
            return true;
    }
    return false;
}

static void
watch_others(struct shutdown *it, const struct inventory_table *table)
{
    struct agent *agent = it->guests->agent;
    const struct roster *roster = agent->host.roster;
    json_auto_t *records = members_shutdowns(agent, zones_serving(agent, agent->host.name));

    bool follows = rpc_args_text(it->state, "follows");
    if (it->state &&
        (is_cancelled_elsewhere(it, table) || (follows && is_withdrawn(it, records)))) {
        log_note("the cluster is no longer shutting down, so this host is not either");
        end(it);
        save(it);
    }

    for (unsigned i = 0; !it->state && i < roster->host_count; i++) {
        const char *name = roster->hosts[i].name;
        const json_t *notice = notice_of(it, records, name);
        if (notice && &roster->hosts[i] != agent->host.self)
            follow(it, name, notice);
    }
}

/* A host that has missed the shutdown may get the cancellation, so that also covers what it sees.
 * 'is_final': the other hosts are to obey it, even if they hear of it only later. */
static void
cancel(struct shutdown *it, bool is_final)
{
    struct agent *agent = it->guests->agent;
    const struct roster *roster = agent->host.roster;
    json_auto_t *records = members_shutdowns(agent, NULL);

    for (unsigned i = 0; i < roster->host_count; i++)
        remember(it->ended, json_object_get(notice_of(it, records, roster->hosts[i].name), "id"));
    end(it);

    for (size_t i = 0; is_final && i < json_array_size(it->ended); i++)
        remember(it->cancelled, json_array_get(it->ended, i));
}

static void
add_report(void *self, json_t *report)
{
    const struct shutdown *it = self;
    if (json_array_size(it->cancelled))
        json_object_set_new(report, "shutdowns_cancelled", json_copy(it->cancelled));

    json_t *notice = json_copy(json_object_get(it->state, "notice"));
    if (!notice)
        return;

    bool is_overdue = (json_int_t)clock_now_ms() > json_number(it->state, "end_ms");
    json_object_set(notice, "finished", json_boolean(json_flag(it->state, "finished")));
    json_object_set(notice, "overdue", json_boolean(is_overdue));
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
                        notice_values("id", json_str(it->state, "id"), "began_ms", began_ms,
                                      "until_ms", until_ms));
    if (json_flag(it->state, "no_suspend"))
        json_object_set_new(json_object_get(it->state, "notice"), "no_suspend", json_true());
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
    json_t *suspended = json_array();
    json_t *forced = json_array();
    json_t *running = json_array();
    const char *name;
    json_t *way;

    json_object_foreach(guests, name, way) {
        if (json_integer_value(way) == DEPART_BY_SUSPENSION)
            json_array_append_new(suspended, json_string(name));
        if (json_integer_value(way) == DEPART_BY_POWER_CUT)
            json_array_append_new(forced, json_string(name));
    }
    guest_host_each(it->guests->host, add_running, running);

    size_t shut_down = json_object_size(guests) - json_array_size(suspended);
    return notice_values("host", it->guests->agent->host.name, "suspended", suspended, "shut_down",
                         shut_down, "forced", forced, "running", running, "power_off",
                         json_flag(it->state, "power_off"));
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

    /* A host that only follows may stop doing so without a manager. */
    bool is_allowed = rpc_request_peer(request)->kind != RPC_PEER_LOCAL ||
                      zones_check_manager(agent, why, sizeof why) == 0;
    bool cancels = json_flag(args, "cancel");
    if (!is_allowed && !(cancels && rpc_args_text(it->state, "follows"))) {
        rpc_request_error(request, BOT_EZONE, "%s", why);
        return;
    }

    if (cancels) {
        cancel(it, is_allowed);
    } else {
        const struct call *call = calls_find(agent->calls, rpc_request_peer(request));
        begin(it, call ? call->id : "", timeout_ms,
              it->has_systemd && !json_flag(args, "keep_hosts"));
        json_object_set_new(it->state, "no_suspend", json_boolean(json_flag(args, "no_suspend")));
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
    departures_close(it->departures);
    worker_close(it->worker);
    json_decref(it->state);
    json_decref(it->ended);
    json_decref(it->cancelled);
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
    if (!error)
        error = departures_open(guests, note_way, it, &it->departures);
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

    host_path(agent->host.run_dir, "shutdowns-ended.json", it->ended_path, sizeof it->ended_path);
    json_auto_t *over = json_load_file(it->ended_path, 0, NULL);
    it->ended = json_array();
    it->cancelled = json_array();
    json_array_extend(it->ended, json_object_get(over, "ended"));
    json_array_extend(it->cancelled, json_object_get(over, "cancelled"));

    host_path(agent->host.state_dir, "shutting-down", it->mark_path, sizeof it->mark_path);
    if (!it->state && access(it->mark_path, F_OK) == 0) {
        members_note_return(agent);
        writer_remove(it->mark_path, WRITER_SYNCED);
    }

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
