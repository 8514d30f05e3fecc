/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the parts of first writes share (first.h has the picture):
 *
 *      first_plan.c    what is there, what has to be copied, and the places
 *      first_pad.c     what is written around the data
 *      first.c         moving the data
 *      first_map.c     the map, and the threads
 *      first_wait.c    for callers that wait
 */
#ifndef BOTELLA_VMFS_DATA_FIRST_PRIVATE_H
#define BOTELLA_VMFS_DATA_FIRST_PRIVATE_H

#include "base/scope.h"
#include "vmfs/data/data.h"
#include "vmfs/data/first.h"

#define FIRST_AGAIN   (-ERESTART)       /* the plan is out of date */
#define FIRST_AHEAD   3u                /* holes or shared clusters that a log fills before it gets there */
#define FIRST_STREAMS 1024u

/* Bytes [from, to) of the file are written; they lie in one cluster, and contain the data. */
struct first_pad {
    uint64_t from, to;
    uint64_t units;                     /* that have some of the padding */
    struct first_source {
        uint64_t units;
        uint8_t *buffer;                /* of a cluster; that of the first source is written */
        struct lun_io lun;
        struct iovec iov;
    } sources[2];                       /* the old cluster, and its base */
};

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
    struct first_pad *pad;              /* NULL: only the data is written */
    struct lun_io lun;
};

struct vmfs_first {
    struct vmfs_io *io;
    struct vmfs_first *next;
    struct vmfs_range range;
    struct vmfs_patch patch;            /* held with the range, if it writes part of a block */
    unsigned flags;                     /* VMFS_FIRST_* */
    struct vmfs_goal goal;              /* what is the same for all runs */
    enum vmfs_use use;
    struct iovec whole;                 /* io->data */
    const struct iovec *pieces;
    int piece_count;
    struct iovec *iov;                  /* for all runs */
    _Atomic uint64_t *stream;           /* that it continues, or NULL */
    bool is_log;                        /* it continues a write that was flushed, or that it had to wait for */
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
    _Atomic uint64_t streams[FIRST_STREAMS];    /* where recent ones have ended, plus the low bits of their file's 'fsyncs' */
};

/* Where byte 'at' of the file, in 'run', is or goes if its clusters are at 'place'. */
static inline uint64_t
first_home_of(const struct first_run *run, uint64_t place, uint64_t at, unsigned shift)
{
    return (place << shift) + (at - (run->logical << shift));
}

/* What of the file's bytes the write has in 'run'. */
static inline void
first_part_of(const struct vmfs_first *first, const struct first_run *run, uint64_t *ret_from, uint64_t *ret_to)
{
    const struct vmfs_io *io = first->io;
    unsigned shift = io->inode->vol->super.cluster_shift;
    *ret_from = MAX_OF(io->offset, run->logical << shift);
    *ret_to = MIN_OF(io->offset + io->size, (run->logical + run->length) << shift);
    *ret_to = MAX_OF(*ret_from, *ret_to);
}

/* The units of the cluster at byte 'begin' that have some of [from, to), which lies in it. */
static inline uint64_t
first_units(uint64_t begin, uint64_t from, uint64_t to)
{
    return from < to ? ~0ull << (from - begin) / VMFS_UNIT_BYTES & ~0ull >> (63 - (to - 1 - begin) / VMFS_UNIT_BYTES) : 0;
}

/* --- first_plan.c --- */

/* For 'io', with its range named but not locked; NULL: no memory. */
struct vmfs_first *first_new(struct vmfs_io *io);
void first_free(struct vmfs_first *first);
/* Whether the write goes on where a recent first write has ended; may lengthen its range.  A wrong guess only costs time. */
void first_find_stream(struct vmfs_first *first);
/* 'io' is about to wait for another one.  If it continues that, it counts as a log: else its cluster would take one write at a time. */
void first_note_follower(const struct vmfs_io *io);
/* Finds out what there is to do, and takes the places for it.  An error: it cannot begin; 'wait' as in first.h. */
int first_plan(struct vmfs_first *first, bool wait) BOT_CHECK_RESULT;
/* Lets go of the places, in any transaction; if something was lost, for who looks when it has landed. */
void first_unpromise(struct vmfs_first *first, struct vmfs_tx *tx);

/* --- first_pad.c --- */

/* Pads the write to 'run', which has 'old' now, to all of 'units'.  Of those in 'present', the destination has the rest already. */
int first_pad_plan(struct vmfs_first *first, struct first_run *run, const struct vmfs_extent *old, uint64_t units, uint64_t present)
    BOT_CHECK_RESULT;
/* After the reads: returns the cluster with the padding. */
uint8_t *first_pad_join(struct first_pad *pad);
void first_pad_free(struct vmfs_firsts *firsts, struct first_pad *pad);

/* --- first.c --- */

/* Locks the range, plans, and starts the I/O.  After an error, 'first' is freed and its request is the caller's. */
int first_start(struct vmfs_first *first, bool wait) BOT_CHECK_RESULT;
/* Answers, and frees 'first'. */
void first_finish(struct vmfs_first *first, int error);

/* --- first_map.c --- */

/* The data of 'first' is there, or will not be: the rest is done after this batch of completions, or on another thread. */
void first_hand_over(struct vmfs_first *first);
/* That rest, for the first ones of 'list', all of one file; returns the others.  May wait. */
struct vmfs_first *first_map(struct vmfs_first *list);
/* 'io' has to wait for something: the same. */
void first_help(struct vmfs_firsts *firsts, struct vmfs_io *io);

#endif
