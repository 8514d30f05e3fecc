/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A *trial*: the part of a rehearsal (rehearse.h) that concerns one guest, and its JSON form. */
#ifndef BOTELLA_DAEMON_PLAN_TRIAL_H
#define BOTELLA_DAEMON_PLAN_TRIAL_H

#include "cluster/roster.h"
#include "hypervisor/conf/guest_conf.h"

#include <jansson.h>

#define TRIAL_UUID_SIZE 37

enum trial_outcome {
    TRIAL_OPEN,
    TRIAL_BOOTED,
    TRIAL_RUNNING, /* the clone runs, but has shown no sign of having booted */
    TRIAL_FAILED,
};

struct trial {
    struct trial *next;

    /* The original. */
    char guest[GUEST_NAME_SIZE];
    char guest_uuid[TRIAL_UUID_SIZE]; /* "": not known */
    char volume[TRIAL_UUID_SIZE];     /* of the clone, too */
    char host[ROSTER_NAME_SIZE];      /* that runs it */

    /* Its clone. */
    char clone[GUEST_NAME_SIZE];
    char clone_uuid[TRIAL_UUID_SIZE]; /* "": not known */
    bool may_exist;                   /* from before it is made until it is deleted */
    bool was_cloned;
    bool unverified;   /* the guest of that name may be another one, and must be kept */
    uint64_t began_ms; /* when it was started */

    enum trial_outcome outcome;
    char *why;        /* owned; may be NULL */
    bool by_agent;    /* TRIAL_BOOTED: the sign was its agent, not its console */
    uint64_t boot_ms; /* TRIAL_BOOTED */
};

const char *trial_outcome_name(enum trial_outcome outcome);

/* Returns it as in the result of failover.rehearse. */
json_t *trial_to_result(const struct trial *trial);
/* Returns it as in the journal, which also says whether its clone may exist. */
json_t *trial_to_journal(const struct trial *trial);
/* Reads as much of that as the removal of its clone needs.  Returns NULL without memory, or if it
 * names no clone. */
struct trial *trial_from_journal(const json_t *json);

void trial_free(struct trial *trial);
/* Frees a list of trials, and sets '*list' to NULL. */
void trial_free_all(struct trial **list);

#endif
