/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An array in memory, for tests: one store, seen by any number of hosts (struct lun), each with nexuses of its own.
 *
 * With a volatile cache a write is seen by everybody at once but is on the platter only after LUN_FLUSH (or with 'fua').
 * memory_store_crash() is a loss of power: of what was not flushed each block may be there or not, whatever the order in
 * which it was written.  Blocks are written whole, longer writes are not.
 */
#ifndef BOTELLA_TESTS_LUN_MEMORY_H
#define BOTELLA_TESTS_LUN_MEMORY_H

#include "lun/lun.h"

struct memory_store;

struct memory_options {
    uint64_t size_bytes;
    uint32_t block_bytes;           /* 0: 512 */
    bool volatile_cache;
    bool no_fua;                    /* a write with 'fua' is a plain one, and a flush behind it */
    bool no_caw, no_unmap;          /* answer -EOPNOTSUPP */
    bool no_aptpl;                  /* registering with aptpl: -EOPNOTSUPP */
    bool registrations_end;         /* with their session, as tgt has it; the reservation goes with the last of them */
};

enum memory_crash {
    MEMORY_CRASH_KEEP,              /* everything written is there */
    MEMORY_CRASH_DROP,              /* nothing that was not flushed is there */
    MEMORY_CRASH_RANDOM,            /* each block of each write that was not flushed is there or not, by 'seed' */
};

/* Makes a store full of zeros.  Memory is used for what is written only. */
int memory_store_create(const struct memory_options *options, struct memory_store **ret_store) BOT_CHECK_RESULT;
/* Frees; all luns must be closed.  NULL is fine. */
void memory_store_free(struct memory_store *store);

/* Opens the store as a host; as lun_open(). */
int memory_lun_open(struct memory_store *store, const struct lun_options *options, struct lun **ret_lun) BOT_CHECK_RESULT;

/* Loses power and comes back: what was not flushed is treated as 'how' says; RESERVE(6) is gone, registrations too unless
 * they were made with aptpl; everybody gets a unit attention (LUN_EVENT_RESET). */
void memory_store_crash(struct memory_store *store, enum memory_crash how, uint64_t seed);

/* The same, dropping all that was not flushed, between the next write with 'fua' and the flush behind it (no_fua). */
void memory_store_crash_in_write(struct memory_store *store);

/* Makes in '*ret_store' what memory_store_crash() would leave, without touching 'store': for tests that cut after every
 * write.  May be called while others write. */
int memory_store_fork(struct memory_store *store, enum memory_crash how, uint64_t seed,
                      struct memory_store **ret_store) BOT_CHECK_RESULT;

/* Calls 'changed' after each write, unmap or successful compare-and-write, in the order in which they were applied, on the
 * thread that applied it; 'number' counts from 1.  It may fork the store but not submit I/O and wait for it.  NULL: no more. */
void memory_store_watch(struct memory_store *store, void (*changed)(void *arg, uint64_t number), void *arg);

/* Writes past all reservations, as a command does that was let in before they changed. */
void memory_store_poke(struct memory_store *store, uint64_t offset, const void *data, size_t size);

/* Returns the number of changes so far. */
uint64_t memory_store_changes(struct memory_store *store);

#endif
