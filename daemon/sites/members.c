/* SPDX-License-Identifier: GPL-2.0-or-later */
/* site.member: the calls on its volumes that a group's cycle needs from the host of a guest. */
#include "daemon/sites/private.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "base/time_limit.h"

#include <errno.h>
#include <string.h>

#define CALL_MS 120000

static const char *const calls[] = { "guest.show",      "snapshot.list",   "snapshot.diff",
                                     "snapshot.delete", "snapshot.create", "snapshot.hold",
                                     "snapshot.release" };

static void
on_answer(void *request, const struct rpc_answer *answer)
{
    CLEANUP_FREE char *text = answer->error ? NULL : json_dumps(answer->result, JSON_COMPACT);
    if (text)
        rpc_request_result(request, json_pack("{s:s}", "answer", text));
    else
        rpc_request_error(request, answer->error ? answer->error : -ENOMEM, "%s", answer->message);
}

static void
on_progress(void *request, json_t *progress)
{
    rpc_request_progress(request, json_incref(progress));
}

void
members_handle(struct rpc_request *request, json_t *args, void *data)
{
    static const char *const keys[] = {
        "name", "path", "paths", "snapshot", "to", "offset", "size"
    };
    const struct agent *agent = ((const struct sites *)data)->agent;
    const char *key = rpc_args_text(args, "disk_volume") ? "disk_volume" : "volume";
    const char *name = json_str(args, key);
    struct volume *volume = agent->volumes ? volumes_find(agent->volumes, name) : NULL;

    const char *call = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(calls); i++)
        if (json_says(args, "action", calls[i]))
            call = calls[i];
    if (!call) {
        rpc_request_error(request, -EINVAL, "action: expected a call about snapshots");
        return;
    }

    json_auto_t *inner = json_object();
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        json_object_set(inner, keys[i], json_object_get(args, keys[i]));

    const struct rpc_callback callback = { on_answer, on_progress, request };
    uint64_t limit_ms = time_limit_volume_call_ms(call, inner, CALL_MS);
    int error = volume ? volume_call(volume, call, json_incref(inner), limit_ms, &callback)
                       : -ENODEV;
    if (error)
        rpc_request_error(request, error, "volume %.64s is not available on host %s: %s", name,
                          agent->host.name, bot_strerror(error));
}
