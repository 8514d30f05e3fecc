/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * site.watch, which botellad runs every few seconds: asks the other site which guests it has taken
 * over, makes their stopped copies replicas, and looks for replicas that are out of date.
 *
 * The result is {generations, superseded: {UUID: {guest, volume_uuid, why}}, late: [{guest,
 * age_ms}], round_trip_ms?, error?, silent?}.  If the site does not answer, the argument
 * "generations" stands in.
 */
#include "backup/site/link.h"

#include "backup/site/role.h"
#include "base/clock.h"
#include "base/scope.h"

#include <errno.h>
#include <string.h>

#define ANSWER_MS 15000
#define GENERATIONS_MAX 8192

static int
ask_generations(const struct site *site, json_t *generations)
{
    CLEANUP_LINK struct site_link *link = NULL;
    const json_t *answer;
    const char *uuid;
    json_t *value;
    uint64_t began_ms = clock_now_ms();
    int error = site_link_dial(site, (unsigned)json_number(site->job->args, "attempt"),
                               SITE_CONNECT_MS, &link);
    if (error == -ENOTCONN && clock_now_ms() - began_ms >= SITE_CONNECT_MS)
        json_object_set_new(site->job->result, "silent", json_true());
    if (error)
        return error;
    json_object_set_new(site->job->result, "round_trip_ms",
                        json_integer(site_link_round_trip_ms(link)));
    site_link_limit(link, ANSWER_MS);
    if ((error = site_link_ask(link, json_pack("{s:s}", "op", "generations"), &answer)))
        return error;
    json_object_foreach(json_object_get(answer, "generations"), uuid, value)
        if (site_is_uuid(uuid) && site_wire_generation(value) &&
            json_object_size(generations) < GENERATIONS_MAX)
            json_object_set(generations, uuid, value);
    return 0;
}

/* The generation is noted last: a guest must stay superseded if its demotion fails. */
static int
give_way(struct site_replica *own, const json_t *guest, json_int_t theirs)
{
    json_auto_t *report = json_object();
    int error = site_replica_lock(own, SITE_CONNECT_MS);
    if (error || own->exists || json_number(own->record, "generation") >= theirs)
        return error;
    if (!json_object_size(own->record))
        error = site_replica_note(own, json_pack("{s:b}", "home", true));
    if (!error)
        error = site_demote(own, json_text(guest, "name"), true, report);
    return error ? error : site_replica_note(own, json_pack("{s:I}", "generation", theirs));
}

static void
judge(const struct site *site, const char *uuid, const json_t *guest, json_int_t theirs)
{
    CLEANUP_REPLICA struct site_replica own = { 0 };
    const json_t *volume = site_volume(site, json_text(guest, "volume_uuid"));
    if (!volume || !site_rpo_of(json_object_get(site->job->args, "rules"), site->name, uuid,
                                rpc_args_text(guest, "tags")))
        return;
    int error = site_replica_of_guest(site, uuid, volume, &own);
    if (!error && json_number(own.record, "generation") >= theirs)
        return;
    if (!error && !site_allows(site->pairing, "takeover"))
        error = site_fail(site, BOT_EREFUSED,
                          "takeover=no is set; if that is true, stop it and use site demote");
    if (!error && !strcmp(json_text(guest, "state"), "running"))
        error = site_fail(site, BOT_ERUNNING, "it is running here too");
    if (error || give_way(&own, guest, theirs))
        json_object_set_new(json_object_get(site->job->result, "superseded"), uuid,
                            json_pack("{s:s, s:s, s:o}", "guest", json_text(guest, "name"),
                                      "volume_uuid", json_text(guest, "volume_uuid"), "why",
                                      rpc_json_text(site->job->why.text)));
}

static void
check_age(const struct site *site, const char *uuid)
{
    CLEANUP_REPLICA struct site_replica replica = { 0 };
    if (site_replica_of_guest(site, uuid, NULL, &replica))
        return;
    json_int_t rpo_ms = json_number(replica.record, "rpo_ms");
    json_int_t current_ms = json_number(replica.record, "current_ms");
    json_int_t age_ms = backup_wall_ms() - current_ms;
    if (!rpo_ms || !current_ms || age_ms <= rpo_ms)
        return;
    site_replica_clear(&replica);
    if (!site_replica_find(site, uuid, NULL, &replica) && replica.exists)
        json_array_append_new(json_object_get(site->job->result, "late"),
                              json_pack("{s:s, s:I}", "guest", json_text(replica.record, "guest"),
                                        "age_ms", age_ms));
}

int
site_watch(struct backup_job *job)
{
    const struct site site = site_of(job);
    json_auto_t *generations = json_object(), *guests = NULL, *uuids = NULL;
    const char *uuid;
    json_t *value;
    json_object_update_new(job->result, json_pack("{s:O, s:{}, s:[]}", "generations", generations,
                                                  "superseded", "late"));
    if (ask_generations(&site, generations)) {
        json_object_set_new(job->result, "error", rpc_json_text(job->why.text));
        json_object_update(generations, json_object_get(job->args, "generations"));
    }
    int error = json_object_size(generations) ? site_guests(&site, &guests) : 0;
    json_object_foreach(generations, uuid, value)
        if (json_object_get(guests, uuid))
            judge(&site, uuid, json_object_get(guests, uuid), json_integer_value(value));
    if (!error && backup_job_flag(job, "checks_replicas") && !site_replica_uuids(&site, &uuids))
        json_object_foreach(uuids, uuid, value)
            check_age(&site, uuid);
    return error;
}
