/* SPDX-License-Identifier: GPL-2.0-or-later */
/* lun.list, the tasks of volume_job.h, and the steps that these give to this host. */
#include "daemon/parts.h"

#include "api/args.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/zone_mounts.h"
#include "daemon/storage/fanout_part.h"
#include "daemon/storage/part_fstab.h"
#include "daemon/storage/volume_job.h"

#include <errno.h>
#include <string.h>

#define TASKS_MAX 8
#define STEPS_MAX 16
#define ANSWER_MS (ZONE_MOUNTS_STEP_MS + 30000)

static const struct task_kind {
    const char *call;
    int (*work)(struct volume_job *job);
} kinds[] = {
    { "volume.create", volume_create },
    { "volume.mount", volume_mount },
    { "volume.retire", volume_retire },
};

/* --- arguments -------------------------------------------------------------------------------- */

/* Returns what is wrong, or NULL.  The initiator and the watchdog become mount options. */
static const char *
objection(const json_t *args)
{
    const char *source = rpc_args_text(args, "source"), *chap = rpc_args_text(args, "chap");
    const char *watchdog = rpc_args_text(args, "watchdog");
    const char *profile = rpc_args_text(args, "profile");

    if (source && strchr(source, '/') && *source != '/' && strncmp(source, "iscsi://", 8) != 0)
        return "SOURCE must be an absolute path or iscsi://PORTAL/IQN/LUN";
    if (chap && (strcspn(chap, ":") >= strcspn(chap, "\r\n") || *chap == ':'))
        return "the CHAP secret must begin with the line user:password";
    if (strpbrk(json_str(args, "initiator"), ", \t\n"))
        return "an initiator name cannot contain a comma or a blank";
    if (watchdog && (strchr(watchdog, ',') || (*watchdog != '/' && strcmp(watchdog, "off") != 0)))
        return "--watchdog takes a device or off";
    if (rpc_args_text(args, "trust_fua") && !json_says(args, "trust_fua", "yes") &&
        !json_says(args, "trust_fua", "no"))
        return "--trust-fua takes yes or no";
    if (profile && strcmp(profile, "safe") != 0 && strcmp(profile, "fast") != 0)
        return "--profile takes safe or fast";
    return NULL;
}

/* --- steps on this host ----------------------------------------------------------------------- */

/* A step that changes something is never cut short. */
static void
run_step(struct fanout_part *part, struct rpc_request *request, const char *step, json_t *args)
{
    const struct run_config config = { .arg = request,
                                       .done = fanout_answer,
                                       .request = request,
                                       .cancellable = strcmp(step, "list") == 0 };
    zone_mounts_run(part->agent, &part->steps, step, args, config);
}

static void
on_step(struct rpc_request *request, json_t *args, void *data)
{
    struct fanout_part *part = data;
    if (json_says(args, "step", "mount"))
        fstab_mount_now(part->agent, json_str(args, "uuid"), request);
    else
        run_step(part, request, json_str(args, "step"), args);
}

static void
on_list(struct rpc_request *request, json_t *args, void *data)
{
    if (objection(args))
        rpc_request_error(request, -EINVAL, "%s", objection(args));
    else
        run_step(data, request, "list", args);
}

/* --- tasks ------------------------------------------------------------------------------------ */

static int
run(struct op *op)
{
    struct volume_job *job = (struct volume_job *)op;
    op->result = json_object();
    job->common = json_object();
    return job->run(job);
}

static void
clear(struct op *op)
{
    json_decref(((struct volume_job *)op)->common);
    json_decref(((struct volume_job *)op)->view);
}

static const struct op_class class = { sizeof(struct volume_job), run, .clear = clear };

static void
on_task(struct rpc_request *request, json_t *args, void *data)
{
    struct fanout_part *part = data;
    const struct task_kind *kind = kinds;
    char why[400];
    while (strcmp(kind->call, rpc_request_verb(request)) != 0)
        kind++;

    if (objection(args)) {
        rpc_request_error(request, -EINVAL, "%s", objection(args));
        return;
    }
    if (zones_check_manager(part->agent, why, sizeof why)) {
        rpc_request_error(request, BOT_EZONE, "%s", why);
        return;
    }

    struct volume_job *job = op_new(&class, request, args);
    if (!job)
        return;
    job->run = kind->work;
    job->has_all_features = volume_features_are_allowed(part->agent);
    job->fanout = (struct fanout){ .agent = part->agent,
                                   .request = request,
                                   .step_call = VOLUME_STEP_CALL,
                                   .step_ms = ANSWER_MS };
    if (part->agent->settings)
        fanout_part_start(part, &job->op);
    else
        op_answer(&job->op, -ENOMEM);
}

/* --- the part --------------------------------------------------------------------------------- */

static int
open_part(struct agent *agent, void **ret_self)
{
    static const struct fanout_verb verbs[] = {
        { VOLUME_STEP_CALL, on_step, .for_peers = true },
        { "lun.list", on_list },
        { "volume.create", on_task },
        { "volume.mount", on_task },
        { "volume.retire", on_task },
        { 0 },
    };
    const struct fanout_part model = {
        .agent = agent,
        .tasks = { .loop = agent->loop, .limit = TASKS_MAX, .what = "tasks on volumes" },
        .steps = { .loop = agent->loop, .limit = STEPS_MAX, .what = "steps on LUNs" },
    };
    return fanout_part_open(&model, verbs, ret_self);
}

const struct agent_part part_volumes = { .name = "volumes",
                                         .open = open_part,
                                         .close = fanout_part_close };
