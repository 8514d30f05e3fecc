/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The catalog: what the cluster has had, so that a selection can tell "none" from "not available".
 *
 * Managers enter each volume that some host mounts in the cluster settings, as { zone, label }.  It
 * stays until `volume forget` makes that { zone, forgotten }.  Each host also keeps what it has
 * seen itself in catalog.json, which serves to name and await what is missing:
 *
 *      { version: 1, volumes: { UUID: { label, zone, guests: { NAME: GUEST }, mount_point? } } }
 *      GUEST: { uuid, tags, order, delay_ms, expected?, auto? }; see daemon/state/start_order.h
 */
#ifndef BOTELLA_DAEMON_INVENTORY_CATALOG_H
#define BOTELLA_DAEMON_INVENTORY_CATALOG_H

#include "daemon/inventory/inventory.h"

#define CATALOG_SECTION "volumes"

/* Returns the VIEW of daemon/state/select.h.  'checks' (may be NULL) has what the volumes' hosts
 * have just read:
 * { VOLUME UUID: { error } or { versions: { NAME: of its facts; 0: it could not be read } } }. */
json_t *catalog_view(struct inventory *inventory, const json_t *checks);

/* Returns { UUID: { label?, zone, guests? } } of the volumes that are not retired. */
json_t *catalog_volumes(struct inventory *inventory);

/* Returns the volumes of catalog.json, borrowed. */
json_t *catalog_seen(const struct inventory *inventory);

/* Has 'changed' (NULL: nothing) called after the facts of guests have changed. */
void catalog_watch(struct inventory *inventory, void (*changed)(void *arg, const json_t *names),
                   void *arg);

/* --- for inventory.c --- */

struct catalog;

/* Also adds the call volume.forget. */
int catalog_open(struct inventory *inventory) BOT_CHECK_RESULT;
void catalog_close(struct catalog *catalog);
/* The table may have changed. */
void catalog_follow(struct inventory *inventory);
/* Once a second. */
void catalog_tick(struct inventory *inventory);

#endif
