/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Scrubbing: reads all metadata in use of a volume that hosts have mounted, and tells blocks that are damaged on the LUN.
 *
 * Structure and checksums of every block, and what a group's blocks say of each other (scrub_group.c); whether files and free
 * space fit together is what fsck finds out.  Reads one chunk at a time and not more than it is allowed in a second.  It takes
 * a lock and writes only to heal a mirrored block (scrub_heal.h), so otherwise no guest waits for it.
 *
 * Why a report can be believed.  Other hosts write meanwhile, and what is in a journal may not be at home yet: a block in use may
 * have been written never (a new node), or in part (a host that died).  So what looks damaged is a suspect only, and then:
 *
 *      1. note how far the journal of every host goes now
 *      2. wait until each of them has everything up to there at home (its tail has passed, or it was replayed)
 *      3. read the block again: the same wrong bytes are damage
 *
 * For if any journal had held the block at 1, it would have been written whole between 1 and 3; and what is whole once never looks
 * as it did before: each change counts the block's sequence up.  Locks, states of slots and superblocks are in no journal; they
 * change in one write, and a pause is enough.  A block that is not in use any more at 3 may hold anything.  What cannot be
 * judged, as a journal does not get on or the block looks damaged in another way each time, is counted but not called damage.
 *
 * Not read: heartbeats (written anew all the time), journals (a live one changes under the reader; a damaged anchor costs its
 * reader a search, nothing else), the hosts' notes of the volume's size (without one, growing waits), free items, and data of
 * files, which has no checksums.
 */
#ifndef BOTELLA_VMFS_FSCK_SCRUB_H
#define BOTELLA_VMFS_FSCK_SCRUB_H

#include "vmfs/core.h"

struct vmfs_scrub_damage {
    uint64_t block;
    const char *kind;               /* "inode", "lock record" ... */
    uint64_t inode;                 /* that it belongs to; 0: to none, or not known */
    int error;
    const char *why;                /* what about it is wrong; may be NULL */
    bool is_in_use_elsewhere;       /* its other copy is good, but only the host that has its lock can heal it */
};

struct vmfs_scrub_options {
    uint64_t bytes_per_s;           /* 0: as fast as one read after the other goes */
    uint64_t wait_ms;               /* how long journals may take to get on; 0: two minutes */
    struct vmfs_volume *vol;        /* the mount through which it heals; NULL: it only reports */
    bool (*go_on)(void *arg);       /* asked often; false ends it with -ECANCELED */
    void (*progress)(void *arg, const char *what, uint64_t done, uint64_t total);
    void (*damage)(void *arg, const struct vmfs_scrub_damage *damage);
    void *arg;
};

struct vmfs_scrub_result {
    uint64_t blocks;                /* that were checked */
    uint64_t damaged;               /* and still are */
    uint64_t healed;                /* from their other copies */
    uint64_t unmirrored;            /* are good, but have no mirror yet */
    uint64_t undecided;             /* looked damaged, but a host may still have them in its journal */
};

/* Scrubs the volume on 'lun' through 'queue'.  Errors: -ECANCELED; -ENOMEM; the LUN does not answer; no superblock is valid. */
int vmfs_scrub(struct lun *lun, struct lun_queue *queue, const struct vmfs_scrub_options *options,
               struct vmfs_scrub_result *ret_result) BOT_CHECK_RESULT;

#endif
