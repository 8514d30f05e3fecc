/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What an array would keep in its memory, for a plain file that several processes of one machine use as a LUN: who is
 * connected, registrations, reservations, and who is writing.  It stands in FILE.botella-pr, mapped by all of them.
 *
 *      FILE.botella-pr   header | session[256] | reservation A | reservation B      (version's lowest bit: the valid one)
 *
 * Changing.  Under the STATE lock the copy that is not valid is filled in, then 'version' goes up by one: a process that is
 * killed at any instruction leaves the old or the new state.
 *
 * Fencing.  A writer counts itself in (session.writing), then looks at the version; so whoever has changed the
 * reservation either is seen by it, or sees it and waits for it.  A victim of PREEMPT AND ABORT that does not let go within
 * SIDECAR_PATIENCE_MS (frozen, or stuck in its file system) is killed.
 *
 * Death.  Locks are OFD locks on the DATA file, at offsets far beyond its end: the kernel drops them only when the last
 * I/O on that open file has ended, so "the lock is free" means that nothing of a dead process can land any more.
 *
 * All processes must share a machine, a boot and a pid namespace: this is for tests and small labs.
 */
#ifndef BOTELLA_LUN_EMULATED_SIDECAR_H
#define BOTELLA_LUN_EMULATED_SIDECAR_H

#include "lun/emulated/reservation.h"

#define SIDECAR_PATIENCE_MS 2000

struct sidecar;

/* Joins FILE.botella-pr of the file at 'path' as 'nexus', making it if it is not there; replaces a session of the same
 * nexus (waits until its writes have ended; kills its process if they do not).  'data_fd' is this session's own open file,
 * writable; it carries the locks and must stay open until sidecar_close().  Returns 0 or a negative error. */
int sidecar_open(const char *path, int data_fd, uint64_t nexus, struct sidecar **ret_sidecar) BOT_CHECK_RESULT;
/* Leaves: a RESERVE(6) of this session is gone, a registration stays.  NULL is fine. */
void sidecar_close(struct sidecar *sidecar);

/* Whether 'op' may be carried out now: 0, BOT_ERESERVED, or -ENODEV if the session was replaced by another one of the
 * same nexus.  Stores in '*ret_events' what has happened meanwhile (reservation_look()). */
int sidecar_check(struct sidecar *sidecar, enum lun_op op, unsigned *ret_events) BOT_CHECK_RESULT;

/* Like sidecar_check(), for what changes data; on 0 the caller is counted as writing until sidecar_write_end().  -EAGAIN:
 * the state has changed, begin again when all own writes have ended. */
int sidecar_write_begin(struct sidecar *sidecar, enum lun_op op, unsigned *ret_events) BOT_CHECK_RESULT;
void sidecar_write_end(struct sidecar *sidecar);

/* Carries out a reservation operation; what reservation_apply() says.  Blocks for microseconds. */
int sidecar_apply(struct sidecar *sidecar, struct lun_io *io, struct reservation_victims *ret_victims) BOT_CHECK_RESULT;

/* What a PREEMPT AND ABORT or RESET waits for. */
struct sidecar_drain {
    uint64_t version;
    uint64_t deadline_ns;           /* afterwards processes are killed */
    struct reservation_victims victims;
};
/* Begins to wait for the writes in flight of 'drain->victims', as of the state now. */
void sidecar_drain_begin(struct sidecar *sidecar, struct sidecar_drain *drain, uint64_t now_ns);
/* Returns true when nothing of them can land any more.  Kills those who are late. */
bool sidecar_drain_poll(struct sidecar *sidecar, struct sidecar_drain *drain, uint64_t now_ns);

/* Tells the others which block this session's compare-and-write is about to lock or has locked; UINT64_MAX: none. */
void sidecar_caw_mark(struct sidecar *sidecar, uint64_t offset);
/* To be called once a millisecond by whoever waits for the block at 'offset': kills the process that has kept it locked for
 * SIDECAR_PATIENCE_MS (it was frozen in the middle; an array would never be held up by a frozen host).  One that takes the block
 * again and again is left alone. */
void sidecar_caw_break(struct sidecar *sidecar, uint64_t offset, uint64_t now_ns);

#endif
