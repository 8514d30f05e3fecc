/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * All time-outs of lock/, and why they are safe.
 *
 * They are fixed by mkfs, stand in the superblock, and are the same for every host of a volume.
 *
 *      B  beat_interval   from the start of one renewal (write of our BEAT) to the start of the next
 *      S  suspect         a BEAT that stood still for so long is late
 *      L  lease           a host writes until (start of its last good renewal) + L, not longer
 *      D  dead            a BEAT that stood still for so long belongs to a host that writes no more: L + L/8 + B
 *      G  gap             an observer that saw nothing for so long starts counting anew: S/2
 *      W  fence_wait      after fencing, until the last write that was under way can no longer land
 *      T  beat time-out   of one I/O of the heartbeat: L/4
 *
 *                    B      S       L        D       G      late after          dead after (network not asked)
 *      fast       250 ms   1 s     6 s     7.0 s   0.5 s    1.00 to 1.50 s       7.0 to  7.5 s
 *      safe       500 ms   3 s    16 s    18.5 s   1.5 s    3.00 to 4.00 s      18.5 to 19.5 s
 *
 *
 * 1. Nobody writes after its lease.
 *
 *      host     |--write BEAT n--|                     |--write BEAT n+1 ...hangs
 *               t0               t1                                            t0+L
 *               '-- lease counts from here -------------------------------------'
 *
 *    The guard on the data queue reads the clock (CLOCK_BOOTTIME: it goes on while the machine sleeps) at every write and
 *    lets it through only before t0 + L.  t0 is taken before the renewal is submitted, so it is not later than the moment at
 *    which anybody could see the renewal.  A renewal whose end is reported after t0 + L comes too late: an observer
 *    may have read the BEAT just before it landed.  With fence = time the volume is lost then.  With fence = pr it is suspended
 *    until the host has confirmed its slot by compare-and-write (outage.c).
 *
 * 2. Who counts D has waited longer than L.
 *
 *      host        t0|--BEAT n--|             writes ...                 t0+L: silence
 *      observer            r0|--scan sees n--|r1                                   |          r1+D: dead
 *                                            '---- stood still, by the observer's own clock --'
 *
 *    The scan that sees n completes at r1, after the write of n began: r1 >= t0.  Each clock's rate is off by at most 1/64, as
 *    long as nobody turns it far (1/2000 with ntpd; nothing is ever compared between two hosts but the lengths of intervals).
 *    In real time the host writes until t0 + L * 65/64 at most, and the observer waits until r1 + D * 63/64 at least;
 *    D * 63/64 >= (L + L/8) * 63/64 = L * 1.107 > L * 1.016.  The rest of D (B and what is left of L/8: at least L * 0.09, so
 *    540 ms for `fast`) is for a write between the guard's look at the clock and the LUN.
 *
 *    chronyd turns the kernel's clocks by up to 1/12 when it has to catch up (maxslewrate).  If it does so on both hosts, in
 *    opposite directions, the host writes until t0 + L * 11/10 and the observer has waited for D * 11/12 only: less.  With fence =
 *    pr that does no harm: what is fenced then writes no more all the same, and lives to hear of it.  With fence = time W makes
 *    up for it (5).
 *
 *    What that does not cover: a host that is stopped (SIGSTOP, SMI) just between the guard's look at the clock and the first
 *    byte on the wire, for longer than that rest (with fence = time: and W), and whose write is sent when it goes on.  Nor a
 *    virtual machine that was paused: its clock may have stood still with it, and its lease looks good for up to L
 *    after it goes on.  With fence = pr the array refuses those writes, whenever they come.  With fence = time nothing does:
 *    such a volume keeps promise S1 only with a watchdog that resets a host which stood still (vmfs/mount/watchdog.h), and not
 *    between hosts that are virtual machines.
 *
 *    With fence = pr what reads show is bounded by this too, and by nothing else: a host that was stopped for longer than its
 *    lease and goes on serves reads until its guard looks at the clock, which is at the next one.  Its frozen guests may have
 *    been running elsewhere for a while; that they are mute on the network is the network lease's matter (8).
 *
 * 3. Who counts was awake and had a working LUN all the time.
 *
 *    If all hosts lose the LUN for a while, all BEATs stand still in every host's eyes when it comes back.  Therefore an
 *    observer whose own good scans are further apart than G, or one of whose renewals failed, starts counting at zero for
 *    everybody: it judges after S, or D, seconds of unbroken good I/O of its own.  G is shorter than S, so that one long gap
 *    can not make anybody late by itself; it is at least 1.5 B, so that one slow beat does not start it anew.
 *
 *    So that hiccups cannot postpone a recovery for ever, the observer also adds up the time for which it saw the same BEAT.  Each round
 *    with a good renewal and a good scan counts for its length, at most G; so the sum is never more than the real time, and 2 holds.  With a
 *    sum of D, S of unbroken good I/O suffice.  With D plus the grace time (6), none is needed.
 *
 *    Who wants to join, finds no slot free and looks whether anybody lives (lock/heir.c) adds up the same sum, to D + W.
 *
 * 4. A late host is fenced only on the network's word, or when it is dead.
 *
 *    S is for speed: 'late' AND 'silent on the network' (corosync or ping, through botellad) allows recovery.  With
 *    fence = pr this needs no time at all to be safe: the fence is the array refusing the victim's writes.  With fence = time
 *    the network's word is not taken; recovery begins at D.  S is at least 3 B: two beats may be lost.
 *
 *    A host sends a compare-and-write only within S/2 after its last good renewal, so that none is under way when it is fenced.
 *
 * 5. What was under way when the fence came down.
 *
 *    PREEMPT AND ABORT should end what the victim has in flight; some arrays return before it has ended (found with LIO, see
 *    docs/internals/lun.md).  Unless the victim's sessions were ended or the abort is shown to be enough (recover_step.h), the recoverer
 *    waits for LUN_DRAIN_MS of its own good I/O.  This assumes that an array completes a command within that time, or never.
 *
 *    With fence = time W counts from D and
 *    must be at least the longest I/O of a host: lun/ gives up (and closes the session, so that the target drops what it
 *    had queued) LOCK_IO_TIMEOUT_MS after it was given a request.  If the process has stalled or died, the kernel ends the connection
 *    by then.  With a clock that is turned by
 *    1/12 its last write ends at t0 + L * 11/10 + 5 s * 11/10; by one that is turned the other way D and W seem over after
 *    (D + W) * 11/12.  So W is at least 6 s + L/12: (L + L/8 + 6 s + L/12) * 11/12 = L * 1.107 + 5.5 s.  This believes that an
 *    array carries out no command of a session that was closed; on one that does W is too short, and no probe can tell.
 *
 * 6. How long a hiccup of the array may last.
 *
 *    Without a suspension a host survives an outage of its LUN of up to L - B - (duration of one renewal).  A renewal that hangs
 *    is given up after T = L/4, so that at least two more can be tried in time.  Data is tried for L with fence = pr, and for
 *    LOCK_IO_TIMEOUT_MS with fence = time (5); what fails in an outage is retried (guard_retry.c).
 *
 *    With fence = pr a longer outage suspends the volume.  After it a host spares the others that are not back yet for 3 L, at
 *    most LOCK_GRACE_MAX_MS.  That is for availability only: no promise depends on it.
 *
 * 7. How long guests wait.
 *
 *    Guests of other hosts that need a lock of the dead wait for D + W + replay at most: below LOCK_GUEST_PATIENCE_MS, as Windows
 *    guests crash after 70 s without their disk (Linux complains at 120 s).
 *
 * 8. How long guests are heard on the network (lock/netlease.h).
 *
 *      host        t0|--BEAT n--|  gate opens until t0 + S*15/16        stopped ...           goes on: mute
 *      observer         r0|--scan sees n--|r1                          r1+S: late, fences     |   guest runs elsewhere
 *
 *    Nobody fences before its own r1 + S (4), and r1 >= t0.  With rates that are off by 1/64 the gate is closed by t0 + S * 15/16 *
 *    65/64 = S * 0.952 at the latest, and the fence comes down at t0 + S * 63/64 = S * 0.984 at the soonest: 32 ms later for `fast`, 96 ms
 *    for `safe`, and the guest elsewhere needs some hundred more.  (Turned clocks, 1/12: what a fence and a start take is
 *    longer than what is lost.)  With fence = time it is L for both, as in 2.
 *
 *    Beats that are late for longer than that, on a LUN with much to do, are no reason to mute anybody: while mount.botella sees
 *    itself go on, without a stop of more than S/8, it keeps the gate open, by S/8 at a time, until the lease ends; not once a living
 *    host is silent on the network, as then that host may fence us at S.
 *
 *    What that does not cover, that is, for how long a guest may be heard here that runs elsewhere:
 *      - a host that is stopped just while its beats are late: S/8 after it was stopped, running or not;
 *      - one that is stopped between mount.botella's look at the clock and the kernel's (some 10 us in every beat): one call
 *        of nft's kernel part after it goes on, then mount.botella has looked again;
 *      - a machine that was suspended: until mount.botella has run, as the kernel's time-outs stand still meanwhile but the clock
 *        that it looks at does not; a virtual machine that was paused: what was left of S, or until the array has answered
 *        the first beat, as all its clocks stood still;
 *      - one that is cut off from the LUN and the other hosts, but not from the guests' network: until it has heard that the others
 *        are silent, which takes it as long as them (about S); if botellad is dead there, nobody hears it, and L is the end;
 *      - one that an administrator fences although it beats: until its next beat, B and an I/O.
 *
 * 9. For how long a win on one volume counts on the others (migrate/arbiter_step.h).
 *
 *      host, first volume     l|--scan: no life of the other--|             word to the other volumes counts until l + S*15/16
 *      the other                          j|--joins again--|r               r+S: the host stood still, the other fences it
 *
 *    A scan that does not show the other's new life read STATE before it was there, so l <= j, and the other sees the host's BEAT stand still
 *    for S of its own good I/O before it fences on the network's word.  As in 8 the word is over by l + S * 0.952, at whatever volume of
 *    the host and whoever stands still there, and the fence comes down at l + S * 0.984 at the soonest.
 *
 * 10. How long a write waits that was lost with a path (stray.c).
 *
 *      host       write |-- 1.7 s: path lost --|-- 2 s: no login --|-- preempt --|-- what the array had let in --|-- again
 *
 *    Or the preempt comes L/4 after the write's time-out of L, if no other path has answered or the array has refused the early one.
 *    Nothing below depends on when it comes.
 *    With fence = pr only.  From the preempt on the array refuses whatever comes over that path.  What it had let in before has ended if PREEMPT
 *    AND ABORT waits for it; or after fence_wait_ms; or, where that is not enough, after
 *    LOCK_DRAIN_MS.  This believes that an array has a write on its disks 15 s after it has let it in, or never.  They
 *    count from the preempt, as a write can get through in the last moment before it.  The whole is
 *    shorter than LOCK_GUEST_PATIENCE_MS, or the write ends as unknown.
 *
 * 11. How long locks stay here, and places are put to no other use, after a write whose outcome is unknown.
 *
 *      host       write |-- no answer: who wrote is told "unknown" --|-- W: no lock is released or granted --|-- release, grant
 *      array            '------------------------------------- lands at the latest --'
 *
 *    As in 5: what lun/ has given up lands within W or not at all.  With fence = pr most such writes are kept (10); after the rest
 *    LOCK_DRAIN_MS pass.  A block device also holds the completion of every write in doubt (lun/block/lost_step.h).
 *
 *    For this host it is the same: what it lost may land where something else is by then.  So meanwhile it frees nothing either
 *    (vmfs/space/freeq_apply.c), and the places of writes that were lost before anything on the LUN spoke of them are nobody's
 *    (vmfs/space/alloc.c).  An UNMAP counts as a write.
 */
#ifndef BOTELLA_LOCK_TIMEOUTS_H
#define BOTELLA_LOCK_TIMEOUTS_H

#include "lock/lockspace.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LOCK_IO_TIMEOUT_MS      5000    /* of a data I/O, on volumes fenced by time; lun/'s default */
#define LOCK_BEAT_MIN_MS        20
#define LOCK_BEAT_MAX_MS        5000
#define LOCK_LEASE_MAX_MS       45000
#define LOCK_GUEST_PATIENCE_MS  70000
#define LOCK_GRACE_MAX_MS       30000
#define LOCK_REPLAY_BUDGET_MS   5000    /* fencing and replay, with room to spare (target: 1 s) */
#ifndef LOCK_DRAIN_MS                   /* the simulator's arrays are faster */
#define LOCK_DRAIN_MS           LUN_DRAIN_MS    /* an array that lets nothing more in is through with what it had let in: see 10 */
#endif

enum lock_profile { LOCK_PROFILE_SAFE = 0, LOCK_PROFILE_FAST = 1 };

/* Reads "safe" or "fast".  Returns 0 or -EINVAL. */
int lock_profile_parse(const char *name, enum lock_profile *ret_profile);
const char *lock_profile_name(enum lock_profile profile);

/* "caw", "reserve6" or "intent". */
const char *lock_op_name(enum lock_op_kind lockop);

/* Fills in the times of 'geometry' (beat_interval_ms, suspect_ms, lease_ms and, if its fence is LOCK_FENCE_TIME and
 * fence_wait_ms is shorter than it must be, fence_wait_ms). */
void lock_times_fill(struct lock_geometry *geometry, enum lock_profile profile);

/* Checks that the times of 'geometry' keep the promises above, and the rest of it that it makes sense.  Returns 0, or
 * -EINVAL with a sentence for people in 'why'. */
int lock_geometry_check(const struct lock_geometry *geometry, char *why, size_t why_size) BOT_CHECK_RESULT;

/* The shortest W with fence = time. */
uint32_t lock_fence_wait_min_ms(const struct lock_geometry *geometry);

/* Whether a host's commands have ended when PREEMPT AND ABORT returns; and how long they take to end without that: see 5. */
bool lock_abort_suffices(const struct lock_geometry *geometry, const struct lun_info *info);
uint32_t lock_drain_ms(const struct lock_geometry *geometry, const struct lun_info *info);

/* How a host with this access to the LUN is usually fenced. */
struct lock_fencing {
    const char *method;     /* "sessions", "abort", "wait" or "time" */
    uint32_t wait_ms;
    uint32_t failover_ms;   /* from its last heartbeat until it is fenced, if it is silent on the network too */
    uint32_t dead_ms;       /* the same if it is not, or nothing reports that */
    char text[200];         /* all of that, for administrators */
};
struct lock_fencing lock_fencing_of(const struct lock_geometry *geometry, const struct lun *lun);

/* How long a write may land after its outcome was reported as unknown: see 11. */
uint32_t lock_landing_ms(const struct lock_geometry *geometry);

/* How long hosts are spared that have not come back after an outage: see 6. */
uint32_t lock_grace_ms(const struct lock_geometry *geometry);

/* D, G and T above. */
uint32_t lock_dead_ms(const struct lock_geometry *geometry);
uint32_t lock_gap_ms(const struct lock_geometry *geometry);
uint32_t lock_beat_timeout_ms(const struct lock_geometry *geometry);

#endif
