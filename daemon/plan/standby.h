/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which guests get a prestarted QEMU (hypervisor/launch/guest_prestart.h) on a standby: those that
 * the other hosts' plans send here.  Their definitions come with the plans' feasibility questions,
 * so no volume is read, and the answers tell the asking host what has become of each.
 */
#ifndef BOTELLA_DAEMON_PLAN_STANDBY_H
#define BOTELLA_DAEMON_PLAN_STANDBY_H

#include <jansson.h>
#include <stdint.h>

#define STANDBY_BUDGET_BYTES (1ull << 30) /* the default */

struct guests;
struct inventory_table;

struct standby {
    struct standby_guest *known; /* those that this host was asked about, oldest first */
    size_t known_count;
    uint64_t budget_bytes; /* for all prestarted QEMUs */
    unsigned planned;      /* guests that a plan sends here */
    unsigned ready;        /* those of them that have a QEMU */
};

/* Notes the guest.conf (may be NULL) from a question about a guest of the volume with this UUID.
 * Returns { prestarted, cold }, or null on a host that is no standby. */
json_t *standby_asked(struct guests *guests, const char *volume, const char *name,
                      const char *definition);
/* Forgets all guests. */
void standby_clear(struct standby *standby);
/* To be called once a second. */
void standby_tick(struct guests *guests, const struct inventory_table *table);
/* Returns { budget_bytes, used_bytes, planned, ready }, or NULL on a host that is no standby. */
json_t *standby_status(const struct guests *guests);

#endif
