/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The one way from a point to a guest.  No I/O.
 *
 *      the point, this site's settings, what stayed here  ->  a definition and files, or a refusal
 */
#ifndef BOTELLA_SITES_ARRIVAL_H
#define BOTELLA_SITES_ARRIVAL_H

#include "backup/target/target.h"

#include <jansson.h>

enum site_purpose {
    SITE_TO_ACTIVATE,  /* a failover, switchover or failback */
    SITE_TO_TEST,      /* a test copy (hypervisor/guest_trial.h) on the test networks */
    SITE_TO_DRILL,     /* a test copy whose NICs are yet to be put on islands */
    SITE_TO_ROLL_BACK, /* of a guest that has the point as a snapshot */
    SITE_TO_CLONE,     /* the same */
};

/* What this site has of the guest besides the point.  Any member may be NULL. */
struct site_stay {
    const char *definition; /* that it has here, or last had */
    const json_t *files;    /* the names in the replica, in the form of the point's "files" */
    const json_t *outside;  /* {FILE: LABEL}: those of them that are not in its folder */
    const json_t *taken;    /* the names of its files on other volumes */
    bool is_suspended;      /* it has saved memory here */
    bool is_newest;         /* the point is the replica's newest one */
};

struct site_arrival {
    char *text;        /* the guest's definition */
    json_t *files;     /* the guest has exactly these, and the disks that stayed here */
    json_t *leftovers; /* those of stay->files that are not the guest's */
    json_t *renames;   /* [{volume, from, to}]: disks that stayed, whose name the point uses */
    json_t *warnings;  /* [TEXT] */
    bool drops_memory; /* it was suspended here, with other disks */
};

/* 'point' is the content of a point's file.  'pairing' is NULL if it no longer exists.  Returns 0,
 * or a negative error with 'why'.  Clear the result also after an error. */
int site_arrive(enum site_purpose purpose, const json_t *point, const json_t *pairing,
                const struct site_stay *stay, struct site_arrival *ret_arrival,
                struct target_error *why) BOT_CHECK_RESULT;
/* The same for the record of any snapshot of a guest, with its 'present' definition and all
 * 'pairings' by name.  The result's text stays NULL if the snapshot is no point. */
int site_arrive_snapshot(enum site_purpose purpose, const json_t *record, const json_t *pairings,
                         const char *present, struct site_arrival *ret_arrival,
                         struct target_error *why) BOT_CHECK_RESULT;
void site_arrival_clear(struct site_arrival *arrival);
#define CLEANUP_ARRIVAL __attribute__((cleanup(site_arrival_clear)))

#endif
