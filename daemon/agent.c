/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Starts and ends what botellad consists of, and passes news to its parts.  See daemon/agent.h. */
#include "daemon/agent.h"

#include "api/conform.h"
#include "api/message.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/redact.h"
#include "base/scope.h"
#include "base/writer.h"
#include "cluster/hint.h"
#include "cluster/token.h"
#include "daemon/calls/calls.h"
#include "daemon/dispatch/dispatch.h"
#include "daemon/peers/gossip.h"
#include "daemon/inventory/inventory.h"
#include "daemon/passive.h"
#include "daemon/peers/reach.h"
#include "daemon/plan/capacity.h"
#include "daemon/preload.h"
#include "daemon/settings/rebuild.h"

#include <assert.h>
#include <errno.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>

#define TRIM_MS 5000
#define SILENCE_CHECK_MS 5000
#define SILENCE_MAX_MS 60000

void
agent_event(struct agent *agent, enum event_kind kind, json_t *values)
{
    const char *event = event_kinds[kind].name;
    char text[400];
    json_t *full = values ? redact_json(values) : json_object();
    if (!full)
        return;
    const char *actor = calls_actor(agent->calls, rpc_args_text(full, "guest"));
    if (actor || !rpc_args_text(full, "actor"))
        json_object_set_new(full, "actor", json_string(actor ? actor : "botellad"));
    json_object_set_new(full, "event", json_string(event));
    json_object_set_new(full, "severity", json_string(notice_severities[event_kinds[kind].severity]));
    json_object_set_new(full, "host", rpc_json_text(agent->host.name));
    json_object_set_new(full, "text", rpc_json_text(message_render(event_kinds[kind].message, full, text, sizeof text)));
    log_note("%s: %s", event, text);
    if (event_is_step(full))
        json_object_set_new(full, "step", json_true());
    calls_note_guest_changes(agent->calls, rpc_args_text(full, "guest"), json_object_get(full, "changes"));
    json_object_set_new(full, "time_ms", json_integer(clock_wall_ns() / (json_int_t)NS_PER_MS));
    if (agent->inventory)
        inventory_stamp_event(agent->known, full, calls_subject(agent->calls, rpc_args_text(full, "guest")));
    zones_mark_event(agent, full);
    agent_events_add(agent->events, full);
    conform_log_event(event, full);
    AGENT_FOR_PARTS(agent, event, full);
    if (agent->server)
        rpc_server_event(agent->server, event, json_incref(full));
    json_decref(full);
}

void
agent_event_named(struct agent *agent, const char *name, json_t *values)
{
    const struct notice_kind *kind = event_kind_find(name);
    if (kind) {
        agent_event(agent, (enum event_kind)(kind - event_kinds), values);
        return;
    }
    log_err("event %s is not declared", name);
    json_decref(values);
}

int
agent_call_host(struct agent *agent, const char *host, const char *verb, json_t *args, uint64_t timeout_ms,
                const struct rpc_callback *callback)
{
    if (agent->channel)
        return channel_call(agent->channel, host, verb, args, timeout_ms, callback);
    json_decref(args);
    return -ENOTCONN;
}

bool
agent_is_connected(const struct agent *agent, const char *host)
{
    struct channel_status status;
    return agent->channel && channel_status(agent->channel, host, &status) && status.state == REDIAL_UP;
}

bool
agent_is_silent(const struct agent *agent, const char *host)
{
    struct ping_status status;
    return agent->ping && ping_status(agent->ping, host, &status) && status.ever && status.silent;
}

void
agent_timer_stop(struct agent *agent, qb_loop_timer_handle *timer)
{
    if (*timer)
        (void)qb_loop_timer_del(agent->loop, *timer);
    *timer = 0;
}

void
agent_timer(struct agent *agent, qb_loop_timer_handle *timer, uint64_t ms, void (*fn)(void *data), void *data)
{
    agent_timer_stop(agent, timer);
    if (qb_loop_timer_add(agent->loop, QB_LOOP_MED, ms * NS_PER_MS, data, fn, timer))
        log_err("cannot set a timer: out of memory");
}

/* Returns to the system what a large request or answer has left in the heap. */
static void
trim_heap(void *data)
{
    struct agent *agent = data;
    agent->trim_timer = 0;
    malloc_trim(0);
    agent_timer(agent, &agent->trim_timer, TRIM_MS, trim_heap, agent);
}

static void
give_up_silent_hosts(void *data)
{
    struct agent *agent = data;
    const struct roster *roster = agent->host.roster;
    agent->silence_timer = 0;

    for (unsigned i = 0; agent->ping && agent->channel && i < roster->host_count; i++) {
        const char *host = roster->hosts[i].name;
        struct ping_status status;
        if (!agent_is_silent(agent, host) || !ping_status(agent->ping, host, &status))
            continue;
        if (clock_now_ms() - status.heard_ms >= SILENCE_MAX_MS)
            channel_give_up(agent->channel, host, status.heard_ms);
    }

    agent_timer(agent, &agent->silence_timer, SILENCE_CHECK_MS, give_up_silent_hosts, agent);
}

/* ---- news, passed to the parts ---- */

static void
on_ping(void *data, const char *name, bool silent)
{
    struct agent *agent = data;
    const struct roster_host *host = roster_find(agent->host.roster, name);
    if (!host)
        return;
    if (!silent && agent->channel)
        channel_heard(agent->channel, name);
    agent_event(agent, silent ? EVENT_HOST_SILENT : EVENT_HOST_HEARD, notice_values("which", name));
    AGENT_FOR_PARTS(agent, network, host, silent);
}

/* One of two links to a host that is still heard. */
static void
on_link(void *data, const char *name, unsigned link, bool down)
{
    struct agent *agent = data;
    if (down && agent->channel)
        channel_leave_link(agent->channel, name, link);
    agent_event(agent, down ? EVENT_LINK_DOWN : EVENT_LINK_UP,
                notice_values("which", name, "link", link + 1));
}

static void
on_corosync(void *data, bool up)
{
    struct agent *agent = data;
    agent_event(agent, up ? EVENT_COROSYNC_UP : EVENT_COROSYNC_DOWN, NULL);
    if (agent->ring)
        ring_look(agent->ring);
}

static void
on_joined(void *data, uint32_t id)
{
    struct agent *agent = data;
    const struct roster_host *host = roster_find_id(agent->host.roster, id);
    if (!host || host == agent->host.self)
        return;
    if (agent->channel)
        channel_heard(agent->channel, host->name);
    agent_event(agent, EVENT_COROSYNC_JOINED, notice_values("which", host->name));
}

static void
on_left(void *data, uint32_t id, enum membership_left why)
{
    struct agent *agent = data;
    const struct roster_host *host = roster_find_id(agent->host.roster, id);
    if (!host || host == agent->host.self)
        return;
    agent_event(agent, EVENT_COROSYNC_LEFT,
                notice_values("which", host->name, "why", membership_left_name(why)));
}

static void
on_hint(void *data, uint32_t id, const void *bytes, size_t size)
{
    struct agent *agent = data;
    const struct roster_host *from = roster_find_id(agent->host.roster, id);
    if (!from || from == agent->host.self)
        return;
    json_t *hint = hint_parse(bytes, size);
    if (hint) {
        AGENT_FOR_PARTS(agent, hint, from, hint);
    } else {
        log_warn("what host %s sent through corosync is no hint", from->name);
    }
    json_decref(hint);
}

void
agent_hint(struct agent *agent, json_t *hint)
{
    char *text = json_dumps(hint, JSON_COMPACT);
    json_decref(hint);
    if (!text)
        return;
    int error = membership_send(agent->membership, text, strlen(text));
    if (error)                          /* hints may be lost: the lock layer asks through the LUN, too */
        log_debug("a hint was not sent: %s", bot_strerror(error));
    free(text);
}

static void
on_channel_up(void *data, const char *host)
{
    struct agent *agent = data;
    gossip_channel(agent->gossip, host, true);
    AGENT_FOR_PARTS(agent, channel, host, true);
}

static void
on_channel_down(void *data, const char *host, const char *why)
{
    struct agent *agent = data;
    (void)why;
    gossip_channel(agent->gossip, host, false);
    AGENT_FOR_PARTS(agent, channel, host, false);
}

static bool
strangers_welcome(void *data)
{
    struct agent *agent = data;
    char folder[HOST_PATH_SIZE + 16];
    host_path(agent->host.state_dir, "tokens", folder, sizeof folder);
    return token_count(folder, clock_wall_ns() / (int64_t)NS_PER_S) > 0;
}

/* ---- the roster ---- */

static void
on_ring_reloaded(void *data, int error)
{
    struct agent *agent = data;
    unsigned tries;
    (void)ring_state(agent->ring, &tries);
    if (tries <= RING_TRIES_ALARM)      /* then it becomes an alarm of `botella status` */
        agent_event(agent, EVENT_COROSYNC_RELOAD,
                    notice_values("why", error ? bot_strerror(error) : NULL));
}

int
agent_set_roster(struct agent *agent, struct roster *roster)
{
    char path[HOST_PATH_SIZE + 16];
    host_set_roster(&agent->host, roster);
    json_decrefp(&agent->signed_roster);
    agent_event(agent, EVENT_ROSTER_CHANGED,
                notice_values("generation", roster->generation, "count", roster->host_count));
    if (!agent->host.self)
        agent_event(agent, EVENT_ROSTER_REMOVED, NULL);
    if (agent->ring)
        ring_look(agent->ring);
    /* After corosync.conf, so that whoever waits for this file waits for both. */
    int error = roster_write(roster, host_path(agent->host.conf_dir, "cluster.conf", path, sizeof path));
    if (agent->channel)
        channel_roster_changed(agent->channel);
    if (agent->ping)
        ping_roster_changed(agent->ping);
    AGENT_FOR_PARTS(agent, roster);
    return error;
}

void
agent_reload(struct agent *agent)
{
    char path[HOST_PATH_SIZE + 16];
    struct conf_error why;
    struct roster *roster;
    int error = roster_read(host_path(agent->host.conf_dir, "cluster.conf", path, sizeof path), &roster, &why);
    if (error) {
        log_err("%s; the old roster stays", why.text);
        return;
    }
    if (roster->generation <= agent->host.roster->generation) {
        log_note("the roster in %s is not newer than the one in force", path);
        roster_free(roster);
        return;
    }
    (void)agent_set_roster(agent, roster);      /* has told what went wrong */
}

/* ---- start and end ---- */

static void
start_channel(struct agent *agent)
{
    char pki[HOST_PATH_SIZE + 16];
    struct channel_config config = {
        .loop = agent->loop, .pki_folder = host_path(agent->host.conf_dir, "pki", pki, sizeof pki),
        .host = &agent->host, .verbs = agent->peer_verbs, .stranger_verbs = agent->stranger_verbs,
        .strangers_welcome = strangers_welcome,
        .up = on_channel_up, .down = on_channel_down, .data = agent,
    };
    char why[256];
    int error = channel_open(&config, &agent->channel);
    if (error && pki_check(pki, agent->host.name, agent->host.uuid, time(NULL), why, sizeof why))
        alarm_raise(agent->start_alarms, ALARM_KEYS_INVALID, NULL, "why", why);
    else if (error)
        alarm_raise(agent->start_alarms, ALARM_KEYS_INVALID, NULL, "folder", pki,
                    "why", bot_strerror(error));
}

static void
start_ping(struct agent *agent)
{
    char path[HOST_PATH_SIZE + 16];
    struct ping_config config = { .loop = agent->loop, .host = &agent->host, .changed = on_ping, .link = on_link, .data = agent };
    int error = ping_key_read(host_path(agent->host.conf_dir, "cluster.key", path, sizeof path), config.key);
    if (!error)
        error = ping_open(&config, &agent->ping);
    if (error)
        alarm_raise(agent->start_alarms, ALARM_NO_PING, NULL, "file", path,
                    "why", bot_strerror(error));
}

static void
start_ring(struct agent *agent)
{
    struct ring_config config = { .loop = agent->loop, .host = &agent->host, .reloaded = on_ring_reloaded, .data = agent };
    if (!agent->host.corosync_dir[0])
        return;
    int error = ring_open(&config, &agent->ring);
    if (error)
        alarm_raise(agent->start_alarms, ALARM_COROSYNC_UNMANAGED, NULL,
                    "why", bot_strerror(error));
}

static bool
is_open(const struct agent *agent, const struct agent_part *part)
{
    for (unsigned i = 0; i < agent->part_count; i++)
        if (agent->parts[i].part == part)
            return true;
    return false;
}

static void
start_parts(struct agent *agent)
{
    for (unsigned i = 0; agent_parts[i]; i++) {
        void *self = NULL;
        assert(i < AGENT_PARTS_MAX);
        if (is_open(agent, agent_parts[i]) || passive_withholds(agent, agent_parts[i]))
            continue;
        int error = agent_parts[i]->open ? agent_parts[i]->open(agent, &self) : 0;
        if (error) {
            alarm_raise(agent->start_alarms, ALARM_PART_FAILED, NULL, "part", agent_parts[i]->name,
                        "why", bot_strerror(error));
            continue;
        }
        agent->parts[agent->part_count].part = agent_parts[i];
        agent->parts[agent->part_count++].self = self;
    }
}

static void
start_network(struct agent *agent)
{
    if (rebuild_is_passive(agent))
        return;
    start_channel(agent);
    start_ping(agent);
}

void
agent_activate(struct agent *agent)
{
    assert(!agent->channel && !agent->ping);
    start_parts(agent);
    start_network(agent);
}

/* Makes what has to be there in any case. */
static int
start_core(struct agent *agent)
{
    char path[HOST_PATH_SIZE + 32];
    int error = file_make_folder(agent->host.run_dir, 0755);
    if (!error)
        error = file_make_folder(agent->host.state_dir, 0700);
    if (!error)
        error = preload(agent);
    agent->verbs = rpc_verbs_new();
    agent->client_verbs = rpc_verbs_new();
    agent->peer_verbs = rpc_verbs_new();
    agent->stranger_verbs = rpc_verbs_new();
    if (!error && (!agent->verbs || !agent->client_verbs || !agent->peer_verbs || !agent->stranger_verbs))
        error = -ENOMEM;
    if (!error)
        error = agent_add_verbs(agent);
    if (!error)
        error = rpc_server_open(agent->loop, host_path(agent->host.run_dir, "botellad.sock", path, sizeof path),
                                agent->client_verbs, &agent->server);
    if (!error)
        error = gossip_open(agent, &agent->gossip);
    if (!error)
        error = inventory_open(agent, &agent->inventory);
    if (!error)
        error = dispatch_open(agent, &agent->dispatcher);
    if (error)
        return error;
    capacity_upgrade(&agent->host);
    agent->events = agent_events_open(agent);
    if (!agent->events)
        return -ENOMEM;
    struct membership_config config = {
        .loop = agent->loop, .state = on_corosync, .joined = on_joined, .left = on_left, .hint = on_hint, .data = agent,
    };
    return membership_open(&config, &agent->membership);
}

int
agent_open(qb_loop_t *loop, const char *root, struct agent **ret_agent, struct conf_error *why)
{
    struct agent *agent = calloc(1, sizeof *agent);
    if (!agent)
        return -ENOMEM;
    agent->loop = loop;
    agent->started_ms = clock_now_ms();
    int error = host_init(&agent->host, root);
    if (!error)
        error = host_read(&agent->host, why);
    else
        snprintf(why->text, sizeof why->text, "the root folder's path is too long");
    if (!error) {
        error = start_core(agent);
        if (error)
            snprintf(why->text, sizeof why->text, "%.100s: %s", agent->host.run_dir,
                     error == -EADDRINUSE ? "botellad runs already" : bot_strerror(error));
    }
    if (error) {
        agent_close(agent);
        return error;
    }
    agent->start_alarms = json_pack("{s:s}", "host", agent->host.name);
    start_ring(agent);
    start_parts(agent);                 /* before the network: their verbs must be there */
    error = writer_open(loop);
    if (error)
        log_err("cannot start the writer threads: %s; a slow system disk will delay pings", bot_strerror(error));
    start_network(agent);
    const json_t *failures = json_object_get(agent->start_alarms, "alarms");
    for (size_t i = 0; i < json_array_size(failures); i++)
        log_err("%s", json_string_value(json_array_get(failures, i)));
    agent_event(agent, EVENT_STARTED, notice_values("version", PACKAGE_VERSION));
    dispatch_resume(agent->dispatcher);
    trim_heap(agent);
    give_up_silent_hosts(agent);
    *ret_agent = agent;
    return 0;
}

void
agent_close(struct agent *agent)
{
    if (!agent)
        return;
    agent_timer_stop(agent, &agent->trim_timer);
    agent_timer_stop(agent, &agent->silence_timer);
    dispatch_stop(agent->dispatcher);
    inventory_stop(agent->inventory);
    gossip_stop(agent->gossip);
    writer_close();
    ping_close(agent->ping);
    agent->ping = NULL;
    channel_close(agent->channel);
    agent->channel = NULL;
    rpc_server_close(agent->server);
    agent->server = NULL;
    while (agent->part_count) {
        agent->part_count--;
        if (agent->parts[agent->part_count].part->close)
            agent->parts[agent->part_count].part->close(agent->parts[agent->part_count].self);
    }
    ring_close(agent->ring);
    membership_close(agent->membership);
    dispatch_close(agent->dispatcher);
    inventory_close(agent->inventory);
    gossip_close(agent->gossip);
    agent_events_close(agent->events);
    rpc_verbs_free(agent->client_verbs);
    rpc_verbs_free(agent->verbs);
    rpc_verbs_free(agent->peer_verbs);
    rpc_verbs_free(agent->stranger_verbs);
    json_decref(agent->signed_roster);
    json_decref(agent->earlier_roster);
    json_decref(agent->protocols);
    json_decref(agent->offers);
    host_clear(&agent->host);
    json_decref(agent->start_alarms);
    free(agent);
}
