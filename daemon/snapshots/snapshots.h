/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The verbs about snapshots, and suspend.  daemon/guests/part_snapshots.c makes the single calls
 * about a guest's disks; this folder combines them with notes, memory and a start.
 */
#ifndef BOTELLA_DAEMON_SNAPSHOTS_SNAPSHOTS_H
#define BOTELLA_DAEMON_SNAPSHOTS_SNAPSHOTS_H

#include "base/runner.h"
#include "daemon/agent.h"

struct ask;
struct guest_lock;

struct snapshots {
    struct agent *agent;
    struct runner runner;
    struct snapshot_watch *watch;
};

/* Makes a call part of a longer one.  It is used until the call is answered. */
struct snapshot_loan {
    struct guest_lock *lock; /* the caller's, who also ends a bar on starts; may be NULL */
    bool is_held;            /* the caller has the guest to itself: no other change can begin */
    bool measures;           /* snapshot.list: with the space that each one uses */
    /* snapshot.create, optional: instead of a freeze, it waits for snapshots_go(). */
    void (*ready)(struct snapshot_loan *loan, struct ask *ask, const char *snapshot);
    void (*taken)(struct snapshot_loan *loan);      /* the guest may write again */
    char volume[37], mount_point[VOLUME_PATH_SIZE]; /* out: where the guest is */
    char *definition; /* out: the guest.conf that a rollback's dry run would write; to be freed */
};

/* ---- daemon/guests/part_snapshots.c ---- */

/* Answers snapshot.create, .list, .delete, .diff, .rollback or .clone.  'loan' may be NULL. */
void snapshots_call(struct snapshots *part, struct rpc_request *request, json_t *args,
                    struct snapshot_loan *loan);
void snapshots_go(struct ask *ask, bool takes);

/* ---- calls.c ---- */

int snapshots_add_verbs(struct snapshots *part) BOT_CHECK_RESULT;
/* Answers guest.resume for a guest of 'volume' (a UUID) that runs nowhere. */
void snapshots_resume(struct agent *agent, struct rpc_request *request, json_t *args,
                      const char *volume);
/* Likewise guest.stop: discards its saved memory.  If it has none, that is an error unless it
 * 'was_wanted' to run. */
void snapshots_stop(struct agent *agent, struct rpc_request *request, const char *guest,
                    const char *volume, bool was_wanted);

/* ---- watch.c: the alarms; 'part' is a struct snapshots ---- */

void snapshot_watch_tick(void *part, const struct inventory_table *table);
void snapshot_watch_status(void *part, json_t *status);
void snapshot_watch_close(struct snapshot_watch *watch);

#endif
