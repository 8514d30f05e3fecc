/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The call cluster.checklist: gathers the facts of checklist.h. */
#include "daemon/parts.h"

#include "base/table.h"
#include "daemon/health/checklist.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/proofs.h"
#include "daemon/settings/settings.h"
#include "daemon/storage/fanout_part.h"

#define CHECKLISTS_MAX 4
#define HOST_MS 45000

struct survey {
    struct op op;
    struct fanout fanout;
    json_t *facts;
};

static int
run(struct op *op)
{
    struct survey *survey = (struct survey *)op;
    json_auto_t *checks = json_array(), *calls = json_array();
    json_t *host;
    size_t i;
    json_array_foreach(json_object_get(survey->facts, "hosts"), i, host)
        if (!json_object_get(host, "message"))
            json_array_append(checks, host);
    fanout_call(&survey->fanout, checks);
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

static void
on_call(struct rpc_request *request, json_t *args, void *data)
{
    static const struct op_class class = { sizeof(struct survey), run, .clear = clear };
    struct fanout_part *part = data;
    struct agent *agent = part->agent;
    const struct roster *roster = agent->host.roster;
    char why[400];
    if (zones_check_manager(agent, why, sizeof why)) {
        rpc_request_error(request, BOT_EZONE, "%s", why);
        return;
    }
    struct survey *survey = op_new(&class, request, args);
    if (!survey)
        return;
    json_auto_t *proofs = settings_list(agent->settings, PROOFS_SECTION);
    json_t *hosts = json_array();
    for (const struct roster_host *host = roster->hosts; host < roster->hosts + roster->host_count;
         host++) {
        bool is_up = host == agent->host.self ||
                     (agent_is_connected(agent, host->name) && !agent_is_silent(agent, host->name));
        json_array_append_new(hosts, json_pack("{s:s, s:s, s:{}, s:s*}", "host", host->name, "uuid",
                                               host->uuid, "args", "message",
                                               is_up ? NULL : "it cannot be reached"));
    }
    survey->facts = json_pack("{s:o, s:o}", "hosts", hosts, "proofs", json_deep_copy(proofs));
    survey->fanout = (struct fanout){ agent, request, "host.check", HOST_MS };
    (void)op_start(&survey->op, &part->tasks, 0);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    static const struct fanout_verb verbs[] = { { "cluster.checklist", on_call }, { 0 } };
    const struct fanout_part model = { agent,
                                       { agent->loop, CHECKLISTS_MAX, "checklists" },
                                       { agent->loop } };
    return fanout_part_open(&model, verbs, ret_self);
}

const struct agent_part part_checklist = { .name = "checklist",
                                           .open = open_part,
                                           .close = fanout_part_close };
