/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/plan/newcomers.h"

#include "base/scope.h"
#include "base/table.h"
#include "daemon/plan/fit_private.h"
#include "hypervisor/conf/guest_text.h"
#include "hypervisor/files/snapshot_journal.h"
#include "migrate/failover.h"
#include "migrate/placing.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SIZE_RANKS ((uint64_t)1 << 20) /* of 16 MiB each */

/* Questions, answers and specs go by UUID, since newcomers may share a name. */
struct newcomers {
    struct guests *guests;
    struct rpc_request *request;
    json_t *args; /* the request's */
    json_t *questions, *hosts;
    json_t *specs;    /* of those that are to start */
    json_t *own;      /* this host's answers */
    json_t *verdicts; /* { UUID: { host, memory_bytes } or { why } } */
};

static void
finish(struct newcomers *it, int error)
{
    if (error)
        rpc_request_error(it->request, error, "%s", bot_strerror(error));
    else
        rpc_request_result(it->request, json_pack("{s:O}", "guests", it->verdicts));
    json_decref(it->questions);
    json_decref(it->hosts);
    json_decref(it->specs);
    json_decref(it->own);
    json_decref(it->verdicts);
    free(it);
}

static void
reject(struct newcomers *it, const char *uuid, const char *why)
{
    json_object_set_new(it->verdicts, uuid, json_pack("{s:o}", "why", rpc_json_text(why)));
}

static void
add(struct newcomers *it, const json_t *item, struct guest_conf *conf)
{
    const char *uuid = json_text(item, "uuid"), *text = json_text(item, "conf");
    const struct volume *volume = volumes_find(it->guests->agent->volumes,
                                               json_text(item, "volume"));
    const json_t *files = json_object_get(item, "files");
    char why[GUEST_WHY_SIZE] = "its volume is not mounted";
    if (!volume || guest_text_parse(text, strlen(text), GUEST_CONF_NAME, conf, why, sizeof why)) {
        reject(it, uuid, why);
        return;
    }
    conf->is_template = false; /* its clones need what it needs */
    json_t *question = fit_question(volume, conf, NULL);
    json_object_update_new(question, json_pack("{s:s, s:o}", "guest", uuid, "files",
                                               files ? json_deep_copy(files) : json_array()));
    json_array_append_new(it->questions, question);
    if (!json_is_true(json_object_get(item, "start")))
        return;
    json_t *spec = placing_spec(conf, volume->uuid, volume->claimed_zone);
    json_object_update_new(spec, json_pack("{s:s, s:b}", "uuid", uuid, "restart", true));
    json_object_del(spec, "hosts"); /* a start ignores failover.hosts */
    /* Among equals the largest comes first, or small ones could leave no host with room for it. */
    json_int_t size = (json_int_t)MIN_OF(conf->memory_bytes >> 24, SIZE_RANKS - 1);
    json_object_set_new(spec, "priority",
                        json_integer((json_int_t)conf->failover_priority * (json_int_t)SIZE_RANKS +
                                     size));
    json_array_append_new(it->specs, spec);
}

/* Only this host has looked at the files on the volumes. */
static void
merge_own(const struct newcomers *it, const char *uuid, json_t *unfit)
{
    const char *self = it->guests->agent->host.name, *host;
    json_t *own = json_object_get(json_object_get(it->own, uuid), self), *reasons, *reason;
    size_t i;
    json_array_foreach(own, i, reason)
        if (json_is_true(json_object_get(reason, "shared")))
            json_object_foreach(unfit, host, reasons)
                json_array_append(reasons, reason);
    if (json_array_has_text(it->hosts, self))
        json_object_set(unfit, self, own);
}

/* Whether any host could start it alone.  A host that cannot be reached is the last to be quoted.
 */
static void
judge_alone(struct newcomers *it, const char *uuid, json_t *unfit)
{
    const char *host, *quoted = NULL;
    char why[GUEST_WHY_SIZE];
    json_t *reasons, *reason;
    size_t i;
    json_object_foreach(unfit, host, reasons) {
        if (!json_array_size(reasons)) {
            json_object_set_new(it->verdicts, uuid, json_pack("{s:s}", "host", host));
            return;
        }
        if (!quoted || !json_says(json_array_get(reasons, 0), "check", "reachability"))
            quoted = host;
    }
    snprintf(why, sizeof why, "host %s", quoted ? quoted : "-");
    json_array_foreach(json_object_get(unfit, quoted), i, reason)
        snprintf(why + strlen(why), sizeof why - strlen(why), "%s %s", i ? ";" : ":",
                 json_text(reason, "text"));
    reject(it, uuid, why);
}

/* Leaves out the guests that no host can start, and the hosts that were not asked. */
static json_t *
to_be_placed(const struct newcomers *it, const json_t *answers)
{
    const struct roster *roster = it->guests->agent->host.roster;
    json_t *specs = json_array(), *spec;
    size_t i;
    json_array_foreach(it->specs, i, spec) {
        json_t *unfit = json_object_get(answers, json_str(spec, "uuid"));
        if (!rpc_args_text(json_object_get(it->verdicts, json_str(spec, "uuid")), "host"))
            continue;
        for (unsigned n = 0; n < roster->host_count; n++)
            if (!json_object_get(unfit, roster->hosts[n].name))
                json_object_set_new(unfit, roster->hosts[n].name,
                                    json_pack("[{s:s}]", "text", "it takes no arriving guests"));
        json_object_set(spec, "unfit", unfit);
        json_array_append(specs, spec);
    }
    return specs;
}

static int
judge_together(struct newcomers *it, const json_t *answers)
{
    json_auto_t *specs = to_be_placed(it, answers), *earlier = json_array();
    const char *host;
    json_t *spec, *bytes;
    size_t i;
    json_object_foreach(json_object_get(it->args, "reserved"), host, bytes)
        json_array_append_new(earlier, json_pack("{s:s, s:b, s:O}", "host", host, "pending", true,
                                                 "memory_bytes", bytes));
    int error = failover_place_with(it->guests->failover, specs, FAILOVER_PLACE_ORPHANS, earlier);
    json_array_foreach(specs, i, spec) {
        const char *uuid = json_text(spec, "uuid");
        char why[GUEST_WHY_SIZE];
        snprintf(why, sizeof why, "together with the other guests: %s",
                 rpc_args_text(spec, "to") ? "no host can take all that it must be together with"
                                           : json_text(spec, "why"));
        if (rpc_args_text(spec, "to") && !json_is_true(json_object_get(spec, "split")))
            json_object_set_new(it->verdicts, uuid,
                                json_pack("{s:s, s:I}", "host", json_text(spec, "to"),
                                          "memory_bytes", json_number(spec, "memory_bytes")));
        else if (!it->guests->may_overcommit)
            reject(it, uuid, why);
    }
    return error;
}

static void
on_others(void *arg, json_t *answers)
{
    struct newcomers *it = arg;
    const char *uuid;
    json_t *unfit;
    if (fit_is_stopped(it->guests->fit)) {
        finish(it, -ECANCELED);
        return;
    }
    json_object_foreach(answers, uuid, unfit) {
        merge_own(it, uuid, unfit);
        judge_alone(it, uuid, unfit);
    }
    finish(it, judge_together(it, answers));
}

static void
on_own(void *arg, json_t *answers)
{
    struct newcomers *it = arg;
    json_auto_t *others = json_array();
    json_t *host;
    size_t i;
    it->own = json_incref(answers);
    json_array_foreach(it->hosts, i, host)
        if (json_is_string(host) &&
            strcmp(json_string_value(host), it->guests->agent->host.name) != 0)
            json_array_append(others, host);
    int error = fit_ask(it->guests->fit, FIT_CHECK, it->questions, others, on_others, it);
    if (error)
        finish(it, error);
}

void
newcomers_on_call(struct rpc_request *request, json_t *args, void *data)
{
    struct guests *guests = data;
    json_auto_t *self = json_pack("[s]", guests->agent->host.name);
    json_t *hosts = json_object_get(args, "hosts"), *item;
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    struct newcomers *it = conf ? malloc(sizeof *it) : NULL;
    size_t i;
    if (!it) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    *it = (struct newcomers){
        guests, request, args, json_array(), .specs = json_array(), .verdicts = json_object()
    };
    it->hosts = json_incref(json_array_size(hosts) ? hosts : self);
    json_array_foreach(json_object_get(args, "guests"), i, item)
        add(it, item, conf);
    int error = fit_ask(guests->fit, FIT_START, it->questions, self, on_own, it);
    if (error)
        finish(it, error);
}
