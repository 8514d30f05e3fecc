/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of the repair that saves data whose inode or map is damaged.  See repair.md. */
#ifndef BOTELLA_VMFS_FSCK_SALVAGE_H
#define BOTELLA_VMFS_FSCK_SALVAGE_H

#include "vmfs/fsck/repair_private.h"

/* --- salvage_survey.c --- */

/* Clusters that a leaf, an inode or a list names. */
struct salvage_use {
    uint64_t start, end, logical;
    uint64_t reach; /* the highest 'end' of this one and all before it */
    uint64_t owner; /* 0: not a file */
    uint32_t birth;
    bool is_inherited; /* its owner may have it from an origin */
};

/* As repair_nodes_of(), with the results of the survey. */
const struct repair_node *salvage_nodes_of(struct repair *r, uint64_t owner, size_t *ret_count);
/* The node at 'block', or NULL. */
struct repair_node *salvage_node_at(struct repair *r, uint64_t block);
/* Iterates over the uses that overlap 'of'.  'previous' is NULL at first. */
const struct salvage_use *salvage_next_use(const struct repair *r, const struct salvage_use *of,
                                           const struct salvage_use *previous);
/* Fills 'uses' with the extents and bases of a leaf, and returns their number. */
unsigned salvage_uses_of(struct repair *r, const struct repair_node *leaf,
                         struct salvage_use uses[2 * VMFS_EXTENTS_MAX]);
/* Whether both are the same clusters at the same place of a file. */
bool salvage_uses_agree(const struct salvage_use *a, const struct salvage_use *b);

/* --- salvage_origin.c --- */

struct salvage_origin {
    uint64_t inode; /* 0: the file is not a clone */
    uint32_t epoch;
};

/* What file 'number' is a clone of.  If its inode is lost, that is inferred from its nodes. */
struct salvage_origin salvage_origin_of(struct repair *r, uint64_t number);
/* The newest snapshot of 'number' up to 'epoch' that survives; all zero if there is none. */
struct vmfs_disk_snapshot salvage_snapshot_at(struct repair *r, uint64_t number, uint32_t epoch);

/* --- salvage_tree.c --- */

/* A tree, or part of one, whose top is lost. */
struct salvage_tree {
    uint64_t owner;
    uint64_t low, high;       /* its keys */
    uint32_t epoch;           /* nothing in it is younger */
    uint32_t birth;           /* of the nodes that are made for it */
    unsigned levels;          /* all pieces have a lower level */
    bool is_head;             /* so it has nothing that is on the owner's dead lists */
    struct fsck_array pieces; /* struct repair_node, by key; the caller frees it */
};

/* Finds the intact subtrees that 'tree' consisted of. */
void salvage_find_pieces(struct repair *r, struct salvage_tree *tree);
/* Writes nodes above the pieces until each has at least 'level'. */
void salvage_raise_pieces(struct repair *r, struct salvage_tree *tree, unsigned level);
/* Writes nodes above the pieces until one is left.  Without pieces the root is empty. */
struct vmfs_disk_root salvage_make_root(struct repair *r, struct salvage_tree *tree);

/* --- salvage_inode.c --- */

void salvage_inodes(struct repair *r);
void salvage_snapshots(struct repair *r);
/* Whether a directory entry with another generation may name 'inode'. */
bool salvage_may_name(const struct repair *r, const struct fsck_inode *inode, uint8_t type);

/* --- salvage_places.c --- */

/* Marks the item at 'block' as used, and restores its chunk if that is lost.  False: something
 * else is there. */
bool salvage_place(struct repair *r, uint64_t block, uint32_t kind);
void salvage_room(struct repair *r);
void salvage_unchecked(struct repair *r);

/* --- salvage_hold.c --- */

/* Marks the clusters that may be in use in a group whose bitmap is lost. */
void salvage_fill_bitmap(struct repair *r, uint64_t group, struct vmfs_disk_bitmap *bitmap);
void salvage_journals(struct repair *r);
void salvage_hold(struct repair *r);

/* --- salvage_report.c --- */

/* Records that a change with 'code' affects the whole of 'inode'. */
void salvage_note_loss(struct repair *r, const char *code, uint64_t inode);
/* Narrows the last loss to the keys of 'broken', and extends it to the files that may share that
 * node of 'owner'. */
void salvage_note_range(struct repair *r, const struct fsck_broken *broken, uint64_t owner);
/* Remembers a name, so that the report has it even if it is removed. */
void salvage_note_name(struct repair *r, uint64_t dir, const struct repair_entry *entry);
/* Tells all losses with their paths and guests. */
void salvage_report(struct repair *r);

#endif
