/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/baseline.h"

#include "import/paths.h"

#include <errno.h>
#include <unistd.h>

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
