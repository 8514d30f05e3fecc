/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Repairing a volume that no host has mounted.  How: repair.c. */
#ifndef BOTELLA_VMFS_FSCK_REPAIR_H
#define BOTELLA_VMFS_FSCK_REPAIR_H

#include "vmfs/fsck/fsck.h"

/* A change that mends a finding. */
struct repair_change {
    bool loses;                 /* something of a user's is not there afterwards */
    const char *code;           /* such as "bitmap"; static */
    uint64_t inode;             /* whose, or 0 */
    char text[320];             /* a sentence */
};

/* A file, or a range of one, that is not as it was, or may not be. */
struct repair_loss {
    const char *state;          /* "lost", "in-doubt", "name-lost", "snapshots-lost" or "attributes-lost"; static */
    uint64_t inode;
    const char *path;           /* NULL: unknown */
    const char *guest;          /* its name, or its uuid if it is defined on another volume; NULL: unknown, or none */
    uint64_t offset, length;    /* bytes; a length of 0 means up to the end */
};

struct repair_result {
    uint64_t changes, losses;   /* planned; losses are those that lose something */
    bool done;                  /* carried out */
    bool broken_off;            /* in the midst of that: the volume cannot be mounted until it is repaired again */
    bool outdated;              /* not carried out: the volume was used after the first check began */
    struct fsck_result before;  /* of the first check */
    struct fsck_result after;   /* of the volume as the changes leave it, or would */
    uint64_t unattributed_bytes;        /* kept in a file in /lost+found */
};

struct repair_options {
    struct fsck_options check;  /* what the first check finds is told through it; 'even_in_use' is not looked at */
    void (*change)(void *arg, const struct repair_change *change);      /* told while planning */
    /* Asked when the plan is complete and has changes: whether to carry it out. */
    bool (*agree)(void *arg, const struct repair_result *plan);
    void (*loss)(void *arg, const struct repair_loss *loss);            /* told before 'agree'; may be NULL */
    /* Called once no host can mount, before the damage is written over; an error ends the repair.  May be NULL. */
    int (*begin)(void *arg, const struct vmfs_super *super);
    uint64_t lost_journals;     /* bit n: the caller could not replay all of slot n's journal */
    bool enable_mirror;         /* BOT_EREFUSED if the volume has no room for it; 'after.why' says more */
    bool free_unattributed;     /* instead of keeping it */
};

/*
 * Checks the volume on 'lun', plans its repair and carries it out through 'queue'.  All slots must be free: of hosts that died the
 * caller has had the journals replayed.  May be interrupted: the volume cannot be mounted then until it is repaired again.
 *
 * Returns 0 when it came to its end, also if 'agree' said no or errors are left (ret_result->after).  Errors: those of vmfs_fsck();
 * -EBUSY: a slot is not free, or 'outdated'; -ENOSPC: no room for what has to be copied; I/O.
 */
int vmfs_repair(struct lun *lun, struct lun_queue *queue, const struct repair_options *options,
                struct repair_result *ret_result) BOT_CHECK_RESULT;

#endif
