/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether another guest with the same UUID, a twin, forbids an automatic start.  No I/O and no
 * clock.
 *
 * A run record excludes a second instance only on its own volume.  If a guest has moved, and the
 * array reverts its old volume to a snapshot, two records say that it should run.
 *
 *      the twin                            a witnessed guest     a cold one (witness.h)
 *      runs                                stays down            stays down
 *      is down, and has run before         starts                stays down
 *      is down, and was never started      starts                starts
 *
 * Of two cold twins neither starts: only the clocks of different hosts could say which is newer.
 */
#ifndef BOTELLA_DAEMON_STATE_TWIN_H
#define BOTELLA_DAEMON_STATE_TWIN_H

#include "daemon/state/view.h"

/* The texts are borrowed from the table and the catalog. */
struct twin {
    const char *name; /* NULL: there is none */
    const char *volume, *label;
    const char *host; /* NULL: it is not known to run */
    bool is_unread;   /* only the catalog knows it, so it may be gone */
};

/* Returns the twin that keeps down the guest 'name' of 'volume' (a UUID), which would start as
 * 'uuid'.  'catalog' is catalog_seen(). */
struct twin twin_find(const struct inventory_table *table, json_t *catalog, const char *volume,
                      const char *name, const char *uuid);

#endif
