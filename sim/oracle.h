/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What must not happen, seen from outside: the oracle knows what is on the LUN, what every host was told, and when.
 *
 *      one owner           a lock changes hands only by its owner, or when the owner's slot is in another generation; who is told
 *                          "it is yours" is the only one whose rights stand
 *      fenced is fenced    nothing that a host sent lands once it was told to be fenced, or its slot is in other hands
 *      no way back         a home block never gets an older version; nothing that was committed is missing when a lock changes
 *                          hands or a slot is freed
 *      slots               STATE changes only by compare-and-write, as slot.h says, each generation once; when a slot is freed no
 *                          key of it is left
 *      lease               nothing is sent to the LUN after the lease, measured from the start of the last renewal that was good
 *      noticed in time     a host whose slot was taken has no rights after one lease, and was told so
 *      history             takes, releases and hand-overs of each lock can be put into one order that agrees with real time: by
 *                          the lock's sequence; and nobody is told "locked" of a lock that was free all the time
 */
#ifndef BOTELLA_SIM_ORACLE_H
#define BOTELLA_SIM_ORACLE_H

#include "sim/array.h"

/* What stands in one block of a file. */
struct oracle_home {
    uint32_t magic;
    uint16_t lock, half;
    struct lock_host writer;            /* the owner of the lock that this version was written under */
    struct lock_host replayer;          /* slot LOCK_SLOT_NONE: written by the owner itself */
    uint64_t sequence;                  /* of the lock */
    uint64_t version;
};
#define ORACLE_HOME_MAGIC 0x656d6f48u

/* One half of a record in a journal. */
struct oracle_entry {
    uint32_t magic;
    uint16_t lock, half;
    struct lock_host writer;
    uint64_t sequence, version, number;
};
#define ORACLE_ENTRY_MAGIC 0x7274456au

/* An operation on a lock that has begun. */
struct oracle_call {
    unsigned lock;
    uint64_t at_ns;
    uint64_t floor;                     /* the highest sequence that anybody was told of */
};

/* All that follows is about that volume. */
void oracle_enter(unsigned volume);
void oracle_reset(void);

/* --- from array.c and queue.c --------------------------------------------------------------------------------------- */

void oracle_write(const struct array_task *task, unsigned place, const uint8_t *old, const uint8_t *data);
void oracle_written(const struct array_task *task, unsigned place);
void oracle_power_lost(void);
/* 'io' leaves the host for the wire. */
void oracle_submit(unsigned host, bool data, const struct lun_io *io);
/* It ended with 'result'. */
void oracle_completed(unsigned host, const struct lun_io *io, int result);

/* --- from client.c and guest.c -------------------------------------------------------------------------------------- */

void oracle_daemon_begins(unsigned host, struct lockspace **ls);
void oracle_told_lost(unsigned host);
/* It was told that it is suspended, or has resumed. */
void oracle_suspended(unsigned host, bool suspended);
/* Begins to replay a journal: that life is fenced from now on, unless it is its own. */
void oracle_replays(unsigned host, struct lock_host victim);
void oracle_joined(unsigned host);
void oracle_fences(unsigned host, unsigned slot);
/* Whether the last fence of that life began during the faults: its preempt may land at any time. */
bool oracle_is_condemned(struct lock_host life);
/* The commit of that version was confirmed: it must not be lost any more. */
void oracle_committed(unsigned host, unsigned lock, uint64_t sequence, uint64_t version);
/* What was read after a take. */
void oracle_read(unsigned host, unsigned lock, uint64_t version);
struct oracle_call oracle_begin(unsigned lock);
/* A change was confirmed that made 'sequence'. */
void oracle_changed(const struct oracle_call *call, unsigned host, const char *what, uint64_t sequence);
/* 'host' was told that the lock is another's. */
void oracle_refused(const struct oracle_call *call, unsigned host);
/* 'host' was told that what it holds is not its own. */
void oracle_stale(unsigned host, const char *what);
/* 'host' was told that 'lock' is its own, exclusively. */
void oracle_owns(unsigned host, unsigned lock);
/* Whether 'host' may still write as far as it knows. */
bool oracle_has_rights(unsigned host);
/* Whether its slot is its own on the LUN. */
bool oracle_is_member(unsigned host);

/* --- the truth ------------------------------------------------------------------------------------------------------ */

const struct slot_state *oracle_slot(unsigned slot);
const struct lock_record *oracle_lock(unsigned lock);

#endif
