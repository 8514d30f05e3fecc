/* SPDX-License-Identifier: GPL-2.0-or-later */
/* backup.list, .verify, .prune, .assign and .copy: each visits the folders that match. */
#include "backup/worker/job.h"

#include "backup/drill/sources.h"
#include "backup/immutable.h"
#include "backup/worker/health.h"
#include "backup/worker/origin.h"
#include "backup/worker/owners.h"
#include "backup/worker/pins.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

/* One command's way through the matching folders. */
struct tour {
    struct backup_job *job;
    struct backup_query query;
    struct backup_store *store;       /* "from" */
    struct backup_store *destination; /* of a copy */
    struct backup_keep keep;          /* of a prune */
    struct backup_owner owner;        /* whose points are pruned */
    struct heir heir;                 /* of an assignment */
    json_t *reports;
    uint64_t bytes;     /* read, freed or copied */
    bool has_met_owner; /* a prune has met one of its points, or could not tell */
};

/* An error becomes a report of its own, and the tour continues. */
typedef int visitor(struct tour *tour, const struct backup_folder *folder);

/* Returns the new report, which belongs to the tour.  'id' may be NULL. */
static json_t *
add_report(struct tour *tour, const struct backup_folder *folder, const char *id)
{
    json_t *report = json_pack("{s:s, s:s, s:s, s:s*}", "session", folder->session, "guest",
                               folder->name, "uuid", folder->uuid, "point", id);
    json_array_append_new(tour->reports, report);
    return report;
}

/* What was found has been dealt with, but that is no success if there may be more. */
static int
end_survey(struct tour *tour, struct backup_survey *survey, int error)
{
    if (!error && survey->doubt.text[0])
        error = backup_fail(&tour->job->why, -EIO, "%s", survey->doubt.text);
    backup_survey_clear(survey);
    return error;
}

static int
visit_folders(struct tour *tour, visitor *visit)
{
    struct backup_job *job = tour->job;
    json_auto_t *guests = NULL;
    int error = origin_guests(job, &guests);
    if (error)
        return error;

    tour->query = backup_job_query(job);
    tour->query.guests = guests;
    tour->query.with_cluster = true;
    tour->query.no_namesakes = backup_job_text(job, "keep") != NULL;
    struct backup_folders folders = { 0 };
    error = backup_folders(tour->store, &tour->query, &folders, &job->why);

    for (size_t i = 0; !error && i < folders.count && !op_serve_cancelled(); i++) {
        const struct backup_folder *folder = &folders.items[i];
        if (tour->query.at && !folder->newest[0])
            continue;
        int failure = visit(tour, folder);
        if (failure)
            backup_job_outcome(job, add_report(tour, folder, NULL), failure);
    }

    free(folders.items);
    return error;
}

/* Sets tour->reports, also if it fails. */
static int
visit_all(struct tour *tour, visitor *visit, bool may_be_empty)
{
    struct backup_job *job = tour->job;
    tour->reports = json_array();
    int error = backup_job_store(job, "from", "credentials", &tour->store);
    if (error)
        return error;

    error = visit_folders(tour, visit);
    if (!error && !may_be_empty && !op_serve_cancelled() && !json_array_size(tour->reports))
        error = backup_fail(&job->why, -ENOENT, "%s has no matching restore point",
                            target_name(tour->store->target));

    backup_store_close(tour->store);
    return error;
}

/* --- list and verify -------------------------------------------------------------------------- */

static json_t *
report_entry(struct tour *tour, const struct backup_folder *folder,
             const struct backup_entry *entry)
{
    static const char *const copied[] = { "time_ms", "kind",   "consistency",
                                          "zone",    "volume", "written_bytes" };
    json_t *report = add_report(tour, folder, entry->id);

    owners_report(&entry->owner, report);

    const struct backup_point *point = entry->point;
    if (point) {
        for (size_t i = 0; i < ARRAY_SIZE(copied); i++)
            json_object_set(report, copied[i], json_object_get(point->manifest, copied[i]));
        json_object_update_new(report, json_pack("{s:I, s:b}", "size_bytes",
                                                 (json_int_t)backup_point_size(point), "encrypted",
                                                 point->encrypted));
    }

    int error = 0;
    if (entry->state != BACKUP_OK)
        error = backup_fail(&tour->job->why, BOT_ECORRUPT, "%s", entry->why.text);
    else if (point && json_flag(point->manifest, BACKUP_CORRUPT_SOURCE))
        error = backup_fail(&tour->job->why, BOT_ECORRUPT,
                            "restore point %s may have the guest's silent data corruption",
                            entry->id);
    json_object_set_new(report, "state", json_string(error ? "damaged" : "ok"));
    backup_job_outcome(tour->job, report, error);
    return report;
}

static bool
is_selected(const struct tour *tour, const struct backup_entry *entry)
{
    return entry->state != BACKUP_INCOMPLETE &&
           backup_id_matches(entry->id, entry->point, tour->query.at);
}

/* -ENOENT: the point has been pruned since the survey. */
static int
pin_entry(struct tour *tour, const struct backup_folder *folder, const struct backup_entry *entry)
{
    return entry->point ? pins_take(tour->job, tour->store, folder->path, entry->id) : 0;
}

static void
report_lock(json_t *report, int64_t until_s)
{
    if (until_s)
        json_object_set_new(report, "locked_until_ms", json_integer(until_s * 1000));
}

static int
list_folder(struct tour *tour, const struct backup_folder *folder)
{
    struct backup_survey survey;
    int error = backup_survey_unlocked(tour->store, folder->path, &survey, &tour->job->why);

    for (size_t i = 0; !error && i < survey.count; i++) {
        const struct backup_entry *entry = &survey.entries[i];
        if (!is_selected(tour, entry))
            continue;

        int64_t until_s = 0;
        error = backup_immutable_until(tour->store, folder->path, entry->id, &until_s,
                                       &tour->job->why);
        report_lock(report_entry(tour, folder, entry), until_s);
    }

    return end_survey(tour, &survey, error);
}

int
backup_list(struct backup_job *job)
{
    struct tour tour = { .job = job };
    int error = visit_all(&tour, list_folder, true);

    /* To list a damaged point is no failure.  A report without a point stands for a folder that
     * could not be read. */
    const json_t *report;
    bool unreadable = false;
    size_t i;
    json_array_foreach(tour.reports, i, report)
        unreadable |= !json_object_get(report, "point");
    backup_job_summarize(job, "points", tour.reports, unreadable ? "entries have errors" : NULL);
    return error;
}

static int
boot_entry(struct tour *tour, const struct backup_folder *folder, const char *id, json_t *report)
{
    struct backup_point *point = NULL;
    int error = backup_point_load(tour->store, folder->path, id, &point, &tour->job->why);
    if (!error)
        error = drill_try_point(tour->job, tour->store, point, report);
    backup_point_free(point);
    return error;
}

static int
verify_folder(struct tour *tour, const struct backup_folder *folder)
{
    struct backup_job *job = tour->job;
    bool boots = op_has(&job->op, "boot") && !backup_folder_is_cluster(folder);
    struct backup_survey survey;
    int error = backup_survey_unlocked(tour->store, folder->path, &survey, &job->why);

    for (size_t i = 0; !error && i < survey.count; i++) {
        struct backup_entry *entry = &survey.entries[i];
        if (!is_selected(tour, entry) || (boots && strcmp(entry->id, folder->newest)))
            continue;

        backup_job_activity(job, "verifying %s %s", folder->name, entry->id);
        error = pin_entry(tour, folder, entry);
        if (error == -ENOENT) {
            error = 0;
            continue;
        }
        if (!error)
            error = backup_verify(tour->store, &survey, entry, &tour->bytes, &job->why);
        if (error)
            break;

        json_t *report = report_entry(tour, folder, entry);
        if (boots && entry->state == BACKUP_OK)
            backup_job_outcome(job, report, boot_entry(tour, folder, entry->id, report));
    }

    return end_survey(tour, &survey, error);
}

int
backup_verify_all(struct backup_job *job)
{
    bool has_boot_option = backup_job_text(job, "expect") || backup_job_text(job, "timeout") ||
                           backup_job_text(job, "volume");
    if (has_boot_option && !op_has(&job->op, "boot"))
        return backup_fail(&job->why, -EINVAL, "--expect, --timeout and --volume need --boot");

    struct tour tour = { .job = job };
    int error = visit_all(&tour, verify_folder, false);
    json_object_set_new(job->op.result, "read_bytes", json_integer((json_int_t)tour.bytes));
    backup_job_summarize(job, "points", tour.reports, "restore points failed verification");
    return error;
}

/* --- prune ------------------------------------------------------------------------------------ */

/* After a revert, a guest may be on two volumes. */
static bool
may_apply_rules(struct tour *tour, const struct backup_folder *folder)
{
    const json_t *guest;
    size_t i;

    json_array_foreach(tour->query.guests, i, guest)
        if (json_says(guest, "uuid", folder->uuid) && !health_allows_pruning_of(tour->job, guest))
            return false;
    return true;
}

static void
warn_of_others(const struct backup_pruning *pruning)
{
    if (pruning->keep && pruning->of_others)
        json_array_append_new(pruning->warnings,
                              json_sprintf("restore points of other owners are kept (%zu); see "
                                           "botella backup ls, and use --job or backup assign",
                                           pruning->of_others));
}

static int
prune_folder(struct tour *tour, const struct backup_folder *folder)
{
    struct backup_job *job = tour->job;
    bool had_met_owner = tour->has_met_owner;
    tour->has_met_owner = true;
    if (!tour->query.at && !may_apply_rules(tour, folder))
        return BOT_EREFUSED;

    struct backup_claim claim = { .guard_fds = { -1, -1 } };
    struct backup_pruning pruning = { .keep = tour->query.at ? NULL : &tour->keep,
                                      .owner = tour->owner,
                                      .with_copies = tour->owner.kind == BACKUP_MANUAL,
                                      .only = tour->query.at,
                                      .breaks_pins = op_has(&job->op, "force"),
                                      .judge = pins_judge(job),
                                      .removed = json_array(),
                                      .warnings = json_array() };
    const struct volume_ref *volume = op_volume(&job->op, folder->volume);
    backup_job_activity(job, "pruning %s", folder->name);

    /* Without a lock, backup_prune_mutable() only tells what it would remove. */
    int error = 0;
    if (!op_has(&job->op, "dry_run"))
        error = backup_job_claim(job, tour->store, folder->path, "prune", volume, &claim);
    pruning.lock = claim.lock;
    if (!error)
        error = backup_prune_mutable(tour->store, folder->path, &pruning, &job->why);
    backup_job_release(&claim);
    warn_of_others(&pruning);
    tour->has_met_owner = had_met_owner || error || pruning.kept > pruning.of_others;

    json_t *report = add_report(tour, folder, NULL);
    json_object_update_new(report, json_pack("{s:o, s:I, s:I}", "removed", pruning.removed, "kept",
                                             (json_int_t)pruning.kept, "freed_bytes",
                                             (json_int_t)pruning.freed_bytes));
    json_object_set_new(report, "warnings", pruning.warnings);
    backup_job_outcome(job, report, error);
    tour->bytes += pruning.freed_bytes;
    return 0;
}

int
backup_prune_all(struct backup_job *job)
{
    const char *keep = backup_job_text(job, "keep");
    const char *at = backup_job_text(job, "at");
    if (!keep == !at)
        return backup_fail(&job->why, -EINVAL, "use either --keep or --at");
    if (at && !backup_is_id(at))
        return backup_fail(&job->why, -EINVAL,
                           "--at needs the whole name of a restore point; see botella backup ls");

    const char *owner = backup_job_text(job, "job");
    if (owner && (at || text_check_name(owner)))
        return backup_fail(&job->why, -EINVAL, "--job needs the name of a job, and --keep");
    if (keep && op_has(&job->op, "force"))
        return backup_fail(&job->why, -EINVAL, "--force needs --at");

    struct tour tour = { .job = job };
    int error = keep ? backup_keep_parse(keep, &tour.keep, job->why.text, sizeof job->why.text) : 0;
    if (error)
        return error;
    error = owners_of_prune(job, &tour.owner);
    if (error)
        return error;

    error = visit_all(&tour, prune_folder, false);
    bool is_unknown_job = owner && !tour.owner.created_ms;
    if (!error && is_unknown_job && !tour.has_met_owner) {
        json_decref(tour.reports);
        return backup_fail(&job->why, -ENOENT,
                           "there is no job %s, and no restore point of one; see botella backup ls",
                           owner);
    }

    json_object_update_new(job->op.result,
                           json_pack("{s:b, s:I}", "dry_run", op_has(&job->op, "dry_run"),
                                     "freed_bytes", (json_int_t)tour.bytes));
    backup_job_summarize(job, "guests", tour.reports, "guests were not pruned");
    return error;
}

/* --- assign ----------------------------------------------------------------------------------- */

static int
assign_entries(struct tour *tour, const struct backup_folder *folder, struct backup_lock *lock)
{
    struct backup_job *job = tour->job;
    struct backup_survey survey;
    int error = backup_survey_unlocked(tour->store, folder->path, &survey, &job->why);

    for (size_t i = 0; !error && i < survey.count; i++) {
        const struct backup_entry *entry = &survey.entries[i];
        if (!is_selected(tour, entry) || !owners_may_assign(&tour->heir, entry))
            continue;

        if (lock)
            error = backup_lock_renew(lock, true, &job->why);
        if (lock && !error)
            error = backup_owner_save(tour->store, folder->path, entry->id, &tour->heir.owner,
                                      &job->why);
        if (error)
            break;

        json_t *report = add_report(tour, folder, entry->id);
        owners_report(&tour->heir.owner, report);
        backup_job_outcome(job, report, 0);
    }

    return end_survey(tour, &survey, error);
}

static int
assign_folder(struct tour *tour, const struct backup_folder *folder)
{
    struct backup_job *job = tour->job;
    if (!owners_may_enter(&tour->heir, folder))
        return 0;
    if (op_has(&job->op, "dry_run"))
        return assign_entries(tour, folder, NULL);

    struct backup_claim claim;
    const struct volume_ref *volume = op_volume(&job->op, folder->volume);
    int error = backup_job_claim(job, tour->store, folder->path, "assign", volume, &claim);
    if (!error)
        error = assign_entries(tour, folder, claim.lock);
    backup_job_release(&claim);
    return error;
}

int
backup_assign_all(struct backup_job *job)
{
    struct tour tour = { .job = job };
    int error = owners_find_heir(job, &tour.heir);
    if (error)
        return error;

    error = visit_all(&tour, assign_folder, true);
    owners_clear_heir(&tour.heir);
    json_object_set_new(job->op.result, "dry_run", json_boolean(op_has(&job->op, "dry_run")));
    backup_job_summarize(job, "points", tour.reports, "guests failed");
    return error;
}

/* --- copy ------------------------------------------------------------------------------------- */

/* A point is locked once, or each repetition of the command would put off its removal. */
static int
lock_copy(struct tour *tour, const struct backup_copying *copying, const char *id,
          int64_t *ret_until_s)
{
    struct backup_job *job = tour->job;
    const char *folder = copying->survey->folder;
    if (!backup_job_lock_for(job))
        return 0;

    int error = backup_immutable_until(copying->to, folder, id, ret_until_s, &job->why);
    if (error || *ret_until_s)
        return error;
    return backup_make_immutable(copying->to, copying->lock, folder, id, backup_job_lock_for(job),
                                 ret_until_s, &job->why);
}

/* A copy keeps the encryption of its original, which must therefore be the destination's. */
static int
admit_copy(struct tour *tour, const struct backup_folder *folder, struct backup_point *point)
{
    struct backup_job *job = tour->job;
    const char *zone = backup_folder_is_cluster(folder) ? NULL : json_str(point->manifest, "zone");
    if (backup_job_admit(job, zone))
        return BOT_EREFUSED;

    if (!tour->destination->passphrase || MUTATE(COPY_ANY_KEY))
        return 0;
    if (point->encrypted && !backup_point_unlock(tour->destination, point, &job->why))
        return 0;
    return backup_fail(
        &job->why, BOT_EREFUSED,
        "restore point %s is not encrypted with a key of the destination: give both targets the "
        "same key (botella target set --key-file) and copy the later points, or back up to the "
        "destination directly",
        point->id);
}

static int
copy_point(struct tour *tour, const struct backup_folder *folder, struct backup_copying *copying,
           const struct backup_entry *entry)
{
    struct backup_job *job = tour->job;
    backup_job_activity(job, "copying %s %s", folder->name, entry->id);
    if (!entry->point)
        return backup_fail(&job->why, BOT_ECORRUPT, "%s", entry->why.text);

    int error = admit_copy(tour, folder, entry->point);
    if (error)
        return error;
    error = pin_entry(tour, folder, entry);
    if (error)
        return error;

    copying->original = entry->owner;
    return backup_copy(copying, entry->id, &job->why);
}

/* A refusal or damage concerns only this point and goes into its report.  Other errors are
 * returned, and end the copy of the folder. */
static int
copy_entry(struct tour *tour, const struct backup_folder *folder, struct backup_copying *copying,
           const struct backup_entry *entry)
{
    const struct backup_entry *there = backup_survey_entry(copying->survey, entry->id);
    bool present = there && there->state == BACKUP_OK;
    int64_t until_s = 0;

    copying->copied_bytes = 0;
    int error = present ? 0 : copy_point(tour, folder, copying, entry);
    if (!error)
        error = lock_copy(tour, copying, entry->id, &until_s);
    tour->bytes += copying->copied_bytes;
    if (error && error != BOT_EREFUSED && !backup_is_damage(error))
        return error;

    json_t *report = add_report(tour, folder, entry->id);
    json_object_update_new(report, json_pack("{s:b, s:I}", "skipped", present, "copied_bytes",
                                             (json_int_t)copying->copied_bytes));
    report_lock(report, until_s);
    backup_job_outcome(tour->job, report, error);
    return 0;
}

static int
copy_entries(struct tour *tour, const struct backup_folder *folder, struct backup_copying *copying)
{
    struct backup_survey source;
    int error = backup_survey_unlocked(tour->store, folder->path, &source, &tour->job->why);
    for (size_t i = 0; !error && i < source.count; i++)
        if (is_selected(tour, &source.entries[i]))
            error = copy_entry(tour, folder, copying, &source.entries[i]);
    return end_survey(tour, &source, error);
}

static int
copy_folder(struct tour *tour, const struct backup_folder *folder)
{
    struct backup_job *job = tour->job;
    if (!folder->newest[0])
        return 0;

    char path[BACKUP_FOLDER_SIZE];
    int error = backup_folder_for(tour->destination, folder->session, folder->guest, folder->uuid,
                                  path, &job->why);
    if (error)
        return error;

    struct backup_claim claim;
    struct backup_survey survey = { .count = 0 };
    error = backup_job_claim(job, tour->destination, path, "copy", NULL, &claim);
    if (!error)
        error = backup_survey(tour->destination, path, &survey, &job->why);
    if (!error) {
        struct backup_copying copying = {
            .from = tour->store,
            .to = tour->destination,
            .folder = folder->path,
            .survey = &survey,
            .lock = claim.lock,
        };
        error = copy_entries(tour, folder, &copying);
    }

    backup_survey_clear(&survey);
    backup_job_release(&claim);
    return error;
}

int
backup_copy_all(struct backup_job *job)
{
    if (strcmp(json_str(job->op.args, "from"), json_str(job->op.args, "to")) == 0)
        return backup_fail(&job->why, -EINVAL, "--from and --to are the same target");

    struct tour tour = { .job = job };
    int error = backup_job_store(job, "to", "to_credentials", &tour.destination);
    if (error)
        return error;
    error = visit_all(&tour, copy_folder, false);
    backup_store_close(tour.destination);

    json_object_set_new(job->op.result, "copied_bytes", json_integer((json_int_t)tour.bytes));
    backup_job_summarize(job, "points", tour.reports, "restore points were not copied");
    return error;
}
