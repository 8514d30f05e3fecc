/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the files of a lockspace share.  Not for others.
 *
 *      join.c       begins a life: slot, registration, first BEAT, own old journal
 *      heir.c       the same when no slot is free and all who have one are dead
 *      beat.c       thread "beat": renews, scans, checks the reservation; feeds beat_step()
 *      recovery.c   thread "recover": carries recover_step() out
 *      locks.c      carries take_step() out
 *      guard.c      the queue that everybody else writes through
 *      outage.c     suspends the volume while the LUN is unreachable, and resumes it
 *      faults.c     keeps what the array answered to failed requests
 *      fence.c      persistent reservations
 *      paths.c      paths that are lost, come back, or are removed
 *      power.c      whether the array has lost what it had confirmed
 *      past.c       whether the LUN has gone back in time
 *      renewal.c    reads our BEAT for that, then writes it
 *      seal.c       changes the token of our STATE from time to time
 *      slot_mend.c  writes damaged STATEs anew
 *      caw_watch.c  whether the array's compare-and-write still is one
 *      proof.c      the same behind each flush, where a reset may pass unheard
 *      reach.c      all hosts reach the LUN in the same way
 *      reserve6.c   compare-and-write for arrays that have none
 *      intent*.c    the same with persistent reservations: intent_private.h
 *      slot_io.c    STATE and BEAT blocks on the LUN
 *      scan.c       all of them at once, around those that the array has lost
 *      lockspace.c  the rest: questions, leaving, losing
 *
 * Order of locks: reserve6 -> mutex -> the guard's; none is held while something is waited for but 'reserve6', which is held
 * for one change of a lock.
 */
#ifndef BOTELLA_LOCK_LOCKSPACE_PRIVATE_H
#define BOTELLA_LOCK_LOCKSPACE_PRIVATE_H

#include "lock/beat_step.h"
#include "lock/intent.h"
#include "lock/lockspace.h"
#include "lock/past_step.h"
#include "lock/slot.h"
#include "lock/slot_mend_step.h"

#include <pthread.h>
#include <stdatomic.h>

#define LS_MAGIC 0x6c735370u

enum ls_batch_part { LS_OWN_BEAT, LS_RENEW, LS_STATES, LS_BEATS, LS_KEYS, LS_RESERVATION, LS_PARTS };

/* What is known of places that cannot be read, a bit each; kept from one scan to the next by who scans.  All zeros at first, but for 'pause_ms'. */
struct ls_lost {
    uint64_t alone;                     /* could not be read the last time, or may be one: tried alone */
    uint64_t doubted;                   /* of these: had no answer in time, once */
    uint64_t slow;                      /* had none twice: not tried before again_ns */
    uint64_t again_ns, pause_ms;
    unsigned stuck, stuck_end;          /* ls_scan_is_stuck(), in a row for scans of so many places or more */
};

/* Places that are read at once: STATEs, or BEATs (scan.c). */
struct ls_scan {
    uint64_t offset;                    /* of the first one */
    uint8_t *to;
    unsigned end, at, count;            /* so many; 'count' from 'at' on are being read */
    bool given_up;
    unsigned lost_before;               /* one between 'at' and this is lost; 0, or passed: none is known to be */
    struct ls_lost *lost;               /* its owner's */
    struct iovec iov;
};

/* One I/O of a round of the beat thread. */
struct ls_part {
    struct lockspace *ls;
    struct lun_io io;
    struct iovec iov;
    struct ls_scan scan;                /* LS_STATES, LS_BEATS */
    struct lun_pr pr;
    bool used, pending, taken;
    int result;
    uint64_t start_ns, end_ns;
};

struct ls_request {
    struct slot_request request;
    unsigned users;                     /* 0: free */
    uint64_t made_ns;
};

enum ls_word { LS_WORD_NONE, LS_WORD_SILENT, LS_WORD_HEARD };

/* A slot that the recovery thread shall look at. */
struct ls_recovery {
    uint32_t generation;                /* 0: none */
    uint64_t not_before_ns;
    bool asked;                         /* by lockspace_recover() */
    bool is_running;
    int result;                         /* of the last try of that generation */
    uint32_t result_generation;
    uint32_t fenced_generation;         /* the last life that we have fenced, with all that it had on its way */
    unsigned tries;
};

/* The blocks of a slot in the last round. */
struct ls_seen {
    uint8_t state[SLOT_BLOCK_BYTES], beat[SLOT_BLOCK_BYTES];
};

/* What the beat thread saw of a peer that may reach the LUN in another way. */
struct ls_reach {
    uint32_t generation;
    uint64_t sequence;
    unsigned moves;                     /* of its BEAT, up to 2 */
};

/* LOCK_BY_INTENT; changed with the lockspace's mutex. */
struct ls_intents {
    pthread_cond_t changed;
    bool is_member;                     /* of who joins: we have our slot's key, and so its intent blocks */
    struct intent records;
    uint64_t version, published;        /* of 'records' */
    bool is_publishing;
    bool is_changing, is_writing;       /* a STATE */
    unsigned registering;
    _Atomic uint64_t registrations;     /* that have ended */
    _Atomic uint64_t entered_ns;        /* before the last write of a STATE */
};

/* What slot_mend.c keeps of a slot. */
struct ls_mend {
    uint32_t seen_mark;                 /* with the mutex: mend_mark_id() of its STATE at the last scan */
    uint32_t elected_generation;        /* with the mutex: an election of ours may have landed in it; 0: none */
    uint64_t elected_over;              /* the token that it compared */
    struct mend_tally when_free;        /* with the mutex: from before the last scan that found it free */
    uint32_t freed_generation;          /* the rest is the recovery thread's: the last one that we have freed */
    uint8_t mark[SLOT_BLOCK_BYTES];     /* stands for 'known', if it is a mark */
    struct slot_state known;
    const char *why;                    /* it cannot be repaired, as last logged */
};

struct guard;

struct lockspace {
    uint32_t magic;
    struct lun *lun;
    struct lock_geometry geometry;
    struct lockspace_ops ops;
    void *arg;
    bool read_only;
    uint8_t host_uuid[16];
    char host_name[LOCK_HOST_NAME_MAX + 1];
    int claim_fd;                       /* this host's only daemon on this volume, see join.c */

    struct lock_host self;
    uint32_t incarnation;
    uint32_t since;                     /* slot_state_since() of 'own', which needs the mutex */
    uint64_t key;
    struct lun_queue *data, *beat_queue;/* the same on reserve6 volumes */
    struct guard *guard;
    unsigned block_bytes;
    _Atomic unsigned own_keys;          /* registrations of ours at the array */
    unsigned listed_keys;               /* ours in the array's list, when own_keys was counted */
    bool key_missed;                    /* ls_fence_count_all(): one of them was not there when they had just been made */
    _Atomic bool caw_doubted, caw_broken;
    unsigned caw_left;                  /* recovery thread only: rounds of the test that are still to be made */
    struct slot_state expelled;         /* recovery thread only: whose sessions we ended last, and when we began to */
    uint64_t expelled_ns;
    bool fence_was_late;                /* a compare-and-write may have met the preempt */
    uint64_t preempted_since_ns;        /* 0, or a key was preempted after the expel that began then, and none since */
    bool cleaned;                       /* ls_fence_clean() has removed keys of our slot */
    uint64_t landing_ms;                /* timeouts.h, 11 */
    uint64_t patience_ms;               /* LOCK_GUEST_PATIENCE_MS */
    struct {
        unsigned tries;
        bool doubt;                     /* a preempt had no answer: what it ends may be under way */
        int error;                      /* the array does not do it */
    } stray;                            /* the beat thread's: see stray.c */
    _Atomic uint32_t stray_paths;       /* for data: away since strays were shut out there, which the reservation keeps out */
    _Atomic bool keep_keys;             /* our registrations outlive us: see fence.c */
    _Atomic bool stays_reserved;        /* lockspace_stay_reserved() */
    struct {
        uint32_t generation;            /* 0: none */
        uint8_t host_uuid[16];
    } fenced[LOCK_SLOTS_MAX];           /* recovery thread's: whom we fenced without ending its sessions */
    _Atomic bool registering;           /* the beat thread's: the guard is held until we are registered again */
    bool held_for_paths;                /* the beat thread's: only until paths that are back are registered (paths.c) */
    bool late_only;                     /* the same: only until the kernel has let go of a registration (lun_late_keys()) */
    _Atomic bool registered_again;      /* since joining: another host may have seen us without a key */
    _Atomic bool key_doubted;           /* also who joins: a registration had no answer, and may come after the last look at STATE */
    uint64_t hold_again_ns, hold_ms;    /* the same: when the next try may be made, and how long the last one was; 0: none failed */
    bool state_unread;                  /* the beat thread's: it has begun to register again, and not read STATE since */
    unsigned state_errors;              /* the beat thread's: so often in a row STATE could not be read for it */
    _Atomic bool aptpl;                 /* the array has taken our key with APTPL */
    _Atomic bool is_kept;               /* and says that it keeps it when it loses its power (asked on devices of the kernel only) */
    _Atomic uint64_t confirmed;         /* lockspace_confirmed(); 0 since a key was registered, until our STATE was read behind it */
    uint64_t confirmations;             /* of who joins, then the beat thread's */

    _Atomic uint64_t lease_end_ns;      /* we write before this */
    _Atomic uint64_t fence_expected_ns; /* lockspace_expect_fence(): until then */
    _Atomic int lost;                   /* 0, or why we may not any more */
    _Atomic bool stop;                  /* all that waits ends soon; the heartbeat goes on while the recovery thread ends its replay */
    _Atomic bool beat_stop;
    _Atomic uint64_t token;             /* the next unused one */
    _Atomic bool registrations_seen;
    _Atomic bool pool_low;              /* the array has said so, we have not yet */
    _Atomic uint32_t resets;            /* LUN_EVENT_RESETs */
    _Atomic uint32_t resets_checked;    /* so many came before keys were read in which ours was: no later loss is due to them */
    _Atomic uint32_t paths_back[2];     /* bit per path; 0 data, 1 beat: back, and not in use yet */
    _Atomic uint32_t paths_due[2];      /* the same: those of them that do not wait for paths_again_ns */
    uint64_t paths_again_ns[2];         /* the beat thread's: when the array is asked again to take a key there; 0: none waits */
    _Atomic uint32_t paths_down[2];     /* the same: lost, and not in use again yet */
    _Atomic uint32_t paths_removed[2];  /* the same: lost, and none any more; the beat thread has yet to take that in */

    struct {
        _Atomic uint64_t begun, ended;  /* writes that need a flush: sent; their outcomes known */
        _Atomic uint64_t flushed;       /* so many of them are covered by a good flush */
        _Atomic uint32_t checked;       /* so many 'resets' are known not to have cost us anything */
        _Atomic bool known, doubted;    /* 'now' was read; there may have been a reset that we have not heard of */
        _Atomic bool untold;            /* no BEAT says yet how often the power was lost */
        _Atomic bool forgotten;         /* ls_power_forgotten() */
        struct slot_power now;          /* of who joins or leaves, else of the beat thread */
        _Atomic uint64_t known_to_all;  /* the same for all threads */
        _Atomic uint64_t looks, good;   /* so many looks began; the last of them that found nothing, or told */
    } power;

    struct {
        struct past beats;              /* of who joins, then the beat thread's, like the next five */
        uint32_t sent_breaks;           /* when the last BEAT was made */
        struct slot_state round_own;    /* our STATE as the round began */
        bool has_read_again;            /* our BEAT, in this round */
        unsigned unread;                /* rounds in a row in which the array answered, but not for our BEAT */
        _Atomic uint64_t *handed_on;    /* lockspace_options.durable_beat */
        _Atomic uint64_t coverable;     /* ls_past_flush_covers() */
        _Atomic uint64_t durable;       /* this sequence is on stable storage */
        _Atomic uint32_t path_events;
        _Atomic uint64_t looked_ns;     /* when a round last had our BEAT; 0: none has */
        _Atomic uint32_t looked_resets; /* 'resets' at that time */
        _Atomic bool was_shut_out;      /* by a RESERVE(6), since then */
    } past;

    struct {
        bool tends;                     /* lockspace_options.tends_slots */
        _Atomic bool has_begun;         /* the join is over */
        _Atomic uint64_t breaks;        /* ls_seal_break(); odd while a registration is under way */
        _Atomic uint64_t made, made_ns; /* ls_seal_made() */
        bool sees_damage;               /* with the mutex: a STATE was damaged at the last scan */
        uint64_t not_before_ns;         /* with the mutex: of the next ls_seal_tend() */
    } seal;

    struct {
        _Atomic bool retries, suspends; /* lockspace_ride_through() */
        _Atomic uint64_t limit_ms;      /* the same */
        _Atomic bool suspended;         /* as the beat step says */
        _Atomic uint64_t resumed_ns;    /* 0: never */
        _Atomic uint64_t good_ns;       /* start of the last good renewal outside a suspension */
        _Atomic uint32_t count;         /* outages that have ended, however short */
        bool failing, thread_started;   /* the beat thread's: one is under way */
        uint64_t stuck_ns;              /* the same: since when it cannot end; 0: it can */
        bool proving;                   /* with the mutex: the thread confirms our slot after this expiry; the last one that it has */
        uint32_t proves, proven;
        pthread_t thread;
    } outage;

    pthread_mutex_t reserve6;           /* one change at a time; the beat thread holds it during a round, on reserve6 */
    _Atomic bool beat_waits;            /* the beat thread wants it: it comes first */
    bool hanging;                       /* with 'reserve6': a write of a change may still land: the LUN must stay reserved */
    uint32_t hanging_resets;            /* 'resets' before it was sent */

    pthread_mutex_t mutex;              /* guards all below */
    struct ls_durable {                 /* versions of lock records that a flush has covered */
        uint64_t address, sequence, token;
    } durable[251];
    pthread_cond_t beat_cond;           /* wakes the beat thread */
    pthread_cond_t changed;             /* a scan was taken in, a recovery ended, lost */
    pthread_cond_t recover_cond;        /* wakes the recovery thread */
    struct ls_intents intents;
    struct beat_state beat;
    struct lock_view view;
    struct slot_state own;              /* our STATE as we wrote it */
    bool own_changes;                   /* somebody is writing it */
    bool kicked;
    bool lost_told;
    const char *lost_why;
    struct {
        struct lockspace_fault pending, last;   /* until the next good heartbeat; after it */
        struct lockspace_fault outage;          /* of the last round, if that has failed */
        bool in_outage;
        uint64_t logged_ns;
    } faults;
    bool lun_lost_told;
    struct netlease_voice voice;        /* what ops->voice() was told last */
    uint64_t sequence;                  /* of our BEAT */
    _Atomic uint64_t journal_end;       /* for our BEAT */
    struct ls_request requests[SLOT_REQUESTS_MAX];
    uint32_t request_id;
    uint32_t heard[LOCK_SLOTS_MAX][SLOT_REQUESTS_MAX];  /* ids of the requests in each peer's last BEAT */
    enum ls_word words[LOCK_SLOTS_MAX];         /* the network's, for the next round */
    uint64_t word_until_ns[LOCK_SLOTS_MAX];     /* how long those of a silence count */
    uint32_t word_generations[LOCK_SLOTS_MAX];  /* of the lives that they are about */
    uint8_t word_hosts[LOCK_SLOTS_MAX][16];     /* and whose */
    struct ls_recovery recovery[LOCK_SLOTS_MAX];
    struct ls_mend mends[LOCK_SLOTS_MAX];

    pthread_t beat_thread, recover_thread;
    _Atomic bool beat_started;
    bool recover_started;
    uint64_t round;
    uint32_t round_resets;              /* 'resets' as it began */
    uint64_t round_breaks;              /* and 'seal.breaks' */
    struct mend_tally tally;            /* of the last round that has read the keys */
    uint32_t latencies_ms[3];           /* of the last rounds that were answered (under the mutex) */
    uint64_t answered_ns;               /* when the last of them ended */
    bool round_broke;                   /* a RESERVE(6) of another host was broken in this round */
    struct ls_part parts[LS_PARTS];
    uint8_t *states, *beats, *beat_block;       /* buffers of the parts */
    struct ls_lost lost_states, lost_beats;     /* of who joins, then the beat thread's */
    _Atomic uint64_t slow_beats;                /* lost_beats.slow, for others */
    _Atomic uint64_t beats_again;               /* others ask for ls_scan_again() */
    uint64_t *keys;
    struct ls_reach reach[LOCK_SLOTS_MAX];
    struct beat_sight sights[LOCK_SLOTS_MAX];   /* of a round; the beat thread's */
    struct slot_beat seen_beats[LOCK_SLOTS_MAX];
    struct ls_seen *seen;                       /* what these two were decoded from; slot_count of them */
    uint64_t recover_keys[LUN_PR_KEYS_MAX];     /* the recovery thread's */
    uint64_t slow_sequences[LOCK_SLOTS_MAX];    /* the same: of BEATs that the heartbeat leaves out, as last read */
};

/* --- lockspace.c -------------------------------------------------------------------------------------------------- */

/* From any thread: no rights any more because of 'error' (the first one counts); the beat thread tells ops->lost(). */
void ls_lose(struct lockspace *ls, int error, const char *why);
/* faults.c: 'io' has failed, and 'outages' had ended when it was sent.  Not with a mutex. */
void ls_fault_note(struct lockspace *ls, const struct lun_io *io, int error, uint32_t outages);
/* faults.c: after each round of the beat thread. */
void ls_faults_look(struct lockspace *ls);
void ls_event(struct lockspace *ls, enum lockspace_event event, unsigned slot);
/* With ls->mutex: tells ops->voice(), if what it was told is not true any more. */
void ls_tell_voice(struct lockspace *ls);
/* Returns the first of 1024 tokens that nobody else has. */
uint64_t ls_tokens(struct lockspace *ls);
void ls_slot_info(const struct lockspace *ls, const struct slot_state *state, const struct beat_peer *peer,
                  struct lock_slot_info *ret_info);
/* Waits on 'cond' (of ls->mutex, held) for up to 'ms'. */
void ls_wait(struct lockspace *ls, pthread_cond_t *cond, uint64_t ms);
/* Writes into our STATE whether our registration has to outlive us, so that a restarted daemon, or who recovers us, knows. */
int ls_keep_key(struct lockspace *ls, bool keeps_key) BOT_CHECK_RESULT;
/* Changes only the token of our STATE: 0 proves that the slot is ours, and that the array takes our writes. */
int ls_touch_state(struct lockspace *ls) BOT_CHECK_RESULT;
/* Reads our STATE.  BOT_ERESERVED: another host or daemon has taken the slot over. */
int ls_confirm_slot(struct lockspace *ls) BOT_CHECK_RESULT;
/* Sleeps; ends early when stopped or lost. */
void ls_sleep(struct lockspace *ls, uint64_t ms);
/* Before others may have what a lock of ours protects: waits until nothing lands any more whose outcome is unknown by now. */
void ls_wait_landed(struct lockspace *ls);

/* paths.c: registers ls->key on all paths, while there is no heartbeat. */
int ls_join_register_paths(struct lockspace *ls) BOT_CHECK_RESULT;

/* --- slot_io.c ---------------------------------------------------------------------------------------------------- */

/* How a command is run: the beat thread must not wait for long, as renewals wait for it. */
typedef int ls_runner(struct lockspace *ls, struct lun_queue *queue, struct lun_io *io);

/* Whether the logical block is zero after its first SLOT_BLOCK_BYTES. */
bool ls_is_padded(const struct lockspace *ls, const uint8_t *block);
int ls_read_state(struct lockspace *ls, unsigned slot, struct slot_state *ret_state) BOT_CHECK_RESULT;
/* Without decoding it.  BOT_ECORRUPT: it is unreadable, or not zero after its first SLOT_BLOCK_BYTES. */
int ls_read_state_bytes(struct lockspace *ls, unsigned slot, uint8_t *to) BOT_CHECK_RESULT;
int ls_read_beat(struct lockspace *ls, unsigned slot, struct slot_beat *ret_beat) BOT_CHECK_RESULT;
/* One attempt of STATE from 'old' to 'state'; results of lun_caw(). */
int ls_caw_state(struct lockspace *ls, const struct slot_state *old, const struct slot_state *state) BOT_CHECK_RESULT;
/* The same until the outcome is certain: 0, or BOT_ESTALE if somebody else changed it (then '*ret_now' is what it is). */
int ls_change_state(struct lockspace *ls, const struct slot_state *old, const struct slot_state *state,
                    struct slot_state *ret_now) BOT_CHECK_RESULT;
/* Compares the SLOT_BLOCK_BYTES at byte 'offset' with 'expected' and writes 'desired', by whatever way this volume has; on
 * stable storage, if 'durable', when it returns 0. */
int ls_caw(struct lockspace *ls, struct lun_queue *queue, uint64_t offset, const uint8_t *expected, const uint8_t *desired,
           bool durable) BOT_CHECK_RESULT;
/* Waits until a compare-and-write may be sent (not on reserve6 volumes): 0, or why none may. */
int ls_caw_may(struct lockspace *ls) BOT_CHECK_RESULT;
/* What was read with our token in it after 'resets' was looked at: makes sure that it stays.  0, or an error: read again. */
int ls_settle(struct lockspace *ls, struct lun_queue *queue, uint32_t resets) BOT_CHECK_RESULT;
/* Reads the first SLOT_BLOCK_BYTES of the place at 'offset'; on reserve6 volumes conflicts are waited out. */
int ls_read_place(struct lockspace *ls, struct lun_queue *queue, uint64_t offset, uint8_t *to) BOT_CHECK_RESULT;
/* The same for a lock record, through the guard; an unreadable one gives BOT_EMEDIUM, not -EIO. */
int ls_read_record(struct lockspace *ls, uint64_t offset, uint8_t *to) BOT_CHECK_RESULT;
int ls_write_place(struct lockspace *ls, struct lun_queue *queue, uint64_t offset, const uint8_t *from) BOT_CHECK_RESULT;
/* All that for the BEATs of all slots. */
int ls_read_beats(struct lockspace *ls, uint8_t *to, ls_runner *run) BOT_CHECK_RESULT;

/* --- scan.c ------------------------------------------------------------------------------------------------------- */

/* Begins to read 'count' places from byte 'offset' on; makes '*ret_io' the first read, without who is told of its end. */
void ls_scan_begin(struct ls_scan *scan, uint64_t offset, uint8_t *to, unsigned count, struct ls_lost *lost, struct lun_io *ret_io);
/* It has ended with 'result'.  0: all have been read; 1: '*ret_io' is the next read; or why they cannot be. */
int ls_scan_next(struct ls_scan *scan, int result, struct lun_io *ret_io) BOT_CHECK_RESULT;
/* Instead of the next read: it takes too long.  The next scan goes on from what this one found out: those of which one must be lost are
 * tried alone, so that it meets each lost one once. */
void ls_scan_give_up(struct ls_scan *scan);
/* It had no answer, and the array answered others at the same time: not to be called in an outage. */
void ls_scan_is_stuck(struct ls_scan *scan);
/* 'place' may have been written anew. */
void ls_scan_again(struct ls_lost *lost, unsigned place);

/* --- beat.c ------------------------------------------------------------------------------------------------------- */

int ls_beat_start(struct lockspace *ls) BOT_CHECK_RESULT;
void ls_beat_stop(struct lockspace *ls);
/* lockspace.c: no heartbeat is written after this. */
void ls_stop_renewing(struct lockspace *ls);
/* lockspace.c: frees 'ls'.  Returns the loss of the lease if that was reported as an event, or 0. */
int ls_end(struct lockspace *ls, bool leave_slot);
/* For the beat thread: feeds the step and does what it says. */
void ls_beat_feed(struct lockspace *ls, const struct beat_event *event);
/* A round now. */
void ls_beat_kick(struct lockspace *ls);
/* The array was reset: it may have forgotten registrations, and what was not flushed. */
void ls_reset_seen(struct lockspace *ls);
void ls_queue_event_data(void *arg, enum lun_event event, unsigned path);
void ls_queue_event_beat(void *arg, enum lun_event event, unsigned path);
/* Our next BEAT; with ls->mutex. */
void ls_beat_fill(struct lockspace *ls, struct slot_beat *ret_beat);
/* As lun_run(), for the beat thread: gives up after half the time of a beat's I/O, and tells of a lease that runs out meanwhile. */
int ls_beat_run(struct lockspace *ls, struct lun_queue *queue, struct lun_io *io) BOT_CHECK_RESULT;

/* --- outage.c ----------------------------------------------------------------------------------------------------- */

/* As lockspace_check(), but -EAGAIN while the volume is suspended. */
int ls_rights(const struct lockspace *ls) BOT_CHECK_RESULT;
/* For the beat thread: 0 if our BEAT may be written now. */
int ls_may_beat(struct lockspace *ls) BOT_CHECK_RESULT;
/* From when a wait counts that began at 'since_ns': a suspension restarts it. */
uint64_t ls_outage_since_ns(const struct lockspace *ls, uint64_t since_ns);
/* For the beat thread, after each round: takes the next step towards resuming. */
void ls_outage_look(struct lockspace *ls);
/* Before the threads are stopped: nothing waits for the LUN any more.  And after that. */
void ls_outage_end(struct lockspace *ls);
void ls_outage_close(struct lockspace *ls);

/* --- recovery.c --------------------------------------------------------------------------------------------------- */

int ls_recovery_start(struct lockspace *ls) BOT_CHECK_RESULT;
void ls_recovery_stop(struct lockspace *ls);
/* With ls->mutex: have (slot, generation) recovered. */
void ls_recovery_want(struct lockspace *ls, unsigned slot, uint32_t generation, bool asked);
/* Ends the sessions of the host of 'victim'.  -EOPNOTSUPP: nobody can, and all preempt it with ABORT; -EACCES: others can. */
int ls_recovery_expel(struct lockspace *ls, const struct slot_state *victim) BOT_CHECK_RESULT;

/* --- heir.c ------------------------------------------------------------------------------------------------------- */

/* For who joins and finds no slot free in 'states': looks at the BEATs for as long as it takes to call all hosts dead, and chooses one
 * whose place can be taken.  0; BOT_ENOSLOT: somebody lives; or an error of reading. */
int ls_heir_look(struct lockspace *ls, const struct slot_state *states, const bool *valid, struct slot_state *ret_victim)
    BOT_CHECK_RESULT;
/* Whether STATE is as it was, and the last BEAT too: 0, BOT_ESTALE, or why that cannot be read. */
int ls_heir_look_again(struct lockspace *ls, const struct slot_state *victim) BOT_CHECK_RESULT;
/* Shuts the host of '*victim' out, from whose slot we have a key registered: if 0 is returned nothing of it lands any more, and
 * '*victim' is what STATE says now.  BOT_ESTALE: it is back, or somebody else was faster. */
int ls_heir_fence(struct lockspace *ls, struct slot_state *victim) BOT_CHECK_RESULT;

/* --- fence.c ------------------------------------------------------------------------------------------------------ */

ls_runner ls_fence_wait;        /* everybody but the beat thread, which uses ls_beat_run() */
/* Runs a PR operation; one that was not carried out because of a unit attention is run again. */
int ls_fence_run(struct lockspace *ls, struct lun_queue *queue, enum lun_op op, struct lun_pr *pr, ls_runner *run) BOT_CHECK_RESULT;
/* Whether an error may be another one a little later; the lease says for how long we may try. */
bool ls_fence_may_try_again(int error);
/* Registers 'key' (0: unregisters) on both queues. */
int ls_fence_register(struct lockspace *ls, uint64_t key, ls_runner *run) BOT_CHECK_RESULT;
/* The same for the beat thread, on one path of 'queue'. */
int ls_fence_register_path(struct lockspace *ls, struct lun_queue *queue, uint64_t key, unsigned path) BOT_CHECK_RESULT;
/* The same, if our key is registered there already; else BOT_ERESERVED. */
int ls_fence_keep_path(struct lockspace *ls, struct lun_queue *queue, unsigned path) BOT_CHECK_RESULT;
/* Whether a registration is still to come that lets writes in (lun_late_keys()): nothing of ours may go down where the kernel chooses the path. */
bool ls_fence_comes_late(const struct lockspace *ls);
/* For the beat thread: whether none is, and STATE was read since. */
bool ls_fence_is_settled(struct lockspace *ls);
/* Waits until none is.  -EBUSY: for too long. */
int ls_fence_wait_for_keys(const struct lockspace *ls) BOT_CHECK_RESULT;
/* Whether a BEAT has to be written 'once': else the kernel may send it over a path on which we are not registered. */
bool ls_fence_keeps_to_path(const struct lockspace *ls);
/* Makes sure that the reservation stands with the volume's type; 'why' for people. */
int ls_fence_reserve(struct lockspace *ls, char *why, size_t why_size, ls_runner *run) BOT_CHECK_RESULT;
/* Reads the keys, and their generation. */
int ls_fence_read_keys(struct lockspace *ls, struct lun_pr *pr, ls_runner *run) BOT_CHECK_RESULT;
/* For the beat thread: lets no write down until we have registered anew (ls_fence_check()). */
void ls_fence_stop_writes(struct lockspace *ls);
/* Our key is registered, and STATE has said behind it that the slot is still ours. */
void ls_fence_confirm(struct lockspace *ls);
/* Remembers how many registrations we have: one for each path of each queue. */
void ls_fence_count_own(struct lockspace *ls, ls_runner *run);
/* The same when we have just registered over all paths: if one of those registrations was taken from us since, it is missed (ls_fence_check()). */
void ls_fence_count_all(struct lockspace *ls, ls_runner *run);
/* Reads the keys into 'keys' (room for LUN_PR_KEYS_MAX); returns their number.  -EOVERFLOW: there are more. */
int ls_fence_keys(struct lockspace *ls, uint64_t *keys, ls_runner *run) BOT_CHECK_RESULT;
/* Logs which keys are registered that are not of this volume. */
void ls_fence_warn_of_strangers(struct lockspace *ls);
/* 1 if a key of a life that is over is registered, beside our own, and stays; 0 if not; or why that cannot be found out. */
int ls_fence_left_over(struct lockspace *ls) BOT_CHECK_RESULT;
/* Whether 'key' is what our own nexus is registered with, over any path; also if none of them can tell. */
bool ls_fence_is_here(struct lockspace *ls, uint64_t key) BOT_CHECK_RESULT;
/* For a host whose kernel is one nexus for all its programs: whether the key of a life in 'states' (those of them that are 'valid') is registered
 * there that has to stay, and would be overwritten by ours.  fsck.botella is another host to the volume, and may have been killed. */
bool ls_fence_takes_place(struct lockspace *ls, const struct slot_state *states, const bool *valid) BOT_CHECK_RESULT;
/* 1 if 'key' is of a life that is over, not our own; 0 if not; 'if_damaged' if its STATE is lost; or why that cannot be found out. */
int ls_fence_is_over(struct lockspace *ls, uint64_t key, bool if_damaged) BOT_CHECK_RESULT;
/* Before the host of 'victim' is fenced, if what it has on its way is not ended: remembers it, on the LUN too. */
int ls_fence_remember(struct lockspace *ls, const struct slot_state *victim) BOT_CHECK_RESULT;
/* Before the slot of 'victim' is taken: what it had to remember is ours to remember. */
int ls_fence_inherit(struct lockspace *ls, const struct slot_state *victim) BOT_CHECK_RESULT;
/* For the recovery thread, with the mutex: whether all whom we had to remember have joined again, and our STATE still says otherwise. */
bool ls_fence_is_forgotten(const struct lockspace *ls);
/* Whether our registrations must stay at the array when we leave. */
bool ls_fence_outlives(struct lockspace *ls) BOT_CHECK_RESULT;
/* Removes a key whose owner is nobody: there are no commands of it to be ended, and nobody else's are touched. */
int ls_fence_forget(struct lockspace *ls, uint64_t key, ls_runner *run) BOT_CHECK_RESULT;
/* Unregisters and registers each queue in turn, and reserves.  When LIO removes a registration it takes all sessions with that initiator
 * name for unregistered, until one registers that was not. */
int ls_fence_register_anew(struct lockspace *ls) BOT_CHECK_RESULT;
/* For who joins, once it is registered: removes the idle key (idle.h), if there is one. */
int ls_fence_end_idle(struct lockspace *ls) BOT_CHECK_RESULT;
/* Unregisters; but of type 5 a reservation that is ours stays until another member takes it over, if there is one.  The last member may
 * leave the idle key. */
int ls_fence_leave(struct lockspace *ls) BOT_CHECK_RESULT;
/* Reads the reservation. */
int ls_fence_holder(struct lockspace *ls, bool *ret_held, enum lun_pr_type *ret_type, uint64_t *ret_key) BOT_CHECK_RESULT;
/* Without 'abort', the victim's sessions have been ended.  With it, ls_drain() must follow unless lock_abort_suffices(). */
int ls_fence_preempt(struct lockspace *ls, uint64_t victim, bool abort) BOT_CHECK_RESULT;
/* Ends the sessions of the host of 'victim' at the array, where the backend can; else -EOPNOTSUPP. */
int ls_fence_expel(struct lockspace *ls, const struct slot_state *victim) BOT_CHECK_RESULT;
/* drain.c: waits until no command is left of the hosts that have no key now. */
int ls_drain(struct lockspace *ls) BOT_CHECK_RESULT;
/* The same wait, for a caller that has other work and looks every LS_DRAIN_POLL_MS. */
#define LS_DRAIN_POLL_MS 20
struct ls_drain {
    uint64_t until_ns, observed_ns;
};
struct ls_drain ls_drain_begin(struct lockspace *ls);
bool ls_drain_is_over(struct lockspace *ls, const struct ls_drain *drain);
/* 0, or an error if our key may be gone: then nothing must be compared and written. */
int ls_fence_look(struct lockspace *ls) BOT_CHECK_RESULT;
/* Removes what else may let this host write: all keys of our slot but our own, that with which we joined, and, if others cannot end our sessions,
 * those of lives that are over. */
int ls_fence_clean(struct lockspace *ls) BOT_CHECK_RESULT;
/* If it had to: ends what our last daemon may still have under way there, as when another host is fenced. */
int ls_drain_predecessor(struct lockspace *ls) BOT_CHECK_RESULT;
/* What the round's keys and reservation mean: puts right what can be, loses what cannot.  'resets': as it was before the round. */
void ls_fence_check(struct lockspace *ls, const struct lun_pr *keys, const struct lun_pr *reservation, uint32_t resets);
/* For the beat thread: 0 if our STATE says that nobody has recovered us, BOT_EFENCED if somebody has, or why it cannot be read. */
int ls_fence_look_at_state(struct lockspace *ls) BOT_CHECK_RESULT;
/* For who writes our BEAT, which the guard does not see: whether it may, after an attempt to register again. */
bool ls_fence_may_beat(struct lockspace *ls) BOT_CHECK_RESULT;
/* Whether a reset was seen that may be why our key is not registered; the beat thread finds out. */
bool ls_fence_was_reset(const struct lockspace *ls);
/* The same, or one may have passed unheard. */
bool ls_fence_may_be_reset(const struct lockspace *ls);

/* --- paths.c ------------------------------------------------------------------------------------------------------ */

/* From any thread: a path was lost, is back, or was removed. */
void ls_path_event(struct lockspace *ls, unsigned which, enum lun_event event, unsigned path);
/* Paths of 'queue' came back: registers there, looks at our STATE, lets writes pass.  Those for heartbeats come first: what they tell must
 * come before other registrations (power.c). */
void ls_paths_look(struct lockspace *ls, const struct lun_queue *queue);
/* Whether a path of the heartbeat's queue is in use. */
bool ls_paths_can_beat(const struct lockspace *ls);

/* --- reach.c ------------------------------------------------------------------------------------------------------ */

/* Whether a host that lives and has one of 'states' reaches the LUN in another way than we: 0, BOT_EREFUSED with a sentence in 'why',
 * or an error of reading.  Takes a while if one of another way stands still: its token goes into 'still', and it is not looked
 * at again.  All arrays have LOCK_SLOTS_MAX items. */
int ls_reach_check(struct lockspace *ls, const struct slot_state *states, const bool *valid, uint64_t *still, char *why,
                   size_t why_size) BOT_CHECK_RESULT;
/* After a scan: yields to one of another way, if it is ours to yield. */
void ls_reach_look(struct lockspace *ls);

/* --- power.c ------------------------------------------------------------------------------------------------------ */

/* Whether a loss of the array's power can cost us writes, and be found out. */
bool ls_power_is_watched(const struct lockspace *ls);
/* Whether all resets seen so far have been looked at. */
bool ls_power_is_checked(const struct lockspace *ls);
/* The same, nothing is doubted, and other hosts know what we know. */
bool ls_power_is_settled(const struct lockspace *ls);
/* Whether a reset of the array may pass unheard: a device of the kernel. */
bool ls_power_is_silent(const struct lockspace *ls);
/* A look at what the array knows begins, and gets a number; it has ended, and what it found is known.  A flush that had ended when look n
 * began is good once one from n on has ended. */
uint64_t ls_power_look_begins(struct lockspace *ls);
void ls_power_look_ends(struct lockspace *ls, uint64_t look);
/* How often the power was lost, and PRGENERATION since. */
struct slot_power ls_power_known(const struct lockspace *ls);
/* Whether the power was not lost since 'known', as PRGENERATION and the BEATs say that were read after it, in this order. */
bool ls_power_stands(const struct lockspace *ls, struct slot_power known, uint32_t generation, const uint8_t *beats);
/* What a flush will cover that is sent now, or later, once it is good; for ls_power_flushed(). */
uint64_t ls_power_flush_covers(const struct lockspace *ls);
void ls_power_flushed(struct lockspace *ls, uint64_t covers);
/* For the beat thread: whether the array has lost its power, and what that costs.  'keys' as read by this round; NULL: it must look
 * anew.  0, or why that is not known, or not told to others, yet. */
int ls_power_look(struct lockspace *ls, const struct lun_pr *keys) BOT_CHECK_RESULT;
/* For the beat thread: tells others of a loss, if none has yet and we can. */
int ls_power_tell(struct lockspace *ls) BOT_CHECK_RESULT;
/* Before each command that makes PRGENERATION grow: 0 once all who have to know of a loss of power do; or why it must not be sent. */
int ls_power_before_key(struct lockspace *ls, ls_runner *run) BOT_CHECK_RESULT;
/* A command has an unknown outcome: the array may have been restarted. */
void ls_power_doubt(struct lockspace *ls);
/* From any thread: the array has lost something that it had confirmed and nobody had flushed, though it has kept its power. */
void ls_power_writes_lost(struct lockspace *ls);
/* Our BEAT is older than the array had confirmed, as after a loss of its cache. */
void ls_power_forgotten(struct lockspace *ls);
/* For who joins, once it is registered: whether the array has kept its power since the last BEAT in 'slot', which was ours. */
bool ls_power_outlasted(const struct lockspace *ls, uint16_t slot);
/* We are registered, have a slot and write nothing yet: from here on a loss of power can be told from the number in our BEAT. */
int ls_power_begin(struct lockspace *ls, ls_runner *run) BOT_CHECK_RESULT;

/* --- proof.c ------------------------------------------------------------------------------------------------------ */

struct proof;
int proof_open(struct lockspace *ls, struct proof **ret_proof) BOT_CHECK_RESULT;
/* Waits for the one that is under way; NULL is fine. */
void proof_close(struct proof *proof);
/* Has it proven that the power is there after this call; then guard_flushes_checked() is called.  From any thread. */
void proof_want(struct proof *proof);
/* The same, and waits: 0, or the power may have been lost before. */
int proof_wait(struct proof *proof) BOT_CHECK_RESULT;

/* --- caw_watch.c -------------------------------------------------------------------------------------------------- */

/* Something has happened that may have cost the array the atomicity of its compare-and-writes: the recovery thread tries it. */
void ls_caw_doubt(struct lockspace *ls);
/* The array may have been restarted. */
void ls_caw_array_back(struct lockspace *ls);
/* 0, or BOT_ECAW: it is known to be broken. */
int ls_caw_usable(const struct lockspace *ls) BOT_CHECK_RESULT;
/* Whether it is doubted, or being tried; on the recovery thread. */
bool ls_caw_is_open(const struct lockspace *ls);
/* Tries it, if it is doubted; 'in_passing': only a part, to be called again; on the recovery thread.  0, BOT_ECAW, or an error: not found out,
 * still doubted. */
int ls_caw_look(struct lockspace *ls, bool in_passing) BOT_CHECK_RESULT;

/* --- stray.c ------------------------------------------------------------------------------------------------------ */

/* Whether the array can be made to refuse a write that was lost with a path. */
bool ls_stray_can_shut_out(const struct lockspace *ls);
/* Whether a write whose outcome is unknown, and for which somebody waits since 'since_ns', is to be kept and sent again. */
bool ls_stray_is_kept(const struct lockspace *ls, uint64_t since_ns);
/* What is left of the time for which it may be kept; 0: it ends as unknown. */
uint64_t ls_stray_left_ms(const struct lockspace *ls, uint64_t since_ns);
/* For the beat thread, in each round whose keys were read: stops all writes if something may land still. */
void ls_stray_look(struct lockspace *ls);
/* With no write under way, and before our key is registered again: takes it from all paths that are away, if there are strays.  0, or it is to
 * be tried again. */
int ls_stray_shut_out(struct lockspace *ls) BOT_CHECK_RESULT;
/* All that was done, and our slot is still ours. */
void ls_stray_are_out(struct lockspace *ls);

/* --- reserve6.c --------------------------------------------------------------------------------------------------- */

int ls_reserve6_caw(struct lockspace *ls, uint64_t offset, const uint8_t *expected, const uint8_t *desired) BOT_CHECK_RESULT;

/* How long a holder may take before it is taken to hang: a change takes milliseconds, and we need our lease. */
uint64_t ls_reserve6_patience_ns(const struct lockspace *ls);
/* Ends the reservation of a holder that hangs; with ls->reserve6. */
int ls_reserve6_break(struct lockspace *ls, struct lun_queue *queue, ls_runner *run) BOT_CHECK_RESULT;

/* --- guard.c ------------------------------------------------------------------------------------------------------ */

int guard_open(struct lockspace *ls, struct lun_queue *lower, struct guard **ret_guard) BOT_CHECK_RESULT;
struct lun_queue *guard_queue(struct guard *guard);
/* Waits for what is in flight.  The lower queue stays open. */
void guard_close(struct guard *guard);
/* Lets nothing down until guard_resume(), and waits until nothing is in flight (at most 'timeout_ms': then -ETIMEDOUT, and
 * nothing is held). */
int guard_hold(struct guard *guard, uint64_t timeout_ms) BOT_CHECK_RESULT;
/* The same, and does not wait for compare-and-writes: one may wait for just the path that is to be registered, and changes nothing if it comes
 * late. */
int guard_hold_kernel(struct guard *guard, uint64_t timeout_ms) BOT_CHECK_RESULT;
void guard_resume(struct guard *guard);
/* A suspension has ended. */
void guard_wake(struct guard *guard);
/* Sends again what failed in an outage that is over; reports other failures. */
void guard_retry_failed(struct guard *guard);
/* If new logins have ended all in-doubt writes, they are due to be sent again, also those that wait for the array to drain. */
void guard_settle_strays(struct guard *guard);
/* Lets nothing down from now on until guard_resume(), without waiting. */
void guard_stop(struct guard *guard);
/* Whether nothing that changes something is in flight. */
bool guard_is_idle(struct guard *guard);
/* Whether a write is kept that may land still.  If 'age_ns' is not 0, it must have timed out that long ago, or be new and early. */
bool guard_has_strays(struct guard *guard, uint64_t age_ns);
/* None of these lands any more from 'at_ns' on; or nobody can find out, and they end with 'error'.  Those that were given up before
 * their time-out stay for another try instead.  Returns the number of the others. */
unsigned guard_end_strays(struct guard *guard, uint64_t at_ns, int error);
/* For the beat thread, in each round: sends those again that can not land any more, and ends those that nobody waits for any longer; all if our
 * rights are lost, or we leave. */
void guard_send_strays(struct guard *guard);
/* A write that nobody waits for any more may land still (timeouts.h, 11). */
void guard_may_land(struct guard *guard);
/* Until when one may. */
uint64_t guard_lands_until_ns(const struct guard *guard);
/* For who has flushed without the guard: 0, or the power may have been lost before that, unheard. */
int guard_prove(struct guard *guard) BOT_CHECK_RESULT;
/* Ends the flushes that were kept until resets had been looked at, if they are, or our rights are lost. */
void guard_flushes_checked(struct guard *guard);

#endif
