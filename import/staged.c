/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/staged.h"

#include "hypervisor/conf/guest_conf.h"
#include "import/plan.h"

#include <errno.h>
#include <string.h>

static json_t *
path_on_volume(const struct staged_guest *guest, size_t n)
{
    return json_sprintf("%s/" PLAN_DISK_FILE, guest->folder + strlen(guest->volume) + 1, n);
}

/* 'files' is a path or a list of paths, and is taken over. */
static int
call_volume(const struct staged_guest *guest, const char *call, const char *snapshot, json_t *files)
{
    json_t *args = json_pack("{s:o, s:s}", json_is_array(files) ? "paths" : "path", files,
                             "snapshot", snapshot);
    struct why said;

    int error = job_call(guest->job->args.socket, call, args, NULL, &said);
    return error ? WHY(&guest->job->why, error, "snapshot %s: %s", snapshot, said.text) : 0;
}

int
staged_snapshot(const struct staged_guest *guest, const char *snapshot, size_t count)
{
    json_t *paths = json_array();
    for (size_t n = 0; n < count; n++)
        json_array_append_new(paths, path_on_volume(guest, n));
    return call_volume(guest, "snapshot.create", snapshot, paths);
}

int
staged_drop_snapshot(const struct staged_guest *guest, const char *snapshot, bool rolls_back)
{
    for (size_t n = 0; n < GUEST_DISKS_MAX; n++) {
        int error = 0;
        if (rolls_back)
            error = call_volume(guest, "snapshot.rollback", snapshot, path_on_volume(guest, n));
        if (!error)
            error = call_volume(guest, "snapshot.delete", snapshot, path_on_volume(guest, n));
        if (error && error != -ENOENT)
            return error;
    }
    return 0;
}
