/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What follows the activation of replicas: their starts, and their replication back. */
#include "backup/site/role.h"

#include "backup/site/verdict.h"
#include "base/clock.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_conf.h"

#include <errno.h>
#include <string.h>

#define DELAY_STEP_MS 100
#define STARTS_AT_ONCE 32

void
site_describe(json_t *report, const char *text)
{
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (conf && !guest_conf_parse(text, strlen(text), GUEST_CONF_NAME, NULL, conf))
        json_object_update_new(report,
                               json_pack("{s:s, s:s, s:I, s:I}", "guest", conf->name, "uuid",
                                         conf->uuid, "order", (json_int_t)conf->start_order,
                                         "delay_ms", (json_int_t)conf->start_delay_ms));
}

json_t *
site_guest_args(const json_t *report)
{
    return json_pack("{s:s, s:s}", "guest", json_text(report, "guest"), "volume",
                     json_text(report, "volume_uuid"));
}

static bool
has(const json_t *report, const char *flag)
{
    return json_is_true(json_object_get(report, flag));
}

static json_t *
start_args(const struct site *site, const json_t *report, size_t turn)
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
launch(const struct site *site, json_t *report, size_t turn)
{
    json_auto_t *result = NULL;
    json_t *args = start_args(site, report, turn);
    json_object_set(args, "on", json_object_get(report, "on"));
    json_object_set_new(args, "no_wait", json_true());
    if (!backup_job_call(site->job, "guest.start", args, &result))
        json_object_set(report, "task", json_object_get(result, "task"));
}

/* BOT_ERUNNING alone is no proof: it is also the answer for a guest that is stopping, and for
 * another one's processes under the same name.  Keeps job->why. */
static bool
is_up(const struct site *site, const json_t *report)
{
    const struct target_error cause = site->job->why;
    json_auto_t *shown = NULL;
    int error = backup_job_call(site->job, "guest.show", site_guest_args(report), &shown);
    site->job->why = cause;
    return !error && site_list_has("taking,launching,starting,running,paused,incoming,migrating",
                                   json_text(shown, "state"));
}

/* A start that has failed is tried on each host. */
static void
settle(const struct site *site, json_t *report, size_t turn)
{
    size_t hosts = json_array_size(site->pairing.hosts);
    json_auto_t *task = NULL;
    int error = -EAGAIN;
    if (rpc_args_text(report, "task") &&
        !backup_job_call(site->job, "task.wait",
                         json_pack("{s:s}", "task", json_text(report, "task")), &task) &&
        strcmp(json_text(task, "state"), "done") == 0)
        error = 0;
    for (size_t n = 0; error && n < MAX_OF(hosts, (size_t)1); n++) {
        error = backup_job_insist(site->job, "guest.start", start_args(site, report, turn + n),
                                  NULL);
        if (error == BOT_ERUNNING && is_up(site, report))
            error = 0;
    }
    json_object_set_new(report, "started", json_boolean(!error));
    json_object_del(report, "start");
    if (error)
        backup_job_outcome(site->job, report,
                           site_fail(site, error, "it is a guest here, but did not start: %s",
                                     site->job->why.text));
}

/* Returns the waiting guests with the lowest start order. */
static json_t *
next_batch(json_t *reports)
{
    json_t *batch = json_array(), *report;
    size_t i;
    json_array_foreach(reports, i, report) {
        json_int_t lead = json_number(json_array_get(batch, 0), "order") -
                          json_number(report, "order");
        if (!has(report, "ok") || !has(report, "start") || (json_array_size(batch) && lead < 0))
            continue;
        if (lead > 0)
            json_array_clear(batch);
        if (json_array_size(batch) < STARTS_AT_ONCE)
            json_array_append(batch, report);
    }
    return batch;
}

void
site_start_guests(const struct site *site, json_t *reports, bool undoes)
{
    /* Taking turns could leave no host with room for a large guest, but does if this fails. */
    if (json_array_size(reports) > 1 && json_array_size(site->pairing.hosts) > 1)
        (void)!site_place(site, reports);
    for (size_t turn = 0; undoes || !op_serve_cancelled();) {
        json_auto_t *batch = next_batch(reports);
        json_int_t delay_ms = 0;
        json_t *report;
        size_t i;
        if (!json_array_size(batch))
            return;
        backup_job_activity(site->job, "starting %s%s",
                            json_text(json_array_get(batch, 0), "guest"),
                            json_array_size(batch) > 1 ? " and others" : "");
        json_array_foreach(batch, i, report)
            delay_ms = MAX_OF(delay_ms, json_number(report, "delay_ms"));
        for (; delay_ms > 0; delay_ms -= DELAY_STEP_MS)
            if (backup_job_pause(site->job, DELAY_STEP_MS) && !undoes)
                return;
        json_array_foreach(batch, i, report)
            launch(site, report, turn + i);
        json_array_foreach(batch, i, report)
            settle(site, report, turn + i);
        turn += json_array_size(batch);
    }
}

void
site_protect_guests(const struct site *site, json_t *reports)
{
    json_t *report;
    size_t i;
    json_array_foreach(reports, i, report) {
        if (!has(report, "active") || !json_number(report, "rpo_ms") ||
            !backup_job_call(site->job, "site.protect",
                             json_pack("{s:s, s:[s], s:o, s:b}", "site", site->name, "guests",
                                       json_text(report, "uuid"), "rpo",
                                       json_sprintf("%lldms", json_number(report, "rpo_ms")),
                                       "if_needed", true),
                             NULL))
            continue;
        site_fail(site, 0, "it is not replicated back; use botella site protect: %s",
                  site->job->why.text);
        json_array_append_new(json_object_get(report, "warnings"),
                              rpc_json_text(site->job->why.text));
    }
}

void
site_summarize(const struct site *site, json_t *reports, const char *what)
{
    static const char *const private[] = { "order",    "delay_ms", "task",        "start",
                                           "rpo_ms",   "active",   "volume_uuid", "was_running",
                                           "at",       "is_alone", "machine",     "on",
                                           "obstacle", "discards" };
    json_t *report;
    size_t i;
    json_array_foreach(reports, i, report)
        for (size_t n = 0; n < ARRAY_SIZE(private); n++)
            json_object_del(report, private[n]);
    json_object_set_new(site->job->op.result, "site", json_string(site->name));
    if (op_has(&site->job->op, "dry_run"))
        json_object_set_new(site->job->op.result, "dry_run", json_true());
    backup_job_summarize(site->job, "guests", json_incref(reports), what);
}
