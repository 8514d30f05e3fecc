/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Names: look up, make, remove, link, read.  Renaming is in rename.c.
 *
 * An operation that needs the inode behind a name as well as the directory looks the name up first, begins the locks of both
 * in ascending order, and looks again: if another host or thread was faster, everything is given up and tried again.  So no
 * lock is waited for out of order, and two hosts in one directory never lose or double an entry.
 */
#include "vmfs/inode/name.h"

#include "base/scope.h"
#include "vmfs/meta/tx.h"
#include "vmfs/inode/xattr.h"
#include "vmfs/space/group.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/random.h>

#define LINKS_MAX 1000000000u

int
vmfs_name_check(const char *name, size_t *ret_length)
{
    size_t length = strlen(name);
    if (length == 0 || strchr(name, '/') || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        return -EINVAL;
    if (length > VMFS_NAME_MAX)
        return -ENAMETOOLONG;
    *ret_length = length;
    return 0;
}

bool
vmfs_tree_is_dir(const struct vmfs_tree *tree)
{
    return S_ISDIR(le32toh(tree->inode->inode->mode));
}

/* A directory that still has a name, so that something may be put into it. */
int
vmfs_dir_check(const struct vmfs_tree *tree)
{
    if (!vmfs_tree_is_dir(tree))
        return -ENOTDIR;
    return tree->inode->inode->nlink ? 0 : -ENOENT;
}

/* --- looking up ---------------------------------------------------------------------------------------------------------- */

struct lookup_args {
    const char *name;
    size_t length;
    struct vmfs_dirent entry;
};

static int
read_entry(const struct vmfs_tree *tree, void *arg)
{
    struct lookup_args *args = arg;
    if (!vmfs_tree_is_dir(tree))
        return -ENOTDIR;
    return vmfs_dir_lookup(tree, args->name, args->length, &args->entry);
}

int
vmfs_name_find_within(struct vmfs_inode *dir, const char *name, uint32_t timeout_ms, struct vmfs_dirent *ret_entry)
{
    struct lookup_args args = { .name = name };
    int err = vmfs_name_check(name, &args.length);
    if (!err)
        err = vmfs_inode_read_within(dir, read_entry, &args, timeout_ms);
    if (!err)
        *ret_entry = args.entry;
    return err;
}

int
vmfs_name_find(struct vmfs_inode *dir, const char *name, struct vmfs_dirent *ret_entry)
{
    return vmfs_name_find_within(dir, name, vmfs_inodes_lock_timeout(dir->vol), ret_entry);
}

int
vmfs_name_still(const struct vmfs_tree *tree, const char *name, const struct vmfs_dirent *expected)
{
    struct vmfs_dirent entry;
    int err = vmfs_dir_lookup(tree, name, strlen(name), &entry);
    if (err == -ENOENT)
        return expected ? BOT_ESTALE : 0;
    if (err)
        return err;
    return expected && entry.inode == expected->inode && entry.generation == expected->generation ? 0 : BOT_ESTALE;
}

int
vmfs_lookup(struct vmfs_inode *dir, const char *name, struct vmfs_inode **ret_inode)
{
    struct vmfs_dirent entry;
    int err = vmfs_name_find(dir, name, &entry);
    return err ? err : vmfs_inode_get(dir->vol, entry.inode, entry.generation, ret_inode);
}

int
vmfs_walk(struct vmfs_volume *vol, const char *path, struct vmfs_inode **ret_inode)
{
    struct vmfs_inode *at;
    int err = vmfs_inode_get(vol, vmfs_root(vol), 0, &at);
    while (!err) {
        char name[VMFS_NAME_MAX + 1];
        path += strspn(path, "/");
        size_t length = strcspn(path, "/");
        if (length == 0) {
            *ret_inode = at;
            return 0;
        }
        if (length > VMFS_NAME_MAX) {
            vmfs_inode_put(at);
            return -ENAMETOOLONG;
        }
        memcpy(name, path, length);
        name[length] = '\0';
        path += length;
        struct vmfs_inode *below;
        err = vmfs_lookup(at, name, &below);
        vmfs_inode_put(at);
        at = below;
    }
    return err;
}

static int
read_parent(const struct vmfs_tree *tree, void *arg)
{
    if (!vmfs_tree_is_dir(tree))
        return -ENOTDIR;
    *(uint64_t *)arg = le64toh(tree->inode->inode->parent);
    return 0;
}

int
vmfs_parent(struct vmfs_inode *dir, uint64_t *ret_inode)
{
    uint64_t parent;
    int err = vmfs_inode_read(dir, read_parent, &parent);
    if (!err)
        *ret_inode = parent ? parent : dir->number;
    return err;
}

/* --- reading ------------------------------------------------------------------------------------------------------------- */

struct readdir_args {
    uint64_t after;
    struct vmfs_dirent *entries;
    unsigned count;
};

static int
read_entries(const struct vmfs_tree *tree, void *arg)
{
    struct readdir_args *args = arg;
    uint64_t after = args->after;
    int err = vmfs_tree_is_dir(tree) ? 0 : -ENOTDIR;
    for (args->count = 0; !err && args->count < VMFS_READDIR_MAX; args->count++) {
        err = vmfs_dir_next(tree, after, &args->entries[args->count]);
        if (err)
            break;
        after = args->entries[args->count].cookie;
    }
    return err == -ENOENT ? 0 : err;
}

int
vmfs_readdir(struct vmfs_inode *dir, uint64_t after, vmfs_readdir_entry *entry, void *arg)
{
    CLEANUP_FREE struct vmfs_dirent *entries = calloc(VMFS_READDIR_MAX, sizeof *entries);
    if (!entries)
        return -ENOMEM;
    struct readdir_args args = { .after = after, .entries = entries };
    int err = vmfs_inode_read(dir, read_entries, &args);
    for (unsigned i = 0; !err && i < args.count; i++) {
        const struct vmfs_dirent *e = &entries[i];
        if (!entry(arg, e->name, e->inode, e->generation, e->type, e->cookie))
            break;
    }
    return err;
}

struct link_args {
    char *target;
};

static int
read_target(const struct vmfs_tree *tree, void *arg)
{
    struct link_args *args = arg;
    const struct vmfs_disk_inode *disk = tree->inode->inode;
    uint64_t size = le64toh(disk->size);
    if (!S_ISLNK(le32toh(disk->mode)))
        return -EINVAL;
    if (size >= PATH_MAX || (size > VMFS_INODE_INLINE_BYTES && !disk->overflow_block))
        return BOT_ECORRUPT;
    size_t first = MIN_OF(size, (uint64_t)VMFS_INODE_INLINE_BYTES);
    memcpy(args->target, disk->inline_area, first);
    args->target[size] = '\0';
    if (size == first)
        return 0;
    struct vmfs_buf *buf;
    int err = vmfs_buf_get(tree->vol, tree->lock, le64toh(disk->overflow_block), VMFS_BLOCK_OVERFLOW,
                           le64toh(disk->header.owner), &buf);
    if (err)
        return err;
    memcpy(args->target + first, buf->data + sizeof *buf->header, size - first);
    vmfs_buf_put(tree->vol, buf);
    return 0;
}

int
vmfs_readlink(struct vmfs_inode *inode, char **ret_target)
{
    struct link_args args = { .target = malloc(PATH_MAX) };
    if (!args.target)
        return -ENOMEM;
    int err = vmfs_inode_read(inode, read_target, &args);
    if (err)
        free(args.target);
    else
        *ret_target = args.target;
    return err;
}

/* --- making -------------------------------------------------------------------------------------------------------------- */

static int
write_target(struct vmfs_tx *tx, struct vmfs_access *link, const char *target)
{
    struct vmfs_buf *buf = link->tree.inode, *rest;
    size_t size = strlen(target), first = MIN_OF(size, (size_t)VMFS_INODE_INLINE_BYTES);
    uint64_t block;
    vmfs_tx_set(tx, buf, inode->size, htole64(size));
    vmfs_tx_change(tx, buf, offsetof(struct vmfs_disk_inode, inline_area), first);
    memcpy(buf->inode->inline_area, target, first);
    if (size == first)
        return 0;
    int err = vmfs_alloc_node(tx, buf->block, &block);
    if (!err)
        err = vmfs_tx_new(tx, link->inode->lock, block, VMFS_BLOCK_OVERFLOW, link->inode->number, &rest);
    if (err)
        return err;
    vmfs_tx_change(tx, rest, sizeof *rest->header, size - first);
    memcpy(rest->data + sizeof *rest->header, target + first, size - first);
    vmfs_buf_put(link->tree.vol, rest);
    vmfs_tx_set(tx, buf, inode->overflow_block, htole64(block));
    return 0;
}

/* Makes the inode and its entry in 'tx'; dir[1] is the origin of a clone. On success 'made' is begun. */
static int
make(struct vmfs_tx *tx, struct vmfs_access *dir, const char *name, const struct vmfs_new *what, struct vmfs_access *made)
{
    struct vmfs_new new = *what;
    struct vmfs_buf *parent = dir->tree.inode;
    if (le32toh(parent->inode->mode) & S_ISGID) {
        new.gid = le32toh(parent->inode->gid);
        if (S_ISDIR(new.mode))
            new.mode |= S_ISGID;
    }
    int err = vmfs_inode_create(tx, dir->inode->number, &new, made);
    if (err)
        return err;
    struct vmfs_buf *buf = made->tree.inode;
    vmfs_tx_set(tx, buf, inode->parent, htole64(dir->inode->number));
    err = new.origin ? vmfs_mode_clone(tx, &dir[1].tree, &made->tree)
                     : vmfs_mode_inherit(tx, &dir->tree, &made->tree, new.umask);
    if (err)
        return err;
    if (S_ISDIR(new.mode)) {
        uint8_t seed[16];
        err = getrandom(seed, sizeof seed, 0) == sizeof seed ? 0 : -EIO;
        vmfs_tx_change(tx, buf, offsetof(struct vmfs_disk_inode, dir_seed), sizeof seed);
        memcpy(buf->inode->dir_seed, seed, sizeof seed);
        vmfs_tx_set(tx, parent, inode->nlink, htole32(le32toh(parent->inode->nlink) + 1));
    } else if (S_ISLNK(new.mode)) {
        err = write_target(tx, made, new.target);
    } else if (new.origin) {
        err = vmfs_snap_clone(tx, &dir[1].tree, new.origin_epoch, &made->tree);
    }
    if (!err)
        err = vmfs_dir_insert(tx, &dir->tree, name, strlen(name), made->inode->number, made->inode->generation,
                              IFTODT(new.mode));
    if (!err)
        vmfs_inode_touch(tx, &dir->tree, true, true);
    return err;
}

/* One try; the locks of 'dir' and a clone's origin are begun and ended here. */
static int
make_once(struct vmfs_inode *dir, const char *name, const struct vmfs_new *what, enum vmfs_use use, struct vmfs_inode **ret_inode)
{
    struct vmfs_access access[2] = { { .inode = dir }, { .inode = what->origin } }, made = { 0 };
    const unsigned count = what->origin ? 2 : 1;
    struct vmfs_tx *tx;
    int err = vmfs_access_begin_all(access, count);
    if (err)
        return err;
    err = vmfs_dir_check(&access[0].tree);
    if (!err)
        err = vmfs_name_still(&access[0].tree, name, NULL);
    if (err == BOT_ESTALE)
        err = -EEXIST;
    if (!err)
        err = vmfs_tx_begin(dir->vol, VMFS_OP_BLOCKS, &tx);
    if (!err) {
        vmfs_tx_set_use(tx, use);
        err = make(tx, access, name, what, &made);
        if (!err)
            err = vmfs_tx_check(tx);
        if (err) {
            vmfs_tx_abort(tx);
            if (made.inode)
                vmfs_inode_uncreate(&made);
        } else {
            vmfs_tx_once(tx);
            uint64_t lsn = vmfs_tx_commit(tx);
            for (unsigned i = 0; i < count; i++)
                vmfs_inode_changed(access[i].inode, lsn);
            made.inode->lsn = lsn;
            made.inode->lock->may_use_reserve = use == VMFS_USE_RECORD;
            vmfs_access_close(&made);
            *ret_inode = made.inode;
        }
    }
    vmfs_access_end_all(access, count);
    return err;
}

int
vmfs_make(struct vmfs_inode *dir, const char *name, const struct vmfs_new *what, struct vmfs_inode **ret_inode)
{
    unsigned tries = 0;
    size_t length;
    int err = vmfs_name_check(name, &length);
    if (!err && S_ISLNK(what->mode) && (!what->target[0] || strlen(what->target) >= PATH_MAX))
        err = what->target[0] ? -ENAMETOOLONG : -ENOENT;
    if (!err && dir->vol->read_only)
        err = -EROFS;
    if (err)
        return err;
    err = make_once(dir, name, what, VMFS_USE_LARGE, ret_inode);
    if (err != -ENOSPC)
        return err;
    int is_record = what->origin ? 0 : vmfs_name_is_record(dir, name, S_ISDIR(what->mode));     /* it matters only now */
    if (is_record < 0)
        return is_record;
    do
        err = make_once(dir, name, what, is_record ? VMFS_USE_RECORD : VMFS_USE_SMALL, ret_inode);
    while (vmfs_space_again(dir->vol, err, &tries));
    return err;
}

/* --- removing ------------------------------------------------------------------------------------------------------------ */

static int
check_removal(const struct vmfs_tree *tree, bool directory)
{
    if (!directory)
        return vmfs_tree_is_dir(tree) ? -EISDIR : 0;
    if (!vmfs_tree_is_dir(tree))
        return -ENOTDIR;
    return tree->inode->inode->dir_entries ? -ENOTEMPTY : 0;
}

int
vmfs_name_drop(struct vmfs_tx *tx, struct vmfs_access *gone, bool *ret_last)
{
    struct vmfs_buf *buf = gone->tree.inode;
    uint32_t nlink = le32toh(buf->inode->nlink);
    *ret_last = vmfs_tree_is_dir(&gone->tree) || nlink <= 1;
    vmfs_inode_touch(tx, &gone->tree, false, true);
    if (*ret_last) {
        bool freed;
        int err = vmfs_orphan_skip(tx, gone->inode, &gone->tree, &freed);
        return err || freed ? err : vmfs_orphan_push(tx, gone->inode, &gone->tree);
    }
    vmfs_tx_set(tx, buf, inode->nlink, htole32(nlink - 1));
    return 0;
}

/* That nobody can open it any more does not say that its place is free: the thread of the orphans may have begun to destroy it. */
void
vmfs_name_dropped(const struct vmfs_access *gone)
{
    struct vmfs_inode *inode = gone->inode;
    if (!gone->tree.inode->inode->mode) {
        vmfs_inode_forget(inode);
        return;
    }
    vmfs_inode_set_unlinked(inode, true);
    if (!vmfs_inode_is_wanted(inode))
        vmfs_orphan_ready(inode->vol, inode->number);
}

/* access[0] the directory, access[1] what the name points to. */
static int
remove_name(struct vmfs_access *access, const char *name, const struct vmfs_dirent *entry, bool directory)
{
    struct vmfs_volume *vol = access[0].inode->vol;
    struct vmfs_buf *parent = access[0].tree.inode;
    struct vmfs_tx *tx;
    bool last = false;
    int err = vmfs_name_still(&access[0].tree, name, entry);
    if (!err)
        err = check_removal(&access[1].tree, directory);
    if (!err)
        err = vmfs_tx_begin(vol, VMFS_OP_BLOCKS, &tx);
    if (err)
        return err;
    err = vmfs_dir_remove(tx, &access[0].tree, name, strlen(name));
    if (!err) {
        vmfs_inode_touch(tx, &access[0].tree, true, true);
        if (directory)
            vmfs_tx_set(tx, parent, inode->nlink, htole32(le32toh(parent->inode->nlink) - 1));
        err = vmfs_name_drop(tx, &access[1], &last);
    }
    if (err) {
        vmfs_tx_abort(tx);
        return err;
    }
    vmfs_tx_once(tx);
    uint64_t lsn = vmfs_tx_commit(tx);
    vmfs_inode_changed(access[0].inode, lsn);
    vmfs_inode_changed(access[1].inode, lsn);
    if (last)
        vmfs_name_dropped(&access[1]);
    return 0;
}

static int
unlink_name(struct vmfs_inode *dir, const char *name, bool directory)
{
    if (dir->vol->read_only)
        return -EROFS;
    for (unsigned round = 0; round < VMFS_RETRIES_MAX; round++) {
        struct vmfs_access access[2] = { { .inode = dir } };
        struct vmfs_dirent entry;
        int err = vmfs_name_find(dir, name, &entry);
        if (!err && !directory)
            err = vmfs_guest_allows(dir, name, &entry, VMFS_NAME_REMOVED);
        if (!err)
            err = vmfs_inode_get(dir->vol, entry.inode, entry.generation, &access[1].inode);
        if (err)
            return err;
        err = vmfs_access_begin_all(access, 2);
        if (!err) {
            err = remove_name(access, name, &entry, directory);
            vmfs_access_end_all(access, 2);
        } else if (err == -ESTALE) {
            err = BOT_ESTALE;           /* gone between the two looks, with its name */
        }
        vmfs_inode_put(access[1].inode);
        /* The free queue may need a block.  Not vmfs_space_again(): the purge that it starts comes here too. */
        if (err == -ENOSPC && round + 1 < VMFS_RETRIES_MAX && !vmfs_in_hurry() && (vmfs_space_wait(dir->vol) == 0 || !round))
            continue;
        if (err != BOT_ESTALE)
            return err;
    }
    return -ESTALE;
}

int
vmfs_unlink(struct vmfs_inode *dir, const char *name)
{
    return unlink_name(dir, name, false);
}

int
vmfs_rmdir(struct vmfs_inode *dir, const char *name)
{
    return unlink_name(dir, name, true);
}

/* --- another name --------------------------------------------------------------------------------------------------------- */

static int
add_name(struct vmfs_access *access, const char *name)
{
    struct vmfs_buf *buf = access[0].tree.inode;
    uint32_t nlink = le32toh(buf->inode->nlink);
    struct vmfs_tx *tx;
    int err = vmfs_dir_check(&access[1].tree);
    if (!err && vmfs_tree_is_dir(&access[0].tree))
        err = -EPERM;
    if (!err && (nlink == 0 || nlink >= LINKS_MAX))
        err = nlink ? -EMLINK : -ENOENT;
    if (!err && vmfs_name_still(&access[1].tree, name, NULL))
        err = -EEXIST;
    if (!err)
        err = vmfs_tx_begin(access[0].inode->vol, VMFS_OP_BLOCKS, &tx);
    if (err)
        return err;
    err = vmfs_dir_insert(tx, &access[1].tree, name, strlen(name), access[0].inode->number, access[0].inode->generation,
                          IFTODT(le32toh(buf->inode->mode)));
    if (err) {
        vmfs_tx_abort(tx);
        return err;
    }
    vmfs_tx_set(tx, buf, inode->nlink, htole32(nlink + 1));
    vmfs_inode_touch(tx, &access[0].tree, false, true);
    vmfs_inode_touch(tx, &access[1].tree, true, true);
    vmfs_tx_once(tx);
    uint64_t lsn = vmfs_tx_commit(tx);
    vmfs_inode_changed(access[0].inode, lsn);
    vmfs_inode_changed(access[1].inode, lsn);
    return 0;
}

int
vmfs_link(struct vmfs_inode *inode, struct vmfs_inode *dir, const char *name)
{
    unsigned tries = 0;
    size_t length;
    int err = vmfs_name_check(name, &length);
    if (!err && inode->vol->read_only)
        err = -EROFS;
    if (!err && inode == dir)
        err = -EPERM;
    if (err)
        return err;
    do {
        struct vmfs_access access[2] = { { .inode = inode }, { .inode = dir } };
        err = vmfs_access_begin_all(access, 2);
        if (err)
            return err;
        err = add_name(access, name);
        vmfs_access_end_all(access, 2);
    } while (vmfs_space_again(inode->vol, err, &tries));
    return err;
}
