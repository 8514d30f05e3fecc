/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Inside the filesystem: what its parts ask of each other.
 *
 *      fuse.c  ctl.c                     front ends: FUSE, control socket (mount.botella)
 *         |
 *      file.c  name.c  inode.c           operations on files and names          (vmfs/vmfs.h is their public face)
 *         |
 *      extents.c snap.c  dir.c           trees
 *         |
 *      group.c freeq.c                   allocation and freeing
 *         |
 *      vlock.c buf.c tx.c journal.c      cluster locks in memory, cached blocks, transactions, redo journal
 *         |
 *      super.c format.c                  superblock, checks of blocks
 *         |
 *      lock/  lun/
 *
 * Concurrency on one host
 *   - Every cluster lock in memory (struct vmfs_lock) is used through vmfs_lock_begin()/end(): an operation that has begun
 *     keeps the lock from being given to another host until it ends.  Operations that need several locks begin them in
 *     ascending address order (a lock is never waited for while a higher one is held).
 *   - An inode has a rwlock 'map' over its tree and fields.  Data I/O takes it shared.
 *   - One transaction is open at a time in a volume (tx mutex): it is short, does no I/O but reads of metadata, and its
 *     durability is awaited outside of it (group commit).
 *   Lock order: vmfs_lock (ascending) -> inode map -> tx -> group/freeq internals -> buffer cache.
 */
#ifndef BOTELLA_VMFS_CORE_H
#define BOTELLA_VMFS_CORE_H

#include "base/err.h"
#include "lock/lockspace.h"
#include "lun/lun.h"
#include "vmfs/format/format.h"
#include "vmfs/relay.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct vmfs_volume;

/* --- superblock in memory (super.c) ------------------------------------------------------------------------------------- */

/* Where the mirror areas are (format/mirror.h).  The groups below first_host + stride are "early": no host lies far enough before them. */
struct vmfs_mirror_layout {
    uint64_t first_host;        /* groups below it host no area, as they were in use when the feature was enabled */
    uint64_t stride;            /* a group that is not early has its area so many groups before it */
    uint32_t share;             /* the groups after the early ones host so many of their areas each */
    uint32_t area_clusters;
    uint32_t salt;              /* by which the checksum of a mirror differs from that of its home */
};

struct vmfs_super {
    uint64_t sequence;
    uint8_t uuid[16];
    uint8_t made_as[16];        /* with VMFS_INCOMPAT_MADE_AS: vmfs_super_made_as() */
    char label[VMFS_LABEL_MAX + 1], zone[VMFS_LABEL_MAX + 1];
    uint64_t compat, ro_compat;
    _Atomic uint64_t incompat, pending;     /* of a mounted volume: may gain features (vmfs_super_follow()) */
    _Atomic uint64_t size_bytes, super2_offset, group_count;     /* of a mounted volume: may become larger (vmfs_groups_follow()) */
    uint64_t groups_closed;     /* so many of the last groups may not be begun yet */
    uint32_t group_clusters, cluster_shift, block_bytes;
    uint16_t slot_count, volume_key;
    enum lock_op_kind lockop;
    enum lock_fence_kind fence;
    uint8_t pr_type;
    bool fence_needs_reset;
    uint32_t fence_wait_ms, beat_interval_ms, lease_ms, suspect_ms;
    uint64_t journal_bytes, root_inode;
    uint8_t hash_key[16];
    int64_t created_ns;
    uint32_t unmap_granule_bytes;
    uint16_t lun_id_length;
    uint8_t lun_id[64];
    struct vmfs_mirror_layout mirror;
};

/*
 * Reads the superblock: of its copies the valid one with the highest sequence.  Refuses what cannot be used: BOT_EMAGIC (no
 * volume), BOT_ECHECKSUM, BOT_EVERSION, BOT_EFEATURE (an unknown incompatible feature; '*ret_read_only' is set for an unknown
 * ro_compat one), BOT_ESHRUNK, BOT_EBLOCKSIZE, BOT_EIDENTITY (a copy made by the array).  Changes nothing.  'why': a sentence.
 */
int vmfs_super_read(struct lun *lun, struct lun_queue *queue, struct vmfs_super *ret_super, bool *ret_read_only, char *why,
                    size_t why_size) BOT_CHECK_RESULT;
/* The same for a volume that is being mounted, or is. */
int vmfs_volume_read_super(struct vmfs_volume *vol, struct lun_queue *queue, struct vmfs_super *ret_super, bool *ret_read_only,
                           char *why, size_t why_size) BOT_CHECK_RESULT;
/* Writes all copies with sequence + 1. */
int vmfs_super_write(struct lun_queue *queue, struct vmfs_super *super) BOT_CHECK_RESULT;
/* The uuid that the volume had when it was made: it stands in the headers of all of its blocks but superblocks, and in its journals. */
const uint8_t *vmfs_super_made_as(const struct vmfs_super *super);
/* What the lock layer needs to know. */
void vmfs_super_geometry(const struct vmfs_super *super, struct lock_geometry *ret_geometry);

/* --- checks of blocks (format.c) ------------------------------------------------------------------------------------------ */

/* Checks header (magic, type, version, own address, volume), checksum and every field's range of the metadata block 'data'.
 * A block that passes can be used without any bounds check but for references to other blocks.  'type' 0 = any.
 * Errors: BOT_EMAGIC, BOT_EVERSION, BOT_EADDRESS, BOT_ECHECKSUM, BOT_ECORRUPT; 'why' (may be NULL) names the field. */
int vmfs_block_check(const struct vmfs_super *super, const void *data, uint64_t block, uint16_t type, const char **why)
    BOT_CHECK_RESULT;
/* The last part of that: the fields behind the header of a block that is being changed. */
int vmfs_block_check_fields(const struct vmfs_super *super, const void *data, uint64_t block, const char **why) BOT_CHECK_RESULT;
/* Makes an empty block: zero but for the header (sequence 0, no checksum yet). */
void vmfs_block_init(const struct vmfs_super *super, void *data, uint64_t block, uint16_t type, uint64_t owner);
/* Puts the checksum in. */
void vmfs_block_seal(void *data);
const char *vmfs_block_type_name(uint16_t type);

/* --- the volume (volume.c) ------------------------------------------------------------------------------------------------ */

struct vmfs_cache;              /* buf.c */
struct vmfs_journal;            /* journal.c */
struct vmfs_groups;             /* group.c */
struct vmfs_freeq;              /* freeq.c */
struct vmfs_inodes;             /* inode.c */
struct vmfs_locks;              /* vlock.c */
struct vmfs_flocks;             /* flock.c */
struct vmfs_metamap;            /* metamap.c */
struct vmfs_budget;             /* budget.c */
struct vmfs_flow;               /* flow.c */
struct vmfs_flusher;            /* flush.c */
struct vmfs_firsts;             /* first.c */
struct vmfs_folds;              /* fold.c */
struct vmfs_bypasses;           /* bypass.c */

enum vmfs_room { VMFS_ROOM_NONE, VMFS_ROOM_FOUND, VMFS_ROOM_MADE };

struct vmfs_volume {
    struct lun *lun;
    struct lockspace *ls;
    struct lun_queue *queue;    /* lockspace_queue() */
    struct vmfs_super super;
    unsigned number_bits;       /* vmfs_number_bits() */
    bool read_only;
    bool resigns;               /* vmfs_mount_options.resigns */
    struct vmfs_locks *locks;
    struct vmfs_cache *cache;
    struct vmfs_budget *budget; /* NULL: the cache keeps its base size */
    struct vmfs_journal *journal;
    struct vmfs_groups *groups;
    struct vmfs_freeq *freeq;
    struct vmfs_inodes *inodes;
    struct vmfs_flocks *flocks;
    struct vmfs_metamap *metamap;
    struct vmfs_flow *flow;
    struct vmfs_flusher *flusher;
    struct vmfs_firsts *firsts;
    struct vmfs_folds *folds;
    struct vmfs_bypasses *bypasses;     /* NULL: there can be none */
    struct relay *relay;        /* for the daemon after this one; NULL: there will be none */
    _Atomic bool cannot_watch;  /* vmfs_io_can_watch() */
    _Atomic int failed;         /* 0, or the error because of which nothing is written any more */
    _Atomic uint64_t leave_ms;  /* it is being unmounted, and waits for room at the array until then at most; 0: it is not */
    _Atomic unsigned pool_waits;    /* writes of metadata that the array refuses: pool.h */
    _Atomic unsigned pool_stalls;   /* those of them that suspend the volume */
    char failed_why[256];       /* for lockspace_give_up() */
    _Atomic uint64_t io_tick, io_ticks;     /* when files were read or written: pace.h */
    _Atomic uint64_t reads;     /* under way: reads.h */
    _Atomic uint64_t healed;    /* damaged copies of blocks that were rewritten, until an administrator's scrub finds no more */
    _Atomic bool wants_scrub;   /* a read has needed a mirror since the last scrub began */
    /* The volume is full: purges from the recycle bin, unless that cannot yield 'need_bytes' (0: unknown).  May be NULL. */
    enum vmfs_room (*_Atomic make_room)(struct vmfs_volume *vol, uint64_t need_bytes);
};

static inline uint32_t
vmfs_cluster_bytes(const struct vmfs_volume *vol)
{
    return 1u << vol->super.cluster_shift;
}

/* Whether this thread must not wait (vmfs_hurry()): then -EAGAIN. */
bool vmfs_in_hurry(void);
/* Whether such a thread may try once more for what another one holds.  '*until_ns' is 0 at first. */
bool vmfs_hurry_retry(uint64_t *until_ns);

/* --- cluster locks in memory (vlock.c) ------------------------------------------------------------------------------------ */

enum vmfs_lock_want {
    VMFS_LOCK_READ,             /* what it protects will be read; need not hold it: see vmfs_lock_end() */
    VMFS_LOCK_WRITE,            /* exclusive */
    VMFS_LOCK_WEAK,             /* read even while another host holds it (incoming disks, run.json): nothing is cached */
};

/*
 * A lock as this host sees it; one per address, found by vmfs_lock_get().  Kept (cached) after use until another host wants
 * it.  A lock whose record has a parent is held when its parent is: 'root' is then the parent's struct, else itself; it is the
 * root's address and sequence that journal records name.
 */
struct vmfs_lock {
    uint64_t address;           /* byte offset of its place */
    struct vmfs_lock *root;
    struct lock_record record;  /* as last read or written */
    bool held;                  /* exclusively, by us */
    bool pinned;                /* a run record of a running guest: not given away on request */
    uint64_t cached_sequence;   /* what the cached blocks under this lock belong to; 0 = none are cached */
    _Atomic uint32_t generation;        /* of the last inode that was seen at its place; 0: none yet */
    _Atomic bool may_use_reserve;       /* its inode is known to be a record (inode/record.c) */
    void *priv;                 /* vlock.c's */
};

/* Finds or makes the lock in memory; with a reference, to be dropped by vmfs_lock_put(). */
int vmfs_lock_get(struct vmfs_volume *vol, uint64_t address, struct vmfs_lock **ret_lock) BOT_CHECK_RESULT;
void vmfs_lock_put(struct vmfs_volume *vol, struct vmfs_lock *lock);

/*
 * Begins to use 'lock'.  WRITE takes it from another host if need be (asks, waits up to 'timeout_ms'; BOT_ELOCKED then).
 * READ makes sure that no other live host holds it exclusively (asks and waits alike) and that cached blocks under it are
 * current, else drops them.  Fails with the error of lockspace_check() once the host has lost its rights.
 * On a pinned lock of another host (a guest's) WRITE and READ fail with BOT_ELOCKED at once, WEAK works.
 * With 'timeout_ms' 0 nothing is waited for, not even for a lock of ours that is about to be given back: so it may be called
 * within a transaction.  Never begin a lock twice in one operation: if another host wants it, the second waits for the first.
 */
int vmfs_lock_begin(struct vmfs_volume *vol, struct vmfs_lock *lock, enum vmfs_lock_want want, uint64_t timeout_ms)
    BOT_CHECK_RESULT;
/* When a wait for a lock ends that began at 'since_ms'.  A storage outage restarts it, unless it is shorter than a second: a mere try. */
uint64_t vmfs_lock_deadline_ms(const struct vmfs_volume *vol, uint64_t since_ms, uint64_t timeout_ms);
/* As vmfs_lock_begin() for READ or WRITE if that takes no waiting: the lock is held here and nobody else's turn.  Else -EAGAIN, or why
 * the host has no rights. */
int vmfs_lock_begin_held(struct vmfs_volume *vol, struct vmfs_lock *lock, enum vmfs_lock_want want) BOT_CHECK_RESULT;
/* Ends the use.  For READ and WEAK without holding: BOT_ESTALE if the record changed meanwhile: what was read may be torn
 * between two states, drop it and begin again.  WRITE returns 0. */
int vmfs_lock_end(struct vmfs_volume *vol, struct vmfs_lock *lock, enum vmfs_lock_want want) BOT_CHECK_RESULT;
/* Writes back and drops what is cached under 'lock', then releases it on the LUN if held.  Waits until nobody uses it, however
 * long that takes: not for locks that somebody may begin and keep, as those of groups. */
int vmfs_lock_release(struct vmfs_volume *vol, struct vmfs_lock *lock) BOT_CHECK_RESULT;
/* The same, but BOT_ELOCKED at once if it is in use. */
int vmfs_lock_try_release(struct vmfs_volume *vol, struct vmfs_lock *lock) BOT_CHECK_RESULT;

/* --- cached metadata blocks (buf.c) ----------------------------------------------------------------------------------------- */

struct vmfs_buf {
    uint64_t block;
    struct vmfs_lock *lock;     /* that protects it */
    union {
        uint8_t *data;          /* VMFS_BLOCK_BYTES, in CPU memory as on disk (little-endian) */
        struct vmfs_disk_header *header;
        struct vmfs_disk_slot *slot;
        struct vmfs_disk_volume *volume;
        struct vmfs_disk_bitmap *bitmap;
        struct vmfs_disk_summary *summary;
        struct vmfs_disk_chunk *chunk;
        struct vmfs_disk_inode *inode;
        struct vmfs_disk_node *node;
        struct vmfs_disk_snapshots *snapshots;
        struct vmfs_disk_list *list;
    };
    void *priv;                 /* buf.c's */
};

/* Gets 'block', protected by 'lock' (begun by the caller), from the cache or the LUN, checked by vmfs_block_check() as 'type'
 * and, where 'owner' is not 0, for its owner.  Referenced; drop by vmfs_buf_put(). */
int vmfs_buf_get(struct vmfs_volume *vol, struct vmfs_lock *lock, uint64_t block, uint16_t type, uint64_t owner,
                 struct vmfs_buf **ret_buf) BOT_CHECK_RESULT;
/* The same if it is in the cache: waits for nothing, -EAGAIN. */
int vmfs_buf_get_cached(struct vmfs_volume *vol, struct vmfs_lock *lock, uint64_t block, uint16_t type, uint64_t owner,
                        struct vmfs_buf **ret_buf) BOT_CHECK_RESULT;
void vmfs_buf_put(struct vmfs_volume *vol, struct vmfs_buf *buf);       /* NULL is fine */
/* Whether all nodes of extent trees under 'lock' that were born up to 'birth' are on the LUN as they are in the cache, so that
 * they can be read under another lock.  If not, vmfs_checkpoint() of 'lock' makes it so. */
bool vmfs_nodes_are_home(struct vmfs_volume *vol, struct vmfs_lock *lock, uint32_t birth);

/* --- transactions (tx.c) ------------------------------------------------------------------------------------------------------ */

struct vmfs_tx;

/* Opens the volume's one transaction; waits until it is free and the journal has room for 'blocks' full blocks.
 * Fails when the volume has failed or this host lost its rights. */
int vmfs_tx_begin(struct vmfs_volume *vol, unsigned blocks, struct vmfs_tx **ret_tx) BOT_CHECK_RESULT;
/* The same without room for any block, if nobody has one open now; else -EAGAIN. */
int vmfs_tx_try(struct vmfs_volume *vol, struct vmfs_tx **ret_tx) BOT_CHECK_RESULT;
struct vmfs_volume *vmfs_tx_volume(struct vmfs_tx *tx);
/* Says that bytes [offset, offset + size) of 'buf' are about to be changed: call BEFORE changing (keeps the old content for
 * an abort).  'buf''s lock must be begun for WRITE; the slot's own blocks have lock NULL. */
void vmfs_tx_change(struct vmfs_tx *tx, struct vmfs_buf *buf, size_t offset, size_t size);
/* memmove() within 'buf', announced like that, which takes less room in the journal. */
void vmfs_tx_shift(struct vmfs_tx *tx, struct vmfs_buf *buf, void *to, const void *from, size_t size);
/* Gets a fresh block into the cache, all zero but for its header, without reading it; changed as a whole. */
int vmfs_tx_new(struct vmfs_tx *tx, struct vmfs_lock *lock, uint64_t block, uint16_t type, uint64_t owner,
                struct vmfs_buf **ret_buf) BOT_CHECK_RESULT;
/* Whether the inodes, slots and summaries that were changed are still valid ones: last, before a commit of what damaged numbers in them may
 * have misled.  BOT_ECORRUPT, said in the log: abort.  (An invalid block that is committed could not be written home: the host would lose
 * the volume.) */
int vmfs_tx_check(struct vmfs_tx *tx) BOT_CHECK_RESULT;
/* Commits: the changes are in the journal's memory, in order; durable once vmfs_sync(vol, lsn) has returned.  Cannot fail. */
uint64_t vmfs_tx_commit(struct vmfs_tx *tx);
/* Undoes all changes of the transaction, in memory. */
void vmfs_tx_abort(struct vmfs_tx *tx);
/* Change of one field: vmfs_tx_set(tx, buf, inode->size, htole64(n)). */
#define vmfs_tx_set(tx, buf, field, value)                                                                              \
    do {                                                                                                                \
        vmfs_tx_change((tx), (buf), (size_t)((uint8_t *)&(buf)->field - (buf)->data), sizeof((buf)->field));            \
        (buf)->field = (value);                                                                                         \
    } while (0)
/* Same for a counter that other threads may look at meanwhile. */
#define vmfs_tx_set_counter(tx, buf, field, value)                                                                      \
    do {                                                                                                                \
        vmfs_tx_change((tx), (buf), (size_t)((uint8_t *)&(buf)->field - (buf)->data), sizeof((buf)->field));            \
        __atomic_store_n(&(buf)->field, (value), __ATOMIC_RELAXED);                                                     \
    } while (0)

/* --- journal (journal.c) -------------------------------------------------------------------------------------------------------- */

/* Waits until everything up to 'lsn' (0: everything committed so far) is durable, and with it whatever was written to the LUN
 * before those transactions were committed.  Group commit: shared by all waiters.  If nothing is left to commit nothing is
 * flushed: data without a transaction of its own needs lun_flush(). */
int vmfs_sync(struct vmfs_volume *vol, uint64_t lsn) BOT_CHECK_RESULT;
/* Whether everything up to 'lsn' is (0: there is nothing; UINT64_MAX: unknown, so not).  Does not wait. */
bool vmfs_is_durable(struct vmfs_volume *vol, uint64_t lsn);
/* The LSN up to which nothing is in the journal any more that replay would apply: everything is at home and durable. */
uint64_t vmfs_journal_tail(struct vmfs_volume *vol);
/* Writes back all dirty blocks (of 'lock' only, if not NULL), and with 'lock' NULL empties the journal. */
int vmfs_checkpoint(struct vmfs_volume *vol, struct vmfs_lock *lock) BOT_CHECK_RESULT;

/* --- allocation (group.c) and freeing (freeq.c) ------------------------------------------------------------------------------- */

/* What vmfs_alloc_promise() may take. */
enum vmfs_need {
    VMFS_NEED_PLENTY,
    VMFS_NEED_LAST,             /* what vmfs_alloc_clusters() would, with its errors */
    VMFS_NEED_WANTED,           /* also in a group that another host has asked for */
};

struct vmfs_goal {              /* where we would like the clusters to be */
    uint64_t physical;          /* at this cluster, if free; 0: anywhere */
    uint64_t inode;             /* of the file: neighbours in one MiB of the file come from one MiB of the volume */
    uint64_t logical;           /* cluster of the file */
    enum vmfs_need need;
    bool is_scattered;          /* a short copy-on-write: any place is as good, so a warm one is taken (space/warm.h) */
};

#define VMFS_SMALL_BYTES (256u << 10)

/* What a transaction allocates for.  Each use leaves some of the last clusters to those before it. */
enum vmfs_use {
    VMFS_USE_RECORD,            /* the default: the filesystem's own work, and small records (inode/record.c) */
    VMFS_USE_SMALL,             /* other files of up to VMFS_SMALL_BYTES */
    VMFS_USE_LARGE,
};
void vmfs_tx_set_use(struct vmfs_tx *tx, enum vmfs_use use);
enum vmfs_use vmfs_tx_use(const struct vmfs_tx *tx);

/* Allocates up to 'want' contiguous clusters in 'tx' (from this host's groups; takes another group if they are full).
 * '*ret_got' >= 1.  -ENOSPC: the volume is full but for the reserve ('tx' of a deletion may use that: 'reserve'). */
int vmfs_alloc_clusters(struct vmfs_tx *tx, const struct vmfs_goal *goal, uint32_t want, bool reserve, uint64_t *ret_start,
                        uint32_t *ret_got) BOT_CHECK_RESULT;
/*
 * For data that goes out before its file's map leads there: keeps up to 'want' contiguous clusters from everybody else, in memory only, so
 * that a crash leaves nothing.  In a transaction, which need not have room; waits for nobody.  -EAGAIN: it would take more than
 * the goal's 'need' allows.
 */
int vmfs_alloc_promise(struct vmfs_tx *tx, const struct vmfs_goal *goal, uint32_t want, uint64_t *ret_start, uint32_t *ret_got)
    BOT_CHECK_RESULT;
/* Allocates what was promised, in 'tx'.  It stays promised until ... */
int vmfs_alloc_promised(struct vmfs_tx *tx, uint64_t start, uint32_t count) BOT_CHECK_RESULT;
/* ... this: right before that transaction is committed, or in any other one if it is not needed. */
void vmfs_alloc_unpromise(struct vmfs_tx *tx, uint64_t start, uint32_t count);
/* A write to these clusters was lost (BOT_EUNKNOWN): nobody gets them until it cannot land any more.  They are promised, or were allocated in 'tx',
 * which is going to be aborted. */
void vmfs_alloc_lost(struct vmfs_tx *tx, uint64_t start, uint32_t count);
/* Whether any of these clusters is promised to somebody. */
bool vmfs_alloc_is_promised(struct vmfs_tx *tx, uint64_t start, uint32_t count) BOT_CHECK_RESULT;
/* Allocates a metadata item: a node's block, or an inode's number.  'near' is a block in whose group it should be, or 0. */
int vmfs_alloc_node(struct vmfs_tx *tx, uint64_t near, uint64_t *ret_block) BOT_CHECK_RESULT;
int vmfs_alloc_inode(struct vmfs_tx *tx, uint64_t near, uint64_t *ret_inode) BOT_CHECK_RESULT;

/* Frees: appends to our slot's free queue in 'tx'.  In the background, when the transaction is durable and the journal's tail
 * is past it, clusters are unmapped and the bits cleared under their group's lock. */
int vmfs_free_clusters(struct vmfs_tx *tx, uint64_t start, uint32_t count) BOT_CHECK_RESULT;
int vmfs_free_node(struct vmfs_tx *tx, uint64_t block) BOT_CHECK_RESULT;
int vmfs_free_inode(struct vmfs_tx *tx, uint64_t inode) BOT_CHECK_RESULT;

#endif
