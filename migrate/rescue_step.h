/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A guest that is wanted and that nobody runs: when is it our turn to see to it?  A pure step.
 *
 * Failover is level-triggered: not "a host died, so its guests are started once", but "as long as a guest is wanted and its run
 * record names no living host, somebody tries to start it".  So nothing is lost when the host that fenced dies before it
 * has started the guests, when a start fails on the host that was chosen, or when all hosts lost power at once.
 *
 *      seen ---- urgent (we have just recovered its host) -------> due at once
 *        |
 *        |------ ours: JUDGE_ORPHANS_MS ------------------------> due, here and nowhere else
 *        '------ else: JUDGE_ORPHANS_MS and our turn by rank ----> due
 *
 *      due -> tried -> failed: due again after RETRY_MIN, twice that, ... RETRY_MAX; not on the host where it failed, if there is
 *                      another one that can take it
 *                   -> running: it is no orphan any more
 *
 * Two hosts may think it is their turn: the run record lets one of them start it.
 */
#ifndef BOTELLA_MIGRATE_RESCUE_STEP_H
#define BOTELLA_MIGRATE_RESCUE_STEP_H

#include "migrate/judge_step.h"

#include <stdbool.h>
#include <stdint.h>

#define RESCUE_RETRY_MIN_MS 2000
#define RESCUE_RETRY_MAX_MS 60000
#define RESCUE_HOME_MS      60000   /* for how long a parked guest is left to the host that it ran on */
#define RESCUE_NAME_MAX 64

struct rescue_orphan {
    char guest[RESCUE_NAME_MAX];
    char volume[37];                /* UUID */
    bool urgent;                    /* we recovered its host */
    bool ours;                      /* its record names this life of this host, which does not run it: nobody else can until it is freed */
    bool parked;                    /* by `cluster shutdown` */
    bool home;                      /* it is parked, ran on this host, and may start here */
    bool starting;                  /* a start is under way */
    bool seen;                      /* by the listing under way */
    uint64_t since_ns;              /* orphan since then, as we saw it */
    uint64_t next_ns;               /* not to be tried before */
    uint64_t started_ns;            /* a start of it succeeded then; 0: none has */
    unsigned tries;
    unsigned deaths;                /* hosts in a row that died soon after its start, the last one with it */
    char avoid[RESCUE_NAME_MAX];    /* where its last start failed; empty: nowhere */
};

/* Is it to be started now, by us? */
bool rescue_due(const struct rescue_orphan *orphan, const struct judge_self *self, uint64_t now_ns);
/* Have more hosts in a row died with it than its failover.limit ('limit', 0: none) allows?  Then it may be what kills them, and
 * stays down until a person starts it. */
bool rescue_is_too_often(const struct rescue_orphan *orphan, uint64_t limit);
/* Whether a listing that began at 'listed_ns' may have read its record before it was started. */
bool rescue_is_outdated(const struct rescue_orphan *orphan, uint64_t listed_ns);
/* A start of it begins on some host. */
void rescue_begin(struct rescue_orphan *orphan);
/* That start has failed on 'host'; or (NULL) no host could take it. */
void rescue_failed(struct rescue_orphan *orphan, const char *host, uint64_t now_ns);

#endif
