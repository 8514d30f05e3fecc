/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Inodes that are in use but in no directory: to /lost+found, or onto a chain of orphans if they were deleted already. */
#include "vmfs/fsck/repair_private.h"

#include "base/scope.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>

static const char lost_found[] = "lost+found";

struct lost {
    const struct fsck_inode **inodes;   /* by number */
    size_t count;
};

void
repair_make_directory(struct repair *r, uint64_t number, uint32_t generation, uint32_t mode, void *data)
{
    struct vmfs_disk_inode *inode = data;
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    repair_new(r, number + 1, VMFS_BLOCK_INODE, number, data);
    inode->generation = htole32(generation);
    inode->mode = htole32(S_IFDIR | mode);
    inode->nlink = htole32(2);
    inode->atime_ns = inode->mtime_ns = inode->ctime_ns = inode->btime_ns =
        htole64((uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec);
    inode->parent = htole64(r->fsck->super.root_inode);
    inode->epoch = htole32(1);
    if (getrandom(inode->dir_seed, sizeof inode->dir_seed, 0) != sizeof inode->dir_seed)
        memcpy(inode->dir_seed, r->fsck->super.uuid, sizeof inode->dir_seed);
    repair_put(r, number + 1, data);
}

/* The next host that uses slot 0 destroys it. */
static void
chain_orphan(struct repair *r, uint64_t number)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    struct vmfs_disk_slot *slot = (struct vmfs_disk_slot *)data;
    uint64_t block = VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT;
    if (!repair_get(r, block, VMFS_BLOCK_SLOT, data) || !repair_get(r, number + 1, VMFS_BLOCK_INODE, &inode))
        return;
    inode.orphan_prev = 0;
    inode.orphan_next = slot->orphan_head;
    slot->orphan_head = htole64(number);
    slot->orphan_count = htole64(le64toh(slot->orphan_count) + 1);
    repair_put(r, number + 1, &inode);
    repair_put(r, block, data);
    repair_did(r, false, "orphan", number, "inode %llu, which was deleted, is destroyed by the next mount",
               (unsigned long long)number);
}

static uint64_t
find_name(const struct fsck_array *entries, const char *name)
{
    const struct repair_entry *items = entries->items;
    for (size_t i = 0; i < entries->count; i++)
        if (items[i].length == strlen(name) && !memcmp(items[i].name, name, items[i].length))
            return items[i].inode;
    return 0;
}

/* Takes out all entries for which 'drop' says so. */
static void
drop_entries(struct fsck_array *entries, bool (*drop)(const struct repair_entry *, const struct lost *), const struct lost *lost)
{
    struct repair_entry *items = entries->items;
    size_t kept = 0;
    for (size_t i = 0; i < entries->count; i++)
        if (!drop(&items[i], lost))
            items[kept++] = items[i];
    entries->count = kept;
}

/* What is no directory but has that name; it gets another one in the next round, in there. */
static bool
is_lost_found(const struct repair_entry *entry, const struct lost *lost)
{
    (void)lost;
    return entry->length == strlen(lost_found) && !memcmp(entry->name, lost_found, entry->length);
}

/* Makes /lost+found; 'root' are the entries of the root. */
static void
make_lost_found(struct repair *r, struct fsck_array *root)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    struct lock_record record;
    struct fsck_inode inode = { .number = repair_take_item(r, VMFS_CHUNK_INODES), .mode = S_IFDIR };
    if (!inode.number)
        return;
    repair_read(r, inode.number, data);
    if (lock_record_decode(data, inode.number << VMFS_BLOCK_SHIFT, &record))
        repair_make_lock(r, inode.number << VMFS_BLOCK_SHIFT, LOCK_KIND_INODE);
    inode.generation = (uint32_t)r->sequence;
    repair_make_directory(r, inode.number, inode.generation, 0700, data);
    drop_entries(root, is_lost_found, NULL);
    repair_add_entry(r, root, lost_found, &inode);
    repair_write_directory(r, r->fsck->super.root_inode, root);
    repair_did(r, false, lost_found, inode.number, "/lost+found is created");
}

/* The directory of guests: mkfs puts it behind the root, so it is known without its name. */
uint64_t
repair_guests_directory(const struct vmfs_super *super)
{
    uint64_t cluster = vmfs_group_first_cluster(super, 0) + 1;
    bool one_chunk = vmfs_chunk_items(super, VMFS_CHUNK_INODES) >= 2;
    return vmfs_chunk_item_block(super, one_chunk ? cluster : cluster + 1, VMFS_CHUNK_INODES, one_chunk ? 1 : 0);
}

static int
by_number(const void *key, const void *item)
{
    uint64_t x = *(const uint64_t *)key, y = (*(const struct fsck_inode *const *)item)->number;
    return (x > y) - (x < y);
}

static bool
is_lost(const struct lost *lost, uint64_t number)
{
    return bsearch(&number, lost->inodes, lost->count, sizeof *lost->inodes, by_number);
}

#define NAME_BYTES 40

static void
name_of(uint64_t number, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, "%llu", (unsigned long long)number);
}

/* Whether one of the lost is to have this name.  Who has it gets one by its own number, in the next round. */
static bool
is_needed(const struct repair_entry *entry, const struct lost *lost)
{
    char text[NAME_BYTES] = "", name[NAME_BYTES];
    if (entry->length >= sizeof text)
        return false;
    memcpy(text, entry->name, entry->length);
    uint64_t number = strtoull(text, NULL, 10);
    name_of(number, name);
    return !strcmp(text, name) && entry->inode != number && is_lost(lost, number);
}

static void
give_name(struct repair *r, const struct fsck_inode *inode, struct fsck_array *entries)
{
    char name[NAME_BYTES];
    if (inode->number == r->hold) {
        snprintf(name, sizeof name, "unattributed-%llu", (unsigned long long)inode->number);
        repair_add_entry(r, entries, name, inode);
        repair_did(r, false, "unattributed", inode->number, "they are in /lost+found/%s; deleting that file frees them", name);
        return;
    }

    name_of(inode->number, name);
    repair_add_entry(r, entries, name, inode);
    repair_did(r, true, lost_found, inode->number, "%s inode %llu has lost its name: it is /lost+found/%s now",
               S_ISDIR(inode->mode) ? "directory" : "file", (unsigned long long)inode->number, name);
}

/* Brings a directory back into the root that is known without having a name there: that of guests, and /lost+found itself if only a
 * leaf names it that the root's tree has lost. */
static bool
bring_back(struct repair *r, const struct lost *lost, struct fsck_array *root)
{
    uint64_t root_inode = r->fsck->super.root_inode, guests = repair_guests_directory(&r->fsck->super), home = find_name(root, lost_found);
    const struct fsck_inode *inode = is_lost(lost, guests) && !find_name(root, "vms") ? fsck_inode_find(r->fsck, guests) : NULL;
    if (inode && S_ISDIR(inode->mode)) {
        repair_add_entry(r, root, "vms", inode);
        repair_write_directory(r, root_inode, root);
        repair_did(r, false, "guests", guests, "the directory of guests is /vms again");
        return true;
    }
    if (!is_lost(lost, home))
        return false;
    repair_write_directory(r, root_inode, root);
    repair_did(r, false, lost_found, home, "/lost+found is found again");
    return true;
}

static void
fill_lost_found(struct repair *r, const struct lost *lost, uint64_t home)
{
    struct fsck_array entries = { 0 };
    repair_read_directory(r, home, &entries);
    drop_entries(&entries, is_needed, lost);
    for (size_t i = 0; i < lost->count; i++)
        give_name(r, lost->inodes[i], &entries);
    repair_write_directory(r, home, &entries);
    free(entries.items);
}

/* Puts the lost where they can be found: one directory in each round. */
static void
give_names(struct repair *r, const struct lost *lost)
{
    struct fsck_array root = { 0 };
    repair_read_directory(r, r->fsck->super.root_inode, &root);
    if (!bring_back(r, lost, &root)) {
        const struct fsck_inode *home = fsck_inode_find(r->fsck, find_name(&root, lost_found));
        if (home && S_ISDIR(home->mode))
            fill_lost_found(r, lost, home->number);
        else
            make_lost_found(r, &root);
    }
    free(root.items);
}

void
repair_lost(struct repair *r)
{
    struct lost lost = { .inodes = calloc(r->fsck->notes.count + 1, sizeof *lost.inodes) };
    if (!lost.inodes) {
        r->error = -ENOMEM;
        return;
    }
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        const struct fsck_inode *inode = strcmp(note->code, "inode-lost") ? NULL : fsck_inode_find(r->fsck, note->inode);
        if (!inode)
            continue;
        if (inode->mode && inode->nlink) {
            lost.inodes[lost.count++] = inode;
        } else if (inode->mode) {
            chain_orphan(r, inode->number);
        } else if (repair_mark_item(r, inode->number, false)) {
            repair_did(r, false, "leak", inode->number, "inode %llu, which is empty, is freed", (unsigned long long)inode->number);
        }
    }
    if (lost.count)
        give_names(r, &lost);
    free(lost.inodes);
}
