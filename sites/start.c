/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What follows the activation of replicas: their starts, and their replication back. */
#include "sites/role.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "sites/verdict.h"

#include <errno.h>
#include <string.h>

#define DELAY_STEP_MS 100
#define STARTS_AT_ONCE 32

/* The hosts take turns. */
static json_t *
start_args(const struct site *site, const struct site_report *report, const json_t *hosts,
           size_t turn)
{
    json_t *args = site_guest_args(report);
    if (json_array_size(hosts))
        json_object_set(args, "on", json_array_get(hosts, turn % json_array_size(hosts)));
    else if (site->starts_here)
        json_object_set_new(args, "on", json_string(backup_job_host(site->job)));
    return args;
}

/* Begins the start, on the host from site_place() if there is one.  settle() handles a failure. */
static void
launch(const struct site *site, struct site_report *report, const json_t *hosts, size_t turn)
{
    json_auto_t *result = NULL;
    json_t *args = start_args(site, report, hosts, turn);
    json_object_set(args, "on", report->on);
    json_object_set_new(args, "no_wait", json_true());

    if (!backup_job_call(site->job, "guest.start", args, &result))
        text_copy(report->task, json_str(result, "task"));
}

/* BOT_ERUNNING alone is no proof: it is also the answer for a guest that is stopping, and for
 * another one's processes under the same name.  Keeps job->why. */
static bool
is_up(const struct site *site, const struct site_report *report)
{
    const struct target_error cause = site->job->why;
    json_auto_t *shown = NULL;
    int error = backup_job_call(site->job, "guest.show", site_guest_args(report), &shown);
    site->job->why = cause;

    return !error && site_list_has("taking,launching,starting,running,paused,incoming,migrating",
                                   json_str(shown, "state"));
}

static bool
await_launch(const struct site *site, const struct site_report *report)
{
    if (!*report->task)
        return false;

    json_auto_t *task = NULL;
    if (backup_job_call(site->job, "task.wait", json_pack("{s:s}", "task", report->task), &task))
        return false;
    return json_says(task, "state", "done");
}

/* Returns the error of the last host if the guest starts on none. */
static int
try_each_host(const struct site *site, const struct site_report *report, const json_t *hosts,
              size_t turn)
{
    size_t tries = MAX_OF(json_array_size(hosts), (size_t)1);
    int error = 0;

    for (size_t n = 0; n < tries; n++) {
        json_t *args = start_args(site, report, hosts, turn + n);
        error = backup_job_insist(site->job, "guest.start", args, NULL);
        if (!error || (error == BOT_ERUNNING && is_up(site, report)))
            return 0;
    }
    return error;
}

/* Waits for the start that launch() has begun, and repeats one that has failed. */
static void
settle(const struct site *site, struct site_report *report, const json_t *hosts, size_t turn)
{
    int error = await_launch(site, report) ? 0 : try_each_host(site, report, hosts, turn);

    site_set_started(report, !error);
    report->start = false;
    if (error)
        site_outcome(site, report,
                     site_fail(site, error, "it is a guest here, but did not start: %s",
                               site->job->why.text));
}

/* Finds the waiting guests with the lowest start order, and returns their number. */
static size_t
next_batch(const struct site_reports *reports, struct site_report *batch[STARTS_AT_ONCE])
{
    size_t count = 0;
    site_reports_foreach(reports, report) {
        if (!report->ok || !report->start)
            continue;
        if (count && report->order > batch[0]->order)
            continue;
        if (count && report->order < batch[0]->order)
            count = 0; /* the batch begins anew with this lower order */
        if (count < STARTS_AT_ONCE)
            batch[count++] = report;
    }
    return count;
}

/* Waits for the longest start delay in 'batch'.  Returns false if a cancellation ends that. */
static bool
await_delay(const struct site *site, struct site_report *const *batch, size_t count, bool undoes)
{
    json_int_t delay_ms = 0;
    for (size_t i = 0; i < count; i++)
        delay_ms = MAX_OF(delay_ms, batch[i]->delay_ms);

    for (; delay_ms > 0; delay_ms -= DELAY_STEP_MS) {
        int error = backup_job_pause(site->job, DELAY_STEP_MS);
        if (error && !undoes)
            return false;
    }
    return true;
}

/* Returns NULL if botellad does not name them: the guests must start all the same, so this host is
 * then asked for each.  Keeps job->why, which explains a switchover that is being undone. */
static json_t *
hosts_for_starts(const struct site *site)
{
    const struct target_error cause = site->job->why;
    json_t *hosts = NULL;

    if (site_hosts(site, &hosts) < 0)
        log_warn("site %s: cannot list the hosts, so this one is asked to start all guests: %s",
                 site->name, site->job->why.text);
    site->job->why = cause;
    return hosts;
}

void
site_start_guests(const struct site *site, struct site_reports *reports, bool undoes)
{
    json_auto_t *hosts = hosts_for_starts(site);

    /* If the hosts just took turns, none might have room left for a large guest.  They do so only
     * if the placement fails. */
    if (reports->count > 1 && json_array_size(hosts) > 1)
        (void)!site_place(site, reports);

    size_t turn = 0;
    while (undoes || !op_serve_cancelled()) {
        struct site_report *batch[STARTS_AT_ONCE];
        size_t count = next_batch(reports, batch);
        if (!count)
            return;

        backup_job_activity(site->job, "starting %s%s", batch[0]->guest,
                            count > 1 ? " and others" : "");
        if (!await_delay(site, batch, count, undoes))
            return;

        for (size_t i = 0; i < count; i++)
            launch(site, batch[i], hosts, turn + i);
        for (size_t i = 0; i < count; i++)
            settle(site, batch[i], hosts, turn + i);
        turn += count;
    }
}

void
site_protect_guests(const struct site *site, struct site_reports *reports)
{
    site_reports_foreach(reports, report) {
        if (!report->active || !report->rpo_ms)
            continue;

        json_t *args = json_pack("{s:s, s:[s], s:o, s:b}", "site", site->name, "guests",
                                 report->uuid, "rpo", json_sprintf("%lldms", report->rpo_ms),
                                 "if_needed", true);
        if (backup_job_call(site->job, "site.protect", args, NULL)) {
            site_fail(site, 0, "it is not replicated back; use botella site protect: %s",
                      site->job->why.text);
            site_warn(report, site->job->why.text);
        }
    }
}
