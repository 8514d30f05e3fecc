/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/foreign.h"

#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_paths.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define CALL "backup.disk"

int
foreign_find(struct foreign_disks *foreign, const char *directory)
{
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/" GUEST_CONF_NAME, directory);
    if (!conf || guest_conf_read(path, NULL, conf))
        return 0;

    text_lower(conf->uuid);
    const struct volume_ref *home = op_volume(&foreign->job->op, foreign->home);
    const char *zone = home ? home->zone : "";
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        struct foreign_disk *found = &foreign->disks[n];
        if (!disk->present || disk->lun[0] || !disk->volume[0])
            continue;

        found->volume = op_volume(&foreign->job->op, disk->volume);
        if (found->volume && strcmp(found->volume->zone, zone) != 0)
            return backup_fail(&foreign->job->why, BOT_EZONE,
                               "disk.%u is on volume %s, which belongs to another zone", n,
                               disk->volume);
        if (!found->volume && disk->backup)
            return backup_fail(&foreign->job->why, BOT_EREFUSED,
                               "disk.%u is on volume %s, which is not mounted on host %s; mount "
                               "it, or set disk.%u.backup = no",
                               n, disk->volume, backup_job_host(foreign->job), n);

        found->wanted = disk->backup;
        foreign->any_wanted |= found->wanted;
        text_copy(found->file, disk->file);
        snprintf(found->folder, sizeof found->folder, GUEST_DISKS_FOLDER "/%.36s", conf->uuid);
    }
    return 0;
}

json_t *
foreign_args(const struct foreign_disks *foreign, const struct foreign_disk *disk,
             const char *action, const char *snapshot)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:s++, s:s*}", "guest", foreign->guest, "volume",
                     foreign->home, "action", action, "disk_volume", disk->volume->uuid, "path",
                     disk->folder, "/", disk->file, "snapshot", snapshot);
}

static void
add_once(json_t *snapshots, json_t *snapshot)
{
    const json_t *known;
    size_t i;
    json_array_foreach(snapshots, i, known)
        if (strcmp(json_str(known, "snapshot"), json_str(snapshot, "snapshot")) == 0)
            return;
    json_array_append(snapshots, snapshot);
}

/* A disk that is no longer backed up may still have a snapshot, but must not fail the backup. */
int
foreign_list(struct foreign_disks *foreign, json_t *snapshots)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        struct foreign_disk *disk = &foreign->disks[n];
        if (!disk->volume)
            continue;

        json_t *list = NULL;
        int error = backup_job_insist(foreign->job, CALL, foreign_args(foreign, disk, "list", NULL),
                                      &list);
        if (error && disk->wanted)
            return error;
        if (error)
            disk->volume = NULL;

        json_t *snapshot;
        size_t i;
        json_array_foreach(list, i, snapshot)
            add_once(snapshots, snapshot);
        json_decref(list);
    }
    return 0;
}

static enum activity
activity_of(const json_t *shown)
{
    if (json_flag(shown, "stale"))
        return IN_BETWEEN;
    if (json_says(shown, "state", "running"))
        return RUNS;
    if (json_says(shown, "state", "paused"))
        return PAUSED;
    if (json_says(shown, "state", "stopped") || json_says(shown, "state", "crashed"))
        return DOWN;
    return IN_BETWEEN;
}

int
foreign_activity(struct foreign_disks *foreign, enum activity *ret_activity)
{
    json_t *args = json_pack("{s:s, s:s}", "guest", foreign->guest, "volume", foreign->home);
    json_auto_t *shown = NULL;
    int error = backup_job_call(foreign->job, "guest.show", args, &shown);
    *ret_activity = activity_of(shown);
    return error;
}

int
foreign_create(struct foreign_disks *foreign, const char *snapshot)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct foreign_disk *disk = &foreign->disks[n];
        if (!disk->wanted)
            continue;

        json_t *args = foreign_args(foreign, disk, "create", snapshot);
        int error = backup_job_call(foreign->job, CALL, args, NULL);
        if (error)
            return error;
    }
    return 0;
}

int
foreign_delete(struct foreign_disks *foreign, const char *snapshot)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct foreign_disk *disk = &foreign->disks[n];
        if (!disk->volume)
            continue;

        json_t *args = foreign_args(foreign, disk, "delete", snapshot);
        int error = backup_job_insist(foreign->job, CALL, args, NULL);
        if (error && error != -ENOENT)
            return error;
    }
    return 0;
}

json_t *
foreign_undo_calls(const struct foreign_disks *foreign, const char *snapshot)
{
    json_t *calls = json_array();
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (foreign->disks[n].wanted)
            json_array_append_new(calls, json_pack("[s, o]", CALL,
                                                   foreign_args(foreign, &foreign->disks[n],
                                                                "delete", snapshot)));
    return calls;
}
