/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The losses of a plan by path and guest.  Paths are known only when the plan is complete. */
#include "vmfs/fsck/salvage.h"

#include "base/scope.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

struct name {
    uint64_t dir;
    size_t order; /* removed names come first */
    struct repair_entry entry;
};

/* What the changes that lose something mean for a file. */
static const struct effect {
    const char *code, *state;
    bool loses_maps; /* clusters that look unused may hold data */
} effects[] = {
    { "inode", "lost", true },
    { "name", "lost", true },
    { "hole", "lost", true },
    { "salvage", "in-doubt", true },
    { "node", "in-doubt", true },
    { "journal", "in-doubt", true },
    { "root", "in-doubt", true },
    { "directory", "in-doubt", true },
    { "snapshots", "snapshots-lost", true },
    { "attributes", "attributes-lost", false },
    { "lost+found", "name-lost", false },
    { NULL, "in-doubt", false },
};

static void
add_loss(struct repair *r, const struct repair_loss *loss)
{
    struct repair_loss *added = fsck_array_add(r->fsck, &r->losses, sizeof *added);
    if (added)
        *added = *loss;
}

void
salvage_note_loss(struct repair *r, const char *code, uint64_t inode)
{
    const struct effect *effect = effects;
    while (effect->code && strcmp(effect->code, code) != 0)
        effect++;

    r->maps_lost |= effect->loses_maps;
    if (inode)
        add_loss(r, &(struct repair_loss){ .inode = inode, .state = effect->state });
}

/* Whether 'inode' is 'owner', or a clone that has what was born there in epoch 'birth'. */
static bool
inherits(const struct fsck *fsck, const struct fsck_inode *inode, uint64_t owner, uint32_t birth)
{
    for (size_t n = 0; inode && n < fsck->inodes.count; n++) {
        if (inode->number == owner)
            return true;
        if (birth > inode->origin_epoch)
            return false;
        inode = fsck_inode_find(fsck, inode->origin);
    }
    return false;
}

void
salvage_note_range(struct repair *r, const struct fsck_broken *broken, uint64_t owner)
{
    const struct fsck *fsck = r->fsck;
    if (fsck->error)
        return;

    unsigned shift = fsck->super.cluster_shift;
    struct repair_loss *last = (struct repair_loss *)r->losses.items + r->losses.count - 1;
    last->offset = broken->low << shift;
    if (broken->high < (uint64_t)INT64_MAX >> shift)
        last->length = (broken->high - broken->low) << shift;
    if (!broken->head)
        last->state = "snapshots-lost";

    struct repair_loss shared = *last;
    shared.state = "in-doubt";
    const struct fsck_inode *inodes = fsck->inodes.items;
    for (size_t i = 0; i < fsck->inodes.count; i++) {
        shared.inode = inodes[i].number;
        if (shared.inode != broken->inode && inherits(fsck, &inodes[i], owner, broken->birth))
            add_loss(r, &shared);
    }
}

void
salvage_note_name(struct repair *r, uint64_t dir, const struct repair_entry *entry)
{
    struct name *name = fsck_array_add(r->fsck, &r->names, sizeof *name);
    if (name)
        *name = (struct name){ .dir = dir, .order = r->names.count, .entry = *entry };
}

static int
compare(uint64_t x, uint64_t y)
{
    return (x > y) - (x < y);
}

static int
by_inode(const void *a, const void *b)
{
    return compare(((const struct name *)a)->entry.inode, ((const struct name *)b)->entry.inode);
}

static int
by_inode_and_order(const void *a, const void *b)
{
    int order = by_inode(a, b);
    if (order)
        return order;
    return compare(((const struct name *)a)->order, ((const struct name *)b)->order);
}

static void
collect_names(struct repair *r)
{
    const struct fsck_inode *inodes = r->fsck->inodes.items;
    for (size_t i = 0; i < r->fsck->inodes.count; i++) {
        struct fsck_array entries = { 0 };
        if (S_ISDIR(inodes[i].mode))
            repair_read_directory(r, inodes[i].number, &entries);
        for (size_t n = 0; n < entries.count; n++)
            salvage_note_name(r, inodes[i].number, (const struct repair_entry *)entries.items + n);
        free(entries.items);
    }

    if (r->names.count)
        qsort(r->names.items, r->names.count, sizeof(struct name), by_inode_and_order);
}

/* The oldest or the present name of 'inode', or NULL. */
static const struct name *
name_of(const struct repair *r, uint64_t inode, bool oldest)
{
    const struct name *names = r->names.items;
    const struct name key = { .entry.inode = inode };
    const struct name *name = names ? bsearch(&key, names, r->names.count, sizeof key, by_inode)
                                    : NULL;
    if (!name)
        return NULL;

    while (oldest && name > names && name[-1].entry.inode == inode)
        name--;
    while (!oldest && name + 1 < names + r->names.count && name[1].entry.inode == inode)
        name++;
    return name;
}

/* Builds the path from its end.  Bytes that are not printable ASCII become question marks. */
static const char *
path_of(const struct repair *r, const struct repair_loss *loss, char buffer[PATH_MAX])
{
    char *path = &buffer[PATH_MAX - 1];
    *path = '\0';

    for (uint64_t inode = loss->inode; inode != r->fsck->super.root_inode;) {
        bool is_last_component = *path == '\0';
        bool wants_oldest = is_last_component && strcmp(loss->state, "lost") == 0;
        const struct name *name = name_of(r, inode, wants_oldest);
        if (!name || name->entry.length >= path - buffer)
            return NULL;

        for (unsigned i = name->entry.length; i > 0; i--) {
            uint8_t byte = name->entry.name[i - 1];
            *--path = (char)(byte >= ' ' && byte <= '~' ? byte : '?');
        }
        *--path = '/';
        inode = name->dir;
    }
    return *path ? path : "/";
}

static int
by_file_and_range(const void *a, const void *b)
{
    const struct repair_loss *x = a;
    const struct repair_loss *y = b;
    if (x->inode != y->inode)
        return compare(x->inode, y->inode);
    if (x->offset != y->offset)
        return compare(x->offset, y->offset);
    if (x->length != y->length)
        return compare(x->length, y->length);
    return strcmp(x->state, y->state);
}

void
salvage_report(struct repair *r)
{
    struct repair_loss *losses = r->losses.items;
    if (!r->losses.count || !r->options->loss)
        return;

    collect_names(r);
    qsort(losses, r->losses.count, sizeof *losses, by_file_and_range);
    for (size_t i = 0; i < r->losses.count && !r->fsck->error; i++) {
        if (i && by_file_and_range(&losses[i - 1], &losses[i]) == 0)
            continue;

        char path[PATH_MAX];
        char guest[VMFS_NAME_MAX + 1];
        struct repair_loss loss = losses[i];
        loss.path = path_of(r, &loss, path);
        if (loss.path && (sscanf(loss.path, "/vms/%255[^/]", guest) == 1 ||
                          sscanf(loss.path, "/disks/%255[^/]", guest) == 1))
            loss.guest = guest;
        r->options->loss(r->options->check.arg, &loss);
    }
}
