/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/storage/volume_job.h"

#include "base/table.h"
#include "daemon/inventory/catalog.h"
#include "daemon/settings/settings.h"
#include "daemon/peers/protocol.h"
#include "daemon/settings/zone_mounts.h"

#include <errno.h>
#include <string.h>

int
volume_job_announce(struct volume_job *job, const char *text)
{
    op_progress(&job->op, json_pack("{s:s}", "text", text));
    return op_check_cancel(&job->op);
}

/* --- the cluster ------------------------------------------------------------------------------ */

static bool
is_up(const struct agent *agent, const char *host)
{
    return strcmp(host, agent->host.name) == 0 ||
           (agent_is_connected(agent, host) && !agent_is_silent(agent, host));
}

static json_t *
view_hosts(const struct agent *agent)
{
    const struct roster *roster = agent->host.roster;
    json_t *hosts = json_array();
    for (const struct roster_host *host = roster->hosts; host < roster->hosts + roster->host_count;
         host++) {
        json_t *zones = json_object();
        for (unsigned i = 0; i < host->zones.count; i++)
            json_object_set_new(zones, host->zones.names[i], json_true());
        json_array_append_new(hosts, json_pack("{s:s, s:o, s:b}", "name", host->name, "zones",
                                               zones, "up", is_up(agent, host->name)));
    }
    return hosts;
}

static json_t *
view_volumes(struct agent *agent)
{
    json_auto_t *known = catalog_volumes(agent->inventory);
    const struct inventory_table *table = agent->known;
    json_t *volumes = json_object(), *volume;
    const char *uuid;
    json_object_foreach(known, uuid, volume) {
        const char *label = rpc_args_text(volume, "label"), *zone = rpc_args_text(volume, "zone");
        json_t *hosts = json_array(), *others = json_array();
        for (size_t i = 0; i < table->host_count; i++) {
            const struct inventory_host *host = &table->hosts[i];
            const struct reported_volume *told = inventory_host_volume(host, uuid);
            bool reads = is_up(agent, host->name) && told && told->ok;
            if (told)
                json_array_append_new(reads ? hosts : others, json_string(host->name));
        }

        json_object_set_new(volumes, uuid,
                            json_pack("{s:s, s:s, s:o, s:o}", "label", label ? label : uuid, "zone",
                                      zone ? zone : "", "hosts", hosts, "others", others));
    }
    return volumes;
}

static int
look(struct run *run, void *arg)
{
    struct volume_job *job = arg;
    struct agent *agent = job->fanout.agent;
    json_auto_t *mounts = settings_list(agent->settings, ZONE_MOUNTS_SECTION);
    (void)run;

    json_decref(job->view);
    job->view = json_pack("{s:s, s:o, s:o, s:o}", "self", agent->host.name, "hosts",
                          view_hosts(agent), "volumes", view_volumes(agent), "mounts",
                          json_deep_copy(mounts));
    return job->view ? 0 : -ENOMEM;
}

int
volume_job_look(struct volume_job *job)
{
    int error = run_on_loop(look, job);
    return error ? op_fail(&job->op, error, "%s", bot_strerror(error)) : 0;
}

json_t *
volume_job_hosts(const struct volume_job *job, const char *zone, bool up)
{
    json_t *names = json_array(), *host;
    size_t i;
    json_array_foreach(json_object_get(job->view, "hosts"), i, host)
        if ((!*zone || json_object_get(json_object_get(host, "zones"), zone)) &&
            json_flag(host, "up") == up)
            json_array_append(names, json_object_get(host, "name"));
    return names;
}

int
volume_job_check_readable(struct volume_job *job, const char *zone)
{
    const char *uuid;
    json_t *volume;
    json_object_foreach(json_object_get(job->view, "volumes"), uuid, volume) {
        const char *other = json_string_value(json_object_get(volume, "zone"));
        if (!json_array_size(json_object_get(volume, "hosts")) &&
            (!*zone || !*other || strcmp(zone, other) == 0))
            return op_fail(&job->op, BOT_EREFUSED,
                           "cannot tell what the guests on volume %s use, as no host can "
                           "read it: mount it, or if it is gone for good: botella volume "
                           "forget %s",
                           json_text(volume, "label"), json_text(volume, "label"));
    }
    return 0;
}

/* --- calls ------------------------------------------------------------------------------------ */

/* Callers retry, or go on to other hosts, so the reason is that of the last call. */
static int
outcome_of(struct volume_job *job, const json_t *call)
{
    const json_t *result = json_object_get(call, "result");
    const char *host = rpc_args_text(call, "host"), *refused = rpc_args_text(result, "refused");
    int error = (int)json_number(call, "error");
    if (host && refused)
        return op_reword(&job->op, BOT_EREFUSED, "host %s: %s", host, refused);
    if (result)
        return 0;

    if (error >= 0)
        error = BOT_EUNKNOWN;
    if (host)
        return op_reword(&job->op, error, "host %s: %s", host, json_text(call, "message"));
    return op_reword(&job->op, error, "%s", json_text(call, "message"));
}

int
volume_job_steps(struct volume_job *job, const json_t *hosts, const char *step, json_t *more,
                 json_t **ret_calls)
{
    json_auto_t *calls = json_array(), *args = json_pack("{s:s}", "step", step);
    json_t *item;
    size_t i;

    json_object_update(args, job->common);
    json_object_update_new(args, more);
    json_array_foreach(hosts, i, item)
        json_array_append_new(calls, json_pack("{s:O, s:O}", "host", item, "args", args));
    if (json_array_size(calls) != json_array_size(hosts))
        return op_fail(&job->op, -ENOMEM, "out of memory");

    fanout_call(&job->fanout, calls);
    if (ret_calls)
        *ret_calls = json_incref(calls);

    json_array_foreach(calls, i, item) {
        int error = outcome_of(job, item);
        if (error)
            return error;
    }
    return 0;
}

int
volume_job_step(struct volume_job *job, const char *host, const char *step, json_t *more,
                json_t **ret_result)
{
    json_auto_t *hosts = json_pack("[s]", host), *calls = NULL;
    int error = volume_job_steps(job, hosts, step, more, &calls);
    if (error)
        return error;
    if (!json_array_size(calls))
        return op_fail(&job->op, -ENOMEM, "out of memory");

    if (ret_result)
        *ret_result = json_incref(json_object_get(json_array_get(calls, 0), "result"));
    return 0;
}

int
volume_job_verb(struct volume_job *job, const char *verb, json_t *args, json_t **ret_result)
{
    json_auto_t *calls = json_pack("[{s:s, s:o}]", "verb", verb, "args", args);
    fanout_call(&job->fanout, calls);
    int error = outcome_of(job, json_array_get(calls, 0));
    if (!error && ret_result)
        *ret_result = json_incref(json_object_get(json_array_get(calls, 0), "result"));
    return error;
}

bool
volume_features_are_allowed(struct agent *agent)
{
    const unsigned release = 7;
    char why[256];
    return !protocol_require(agent, release, "upgrading a volume", why, sizeof why);
}
