/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters of the verbs for scheduled backup jobs. */
#include "cli/verb.h"

#include "backup/jobs/ledger.h"
#include "backup/jobs/report.h"
#include "base/table.h"
#include "cli/cmd/nbd_export.h"
#include "cli/fields.h"
#include "cli/run.h"

#include <errno.h>
#include <string.h>

static const char *
date_or(const json_t *object, const char *key, const char *otherwise, char to[FIELDS_DATE_SIZE])
{
    return json_number(object, key) ? fields_date(json_number(object, key), to) : otherwise;
}

static const char *
next_run_of(const json_t *job, char to[FIELDS_DATE_SIZE])
{
    bool enabled = json_is_true(json_object_get(job, "enabled"));
    return date_or(job, "next_ms", enabled ? "-" : "disabled", to);
}

static void
show_uncovered(const json_t *result)
{
    char names[8192];
    if (json_number(result, "uncovered_total"))
        printf("Guests without a backup job (%lld): %s\n", json_number(result, "uncovered_total"),
               json_list(result, "uncovered", names, sizeof names));
}

static const char *
target_of(const json_t *settings)
{
    if (json_object_get(settings, "drill"))
        return "(drills)";
    return json_object_get(settings, "snapshot") ? "(snapshots)" : json_text(settings, "to");
}

static void
show_list(const json_t *result)
{
    const json_t *jobs = json_object_get(result, "jobs"), *job;
    size_t i;
    if (!json_array_size(jobs)) {
        printf("No jobs; see botella job create --help.\n");
        show_uncovered(result);
        return;
    }
    struct table *table = table_new("JOB|SCHEDULE|NEXT RUN|LAST RUN|RESULT|TARGET");
    json_array_foreach(jobs, i, job) {
        const json_t *settings = json_object_get(job, "settings");
        const json_t *run = json_object_get(job, "last_run");
        char next[FIELDS_DATE_SIZE], last[FIELDS_DATE_SIZE];
        table_row(table, "%s|%s|%s|%s|%s|%s", json_text(job, "job"),
                  json_text(settings, "schedule"), next_run_of(job, next),
                  date_or(run, "started_ms", "never", last), json_text(run, "state"),
                  target_of(settings));
    }
    table_print(table);

    json_array_foreach(jobs, i, job) {
        const json_t *warnings = json_object_get(job, "warnings");
        for (size_t n = 0; n < json_array_size(warnings); n++)
            printf("Warning: job %s: %s\n", json_text(job, "job"),
                   json_string_value(json_array_get(warnings, n)));
    }
    show_uncovered(result);
}

static void
show_texts(const char *label, const json_t *texts)
{
    const json_t *text;
    size_t i;
    json_array_foreach(texts, i, text)
        printf("%s%s\n", label, json_is_string(text) ? json_string_value(text) : "");
}

static const char *
heading_of(const json_t *settings)
{
    if (json_object_get(settings, "drill"))
        return "GUEST|LAST PROOF|";
    if (json_object_get(settings, "snapshot"))
        return "GUEST|LAST SNAPSHOT|";
    return "GUEST|LAST GOOD BACKUP|";
}

/* Snapshots and proofs have no verdict, but only an age. */
static const char *
fault_of(const json_t *guest)
{
    const char *state = json_str(guest, "backup");
    if (json_flag(guest, "wrong_key"))
        return "no stored key opens it";
    if (!*state || strcmp(state, "never") == 0 || strcmp(state, "too_old") == 0)
        return json_flag(guest, "too_old") ? "too old" : "";
    return strcmp(state, "ok") == 0 ? "" : state;
}

static void
show_guests(const json_t *guests, const json_t *settings)
{
    struct table *table = table_new(heading_of(settings));
    char date[FIELDS_DATE_SIZE];
    const json_t *guest;
    size_t i;
    json_array_foreach(guests, i, guest) {
        const char *error = rpc_args_text(guest, "error");
        const char *state = fault_of(guest);
        bool has_had_one = json_object_get(guest, "backup") && !json_says(guest, "backup", "never");
        table_row(table, "%s|%s|%s%s%s", json_text(guest, "guest"),
                  date_or(guest, "last_good_ms", has_had_one ? "-" : "never", date), state,
                  *state && error ? "; " : "", error ? error : "");
    }
    table_print(table);
}

static void
show_job(const json_t *job)
{
    const json_t *run = json_object_get(job, "last_run"), *guest;
    const char *key, *host = rpc_args_text(job, "host");
    char text[FIELDS_DATE_SIZE];
    json_t *value;
    size_t i;
    printf("Job:       %s\n", json_text(job, "job"));
    printf("Host:      %s\n", host ? host : "none of its hosts is up");
    printf("Next run:  %s\n", next_run_of(job, text));
    printf("Last run:  %s", date_or(run, "started_ms", "never\n", text));
    if (json_is_object(run))
        printf(" on %s, %s\n", json_text(run, "host"), json_text(run, "state"));
    if (json_number(job, "max_age_ms"))
        printf("Alarm age: %s\n",
               text_duration((uint64_t)json_number(job, "max_age_ms"), text, sizeof text));
    printf("\n");
    json_object_foreach(json_object_get(job, "settings"), key, value)
        printf("%s = %s\n", key, json_is_string(value) ? json_string_value(value) : "");
    printf("\n");

    json_auto_t *covered = json_copy(json_object_get(job, "guests"));
    json_array_append(covered, json_object_get(job, "cluster_config"));
    if (json_array_size(covered))
        show_guests(covered, json_object_get(job, "settings"));
    else if (json_says(json_object_get(job, "settings"), "drill", "replica"))
        printf("Replicas are listed once a run has found them.\n");
    else
        printf("No guest matches this job at present.\n");
    json_array_foreach(json_object_get(job, "deleted"), i, guest)
        printf("Deleted:   %s (%s)\n", json_text(guest, "name"), json_text(guest, "uuid"));
    json_array_foreach(json_object_get(job, "away"), i, guest)
        printf("Away:      %s is at site %s, where %s\n", json_text(guest, "name"),
               json_text(guest, "site"),
               json_is_true(json_object_get(guest, "backed_up")) ? "a job backs it up"
                                                                 : "no job is known to back it up");
    show_texts("Warning:   ", json_object_get(job, "warnings"));
    show_texts("Error:     ", json_object_get(job, "errors"));
}

static void
show_log(const json_t *result)
{
    const json_t *runs = json_object_get(result, "runs"), *run;
    size_t i;
    if (!json_array_size(runs))
        printf("Job %s has not run yet.\n", json_text(result, "job"));
    json_array_foreach(runs, i, run) {
        char date[FIELDS_DATE_SIZE], duration[32];
        long long ms = json_number(run, "ended_ms") - json_number(run, "started_ms");
        long long ok = json_number(run, "ok"), total = ok + json_number(run, "failed");
        printf("%s  %-11s  %s on %s", fields_date(json_number(run, "started_ms"), date),
               json_text(run, "state"), json_number(run, "slot_ms") ? "scheduled" : "manual",
               json_text(run, "host"));
        if (total && ms >= 0)
            printf(", session %s: %lld of %lld guest%s in %s", json_text(run, "session"), ok, total,
                   total == 1 ? "" : "s", text_duration((uint64_t)ms, duration, sizeof duration));
        printf("\n");
        if (rpc_args_text(run, "message"))
            printf("    %s\n", json_text(run, "message"));
        show_texts("    ", json_object_get(run, "failures"));
        show_texts("    warning: ", json_object_get(run, "warnings"));
    }
}

static void
show_run(const json_t *outcome)
{
    report_write(stdout, outcome);
}

static void
show_test(const json_t *result)
{
    if (json_object_get(result, "snapshots"))
        printf("A snapshot job has no target to test.\n");
    else if (json_object_get(result, "drill"))
        printf("A drill job writes to no target; try it with botella job run.\n");
    else
        printf("Host %s can write to %s.\n", json_text(result, "host"),
               json_text(result, "target"));
    if (rpc_args_text(result, "mail_to"))
        printf("A test e-mail was sent to %s.\n", json_text(result, "mail_to"));
}

static void
show_deleted(const json_t *result)
{
    printf("Job %s deleted; its snapshots or restore points are kept.\n", json_text(result, "job"));
}

static void
show_forgotten(const json_t *result)
{
    printf("Volume %s is retired: backups no longer expect it or its guests.\n",
           json_text(result, "volume"));
    show_texts("    ", json_object_get(result, "guests"));
}

/* The call names a host; by default the one that has the job's files and runs its schedule. */
static int
run_on_its_host(struct command *command)
{
    json_t *args, *job = NULL, *result;
    int code = run_args(command, &args);
    if (code)
        return code;
    if (!json_object_get(args, "host")) {
        code = command_call(command, "job.show", json_copy(args), &job);
        if (!code && !rpc_args_text(job, "host"))
            code = command_fail(command, -EHOSTUNREACH, "none of the hosts of job %s is up",
                                json_text(args, "job"));
        json_object_set(args, "host", json_object_get(job, "host"));
        json_decref(job);
    }
    if (code) {
        json_decref(args);
        return code;
    }
    code = run_call(command, args, &result);
    return code ? code : run_report(command, result);
}

const struct verb_code jobs_codes[] = {
    { "backup", "export", nbd_export },
    { "job", "create", NULL, show_job },
    { "job", "set", NULL, show_job },
    { "job", "show", NULL, show_job },
    { "job", "ls", NULL, show_list },
    { "job", "log", NULL, show_log },
    { "job", "run", run_on_its_host, show_run },
    { "job", "test", run_on_its_host, show_test },
    { "job", "delete", NULL, show_deleted },
    { "volume", "forget", NULL, show_forgotten },
    { 0 },
};
