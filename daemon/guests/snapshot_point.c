/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/guests/snapshot_point.h"

#include "base/file.h"
#include "base/scope.h"
#include "hypervisor/bin/tree.h"

#include <stdio.h>

int
snapshot_point_read(struct guest_snapshot *snapshot, bool for_clone, const json_t *pairings,
                    struct site_arrival *ret_arrival, char *why, size_t why_size)
{
    CLEANUP_FREE char *present = NULL;
    json_auto_t *record = NULL;
    struct target_error cause;
    char path[PATH_MAX];
    size_t size;
    if (guest_snapshot_record(snapshot, &record)) /* guest_snapshot_load() explains that */
        return 0;
    tree_path(path, "%s/vms/%s/" GUEST_CONF_NAME, snapshot->volume, snapshot->guest);
    (void)!file_read(path, GUEST_CONF_BYTES_MAX, &present, &size);
    int error = site_arrive_snapshot(for_clone ? SITE_TO_CLONE : SITE_TO_ROLL_BACK, record,
                                     pairings, present, ret_arrival, &cause);
    if (error)
        snprintf(why, why_size, "%s", cause.text);
    snapshot->conf = ret_arrival->text;
    return error;
}

void
snapshot_point_warn(const struct site_arrival *arrival, json_t *result)
{
    const json_t *warning;
    size_t i;
    json_array_foreach(arrival->warnings, i, warning) {
        const char *before = json_string_value(json_object_get(result, "warning"));
        json_object_set_new(result, "warning",
                            json_sprintf("%s%s%s", before ? before : "", before ? "; " : "",
                                         json_string_value(warning)));
    }
}
