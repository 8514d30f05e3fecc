/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Recovering a host whose journal has lost commits, without a repair.
 *
 * The blocks under its locks may be from different moments.  A file can then point to space that
 * looks free, and the slot's free queue can name space that is in use.  Neither may harm another
 * file, so that space is leaked until fsck.botella runs:
 *
 *      its groups      count as full; so do their items that hold a valid block
 *      its slot root   forgets the free queue, the orphans and the reserve
 *      its files       are put in doubt, and with them their guests
 */
#ifndef BOTELLA_VMFS_META_REPLAY_LOSS_H
#define BOTELLA_VMFS_META_REPLAY_LOSS_H

#include "vmfs/meta/journal_format.h"

/* Does that, durably, for the locks that 'dead' holds and 'changed' has; NULL: all of them.  Before
 * the journal is marked as replayed; may be repeated.  Errors: -ENOMEM, I/O. */
int replay_loss_contain(struct lun_queue *queue, const struct vmfs_super *super,
                        struct lock_host dead,
                        const struct journal_locks *changed) BOT_CHECK_RESULT;

#endif
