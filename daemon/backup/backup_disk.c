/* SPDX-License-Identifier: GPL-2.0-or-later */
/* backup.disk: the snapshots that backups keep of a disk on another volume than its guest's. */
#include "daemon/backup/backup_worker.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "base/time_limit.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_snapshot.h"

#include <errno.h>
#include <string.h>

#define CALL_MS 120000

static const char *const calls[] = { "snapshot.create", "snapshot.list", "snapshot.diff",
                                     "snapshot.delete" };

static void
on_answer(void *request, const struct rpc_answer *answer)
{
    if (answer->error)
        rpc_request_error(request, answer->error, "a disk on another volume: %s", answer->message);
    else if (json_is_array(answer->result) &&
             json_object_get(json_array_get(answer->result, 0), "ranges"))
        rpc_request_result(request, json_pack("{s:O}", "files", answer->result));
    else
        rpc_request_result(request, json_incref(answer->result));
}

static const char *
find_call(const char *action)
{
    for (size_t i = 0; i < ARRAY_SIZE(calls); i++)
        if (strcmp(strchr(calls[i], '.') + 1, action) == 0)
            return calls[i];
    return NULL;
}

void
backup_disk_handle(struct rpc_request *request, json_t *args, void *data)
{
    const struct agent *agent = data;
    const char *call = find_call(json_str(args, "action"));
    const char *path = json_str(args, "path");
    const char *snapshot = rpc_args_text(args, "snapshot");
    const char *name = json_str(args, "disk_volume");
    struct volume *volume = agent->volumes ? volumes_find(agent->volumes, name) : NULL;

    bool is_disk = strncmp(path, GUEST_DISKS_FOLDER "/", sizeof GUEST_DISKS_FOLDER) == 0 &&
                   !strstr(path, "/../");
    if (!call || !is_disk || (snapshot && !guest_snapshot_is_backup_base(snapshot))) {
        rpc_request_error(request, -EINVAL, "expected a backup's snapshot of a guest's disk");
        return;
    }

    int error = -ENODEV;
    if (volume) {
        const struct rpc_callback callback = { .done = on_answer, .data = request };
        json_t *inner = json_pack("{s:s, s:s*, s:s*, s:I}", "path", path, "snapshot", snapshot,
                                  "to", rpc_args_text(args, "to"), "offset",
                                  (json_int_t)json_number(args, "offset"));
        error = volume_call(volume, call, inner, time_limit_volume_call_ms(call, NULL, CALL_MS),
                            &callback);
    }
    if (error)
        rpc_request_error(request, error, "volume %.64s is not available on host %s: %s", name,
                          agent->host.name, bot_strerror(error));
}
