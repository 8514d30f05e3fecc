/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/verdict.h"

#include "base/read_batch.h"
#include "base/scope.h"
#include "base/text.h"
#include "sites/census.h"
#include "sites/role.h"

#include <errno.h>
#include <string.h>

#define BATCH_GUESTS 256
#define BATCH_BYTES (RPC_LINE_MAX / 2)
#define ANSWER_MS 120000
#define OBSTACLE_MAX 400                  /* bytes of one in an answer */
#define OBSTACLES_MAX (SITE_TEXT_MAX / 4) /* of all together */

/* --- placing ---------------------------------------------------------------------------------- */

int
site_hosts(const struct site *site, json_t **ret_hosts)
{
    json_auto_t *result = NULL;
    int error = backup_job_call(site->job, "site.hosts", json_pack("{s:s}", "site", site->name),
                                &result);
    if (error)
        return error;

    *ret_hosts = json_incref(json_object_get(result, "hosts"));
    return 0;
}

/* The guests go to site.fit in batches, as one call has a limited size. */
struct placing {
    json_t *batch;    /* the guests that are yet to be asked about */
    size_t size;      /* of their JSON */
    json_t *reserved; /* {HOST: bytes of memory that earlier batches take} */
    json_t *placed;   /* {UUID: {host or why}} */
};

/* Empties the batch, unless it fails. */
static int
ask_hosts(const struct site *site, struct placing *it)
{
    json_auto_t *hosts = NULL;
    int error = site_hosts(site, &hosts);
    if (error)
        return error;

    json_t *args = json_pack("{s:o, s:O*, s:O}", "guests", json_copy(it->batch), "hosts", hosts,
                             "reserved", it->reserved);
    json_auto_t *result = NULL;
    error = backup_job_call(site->job, "site.fit", args, &result);
    json_array_clear(it->batch);
    it->size = 0;

    const char *uuid;
    json_t *verdict;
    json_object_foreach(json_object_get(result, "guests"), uuid, verdict) {
        const char *host = rpc_args_text(verdict, "host");
        json_object_set(it->placed, uuid, verdict);
        if (host)
            json_object_set_new(it->reserved, host,
                                json_integer(json_number(it->reserved, host) +
                                             json_number(verdict, "memory_bytes")));
    }
    return error;
}

/* Adds the guest to the batch, and asks about that if it is full. */
static int
enqueue(const struct site *site, struct placing *it, const struct site_report *report)
{
    json_t *item = report->machine;
    json_object_update_new(item, json_pack("{s:s, s:s, s:b}", "uuid", report->uuid, "volume",
                                           report->volume_uuid, "start", report->start));
    json_array_append(it->batch, item);
    it->size += json_dumpb(item, NULL, 0, JSON_COMPACT);

    bool is_full = it->size >= BATCH_BYTES || json_array_size(it->batch) >= BATCH_GUESTS;
    return is_full ? ask_hosts(site, it) : 0;
}

int
site_place(const struct site *site, struct site_reports *reports)
{
    struct placing it = { .batch = json_array(),
                          .reserved = json_object(),
                          .placed = json_object() };
    int error = 0;

    site_reports_foreach(reports, report) {
        if (!report->ok || !report->machine)
            continue;
        if (json_object_get(report->machine, "why")) /* its obstacle is known without asking */
            json_object_set(it.placed, report->uuid, report->machine);
        else if (!error)
            error = enqueue(site, &it, report);
    }
    if (!error && json_array_size(it.batch))
        error = ask_hosts(site, &it);

    /* After an error, the verdicts of the earlier batches still count. */
    site_reports_foreach(reports, report) {
        const json_t *verdict = json_object_get(it.placed, report->uuid);
        report->on = json_incref(json_object_get(verdict, "host"));
        report->obstacle = json_incref(json_object_get(verdict, "why"));
    }

    json_decref(it.batch);
    json_decref(it.reserved);
    json_decref(it.placed);
    return error;
}

/* Each was checked alone; the first of them would take the name. */
static void
refuse_namesakes(const struct site *site, struct site_reports *reports)
{
    json_auto_t *taken = json_object();
    site_reports_foreach(reports, report) {
        if (!report->ok || report->is_deleted)
            continue;

        json_auto_t *key = json_sprintf("%s/%s", report->volume_uuid, report->guest);
        if (json_object_get(taken, json_string_value(key)))
            site_outcome(site, report,
                         site_fail(site, -EEXIST,
                                   "another guest named %s would arrive on the same volume: "
                                   "rename one, or use site failover with --as",
                                   report->guest));
        json_object_set_new(taken, json_string_value(key), json_true());
    }
}

int
site_foresee(const struct site *site, struct site_reports *reports)
{
    refuse_namesakes(site, reports);
    int error = site_place(site, reports);
    if (error)
        return error;

    site_reports_foreach(reports, report) {
        if (report->ok && report->start)
            site_set_started(report, !json_is_string(report->obstacle));
        if (!json_is_string(report->obstacle))
            continue;

        site_fail(site, 0, "it could not start: %s", json_string_value(report->obstacle));
        if (report->start)
            site_outcome(site, report, BOT_EREFUSED);
        else
            site_warn(report, site->job->why.text);
    }
    return 0;
}

/* --- all replicas ----------------------------------------------------------------------------- */

void
site_read_batch(const struct site *site, bool begins)
{
    volume_refs_foreach(site->volumes, volume) {
        if (begins)
            read_batch_begin(volume->mount_point);
        else
            read_batch_end(volume->mount_point);
    }
}

/* Adds the report of a replica that has a point.  It takes no lock, so that no cycle is held up. */
static void
examine(const struct site *site, const char *uuid, const json_t *guests,
        struct site_reports *reports)
{
    CLEANUP_REPLICA struct site_replica replica = { 0 };
    struct site_activation how = { 0 };
    if (site_replica_find(site, uuid, NULL, &replica) || !json_array_size(replica.points))
        return;

    struct site_report *report = site_reports_add(reports);
    report->is_deleted = site_deleted_ms(replica.record) != 0;
    how.point = json_array_get(replica.points, 0);
    int error = site_foresee_activation(&replica, &how, report);
    if (!error && json_object_get(guests, uuid))
        error = site_fail(site, -EEXIST, "guest %s has its UUID",
                          json_text(json_object_get(guests, uuid), "name"));
    site_activation_clear(&how);

    site_outcome(site, report, error);
    text_copy(report->uuid, uuid);
    report->start = !report->is_deleted && json_flag(site_point_facts(how.point), "running");
}

/* Returns {UUID: {start, obstacle?}}: what a failover of all replicas would meet. */
static int
judge_all(const struct site *site, json_t **ret_verdicts)
{
    *ret_verdicts = json_object();

    json_auto_t *uuids = NULL;
    int error = site_replica_uuids(site, &uuids);
    if (error || !json_object_size(uuids))
        return error;
    json_auto_t *guests = NULL;
    error = site_guests(site, &guests);
    if (error)
        return error;

    CLEANUP_REPORTS struct site_reports reports = { 0 };
    const char *uuid;
    json_t *value;
    json_object_foreach(uuids, uuid, value) {
        site_read_batch(site, true);
        examine(site, uuid, guests, &reports);
    }
    site_read_batch(site, false);

    refuse_namesakes(site, &reports);
    error = site_place(site, &reports);
    if (error)
        return error;

    site_reports_foreach(&reports, report) {
        json_t *obstacle = report->ok ? report->obstacle : json_object_get(report->shown, "error");
        json_object_set_new(*ret_verdicts, report->uuid,
                            json_pack("{s:b, s:O*}", "start", report->start, "obstacle", obstacle));
    }
    return 0;
}

static const char *
startable(const json_t *verdict)
{
    if (!verdict)
        return "unknown";
    return json_object_get(verdict, "obstacle") ? "no" : "yes";
}

void
site_describe_verdicts(const struct site *site, json_t *replicas)
{
    json_auto_t *verdicts = NULL;
    json_t *replica;
    size_t i;

    (void)!judge_all(site, &verdicts);
    json_array_foreach(replicas, i, replica) {
        const json_t *verdict = json_object_get(verdicts, json_str(replica, "uuid"));
        json_object_set_new(replica, "startable", json_string(startable(verdict)));
        json_object_set(replica, "obstacle", json_object_get(verdict, "obstacle"));
    }
}

/* --- between the sites ------------------------------------------------------------------------ */

/* Returns the obstacle of 'verdict' as a printable text, or NULL.  '*size' sums up their lengths,
 * so that all fit a message. */
static json_t *
shorten_obstacle(const json_t *verdict, size_t *size)
{
    json_auto_t *text = site_wire_printable(json_object_get(verdict, "obstacle"));
    size_t length = MIN_OF(json_string_length(text), (size_t)OBSTACLE_MAX);
    if (!length)
        return NULL;
    if (*size > OBSTACLES_MAX)
        return json_string("see botella site replicas there");

    *size += length;
    return json_stringn(json_string_value(text), length);
}

/* Returns only the times, the outcome and the lacking disks of 'proof', or NULL. */
static json_t *
shorten_proof(const json_t *proof)
{
    static const char *const numbers[] = { "proven_ms", "duration_ms", "point_ms" };
    if (!json_says(proof, "outcome", "proven") && !json_says(proof, "outcome", "unproven") &&
        !json_says(proof, "outcome", "failed"))
        return NULL;

    json_t *short_proof = json_pack("{s:s, s:b, s:I}", "outcome", json_str(proof, "outcome"),
                                    "passed", json_flag(proof, "passed"), "tried_ms",
                                    (json_int_t)json_number(proof, "tried_ms"));
    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++)
        if (json_number(proof, numbers[i]) > 0)
            json_object_set(short_proof, numbers[i], json_object_get(proof, numbers[i]));

    const char *without = json_str(proof, "without");
    if (*without && strlen(without) < 64 && !without[strspn(without, "disk.0123456789, ")])
        json_object_set_new(short_proof, "without", json_string(without));
    return short_proof;
}

/* A verdict is worth having without them. */
static void
add_proofs(const struct site *site, json_t *verdicts)
{
    json_auto_t *proofs = NULL;
    if (backup_job_call(site->job, "drill.proofs", json_pack("{s:s}", "source", "replica"),
                        &proofs))
        return;

    const char *uuid;
    json_t *proof;
    json_object_foreach(json_object_get(proofs, "guests"), uuid, proof)
        json_object_set(json_object_get(verdicts, uuid), "proof", proof);
}

/* Returns those of 'verdicts' that the object 'uuids' names.  Both sites pass them through here. */
static json_t *
select_verdicts(const json_t *verdicts, json_t *uuids)
{
    json_t *selected = json_object();
    size_t size = 0;
    const char *uuid;
    json_t *value;

    json_object_foreach(uuids, uuid, value) {
        const json_t *verdict = json_object_get(verdicts, uuid);
        if (!verdict)
            continue;
        json_object_set_new(selected, uuid,
                            json_pack("{s:b, s:o*, s:o*}", "start", json_flag(verdict, "start"),
                                      "obstacle", shorten_obstacle(verdict, &size), "proof",
                                      shorten_proof(json_object_get(verdict, "proof"))));
    }
    return selected;
}

int
site_answer_verdicts(const struct site *site, struct site_link *link, const json_t *request)
{
    json_auto_t *verdicts = NULL;
    int error = judge_all(site, &verdicts);
    if (error)
        return error;

    add_proofs(site, verdicts);
    json_t *selected = select_verdicts(verdicts, json_object_get(request, "uuids"));
    return site_link_send(link, json_pack("{s:o}", "guests", selected), NULL, 0);
}

int
site_ask_verdicts(struct backup_job *job)
{
    const struct site site = site_of(job);
    CLEANUP_LINK struct site_link *link = NULL;
    int error = site_link_dial(&site, 0, SITE_CONNECT_MS, &link);
    if (error)
        return error;
    site_link_limit(link, ANSWER_MS);

    json_t *uuids = json_object_get(job->op.args, "uuids");
    const json_t *answer;
    error = site_link_ask(link, json_pack("{s:s, s:O}", "op", "verdicts", "uuids", uuids), &answer);
    if (error)
        return error;

    json_object_set_new(job->op.result, "guests",
                        select_verdicts(json_object_get(answer, "guests"), uuids));
    return 0;
}
