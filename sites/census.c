/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/census.h"

#include "api/page.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_text.h"
#include "sites/claims.h"
#include "sites/role.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define REPORT_PAGE 500

/* A later cycle or activation shows that the guest exists, whichever release has noted it. */
json_int_t
site_deleted_ms(const json_t *record)
{
    json_int_t deleted_ms = json_number(record, "deleted_ms");
    bool counts = deleted_ms > json_number(record, "current_ms") &&
                  deleted_ms > json_number(record, "activated_ms");
    return counts ? deleted_ms : 0;
}

/* Only plain names are kept, so that the sender cannot make the record too large to be read. */
json_t *
site_left_out(const char *conf, const json_t *dropped)
{
    json_auto_t *values = guest_text_values(conf);
    json_t *disks = json_object();
    const json_t *item;
    size_t i;

    json_array_foreach(dropped, i, item) {
        const char *device = json_string_value(item);
        if (strncmp(device, "disk.", strlen("disk.")) != 0)
            continue;

        char key[64];
        snprintf(key, sizeof key, "%.32s.file", device);
        const char *file = rpc_args_text(values, key);
        bool is_plain = file && !text_check_name(file);
        json_object_set_new(disks, device + strlen("disk."), json_string(is_plain ? file : ""));
    }
    return disks;
}

int
site_census_check_room(const struct site *site)
{
    /* A directory has two links, and one more for each directory in it. */
    size_t folders = 0;
    volume_refs_foreach(site->volumes, volume) {
        char path[PATH_MAX];
        struct stat status;
        tree_path(path, "%s/" SITE_FOLDER "/%s", volume->mount_point, site->name);
        if (stat(path, &status) == 0 && status.st_nlink > 2)
            folders += status.st_nlink - 2;
    }

    if (folders < SITE_CENSUS_MAX)
        return 0;
    return site_fail(site, BOT_EREFUSED,
                     "a pairing can have at most %d replicas: delete some with botella site remove",
                     SITE_CENSUS_MAX);
}

/* --- asking ----------------------------------------------------------------------------------- */

int
site_census_ask(const struct site *site, struct site_census *census)
{
    CLEANUP_LINK struct site_link *link = NULL;
    uint64_t began_ms = clock_now_ms();
    census->time_ms = backup_wall_ms();

    int error = site_link_dial(site, (unsigned)json_number(site->job->op.args, "attempt"),
                               census->connect_ms, &link);
    census->is_silent = error == -ENOTCONN && clock_now_ms() - began_ms >= census->connect_ms;
    if (error)
        return error;

    census->round_trip_ms = site_link_round_trip_ms(link);
    site_link_limit(link, census->answer_ms);
    json_t *request = json_pack("{s:s, s:O*, s:b, s:b}", "op", "generations", "uuids",
                                census->uuids, "backups", census->asks_backups, "changed",
                                census->has_news);
    const json_t *answer;
    error = site_link_ask(link, request, &answer);
    if (error)
        return error;

    census->guests = json_incref(json_object_get(answer, "guests"));
    census->witness = json_incref(json_object_get(answer, "witness"));
    census->generations = json_object();
    site_wire_add_claims(census->generations, json_object_get(answer, "generations"));
    census->claims = json_copy(census->generations);
    site_wire_add_claims(census->claims, json_object_get(answer, "pending"));
    return 0;
}

bool
site_census_says(const struct site_census *census, const char *uuid, const char *state)
{
    return json_says(json_object_get(census->guests, uuid), "state", state);
}

/* A replica that is busy is left for the next time. */
static int
note_deletion(const struct site *site, const char *uuid, json_int_t deleted_ms)
{
    CLEANUP_REPLICA struct site_replica replica = { 0 };
    int error = site_replica_open(site, uuid, 0, &replica);
    if (error || !replica.exists)
        return error;
    return site_replica_note(&replica, json_pack("{s:I}", "deleted_ms", deleted_ms));
}

void
site_census_note(const struct site *site, const struct site_census *census)
{
    const char *uuid;
    json_t *was_deleted;
    json_object_foreach(census->uuids, uuid, was_deleted) {
        bool exists = site_census_says(census, uuid, "guest") ||
                      site_census_says(census, uuid, "replica");
        if (json_is_false(was_deleted) && site_census_says(census, uuid, "deleted"))
            (void)note_deletion(site, uuid, census->time_ms);
        else if (json_is_true(was_deleted) && exists)
            (void)note_deletion(site, uuid, 0);
    }
}

void
site_census_clear(struct site_census *census)
{
    json_decref(census->uuids);
    json_decref(census->generations);
    json_decref(census->claims);
    json_decref(census->witness);
    json_decref(census->guests);
}

/* --- answering -------------------------------------------------------------------------------- */

/* Adds the generations of those of 'stored' that have been activated here, and still are guests. */
static int
list_activated(const struct site *site, json_t *stored, const json_t *guests, json_t *generations)
{
    const char *uuid;
    json_t *value;
    json_object_foreach(stored, uuid, value) {
        if (!json_object_get(guests, uuid))
            continue;

        CLEANUP_REPLICA struct site_replica own = { 0 };
        int error = site_replica_of_guest(site, uuid, NULL, &own);
        if (error)
            return error;

        /* A guest that is beside a replica with its UUID is only a copy. */
        if (json_number(own.record, "generation") && !site_stores(site, uuid, ""))
            json_object_set(generations, uuid, json_object_get(own.record, "generation"));
    }
    return 0;
}

/* A failover activates its guests before it ends its pending claims, so those are read first. */
int
site_census_list_claims(const struct site *site, json_t *claims)
{
    json_auto_t *stored = NULL;
    json_auto_t *guests = NULL;
    json_auto_t *activated = json_object();

    int error = site_pending_list(site, claims);
    if (!error)
        error = site_replica_uuids(site, &stored);
    if (!error && json_object_size(stored))
        error = site_guests(site, &guests);
    if (!error)
        error = list_activated(site, stored, guests, activated);

    site_wire_add_claims(claims, activated);
    return error;
}

/* Removes a guest that was found from 'missing'.  One whose definition cannot be read may be any of
 * them, so it makes the search fail. */
static int
strike_out(void *missing, const struct registered *guest)
{
    char uuid[37];
    snprintf(uuid, sizeof uuid, "%s", guest->uuid);
    text_lower(uuid);
    json_object_del(missing, uuid);
    return site_is_uuid(uuid) ? 0 : BOT_ECONFIG;
}

/* Gives those of 'missing' the state "deleted" that certainly are on no volume of the zone. */
static void
prove_deleted(const struct site *site, json_t *missing)
{
    if (site->pairing.lost)
        return;

    /* A folder that changes its place can escape one pass. */
    for (int pass = 0; pass < 2 && json_object_size(missing); pass++) {
        char why[BIN_WHY_SIZE];
        if (register_each(&(struct bin_survey){ .volumes = site->volumes }, NULL,
                          SURVEY_HERE | SURVEY_MOVING | SURVEY_AWAY, strike_out, missing, why))
            return;
    }

    const char *uuid;
    json_t *item;
    json_object_foreach(missing, uuid, item)
        json_object_set_new(item, "state", json_string("deleted"));
}

static void
note_backup(const json_t *row, json_t *described)
{
    char uuid[37];
    snprintf(uuid, sizeof uuid, "%s", json_str(row, "guest_uuid"));
    text_lower(uuid);
    if (json_says(row, "backup", "ok") && json_flag(row, "backup_scheduled"))
        json_object_set_new(json_object_get(described, uuid), "backed_up", json_true());
}

/* Marks the guests that have a good backup here, and will get further ones. */
static void
note_backups(const struct site *site, json_t *described)
{
    json_auto_t *cursor = NULL;
    do {
        json_auto_t *page = NULL;
        json_t *args = json_pack("{s:i, s:O*}", "limit", REPORT_PAGE, "cursor", cursor);
        if (backup_job_call(site->job, "drill.report", args, &page))
            return;

        const json_t *row;
        size_t i;
        json_array_foreach(json_object_get(page, "guests"), i, row)
            note_backup(row, described);

        json_decref(cursor);
        const char *next = page_next_cursor(api_verb_by_call("drill.report"), page);
        cursor = next ? json_string(next) : NULL;
    } while (cursor);
}

static json_t *
generation_of(const struct site *site, const char *uuid)
{
    json_auto_t *record = register_record(&(struct bin_survey){ .volumes = site->volumes },
                                          site->name, uuid);
    return json_integer(json_number(record, "generation"));
}

static const char *
state_name(bool is_replica, bool is_guest)
{
    if (is_replica)
        return "replica";
    return is_guest ? "guest" : "none";
}

/* Returns "guests" of the answer, for the UUIDs in 'asked'. */
static json_t *
describe(const struct site *site, json_t *asked, const json_t *stored, const json_t *guests)
{
    json_auto_t *missing = json_object();
    json_t *described = json_object();
    const char *uuid;
    json_t *was_deleted;

    json_object_foreach(asked, uuid, was_deleted) {
        if (!site_is_uuid(uuid) || json_object_size(described) == SITE_CENSUS_MAX)
            continue;

        const json_t *guest = json_object_get(guests, uuid);
        bool is_replica = json_object_get(stored, uuid) && site_stores(site, uuid, "");
        json_t *running = site_guest_runs(guest) ? generation_of(site, uuid) : NULL;
        json_t *item = json_pack("{s:s, s:o*}", "state", state_name(is_replica, guest != NULL),
                                 "running", running);

        /* Only a guest whose lock file is here counts as deleted: others may be lost with their
         * volume. */
        if (!guest && !is_replica && !json_is_true(was_deleted) && site_stores(site, uuid, ".lock"))
            json_object_set(missing, uuid, item);
        json_object_set_new(described, uuid, item);
    }

    prove_deleted(site, missing);
    return described;
}

int
site_census_answer(const struct site *site, struct site_link *link, const json_t *request)
{
    if (json_flag(request, "changed"))
        op_progress(&site->job->op, json_pack("{s:s}", "changed", site->name));

    json_auto_t *pending = json_object();
    json_auto_t *stored = NULL;
    int error = site->pairing.witness.target ? site_pending_list(site, pending) : 0;
    if (!error)
        error = site_replica_uuids(site, &stored);
    if (error)
        return error;

    json_t *asked = json_object_get(request, "uuids");
    json_auto_t *guests = NULL;
    if (json_object_size(stored) || json_object_size(asked)) {
        error = site_guests(site, &guests);
        if (error)
            return error;
    }

    json_auto_t *generations = json_object();
    error = list_activated(site, stored, guests, generations);
    if (error)
        return error;

    json_t *described = describe(site, asked, stored, guests);
    if (json_flag(request, "backups"))
        note_backups(site, described);

    json_t *answer = json_pack("{s:O, s:O, s:o, s:s*}", "generations", generations, "pending",
                               pending, "guests", described, "witness", site->pairing.witness.url);
    return site_link_send(link, answer, NULL, 0);
}
