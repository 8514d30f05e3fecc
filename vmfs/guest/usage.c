/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What guests are promised and what they use.  Every file keeps its own sums (inode: clusters, dead_clusters), so one block is read for
 * each file in vms/GUEST and disks/UUID, whatever is in it; nothing else on the volume is looked at.
 *
 * Nobody is disturbed: a file that another host holds is read as it stands on the LUN, which may be some seconds old.
 */
#include "vmfs/inode/inode.h"

#include "base/scope.h"
#include "base/text.h"
#include "vmfs/tree/pair.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct gather {
    struct vmfs_volume *vol;
    struct vmfs_guest_usage *guests;
    unsigned count, room;
    bool is_foreign;
};

/* One round of vmfs_readdir(): entries of one type, read before anything is done with them, as the directory's lock is begun then. */
struct page {
    uint8_t type;
    struct { uint64_t number; uint32_t generation; char name[VMFS_GUEST_NAME_MAX + 1]; } entries[VMFS_READDIR_MAX];
    unsigned count, seen;
    uint64_t cookie;
};

static bool
note_entry(void *arg, const char *name, uint64_t number, uint32_t generation, uint8_t type, uint64_t cookie)
{
    struct page *page = arg;
    page->cookie = cookie;
    page->seen++;
    if (type != page->type || (type == DT_DIR && text_check_name(name)))
        return true;
    page->entries[page->count].number = number;
    page->entries[page->count].generation = generation;
    if (type == DT_DIR)
        text_copy(page->entries[page->count].name, name);
    page->count++;
    return page->count < VMFS_READDIR_MAX;
}

typedef int each_entry(struct gather *gather, struct vmfs_inode *inode, const char *name);

/* Calls 'each' for the entries of 'dir' of 'type'; what is deleted meanwhile is left out. */
static int
for_each(struct gather *gather, struct vmfs_inode *dir, uint8_t type, each_entry *each)
{
    CLEANUP_FREE struct page *page = calloc(1, sizeof *page);
    if (!page)
        return -ENOMEM;
    int err = 0;
    page->type = type;
    do {
        page->count = page->seen = 0;
        err = vmfs_readdir(dir, page->cookie, note_entry, page);
        for (unsigned i = 0; i < page->count && !err; i++) {
            struct vmfs_inode *inode;
            err = vmfs_inode_get(gather->vol, page->entries[i].number, page->entries[i].generation, &inode);
            if (!err) {
                err = each(gather, inode, page->entries[i].name);
                vmfs_inode_put(inode);
            }
            err = err == -ESTALE ? 0 : err;
        }
    } while (!err && page->seen);
    return err;
}

/* --- one file --------------------------------------------------------------------------------------------------------------------- */

/* With snapshots, a sample of the map is read too.  That of a guest on another host may be unreadable for a moment. */
static uint64_t
held_clusters(const struct vmfs_tree *tree)
{
    uint64_t dead = le64toh(tree->inode->inode->dead_clusters), all = le64toh(tree->inode->inode->clusters);
    struct vmfs_pair_census census = { 0 };
    if (!tree->inode->inode->snapshot_count || dead >= all || vmfs_pair_count(tree, &census))
        return dead;
    return dead + MIN_OF((uint64_t)census.count, (all - dead) / 2);
}

static int
read_usage(const struct vmfs_tree *tree, void *arg)
{
    const struct vmfs_disk_inode *disk = tree->inode->inode;
    unsigned shift = tree->vol->super.cluster_shift;
    *(struct vmfs_usage *)arg = (struct vmfs_usage){
        .files = 1, .size_bytes = le64toh(disk->size), .used_bytes = le64toh(disk->clusters) << shift,
        .held_bytes = held_clusters(tree) << shift,
    };
    return 0;
}

/* Asks nobody for the file. */
static int
read_weak(struct vmfs_inode *inode, struct vmfs_usage *ret_usage)
{
    struct vmfs_access access;
    int err = vmfs_access_begin(&access, inode, VMFS_LOCK_WEAK, false);
    if (err)
        return err;
    err = read_usage(&access.tree, ret_usage);
    int end = vmfs_access_end(&access);
    return end ? end : err;
}

static int
add_file(struct gather *gather, struct vmfs_inode *inode, const char *name)
{
    struct vmfs_usage *sum = &gather->guests[gather->count - 1].usage, usage;
    (void)name;
    /* A new file may not be on the LUN yet: then its host is asked after all. */
    int err = read_weak(inode, &usage);
    if (err)
        err = vmfs_inode_read(inode, read_usage, &usage);
    if (err)
        return err;
    sum->files++;
    sum->size_bytes += usage.size_bytes;
    sum->used_bytes += usage.used_bytes;
    sum->held_bytes += usage.held_bytes;
    return 0;
}

/* --- guests ----------------------------------------------------------------------------------------------------------------------- */

static int
add_guest(struct gather *gather, struct vmfs_inode *dir, const char *name)
{
    if (gather->count == gather->room) {
        unsigned room = gather->room ? 2 * gather->room : 64;
        struct vmfs_guest_usage *guests = reallocarray(gather->guests, room, sizeof *guests);
        if (!guests)
            return -ENOMEM;
        gather->guests = guests;
        gather->room = room;
    }
    struct vmfs_guest_usage *guest = &gather->guests[gather->count++];
    *guest = (struct vmfs_guest_usage){ .is_foreign = gather->is_foreign };
    text_copy(guest->name, name);
    return for_each(gather, dir, DT_REG, add_file);
}

static int
add_guests(struct gather *gather, const char *folder, bool is_foreign)
{
    struct vmfs_inode *dir;
    int err = vmfs_walk(gather->vol, folder, &dir);
    if (err)
        return err == -ENOENT ? 0 : err;
    gather->is_foreign = is_foreign;
    err = for_each(gather, dir, DT_DIR, add_guest);
    vmfs_inode_put(dir);
    return is_foreign && err == -ENOTDIR ? 0 : err;
}

static int
by_name(const void *a, const void *b)
{
    return strcmp(((const struct vmfs_guest_usage *)a)->name, ((const struct vmfs_guest_usage *)b)->name);
}

int
vmfs_usage(struct vmfs_volume *vol, struct vmfs_guest_usage **ret_guests, unsigned *ret_count)
{
    struct gather gather = { .vol = vol };
    int err = add_guests(&gather, "vms", false);
    if (!err)
        err = add_guests(&gather, "disks", true);
    if (err) {
        free(gather.guests);
        return err;
    }
    if (gather.count)
        qsort(gather.guests, gather.count, sizeof *gather.guests, by_name);
    *ret_guests = gather.guests;
    *ret_count = gather.count;
    return 0;
}
