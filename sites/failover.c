/* SPDX-License-Identifier: GPL-2.0-or-later */
/* site.failover: replicas become guests without the help of the other site. */
#include "sites/choose.h"

#include "base/scope.h"
#include "base/text.h"
#include "sites/group.h"
#include "sites/probe.h"
#include "sites/role.h"
#include "sites/verdict.h"

#include <errno.h>
#include <string.h>

#define AHEAD_MAX 64 /* each holds some descriptors */

/* The failover of one guest. */
struct takeover {
    struct site_replica replica;
    struct site_activation how;
    int error; /* of its preparation */
};

static int
open_and_prepare(const struct site *site, struct site_report *report, struct takeover *it)
{
    int error = backup_job_pause(site->job, 0);
    if (error)
        return error;
    error = site_open_point(site, report, &it->replica, &it->how.point);
    if (error)
        return error;
    return site_prepare_activation(&it->replica, &it->how, report);
}

static void
prepare(const struct site *site, struct site_report *report, struct takeover *it)
{
    it->how.name = backup_job_text(site->job, "as");
    it->error = open_and_prepare(site, report, it);
    site_outcome(site, report, it->error);
}

/* 'generations' are those of the other site, or NULL if it has not answered. */
static void
complete(const struct site *site, struct site_report *report, struct takeover *it,
         const json_t *generations)
{
    if (it->error)
        return;

    bool wanted = op_has(&site->job->op, "start_all") || report->was_running;
    report->start = wanted && !op_has(&site->job->op, "no_start");
    if (op_has(&site->job->op, "dry_run"))
        return;

    backup_job_activity(site->job, "activating %s", report->guest);
    it->how.generation = site_wire_generation(json_object_get(generations, it->replica.uuid));
    int error = backup_job_pause(site->job, 0);
    if (!error)
        error = site_activate(&it->replica, &it->how, report);

    report->active = !error;
    site_outcome(site, report, error);
}

/* Two guests of one name would wait for each other's lock.  The reports are sorted by name. */
static bool
can_prepare_ahead(const struct site_reports *reports, size_t index)
{
    if (index >= MIN_OF(reports->count, (size_t)AHEAD_MAX))
        return false;
    return !index || strcmp(reports->items[index].guest, reports->items[index - 1].guest) != 0;
}

/* While the other site is asked, replicas are prepared, which changes none of them. */
static int
take_over(const struct site *site, struct site_reports *reports)
{
    CLEANUP_FREE struct takeover *all = calloc(reports->count, sizeof *all);
    if (!all)
        return site_fail(site, -ENOMEM, "out of memory");

    struct site_probe probe = { 0 };
    size_t prepared = 0;
    int error = 0;

    if (!op_has(&site->job->op, "force")) {
        site_probe_begin(&probe, site, reports);
        while (!atomic_load(&probe.is_over) && can_prepare_ahead(reports, prepared)) {
            prepare(site, &reports->items[prepared], &all[prepared]);
            prepared++;
        }
        error = site_probe_end(&probe, site, reports);
    }

    for (size_t i = 0; i < reports->count; i++) {
        struct site_report *report = &reports->items[i];
        if (!error) {
            if (i >= prepared)
                prepare(site, report, &all[i]);
            complete(site, report, &all[i], probe.generations);
        }
        site_activation_clear(&all[i].how);
        site_replica_clear(&all[i].replica);
    }

    site_probe_clear(&probe);
    return error;
}

int
site_failover(struct backup_job *job)
{
    const struct site site = site_of(job);
    const char *name = backup_job_text(job, "as");
    CLEANUP_REPORTS struct site_reports reports = { 0 };

    int error = site_check_selector(&site);
    if (error)
        return error;
    error = site_choose_replicas(&site, &reports);
    if (error)
        return error;

    if (name && reports.count > 1)
        return site_fail(&site, -EINVAL, "--as is for one guest");
    if (name && text_check_name(name))
        return site_fail(&site, -EINVAL, "--as: a guest's name is 1 to 63 of A-Z a-z 0-9 . _ -");
    if (op_has(&job->op, "start_all") && op_has(&job->op, "no_start"))
        return site_fail(&site, -EINVAL, "--start-all and --no-start exclude each other");

    site_choose_instants(&site, &reports);
    error = take_over(&site, &reports);
    if (error)
        return error;

    if (op_has(&job->op, "dry_run")) {
        error = site_foresee(&site, &reports);
        if (error)
            return error;
    } else {
        site_start_guests(&site, &reports, false);
        site_protect_guests(&site, &reports);
    }

    site_summarize(&site, &reports, "guests failed");
    return 0;
}
