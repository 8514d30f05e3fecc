/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/args.h"

#include "base/rpc.h"
#include "base/text.h"

#define DEFAULT_SHUTDOWN_MS 600000

static enum batch_goal
parse_goal(const json_t *call)
{
    if (json_says(call, "call", "inspect"))
        return GOAL_INSPECT;
    if (json_says(call, "call", "watch"))
        return GOAL_WATCH;
    if (json_flag(call, "revert"))
        return GOAL_REVERT;
    if (json_flag(call, "abandon"))
        return GOAL_ABANDON;
    if (json_flag(call, "cutover"))
        return GOAL_CUTOVER;
    if (json_flag(call, "warm"))
        return GOAL_WARM;
    return GOAL_IMPORT;
}

struct batch_args
batch_args_parse(json_t *call)
{
    const json_t *only = json_object_get(call, "only");
    struct batch_args args = {
        .goal = parse_goal(call),
        .server = {
            .url = json_str(call, "source"),
            .fingerprint = json_str(call, "fingerprint"),
            .credentials = rpc_args_text(call, "credentials"),
            .last_address = "",
        },
        .selection = {
            .guest = rpc_args_text(call, "guest"),
            .only = json_is_array(only) ? only : NULL,
            .folder = rpc_args_text(call, "folder"),
            .tag = rpc_args_text(call, "tag"),
            .order = json_str(call, "order"),
        },
        .import = import_args_parse(call),
        .shutdown_ms = DEFAULT_SHUTDOWN_MS,
        .cold = json_flag(call, "cold"),
        .no_start = json_flag(call, "no_start"),
    };

    /* Without a timeout, this fails and leaves the default. */
    (void)text_time(json_str(call, "timeout"), &args.shutdown_ms);
    args.server.busy_ms = args.shutdown_ms;
    return args;
}
