/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A host of its own for the time of a repair: where hosts died, or the LUN is reserved, only who has joined the volume may write.
 */
#ifndef BOTELLA_VMFS_FSCK_FSCK_RECOVER_H
#define BOTELLA_VMFS_FSCK_FSCK_RECOVER_H

#include "vmfs/core.h"

/* Its host ID where no iSCSI login depends on that. */
#define FSCK_HOST_ID "00000000-0000-4000-8000-0000000066aa"

struct fsck_host {
    const char *name, *id;      /* set by the caller: the host that the LUN was opened as; NULL: "fsck" and FSCK_HOST_ID */
    struct vmfs_super super;
    struct lockspace *ls;       /* NULL: it was not necessary to join */
    bool leave_out;             /* set by the caller: journals that are damaged are left out, not an error */
    uint64_t left_out;          /* bit n: that of slot n was */
    bool cut_short;             /* one was replayed up to where it is damaged */
    uint64_t lost_journals;     /* bit n: changes in that of slot n may be lost */
    bool locked_out;            /* the LUN is reserved, and no STATE is left by which to join */
    char why[512];              /* a sentence when something went wrong */
};

/*
 * If a slot of the volume on 'lun' is not free, or the LUN is reserved: joins, fences dead hosts and replays their journals, as any
 * host that has it mounted would.  'host' is zero but for what the caller sets.  -EBUSY: a host is alive; BOT_ECORRUPT, BOT_EMEDIUM: a journal is
 * damaged. A volume without a usable superblock is left to the repair: 0.
 */
int fsck_host_join(struct fsck_host *host, struct lun *lun, struct lun_queue *queue) BOT_CHECK_RESULT;
/* Before the first write: a host that is 'locked_out' removes the reservation, and the keys of the hosts that have gone silent. */
int fsck_host_admit(struct fsck_host *host, struct lun_queue *queue) BOT_CHECK_RESULT;
void fsck_host_leave(struct fsck_host *host);

#endif
