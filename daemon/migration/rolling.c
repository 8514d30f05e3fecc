/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The calls host.rolling and cluster.upgrade: carry out rolling_step.h for one host after the
 * other.  Answers are acted on from a timer, so that calls which fail because botellad is stopping
 * change nothing.
 */
#include "daemon/migration/private.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/writer.h"
#include "daemon/inventory/inventory.h"
#include "daemon/migration/rolling_step.h"
#include "daemon/peers/confirm.h"
#include "daemon/settings/settings.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define POLL_MS 500
#define SETTLE_MS 3000  /* until a host has reported what its upgrade did */
#define RESTART_MS 5000 /* until the other hosts have said whether one has taken over */

struct rolling {
    struct migration_part *part; /* NULL: closed, and only waits for its call */
    struct rpc_request *request;
    json_t *record;
    enum rolling_phase phase;
    enum rolling_outcome outcome;
    uint64_t since_ms; /* in this phase, not counting evacuations */
    char alarm[300];   /* that keeps the host from being healthy */
    bool calling, cancelled;
    char task[96];   /* of the evacuation in progress, until it is told to cancel */
    char shown[440]; /* the last progress */
    char why[1000];  /* with ROLLING_FAILED */
    qb_loop_timer_handle timer;
};

static void step(void *data);

static void
release(struct rolling *rolling)
{
    if (rolling->part) {
        agent_timer_stop(rolling->part->agent, &rolling->timer);
        rolling->part->rolling = NULL;
        rolling->part = NULL;
    }
    if (rolling->calling)
        return;
    json_decref(rolling->record);
    free(rolling);
}

void
rolling_close(struct migration_part *part)
{
    if (!part->rolling)
        return;
    rpc_request_error(part->rolling->request, -ECANCELED, "botellad is stopping");
    release(part->rolling);
}

static void
wake(struct rolling *rolling, uint64_t ms)
{
    agent_timer(rolling->part->agent, &rolling->timer, ms, step, rolling);
}

/* Returns NULL when all are done. */
static const char *
host_of(const struct rolling *rolling)
{
    return json_string_value(json_array_get(json_object_get(rolling->record, "hosts"),
                                            (size_t)json_number(rolling->record, "next")));
}

static void
add_to(json_t *record, const char *key, size_t count)
{
    json_object_set_new(record, key, json_integer(json_number(record, key) + (json_int_t)count));
}

static int
store(struct rolling *rolling, const char *state)
{
    struct agent *agent = rolling->part->agent;
    json_object_update_new(rolling->record,
                           json_pack("{s:s, s:s, s:s}", "by", agent->host.name, "state", state,
                                     "phase", rolling_phase_name(rolling->phase)));
    int error = rolling_record_store(agent, rolling->record);
    if (error)
        log_warn("rolling maintenance: cannot store its progress: %s", settings_strerror(error));
    return error;
}

/* {done, left, skipped: [HOST], migrations} */
static json_t *
result_of(const json_t *record)
{
    json_t *done = json_array(), *left = json_array(), *host;
    size_t i;
    long long next = json_says(record, "phase", "check") ? 0 : json_number(record, "next");
    json_array_foreach(json_object_get(record, "hosts"), i, host)
        json_array_append((long long)i < next ? done : left, host);
    return json_pack("{s:o, s:o, s:O?, s:I}", "done", done, "left", left, "skipped",
                     json_object_get(record, "skipped"), "migrations",
                     (json_int_t)json_number(record, "migrations"));
}

static void
finish(struct rolling *rolling, int error, const char *why)
{
    struct rpc_request *request = rolling->request;
    json_t *result = result_of(rolling->record);
    char text[sizeof rolling->why + 200];
    if (error) {
        snprintf(text, sizeof text, "stopped at host %s: %s; to continue: botella %s --resume",
                 host_of(rolling), why,
                 json_flag(rolling->record, "upgrade") ? "cluster upgrade" : "host rolling");
        api_set_incomplete(result, error, text);
    }
    (void)store(rolling, error ? "stopped" : "done");
    release(rolling);
    rpc_request_result(request, result);
}

/* --- calls ------------------------------------------------------------------------------------ */

/* Whether the host may only be restarting, or still busy with the same call from before. */
static bool
may_pass(int error)
{
    return error == BOT_EUNKNOWN || error == -ENOTCONN || error == -EHOSTUNREACH ||
           error == -EBUSY || error == -ECANCELED || error == -ENOBUFS;
}

static enum rolling_outcome
outcome_of(struct rolling *rolling, const struct rpc_answer *answer)
{
    const char *why = answer->message, *hook = rpc_args_text(answer->result, "state");
    const json_t *left = json_array_get(json_object_get(answer->result, "left"), 0);
    if (may_pass(answer->error))
        return ROLLING_NO_OUTCOME;
    if (answer->error || api_incomplete(answer->result, &why)) {
        if (left)
            snprintf(rolling->why, sizeof rolling->why, "%s (%s: %s)", why,
                     json_text(left, "guest"), json_text(left, "why"));
        else
            snprintf(rolling->why, sizeof rolling->why, "%s", why);
        return ROLLING_FAILED;
    }
    if (!hook || strcmp(hook, "done") == 0)
        return ROLLING_SUCCEEDED;
    return strcmp(hook, "none") == 0 ? ROLLING_NO_OUTCOME : ROLLING_HOOK_BUSY;
}

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    struct rolling *rolling = data;
    rolling->calling = false;
    if (!rolling->part) {
        release(rolling);
        return;
    }
    rolling->task[0] = '\0';
    rolling->outcome = outcome_of(rolling, answer);
    if (rolling->phase == ROLLING_EVACUATE)
        rolling->since_ms = clock_now_ms();
    if (rolling->outcome == ROLLING_SUCCEEDED)
        json_object_set_new(rolling->record, "must_reboot",
                            json_boolean(rolling->phase == ROLLING_INSTALL &&
                                         json_flag(answer->result, "reboot_pending")));
    add_to(rolling->record, "migrations",
           json_array_size(json_object_get(answer->result, "moved")));
    wake(rolling, rolling->outcome == ROLLING_SUCCEEDED ? 0 : POLL_MS);
}

static void
on_progress(void *data, json_t *progress)
{
    struct rolling *rolling = data;
    if (!rolling->part)
        return;
    if (rpc_args_text(progress, "task"))
        snprintf(rolling->task, sizeof rolling->task, "%s", rpc_args_text(progress, "task"));
    if (rpc_args_text(progress, "text"))
        rpc_request_progress(rolling->request, json_incref(progress));
    if (rolling->cancelled)
        wake(rolling, 0);
}

/* 'args' is taken over, and gets the host. */
static void
call(struct rolling *rolling, const char *verb, json_t *args)
{
    const struct rpc_callback callback = { on_answer, on_progress, rolling };
    json_object_set_new(args, "host", json_string(host_of(rolling)));
    rolling->calling = true;
    rpc_verbs_call(rolling->part->agent->client_verbs, verb, args,
                   rpc_request_peer(rolling->request), &callback, NULL);
}

static void
on_told(void *data, const struct rpc_answer *answer)
{
    (void)data, (void)answer; /* the evacuation's own answer follows */
}

static void
cancel_evacuation(struct rolling *rolling)
{
    json_t *args = json_pack("{s:s, s:b}", "task", rolling->task, "no_wait", true);
    rolling->task[0] = '\0';
    rpc_verbs_call(rolling->part->agent->client_verbs, "task.cancel", args,
                   rpc_request_peer(rolling->request), &(struct rpc_callback){ .done = on_told },
                   NULL);
}

/* --- steps ------------------------------------------------------------------------------------ */

static bool
is_usable(const struct reported_volume *volume)
{
    return volume && !volume->lost;
}

/* Its critical alarms: {KIND AND SUBJECTS: TEXT} */
static json_t *
errors_of(const struct inventory_host *host)
{
    json_t *errors = json_object(), *text;
    size_t i;
    json_array_foreach(host->reported.alarms, i, text) {
        const json_t *details = alarm_details(host->report, i);
        CLEANUP_FREE char *subjects = json_dumps(json_object_get(details, "subjects"),
                                                 JSON_SORT_KEYS);
        json_auto_t *key = json_sprintf("%s %s", json_text(details, "kind"),
                                        subjects ? subjects : "");
        if (json_says(details, "severity", "critical"))
            json_object_set(errors, json_string_value(key), text);
    }
    return errors;
}

static bool
is_healthy(struct rolling *rolling, const struct inventory_host *host)
{
    json_auto_t *errors = errors_of(host);
    const char *kind;
    json_t *text;
    rolling->alarm[0] = '\0';
    json_object_foreach(errors, kind, text)
        if (!json_object_get(json_object_get(rolling->record, "alarms"), kind))
            snprintf(rolling->alarm, sizeof rolling->alarm, "it has a new alarm: %s",
                     json_text(errors, kind));
    return !rolling->alarm[0] && host->reported.alarms &&
           clock_now_ms() >= rolling->since_ms + SETTLE_MS;
}

/* The first look at a host notes its volumes and alarms. */
static struct rolling_view
look(struct rolling *rolling)
{
    const struct inventory_table *table = inventory_table(rolling->part->agent->inventory);
    const struct inventory_host *host = inventory_table_host(table, host_of(rolling));
    uint64_t timeout_ms = (uint64_t)json_number(rolling->record, "timeout_ms");
    struct rolling_view view = {
        .upgrades = json_flag(rolling->record, "upgrade"),
        .must_reboot = json_flag(rolling->record, "must_reboot"),
        .is_overdue = timeout_ms && clock_now_ms() > rolling->since_ms + timeout_ms,
        .uses_hook = json_is_true(json_object_get(rolling->record, "hook")),
        .reachable = host && host->reachable && host->report,
        .has_volumes = true,
        .outcome = rolling->outcome,
    };
    json_t *volume;
    size_t i;
    if (!view.reachable)
        return view;
    view.in_maintenance = host->reported.maintenance;
    if (!json_object_get(rolling->record, "volumes")) {
        json_t *volumes = json_array();
        host_report_foreach_volume(host->reported, told)
            if (is_usable(told))
                json_array_append_new(volumes, json_string(told->uuid));
        json_object_set_new(rolling->record, "volumes", volumes);
        json_object_set_new(rolling->record, "alarms", errors_of(host));
        (void)store(rolling, "running");
    }
    json_array_foreach(json_object_get(rolling->record, "volumes"), i, volume)
        if (json_is_string(volume) &&
            !is_usable(inventory_host_volume(host, json_string_value(volume))))
            view.has_volumes = false;
    view.is_healthy = is_healthy(rolling, host);
    return view;
}

static const char *
activity(const struct rolling *rolling, const struct rolling_view *view)
{
    static const char *const texts[ROLLING_PHASES] = {
        [ROLLING_EVACUATE] = "evacuating",
        [ROLLING_WORK] = "empty; work on it, then end its maintenance",
        [ROLLING_RETURN] = "waiting for its volumes to be mounted",
        [ROLLING_REOPEN] = "ending its maintenance",
        [ROLLING_CHECK] = "checking and downloading the upgrade",
        [ROLLING_INSTALL] = "installing packages and restarting its volumes",
        [ROLLING_HEALTH] = "checking its health",
    };
    if (!view->reachable)
        return "waiting for it to respond";
    if (rolling->phase == ROLLING_WORK && view->uses_hook)
        return json_flag(rolling->record, "reboot") ? "rebooting"
                                                    : "waiting for its maintenance hook";
    if (rolling->phase == ROLLING_HEALTH && !view->has_volumes)
        return texts[ROLLING_RETURN];
    if (rolling->phase == ROLLING_HEALTH && rolling->alarm[0])
        return rolling->alarm;
    return texts[rolling->phase];
}

static void
show(struct rolling *rolling, const struct rolling_view *view)
{
    const char *host = host_of(rolling), *phase = rolling_phase_name(rolling->phase);
    char text[sizeof rolling->shown];
    snprintf(text, sizeof text, "host %s (%lld of %zu): %s", host,
             json_number(rolling->record, "next") + 1,
             json_array_size(json_object_get(rolling->record, "hosts")), activity(rolling, view));
    if (strcmp(text, rolling->shown) == 0)
        return;
    memcpy(rolling->shown, text, sizeof text);
    agent_event(rolling->part->agent, EVENT_HOST_ROLLING,
                notice_values("which", host, "phase", phase, "activity", activity(rolling, view),
                              "number", json_number(rolling->record, "next") + 1, "count",
                              json_array_size(json_object_get(rolling->record, "hosts"))));
    rpc_request_progress(rolling->request,
                         json_pack("{s:s, s:{s:s, s:s, s:s}}", "text", text, "step", "host", host,
                                   "phase", phase, "text", text));
}

/* After a failure the other hosts still have the record. */
static void
on_stored(void *arg, int error, const char *why)
{
    struct rolling *rolling = arg;
    (void)error, (void)why;
    rolling->calling = false;
    wake(rolling, 0);
}

static json_t *
hook_args(const struct rolling *rolling)
{
    const char *action = rolling->phase != ROLLING_WORK         ? rolling_phase_name(rolling->phase)
                         : json_flag(rolling->record, "reboot") ? "reboot"
                                                                : NULL;
    return json_pack("{s:s+, s:s*}", "id", json_text(rolling->record, "id"), action ? action : "",
                     "action", action);
}

static void
carry_out(struct rolling *rolling, enum rolling_action action)
{
    json_t *record = rolling->record;
    json_t *parallel = json_number(record, "parallel") ? json_object_get(record, "parallel") : NULL;
    uint64_t mark = writer_mark();
    switch (action) {
    case ROLLING_DO_WAIT:
        wake(rolling, POLL_MS);
        break;
    case ROLLING_DO_EVACUATE:
        call(rolling, "host.evacuate", json_pack("{s:O*}", "parallel", parallel));
        break;
    case ROLLING_DO_RUN_HOOK:
    case ROLLING_DO_ASK_HOOK:
        call(rolling, action == ROLLING_DO_RUN_HOOK ? "host.hook_run" : "host.hook_status",
             hook_args(rolling));
        break;
    case ROLLING_DO_REOPEN:
        call(rolling, "host.maintenance", json_pack("{s:b}", "on", false));
        break;
    case ROLLING_DO_NEXT_HOST:
        add_to(record, "next", 1);
        json_object_del(record, "volumes");
        if (rolling->phase == ROLLING_CHECK && !host_of(rolling)) {
            rolling->phase = ROLLING_INSTALL;
            json_object_set_new(record, "next", json_integer(0));
        }
        __attribute__((fallthrough));
    case ROLLING_DO_STORE:
        rolling->since_ms = clock_now_ms();
        (void)store(rolling, "running");
        rolling->calling = true;
        writer_wait(mark, writer_mark(), on_stored, rolling);
        break;
    case ROLLING_DO_GIVE_UP:
        if (rolling->phase != ROLLING_WORK) /* a late reboot is not repeated */
            rolling_record_renew_id(record);
        snprintf(rolling->why, sizeof rolling->why, "timed out%s", strchr(rolling->shown, ':'));
        finish(rolling, BOT_EPEER, rolling->why);
        break;
    case ROLLING_DO_STOP:
        rolling_record_renew_id(record);
        finish(rolling, BOT_EPEER, rolling->why);
        break;
    }
}

static void
step(void *data)
{
    struct rolling *rolling = data;
    const char *rival = rolling_record_rival(rolling->part->agent);
    rolling->timer = 0;
    if (rolling->calling) {
        if (rolling->cancelled && rolling->task[0])
            cancel_evacuation(rolling);
    } else if (rival) {
        rpc_request_error(rolling->request, -ECANCELED, "host %.64s has taken the work over",
                          rival);
        release(rolling);
    } else if (!host_of(rolling)) {
        finish(rolling, 0, "");
    } else if (rolling->cancelled) {
        finish(rolling, -ECANCELED, "cancelled");
    } else if (!roster_find(rolling->part->agent->host.roster, host_of(rolling))) {
        if (rolling->phase != ROLLING_CHECK) /* it was removed from the cluster */
            rolling->phase = json_flag(rolling->record, "upgrade") ? ROLLING_INSTALL
                                                                   : ROLLING_EVACUATE;
        carry_out(rolling, ROLLING_DO_NEXT_HOST);
    } else {
        const struct rolling_view view = look(rolling);
        show(rolling, &view);
        rolling->outcome = ROLLING_NO_OUTCOME;
        carry_out(rolling, rolling_step(&rolling->phase, &view));
    }
}

static void
on_cancel(void *data)
{
    struct rolling *rolling = data;
    rolling->cancelled = true;
    wake(rolling, 0);
}

/* Of two hosts that have begun at once, one now sees the other's record, and has done nothing. */
static void
on_exchanged(void *arg)
{
    struct rolling *rolling = arg;
    rolling->calling = false;
    if (!rolling->part) {
        release(rolling);
        return;
    }
    if (!rolling_record_rival(rolling->part->agent))
        rpc_request_progress(rolling->request, json_pack("{s:{}}", "begun"));
    wake(rolling, 0);
}

void
rolling_on_call(struct rpc_request *request, json_t *args, void *data)
{
    struct migration_part *part = data;
    if (part->rolling) {
        rpc_request_error(request, -EBUSY, "a rolling maintenance is running; see botella tasks");
        return;
    }
    json_t *record = rolling_record_open(part->agent, request, args);
    if (!record)
        return;
    bool dry_run = json_is_true(json_object_get(args, "dry_run"));
    struct rolling *rolling = dry_run ? NULL : calloc(1, sizeof *rolling);
    if (!rolling) {
        if (dry_run)
            rpc_request_result(request, result_of(record));
        else
            rpc_request_error(request, -ENOMEM, "out of memory");
        json_decref(record);
        return;
    }
    *rolling = (struct rolling){ .part = part, .request = request, .record = record };
    rolling->phase = rolling_phase_parse(json_text(record, "phase"));
    rolling->since_ms = clock_now_ms();
    part->rolling = rolling;
    /* After a restart a write would hide that another host has taken over meanwhile. */
    bool restarted = json_is_true(json_object_get(args, "resumed"));
    int error = restarted ? 0 : store(rolling, "running");
    if (error) {
        release(rolling);
        rpc_request_error(request, error, "cannot store the rolling maintenance: %s",
                          settings_strerror(error));
        return;
    }
    rpc_request_on_gone(request, on_cancel, rolling);
    rolling->calling = !restarted;
    if (restarted)
        wake(rolling, RESTART_MS);
    else
        confirm_exchange(part->agent, on_exchanged, rolling);
}

void
rolling_on_upgrade(struct rpc_request *request, json_t *args, void *part)
{
    json_auto_t *marked = json_copy(args);
    json_object_set_new(marked, "upgrade", json_true());
    rolling_on_call(request, marked, part);
}
