/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the parts of first writes share (first.h has the picture):
 *
 *      first_plan.c    what is there, what has to be copied, and the places
 *      first.c         moving the data
 *      first_map.c     the map, and the threads
 */
#ifndef BOTELLA_VMFS_DATA_FIRST_PRIVATE_H
#define BOTELLA_VMFS_DATA_FIRST_PRIVATE_H

#include "base/scope.h"
#include "vmfs/data/data.h"
#include "vmfs/data/first.h"

/* Clusters that are alike. */
struct first_run {
    uint64_t logical, length;
    uint64_t old;                       /* where they are; 0: a hole */
    uint64_t place;                     /* where they go; 'old': they stay */
    uint64_t near;                      /* where a hole would best be filled; 0: anywhere */
    uint64_t units;                     /* that are written, in each of them */
    uint64_t mask;                      /* what the map says of them then */
    uint64_t base;                      /* and of their base (format/partial.h) */
    uint64_t half;                      /* it stays in a shared pair (tree/pair.h): the cluster that is written; else 0 */
    uint8_t *copy;                      /* the cluster, as far as it is copied: bytes of the file [from, to) */
    uint64_t from, to;
    struct lun_io lun;
    struct iovec iov[3];
};

struct vmfs_first {
    struct vmfs_io *io;
    struct vmfs_first *next;
    struct vmfs_range range;
    bool changes;                       /* the map */
    bool promised;
    _Atomic bool lost;                  /* nobody knows of some of it whether it was written, or will be */
    _Atomic unsigned pending;
    unsigned count;
    struct first_run runs[];                  /* room for one for each cluster */
};

#define FIRST_ARENA_BYTES ((size_t)4 << 20)

/* A buffer for a cluster that is kept for the next one. */
struct first_spare {
    struct first_spare *next;
};

struct vmfs_firsts {
    struct vmfs_volume *vol;
    pthread_t mapper, helper;
    pthread_mutex_t mutex;
    pthread_cond_t work, help, ended;
    struct vmfs_first *first, **end;    /* whose data is there: the mapper's */
    struct vmfs_io *late, **late_end;   /* have to wait for something: the helper's */
    unsigned under_way;
    bool quit;
    struct first_spare *spares;
    uint8_t *arena;                     /* where the spares are: FIRST_ARENA_BYTES in huge pages, so that a copy is one segment */
    size_t arena_used;
};

/* Where byte 'at' of the file, in 'run', is or goes if its clusters are at 'place'. */
static inline uint64_t
first_home_of(const struct first_run *run, uint64_t place, uint64_t at, unsigned shift)
{
    return (place << shift) + (at - (run->logical << shift));
}

/* What of the file's bytes the write has in 'run'; returns where the data is. */
static inline uint8_t *
first_part_of(const struct vmfs_first *first, const struct first_run *run, uint64_t *ret_from, uint64_t *ret_to)
{
    const struct vmfs_io *io = first->io;
    unsigned shift = io->inode->vol->super.cluster_shift;
    *ret_from = MAX_OF(io->offset, run->logical << shift);
    *ret_to = MIN_OF(io->offset + io->size, (run->logical + run->length) << shift);
    return (uint8_t *)io->data + (*ret_from - io->offset);
}

/* --- first_plan.c --- */

/* For 'io', with its range named but not locked; NULL: no memory. */
struct vmfs_first *first_new(struct vmfs_io *io);
void first_free(struct vmfs_first *first);
/* Finds out what there is to do, and takes the places for it.  An error: it cannot begin; 'wait' as in first.h. */
int first_plan(struct vmfs_first *first, bool wait) BOT_CHECK_RESULT;
/* Lets go of the places, in any transaction; if something was lost, for who looks when it has landed. */
void first_unpromise(struct vmfs_first *first, struct vmfs_tx *tx);

/* --- first.c --- */

/* Answers, and frees 'first'. */
void first_finish(struct vmfs_first *first, int error);

/* --- first_map.c --- */

/* The data of 'first' is there, or will not be: the rest is done after this batch of completions, or on another thread. */
void first_hand_over(struct vmfs_first *first);
/* 'io' has to wait for something: the same. */
void first_help(struct vmfs_firsts *firsts, struct vmfs_io *io);

#endif
