/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The inventory: every botellad's cache of all guests of the cluster.
 *
 *      this host's guests and volumes -> its report  \
 *      mount.botella (reader.c)       -> facts         > table.h <-> gossip <-> other hosts
 *                                                          |
 *                                                       view.h: list, status, routing
 *
 * It grants nothing: every start needs the run record on the LUN.
 */
#ifndef BOTELLA_DAEMON_INVENTORY_INVENTORY_H
#define BOTELLA_DAEMON_INVENTORY_INVENTORY_H

#include "daemon/state/identity.h"

struct agent;
struct inventory;

int inventory_open(struct agent *agent, struct inventory **ret_inventory) BOT_CHECK_RESULT;
/* Ends all waits.  Close it after the volumes, whose answers it awaits.  Both accept NULL. */
void inventory_stop(struct inventory *inventory);
void inventory_close(struct inventory *inventory);

/* This host's guests or volumes have changed. */
void inventory_changed(struct inventory *inventory);
/* A host has joined or left 'volume' (a UUID), or its daemon was restarted. */
void inventory_volume_event(struct inventory *inventory, const char *volume);
/* Reads a guest again, in the background. */
void inventory_refresh(struct inventory *inventory, const char *volume, const char *name);

struct volume_doubts {
    uint64_t settled; /* changes whenever guests have been put in doubt; 0: none ever were */
    bool is_reverted; /* and that has not been accepted */
};

/* Returns zeros if 'volume' (a UUID) is not read here. */
struct volume_doubts inventory_doubts(const struct inventory *inventory, const char *volume);

/* Returns the table, with this host's report and the reachability of the others up to date.
 * The hooks that it calls use agent->known instead. */
const struct inventory_table *inventory_table(struct inventory *inventory);
/* Returns the volumes of the cluster, as inventory_list_volumes(). */
json_t *inventory_volumes(struct inventory *inventory);
/* Adds what is wrong with the inventory to the alarms of a status. */
void inventory_add_alarms(const struct inventory *inventory, json_t *status);
/* Adds the cluster's guests and volumes, and the alarms of the other hosts, to a status. */
void inventory_add_status(struct inventory *inventory, json_t *status, bool no_guests);

/* The following call 'done' exactly once, possibly before they return, and wait a bounded time. */

/* Looks for folders that were added to or removed from this host's volumes behind botellad's back,
 * and reads the new ones that are called 'name' (NULL: all). */
void inventory_settle(struct inventory *inventory, const char *name, void (*done)(void *arg),
                      void *arg);
/* Reads the guests 'names' (ends with NULL) of 'volume' again, then waits until the other hosts
 * have that and every other change. */
void inventory_publish(struct inventory *inventory, const char *volume, const char *const *names,
                       void (*done)(void *arg), void *arg);

/* Whether failover can skip its periodic listing of 'volume': the inventory is reading the volume
 * and knows of no guest without a host, and no host has come or gone since the last listing. */
bool inventory_is_quiet(struct inventory *inventory, const char *volume);
/* Returns the names of the guests of 'volume' whose run record last named 'host'.  NULL: there are
 * none, or the inventory may lack some. */
json_t *inventory_guests_of(struct inventory *inventory, const char *host, const char *volume);

/* Returns the guest that an automatic start of 'name' has to wait for, or NULL.  See
 * daemon/state/start_order.h. */
const char *inventory_awaits(struct inventory *inventory, const char *volume, const char *name);
/* For the hook 'report': sets a member, taken over, of a guest under "down". */
void inventory_report_down(json_t *report, const char *key, const char *what, json_t *value);

#endif
