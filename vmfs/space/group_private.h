/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What group.c, group_take.c, alloc.c, chunk.c, freeq.c and freeq_apply.c share.
 *
 * Who may touch what
 *   - the set of owned groups, their buffers and hints, and the reservations: whoever has the open transaction;
 *   - the set is changed with 'mutex' held as well, so that counters can be read under 'mutex' alone;
 *   - the table, 'seen_*', 'wanted' and the thread's flags: under 'mutex'.
 */
#ifndef BOTELLA_VMFS_SPACE_GROUP_PRIVATE_H
#define BOTELLA_VMFS_SPACE_GROUP_PRIVATE_H

#include "vmfs/format/bits.h"
#include "vmfs/core.h"
#include "vmfs/format/geometry.h"
#include "vmfs/space/group.h"

#include <sys/queue.h>

#define GROUPS_FLOOR_CLUSTERS   16u     /* of the owned groups, that data leaves alone: for metadata */
#define GROUPS_SMALL_PARTS      128u    /* this part of the volume is kept for small files, and as much again for records, ... */
#define GROUPS_SMALL_BYTES      (32ull * VMFS_MIB)      /* ... each up to this */
#define GROUPS_LOW_BYTES        (64ull * VMFS_MIB)      /* the thread gets more when owned groups have less */
#define GROUPS_PLENTY           4u      /* it releases groups when there is more than so many times that */
#define GROUPS_NODES_LOW        32u     /* it makes chunks when there are fewer items */
#define GROUPS_INODES_LOW       8u
#define GROUPS_RETRY_MS         1000u   /* a group that could not be taken is left alone for so long */
#define GROUPS_LEFT             4u      /* so many groups are left to other hosts unless there is nothing else */
#define GROUPS_ASK_MS           3000u   /* how long another host is asked for a group ... */
#define GROUPS_ASK_SLICE_MS     100u    /* ... and how often we look meanwhile what it wants of us */
#define GROUPS_OWNED_MAX        16u     /* beyond these, the fullest are released */
#define GROUPS_LOOK_MAX         4096u   /* groups read in one call */
#define GROUPS_COUNTERS         2048u   /* changes.c */

#define RESERVATION_SETS 256u
#define RESERVATION_WAYS 4u
#define WINDOWS          512u           /* a file that grows has two: the one that it fills, and the last */

/* A search of a group's bitmap that has failed is not repeated for every write (alloc.c). */
struct vmfs_miss {
    uint32_t skips;                     /* that are left */
    uint32_t left;                      /* vmfs_group_left() then */
};

struct vmfs_group {
    uint64_t number;
    _Atomic uint32_t bare_free[3];      /* by kind: free items in chunks without a mirror slot, as far as this host has met them */
    /* while owned: */
    _Atomic bool owned;                 /* changed by whoever has the transaction, under the mutex: each alone may look */
    struct vmfs_lock *lock;             /* begun for WRITE */
    struct vmfs_buf *bitmap, *summary, *chunkmap;
    uint8_t *mib_reserved;              /* bit per MiB: reserved for a MiB of a file */
    uint8_t *mib_in_window;             /* bit per MiB: window.h */
    _Atomic uint32_t window_mibs;       /* how many of those are set */
    uint8_t *promised;                  /* bit per cluster: alloc.c */
    _Atomic uint32_t promised_count;    /* the group stays ours until it is 0 */
    uint8_t *lost;                      /* bit per cluster: promised to nobody, but a write that was lost may land there */
    uint8_t *warm;                      /* bit per cluster: warm.h */
    uint32_t warm_count;
    uint32_t mib_hint;                  /* where the last wholly free MiB was */
    uint32_t cluster_hint;              /* ... and the last single cluster */
    struct vmfs_miss no_mib, no_unreserved;
    uint32_t chunk_hint[3];             /* by kind: where the last item was found */
    uint32_t unready_hint;              /* where the last place for an inode was found whose lock was not ready */
    TAILQ_ENTRY(vmfs_group) link;
    /* under the mutex: */
    bool wanted;                        /* by another host */
    bool damaged;                       /* cannot be used: fsck's */
    bool stale;                         /* a host has changed it since it was seen */
    bool seen;                          /* looked at without the lock: */
    bool seen_taken;                    /* a live host held it */
    bool seen_mirrored;                 /* VMFS_SUMMARY_MIRRORED */
    uint32_t seen_free, seen_inodes, seen_nodes, seen_chunks, seen_mirror_slots;
    uint64_t not_before_ms;             /* after a failed attempt to take it */
};

/* A MiB of the volume, for what a file has in one of its MiB. */
struct vmfs_reservation {
    uint64_t inode;                     /* 0: none */
    uint64_t mib;                       /* of the file */
    uint64_t base;                      /* its first cluster */
    uint64_t used;                      /* the clock when it was used last */
};

/* window.h.  The numbers are MiB. */
struct vmfs_window {
    struct vmfs_group *group;           /* an owned one; NULL: the entry is unused */
    uint64_t inode, file_mib;
    uint32_t group_mib, count;
    uint32_t length;                    /* what 'count' would be if there had been room */
    uint64_t used;                      /* the clock when it was used last */
};

/* What this host has changed and not yet announced. */
struct vmfs_group_changes {
    uint64_t clusters, since_ms;
    uint8_t counters[GROUPS_COUNTERS / 8];
};

struct vmfs_groups {
    struct vmfs_volume *vol;
    pthread_mutex_t mutex;
    pthread_mutex_t announcing;         /* changes.c; before a transaction */
    pthread_cond_t work;                /* for the thread: something to do */
    pthread_cond_t progress;            /* a round of the thread has ended */
    struct vmfs_group **table;          /* by number; made when first asked for */
    uint64_t usable;                    /* groups that may be begun: vmfs_groups_usable() */
    TAILQ_HEAD(vmfs_group_list, vmfs_group) owned;      /* the first is allocated from first */
    unsigned owned_count;
    _Atomic uint64_t small_clusters;    /* GROUPS_SMALL_PARTS */
    _Atomic uint64_t begun;             /* groups begun, as far as known */
    uint64_t cursor;                    /* where looking goes on */
    struct vmfs_group_changes changes;
    uint16_t sums[GROUPS_COUNTERS];     /* of all slots' change counters, as last read */
    bool kicked;                        /* the thread shall look what there is to do */
    bool hungry;                        /* somebody waits for space */
    uint64_t hungry_floor;              /* for more than so many clusters */
    uint64_t asked_ms;                  /* when another host last wanted a group of ours: it may be hungry */
    _Atomic unsigned ahead;             /* so many places for inodes shall be ready: places.c */
    _Atomic bool took_inode;            /* since that was last judged */
    bool active;                        /* something was allocated since the volume was opened */
    _Atomic bool lost;                  /* some group has such clusters */
    uint64_t twin_due_ms;               /* when the thread looks for a twin again; 0: never */
    pthread_mutex_t beginning;          /* of a group; the volume's lock keeps out only other hosts */
    bool head_lost;                     /* a write to one that was to be begun may still land; under 'beginning' */
    _Atomic bool lacks_mirrored[3];     /* by kind: the volume has no more items with a mirror */
    _Atomic bool wants_mirrored;        /* somebody needs one, so other hosts are asked */
    uint64_t refused_since_ms[3];       /* they have, and do not give them; the thread's */
    _Atomic uint64_t bare_taken;        /* counts the items that were allocated without a mirror */
    _Atomic uint64_t demand;            /* for warm clusters, in this period and in the last; warm.c */
    uint64_t last_demand, demand_ends_ms;
    uint64_t rounds;                    /* of the thread, while hungry */
    uint64_t clock;                     /* of the reservations */
    struct vmfs_reservation reservations[RESERVATION_SETS][RESERVATION_WAYS];
    struct vmfs_window windows[WINDOWS];
};

/* Counters of an owned group, in an open transaction or, while that goes on changing them, under the mutex. */
static inline uint32_t
vmfs_group_free(const struct vmfs_group *group)
{
    return le32toh(__atomic_load_n(&group->summary->summary->clusters_free, __ATOMIC_RELAXED));
}

/* The same without what is promised. */
static inline uint32_t
vmfs_group_left(const struct vmfs_group *group)
{
    uint32_t free_clusters = vmfs_group_free(group), promised = group->promised_count;
    return free_clusters > promised ? free_clusters - promised : 0;
}

static inline uint32_t
vmfs_group_items_free(const struct vmfs_group *group, uint32_t kind)
{
    const struct vmfs_disk_summary *summary = group->summary->summary;
    return le32toh(__atomic_load_n(kind == VMFS_CHUNK_INODES ? &summary->inode_items_free : &summary->node_items_free,
                                   __ATOMIC_RELAXED));
}

static inline uint32_t
vmfs_group_inode_chunks(const struct vmfs_group *group)
{
    return le32toh(__atomic_load_n(&group->summary->summary->inode_chunks, __ATOMIC_RELAXED));
}

/* How many more chunks can be mirrored in a group that has given out so many slots; without the feature, any number. */
static inline uint32_t
vmfs_mirror_room(const struct vmfs_super *super, uint32_t slots)
{
    return vmfs_feature_is_on(super, VMFS_INCOMPAT_MIRROR) ? super->mirror.area_clusters - 1 - slots : UINT32_MAX;
}

static inline uint32_t
vmfs_group_mirror_slots(const struct vmfs_group *group)
{
    return le32toh(__atomic_load_n(&group->summary->summary->mirror_slots, __ATOMIC_RELAXED));
}

/* With less room than this, a host looks for another group for its chunks. */
static inline uint32_t
vmfs_mirror_room_low(const struct vmfs_super *super)
{
    return vmfs_has_mirror(super) ? super->mirror.area_clusters / 4 : 0;
}

static inline bool
vmfs_group_is_mirrored(const struct vmfs_group *group)
{
    return le32toh(__atomic_load_n(&group->summary->summary->flags, __ATOMIC_RELAXED)) & VMFS_SUMMARY_MIRRORED;
}

/* Whether items of 'kind' may be allocated without a mirror.  That is better than a write or a deletion that fails. */
static inline bool
vmfs_groups_may_go_bare(const struct vmfs_groups *groups, uint32_t kind)
{
    return !vmfs_feature_is_on(&groups->vol->super, VMFS_INCOMPAT_MIRROR) || groups->lacks_mirrored[kind];
}

/* --- group.c --- */

/* Begins 'lock' for WRITE, asking other hosts for up to 'timeout_ms'; gives them what they want of us meanwhile, so that two
 * hosts that wait for each other get on.  For the thread, outside of transactions.  BOT_ELOCKED. */
int vmfs_group_ask_lock(struct vmfs_groups *groups, struct vmfs_lock *lock, uint64_t timeout_ms) BOT_CHECK_RESULT;
/* Ends the use for WRITE of a lock and drops the reference. */
void vmfs_group_end_lock(struct vmfs_volume *vol, struct vmfs_lock *lock);

/* The group in memory; NULL: no memory.  Takes the mutex. */
struct vmfs_group *vmfs_group_find(struct vmfs_groups *groups, uint64_t number);
/* The group 'number' (VMFS_GROUP_NONE: none) if it is one of ours, or NULL; in an open transaction.  Takes the mutex. */
struct vmfs_group *vmfs_group_if_owned(struct vmfs_groups *groups, uint64_t number);
/* Makes 'group', whose 'lock' (referenced) is begun for WRITE by the caller, one of ours; in an open transaction.  On an error
 * the lock stays the caller's.  BOT_ECHECKSUM and the like: 'damaged' is noted. */
int vmfs_group_own(struct vmfs_groups *groups, struct vmfs_group *group, struct vmfs_lock *lock) BOT_CHECK_RESULT;
/* Ends that; in an open transaction, which has not changed the group. */
void vmfs_group_disown(struct vmfs_groups *groups, struct vmfs_group *group);
/* Whether the blocks of a group, each valid by itself, fit together as far as who changes them relies on it: then the changed ones are
 * valid, too, and no chunk is given away as free space.  Under the group's lock, in an open transaction. */
bool vmfs_group_fits(const struct vmfs_super *super, const struct vmfs_disk_bitmap *bitmap, const struct vmfs_disk_summary *summary,
                     const struct vmfs_disk_bitmap *chunkmap);
/* Clusters that can be allocated from the owned groups; in an open transaction. */
uint64_t vmfs_groups_owned_free(const struct vmfs_groups *groups);
/* Items of chunks of 'kind' that may be allocated in the owned groups. */
uint64_t vmfs_groups_owned_items(const struct vmfs_groups *groups, uint32_t kind);
/* How many more mirrored chunks an owned group has room for, in its area and in its own clusters. */
uint32_t vmfs_group_chunk_room(const struct vmfs_groups *groups, const struct vmfs_group *group);
/* Whether an owned group other than 'except' (may be NULL) has enough of that; in an open transaction or under the mutex. */
bool vmfs_groups_have_chunk_room(const struct vmfs_groups *groups, const struct vmfs_group *except);
/* How many free items of 'kind' have a mirror, in a group that is owned or was seen; likewise. */
uint32_t vmfs_group_items_mirrored(const struct vmfs_group *group, uint32_t kind);
/* Whether the owned groups other than 'except' (may be NULL) have or can make enough of those for any transaction; likewise. */
bool vmfs_groups_can_mirror(const struct vmfs_groups *groups, uint32_t kind, const struct vmfs_group *except);
/* An allocation of this thread has failed for want of those: wakes the thread, and tells vmfs_space_await_mirror(). */
void vmfs_groups_want_mirrored(struct vmfs_groups *groups, uint32_t kind);
/* Wakes the thread; 'hungry': somebody has got -ENOSPC. */
void vmfs_groups_kick(struct vmfs_groups *groups, bool hungry);
/* How many clusters of the owned groups that use leaves alone. */
uint64_t vmfs_groups_floor(const struct vmfs_groups *groups, enum vmfs_use use);
/* An allocation of this thread has failed at 'floor': wakes the thread, and tells vmfs_space_wait() what to wait for. */
void vmfs_groups_starve(struct vmfs_groups *groups, uint64_t floor);
/* How many clusters the owned groups should have together. */
uint64_t vmfs_groups_low_clusters(const struct vmfs_groups *groups);
/* How many of their free clusters are in windows; in an open transaction or under the mutex. */
uint64_t vmfs_groups_window_clusters(const struct vmfs_groups *groups);
/* Whether the thread should get another group, because clusters are low or to have room for windows; likewise. */
bool vmfs_groups_want_more(const struct vmfs_groups *groups);
/* Releases groups as long as those that are left have plenty, or are too many; for the thread. */
int vmfs_groups_shed(struct vmfs_groups *groups) BOT_CHECK_RESULT;
/* Gives up the groups that other hosts want; for the thread. */
int vmfs_groups_give(struct vmfs_groups *groups) BOT_CHECK_RESULT;

/* How many groups are begun, as the LUN says without locking; the volume block may be a little old. */
int vmfs_groups_read_begun(struct vmfs_volume *vol, uint64_t *ret_begun) BOT_CHECK_RESULT;

/* --- changes.c --- */

/* Notes that 'clusters' of group 'number' were allocated or freed.  Takes the mutex. */
void vmfs_groups_changed(struct vmfs_groups *groups, uint64_t number, uint32_t clusters);

/* --- group_take.c --- */

/* Tries to own one more group with free clusters, without waiting for anybody; in an open transaction.  -ENOSPC: none. */
int vmfs_groups_try_more(struct vmfs_groups *groups) BOT_CHECK_RESULT;
/* The same for one that also has a mirror slot left. */
int vmfs_groups_try_slots(struct vmfs_groups *groups) BOT_CHECK_RESULT;
/* The same for one that has free items of 'kind'. */
int vmfs_groups_try_items(struct vmfs_groups *groups, uint32_t kind) BOT_CHECK_RESULT;
/* Gets groups if the owned ones are running out of mirrored items, or finds that none has any.  For the thread, outside of transactions. */
int vmfs_groups_stock_mirror(struct vmfs_groups *groups) BOT_CHECK_RESULT;
/* Whether there are enough groups that nobody holds for this host to take one more just because it would be nice. */
bool vmfs_groups_are_left(struct vmfs_groups *groups);
/* Gets one more group; 'ask' other hosts, too.  For the thread, outside of transactions.  -ENOSPC: there is none. */
int vmfs_groups_gain(struct vmfs_groups *groups, bool ask) BOT_CHECK_RESULT;
/* Begins the next group and owns it; likewise.  -EAGAIN: other hosts have begun some that were not known. */
int vmfs_groups_begin_new(struct vmfs_groups *groups) BOT_CHECK_RESULT;
/* Owns 'group' if no other host holds it; likewise.  1: it is full. */
int vmfs_groups_try_one(struct vmfs_groups *groups, struct vmfs_group *group) BOT_CHECK_RESULT;
/* Looks at up to 'count' groups without locking them, going round. */
int vmfs_groups_look(struct vmfs_groups *groups, unsigned count) BOT_CHECK_RESULT;
/* The same for groups whose counters are unknown, even if another thread is reading them; or 'stale'. */
int vmfs_groups_look_unseen(struct vmfs_groups *groups, unsigned count, bool stale) BOT_CHECK_RESULT;
/* Fills in the first cluster of group 'number' at 'to' (VMFS_GROUP_HEAD_BYTES, zeroed): lock place, bitmap, summary, chunk map of
 * a group that was never used. */
#define VMFS_GROUP_HEAD_BYTES (4u * VMFS_BLOCK_BYTES)
void vmfs_group_format(const struct vmfs_super *super, uint64_t number, uint8_t *to);
/* Makes that in 'head', and writes it and its mirror. */
int vmfs_group_write_new(struct lun_queue *queue, const struct vmfs_super *super, uint64_t number, uint8_t *head, bool fua)
    BOT_CHECK_RESULT;

/* --- alloc.c --- */

/* Sees to it that the owned groups have more clusters than 'use' leaves alone; in an open transaction.  -ENOSPC. */
int vmfs_groups_admit(struct vmfs_groups *groups, enum vmfs_use use) BOT_CHECK_RESULT;
/* Marks 'count' clusters from 'from' on (in the group) as used in 'tx'; BOT_ECORRUPT if one is already. */
int vmfs_group_mark(struct vmfs_tx *tx, struct vmfs_group *group, uint32_t from, uint32_t count) BOT_CHECK_RESULT;
/* Whether a MiB of the group is wholly free, not reserved, and in no window. */
bool vmfs_mib_is_unclaimed(const struct vmfs_groups *groups, const struct vmfs_group *group, uint32_t mib);
/* A free cluster of the group for a chunk: where a MiB is broken already, if possible.  0: none. */
uint32_t vmfs_group_find_chunk_place(const struct vmfs_groups *groups, const struct vmfs_group *group);
/* Lets go of the clusters of vmfs_alloc_lost() once nothing can land there any more; for the thread. */
int vmfs_groups_landed(struct vmfs_groups *groups) BOT_CHECK_RESULT;
/* Forgets the reservations and windows in 'group'. */
void vmfs_reservations_drop(struct vmfs_groups *groups, struct vmfs_group *group);

/* --- chunk.c --- */

/* Makes a chunk of 'kind' in an owned group, in 'tx'.  -ENOSPC. */
int vmfs_chunk_make(struct vmfs_tx *tx, struct vmfs_group *group, uint32_t kind) BOT_CHECK_RESULT;
/* The same in any owned group: in one that can mirror it, unless vmfs_groups_may_go_bare() and there is none. */
int vmfs_chunk_make_anywhere(struct vmfs_tx *tx, uint32_t kind) BOT_CHECK_RESULT;
/* Makes one of cluster 'from' (in the group), whose bit is already set. */
int vmfs_chunk_make_at(struct vmfs_tx *tx, struct vmfs_group *group, uint32_t from, uint32_t kind) BOT_CHECK_RESULT;

#endif
