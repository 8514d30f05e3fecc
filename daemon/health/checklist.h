/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Decides the go-live checklist from the answers of other verbs.  No I/O and no clock.
 *
 * An answer is { result }, or { message } if the call has failed.  The facts are:
 *
 *      hosts       [{ host, uuid }], each with the answer of its host.check
 *      duties      { managers: [HOST], ca_key: [HOST] }
 *      proofs      the entries of daemon/settings/proofs.h, by their keys
 *      CALL        the answer of each of checklist_calls
 *
 * A row is done only if the facts show that.  What they lack makes it unknown, unless something
 * else already keeps it open.
 */
#ifndef BOTELLA_DAEMON_HEALTH_CHECKLIST_H
#define BOTELLA_DAEMON_HEALTH_CHECKLIST_H

#include <jansson.h>

#define CHECKLIST_FINDINGS_MAX 12 /* per row; one more counts the rest */

/* The verbs whose answers the facts need.  The list ends with NULL. */
extern const char *const checklist_calls[];

/* Returns the result of cluster.checklist, as a new object. */
json_t *checklist_step(const json_t *facts);

#endif
