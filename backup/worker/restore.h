/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Creates a guest from a restore point.  It is built in a stage (hypervisor/files/guest_stage.h),
 * so a failure leaves nothing.
 *
 * A disk that was left out comes back empty; if it was a raw LUN or on another volume, it is taken
 * out of the definition, unless the guest keeps its identity.  All others go into its folder.
 */
#ifndef BOTELLA_BACKUP_WORKER_RESTORE_H
#define BOTELLA_BACKUP_WORKER_RESTORE_H

#include "backup/worker/job.h"

struct backup_restoration {
    struct backup_store *store;
    struct backup_point *point;
    const char *name;   /* NULL: the one it had */
    const char *volume; /* NULL: the one of the same label, else the only one of the zone */
    bool keep_identity; /* its UUID and MAC addresses */
    bool replace;       /* a stopped guest of that name is replaced (replace.h) */
    bool isolated;      /* without network, host devices, failover and automatic start */
    bool empty_disks;   /* the disks get their size, but no content */
    bool live;          /* the disks are left unfinished (unfinished.h), as far as they can be */
};

/* Returns the volume that the guest would go to, or NULL with job->why. */
const struct volume_ref *
backup_restore_volume(struct backup_job *job, const struct backup_restoration *how, int *ret_error);
/* 'report' gets guest, uuid, volume, point, session, time_ms, data_bytes and warnings. */
int backup_restore_guest(struct backup_job *job, const struct backup_restoration *how,
                         json_t *report) BOT_CHECK_RESULT;

/* ---- boot.c ---- */

/* Waits until the agent of 'guest' (the arguments that name it) responds, or its serial console
 * shows the argument "expect". */
int backup_await_boot(struct backup_job *job, json_t *guest, uint64_t timeout_ms,
                      const char **ret_sign) BOT_CHECK_RESULT;

/* Restores 'point' as a temporary guest without a network, starts it, waits until its agent
 * responds or its serial console shows a text, and deletes it.  'report' gets "boot". */
int backup_try_boot(struct backup_job *job, struct backup_store *store, struct backup_point *point,
                    json_t *report) BOT_CHECK_RESULT;

#endif
