/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The on-disk format, version 1.  docs/reference/format.md describes it byte by byte; this header is its C form.
 *
 *      0        1M    2M      3M     4M     5M        6M     7M       8M                                     size
 *      | unused | SB0 | STATE | BEAT | SLOT | scratch | SB1  | volume | group 0 | group 1 | ...  | rest | SB2 |
 *
 * Numbers are little-endian.  A metadata block is 4096 bytes and is named by its block number (byte offset / 4096); a
 * cluster (allocation and copy-on-write, 16 KiB to 256 KiB, normally 64 KiB) by its cluster number (byte offset / cluster
 * size).  Every metadata block begins with struct vmfs_disk_header.  Lock places (lock/record.h) and slots (lock/slot.h) are
 * blocks with a format of their own.
 *
 * Groups.  Equal runs of clusters from 8 MiB on; the last MiB (SB2) belongs to none.  The first cluster of a group:
 *      block 0 lock place | 1 bitmap | 2 summary | 3 chunk map | rest unused
 * A bitmap bit is 1 when the cluster is in use (the first cluster always is).  The chunk map has a 1 for every cluster that
 * holds metadata items, a "chunk": its block 0 is a chunk header with a bitmap of its items, then the items follow:
 *      inode chunk   item n = block 1 + 2n the lock place, block 2 + 2n the inode      (7 in a cluster of 64 KiB)
 *      node chunk    item n = block 1 + n, a tree node, directory node or list block   (15)
 * A chunk keeps its kind for ever, so the place of a lock stays the place of a lock and its sequence only grows.
 * Bitmap, summary, chunk map and chunk headers of a group are protected by the group's lock.
 *
 * Inode number = block number of its lock place; the inode block is the next one.
 */
#ifndef BOTELLA_VMFS_FORMAT_FORMAT_H
#define BOTELLA_VMFS_FORMAT_FORMAT_H

#include "base/err.h"
#include "lock/record.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <linux/types.h>

#define VMFS_VERSION            1
#define VMFS_BLOCK_BYTES        4096u
#define VMFS_BLOCK_SHIFT        12
#define VMFS_UNIT_BYTES         4096u           /* a bit of an extent's mask */
#define VMFS_MIB                (1024u * 1024u)

#define VMFS_SUPER0_OFFSET      (1ull * VMFS_MIB)
#define VMFS_STATE_OFFSET       (2ull * VMFS_MIB)
#define VMFS_INTENT_OFFSET      (VMFS_STATE_OFFSET + VMFS_MIB / 2)
#define VMFS_BEAT_OFFSET        (3ull * VMFS_MIB)
#define VMFS_SLOT_OFFSET        (4ull * VMFS_MIB)       /* slot roots */
#define VMFS_CHANGES_OFFSET     (VMFS_SLOT_OFFSET + VMFS_MIB / 4)      /* which groups hosts have changed */
#define VMFS_KNOWN_OFFSET       (VMFS_SLOT_OFFSET + VMFS_MIB / 2)      /* what hosts know of the volume's size */
#define VMFS_SCRATCH_OFFSET     (5ull * VMFS_MIB)       /* for probes; never holds anything */
#define VMFS_SUPER1_OFFSET      (6ull * VMFS_MIB)
#define VMFS_VOLUME_OFFSET      (7ull * VMFS_MIB)       /* lock place of the volume; the volume block is the next one */
#define VMFS_VOLUME_BLOCK       ((VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1)
#define VMFS_SLOT_BLOCK(slot)   ((VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + (slot))
#define VMFS_REPAIR_OFFSET      (VMFS_VOLUME_OFFSET + VMFS_MIB / 2)    /* copies of the blocks that a repair is writing */
#define VMFS_REPAIR_BLOCKS      32u
#define VMFS_GROUPS_OFFSET      (8ull * VMFS_MIB)
#define VMFS_SIZE_MIN           (256ull * VMFS_MIB)
#define VMFS_SIZE_MAX           (1ull << 60)

#define VMFS_CLUSTER_SHIFT_MIN  14
#define VMFS_CLUSTER_SHIFT_MAX  18
#define VMFS_CLUSTER_SHIFT      16
#define VMFS_SLOTS_MAX          64
#define VMFS_NAME_MAX           255
#define VMFS_LABEL_MAX          63

enum vmfs_block_type : uint16_t {
    VMFS_BLOCK_SUPER    = 1,
    VMFS_BLOCK_VOLUME   = 2,
    VMFS_BLOCK_SLOT     = 3,
    VMFS_BLOCK_BITMAP   = 4,
    VMFS_BLOCK_SUMMARY  = 5,
    VMFS_BLOCK_CHUNKMAP = 6,
    VMFS_BLOCK_CHUNK    = 7,
    VMFS_BLOCK_INODE    = 8,
    VMFS_BLOCK_EXTENTS  = 9,    /* leaf or interior node of an extent tree */
    VMFS_BLOCK_DIR      = 10,   /* leaf or interior node of a directory */
    VMFS_BLOCK_SNAPSHOTS = 11,  /* part of an inode's snapshot table */
    VMFS_BLOCK_LIST     = 12,   /* part of a free queue or dead list */
    VMFS_BLOCK_OVERFLOW = 13,   /* rest of a long symlink, extended attributes */
    VMFS_BLOCK_JOURNAL  = 14,
    VMFS_BLOCK_KNOWN    = 15,   /* what a host knows of the volume's size */
};

#define VMFS_MAGIC 0x73664d56u          /* "VMfs" */

struct vmfs_disk_header {
    __le32 magic;
    __le16 type;                /* enum vmfs_block_type */
    __le16 version;
    __le64 block;               /* own block number */
    __le64 sequence;            /* version of the block: grows with every transaction that changes it */
    __le32 crc;                 /* CRC32C of the block with this field zero */
    __le32 flags;               /* 0 */
    __u8 volume[16];            /* uuid that the volume had when it was made */
    __le64 owner;               /* inode number, group number or slot it belongs to; 0 for super and volume */
    __le32 birth;               /* EXTENTS: epoch in which this node was written first */
    __le32 mirror_slot;         /* blocks of a chunk: which cluster of a mirror area has their copies; 0: none */
};
_Static_assert(sizeof(struct vmfs_disk_header) == 64, "header is 64 bytes");

#define VMFS_BODY_BYTES (VMFS_BLOCK_BYTES - sizeof(struct vmfs_disk_header))

/* Feature flags.  An unknown 'incompat' bit refuses to mount, an unknown 'ro_compat' bit to write; 'compat' may be ignored. */
#define VMFS_INCOMPAT_REPAIR 0x1ull     /* a repair is under way or was interrupted: only fsck.botella may use the volume */
#define VMFS_INCOMPAT_GROWING 0x2ull    /* the last groups may not be begun yet: there may be hosts that do not know them */
#define VMFS_INCOMPAT_RESIGN 0x4ull     /* a copy that is being made a volume of its own, or this was interrupted (resign.c) */
#define VMFS_INCOMPAT_MADE_AS 0x8ull    /* it has another uuid than when it was made: that one is 'made_as' */
#define VMFS_INCOMPAT_INODE_COUNT 0x10ull   /* groups say how many inodes they have; volumes that were made before do not */
#define VMFS_INCOMPAT_PARTIAL_COW 0x20ull   /* extents may have a base: partial.h */
#define VMFS_INCOMPAT_WIDE_EPOCHS 0x40ull   /* the birth of a base has 32 bits instead of 16 */
#define VMFS_INCOMPAT_FAST_COW 0x80ull      /* shared pairs take writes (tree/pair.h), and journal records may shift bytes */
#define VMFS_INCOMPAT_INTENTS 0x100ull      /* lockop is LOCK_BY_INTENT */
#define VMFS_INCOMPAT_MIRROR 0x200ull       /* the blocks of groups have a second copy: mirror.h */
#define VMFS_INCOMPAT_FULL_MIRROR 0x400ull  /* the mirror includes the volume block and slot roots, and its gaps are closed */
#define VMFS_INCOMPAT_ADDED  (VMFS_INCOMPAT_MIRROR | VMFS_INCOMPAT_FULL_MIRROR)     /* to mounted volumes: volume/feature.h */
#define VMFS_INCOMPAT_KNOWN  (VMFS_INCOMPAT_REPAIR | VMFS_INCOMPAT_GROWING | VMFS_INCOMPAT_RESIGN | VMFS_INCOMPAT_MADE_AS | \
                              VMFS_INCOMPAT_INODE_COUNT | VMFS_INCOMPAT_PARTIAL_COW | VMFS_INCOMPAT_WIDE_EPOCHS | \
                              VMFS_INCOMPAT_FAST_COW | VMFS_INCOMPAT_INTENTS | VMFS_INCOMPAT_ADDED)
#define VMFS_RO_COMPAT_KNOWN 0ull
#define VMFS_COMPAT_KNOWN    0ull

struct vmfs_disk_super {
    struct vmfs_disk_header header;
    __u8 uuid[16];
    __u8 label[64];             /* NUL-padded */
    __u8 zone[64];
    __le64 compat, ro_compat, incompat;
    __le64 size_bytes;          /* of the volume, a multiple of 1 MiB */
    __le64 super2_offset;       /* third copy: size_bytes - 1 MiB */
    __le64 group_count;
    __le32 group_clusters;
    __le32 cluster_shift;
    __le32 block_bytes;         /* logical block of the LUN (unit of compare-and-write) when formatted */
    __le16 slot_count;
    __le16 volume_key;          /* stands for the volume in reservation keys */
    __u8 lockop;                /* enum lock_op_kind */
    __u8 fence;                 /* enum lock_fence_kind */
    __u8 pr_type;
    __u8 fence_needs_reset;
    __le32 fence_wait_ms;
    __le32 beat_interval_ms;
    __le32 lease_ms;
    __le32 suspect_ms;
    __le32 reserved32;
    __le64 journal_bytes;       /* of each slot's journal */
    __le64 root_inode;
    __u8 hash_key[16];          /* of directories */
    __le64 created_ns;          /* since 1970 */
    __le32 unmap_granule_bytes;
    __le16 lun_id_length;
    __le16 reserved;
    __u8 lun_id[64];            /* identity of the LUN when formatted (or resigned) */
    __le64 groups_closed;       /* so many of the last groups may not be begun yet; 0 without VMFS_INCOMPAT_GROWING */
    __u8 made_as[16];           /* uuid in the headers of all blocks but superblocks; zero without VMFS_INCOMPAT_MADE_AS: 'uuid' */
    __le64 mirror_first_host, mirror_stride;    /* struct vmfs_mirror_layout; zero without VMFS_INCOMPAT_MIRROR */
    __le32 mirror_share, mirror_area_clusters, mirror_salt;
    __le32 reserved_end;
    __le64 pending;             /* the bits of 'incompat' that are being added */
};
static_assert(sizeof(struct vmfs_disk_super) == 472);

/* Protected by the volume's lock. */
struct vmfs_disk_volume {
    struct vmfs_disk_header header;
    __le64 groups_begun;        /* groups below this number have their first cluster written; others were never used */
};
static_assert(sizeof(struct vmfs_disk_volume) == 72);

/* What a slot keeps on disk between transactions; protected by the slot itself (its record in a journal names the STATE
 * block and the generation). */
struct vmfs_disk_slot {
    struct vmfs_disk_header header;     /* owner = slot number */
    __le64 queue_head, queue_tail;      /* free queue: first and last VMFS_BLOCK_LIST, 0 if empty */
    __le64 queue_entries;
    __le64 orphan_head;                 /* first inode that is unlinked and not yet freed; chained by orphan_next */
    __le64 orphan_count;
    __le64 reserve_head;                /* VMFS_BLOCK_LIST of clusters kept for deletion on a full volume */
    __le64 reserve_clusters;
};
static_assert(sizeof(struct vmfs_disk_slot) == 120);

/* Written by the host of a slot while the volume grows or gains a feature; means nothing unless it is of the slot's generation. */
struct vmfs_disk_known {
    struct vmfs_disk_header header;     /* owner = slot number */
    __le64 size_bytes;          /* the host knows all groups of a volume of this size */
    __le32 generation;          /* of the slot */
    __le32 incarnation;         /* of the daemon that knows 'features'; else 0 */
    __le64 features;            /* the bits of 'incompat' that may be added as far as it is concerned */
};
static_assert(sizeof(struct vmfs_disk_known) == 88);

struct vmfs_disk_bitmap {
    struct vmfs_disk_header header;     /* owner = group number */
    __u8 bits[VMFS_BODY_BYTES];         /* bit n of the group: bits[n / 8] >> (n % 8) & 1 */
};
static_assert(sizeof(struct vmfs_disk_bitmap) == VMFS_BLOCK_BYTES);
#define VMFS_GROUP_CLUSTERS_MAX (VMFS_BODY_BYTES * 8)

/* Counters that allocation and statfs need without counting bits. */
struct vmfs_disk_summary {
    struct vmfs_disk_header header;
    __le32 clusters;            /* in this group */
    __le32 clusters_free;
    __le32 inode_items_free;    /* in the group's inode chunks */
    __le32 node_items_free;
    __le32 inode_chunks;        /* chunks of inodes; 0 without VMFS_INCOMPAT_INODE_COUNT */
    __le32 mirror_slots;        /* the highest that its area has given out; 0 without VMFS_INCOMPAT_MIRROR */
    __le32 mirror_lent;         /* how many of those belong to chunks of other groups; 0 without VMFS_INCOMPAT_FULL_MIRROR */
    __le32 flags;               /* VMFS_SUMMARY_*; likewise */
    __le32 set_aside;           /* its last clusters, for areas that are being added; means nothing with VMFS_INCOMPAT_MIRROR */
    __le32 reserved;
};
static_assert(sizeof(struct vmfs_disk_summary) == 104);
#define VMFS_SUMMARY_MIRRORED 0x1u      /* all chunks of the group, and their items in use, name a mirror slot */

/* A cluster of metadata items. */
struct vmfs_disk_chunk {
    struct vmfs_disk_header header;     /* owner = group number */
    __le32 kind;                /* enum vmfs_chunk_kind */
    __le32 items;               /* how many it has room for */
    __le64 used;                /* bit n: item n is in use */
};
static_assert(sizeof(struct vmfs_disk_chunk) == 80);
enum vmfs_chunk_kind : uint32_t { VMFS_CHUNK_INODES = 1, VMFS_CHUNK_NODES = 2 };

/*
 * An extent: 'length' clusters of a file from 'logical' on are at 'physical'.  'mask' has a bit per 4 KiB unit that was
 * written: all bits = written throughout; 0 = allocated, reads as zero; anything else only where length is 1.
 * 'birth': the file's epoch when it was allocated.
 */
struct vmfs_disk_extent {
    __le64 logical;
    __le64 physical;
    __le32 length;
    __le32 birth;
    __le64 mask;
};
_Static_assert(sizeof(struct vmfs_disk_extent) == 32, "extent is 32 bytes");

/* A pointer to a lower node of an extent tree. */
struct vmfs_disk_branch {
    __le64 logical;             /* lower bound of what is below; 0 in the first branch of a node, which begins where the
                                 * node itself does (the root: at 0) */
    __le64 block;
    __le32 birth;               /* of the node pointed to */
    __le32 reserved;
};
_Static_assert(sizeof(struct vmfs_disk_branch) == 24, "branch is 24 bytes");

struct vmfs_disk_node {         /* VMFS_BLOCK_EXTENTS, VMFS_BLOCK_DIR */
    struct vmfs_disk_header header;     /* owner = inode number */
    __le16 level;               /* 0 = leaf */
    __le16 count;
    __le16 bytes;               /* DIR leaves: used bytes of 'body' */
    __le16 reserved;
    __u8 body[VMFS_BODY_BYTES - 8];     /* entries, sorted */
};
static_assert(sizeof(struct vmfs_disk_node) == VMFS_BLOCK_BYTES);
#define VMFS_NODE_BYTES      (VMFS_BODY_BYTES - 8)
#define VMFS_EXTENTS_MAX     (VMFS_NODE_BYTES / sizeof(struct vmfs_disk_extent))      /* 125 */
#define VMFS_BRANCHES_MAX    (VMFS_NODE_BYTES / sizeof(struct vmfs_disk_branch))      /* 167 */

/* A directory entry, packed one after the other in a leaf (and in the inode while the directory is small), sorted by key.
 * key = (SipHash-2-4 of the name under the directory's seed) with the lowest 8 bits replaced by a collision index and the
 * highest bit cleared; where that would be below 256, 256 is added.  It is the readdir cookie. */
struct vmfs_disk_dirent {
    __le64 key;
    __le64 inode;
    __le32 generation;          /* of the inode */
    __u8 type;                  /* DT_REG, DT_DIR, DT_LNK, ... */
    __u8 name_length;           /* 1 to 255 */
    __u8 name[];                /* not terminated */
} __attribute__((packed));
_Static_assert(sizeof(struct vmfs_disk_dirent) == 22, "dirent is 22 bytes before the name");

struct vmfs_disk_dirbranch {
    __le64 key;                 /* as in struct vmfs_disk_branch */
    __le64 block;
};
static_assert(sizeof(struct vmfs_disk_dirbranch) == 16);

/* The root of a tree: level 0 and block 0 = everything is in the inode's 'inline_area'. */
struct vmfs_disk_root {
    __le64 block;
    __le32 birth;               /* of that node (extent trees) */
    __le16 level;               /* of that node + 1; 0 = inline */
    __le16 count;               /* inline entries */
    __le16 bytes;               /* inline directory: used bytes */
    __le16 reserved[3];
};
_Static_assert(sizeof(struct vmfs_disk_root) == 24, "root is 24 bytes");

/* A chain of VMFS_BLOCK_LIST blocks. */
struct vmfs_disk_list_ref {
    __le64 head, tail;          /* block numbers, 0 = empty */
    __le64 entries;
};
static_assert(sizeof(struct vmfs_disk_list_ref) == 24);

#define VMFS_INODE_INLINE_BYTES 1536
#define VMFS_INODE_XATTR_BYTES  2048
#define VMFS_INLINE_EXTENTS_MAX (VMFS_INODE_INLINE_BYTES / sizeof(struct vmfs_disk_extent))   /* 48 */

/* Extended attributes lie one behind the other, in the inode's 'xattrs' and in the body of its 'xattr_block'; zeros follow the
 * last one.  Access control lists are attributes as the kernel's system.posix_acl_* have them. */
struct vmfs_disk_xattr {
    __u8 name_length;           /* 1 to 255 */
    __u8 reserved;
    __le16 value_length;
    __u8 data[];                /* the name with its prefix, not terminated; the value */
} __attribute__((packed));
_Static_assert(sizeof(struct vmfs_disk_xattr) == 4, "attribute is 4 bytes before its name");

#define VMFS_INODE_GUEST_RUN    0x1u    /* its lock is a guest's run record: not given away on request */
#define VMFS_INODE_GUEST_DISK   0x2u    /* its lock has a run record as parent */
#define VMFS_INODE_HIDDEN       0x4u    /* deleted, but clones still need its snapshots */

/* The hosts that have a file open for writing: vmfs/inode/writers.h. */
struct vmfs_disk_writers {
    __le64 slots;               /* a bit for each */
    __le16 mounts[4];           /* of up to four of them: the slot, and a hash that identifies its mount; 0: unused */
};
static_assert(sizeof(struct vmfs_disk_writers) == 16);

struct vmfs_disk_inode {
    struct vmfs_disk_header header;     /* owner = inode number; block = inode number + 1 */
    __le32 generation;          /* grows each time the place is used for a new inode */
    __le32 mode;                /* st_mode: type and permissions */
    __le32 uid, gid;
    __le32 nlink;
    __le32 flags;               /* VMFS_INODE_* */
    __le64 size;
    __le64 clusters;            /* allocated, by the head and its snapshots together */
    __le64 atime_ns, mtime_ns, ctime_ns, btime_ns;      /* signed, since 1970 */
    __le64 rdev;
    __le64 parent;              /* directory it was linked into first; a hint for fsck */
    __le64 orphan_prev, orphan_next;    /* inode numbers; when unlinked but not freed */
    union {
        __u8 dir_seed[16];      /* directories: SipHash key */
        struct vmfs_disk_writers writers;       /* regular files */
    };
    __le64 dir_entries;         /* directories: how many */
    __le64 overflow_block;       /* symlinks longer than 'inline_area': rest; else 0 */
    __le64 xattr_block;         /* extended attributes that do not fit; else 0 */
    /* snapshots (files) */
    __le32 epoch;               /* births of what the head writes now; begins at 1, + 1 at each snapshot */
    __le32 snapshot_count;      /* entries of the table, deleted ones too */
    __le64 snapshots;           /* first VMFS_BLOCK_SNAPSHOTS, 0 if none; entries in order of age */
    struct vmfs_disk_list_ref dead;     /* what the head let go that the newest snapshot still has */
    __le64 origin_inode;        /* clone: of which file ... */
    __le32 origin_generation;
    __le32 origin_epoch;        /* ... and snapshot; pointers born up to it belong to the origin and are never freed here */
    __le32 shared_epoch;        /* pointers born up to it may be shared: epoch of the newest snapshot in the table (deleted
                                 * ones too) or 'origin_epoch', whichever is greater; later ones are changed in place */
    __le32 rollback_epoch;      /* not 0: the file is being made what this snapshot has, and is a mixture until then */
    struct vmfs_disk_root root; /* extents or directory */
    __le64 dead_clusters;       /* of 'clusters', those that only snapshots have: on the dead lists of the head and of them */
    __u8 reserved[512 - 64 - 24 - 16 - 32 - 32 - 16 - 8 - 16 - 8 - 8 - 24 - 8 - 8 - 8 - 24 - 8];
    __u8 inline_area[VMFS_INODE_INLINE_BYTES];  /* extents, directory entries, or a symlink's first bytes */
    __u8 xattrs[VMFS_INODE_XATTR_BYTES];
};
_Static_assert(sizeof(struct vmfs_disk_inode) == VMFS_BLOCK_BYTES, "inode fills a block");
_Static_assert(offsetof(struct vmfs_disk_inode, inline_area) == 512, "inode's fixed part is 512 bytes");

/* A snapshot of a file.  Its root is never inline: taking it moves an inline root into a node.  (Level 0: an empty file.) */
struct vmfs_disk_snapshot {
    __le32 epoch;               /* births up to it belong to this snapshot or an older one */
    __le32 flags;               /* VMFS_SNAPSHOT_* */
    __le64 created_ns;
    __le64 size;
    struct vmfs_disk_root root;
    struct vmfs_disk_list_ref dead;     /* what died between the snapshot before this one and this one */
    __le32 clones;              /* that have it as origin */
    __le32 reserved;
    __u8 name[64];              /* NUL-padded */
};
_Static_assert(sizeof(struct vmfs_disk_snapshot) == 144, "snapshot is 144 bytes");
#define VMFS_SNAPSHOT_DELETED 0x1u      /* hidden until its clones are gone */

struct vmfs_disk_snapshots {
    struct vmfs_disk_header header;     /* owner = inode number */
    __le64 next;
    __le32 count;
    __le32 reserved;
    struct vmfs_disk_snapshot entry[27];
    __u8 unused[VMFS_BODY_BYTES - 16 - 27 * sizeof(struct vmfs_disk_snapshot)];
};
_Static_assert(sizeof(struct vmfs_disk_snapshots) == VMFS_BLOCK_BYTES, "snapshot table fills a block");
#define VMFS_SNAPSHOTS_MAX 27           /* in a block of the table */

/* An entry of a free queue or a dead list. */
struct vmfs_disk_run {
    __le64 start;               /* cluster number or block number */
    __le32 count;
    __le32 birth;               /* dead lists */
    __le32 kind;                /* enum vmfs_run_kind */
    __le32 reserved;
};
_Static_assert(sizeof(struct vmfs_disk_run) == 24, "run is 24 bytes");
enum vmfs_run_kind : uint32_t {
    VMFS_RUN_CLUSTERS = 1,
    VMFS_RUN_NODE = 2,          /* 'count' (1) item of a node chunk; start = its block */
    VMFS_RUN_INODE = 3,         /* item of an inode chunk; start = inode number */
};

struct vmfs_disk_list {
    struct vmfs_disk_header header;     /* owner = inode number, or slot for free queues */
    __le64 next;
    __le32 first;               /* entries before it are done */
    __le32 count;               /* one past the last */
    struct vmfs_disk_run run[167];
    __u8 unused[VMFS_BODY_BYTES - 16 - 167 * sizeof(struct vmfs_disk_run)];
};
_Static_assert(sizeof(struct vmfs_disk_list) == VMFS_BLOCK_BYTES, "list fills a block");
#define VMFS_LIST_RUNS_MAX 167

static inline bool
vmfs_is_zero(const void *data, size_t size)
{
    const uint8_t *bytes = data;
    return size == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0);     /* each is as the one before it */
}

#endif
