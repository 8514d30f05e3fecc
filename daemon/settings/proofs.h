/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The last outcome of each test that the go-live checklist asks for, in the cluster settings:
 *
 *      "qualify/HOST-UUID"     { verdict, array }
 *      "verify/TARGET"         { target, ok, failed }, the numbers of restore points
 *      "notify/last"           { ok, settings }, those of the alarms at that time
 *
 * Each also has "kind" and "time_ms".  Only a manager can store them.
 *
 * Each source of drills has a section of its own, which the hosts of the guest's zone write:
 *
 *      "ZONE/GUEST-UUID"       shape_proof of api/verbs_drills.c, with uuid, name, zone and site
 */
#ifndef BOTELLA_DAEMON_SETTINGS_PROOFS_H
#define BOTELLA_DAEMON_SETTINGS_PROOFS_H

#include "api/drill_source.h"
#include "daemon/agent.h"

#define PROOFS_SECTION "proofs"

/* 'proof' is taken over. */
void proofs_note(struct agent *agent, const char *kind, const char *name, json_t *proof);

/* Returns the proof (borrowed), or NULL.  'zone' and 'uuid' may be NULL. */
json_t *proofs_find(const struct agent *agent, enum drill_source source, const char *zone,
                    const char *uuid);
/* Returns { UUID: proof }, which must not be modified. */
json_t *proofs_of_source(const struct agent *agent, enum drill_source source);
/* 'proof' is taken over; NULL removes it.  Returns as settings_set(). */
int proofs_store(struct agent *agent, enum drill_source source, const char *zone, const char *uuid,
                 json_t *proof) BOT_CHECK_RESULT;
/* Returns a new object in the shape of a result; NULL if 'proof' is. */
json_t *proofs_show(const json_t *proof);
bool proofs_is_outcome(const char *text);

#endif
