/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Cluster locks in memory: what the volume code, the control socket and the rest of this layer need beyond core.h.
 */
#ifndef BOTELLA_VMFS_META_VLOCK_H
#define BOTELLA_VMFS_META_VLOCK_H

#include "vmfs/core.h"

struct vmfs_cached;
struct vmfs_vlock;

/* Opens the table of locks of 'vol' (its lockspace is joined) and starts the thread that gives back what others want. */
int vmfs_locks_open(struct vmfs_volume *vol) BOT_CHECK_RESULT;
/* Gives all locks back; none may be in use.  Returns the first error.  Unmounting: vmfs_locks_release_all(),
 * vmfs_checkpoint(vol, NULL), vmfs_locks_stop(), vmfs_journal_close(), vmfs_locks_close(), vmfs_cache_close(), lockspace_leave(). */
int vmfs_locks_release_all(struct vmfs_volume *vol) BOT_CHECK_RESULT;
/* Waits for the threads that release locks, and ends them.  They use the journal and, through the hook, the inodes. */
void vmfs_locks_stop(struct vmfs_volume *vol);
/* Stops the thread and frees.  No lock may be referenced any more.  (What is still held then dies with our slot.)  NULL is
 * fine. */
void vmfs_locks_close(struct vmfs_volume *vol);

/* For lockspace_ops.wanted: another host wants the lock at 'address'.  Does not block.  Who only reads (LOCK_SHARED) one file usually
 * goes on to those beside it, as a long listing does: what lies idle there is given back with it, and more each time. */
void vmfs_locks_wanted(struct vmfs_volume *vol, uint64_t address, enum lock_mode mode);
/* For lockspace_ops.lost: the volume has failed with 'error'; all that wait return. */
void vmfs_locks_lost(struct vmfs_volume *vol, int error);

/*
 * Registers 'hook', called before a lock is given back or handed over, while it is still held and nobody uses it, once for
 * the lock and once for each of its children: flush what is kept in memory (sizes, times) in a transaction of your own and
 * drop references to blocks under it.  It may use blocks under 'lock' for writing, but must not begin 'lock'.  If it fails, the
 * lock is kept.
 */
typedef int vmfs_release_hook(void *arg, struct vmfs_lock *lock);
void vmfs_locks_set_release_hook(struct vmfs_volume *vol, vmfs_release_hook *hook, void *arg);

/* Whether this host holds 'lock' (or its parent) exclusively; a snapshot of the moment. */
bool vmfs_lock_is_held(struct vmfs_volume *vol, struct vmfs_lock *lock);

/* Whether blocks under 'lock' may be in the cache, current or not. */
bool vmfs_lock_is_cached(struct vmfs_volume *vol, struct vmfs_lock *lock);

/* Says that something under 'lock', begun, is read from the LUN other than by vmfs_buf_get() (data): a reader that does not
 * hold it must not be content with what is cached. */
void vmfs_lock_loaded(struct vmfs_volume *vol, struct vmfs_lock *lock);

/*
 * A lock that stands for all that belongs to another host's slot while this host recovers it (STATE says RECOVERING, by us):
 * its slot block, its free queue, its orphans.  Held until vmfs_lock_put(), which brings home what was changed; put it before
 * the slot is freed.
 */
int vmfs_lock_adopt(struct vmfs_volume *vol, unsigned slot, uint32_t generation, struct vmfs_lock **ret_lock)
    BOT_CHECK_RESULT;

/* What is known here of a lock; see vmfs_locks_list(). */
struct vmfs_lock_info {
    uint64_t address;
    enum lock_kind kind;        /* 0: its record was not read yet */
    bool held;                  /* by this host, exclusively */
    bool pinned;                /* a running guest's: not given away on request */
    bool wanted;                /* by another host */
    unsigned users;             /* operations under way that use it */
    uint64_t held_ms, wanted_ms;/* since when; 0: not known, or not so */
    uint64_t root;              /* the guest's record that it belongs to, or 0 */
};

/* All locks that are in memory, in no order; '*ret_infos' is the caller's to free.  -EROFS (mounted read-only), -ENOMEM. */
int vmfs_locks_list(struct vmfs_volume *vol, struct vmfs_lock_info **ret_infos, unsigned *ret_count) BOT_CHECK_RESULT;

#define VMFS_RENEW_MAX 24u      /* locks at once */

/* --- for new inodes (vlock_ready.c) ------------------------------------------------------------------------------------------ */

/*
 * A new inode's generation is its lock's sequence, so the lock must have been taken since the last inode at its place was made.  A lock
 * that is held and of which that is true is ready.  It stays so until it is given to an inode, or given back like any other.
 */

/* 'record' was written into a lock place that is made in a new chunk; what was known of a lock there is forgotten.  Ready if it is ours. */
void vmfs_lock_written(struct vmfs_volume *vol, const struct lock_record *record);
/* Takes the lock at 'address', a place where no inode is, anew.  Waits for nobody: BOT_ELOCKED. */
int vmfs_lock_prepare(struct vmfs_volume *vol, uint64_t address) BOT_CHECK_RESULT;
/*
 * Of places whose inodes are gone, with all they had long at home: takes the locks that are held and idle anew, with one write each and one
 * flush.  'addresses' has '*count' of them, and afterwards those that were renewed; vmfs_locks_set_ready() once the places are free.
 * If it fails the volume has failed, unless with -ENOMEM.
 */
int vmfs_locks_renew(struct vmfs_volume *vol, uint64_t *addresses, unsigned *count) BOT_CHECK_RESULT;
void vmfs_locks_set_ready(struct vmfs_volume *vol, const uint64_t *addresses, unsigned count);
/* Begins 'lock' for WRITE, for a new inode, if it is ready; then it is no more. */
bool vmfs_lock_begin_ready(struct vmfs_volume *vol, struct vmfs_lock *lock);
/* Says that 'lock', begun for WRITE, is ready, as the inode was not made after all; or that it is not. */
void vmfs_lock_set_ready(struct vmfs_volume *vol, struct vmfs_lock *lock, bool ready);
/* The address of the lock that has been ready for longest; false: there is none. */
bool vmfs_lock_first_ready(struct vmfs_volume *vol, uint64_t *ret_address);
bool vmfs_lock_is_ready(struct vmfs_volume *vol, uint64_t address);
unsigned vmfs_locks_ready(struct vmfs_volume *vol);
/* Gives those in [from, to) back, soon: somebody else will make inodes there. */
void vmfs_locks_unready(struct vmfs_volume *vol, uint64_t from, uint64_t to);

/* --- run records and their children ---------------------------------------------------------------------------------------- */

#define VMFS_LOCK_APP_BYTES (LOCK_APP_BYTES - 1)    /* of the record's 'app' are the caller's; the last byte is ours */
#define VMFS_LOCK_APP_FLAGS VMFS_LOCK_APP_BYTES     /* place of our byte */
#define VMFS_LOCK_PINNED 0x1u                       /* its flag: the owner does not give it away on request */

/* Pins 'lock' (begun for WRITE by the caller): it is not given away on request, and other hosts do not even ask. */
int vmfs_lock_pin(struct vmfs_volume *vol, struct vmfs_lock *lock, bool pinned) BOT_CHECK_RESULT;
/* Whether it is of no use to ask the owner: a running guest's, or in the middle of a hand-over. */
bool vmfs_lock_record_is_pinned(const struct lock_record *record);
/* The record of 'lock' as this host knows it. */
void vmfs_lock_get_record(struct vmfs_volume *vol, const struct vmfs_lock *lock,
                          struct lock_record *ret_record);
/* Whether the root of 'lock', which is begun, is pinned. */
bool vmfs_lock_is_pinned(struct vmfs_volume *vol, const struct vmfs_lock *lock);
/* How much longer another host needs to take a released lock because the array is slow. */
uint64_t vmfs_lock_handover_ms(void);
/* The caller's bytes in the record of 'lock', as this host knows it. */
void vmfs_lock_get_app(struct vmfs_volume *vol, const struct vmfs_lock *lock, uint8_t ret_app[VMFS_LOCK_APP_BYTES]);
/* Stores the caller's bytes in the record of 'lock' (begun for WRITE, or in its release hook). */
int vmfs_lock_set_app(struct vmfs_volume *vol, struct vmfs_lock *lock, const uint8_t app[VMFS_LOCK_APP_BYTES])
    BOT_CHECK_RESULT;
/* Makes 'lock' a child of the lock at 'parent' (0: of none).  'lock' and the new parent must be begun for WRITE by the caller,
 * and no transaction be open in this thread.  Keeps others out of 'lock' meanwhile; BOT_ELOCKED: one that uses it does not end.
 * Empties the journal first, as from then on it names another root; drops what is cached under 'lock', so get blocks anew. */
int vmfs_lock_set_parent(struct vmfs_volume *vol, struct vmfs_lock *lock, uint64_t parent) BOT_CHECK_RESULT;

/*
 * Hand-over of a root lock, not begun by the caller.  Each waits (up to 'timeout_ms') until nobody uses it or its children,
 * calls the release hook, writes back and drops all that is cached under them, and then makes one change of the record.
 * grant: held(we) -> granted(we, to).  BOT_ELOCKED: still in use; nothing has changed.
 *     BOT_EUNKNOWN: the record was damaged before the outcome was known; the lock is not held any more.
 * take_back: returned(we, D), or granted(we, D) with D dead and recovered -> held(we).  BOT_ELOCKED: D still may accept.
 */
int vmfs_lock_grant(struct vmfs_volume *vol, struct vmfs_lock *lock, struct lock_host to, uint64_t timeout_ms)
    BOT_CHECK_RESULT;
/* Some time before a grant: brings the family's blocks home, and has its records checked, which only this host can restore. */
int vmfs_lock_prepare_grant(struct vmfs_volume *vol, struct vmfs_lock *lock) BOT_CHECK_RESULT;
int vmfs_lock_take_back(struct vmfs_volume *vol, struct vmfs_lock *lock) BOT_CHECK_RESULT;
/* The destination: granted(S, we) -> held(we), pinned as it was; or -> returned(S, we).  BOT_ESTALE: not granted to us. */
int vmfs_lock_accept(struct vmfs_volume *vol, struct vmfs_lock *lock) BOT_CHECK_RESULT;
int vmfs_lock_return(struct vmfs_volume *vol, struct vmfs_lock *lock) BOT_CHECK_RESULT;
/* Reads the record of 'lock' from the LUN (who owns it, in which phase).  If it is damaged, has it repaired, and waits for that
 * only if it is ours. */
int vmfs_lock_read(struct vmfs_volume *vol, struct vmfs_lock *lock, struct lock_record *ret_record) BOT_CHECK_RESULT;

#endif
