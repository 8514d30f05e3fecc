/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Answers derived from the inventory's table: the same on every host that has the same table. */
#ifndef BOTELLA_DAEMON_STATE_VIEW_H
#define BOTELLA_DAEMON_STATE_VIEW_H

#include "base/err.h"
#include "daemon/state/table.h"

/* Whether 'entry' is a guest that users see; a folder without guest.conf is not. */
bool inventory_shows(const struct inventory_table *table, const struct inventory_entry *entry);
/* Returns the guest as guest.list has it.  This and the next two return new values. */
json_t *inventory_view(const struct inventory_table *table, const struct inventory_entry *entry);
/* Returns up to 'limit' guests, after 'offset', of 'volume' (a UUID; NULL: of all). */
json_t *inventory_list(const struct inventory_table *table, const char *volume, size_t offset,
                       size_t limit, size_t *ret_total);
/* Returns the volumes of the cluster, sorted by label: [{uuid, label, zone, hosts, stale}]. */
json_t *inventory_list_volumes(const struct inventory_table *table);

/* Returns the host that holds the guest as far as is known, or NULL. */
const char *inventory_owner(const struct inventory_table *table,
                            const struct inventory_entry *entry);
/* Returns what that host, or the one where it has crashed, reports of it; NULL if that host does
 * not respond. */
const json_t *inventory_told(const struct inventory_table *table,
                             const struct inventory_entry *entry);
/* Whether such a report is of a guest that has started and is not ending. */
bool inventory_is_up(const json_t *told);
/* Returns the member 'what' that some reachable host reports for the guest under "down", borrowed;
 * or NULL. */
json_t *inventory_down(const struct inventory_table *table, const struct inventory_entry *entry,
                       const char *what);
/* Whether a reachable host can read the volume with this UUID. */
bool inventory_is_readable(const struct inventory_table *table, const char *volume);
/* Whether 'host' reports that it holds the guest. */
bool inventory_holds(const struct inventory_table *table, const struct inventory_entry *entry,
                     const char *host);
/* Whether failover may have something to do about 'entry'. */
bool inventory_needs_failover(const struct inventory_table *table,
                              const struct inventory_entry *entry);

/* Finds a volume by label, UUID or mount point; this host's volumes come first.  Returns 0,
 * -ENOENT, or BOT_EREFUSED if several match. */
int inventory_find_volume(const struct inventory_table *table, const char *name, char ret_uuid[37],
                          char *why, size_t why_size) BOT_CHECK_RESULT;
/* Finds a guest by name or UUID, on 'volume' (a UUID) or on any (NULL).  Errors as above. */
int inventory_find_guest(const struct inventory_table *table, const char *name, const char *volume,
                         const struct inventory_entry **ret_entry, char *why,
                         size_t why_size) BOT_CHECK_RESULT;
/* Returns the host to ask about 'volume': this one if it can write to it, else the reachable host
 * that is best suited to run one more guest.  NULL: there is none. */
const char *inventory_pick_host(const struct inventory_table *table, const char *volume);
/* The same, but never the host 'except'. */
const char *inventory_pick_host_but(const struct inventory_table *table, const char *volume,
                                    const char *except);
/* The same, but never this host. */
const char *inventory_pick_other_host(const struct inventory_table *table, const char *volume);

#endif
