/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The part "sites".  It only schedules; botella-backup does the work (sites/site.h):
 *
 *      part_sites.c    the listener, and the workers
 *      streams.c       the cycles of the guests that this host sends, and their alarms
 *      watches.c       what the other sites have taken over
 *      asks.c          the same, for a start or a job that waits for the answer
 *      permits.c       whether this host may run protected guests
 *      witnesses.c     the witness, which answers while the other site does not
 *      verdicts.c      whether the guests could start there
 *      members.c       what a group needs from the hosts of its guests
 *      calls.c         the verbs
 */
#ifndef BOTELLA_DAEMON_SITES_PRIVATE_H
#define BOTELLA_DAEMON_SITES_PRIVATE_H

#include "base/runner.h"
#include "daemon/inventory/inventory.h"
#include "daemon/settings/pairings.h"
#include "daemon/settings/settings.h"
#include "daemon/sites/sites.h"
#include "sites/pairing.h"
#include "sites/permit.h"

struct site_work;
struct site_reply;
struct site_asker;

/* Where this host stands with another site. */
struct site_standing {
    struct site_standing *next;
    char site[64];
    struct site_permit permit;
    json_t *claimed;  /* {UUID: true}, from the last accepted answer; may be NULL */
    uint64_t held_ms; /* when it last had the permit, or needed none */
    bool runs_guests, vouches, guests_wait;

    /* The URL of that site's witness, as it has told it and as it is agreed.  NULL: unknown. */
    json_t *told, *agreed;
    json_t *reading, *writing; /* the states of the witness's workers; may be NULL */
};

struct sites {
    struct agent *agent;
    struct runner runner;
    struct site_work *works;
    json_t *server;             /* {args, listening, error, failures} */
    json_t *streams;            /* by SITE/UUID */
    json_t *watches;            /* by SITE */
    json_t *verdicts;           /* by SITE */
    struct site_reply *replies; /* that wait for the listener */
    struct site_asker *askers;
    struct site_standing *standings;
    json_t *saved_permits;
    uint64_t guests_hash, hashed_changes; /* of the inventory's UUIDs */
};

/* The end of a work; not called when botellad stops.  'state' is what it was started with. */
typedef void site_done(struct sites *sites, json_t *state, struct rpc_request *request,
                       const struct rpc_answer *answer);

/* Runs 'call' in a worker with 'args' (taken over).  'state' (may be NULL) has "running" meanwhile.
 * 'done' answers 'request', if there is one. */
void sites_run(struct sites *sites, const char *call, json_t *args, json_t *state,
               struct rpc_request *request, site_done *done);
/* Cancels the work of 'state', if there is one. */
void sites_cancel(struct sites *sites, const json_t *state);
/* Answers with 'result' (taken over) once this host's listener has the present pairings. */
void sites_reply(struct sites *sites, struct rpc_request *request, json_t *result);
/* Whether a command that is still running on this host has activated the guest. */
bool sites_is_activating(const struct sites *sites, const char *uuid);
/* Whether the other site of 'pairing' can take over guests of 'volume'. */
bool sites_may_claim(const json_t *pairing, const struct volume *volume);
/* Returns the pairing as the worker needs it (sites/site.h), or NULL. */
json_t *sites_pairing(const struct sites *sites, const char *name);
/* The same, with "former", to reach the replicas of a site that is no longer paired.  NULL unless
 * this host's volumes are of one zone. */
json_t *sites_former_pairing(const struct sites *sites, const char *name);
/* Returns the names of the hosts on which activated guests may start now.  'pairing' is from
 * sites_pairing(), and may be NULL.  They are not part of it, or the listener would restart and
 * drop its connections whenever a host comes or goes. */
json_t *sites_hosts(const struct sites *sites, const json_t *pairing);
/* Whether this host is the first of those. */
bool sites_is_first(const struct sites *sites, const json_t *pairing);
/* How often the other site and the witness are asked. */
json_int_t sites_period_ms(void);
int sites_port(const struct agent *agent);
/* Returns the zone of a volume: "-" for the one without a name, NULL if it is unknown. */
const char *sites_zone_of(const struct inventory_table *table, const char *volume);
/* Whether 'host' is reachable and can write to 'volume'. */
bool sites_can_use(const struct inventory_host *host, const char *volume);

/* ---- streams.c ---- */

void streams_update(struct sites *sites, const struct inventory_table *table);
/* Returns the guest's group as [{guest, uuid, volume}], or NULL if it is in none. */
json_t *streams_members(const struct sites *sites, const char *site,
                        const struct inventory_entry *entry);
/* Takes note of a cycle that a command has asked for. */
void streams_note(struct sites *sites, const char *site, const char *uuid, const json_t *cycle);
/* Returns {UUID: true} of the guests whose replica at 'site' this host has brought up to date. */
json_t *streams_replicated(const struct sites *sites, const char *site);
json_t *streams_list(const struct sites *sites);
void streams_add_protections(void *sites, json_t *list);
void streams_add_alarms(const struct sites *sites, json_t *status);

/* ---- watches.c ---- */

void watches_update(struct sites *sites);
/* Has the next tick run the watch of 'site'. */
void watches_hurry(struct sites *sites, const char *site);
/* Returns the arguments that every run of site.watch has. */
json_t *watches_args(const struct sites *sites, const char *site);
/* Takes "away" from the result of a run, which may be NULL. */
void watches_take_away(json_t *watch, const json_t *result);
/* Adds "state" and "error". */
void watches_describe(const struct sites *sites, const char *name, json_t *item);
/* If the site has left the last watch unanswered, returns the round trip that it had; else 0. */
json_int_t watches_silent_round_trip_ms(const struct sites *sites, const char *name);
void watches_add_alarms(const struct sites *sites, json_t *status);

/* ---- asks.c ---- */

/* Ends the waits that have lasted too long, or all when botellad stops. */
void asks_update(struct sites *sites);

/* ---- permits.c ---- */

void permits_open(struct sites *sites);
void permits_close(struct sites *sites);
void permits_update(struct sites *sites);
/* Returns NULL for a site that has just been paired. */
struct site_standing *permits_find(const struct sites *sites, const char *site);
/* Takes the 'result' (may be NULL) of a worker that was started at 'asked_ms'. */
void permits_hear(struct sites *sites, const char *site, enum site_voice voice, json_int_t asked_ms,
                  const json_t *result);
/* This host has activated the guest, which outranks all earlier claims. */
void permits_unclaim(struct sites *sites, const char *uuid);
int permits_override(struct sites *sites, const char *site) BOT_CHECK_RESULT;
/* -EAGAIN if the guest needs a permit that this host lacks; BOT_EREFUSED if it is claimed. */
int permits_check_start(const struct sites *sites, const char *site, const struct volume *volume,
                        const struct guest_conf *conf, char *why, size_t why_size) BOT_CHECK_RESULT;
void permits_report(void *sites, json_t *report);
/* Adds "permit" and "witness" to an item that has its "settings". */
void permits_describe(const struct sites *sites, const char *site, json_t *item);
void permits_add_alarms(const struct sites *sites, json_t *status);

/* ---- witnesses.c ---- */

void witnesses_update(struct sites *sites, struct site_standing *standing);
void witnesses_forget(struct sites *sites, struct site_standing *standing);
void witnesses_describe(const struct sites *sites, const char *site, json_t *item);
void witnesses_add_alarm(const struct site_standing *standing, json_t *status);

/* ---- verdicts.c ---- */

void verdicts_update(struct sites *sites);
/* Adds "startable" and "obstacle". */
void verdicts_describe(const struct sites *sites, const char *site, const char *uuid, json_t *row);
/* 'member' is {guest, uuid, volume}. */
void verdicts_add_alarm(const struct sites *sites, const char *site, const json_t *member,
                        json_t *status);

/* ---- members.c ---- */

void members_handle(struct rpc_request *request, json_t *args, void *data);

/* ---- calls.c ---- */

int sites_add_verbs(struct sites *sites) BOT_CHECK_RESULT;

#endif
