/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The call cluster.checklist: gathers the facts of checklist.h. */
#include "daemon/parts.h"

#include "base/json_member.h"
#include "daemon/health/checklist.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/proofs.h"
#include "daemon/settings/settings.h"
#include "daemon/state/table.h"
#include "daemon/storage/fanout_part.h"

#define CHECKLISTS_MAX 4 /* at the same time */
#define HOST_MS 45000    /* for a host's answer to host.check */

struct survey {
    struct op op;
    struct fanout fanout;
    json_t *facts; /* its items double as the calls of the fanout, which adds their answers */
};

static int
run(struct op *op)
{
    struct survey *survey = (struct survey *)op;
    json_t *host;
    size_t i;

    /* A host that cannot be reached has its "message" already. */
    json_auto_t *checks = json_array();
    json_array_foreach(json_object_get(survey->facts, "hosts"), i, host)
        if (!json_object_get(host, "message"))
            json_array_append(checks, host);
    fanout_call(&survey->fanout, checks);

    json_auto_t *calls = json_array();
    for (const char *const *verb = checklist_calls; *verb; verb++) {
        json_t *call = json_pack("{s:s, s:{s:b}}", "verb", *verb, "args", "no_guests", true);
        json_object_set(survey->facts, *verb, call);
        json_array_append_new(calls, call);
    }
    fanout_call(&survey->fanout, calls);

    op->result = checklist_step(survey->facts);
    return 0;
}

static void
clear(struct op *op)
{
    json_decref(((struct survey *)op)->facts);
}

/* Returns "hosts" of the facts, without their answers. */
static json_t *
list_hosts(struct agent *agent)
{
    const struct roster *roster = agent->host.roster;
    json_t *hosts = json_array();

    for (unsigned i = 0; i < roster->host_count; i++) {
        const struct roster_host *host = &roster->hosts[i];
        bool is_up = host == agent->host.self ||
                     (agent_is_connected(agent, host->name) && !agent_is_silent(agent, host->name));
        json_array_append_new(hosts, json_pack("{s:s, s:s, s:{}, s:s*}", "host", host->name, "uuid",
                                               host->uuid, "args", "message",
                                               is_up ? NULL : "it cannot be reached"));
    }
    return hosts;
}

/* Returns "duties" of the facts. */
static json_t *
list_duties(struct agent *agent)
{
    const struct inventory_table *table = agent->known;
    json_t *managers = json_array();
    json_t *key_holders = json_array();

    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        if (zones_reaches_all(agent, host->name))
            json_array_append_new(managers, json_string(host->name));
        if (json_flag(host->report, "ca_key"))
            json_array_append_new(key_holders, json_string(host->name));
    }
    return json_pack("{s:o, s:o}", "managers", managers, "ca_key", key_holders);
}

static void
on_call(struct rpc_request *request, json_t *args, void *data)
{
    static const struct op_class class = {
        .size = sizeof(struct survey),
        .run = run,
        .clear = clear,
    };
    struct fanout_part *part = data;
    struct agent *agent = part->agent;

    char why[400];
    if (zones_check_manager(agent, why, sizeof why)) {
        rpc_request_error(request, BOT_EZONE, "%s", why);
        return;
    }

    struct survey *survey = op_new(&class, request, args);
    if (!survey)
        return;

    json_auto_t *proofs = settings_list(agent->settings, PROOFS_SECTION);
    survey->facts = json_pack("{s:o, s:o, s:o}", "hosts", list_hosts(agent), "duties",
                              list_duties(agent), "proofs", json_deep_copy(proofs));
    survey->fanout = (struct fanout){
        .agent = agent,
        .request = request,
        .step_call = "host.check",
        .step_ms = HOST_MS,
    };
    (void)op_start(&survey->op, &part->tasks, 0);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    static const struct fanout_verb verbs[] = { { "cluster.checklist", on_call }, { 0 } };
    const struct fanout_part model = {
        .agent = agent,
        .tasks = { .loop = agent->loop, .limit = CHECKLISTS_MAX, .what = "checklists" },
        .steps = { .loop = agent->loop },
    };

    return fanout_part_open(&model, verbs, ret_self);
}

const struct agent_part part_checklist = {
    .name = "checklist",
    .open = open_part,
    .close = fanout_part_close,
};
