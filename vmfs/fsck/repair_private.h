/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the parts of the repair share.  See repair.c. */
#ifndef BOTELLA_VMFS_FSCK_REPAIR_PRIVATE_H
#define BOTELLA_VMFS_FSCK_REPAIR_PRIVATE_H

#include "base/err.h"
#include "vmfs/fsck/fsck_private.h"
#include "vmfs/fsck/repair.h"

struct repair {
    const struct repair_options *options;
    struct fsck_options silent; /* of all checks but the first */
    struct repair_result *result;
    struct fsck *fsck;          /* tables of the last check */
    struct lun_queue *lower;    /* the volume as it was: places that are free there may be written before all else is */
    uint64_t sequence;          /* for locks and blocks that are made anew: above any other */
    uint64_t cut;               /* directory whose name is to go, as it leads to itself */
    struct fsck_array nodes;    /* struct repair_node, by owner; of this round: repair_nodes_of() */
    bool nodes_known, nodes_surveyed;
    struct fsck_array uses;     /* struct salvage_use, by start; of this round's survey */
    struct fsck_blocks rebuilt_chunks;  /* clusters: it is not known which of their items were in use */
    struct fsck_blocks outdated_lists;  /* inodes whose dead lists are to be dropped */
    struct fsck_blocks lost_snapshots;  /* inodes that may have nodes of lost snapshots */
    struct fsck_array losses, names;    /* for salvage_report() */
    uint64_t lost_journals;     /* a bit for each slot, until salvage_journals() */
    uint64_t twins[VMFS_SLOTS_MAX];     /* byte offsets, as far as repair_journals_by_twins() has found them */
    uint64_t hold;              /* the inode that salvage_hold() has made */
    bool maps_lost;             /* clusters that nothing uses may hold data */
    bool leaks_searched;        /* no metadata is left among those clusters */
    bool adds_mirror;           /* the plan enables that feature */
    bool unfinished;            /* the previous repair was interrupted */
    uint64_t tokens[VMFS_SLOTS_MAX];    /* of the slots' STATEs before the first check; 0: damaged */
    uint64_t cluster_hint;      /* group that the last clusters were taken from */
    struct { uint64_t group; uint32_t cluster; } item_hint[2];      /* chunk that the last item of each kind was taken from */
    int error;                  /* sticky */
};

/* --- repair.c: blocks of the plan --------------------------------------------------------------------------------------------- */

/* Says what was changed; this round goes on to its end, then the volume is checked again. */
void repair_did(struct repair *r, bool loses, const char *code, uint64_t inode, const char *format, ...)
    __attribute__((format(printf, 5, 6)));

/* Reads 'block'; false if it is not a valid one of 'type'. */
bool repair_get(struct repair *r, uint64_t block, uint16_t type, void *data);
/* The same of 'block' as it was before the repair. */
bool repair_get_before(struct repair *r, uint64_t block, uint16_t type, void *data);
/* Reads whatever is at 'block'; zeros where the array has lost it. */
void repair_read(struct repair *r, uint64_t block, void *data);
/* Seals and writes a metadata block; it must be valid. */
void repair_put(struct repair *r, uint64_t block, void *data);
/* Makes an empty metadata block in 'data'. */
void repair_new(struct repair *r, uint64_t block, uint16_t type, uint64_t owner, void *data);
void repair_write(struct repair *r, uint64_t offset, const void *data, size_t size);

/* Whether the check found something with 'code', of 'inode' (0: of any). */
bool repair_found(const struct repair *r, const char *code, uint64_t inode);
static inline const struct fsck_note *
repair_note(const struct repair *r, size_t i)
{
    return (const struct fsck_note *)r->fsck->notes.items + i;
}

/* --- steps; each mends one kind of damage and changes nothing where there is none --------------------------------------------- */

int repair_super(struct repair *r, struct lun *lun, struct lun_queue *queue) BOT_CHECK_RESULT;    /* repair_fixed.c */
void repair_volume(struct repair *r);
void repair_states(struct repair *r);
void repair_slots(struct repair *r);
void repair_locks(struct repair *r);
/* Makes the lock at byte offset 'address' anew, free. */
void repair_make_lock(struct repair *r, uint64_t address, enum lock_kind kind);
void repair_queues(struct repair *r);
/* If 'data' is the beginning of the journal of a slot that has lost its own: its STATE gets it, with the life it is of, so that
 * the next check replays it. */
bool repair_journal(struct repair *r, uint64_t cluster, const void *data);
/* The same for journals whose anchors are lost too, by those of their twins. */
void repair_journals_by_twins(struct repair *r);
void repair_groups(struct repair *r);           /* repair_space.c */
void repair_marks(struct repair *r);
void repair_leaks(struct repair *r);
void repair_summaries(struct repair *r);
void repair_chunks(struct repair *r);           /* repair_chunk.c */
void repair_found_again(struct repair *r);
void repair_inodes(struct repair *r);           /* repair_inode.c */
/* Generation by which clones name 'number' as their origin; 0: none does. */
uint32_t repair_cloned_generation(const struct repair *r, uint64_t number);
/* Appends what is left of the table of 'number' to 'snapshots' (struct vmfs_disk_snapshot). */
void repair_read_snapshots(struct repair *r, uint64_t number, struct fsck_array *snapshots);
/* Writes a new table.  Those in 'added', which may be NULL, replace any of the same epoch. */
void repair_rebuild_snapshots(struct repair *r, uint64_t number, const struct fsck_array *added);
void repair_epochs(struct repair *r);
void repair_clones(struct repair *r);
void repair_snapshots(struct repair *r);
void repair_rollbacks(struct repair *r);
void repair_dead_lists(struct repair *r);
void repair_counts(struct repair *r);
void repair_extents(struct repair *r);          /* repair_extents.c */
void repair_claims(struct repair *r);           /* repair_claims.c */
/* The first two that have a cluster which they may not share; false if there are none. */
bool repair_conflict(const struct repair *r, const struct fsck_claim **ret_a, const struct fsck_claim **ret_b);
void repair_directories(struct repair *r);      /* repair_dir.c */
void repair_lost(struct repair *r);             /* repair_lost.c */

/* --- nodes (repair_node.c) ---------------------------------------------------------------------------------------------------- */

/* A whole block in a node item that is marked as in use and does not wait to be freed, as it was when this round began. */
struct repair_node {
    uint64_t owner, block;
    uint16_t type;
    uint8_t level;
    bool referred;              /* something leads to it */
    uint32_t birth;

    /* From the survey (salvage.h). */
    bool is_doubtful;           /* nothing leads to it and its chunk header was lost, so it may have been free */
    bool is_isolated;           /* doubtful, and nothing connects it with a node that is not */
    bool is_stale;              /* it was free: what it points to contradicts it */
    bool is_dead;               /* it is on a dead list */
    bool is_intact;             /* it is the top of a complete subtree of extents, which has: */
    uint32_t youngest;          /* the highest birth */
    uint64_t low, high;         /* the keys */
    uint64_t clusters;
};

/* Those of 'owner', by block. */
const struct repair_node *repair_nodes_of(struct repair *r, uint64_t owner, size_t *ret_count);
void repair_forget_nodes(struct repair *r);

/* --- trees of extents (repair_split.c) ---------------------------------------------------------------------------------------- */

/* Calls 'change' for the root of the head of inode 'number' and for those of its snapshots whose trees are in use.  It returns whether it
 * has changed the root. */
typedef bool repair_root_fn(struct repair *r, struct vmfs_disk_root *root, void *arg);
void repair_each_root(struct repair *r, uint64_t number, repair_root_fn *change, void *arg);

/* Makes room for more extents in the leaf with that of 'claim'.  'claim' and the check's claims know where it is then, and what was beside it.
 * False: the volume has none, and the tree is as it was. */
bool repair_make_room(struct repair *r, struct fsck_claim *claim);

/* --- directories (repair_dir.c) ----------------------------------------------------------------------------------------------- */

struct repair_entry {
    uint64_t key, inode;
    uint32_t generation;
    uint8_t type, length;
    uint8_t name[VMFS_NAME_MAX];
};

/* Appends all entries of directory 'dir' that can be read, in whatever state its tree is, to 'entries' (struct repair_entry). */
void repair_read_directory(struct repair *r, uint64_t dir, struct fsck_array *entries);
/* Gives 'dir' a new tree with 'entries'; the old one is freed.  Entries of one name: the first stays. */
void repair_write_directory(struct repair *r, uint64_t dir, struct fsck_array *entries);
void repair_add_entry(struct repair *r, struct fsck_array *entries, const char *name, const struct fsck_inode *inode);

/* Writes an empty directory at inode 'number' (repair_lost.c); 'data' is room for a block. */
void repair_make_directory(struct repair *r, uint64_t number, uint32_t generation, uint32_t mode, void *data);
/* The inode that mkfs gives to /vms. */
uint64_t repair_guests_directory(const struct vmfs_super *super);

/* --- chunks (repair_chunk.c) -------------------------------------------------------------------------------------------------- */

/* Whether the chunk map has 'cluster', now. */
bool repair_is_chunk(struct repair *r, uint64_t cluster);
void repair_set_chunk(struct repair *r, uint64_t cluster, bool chunk);
/* Sets in 'map' the chunks of 'group' that are known by their headers. */
void repair_find_chunks(struct repair *r, uint64_t group, uint8_t *map);

/* --- space (repair_alloc.c) --------------------------------------------------------------------------------------------------- */

/* Takes 'count' clusters in a row, free now and before the repair; 0 without (error -ENOSPC). */
uint64_t repair_take_clusters(struct repair *r, uint32_t count);
/* Takes an item of a chunk of 'kind'; returns its block (inodes: the lock place), or 0. */
uint64_t repair_take_item(struct repair *r, uint32_t kind);
/* Marks the item that begins at 'block' as used or free.  False if it is so, or if no item begins there of a chunk that the chunk map has
 * and whose header is whole. */
bool repair_mark_item(struct repair *r, uint64_t block, bool used);
/* Makes 'cluster' a chunk with nothing in it. */
void repair_make_chunk(struct repair *r, uint64_t cluster, uint32_t kind);
/* Marks clusters of one group in its bitmap. */
void repair_mark_clusters(struct repair *r, uint64_t start, uint32_t count, bool used);

static inline bool
repair_bit(const uint8_t *bits, uint64_t n)
{
    return bits[n / 8] >> (n % 8) & 1;
}

static inline void
repair_set_bit(uint8_t *bits, uint64_t n, bool on)
{
    bits[n / 8] = (uint8_t)((bits[n / 8] & ~(1u << (n % 8))) | (unsigned)on << (n % 8));
}

#endif
