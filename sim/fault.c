/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sim/fault.h"

#include "sim/array.h"
#include "sim/client.h"
#include "sim/failover.h"
#include "sim/left.h"
#include "sim/network.h"
#include "sim/queue.h"

#include <string.h>

static uint64_t faults_until_ns;

/* Durations in leases, as that is what matters: short, about one, long. */
static uint64_t
fault_duration_ns(void)
{
    uint64_t lease_us = sim.config.geometry.lease_ms * 1000ull;
    switch (sim_random(4)) {
    case 0: return sim_between_ns(1000, lease_us / 8);
    case 1: return sim_between_ns(lease_us / 8, lease_us);
    case 2: return sim_between_ns(lease_us * 3 / 4, lease_us * 3 / 2);
    default: return sim_between_ns(lease_us, lease_us * 3);
    }
}

void
fault_switch_on(unsigned host)
{
    sim.machines[SIM_AGENTS][host].off = false;
    failover_start(host);
    network_changed(host);
}

/* botellad begins, or the whole host was off: both say so. */
static void
fault_agent_again(void *arg, uint64_t host)
{
    (void)arg;
    if (!sim.healing && !failover_is_up((unsigned)host))
        fault_switch_on((unsigned)host);
}

static void
fault_agent_later(unsigned host, uint64_t again_ns)
{
    fiber_at(fiber_now_ns() + again_ns, (int)host, fault_agent_again, NULL, host);
}

static unsigned
fault_host(void)
{
    return sim_random(sim.config.hosts);
}

/* All that runs on 'host' is gone at once; it comes again after 'again_ns' (UINT64_MAX: not by itself). */
static void
fault_crash_host(unsigned host, uint64_t again_ns)
{
    unsigned from = fiber_context();
    failover_kill(host);
    sim.machines[SIM_AGENTS][host].off = true;
    for (unsigned v = 0; v < sim.config.volumes; v++) {
        (void)fiber_enter(v);
        if (!sim.hosts[host].up)
            sim.hosts[host].life = ++sim.lives;         /* a start that is planned is not carried out */
        client_kill(host, again_ns);
        left_forget(host);
    }
    (void)fiber_enter(from);
    network_changed(host);
    if (again_ns != UINT64_MAX)
        fault_agent_later(host, again_ns);
}

static void
fault_thawed(void *arg, uint64_t host)
{
    (void)arg;
    network_changed((unsigned)host);
}

static void
fault_freeze(unsigned host)
{
    uint64_t duration_ns = fault_duration_ns();
    TRACE("fault: host %u is frozen for %.1f ms", host, (double)duration_ns / 1e6);
    /* Where only time fences, a watchdog resets a host that stood still (lock/timeouts.h, 2). */
    if (sim.config.geometry.fence == LOCK_FENCE_TIME && duration_ns > 30 * SIM_MS) {
        fault_crash_host(host, duration_ns);
        return;
    }
    uint64_t until_ns = fiber_now_ns() + duration_ns;
    for (unsigned i = 0; i < SIM_CONTEXTS; i++)
        if (until_ns > sim.machines[i][host].frozen_until_ns)
            sim.machines[i][host].frozen_until_ns = until_ns;
    network_changed(host);
    fiber_at(until_ns, FIBER_NO_HOST, fault_thawed, NULL, host);
}

static void
fault_wire_whole(void *arg, uint64_t path)
{
    struct sim_host *host = arg;
    host->to_array[path] = host->from_array[path] = true;
}

/* For all hosts; often until everything is healed. */
static void
fault_controller(void)
{
    unsigned path = sim_random(sim.config.paths);
    uint64_t end_ns = sim_chance(512) ? UINT64_MAX : fiber_now_ns() + fault_duration_ns();
    TRACE("fault: the controller behind path %u is unavailable", path);
    array_unavailable(1 - path, 0);
    array_unavailable(path, end_ns);
}

static void
fault_cut(unsigned number)
{
    if (sim.config.controllers && sim_chance(512)) {
        fault_controller();
        return;
    }
    struct sim_host *host = &sim.hosts[number];
    unsigned path = sim_random(sim.config.paths), kind = sim_random(4);
    uint64_t end_ns = fiber_now_ns() + fault_duration_ns();
    bool both = sim_chance(512);
    for (unsigned i = 0; i < sim.config.paths; i++) {
        if (!both && i != path)
            continue;
        TRACE("fault: path %u of host %u is cut (%s) until %.1f ms", i, number,
              kind == 0 ? "to the array" : kind == 1 ? "from the array" : "both ways", (double)end_ns / 1e6);
        host->to_array[i] = kind == 1;
        host->from_array[i] = kind == 0;
        if (sim_chance(256))
            queue_path_breaks(number, i);       /* noticed at once */
        fiber_at(end_ns, FIBER_NO_HOST, fault_wire_whole, host, i);
    }
}

static void
fault_shown_again(void *arg, uint64_t value)
{
    struct sim_host *host = arg;
    (void)value;
    host->gone = false;
}

static void
fault_gone(unsigned number)
{
    TRACE("fault: the LUN is not shown to host %u", number);
    sim.hosts[number].gone = true;
    fiber_at(fiber_now_ns() + fault_duration_ns(), FIBER_NO_HOST, fault_shown_again, &sim.hosts[number], 0);
}

static void
fault_outage(void)
{
    uint64_t duration_ns = fault_duration_ns();
    TRACE("fault: the array answers nobody for %.1f ms", (double)duration_ns / 1e6);
    array_hang(fiber_now_ns() + duration_ns);
}

static void
fault_network(void)
{
    unsigned about = fault_host();
    if (sim_chance(512)) {
        unsigned group = 1 + sim_random((1u << sim.config.hosts) - 2);
        network_part(group, sim_chance(256), fiber_now_ns() + fault_duration_ns());
        return;
    }
    bool silent = sim_chance(640);
    TRACE("fault: corosync says that host %u is %s", about, silent ? "silent" : "heard");
    for (unsigned i = 0; i < sim.config.hosts; i++)
        if (i != about && sim_chance(700) && !sim.machines[SIM_AGENTS][i].off)
            network_say(i, about, silent);
}

static void
fault_attention(void)
{
    unsigned host = fault_host();
    enum lun_event event = sim_chance(512) ? LUN_EVENT_RESET : LUN_EVENT_REGISTRATIONS_LOST;
    TRACE("fault: unit attentions for host %u", host);
    for (unsigned role = SIM_DATA; role < SIM_ROLES; role++)
        for (unsigned path = 0; path < sim.config.paths; path++)
            array_attention(array_nexus(host, (enum sim_role)role, path), event);
}

static void
fault_crash(unsigned host)
{
    bool stays = sim_chance(400);
    uint64_t again_ns = stays ? UINT64_MAX : sim_between_ns(100000, 2000000);
    TRACE("fault: host %u crashes%s", host, stays ? " for good" : "");
    fault_crash_host(host, again_ns);
}

static void
fault_one(void)
{
    unsigned host = fault_host();
    (void)fiber_enter(sim_random(sim.config.volumes));
    switch (sim_random(18)) {
    case 0: case 1: fault_crash(host); break;
    case 2: client_kill(host, sim_between_ns(2000, 300000)); break;
    case 3: case 4: case 5: fault_freeze(host); break;
    case 6: case 7: fault_cut(host); break;
    case 8: fault_network(); break;
    case 9: fault_attention(); break;
    case 10:
        if (sim.config.weak_cache && sim_chance(700))
            array_break_cache();
        else
            array_restart(sim_chance(700), sim_between_ns(1000, 300000));
        break;
    case 11: sim_chance(512) ? fault_outage() : array_fill(fiber_now_ns() + fault_duration_ns()); break;
    case 12:
        TRACE("fault: what host %u sends hangs in the array for a while", host);
        array_hang_host(host, fiber_now_ns() + fault_duration_ns());
        if (sim_chance(512))
            fault_freeze(host);
        break;
    case 13: array_lose_replies(host, 1 + sim_random(3)); break;
    case 14: case 15: fault_network(); break;
    case 16:
        failover_kill(host);
        if (!sim.machines[SIM_AGENTS][host].off)
            fault_agent_later(host, sim_between_ns(10000, 300000));
        break;
    default:
        if (sim_chance(256))
            fault_gone(host);
        else if (client_serves(host))
            client_leave(host, sim_between_ns(50000, 800000));
        break;
    }
}

static void
fault_event(void *arg, uint64_t value)
{
    (void)arg, (void)value;
    if (sim.healing || fiber_now_ns() >= faults_until_ns)
        return;
    fault_one();
    (void)fiber_enter(0);
    fiber_at(fiber_now_ns() + sim_between_ns(5000, sim_chance(512) ? 60000 : 700000), FIBER_NO_HOST, fault_event, NULL, 0);
}

static void
fault_strike(void *arg, uint64_t host)
{
    (void)arg;
    switch (sim.healing ? 3 : sim_random(3)) {
    case 0: fault_crash_host((unsigned)host, fault_duration_ns()); break;
    case 1: fault_freeze((unsigned)host); break;
    case 2: fault_cut((unsigned)host); break;
    }
}

static uint64_t
fault_ambush(const struct array_task *task)
{
    bool of_state = task->place < SIM_PLACE_BEAT, of_lock = task->place >= SIM_PLACE_LOCK && task->place < SIM_PLACE_HOME;
    if (task->op != LUN_WRITE || !(of_state || of_lock) || !sim_chance(of_state ? 150 : 10))
        return 0;
    fiber_at(fiber_now_ns() + sim_between_ns(0, 1000), FIBER_NO_HOST, fault_strike, NULL, (uint64_t)task->sender.host);
    return fault_duration_ns();
}

void
fault_begin(uint64_t until_ns)
{
    sim.ambush = sim.config.geometry.lockop == LOCK_BY_INTENT && sim.seed % 2 ? fault_ambush : NULL;
    faults_until_ns = until_ns;
    fiber_at(fiber_now_ns() + sim_between_ns(50000, 600000), FIBER_NO_HOST, fault_event, NULL, 0);
}

void
fault_heal(void)
{
    sim.ambush = NULL;
    for (unsigned v = 0; v < sim.config.volumes; v++) {
        (void)fiber_enter(v);
        for (unsigned i = 0; i < sim.config.hosts; i++) {
            struct sim_host *host = &sim.hosts[i];
            host->gone = false;
            for (unsigned path = 0; path < SIM_PATHS_MAX; path++)
                host->to_array[path] = host->from_array[path] = true;
        }
        array_heal();
    }
    (void)fiber_enter(0);
    network_heal();
}
