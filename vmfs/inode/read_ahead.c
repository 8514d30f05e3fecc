/* SPDX-License-Identifier: GPL-2.0-or-later */
/* See read_ahead.h.  Each inode gets an ordinary read access, on a thread of its own. */
#include "vmfs/inode/read_ahead.h"

#include "base/scope.h"
#include "vmfs/as_of.h"
#include "vmfs/inode/name.h"
#include "vmfs/meta/vlock.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <string.h>

#define INODES_MAX 32u
#define ENTRIES_MAX 64u
#define STACK_BYTES (256u << 10)
#define PATH_WAIT_MS 200u /* for another thread that is validating the same inode */

struct item {
    struct vmfs_inode *inode;
    uint64_t as_of_ns;
    uint32_t wait_ms;
    pthread_t thread;
    bool with_content, started;
};

struct prediction {
    struct item items[INODES_MAX];
    unsigned count;
    const char *name; /* the next component */
    size_t length;
    bool hidden;
    uint64_t cookie; /* of the last entry that add_entries() has added */
};

static int
add(struct prediction *all, struct vmfs_volume *vol, const struct vmfs_dirent *entry,
    uint32_t wait_ms)
{
    if (all->count == INODES_MAX)
        return -E2BIG;

    struct item *item = &all->items[all->count];
    int err = vmfs_inode_get(vol, entry->inode, entry->generation, &item->inode);
    item->wait_ms = wait_ms;
    if (!err)
        all->count++;
    return err;
}

static int
add_component(const struct vmfs_tree *tree, struct prediction *all)
{
    struct vmfs_dirent entry;
    int err = vmfs_dir_lookup(tree, all->name, all->length, &entry);
    if (err)
        return err;
    return add(all, tree->vol, &entry, PATH_WAIT_MS);
}

/* Without a wait, so that no other host is asked for a file that may not be needed. */
static int
add_files(const struct vmfs_tree *tree, struct prediction *all)
{
    struct vmfs_dirent entry = { .cookie = 0 };
    int err = 0;
    for (unsigned i = 0; !err && i < ENTRIES_MAX; i++) {
        err = vmfs_dir_next(tree, entry.cookie, &entry);
        if (!err && entry.type == DT_REG && (all->hidden || entry.name[0] != '.'))
            err = add(all, tree->vol, &entry, 0);
    }
    return err;
}

static int
add_entries(const struct vmfs_tree *tree, struct prediction *all)
{
    for (;;) {
        struct vmfs_dirent entry;
        int err = vmfs_dir_next(tree, all->cookie, &entry);
        if (!err)
            err = add(all, tree->vol, &entry, 0);
        if (err)
            return err;
        all->cookie = entry.cookie;
    }
}

/* Adds what 'more' finds in the last inode.  What a torn read has found may not be an inode. */
static int
extend(struct prediction *all, int (*more)(const struct vmfs_tree *tree, struct prediction *all))
{
    unsigned count = all->count;
    struct item *last = &all->items[count - 1];
    struct vmfs_access access;

    int err = vmfs_access_begin_within(&access, last->inode, VMFS_LOCK_READ, false, last->wait_ms);
    if (err) {
        last->wait_ms = 0;
        return err;
    }

    err = vmfs_tree_is_dir(&access.tree) ? more(&access.tree, all) : -ENOTDIR;
    int torn = vmfs_access_end(&access);
    if (!torn)
        return err;

    while (all->count > count)
        vmfs_inode_put(all->items[--all->count].inode);
    return torn;
}

static void
predict(struct prediction *all, struct vmfs_volume *vol, enum vmfs_read_ahead what)
{
    int err = add(all, vol, &(struct vmfs_dirent){ .inode = vmfs_root(vol) }, PATH_WAIT_MS);
    while (!err) {
        all->name += strspn(all->name, "/");
        all->length = strcspn(all->name, "/");
        if (all->length == 0)
            break;
        err = all->length > VMFS_NAME_MAX ? -ENAMETOOLONG : extend(all, add_component);
        all->name += all->length;
    }

    if (!err && what != VMFS_AHEAD_PATH)
        (void)extend(all, add_files);
}

static void *
validate(void *arg)
{
    struct item *item = arg;
    struct vmfs_access access;

    vmfs_set_as_of(item->as_of_ns);
    if (vmfs_access_begin_within(&access, item->inode, VMFS_LOCK_READ, false, item->wait_ms))
        return NULL;

    bool is_run = le32toh(access.tree.inode->inode->flags) & VMFS_INODE_GUEST_RUN;
    vmfs_access_close(&access);

    if (is_run && item->with_content) { /* every start and stop changes its sequence */
        _Alignas(VMFS_BLOCK_BYTES) char content[VMFS_SMALL_FILE_BYTES];
        (void)!vmfs_read(item->inode, 0, content, sizeof content);
    }
    return NULL;
}

static void
validate_all(struct prediction *all, struct vmfs_volume *vol, bool with_content)
{
    pthread_attr_t attr;

    pthread_attr_init(&attr);
    pthread_attr_setstacksize(&attr, STACK_BYTES);

    for (struct item *item = all->items; item < all->items + all->count; item++) {
        item->as_of_ns = vmfs_as_of();
        item->with_content = with_content;
        item->started = false;
        if (!vmfs_lock_is_held(vol, item->inode->lock))
            item->started = pthread_create(&item->thread, &attr, validate, item) == 0;
    }
    pthread_attr_destroy(&attr);

    for (struct item *item = all->items; item < all->items + all->count; item++) {
        if (item->started)
            pthread_join(item->thread, NULL);
        vmfs_inode_put(item->inode);
    }
}

void
vmfs_read_ahead(struct vmfs_volume *vol, const char *path, enum vmfs_read_ahead what)
{
    struct prediction all = { .name = path, .hidden = what == VMFS_AHEAD_ALL_FILES };
    uint64_t as_of_ns = vmfs_as_of();
    if (!as_of_ns || vol->read_only) /* the walk would not use the result */
        return;

    vmfs_set_as_of(VMFS_ANY_TIME);
    predict(&all, vol, what);
    vmfs_set_as_of(as_of_ns);
    validate_all(&all, vol, what == VMFS_AHEAD_FILES);
}

uint64_t
vmfs_read_ahead_entries(struct vmfs_inode *dir, uint64_t cookie)
{
    struct prediction all = { .cookie = cookie - 1 };
    const struct vmfs_dirent self = { .inode = dir->number, .generation = dir->generation };
    if (dir->vol->read_only || add(&all, dir->vol, &self, PATH_WAIT_MS))
        return UINT64_MAX;

    (void)extend(&all, add_entries);
    validate_all(&all, dir->vol, false);
    return MAX_OF(all.cookie, cookie);
}
