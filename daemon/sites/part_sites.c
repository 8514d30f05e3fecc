/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Runs the workers of the part "sites", completes the stored pairings for them, and keeps the
 * worker that listens for other sites up to date with those pairings.
 */
#include "daemon/parts.h"

#include "base/clock.h"
#include "base/mutate.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/backup/backup_worker.h"
#include "daemon/backup/targets.h"
#include "daemon/calls/viewer.h"
#include "daemon/inventory/catalog.h"
#include "daemon/members/members.h"
#include "daemon/peers/reach.h"
#include "daemon/sites/private.h"
#include "daemon/state/view.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define QUESTIONS_PER_LEASE 6
#define CANCEL_GRACE_MS 10000
#define UNDO_GRACE_MS 300000 /* a cancelled switchover starts its guests again */
#define LISTEN_FAILURES 3    /* before the alarm; the last listener may still be exiting */

struct site_work {
    struct site_work *next;
    struct sites *sites;
    json_t *state;
    struct rpc_request *request;
    bool is_own; /* the request exists only to cancel it */
    site_done *done;
};

struct site_reply {
    struct site_reply *next;
    struct rpc_request *request;
    json_t *result;
};

static void update_server(struct sites *sites);

/* --- workers ---------------------------------------------------------------------------------- */

static void
on_done(void *data, const struct rpc_answer *answer)
{
    struct site_work *work = data;
    struct site_work **link = &work->sites->works;
    while (*link != work)
        link = &(*link)->next;
    *link = work->next;

    json_object_del(work->state, "running");
    if (work->sites->runner.stopped || work->is_own)
        rpc_request_error(work->request, -ECANCELED, "botellad is stopping");
    if (!work->sites->runner.stopped)
        work->done(work->sites, work->state, work->is_own ? NULL : work->request, answer);

    json_decref(work->state);
    free(work);
}

/* Turns the member 'key' of a worker's progress into an event, and into text for the task. */
static void
tell(struct agent *agent, json_t *progress, const char *key, enum event_kind kind)
{
    const json_t *values = json_object_get(progress, key);
    if (!values)
        return;

    inventory_refresh(agent->inventory, json_str(values, "volume"), json_str(values, "guest"));
    agent_event(agent, kind, json_deep_copy(values));
    json_object_set_new(progress, "text", json_sprintf("%s: %s", json_text(values, "guest"), key));
    json_object_del(progress, key);
}

static void
on_progress(void *data, json_t *progress)
{
    struct site_work *work = data;
    json_int_t total = json_number(progress, "total_bytes");
    const json_t *activated = json_object_get(progress, "activated");
    const json_t *noted = json_object_get(progress, "noted");

    if (activated && !work->is_own)
        json_object_set_new(work->state, json_str(activated, "uuid"), json_true());
    if (activated)
        permits_unclaim(work->sites, json_str(activated, "uuid"));
    if (rpc_args_text(progress, "changed"))
        watches_hurry(work->sites, json_str(progress, "changed"));
    tell(work->sites->agent, progress, "activated", EVENT_SITE_ACTIVATED);
    tell(work->sites->agent, progress, "demoted", EVENT_SITE_DEMOTED);

    /* The inventory raises the alarm for data that has changed by itself. */
    if (noted) {
        inventory_refresh(work->sites->agent->inventory, json_str(noted, "volume"),
                          json_str(noted, "guest"));
        json_object_set_new(progress, "text",
                            json_sprintf("%s differs from its replica", json_text(noted, "guest")));
        json_object_del(progress, "noted");
    }

    if (json_object_get(progress, "listening")) {
        json_object_del(work->state, "failures");
        json_object_set_new(work->state, "listening", json_true());
        update_server(work->sites);
    }
    if (total > 0)
        json_object_set_new(work->state, "percent",
                            json_integer(json_number(progress, "done_bytes") * 100 / total));
}

static void
ignore_answer(void *data, const struct rpc_answer *answer)
{
    (void)data, (void)answer;
}

void
sites_run(struct sites *sites, const char *call, json_t *args, json_t *state,
          struct rpc_request *request, site_done *done)
{
    static const struct rpc_callback nobody = { .done = ignore_answer };

    /* A work that nobody has asked for gets a request of its own, by which it can be cancelled. */
    struct site_work *work = malloc(sizeof *work);
    struct rpc_request *handle = request;
    if (work && !request)
        handle = rpc_request_new(call, json_object(), &(struct rpc_peer){ 0 }, &nobody);
    if (!work || !handle) {
        free(work);
        json_decref(args);
        done(sites, state, request, &(struct rpc_answer){ -ENOMEM, "out of memory" });
        return;
    }

    *work = (struct site_work){
        .next = sites->works,
        .sites = sites,
        .state = json_incref(state),
        .request = handle,
        .is_own = !request,
        .done = done,
    };
    sites->works = work;
    json_object_set_new(state, "running", json_true());
    json_object_set_new(args, "context", backup_worker_context(sites->agent));

    const struct run_config config = {
        .arg = work,
        .done = on_done,
        .request = handle,
        .cancellable = true,
        .idle_ms = state == sites->server ? 0 : RUN_TASK_IDLE_MS,
        .observe = on_progress,
        .process = { HELPER_BACKUP, call, args,
                     .grace_ms = request ? UNDO_GRACE_MS : CANCEL_GRACE_MS },
    };
    if (run_start(&sites->runner, &config) && request)
        rpc_request_progress(request, json_pack("{s:{}}", "begun"));
    json_decref(args);
}

void
sites_cancel(struct sites *sites, const json_t *state)
{
    for (struct site_work *work = sites->works; work; work = work->next) {
        if (work->state == state) {
            (void)rpc_request_cancel(work->request);
            return;
        }
    }
}

bool
sites_is_activating(const struct sites *sites, const char *uuid)
{
    for (const struct site_work *work = sites->works; work; work = work->next)
        if (json_object_get(work->state, uuid))
            return true;
    return false;
}

/* --- pairings --------------------------------------------------------------------------------- */

json_int_t
sites_period_ms(void)
{
    return (json_int_t)(site_lease_ms() / QUESTIONS_PER_LEASE);
}

int
sites_port(const struct agent *agent)
{
    return agent->host.roster->port - 1;
}

const char *
sites_zone_of(const struct inventory_table *table, const char *volume)
{
    const char *zone = viewer_zone_of(table, volume);
    return zone && !*zone ? "-" : zone;
}

bool
sites_can_use(const struct inventory_host *host, const char *volume)
{
    const struct reported_volume *told = inventory_host_volume(host, volume);
    return host->reachable && told && !told->lost && !told->read_only;
}

bool
sites_may_claim(const json_t *pairing, const struct volume *volume)
{
    return site_is_of_zone(pairing, volume->zone) && site_allows(pairing, "takeover");
}

static bool
is_mounted(const struct agent *agent, const char *uuid)
{
    const struct volume *volume = agent->volumes ? volumes_find(agent->volumes, uuid) : NULL;
    return volume_is(volume, VOLUME_WRITABLE);
}

/* Names a volume of the pairing's zone that this host cannot write to: as "elsewhere" if another
 * host can, else as "lost". */
static void
note_absent(const struct sites *sites, json_t *pairing, const char *uuid, const json_t *volume)
{
    const struct inventory_table *table = sites->agent->known;
    bool elsewhere = false;
    if (!site_is_of_zone(pairing, json_str(volume, "zone")) || !rpc_args_text(volume, "label") ||
        is_mounted(sites->agent, uuid))
        return;

    for (size_t i = 0; i < table->host_count; i++)
        elsewhere |= sites_can_use(&table->hosts[i], uuid);
    json_object_set(pairing, elsewhere ? "elsewhere" : "lost", json_object_get(volume, "label"));
}

static void
add_volumes(const struct sites *sites, json_t *pairing)
{
    struct agent *agent = sites->agent;
    json_auto_t *catalog = settings_list(agent->settings, CATALOG_SECTION);
    json_t *volumes = volumes_encode(agent->volumes, VOLUME_WRITABLE), *entry;
    const char *uuid;

    for (size_t i = json_array_size(volumes); i-- > 0;) {
        entry = json_array_get(volumes, i);
        json_object_del(entry, "total_bytes"); /* a change would restart the listener */
        if (!site_is_of_zone(pairing, json_str(entry, "zone")))
            json_array_remove(volumes, i);
    }

    json_object_set(pairing, SITE_VOLUME_MAP, json_object_get(pairing, "volumes"));
    json_object_set_new(pairing, "volumes", volumes);
    json_object_foreach(catalog, uuid, entry)
        note_absent(sites, pairing, uuid, entry);
}

json_t *
sites_hosts(const struct sites *sites, const json_t *pairing)
{
    const struct inventory_table *table = sites->agent->known;
    const json_t *volume = json_array_get(json_object_get(pairing, "volumes"), 0);
    json_t *hosts = json_array();

    for (size_t i = 0; volume && i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        if (sites_can_use(host, json_str(volume, "uuid")) && !host->reported.standby &&
            !host->reported.maintenance)
            json_array_append_new(hosts, json_string(host->name));
    }
    return hosts;
}

bool
sites_is_first(const struct sites *sites, const json_t *pairing)
{
    json_auto_t *hosts = sites_hosts(sites, pairing);
    const json_t *first = json_array_get(hosts, 0);
    return first && !strcmp(json_string_value(first), sites->agent->host.name);
}

json_t *
sites_pairing(const struct sites *sites, const char *name)
{
    json_t *stored = settings_get(sites->agent->settings, SITE_SECTION, name);
    if (json_number(stored, "format") != SITE_FORMAT)
        return NULL;

    json_t *pairing = json_copy(stored);
    json_object_set_new(pairing, "name", json_string(name));
    add_volumes(sites, pairing);

    const char *witness = site_pairing_decode(stored).witness.target;
    if (witness)
        json_object_set_new(pairing, SITE_WITNESS_ACCESS, targets_access(sites->agent, witness));

    char rule[80];
    snprintf(rule, sizeof rule, SITE_SECTION "/%s", name);
    json_auto_t *doubt = members_doubt(sites->agent, rule);
    if (doubt && !MUTATE(STALE_EXPIRES_POINTS)) /* the longest that any rule can say */
        json_object_set_new(pairing, "keep", json_string("90d"));
    return pairing;
}

static json_t *
pairings_of(const struct agent *agent, const struct volume *volume)
{
    if (!agent->sites)
        return NULL;

    json_auto_t *paired = sites_paired(agent);
    json_t *pairings = json_object(), *stored;
    const char *name;

    json_object_foreach(paired, name, stored)
        if (site_is_of_zone(stored, volume->zone))
            json_object_set_new(pairings, name, sites_pairing(agent->sites, name));
    return pairings;
}

json_t *
sites_former_pairing(const struct sites *sites, const char *name)
{
    struct volumes *volumes = sites->agent->volumes;
    const char *zone = NULL;

    for (const struct volume *at = volumes ? volumes_first(volumes) : NULL; at; at = at->next) {
        if (!is_mounted(sites->agent, at->uuid))
            continue;
        if (zone && strcmp(zone, at->zone) != 0)
            return NULL;
        zone = at->zone;
    }

    if (!zone || text_check_name(name))
        return NULL;
    json_t *pairing = json_pack("{s:s, s:s, s:b}", "name", name, "zone", zone, "former", true);
    add_volumes(sites, pairing);
    return pairing;
}

/* --- the listener ----------------------------------------------------------------------------- */

static void
send_replies(struct sites *sites)
{
    while (sites->replies) {
        struct site_reply *reply = sites->replies;
        sites->replies = reply->next;
        rpc_request_result(reply->request, reply->result);
        free(reply);
    }
}

static void
on_server_ended(struct sites *sites, json_t *server, struct rpc_request *request,
                const struct rpc_answer *answer)
{
    (void)request;
    json_object_del(server, "listening");

    /* A listener that was stopped for new arguments has not failed. */
    if (json_object_get(server, "outdated")) {
        json_object_del(server, "outdated");
        update_server(sites);
        return;
    }

    json_object_update_new(server, json_pack("{s:o, s:I}", "error", rpc_json_text(answer->message),
                                             "failures", json_number(server, "failures") + 1));
    if (json_number(server, "failures") >= LISTEN_FAILURES)
        send_replies(sites);
}

/* Starts, restarts or stops the listener, so that it has the present pairings. */
static void
update_server(struct sites *sites)
{
    struct agent *agent = sites->agent;
    json_auto_t *all = settings_list(agent->settings, SITE_SECTION), *pairings = json_array();
    const char *name;
    json_t *stored;

    json_object_foreach(all, name, stored) {
        json_int_t expires_ms = json_number(stored, "expires_ms");
        if (!expires_ms || expires_ms > clock_wall_ns() / (json_int_t)NS_PER_MS)
            json_array_append_new(pairings, sites_pairing(sites, name));
    }
    json_auto_t *args = json_pack("{s:O, s:s, s:i, s:b}", "pairings", pairings, "listen",
                                  agent->host.listen, "port", sites_port(agent), "manager",
                                  zones_reaches_all(agent, agent->host.name));

    if (json_object_get(sites->server, "running")) {
        if (!json_equal(args, json_object_get(sites->server, "args"))) {
            json_object_set_new(sites->server, "outdated", json_true());
            json_object_del(sites->server, "args");
            sites_cancel(sites, sites->server);
        } else if (json_object_get(sites->server, "listening")) {
            send_replies(sites);
        }
    } else if (json_array_size(pairings) && agent->host.self) {
        json_object_set(sites->server, "args", args);
        sites_run(sites, "site.serve", json_copy(args), sites->server, NULL, on_server_ended);
    } else {
        json_object_clear(sites->server);
        send_replies(sites);
    }
}

void
sites_reply(struct sites *sites, struct rpc_request *request, json_t *result)
{
    struct site_reply *reply = malloc(sizeof *reply);
    if (!reply) {
        rpc_request_result(request, result);
        return;
    }

    *reply = (struct site_reply){ .next = sites->replies, .request = request, .result = result };
    sites->replies = reply;
    update_server(sites);
}

static void
on_pairing_changed(void *data, const char *section, const char *key, json_t *value)
{
    (void)section, (void)key, (void)value;
    update_server(data);
}

/* --- the part --------------------------------------------------------------------------------- */

static void
on_tick(void *self, const struct inventory_table *table)
{
    update_server(self);
    permits_update(self);
    watches_update(self);
    asks_update(self);
    streams_update(self, table);
    verdicts_update(self);
}

static void
add_status(void *self, json_t *status)
{
    const struct sites *sites = self;
    if (json_number(sites->server, "failures") >= LISTEN_FAILURES)
        alarm_raise(status, ALARM_SITE_NO_LISTENER, NULL, "port", sites_port(sites->agent), "why",
                    json_text(sites->server, "error"));
    streams_add_alarms(sites, status);
    watches_add_alarms(sites, status);
    permits_add_alarms(sites, status);
}

static void
close_part(void *self)
{
    struct sites *sites = self;
    sites->agent->sites = NULL;
    sites->agent->site_watches = NULL;

    settings_unwatch(sites->agent->settings, sites);
    runner_stop(&sites->runner);
    asks_update(sites);
    send_replies(sites);
    permits_close(sites);

    json_decref(sites->server);
    json_decref(sites->streams);
    json_decref(sites->watches);
    json_decref(sites->verdicts);
    free(sites);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct sites *sites = malloc(sizeof *sites);
    if (!sites)
        return -ENOMEM;
    *sites = (struct sites){
        .agent = agent,
        .runner = { agent->loop },
        .server = json_object(),
        .streams = json_object(),
        .watches = json_object(),
        .verdicts = json_object(),
    };

    permits_open(sites);
    int error = sites_add_verbs(sites);
    if (!error)
        error = settings_watch(agent->settings, SITE_SECTION, on_pairing_changed, sites);
    if (error) {
        close_part(sites);
        return error;
    }

    struct backup_workers *workers = agent_part_self(agent, &part_backup);
    if (workers)
        backup_workers_use_sites(workers, pairings_of);
    agent->site_watches = sites->watches;
    agent->sites = sites;
    *ret_self = sites;
    return 0;
}

const struct agent_part part_sites = {
    .name = "sites",
    .open = open_part,
    .close = close_part,
    .status = add_status,
    .report = permits_report,
    .protections = streams_add_protections,
    .inventory = on_tick,
};
