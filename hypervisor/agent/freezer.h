/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Freezes a guest's file systems for a limited time: carries out freeze_state.h. */
#ifndef BOTELLA_HYPERVISOR_AGENT_FREEZER_H
#define BOTELLA_HYPERVISOR_AGENT_FREEZER_H

#include "hypervisor/agent/qga.h"

#define FREEZE_WHY_SIZE 256

struct freezer;

/* One freeze.  It belongs to the caller, and may outlive the freezer. */
struct freeze {
    uint32_t limit_ms;       /* for the agent to freeze; again for the frozen state; and to thaw */
    void (*done)(void *arg); /* ends each wait */
    void *arg;
    char why[FREEZE_WHY_SIZE]; /* not empty: why the guest was not frozen throughout */
    uint64_t frozen_ms;        /* from the request to freeze to the confirmed thaw */
    struct freezer *freezer;   /* private */
};

/* 'name' is the guest's, for the log.  Returns NULL without memory. */
struct freezer *freezer_new(qb_loop_t *loop, struct qga *qga, const char *name);
/* Frees it and its 'qga'.  A guest that may be frozen is left to the thaw guard. */
void freezer_free(struct freezer *freezer);
/* Thaws the guest if it is frozen, though not by this freezer: by another host, or by an earlier
 * botellad.  With 'wanted' false, the question is not repeated any more. */
void freezer_check(struct freezer *freezer, bool wanted);
bool freezer_is_idle(const struct freezer *freezer);
/* Whether the guest should be thawed by now, and may not be. */
bool freezer_is_overdue(const struct freezer *freezer);

/* These two return true if 'done' will be called, false if there is nothing to wait for.  Between
 * them the guest is frozen, unless 'why' says otherwise after the second. */
bool freeze_begin(struct freezer *freezer, struct freeze *freeze);
bool freeze_end(struct freeze *freeze);
/* Instead of freeze_end(), or during it: thaws, and does not touch 'freeze' again. */
void freeze_abandon(struct freeze *freeze);

#endif
