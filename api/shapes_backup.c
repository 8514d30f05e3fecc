/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Shapes of backups and backup jobs. */
#include "api/shapes.h"

/* clang-format off */
static const struct api_shape shape_outcome = GROUP(
    KEY("ok", "it has succeeded", BOOLEAN),
    OPT("error", "why it has failed", STRING),
    OPT("error_number", "negative error number", INTEGER));

const struct api_shape shape_counted = GROUP(
    KEY("ok", "number of successes", INTEGER),
    KEY("failed", "number of failures", INTEGER),
    OPT("omitted", "items left out to keep the answer within its limit", INTEGER));

const struct api_shape shape_left_out = GROUP(
    KEY("disk", "disk.N", STRING),
    KEY("why", "the reason", STRING),
    OPT("file", "its file", STRING),
    OPT("size", "its size in bytes", INTEGER));

const struct api_shape shape_guest_backup = TYPE("GuestBackup", "the backup of one guest",
    KEY("guest", "its name", STRING),
    OPT("uuid", "its UUID", STRING),
    OPT("volume", "label of its volume", STRING),
    INCLUDE(shape_outcome),
    OPT("point", "the new restore point", STRING),
    OPT("time_ms", "when that was taken", INTEGER),
    OPT("disks", "file names of the disks that it holds", ARRAY(STRING)),
    OPT("kind", "full or incremental", STRING),
    OPT("consistency", "how consistent it is", STRING),
    OPT("size_bytes", "size of its files", INTEGER),
    OPT("read_bytes", "data read", INTEGER),
    OPT("read_back_bytes", "data of earlier backups that was read back", INTEGER),
    OPT("damaged", "older restore points that are damaged, if it found damage", ARRAY(STRING)),
    OPT("written_bytes", "data written to the target", INTEGER),
    OPT("duration_ms", "how long it took", INTEGER),
    OPT("locked_until_ms", "the target refuses to delete it before this time", INTEGER),
    KEY("left_out", "disks that are not in the backup", ARRAY(&shape_left_out)),
    KEY("pruned", "restore points that were removed", ARRAY(STRING)),
    KEY("warnings", "warnings", ARRAY(STRING)),
    KEY("host", "the host that did the work", STRING));

const struct api_shape shape_selected_guest = TYPE("SelectedGuest",
    "a guest that a selector names",
    KEY("name", "its name", STRING),
    OPT("uuid", "its UUID", STRING),
    OPT("volume_uuid", "UUID of its volume", STRING),
    OPT("volume_label", "label of its volume", STRING),
    OPT("shared", "another guest has the same UUID", BOOLEAN),
    OPT("error", "why it cannot be used", STRING),
    OPT("error_number", "negative error number", INTEGER));

const struct api_shape shape_away_guest = TYPE("AwayGuest",
    "a guest that a selector names, and that is at another site",
    KEY("name", "its name", STRING),
    KEY("uuid", "its UUID", STRING),
    KEY("site", "that site", STRING),
    KEY("backed_up", "that site has a good backup of it, and an enabled job", BOOLEAN));

const struct api_shape shape_backup_run = TYPE("BackupRun", "a backup of several guests",
    INCLUDE_OPTIONAL(shape_counted),
    OPT("target", "where the backups are stored", STRING),
    OPT("session", "the backup session", STRING),
    OPT("state", "the outcome", STRING),
    OPT("started_ms", "when it started", INTEGER),
    OPT("ended_ms", "when it ended", INTEGER),
    OPT("guests", "for each guest", ARRAY(&shape_guest_backup)),
    OPT("cluster_config", "the backup of the cluster's configuration", &shape_guest_backup),
    OPT("deleted", "named guests that have been deleted", ARRAY(&shape_selected_guest)),
    OPT("away", "its guests that are at another site", ARRAY(&shape_away_guest)),
    OPT("hooks", "output of each hook", MAP(STRING)),
    OPT("warnings", "warnings", ARRAY(STRING)),
    INCLUDE(shape_tasked),
    INCLUDE(shape_warned));

const struct api_shape shape_folder = GROUP(
    KEY("guest", "name of the guest", STRING),
    KEY("uuid", "its UUID", STRING),
    KEY("session", "the backup session", STRING),
    INCLUDE(shape_outcome));

const struct api_shape shape_restore_point = TYPE("RestorePoint",
    "a restore point; a damaged one may lack its details",
    INCLUDE(shape_folder),
    OPT("point", "its name", STRING),
    OPT("state", "ok or damaged", STRING),
    OPT("owner", "whose retention applies to it", ENUM("job", "manual", "copy", "unknown")),
    OPT("job", "that job", STRING),
    OPT("time_ms", "when it was taken", INTEGER),
    OPT("kind", "full or incremental", STRING),
    OPT("consistency", "how consistent it is", STRING),
    OPT("zone", "the guest's zone at that time", STRING),
    OPT("volume", "its volume at that time", STRING),
    OPT("size_bytes", "size of its files", INTEGER),
    OPT("written_bytes", "data that it added to the target", INTEGER),
    OPT("encrypted", "it is encrypted", BOOLEAN),
    OPT("locked_until_ms", "the target refuses to delete it before this time", INTEGER),
    OPT("proof", "what the trial has shown", ENUM("proven", "unproven", "failed")),
    OPT("boot", "the boot test", OBJECT(
        KEY("sign", "what showed that the guest had booted", STRING),
        KEY("duration_ms", "how long that took", INTEGER))),
    OPT("skipped", "the destination of a copy already had it", BOOLEAN),
    OPT("copied_bytes", "data copied", INTEGER),
    INCLUDE(shape_paged));

const struct api_shape shape_restored = TYPE("Restored", "the restore of one guest",
    KEY("guest", "its name", STRING),
    OPT("uuid", "its UUID", STRING),
    OPT("point", "the restore point", STRING),
    OPT("session", "its backup session", STRING),
    OPT("time_ms", "when that was taken", INTEGER),
    OPT("volume", "label of the destination volume", STRING),
    OPT("volume_uuid", "UUID of that volume", STRING),
    OPT("replaced", "it has replaced a guest", BOOLEAN),
    OPT("bin", "id of that guest in the recycle bin", STRING),
    OPT("data_bytes", "the amount of data", INTEGER),
    OPT("duration_ms", "how long it took", INTEGER),
    OPT("warnings", "warnings", ARRAY(STRING)),
    OPT("skipped", "in a zone restore: it exists already", BOOLEAN),
    OPT("original_volume", "in a zone restore: its former volume", STRING),
    OPT("original_volume_bytes", "size of that volume", INTEGER),
    INCLUDE_OPTIONAL(shape_outcome));

const struct api_shape shape_slotted = GROUP(
    OPT("slot_ms", "the scheduled time", INTEGER),
    OPT("attempt", "counts the attempts for that time", INTEGER),
    OPT("retry", "it repeats only the guests that had failed", BOOLEAN),
    OPT("written_bytes", "data written to the target", INTEGER),
    OPT("message", "why it has failed or was skipped", STRING));

const struct api_shape shape_job_run = TYPE("JobRun", "a run of a backup job",
    KEY("host", "the host that ran it", STRING),
    KEY("session", "the backup session", STRING),
    KEY("state", "running, or the outcome", STRING),
    KEY("started_ms", "when it started", INTEGER),
    OPT("ended_ms", "when it ended", INTEGER),
    OPT("ok", "guests backed up", INTEGER),
    OPT("failed", "guests that have failed", INTEGER),
    OPT("failures", "the first failures", ARRAY(STRING)),
    OPT("warnings", "the first warnings", ARRAY(STRING)),
    INCLUDE(shape_slotted),
    INCLUDE(shape_paged));

static const struct api_shape shape_covered = GROUP(
    KEY("guest", "its name", STRING),
    KEY("uuid", "its UUID", NULLABLE(STRING)),
    KEY("last_good_ms", "time of its last good backup", NULLABLE(INTEGER)),
    KEY("too_old", "that is too long ago", BOOLEAN),
    KEY("damaged", "that backup is damaged", BOOLEAN),
    OPT("backup", "of a backup job: the verdict on its restore points",
        ENUM("never", "missing", "damaged", "unconfirmed", "too_old", "partial", "ok")),
    OPT("wrong_key", "it counts as damaged, as no key of the cluster opens it", BOOLEAN),
    OPT("point", "the restore point of that backup, at the job's target", STRING),
    OPT("seen_ms", "when it was last seen there", INTEGER),
    OPT("error", "why it cannot be backed up", STRING));

const struct api_shape shape_job = TYPE("Job", "a backup job",
    KEY("job", "its name", STRING),
    KEY("settings", "its settings", MAP(STRING)),
    OPT("created_ms", "when it was created", INTEGER),
    KEY("enabled", "it runs on its schedule", BOOLEAN),
    KEY("host", "the host that will run it", NULLABLE(STRING)),
    KEY("next_ms", "time of its next run", NULLABLE(INTEGER)),
    OPT("time_zone", "of its schedule, as the host that was asked abbreviates it: CET", STRING),
    KEY("max_age_ms", "the age of a backup that raises an alarm", INTEGER),
    KEY("last_run", "its last run", NULLABLE(&shape_job_run)),
    OPT("warnings", "it selects no guest, or names one that does not exist", ARRAY(STRING)),
    OPT("target", "of a backup job: URL of its target", STRING),
    OPT("verified", "a restore point there that has passed a verification", OBJECT(
        KEY("uuid", "UUID of its guest", STRING),
        KEY("point", "its name", STRING),
        KEY("time_ms", "when it passed", INTEGER))),
    OPT("guests", "the guests that it covers; not in lists", ARRAY(OBJECT(INCLUDE(shape_covered)))),
    OPT("cluster_config", "the same for the configuration, if a manager was asked",
        OBJECT(INCLUDE(shape_covered))),
    OPT("guests_total", "number of those guests", INTEGER),
    OPT("deleted", "named guests that have been deleted", ARRAY(&shape_selected_guest)),
    OPT("away", "its guests that are at another site", ARRAY(&shape_away_guest)),
    OPT("errors", "what cannot be selected", ARRAY(STRING)),
    INCLUDE(shape_paged),
    INCLUDE(shape_warned));
/* clang-format on */
