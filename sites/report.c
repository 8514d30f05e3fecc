/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/report.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/files/snapshot_journal.h"

#include <string.h>

struct site_report *
site_reports_add(struct site_reports *reports)
{
    struct site_report *items = reallocarray(reports->items, reports->count + 1, sizeof *items);
    if (!items)
        abort(); /* a guest that is left out would go unnoticed */

    reports->items = items;
    items[reports->count] = (struct site_report){ .warnings = json_array(),
                                                  .shown = json_object() };
    return &items[reports->count++];
}

void
site_reports_clear(struct site_reports *reports)
{
    site_reports_foreach(reports, report) {
        json_decref(report->machine);
        json_decref(report->on);
        json_decref(report->obstacle);
        json_decref(report->warnings);
        json_decref(report->shown);
    }
    free(reports->items);
    *reports = (struct site_reports){ 0 };
}

void
site_outcome(const struct site *site, struct site_report *report, int error)
{
    report->ok = !error;
    backup_job_outcome(site->job, report->shown, error);
}

void
site_set_started(struct site_report *report, bool started)
{
    report->started = started;
    json_object_set_new(report->shown, "started", json_boolean(started));
}

void
site_warn(struct site_report *report, const char *text)
{
    json_auto_t *warning = rpc_json_text(text);
    if (!json_array_has(report->warnings, warning))
        json_array_append(report->warnings, warning);
}

void
site_describe(struct site_report *report, const char *text)
{
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf || guest_conf_parse(text, strlen(text), GUEST_CONF_NAME, NULL, conf))
        return;

    text_copy(report->guest, conf->name);
    text_copy(report->uuid, conf->uuid);
    report->order = (json_int_t)conf->start_order;
    report->delay_ms = (json_int_t)conf->start_delay_ms;
}

json_t *
site_guest_args(const struct site_report *report)
{
    return json_pack("{s:s, s:s}", "guest", report->guest, "volume", report->volume_uuid);
}

static const char *
if_set(const char *text)
{
    return *text ? text : NULL;
}

json_t *
site_reports_encode(const struct site_reports *reports)
{
    json_t *all = json_array();
    site_reports_foreach(reports, report) {
        json_t *item = json_pack("{s:s*, s:s*, s:O, s:s*, s:s*}", "guest", if_set(report->guest),
                                 "uuid", if_set(report->uuid), "warnings", report->warnings,
                                 "point", if_set(report->point), "kept", if_set(report->kept));
        json_object_update(item, report->shown);
        json_array_append_new(all, item);
    }
    return all;
}

void
site_summarize(const struct site *site, const struct site_reports *reports, const char *what)
{
    json_object_set_new(site->job->op.result, "site", json_string(site->name));
    if (op_has(&site->job->op, "dry_run"))
        json_object_set_new(site->job->op.result, "dry_run", json_true());
    backup_job_summarize(site->job, "guests", site_reports_encode(reports), what);
}
