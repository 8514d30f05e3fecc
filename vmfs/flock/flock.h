/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Locks of programs between hosts: what flock.c (who has a file, taking, letting go), flock_span.c (bytes of files: fcntl(2)),
 * flock_record.c (what other hosts read of it) and flock_wait.c (those that wait) share.
 *
 * Who of this host has a file is known in memory only, as long as this host holds the file's cluster lock: nobody can lock the file
 * without taking that one first.  Just before it goes to another host, the names of the hosts that have the file are put into its
 * record, where they stay while it is passed around:
 *
 *      A: flock(EX)       A holds the record                         nothing is written
 *      B: flock(EX)       takes the record ---> A puts "A: exclusive" into it and lets it go
 *                         reads "A": waits, "somebody waits" goes into the record when it leaves B
 *      A: flock(UN)       takes the record back, reads "somebody waits" ---> takes its name out at once
 *      B                  looks at the record now and then, reads nobody, takes it
 *
 * So the record tells the truth about a host whenever that host does not hold it.  Names are those of a daemon's life: those of the dead
 * mean nothing once their slot was recovered.
 *
 * Who has locked bytes of a file is known exactly on his host; others read no more of it than of flock(2), beside which it stands: the most
 * that any program there has, for the whole file.  What asks for no more than this host has already is decided here, without the record.
 * Bytes of a guest's disk are not told of when the guest is handed over: QEMU locks some as long as it has the disk open, and the new host's
 * must get them while the old one's is still there.
 *
 * QEMU's image locks (image.h) are recorded exactly, for each host, and are granted also when the record has no room for another host.
 * Those that say nothing about writing are not recorded at all.
 *
 * Order of locks: vmfs_lock, begun -> 'tell' -> 'mutex' -> the table of cluster locks.
 */
#ifndef BOTELLA_VMFS_FLOCK_FLOCK_H
#define BOTELLA_VMFS_FLOCK_FLOCK_H

#include "vmfs/core.h"
#include "vmfs/flock/image.h"
#include "vmfs/flock/spans.h"
#include "vmfs/meta/vlock.h"

#include <sys/queue.h>

/* --- what stands in the record (flock_record.c) --------------------------------------------------------------------------- */

#define VMFS_FLOCK_HOSTS_MAX 9          /* that can share a file at the same time */

#define VMFS_FLOCK_BIT(kind) (1u << (kind))     /* of it sets of kinds are made */

struct vmfs_flock_host {
    uint64_t life;                      /* vmfs_flock_life() */
    unsigned has;                       /* of these kinds it has some; at least one */
    unsigned image;                     /* VMFS_IMAGE_*; only if it has VMFS_FLOCK_SPAN */
};

struct vmfs_flock_record {
    enum vmfs_flock_mode modes[VMFS_FLOCK_KINDS];       /* in which the hosts that have some have it */
    unsigned wanted;                    /* kinds that somebody waits for: who lets go says so at once */
    uint32_t generation;                /* of the inode */
    unsigned count;
    struct vmfs_flock_host hosts[VMFS_FLOCK_HOSTS_MAX];
};

/* Slot, generation and incarnation, as they stand in the lower 48 bits of a reservation key. */
uint64_t vmfs_flock_life(struct lock_host host, uint32_t incarnation);
void vmfs_flock_encode(const struct vmfs_flock_record *record, uint8_t to[VMFS_LOCK_APP_BYTES]);
/* False: the bytes are used for something else (a guest's run record). */
bool vmfs_flock_decode(const uint8_t from[VMFS_LOCK_APP_BYTES], struct vmfs_flock_record *ret_record);
/* Of which its hosts have some. */
unsigned vmfs_flock_kinds(const struct vmfs_flock_record *record);
/* The image locks of all its hosts. */
unsigned vmfs_flock_images(const struct vmfs_flock_record *record);
/* Takes the host 'life' out, and all whose slot has gone on to another life. */
void vmfs_flock_drop_hosts(struct lockspace *ls, struct vmfs_flock_record *record, uint64_t life);

/* --- in memory ------------------------------------------------------------------------------------------------------------ */

#define VMFS_FLOCK_BUCKETS 1024u
#define VMFS_FLOCK_THREADS 4u           /* so many records can be waited for at a time */

struct flock_holder {
    uint64_t owner;
    enum vmfs_flock_mode mode;
    struct flock_holder *next;
};

struct flock_file {
    uint64_t number;
    uint32_t generation;
    struct vmfs_lock *lock;             /* the file's cluster lock; NULL: locked between programs of this host only */
    struct flock_holder *holders;       /* flock(2) */
    struct vmfs_spans spans;            /* fcntl(2) */
    TAILQ_HEAD(, vmfs_flock) waiters;   /* only the thread that serves it takes out of it */
    unsigned users;                     /* calls that use it without the mutex */
    enum vmfs_flock_mode told[VMFS_FLOCK_KINDS];        /* what other hosts may have read of this one */
    unsigned told_image;                /* the same of image locks */
    bool untold_spans;                  /* they may have read less of them than there was */
    unsigned elsewhere;                 /* kinds of which another host has what a program here waits for */
    bool untold;                        /* somebody let go and the record could not be had: it may still have our name */
    uint64_t yield_ms;                  /* until then those that wait elsewhere come first */
    /* of the thread that serves it: */
    bool served;
    uint64_t look_ms;                   /* when it looks again; UINT64_MAX: there is nothing to do */
    uint64_t sure_ms;                   /* when it tries whatever the record says */
    unsigned pause_ms;
    uint64_t token;                     /* of the record, when last seen */
    uint32_t left;                      /* flock_relay.c */
    LIST_ENTRY(flock_file) link;
};

struct vmfs_flocks {
    struct vmfs_volume *vol;
    uint64_t self;                      /* our vmfs_flock_life() */
    uint64_t patience_ms;               /* how long to wait for a cluster lock */
    pthread_mutex_t tell;               /* one at a time changes a record */
    pthread_mutex_t mutex;
    pthread_t threads[VMFS_FLOCK_THREADS];
    unsigned thread_count;
    bool watched;                       /* one of them waits for 'work', the others for 'turn' */
    pthread_cond_t work, turn;
    bool ended;
    uint32_t left_free;                 /* flock_relay.c */
    LIST_HEAD(, flock_file) buckets[VMFS_FLOCK_BUCKETS];
};

int vmfs_flocks_open(struct vmfs_volume *vol) BOT_CHECK_RESULT;
/* Frees; after vmfs_flocks_end(), and when no cluster lock can be given back any more. */
void vmfs_flocks_close(struct vmfs_volume *vol);
/* Before the cluster lock 'lock', held and used by nobody, goes to another host: says in its record who here has the file. */
int vmfs_flocks_tell(struct vmfs_volume *vol, struct vmfs_lock *lock) BOT_CHECK_RESULT;
/* Whether the record at 'address' told other hosts of a lock that a program here still has. */
bool vmfs_flocks_are_told(struct vmfs_volume *vol, uint64_t address);
/* A bit for the slot of each host that has an image lock on 'inode', whose cluster lock is begun for WRITE. */
uint64_t vmfs_flock_image_slots(struct vmfs_inode *inode);
/* After an open for writing: if a QEMU on another host writes to 'inode', releases its cluster lock, which that host will need first. */
void vmfs_flock_yield_to_writer(struct vmfs_inode *inode);

/* --- between flock*.c ----------------------------------------------------------------------------------------------------- */

/* The other hosts that have 'file' according to 'app'. */
void vmfs_flock_others(struct vmfs_flocks *flocks, const struct flock_file *file, const uint8_t app[VMFS_LOCK_APP_BYTES],
                       struct vmfs_flock_record *ret_others);
/* Tries once, without the mutex; 'file' is in use.  -EWOULDBLOCK: another one has the file. */
int vmfs_flock_try(struct vmfs_flocks *flocks, struct flock_file *file, struct vmfs_flock *flock) BOT_CHECK_RESULT;
/* Takes the record once more and puts it right; without the mutex. */
int vmfs_flock_settle(struct vmfs_flocks *flocks, struct flock_file *file) BOT_CHECK_RESULT;
/* Whether those that have 'held' keep others from 'wanted'. */
bool vmfs_flock_excludes(enum vmfs_flock_mode held, enum vmfs_flock_mode wanted);
/* Whether other hosts, which have 'elsewhere' of its kind, keep 'flock' from what it wants. */
bool vmfs_flock_is_shut_out(enum vmfs_flock_mode elsewhere, const struct vmfs_flock *flock);
/* For bytes, under the mutex: 0 if no program of this host is in the way; -EWOULDBLOCK, and who; -EDEADLK. */
int vmfs_flock_check_span(struct vmfs_flocks *flocks, struct flock_file *file, struct vmfs_flock *flock) BOT_CHECK_RESULT;
/* Ends the use of 'file', under the mutex; frees it if it is of no use any more. */
void vmfs_flock_file_put(struct vmfs_flocks *flocks, struct flock_file *file);
/* Has a thread look at 'file' at 'ms', or earlier; under the mutex. */
void vmfs_flock_look(struct vmfs_flocks *flocks, struct flock_file *file, uint64_t ms);
/* Puts 'flock' among those that wait; under the mutex. */
void vmfs_flock_queue(struct vmfs_flocks *flocks, struct flock_file *file, struct vmfs_flock *flock);
/* Tells the next daemon what programs have locked of 'file' now; under the mutex. */
void vmfs_flock_leave(struct vmfs_flocks *flocks, struct flock_file *file);
/* Calls 'each' for all that the daemon before us had, until it returns an error.  While nobody else uses the volume. */
int vmfs_flocks_take_up(struct vmfs_flocks *flocks, int (*each)(struct vmfs_flocks *flocks, const struct vmfs_flock *had)) BOT_CHECK_RESULT;
int vmfs_flock_threads_start(struct vmfs_flocks *flocks) BOT_CHECK_RESULT;
/* All that wait get -EIO. */
void vmfs_flock_threads_end(struct vmfs_flocks *flocks);

#endif
