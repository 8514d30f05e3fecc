/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/plan/rehearse.h"

#include "base/file.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "daemon/plan/plan.h"
#include "hypervisor/guest_files.h"
#include "hypervisor/net/island.h"
#include "migrate/placing.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define TIMEOUT_MAX_MS 3600000

/* The arguments of failover.rehearse.  The texts are borrowed from them; NULL: not given. */
struct order {
    const char *failed;  /* only the guests of this host */
    const char *only;    /* only this guest */
    const char *expect;  /* the text that each serial console must show */
    const char *timeout; /* for each boot */
    bool is_routed;      /* the call names the host for the clones, which is therefore this one */
};

static int
by_host_and_order(const void *a, const void *b)
{
    const json_t *x = *(json_t *const *)a;
    const json_t *y = *(json_t *const *)b;

    int order = strverscmp(json_str(x, "host"), json_str(y, "host"));
    if (order)
        return order;

    struct pace_item first = placing_pace(x);
    struct pace_item second = placing_pace(y);
    return pace_compare(&first, &second);
}

/* Whether the guest with this resident 'spec' is to be rehearsed on 'host'. */
static bool
is_chosen(const json_t *spec, const struct order *order, const struct roster_host *host)
{
    const char *zone = json_str(spec, "zone");

    if (!json_flag(spec, "restart") || json_says(spec, "host", host->name))
        return false;
    if (*zone && !roster_zones_have(&host->zones, zone))
        return false;
    if (order->failed && !json_says(spec, "host", order->failed))
        return false;
    return !order->only || json_says(spec, "guest", order->only);
}

/* Returns the argument "guests" of the worker (backup/drill/sources.h). */
static json_t *
choose_guests(struct guests *guests, const struct order *order, const struct roster_host *host)
{
    json_auto_t *residents = plan_residents(guests->plan);
    CLEANUP_FREE json_t **sorted = calloc(json_array_size(residents) + 1, sizeof(json_t *));
    if (!sorted)
        return NULL;

    size_t count = 0;
    for (size_t i = 0; i < json_array_size(residents); i++)
        if (is_chosen(json_array_get(residents, i), order, host))
            sorted[count++] = json_array_get(residents, i);
    qsort(sorted, count, sizeof(json_t *), by_host_and_order);

    json_t *chosen = json_array();
    for (size_t i = 0; i < count; i++) {
        const char *volume = json_str(sorted[i], "volume");
        const char *name = json_str(sorted[i], "guest");
        json_auto_t *subject = inventory_subject(guests->agent->known, volume, name);
        json_array_append_new(chosen,
                              json_pack("{s:s, s:s*, s:s, s:s}", "guest", name, "guest_uuid",
                                        rpc_args_text(subject, "guest_uuid"), "volume", volume,
                                        "host", json_str(sorted[i], "host")));
    }
    return chosen;
}

static bool
has_work(struct guests *guests, const struct order *order, const struct roster_host *host)
{
    json_auto_t *residents = plan_residents(guests->plan);
    for (size_t i = 0; i < json_array_size(residents); i++)
        if (is_chosen(json_array_get(residents, i), order, host))
            return true;
    return false;
}

/* Returns the host that is to boot the clones, or NULL after answering 'request'. */
static const struct roster_host *
choose_host(struct guests *guests, struct rpc_request *request, const struct order *order)
{
    const struct agent *agent = guests->agent;
    bool has_candidate = order->is_routed;

    for (unsigned i = 0; i < agent->host.roster->host_count; i++) {
        const struct roster_host *host = &agent->host.roster->hosts[i];
        bool is_self = host == agent->host.self;
        bool is_standby = host->standby && (is_self || agent_is_connected(agent, host->name));
        bool is_candidate = order->is_routed ? is_self : is_standby;
        if (!is_candidate)
            continue;

        has_candidate = true;
        if (has_work(guests, order, host))
            return host;
    }

    if (!has_candidate)
        rpc_request_error(request, BOT_EREFUSED, "no standby is reachable; name a host with --on");
    else
        rpc_request_error(request, BOT_EREFUSED,
                          "nothing to rehearse: no such guest with failover = restart runs on "
                          "another host of the standby's zones");
    return NULL;
}

/* The call as it is passed on to the standby, where it is a task of its own. */
struct relay {
    struct agent *agent;
    struct rpc_request *outer;
    char task[ROSTER_NAME_SIZE + 24]; /* "": not known yet */
};

static void
on_relayed(void *data, const struct rpc_answer *answer)
{
    CLEANUP_FREE struct relay *relay = data;
    if (answer->error)
        rpc_request_error(relay->outer, answer->error, "%s", answer->message);
    else
        rpc_request_result(relay->outer, json_copy(answer->result));
}

static void
on_cancel_passed(void *data, const struct rpc_answer *answer)
{
    (void)data, (void)answer; /* the outcome of the task tells */
}

static void
on_relay_cancel(void *data)
{
    const struct relay *relay = data;
    const struct rpc_callback callback = { .done = on_cancel_passed };
    rpc_verbs_call(relay->agent->client_verbs, "task.cancel",
                   json_pack("{s:s}", "task", relay->task), rpc_request_peer(relay->outer),
                   &callback, NULL);
}

static void
on_relay_progress(void *data, json_t *progress)
{
    struct relay *relay = data;
    const char *task = rpc_args_text(progress, "task");

    if (task && !relay->task[0]) {
        snprintf(relay->task, sizeof relay->task, "%s", task);
        rpc_request_on_gone(relay->outer, on_relay_cancel, relay);
        rpc_request_progress(relay->outer, json_pack("{s:{}}", "begun"));
    }
    if (rpc_args_text(progress, "text"))
        rpc_request_progress(relay->outer, json_pack("{s:s}", "text", json_text(progress, "text")));
}

static void
relay_to(struct agent *agent, struct rpc_request *request, json_t *args, const char *host)
{
    struct relay *relay = malloc(sizeof *relay);
    if (!relay) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    *relay = (struct relay){ .agent = agent, .outer = request };

    const struct rpc_callback callback = { .done = on_relayed,
                                           .progress = on_relay_progress,
                                           .data = relay };
    json_t *passed = json_copy(args);
    json_object_del(passed, "no_wait");
    json_object_set_new(passed, "host", json_string(host));
    rpc_verbs_call(agent->client_verbs, "failover.rehearse", passed, rpc_request_peer(request),
                   &callback, NULL);
}

/* The call on the standby, while its worker runs. */
struct rehearsal {
    struct guests *guests;
    struct rpc_request *request, *work;
};

static void
on_worked(void *data, const struct rpc_answer *answer)
{
    CLEANUP_FREE struct rehearsal *rehearsal = data;
    rehearsal->guests->rehearsing = false;
    if (answer->error)
        rpc_request_error(rehearsal->request, answer->error, "%s", answer->message);
    else
        rpc_request_result(rehearsal->request, json_copy(answer->result));
}

static void
on_work_progress(void *data, json_t *progress)
{
    const struct rehearsal *rehearsal = data;
    json_object_set_new(json_object_get(progress, "begun"), "host",
                        json_string(rehearsal->guests->agent->host.name));
    rpc_request_progress(rehearsal->request, json_incref(progress));
}

static void
on_cancel(void *data)
{
    const struct rehearsal *rehearsal = data;
    (void)rpc_request_cancel(rehearsal->work);
}

static void
begin(struct guests *guests, struct rpc_request *request, const struct order *order)
{
    char why[GUEST_WHY_SIZE];
    int error = guest_host_is_open(guests->host, why, sizeof why);
    if (error) {
        rpc_request_error(request, error, "%s", why);
        return;
    }

    struct rehearsal *rehearsal = malloc(sizeof *rehearsal);
    if (!rehearsal) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    *rehearsal = (struct rehearsal){ .guests = guests, .request = request };

    const struct rpc_callback callback = { on_worked, on_work_progress, rehearsal };
    json_t *args = json_pack("{s:o*, s:s*, s:s*}", "guests",
                             choose_guests(guests, order, guests->agent->host.self), "expect",
                             order->expect, "timeout", order->timeout);
    guests->rehearsing = true;
    rpc_request_on_gone(request, on_cancel, rehearsal);
    rpc_verbs_call(guests->agent->verbs, "drill.rehearse", args, rpc_request_peer(request),
                   &callback, &rehearsal->work);
}

static bool
is_timeout(const char *text)
{
    uint64_t ms;
    return text_time(text, &ms) == 0 && ms > 0 && ms <= TIMEOUT_MAX_MS;
}

/* Returns false after answering 'request'. */
static bool
parse_order(const struct agent *agent, struct rpc_request *request, const json_t *args,
            struct order *order)
{
    *order = (struct order){
        .failed = rpc_args_text(args, "failed"),
        .only = rpc_args_text(args, "only"),
        .expect = rpc_args_text(args, "expect"),
        .timeout = rpc_args_text(args, "timeout"),
        .is_routed = rpc_args_text(args, "host") != NULL,
    };

    if (order->timeout && !is_timeout(order->timeout)) {
        rpc_request_error(request, -EINVAL, "--timeout takes a time of up to 1h, such as 90s");
        return false;
    }
    if (order->expect && !*order->expect) {
        rpc_request_error(request, -EINVAL, "--expect takes a text that is not empty");
        return false;
    }
    if (order->failed && !roster_find(agent->host.roster, order->failed)) {
        rpc_request_error(request, -ENOENT, "there is no host %.64s in the cluster", order->failed);
        return false;
    }
    return true;
}

static void
on_rehearse(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    struct agent *agent = guests->agent;

    struct order order;
    if (!parse_order(agent, request, args, &order))
        return;
    const struct roster_host *host = choose_host(guests, request, &order);
    if (!host)
        return;

    if (host != agent->host.self)
        relay_to(agent, request, args, host->name);
    else if (guests->rehearsing)
        rpc_request_error(request, -EBUSY,
                          "host %s is busy with a rehearsal, or with removing its clones",
                          host->name);
    else
        begin(guests, request, &order);
}

/* Writes an undo record (daemon/backup/backup_undo.c) that deletes the clone of 'trial'. */
static int
record_deletion(const struct host *host, const json_t *trial, size_t number)
{
    const char *volume = json_str(trial, "volume");
    json_auto_t *clone = json_pack("{s:s, s:s, s:s*, s:b, s:b}", "guest", json_str(trial, "clone"),
                                   "volume", volume, "uuid", rpc_args_text(trial, "clone_uuid"),
                                   "all", true, "purge", true);
    json_auto_t *record = json_pack("{s:s, s:[[s, O], [s, O]]}", "volume", volume, "calls",
                                    "guest.stop", clone, "guest.delete", clone);
    CLEANUP_FREE char *text = json_dumps(record, 0);

    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/backup-undo/rehearsal-%zu", host->state_dir, number);
    return text ? file_replace(path, text, strlen(text), 0600) : -ENOMEM;
}

/* Up to release 0.5, a journal named the clones.  The upgrade may have interrupted a rehearsal. */
static void
take_over_journal(const struct host *host)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/rehearsal.json", host->state_dir);
    json_auto_t *journal = json_load_file(path, 0, NULL);
    if (!journal)
        return;

    const json_t *trial;
    size_t i;
    json_array_foreach(json_object_get(journal, "trials"), i, trial)
        if (json_flag(trial, "exists") && record_deletion(host, trial, i))
            return;

    island_remove("botella-island");
    (void)!file_remove(path);
}

int
rehearsal_open(struct guests *guests)
{
    take_over_journal(&guests->agent->host);
    return rpc_verbs_add(guests->agent->verbs, "failover.rehearse", on_rehearse, guests);
}
