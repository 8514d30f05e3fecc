/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The failover plan.  Each host plans for its own failure:
 *
 *      its guests -> specs -> fit_ask() of the other hosts -> placing.h -> its report, its alarm
 *
 * The hosts are asked when something has changed, and every PLAN_ASK_MS; guests are placed anew
 * every second.  Whoever recovers the host takes the specs from its last report (migrate/rescue.h).
 * A plan decides nothing: the run record on the LUN decides every start.
 */
#ifndef BOTELLA_DAEMON_PLAN_PLAN_H
#define BOTELLA_DAEMON_PLAN_PLAN_H

#include "daemon/plan/fit.h"

#define PLAN_ASK_MS 30000

struct inventory_table;
struct plan;

/* Also adds the verbs of the plan and of the feasibility check. */
int plan_open(struct guests *guests, struct plan **ret_plan) BOT_CHECK_RESULT;
/* After fit_stop() and guest_host_stop_looking().  Accepts NULL. */
void plan_close(struct plan *plan);

/* To be called once a second. */
void plan_tick(struct plan *plan, const struct inventory_table *table);
/* Adds "plan" to each of the "guests" of this host's report, and "restarting". */
void plan_report(struct plan *plan, json_t *report);
/* The specs of this host's guests, each with the host "to" that would restart it, or "why" not. */
const json_t *plan_placed(const struct plan *plan);

/* Applies a later `set` to a spec from a host's report.  Returns 'spec'. */
json_t *plan_freshen(const struct inventory_table *table, json_t *spec);

/* The next three are for struct failover_config; the caller owns the arrays. */
/* Returns the residents (placing.h) of this host and of all hosts that respond. */
json_t *plan_residents(struct plan *plan);
/* Returns the specs from the last report of 'host', for its guests on the volume with this UUID
 * that no other host holds; or NULL if that report does not tell. */
json_t *plan_of_host(struct plan *plan, const char *host, const char *volume);
/* Whether another host is restarting guests of the volume with this UUID. */
bool plan_is_busy_elsewhere(struct plan *plan, const char *volume);

/* Returns the fit_question() about a guest that runs here, or NULL. */
json_t *plan_question(struct plan *plan, const struct guest *guest, enum fit_purpose purpose);

/* As failover_plan(), after asking every host that could take the guests.  Each item also has
 * "unfit": { HOST: [reason] }, unless none has objected.  'moves' is NULL if botellad stops.
 * 'avoid' (may be NULL) is { GUEST: { HOST: TEXT } }: further objections.  Returns as fit_ask(). */
typedef void plan_done(void *arg, json_t *moves);
int plan_moves(struct plan *plan, const char *name, const json_t *avoid, plan_done *done,
               void *arg) BOT_CHECK_RESULT;

/* Reads the guests' definitions and asks the hosts now.  'done' gets the placed specs in start
 * order, or NULL if botellad stops.  Returns 0, or -ENOMEM, also after fit_stop(): then 'done' is
 * not called.  'done' may be NULL. */
int plan_refresh(struct plan *plan, plan_done *done, void *arg) BOT_CHECK_RESULT;

/* calls.c: guest.check, guest.start, failover.plan, site.fit and host.capacity. */
int plan_add_verbs(struct guests *guests) BOT_CHECK_RESULT;

#endif
