/* SPDX-License-Identifier: GPL-2.0-or-later */
/* zone.bridge: a dry run of interface.set on every host of a zone, then the change on each in turn.
 */
#include "daemon/parts.h"

#include "api/args.h"
#include "base/table.h"
#include "daemon/peers/reach.h"
#include "daemon/storage/fanout_part.h"

#include <errno.h>

struct zone_bridge {
    struct op op;
    struct fanout fanout;
    json_t *hosts, *down;
};

static int
set_on(struct zone_bridge *it, const char *host, bool dry_run)
{
    struct op *op = &it->op;
    json_auto_t *calls = json_pack("[{s:s, s:{s:s, s:s, s:s*, s:s*, s:b}}]", "verb",
                                   "interface.set", "args", "host", host, "name",
                                   json_str(op->args, "name"), "ports",
                                   rpc_args_text(op->args, "ports"), "vlans",
                                   rpc_args_text(op->args, "vlans"), "dry_run", dry_run);
    json_auto_t *progress = json_pack("{s:s+}", "text",
                                      dry_run ? "checking host " : "changing host ", host);
    const json_t *call = json_array_get(calls, 0);

    run_progress(progress);
    if (!op->cancelled)
        fanout_call(&it->fanout, calls);

    if (json_number(call, "error"))
        return op_fail(op, (int)json_number(call, "error"), "%s", json_text(call, "message"));
    return json_object_get(call, "result") ? 0 : op_fail(op, -ECANCELED, "cancelled");
}

static int
run(struct op *op)
{
    struct zone_bridge *it = (struct zone_bridge *)op;
    json_t *host;
    int error = 0;
    size_t i;

    op->result = json_pack("{s:s, s:[], s:b}", "name", json_str(op->args, "name"), "hosts",
                           "dry_run", op_has(op, "dry_run"));

    json_array_foreach(it->hosts, i, host) {
        error = set_on(it, json_string_value(host), true);
        if (error)
            return op_reword(op, error, "nothing was changed: %s", op->why);
    }

    json_array_foreach(it->hosts, i, host) {
        if (!op_has(op, "dry_run"))
            error = set_on(it, json_string_value(host), false);
        if (error)
            break;
        json_array_append(json_object_get(op->result, "hosts"), host);
    }

    if (!error && json_array_size(it->down))
        error = op_fail(op, -EHOSTUNREACH,
                        "host %s cannot be reached: repeat the command when it is back",
                        json_string_value(json_array_get(it->down, 0)));
    if (error)
        api_set_incomplete(op->result, error, op->why);
    return 0;
}

static void
clear(struct op *op)
{
    json_decref(((struct zone_bridge *)op)->hosts);
    json_decref(((struct zone_bridge *)op)->down);
}

static void
on_call(struct rpc_request *request, json_t *args, void *data)
{
    static const struct op_class class = { sizeof(struct zone_bridge), run, .clear = clear };
    struct agent *agent = ((struct fanout_part *)data)->agent;
    const struct roster *roster = agent->host.roster;
    const char *zone = json_str(args, "zone");
    if (!zones_check_name(agent, request, zone))
        return;
    struct zone_bridge *it = op_new(&class, request, args);
    if (!it)
        return;

    it->fanout = (struct fanout){ .agent = agent, .request = request };
    it->hosts = json_array();
    it->down = json_array();

    for (const struct roster_host *host = roster->hosts; host < roster->hosts + roster->host_count;
         host++) {
        bool is_up = host == agent->host.self ||
                     (agent_is_connected(agent, host->name) && !agent_is_silent(agent, host->name));
        if (roster_zones_have(&host->zones, zone))
            json_array_append_new(is_up ? it->hosts : it->down, json_string(host->name));
    }

    fanout_part_start(data, &it->op);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    static const struct fanout_verb verbs[] = { { "zone.bridge", on_call }, { 0 } };
    const struct fanout_part model = {
        .agent = agent,
        .tasks = { .loop = agent->loop, .limit = 1, .what = "changes of a zone's bridge" },
        .steps = { .loop = agent->loop },
    };
    return fanout_part_open(&model, verbs, ret_self);
}

const struct agent_part part_zone_bridge = { .name = "zone-bridge",
                                             .open = open_part,
                                             .close = fanout_part_close };
