/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Raising a volume from fencing by time to fencing by persistent reservations. */
#ifndef BOTELLA_VMFS_VOLUME_REFENCE_H
#define BOTELLA_VMFS_VOLUME_REFENCE_H

#include "vmfs/core.h"

struct lun_verdict;

/* Whether the LUN holds a usable volume whose slots are all free.  BOT_EREFUSED if a host has not
 * unmounted it; errors of vmfs_super_read().  'why' as in lun_open(). */
int vmfs_refence_check(struct lun_queue *queue, struct vmfs_super *ret_super, char *why,
                       size_t why_size) BOT_CHECK_RESULT;

/* Records the methods that the probe has 'found' in the superblock, and changes nothing else.
 * Returns 1 if it did, and 0 if the volume already fences by reservations.  BOT_EREFUSED if the
 * LUN cannot; errors of vmfs_refence_check(). */
int vmfs_refence(struct lun_queue *queue, const struct lun_verdict *found, char *why,
                 size_t why_size) BOT_CHECK_RESULT;

#endif
