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

struct watches {
    struct agent *agent;
    struct runner runner;
    json_t *entries; /* {source, credentials, fingerprint?, volume, failures?} */
    json_t *current; /* the one that is being looked at, or NULL */
    size_t next;     /* the place of the one whose turn is next */
    uint64_t due_ms; /* of the next round */
    bool may_grow;   /* a batch has run since that look began, so its answer ends no watch */
};

void watches_open(struct watches *watches, struct agent *agent);
void watches_close(struct watches *watches);
/* Watches the source of a batch with these arguments, which is about to begin. */
void watches_add(struct watches *watches, const json_t *args, const char *volume);
void watches_tick(struct watches *watches, bool has_batches);

#endif
