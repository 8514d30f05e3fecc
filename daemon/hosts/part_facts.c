/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The call host.facts: this host's hardware, versions, certificate and initiator names, and the
 * paths to each of its LUNs. */
#include "daemon/parts.h"

#include "base/runner.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "cluster/pki.h"
#include "daemon/hosts/machine.h"
#include "daemon/peers/protocol.h"
#include "lun/block/multipath.h"
#include "lun/initiator.h"
#include "lun/iscsi/iscsi_source.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>

#define SURVEYS_MAX 8
#define STATUS_MS 2000

struct facts {
    struct agent *agent;
    struct runner runner;
};

struct survey {
    struct rpc_request *request;
    json_t *result; /* each of its "luns" has a "socket" until the work is done */
    char host_id[LUN_HOST_ID_SIZE];
};

static json_t *
path_item(const char *name, const char *state)
{
    return json_pack("{s:o, s:s}", "path", rpc_json_text(name), "state", state);
}

/* The mount daemon numbers the portals in the order of the source. */
static const char *
state_of(const json_t *status, unsigned path)
{
    const json_t *down = json_object_get(status, "paths_down");
    if (!down || json_is_object(json_object_get(status, "lost")))
        return "unknown";
    for (size_t i = 0; i < json_array_size(down); i++)
        if (json_integer_value(json_array_get(down, i)) == path)
            return "down";

    bool answers = json_is_object(json_object_get(status, "array_error")); /* but with errors */
    return json_flag(status, "suspended") && !answers ? "down" : "up";
}

static void
add_multipath(json_t *paths, const struct multipath *map)
{
    char link[64], target[PATH_MAX];
    for (unsigned i = 0; i < map->path_count; i++) {
        snprintf(link, sizeof link, "/sys/dev/block/%u:%u", major(map->paths[i]),
                 minor(map->paths[i]));
        const char *name = map->is_nvme ? map->nvme.names[i]
                                        : basename(realpath(link, target) ? target : link);
        json_array_append_new(paths, path_item(name, map->failed[i] ? "down" : "up"));
    }
}

/* Adds the "transport" and "paths" of 'lun'.  It waits for the mount daemon, so it runs on the
 * thread. */
static void
survey_lun(json_t *lun)
{
    const char *source = json_str(lun, "source");
    const char *transport;
    json_t *paths = json_array();
    json_auto_t *status = NULL;
    struct rpc_client *client;
    struct iscsi_source iscsi;
    struct multipath map;
    char why[MULTIPATH_WHY_SIZE];

    if (rpc_client_open(json_str(lun, "socket"), &client) == 0) {
        (void)!rpc_client_call(client, "volume.status", NULL, STATUS_MS, NULL, &status);
        rpc_client_close(client);
    }

    bool is_device = strncmp(source, "/dev/", strlen("/dev/")) == 0;
    if (iscsi_source_parse(source, &iscsi, why, sizeof why) == 0) {
        transport = "iscsi";
        for (unsigned i = 0; i < iscsi.path_count; i++)
            json_array_append_new(paths, path_item(iscsi.portals[i], state_of(status, i)));
    } else if (is_device && multipath_read(source, &map, NULL, 0) == 0) {
        transport = map.is_nvme ? "nvme" : "multipath";
        add_multipath(paths, &map);
    } else {
        transport = is_device ? "block" : "file";
        json_array_append_new(paths, path_item(text_or_dash(source), state_of(status, 0)));
    }

    json_object_set_new(lun, "transport", json_string(transport));
    json_object_set_new(lun, "paths", paths);
    json_object_del(lun, "socket");
}

static int
survey_work(void *arg)
{
    struct survey *survey = arg;
    json_t *luns = json_object_get(survey->result, "luns");
    json_object_set_new(survey->result, "hardware", machine_hardware(""));
    json_object_update_new(json_object_get(survey->result, "versions"), machine_versions(""));

    size_t portals = 2; /* what most sites have, before the first volume tells */
    for (size_t i = 0; i < json_array_size(luns); i++) {
        json_t *lun = json_array_get(luns, i);
        survey_lun(lun);
        if (json_says(lun, "transport", "iscsi"))
            portals = MAX_OF(portals, json_array_size(json_object_get(lun, "paths")));
    }

    const struct lun_options host = { .host_id = survey->host_id };
    json_object_set_new(survey->result, "initiators",
                        lun_initiators_list(&host, (unsigned)portals));
    return 0;
}

static void
survey_drop(void *arg)
{
    struct survey *survey = arg;
    json_decref(survey->result);
    free(survey);
}

static void
survey_done(void *arg, const struct rpc_answer *outcome)
{
    struct survey *survey = arg;
    if (outcome->error)
        rpc_request_error(survey->request, outcome->error, "%s", outcome->message);
    else
        rpc_request_result(survey->request, json_incref(survey->result));
    survey_drop(survey);
}

/* Returns the facts that the loop has.  The result shares nothing with the loop's data, as the
 * thread changes it. */
static json_t *
known_facts(const struct agent *agent)
{
    char folder[HOST_PATH_SIZE + 16];
    struct pki_identity identity;
    json_t *luns = json_array();

    for (const struct volume *volume = agent->volumes ? volumes_first(agent->volumes) : NULL;
         volume; volume = volume->next)
        if (volume->known)
            json_array_append_new(luns, json_pack("{s:s, s:s, s:s, s:s}", "volume", volume->label,
                                                  "volume_uuid", volume->uuid, "source",
                                                  volume->source, "socket", volume->path));

    host_path(agent->host.conf_dir, "pki", folder, sizeof folder);
    json_t *expires = pki_host_identity(folder, &identity) ? json_null()
                                                           : json_integer(identity.until);
    return json_pack("{s:s, s:{s:s, s:i, s:s*}, s:o, s:o}", "host", agent->host.name, "versions",
                     "botella", PACKAGE_VERSION, "protocol", PROTOCOL_VERSION, "accelerator",
                     rpc_args_text(agent->offer, "accel"), "certificate_expires_s", expires, "luns",
                     luns);
}

static void
on_facts(struct rpc_request *request, json_t *args, void *data)
{
    struct facts *facts = data;
    struct survey *survey = malloc(sizeof *survey);
    (void)args;
    if (!survey) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }

    *survey = (struct survey){ .request = request, .result = known_facts(facts->agent) };
    text_copy(survey->host_id, facts->agent->host.uuid);

    (void)run_start(&facts->runner,
                    &(struct run_config){ .arg = survey,
                                          .done = survey_done,
                                          .request = request,
                                          .thread = { .work = survey_work, .drop = survey_drop } });
}

static int
part_open(struct agent *agent, void **ret_self)
{
    struct facts *facts = malloc(sizeof *facts);
    if (!facts)
        return -ENOMEM;
    *facts = (struct facts){
        .agent = agent,
        .runner = { .loop = agent->loop, .limit = SURVEYS_MAX, .what = "queries for facts" },
    };

    int error = rpc_verbs_add(agent->verbs, "host.facts", on_facts, facts);
    if (error) {
        free(facts);
        return error;
    }

    *ret_self = facts;
    return 0;
}

static void
part_close(void *self)
{
    struct facts *facts = self;
    runner_stop(&facts->runner);
    free(facts);
}

const struct agent_part part_facts = { .name = "facts", .open = part_open, .close = part_close };
