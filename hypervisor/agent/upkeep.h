/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What botellad sets in a guest through its agent: the clock, and the type of Windows' VSS backups.
 * A frozen or busy agent refuses, so each is tried several times.
 */
#ifndef BOTELLA_HYPERVISOR_AGENT_UPKEEP_H
#define BOTELLA_HYPERVISOR_AGENT_UPKEEP_H

#include "hypervisor/agent/qga.h"

/* Set the first three members, and zero the rest. */
struct upkeep {
    qb_loop_t *loop;
    struct qga *qga;
    const char *guest;

    bool vss_copies;   /* confirmed: a freeze leaves the guest's own backup chains alone */
    char vss_why[200]; /* why not */
    unsigned clock_tries, vss_tries; /* that are left */
    json_int_t pid;                  /* of reg.exe; 0: none */
    bool calling;                    /* a command to the agent is in progress */
    qb_loop_timer_handle timer;
};

/* Sets the guest's clock to the host's, in the background. */
void upkeep_set_clock(struct upkeep *upkeep);
/* Has VSS make copy backups, in the background.  Does nothing once that is confirmed. */
void upkeep_set_vss(struct upkeep *upkeep);
/* The agent has gone.  Call it also before the client is freed. */
void upkeep_reset(struct upkeep *upkeep);

#endif
