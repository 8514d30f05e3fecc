/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A LUN in memory that remembers every write, for crash tests.
 *
 * A write goes into the image at once (all hosts of one test see it) and, while recording, into a log with the moment of its
 * completion and the flushes between.  ram_lun_cut() makes the image that a power failure in the midst of write n would have
 * left: what was flushed (or written with FUA) before is there; of what was not, a part, torn and in any order.  To unmap is to
 * write zeros.
 *
 * Any I/O can be made to fail by number, a block can be lost, and a write can be lost and land later.
 */
#ifndef BOTELLA_TESTS_VMFS_RAM_LUN_H
#define BOTELLA_TESTS_VMFS_RAM_LUN_H

#include "lun/lun.h"

#include <pthread.h>

struct ram_write {
    uint64_t offset;
    uint32_t size;
    bool fua;
    bool flush;                     /* a LUN_FLUSH; no data */
    uint8_t *data;
};

struct ram_lun {
    struct lun lun;
    uint8_t *image;                 /* sparse, 'size_bytes' long */
    uint64_t size_bytes;            /* as the array says: lun.info has that of opening */
    pthread_mutex_t mutex;
    bool recording;
    struct ram_write *log;
    size_t log_count, log_room;
    uint64_t io_count;              /* of I/Os submitted since ram_lun_fail_at() */
    uint64_t fail_at;               /* this one (1 = the next) fails with 'fail_error'; 0: none */
    int fail_error;
    bool fail_all_after;            /* and all after it */
    _Atomic uint64_t failed_count;
    bool loses;                     /* ram_lun_lose() */
    enum lun_op lose_op;
    uint64_t lose_bytes;
    bool loses_only_filler;         /* set by the test: a write of other data is not the one to lose */
    void (*lose_call)(void *arg);
    void *lose_arg;
    struct ram_write lost;
    uint64_t unreadable;            /* byte offset of a block of 4 KiB that cannot be read until it is written (BOT_EMEDIUM); 0: none */
    _Atomic bool pool_is_full;      /* a write that reaches a block of zeros fails with -ENOSPC */
    uint64_t call_at;               /* ram_lun_call_at() */
    void (*call)(void *arg);
    void *call_arg;
    uint64_t call_offset;           /* of the I/O that caused the call */
    const void *call_thread;        /* ram_lun_call_in(): whose I/O counts; NULL: everybody's */
    bool calls_after;               /* ram_lun_call_after() */
    bool calling;
    pthread_cond_t called;
    _Atomic uint64_t reads, writes, flushes;
    _Atomic uint32_t delay_us;      /* of every I/O */
    _Atomic bool direct;            /* I/O is done within lun_submit(): fast, for those who wait for it anyway */
    bool watches;                   /* lun_queue_watch() works, with a thread for each */
};

/* Makes a LUN of 'size' zero bytes, with a volatile cache or not. */
struct ram_lun *ram_lun_new(uint64_t size, bool volatile_cache);
void ram_lun_free(struct ram_lun *ram);
/* The array makes it larger, while hosts use it. */
void ram_lun_grow(struct ram_lun *ram, uint64_t size);
/* Reads that the calling thread has submitted.  'reads' also counts those of a mount's background threads. */
uint64_t ram_lun_thread_reads(void);

/* Starts recording with an empty log, or stops it (the log stays). */
void ram_lun_record(struct ram_lun *ram, bool on);
/* Starts recording, and returns a LUN with the content of that very moment: for hosts that have threads of their own. */
struct ram_lun *ram_lun_record_copy(struct ram_lun *ram);
size_t ram_lun_log_count(struct ram_lun *ram);
/* Gives the log away, as that of a LUN without image (to be freed); recording stops. */
struct ram_lun *ram_lun_take_log(struct ram_lun *ram);
/* A copy of the image, sparse like it. */
uint8_t *ram_lun_copy_image(const struct ram_lun *ram);
void ram_lun_free_image(const struct ram_lun *ram, uint8_t *image);
/* Makes another LUN with the same content. */
struct ram_lun *ram_lun_copy(const struct ram_lun *ram);
/* Lets the n-th I/O from now on fail (n >= 1; 0: none does any more).  BOT_EUNKNOWN: it is carried out all the same. */
void ram_lun_fail_at(struct ram_lun *ram, uint64_t n, int error, bool all_after);

/* Loses the next LUN_WRITE or LUN_UNMAP ('op') of 'bytes' (0: any), and calls 'call': nobody knows what becomes of it until it lands. */
void ram_lun_lose(struct ram_lun *ram, enum lun_op op, uint64_t bytes, void (*call)(void *arg), void *arg);
/* It lands, over whatever is there by now.  Returns where. */
uint64_t ram_lun_land(struct ram_lun *ram);

/* Calls 'call' before the n-th I/O from now on (n >= 1; 0: never mind); it may use the LUN.  Waits for a call that is under way. */
void ram_lun_call_at(struct ram_lun *ram, uint64_t n, void (*call)(void *arg), void *arg);
/* The same, but counts only the I/O of the calling thread, not that of a mount's background threads.  Needs 'direct'. */
void ram_lun_call_in(struct ram_lun *ram, uint64_t n, void (*call)(void *arg), void *arg);
/* Like ram_lun_call_at(), but between the I/O and its completion. */
void ram_lun_call_after(struct ram_lun *ram, uint64_t n, void (*call)(void *arg), void *arg);

/* Brings 'image' (a copy of what was there when recording began) to what a cut after 'count' log entries leaves, entry
 * 'count' itself being under way: unflushed writes survive whole, in part or not at all, as 'seed' decides.  'keep_all': all
 * writes before 'count' survive (an array without volatile cache), only the one under way is torn. */
void ram_lun_cut(const struct ram_lun *ram, size_t count, uint64_t seed, bool keep_all, uint8_t *image);

/* Puts back in 'ram' what the first 'count' writes of 'log' have changed since 'before' was copied from it. */
void ram_lun_undo(struct ram_lun *ram, const struct ram_lun *log, size_t count, const uint8_t *before);

/* A repeatable random number; '*seed' moves on. */
uint64_t ram_random(uint64_t *seed);

#endif
