/* SPDX-License-Identifier: GPL-2.0-or-later */
/* FUSE: extended attributes, access control lists among them. */
#include "vmfs/mount/fuse_private.h"
#include "vmfs/mount/fuse_view.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/doubt_note.h"
#include "base/file_use.h"
#include "base/read_batch.h"
#include "base/recycle.h"
#include "base/repair_xattr.h"
#include "base/scope.h"
#include "base/text.h"
#include "vmfs/inode/read_ahead.h"
#include "vmfs/core.h"
#include "vmfs/pool.h"
#include "vmfs/snapshot/repair.h"
#include "vmfs/snapshot/unused.h"
#include "vmfs/volume/purser.h"
#include "vmfs/volume/recycle.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define GROUPS_MAX 1024

/* Whether the caller is in 'group', or may do as if. */
static bool
is_member(fuse_req_t req, gid_t group)
{
    const struct fuse_ctx *ctx = fuse_req_ctx(req);
    CLEANUP_FREE gid_t *groups = malloc(GROUPS_MAX * sizeof *groups);
    if (ctx->uid == 0 || ctx->gid == group)
        return true;
    int count = groups ? fuse_req_getgroups(req, GROUPS_MAX, groups) : 0;
    for (int i = 0; i < MIN_OF(count, GROUPS_MAX); i++)
        if (groups[i] == group)
            return true;
    return false;
}

/* Whoever sets an access control list on a file of a group he is not in may not leave its set-group bit. */
static bool
drops_set_group(fuse_req_t req, struct vmfs_inode *inode, const char *name)
{
    struct stat st;
    if (strncmp(name, "system.", 7) != 0 || vmfs_stat(inode, &st) || !(st.st_mode & S_ISGID))
        return false;
    return !is_member(req, st.st_gid);
}

/* base/repair_xattr.h */
static int
repair(fuse_req_t req, fuse_ino_t node, const char *position, const char *data, size_t size)
{
    struct vmfs_inode *inode;
    uint32_t epoch;
    uint64_t offset;
    if (!vmfs_view_is(node) || size != VMFS_REPAIR_BYTES || text_u64(position, &offset))
        return -EINVAL;

    int err = vmfs_in_hurry() ? -EAGAIN : vmfs_view_file(req, node, &inode, &epoch);
    if (err)
        return err;
    err = vmfs_snapshot_repair(inode, epoch, offset, (const uint8_t *)data);
    vmfs_inode_put(inode);
    return err;
}

void
vmfs_fuse_setxattr(fuse_req_t req, fuse_ino_t node, const char *name, const char *value, size_t size, int flags)
{
    if (strncmp(name, REPAIR_XATTR, strlen(REPAIR_XATTR)) == 0) {
        fuse_reply_err(req, vmfs_errno(repair(req, node, name + strlen(REPAIR_XATTR), value, size)));
        return;
    }
    struct vmfs_inode *inode;
    int err = vmfs_fuse_inode(req, node, NULL, &inode);
    if (!err) {
        unsigned how = (unsigned)flags & (VMFS_XATTR_CREATE | VMFS_XATTR_REPLACE);
        if (drops_set_group(req, inode, name))
            how |= VMFS_XATTR_DROP_SET_GROUP;
        err = vmfs_fuse_was_done() ? 0 : vmfs_setxattr(inode, name, value, size, how);
        vmfs_inode_put(inode);
    }
    fuse_reply_err(req, vmfs_errno(err));
}

void
vmfs_fuse_removexattr(fuse_req_t req, fuse_ino_t node, const char *name)
{
    struct vmfs_inode *inode;
    int err = vmfs_fuse_inode(req, node, NULL, &inode);
    if (!err) {
        err = vmfs_fuse_was_done() ? 0 : vmfs_removexattr(inode, name);
        vmfs_inode_put(inode);
    }
    fuse_reply_err(req, vmfs_errno(err));
}

/* Answers with what was asked for, or with its length if 'size' is 0. */
static void
reply_data(fuse_req_t req, int err, const char *data, size_t size, size_t length)
{
    if (err)
        fuse_reply_err(req, vmfs_errno(err));
    else if (size == 0)
        fuse_reply_xattr(req, length);
    else
        fuse_reply_buf(req, data, length);
}

/* Whose attributes 'node' has; in .snapshots those of now. */
static int
find_inode(fuse_req_t req, fuse_ino_t node, struct vmfs_inode **ret_inode)
{
    return vmfs_view_is(node) ? vmfs_view_inode(req, node, ret_inode) : vmfs_fuse_inode(req, node, NULL, ret_inode);
}

/* Capabilities were given to what is in the file now, not to what a snapshot has. */
static bool
is_hidden(fuse_ino_t node, const char *name)
{
    return vmfs_view_is(node) && strcmp(name, VMFS_XATTR_CAPABILITY) == 0;
}

/* Takes the names that 'node' does not show out of a list. */
static size_t
hide_names(fuse_ino_t node, char *names, size_t length)
{
    size_t at = 0;
    while (at < length) {
        size_t size = strlen(names + at) + 1;
        if (is_hidden(node, names + at)) {
            length -= size;
            memmove(names + at, names + at + size, length - at);
        } else {
            at += size;
        }
    }
    return length;
}

static void
reply_number(fuse_req_t req, int err, uint64_t number, size_t size)
{
    char text[24];
    size_t length = (size_t)snprintf(text, sizeof text, "%llu", (unsigned long long)number);
    reply_data(req, !err && size && size < length ? -ERANGE : err, text, size, length);
}

static void
reply_reclaimable(fuse_req_t req, size_t size)
{
    struct vmfs_recycle_usage usage = { 0 };
    int err = vmfs_in_hurry() ? -EAGAIN : vmfs_recycle_usage(vmfs_fuse_volume(req), &usage);
    reply_number(req, err, usage.reclaimable_bytes, size);
}

/* Answers if 'name' is one of the attributes for the helpers (fuse.h). */
static bool
reply_to_helper(fuse_req_t req, const char *name, size_t size)
{
    const char *path = vmfs_fuse_nodes(req)->exit_file;
    const struct lockspace *ls = vmfs_lockspace(vmfs_fuse_volume(req));
    if (strcmp(name, VMFS_XATTR_SYNC) == 0 && ls && (lockspace_is_suspended(ls) || vmfs_pool_is_stalled(vmfs_fuse_volume(req))))
        reply_data(req, -ENOLINK, "", size, 0);
    else if (strcmp(name, VMFS_XATTR_SYNC) == 0)
        reply_data(req, vmfs_in_hurry() ? -EAGAIN : vmfs_sync_all(vmfs_fuse_volume(req)), "", size, 0);
    else if (strcmp(name, RECYCLE_RECLAIMABLE) == 0)
        reply_reclaimable(req, size);
    else if (path && strcmp(name, VMFS_XATTR_EXIT_FILE) == 0)
        reply_data(req, size && size < strlen(path) ? -ERANGE : 0, path, size, strlen(path));
    else
        return false;
    return true;
}

static int
read_folder(fuse_req_t req, uint32_t thread, const char *path)
{
    if (vmfs_in_hurry())
        return -EAGAIN;
    fuse_batch_cover_files(&vmfs_fuse_nodes(req)->batches, thread);
    vmfs_read_ahead(vmfs_fuse_volume(req), path, VMFS_AHEAD_FILES);
    return 0;
}

/* Answers if 'name' is one of base/read_batch.h. */
static bool
reply_to_batch(fuse_req_t req, const char *name, size_t size)
{
    struct fuse_batches *batches = &vmfs_fuse_nodes(req)->batches;
    uint32_t thread = (uint32_t)fuse_req_ctx(req)->pid;
    int err = 0;
    if (strcmp(name, READ_BATCH_BEGIN) == 0)
        fuse_batch_begin(batches, thread, clock_now_ns());
    else if (strncmp(name, READ_BATCH_JOIN, strlen(READ_BATCH_JOIN)) == 0)
        fuse_batch_join(batches, thread, strtoull(name + strlen(READ_BATCH_JOIN), NULL, 10));
    else if (strcmp(name, READ_BATCH_END) == 0)
        fuse_batch_end(batches, thread);
    else if (strncmp(name, READ_BATCH_FOLDER, strlen(READ_BATCH_FOLDER)) == 0)
        err = read_folder(req, thread, name + strlen(READ_BATCH_FOLDER));
    else
        return false;
    reply_data(req, err, "", size, 0);
    return true;
}

/* base/file_use.h */
static void
reply_with_user(fuse_req_t req, fuse_ino_t node, size_t size)
{
    struct vmfs_user user = { 0 };
    struct vmfs_inode *inode;
    int err = vmfs_in_hurry() ? -EAGAIN : vmfs_fuse_inode(req, node, NULL, &inode);
    if (!err) {
        err = vmfs_await_unused(inode, &user);
        vmfs_inode_put(inode);
    }
    size_t length = strlen(user.host);
    if (length)
        err = size && size < length ? -ERANGE : 0;
    reply_data(req, err, user.host, size, length);
}

/* base/doubt_note.h */
static void
reply_when_settled(fuse_req_t req, fuse_ino_t node, size_t size)
{
    struct vmfs_inode *folder;
    int err = vmfs_in_hurry() ? -EAGAIN : vmfs_fuse_inode(req, node, NULL, &folder);
    if (!err) {
        err = purser_settle(folder);
        vmfs_inode_put(folder);
    }
    reply_data(req, err, "", size, 0);
}

void
vmfs_fuse_getxattr(fuse_req_t req, fuse_ino_t node, const char *name, size_t size)
{
    if (node == FUSE_ROOT_ID && (reply_to_helper(req, name, size) || reply_to_batch(req, name, size)))
        return;
    if (strcmp(name, ARRAY_TIME_XATTR) == 0) {
        reply_number(req, 0, array_time_latency_ms(), size);
        return;
    }
    if (!vmfs_view_is(node) && strcmp(name, FILE_USE_XATTR) == 0) {
        reply_with_user(req, node, size);
        return;
    }
    if (!vmfs_view_is(node) && strcmp(name, DOUBT_SETTLE_XATTR) == 0) {
        reply_when_settled(req, node, size);
        return;
    }
    CLEANUP_FREE char *data = malloc(size + 1);
    struct vmfs_inode *inode;
    size_t length = 0;
    int err = !data ? -ENOMEM : is_hidden(node, name) ? -ENODATA : find_inode(req, node, &inode);
    if (!err) {
        err = vmfs_getxattr(inode, name, data, size, &length);
        vmfs_inode_put(inode);
    }
    reply_data(req, err, data, size, length);
}

void
vmfs_fuse_listxattr(fuse_req_t req, fuse_ino_t node, size_t size)
{
    CLEANUP_FREE char *data = malloc(size + 1);
    struct vmfs_inode *inode;
    size_t length = 0;
    int err = data ? find_inode(req, node, &inode) : -ENOMEM;
    if (!err) {
        err = vmfs_listxattr(inode, fuse_req_ctx(req)->uid == 0, data, size, &length);
        if (!err && size)
            length = hide_names(node, data, length);
        vmfs_inode_put(inode);
    }
    reply_data(req, err, data, size, length);
}
