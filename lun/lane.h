/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A lane is one thread of a queue.  What it submits stays with it, so a request that it has taken
 * from a watched descriptor reaches the LUN and is completed without a change of threads.
 *
 * A backend's state is under one mutex.  A lane holds it for its bookkeeping, but not for the
 * system calls that move data, for watches or for completions, which take most of its time.
 */
#ifndef BOTELLA_LUN_LANE_H
#define BOTELLA_LUN_LANE_H

#include "lun/lun.h"

#include <pthread.h>

/* Linked by lun_private[0]. */
struct lane_list {
    struct lun_io *first, *last;
};

struct lane {
    void *owner;
    pthread_t thread;
    void (*run)(struct lane *lane);
    int event_fd;          /* readable after lane_wake(), until it is read */
    pthread_mutex_t mutex; /* guards the next two */
    struct lane_list submitted;
    bool signalled;

    /* Only the lane's thread uses these. */
    bool again; /* it has woken itself since lane_take(), and must not sleep */
    struct lane_list finished;
};

/* How many lanes a queue gets; 'usual' stands for LUN_THREADS_AUTO. */
unsigned lane_count(const struct lun *lun, const struct lun_queue_options *options, unsigned usual);

int lane_start(struct lane *lane, void *owner, void (*run)(struct lane *lane)) BOT_CHECK_RESULT;
/* Once its thread is joined, and no other lane can wake it. */
void lane_free(struct lane *lane);
/* The caller's lane if it is one of 'owner', else NULL. */
struct lane *lane_here(const void *owner);

/* From any thread. */
void lane_submit(struct lane *lane, struct lun_io *io);
void lane_wake(struct lane *lane);

/* The thread has read 'event_fd'. */
void lane_woken(struct lane *lane);
/* Passes what was submitted to 'begin', in order. */
void lane_take(struct lane *lane, void (*begin)(void *arg, struct lun_io *io), void *arg);
/* On a lane: notes the result of 'io' for lane_complete(). */
void lane_finish(struct lun_io *io, int result);
/* Calls done() for those, and returns how many they were. */
unsigned lane_complete(struct lane *lane);

#endif
