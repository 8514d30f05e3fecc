/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/baseline.h"

#include "import/paths.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

const char *
baseline_encode(const struct baseline_origin *origin, char to[BASELINE_MARK_SIZE])
{
    snprintf(to, BASELINE_MARK_SIZE, "[%u, %u, %s]", origin->machine, origin->disks,
             origin->stays_off ? "true" : "false");
    return to;
}

bool
baseline_read(const char *folder, struct baseline_origin *ret_origin)
{
    char path[PATH_MAX];
    json_auto_t *mark = json_load_file(paths_join(folder, IMPORT_MARK_NAME, path), 0, NULL);
    json_int_t machine, disks;
    int stays_off;
    if (json_unpack(mark, "[I, I, b]", &machine, &disks, &stays_off))
        return false;

    *ret_origin = (struct baseline_origin){ (uint32_t)machine, (uint32_t)disks, stays_off };
    return true;
}

int
baseline_is_fresh(const char *socket, const char *name, struct why *why)
{
    json_auto_t *described = NULL;
    int error = job_call(socket, "guest.describe", json_pack("{s:s}", "name", name), &described,
                         why);
    if (error)
        return error;

    const json_t *record = json_object_get(described, "record");
    return !record || json_says(record, "wanted", "nothing");
}

bool
baseline_find(const char *folder, char ret_path[PATH_MAX])
{
    paths_join(folder, ".snapshots/" BASELINE_SNAPSHOT, ret_path);
    return access(ret_path, F_OK) == 0 || errno != ENOENT;
}

int
baseline_confirm(struct job *job, json_t *report)
{
    /* botellad finds the host that runs the guest. */
    json_t *args = json_pack("{s:s, s:s}", "guest", json_str(report, "uuid"), "snapshot",
                             BASELINE_SNAPSHOT);
    struct why said;
    int error = job_call(job->args.botellad, "snapshot.delete", args, NULL, &said);
    if (error)
        return WHY(&job->why, error,
                   "its disks equal the source's, but their snapshot " BASELINE_SNAPSHOT
                   " is left: %s",
                   said.text);

    member_set_flag(report, "verified", true);
    return 0;
}
