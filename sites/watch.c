/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * site.watch, which botellad runs every few seconds: asks the other site which guests it has, makes
 * the stopped guests that it has taken over replicas, and looks for replicas that are out of date.
 *
 * The result is {generations, answered_ms, superseded: {UUID: {guest, volume_uuid, why, refusal}},
 * away: {UUID: {name?, tags?, home?, backed_up?}}, late: [{guest, age_ms}], round_trip_ms?, error?,
 * silent?, witness?, claimed?}; for the last see claims.h.  If the site does not answer, the
 * arguments "generations", "answered_ms" and "superseded", which are from an earlier result, stand
 * in for its answer.
 *
 * With the argument "starting", {UUID: {name, volume_uuid}}, somebody waits for it.  It then judges
 * only those guests and changes nothing, and "away" is left out unless "lists_away" is set.
 */
#include "sites/census.h"

#include "base/clock.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_conf.h"
#include "sites/claims.h"
#include "sites/role.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#define ANSWER_MS 15000

struct watching {
    const struct site *site;
    json_t *starting; /* that argument, or NULL */
    struct site_census census;
    json_t *generations; /* {UUID: generation} of the guests that the other site has activated */
    json_t *guests;      /* of site_guests(); NULL as long as they are not needed */
    json_t *replicas;    /* {UUID: record} of those that matter to this host */
    json_t *away;        /* that member of the result */
};

static const json_t *
argument(const struct watching *it, const char *key)
{
    return json_object_get(it->site->job->op.args, key);
}

static bool
was_answered(const struct watching *it)
{
    return it->census.generations != NULL;
}

/* --- the question ----------------------------------------------------------------------------- */

static void
ask_about(struct watching *it, const char *uuid, bool is_deleted)
{
    if (json_object_size(it->census.uuids) < SITE_CENSUS_MAX &&
        !json_object_get(it->census.uuids, uuid))
        json_object_set_new(it->census.uuids, uuid, json_boolean(is_deleted));
}

/* A replica with a definition has been a guest here. */
static bool
was_guest(const struct registered *replica)
{
    return replica->size != 0;
}

static bool
matters(const struct watching *it, const struct registered *replica)
{
    const json_t *args = it->site->job->op.args;
    if (strcmp(replica->site, it->site->name) != 0)
        return false;
    return was_guest(replica) || json_flag(args, "checks_replicas") ||
           json_flag(args, "notes_replicas") || json_object_get(it->guests, replica->uuid);
}

static int
add_replica(void *arg, const struct registered *guest)
{
    struct watching *it = arg;
    if (!matters(it, guest))
        return 0;
    CLEANUP_REPLICA struct site_replica replica = { 0 };
    if (site_replica_of_guest(it->site, guest->uuid, NULL, &replica))
        return 0;

    json_object_set(it->replicas, guest->uuid, replica.record);
    ask_about(it, guest->uuid, site_deleted_ms(replica.record) != 0);
    if (was_guest(guest))
        json_object_set_new(it->away, guest->uuid,
                            json_pack("{s:s, s:O*, s:O*}", "name", guest->name, "tags",
                                      json_object_get(guest->values, "tags"), "home",
                                      json_object_get(replica.record, "home")));
    return 0;
}

/* Lists the guests only if the pairing has stored anything. */
static int
load_guests(struct watching *it)
{
    json_auto_t *stored = NULL;
    int error = site_replica_uuids(it->site, &stored);
    if (error || !json_object_size(stored))
        return error;
    return site_guests(it->site, &it->guests);
}

static int
load_replicas(struct watching *it)
{
    char why[BIN_WHY_SIZE];
    int error = register_each(&(struct bin_survey){ .volumes = it->site->volumes }, NULL,
                              SURVEY_AWAY, add_replica, it, why);
    return error ? site_fail(it->site, error, "%s", why) : 0;
}

/* Makes the question.  After an error it can still be asked, but it->away is incomplete. */
static int
prepare(struct watching *it, bool lists_away)
{
    const struct site *site = it->site;
    int error = it->starting ? 0 : load_guests(it);
    if (!error && lists_away)
        error = load_replicas(it);

    const char *uuid;
    json_t *value;
    if (lists_away) {
        json_t *known = json_object_get(site->job->op.args, "generations");
        json_object_foreach(known, uuid, value)
            ask_about(it, uuid, true);
        it->census.asks_backups = json_object_size(it->away) || json_object_size(known);
    }

    /* Only a guest with one of these files can be known to the other site. */
    json_object_foreach(it->starting, uuid, value)
        if (site_stores(site, uuid, ".lock") || site_stores(site, uuid, ".json"))
            ask_about(it, uuid, true);
    return error;
}

static void
ask(struct watching *it)
{
    struct backup_job *job = it->site->job;
    struct site_census *census = &it->census;

    census->connect_ms = it->starting ? (unsigned)json_number(job->op.args, "connect_ms")
                                      : SITE_CONNECT_MS;
    census->answer_ms = it->starting ? SITE_CONNECT_MS : ANSWER_MS;
    census->has_news = op_has(&job->op, "changed");

    if (site_census_ask(it->site, census))
        json_object_set_new(job->op.result, "error", rpc_json_text(job->why.text));

    if (census->is_silent)
        json_object_set_new(job->op.result, "silent", json_true());
    if (census->round_trip_ms)
        json_object_set_new(job->op.result, "round_trip_ms", json_integer(census->round_trip_ms));

    if (was_answered(it)) {
        json_object_set_new(job->op.result, "answered_ms", json_integer(backup_wall_ms()));
        json_object_set(job->op.result, "witness", census->witness);
        json_object_update(it->generations, census->generations);
    } else {
        json_object_update(it->generations, json_object_get(job->op.args, "generations"));
    }
}

/* --- guests that both sites have -------------------------------------------------------------- */

/* Demotes a guest that the other site has with the higher generation 'theirs'. */
static int
give_way(struct site_replica *own, const json_t *guest, json_int_t theirs)
{
    int error = site_replica_lock(own, SITE_CONNECT_MS);
    if (error)
        return error;
    if (own->exists || json_number(own->record, "generation") >= theirs)
        return 0; /* its role has changed before it was locked */

    if (!json_object_size(own->record)) {
        error = site_replica_note(own, json_pack("{s:b}", "home", true));
        if (error)
            return error;
    }

    CLEANUP_REPORTS struct site_reports reports = { 0 };
    error = site_demote(own, json_str(guest, "name"), true, site_reports_add(&reports));
    if (error)
        return error;

    /* The generation is noted last: a guest must stay superseded if its demotion fails. */
    return site_replica_note(own, json_pack("{s:I}", "generation", theirs));
}

static bool
was_superseded(const struct watching *it, const char *uuid)
{
    return json_object_get(argument(it, "superseded"), uuid) != NULL;
}

/* Whether the last answer still applies to a guest.  One that was restored since has to start, as
 * that site may be dead. */
static bool
stays_claimed(const struct watching *it, const char *uuid, const json_t *guest,
              const struct volume_ref *volume)
{
    if (was_superseded(it, uuid))
        return true;

    char path[PATH_MAX];
    struct stat status;
    tree_path(path, "%s/vms/%s/" GUEST_CONF_NAME, volume->mount_point, json_str(guest, "name"));
    if (stat(path, &status))
        return false;

    json_int_t defined_ms = status.st_mtim.tv_sec * 1000 + status.st_mtim.tv_nsec / (long)NS_PER_MS;
    return defined_ms <= json_integer_value(argument(it, "answered_ms"));
}

/* An earlier release does not say which guests it has, so it may have any. */
static bool
may_be_there(const struct watching *it, const char *uuid)
{
    if (!was_answered(it))
        return was_superseded(it, uuid);
    return !it->census.guests || site_census_says(&it->census, uuid, "guest");
}

/* For a guest beside a replica with its UUID: whether it is a copy of one at the other site. */
static bool
has_original(const struct watching *it, const char *uuid)
{
    if (!may_be_there(it, uuid))
        return false;

    /* The list of guests may predate a demotion, so both are looked for again. */
    return site_check_no_guest(it->site, uuid) == -EEXIST && site_stores(it->site, uuid, "");
}

/* Returns what keeps a guest that was taken over from becoming a replica, or NULL. */
static const char *
obstacle(const struct watching *it, const char *uuid, const json_t *guest)
{
    const struct site *site = it->site;
    if (!site_allows(site->pairing.json, "takeover"))
        return "takeover=no is set; if that is true, stop it and use site demote";
    if (json_says(guest, "state", "running"))
        return "it is running here too";
    if (!site_rpo_of(argument(it, "rules"), site->name, uuid, rpc_args_text(guest, "tags")))
        return "no rule protects it; use site demote";
    return NULL;
}

/* Adds the guest to "superseded".  'refusal' completes "site NAME" in the answer to a start. */
static void
supersede(const struct watching *it, const char *uuid, const json_t *guest, const char *refusal,
          const char *why)
{
    json_object_set_new(json_object_get(it->site->job->op.result, "superseded"), uuid,
                        json_pack("{s:s, s:s, s:o, s:s}", "guest", json_str(guest, "name"),
                                  "volume_uuid", json_str(guest, "volume_uuid"), "why",
                                  rpc_json_text(why), "refusal", refusal));
}

/* Notes for a later "site demote" that a guest without a record has its home here. */
static void
try_note_home(struct site_replica *own)
{
    if (json_object_size(own->record))
        return;
    if (site_replica_lock(own, 0))
        return;
    (void)!site_replica_note(own, json_pack("{s:b}", "home", true));
}

/* Demotes a guest that the other site has taken over, or reports why it is still a guest here. */
static void
judge_claim(const struct watching *it, struct site_replica *own, const json_t *guest,
            json_int_t theirs)
{
    const char *const refusal = "has taken it over; use botella site failback there";
    if (it->starting) {
        supersede(it, own->uuid, guest, refusal, "it was about to start");
        return;
    }

    const char *why = obstacle(it, own->uuid, guest);
    if (why) {
        try_note_home(own);
        supersede(it, own->uuid, guest, refusal, why);
        return;
    }

    if (give_way(own, guest, theirs))
        supersede(it, own->uuid, guest, refusal, it->site->job->why.text);
}

/* Whether the other site runs a guest with this UUID, of at least the generation 'ours'. */
static bool
runs_there(const struct watching *it, const char *uuid, json_int_t ours)
{
    const json_t *theirs = json_object_get(json_object_get(it->census.guests, uuid), "running");
    return json_is_integer(theirs) && json_integer_value(theirs) >= ours;
}

static void
judge(const struct watching *it, const char *uuid, const json_t *guest)
{
    const struct site *site = it->site;
    const struct volume_ref *volume = site_volume(site, json_str(guest, "volume_uuid"));
    if (!volume)
        return;

    bool has_replica = site_stores(site, uuid, "");
    if (has_replica) {
        if (has_original(it, uuid))
            supersede(it, uuid, guest,
                      "has the guest with its UUID; this is a copy, so give it a new uuid",
                      "it is a copy beside the replica; delete it, or give it a new uuid");
        return;
    }

    CLEANUP_REPLICA struct site_replica own = { 0 };
    int error = site_replica_of_guest(site, uuid, volume, &own);
    json_int_t ours = json_number(own.record, "generation");
    json_int_t theirs = json_number(it->generations, uuid);

    if (error && theirs)
        supersede(it, uuid, guest, "may have taken it over; see botella status",
                  site->job->why.text);
    else if (theirs > ours && (was_answered(it) || stays_claimed(it, uuid, guest, volume)))
        judge_claim(it, &own, guest, theirs);
    else if (theirs && theirs == ours && it->census.guests)
        supersede(it, uuid, guest, "has activated it too; use botella site demote at one site",
                  "both sites have activated it; use site demote at one of them");
    else if (it->starting && runs_there(it, uuid, ours))
        supersede(it, uuid, guest, "is running a guest with its UUID", "it is running there");
}

static int
judge_all(struct watching *it)
{
    const char *uuid;
    json_t *guest;

    if (it->starting) {
        json_object_foreach(it->starting, uuid, guest)
            judge(it, uuid, guest);
        return 0;
    }

    if (!it->guests && json_object_size(it->generations)) {
        int error = site_guests(it->site, &it->guests);
        if (error)
            return error;
    }

    json_object_foreach(it->guests, uuid, guest)
        if (json_object_get(it->generations, uuid) || json_object_get(it->replicas, uuid))
            judge(it, uuid, guest);
    return 0;
}

/* --- replicas --------------------------------------------------------------------------------- */

static bool
is_deleted(const struct watching *it, const char *uuid)
{
    if (site_census_says(&it->census, uuid, "deleted"))
        return true;
    return site_deleted_ms(json_object_get(it->replicas, uuid)) &&
           !site_census_says(&it->census, uuid, "guest");
}

static void
list_away(const struct watching *it)
{
    const char *uuid;
    json_t *value;
    void *next;

    json_object_foreach(it->generations, uuid, value)
        if (!json_object_get(it->away, uuid))
            json_object_set_new(it->away, uuid, json_object());

    json_object_foreach_safe(it->away, next, uuid, value) {
        if (is_deleted(it, uuid))
            json_object_del(it->away, uuid);
        else if (json_flag(json_object_get(it->census.guests, uuid), "backed_up"))
            json_object_set_new(value, "backed_up", json_true());
    }

    json_object_set(it->site->job->op.result, "away", it->away);
}

/* Adds a replica to "late" if it is older than its objective.  Its record is read again, as the
 * question may have taken longer than that. */
static void
check_age(const struct watching *it, const char *uuid)
{
    CLEANUP_REPLICA struct site_replica replica = { 0 };
    if (is_deleted(it, uuid) || site_replica_of_guest(it->site, uuid, NULL, &replica))
        return;

    json_int_t rpo_ms = json_number(replica.record, "rpo_ms");
    json_int_t current_ms = json_number(replica.record, "current_ms");
    json_int_t age_ms = backup_wall_ms() - current_ms;
    if (rpo_ms && current_ms && age_ms > rpo_ms && site_stores(it->site, uuid, ""))
        json_array_append_new(json_object_get(it->site->job->op.result, "late"),
                              json_pack("{s:s, s:I}", "guest", json_text(replica.record, "guest"),
                                        "age_ms", age_ms));
}

int
site_watch(struct backup_job *job)
{
    const struct site site = site_of(job);
    json_auto_t *generations = json_object();
    json_auto_t *replicas = json_object();
    json_auto_t *away = json_object();
    struct watching it = {
        .site = &site,
        .starting = json_object_get(job->op.args, "starting"),
        .census.uuids = json_object(),
        .generations = generations,
        .replicas = replicas,
        .away = away,
    };
    json_object_update_new(job->op.result, json_pack("{s:O, s:{}, s:[]}", "generations",
                                                     generations, "superseded", "late"));

    /* A volume that cannot be read must not keep the claims from being heard. */
    bool lists_away = !it.starting || op_has(&job->op, "lists_away");
    if (prepare(&it, lists_away))
        lists_away = false;
    ask(&it);

    int error = judge_all(&it);
    if (!it.starting)
        site_census_note(&site, &it.census);
    if (was_answered(&it) && site.pairing.witness.target)
        json_object_set_new(job->op.result, "claimed", site_claims_judge(&site, it.census.claims));
    if (lists_away)
        list_away(&it);
    if (op_has(&job->op, "checks_replicas")) {
        const char *uuid;
        json_t *record;
        json_object_foreach(replicas, uuid, record)
            check_age(&it, uuid);
    }

    site_census_clear(&it.census);
    json_decref(it.guests);
    return error;
}
