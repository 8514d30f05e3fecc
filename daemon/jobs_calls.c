/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The calls that define and show backup jobs. */
#include "daemon/jobs_private.h"

#include "backup/jobs/settings.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/zones/zones.h"

#include <errno.h>
#include <string.h>

#define LOG_DEFAULT 20
#define SETTINGS_BYTES_MAX 8192

json_t *
jobs_find(struct jobs *jobs, struct rpc_request *request, const json_t *args)
{
    json_t *job = ledger_job(&jobs->ledger, json_text(args, "job"));
    if (!job)
        rpc_request_error(request, -ENOENT, "there is no job %s; see: botella job ls",
                          json_text(args, "job"));
    return job;
}

static int
check(const struct jobs *jobs, const json_t *settings, const json_t *changes,
      struct target_error *why)
{
    int error = job_settings_check(settings, why);
    json_t *hosts = job_words(rpc_args_text(changes, "hosts")), *host;
    size_t i;
    json_t *job = json_pack("{s:O}", "settings", settings);
    json_array_foreach(hosts, i, host) {
        const char *name = json_string_value(host);
        if (!error && !roster_find(jobs->agent->host.roster, name))
            error = target_fail(why, BOT_ECONFIG, "there is no host %s", name);
        else if (!error && !zones_reaches(jobs->agent, name, jobs_zone(job)))
            error = target_fail(why, BOT_ECONFIG,
                                "host %s manages only its own zone: select the "
                                "guests by that zone alone, or name a manager",
                                name);
    }
    json_decref(job);
    json_decref(hosts);
    if (!error && json_dumpb(settings, NULL, 0, JSON_COMPACT) > SETTINGS_BYTES_MAX)
        return target_fail(why, BOT_ECONFIG,
                           "the settings exceed the limit of %d bytes; select guests by tag",
                           SETTINGS_BYTES_MAX);
    return error;
}

/* Stores 'job' (taken over; NULL deletes it) and answers. */
static void
commit(struct jobs *jobs, struct rpc_request *request, const char *name, json_t *job,
       const char *event)
{
    char why[400];
    if (zones_check_manager(jobs->agent, why, sizeof why)) {
        rpc_request_error(request, BOT_EZONE, "%s", why);
        json_decref(job);
        return;
    }
    ledger_set_job(&jobs->ledger, name, job, jobs_now_ms());
    int error = jobs_changed(jobs);
    agent_tell(jobs->agent, event, json_pack("{s:s}", "job", name), "backup job %s %s", name,
               strchr(event, '.') + 1);
    if (error)
        rpc_request_error(request, error, "the change is in effect, but cannot be stored in %s: %s",
                          jobs->path, bot_strerror(error));
    else
        rpc_request_result(request,
                           job ? jobs_describe(jobs, name, true) : json_pack("{s:s}", "job", name));
}

/* 'old' is NULL for a new job.  Times before a change of the schedule are not made up for. */
static void
change(struct jobs *jobs, struct rpc_request *request, const json_t *args, const json_t *old)
{
    json_t *before = json_object_get(old, "settings"), *changes = json_object_get(args, "settings");
    json_t *settings = json_is_object(before) ? json_copy(before) : json_object(), *value;
    json_int_t now_ms = jobs_now_ms();
    struct target_error why;
    const char *key;
    json_object_foreach(changes, key, value) {
        bool empty = json_is_null(value) || (json_is_string(value) && !json_string_length(value));
        if (empty)
            json_object_del(settings, key);
        else
            json_object_set(settings, key, value);
    }
    if (check(jobs, settings, changes, &why)) {
        rpc_request_error(request, -EINVAL, "%s", why.text);
        json_decref(settings);
        return;
    }
    bool same_times = json_equal(json_object_get(before, "schedule"),
                                 json_object_get(settings, "schedule")) &&
                      job_flag(before, "enabled");
    commit(jobs, request, json_text(args, "job"),
           json_pack("{s:o, s:I, s:I}", "settings", settings, "created_ms",
                     old ? json_number(old, "created_ms") : now_ms, "since_ms",
                     same_times ? json_number(old, "since_ms") : now_ms),
           old ? "job.changed" : "job.created");
}

static void
on_create(struct rpc_request *request, json_t *args, void *data)
{
    struct jobs *jobs = data;
    const char *name = json_text(args, "job");
    json_t *names = ledger_names(&jobs->ledger);
    if (text_check_name(name))
        rpc_request_error(request, -EINVAL,
                          "a job's name has 1 to 63 letters, digits, '.', '_' and '-', "
                          "and does not begin with '.' or '-'");
    else if (ledger_job(&jobs->ledger, name))
        rpc_request_error(request, -EEXIST, "job %s already exists; see: botella job set", name);
    else if (json_array_size(names) >= LEDGER_JOBS_MAX)
        rpc_request_error(request, BOT_EREFUSED, "the limit of %d jobs is reached",
                          LEDGER_JOBS_MAX);
    else
        change(jobs, request, args, NULL);
    json_decref(names);
}

static void
on_set(struct rpc_request *request, json_t *args, void *data)
{
    const json_t *job = jobs_find(data, request, args);
    if (job)
        change(data, request, args, job);
}

static void
on_delete(struct rpc_request *request, json_t *args, void *data)
{
    if (jobs_find(data, request, args))
        commit(data, request, json_text(args, "job"), NULL, "job.deleted");
}

static void
on_show(struct rpc_request *request, json_t *args, void *data)
{
    if (jobs_find(data, request, args))
        rpc_request_result(request, jobs_describe(data, json_text(args, "job"), true));
}

static void
on_list(struct rpc_request *request, json_t *args, void *data)
{
    struct jobs *jobs = data;
    json_t *names = ledger_names(&jobs->ledger), *list = json_array(), *name;
    size_t i;
    (void)args;
    json_array_foreach(names, i, name)
        json_array_append_new(list, jobs_describe(jobs, json_string_value(name), false));
    json_decref(names);
    rpc_request_result(request, json_pack("{s:o}", "jobs", list));
}

static void
on_log(struct rpc_request *request, json_t *args, void *data)
{
    size_t limit = json_number(args, "limit") ? (size_t)json_number(args, "limit") : LOG_DEFAULT;
    if (!jobs_find(data, request, args))
        return;
    json_t *runs = jobs_history(data, json_text(args, "job"));
    while (json_array_size(runs) > limit)
        json_array_remove(runs, 0);
    rpc_request_result(request,
                       json_pack("{s:s, s:o}", "job", json_text(args, "job"), "runs", runs));
}

int
jobs_add_verbs(struct jobs *jobs)
{
    static const struct {
        const char *call;
        rpc_handler *handler;
    } handlers[] = {
        { "job.create", on_create }, { "job.set", on_set },        { "job.delete", on_delete },
        { "job.show", on_show },     { "job.list", on_list },      { "job.log", on_log },
        { "job.run", jobs_on_run },  { "job.test", jobs_on_test },
    };
    int error = 0;
    for (size_t i = 0; !error && i < ARRAY_SIZE(handlers); i++)
        error = rpc_verbs_add(jobs->agent->verbs, handlers[i].call, handlers[i].handler, jobs);
    return error;
}
