/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tells the failure of a guest's host from a failure of all hosts.  No I/O and no clock.
 *
 * A host is a witness if it has seen the guest run, and has had its volume ever since.  A guest
 * that is down without a witness is *cold*: it waits for its start order, and failover.limit
 * ignores it.
 */
#ifndef BOTELLA_DAEMON_STATE_WITNESS_H
#define BOTELLA_DAEMON_STATE_WITNESS_H

#include "daemon/state/view.h"

/* Notes the guests that 'host' has just reported. */
void witness_report(struct inventory_table *table, const char *host, uint64_t now_ms);
/* To be called once a second.  Returns the witnessed guests that are down, as a new object
 * { KEY: true }. */
json_t *witness_step(struct inventory_table *table, uint64_t now_ms);
/* Whether neither this host nor a reachable one is a witness.  'entry' may be NULL. */
bool witness_is_cold(const struct inventory_table *table, const struct inventory_entry *entry);

#endif
