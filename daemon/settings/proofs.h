/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The last outcome of each test that the go-live checklist asks for, in the cluster settings:
 *
 *      "qualify/HOST-UUID"     { verdict, array }
 *      "verify/TARGET"         { target, ok, failed }, the numbers of restore points
 *      "notify/last"           { ok, settings }, those of the alarms at that time
 *
 * Each also has "kind" and "time_ms".  Only a manager can store them.
 */
#ifndef BOTELLA_DAEMON_SETTINGS_PROOFS_H
#define BOTELLA_DAEMON_SETTINGS_PROOFS_H

#include "daemon/agent.h"

#define PROOFS_SECTION "proofs"

/* 'proof' is taken over. */
void proofs_note(struct agent *agent, const char *kind, const char *name, json_t *proof);

#endif
