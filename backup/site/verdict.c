/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/site/verdict.h"

#include "backup/site/census.h"
#include "backup/site/role.h"
#include "base/read_batch.h"
#include "base/scope.h"

#include <errno.h>
#include <string.h>

#define BATCH_GUESTS 256
#define BATCH_BYTES (RPC_LINE_MAX / 2)
#define ANSWER_MS 120000
#define OBSTACLE_MAX 400                  /* bytes of one in an answer */
#define OBSTACLES_MAX (SITE_TEXT_MAX / 4) /* of all together */

static bool
has(const json_t *object, const char *flag)
{
    return json_is_true(json_object_get(object, flag));
}

/* --- placing ---------------------------------------------------------------------------------- */

/* 'reserved' has the memory that earlier batches take of each host.  Empties 'batch'. */
static int
ask_hosts(const struct site *site, json_t *batch, json_t *reserved, json_t *placed)
{
    json_auto_t *result = NULL;
    const char *uuid;
    json_t *verdict;
    int error = backup_job_call(site->job, "site.fit",
                                json_pack("{s:o, s:O*, s:O}", "guests", json_copy(batch), "hosts",
                                          site->pairing.hosts, "reserved", reserved),
                                &result);
    json_array_clear(batch);
    json_object_foreach(json_object_get(result, "guests"), uuid, verdict) {
        const char *host = rpc_args_text(verdict, "host");
        json_object_set(placed, uuid, verdict);
        if (host)
            json_object_set_new(reserved, host,
                                json_integer(json_number(reserved, host) +
                                             json_number(verdict, "memory_bytes")));
    }
    return error;
}

int
site_place(const struct site *site, json_t *reports)
{
    json_auto_t *batch = json_array(), *reserved = json_object(), *placed = json_object();
    json_t *report;
    size_t i, size = 0;
    int error = 0;
    json_array_foreach(reports, i, report) {
        json_t *item = has(report, "ok") ? json_object_get(report, "machine") : NULL;
        if (json_object_get(item, "why"))
            json_object_set(placed, json_text(report, "uuid"), item);
        if (!item || json_object_get(item, "why") || error)
            continue;
        json_object_update_new(item, json_pack("{s:s, s:s, s:b}", "uuid", json_text(report, "uuid"),
                                               "volume", json_text(report, "volume_uuid"), "start",
                                               has(report, "start")));
        json_array_append(batch, item);
        size += json_dumpb(item, NULL, 0, JSON_COMPACT);
        if (size < BATCH_BYTES && json_array_size(batch) < BATCH_GUESTS)
            continue;
        error = ask_hosts(site, batch, reserved, placed);
        size = 0;
    }
    if (!error && json_array_size(batch))
        error = ask_hosts(site, batch, reserved, placed);
    json_array_foreach(reports, i, report) {
        const json_t *verdict = json_object_get(placed, json_text(report, "uuid"));
        json_object_set(report, "on", json_object_get(verdict, "host"));
        json_object_set(report, "obstacle", json_object_get(verdict, "why"));
    }
    return error;
}

/* Each was checked alone; the first of them would take the name. */
static void
refuse_namesakes(const struct site *site, json_t *reports)
{
    json_auto_t *taken = json_object();
    json_t *report;
    size_t i;
    json_array_foreach(reports, i, report) {
        json_auto_t *key = json_sprintf("%s/%s", json_text(report, "volume_uuid"),
                                        json_text(report, "guest"));
        if (!has(report, "ok") || has(report, "is_deleted"))
            continue;
        if (json_object_get(taken, json_string_value(key)))
            backup_job_outcome(site->job, report,
                               site_fail(site, -EEXIST,
                                         "another guest named %s would arrive on the same volume: "
                                         "rename one, or use site failover with --as",
                                         json_text(report, "guest")));
        json_object_set_new(taken, json_string_value(key), json_true());
    }
}

int
site_foresee(const struct site *site, json_t *reports)
{
    json_t *report;
    size_t i;
    refuse_namesakes(site, reports);
    int error = site_place(site, reports);
    if (error)
        return error;
    json_array_foreach(reports, i, report) {
        if (has(report, "ok") && has(report, "start"))
            json_object_set_new(report, "started",
                                json_boolean(!rpc_args_text(report, "obstacle")));
        if (!rpc_args_text(report, "obstacle"))
            continue;
        site_fail(site, 0, "it could not start: %s", json_text(report, "obstacle"));
        if (has(report, "start"))
            backup_job_outcome(site->job, report, BOT_EREFUSED);
        else
            json_array_append_new(json_object_get(report, "warnings"),
                                  rpc_json_text(site->job->why.text));
    }
    return 0;
}

/* --- all replicas ----------------------------------------------------------------------------- */

void
site_read_batch(const struct site *site, bool begins)
{
    volume_refs_foreach(site->volumes, volume)
        (begins ? read_batch_begin : read_batch_end)(volume->mount_point);
}

/* Returns NULL for one that has no point.  It takes no lock, so that no cycle is held up. */
static json_t *
examine(const struct site *site, const char *uuid, const json_t *guests)
{
    CLEANUP_REPLICA struct site_replica replica = { 0 };
    struct site_activation how = { 0 };
    if (site_replica_find(site, uuid, NULL, &replica) || !json_array_size(replica.points))
        return NULL;
    json_t *report = json_pack("{s:s, s:[]}", "uuid", uuid, "warnings");
    bool is_deleted = site_deleted_ms(replica.record) != 0;
    how.point = json_array_get(replica.points, 0);
    int error = site_foresee_activation(&replica, &how, report);
    if (!error && json_object_get(guests, uuid))
        error = site_fail(site, -EEXIST, "guest %s has its UUID",
                          json_text(json_object_get(guests, uuid), "name"));
    site_activation_clear(&how);
    backup_job_outcome(site->job, report, error);
    json_object_update_new(report,
                           json_pack("{s:s, s:b, s:b}", "uuid", uuid, "is_deleted", is_deleted,
                                     "start",
                                     !is_deleted && has(site_point_facts(how.point), "running")));
    return report;
}

/* Returns {UUID: {start, obstacle?}}: what a failover of all replicas would meet. */
static int
judge_all(const struct site *site, json_t **ret_verdicts)
{
    json_auto_t *uuids = NULL, *guests = NULL, *reports = json_array();
    const char *uuid;
    json_t *value;
    size_t i;
    *ret_verdicts = json_object();
    int error = site_replica_uuids(site, &uuids);
    if (error || !json_object_size(uuids) || (error = site_guests(site, &guests)))
        return error;
    json_object_foreach(uuids, uuid, value) {
        site_read_batch(site, true);
        json_array_append_new(reports, examine(site, uuid, guests));
    }
    site_read_batch(site, false);
    refuse_namesakes(site, reports);
    if ((error = site_place(site, reports)))
        return error;
    json_array_foreach(reports, i, value)
        json_object_set_new(*ret_verdicts, json_text(value, "uuid"),
                            json_pack("{s:b, s:O*}", "start", has(value, "start"), "obstacle",
                                      json_object_get(value,
                                                      has(value, "ok") ? "obstacle" : "error")));
    return 0;
}

void
site_describe_verdicts(const struct site *site, json_t *replicas)
{
    json_auto_t *verdicts = NULL;
    json_t *replica;
    size_t i;
    (void)!judge_all(site, &verdicts);
    json_array_foreach(replicas, i, replica) {
        const json_t *verdict = json_object_get(verdicts, json_text(replica, "uuid"));
        json_t *obstacle = json_object_get(verdict, "obstacle");
        json_object_set_new(replica, "startable",
                            json_string(obstacle  ? "no"
                                        : verdict ? "yes"
                                                  : "unknown"));
        json_object_set(replica, "obstacle", obstacle);
    }
}

/* --- between the sites ------------------------------------------------------------------------ */

/* Returns the 'verdicts' of the object 'uuids', with texts that are printable and fit a message. */
static json_t *
select_verdicts(const json_t *verdicts, json_t *uuids)
{
    json_t *selected = json_object(), *value;
    const char *uuid;
    size_t size = 0;
    json_object_foreach(uuids, uuid, value) {
        const json_t *verdict = json_object_get(verdicts, uuid);
        json_auto_t *text = site_wire_printable(json_object_get(verdict, "obstacle"));
        size_t length = MIN_OF(json_string_length(text), (size_t)OBSTACLE_MAX);
        json_t *obstacle = !length                ? NULL
                           : size > OBSTACLES_MAX ? json_string("see botella site replicas there")
                                                  : json_stringn(json_string_value(text), length);
        size += length;
        if (verdict)
            json_object_set_new(selected, uuid,
                                json_pack("{s:b, s:o*}", "start", has(verdict, "start"), "obstacle",
                                          obstacle));
    }
    return selected;
}

int
site_answer_verdicts(const struct site *site, struct site_link *link, const json_t *request)
{
    json_auto_t *verdicts = NULL;
    int error = judge_all(site, &verdicts);
    return error ? error
                 : site_link_send(link,
                                  json_pack("{s:o}", "guests",
                                            select_verdicts(verdicts,
                                                            json_object_get(request, "uuids"))),
                                  NULL, 0);
}

int
site_ask_verdicts(struct backup_job *job)
{
    const struct site site = site_of(job);
    CLEANUP_LINK struct site_link *link = NULL;
    json_t *uuids = json_object_get(job->op.args, "uuids");
    const json_t *answer;
    int error = site_link_dial(&site, 0, SITE_CONNECT_MS, &link);
    if (error)
        return error;
    site_link_limit(link, ANSWER_MS);
    error = site_link_ask(link, json_pack("{s:s, s:O}", "op", "verdicts", "uuids", uuids), &answer);
    if (!error)
        json_object_set_new(job->op.result, "guests",
                            select_verdicts(json_object_get(answer, "guests"), uuids));
    return error;
}
