/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A lockspace: this host's life on one volume.
 *
 * Joining takes a slot (STATE, by compare-and-write), registers our key at the array and starts the heartbeat (BEAT, plain
 * writes, on a queue of its own).  Then locks can be taken.  When a slot's owner is dead the lockspace fences it, has its
 * journal replayed through ops->replay, and frees the slot; all its locks are free by that one change.
 *
 * Every write to the volume goes through lockspace_queue(), a guard on top of the LUN's data queue: once the lease has run
 * out, or the array has answered RESERVATION CONFLICT, it lets nothing through any more (BOT_ELEASE, BOT_EFENCED) and
 * ops->lost() is called.  After lockspace_ride_through() an expired lease only makes I/O wait.
 *
 * Threads: all functions may be called from any thread but those of ops callbacks, unless said otherwise.  ops callbacks
 * come on the lockspace's own threads.
 */
#ifndef BOTELLA_LOCK_LOCKSPACE_H
#define BOTELLA_LOCK_LOCKSPACE_H

#include "base/err.h"
#include "lock/record.h"
#include "lun/lun.h"

#include <stdbool.h>
#include <stdint.h>

enum lock_op_kind { LOCK_BY_CAW = 1, LOCK_BY_RESERVE6 = 2, LOCK_BY_INTENT = 3 };
enum lock_fence_kind { LOCK_FENCE_PR = 1, LOCK_FENCE_TIME = 2 };

#ifndef LOCK_SLOTS_MAX      /* the simulator has fewer */
#define LOCK_SLOTS_MAX 64
#endif
#define LOCK_HOST_NAME_MAX 63

/* Where the slots are and how this volume works; from its superblock. */
struct lock_geometry {
    uint8_t volume_uuid[16];
    uint16_t volume_key;            /* the 16 bits that stand for the volume in reservation keys */
    uint16_t slot_count;
    uint64_t state_offset;          /* byte offset of the STATE array; slot n at + n * 4096 */
    uint64_t beat_offset;           /* byte offset of the BEAT array */
    uint64_t scratch_offset;        /* byte offset of a place that holds nothing, for trying the array; 0: none, not tried */
    uint64_t intent_offset;         /* LOCK_BY_INTENT: byte offset of 2 * LOCK_SLOTS_MAX places, zero at first */
    enum lock_op_kind lockop;
    enum lock_fence_kind fence;
    uint8_t pr_type;                /* enum lun_pr_type: 7 or 5 */
    bool fence_needs_reset;         /* PREEMPT AND ABORT is not shown to be enough: a fence waits.  Releases to 0.4.0 reset the LUN */
    uint32_t fence_wait_ms;         /* after fencing, wait so long for what may still land (0: nothing can) */
    uint32_t beat_interval_ms;      /* the time-outs; see lock/timeouts.h for what they mean and why they are safe */
    uint32_t lease_ms;
    uint32_t suspect_ms;
};

enum lock_slot_state { LOCK_SLOT_FREE = 0, LOCK_SLOT_ACTIVE = 1, LOCK_SLOT_RECOVERING = 2 };

/* What is known of a slot; for `botella volume show`, failover and tests. */
struct lock_slot_info {
    enum lock_slot_state state;
    uint32_t generation, incarnation;
    uint32_t since;                 /* from this incarnation on each daemon goes on with what the one before it had */
    struct lock_host recoverer;
    uint64_t key;                   /* reservation key */
    uint8_t host_uuid[16];
    char host_name[LOCK_HOST_NAME_MAX + 1];
    uint64_t journal_offset, journal_bytes;
    uint64_t beat_sequence;
    uint64_t beat_age_ms;           /* since WE saw the sequence move; UINT64_MAX: never */
    bool beat_matches;              /* BEAT's generation equals STATE's */
    bool mine;
};

enum lockspace_event {
    LOCKSPACE_HOST_JOINED,          /* slot */
    LOCKSPACE_HOST_LEFT,            /* cleanly */
    LOCKSPACE_HOST_LATE,            /* BEAT stands still for suspect_ms */
    LOCKSPACE_HOST_BACK,            /* beats again */
    LOCKSPACE_FENCE_BEGIN,          /* we fence slot */
    LOCKSPACE_FENCED,               /* its keys are gone and nothing of it lands any more */
    LOCKSPACE_REPLAYED,             /* its journal is replayed */
    LOCKSPACE_RECOVERED,            /* its slot is free; by us */
    LOCKSPACE_RECOVERED_ELSEWHERE,  /* by another host */
    LOCKSPACE_LUN_LOST, LOCKSPACE_LUN_BACK,
    LOCKSPACE_CAW_BROKEN,           /* the array's compare-and-write is not atomic any more: nothing is taken over (BOT_ECAW) */
    LOCKSPACE_CAW_SOUND,            /* it is again: the array was restarted */
    LOCKSPACE_POOL_LOW,             /* the array says that the pool below the LUN runs low */
    LOCKSPACE_SUSPENDED,            /* our lease has expired; I/O waits (lockspace_ride_through()) */
    LOCKSPACE_RESUMED,              /* nobody has recovered us meanwhile; I/O goes on */
};

struct netlease_voice;

struct lockspace_ops {
    /* The host of 'slot' in 'generation' is fenced: replay its journal (at 'info->journal_offset'), then adopt what it left
     * (free queue, orphans).  Called on the recovery thread; must be idempotent: another recoverer may have died in it.
     * 0, or an error (the recovery is tried again later). */
    int (*replay)(void *arg, unsigned slot, const struct lock_slot_info *info);
    /* Another host wants the lock at 'address'.  Must not block; may release it later or not at all. */
    void (*wanted)(void *arg, uint64_t address, enum lock_mode mode, unsigned by_slot);
    /* We have no rights on this volume any more: BOT_EFENCED, BOT_ELEASE, BOT_EPOWER, BOT_EREVERTED, -ENODEV.  Called once.  Must not block long. */
    void (*lost)(void *arg, int error, const char *why);
    /* News, for the log, botellad and the timeline.  'now_ns' of clock_now_ns().  Must not block. */
    void (*event)(void *arg, enum lockspace_event event, unsigned slot, uint64_t now_ns);
    /* How long this host's guests may be heard on the network, unless lost() comes: told after each good beat, and when it becomes
     * sooner (lock/netlease.h).  Must neither block nor call the lockspace.  May be NULL. */
    void (*voice)(void *arg, const struct netlease_voice *voice);
    /* We want a lock of 'owner': tell it by the fast way (corosync, through botellad).  May be NULL. */
    void (*hint)(void *arg, uint64_t address, enum lock_mode mode, struct lock_host owner);
    /* Whether the owner will not release this lock on request: a wait for it, or for a child of
     * it, ends with BOT_ELOCKED.  May be NULL. */
    bool (*is_pinned)(const struct lock_record *record);
};

struct lockspace;

struct lockspace_options {
    struct lock_geometry geometry;
    uint8_t host_uuid[16];          /* of this host; a slot it already has is taken over (incarnation + 1).  As text, in lower
                                     * case, it must be the host_id that the LUN was opened with: by that others end our
                                     * sessions when they fence us (lun_expel()) */
    const char *host_name;
    bool tends_slots;               /* may change STATEs unasked (lock/seal.h); not for a tool that compares or repairs them */
    bool read_only;                 /* no slot, no writes: only lockspace_read() works */
    /* Our daemon of before that is known to have ended, and what it had in memory this one has: its heartbeat need not be looked at.
     * BOT_EPOWER: what it had written and not flushed may be gone, so nobody can go on with that.  Incarnation 0: there is none. */
    struct lock_host ended;
    uint32_t ended_incarnation;
    /* Memory that outlives a daemon, zero at first, or NULL.  Each notes there how new the LUN is at least; if the next finds it older, its
     * join fails with BOT_EREVERTED. */
    _Atomic uint64_t *durable_beat;
    const struct lockspace_ops *ops;
    void *arg;
};

/*
 * Joins the volume on 'lun', whose lun_options.host_id is this host's.  Opens its own queues ("data", "beat").
 * If this host's own slot is still active (mount.botella was restarted) it is taken over: the old sessions are replaced,
 * incarnation + 1, and ops->replay() is called for our own slot before this returns.  '*ret_ls' is written before the first
 * callback comes, so that callbacks can use it (lockspace_queue(), lockspace_read() ...); NULL again if joining fails.
 * If no slot is free and no host lives, the place of a dead one is taken first (heir.c): then that takes as long as it takes to call all
 * dead, and ops->replay() is called for a slot and through a queue that are not those of the lockspace that is returned.
 * Errors: BOT_ENOSLOT (somebody lives), BOT_EIDENTITY (another host has our uuid and beats), -ENODEV, -EIO, ...; 'why' as in lun_open().
 */
int lockspace_join(struct lun *lun, const struct lockspace_options *options, struct lockspace **ret_ls, char *why,
                   size_t why_size) BOT_CHECK_RESULT;

/* Leaves cleanly: all locks must be released and the journal empty; frees the slot, unregisters (not after it has
 * fenced a host whose sessions it could not end: fence.c).  After lost() it only frees memory.  NULL is fine. */
void lockspace_leave(struct lockspace *ls);
/* Ends without leaving, as if the host had died: for who could not empty its journal.  The slot with all its locks stays for the next
 * life of this host, or for others, who recover it. */
void lockspace_abandon(struct lockspace *ls);

/* The guarded data queue: all reads and writes of the volume. */
struct lun_queue *lockspace_queue(struct lockspace *ls);

/* Who we are. */
struct lock_host lockspace_self(const struct lockspace *ls);
uint32_t lockspace_incarnation(const struct lockspace *ls);
/* The first incarnation of those that went on with what the one before had (lockspace_options.ended); ours, if none did. */
uint32_t lockspace_since(const struct lockspace *ls);

/* 0 while we may write or are suspended; BOT_EFENCED, BOT_ELEASE, -ENODEV once we may not; -EROFS if we joined read-only.
 * Cheap (one clock read); from any thread. */
int lockspace_check(const struct lockspace *ls) BOT_CHECK_RESULT;

#define LOCKSPACE_FOREVER UINT64_MAX

/*
 * From now on I/O that fails in a storage outage is retried.  With fence = pr an expired lease also suspends the volume, for up to 'limit_ms',
 * instead of losing it (outage.c).  0, as after joining: neither; a suspended volume is lost at once.  Does not block.
 */
void lockspace_ride_through(struct lockspace *ls, uint64_t limit_ms);
/* The last 'limit_ms' of the above. */
uint64_t lockspace_ride_limit_ms(const struct lockspace *ls);
/* Cheap; from any thread. */
bool lockspace_is_suspended(const struct lockspace *ls);
/* Returns the median duration of the last three heartbeats, or 0 if the array has stopped answering them. */
uint32_t lockspace_latency_ms(struct lockspace *ls);
/* The same, but it stays true when the suspension ends in the loss of the volume. */
bool lockspace_is_unresumed(const struct lockspace *ls);
/* Returns when the volume is not suspended: resumed, or lost.  Not from a completion. */
void lockspace_wait_resumed(struct lockspace *ls);
/* When a wait of 'timeout_ms' for another host ends that began at 'since_ms' of clock_now_ms().  A suspension restarts it. */
uint64_t lockspace_deadline_ms(const struct lockspace *ls, uint64_t since_ms, uint64_t timeout_ms);
/* Ends our rights; 'error' and 'why', which must outlive 'ls', go to ops->lost(). */
void lockspace_give_up(struct lockspace *ls, int error, const char *why);
/* This host is to be fenced although it has a heartbeat.  As if that were late, its compare-and-writes wait, for 'ms'. */
void lockspace_expect_fence(struct lockspace *ls, uint32_t ms);

#define LOCKSPACE_FAULT_MS 60000    /* longer than a paused guest takes to try again */

struct lockspace_fault {
    int error;
    uint64_t count;                 /* failed requests, each within LOCKSPACE_FAULT_MS of the one before */
    uint64_t last_ns;
    char why[200];                  /* a sentence with the request, its place and the array's answer */
};

/* Returns whether the array has failed a request within LOCKSPACE_FAULT_MS, other than by being unreachable (faults.c).
 * 'unconfirmed': also if no heartbeat has ruled that out yet. */
bool lockspace_last_fault(struct lockspace *ls, bool unconfirmed, struct lockspace_fault *ret_fault);

/* Whether no write or UNMAP of this host can land any more whose outcome was told to be unknown (timeouts.h, 11).  As long as one can no place
 * that it may have been for is put to another use.  Cheap; from any thread. */
bool lockspace_has_landed(const struct lockspace *ls);

/*
 * For writes of this host that do not go through lockspace_queue(), and so know no lease (lun/block/bypass.h).
 *
 * lockspace_shuts_out(): whether the array refuses those of a fenced host at any time: also when it has lost its power, and when other hosts
 * leave.  Where it does not there may be no such writes.
 * lockspace_confirmed(): a number that becomes another one with every registration of our key, once it is known that our slot was ours behind
 * it.  0: that is not known, a path is away, we have no rights, or the array does not shut out.  Then there may be none either.
 * lockspace_may_land(): one of them may have been given up, and land still: no lock leaves this host until it cannot (timeouts.h, 11).
 *
 * Cheap; from any thread.
 */
bool lockspace_shuts_out(const struct lockspace *ls);
/* Whether a restart of the array would undo a fence, while the kernel of the fenced host may still send its writes. */
bool lockspace_may_forget(const struct lockspace *ls);
uint64_t lockspace_confirmed(const struct lockspace *ls);
void lockspace_may_land(struct lockspace *ls);

/* Stores the place of our journal in our STATE. */
int lockspace_set_journal(struct lockspace *ls, uint64_t offset, uint64_t bytes) BOT_CHECK_RESULT;
/* Our journal is durable up to 'position'.  The next BEAT says so, by which a replay notices a missing tail. */
void lockspace_set_journal_end(struct lockspace *ls, uint64_t position);

/* --- locks; each is one compare-and-write when the record is known ------------------------------------------------ */

/* Reads the record at 'address'.  (Also for readers that hold nothing: sequence before and after.)  If it says that we hold it
 * exclusively, that is on stable storage; -EIO: the array keeps telling that it was reset. */
int lockspace_read(struct lockspace *ls, uint64_t address, struct lock_record *ret_record) BOT_CHECK_RESULT;

/* Whether 'host' is alive: active in that generation as far as STATE says (may be cached up to one beat). */
bool lockspace_is_alive(struct lockspace *ls, struct lock_host host);
/* Looks at all slots now, so that what another host has done by now (a recovery, say) is known here.  0, -ETIMEDOUT, or why the rights are lost. */
int lockspace_look(struct lockspace *ls) BOT_CHECK_RESULT;

/* Formats a lock place that holds no lock yet (new inode): 'record' is written as it is, but by compare-and-write, as a plain
 * write whose outcome is unknown might land when somebody has taken the lock.  -EEXIST: a lock is there already, or was. */
int lockspace_format(struct lockspace *ls, const struct lock_record *record) BOT_CHECK_RESULT;

/* What stands in a lock place from the beginning, if whoever makes the place (with plain writes, before anybody can know of it) is to hold
 * the lock: '*ret_record' says so of this host. */
void lockspace_record_new(struct lockspace *ls, uint64_t address, enum lock_kind kind, struct lock_record *ret_record);
/* Makes 'record', of a lock that this host holds, what it would be had the lock been given back and taken again.  As nobody else changes
 * it meanwhile it may be written plainly, like all that the lock protects: an error of that write must end our rights. */
void lockspace_record_renew(struct lockspace *ls, struct lock_record *record);

/*
 * Takes, accepts and recoveries give BOT_ECAW while the array's compare-and-write is known to be broken (lock/caw_watch.c);
 * what is held stays held and can be released.
 *
 * Tries once to take the lock at 'address' in 'mode' (exclusive, shared or many writers).  'known' is what we believe the
 * record to be (saves the read), or NULL.  A record whose owner is dead and recovered counts as free.  '*ret_record' gets the
 * record as it now is: ours on 0, the other's on BOT_ELOCKED (also: phase GRANTED to us -- use lockspace_accept()).  One that has
 * a parent is ours only as long as the parent is, which another thread may have released meanwhile.
 * If the owner's lease has run out its recovery is started and BOT_ELOCKED returned.
 * With intents, a free lock also gives BOT_ELOCKED if another host's intent stays for the suspect time.
 */
int lockspace_try(struct lockspace *ls, uint64_t address, enum lock_mode mode, const struct lock_record *known,
                  struct lock_record *ret_record) BOT_CHECK_RESULT;

/* Takes the lock, asking its owner for it (BEAT request and ops->hint) and waiting up to 'timeout_ms'. */
int lockspace_take(struct lockspace *ls, uint64_t address, enum lock_mode mode, const struct lock_record *known,
                   uint64_t timeout_ms, struct lock_record *ret_record) BOT_CHECK_RESULT;

/* Whether no other live host holds 'record', which has no parent, exclusively.  No I/O. */
bool lockspace_is_readable(struct lockspace *ls, const struct lock_record *record);

/* Waits up to 'timeout_ms' until the lock at 'address' is not exclusively held by another live host, asking for it as
 * lockspace_take() does; for readers.  0 with the record, or BOT_ELOCKED with it. */
int lockspace_wait_readable(struct lockspace *ls, uint64_t address, uint64_t timeout_ms,
                            struct lock_record *ret_record) BOT_CHECK_RESULT;

/* Gives a lock back.  'record' is what we hold; updated.  All it protects must be durable and at home. */
int lockspace_release(struct lockspace *ls, struct lock_record *record) BOT_CHECK_RESULT;

/* Changes 'app' or 'parent' of a lock we hold exclusively; sequence unchanged. */
int lockspace_update(struct lockspace *ls, struct lock_record *record, const uint8_t app[LOCK_APP_BYTES],
                     uint64_t parent) BOT_CHECK_RESULT;

/* Hand-over.  For one lock one call at a time: a grant that is still being tried again would follow a take-back that overtook it.
 * S: held(S) -> granted(S,D). */
int lockspace_grant(struct lockspace *ls, struct lock_record *record, struct lock_host to) BOT_CHECK_RESULT;
/* D: granted(S,D) -> held(D).  BOT_ESTALE if it is not granted to us. */
int lockspace_accept(struct lockspace *ls, uint64_t address, struct lock_record *ret_record) BOT_CHECK_RESULT;
/* D: granted(S,D) -> returned(S,D). */
int lockspace_return(struct lockspace *ls, uint64_t address, struct lock_record *ret_record) BOT_CHECK_RESULT;
/* S: returned(S,D), or granted(S,D) with D dead and recovered -> held(S).  BOT_ELOCKED if D still may accept. */
int lockspace_take_back(struct lockspace *ls, struct lock_record *record) BOT_CHECK_RESULT;

/* --- the other hosts ---------------------------------------------------------------------------------------------- */

/* Stores what is known of all slots into 'ret_info' (room for slot_count entries); returns slot_count. */
int lockspace_slots(struct lockspace *ls, struct lock_slot_info *ret_info, unsigned room);

#define LOCKSPACE_SILENT UINT64_MAX     /* until the word is taken back */

/* Network's word, from botellad: corosync and ping say that the host with 'host_uuid' is gone, and that counts until
 * 'silent_until_ns' of clock_now_ns(), or LOCKSPACE_SILENT; 0: it is heard, or the word is taken back. */
void lockspace_network(struct lockspace *ls, const uint8_t host_uuid[16], uint64_t silent_until_ns);

/* Nobody will take the network's words back any more, as botellad is not listened to: from now on no host is fenced on those that were
 * given. */
void lockspace_network_ends(struct lockspace *ls);

/* Until when that host cannot have fenced us here on its network's word: S, less a sixteenth, from the start of our last look at
 * which it had no life in any slot (lock/timeouts.h, 9).  0: it has one, or we do not know, or have no rights here. */
uint64_t lockspace_absent_until_ns(struct lockspace *ls, const uint8_t host_uuid[16]);

/*
 * Recovers the slot of a dead host now: allowed when its lease (plus margin) has run out, or when its BEAT stands still for
 * suspect_ms and the network says it is silent.  Waits until it is recovered (by whomever) or 'timeout_ms' is over.
 * Errors: BOT_EREFUSED (it beats, or our own I/O was not good long enough to judge), -ETIMEDOUT, -EIO.
 */
int lockspace_recover(struct lockspace *ls, unsigned slot, uint32_t generation, uint64_t timeout_ms) BOT_CHECK_RESULT;

/*
 * An administrator wants the host of 'slot' in 'generation' to go although it beats: from now on it may be recovered, by
 * this host, like a dead one.  Safe, as the array refuses its writes from the fence on, whatever it does.  Errors: BOT_EREFUSED
 * (the volume is fenced by time: nothing would keep it from writing), -ESRCH (no host is active there in that generation).
 */
int lockspace_force(struct lockspace *ls, unsigned slot, uint32_t generation) BOT_CHECK_RESULT;

/* --- registrations at the array ----------------------------------------------------------------------------------- */

#define LOCK_REGISTRATIONS_MAX 256

struct lock_registration {
    uint64_t key;
    unsigned paths;             /* how often: one for each path and queue of a host */
    int slot;                   /* whose it is or was; -1: of none */
    bool passes;                /* of a host that joins or leaves, or did not get to the end of it; false and no slot: not of this volume */
    bool in_use;                /* of a life that the slot still has; false: forgotten by somebody */
    bool keeps;                 /* its life is over, and it may be there to keep out a host that was fenced and may stand still (fence.c) */
};

struct lock_registrations {
    bool held;                  /* there is a reservation */
    enum lun_pr_type type;
    uint64_t holder;            /* its key; 0 for types whose registrants all hold it */
    unsigned count;
    bool more;                  /* there are more keys than places here */
    struct lock_registration items[LOCK_REGISTRATIONS_MAX];
};

/* Reads what is registered at the array.  Blocks.  -EOPNOTSUPP: fenced by time, or mounted read-only; errors of the LUN. */
int lockspace_registrations(struct lockspace *ls, struct lock_registrations *ret) BOT_CHECK_RESULT;

/* Removes the registration 'key', which is in use by nobody.  If it 'keeps' somebody out the caller knows that all hosts that were fenced are
 * off or were restarted.  Blocks.  BOT_EREFUSED: it is in use; -ENOENT: it is not there;
 * -EOPNOTSUPP as above; errors of the LUN. */
int lockspace_forget_key(struct lockspace *ls, uint64_t key) BOT_CHECK_RESULT;

/* The caller knows that no host fenced so far has ever had a session with this LUN (their slots
 * were copied from another one), so our registration need not outlive us because of them.  Call it
 * while no recovery is running. */
void lockspace_forget_fenced(struct lockspace *ls);

#endif
