/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Chains of VMFS_BLOCK_LIST blocks: the dead lists of an inode and its snapshots, and the free queue of a slot.
 *
 * A list is reached through a reference (head, tail, entries) that lies in some other block, its holder.  Entries are
 * appended at the tail and taken from the head; all changes are part of the open transaction, so a crash leaves the
 * list whole.
 *
 * Thread rules: as for what the list belongs to (inode: 'map' held exclusively; slot: the transaction alone).
 */
#ifndef BOTELLA_VMFS_SPACE_LIST_H
#define BOTELLA_VMFS_SPACE_LIST_H

#include "vmfs/core.h"

struct vmfs_list {
    struct vmfs_volume *vol;
    struct vmfs_lock *lock;     /* that protects the list's blocks; NULL: the slot's own */
    uint64_t owner;             /* of the list's blocks: inode number, or slot */
    struct vmfs_buf *holder;    /* block with the reference ... */
    size_t offset;              /* ... at this byte: three __le64, head, tail, entries (struct vmfs_disk_list_ref) */
    bool keep_last;             /* the last block stays when empty (a free queue must not free into itself) */
};

/* The reference, in the holder's memory. */
static inline struct vmfs_disk_list_ref *
vmfs_list_ref(const struct vmfs_list *list)
{
    return (struct vmfs_disk_list_ref *)(void *)(list->holder->data + list->offset);
}

/* Gets the block after 'block' of a chain, or its first with 'block' NULL ('*ret_buf' NULL at the end). */
int vmfs_list_next(const struct vmfs_list *list, const struct vmfs_buf *block, struct vmfs_buf **ret_buf)
    BOT_CHECK_RESULT;

/*
 * Appends 'run'; a run of clusters beside those of the last entry (same birth) makes that one longer.  Takes a new
 * block by vmfs_alloc_node() when the last is full, and changes at most four blocks.  -ENOSPC.
 */
int vmfs_list_append(struct vmfs_tx *tx, const struct vmfs_list *list, const struct vmfs_disk_run *run)
    BOT_CHECK_RESULT;

/* Takes the first 'count' entries away, which must all be in the first block; frees that block by vmfs_free_node()
 * if it holds no more. */
int vmfs_list_pop(struct vmfs_tx *tx, const struct vmfs_list *list, uint32_t count) BOT_CHECK_RESULT;

/*
 * Takes the first block out of 'from', drops those of its entries for which 'keep'(arg, run) returns 0, and puts the
 * others (1) in front of 'to', another list of the same owner.  Allocates nothing, whatever the lists hold.  -ENOENT if
 * 'from' is empty; a negative result of 'keep' is returned.
 */
int vmfs_list_sift(struct vmfs_tx *tx, const struct vmfs_list *from, const struct vmfs_list *to,
                   int (*keep)(void *arg, const struct vmfs_disk_run *run), void *arg) BOT_CHECK_RESULT;

#endif
