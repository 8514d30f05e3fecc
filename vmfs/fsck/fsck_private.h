/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the passes of fsck share. */
#ifndef BOTELLA_VMFS_FSCK_FSCK_PRIVATE_H
#define BOTELLA_VMFS_FSCK_FSCK_PRIVATE_H

#include "lock/slot.h"
#include "vmfs/format/partial.h"
#include "vmfs/fsck/fsck.h"
#include "vmfs/format/geometry.h"
#include "vmfs/iobatch.h"

#define FSCK_NODES_AHEAD 8u     /* of a tree are told when one is read */

/* A growing array; 'items' of 'item_bytes' each. */
struct fsck_array {
    void *items;
    size_t count, room;
};

/* A set of blocks: open addressing, 0 is nothing. */
struct fsck_blocks {
    uint64_t *table;
    size_t count, room;         /* 'room' is a power of two, or 0 */
};

/* An inode in use. */
struct fsck_inode {
    uint64_t number;
    uint32_t generation, mode, nlink, flags;
    uint32_t origin_generation, origin_epoch;
    uint64_t origin;
    uint64_t family;            /* the inode at the top of its chain of origins */
    uint64_t entries;           /* directory entries that name it */
    uint64_t meant;             /* of these, with its generation */
    uint64_t subdirs;           /* directories: how many directories are in it */
    uint64_t parent;            /* directories: where it was found; 0: nowhere yet */
    uint64_t parent_too;        /* where it was found before that */
    uint64_t parent_hint;
    uint64_t orphan_next;
    uint64_t extents, younger;  /* files: extents, and those born after 'epoch' */
    uint32_t epoch, youngest;   /* files: epoch as written down, and of the youngest extent */
    uint64_t clusters_found;    /* files: what 'clusters' must be */
    uint64_t dead_found;        /* files: what 'dead_clusters' must be */
    uint32_t snapshots_found, shared_found;     /* the same of 'snapshot_count' and 'shared_epoch' */
    bool readable;              /* its block passed the checks */
    bool checked;               /* as soon as it was read */
    bool family_known;
    bool has_wanted_copy;       /* run records: vmfs/format/wanted_copy.h */
    bool placed, rebuilt;       /* directories, by the repair in this round: it has its entry; its tree (files: snapshot table) is new */
    uint8_t hangs;              /* directories: enum fsck_hangs */
    bool orphan;                /* found in a slot's chain */
    bool origin_seen;           /* clones: their origin has the snapshot */
};

struct fsck_clone {
    uint64_t origin;
    uint32_t epoch;
    struct fsck_inode *inode;
};

/* A snapshot of 'inode'. */
struct fsck_epoch {
    uint64_t inode;
    uint32_t epoch;
};

/* Whether a directory hangs on the root. */
enum fsck_hangs { FSCK_HANGS_UNKNOWN, FSCK_HANGS, FSCK_HANGS_NOT };

/* Clusters that something refers to. */
struct fsck_claim {
    uint64_t start, length;
    uint64_t logical;           /* extents */
    uint64_t inode, family;     /* extents and dead lists; 0: the volume's own */
    uint64_t node;              /* extents: the leaf, or the inode's block */
    uint32_t birth;
    uint8_t kind;               /* enum fsck_claim_kind */
};
enum fsck_claim_kind { FSCK_CLAIM_EXTENT, FSCK_CLAIM_DEAD, FSCK_CLAIM_QUEUE, FSCK_CLAIM_FIXED };

/* A metadata item that is in use, or that something refers to. */
struct fsck_item {
    uint64_t block;
    uint64_t inode;             /* who refers to it */
    uint8_t kind;               /* enum fsck_claim_kind */
};

/* What a finding is about, kept for the repair (repair.c). */
struct fsck_note {
    const char *code;
    uint64_t block, inode;
    uint64_t owner;             /* of a damaged block, as what leads to it says; UINT64_MAX: any */
    uint16_t type;              /* of a damaged block: enum vmfs_block_type; 0: of a lock or of a slot, or no block at all */
};

/* A node of an extent tree with something wrong in it, and what leads to it says. */
struct fsck_broken {
    uint64_t block;             /* the inode's own block: its inline extents */
    uint64_t parent;            /* node that leads to it; 0: the root in the inode or in a snapshot */
    uint64_t inode;
    uint64_t low, high;         /* keys */
    uint32_t birth, epoch_max;
    uint8_t level;
    bool head;                  /* found in the present tree, not in a snapshot */
};

struct fsck {
    const struct fsck_options *options;
    struct fsck_result *result;
    struct lun *lun;
    struct lun_queue *queue;    /* the overlay's */
    struct vmfs_super super;
    struct slot_state states[VMFS_SLOTS_MAX];
    bool state_valid[VMFS_SLOTS_MAX];
    uint64_t groups_begun;
    uint64_t group_bytes;
    unsigned cluster_blocks;
    uint64_t told;
    uint8_t **bitmaps;          /* [groups_begun]: bits as read, NULL where unreadable */
    uint8_t **chunkmaps;
    struct fsck_array inodes;   /* struct fsck_inode, by number */
    struct fsck_array inode_chunks;     /* uint64_t: their clusters */
    struct fsck_array clones;   /* struct fsck_clone, by origin and epoch */
    struct fsck_array epochs;   /* struct fsck_epoch, by inode and epoch */
    struct fsck_array nodes;    /* struct fsck_item: node items marked as used */
    struct fsck_array refs;     /* struct fsck_item: node items that are referred to */
    struct fsck_blocks walked;  /* blocks of lists and directories */
    struct fsck_array dead_inodes;      /* struct fsck_item: inode items in free queues */
    struct fsck_array claims;   /* struct fsck_claim */
    uint8_t **seen;             /* [groups_begun]: clusters that something refers to; NULL where there are none */
    struct fsck_array notes;    /* struct fsck_note */
    struct fsck_array dangling; /* struct fsck_item: inodes that something names but that are not in use */
    struct fsck_array broken;   /* struct fsck_broken */
    uint32_t generations[VMFS_SLOTS_MAX];       /* the highest that a lock names */
    bool repairing;             /* hosts were looked for already */
    bool was_interrupted;       /* a repair has not finished, so mirrors may lag behind */
    int error;                  /* sticky: no memory, or the LUN does not answer */
};

/* First blocks of clusters, which lie too far from each other to be read in one piece. */
#define FSCK_HEADS 64u
struct fsck_heads {
    uint8_t data[FSCK_HEADS][VMFS_BLOCK_BYTES];
    struct vmfs_io_item items[FSCK_HEADS];
    unsigned count;
};

/* --- fsck.c --------------------------------------------------------------------------------------------------------------- */

/* Runs all passes over what 'queue' shows.  The tables stay until fsck_release(). */
int fsck_check(struct fsck *fsck) BOT_CHECK_RESULT;
void fsck_release(struct fsck *fsck);

/* Adds a zeroed item; NULL (and fsck->error) without memory. */
void *fsck_array_add(struct fsck *fsck, struct fsck_array *array, size_t item_bytes);

void fsck_tell(struct fsck *fsck, enum fsck_severity severity, const char *code, uint64_t block, uint64_t inode,
               const char *format, ...) __attribute__((format(printf, 6, 7)));
void fsck_progress(struct fsck *fsck, unsigned pass, const char *what, uint64_t done, uint64_t total);

/* Whether a read of 'block' that ended with 'error' says that the block is damaged.  If not the check ends: what is there is not known,
 * and whatever seems to follow from that is no finding. */
bool fsck_is_lost(struct fsck *fsck, uint64_t block, int error);
/* Reads 'block' as the journals leave it; an error is told to fsck_is_lost().  After one that ended the check nothing more is read. */
int fsck_read(struct fsck *fsck, uint64_t block, void *data) BOT_CHECK_RESULT;

/* Reads metadata block 'block' into 'data' and checks it as 'type', owned by 'owner' (UINT64_MAX: any).  False after telling
 * what is wrong. */
bool fsck_block(struct fsck *fsck, uint64_t block, uint16_t type, uint64_t owner, uint64_t inode, void *data);
/* Same for one that was read already, with 'error'. */
bool fsck_block_is_good(struct fsck *fsck, int error, uint64_t block, uint16_t type, uint64_t owner, uint64_t inode, const void *data);
/* Decodes the STATE of 'slot', read from its place. */
int fsck_decode_state(const struct fsck *fsck, unsigned slot, const uint8_t place[LOCK_PLACE_BYTES], struct slot_state *ret_state)
    BOT_CHECK_RESULT;
/* Whether a host has 'slot', dead or alive; not the caller itself. */
bool fsck_slot_is_taken(const struct fsck *fsck, unsigned slot);

/* Whether [start, start + length) are clusters of groups that were begun. */
bool fsck_clusters_in_range(const struct fsck *fsck, uint64_t start, uint64_t length);
/* Whether 'block' is the place of an item of a chunk of a begun group. */
bool fsck_item_in_range(const struct fsck *fsck, uint64_t block);

struct fsck_inode *fsck_inode_find(const struct fsck *fsck, uint64_t number);
/* Calls 'each' for all inodes, for an origin before its clones: shared nodes are walked once, and must be counted for their owner. */
void fsck_origins_first(struct fsck *fsck, void (*each)(void *arg, struct fsck_inode *inode), void *arg);
void fsck_claim(struct fsck *fsck, const struct fsck_claim *claim);
void fsck_dangling(struct fsck *fsck, uint64_t number, uint64_t inode);
void fsck_refer(struct fsck *fsck, uint64_t block, uint64_t inode, enum fsck_claim_kind kind);

/* Adds 'block', which is not 0, to a set.  False if it was there, or without memory. */
bool fsck_blocks_add(struct fsck *fsck, struct fsck_blocks *blocks, uint64_t block);
bool fsck_blocks_has(const struct fsck_blocks *blocks, uint64_t block);
void fsck_blocks_clear(struct fsck_blocks *blocks);

/* Whether 'block', of a list or of a directory, is seen for the first time: else who goes on walks through the same again and again. */
bool fsck_is_new(struct fsck *fsck, uint64_t block);

/* Calls 'run' for each entry of the chain of VMFS_BLOCK_LIST from 'head' to 'tail', claims the blocks; compares the number of
 * entries with 'entries' (UINT64_MAX for 'tail' or 'entries': not written down anywhere). */
typedef void fsck_run(struct fsck *fsck, const struct vmfs_disk_run *run, uint64_t owner, void *arg);
void fsck_list(struct fsck *fsck, uint64_t head, uint64_t tail, uint64_t entries, uint64_t owner, uint64_t inode,
               fsck_run *run, void *arg);

/* --- lock places, by their byte offset 'address' (fsck_lock.c) ---------------------------------------------------------------- */

/* Whose lock is there. */
enum lock_kind fsck_lock_kind(const struct fsck *fsck, uint64_t address);
/* Checks the one there, and notes the hosts that it names. */
void fsck_lock(struct fsck *fsck, uint64_t address);
/* Whether nothing is wrong with 'place', read from there. */
bool fsck_lock_is_whole(const struct fsck *fsck, uint64_t address, const uint8_t place[LOCK_PLACE_BYTES]);

/* --- passes ------------------------------------------------------------------------------------------------------------------- */

void fsck_groups(struct fsck *fsck);            /* fsck_space.c */
/* Reads the first blocks of the next clusters from '*from' on that are set in 'map', of a group; none is left when 'count' is 0.  Each
 * item has its own result. */
void fsck_read_heads(struct fsck *fsck, uint64_t group, const uint8_t *map, uint32_t *from, struct fsck_heads *heads);
void fsck_slots_space(struct fsck *fsck);
void fsck_compare(struct fsck *fsck);
bool fsck_may_share(const struct fsck_claim *a, const struct fsck_claim *b);
void fsck_inodes(struct fsck *fsck);            /* fsck_inode.c */
/* Index in 'fsck->clones' of the first clone of 'origin' at a snapshot of 'epoch' or a later one. */
size_t fsck_clones_find(const struct fsck *fsck, uint64_t origin, uint32_t epoch);
void fsck_directories(struct fsck *fsck);       /* fsck_dir.c */

#endif
