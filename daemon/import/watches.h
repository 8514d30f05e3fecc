/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The snapshots that a move leaves in VMware grow until the next command.  So the host that has run
 * it lets botella-convert look at their datastores every minute, for as long as a journal on the
 * volume has snapshots.  That deletes them if a datastore is nearly full.
 */
#ifndef BOTELLA_DAEMON_IMPORT_WATCHES_H
#define BOTELLA_DAEMON_IMPORT_WATCHES_H

#include "base/runner.h"
#include "daemon/agent.h"

/* One server, with the journals on one volume. */
struct import_watch {
    struct import_watch *next;
    json_t *args;      /* for botella-convert: {source, credentials, fingerprint?, volume} */
    uint64_t due_ms;   /* of its next look */
    unsigned failures; /* in a row */
};

struct watches {
    struct agent *agent;
    struct runner runner;
    struct import_watch *first;

    /* The look that is under way. */
    struct import_watch *current; /* NULL if there is none */
    bool has_acted;               /* it has tried to delete snapshots */
    bool may_grow;                /* a batch has run since it began, so its answer ends no watch */
};

void watches_open(struct watches *watches, struct agent *agent);
void watches_close(struct watches *watches);
/* Watches the source of a batch with these arguments, which is about to begin.  As a batch checks
 * the datastores itself, the first look comes a minute later. */
void watches_add(struct watches *watches, const json_t *args, const char *volume);
void watches_tick(struct watches *watches, bool has_batches);

#endif
