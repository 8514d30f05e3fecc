/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The reservation of a volume that no host has mounted.
 *
 * The last member that leaves turns its key into the idle key, so that the array goes on refusing
 * the writes of other systems.  The next one that joins preempts it.  It has the form of a leaving
 * host's key (slot.h), so every release does that.
 *
 * A tool that writes without joining visits: it registers the idle key too.  The reservation stands
 * meanwhile, and a host that joins shuts the tool out with the same preempt.
 *
 * A LUN is idle only if it has no other key.  Other keys belong to a host that lives or has died,
 * or keep a fenced one out (fence.c), and nothing here touches such a LUN.
 */
#ifndef BOTELLA_LOCK_IDLE_H
#define BOTELLA_LOCK_IDLE_H

#include "base/err.h"
#include "lun/lun.h"

struct lock_geometry;
struct lockspace;

uint64_t lock_idle_key(uint16_t volume_key);
/* Of any volume: a LUN keeps its keys when it gets another one. */
bool lock_key_is_idle(uint64_t key);
/* Whether the result of a LUN_PR_READ_KEYS has idle keys, and no others. */
bool lock_keys_are_idle(const struct lun_pr *keys);

/* Whether 'ls' leaves the idle key if it is the last member.  Without this call, it does so if it
 * has found one.  It has no effect with fence = time. */
void lockspace_stay_reserved(struct lockspace *ls, bool stays);

/* Returns 1 if the LUN is idle, 0 if not, or an error. */
int lock_idle_look(struct lun_queue *queue) BOT_CHECK_RESULT;

struct lock_visit {
    struct lun_queue *queue; /* NULL: there is no registration to remove */
};

/* Lets 'queue' write if the LUN is idle; otherwise it does nothing, and returns 0 too. */
int lock_idle_enter(struct lun_queue *queue, struct lock_visit *ret_visit) BOT_CHECK_RESULT;
/* Before the queue is closed.  A key that cannot be removed stays until the next mount. */
void lock_idle_leave(struct lock_visit *visit);

/* Ends the reservation of an idle LUN.  Returns 1 if it was idle, 0 if not, or an error. */
int lock_idle_release(struct lun_queue *queue) BOT_CHECK_RESULT;
/* Reserves 'lun' again for the volume of 'geometry', unless it has keys or is fenced by time. */
int lock_idle_reserve(struct lun *lun, const struct lock_geometry *geometry) BOT_CHECK_RESULT;

#endif
