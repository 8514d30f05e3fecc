/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which of several guests starts next: a pure step, for failover and for start = auto.
 *
 * A guest waits for all guests with a lower start.order, and then for its start.delay.  Those of
 * one order start in parallel, the highest priority first, a few per host at a time.  In a
 * cold start a guest keeps its place for a while after it has started, to spread the boot storm.
 */
#ifndef BOTELLA_HYPERVISOR_LAUNCH_START_PACE_H
#define BOTELLA_HYPERVISOR_LAUNCH_START_PACE_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PACE_PARALLEL 8        /* starts per host after a host failure */
#define PACE_COLD_PARALLEL 4   /* the same in a cold start */
#define PACE_COLD_MS 2000      /* for how long a started guest still counts then */
#define PACE_PATIENCE_MS 30000 /* a start that takes longer holds up no other */

enum pace_state {
    PACE_WAITING,
    PACE_STARTING,
    PACE_STARTED,
    PACE_FAILED,
};

struct pace_item {
    const char *name, *host;
    unsigned order, priority;
    uint64_t delay_ms; /* after the last guest of a lower order has started, if there is one */
    bool cold;
    enum pace_state state;
    uint64_t since_ms; /* in that state */
};

/* Returns the index of the item to start now, or -1. */
int pace_next(const struct pace_item *items, size_t count, uint64_t now_ms);
/* Negative if 'a' starts before 'b'. */
int pace_compare(const struct pace_item *a, const struct pace_item *b);

/* The reverse: a guest is shut down once no higher order is 'running', or those have had their
 * time. Each of 'all' gets an equal share.  Both are arrays of distinct orders. */
bool pace_may_shut_down(const json_t *all, const json_t *running, json_int_t order,
                        uint64_t elapsed_ms, uint64_t total_ms);

#endif
