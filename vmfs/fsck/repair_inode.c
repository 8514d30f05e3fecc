/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Repair of inodes: lost ones, tables of snapshots, dead lists, and the counters that every inode has.
 *
 * A clone lives on a snapshot of its origin.  Where that snapshot is lost, a deleted snapshot takes its
 * place: it keeps the epoch, so that nobody writes in place or frees what the clone has.
 */
#include "vmfs/fsck/repair_private.h"

#include "base/scope.h"
#include "vmfs/fsck/salvage.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* --- lost inodes -------------------------------------------------------------------------------------------------------------- */

uint32_t
repair_cloned_generation(const struct repair *r, uint64_t number)
{
    const struct fsck_clone *clones = r->fsck->clones.items;
    size_t i = fsck_clones_find(r->fsck, number, 0);
    return i < r->fsck->clones.count && clones[i].origin == number ? clones[i].inode->origin_generation : 0;
}

static void
lose_inode(struct repair *r, uint64_t number)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096))) = { 0 };
    if (number == r->fsck->super.root_inode) {
        repair_make_directory(r, number, 1, 0755, data);
        repair_did(r, true, "root", number, "the root directory is rebuilt");
    } else if (repair_mark_item(r, number, false)) {
        repair_write(r, (number + 1) << VMFS_BLOCK_SHIFT, data, sizeof data);
        repair_did(r, true, "inode", number, "inode %llu is lost, with the map of its data", (unsigned long long)number);
    }
}

/* A file goes on without the attributes that are in a block of their own, if that is 'block'. */
static bool
drop_attributes(struct repair *r, uint64_t number, uint64_t block)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    if (!repair_get(r, number + 1, VMFS_BLOCK_INODE, &inode) || le64toh(inode.xattr_block) != block)
        return false;
    inode.xattr_block = 0;
    repair_put(r, number + 1, &inode);
    repair_did(r, true, "attributes", number, "inode %llu loses some of its extended attributes", (unsigned long long)number);
    return true;
}

void
repair_inodes(struct repair *r)
{
    uint64_t root = r->fsck->super.root_inode;
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        bool extra = note->type == VMFS_BLOCK_OVERFLOW || !strcmp(note->code, "overflow-range") || !strcmp(note->code, "xattr-block");
        /* A symlink without its end would lead elsewhere. */
        if (note->type == VMFS_BLOCK_INODE || (extra && !drop_attributes(r, note->inode, note->block)))
            lose_inode(r, note->inode);
    }
    if (!repair_found(r, "root-missing", 0) || repair_found(r, "block-damaged", root) || repair_found(r, "block-unreadable", root))
        return;
    /* Its place is known, so nothing can be left there: it would have been found again. */
    if (!fsck_inode_find(r->fsck, root) && !repair_mark_item(r, root, true)) {
        repair_make_chunk(r, vmfs_cluster_of_block(&r->fsck->super, root), VMFS_CHUNK_INODES);
        (void)fsck_blocks_add(r->fsck, &r->rebuilt_chunks, vmfs_cluster_of_block(&r->fsck->super, root));
        (void)repair_mark_item(r, root, true);
    }
    lose_inode(r, root);
}

/* --- tables of snapshots ------------------------------------------------------------------------------------------------------ */

/* Calls for every block of the table of 'number' that is whole, also behind one that is not. */
static void
for_each_table(struct repair *r, uint64_t number, void (*each)(struct repair *, uint64_t block, void *), void *arg)
{
    size_t count;
    const struct repair_node *nodes = salvage_nodes_of(r, number, &count);
    for (size_t i = 0; i < count; i++)
        if (nodes[i].type == VMFS_BLOCK_SNAPSHOTS && !nodes[i].is_stale)
            each(r, nodes[i].block, arg);
}

static void
read_table(struct repair *r, uint64_t block, void *snapshots)
{
    struct vmfs_disk_snapshots table __attribute__((aligned(4096)));
    bool good = repair_get(r, block, VMFS_BLOCK_SNAPSHOTS, &table);
    for (uint32_t i = 0; good && i < le32toh(table.count); i++) {
        struct vmfs_disk_snapshot *snapshot = fsck_array_add(r->fsck, snapshots, sizeof *snapshot);
        if (snapshot)
            *snapshot = table.entry[i];
    }
}

void
repair_read_snapshots(struct repair *r, uint64_t number, struct fsck_array *snapshots)
{
    for_each_table(r, number, read_table, snapshots);
}

static void
free_table(struct repair *r, uint64_t block, void *arg)
{
    (void)arg;
    (void)repair_mark_item(r, block, false);
}

static int
by_epoch(const void *a, const void *b)
{
    uint32_t x = le32toh(((const struct vmfs_disk_snapshot *)a)->epoch), y = le32toh(((const struct vmfs_disk_snapshot *)b)->epoch);
    return (x > y) - (x < y);
}

/* Counts the clones of each snapshot; makes those that clones need and that are not there. */
static void
fit_clones(struct repair *r, uint64_t number, struct fsck_array *snapshots)
{
    const struct fsck_clone *clones = r->fsck->clones.items;
    for (size_t i = 0; i < snapshots->count; i++)
        ((struct vmfs_disk_snapshot *)snapshots->items)[i].clones = 0;
    for (size_t i = fsck_clones_find(r->fsck, number, 0); i < r->fsck->clones.count && clones[i].origin == number; i++) {
        struct vmfs_disk_snapshot *snapshot = NULL;
        for (size_t n = 0; n < snapshots->count && !snapshot; n++)
            if (le32toh(((struct vmfs_disk_snapshot *)snapshots->items)[n].epoch) == clones[i].epoch)
                snapshot = (struct vmfs_disk_snapshot *)snapshots->items + n;
        if (!snapshot) {
            snapshot = fsck_array_add(r->fsck, snapshots, sizeof *snapshot);
            if (!snapshot)
                return;
            snapshot->epoch = htole32(clones[i].epoch);
            snapshot->flags = htole32(VMFS_SNAPSHOT_DELETED);
            snprintf((char *)snapshot->name, sizeof snapshot->name, "lost-%u", clones[i].epoch);
        }
        snapshot->clones = htole32(le32toh(snapshot->clones) + 1);
    }
    if (snapshots->count)
        qsort(snapshots->items, snapshots->count, sizeof(struct vmfs_disk_snapshot), by_epoch);
}

/* The inode says, too, of which epoch its newest snapshot is: if none is, but one has an epoch that is yet to come, it is that one. */
static void
mend_newest(const struct vmfs_disk_inode *inode, struct fsck_array *snapshots)
{
    struct vmfs_disk_snapshot *items = snapshots->items, *newest = NULL;
    for (size_t i = 0; i < snapshots->count; i++) {
        if (items[i].epoch == inode->shared_epoch)
            return;
        if (le32toh(items[i].epoch) >= le32toh(inode->epoch))
            newest = &items[i];
    }
    if (newest && le32toh(inode->shared_epoch) > le32toh(inode->origin_epoch))
        newest->epoch = inode->shared_epoch;
}

/* Takes out what cannot be a snapshot of 'inode'; returns the epoch of the newest one that is left. */
static uint32_t
drop_impossible(const struct vmfs_disk_inode *inode, struct fsck_array *snapshots)
{
    struct vmfs_disk_snapshot *items = snapshots->items;
    uint32_t last = le32toh(inode->origin_epoch);
    size_t kept = 0;
    for (size_t i = 0; i < snapshots->count; i++) {
        uint32_t epoch = le32toh(items[i].epoch);
        if (epoch <= last || epoch == UINT32_MAX || (epoch >= le32toh(inode->epoch) && !items[i].clones))
            continue;
        last = epoch;
        items[kept++] = items[i];
    }
    snapshots->count = kept;
    return last;
}

/* Writes the table, from its end on; returns its first block. */
static uint64_t
write_snapshots(struct repair *r, uint64_t number, const struct fsck_array *snapshots)
{
    struct vmfs_disk_snapshots table __attribute__((aligned(4096)));
    const struct vmfs_disk_snapshot *items = snapshots->items;
    uint64_t next = 0;
    for (size_t end = snapshots->count; end && !r->error;) {
        size_t count = (end - 1) % VMFS_SNAPSHOTS_MAX + 1;
        uint64_t block = repair_take_item(r, VMFS_CHUNK_NODES);
        repair_new(r, block, VMFS_BLOCK_SNAPSHOTS, number, &table);
        end -= count;
        memcpy(table.entry, items + end, count * sizeof *items);
        table.next = htole64(next);
        table.count = htole32((uint32_t)count);
        if (block)
            repair_put(r, block, &table);
        next = block;
    }
    return next;
}

/* A deleted snapshot whose last clone is lost has that clone's data, and the next mount would free it. */
static void
keep_for_lost_clones(struct repair *r, uint64_t number, struct vmfs_disk_inode *inode, struct fsck_array *snapshots)
{
    struct vmfs_disk_snapshot *items = snapshots->items;
    for (size_t i = 0; i < snapshots->count && !r->options->free_unattributed; i++) {
        uint32_t epoch = le32toh(items[i].epoch);
        bool has_clones = fsck_clones_find(r->fsck, number, epoch) != fsck_clones_find(r->fsck, number, epoch + 1);
        if (!items[i].flags || !items[i].clones || has_clones)
            continue;

        items[i].flags = 0;
        memset(items[i].name, 0, sizeof items[i].name);
        snprintf((char *)items[i].name, sizeof items[i].name, "salvaged-%u", epoch);
        if (le32toh(inode->flags) & VMFS_INODE_HIDDEN) {
            inode->flags &= ~htole32(VMFS_INODE_HIDDEN);
            inode->nlink = htole32(1);
        }
        repair_did(r, false, "snapshots", number, "inode %llu: what a lost clone had from it is now snapshot %s",
                   (unsigned long long)number, (const char *)items[i].name);
    }
}

static void
add_snapshot(struct repair *r, struct fsck_array *snapshots, const struct vmfs_disk_snapshot *added)
{
    struct vmfs_disk_snapshot *items = snapshots->items;
    size_t i = 0;
    while (i < snapshots->count && items[i].epoch != added->epoch)
        i++;

    struct vmfs_disk_snapshot *to = i < snapshots->count ? &items[i] : fsck_array_add(r->fsck, snapshots, sizeof *to);
    if (to)
        *to = *added;
}

void
repair_rebuild_snapshots(struct repair *r, uint64_t number, const struct fsck_array *added)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    struct fsck_array snapshots = { 0 };
    if (!repair_get(r, number + 1, VMFS_BLOCK_INODE, &inode) || !S_ISREG(le32toh(inode.mode)))
        return;
    uint32_t before = le32toh(inode.snapshot_count);
    for_each_table(r, number, read_table, &snapshots);
    size_t lost = before > snapshots.count ? before - snapshots.count : 0;
    mend_newest(&inode, &snapshots);
    keep_for_lost_clones(r, number, &inode, &snapshots);
    for (size_t i = 0; added && i < added->count; i++)
        add_snapshot(r, &snapshots, (const struct vmfs_disk_snapshot *)added->items + i);
    fit_clones(r, number, &snapshots);
    size_t found = snapshots.count;
    uint32_t last = drop_impossible(&inode, &snapshots);
    lost += found - snapshots.count;
    for_each_table(r, number, free_table, NULL);
    inode.snapshots = htole64(write_snapshots(r, number, &snapshots));
    inode.snapshot_count = htole32((uint32_t)snapshots.count);
    inode.shared_epoch = htole32(last);
    inode.epoch = htole32(MAX_OF(le32toh(inode.epoch), last + 1));
    if (lost) {
        (void)fsck_blocks_add(r->fsck, &r->outdated_lists, number);
        (void)fsck_blocks_add(r->fsck, &r->lost_snapshots, number);
    }
    if (!r->error && !r->fsck->error)
        repair_put(r, number + 1, &inode);
    free(snapshots.items);
    repair_did(r, lost, "snapshots", number, "inode %llu: its table of snapshots is rebuilt; %zu snapshots are lost",
               (unsigned long long)number, lost);
}

/* Whose table has what 'note' tells; 0: it is not about snapshots. */
static uint64_t
table_of(const struct repair *r, const struct fsck_note *note)
{
    const struct fsck_inode *inode = fsck_inode_find(r->fsck, note->inode);
    if (!strcmp(note->code, "origin-snapshot") && inode)
        return inode->origin;
    bool about = !strncmp(note->code, "snapshot", 8) || !strcmp(note->code, "inode-shared") || note->type == VMFS_BLOCK_SNAPSHOTS;
    return about ? note->inode : 0;
}

/* A clone of an epoch that its origin has no snapshot of, while another snapshot misses a clone: it is of that one. */
static bool
find_snapshot_of(struct repair *r, const struct fsck_inode *clone)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    struct fsck_array snapshots = { 0 };
    const struct fsck_clone *clones = r->fsck->clones.items;
    uint32_t epoch = 0;
    for_each_table(r, clone->origin, read_table, &snapshots);
    const struct vmfs_disk_snapshot *items = snapshots.items;
    for (size_t i = 0; i < snapshots.count; i++) {
        uint32_t found = 0;
        for (size_t n = fsck_clones_find(r->fsck, clone->origin, le32toh(items[i].epoch));
             n < r->fsck->clones.count && clones[n].origin == clone->origin && clones[n].epoch == le32toh(items[i].epoch); n++)
            found++;
        if (le32toh(items[i].clones) > found)
            epoch = le32toh(items[i].epoch);
    }
    free(snapshots.items);
    if (!epoch || !repair_get(r, clone->number + 1, VMFS_BLOCK_INODE, &inode))
        return false;
    inode.origin_epoch = htole32(epoch);
    inode.shared_epoch = htole32(MAX_OF(le32toh(inode.shared_epoch), epoch));
    inode.epoch = htole32(MAX_OF(le32toh(inode.epoch), le32toh(inode.shared_epoch) + 1));
    repair_put(r, clone->number + 1, &inode);
    repair_did(r, false, "clone", clone->number, "inode %llu is a clone of the snapshot of epoch %u",
               (unsigned long long)clone->number, epoch);
    return true;
}

/* Clones whose origin or snapshot is not there.  Before the tables: an origin that misses a clone would forget it. */
void
repair_clones(struct repair *r)
{
    for (size_t i = 0; i < r->fsck->notes.count && !r->error; i++) {
        const struct fsck_note *note = repair_note(r, i);
        const struct fsck_inode *clone = strncmp(note->code, "origin-", 7) ? NULL : fsck_inode_find(r->fsck, note->inode);
        if (!clone)
            continue;
        bool missing = !strcmp(note->code, "origin-missing");
        /* After a loss, the snapshot that misses a clone more likely misses a lost one. */
        bool table_is_whole = !r->maps_lost && !repair_found(r, "snapshots-count", clone->origin) &&
                              !repair_found(r, "inode-shared", clone->origin);
        if (!missing && table_is_whole && find_snapshot_of(r, clone))
            return;
        /* Nothing says then what of its tree is its own. */
        if (missing || !clone->origin_epoch) {
            lose_inode(r, note->inode);
            return;
        }
    }
}

void
repair_snapshots(struct repair *r)
{
    for (size_t i = 0; i < r->fsck->notes.count && !r->error; i++) {
        struct fsck_inode *inode = fsck_inode_find(r->fsck, table_of(r, repair_note(r, i)));
        if (!inode || inode->rebuilt)
            continue;
        inode->rebuilt = S_ISREG(inode->mode);
        repair_rebuild_snapshots(r, inode->number, NULL);
    }
}

/* The snapshot that a file was being made into is gone: the file stays what it is, partly this and partly that. */
void
repair_rollbacks(struct repair *r)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    for (size_t i = 0; i < r->fsck->notes.count && !r->error; i++) {
        const struct fsck_note *note = repair_note(r, i);
        if (strcmp(note->code, "rollback-snapshot") || !repair_get(r, note->inode + 1, VMFS_BLOCK_INODE, &inode))
            continue;
        inode.rollback_epoch = 0;
        repair_put(r, note->inode + 1, &inode);
        repair_did(r, true, "rollback", note->inode,
                   "inode %llu has an unfinished rollback, and its snapshot is gone: it keeps a mixture of old and new data",
                   (unsigned long long)note->inode);
    }
}

/* --- epochs ------------------------------------------------------------------------------------------------------------------- */

/* If most of a file is younger than its epoch it is the epoch that is wrong. */
void
repair_epochs(struct repair *r)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    uint64_t last = 0;
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        bool none = !strcmp(note->code, "inode-epoch");
        if ((!none && strcmp(note->code, "extent-birth")) || note->inode == last || !repair_get(r, note->inode + 1, VMFS_BLOCK_INODE, &inode))
            continue;
        const struct fsck_inode *found = fsck_inode_find(r->fsck, last = note->inode);
        uint32_t youngest = MAX_OF(found->youngest, 1u);
        if ((!none && 2 * found->younger <= found->extents) || youngest == UINT32_MAX)
            continue;
        inode.epoch = htole32(youngest);
        repair_put(r, last + 1, &inode);
        repair_did(r, false, "epoch", last, "inode %llu: its epoch is %u", (unsigned long long)last, youngest);
    }
}

/* --- dead lists --------------------------------------------------------------------------------------------------------------- */

/* Without its lists the file keeps all it shows; what only its snapshots have is freed by the next repair after they are
 * deleted. */
static void
drop_dead_lists(struct repair *r, uint64_t number)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    struct vmfs_disk_snapshots table __attribute__((aligned(4096)));
    size_t left = r->fsck->nodes.count + 1;
    if (!repair_get(r, number + 1, VMFS_BLOCK_INODE, &inode))
        return;
    uint64_t block = le64toh(inode.snapshots);
    memset(&inode.dead, 0, sizeof inode.dead);
    repair_put(r, number + 1, &inode);
    for (; block && left-- && repair_get(r, block, VMFS_BLOCK_SNAPSHOTS, &table); block = le64toh(table.next)) {
        for (uint32_t i = 0; i < le32toh(table.count); i++)
            memset(&table.entry[i].dead, 0, sizeof table.entry[i].dead);
        repair_put(r, block, &table);
    }
    repair_did(r, false, "dead-list", number, "inode %llu: its lists of what only snapshots have are dropped",
               (unsigned long long)number);
}

static int
by_number(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

/* The blocks of all nodes that trees lead to and that have something wrong in them, in order. */
static void
find_broken(struct repair *r, struct fsck_array *to)
{
    const struct fsck_broken *broken = r->fsck->broken.items;
    for (size_t i = 0; i < r->fsck->broken.count; i++) {
        uint64_t *block = fsck_array_add(r->fsck, to, sizeof *block);
        if (block)
            *block = broken[i].block;
    }
    if (to->count)
        qsort(to->items, to->count, sizeof(uint64_t), by_number);
}

void
repair_dead_lists(struct repair *r)
{
    struct fsck_array broken = { 0 };
    const struct fsck_claim *a, *b;
    uint64_t last = 0;
    const struct fsck_inode *inodes = r->fsck->inodes.items;
    for (size_t i = 0; i < r->fsck->inodes.count; i++)
        if (fsck_blocks_has(&r->outdated_lists, inodes[i].number))
            drop_dead_lists(r, inodes[i].number);
    fsck_blocks_clear(&r->outdated_lists);

    find_broken(r, &broken);
    /* Dead clusters that another structure, another file or another list has too. */
    if (repair_conflict(r, &a, &b) && (a->kind == FSCK_CLAIM_DEAD || b->kind == FSCK_CLAIM_DEAD))
        drop_dead_lists(r, last = a->kind == FSCK_CLAIM_DEAD ? a->inode : b->inode);
    for (size_t i = 0; i < r->fsck->notes.count && !r->error; i++) {
        const struct fsck_note *note = repair_note(r, i);
        /* A damaged node that no tree has is one that only a list names. */
        bool about = !strncmp(note->code, "dead-", 5) || !strncmp(note->code, "list-", 5) || note->type == VMFS_BLOCK_LIST ||
                     (note->type == VMFS_BLOCK_EXTENTS &&
                      !(broken.count && bsearch(&note->block, broken.items, broken.count, sizeof(uint64_t), by_number)));
        if (about && note->inode && note->inode != last)
            drop_dead_lists(r, last = note->inode);
    }
    free(broken.items);
}

/* --- counters ----------------------------------------------------------------------------------------------------------------- */

static void
fit_inode(const struct repair *r, const struct fsck_inode *found, struct vmfs_disk_inode *inode)
{
    bool root = found->number == r->fsck->super.root_inode, linked = found->entries || root;
    if (S_ISDIR(found->mode)) {
        inode->nlink = htole32(linked ? 2 + (uint32_t)found->subdirs : 0);
        inode->root.birth = 0;
        if (linked)
            inode->parent = htole64(root ? found->number : found->parent);
    } else {
        inode->nlink = htole32((uint32_t)found->entries);
    }
    if (S_ISREG(found->mode)) {
        inode->clusters = htole64(found->clusters_found);
        inode->dead_clusters = htole64(found->dead_found);
    } else {
        inode->clusters = inode->dead_clusters = 0;
        inode->size = S_ISLNK(found->mode) ? inode->size : 0;
    }
    if (linked || !found->nlink)
        inode->flags &= ~htole32(linked || !repair_cloned_generation(r, found->number) ? VMFS_INODE_HIDDEN : 0);
}

void
repair_counts(struct repair *r)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096))), before __attribute__((aligned(4096)));
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        const struct fsck_inode *found = note->inode ? fsck_inode_find(r->fsck, note->inode) : NULL;
        if (!found || !found->readable || !repair_get(r, found->number + 1, VMFS_BLOCK_INODE, &inode))
            continue;
        before = inode;
        fit_inode(r, found, &inode);
        if (!memcmp(&before, &inode, sizeof inode))
            continue;
        repair_put(r, found->number + 1, &inode);
        repair_did(r, false, "inode-counts", found->number, "inode %llu: links and sizes are recounted",
                   (unsigned long long)found->number);
    }
}
