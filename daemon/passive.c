/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/passive.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/parts.h"
#include "daemon/settings/rebuild.h"
#include "daemon/settings/settings.h"
#include "daemon/settings/zone_mounts.h"

#include <assert.h>
#include <errno.h>

/* The part, with the one cluster.take_over that is in progress. */
struct passive {
    struct agent *agent;
    struct runner runner;
    struct rpc_request *request; /* NULL: there is none */
    bool dry_run, force;
    json_t *volumes; /* for the result */
    json_t *pending; /* the settings of the volumes that are yet to be looked at */
};

bool
passive_withholds(const struct agent *agent, const struct agent_part *part)
{
    static const struct agent_part *const harmless[] = {
        &part_settings, &part_zones, &part_access, &part_operations, &part_passive,
    };

    for (size_t i = 0; i < ARRAY_SIZE(harmless); i++)
        if (part == harmless[i])
            return false;
    return rebuild_is_passive(agent);
}

/* --- cluster.take_over ------------------------------------------------------------------------ */

static void
take_over(struct passive *passive, struct rpc_request *request, json_t *result)
{
    struct agent *agent = passive->agent;
    const json_t *used = json_find(passive->volumes, "state", "in-use");
    if (used && !passive->force) {
        char hosts[400];
        rpc_request_error(request, BOT_EREFUSED,
                          "volume %s is in use by %s, so the former cluster is not lost: switch "
                          "its hosts off, or add --force if they are only cut off",
                          json_text(used, "label"), json_list(used, "hosts", hosts, sizeof hosts));
        return;
    }

    int error = rebuild_activate(agent);
    if (error) {
        rpc_request_error(request, error, "%s", settings_strerror(error));
        return;
    }

    const json_t *failures = json_object_get(agent->start_alarms, "alarms");
    size_t earlier = json_array_size(failures);
    agent_activate(agent);

    failures = json_object_get(agent->start_alarms, "alarms");
    if (json_array_size(failures) > earlier)
        rpc_request_error(request, -EIO, "the cluster has taken over, but: %s",
                          json_string_value(json_array_get(failures, earlier)));
    else
        rpc_request_result(request, json_incref(result));
}

static void
finish(struct passive *passive)
{
    struct rpc_request *request = passive->request;
    json_auto_t *result = json_pack("{s:O, s:b}", "volumes", passive->volumes, "dry_run",
                                    passive->dry_run);

    passive->request = NULL;
    if (passive->runner.stopped)
        rpc_request_error(request, -ECANCELED, "botellad is stopping");
    else if (passive->dry_run)
        rpc_request_result(request, json_incref(result));
    else
        take_over(passive, request, result);

    json_decrefp(&passive->volumes);
    json_decrefp(&passive->pending);
}

static void look_at_next(struct passive *passive);

static void
on_looked(void *arg, const struct rpc_answer *outcome)
{
    struct passive *passive = arg;
    const json_t *setting = json_array_get(passive->pending, 0);
    const char *why = outcome->error ? outcome->message : rpc_args_text(outcome->result, "error");

    json_t *volume = json_pack("{s:s, s:s}", "label", json_str(setting, "label"), "uuid",
                               json_str(setting, "uuid"));
    if (why) {
        json_object_update_new(volume, json_pack("{s:s, s:[], s:o}", "state", "unreachable",
                                                 "hosts", "why", rpc_json_text(why)));
    } else {
        json_object_set(volume, "state", json_object_get(outcome->result, "state"));
        json_object_set(volume, "hosts", json_object_get(outcome->result, "hosts"));
    }

    json_array_append_new(passive->volumes, volume);
    json_array_remove(passive->pending, 0);
    look_at_next(passive);
}

static void
look_at_next(struct passive *passive)
{
    json_t *setting = json_array_get(passive->pending, 0);
    assert(passive->request);

    if (!setting || passive->runner.stopped)
        finish(passive);
    else
        zone_mounts_run(passive->agent, &passive->runner, "hosts", setting,
                        (struct run_config){ .arg = passive, .done = on_looked });
}

static void
on_take_over(struct rpc_request *request, json_t *args, void *self)
{
    struct passive *passive = self;
    if (!rebuild_is_passive(passive->agent)) {
        rpc_request_error(request, BOT_EREFUSED,
                          "the cluster is active; only one from cluster restore has to take over");
        return;
    }
    if (passive->request) {
        rpc_request_error(request, -EBUSY, "another cluster take-over is in progress");
        return;
    }

    passive->request = request;
    passive->dry_run = json_flag(args, "dry_run");
    passive->force = json_flag(args, "force");
    passive->volumes = json_array();
    passive->pending = json_array();

    json_auto_t *mounts = settings_list(passive->agent->settings, ZONE_MOUNTS_SECTION);
    const char *label;
    json_t *setting;
    json_object_foreach(mounts, label, setting)
        json_array_append(passive->pending, setting);
    look_at_next(passive);
}

/* --- the part --------------------------------------------------------------------------------- */

static void
add_status(void *self, json_t *status)
{
    const struct passive *passive = self;
    if (rebuild_is_passive(passive->agent))
        alarm_raise(status, ALARM_CLUSTER_PASSIVE, NULL);
}

static void
close_part(void *self)
{
    struct passive *passive = self;
    runner_stop(&passive->runner);
    assert(!passive->request);
    free(passive);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct passive *passive = malloc(sizeof *passive);
    if (!passive)
        return -ENOMEM;
    *passive = (struct passive){ .agent = agent, .runner.loop = agent->loop };

    int error = rpc_verbs_add(agent->verbs, "cluster.take_over", on_take_over, passive);
    if (error) {
        free(passive);
        return error;
    }

    *ret_self = passive;
    return 0;
}

const struct agent_part part_passive = {
    .name = "passive",
    .open = open_part,
    .close = close_part,
    .status = add_status,
};
