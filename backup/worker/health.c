/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/health.h"

#include "backup/read_back.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/files/guest_doubt.h"
#include "hypervisor/files/guest_sums.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

static void
warn(json_t *report, const struct target_error *text)
{
    json_array_append_new(json_object_get(report, "warnings"), rpc_json_text(text->text));
}

/* --- at the target ---------------------------------------------------------------------------- */

/* The survey of a backup has only some of the catalogs, so it takes another one. */
static int
report_damage(struct backup_job *job, struct backup_store *store, const char *folder,
              json_t *report)
{
    __attribute__((cleanup(backup_survey_clear))) struct backup_survey survey;
    int error = backup_survey(store, folder, &survey, &job->why);
    if (error)
        return error;

    json_t *ids = json_array();
    struct target_error text = { "" };
    for (size_t i = 0; i < survey.count; i++) {
        const struct backup_entry *entry = &survey.entries[i];
        if (entry->state != BACKUP_DAMAGED)
            continue;

        json_array_append_new(ids, json_string(entry->id));
        backup_fail(&text, 0,
                    "older restore points are damaged (%zu), such as %s: %s; the new one does not "
                    "use that data. Check the target's disks",
                    json_array_size(ids), entry->id, entry->why.text);
    }

    json_object_set_new(report, "damaged", ids);
    if (text.text[0])
        warn(report, &text);
    return 0;
}

int
health_read_back(struct backup_job *job, struct backup_store *store, struct backup_survey *survey,
                 json_t *report)
{
    struct backup_read_back result;
    int error = backup_read_back(store, survey, &result, &job->why);
    if (error)
        return error;

    json_object_set_new(report, "read_back_bytes", json_integer((json_int_t)result.bytes));
    return result.damaged ? report_damage(job, store, survey->folder, report) : 0;
}

/* --- on the LUN ------------------------------------------------------------------------------- */

/* Has botellad look at the guest's folder again, which raises or clears the alarm. */
static void
announce(struct backup_job *job, const char *guest, const struct volume_ref *volume)
{
    op_progress(&job->op,
                json_pack("{s:{s:s, s:s}}", "copied", "guest", guest, "volume_uuid", volume->uuid));
}

static int
note_damage(struct backup_job *job, const struct volume_ref *volume, const char *directory,
            const struct backup_source *source, json_t *report)
{
    const struct byte_span span = source->damage;
    const char *file = json_str(source->entry, "name");
    struct byte_span accepted = guest_changed_accepted(directory, file,
                                                       json_number(report, "time_ms"));
    if (accepted.begin <= span.begin && span.end <= accepted.end)
        return 0;

    struct target_error text;
    backup_fail(&text, 0,
                "%s has changed between the offsets %llu and %llu, although nothing wrote there%s",
                file, (unsigned long long)span.begin, (unsigned long long)span.end,
                source->corrupt.end ? "" : "; the backup keeps the former data");

    int error = guest_changed_note(directory, file, span);
    if (error)
        return backup_fail(&job->why, error, "%s, but cannot note that in %s: %s", text.text,
                           directory, bot_strerror(error));

    warn(report, &text);
    announce(job, json_str(report, "guest"), volume);
    return 0;
}

int
health_note_differences(struct backup_job *job, const struct volume_ref *volume,
                        const char *directory, const struct backup_source *sources, unsigned count,
                        json_t *report)
{
    for (const struct backup_source *source = sources; source < sources + count; source++) {
        int error = source->damage.end ? note_damage(job, volume, directory, source, report) : 0;
        if (error)
            return error;
        if (!source->corrupt.end)
            continue;

        struct target_error text;
        backup_fail(&text, 0,
                    "%s has silent data corruption, and no earlier copy can stand in here: this "
                    "restore point may have the corrupt data, and is restored only by its name",
                    json_str(source->entry, "name"));
        warn(report, &text);
    }
    return 0;
}

int
health_mark_restored(struct backup_job *job, const struct backup_point *point,
                     const char *directory)
{
    for (unsigned i = 0; i < point->file_count; i++) {
        const json_t *range = json_object_get(point->files[i].entry, BACKUP_CORRUPT_SOURCE);
        uint64_t offset = (uint64_t)json_number(range, "offset");
        const struct byte_span span = { offset, offset + (uint64_t)json_number(range, "length") };

        int error = range ? guest_changed_note(directory, point->files[i].name, span) : 0;
        if (error)
            return backup_fail(&job->why, error, "%s: %s", directory, bot_strerror(error));
    }
    return 0;
}

int
health_check_choice(struct backup_job *job, const struct backup_point *point)
{
    if (!json_flag(point->manifest, BACKUP_CORRUPT_SOURCE) ||
        json_says(job->op.args, "at", point->id) || op_has(&job->op, "resume"))
        return 0;

    return backup_fail(
        &job->why, BOT_EREFUSED,
        "restore point %s may have the guest's silent data corruption; choose an earlier "
        "one or another session (see botella backup ls), or insist with --at %s",
        point->id, point->id);
}

static void
explain_keeping(struct backup_job *job, const char *guest, const char *what, const char *command)
{
    backup_fail(&job->why, 0, "guest %s has %s; restore it, or run %s %s", guest, what, command,
                guest);
}

bool
health_allows_pruning(struct backup_job *job, const char *directory, const char *guest)
{
    const char *what;
    const char *command = guest_keeps_copies(directory, &what);
    if (command)
        explain_keeping(job, guest, what, command);
    return !command;
}

bool
health_allows_pruning_of(struct backup_job *job, const json_t *guest)
{
    const char *name = json_str(guest, "name");
    const struct volume_ref *volume = op_volume(&job->op, json_str(guest, "volume_uuid"));
    if (volume) {
        char directory[PATH_MAX];
        snprintf(directory, sizeof directory, "%s/vms/%s", volume->mount_point, name);
        return health_allows_pruning(job, directory, name);
    }

    const char *what;
    const char *command = guest_keeps_copies_if(json_flag(guest, "data_changed"),
                                                json_flag(guest, "in_doubt"), &what);
    if (command)
        explain_keeping(job, name, what, command);
    return !command;
}

int
backup_accept(struct backup_job *job)
{
    const char *guest = json_str(job->op.args, "guest");
    const struct volume_ref *volume = op_volume(&job->op, json_str(job->op.args, "volume"));
    if (!volume || text_check_name(guest))
        return backup_fail(&job->why, -ENOENT, "no volume of host %s has a guest %.64s",
                           backup_job_host(job), guest);

    char directory[PATH_MAX];
    json_t *files = NULL;
    snprintf(directory, sizeof directory, "%s/vms/%s", volume->mount_point, guest);

    int64_t now_ms;
    int error = guest_sums_now_ms(directory, &now_ms);
    if (!error)
        error = guest_changed_accept(directory, now_ms, &files);
    if (error == -ENOENT)
        return backup_fail(&job->why, BOT_EREFUSED,
                           "no silent data corruption is known in guest %s", guest);
    if (error)
        return backup_fail(&job->why, error, "%s: %s", directory, bot_strerror(error));

    announce(job, guest, volume);
    json_object_update_new(job->op.result, json_pack("{s:s, s:o}", "guest", guest, "files", files));
    return 0;
}
