/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/dispatch/dispatch.h"

#include "access/decide.h"
#include "api/args.h"
#include "api/conform.h"
#include "base/changes.h"
#include "base/clock.h"
#include "base/runner.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/writer.h"
#include "daemon/access/authorize.h"
#include "daemon/backup/targets.h"
#include "daemon/calls/calls.h"
#include "daemon/calls/defer.h"
#include "daemon/calls/rules.h"
#include "daemon/dispatch/addresses.h"
#include "daemon/dispatch/definition.h"
#include "daemon/dispatch/gather.h"
#include "daemon/dispatch/maximums.h"
#include "daemon/dispatch/private.h"
#include "daemon/dispatch/review.h"
#include "daemon/dispatch/subscribers.h"
#include "daemon/inventory/inventory.h"
#include "daemon/members/members.h"
#include "daemon/peers/protocol.h"
#include "daemon/settings/rebuild.h"
#include "daemon/tasks/tasks.h"
#include "daemon/zones/zones.h"
#include "hypervisor/conf/guest_update.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define CHECKS_MAX 16 /* of one call, while its guest.conf keeps changing */
#define PLACEMENTS_MAX 8
#define PATH_CHECKS_MAX 64
#define RELAY_MS 0     /* none: it may copy a disk, and ends with the connection */
#define RELAYS_MAX 128 /* to one host: failover and replication need the same channel */
#define RELAY_SHOW_MS 15000
#define YIELD_MAX_MS 3000 /* for one call */

struct dispatcher {
    struct agent *agent;
    struct calls calls;
    struct tasks *tasks;
    struct audit audit;
    struct subscribers subscribers;
    struct worker *reader; /* of definition_read() */
    struct runner path_checks;
    int users_socket_error;
    uint64_t last_call_id;
    bool stopped;
};

static struct call *
new_call(struct dispatcher *dispatcher, const struct api_verb *verb, const struct rpc_peer *caller)
{
    struct call *call = call_new(verb, caller);
    if (!call)
        return NULL;

    call->dispatcher = dispatcher;
    call->caller.call_id = ++dispatcher->last_call_id;
    call->next = dispatcher->calls.first;
    dispatcher->calls.first = call;
    return call;
}

/* Whether the verb describes a guest and changes nothing. */
static bool
only_shows(const struct api_verb *verb)
{
    return verb->flags & API_SHOWS && !(verb->flags & API_MUTATES);
}

/* --- the answer ------------------------------------------------------------------------------- */

static void route_or_yield(void *arg);
static void check_definition(struct call *call);

/* Ends the call: records its outcome, answers the caller and frees it.  A list that needs older
 * records to fill its page runs again instead. */
static void
answer(void *arg)
{
    struct call *call = arg;
    struct dispatcher *dispatcher = call->dispatcher;

    bool is_list = call->verb->list && !call->error;
    if (is_list && !shown_to_caller(dispatcher->agent, call)) {
        route_or_yield(call);
        return;
    }

    struct call **link = &dispatcher->calls.first;
    while (*link != call)
        link = &(*link)->next;
    *link = call->next;
    if (dispatcher->calls.current == call)
        dispatcher->calls.current = NULL;

    if (!call->error)
        shown_complete(dispatcher->agent, call);
    if (!call->subject || !call->error) /* it may have created the guest */
        names_identify(dispatcher->agent, call);

    durable_list_as_task(call, dispatcher->tasks);
    if (call->task) {
        task_set_guest(call->task, call->verb, call->subject);
        task_end(call->task, &(struct rpc_answer){ call->error, call->message, call->result });
    }

    json_auto_t *record = audit_call(&dispatcher->audit, call, dispatcher->agent->host.name);
    if (record)
        calls_notify(&dispatcher->calls, "audit", record);
    if (!call->error && api_mutates(call->verb, call->args))
        dispatcher->calls.changed = true;

    if (call->request && !call->error && !is_list)
        (void)shown_to_caller(dispatcher->agent, call);
    if (!call->error && !call->hops)
        conform_log(call->verb, call->result, call->no_wait && call->request ? CONFORM_STARTED : 0);

    durable_answer(call, record, &(struct rpc_answer){ call->error, call->message, call->result });
    call_free(call, dispatcher->agent->loop);
}

static void
fail(struct call *call, int error, const char *why)
{
    call_keep_outcome(call, &(struct rpc_answer){ .error = error, .message = why });

    bool unreachable = error == -EHOSTUNREACH || error == -ENOTCONN || error == BOT_EUNKNOWN;
    if (unreachable && only_shows(call->verb))
        (void)shown_from_cache(call->dispatcher->agent, call);

    answer(call);
}

static void
deny(struct call *call, const char *reason)
{
    char why[sizeof call->message];
    snprintf(why, sizeof why, "permission denied: %s may not call %s: %s", call->actor,
             call->verb->call, reason);
    call->denied = true;
    call->route.host[0] = '\0';
    fail(call, -EACCES, why);
}

/* Hosts place starts independently, so the chosen one may have given its room to another guest
 * meanwhile.  Returns whether the call is routed again. */
static bool
place_again(struct call *call, const struct rpc_answer *outcome)
{
    if (outcome->error != BOT_EREFUSED || !call->route.is_placed || !call->request ||
        call->placements == PLACEMENTS_MAX)
        return false;

    call->placements++;
    json_object_del(call->args, "on");
    json_object_del(call->args, "placed");
    if (!call->task)
        call->task_id[0] = '\0'; /* it was that of the other host */
    route_or_yield(call);
    return true;
}

static void
on_outcome(void *data, const struct rpc_answer *outcome)
{
    call_keep_outcome(data, outcome);
    answer(data);
}

/* --- on other hosts --------------------------------------------------------------------------- */

static void relay(struct call *call);

static void
on_relayed(void *data, const struct rpc_answer *outcome)
{
    struct call *call = data;
    char why[sizeof call->message];
    if (!outcome->error) {
        on_outcome(call, outcome);
        return;
    }

    if (place_again(call, outcome))
        return;

    /* A long wait is relayed in rounds, so that it ends soon after its caller has gone. */
    if (outcome->error == -EINPROGRESS && rpc_request_conn(call->request)) {
        relay(call);
        return;
    }

    if (outcome->error == -ENOSYS)
        snprintf(why, sizeof why, "host %s runs an older botellad without %s: upgrade that host",
                 call->route.host, call->verb->call);
    else if (outcome->error == BOT_EUNKNOWN && call->task_id[0])
        snprintf(why, sizeof why, "host %s: %.700s; for the outcome see: botella task wait %s",
                 call->route.host, outcome->message, call->task_id);
    else if (outcome->error == BOT_EUNKNOWN)
        snprintf(why, sizeof why, "host %s: %.900s", call->route.host, outcome->message);
    else
        snprintf(why, sizeof why, "%s", outcome->message);
    fail(call, outcome->error, why);
}

static void
on_relayed_progress(void *data, json_t *progress)
{
    struct call *call = data;
    if (!call->task_id[0] && call->verb->flags & API_TASK && rpc_args_text(progress, "task"))
        snprintf(call->task_id, sizeof call->task_id, "%s", rpc_args_text(progress, "task"));
    rpc_request_progress(call->request, json_incref(progress));
}

static void
relay(struct call *call)
{
    const struct rpc_callback callback = { .done = on_relayed,
                                           .progress = on_relayed_progress,
                                           .data = call };
    uint64_t limit_ms = only_shows(call->verb) ? RELAY_SHOW_MS : RELAY_MS;
    char why[200];

    unsigned count = 0;
    for (const struct call *other = call->dispatcher->calls.first; other; other = other->next)
        count += strcmp(other->route.host, call->route.host) == 0;
    if (count > RELAYS_MAX) {
        snprintf(why, sizeof why,
                 "the limit of %d calls in progress to host %s is reached; try again later",
                 RELAYS_MAX, call->route.host);
        fail(call, -EBUSY, why);
        return;
    }

    int error = agent_call_host(call->dispatcher->agent, call->route.host, call->verb->call,
                                caller_relay(call), limit_ms, &callback);
    if (!error)
        return;

    snprintf(why, sizeof why, "host %s cannot be reached: %s", call->route.host,
             bot_strerror(error));
    fail(call, error, why);
}

/* This host has answered; now the others. */
static void
ask_all(void *arg)
{
    struct call *call = arg;
    const struct dispatcher *dispatcher = call->dispatcher;
    const struct rpc_callback callback = { .done = on_outcome, .data = call };

    for (unsigned i = 0; i < dispatcher->calls.merge_count; i++) {
        if (strcmp(dispatcher->calls.merges[i].call, call->verb->call) != 0)
            continue;
        json_t *args = caller_relay(call);
        gather(dispatcher->agent, call->verb->call, args, call->result,
               dispatcher->calls.merges[i].merge, &callback);
        json_decref(args);
        return;
    }

    fail(call, -ENOSYS, "the answers of the hosts cannot be merged");
}

/* --- on this host ----------------------------------------------------------------------------- */

/* A change is answered only when the other hosts know of it, so the next call sees it anywhere. */
static void
publish(struct call *call)
{
    struct agent *agent = call->dispatcher->agent;
    bool for_all = call->verb->route == API_ROUTE_ALL && !call->hops && !call->error;
    void (*next)(void *arg) = for_all ? ask_all : answer;
    const char *const names[] = { call->route.guest, rpc_args_text(call->result, "clone"), NULL };

    if (api_mutates(call->verb, call->args) && call->error != -EINVAL) {
        inventory_publish(agent->inventory, call->route.volume, names, next, call);
        return;
    }

    if (call->route.guest[0])
        inventory_refresh(agent->inventory, call->route.volume, call->route.guest);
    next(call);
}

static void
on_handled(void *data, const struct rpc_answer *outcome)
{
    struct call *call = data;
    struct agent *agent = call->dispatcher->agent;
    call->running = false;
    call->query = NULL;
    if (call->task)
        *task_request(call->task) = NULL;

    if (outcome->error == BOT_ESTALE && call->checked && call->checks < CHECKS_MAX) {
        check_definition(call);
        return;
    }
    if (place_again(call, outcome))
        return;
    if (outcome->error == -ENOSYS && rebuild_is_passive(agent)) { /* its part is not open */
        fail(call, BOT_EREFUSED,
             "the restored cluster is passive; unless this is a rehearsal, run botella cluster "
             "take-over");
        return;
    }

    call_keep_outcome(call, outcome);
    shown_learn_guest(agent, call);
    if (call->task)
        json_object_set_new(call->result, "task", json_string(call->task_id));
    if (call->verb->object == API_OBJECT_GUEST && !(call->verb->flags & API_SHOWS))
        json_object_set_new(call->result, "host", json_string(agent->host.name));

    durable_wait(call, publish);
}

static void
record_changes(struct call *call, const json_t *progress)
{
    json_t *changes = json_object_get(progress, CHANGES_PROGRESS);
    const json_t *names = rpc_args_text(progress, "guest") ? progress : call->args;
    if (call->verb->object != API_OBJECT_GUEST || !json_array_size(changes)) {
        call_add_changes(call, changes);
        return;
    }

    calls_event_of(&call->dispatcher->calls, call, EVENT_GUEST_RECONFIGURED,
                   notice_values("guest", json_str(names, "guest"), "volume",
                                 rpc_args_text(names, "volume"), "changes", json_incref(changes)));
}

static void
on_progress(void *data, json_t *progress)
{
    struct call *call = data;
    json_t *begun = json_object_get(progress, "begun");

    if (json_object_get(progress, CHANGES_PROGRESS)) {
        record_changes(call, progress);
        return;
    }

    if (!begun) {
        if (call->task)
            task_progress(call->task, progress);
        if (call->request)
            rpc_request_progress(call->request, json_incref(progress));
        return;
    }

    /* A caller that does not wait for the end is answered as soon as the work has begun. */
    if (!call->no_wait || !call->request)
        return;
    json_auto_t *result = shown_begun(call->dispatcher->agent, call, begun);
    conform_log(call->verb, result, CONFORM_STARTED);
    durable_answer(call, true, &(struct rpc_answer){ .result = result });
}

/* Nobody needs the answer to a query any more.  A change is carried through. */
static void
on_caller_gone(void *data)
{
    struct call *call = data;
    call->page.asked = false; /* ends a search through a log */
    if (call->query)
        (void)rpc_request_cancel(call->query);
}

static void
run_handler(struct call *call, bool resumed)
{
    struct dispatcher *dispatcher = call->dispatcher;
    const struct rpc_callback callback = { .done = on_handled,
                                           .progress = on_progress,
                                           .data = call };

    json_t *args = json_copy(call->args);
    if (call->task)
        json_object_del(args, "no_wait");
    json_object_set(args, GUEST_CONF_CHECKED, call->checked);
    if (resumed)
        json_object_set_new(args, "resumed", json_true());

    /* The handler's request is kept where the one who may cancel it will look. */
    struct rpc_request **cancellable = NULL;
    if (call->task) {
        cancellable = task_request(call->task);
    } else if (!api_mutates(call->verb, call->args)) {
        cancellable = &call->query;
        rpc_request_on_gone(call->request, on_caller_gone, call);
    }

    call->running = true;
    call->mark = writer_mark();
    dispatcher->calls.current = call;
    rpc_verbs_call(dispatcher->agent->verbs, call->verb->call, args, &call->caller, &callback,
                   cancellable);
    dispatcher->calls.current = NULL;
}

static void
run_now(struct call *call)
{
    run_handler(call, false);
}

static void
on_zones_checked(void *data, const struct rpc_answer *outcome)
{
    struct call *call = data;
    char why[400];
    if (call->dispatcher->stopped) {
        fail(call, -ECANCELED, "botellad is stopping");
        return;
    }
    if (outcome->error) {
        fail(call, outcome->error, outcome->message);
        return;
    }

    const char *refusal = maximums_of_cluster(call->dispatcher->agent, call->verb, call->args);
    if (refusal) {
        fail(call, BOT_EREFUSED, refusal);
        return;
    }
    if (protocol_check_call(call->dispatcher->agent, call, why, sizeof why)) {
        fail(call, BOT_EREFUSED, why);
        return;
    }

    if (!call->task && api_is_task(call->verb, call->args)) {
        int error = task_begin(call->dispatcher->tasks, call->verb, call->args, call->subject,
                               &call->caller, &call->task, why, sizeof why);
        if (error) {
            fail(call, error, why);
            return;
        }

        task_set_parent(call->task, call->part_of);
        snprintf(call->task_id, sizeof call->task_id, "%s", task_id(call->task));
        rpc_request_progress(call->request, json_pack("{s:s}", "task", call->task_id));
    }

    rules_before_call(call->dispatcher->agent, &call->dispatcher->reader, call, run_now);
}

static void
run(struct call *call)
{
    struct dispatcher *dispatcher = call->dispatcher;
    char why[400];
    int error = targets_resolve_call(dispatcher->agent, call->verb, call->args, why, sizeof why);
    if (error) {
        fail(call, error, why);
        return;
    }

    zones_check_call(dispatcher->agent, &dispatcher->path_checks, call->verb, call->args,
                     addresses_paths(call->verb, call->args),
                     &(struct rpc_callback){ .done = on_zones_checked, .data = call });
}

/* --- rights ----------------------------------------------------------------------------------- */

/* Returns whether the call may go on; if not, it is answered. */
static bool
authorize(struct call *call, const json_t *definition)
{
    char why[ACCESS_WHY_SIZE] = "out of memory";
    if (call->dispatcher->stopped) {
        fail(call, -ECANCELED, "botellad is stopping");
        return false;
    }

    const json_t *task = NULL;
    if (call->verb->route == API_ROUTE_TASK)
        task = tasks_find(call->dispatcher->tasks, json_str(call->args, "task"));

    int error = authorize_call(call, task, definition, why);
    if (error == -EACCES)
        deny(call, why);
    else if (error)
        fail(call, error, why);
    return !error;
}

/* The handler confirms under its lock that the text which was checked still applies. */
static void
on_definition(void *data, const struct rpc_answer *outcome)
{
    struct call *call = data;
    const char *text = rpc_args_text(outcome->result, "text");
    json_t *checksum = json_object_get(outcome->result, "checksum");
    const json_t *expected = json_object_get(call->args, "checksum");

    if (outcome->error || !text) {
        fail(call, outcome->error ? outcome->error : BOT_EPROTO, outcome->message);
        return;
    }
    if (json_is_string(expected) && !json_equal(expected, checksum)) {
        fail(call, BOT_ESTALE, "its guest.conf was changed in the meantime");
        return;
    }
    if (!authorize(call, outcome->result))
        return;

    if (api_verb_param(call->verb, "checksum"))
        json_object_set(call->args, "checksum", checksum);
    else
        call->checked = json_incref(json_object_get(outcome->result, "text"));
    run(call);
}

static void
check_definition(struct call *call)
{
    json_decrefp(&call->checked);
    call->checks++;
    definition_read(call->dispatcher->agent, &call->dispatcher->reader, call->args, &call->caller,
                    &(struct rpc_callback){ .done = on_definition, .data = call });
}

/* A caller without the right does not learn what else is wrong with the call. */
static void
on_routed(void *arg, int error, const char *why, const struct route *route)
{
    struct call *call = arg;
    call->route = *route;
    if (call->verb->route == API_ROUTE_TASK &&
        tasks_find_orphan(call->dispatcher->tasks, json_str(call->args, "task")))
        call->route.host[0] = '\0';
    names_identify(call->dispatcher->agent, call);
    if (!authorize(call, NULL))
        return;

    if (call->refusal[0])
        fail(call, -EINVAL, call->refusal);
    else if (error)
        fail(call, error, why);
    else if (call->route.host[0])
        relay(call);
    else if (call->viewer.rights.cluster < API_RIGHT_ADMIN &&
             access_needs_definition(call->verb, call->args))
        check_definition(call);
    else
        run(call);
}

/*
 * A list of hundreds of guests holds the loop for tens of milliseconds, and every console asks for
 * one at each event of a failover.  So users' lists wait for it; those of root do not.
 */
static void
route_or_yield(void *arg)
{
    struct call *call = arg;
    struct dispatcher *dispatcher = call->dispatcher;
    uint64_t now = clock_now_ms();
    uint64_t until = MIN_OF(dispatcher->calls.yield_until_ms, call->began_ms + YIELD_MAX_MS);

    call->yields = false;
    if (api_verb_lists_guests(call->verb) && call->viewer.identity && now < until) {
        int error = qb_loop_timer_add(dispatcher->agent->loop, QB_LOOP_LOW,
                                      (until - now) * NS_PER_MS, call, route_or_yield,
                                      &call->timer);
        if (!error) {
            call->yields = true;
            return;
        }
    }

    if (dispatcher->stopped)
        fail(call, -ECANCELED, "botellad is stopping");
    else
        route_find(dispatcher->agent, call->verb, call->args, call->hops, on_routed, call);
}

static void
on_records_read(void *call, bool stopping)
{
    (void)stopping; /* the dispatcher has stopped before */
    route_or_yield(call);
}

static void
on_call(struct rpc_request *request, json_t *args, void *data)
{
    struct dispatcher *dispatcher = data;
    struct agent *agent = dispatcher->agent;
    if (calls_defer(agent, on_call, request, args, data))
        return;

    const struct rpc_peer *peer = rpc_request_peer(request);
    struct rpc_peer caller = caller_of(peer, args, agent->host.name);
    struct call *call = new_call(dispatcher, api_verb_by_call(rpc_request_verb(request)), &caller);
    char why[400];
    if (!call) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }

    call->request = request;
    if (peer->kind == RPC_PEER_HOST && !peer->user[0])
        caller_note_relay(call, peer, args);

    const struct call *parent = calls_find(&dispatcher->calls, peer);
    caller_note_parent(call, parent);
    if (authorize_identify(call, agent, &dispatcher->calls.sessions, args, parent)) {
        call->denied = api_mutates(call->verb, NULL);
        fail(call, BOT_EAUTH, IDENTITY_INVALID);
        return;
    }

    if (api_validate(call->verb, args, why, sizeof why)) {
        fail(call, -EINVAL, why);
        return;
    }
    if (!call_take_args(call, args)) {
        fail(call, -ENOMEM, "out of memory");
        return;
    }
    if (!authorize_is_possible(call)) {
        deny(call, "no role has been granted; ask an administrator, or see botella login");
        return;
    }

    call->no_wait = api_is_task(call->verb, call->args) && json_flag(args, "no_wait");
    if (!call->hops) {
        int error = page_begin(&call->page, call->verb, call->args, filter_hides(call), why,
                               sizeof why);
        if (error) {
            fail(call, -EINVAL, why);
            return;
        }
    }

    /* A revocation is on the volumes before it is answered, so it stops the next change also on a
     * host that is cut off. */
    if (authorize_needs_settings(call->viewer.identity) && api_mutates(call->verb, call->args))
        members_catch_up(agent, on_records_read, call);
    else
        route_or_yield(call);
}

/* --- interface -------------------------------------------------------------------------------- */

static bool
resume(void *arg, struct task *task, const struct api_verb *verb, json_t *args,
       const struct rpc_peer *caller)
{
    struct call *call = new_call(arg, verb, caller);
    if (!call)
        return false;

    viewer_init(&call->viewer, call->dispatcher->agent, NULL, caller_may(caller, verb, geteuid()));
    call->args = json_incref(args);
    call->task = task;
    snprintf(call->task_id, sizeof call->task_id, "%s", task_id(task));

    if (verb->object == API_OBJECT_GUEST) {
        /* A missing name becomes "-", because an empty one would mean that there is no guest. */
        snprintf(call->route.guest, sizeof call->route.guest, "%s",
                 text_or_dash(json_str(args, "guest")));
        snprintf(call->route.volume, sizeof call->route.volume, "%s",
                 text_or_dash(json_str(args, "volume")));
    }

    run_handler(call, true);
    return true;
}

void
dispatch_resume(struct dispatcher *dispatcher)
{
    tasks_resume(dispatcher->tasks, resume, dispatcher);
}

void
dispatch_add_alarms(const struct dispatcher *dispatcher, json_t *status)
{
    durable_add_alarms(dispatcher->agent, &dispatcher->audit, status);
    tasks_add_alarms(dispatcher->tasks, status);
    if (dispatcher->users_socket_error)
        alarm_raise(status, ALARM_USERS_SOCKET, NULL, "folder", dispatcher->agent->host.run_dir,
                    "why", bot_strerror(dispatcher->users_socket_error));
}

/* Makes the dispatcher the handler of every call of the API. */
static int
add_verbs(struct dispatcher *dispatcher)
{
    struct agent *agent = dispatcher->agent;
    const struct api_verb *verb;

    for (size_t i = 0; (verb = api_verb_at(i)); i++) {
        if (!verb->call)
            continue;

        int error = rpc_verbs_add(agent->client_verbs, verb->call, on_call, dispatcher);
        if (error)
            return error;

        if (verb->route == API_ROUTE_LOCAL)
            continue;
        error = rpc_verbs_add(agent->peer_verbs, verb->call, on_call, dispatcher);
        if (error)
            return error;
    }
    return 0;
}

int
dispatch_open(struct agent *agent, struct dispatcher **ret_dispatcher)
{
    char path[HOST_PATH_SIZE + 32];
    struct dispatcher *dispatcher = calloc(1, sizeof *dispatcher);
    if (!dispatcher)
        return -ENOMEM;

    dispatcher->agent = agent;
    dispatcher->calls.agent = agent;
    dispatcher->audit.agent = agent;
    agent->calls = &dispatcher->calls;
    dispatcher->path_checks = (struct runner){ agent->loop, PATH_CHECKS_MAX, "checks of paths" };
    host_path(agent->host.state_dir, "audit.jsonl", dispatcher->audit.path,
              sizeof dispatcher->audit.path);
    sessions_open(&dispatcher->calls.sessions, &agent->host);

    int error = tasks_open(agent, &dispatcher->tasks);
    if (error)
        goto failed;
    error = subscribers_open(&dispatcher->subscribers, agent, &dispatcher->calls.sessions);
    if (error)
        goto failed;
    error = rpc_verbs_add(agent->verbs, "change.check", review_on_check, agent);
    if (error)
        goto failed;
    error = add_verbs(dispatcher);
    if (error)
        goto failed;

    host_path(agent->host.run_dir, "users.sock", path, sizeof path);
    dispatcher->users_socket_error = rpc_server_open_public(agent->server, path);
    *ret_dispatcher = dispatcher;
    return 0;

failed:
    dispatch_close(dispatcher);
    return error;
}

void
dispatch_stop(struct dispatcher *dispatcher)
{
    if (!dispatcher)
        return;

    dispatcher->stopped = true;
    subscribers_stop(&dispatcher->subscribers);
    tasks_stop(dispatcher->tasks);
}

void
dispatch_close(struct dispatcher *dispatcher)
{
    if (!dispatcher)
        return;

    worker_close(dispatcher->reader);
    runner_stop(&dispatcher->path_checks);

    /* Handlers that were dropped with their threads have left their calls unanswered. */
    while (dispatcher->calls.first) {
        struct call *call = dispatcher->calls.first;
        dispatcher->calls.first = call->next;
        call_free(call, dispatcher->agent->loop);
    }

    tasks_close(dispatcher->tasks);
    audit_close(&dispatcher->audit);
    sessions_close(&dispatcher->calls.sessions);
    dispatcher->agent->calls = NULL;
    free(dispatcher);
}
