/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Transactions beyond core.h. */
#ifndef BOTELLA_VMFS_META_TX_H
#define BOTELLA_VMFS_META_TX_H

#include "vmfs/core.h"

/* How many more blocks 'tx' may change: for work that goes on as far as one transaction reaches. */
unsigned vmfs_tx_room(const struct vmfs_tx *tx);

/* 'tx' does what this thread was asked for, and that may be done but once: vmfs_note_change() tells of it. */
void vmfs_tx_once(struct vmfs_tx *tx);

/* The volume's one transaction; for journal.c. */
int vmfs_tx_alloc(struct vmfs_volume *vol, struct vmfs_tx **ret_tx) BOT_CHECK_RESULT;
void vmfs_tx_free(struct vmfs_tx *tx);
struct vmfs_tx *vmfs_journal_tx(struct vmfs_volume *vol);

#endif
