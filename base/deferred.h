/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Work that waits until the calling thread has handled its present batch of events, so that it is
 * done once for all of them: one interrupt for several completions.  Batches do not nest.
 */
#ifndef BOTELLA_BASE_DEFERRED_H
#define BOTELLA_BASE_DEFERRED_H

#include <stdbool.h>

struct deferred {
    void (*run)(void *arg);
    void *arg;
    struct deferred *next; /* private */
};

void deferred_begin(void);

/* Runs what was added since deferred_begin(), and what that adds. */
void deferred_end(void);

/* False outside a batch: do it now.  'work' must stay valid, and be added once, until it runs. */
bool deferred_add(struct deferred *work);

#endif
