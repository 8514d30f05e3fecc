/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A copy of a volume that the array has made (or `cp`) becomes a volume of its own, which can be mounted beside its original.
 */
#ifndef BOTELLA_VMFS_VOLUME_RESIGN_H
#define BOTELLA_VMFS_VOLUME_RESIGN_H

#include "vmfs/core.h"

/* Host id that the LUN must have been opened with. */
#define VMFS_RESIGN_HOST_ID "00000000-0000-4000-8000-0000000066ab"

struct vmfs_resign_options {
    const char *label;          /* NULL: the old one with the first digits of the new UUID behind it */
    const char *by;             /* who has stopped the guests, as their run records shall say; at most VMFS_GUEST_BY_MAX bytes */
    /*
     * Says what the guest.conf of 'guest' shall be, which is 'text' now: '*ret_text' (malloc()ed) with a UUID of its own, which goes
     * into 'ret_uuid', too.  NULL there: it stays as it is.  Returns 0 or a negative error, with which all ends.
     */
    int (*renew)(void *arg, const char *guest, const char *text, char **ret_text, uint8_t ret_uuid[16]);
    /* If not NULL: called likewise for each guest once all have their UUIDs, for its references to the others. */
    int (*relink)(void *arg, const char *text, char **ret_text);
    void *arg;
};

/* -ENOSPC if vmfs_resign() would find no room for its journal.  Changes nothing. */
int vmfs_resign_check_room(struct lun_queue *queue, const struct vmfs_super *super) BOT_CHECK_RESULT;

/*
 * Gives the volume on 'lun' a new UUID, a label and the identity of this LUN; replays the journals of the hosts that were alive when the
 * copy was made; and makes its guests others than those of the original: with UUIDs of their own, running nowhere, wanted by nobody.
 * Nobody may use it: vmfs_inuse_look() tells.  May wait until leases have run out.
 *
 * If it fails, or dies, at any point, the volume cannot be mounted until it was done again.  'why': a sentence.
 */
int vmfs_resign(struct lun *lun, const struct vmfs_resign_options *options, struct vmfs_super *ret_super, char *why, size_t why_size)
    BOT_CHECK_RESULT;

/* Takes the copy for the volume, whose original is gone for good: only the identity of the LUN changes, and the label if 'label' is not NULL.
 * One that was begun to be made a volume of its own can no longer be that: BOT_EREFUSED. */
int vmfs_resign_same(struct lun *lun, const char *label, struct vmfs_super *ret_super, char *why, size_t why_size) BOT_CHECK_RESULT;

#endif
