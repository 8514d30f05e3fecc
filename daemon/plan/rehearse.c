/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/plan/rehearse.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/writer.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "daemon/plan/island.h"
#include "daemon/plan/plan.h"
#include "daemon/zones/zones.h"
#include "hypervisor/guest_files.h"
#include "hypervisor/monitor/guest_logs.h"
#include "migrate/placing.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define JOURNAL_NAME "rehearsal.json"
#define TIMEOUT_MS 120000
#define TIMEOUT_MAX_MS 3600000
#define POLL_MS 500
#define LEFTOVERS_MS 5000 /* until clones that were left behind are removed */
#define LEFTOVERS_AGAIN_MS 60000
#define CONSOLE_BYTES (256u << 10) /* at its end, that are searched */

enum phase { IDLE, CLONE, START, WATCH, VERIFY, STOP, DELETE };

/* A *trial* is { guest, guest_uuid, volume, host, clone, clone_uuid, outcome, why, sign, boot_ms }.
 * While it has "exists", its clone may exist; "began_ms" says that it was started, and "unverified"
 * that the guest of the clone's name may be another one. */
struct rehearsal {
    struct guests *guests;
    char journal[HOST_PATH_SIZE + 32];
    struct rpc_request *request; /* NULL: it only removes leftovers */
    json_t *waiting;             /* specs of the guests that come later, in start order */
    json_t *trials;              /* of the present host */
    json_t *results;
    enum phase phase;
    size_t at; /* in 'trials' */
    const char *expect;
    uint64_t timeout_ms;
    char stop_why[160]; /* why it ends early; "": it does not */
    bool was_spare;     /* the host was not latched before */
    bool watching;      /* some clone is still booting */
    bool runs, agent;   /* of the present clone */
    bool calling, closed;
    struct log_look *look;
    qb_loop_timer_handle timer;
};

struct confining {
    struct rehearsal *rehearsal;
    char volume[VOLUME_PATH_SIZE], name[GUEST_NAME_SIZE], why[GUEST_WHY_SIZE];
    int error;
};

static void step(void *data);

static void
later(struct rehearsal *rehearsal, uint64_t ms)
{
    agent_timer(rehearsal->guests->agent, &rehearsal->timer, ms, step, rehearsal);
}

static json_t *
present(const struct rehearsal *rehearsal)
{
    return json_array_get(rehearsal->trials, rehearsal->at);
}

static void
conclude(struct rehearsal *rehearsal, const char *outcome, const char *why)
{
    json_t *trial = present(rehearsal);
    json_object_set_new(trial, "outcome", json_string(outcome));
    if (why)
        json_object_set_new(trial, "why", rpc_json_text(why));
    if (rehearsal->request)
        rpc_request_progress(rehearsal->request,
                             json_pack("{s:o}", "text",
                                       json_sprintf("%s: %s", json_text(trial, "guest"), outcome)));
}

/* --- calls ------------------------------------------------------------------------------------ */

/* Returns the present trial, or NULL if the rehearsal was closed during the call. */
static json_t *
end_call(struct rehearsal *rehearsal)
{
    rehearsal->calling = false;
    if (!rehearsal->closed)
        return present(rehearsal);
    free(rehearsal);
    return NULL;
}

static void
advance(struct rehearsal *rehearsal)
{
    rehearsal->at++;
    later(rehearsal, 0);
}

/* Calls 'verb' for the guest that 'key' of the present trial names; 'args' is taken over. */
static void
call(struct rehearsal *rehearsal, const char *verb, const char *key, json_t *args,
     void (*done)(void *data, const struct rpc_answer *answer))
{
    const struct rpc_peer self = { .kind = RPC_PEER_LOCAL, .pid = getpid(), .uid = geteuid() };
    const struct rpc_callback callback = { .done = done, .data = rehearsal };
    json_object_set(args, "guest", json_object_get(present(rehearsal), key));
    json_object_set(args, "volume", json_object_get(present(rehearsal), "volume"));
    rehearsal->calling = true;
    rpc_verbs_call(rehearsal->guests->agent->client_verbs, verb, args, &self, &callback, NULL);
}

static int
write_journal(const struct rehearsal *rehearsal)
{
    json_auto_t *journal = json_pack("{s:O, s:b}", "trials", rehearsal->trials, "was_spare",
                                     rehearsal->was_spare);
    CLEANUP_FREE char *text = json_dumps(journal, 0);
    return writer_replace(rehearsal->journal, text, 0600, WRITER_PROMISED);
}

/* --- one trial -------------------------------------------------------------------------------- */

static void
confine(void *arg)
{
    struct confining *confining = arg;
    confining->error = island_confine(confining->volume, confining->name, confining->why,
                                      sizeof confining->why);
}

static void
on_confined(void *arg, int error)
{
    const struct confining *confining = arg;
    struct rehearsal *rehearsal = confining->rehearsal;
    if (!end_call(rehearsal))
        return;
    if (error || confining->error)
        conclude(rehearsal, "failed", error ? "its volume became unavailable" : confining->why);
    advance(rehearsal);
}

static void
on_cloned(void *data, const struct rpc_answer *answer)
{
    struct rehearsal *rehearsal = data;
    json_t *trial = end_call(rehearsal);
    if (!trial)
        return;
    struct guests *guests = rehearsal->guests;
    if (!answer->error) {
        json_auto_t *own = inventory_subject(inventory_table(guests->agent->inventory),
                                             json_text(trial, "volume"), json_text(trial, "clone"));
        json_object_set(trial, "clone_uuid", json_object_get(own, "guest_uuid"));
        write_journal(rehearsal);
    }
    const struct volume *volume = volumes_find(guests->agent->volumes, json_text(trial, "volume"));
    struct confining *confining = volume && !answer->error ? calloc(1, sizeof *confining) : NULL;
    if (confining) {
        confining->rehearsal = rehearsal;
        text_copy(confining->volume, volume->mount_point);
        snprintf(confining->name, sizeof confining->name, "%s", json_text(trial, "clone"));
        rehearsal->calling = !guest_host_work_alone(guests->host, volume->mount_point, confine,
                                                    on_confined, free, confining);
    }
    if (rehearsal->calling)
        return;
    free(confining);
    conclude(rehearsal, "failed",
             answer->error ? answer->message : "its volume became unavailable");
    advance(rehearsal);
}

/* A guest may be renamed, moved or deleted while it waits for its turn. */
static bool
follow_guest(const struct rehearsal *rehearsal, json_t *trial)
{
    const struct inventory_entry *entry =
        inventory_identify(inventory_table(rehearsal->guests->agent->inventory), trial);
    return entry && !json_object_update_new(trial, json_pack("{s:s, s:s}", "guest", entry->name,
                                                             "volume", entry->volume));
}

static void
on_journaled(void *arg, int error, const char *why)
{
    json_t *clone = json_object_get(present(arg), "clone");
    (void)why;
    if (!error) {
        call(arg, "snapshot.clone", "guest", json_pack("{s:O}", "to", clone), on_cloned);
        return;
    }
    json_object_del(present(arg), "exists");
    conclude(arg, "failed", bot_strerror(error));
    advance(arg);
}

static void
begin_clone(struct rehearsal *rehearsal, json_t *trial)
{
    uint64_t mark = writer_mark();
    bool gone = !follow_guest(rehearsal, trial);
    if (gone || !volumes_find(rehearsal->guests->agent->volumes, json_text(trial, "volume"))) {
        conclude(rehearsal, "failed",
                 gone ? "it no longer exists" : "its volume is not mounted on this host");
        advance(rehearsal);
    } else if (json_object_set_new(trial, "exists", json_true()) || write_journal(rehearsal)) {
        on_journaled(rehearsal, -ENOMEM, NULL);
    } else {
        writer_wait(mark, writer_mark(), on_journaled, rehearsal);
    }
}

static void
on_started(void *data, const struct rpc_answer *answer)
{
    json_t *trial = end_call(data);
    if (!trial)
        return;
    if (answer->error)
        conclude(data, "failed", answer->message);
    else
        json_object_set_new(trial, "began_ms", json_integer((json_int_t)clock_now_ms()));
    advance(data);
}

static void
judge_boot(void *data, struct log_view *console)
{
    struct rehearsal *rehearsal = data;
    json_t *trial = present(rehearsal);
    const char *expect = rehearsal->expect, *text = expect ? expect : "login:";
    uint64_t ms = clock_now_ms() - (uint64_t)json_number(trial, "began_ms");
    if (rehearsal->agent || (console && memmem(console->tail, console->size, text, strlen(text)))) {
        json_object_set_new(trial, "sign", json_string(rehearsal->agent ? "agent" : "console"));
        json_object_set_new(trial, "boot_ms", json_integer((json_int_t)ms));
        conclude(rehearsal, "booted", NULL);
    } else if (!rehearsal->runs) {
        conclude(rehearsal, "failed", "it did not keep running");
    } else if (ms < rehearsal->timeout_ms) {
        rehearsal->watching = true;
    } else if (expect) {
        conclude(rehearsal, "failed", "its serial console did not show the expected text in time");
    } else {
        conclude(rehearsal, "running", "no agent responds, and no login prompt on its serial port");
    }
    advance(rehearsal);
}

/* With --expect, only the console counts: the agent starts before most services. */
static void
on_shown(void *data, const struct rpc_answer *answer)
{
    struct rehearsal *rehearsal = data;
    const char *clone = rpc_args_text(end_call(rehearsal), "clone");
    const char *agent = json_text(json_object_get(answer->result, "agent"), "state");
    const struct log_query query = { clone, true, 0, CONSOLE_BYTES, judge_boot, data };
    if (clone && answer->error) {
        conclude(rehearsal, "failed", answer->message);
        advance(rehearsal);
    } else if (clone) {
        rehearsal->runs = json_says(answer->result, "state", "running");
        rehearsal->agent = !rehearsal->expect && strcmp(agent, "running") == 0;
        guest_logs_look(rehearsal->guests->host, &query, &rehearsal->look);
    }
}

/* Only the clone itself is deleted, and only under its own name: whoever renames it keeps it. */
static void
on_verified(void *data, const struct rpc_answer *answer)
{
    json_t *trial = end_call(data);
    const char *uuid = rpc_args_text(answer->result, "uuid");
    if (!trial)
        return;
    json_object_del(trial, "unverified");
    if (answer->error != -ENOENT && (!uuid || !*uuid)) {
        json_object_set_new(trial, "unverified", json_true());
        log_warn("rehearsal: clone %s is kept until its guest.conf can be read",
                 json_text(trial, "clone"));
    } else if (uuid && !json_says_uuid(trial, "clone_uuid", uuid)) {
        json_object_del(trial, "exists");
        log_note("rehearsal: guest %s is not its clone, and is kept", json_text(trial, "clone"));
    }
    advance(data);
}

static void
on_stopped(void *data, const struct rpc_answer *answer)
{
    (void)answer; /* if it still runs, it cannot be deleted */
    if (end_call(data))
        advance(data);
}

/* The logs of a clone that has failed are kept. */
static void
remove_logs(const struct rehearsal *rehearsal, const json_t *trial)
{
    if (!json_says(trial, "outcome", "failed"))
        guest_logs_remove(rehearsal->guests->host, json_text(trial, "clone"));
}

static void
on_deleted(void *data, const struct rpc_answer *answer)
{
    struct rehearsal *rehearsal = data;
    json_t *trial = end_call(rehearsal);
    if (!trial)
        return;
    if (!answer->error ||
        (answer->error == -ENOENT &&
         volumes_find(rehearsal->guests->agent->volumes, json_text(trial, "volume")))) {
        json_object_del(trial, "exists");
        remove_logs(rehearsal, trial);
    } else {
        log_warn("rehearsal: clone %s cannot be deleted yet: %s", json_text(trial, "clone"),
                 answer->message);
    }
    advance(rehearsal);
}

/* Returns false if the phase has nothing to do for 'trial'. */
static bool
work_on(struct rehearsal *rehearsal, json_t *trial)
{
    bool open = !rpc_args_text(trial, "outcome") && !rehearsal->stop_why[0];
    bool exists = json_object_get(trial, "exists");
    bool is_ours = exists && !json_object_get(trial, "unverified");
    if (rehearsal->phase == CLONE && open)
        begin_clone(rehearsal, trial);
    else if (rehearsal->phase == START && open)
        call(rehearsal, "guest.start", "clone",
             json_pack("{s:s}", "on", rehearsal->guests->agent->host.name), on_started);
    else if (rehearsal->phase == WATCH && open)
        call(rehearsal, "guest.show", "clone", json_object(), on_shown);
    else if (rehearsal->phase == VERIFY && exists && rpc_args_text(trial, "clone_uuid"))
        call(rehearsal, "guest.show", "clone", json_object(), on_verified);
    else if (rehearsal->phase == STOP && is_ours)
        call(rehearsal, "guest.stop", "clone", json_object(), on_stopped);
    else if (rehearsal->phase == DELETE && is_ours)
        call(rehearsal, "guest.delete", "clone",
             json_pack("{s:b, s:b}", "all", true, "purge", true), on_deleted);
    else
        return false;
    return true;
}

/* --- one host after the other ----------------------------------------------------------------- */

/* Takes the guests of the next host from 'waiting'. */
static void
begin_round(struct rehearsal *rehearsal)
{
    char host[ROSTER_NAME_SIZE], suffix[37];
    uuid_t random;
    uuid_generate_random(random);
    uuid_unparse_lower(random, suffix);
    snprintf(host, sizeof host, "%s", json_text(json_array_get(rehearsal->waiting, 0), "host"));
    for (const json_t *spec;
         (spec = json_array_get(rehearsal->waiting, 0)) && json_says(spec, "host", host);) {
        json_t *clone = json_sprintf("rehearsal-%.20s-%.6s%zu", json_text(spec, "guest"), suffix,
                                     json_array_size(rehearsal->trials));
        json_array_append_new(rehearsal->trials,
                              json_pack("{s:s, s:s*, s:s, s:s, s:o}", "guest",
                                        json_text(spec, "guest"), "guest_uuid",
                                        rpc_args_text(spec, "guest_uuid"), "volume",
                                        json_text(spec, "volume"), "host", host, "clone", clone));
        json_array_remove(rehearsal->waiting, 0);
    }
    rehearsal->was_spare = zones_is_spare(rehearsal->guests->agent);
    rehearsal->phase = CLONE;
}

static void
answer(struct rehearsal *rehearsal)
{
    const json_t *trial;
    size_t i, failed = 0;
    char why[256];
    json_array_foreach(rehearsal->results, i, trial)
        failed += json_says(trial, "outcome", "failed");
    json_t *result = json_pack("{s:s, s:o}", "on", rehearsal->guests->agent->host.name, "guests",
                               rehearsal->results);
    snprintf(why, sizeof why, "the rehearsal failed for %zu guest%s", failed,
             failed == 1 ? "" : "s");
    if (rehearsal->stop_why[0])
        api_set_incomplete(result, -ECANCELED, rehearsal->stop_why);
    else if (failed)
        api_set_incomplete(result, BOT_EQEMU, why);
    struct rpc_request *request = rehearsal->request;
    rehearsal->request = NULL;
    rehearsal->guests->rehearsing = false;
    rehearsal->results = json_array();
    json_array_clear(rehearsal->waiting);
    rpc_request_result(request, result);
}

/* Clones that could not be deleted stay in 'trials', and are tried again. */
static void
end_round(struct rehearsal *rehearsal)
{
    json_t *left = json_array(), *trial;
    size_t i;
    json_array_foreach(rehearsal->trials, i, trial) {
        if (json_object_get(trial, "exists"))
            json_array_append_new(left, json_copy(trial));
        json_object_del(trial, "exists");
        json_object_del(trial, "began_ms");
        if (rehearsal->request && rpc_args_text(trial, "outcome"))
            json_array_append(rehearsal->results, trial);
    }
    json_decref(rehearsal->trials);
    rehearsal->trials = left;
    if (json_array_size(left))
        snprintf(rehearsal->stop_why, sizeof rehearsal->stop_why,
                 "clone %.64s could not be deleted; botellad keeps trying",
                 json_text(json_array_get(left, 0), "clone"));
    if (!rehearsal->stop_why[0] && json_array_size(rehearsal->waiting)) {
        begin_round(rehearsal);
        later(rehearsal, 0);
        return;
    }
    rehearsal->phase = json_array_size(left) ? VERIFY : IDLE;
    if (rehearsal->phase == IDLE) {
        island_close();
        writer_remove(rehearsal->journal, WRITER_SYNCED);
    } else {
        later(rehearsal, LEFTOVERS_AGAIN_MS);
    }
    if (rehearsal->request)
        answer(rehearsal);
}

static void
step(void *data)
{
    struct rehearsal *rehearsal = data;
    char why[GUEST_WHY_SIZE];
    rehearsal->timer = 0;
    for (; present(rehearsal); rehearsal->at++)
        if (work_on(rehearsal, present(rehearsal)))
            return;
    bool again = rehearsal->watching && !rehearsal->stop_why[0];
    rehearsal->at = 0;
    rehearsal->watching = false;
    if (rehearsal->phase == DELETE) {
        end_round(rehearsal);
        return;
    }
    /* It stays latched if a real guest has come meanwhile. */
    if (rehearsal->phase == STOP && rehearsal->was_spare &&
        zones_release(rehearsal->guests->agent, why, sizeof why))
        log_note("rehearsal: %s", why);
    if (!again)
        rehearsal->phase++;
    later(rehearsal, again ? POLL_MS : 0);
}

/* --- the call --------------------------------------------------------------------------------- */

static int
by_host_and_order(const void *a, const void *b)
{
    const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
    struct pace_item first = placing_pace(x), second = placing_pace(y);
    int order = strverscmp(json_str(x, "host"), json_str(y, "host"));
    return order ? order : pace_compare(&first, &second);
}

static bool
is_meant(const json_t *args, const char *key, const char *value)
{
    return !rpc_args_text(args, key) || json_says(args, key, value);
}

/* Returns the specs of the guests to rehearse on 'host', in their order. */
static json_t *
choose_guests(struct guests *guests, const json_t *args, const struct roster_host *host)
{
    json_t *residents = plan_residents(guests->plan), *chosen = json_array(), *spec;
    CLEANUP_FREE json_t **sorted = calloc(json_array_size(residents) + 1, sizeof(json_t *));
    size_t i, count = 0;
    json_array_foreach(residents, i, spec) {
        const char *zone = json_str(spec, "zone");
        if (sorted && json_is_true(json_object_get(spec, "restart")) &&
            !json_says(spec, "host", host->name) &&
            (!*zone || roster_zones_have(&host->zones, zone)) &&
            is_meant(args, "failed", json_text(spec, "host")) &&
            is_meant(args, "only", json_text(spec, "guest")))
            sorted[count++] = spec;
    }
    if (count)
        qsort(sorted, count, sizeof(json_t *), by_host_and_order);
    for (i = 0; i < count; i++) {
        spec = inventory_subject(guests->agent->known, json_text(sorted[i], "volume"),
                                 json_text(sorted[i], "guest"));
        json_object_update_missing(spec, sorted[i]);
        json_array_append_new(chosen, spec);
    }
    json_decref(residents);
    return chosen;
}

/* Returns a standby that has something to rehearse, or NULL. */
static const struct roster_host *
choose_standby(struct guests *guests, const json_t *args, bool *ret_any)
{
    const struct agent *agent = guests->agent;
    for (unsigned i = 0; i < agent->host.roster->host_count; i++) {
        const struct roster_host *host = &agent->host.roster->hosts[i];
        if (!host->standby || (host != agent->host.self && !agent_is_connected(agent, host->name)))
            continue;
        json_t *chosen = choose_guests(guests, args, host);
        size_t count = json_array_size(chosen);
        json_decref(chosen);
        *ret_any = true;
        if (count)
            return host;
    }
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
    if (!relay->task[0] && rpc_args_text(progress, "task")) {
        snprintf(relay->task, sizeof relay->task, "%s", json_text(progress, "task"));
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
    *relay = (struct relay){ agent, request };
    const struct rpc_callback callback = { on_relayed, on_relay_progress, relay };
    json_t *passed = json_copy(args);
    json_object_del(passed, "no_wait");
    json_object_set_new(passed, "host", json_string(host));
    rpc_verbs_call(agent->client_verbs, "failover.rehearse", passed, rpc_request_peer(request),
                   &callback, NULL);
}

static void
on_cancel(void *data)
{
    struct rehearsal *rehearsal = data;
    text_copy(rehearsal->stop_why, "the rehearsal was cancelled");
}

static void
begin(struct rehearsal *rehearsal, struct rpc_request *request, const json_t *args)
{
    struct agent *agent = rehearsal->guests->agent;
    char why[GUEST_WHY_SIZE];
    int error = guest_host_is_open(rehearsal->guests->host, why, sizeof why);
    if (!error)
        error = island_open(why, sizeof why);
    if (error) {
        rpc_request_error(request, error, "%s", why);
        return;
    }
    json_decref(rehearsal->waiting);
    rehearsal->waiting = choose_guests(rehearsal->guests, args, agent->host.self);
    rehearsal->request = request;
    rehearsal->guests->rehearsing = true;
    rehearsal->expect = rpc_args_text(args, "expect");
    rehearsal->stop_why[0] = '\0';
    begin_round(rehearsal);
    write_journal(rehearsal); /* for the bridge; it is written again before each clone */
    rpc_request_on_gone(request, on_cancel, rehearsal);
    rpc_request_progress(request, json_pack("{s:{s:s}}", "begun", "host", agent->host.name));
    later(rehearsal, 0);
}

static void
on_rehearse(struct rpc_request *request, json_t *args, void *data)
{
    struct rehearsal *rehearsal = data;
    struct agent *agent = rehearsal->guests->agent;
    const char *timeout = rpc_args_text(args, "timeout"), *expect = rpc_args_text(args, "expect");
    const char *failed = rpc_args_text(args, "failed");
    uint64_t timeout_ms = TIMEOUT_MS;
    bool any = rpc_args_text(args, "host");
    const struct roster_host *host = any ? agent->host.self
                                         : choose_standby(rehearsal->guests, args, &any);
    json_t *chosen = host ? choose_guests(rehearsal->guests, args, host) : NULL;
    size_t count = json_array_size(chosen);
    json_decref(chosen);
    if (timeout && (text_time(timeout, &timeout_ms) || !timeout_ms || timeout_ms > TIMEOUT_MAX_MS))
        rpc_request_error(request, -EINVAL, "--timeout takes a time of up to 1h, such as 90s");
    else if (expect && !*expect)
        rpc_request_error(request, -EINVAL, "--expect takes a text that is not empty");
    else if (failed && !roster_find(agent->host.roster, failed))
        rpc_request_error(request, -ENOENT, "there is no host %.64s in the cluster", failed);
    else if (!any)
        rpc_request_error(request, BOT_EREFUSED, "no standby is reachable; name a host with --on");
    else if (!count)
        rpc_request_error(request, BOT_EREFUSED,
                          "nothing to rehearse: no such guest with failover = restart runs on "
                          "another host of the standby's zones");
    else if (host != agent->host.self)
        relay_to(agent, request, args, host->name);
    else if (rehearsal->phase != IDLE)
        rpc_request_error(request, -EBUSY,
                          "host %s is busy with a rehearsal, or with removing its clones",
                          host->name);
    else {
        rehearsal->timeout_ms = timeout_ms;
        begin(rehearsal, request, args);
    }
}

/* --- life ------------------------------------------------------------------------------------- */

void
rehearsal_yield(struct rehearsal *rehearsal, const char *host)
{
    if (rehearsal->request && !rehearsal->stop_why[0])
        snprintf(rehearsal->stop_why, sizeof rehearsal->stop_why,
                 "the rehearsal was ended, as host %s does not respond and may need the standby",
                 host);
}

int
rehearsal_open(struct guests *guests, struct rehearsal **ret_rehearsal)
{
    struct agent *agent = guests->agent;
    struct rehearsal *rehearsal = calloc(1, sizeof *rehearsal);
    int error = rehearsal ? rpc_verbs_add(agent->verbs, "failover.rehearse", on_rehearse, rehearsal)
                          : -ENOMEM;
    if (error) {
        free(rehearsal);
        return error;
    }
    rehearsal->guests = guests;
    rehearsal->results = json_array();
    rehearsal->trials = json_array();
    host_path(agent->host.state_dir, JOURNAL_NAME, rehearsal->journal, sizeof rehearsal->journal);
    json_t *journal = json_load_file(rehearsal->journal, 0, NULL);
    if (journal) {
        json_array_extend(rehearsal->trials, json_object_get(journal, "trials"));
        rehearsal->was_spare = json_is_true(json_object_get(journal, "was_spare"));
        rehearsal->phase = VERIFY;
        later(rehearsal, LEFTOVERS_MS);
    }
    json_decref(journal);
    *ret_rehearsal = rehearsal;
    return 0;
}

void
rehearsal_close(struct rehearsal *rehearsal)
{
    agent_timer_stop(rehearsal->guests->agent, &rehearsal->timer);
    guest_logs_cancel(&rehearsal->look);
    if (rehearsal->request)
        rpc_request_error(rehearsal->request, -ECANCELED, "botellad is stopping");
    json_decref(rehearsal->waiting);
    json_decref(rehearsal->trials);
    json_decref(rehearsal->results);
    rehearsal->closed = true;
    if (!rehearsal->calling)
        free(rehearsal);
}
