/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runs a job in a worker process (backup/jobs/work.c), and records the run in the ledger. */
#include "daemon/jobs/private.h"

#include "api/args.h"
#include "backup/jobs/settings.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/backup/targets.h"
#include "daemon/inventory/catalog.h"
#include "daemon/inventory/selection.h"
#include "daemon/members/members.h"
#include "daemon/settings/stored_login.h"
#include "daemon/sites/sites.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SCHEDULED_MAX 4 /* at a time on a host; each needs two of its worker processes */
#define TEXTS_KEPT 3
#define TEXT_BYTES 400

struct job_run {
    struct job_run *next;
    struct jobs *jobs; /* NULL: botellad is stopping */
    char name[64];
    json_int_t created_ms; /* of the job */
    json_t *record;        /* RUN of ledger.h; NULL for a test */
    struct rpc_request *request, *work;
    json_t *selector;
    bool cancelled;
};

/* Does nothing if the job was deleted since the run began, or replaced by one of its name. */
static void
store_record(const struct job_run *run, const json_t *guests)
{
    struct ledger *ledger = &run->jobs->ledger;
    if (json_number(ledger_job(ledger, run->name), "created_ms") != run->created_ms)
        return;
    ledger_record(ledger, run->name, run->record, guests, jobs_now_ms());
    jobs_changed(run->jobs);
}

/* The ledger is copied to every host, so it gets only the beginning of a few texts. */
static json_t *
short_text(const char *prefix, const char *text)
{
    char line[TEXT_BYTES];
    snprintf(line, sizeof line, "%s%s%s", prefix, *prefix ? ": " : "", text ? text : "");
    for (char *at = line; *at; at++)
        if ((unsigned char)*at < ' ')
            *at = ' ';
    return rpc_json_text(line);
}

/* Returns what the run says about each guest, as backup.run does; or NULL.  A guest whose drill
 * is postponed stays in the job. */
static json_t *
guests_of(const json_t *outcome)
{
    if (!json_object_get(outcome, "drill"))
        return json_incref(json_object_get(outcome, "guests"));

    json_t *guests = json_copy(json_object_get(outcome, "drills"));
    json_array_extend(guests, json_object_get(outcome, "postponed"));
    return guests;
}

static void
summarize(json_t *record, const json_t *outcome)
{
    static const char *const keys[] = { "state", "ok", "failed", "written_bytes" };
    json_t *failures = json_array(), *warnings = json_array(), *item;
    size_t i;

    for (i = 0; i < ARRAY_SIZE(keys); i++)
        json_object_set(record, keys[i], json_object_get(outcome, keys[i]));
    if (rpc_args_text(outcome, "message"))
        json_object_set_new(record, "message", short_text("", json_text(outcome, "message")));

    json_auto_t *guests = guests_of(outcome);
    json_array_foreach(guests, i, item)
        if (rpc_args_text(item, "error") && json_array_size(failures) < TEXTS_KEPT)
            json_array_append_new(failures,
                                  short_text(json_text(item, "guest"), json_text(item, "error")));
    json_array_foreach(json_object_get(outcome, "warnings"), i, item)
        if (i < TEXTS_KEPT)
            json_array_append_new(warnings, short_text("", json_string_value(item)));
    json_object_set_new(record, "failures", failures);
    json_object_set_new(record, "warnings", warnings);
}

static void
record_end(const struct job_run *run, const struct rpc_answer *answer)
{
    json_t *record = run->record;
    json_object_set_new(record, "ended_ms", json_integer(jobs_now_ms()));
    if (answer->error) {
        const char *state = answer->error == -ECANCELED ? "cancelled" : "failed";
        json_object_set_new(record, "state", json_string(state));
        json_object_set_new(record, "message", short_text("", answer->message));
    } else {
        summarize(record, answer->result);
    }

    /* The ledger has the configuration as a guest with the cluster's UUID. */
    json_auto_t *reported = guests_of(answer->result);
    json_auto_t *guests = json_copy(reported);
    json_t *configuration = json_object_get(answer->result, "cluster_config");
    if (json_flag(configuration, "ok"))
        json_array_append(guests, configuration);
    store_record(run, guests);

    if (run_is(record, "skipped"))
        return;

    json_t *body = json_copy(record);
    json_object_set_new(body, "job", json_string(run->name));
    const json_t *settings = json_object_get(ledger_job(&run->jobs->ledger, run->name), "settings");
    if (job_takes_snapshots(settings))
        json_object_set_new(body, "snapshots", json_true());
    json_object_set(body, "drill", json_object_get(settings, "drill"));
    agent_event(run->jobs->agent, run_is(record, "ok") ? EVENT_JOB_DONE : EVENT_JOB_FAILED, body);
}

static void
on_done(void *data, const struct rpc_answer *answer)
{
    struct job_run *run = data;
    if (run->jobs) {
        struct job_run **link = &run->jobs->runs;
        while (*link != run)
            link = &(*link)->next;
        *link = run->next;
        if (run->record)
            record_end(run, answer);
    }

    if (answer->error)
        rpc_request_error(run->request, answer->error, "%s", answer->message);
    else
        rpc_request_result(run->request, json_incref(answer->result));

    json_decref(run->record);
    json_decref(run->selector);
    free(run);
}

static void
on_progress(void *data, json_t *progress)
{
    rpc_request_progress(((struct job_run *)data)->request, json_incref(progress));
}

static void
on_cancel(void *data)
{
    struct job_run *run = data;
    run->cancelled = true;
    if (run->work)
        (void)rpc_request_cancel(run->work);
}

/* Returns "done" of a selector: the guests that were backed up since the run 'failed' began. */
static json_t *
done_since(struct jobs *jobs, const char *name, const json_t *failed)
{
    json_auto_t *good = ledger_good(&jobs->ledger, name);
    json_auto_t *lost = jobs_lost_backups(jobs, name);
    json_t *done = json_object(), *last;
    const char *uuid;
    /* A missing place is passed on as "-", which is the place of no guest. */
    json_object_foreach(good, uuid, last)
        if (json_number(last, "ms") >= json_number(failed, "started_ms") &&
            !json_object_get(lost, uuid))
            json_object_set_new(done, uuid, json_string(text_or_dash(json_str(last, "place"))));
    return done;
}

/* The settings are taken only now, when it is known whether they are current. */
static void
on_checked(void *arg, bool stopping)
{
    struct job_run *run = arg;
    struct agent *agent = run->jobs->agent;
    const json_t *job = ledger_job(&run->jobs->ledger, run->name);
    char why[400];
    if (stopping || run->cancelled || !job) {
        on_done(run, &(struct rpc_answer){ -ECANCELED, job ? "cancelled" : "the job was deleted" });
        return;
    }

    /* A host whose settings may be stale must not expire backups by them. */
    json_auto_t *view = catalog_view(agent->inventory, NULL);
    json_auto_t *shown = jobs_shown_settings(job, view);
    char rule[80];
    snprintf(rule, sizeof rule, "jobs/%s", run->name);
    json_auto_t *doubt = job_text(shown, "keep") ? members_doubt(agent, rule) : NULL;
    json_t *settings = targets_resolve_job(agent, shown);
    stored_login_resolve(agent, settings, "mail-credentials");
    if (doubt)
        json_object_del(settings, "keep");

    json_t *args =
        json_pack("{s:s, s:o?, s:o*, s:o, s:O*, s:s*}", "job", run->name, "settings", settings,
                  "run", json_copy(run->record), "logs",
                  json_sprintf("%s/jobs", agent->host.state_dir), "doubt", doubt, "refusal",
                  targets_check_known(agent, json_str(shown, "to"), why, sizeof why) ? why : NULL);
    json_object_set_new(args, "created_ms", json_integer(run->created_ms));
    if (!run->record)
        json_object_set_new(args, "warnings", jobs_warnings(run->jobs, job, view));
    rpc_verbs_call(agent->verbs, "job.work", args, rpc_request_peer(run->request),
                   &(struct rpc_callback){ on_done, on_progress, run }, &run->work);
}

/* 'record' is taken over.  'failed' is the run that it retries, or NULL. */
static void
begin(struct jobs *jobs, struct rpc_request *request, const char *name, json_t *record,
      const json_t *failed)
{
    const json_t *job = ledger_job(&jobs->ledger, name);
    struct job_run *run = malloc(sizeof *run);
    if (!run) {
        json_decref(record);
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }

    *run = (struct job_run){
        .next = jobs->runs,
        .jobs = jobs,
        .created_ms = json_number(job, "created_ms"),
        .record = record,
        .request = request,
    };
    text_copy(run->name, name);
    jobs->runs = run;
    run->selector = jobs_selector(job);

    if (failed) {
        json_object_set_new(run->selector, "done", done_since(jobs, name, failed));
        json_object_set_new(record, "retry", json_true());
        json_object_set(record, "session", json_object_get(failed, "session"));
    }

    if (record)
        store_record(run, NULL);
    rpc_request_on_gone(request, on_cancel, run);
    members_check(jobs->agent, on_checked, run);
}

void
jobs_on_run(struct rpc_request *request, json_t *args, void *data)
{
    struct jobs *jobs = data;
    const json_t *job = jobs_find(jobs, request, args);
    if (!job)
        return;

    const char *name = json_str(args, "job");
    const char *busy = NULL;     /* the host that is running the job */
    const char *previous = NULL; /* the session of the last run in which a guest succeeded */
    json_t *runs = jobs_history(jobs, name);
    json_t *run;
    size_t i;
    json_array_foreach(runs, i, run) {
        if (run_is(run, "running"))
            busy = json_str(run, "host");
        if (json_number(run, "ok"))
            previous = json_str(run, "session");
    }

    json_t *session = job_next_session(json_object_get(job, "settings"), previous);
    json_t *record = json_pack("{s:s, s:o, s:I, s:i, s:s, s:I}", "host", jobs->agent->host.name,
                               "session", session ? session : json_string("default"), "slot_ms",
                               (json_int_t)jobs->starting.slot_ms, "attempt",
                               jobs->starting.attempt, "state", "running", "started_ms",
                               (json_int_t)jobs_now_ms());

    if (busy)
        rpc_request_error(request, BOT_EREFUSED, "job %s is already running on host %s", name,
                          busy);
    else if (!record)
        rpc_request_error(request, -ENOMEM, "out of memory");
    else
        begin(jobs, request, name, json_incref(record),
              plan_failed_run(runs, jobs->starting.slot_ms));
    json_decref(record);
    json_decref(runs);
}

void
jobs_on_test(struct rpc_request *request, json_t *args, void *data)
{
    if (jobs_find(data, request, args))
        begin(data, request, json_str(args, "job"), NULL, NULL);
}

struct selecting {
    struct agent *agent;
    struct rpc_request *request;
    json_t *selector;
};

static void
select_now(struct agent *agent, struct rpc_request *request, json_t *given)
{
    json_auto_t *selector = json_copy(given);
    json_object_set_new(selector, "away", sites_away(agent));
    selection_answer(agent->inventory, request, selector);
}

static void
on_sites_asked(void *arg, int error, const char *why)
{
    CLEANUP_FREE struct selecting *it = arg;
    if (error)
        rpc_request_error(it->request, error, "%s", why);
    else
        select_now(it->agent, it->request, it->selector);
    json_decref(it->selector);
}

/* A guest that has just left must not count as deleted. */
static void
select_for_job(struct agent *agent, struct rpc_request *request, json_t *selector)
{
    struct selecting *it = malloc(sizeof *it);
    if (!it) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }

    *it =
        (struct selecting){ .agent = agent, .request = request, .selector = json_incref(selector) };
    if (!sites_ask_away(agent, on_sites_asked, it))
        on_sites_asked(it, 0, NULL);
}

void
jobs_on_select(struct rpc_request *request, json_t *args, void *data)
{
    const struct jobs *jobs = data;
    const char *name = rpc_args_text(args, "for_job");
    if (!name) {
        select_now(jobs->agent, request, args);
        return;
    }

    const struct job_run *run = jobs->runs;
    while (run && (!run->record || strcmp(run->name, name) != 0))
        run = run->next;
    if (run)
        select_for_job(jobs->agent, request, run->selector);
    else
        rpc_request_error(request, -ENOENT, "job %.64s is not running on this host", name);
}

/* The outcome is in the ledger, the task and the audit log. */
static void
ignore_answer(void *data, const struct rpc_answer *answer)
{
    (void)data;
    (void)answer;
}

void
jobs_start(struct jobs *jobs, const char *name, struct job_plan plan)
{
    struct rpc_peer peer = { .kind = RPC_PEER_LOCAL, .uid = geteuid(), .user = "botellad" };
    unsigned count = 0;

    for (const struct job_run *run = jobs->runs; run; run = run->next)
        count++;
    if (count >= SCHEDULED_MAX)
        return;

    text_copy(peer.host, jobs->agent->host.name);
    jobs->starting = plan; /* the dispatcher calls the handler of a call for this host at once */
    rpc_verbs_call(jobs->agent->client_verbs, "job.run",
                   json_pack("{s:s, s:s}", "job", name, "host", peer.host), &peer,
                   &(struct rpc_callback){ .done = ignore_answer }, NULL);
    jobs->starting = (struct job_plan){ 0 };
}

void
jobs_mark_interrupted(struct jobs *jobs)
{
    json_t *names = ledger_names(&jobs->ledger), *name, *run;
    uint64_t before = jobs->ledger.map.changes;
    size_t i, k;

    json_array_foreach(names, i, name) {
        json_t *runs = ledger_runs(&jobs->ledger, json_string_value(name));
        json_array_foreach(runs, k, run) {
            bool live = false;
            for (const struct job_run *own = jobs->runs; own; own = own->next)
                live |= json_number(own->record, "started_ms") == json_number(run, "started_ms");
            if (live || !run_is(run, "running") || !json_says(run, "host", jobs->ledger.map.self))
                continue;

            json_t *ended = json_copy(run);
            json_object_set_new(ended, "state", json_string("interrupted"));
            json_object_set_new(ended, "message",
                                json_string("botellad was stopped or has crashed"));
            ledger_record(&jobs->ledger, json_string_value(name), ended, NULL, jobs_now_ms());
            json_decref(ended);
        }
        json_decref(runs);
    }
    json_decref(names);

    if (jobs->ledger.map.changes != before)
        jobs_changed(jobs);
}

void
jobs_detach_runs(struct jobs *jobs)
{
    for (struct job_run *run = jobs->runs; run; run = run->next)
        run->jobs = NULL;
    jobs->runs = NULL;
}
