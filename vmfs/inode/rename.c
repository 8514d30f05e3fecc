/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Rename: all of renameat2(2) but RENAME_WHITEOUT.
 *
 *      from/from_name -> inode 'moved'         to/to_name -> inode 'over' (or nothing)
 *
 * Up to four inodes change; their locks are begun together, in ascending order.  A directory that goes into another one could
 * make a loop: so such renames happen one at a time in the whole cluster.  They hold the root directory's lock, which has
 * the lowest address of all inodes, while they walk up from the destination.
 */
#include "vmfs/inode/name.h"

#include "base/scope.h"
#include "vmfs/meta/tx.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define DEPTH_MAX 65536u
#define RENAME_BLOCKS (2 * VMFS_TREE_BLOCKS_MAX + 32)

struct rename {
    struct vmfs_inode *from, *to;
    const char *from_name, *to_name;
    unsigned flags;
    struct vmfs_dirent moved, over;
    bool has_over;
    struct vmfs_access access[VMFS_OP_INODES_MAX];
    unsigned count;
    bool root_begun;
    struct vmfs_access *at_from, *at_to, *at_moved, *at_over;      /* into 'access' */
};

/* Whether 'dir' is 'below' or under it. */
static int
is_under(struct vmfs_inode *dir, uint64_t below)
{
    struct vmfs_volume *vol = dir->vol;
    uint64_t number = dir->number;
    for (unsigned depth = 0; depth < DEPTH_MAX; depth++) {
        struct vmfs_inode *inode;
        if (number == below)
            return 1;
        if (number == vmfs_root(vol))
            return 0;
        int err = vmfs_inode_get(vol, number, 0, &inode);
        if (err)
            return err;
        err = vmfs_parent(inode, &number);
        vmfs_inode_put(inode);
        if (err)
            return err;
    }
    return -ELOOP;
}

/* What can be said before any lock is held. */
static int
find_both(struct rename *r)
{
    int err = vmfs_name_find(r->from, r->from_name, &r->moved);
    if (err)
        return err;
    err = vmfs_name_find(r->to, r->to_name, &r->over);
    if (err && err != -ENOENT)
        return err;
    r->has_over = !err;
    if (r->has_over && (r->flags & RENAME_NOREPLACE))
        return -EEXIST;
    if (!r->has_over && (r->flags & RENAME_EXCHANGE))
        return -ENOENT;
    if (r->moved.inode == r->to->number)
        return -EINVAL;
    if (r->has_over && r->over.inode == r->from->number)
        return r->flags & RENAME_EXCHANGE ? -EINVAL : -ENOTEMPTY;
    return 0;
}

static int
check_loops(struct rename *r)
{
    int under = 0;
    if (r->moved.type == DT_DIR)
        under = is_under(r->to, r->moved.inode);
    if (under == 0 && (r->flags & RENAME_EXCHANGE) && r->over.type == DT_DIR)
        under = is_under(r->from, r->over.inode);
    return under > 0 ? -EINVAL : under;
}

static struct vmfs_access *
add(struct rename *r, struct vmfs_inode *inode)
{
    r->access[r->count] = (struct vmfs_access){ .inode = inode };
    r->access[r->count].nested = r->root_begun && inode->number == vmfs_root(inode->vol);
    return &r->access[r->count++];
}

/* Begins all inodes concerned.  References of 'moved' and 'over' are dropped by end_all(). */
static int
begin_all(struct rename *r)
{
    struct vmfs_inode *moved, *over;
    r->count = 0;
    r->at_over = NULL;
    int err = vmfs_inode_get(r->from->vol, r->moved.inode, r->moved.generation, &moved);
    if (err)
        return err;
    r->at_moved = add(r, moved);
    if (r->has_over) {
        err = vmfs_inode_get(r->from->vol, r->over.inode, r->over.generation, &over);
        if (err) {
            vmfs_inode_put(moved);
            return err;
        }
        r->at_over = add(r, over);
    }
    r->at_from = add(r, r->from);
    r->at_to = r->to == r->from ? r->at_from : add(r, r->to);
    err = vmfs_access_begin_all(r->access, r->count);
    if (err) {
        vmfs_inode_put(moved);
        vmfs_inode_put(r->at_over ? r->at_over->inode : NULL);
    }
    return err;
}

static void
end_all(struct rename *r)
{
    vmfs_access_end_all(r->access, r->count);
    vmfs_inode_put(r->at_moved->inode);
    if (r->at_over)
        vmfs_inode_put(r->at_over->inode);
}

static int
check_under_locks(struct rename *r)
{
    int err = vmfs_dir_check(&r->at_from->tree);
    if (!err)
        err = vmfs_dir_check(&r->at_to->tree);
    if (!err)
        err = vmfs_name_still(&r->at_from->tree, r->from_name, &r->moved);
    if (!err)
        err = vmfs_name_still(&r->at_to->tree, r->to_name, r->has_over ? &r->over : NULL);
    if (err || !r->at_over || (r->flags & RENAME_EXCHANGE))
        return err;
    bool over_dir = vmfs_tree_is_dir(&r->at_over->tree);
    if (vmfs_tree_is_dir(&r->at_moved->tree) && !over_dir)
        return -ENOTDIR;
    if (!vmfs_tree_is_dir(&r->at_moved->tree) && over_dir)
        return -EISDIR;
    return over_dir && r->at_over->tree.inode->inode->dir_entries ? -ENOTEMPTY : 0;
}

static void
add_links(struct vmfs_tx *tx, struct vmfs_access *access, int change)
{
    struct vmfs_buf *buf = access->tree.inode;
    if (change)
        vmfs_tx_set(tx, buf, inode->nlink, htole32(le32toh(buf->inode->nlink) + (uint32_t)change));
}

static void
set_parent(struct vmfs_tx *tx, struct vmfs_access *access, const struct vmfs_inode *parent)
{
    vmfs_tx_set(tx, access->tree.inode, inode->parent, htole64(parent->number));
    vmfs_inode_touch(tx, &access->tree, false, true);
}

static int
replace(struct vmfs_tx *tx, struct vmfs_access *dir, const char *name, const struct vmfs_dirent *by)
{
    return vmfs_dir_replace(tx, &dir->tree, name, strlen(name), by->inode, by->generation, by->type);
}

/* The two names change places. */
static int
exchange(struct vmfs_tx *tx, struct rename *r)
{
    int moved_dir = vmfs_tree_is_dir(&r->at_moved->tree), over_dir = vmfs_tree_is_dir(&r->at_over->tree);
    int err = replace(tx, r->at_to, r->to_name, &r->moved);
    if (!err)
        err = replace(tx, r->at_from, r->from_name, &r->over);
    if (err)
        return err;
    add_links(tx, r->at_to, moved_dir - over_dir);
    add_links(tx, r->at_from, over_dir - moved_dir);
    set_parent(tx, r->at_moved, r->to);
    set_parent(tx, r->at_over, r->from);
    return 0;
}

static int
move(struct vmfs_tx *tx, struct rename *r, bool *ret_last)
{
    int moved_dir = vmfs_tree_is_dir(&r->at_moved->tree);
    int err;
    if (r->at_over)
        err = replace(tx, r->at_to, r->to_name, &r->moved);
    else
        err = vmfs_dir_insert(tx, &r->at_to->tree, r->to_name, strlen(r->to_name), r->moved.inode, r->moved.generation,
                              r->moved.type);
    if (!err)
        err = vmfs_dir_remove(tx, &r->at_from->tree, r->from_name, strlen(r->from_name));
    if (err)
        return err;
    add_links(tx, r->at_from, -moved_dir);
    add_links(tx, r->at_to, moved_dir - (r->at_over && vmfs_tree_is_dir(&r->at_over->tree)));
    set_parent(tx, r->at_moved, r->to);
    return r->at_over ? vmfs_name_drop(tx, r->at_over, ret_last) : 0;
}

static int
rename_locked(struct rename *r)
{
    struct vmfs_tx *tx;
    bool last = false;
    int err = check_under_locks(r);
    if (!err)
        err = vmfs_tx_begin(r->from->vol, RENAME_BLOCKS, &tx);
    if (err)
        return err;
    vmfs_inode_touch(tx, &r->at_from->tree, true, true);
    vmfs_inode_touch(tx, &r->at_to->tree, true, true);
    err = r->flags & RENAME_EXCHANGE ? exchange(tx, r) : move(tx, r, &last);
    if (err) {
        vmfs_tx_abort(tx);
        return err;
    }
    vmfs_tx_once(tx);
    uint64_t lsn = vmfs_tx_commit(tx);
    for (unsigned i = 0; i < r->count; i++)
        vmfs_inode_changed(r->access[i].inode, lsn);
    if (last)
        vmfs_name_dropped(r->at_over);
    return 0;
}

/* One try; BOT_ESTALE: somebody was faster. */
static int
rename_once(struct rename *r)
{
    struct vmfs_volume *vol = r->from->vol;
    struct vmfs_inode *root = NULL;
    int err = find_both(r);
    if (err || (r->has_over && r->moved.inode == r->over.inode))
        return err;             /* two names of one file: nothing to do, says POSIX */
    err = vmfs_guest_allows(r->from, r->from_name, &r->moved, VMFS_NAME_RENAMED);
    if (!err && r->has_over)
        err = vmfs_guest_allows(r->to, r->to_name, &r->over, VMFS_NAME_RENAMED);
    if (err)
        return err;
    bool moves_dir = r->from != r->to && (r->moved.type == DT_DIR || (r->has_over && r->over.type == DT_DIR));
    if (moves_dir) {
        pthread_mutex_lock(vmfs_inodes_rename_mutex(vol));
        err = vmfs_inode_get(vol, vmfs_root(vol), 0, &root);
        if (!err) {
            err = vmfs_lock_begin(vol, root->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
            if (err) {
                vmfs_inode_put(root);
                root = NULL;
            }
        }
        r->root_begun = !err;
        if (!err)
            err = check_loops(r);
    }
    if (!err)
        err = begin_all(r);
    if (!err) {
        err = rename_locked(r);
        end_all(r);
    }
    if (root) {
        vmfs_lock_close(vol, root->lock, VMFS_LOCK_WRITE);
        vmfs_inode_put(root);
    }
    if (moves_dir)
        pthread_mutex_unlock(vmfs_inodes_rename_mutex(vol));
    return err;
}

int
vmfs_rename(struct vmfs_inode *from, const char *from_name, struct vmfs_inode *to, const char *to_name, unsigned flags)
{
    size_t length;
    if (flags & ~(unsigned)(RENAME_NOREPLACE | RENAME_EXCHANGE))
        return -EINVAL;
    if (flags == (RENAME_NOREPLACE | RENAME_EXCHANGE))
        return -EINVAL;
    if (from->vol->read_only)
        return -EROFS;
    unsigned tries = 0;
    int err = vmfs_name_check(from_name, &length);
    if (!err)
        err = vmfs_name_check(to_name, &length);
    for (unsigned round = 0; !err && round < VMFS_RETRIES_MAX; round++) {
        struct rename r = { .from = from, .to = to, .from_name = from_name, .to_name = to_name, .flags = flags };
        err = rename_once(&r);
        if (err != BOT_ESTALE && err != -ESTALE && !vmfs_space_again(from->vol, err, &tries))
            return err;
        err = 0;
    }
    return err ? err : -ESTALE;
}
