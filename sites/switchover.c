/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/switchover.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/files/guest_memory.h"
#include "hypervisor/files/snapshot_journal.h"
#include "sites/choose.h"
#include "sites/cycle.h"
#include "sites/offer.h"
#include "sites/role.h"
#include "sites/stay.h"

#include <errno.h>
#include <string.h>

#define NOTES_MAX 32
#define REPEAT_MS 60000 /* for the link or the other site's daemon to come back */
#define REPEAT_PAUSE_MS 500
#define RESUME_MS 3600000 /* after which a repeated request no longer starts a guest */

/* --- the site that receives them -------------------------------------------------------------- */

/* Whether an earlier request, whose answer was lost, has made it a guest.  Describes that. */
static bool
was_accepted(const struct site *site, const json_t *offer, const json_t *record,
             struct site_report *report)
{
    if (!json_equal(json_object_get(record, "handover"), json_object_get(offer, "point")) ||
        backup_wall_ms() - json_number(record, "activated_ms") > RESUME_MS)
        return false;
    volume_refs_foreach(site->volumes, volume) {
        CLEANUP_FREE char *conf = NULL;
        struct site_folder folder;
        site_folder_init(&folder, site, volume, "vms/%s", json_text(record, "guest"));
        if (site_folder_definition(&folder, &conf) || !conf)
            continue;
        site_describe(report, conf);
        text_copy(report->volume_uuid, volume->uuid);
        report->rpo_ms = json_number(record, "rpo_ms");
        if (json_says_uuid(offer, "uuid", report->uuid))
            return true;
    }
    return false;
}

static int
accept_guest(const struct site *site, const json_t *offer, struct site_report *report)
{
    CLEANUP_REPLICA struct site_replica replica = { 0 };
    struct site_activation how = { .is_handover = true };
    if (json_string_length(json_object_get(offer, "uuid")) < sizeof report->uuid)
        text_copy(report->uuid, json_str(offer, "uuid"));
    int error = site_open_point(site, report, &replica, &how.point);
    if (!error && how.point != site_point_find(replica.points, rpc_args_text(offer, "point")))
        error = site_fail(site, -ESTALE, "the replica's newest point is another one");
    if (!error)
        error = site_prepare_activation(&replica, &how, report);
    if (!error)
        error = site_activate(&replica, &how, report);
    site_activation_clear(&how);
    if (error == -ENOENT && !replica.exists && was_accepted(site, offer, replica.record, report))
        error = 0;
    json_object_set(report->shown, "generation", json_object_get(replica.record, "generation"));
    report->active = !error;
    report->start = json_flag(offer, "start");
    json_object_set_new(report->shown, "replica",
                        json_boolean(error && error != BOT_EUNKNOWN && replica.exists));
    return error;
}

int
site_accept_handover(const struct site *site, struct site_link *link, const json_t *request)
{
    CLEANUP_REPORTS struct site_reports reports = { 0 };
    const json_t *offers = json_object_get(request, "guests"), *offer;
    size_t i;
    if (json_array_size(offers) > SITE_HANDOVER_MAX)
        return site_fail(site, BOT_EPROTO, "too many guests");
    int error = site_check_handover(site);
    if (error)
        return error;
    json_array_foreach(offers, i, offer) {
        struct site_report *report = site_reports_add(&reports);
        site_outcome(site, report, accept_guest(site, offer, report));
    }
    site_start_guests(site, &reports, false);
    site_protect_guests(site, &reports);
    return site_link_send(link, json_pack("{s:o}", "guests", site_reports_encode(&reports)), NULL,
                          0);
}

/* --- the site that gives them up -------------------------------------------------------------- */

struct handover {
    const struct site *site;
    struct site_reports *reports;
    struct site_replica *own;          /* one for each report */
    struct site_reports *staying;      /* copies of the reports of guests that were taken back */
    bool is_repeated;                  /* an earlier request may still take effect */
    const struct site_report *refusal; /* the first report whose checks have failed */
};

static int
about(const struct site *site, const struct site_report *report, int error)
{
    return error ? site_fail(site, error, "guest %s: %s", report->guest, site->job->why.text) : 0;
}

static void
count_bytes(struct site_report *report, const json_t *cycle)
{
    json_object_set_new(report->shown, "sent_bytes",
                        json_integer(json_number(report->shown, "sent_bytes") +
                                     json_number(cycle, "sent_bytes")));
}

static int
ask(struct site_link *link, json_t *offers, const json_t **ret_answer)
{
    return site_link_ask(link, json_pack("{s:s, s:o}", "op", "handover", "guests", offers),
                         ret_answer);
}

/* Returns the outcome that the other site has given the guest, and takes over its warnings. */
static int
take_outcome(const struct site *site, struct site_report *report, const json_t *theirs)
{
    json_auto_t *message = site_wire_printable(json_object_get(theirs, "error"));
    const json_t *warnings = json_object_get(theirs, "warnings");
    for (size_t i = 0; i < MIN_OF(json_array_size(warnings), (size_t)NOTES_MAX); i++) {
        json_auto_t *text = site_wire_printable(json_array_get(warnings, i));
        site_warn(report, json_string_value(text));
    }
    return json_flag(theirs, "ok") ? 0
                                   : site_fail(site, BOT_EPEER, "at site %s: %s", site->name,
                                               json_string_value(message));
}

/* --- its checks, which change nothing --------------------------------------------------------- */

static int
check_memory(const struct site *site, struct site_report *report)
{
    struct site_folder folder;
    site_folder_init(&folder, site, site_volume(site, report->volume_uuid), "vms/%s",
                     report->guest);
    int suspended = guest_memory_is_suspended(folder.path);
    if (suspended <= 0)
        return site_fail_at(site, suspended, folder.path);
    if (!op_has(&site->job->op, "force"))
        return site_fail(site, BOT_EREFUSED,
                         "it is suspended, and its memory cannot go along: resume or stop it, or "
                         "discard that with --force");
    site_warn(report, "it is suspended: its memory is discarded, and it arrives stopped");
    report->discards_memory = true;
    return 0;
}

/* Whether it can be shut down.  'guest' is its entry in site_guests(). */
static int
check_state(const struct site_folder *folder, struct site_report *report, const json_t *guest)
{
    const struct site *site = folder->site;
    const char *state = json_str(guest, "state");
    bool is_down = site_list_has("stopped,crashed", state);
    if (!guest)
        return site_fail(site, -ENOENT, "it is no longer a guest here");
    report->was_running = !is_down;
    if (!is_down && json_flag(guest, "stale"))
        return site_fail(site, -ENOTCONN, "its host cannot be reached");
    if (!strcmp(state, "paused") && !op_has(&site->job->op, "force"))
        return site_fail(
            site, BOT_EREFUSED,
            "it is paused, so it cannot shut down: resume it, or stop it with --force");
    if (site_list_has("taking,launching,starting,incoming,migrating", state))
        return site_fail(site, -EBUSY, "it is starting or being migrated; try again");
    return is_down ? site_folder_check_unused(folder) : 0;
}

static int
check_here(const struct site *site, struct site_report *report, const json_t *guests,
           json_t *offers)
{
    CLEANUP_REPLICA struct site_replica own = { 0 };
    CLEANUP_FREE char *conf = NULL;
    struct site_folder folder;
    const struct volume_ref *volume = site_volume(site, report->volume_uuid);
    int error = volume ? site_replica_of_guest(site, report->uuid, volume, &own)
                       : site_fail(site, -ENODEV, "its volume is not mounted here");
    if (error)
        return error;
    site_folder_of_guest(&folder, site, volume, report->guest, own.uuid);
    if ((error = site_foresee_demotion(&own, &folder, &conf)) ||
        (error = check_state(&folder, report, json_object_get(guests, own.uuid))) ||
        (error = check_memory(site, report)))
        return error;
    return site_offer_add(&folder, own.uuid, report, conf, offers);
}

/* 'offers' are those of the reports that are "ok". */
static int
check_there(struct handover *it, const json_t *offers)
{
    const struct site *site = it->site;
    CLEANUP_LINK struct site_link *link = NULL;
    json_auto_t *answers = NULL;
    size_t n = 0;
    int error = site_offer(site, offers, &answers);
    if (!error && !answers && !(error = site_link_dial(site, 0, SITE_CONNECT_MS, &link)))
        error = ask(link, json_array(), NULL); /* whether it allows a switchover at all */
    site_reports_foreach(it->reports, report) {
        if (error || !report->ok)
            continue;
        const json_t *theirs = json_array_get(answers, n++);
        json_auto_t *number = json_pack("{s:I}", "error", json_number(theirs, "error_number"));
        if (!theirs)
            site_warn(report, "the other site runs an older release, which cannot say beforehand "
                              "whether it could start the guest");
        else if (take_outcome(site, report, theirs))
            site_outcome(site, report, site_wire_error(number));
    }
    return error;
}

/* All go or none.  If any has a reason to stay, sets it->refusal and every guest's outcome. */
static int
check_all(struct handover *it)
{
    const struct site *site = it->site;
    json_auto_t *guests = NULL, *offers = json_array();
    backup_job_activity(site->job, "checking the guests at both sites");
    int error = site_guests(site, &guests);
    site_reports_foreach(it->reports, report)
        if (!error && !(error = backup_job_pause(site->job, 0)))
            site_outcome(site, report, check_here(site, report, guests, offers));
    if (error || (error = check_there(it, offers)))
        return error;
    site_reports_foreach(it->reports, report)
        if (!it->refusal && !report->ok)
            it->refusal = report;
    site_reports_foreach(it->reports, report) {
        if (it->refusal && report->ok)
            site_outcome(site, report,
                         site_fail(site, BOT_EREFUSED, "it stays here, because guest %s does",
                                   it->refusal->guest));
        if (report->ok && op_has(&site->job->op, "dry_run"))
            site_set_started(report, report->was_running);
    }
    return 0;
}

/* --- its steps -------------------------------------------------------------------------------- */

/* Sends the bulk while the guests still run. */
static int
prepare(struct handover *it)
{
    const struct site *site = it->site;
    site_reports_foreach(it->reports, report) {
        json_auto_t *cycle = NULL;
        json_t *args = site_guest_args(report);
        json_object_set_new(args, "site", json_string(site->name));
        backup_job_activity(site->job, "replicating %s", report->guest);
        int error = backup_job_call(site->job, "site.sync", args, &cycle);
        /* It may be migrating; the last cycle does not mind. */
        if (error && error != BOT_ELOCKED)
            return about(site, report, error);
        count_bytes(report, cycle);
    }
    return 0;
}

static int
lock_all(struct handover *it)
{
    const struct site *site = it->site;
    for (size_t i = 0; i < it->reports->count; i++) {
        struct site_report *report = &it->reports->items[i];
        const struct volume_ref *volume = site_volume(site, report->volume_uuid);
        CLEANUP_FREE char *conf = NULL;
        struct site_folder folder;
        site_folder_init(&folder, site, volume, "vms/%s", report->guest);
        int error = volume ? site_replica_of_guest(site, report->uuid, volume, &it->own[i])
                           : site_fail(site, -ENODEV, "its volume is not mounted here");
        if (error || (error = site_replica_lock(&it->own[i], SITE_LOCK_WAIT_MS)) ||
            (error = site_folder_definition(&folder, &conf)))
            return about(site, report, error);
        if (it->own[i].exists)
            return about(site, report, site_fail(site, -EEXIST, "it also has a replica here"));
        if (conf)
            site_describe(report, conf);
    }
    return 0;
}

static int
shut_down(const struct site *site, struct site_report *report)
{
    json_auto_t *result = NULL;
    json_t *args = site_guest_args(report);
    json_object_update_new(args, json_pack("{s:b, s:b}", "no_wait", true, "force",
                                           op_has(&site->job->op, "force")));
    int error = backup_job_call(site->job, "guest.shutdown", args, &result);
    report->start = true;
    text_copy(report->task, json_str(result, "task"));
    return error == BOT_ENOTRUNNING ? 0 : error;
}

static int
await_shutdown(const struct site *site, struct site_report *report)
{
    json_auto_t *task = NULL;
    if (!*report->task)
        return 0;
    int error = backup_job_call(site->job, "task.wait", json_pack("{s:s}", "task", report->task),
                                &task);
    report->task[0] = '\0';
    if (!error && !json_says(task, "state", "done"))
        error = site_fail(site, -ETIMEDOUT, "it did not shut down; --force then stops it");
    return error;
}

/* In the reverse of their start order; those of one order together. */
static int
shut_down_all(struct handover *it)
{
    const struct site *site = it->site;
    for (int error = 0; !(error = backup_job_pause(site->job, 0));) {
        json_int_t order = -1;
        site_reports_foreach(it->reports, report)
            if (report->was_running && !report->start)
                order = MAX_OF(order, report->order);
        if (order < 0)
            return 0;
        backup_job_activity(site->job, "shutting down the guests of start order %lld", order);
        site_reports_foreach(it->reports, report)
            if (!error && report->was_running && report->order == order)
                error = about(site, report, shut_down(site, report));
        struct target_error cause = site->job->why;
        site_reports_foreach(it->reports, report) {
            int failed = about(site, report, await_shutdown(site, report));
            if (failed && !error)
                cause = site->job->why;
            error = error ? error : failed;
        }
        site->job->why = cause;
        if (error)
            return error;
    }
    return -ECANCELED;
}

static int
release(struct handover *it, size_t index)
{
    struct site_report *report = &it->reports->items[index];
    json_auto_t *cycle = json_object();
    struct site_replica *own = &it->own[index];
    const struct site_order order = { report->guest, (uint64_t)report->rpo_ms };
    backup_job_activity(it->site->job, "sending the last changes of %s", order.guest);
    int error = check_memory(it->site, report); /* it may have been suspended since the checks */
    if (!error)
        error = site_send(own, &order, cycle);
    count_bytes(report, cycle);
    text_copy(report->point, json_str(cycle, "point"));
    if (!error && !json_object_size(own->record))
        error = site_replica_note(own, json_pack("{s:b}", "home", true));
    if (!error)
        error = site_demote(own, order.guest, false, report);
    if (!error && *report->kept)
        error = site_fail(it->site, -EBUSY, "it was written to after its last cycle");
    return about(it->site, report, error);
}

/* Keeps job->why. */
static void
take_back(struct handover *it, size_t index, int error)
{
    struct backup_job *job = it->site->job;
    struct site_report *report = &it->reports->items[index];
    struct site_replica *own = &it->own[index];
    const struct target_error cause = job->why;
    int undone = site_replica_reload(own);
    if (!undone && own->exists)
        undone = site_undo_demotion(own, report->guest);
    if (!undone) {
        struct site_report *copy = site_reports_add(it->staying);
        json_t *shown = copy->shown;
        json_decref(copy->warnings);
        *copy = *report; /* which has no machine and no host */
        copy->warnings = json_incref(report->warnings);
        copy->shown = shown;
        copy->ok = true;
    }
    site_fail(it->site, 0, "%s; %s", cause.text,
              undone ? "it may be a replica at both sites: use site failover" : "it stays here");
    site_outcome(it->site, report, error);
    job->why = cause;
}

/* The copies share the warnings of their reports. */
static void
restart_staying(struct handover *it)
{
    site_start_guests(it->site, it->staying, true);
    site_reports_foreach(it->staying, copy)
        json_array_append(copy->warnings, json_object_get(copy->shown, "error"));
}

static void
conclude(struct handover *it, size_t index, const json_t *theirs)
{
    const struct site *site = it->site;
    struct site_report *report = &it->reports->items[index];
    int error = take_outcome(site, report, theirs);
    if (error && json_flag(theirs, "replica") && !it->is_repeated) {
        take_back(it, index, error);
        return;
    }
    if (error && json_flag(theirs, "replica"))
        site_fail(site, error, "%s; it is a replica at both sites: use site failover",
                  site->job->why.text);
    /* So that a failover back outranks it, even before its first cycle. */
    json_int_t generation = site_wire_generation(json_object_get(theirs, "generation"));
    const struct target_error cause = site->job->why;
    if (generation > json_number(it->own[index].record, "generation") &&
        site_replica_note(&it->own[index], json_pack("{s:I}", "generation", generation)))
        site_warn(report, site->job->why.text);
    if (report->discards_memory && site_stay_delete_snapshot(&it->own[index], GUEST_SUSPENDED))
        site_warn(report, site->job->why.text);
    site->job->why = cause;
    site_set_started(report, json_flag(theirs, "started"));
    site_outcome(site, report, error);
}

/* The request can be repeated: the other site recognizes the guests that it has accepted. */
static int
insist(struct handover *it, struct site_link **link, json_t *offers, const json_t **ret_answer)
{
    int error = ask(*link, json_incref(offers), ret_answer);
    for (uint64_t until_ms = clock_now_ms() + REPEAT_MS;
         (error == -ENOTCONN || error == -ENODEV) && clock_now_ms() < until_ms;) {
        it->is_repeated = true;
        site_link_close(*link);
        *link = NULL;
        if (!(error = backup_job_pause(it->site->job, REPEAT_PAUSE_MS)) &&
            !(error = site_link_dial(it->site, 0, SITE_CONNECT_MS, link)))
            error = ask(*link, json_incref(offers), ret_answer);
    }
    return error;
}

static void
hand_over(struct handover *it, struct site_link **link)
{
    const struct site *site = it->site;
    json_auto_t *offers = json_array();
    const json_t *answer;
    site_reports_foreach(it->reports, report)
        json_array_append_new(offers, json_pack("{s:s, s:s, s:b}", "uuid",
                                                it->own[report - it->reports->items].uuid, "point",
                                                report->point, "start", report->was_running));
    backup_job_activity(site->job, "waiting for site %s to start the guests", site->name);
    int error = insist(it, link, offers, &answer);
    if (error)
        error = site_fail(site, BOT_EUNKNOWN,
                          "%s; it is a replica here, and complete at both sites: if site %s does "
                          "not list it as a guest, use site failover at one of them",
                          site->job->why.text, site->name);
    for (size_t i = 0; i < it->reports->count; i++) {
        if (error)
            site_outcome(site, &it->reports->items[i], error);
        else
            conclude(it, i, json_array_get(json_object_get(answer, "guests"), i));
    }
}

static void
move_all(struct handover *it)
{
    CLEANUP_LINK struct site_link *link = NULL;
    size_t count = it->reports->count;
    int error = shut_down_all(it);
    for (size_t i = 0; !error && i < count; i++)
        error = release(it, i);
    if (!error)
        error = site_link_dial(it->site, 0, SITE_CONNECT_MS, &link);
    if (!error)
        hand_over(it, &link);
    for (size_t i = 0; error && i < count; i++)
        take_back(it, i, error);
    restart_staying(it);
}

/* The checks are repeated, since sending the bulk can take hours. */
static int
run(struct handover *it)
{
    const struct site *site = it->site;
    int error = check_all(it);
    bool goes = !error && !it->refusal && !op_has(&site->job->op, "dry_run");
    if (error ||
        (goes && ((error = prepare(it)) || (error = lock_all(it)) || (error = check_all(it)))))
        return error;
    if (goes && !it->refusal)
        move_all(it);
    site_summarize(site, it->reports, "guests failed");
    if (!it->refusal)
        return 0;
    json_auto_t *message = json_sprintf("nothing was changed; guest %s: %s", it->refusal->guest,
                                        json_text(it->refusal->shown, "error"));
    api_set_incomplete(site->job->op.result, (int)json_number(it->refusal->shown, "error_number"),
                       json_string_value(message));
    return 0;
}

static int
switch_over(const struct site *site, bool visitors)
{
    CLEANUP_REPORTS struct site_reports staying = { 0 };
    CLEANUP_REPORTS struct site_reports reports = { 0 };
    int error = site_choose_guests(site, visitors, &reports);
    size_t count = reports.count;
    if (error)
        return error;
    if (count > SITE_HANDOVER_MAX)
        return site_fail(site, -E2BIG, "at most %d guests can be handed over at once",
                         SITE_HANDOVER_MAX);
    CLEANUP_FREE struct site_replica *own = calloc(count + 1, sizeof *own);
    error = own ? run(&(struct handover){ site, &reports, own, &staying })
                : site_fail(site, -ENOMEM, "out of memory");
    for (size_t i = 0; own && i < count; i++)
        site_replica_clear(&own[i]);
    return error;
}

int
site_switchover(struct backup_job *job)
{
    const struct site site = site_of(job);
    int error = site_check_selector(&site);
    return error ? error : switch_over(&site, false);
}

int
site_failback(struct backup_job *job)
{
    const struct site site = site_of(job);
    return switch_over(&site, true);
}
