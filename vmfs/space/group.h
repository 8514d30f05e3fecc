/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Space: groups of clusters, and who allocates from them.
 *
 * A host allocates only from groups it owns: whose cluster lock it holds and keeps begun.  vmfs_alloc_*() (core.h) run inside
 * the open transaction and never wait for another host; a thread (freeq.c's) sees to it that there is enough to allocate from:
 * it begins new groups, takes those that nobody holds, asks other hosts last, and gives back what they want.
 *
 *      alloc.c      clusters; soft reservations of a MiB of the volume for a MiB of a file
 *      window.c     runs of MiB for files that grow
 *      chunk.c      metadata items: nodes and inodes
 *      group.c      which groups are ours; counters
 *      group_take.c getting more of them; beginning those that were never used
 *      changes.c    how hosts learn which groups have changed
 *      journal_place.c  room for the journal of a slot, before there is a journal
 */
#ifndef BOTELLA_VMFS_SPACE_GROUP_H
#define BOTELLA_VMFS_SPACE_GROUP_H

#include "vmfs/core.h"

/* Opens the volume's groups ('vol->groups'); locks, cache and journal are open.  Takes nothing yet. */
int vmfs_groups_open(struct vmfs_volume *vol) BOT_CHECK_RESULT;
/* Gives all groups back to vlock.c (which releases their locks when it closes); frees.  No transaction may be open, and
 * vmfs_freeq_close() comes before.  NULL is fine. */
void vmfs_groups_close(struct vmfs_volume *vol);

/* The volume has become larger, or more of its groups may be begun, as 'super' says: from now on we know them, and its features
 * ('vol->super'), also before vmfs_groups_open().
 * What is smaller than what we know is an older superblock: nothing changes.  One call at a time. */
int vmfs_groups_follow(struct vmfs_volume *vol, const struct vmfs_super *super) BOT_CHECK_RESULT;

/* Keeps this host from beginning groups until vmfs_groups_resume(), and says how many are begun.  The volume's 'lock' is begun for WRITE. */
int vmfs_groups_pause(struct vmfs_volume *vol, struct vmfs_lock *lock, uint64_t *ret_begun) BOT_CHECK_RESULT;
void vmfs_groups_resume(struct vmfs_volume *vol);

/* For lockspace_ops.wanted, beside vmfs_locks_wanted(): another host wants the lock at 'address'.  If it is a group of ours the
 * thread gives it up soon.  Any address will do.  Does not block. */
void vmfs_groups_wanted(struct vmfs_volume *vol, uint64_t address);

/*
 * After an allocation has failed with -ENOSPC and its transaction is aborted: waits until the thread has tried everything
 * (freed what waits to be freed, taken groups, asked other hosts), up to 5 s as long as any host is freeing something.
 * 0: try again; -ENOSPC: the volume is full.
 * No transaction and no lock of a group may be begun by the caller; other cluster locks may.
 */
int vmfs_space_wait(struct vmfs_volume *vol) BOT_CHECK_RESULT;
/* If that allocation has lacked only a mirror for its metadata, waits until the thread has got room in a mirror area, or has found that
 * there is none.  Returns whether that was so: then try again. */
bool vmfs_space_await_mirror(struct vmfs_volume *vol);
/* One round of vmfs_space_wait(), without waiting for what is being freed: whether to try again. */
bool vmfs_space_look(struct vmfs_volume *vol);

/* Counters for statfs: of the whole volume, as far as this host knows; other hosts' groups are looked at without locking. */
struct vmfs_space {
    uint64_t clusters, clusters_free;
    uint64_t clusters_for_data;     /* of those free: the last ones are for metadata, records and small files */
    uint64_t clusters_for_small;    /* the same with those for small files */
    uint64_t inodes_free;           /* places that exist; more are made from clusters */
    uint64_t inodes_used;           /* 0 on a volume from before VMFS_INCOMPAT_INODE_COUNT */
    uint64_t groups, groups_begun, groups_owned;
};
int vmfs_groups_space(struct vmfs_volume *vol, struct vmfs_space *ret_space) BOT_CHECK_RESULT;
/* Tells all hosts which groups this one has changed, if that is due or 'now'.  Outside of transactions. */
int vmfs_groups_announce(struct vmfs_volume *vol, bool now) BOT_CHECK_RESULT;
/* Reads the groups that hosts have announced or begun since the last call. */
int vmfs_groups_refresh(struct vmfs_volume *vol) BOT_CHECK_RESULT;

/*
 * Finds room for this host's journal (super.journal_bytes, in one group) and notes it in our STATE; for a slot that has
 * none.  Called when the lockspace is joined and before locks, cache and journal are opened: uses 'vol->ls', 'vol->queue' and
 * 'vol->super' only.  '*ret_offset' in bytes.  A crash at any write is completed by vmfs_journal_place_finish().
 */
int vmfs_journal_place(struct vmfs_volume *vol, uint64_t *ret_offset) BOT_CHECK_RESULT;
/* -ENOSPC if that would find no room.  Only reads, and uses 'vol->queue' and 'vol->super' only. */
int vmfs_journal_check_room(struct vmfs_volume *vol) BOT_CHECK_RESULT;
/*
 * Completes what a host that died in vmfs_journal_place() has left: its STATE names the journal but the clusters may not be
 * marked yet.  Called for a dead host after its journal is replayed, before its slot is freed; and for our own slot when its
 * life is taken over.  Idempotent.  'offset' 0: it has none, but may have been beginning a group.
 */
int vmfs_journal_place_finish(struct vmfs_volume *vol, struct lock_host host, uint64_t offset, uint64_t bytes)
    BOT_CHECK_RESULT;

/* Whether this thread's last allocation may use the reserve, and failed only because other hosts have that. */
bool vmfs_space_is_elsewhere(struct vmfs_volume *vol);

#endif
