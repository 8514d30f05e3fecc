/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the files of the part "balance" share.
 *
 *      gauges.c -> each host's report -> survey.c -> migrate/balance.h -> advice.c -> apply.c
 *                                                                     `-> start.c
 *
 * Any host of a zone can make its plan from the inventory.  One of them, the balancer, does so
 * periodically.  A plan grants nothing: each migration is an ordinary task with all its checks.
 *
 * A host's report gets
 *
 *      balance: { cpus, ram_bytes, memory_bytes, evacuating, rehearsing, applying: { ZONE: true },
 *                 failed: { "VOLUME/GUEST": { HOST or "*": until when } } }
 *      guests: { "VOLUME/GUEST": { stays, load: { millicpus, bytes, measured, held, left } } }
 */
#ifndef BOTELLA_DAEMON_BALANCE_PRIVATE_H
#define BOTELLA_DAEMON_BALANCE_PRIVATE_H

#include "daemon/agent.h"
#include "daemon/balance/survey.h"

#define BALANCE_ANY_HOST "*"

struct balancer {
    struct agent *agent;
    struct guests *guests; /* NULL: this host cannot run any */
    struct gauge *gauges;
    uint64_t sampled_ms;
    json_t *arrivals; /* { GUEST: { from, at_ms } } */
    json_t *size;     /* { cpus, ram_bytes } */
    struct worker *worker;
    struct advising *advisings;
    struct applying *applyings;
    json_t *failed;   /* as in the report; replaced, never modified */
    json_t *starting; /* { "VOLUME/GUEST": spec with "host" and "at_ms" } */
    json_t *crashed;  /* { GUEST: true } for crashed_tick() */
    json_t *advice;   /* the last periodic plan of this host's zone */
    uint64_t advised_ms;
    bool advising;
    bool applied; /* since then, so its moves are outdated */
};

/* --- crashed.c -------------------------------------------------------------------------------- */

/* This host has given up restarting the guest 'name'. */
void crashed_note(struct balancer *balancer, const char *name);
void crashed_tick(struct balancer *balancer);

/* --- policy.c: the cluster setting balance/ZONE = { mode, window_ms } ------------------------- */

enum balance_mode { BALANCE_OFF, BALANCE_ADVISE, BALANCE_AUTOMATIC };

enum balance_mode policy_mode(const struct agent *agent, const char *zone);
const char *policy_mode_name(enum balance_mode mode);
uint64_t policy_window_ms(const struct agent *agent, const char *zone);
/* The zone that balances the guests of 'host' whose volume has none; "" for an unknown host. */
const char *policy_zone_of(struct agent *agent, const char *host);
void policy_on_set(struct rpc_request *request, json_t *args, void *balancer);

/* --- gauges.c: the load of this host's guests ------------------------------------------------- */

void gauges_tick(struct balancer *balancer, const struct inventory_table *table);
void gauges_arrived(struct balancer *balancer, const char *guest, const char *from);
void gauges_report(struct balancer *balancer, json_t *report);
void gauges_close(struct balancer *balancer);

/* --- advice.c: plans, made on a thread -------------------------------------------------------- */

/* 'plans' has the plan of each zone as balance.plan shows it, and 'layouts' each survey_layout().
 * Both are borrowed, and NULL after an error. */
typedef void advice_done(void *arg, int error, json_t *plans, json_t *layouts);
/* Plans for 'zones' (names).  Returns 0, or an error: then 'done' is not called. */
int advice_make(struct balancer *balancer, const json_t *zones, enum survey_purpose purpose,
                advice_done *done, void *arg) BOT_CHECK_RESULT;
void advice_on_plan(struct rpc_request *request, json_t *args, void *balancer);
void advice_close(struct balancer *balancer);

/* --- apply.c ---------------------------------------------------------------------------------- */

void apply_on_call(struct rpc_request *request, json_t *args, void *balancer);
/* Forgets old failures. */
void apply_tick(struct balancer *balancer);
/* Adds "applying" and "failed" to the "balance" of a report. */
void apply_report(const struct balancer *balancer, json_t *balance);
void apply_close(struct balancer *balancer);

#endif
