/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The start order of a zone, across its hosts and volumes.  No I/O and no clock.
 *
 * A guest waits for each guest of a lower start.order that is expected to run, and then for its
 * start.delay.  A guest whose turn has come is *stuck* if it is known that it cannot start, or if
 * it is still down after START_ORDER_TURN_MS.  All stuck guests of a zone together hold up the
 * others for START_ORDER_PATIENCE_MS at most.
 */
#ifndef BOTELLA_DAEMON_STATE_START_ORDER_H
#define BOTELLA_DAEMON_STATE_START_ORDER_H

#include "daemon/state/view.h"

#define START_ORDER_PATIENCE_MS 120000
#define START_ORDER_TURN_MS 30000

/* All zero at first. */
struct start_order {
    /* The guests that are up or expected: { KEY: { name, zone, order, delay_ms, up, blocked,
     * since_ms?, missed_ms? } }.  "blocked" says that it is known that it cannot start.  "since_ms"
     * is when the guest came up, or else when the patience with it began.  "missed_ms" is when its
     * volume or its facts were last missing. */
    json_t *guests;
    json_t *spent;    /* { ZONE: for how many ms stuck guests have held it up } */
    uint64_t now_ms;  /* of the last step */
    long long lowest; /* the lowest start.order among 'guests' */
};

void start_order_clear(struct start_order *order);
/* 'volumes' is catalog_seen().  After ten seconds without a step, all waits begin anew. */
void start_order_step(struct start_order *order, const struct inventory_table *table,
                      json_t *volumes, uint64_t now_ms);
/* Returns the name of a guest that one with these keys has to wait for, or NULL. */
const char *start_order_awaits(const struct start_order *order, const char *zone,
                               long long position, uint64_t delay_ms);

#endif
