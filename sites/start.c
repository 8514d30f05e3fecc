/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What follows the activation of replicas: their starts, and their replication back. */
#include "sites/role.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "sites/verdict.h"

#include <errno.h>
#include <string.h>

#define DELAY_STEP_MS 100
#define STARTS_AT_ONCE 32

static json_t *
start_args(const struct site *site, const struct site_report *report, size_t turn)
{
    const json_t *hosts = site->pairing.hosts;
    json_t *args = site_guest_args(report);
    if (json_array_size(hosts))
        json_object_set(args, "on", json_array_get(hosts, turn % json_array_size(hosts)));
    else if (site->starts_here)
        json_object_set_new(args, "on", json_string(backup_job_host(site->job)));
    return args;
}

static void
launch(const struct site *site, struct site_report *report, size_t turn)
{
    json_auto_t *result = NULL;
    json_t *args = start_args(site, report, turn);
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

/* A start that has failed is tried on each host. */
static void
settle(const struct site *site, struct site_report *report, size_t turn)
{
    size_t hosts = json_array_size(site->pairing.hosts);
    json_auto_t *task = NULL;
    int error = -EAGAIN;
    if (*report->task &&
        !backup_job_call(site->job, "task.wait", json_pack("{s:s}", "task", report->task), &task) &&
        json_says(task, "state", "done"))
        error = 0;
    for (size_t n = 0; error && n < MAX_OF(hosts, (size_t)1); n++) {
        error = backup_job_insist(site->job, "guest.start", start_args(site, report, turn + n),
                                  NULL);
        if (error == BOT_ERUNNING && is_up(site, report))
            error = 0;
    }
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
        if (!report->ok || !report->start || (count && report->order > batch[0]->order))
            continue;
        if (count && report->order < batch[0]->order)
            count = 0;
        if (count < STARTS_AT_ONCE)
            batch[count++] = report;
    }
    return count;
}

void
site_start_guests(const struct site *site, struct site_reports *reports, bool undoes)
{
    /* Taking turns could leave no host with room for a large guest, but does if this fails. */
    if (reports->count > 1 && json_array_size(site->pairing.hosts) > 1)
        (void)!site_place(site, reports);
    for (size_t turn = 0; undoes || !op_serve_cancelled();) {
        struct site_report *batch[STARTS_AT_ONCE];
        size_t count = next_batch(reports, batch);
        json_int_t delay_ms = 0;
        if (!count)
            return;
        backup_job_activity(site->job, "starting %s%s", batch[0]->guest,
                            count > 1 ? " and others" : "");
        for (size_t i = 0; i < count; i++)
            delay_ms = MAX_OF(delay_ms, batch[i]->delay_ms);
        for (; delay_ms > 0; delay_ms -= DELAY_STEP_MS)
            if (backup_job_pause(site->job, DELAY_STEP_MS) && !undoes)
                return;
        for (size_t i = 0; i < count; i++)
            launch(site, batch[i], turn + i);
        for (size_t i = 0; i < count; i++)
            settle(site, batch[i], turn + i);
        turn += count;
    }
}

void
site_protect_guests(const struct site *site, struct site_reports *reports)
{
    site_reports_foreach(reports, report) {
        if (!report->active || !report->rpo_ms ||
            !backup_job_call(site->job, "site.protect",
                             json_pack("{s:s, s:[s], s:o, s:b}", "site", site->name, "guests",
                                       report->uuid, "rpo", json_sprintf("%lldms", report->rpo_ms),
                                       "if_needed", true),
                             NULL))
            continue;
        site_fail(site, 0, "it is not replicated back; use botella site protect: %s",
                  site->job->why.text);
        site_warn(report, site->job->why.text);
    }
}
