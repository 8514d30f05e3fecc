/* SPDX-License-Identifier: GPL-2.0-or-later */
/* backup.run: selects the guests and backs them up one after the other. */
#include "backup/worker/capture.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <string.h>

#define DEFAULT_SESSION "default"

struct run {
    struct backup_job *job;
    struct backup_order order;
    struct backup_keep keep;
    bool relayed; /* another host has passed the guest on to this one */
    json_t *reports;
};

static int
read_order(struct run *run)
{
    struct backup_job *job = run->job;
    const char *session = backup_job_text(job, "session"), *keep = backup_job_text(job, "keep");
    run->order.session = session ? session : DEFAULT_SESSION;
    run->order.keep = keep ? &run->keep : NULL;
    run->order.full = backup_job_flag(job, "full");
    if (text_check_name(run->order.session))
        return backup_fail(&job->why, -EINVAL,
                           "a session has a name of 1 to 63 letters, digits, dots, dashes and "
                           "underscores, that begins with no dot or dash");
    return keep ? backup_keep_parse(keep, &run->keep, job->why.text, sizeof job->why.text) : 0;
}

/* --- one guest -------------------------------------------------------------------------------- */

/* Has a host that has the guest's volume do it. */
static int
relay(struct run *run, const json_t *guest, json_t *report)
{
    struct backup_job *job = run->job;
    json_t *args = json_copy(job->args), *result;
    json_object_del(args, "context");
    json_object_set(args, "guest", json_object_get(guest, "name"));
    json_object_set(args, "volume", json_object_get(guest, "volume_uuid"));
    int error = backup_job_call(job, "backup.guest", args, &result);
    if (error)
        return error;
    json_t *theirs = json_array_get(json_object_get(result, "guests"), 0);
    json_object_update(report, theirs);
    if (!json_is_true(json_object_get(theirs, "ok")))
        error =
            backup_fail(&job->why, theirs ? (int)json_number(theirs, "error_number") : -ECANCELED,
                        "on host %s: %s", json_text(result, "host"), json_text(theirs, "error"));
    json_decref(result);
    return error;
}

static int
back_up(struct run *run, const json_t *guest, json_t *report)
{
    struct backup_job *job = run->job;
    const json_t *volume = backup_job_volume(job, json_text(guest, "volume_uuid"));
    if (!volume && !run->relayed)
        return relay(run, guest, report);
    if (!volume)
        return backup_fail(&job->why, -ENODEV, "its volume is not mounted");
    if (strlen(json_text(guest, "uuid")) != 36)
        return backup_fail(&job->why, BOT_ECONFIG,
                           "its guest.conf is invalid; see: botella check %s",
                           json_text(guest, "name"));
    int error = run->order.store ? 0
                                 : backup_job_store(job, "to", "credentials", &run->order.store);
    return error ? error : backup_capture(job, &run->order, volume, report);
}

static json_t *
new_report(const struct run *run, const char *name, const json_t *guest)
{
    return json_pack("{s:o, s:s*, s:s*, s:s, s:[], s:[], s:[]}", "guest", rpc_json_text(name),
                     "uuid", rpc_args_text(guest, "uuid"), "volume",
                     rpc_args_text(guest, "volume_label"), "host", backup_job_host(run->job),
                     "left_out", "pruned", "warnings");
}

static void
add_report(struct run *run, json_t *report, int error)
{
    backup_job_outcome(run->job, report, error);
    backup_job_progress(run->job,
                        json_pack("{s:O, s:s}", "finished", report, "session", run->order.session));
    json_array_append_new(run->reports, report);
}

static void
run_guest(struct run *run, const json_t *guest)
{
    json_t *report = new_report(run, json_text(guest, "name"), guest);
    uint64_t began_ms = clock_now_ms();
    int error = back_up(run, guest, report);
    json_object_set_new(report, "duration_ms",
                        json_integer((json_int_t)(clock_now_ms() - began_ms)));
    add_report(run, report, error);
}

/* --- the selection ---------------------------------------------------------------------------- */

static bool
has_tag(const json_t *guest, const char *tag)
{
    for (const char *at = json_text(guest, "tags"); *(at += strspn(at, ", "));) {
        size_t length = strcspn(at, ", ");
        if (length == strlen(tag) && strncmp(at, tag, length) == 0)
            return true;
        at += length;
    }
    return false;
}

static bool
is_in_zone(const struct backup_job *job, const json_t *guest, const char *zone)
{
    const json_t *volume;
    size_t i;
    json_array_foreach(json_object_get(job->context, "cluster_volumes"), i, volume)
        if (strcmp(json_text(volume, "uuid"), json_text(guest, "volume_uuid")) == 0)
            return strcmp(json_text(volume, "zone"), zone) == 0;
    return false;
}

/* A name that is wrong fails like a guest: it must not keep the others from being backed up. */
static void
select_named(struct run *run, json_t *guests, const char *name, json_t *selected)
{
    const char *volume = run->relayed ? backup_job_text(run->job, "volume") : NULL;
    json_t *guest, *found = NULL;
    size_t i, count = 0;
    json_array_foreach(guests, i, guest) {
        if ((strcmp(json_text(guest, "name"), name) &&
             strcasecmp(json_text(guest, "uuid"), name)) ||
            (volume && strcmp(json_text(guest, "volume_uuid"), volume)))
            continue;
        found = guest;
        count++;
    }
    if (count != 1) {
        int error = backup_fail(&run->job->why, count ? BOT_EREFUSED : -ENOENT, "%s",
                                count ? "several guests have this name: use the UUID"
                                      : "there is no such guest");
        add_report(run, new_report(run, name, NULL), error);
        return;
    }
    json_array_foreach(selected, i, guest)
        if (guest == found)
            return;
    json_array_append(selected, found);
}

static int
select_guests(struct run *run, json_t *selected)
{
    struct backup_job *job = run->job;
    const char *tag = backup_job_text(job, "tag"), *zone = backup_job_text(job, "zone");
    const json_t *names = json_object_get(job->args, "guests"), *name;
    bool by_name = run->relayed || json_array_size(names);
    json_t *guests, *guest;
    size_t i;
    if (by_name + backup_job_flag(job, "all") + (tag || zone) != 1)
        return backup_fail(&job->why, -EINVAL, "name the guests, or use --tag, --zone or --all");
    int error = backup_job_guests(job, &guests);
    if (error)
        return error;
    if (run->relayed)
        select_named(run, guests, json_text(job->args, "guest"), selected);
    json_array_foreach(names, i, name)
        select_named(run, guests, json_is_string(name) ? json_string_value(name) : "", selected);
    json_array_foreach(guests, i, guest)
        if (!by_name && (!tag || has_tag(guest, tag)) && (!zone || is_in_zone(job, guest, zone)))
            json_array_append(selected, guest);
    json_decref(guests);
    if (!by_name && !json_array_size(selected))
        return backup_fail(&job->why, -ENOENT, "no guest matches, so nothing was backed up");
    return 0;
}

static int
run_all(struct backup_job *job, bool relayed)
{
    struct run run = { .job = job, .relayed = relayed, .reports = json_array() };
    json_t *selected = json_array(), *guest;
    int64_t started_ms = backup_wall_ms();
    size_t i;
    int error = read_order(&run);
    if (!error)
        error = select_guests(&run, selected);
    json_array_foreach(selected, i, guest)
        if (!backup_job_cancelled())
            run_guest(&run, guest);
    json_decref(selected);
    backup_store_close(run.order.store);
    json_object_update_new(job->result,
                           json_pack("{s:s, s:s, s:I, s:I}", "target", json_text(job->args, "to"),
                                     "session", run.order.session, "started_ms",
                                     (json_int_t)started_ms, "ended_ms",
                                     (json_int_t)backup_wall_ms()));
    backup_job_summarize(job, "guests", run.reports, "backups failed");
    return error;
}

int
backup_run(struct backup_job *job)
{
    return run_all(job, false);
}

int
backup_run_relayed(struct backup_job *job)
{
    return run_all(job, true);
}
