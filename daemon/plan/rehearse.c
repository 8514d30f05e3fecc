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
#include "daemon/plan/trial.h"
#include "daemon/zones/zones.h"
#include "hypervisor/guest_files.h"
#include "hypervisor/monitor/guest_logs.h"
#include "migrate/placing.h"

#include <assert.h>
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

/* A *round* takes the trials of one host through the phases, in this order. */
enum phase {
    IDLE,
    CLONE,
    START,
    WATCH,  /* repeated until every clone has an outcome */
    VERIFY, /* that each name is still that of the clone; leftovers begin here */
    STOP,
    DELETE,
};

/* The arguments of failover.rehearse.  The texts are borrowed from them; NULL: not given. */
struct order {
    const char *failed;  /* only the guests of this host */
    const char *only;    /* only this guest */
    const char *expect;  /* the text that each serial console must show */
    bool is_routed;      /* the call names the host for the clones, which is therefore this one */
    uint64_t timeout_ms; /* for each boot */
};

struct rehearsal {
    struct guests *guests;
    char journal[HOST_PATH_SIZE + 32]; /* its path */
    struct rpc_request *request;       /* NULL: it only removes leftovers */
    struct order order;                /* of 'request' */
    struct trial *waiting;             /* for later rounds, by host and in start order */
    struct trial *trials;              /* of this round */
    struct trial *present;             /* in 'trials'; NULL: the phase has seen all */
    json_t *results;                   /* trial_to_result() of those of earlier rounds */
    size_t failed_count;               /* in 'results' */
    enum phase phase;
    char stop_why[160];  /* why it ends early; "": it does not */
    bool was_spare;      /* the host was not latched before */
    bool watching;       /* some clone is still booting */
    bool runs;           /* the present clone does */
    bool agent_responds; /* that of the present clone, and that counts as a sign */
    bool calling;        /* a callback is outstanding, which frees the struct if it is 'closed' */
    bool closed;
    struct log_look *look; /* at the present clone's console */
    qb_loop_timer_handle timer;
};

/* island_confine() on a thread. */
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

/* Gives the present trial its outcome.  'why' may be NULL. */
static void
conclude(struct rehearsal *rehearsal, enum trial_outcome outcome, const char *why)
{
    struct trial *trial = rehearsal->present;
    assert(trial->outcome == TRIAL_OPEN);

    trial->outcome = outcome;
    trial->why = why ? strdup(why) : NULL;
    if (!rehearsal->request)
        return;

    json_t *text = json_sprintf("%s: %s", trial->guest, trial_outcome_name(outcome));
    rpc_request_progress(rehearsal->request, json_pack("{s:o}", "text", text));
}

static void
advance(struct rehearsal *rehearsal)
{
    rehearsal->present = rehearsal->present->next;
    later(rehearsal, 0);
}

/* Ends the present trial, and goes on with the next. */
static void
fail(struct rehearsal *rehearsal, const char *why)
{
    conclude(rehearsal, TRIAL_FAILED, why);
    advance(rehearsal);
}

/* --- calls ------------------------------------------------------------------------------------ */

/* Returns the present trial.  If the rehearsal was closed during the call, frees it instead and
 * returns NULL. */
static struct trial *
end_call(struct rehearsal *rehearsal)
{
    rehearsal->calling = false;
    if (!rehearsal->closed)
        return rehearsal->present;
    free(rehearsal);
    return NULL;
}

/* Calls 'verb' for 'guest' on the volume of the present trial; 'args' is taken over. */
static void
call(struct rehearsal *rehearsal, const char *verb, const char *guest, json_t *args,
     void (*done)(void *data, const struct rpc_answer *answer))
{
    const struct rpc_peer self = { .kind = RPC_PEER_LOCAL, .pid = getpid(), .uid = geteuid() };
    const struct rpc_callback callback = { .done = done, .data = rehearsal };

    json_object_set_new(args, "guest", json_string(guest));
    json_object_set_new(args, "volume", json_string(rehearsal->present->volume));
    rehearsal->calling = true;
    rpc_verbs_call(rehearsal->guests->agent->client_verbs, verb, args, &self, &callback, NULL);
}

/* --- the journal ------------------------------------------------------------------------------ */

static int
write_journal(const struct rehearsal *rehearsal)
{
    json_t *trials = json_array();
    for (const struct trial *trial = rehearsal->trials; trial; trial = trial->next)
        json_array_append_new(trials, trial_to_journal(trial));

    json_auto_t *journal = json_pack("{s:o, s:b}", "trials", trials, "was_spare",
                                     rehearsal->was_spare);
    CLEANUP_FREE char *text = json_dumps(journal, 0);
    return writer_replace(rehearsal->journal, text, 0600, WRITER_PROMISED);
}

/* Returns false if there is none.  It is not written again before its clones are gone. */
static bool
read_journal(struct rehearsal *rehearsal)
{
    json_auto_t *journal = json_load_file(rehearsal->journal, 0, NULL);
    if (!journal)
        return false;

    const json_t *trials = json_object_get(journal, "trials");
    struct trial **end = &rehearsal->trials;
    for (size_t i = 0; i < json_array_size(trials); i++) {
        *end = trial_from_journal(json_array_get(trials, i));
        if (*end)
            end = &(*end)->next;
    }
    rehearsal->was_spare = json_flag(journal, "was_spare");
    return true;
}

/* --- one trial -------------------------------------------------------------------------------- */

/* Returns NULL if it is not mounted here. */
static const struct volume *
volume_of(const struct rehearsal *rehearsal, const struct trial *trial)
{
    return volumes_find(rehearsal->guests->agent->volumes, trial->volume);
}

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

    if (error)
        fail(rehearsal, "its volume became unavailable");
    else if (confining->error)
        fail(rehearsal, confining->why);
    else
        advance(rehearsal);
}

/* Returns whether on_confined() will be called. */
static bool
begin_confining(struct rehearsal *rehearsal, const struct trial *trial)
{
    const struct volume *volume = volume_of(rehearsal, trial);
    if (!volume)
        return false;

    struct confining *confining = calloc(1, sizeof *confining);
    if (!confining)
        return false;
    confining->rehearsal = rehearsal;
    text_copy(confining->volume, volume->mount_point);
    text_copy(confining->name, trial->clone);

    if (guest_host_work_alone(rehearsal->guests->host, volume->mount_point, confine, on_confined,
                              free, confining)) {
        free(confining);
        return false;
    }
    rehearsal->calling = true;
    return true;
}

static void
on_cloned(void *data, const struct rpc_answer *answer)
{
    struct rehearsal *rehearsal = data;
    struct trial *trial = end_call(rehearsal);
    if (!trial)
        return;
    if (answer->error) {
        fail(rehearsal, answer->message);
        return;
    }

    const struct inventory_table *table = inventory_table(rehearsal->guests->agent->inventory);
    json_auto_t *clone = inventory_subject(table, trial->volume, trial->clone);
    snprintf(trial->clone_uuid, sizeof trial->clone_uuid, "%s", json_str(clone, "guest_uuid"));
    trial->was_cloned = true;
    write_journal(rehearsal);

    if (!begin_confining(rehearsal, trial))
        fail(rehearsal, "its volume became unavailable");
}

/* A guest may be renamed, moved or deleted while it waits for its turn.  Returns false if it is
 * gone. */
static bool
follow_guest(const struct rehearsal *rehearsal, struct trial *trial)
{
    json_auto_t *record = trial_to_result(trial);
    const struct inventory_table *table = inventory_table(rehearsal->guests->agent->inventory);
    const struct inventory_entry *entry = inventory_identify(table, record);
    if (!entry)
        return false;

    snprintf(trial->guest, sizeof trial->guest, "%s", entry->name);
    snprintf(trial->volume, sizeof trial->volume, "%s", entry->volume);
    return true;
}

static void
on_journaled(void *arg, int error, const char *why)
{
    struct rehearsal *rehearsal = arg;
    struct trial *trial = rehearsal->present;
    (void)why;

    if (error) {
        trial->may_exist = false;
        fail(rehearsal, bot_strerror(error));
        return;
    }
    call(rehearsal, "snapshot.clone", trial->guest, json_pack("{s:s}", "to", trial->clone),
         on_cloned);
}

/* The clone is made only when the journal that names it is on the disk. */
static void
begin_clone(struct rehearsal *rehearsal, struct trial *trial)
{
    uint64_t mark = writer_mark();

    if (!follow_guest(rehearsal, trial)) {
        fail(rehearsal, "it no longer exists");
        return;
    }
    if (!volume_of(rehearsal, trial)) {
        fail(rehearsal, "its volume is not mounted on this host");
        return;
    }

    trial->may_exist = true;
    if (write_journal(rehearsal))
        on_journaled(rehearsal, -ENOMEM, NULL);
    else
        writer_wait(mark, writer_mark(), on_journaled, rehearsal);
}

static void
on_started(void *data, const struct rpc_answer *answer)
{
    struct rehearsal *rehearsal = data;
    struct trial *trial = end_call(rehearsal);
    if (!trial)
        return;
    if (answer->error) {
        fail(rehearsal, answer->message);
        return;
    }

    trial->began_ms = clock_now_ms();
    advance(rehearsal);
}

/* 'console' is NULL if it could not be read. */
static void
judge_boot(void *data, struct log_view *console)
{
    struct rehearsal *rehearsal = data;
    struct trial *trial = rehearsal->present;
    const char *expect = rehearsal->order.expect;
    const char *text = expect ? expect : "login:";
    bool shows_text = console && memmem(console->tail, console->size, text, strlen(text));
    uint64_t ms = clock_now_ms() - trial->began_ms;

    if (rehearsal->agent_responds || shows_text) {
        trial->by_agent = rehearsal->agent_responds;
        trial->boot_ms = ms;
        conclude(rehearsal, TRIAL_BOOTED, NULL);
    } else if (!rehearsal->runs) {
        conclude(rehearsal, TRIAL_FAILED, "it did not keep running");
    } else if (ms < rehearsal->order.timeout_ms) {
        rehearsal->watching = true;
    } else if (expect) {
        conclude(rehearsal, TRIAL_FAILED,
                 "its serial console did not show the expected text in time");
    } else {
        conclude(rehearsal, TRIAL_RUNNING,
                 "no agent responds, and no login prompt on its serial port");
    }
    advance(rehearsal);
}

static void
on_shown(void *data, const struct rpc_answer *answer)
{
    struct rehearsal *rehearsal = data;
    const struct trial *trial = end_call(rehearsal);
    if (!trial)
        return;
    if (answer->error) {
        fail(rehearsal, answer->message);
        return;
    }

    /* With --expect, only the console counts: the agent starts before most services. */
    const json_t *agent = json_object_get(answer->result, "agent");
    rehearsal->agent_responds = !rehearsal->order.expect && json_says(agent, "state", "running");
    rehearsal->runs = json_says(answer->result, "state", "running");

    const struct log_query query = {
        .guest = trial->clone,
        .console = true,
        .max = CONSOLE_BYTES,
        .done = judge_boot,
        .arg = rehearsal,
    };
    guest_logs_look(rehearsal->guests->host, &query, &rehearsal->look);
}

/* Only the clone itself is deleted, and only under its own name: whoever renames it keeps it. */
static void
on_verified(void *data, const struct rpc_answer *answer)
{
    struct rehearsal *rehearsal = data;
    struct trial *trial = end_call(rehearsal);
    if (!trial)
        return;

    const char *uuid = rpc_args_text(answer->result, "uuid");
    trial->unverified = answer->error != -ENOENT && (!uuid || !*uuid);
    if (trial->unverified) {
        log_warn("rehearsal: clone %s is kept until its guest.conf can be read", trial->clone);
    } else if (uuid && strcasecmp(trial->clone_uuid, uuid) != 0) {
        trial->may_exist = false;
        log_note("rehearsal: guest %s is not its clone, and is kept", trial->clone);
    }
    advance(rehearsal);
}

static void
on_stopped(void *data, const struct rpc_answer *answer)
{
    (void)answer; /* if it still runs, it cannot be deleted */
    if (end_call(data))
        advance(data);
}

static void
on_deleted(void *data, const struct rpc_answer *answer)
{
    struct rehearsal *rehearsal = data;
    struct trial *trial = end_call(rehearsal);
    if (!trial)
        return;

    /* That it is not found proves nothing while its volume is not mounted. */
    bool is_gone = !answer->error || (answer->error == -ENOENT && volume_of(rehearsal, trial));
    if (is_gone) {
        trial->may_exist = false;
        if (trial->outcome != TRIAL_FAILED) /* else its logs may tell why */
            guest_logs_remove(rehearsal->guests->host, trial->clone);
    } else {
        log_warn("rehearsal: clone %s cannot be deleted yet: %s", trial->clone, answer->message);
    }
    advance(rehearsal);
}

/* Whether the phase has something to do for 'trial'. */
static bool
needs_work(const struct rehearsal *rehearsal, const struct trial *trial)
{
    switch (rehearsal->phase) {
    case CLONE:
    case START:
    case WATCH:
        return trial->outcome == TRIAL_OPEN && !rehearsal->stop_why[0];
    case VERIFY:
        return trial->may_exist && trial->clone_uuid[0];
    case STOP:
    case DELETE:
        return trial->may_exist && !trial->unverified;
    case IDLE:
        break;
    }
    return false;
}

/* Begins the phase's work on the present trial.  That work ends with advance(). */
static void
work(struct rehearsal *rehearsal)
{
    struct trial *trial = rehearsal->present;

    switch (rehearsal->phase) {
    case CLONE:
        begin_clone(rehearsal, trial);
        break;
    case START:
        call(rehearsal, "guest.start", trial->clone,
             json_pack("{s:s}", "on", rehearsal->guests->agent->host.name), on_started);
        break;
    case WATCH:
        call(rehearsal, "guest.show", trial->clone, json_object(), on_shown);
        break;
    case VERIFY:
        call(rehearsal, "guest.show", trial->clone, json_object(), on_verified);
        break;
    case STOP:
        call(rehearsal, "guest.stop", trial->clone, json_object(), on_stopped);
        break;
    case DELETE:
        call(rehearsal, "guest.delete", trial->clone,
             json_pack("{s:b, s:b}", "all", true, "purge", true), on_deleted);
        break;
    case IDLE:
        break;
    }
}

/* --- one host after the other ----------------------------------------------------------------- */

static void
enter(struct rehearsal *rehearsal, enum phase phase)
{
    rehearsal->phase = phase;
    rehearsal->present = rehearsal->trials;
}

/* Takes the trials of the next host from 'waiting', and names their clones. */
static void
begin_round(struct rehearsal *rehearsal)
{
    assert(!rehearsal->trials);

    char suffix[TRIAL_UUID_SIZE];
    uuid_t random;
    uuid_generate_random(random);
    uuid_unparse_lower(random, suffix);

    rehearsal->trials = rehearsal->waiting;
    struct trial **link = &rehearsal->trials;
    for (unsigned n = 0; *link && strcmp((*link)->host, rehearsal->trials->host) == 0; n++) {
        struct trial *trial = *link;
        snprintf(trial->clone, sizeof trial->clone, "rehearsal-%.20s-%.6s%u", trial->guest, suffix,
                 n);
        link = &trial->next;
    }
    rehearsal->waiting = *link;
    *link = NULL;

    rehearsal->was_spare = zones_is_spare(rehearsal->guests->agent);
    enter(rehearsal, CLONE);
}

static void
answer(struct rehearsal *rehearsal)
{
    size_t failed = rehearsal->failed_count;
    json_t *result = json_pack("{s:s, s:o}", "on", rehearsal->guests->agent->host.name, "guests",
                               rehearsal->results);
    if (rehearsal->stop_why[0]) {
        api_set_incomplete(result, -ECANCELED, rehearsal->stop_why);
    } else if (failed) {
        char why[256];
        snprintf(why, sizeof why, "the rehearsal failed for %zu guest%s", failed,
                 failed == 1 ? "" : "s");
        api_set_incomplete(result, BOT_EQEMU, why);
    }

    struct rpc_request *request = rehearsal->request;
    rehearsal->request = NULL;
    rehearsal->guests->rehearsing = false;
    rehearsal->results = json_array();
    rehearsal->failed_count = 0;
    trial_free_all(&rehearsal->waiting);
    rpc_request_result(request, result);
}

/* Notes the outcomes.  Only the trials whose clones could not be deleted stay in 'trials'. */
static void
collect_trials(struct rehearsal *rehearsal)
{
    for (struct trial **link = &rehearsal->trials; *link;) {
        struct trial *trial = *link;
        if (rehearsal->request && trial->outcome != TRIAL_OPEN) {
            json_array_append_new(rehearsal->results, trial_to_result(trial));
            rehearsal->failed_count += trial->outcome == TRIAL_FAILED;
        }

        if (trial->may_exist) {
            link = &trial->next;
        } else {
            *link = trial->next;
            trial_free(trial);
        }
    }
}

static void
end_round(struct rehearsal *rehearsal)
{
    collect_trials(rehearsal);

    if (rehearsal->trials) {
        snprintf(rehearsal->stop_why, sizeof rehearsal->stop_why,
                 "clone %.64s could not be deleted; botellad keeps trying",
                 rehearsal->trials->clone);
        enter(rehearsal, VERIFY);
        later(rehearsal, LEFTOVERS_AGAIN_MS);
    } else if (rehearsal->waiting && !rehearsal->stop_why[0]) {
        begin_round(rehearsal);
        later(rehearsal, 0);
        return;
    } else {
        enter(rehearsal, IDLE);
        island_close();
        writer_remove(rehearsal->journal, WRITER_SYNCED);
    }

    if (rehearsal->request)
        answer(rehearsal);
}

static void
end_phase(struct rehearsal *rehearsal)
{
    bool again = rehearsal->watching && !rehearsal->stop_why[0];
    rehearsal->watching = false;

    if (rehearsal->phase == DELETE) {
        end_round(rehearsal);
        return;
    }
    if (rehearsal->phase == STOP && rehearsal->was_spare) {
        /* It stays latched if a real guest has come meanwhile. */
        char why[GUEST_WHY_SIZE];
        if (zones_release(rehearsal->guests->agent, why, sizeof why))
            log_note("rehearsal: %s", why);
    }

    enter(rehearsal, again ? rehearsal->phase : rehearsal->phase + 1);
    later(rehearsal, again ? POLL_MS : 0);
}

static void
step(void *data)
{
    struct rehearsal *rehearsal = data;
    rehearsal->timer = 0;

    while (rehearsal->present && !needs_work(rehearsal, rehearsal->present))
        rehearsal->present = rehearsal->present->next;

    if (rehearsal->present)
        work(rehearsal);
    else
        end_phase(rehearsal);
}

/* --- the call --------------------------------------------------------------------------------- */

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

/* Returns NULL without memory. */
static struct trial *
make_trial(const struct guests *guests, const json_t *spec)
{
    struct trial *trial = calloc(1, sizeof *trial);
    if (!trial)
        return NULL;

    const char *volume = json_str(spec, "volume");
    json_auto_t *subject = inventory_subject(guests->agent->known, volume, json_str(spec, "guest"));
    snprintf(trial->guest, sizeof trial->guest, "%s", json_str(subject, "guest"));
    snprintf(trial->guest_uuid, sizeof trial->guest_uuid, "%s", json_str(subject, "guest_uuid"));
    snprintf(trial->volume, sizeof trial->volume, "%s", volume);
    snprintf(trial->host, sizeof trial->host, "%s", json_str(spec, "host"));
    return trial;
}

/* Returns the list of the trials for 'host', in their order. */
static struct trial *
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

    struct trial *trials = NULL;
    struct trial **end = &trials;
    for (size_t i = 0; i < count; i++) {
        *end = make_trial(guests, sorted[i]);
        if (*end)
            end = &(*end)->next;
    }
    return trials;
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

static void
on_cancel(void *data)
{
    struct rehearsal *rehearsal = data;
    text_copy(rehearsal->stop_why, "the rehearsal was cancelled");
}

static void
begin(struct rehearsal *rehearsal, struct rpc_request *request, const struct order *order)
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

    rehearsal->waiting = choose_guests(rehearsal->guests, order, agent->host.self);
    rehearsal->request = request;
    rehearsal->order = *order;
    rehearsal->guests->rehearsing = true;
    rehearsal->stop_why[0] = '\0';
    begin_round(rehearsal);
    write_journal(rehearsal); /* for the bridge; it is written again before each clone */

    rpc_request_on_gone(request, on_cancel, rehearsal);
    rpc_request_progress(request, json_pack("{s:{s:s}}", "begun", "host", agent->host.name));
    later(rehearsal, 0);
}

static bool
parse_timeout(const char *text, uint64_t *ret_ms)
{
    return text_time(text, ret_ms) == 0 && *ret_ms > 0 && *ret_ms <= TIMEOUT_MAX_MS;
}

/* Returns false after answering 'request'. */
static bool
parse_order(const struct agent *agent, struct rpc_request *request, const json_t *args,
            struct order *order)
{
    const char *timeout = rpc_args_text(args, "timeout");
    *order = (struct order){
        .failed = rpc_args_text(args, "failed"),
        .only = rpc_args_text(args, "only"),
        .expect = rpc_args_text(args, "expect"),
        .is_routed = rpc_args_text(args, "host") != NULL,
        .timeout_ms = TIMEOUT_MS,
    };

    if (timeout && !parse_timeout(timeout, &order->timeout_ms)) {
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
    struct rehearsal *rehearsal = data;
    struct agent *agent = rehearsal->guests->agent;

    struct order order;
    if (!parse_order(agent, request, args, &order))
        return;
    const struct roster_host *host = choose_host(rehearsal->guests, request, &order);
    if (!host)
        return;

    if (host != agent->host.self)
        relay_to(agent, request, args, host->name);
    else if (rehearsal->phase != IDLE)
        rpc_request_error(request, -EBUSY,
                          "host %s is busy with a rehearsal, or with removing its clones",
                          host->name);
    else
        begin(rehearsal, request, &order);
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
    if (!rehearsal)
        return -ENOMEM;
    int error = rpc_verbs_add(agent->verbs, "failover.rehearse", on_rehearse, rehearsal);
    if (error) {
        free(rehearsal);
        return error;
    }

    rehearsal->guests = guests;
    rehearsal->results = json_array();
    host_path(agent->host.state_dir, JOURNAL_NAME, rehearsal->journal, sizeof rehearsal->journal);
    if (read_journal(rehearsal)) {
        enter(rehearsal, VERIFY);
        later(rehearsal, LEFTOVERS_MS);
    }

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

    trial_free_all(&rehearsal->waiting);
    trial_free_all(&rehearsal->trials);
    rehearsal->present = NULL;
    json_decref(rehearsal->results);

    rehearsal->closed = true;
    if (!rehearsal->calling)
        free(rehearsal);
}
