/* SPDX-License-Identifier: GPL-2.0-or-later */
/* site.failover: replicas become guests without the help of the other site. */
#include "sites/choose.h"

#include "base/scope.h"
#include "base/text.h"
#include "sites/group.h"
#include "sites/probe.h"
#include "sites/role.h"
#include "sites/verdict.h"
#include "sites/wire.h"
#include "sites/witness.h"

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

/* 'generations' are those of the other site, as far as they are known. */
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

/* Returns the generations that the guests will get, unless their preparation has failed. */
static json_t *
foresee_claims(const struct site *site, const struct site_reports *reports,
               const struct takeover *all, const json_t *generations)
{
    const struct bin_survey survey = { .volumes = site->volumes };
    json_t *claims = json_object();

    for (size_t i = 0; i < reports->count; i++) {
        const char *uuid = reports->items[i].uuid;
        if (all[i].error)
            continue;
        json_auto_t *record = register_record(&survey, site->name, uuid);
        json_int_t highest = MAX_OF(json_number(record, "generation"),
                                    json_number(generations, uuid));
        json_object_set_new(claims, uuid, json_integer(highest + 1));
    }
    return claims;
}

/* With --force, the failover continues without the witness. */
static int
judge_witness_error(const struct site *site, struct site_reports *reports, int error)
{
    if (!error || error == -ECANCELED)
        return error;

    const struct target_error cause = site->job->why;
    if (!op_has(&site->job->op, "force"))
        return site_fail(site, error,
                         "the witness %s cannot be used: %.700s; if site %s is off, use --force",
                         site->pairing.witness.target, cause.text, site->name);

    site_fail(site, 0, "site %s may still run it, as the witness cannot be used: %.700s",
              site->name, cause.text);
    site_reports_foreach(reports, report)
        site_warn(report, site->job->why.text);
    return 0;
}

/* Returns once the other site's hosts have paused the guests, whether or not they can be reached.
 * 'generations' gets those that the witness has of that site. */
static int
claim(const struct site *site, const struct site_reports *reports, const struct takeover *all,
      json_t *generations, struct site_pending *ret_pending)
{
    int error = site_witness_add_theirs(site, generations);
    if (error || op_has(&site->job->op, "dry_run"))
        return error;

    json_auto_t *claims = foresee_claims(site, reports, all, generations);
    if (!json_object_size(claims))
        return 0;
    error = site_pending_store(site, claims, ret_pending);
    return error ? error : site_witness_outwait(site);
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

    CLEANUP_PENDING struct site_pending pending = { 0 };
    json_auto_t *generations = json_object();
    site_wire_add_claims(generations, probe.generations);
    if (!error && site->pairing.witness.target)
        error = judge_witness_error(site, reports,
                                    claim(site, reports, all, generations, &pending));

    for (size_t i = 0; i < reports->count; i++) {
        struct site_report *report = &reports->items[i];
        if (!error) {
            if (i >= prepared)
                prepare(site, report, &all[i]);
            complete(site, report, &all[i], generations);
        }
        site_activation_clear(&all[i].how);
        site_replica_clear(&all[i].replica);
    }

    site_probe_clear(&probe);
    return error;
}

/* Unless a witness gives them leases, this site's hosts need the command's word that the other
 * site is gone.  Otherwise the guests could not start again once they are protected. */
static void
permit_guests(const struct site *site, struct site_reports *reports)
{
    bool has_any = false;
    site_reports_foreach(reports, report)
        has_any |= report->active;
    if (!has_any || op_has(&site->job->op, "has_lease"))
        return;

    if (!backup_job_call(site->job, "site.proceed", json_pack("{s:s}", "site", site->name), NULL))
        return;
    site_reports_foreach(reports, report)
        site_warn(report, "its hosts may wait for the other site; run botella site proceed");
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
        permit_guests(&site, &reports);
        site_start_guests(&site, &reports, false);
        site_protect_guests(&site, &reports);
    }

    site_summarize(&site, &reports, "guests failed");
    return 0;
}
