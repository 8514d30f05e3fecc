/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/monitor/guest_agent.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/rpc.h"
#include "base/table.h"
#include "hypervisor/agent/qga_reply.h"
#include "hypervisor/agent/upkeep.h"
#include "hypervisor/guest_priv.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define CHANNEL "agent0" /* the id of its character device and of its port */
#define SHOW_MS 3000
#define SHOWS_MAX 4 /* in the queue, where they would delay a thaw */
#define SHUTDOWN_MS 5000
#define LONG_PAUSE_MS 2000 /* NTP corrects a shorter one without a jump */

struct guest_agent {
    struct guest *guest;
    struct qga *qga;
    struct freezer *freezer;
    struct upkeep upkeep;
    uint64_t behind_ms; /* from when the present pause counts as long; 0: there is none */
    bool is_behind;     /* the guest's clock has missed a long pause, and was not set since */
    bool listening;     /* a program in the guest has the port open */
    json_t *interfaces; /* as last reported; may be NULL */
};

struct showing {
    struct guest_agent *agent;
    struct rpc_request *request;
    json_t *shown;
};

static void
set_listening(struct guest_agent *agent, bool listening)
{
    agent->listening = listening;
    if (!listening) {
        json_decref(agent->interfaces);
        agent->interfaces = NULL;
        upkeep_reset(&agent->upkeep);
    }

    /* A guest that arrives by migration, or that an earlier botellad has left, may be frozen. */
    freezer_check(agent->freezer, listening);
    if (!listening)
        return;

    const struct guest_conf *conf = &agent->guest->resolved->conf;
    if (agent->is_behind && conf->agent_set_time)
        upkeep_set_clock(&agent->upkeep);
    agent->is_behind = false;
    if (guest_freeze_mode(conf) == GUEST_FREEZE_COPY)
        upkeep_set_vss(&agent->upkeep);
}

static void
follow_pause(struct guest_agent *agent, const struct vm_event *event)
{
    if (event->kind == VM_EVENT_CPUS_STOPPED && !agent->behind_ms)
        agent->behind_ms = clock_now_ms() + LONG_PAUSE_MS;
    if (event->kind != VM_EVENT_CPUS_RESUMED || !agent->behind_ms)
        return;

    if (clock_now_ms() >= agent->behind_ms)
        agent->is_behind = true;
    agent->behind_ms = 0;
}

static void
on_chardevs(void *arg, int error, json_t *result, const char *why)
{
    struct guest *guest = arg;
    bool is_open;
    (void)error, (void)why;
    if (guest->agent && qmp_port(result, CHANNEL, &is_open))
        set_listening(guest->agent, is_open);
}

static void
look_at_port(struct guest *guest)
{
    /* Without the answer the agent would count as absent, so wait as long as QEMU is there. */
    if (guest->qmp && qmp_run(guest->qmp, qmp_query_chardev(), UINT32_MAX, on_chardevs, guest))
        log_warn("guest %s: cannot find out whether its agent is running", guest->name);
}

void
guest_agent_open(struct guest *guest)
{
    char path[GUEST_PATH_SIZE];
    if (!guest_has_agent(guest) || guest->agent)
        return;

    struct guest_agent *agent = calloc(1, sizeof *agent);
    struct qga *qga = qga_new(guest->host->loop,
                              guest_run_path(guest, GUEST_AGENT_SOCKET, path, sizeof path));
    struct freezer *freezer = agent && qga ? freezer_new(guest->host->loop, qga, guest->name)
                                           : NULL;
    if (!freezer) {
        log_warn("guest %s: its agent cannot be used: out of memory", guest->name);
        qga_free(qga);
        free(agent);
        return;
    }

    *agent = (struct guest_agent){ .guest = guest, .qga = qga, .freezer = freezer };
    agent->upkeep = (struct upkeep){ .loop = guest->host->loop, .qga = qga, .guest = guest->name };

    /* It was paused under an earlier botellad, or on another host. */
    bool arrives_paused = guest->machine.state == GUEST_INCOMING && guest->machine.look_reasons;
    if (guest->machine.paused_by || guest->resuming || arrives_paused)
        agent->behind_ms = clock_now_ms();

    guest->agent = agent;
    look_at_port(guest);
}

void
guest_agent_event(struct guest *guest, const struct vm_event *event)
{
    if (!guest->agent)
        return;
    follow_pause(guest->agent, event);
    if (event->port && !strcmp(event->port, CHANNEL))
        set_listening(guest->agent, event->kind == VM_EVENT_PORT_OPENED);
    else if (event->kind == VM_EVENT_CPUS_RESUMED || event->kind == VM_EVENT_RESET)
        look_at_port(guest);
}

void
guest_agent_close(struct guest *guest)
{
    struct guest_agent *agent = guest->agent;
    if (!agent)
        return;

    guest->agent = NULL;
    upkeep_reset(&agent->upkeep);
    freezer_free(agent->freezer);
    json_decref(agent->interfaces);
    free(agent);
}

bool
guest_has_agent(const struct guest *guest)
{
    return guest->machine.qemu && guest->resolved && guest->resolved->conf.agent;
}

static bool
is_listening(const struct guest *guest)
{
    return guest->agent && guest->agent->listening;
}

/* guest-shutdown is answered only if it fails. */
static void
on_shutdown(void *arg, const struct qga_outcome *outcome)
{
    struct guest *guest = arg;
    bool accepted = !outcome->error || (outcome->sent && outcome->error == -ETIMEDOUT);
    if (accepted || !guest->agent || guest->machine.state != GUEST_SHUTTING)
        return;

    log_note("guest %s: %s; pressing the power button instead", guest->name, outcome->why);
    guest_command(guest, qmp_system_powerdown());
}

void
guest_power_down(struct guest *guest)
{
    if (!is_listening(guest) ||
        qga_call(guest->agent->qga, "guest-shutdown", SHUTDOWN_MS, on_shutdown, guest))
        guest_command(guest, qmp_system_powerdown());
}

static void
answer(const struct showing *showing, const char *state)
{
    json_t *interfaces = showing->agent ? showing->agent->interfaces : NULL;
    json_object_set_new(showing->shown, "addresses", qga_addresses(interfaces));
    json_object_set_new(showing->shown, "agent",
                        json_pack("{s:s, s:o}", "state", state, "interfaces",
                                  interfaces ? json_deep_copy(interfaces) : json_array()));
    rpc_request_result(showing->request, showing->shown);
}

static void
on_interfaces(void *arg, const struct qga_outcome *outcome)
{
    struct showing *showing = arg;
    if (!outcome->error) {
        json_decref(showing->agent->interfaces);
        showing->agent->interfaces = qga_interfaces(outcome->result);
    }

    bool responds = !outcome->error || outcome->error == BOT_EREFUSED;
    answer(showing, responds ? "running" : "not-responding");
    free(showing);
}

/* Returns whether on_interfaces() will answer the request. */
static bool
ask_interfaces(const struct showing *showing)
{
    struct qga *qga = showing->agent->qga;
    if (qga_queued(qga) >= SHOWS_MAX)
        return false;

    struct showing *copy = malloc(sizeof *copy);
    if (!copy)
        return false;
    *copy = *showing;

    if (qga_call(qga, "guest-network-get-interfaces", SHOW_MS, on_interfaces, copy)) {
        free(copy);
        return false;
    }
    return true;
}

void
guest_agent_show(struct guest *guest, struct rpc_request *request, json_t *shown)
{
    const struct showing showing = { .agent = guest->agent, .request = request, .shown = shown };
    if (!guest_has_agent(guest))
        rpc_request_result(request, shown);
    else if (!is_listening(guest))
        answer(&showing, "not-running");
    else if (!freezer_is_idle(guest->agent->freezer))
        answer(&showing, "frozen");
    else if (guest->machine.state == GUEST_PAUSED || !ask_interfaces(&showing))
        answer(&showing, "not-responding");
}

bool
guest_thaw_is_overdue(const struct guest *guest)
{
    return guest->agent && freezer_is_overdue(guest->agent->freezer);
}

static void
refuse_full_backup(struct upkeep *upkeep, struct freeze *freeze)
{
    snprintf(freeze->why, sizeof freeze->why,
             "VSS is not set to copy backups (see agent.freeze in guest.conf(5)): %.120s",
             upkeep->vss_why[0] ? upkeep->vss_why : "that is in progress");
    upkeep_set_vss(upkeep);
}

bool
guest_freeze(struct guest *guest, enum guest_freeze mode, struct freeze *freeze)
{
    if (mode == GUEST_FREEZE_AUTO)
        mode = guest_freeze_mode(&guest->resolved->conf);

    enum guest_state state = guest->machine.state;
    if (state != GUEST_RUNNING && state != GUEST_MIGRATING)
        snprintf(freeze->why, sizeof freeze->why, "the guest is %s", guest_state_name(state));
    else if (!is_listening(guest))
        snprintf(freeze->why, sizeof freeze->why, "the guest agent is not running in the guest");
    else if (mode == GUEST_FREEZE_NO)
        snprintf(freeze->why, sizeof freeze->why, "the guest has agent.freeze = no");
    else if (mode == GUEST_FREEZE_COPY && !guest->agent->upkeep.vss_copies)
        refuse_full_backup(&guest->agent->upkeep, freeze);
    else
        return freeze_begin(guest->agent->freezer, freeze);
    return false;
}
