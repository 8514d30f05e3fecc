/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Shapes of the on-disk structures that "volume debug" shows; see docs/reference/format.md. */
#include "api/shapes.h"

/* clang-format off */
static const struct api_shape shape_tree_root = GROUP(
    KEY("block", "its top node", INTEGER),
    KEY("birth", "the epoch in which that was written", INTEGER),
    KEY("level", "height of the tree", INTEGER),
    KEY("count", "number of entries", INTEGER));

static const struct api_shape shape_list_ends = GROUP(
    KEY("head", "its first block", INTEGER),
    KEY("tail", "its last block", INTEGER),
    KEY("entries", "number of entries", INTEGER));

static const struct api_shape shape_extent = GROUP(
    KEY("logical", "its first cluster in the file", INTEGER),
    KEY("physical", "its first cluster on the volume", INTEGER),
    KEY("length", "number of clusters", INTEGER),
    KEY("birth", "the epoch in which it was allocated", INTEGER),
    KEY("mask", "its mask, in hexadecimal", STRING));

static const struct api_shape shape_dirent = GROUP(
    KEY("name", "its name", STRING),
    KEY("inode", "its inode", INTEGER),
    KEY("generation", "generation of that inode", INTEGER),
    KEY("type", "its file type", INTEGER));

static const struct api_shape shape_branch = GROUP(
    KEY("key", "the lowest key below it", INTEGER),
    KEY("block", "the child node", INTEGER),
    OPT("birth", "in an extent tree: the epoch of that node", INTEGER));

static const struct api_shape shape_snapshot_entry = GROUP(
    KEY("name", "its name", STRING),
    KEY("epoch", "its epoch", INTEGER),
    KEY("flags", "its flags", INTEGER),
    KEY("size", "size of the file in bytes", INTEGER),
    KEY("clones", "number of its clones", INTEGER),
    KEY("root", "its extent tree", &shape_tree_root),
    KEY("dead", "its dead list", &shape_list_ends));

static const struct api_shape shape_run = GROUP(
    KEY("kind", "clusters, node or inode", STRING),
    KEY("start", "where it starts", INTEGER),
    KEY("count", "its length", INTEGER),
    KEY("birth", "the epoch in which it was allocated", INTEGER));

static const struct api_shape shape_super_fields = GROUP(
    OPT("label", "superblock: label of the volume", STRING),
    OPT("zone", "superblock: its zone", STRING),
    OPT("compat", "superblock: features that may be ignored", INTEGER),
    OPT("ro_compat", "superblock: features needed for writing", INTEGER),
    OPT("incompat", "superblock: features needed for reading", INTEGER),
    OPT("group_count", "superblock: number of groups", INTEGER),
    OPT("groups_closed", "superblock: last groups that may not be initialized yet", INTEGER),
    OPT("group_clusters", "superblock: clusters in a group", INTEGER),
    OPT("cluster_bytes", "superblock: size of a cluster", INTEGER),
    OPT("block_bytes", "superblock: size of a block", INTEGER),
    OPT("slot_count", "superblock: number of slots", INTEGER),
    OPT("volume_key", "superblock: the volume's key", INTEGER),
    OPT("lockop", "superblock: the locking method", INTEGER),
    OPT("fence", "superblock: the fencing method", INTEGER),
    OPT("lease_ms", "superblock: length of a lease", INTEGER),
    OPT("root_inode", "superblock: inode of the root directory", INTEGER),
    OPT("mirror_first_host", "superblock: the first group that holds mirror areas", INTEGER),
    OPT("mirror_stride", "superblock: how many groups lie between a group and its mirror", INTEGER),
    OPT("mirror_share", "superblock: early groups whose mirrors share a group", INTEGER),
    OPT("mirror_area_clusters", "superblock: clusters in a mirror area", INTEGER));

static const struct api_shape shape_slot_fields = GROUP(
    OPT("state", "slot: its state", STRING),
    OPT("host", "slot: name of its owner", STRING),
    OPT("incarnation", "slot: counts restarts of its mount daemon", INTEGER),
    OPT("journal_offset", "slot: where its journal starts", INTEGER),
    OPT("queue_head", "slot: first block of the queue of space to free", INTEGER),
    OPT("queue_tail", "slot: last block of that queue", INTEGER),
    OPT("queue_entries", "slot: entries in that queue", INTEGER),
    OPT("orphan_head", "slot: its first orphan inode", INTEGER),
    OPT("orphan_count", "slot: number of orphans", INTEGER),
    OPT("reserve_head", "slot: first block of its reserve list", INTEGER),
    OPT("reserve_clusters", "slot: clusters in its reserve", INTEGER));

static const struct api_shape shape_space_fields = GROUP(
    OPT("groups_begun", "volume block: groups that are initialized", INTEGER),
    OPT("set", "bitmap, chunk map: the bits that are set, such as 1-5 7", STRING),
    OPT("clusters_free", "summary: free clusters", INTEGER),
    OPT("inode_items_free", "summary: free places for inodes", INTEGER),
    OPT("node_items_free", "summary: free places for nodes", INTEGER),
    OPT("inode_chunks", "summary: chunks of inodes", INTEGER),
    OPT("mirror_slots", "summary: slots of its mirror area that are in use", INTEGER),
    OPT("kind", "chunk: inodes or nodes", STRING),
    OPT("items", "chunk: number of places", INTEGER),
    OPT("used", "chunk: the places in use, such as 1-5 7", STRING),
    OPT("runs", "list: its entries", ARRAY(&shape_run)));

static const struct api_shape shape_inode_fields = GROUP(
    OPT("uid", "inode: its user", INTEGER),
    OPT("gid", "inode: its group", INTEGER),
    OPT("nlink", "inode: number of links", INTEGER),
    OPT("flags", "inode: its flags", INTEGER),
    OPT("size", "inode: size in bytes", INTEGER),
    OPT("dead_clusters", "inode: clusters held only by snapshots", INTEGER),
    OPT("mtime_ns", "inode: when it was modified", INTEGER),
    OPT("orphan_next", "inode: the next orphan", INTEGER),
    OPT("epoch", "inode: its current epoch", INTEGER),
    OPT("shared_epoch", "inode: the newest epoch that is shared", INTEGER),
    OPT("snapshot_count", "inode: number of snapshots", INTEGER),
    OPT("origin_inode", "inode: the file that it is a clone of", INTEGER),
    OPT("origin_epoch", "inode: epoch of that file's snapshot", INTEGER),
    OPT("dead", "inode: its dead list", &shape_list_ends),
    OPT("root", "inode: its tree", &shape_tree_root),
    OPT("dir_entries", "inode: number of directory entries", INTEGER),
    OPT("target", "inode: target of the symbolic link", STRING),
    OPT("extents", "inode, leaf: its extents", ARRAY(&shape_extent)),
    OPT("entries", "inode, leaf: its directory entries", ARRAY(&shape_dirent)),
    OPT("birth", "node: the epoch in which it was written", INTEGER),
    OPT("level", "node: its height; 0 for a leaf", INTEGER),
    OPT("branches", "node: its children", ARRAY(&shape_branch)));

static const struct api_shape shape_lock_fields = GROUP(
    OPT("protects", "lock: volume, group, inode or test", STRING),
    OPT("phase", "lock: its phase", STRING),
    OPT("lock_sequence", "lock: counts its changes", INTEGER),
    OPT("held_by", "lock: its exclusive holder", STRING),
    OPT("other", "lock: the other host of a handover", STRING));

const struct api_shape shape_disk_block = OPEN_TYPE("DiskBlock",
    "a block of metadata; a lock has a further key sharer_N for each shared holder", STRING,
    KEY("block", "its number", INTEGER),
    OPT("type", "its type, which decides the other keys", STRING),
    OPT("damage", "what is wrong with it", STRING),
    OPT("sequence", "sequence number in its header", INTEGER),
    OPT("owner", "owner in its header", INTEGER),
    OPT("size_bytes", "size of the volume", INTEGER),
    OPT("journal_bytes", "size of a journal", INTEGER),
    OPT("generation", "generation of the slot or inode", INTEGER),
    OPT("mode", "mode of the lock, or of the inode in octal", STRING),
    OPT("parent", "parent of the lock or inode", INTEGER),
    OPT("clusters", "clusters of the group or inode", INTEGER),
    OPT("next", "the next block of a list or snapshot table", INTEGER),
    OPT("snapshots", "the snapshots of a file", ONE_OF(
        CASE("inode: first block of its snapshot table", INTEGER),
        CASE("snapshot table: its entries", ARRAY(&shape_snapshot_entry)))),
    INCLUDE(shape_super_fields),
    INCLUDE(shape_slot_fields),
    INCLUDE(shape_space_fields),
    INCLUDE(shape_inode_fields),
    INCLUDE(shape_lock_fields));
/* clang-format on */
