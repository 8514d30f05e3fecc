/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The task volume.qualify, and the steps that it gives to the hosts; see qualify/qualify.h. */
#include "daemon/parts.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/proofs.h"
#include "daemon/storage/fanout_part.h"
#include "qualify/public.h"
#include "qualify/qualify.h"

#include <errno.h>
#include <string.h>

#define STEP_CALL "qualify.step"
#define STEP_MS 1800000
#define GRACE_MS 5000
#define STEPS_MAX 4

struct job {
    struct qualify qualify;
    struct fanout fanout;
    char cluster[ROSTER_NAME_SIZE];
};

/* --- a step on this host ---------------------------------------------------------------------- */

static void
on_step(struct rpc_request *request, json_t *args, void *data)
{
    struct fanout_part *part = data;
    const struct host *host = &part->agent->host;
    json_auto_t *input = json_pack("{s:s, s:s, s:s, s:b}", "host", host->name, "host_uuid",
                                   host->uuid, "run_dir", host->run_dir, "fast",
                                   host->roster->profile == ROSTER_FAST);
    const struct run_config config = {
        .arg = request,
        .done = fanout_answer,
        .request = request,
        .cancellable = true,
        .idle_ms = STEP_MS,
        .process = { HELPER_QUALIFY, STEP_CALL, .args = input, .grace_ms = GRACE_MS },
    };
    json_object_update_missing(input, args);
    (void)run_start(&part->steps, &config);
}

/* --- the task --------------------------------------------------------------------------------- */

static void
call_from_thread(struct qualify *qualify, json_t *calls)
{
    fanout_call(&((struct job *)qualify)->fanout, calls);
}

static void
add_public(struct job *job)
{
    json_t *report = job->qualify.op.result, *item;
    json_auto_t *calls = json_array(), *facts = json_object();
    size_t i;

    json_array_foreach(job->qualify.hosts, i, item)
        json_array_append_new(calls, json_pack("{s:s, s:{s:O}}", "verb", "host.facts", "args",
                                               "host", item));
    fanout_call(&job->fanout, calls);

    json_array_foreach(calls, i, item)
        json_object_set(facts, json_str(json_object_get(item, "args"), "host"),
                        json_object_get(item, "result"));
    json_object_set_new(report, "public", qualify_public(report, facts, job->cluster));
}

static int
run(struct op *op)
{
    int error = qualify_run((struct qualify *)op);
    if (!error && rpc_args_text(op->result, "verdict"))
        add_public((struct job *)op);
    return error;
}

static void
done(struct op *op, int error)
{
    struct agent *agent = ((struct job *)op)->fanout.agent;
    const char *verdict = error ? NULL : rpc_args_text(op->result, "verdict");
    const json_t *lun = json_object_get(op->result, "lun"), *item;
    size_t i;
    json_array_foreach(verdict ? json_object_get(op->result, "hosts") : NULL, i, item) {
        const struct roster_host *host = roster_find(agent->host.roster, json_str(item, "name"));
        if (host)
            proofs_note(agent, "qualify", host->uuid,
                        json_pack("{s:s, s:s++}", "verdict", verdict, "array",
                                  json_str(lun, "vendor"), *json_str(lun, "product") ? " " : "",
                                  json_str(lun, "product")));
    }
    op_answer(op, error);
}

static void
clear(struct op *op)
{
    json_decref(((struct qualify *)op)->hosts);
}

static const struct op_class class = { sizeof(struct job), run, done, clear };

/* Returns their names, or NULL after answering. */
static json_t *
choose_hosts(const struct agent *agent, struct rpc_request *request, const json_t *names)
{
    const struct roster *roster = agent->host.roster;
    bool named[ROSTER_HOSTS_MAX] = { false };
    json_auto_t *hosts = json_array();

    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        const struct roster_host *host = name ? roster_find(roster, name) : NULL;
        if (!host) {
            rpc_request_error(request, -ENOENT, "there is no host %.64s", name ? name : "");
            return NULL;
        }
        named[host - roster->hosts] = true;
    }

    for (unsigned i = 0; i < roster->host_count; i++)
        if (json_array_size(names) ? named[i]
                                   : reach_share_a_zone(&roster->hosts[i], agent->host.self))
            json_array_append_new(hosts, json_string(roster->hosts[i].name));

    if (json_array_size(hosts) >= 2)
        return json_incref(hosts);
    rpc_request_error(request, BOT_EREFUSED, "a qualification needs at least two hosts");
    return NULL;
}

static void
on_qualify(struct rpc_request *request, json_t *args, void *data)
{
    struct fanout_part *part = data;
    const char *source = json_str(args, "source");
    char why[400];
    if (*source != '/' && strncmp(source, "iscsi://", 8) != 0) {
        rpc_request_error(request, -EINVAL,
                          "SOURCE must be an absolute path or iscsi://PORTAL/IQN/LUN");
        return;
    }
    if (zones_check_manager(part->agent, why, sizeof why)) {
        rpc_request_error(request, BOT_EZONE, "%s", why);
        return;
    }

    json_auto_t *hosts = choose_hosts(part->agent, request, json_object_get(args, "hosts"));
    struct job *job = hosts ? op_new(&class, request, args) : NULL;
    if (!job)
        return;

    job->qualify.hosts = json_deep_copy(hosts);
    job->qualify.call = call_from_thread;
    text_copy(job->cluster, part->agent->host.roster->cluster);
    job->fanout = (struct fanout){ .agent = part->agent,
                                   .request = request,
                                   .step_call = STEP_CALL,
                                   .step_ms = STEP_MS + 4 * GRACE_MS };
    fanout_part_start(part, &job->qualify.op);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    static const struct fanout_verb verbs[] = {
        { STEP_CALL, on_step, .for_peers = true },
        { "volume.qualify", on_qualify },
        { 0 },
    };
    const struct fanout_part model = {
        .agent = agent,
        .tasks = { .loop = agent->loop, .limit = 1, .what = "qualifications" },
        .steps = { .loop = agent->loop, .limit = STEPS_MAX, .what = "qualification steps" },
    };
    return fanout_part_open(&model, verbs, ret_self);
}

const struct agent_part part_qualify = { .name = "qualify",
                                         .open = open_part,
                                         .close = fanout_part_close };
