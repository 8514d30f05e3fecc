/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a lock in memory is made of; for vlock.c (table, begin, end), vlock_take.c (getting it), vlock_release.c (giving it
 * back) and buf.c.
 *
 *          .------- take -------.              release, grant: nobody uses it, hook, checkpoint, one compare-and-write
 *          |                    v
 *      not held  (readers)     held (users) ---- wanted by another host ----> given back as soon as nobody uses it
 *          ^                    |
 *          '------ release -----'
 *
 * All changes are made under the table's mutex; I/O is done without it, under 'busy', which keeps others from beginning.
 *
 * A family is a root (a guest's run record) with its children (the guest's disks): locks whose record names a parent that is
 * ours.  The root is held; a child counts as held while its record was read under the root's present sequence.  Taking,
 * releasing and handing over happen to the root for the whole family.
 *
 * Readers without the lock.  What is cached under a lock belongs to one 'sequence': the record's, plus the root's for a child
 * (both only grow).  A reader that finds it changed at its end has read a mixture: BOT_ESTALE.  If it is found changed while
 * others are still reading, 'moved' tells them, and no new reader begins until they have ended.
 */
#ifndef BOTELLA_VMFS_META_VLOCK_PRIVATE_H
#define BOTELLA_VMFS_META_VLOCK_PRIVATE_H

#include "vmfs/meta/buf.h"
#include "vmfs/meta/vlock.h"

#include <sys/queue.h>

#define VMFS_VLOCK_MAGIC 0x6b6c5676u
#define VMFS_ROOT_SEQUENCE_SHIFT 32     /* a child's cached_sequence: own + root's shifted by this */

LIST_HEAD(vmfs_cached_list, vmfs_cached);

struct vmfs_vlock {
    struct vmfs_lock lock;              /* first: what others see */
    uint32_t magic;
    bool special;                       /* stands for a slot: no lock place, never taken or released */
    LIST_ENTRY(vmfs_vlock) hash_link;
    TAILQ_ENTRY(vmfs_vlock) idle_link;  /* nobody references it: oldest first */
    TAILQ_ENTRY(vmfs_vlock) wanted_link;
    LIST_ENTRY(vmfs_vlock) child_link;
    LIST_HEAD(, vmfs_vlock) children;   /* whose root this is */
    TAILQ_ENTRY(vmfs_vlock) ready_link;
    bool idle, queued;
    bool ready;                         /* for a new inode: vmfs_lock_written() */
    uint32_t refs;
    uint32_t users;                     /* uses begun and not ended */
    uint32_t unheld;                    /* of these, reads that began without the lock and may have to fail */
    uint32_t verifying;                 /* users that have ended their reads, and compare the sequence */
    bool known;                         /* 'lock.record' was read once */
    bool busy;                          /* one thread does I/O on it; nobody begins meanwhile */
    bool viewing;                       /* ... but that is only a validation, and readers that need none may begin */
    bool updating;                      /* a user of it changes its record's app or parent */
    bool hooking;                       /* its release hook runs, which may change blocks */
    bool wanted;                        /* by another host (or by us, to shrink the table) */
    bool moved;                         /* see above */
    uint32_t torn;                      /* so many reads without the lock, one after the other, met a change of another host ... */
    uint64_t torn_ms;                   /* ... the last one then */
    uint64_t wanted_ms, taken_ms;
    uint64_t asked_ms;                  /* when another host has asked for it last */
    uint64_t needed_ms;                 /* the same, not only to read; 0: not since the last release */
    uint64_t yield_ms;                  /* until then it is left to whom it was given back for */
    uint64_t reads_since_ms;            /* 'reads' began without the lock since */
    uint32_t reads;
    uint64_t seen_root_sequence;        /* child: its root's sequence when its record was read */
    uint64_t validated_ns;              /* the cache had all changes that were complete then; 0: unknown */
    uint64_t pinned_ns;                 /* another host had it pinned then, at 'reader_sequence'; or 0 */
    uint64_t reader_sequence;           /* of the readers under way */
    struct vlock_job *job;              /* the mender looks at its record */
    uint32_t jobs_ended;
    int mend_result;                    /* of the last job */
    bool is_damage_logged;
    bool objects;                       /* vmfs_lock_object(); it stays in the table */
    /* loads of blocks while not held: what was loaded since the record was last looked at may be torn */
    _Atomic uint64_t loads;
    uint64_t loads_verified;
    /* under the cache's mutex */
    struct vmfs_cached_list cached;     /* blocks under it */
    uint32_t blocks;
    uint32_t dirty;                     /* how many blocks under it and its children are */
    pthread_cond_t cond;
};

static inline struct vmfs_vlock *
vmfs_vlock_cast(struct vmfs_lock *lock)
{
    return (struct vmfs_vlock *)lock;
}

/* The lock of 'lock', or for NULL the one that stands for our own slot. */
struct vmfs_vlock *vmfs_vlock_of(struct vmfs_volume *vol, struct vmfs_lock *lock);

/* Whether blocks read under it may stay in the cache. */
static inline bool
vmfs_vlock_caches(const struct vmfs_vlock *vlock)
{
    return vlock->special || __atomic_load_n(&vlock->lock.cached_sequence, __ATOMIC_RELAXED) != 0;
}

/* Says that a block under it is read from the LUN. */
static inline void
vmfs_vlock_loaded(struct vmfs_vlock *vlock)
{
    atomic_fetch_add(&vlock->loads, 1);
}

/* Whether blocks under 'other' are to be written back when 'vlock' is: itself or a child. */
static inline bool
vmfs_vlock_covers(const struct vmfs_vlock *vlock, const struct vmfs_vlock *other)
{
    return other == vlock || other->lock.root == &vlock->lock;
}

/* Asserts that blocks under 'vlock' may be changed now: held, and begun or in its release hook. */
void vmfs_vlock_assert_writable(struct vmfs_volume *vol, struct vmfs_vlock *vlock);

/* Address and sequence of the root that journal records of blocks under 'vlock' (in use) name. */
void vmfs_vlock_root(const struct vmfs_vlock *vlock, uint64_t *ret_address, uint64_t *ret_sequence);

/* --- between vlock*.c ---------------------------------------------------------------------------------------------------------- */

TAILQ_HEAD(vmfs_vlock_tailq, vmfs_vlock);

#define VMFS_LOCKS_BUCKETS 4096u
#define VMFS_LOCKS_THREADS 4u
#define VMFS_LOCKS_MAX     16384u       /* locks in memory; above that the longest unused are given back */

struct vmfs_locks {
    struct vmfs_volume *vol;
    pthread_mutex_t mutex;
    LIST_HEAD(, vmfs_vlock) buckets[VMFS_LOCKS_BUCKETS];
    unsigned count, count_max;
    struct vmfs_vlock_tailq idle;       /* without references, oldest first */
    struct vmfs_vlock_tailq wanted;     /* to be given back, in the order of asking */
    struct vmfs_vlock_tailq ready;      /* for new inodes */
    unsigned ready_count;
    struct vmfs_mender *mender;         /* NULL: not running */
    struct vmfs_vlock *own_slot;        /* stands for our own slot's blocks */
    vmfs_release_hook *hook;
    void *hook_arg;
    uint64_t around_bytes, around_ms;   /* how much was given back beside what was asked for last, and when */
    bool many;                          /* of 'wanted': what they protect goes home at once */
    pthread_t threads[VMFS_LOCKS_THREADS];      /* give back */
    pthread_cond_t work;
    unsigned thread_count;
    bool stopping;
};

/* All of these with the mutex held. */
struct vmfs_vlock *vmfs_vlock_get(struct vmfs_locks *locks, uint64_t address);     /* referenced; NULL: no memory */
struct vmfs_vlock *vmfs_vlock_find(const struct vmfs_locks *locks, uint64_t address);  /* not referenced; NULL: not in memory */
void vmfs_vlock_ref(struct vmfs_locks *locks, struct vmfs_vlock *vlock);
void vmfs_vlock_put(struct vmfs_locks *locks, struct vmfs_vlock *vlock);
struct vmfs_vlock *vmfs_vlock_root_of(const struct vmfs_vlock *vlock);
bool vmfs_vlock_is_held(const struct vmfs_vlock *vlock);
uint64_t vmfs_vlock_sequence(const struct vmfs_vlock *vlock);
/* Whether one who only reads may take 'vlock'.  Not if its record says something to others: whose a guest is, that a disk is a guest's, or
 * which hosts' programs have locked a file. */
bool vmfs_vlock_is_for_readers(const struct vmfs_vlock *vlock);
/* Makes 'root' (NULL: itself) the root of 'vlock', which nobody uses under another. */
void vmfs_vlock_link(struct vmfs_locks *locks, struct vmfs_vlock *vlock, struct vmfs_vlock *root);
/* What is cached under 'vlock' belongs to 'sequence' from now on; drops it if it is older. */
void vmfs_vlock_set_cached(struct vmfs_volume *vol, struct vmfs_vlock *vlock, uint64_t sequence);
/* The same when 'vlock' is held (by itself or its root).  One change since, our own taking, does not make it older. */
void vmfs_vlock_now_held(struct vmfs_volume *vol, struct vmfs_vlock *vlock);
/* Drops what is cached under 'vlock', and tells readers under way. */
void vmfs_vlock_drop(struct vmfs_volume *vol, struct vmfs_vlock *vlock);
/* Waits until something about 'vlock' changes, or 'until_ms' (of clock_now_ms()); BOT_ELOCKED then. */
int vmfs_vlock_wait(struct vmfs_locks *locks, struct vmfs_vlock *vlock, uint64_t until_ms) BOT_CHECK_RESULT;
void vmfs_vlock_set_busy(struct vmfs_vlock *vlock, bool busy);
/* 0, or why this host may do nothing on the volume any more. */
int vmfs_locks_rights(const struct vmfs_volume *vol) BOT_CHECK_RESULT;

/* One step of I/O towards holding 'vlock' or being able to read it; the mutex is released meanwhile.  0: look again. */
int vmfs_vlock_take(struct vmfs_locks *locks, struct vmfs_vlock *vlock, uint64_t until_ms) BOT_CHECK_RESULT;
/* The same; but if 'vlock' was given back a moment ago because another host had asked for it, lets that one come first. */
int vmfs_vlock_take_in_turn(struct vmfs_locks *locks, struct vmfs_vlock *vlock, uint64_t until_ms) BOT_CHECK_RESULT;
/* As vmfs_vlock_take(), for READ and WEAK; '*ret_begun': the reader has begun. */
int vmfs_vlock_read(struct vmfs_locks *locks, struct vmfs_vlock *vlock, enum vmfs_lock_want want, uint64_t until_ms,
                    bool *ret_begun) BOT_CHECK_RESULT;
/* The end of a reader that may have read without the lock. */
int vmfs_vlock_verify(struct vmfs_locks *locks, struct vmfs_vlock *vlock) BOT_CHECK_RESULT;
/* 'vlock' is ours as 'record' says. */
void vmfs_vlock_took(struct vmfs_locks *locks, struct vmfs_vlock *vlock, const struct lock_record *record);

/* Whether 'vlock' is for a new inode. */
void vmfs_vlock_set_ready(struct vmfs_locks *locks, struct vmfs_vlock *vlock, bool ready);

/* Puts the held root 'vlock' on the list of what shall be given back. */
void vmfs_vlock_queue(struct vmfs_locks *locks, struct vmfs_vlock *vlock);
/* Gives the held root 'vlock' back; BOT_ELOCKED if it is still in use at 'until_ms'. */
int vmfs_vlock_give_back(struct vmfs_locks *locks, struct vmfs_vlock *vlock, uint64_t until_ms) BOT_CHECK_RESULT;
int vmfs_vlock_release_start(struct vmfs_locks *locks) BOT_CHECK_RESULT;

/* Rewrites the record of the held 'vlock' if it is damaged.  The caller uses its family, or has made it busy. */
int vmfs_vlock_restore(struct vmfs_locks *locks, struct vmfs_vlock *vlock) BOT_CHECK_RESULT;
/* The same for its root too; without the mutex. */
int vmfs_vlock_restore_with_root(struct vmfs_locks *locks, struct vmfs_vlock *vlock) BOT_CHECK_RESULT;
/* Beginning 'vlock' has met a damaged record, its own or its parent's.  Returns whether that is valid by 'until_ms'. */
bool vmfs_vlock_await_mend(struct vmfs_locks *locks, struct vmfs_vlock *vlock, enum vmfs_lock_want want, uint64_t until_ms);
/* Another host has found the record at 'address' damaged. */
void vmfs_vlock_check(struct vmfs_locks *locks, uint64_t address);

struct vlock_patrol {
    uint64_t *addresses;                /* of the running guests' records */
    unsigned count, next;
    uint64_t listed_ms, due_ms;
};

/* Returns the lock whose record is to be checked now (not referenced), or NULL.  Afterwards 'due_ms' is in the future. */
struct vmfs_vlock *vlock_patrol_next(struct vlock_patrol *patrol, struct vmfs_locks *locks, uint64_t now_ms);

#endif
