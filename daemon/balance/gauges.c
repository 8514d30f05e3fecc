/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Measures this host's guests, and puts their load into its report. */
#include "daemon/balance/private.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/balance/demand.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "hypervisor/monitor/guest_transfer.h"
#include "migrate/failover.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysinfo.h>
#include <unistd.h>

/* Each change sends the whole report to every host, so smaller ones are not reported. */
#define NOISE_PERCENT 3
#define NOISE_MILLICPUS 20

struct gauge {
    struct gauge *next;
    char guest[GUEST_NAME_SIZE];
    pid_t pid;
    struct demand_window window;
    json_t *load; /* as reported; replaced, never modified */
    bool seen;
};

struct round {
    struct balancer *balancer;
    uint64_t now_ms, window_ms;
    bool due;
    json_t *reported; /* the report's "guests" */
};

static struct gauge *
find(const struct balancer *balancer, const char *guest)
{
    struct gauge *gauge = balancer->gauges;
    while (gauge && strcmp(gauge->guest, guest) != 0)
        gauge = gauge->next;
    return gauge;
}

/* Returns the value of 'key' that was last reported if 'value' is close to it, else 'value'. */
static json_int_t
steady(const json_t *load, const char *key, json_int_t value, json_int_t noise)
{
    json_int_t last = json_number(load, key);
    noise = MAX_OF(noise, last * NOISE_PERCENT / 100);
    return json_object_get(load, key) && llabs(value - last) <= noise ? last : value;
}

static void
describe(const struct round *round, struct gauge *gauge, const struct guest_conf *conf)
{
    double cpus = (double)conf->cpu_count;
    double limit = (double)conf->cpu_limit_percent / 100;
    struct demand demand = demand_average(&gauge->window, round->window_ms,
                                          limit > 0 ? MIN_OF(cpus, limit) : cpus);
    const json_t *arrival = json_object_get(round->balancer->arrivals, gauge->guest);
    uint64_t age_ms = round->now_ms - (uint64_t)json_number(arrival, "at_ms");

    json_t *load = json_pack("{s:I, s:b, s:b, s:s*}", "bytes",
                             steady(gauge->load, "bytes", (json_int_t)demand.bytes, 0), "measured",
                             demand.complete, "held",
                             arrival && age_ms < BALANCE_HOLD_WINDOWS * round->window_ms, "left",
                             rpc_args_text(arrival, "from"));
    if (demand.cpus >= 0)
        json_object_set_new(load, "millicpus",
                            json_integer(steady(gauge->load, "millicpus",
                                                (json_int_t)(demand.cpus * 1000),
                                                NOISE_MILLICPUS)));

    json_decref(gauge->load);
    gauge->load = load;
}

static void
measure(void *arg, struct guest *guest)
{
    const struct round *round = arg;
    struct balancer *balancer = round->balancer;
    enum guest_state state = guest_machine(guest)->state;
    struct gauge *gauge = find(balancer, guest_name(guest));
    struct demand_sample sample;

    if (!guest_resolved(guest) || guest_pid(guest) <= 0)
        return;
    if (gauge && gauge->pid != guest_pid(guest))
        return; /* the gauge of an earlier QEMU stays unseen, and is dropped */

    if (!gauge) {
        if (state != GUEST_RUNNING && state != GUEST_PAUSED)
            return;
        gauge = calloc(1, sizeof *gauge);
        if (!gauge)
            return;
        *gauge = (struct gauge){ .next = balancer->gauges, .pid = guest_pid(guest) };
        snprintf(gauge->guest, sizeof gauge->guest, "%s", guest_name(guest));
        balancer->gauges = gauge;
    }
    gauge->seen = true;

    if (!round->due && gauge->load)
        return;
    if (demand_read(gauge->pid, round->now_ms, &sample))
        demand_add(&gauge->window, &sample);
    describe(round, gauge, &guest_resolved(guest)->conf);
}

static void
drop_unseen(struct balancer *balancer)
{
    for (struct gauge **link = &balancer->gauges, *gauge; (gauge = *link);) {
        if (gauge->seen) {
            gauge->seen = false;
            link = &gauge->next;
            continue;
        }
        *link = gauge->next;
        json_decref(gauge->load);
        free(gauge);
    }
}

static bool
is_in_maintenance(const struct inventory_table *table, const char *name)
{
    const struct inventory_host *host = inventory_table_host(table, name);
    return host && host->reported.maintenance;
}

/* A guest may go back to a host as soon as that has been in maintenance. */
static void
forget_arrivals(const struct round *round, const struct inventory_table *table)
{
    struct balancer *balancer = round->balancer;
    const char *name;
    json_t *arrival;
    void *next;

    json_object_foreach_safe(balancer->arrivals, next, name, arrival) {
        const struct guest *guest = guest_find(balancer->guests->host, name);
        uint64_t age_ms = round->now_ms - (uint64_t)json_number(arrival, "at_ms");
        if (!guest || guest_is_down(guest) || is_in_maintenance(table, json_str(arrival, "from")) ||
            age_ms >= BALANCE_RETURN_WINDOWS * round->window_ms)
            json_object_del(balancer->arrivals, name);
    }
}

void
gauges_arrived(struct balancer *balancer, const char *guest, const char *from)
{
    if (!is_in_maintenance(balancer->agent->known, from))
        json_object_set_new(balancer->arrivals, guest,
                            json_pack("{s:s, s:I}", "from", from, "at_ms",
                                      (json_int_t)clock_now_ms()));
    else
        json_object_del(balancer->arrivals, guest);
}

/* QEMU inherits the CPUs that botellad may use. */
static json_t *
host_size(void)
{
    struct sysinfo info = { 0 };
    cpu_set_t set;
    long cpus = sched_getaffinity(0, sizeof set, &set) ? sysconf(_SC_NPROCESSORS_ONLN)
                                                       : CPU_COUNT(&set);
    (void)sysinfo(&info);
    return json_pack("{s:I, s:I}", "cpus", (json_int_t)cpus, "ram_bytes",
                     (json_int_t)info.totalram * info.mem_unit);
}

void
gauges_tick(struct balancer *balancer, const struct inventory_table *table)
{
    struct agent *agent = balancer->agent;
    struct round round = {
        .balancer = balancer,
        .now_ms = clock_now_ms(),
        .window_ms = policy_window_ms(agent, policy_zone_of(agent, agent->host.name)),
    };

    round.due = round.now_ms - balancer->sampled_ms >= round.window_ms / DEMAND_SAMPLES_PER_WINDOW;
    if (round.due) {
        balancer->sampled_ms = round.now_ms;
        json_decrefp(&balancer->size);
    }

    forget_arrivals(&round, table);
    guest_host_each(balancer->guests->host, measure, &round);
    drop_unseen(balancer);
}

static void
report_guest(void *arg, struct guest *guest)
{
    const struct round *round = arg;
    const struct volume *volume = guests_volume_of(round->balancer->guests, guest);
    const struct gauge *gauge = find(round->balancer, guest_name(guest));
    char key[INVENTORY_KEY_SIZE];
    if (!volume || guest_is_down(guest))
        return;

    snprintf(key, sizeof key, "%s/%s", volume->uuid, guest_name(guest));
    json_t *told = json_object_get(round->reported, key);
    if (gauge && gauge->pid == guest_pid(guest))
        json_object_set(told, "load", gauge->load);
    if (guest_stays(guest) || guest_transfer_needs_pause(guest))
        json_object_set_new(told, "stays", json_true());
}

void
gauges_report(struct balancer *balancer, json_t *report)
{
    struct round round = { .balancer = balancer, .reported = json_object_get(report, "guests") };
    json_auto_t *capacity = failover_capacity(balancer->guests->failover);
    guest_host_each(balancer->guests->host, report_guest, &round);

    if (!balancer->size)
        balancer->size = host_size();
    json_t *balance = json_object_get(report, "balance");
    json_object_update(balance, balancer->size);
    json_object_set(balance, "memory_bytes", json_object_get(capacity, "memory_bytes"));
    bool is_rehearsing = balancer->guests->rehearsing || guests_copies(balancer->guests).count;
    json_object_set_new(balance, "rehearsing", json_boolean(is_rehearsing));
    json_object_set_new(balance, "evacuating", json_boolean(balancer->guests->evacuation));
}

void
gauges_close(struct balancer *balancer)
{
    drop_unseen(balancer);
    json_decref(balancer->size);
}
