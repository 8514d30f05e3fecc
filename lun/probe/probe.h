/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finding out what a LUN really does, by doing it: what arrays claim is often not so.  Three hosts (sessions with
 * ISIDs of their own) work against each other in a scratch area.  Two will do, but then nobody sees what a preempt does to a third:
 * on a block device with two paths, and on an array that refuses a third session or cannot tell it from the first.
 *
 *      1  nobody else is there: no registration, no reservation; else the probe refuses to go on
 *      2  compare-and-write: compares, writes, and never lets two win (hammered from all of them)
 *      3  persistent reservations, type 7, then type 5: registrants write, others do not; a preempt removes the victim's
 *         key and no other, twice in a row, and each host still has its own rights afterwards; a key that is registered stays
 *         when the session ends that registered it
 *      4  preempt and abort with the victim's writes in flight: does any land later?
 *      5  RESERVE(6): shuts out others, comes back, is broken by LUN RESET
 *      6  UNMAP: what it takes, what is read afterwards
 *      7  EXTENDED COPY under the reservation: copies in time, and not for a host that is not registered
 * A compare-and-write is never sent where it could meet a conflict (lun/iscsi/iscsi_guard.c).  Only keys made by the probe are
 * ever removed.  Takes 5 to 20 seconds; over a block device longer, if the array gives no answer to what it ends.
 */
#ifndef BOTELLA_LUN_PROBE_PROBE_H
#define BOTELLA_LUN_PROBE_PROBE_H

#include "lun/lun.h"

#define LUN_PROBE_SCRATCH_MIN (1u << 20)
#define LUN_PROBE_HOSTS       3
#define LUN_PROBE_HOSTS_MIN   2

enum lun_lockop { LUN_LOCKOP_NONE = 0, LUN_LOCKOP_CAW = 1, LUN_LOCKOP_RESERVE6 = 2, LUN_LOCKOP_INTENT = 3 };
enum lun_fence { LUN_FENCE_PR = 1, LUN_FENCE_TIME = 2 };

struct lun_verdict {
    enum lun_lockop lockop;         /* how locks are to be changed; NONE: the LUN is of no use */
    enum lun_fence fence;           /* how the dead are to be fenced */
    bool caw;                       /* there and atomic */
    bool reserve6;                  /* there and works */
    uint8_t pr_type;                /* enum lun_pr_type to use: 7 or 5; 0: reservations cannot fence here */
    bool registrations_end;         /* with the session that made them: that alone keeps them from fencing */
    bool preempt_abort;             /* PREEMPT AND ABORT is there */
    bool fence_needs_reset;         /* PREEMPT AND ABORT is not enough: a fence waits (struct lock_geometry) */
    uint32_t fence_wait_ms;         /* at least so long, also in releases that reset the LUN */
    bool aptpl;                     /* registrations are said to survive a loss of power */
    bool one_host;                  /* NVMe: no fence was tried */
    bool xcopy;                     /* EXTENDED COPY may be used */
    bool unmap;                     /* works */
    bool zero_after_unmap;          /* reads gave zeros */
    uint32_t unmap_granule_bytes;   /* least that is really freed; 0: not found */
    unsigned late_writes;           /* blocks that landed after PREEMPT AND ABORT had returned */
    char reasons[1800];             /* a line for each finding */
};

struct lun_probe_options {
    uint64_t offset, length;        /* scratch area, at least LUN_PROBE_SCRATCH_MIN, aligned to 4096; its content is lost */
    unsigned fence_rounds;          /* preempts with writes in flight for each case; 0: 6 */
    void (*progress)(void *arg, const char *step);  /* may be NULL */
    void *arg;
    bool no_xcopy;                  /* leave step 7 out */
};

/*
 * Probes 'source'.  'options' as for lun_open().  The hosts of the probe log in as NAME, NAME:beat and again NAME (lun/initiator.h).
 * Errors: of lun_open(); BOT_EREFUSED with the reason in 'why' if the LUN is in use; -EINVAL (scratch area); -EIO and others if
 * it breaks down under the probe.  What the LUN cannot do is no error but in the verdict; but only the array's answer counts as
 * that, never a timeout or an I/O error.
 */
int lun_probe(const char *source, const struct lun_options *options, const struct lun_probe_options *probe,
              struct lun_verdict *ret_verdict, char *why, size_t why_size) BOT_CHECK_RESULT;

/* The same on 'luns' that are open already, each as another host; the last may be NULL.  A namespace needs only the first. */
int lun_probe_luns(struct lun *luns[LUN_PROBE_HOSTS], const struct lun_probe_options *probe,
                   struct lun_verdict *ret_verdict, char *why, size_t why_size) BOT_CHECK_RESULT;

#endif
