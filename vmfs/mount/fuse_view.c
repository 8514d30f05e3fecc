/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/fuse_view.h"

#include "base/log.h"
#include "base/scope.h"
#include "base/siphash.h"
#include "vmfs/tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#define VIEW_BIT     (1ull << 63)
#define KIND_SHIFT   VMFS_NODE_ID_BITS
#define TURN_SETS    32u                /* so many new nodes of VIEW_SET give those of VIEW_ALL other ids */
#define COOKIE_FIRST 256u               /* lower ones are those of "." and "..", as in real directories */

enum kind { VIEW_ALL, VIEW_SET, VIEW_FILE };

/* What a node id says. */
struct view {
    enum kind kind;
    uint64_t number;                    /* DIR's or FILE's */
    uint64_t rest;                      /* the turn, the hash of a name, or an epoch */
};

/* --- node ids ---------------------------------------------------------------------------------------------------------------- */

static unsigned
rest_bits(const struct vmfs_volume *vol)
{
    return KIND_SHIFT - vmfs_number_bits(vol);
}

static uint64_t
hash_of(const struct vmfs_volume *vol, const char *name)
{
    return siphash24(vmfs_super(vol)->hash_key, name, strlen(name)) & ((1ull << rest_bits(vol)) - 1);
}

static int
encode(const struct vmfs_volume *vol, const struct view *view, fuse_ino_t *ret_node)
{
    unsigned bits = rest_bits(vol);
    if (view->number >> vmfs_number_bits(vol))          /* until it is mounted again */
        return -EOVERFLOW;
    *ret_node = VIEW_BIT | (uint64_t)view->kind << KIND_SHIFT | view->number << bits | (view->rest & ((1ull << bits) - 1));
    return 0;
}

static struct view
decode(const struct vmfs_volume *vol, fuse_ino_t node)
{
    unsigned bits = rest_bits(vol);
    return (struct view){ .kind = node >> KIND_SHIFT & 3, .number = (node & ((1ull << KIND_SHIFT) - 1)) >> bits,
                          .rest = node & ((1ull << bits) - 1) };
}

/* What the table of nodes keeps in place of the inode's generation. */
static uint32_t
tag_of(struct vmfs_inode *inode, const struct view *view)
{
    uint32_t upper = view->kind == VIEW_FILE ? (uint32_t)view->rest & ~vmfs_epoch_mask(vmfs_inode_volume(inode)) : 0;
    return vmfs_inode_generation(inode) ^ upper;
}

static int
inode_of(fuse_req_t req, fuse_ino_t node, struct view *ret_view, struct vmfs_inode **ret_inode)
{
    struct vmfs_volume *vol = vmfs_fuse_volume(req);
    uint32_t tag = vmfs_fuse_generation(vmfs_fuse_nodes(req), node);
    *ret_view = decode(vol, node);
    if (ret_view->kind != VIEW_FILE)
        return vmfs_inode_get(vol, ret_view->number, tag, ret_inode);
    struct stat st;
    int err = vmfs_inode_get(vol, ret_view->number, 0, ret_inode);
    if (err)
        return err;
    if (!vmfs_inode_generation(*ret_inode))             /* it was not read yet */
        err = vmfs_stat(*ret_inode, &st);
    uint32_t upper = tag ^ vmfs_inode_generation(*ret_inode);
    ret_view->rest |= upper;
    if (!err && upper & vmfs_epoch_mask(vol))
        err = -ESTALE;
    if (err)
        vmfs_inode_put(*ret_inode);
    return err;
}

int
vmfs_view_inode(fuse_req_t req, fuse_ino_t node, struct vmfs_inode **ret_inode)
{
    struct view view;
    return inode_of(req, node, &view, ret_inode);
}

/* --- snapshots of the files of a directory ------------------------------------------------------------------------------------- */

/* Finds the snapshot of 'inode' whose name has 'hash'. */
static int
find(struct vmfs_inode *inode, uint64_t hash, struct vmfs_snapshot_info *ret_info)
{
    const struct vmfs_volume *vol = vmfs_inode_volume(inode);
    CLEANUP_FREE struct vmfs_snapshot_info *infos = NULL;
    unsigned count, found = 0;
    int err = vmfs_snapshot_list(inode, &infos, &count);
    for (unsigned i = 0; !err && i < count; i++)
        if (infos[i].name[0] != '.' && hash_of(vol, infos[i].name) == hash) {
            *ret_info = infos[i];
            found++;
        }
    for (unsigned i = 0; found == 1 && i < count; i++)          /* after the volume has grown, or taken by a version before 0.4.0 */
        found += infos[i].epoch != ret_info->epoch && !((infos[i].epoch ^ ret_info->epoch) & vmfs_epoch_mask(vol));
    return err ? err : found == 1 ? 0 : found ? -ENOTUNIQ : -ENOENT;
}

/* Calls 'each' for the regular files of 'dir' from cookie 'after' on, until it returns false or an error is in '*err'. */
struct scan {
    struct vmfs_inode *dir;
    bool (*each)(struct scan *scan, const char *name, struct vmfs_inode *file);
    uint64_t cookie;                    /* of the file that 'each' sees */
    unsigned seen;
    bool stopped;
    int err;
    void *arg;
};

static bool
scan_entry(void *arg, const char *name, uint64_t number, uint32_t generation, uint8_t type, uint64_t cookie)
{
    struct scan *scan = arg;
    struct vmfs_inode *file;
    scan->cookie = cookie;
    scan->seen++;
    if (type != DT_REG)
        return true;
    scan->err = vmfs_inode_get(vmfs_inode_volume(scan->dir), number, generation, &file);
    if (scan->err)
        return false;
    scan->stopped = !scan->each(scan, name, file);
    vmfs_inode_put(file);
    if (scan->err == -ESTALE)           /* deleted meanwhile */
        scan->err = 0;
    return !scan->stopped && !scan->err;
}

static int
scan(struct scan *scan)
{
    int err;
    do {
        scan->seen = 0;
        err = vmfs_readdir(scan->dir, scan->cookie, scan_entry, scan);
    } while (!err && !scan->err && !scan->stopped && scan->seen > 0);
    return err ? err : scan->err;
}

/* The names of a directory's snapshots, each once, by their hashes. */
struct names {
    struct { uint64_t hash; char name[VMFS_SNAPSHOT_NAME_MAX + 1]; } *list;
    size_t count, room;
};

static int
names_add(struct names *names, uint64_t hash, const char *name)
{
    size_t at = names->count;
    for (size_t i = 0; i < names->count; i++)
        if (names->list[i].hash == hash && strcmp(names->list[i].name, name) == 0)
            return 0;
    if (names->count == names->room) {
        size_t room = names->room ? 2 * names->room : 16;
        void *list = reallocarray(names->list, room, sizeof *names->list);
        if (!list)
            return -ENOMEM;
        names->list = list;
        names->room = room;
    }
    for (; at > 0 && names->list[at - 1].hash > hash; at--)
        names->list[at] = names->list[at - 1];
    names->list[at].hash = hash;
    snprintf(names->list[at].name, sizeof names->list[at].name, "%s", name);
    names->count++;
    return 0;
}

static bool
add_names(struct scan *scan, const char *name, struct vmfs_inode *file)
{
    const struct vmfs_volume *vol = vmfs_inode_volume(file);
    CLEANUP_FREE struct vmfs_snapshot_info *infos = NULL;
    unsigned count = 0;
    (void)name;
    scan->err = vmfs_snapshot_list(file, &infos, &count);
    for (unsigned i = 0; !scan->err && i < count; i++)
        if (infos[i].name[0] != '.')        /* a clone is being made of it */
            scan->err = names_add(scan->arg, hash_of(vol, infos[i].name), infos[i].name);
    return true;
}

static int
names_of(struct vmfs_inode *dir, struct names *names)
{
    struct scan args = { .dir = dir, .each = add_names, .arg = names };
    return scan(&args);
}

/* Is there a snapshot 'name' of a file in 'dir', and no other name with its hash? */
static int
check_name(struct vmfs_inode *dir, const char *name, uint64_t hash)
{
    struct names names = { 0 };
    bool found = false, other = false;
    int err = names_of(dir, &names);
    for (size_t i = 0; !err && i < names.count; i++) {
        bool same = strcmp(names.list[i].name, name) == 0;
        found = found || same;
        other = other || (!same && names.list[i].hash == hash);
    }
    free(names.list);
    if (!err && found && other)
        log_warn("snapshot %s cannot be shown in " VMFS_VIEW_NAME ": another one of this directory has the same hash", name);
    return err ? err : !found ? -ENOENT : other ? -ENOTUNIQ : 0;
}

/* --- attributes ------------------------------------------------------------------------------------------------------------------ */

/* 'info' NULL: a directory of the view.  Owner and permissions are those of the real directory or file as they are now. */
static int
attributes(struct vmfs_inode *inode, fuse_ino_t node, const struct vmfs_snapshot_info *info, struct stat *ret_stat)
{
    struct stat st;
    int err = vmfs_stat(inode, &st);
    if (err)
        return err;
    bool turns = (node >> KIND_SHIFT & 3) == VIEW_ALL;
    st.st_ino = turns ? node >> rest_bits(vmfs_inode_volume(inode)) << rest_bits(vmfs_inode_volume(inode)) : node;
    st.st_mode &= ~(mode_t)0222;
    st.st_nlink = info ? 1 : 2;
    if (info) {
        st.st_mode &= ~(mode_t)(S_ISUID | S_ISGID);             /* they were given to what is in the file now */
        st.st_size = (off_t)info->size;
        st.st_blocks = MIN_OF(st.st_blocks, (blkcnt_t)((info->size + 511) / 512));
        st.st_mtim = (struct timespec){ .tv_sec = info->created_ns / 1000000000, .tv_nsec = info->created_ns % 1000000000 };
        st.st_ctim = st.st_mtim;
    }
    *ret_stat = st;
    return 0;
}

/* Answers with an entry. */
static void
reply_entry(fuse_req_t req, struct vmfs_inode *inode, const struct view *view, const struct vmfs_snapshot_info *info)
{
    struct fuse_nodes *nodes = vmfs_fuse_nodes(req);
    struct fuse_entry_param entry = { 0 };
    int err = encode(vmfs_fuse_volume(req), view, &entry.ino);
    if (!err)
        err = attributes(inode, entry.ino, info, &entry.attr);
    entry.generation = tag_of(inode, view);
    if (!err && view->kind == VIEW_SET && !vmfs_fuse_generation(nodes, entry.ino))
        nodes->sets++;
    if (!err)
        err = vmfs_fuse_remember(nodes, entry.ino, tag_of(inode, view), entry.attr.st_mode);
    if (err)
        fuse_reply_err(req, vmfs_errno(err));
    else if (fuse_reply_entry(req, &entry))
        vmfs_fuse_forget(nodes, entry.ino, 1);
}

void
vmfs_view_begin(fuse_req_t req, struct vmfs_inode *dir)
{
    const struct view view = { .kind = VIEW_ALL, .number = vmfs_inode_number(dir), .rest = vmfs_fuse_nodes(req)->sets / TURN_SETS };
    reply_entry(req, dir, &view, NULL);
}

/* FILE in DIR/.snapshots/NAME. */
static int
lookup_file(fuse_req_t req, struct vmfs_inode *dir, uint64_t hash, const char *name)
{
    struct vmfs_snapshot_info info;
    struct vmfs_inode *file;
    int err = vmfs_lookup(dir, name, &file);
    if (err)
        return err;
    err = find(file, hash, &info);
    if (!err) {
        const struct view view = { .kind = VIEW_FILE, .number = vmfs_inode_number(file), .rest = info.epoch };
        reply_entry(req, file, &view, &info);
    }
    vmfs_inode_put(file);
    return err;
}

void
vmfs_view_lookup(fuse_req_t req, fuse_ino_t node, const char *name)
{
    struct vmfs_inode *dir;
    struct view view;
    int err = inode_of(req, node, &view, &dir);
    if (!err) {
        if (view.kind == VIEW_FILE)
            err = -ENOTDIR;
        else if (view.kind == VIEW_SET) {
            err = lookup_file(req, dir, view.rest, name);
        } else {
            view = (struct view){ .kind = VIEW_SET, .number = view.number, .rest = hash_of(vmfs_fuse_volume(req), name) };
            err = check_name(dir, name, view.rest);
            if (!err)
                reply_entry(req, dir, &view, NULL);
        }
        vmfs_inode_put(dir);
    }
    if (err)
        fuse_reply_err(req, vmfs_errno(err));
}

void
vmfs_view_getattr(fuse_req_t req, fuse_ino_t node)
{
    struct vmfs_snapshot_info info;
    struct vmfs_inode *inode;
    struct view view;
    struct stat st;
    int err = inode_of(req, node, &view, &inode);
    if (!err) {
        if (view.kind == VIEW_FILE)
            err = vmfs_snapshot_find(inode, NULL, (uint32_t)view.rest, &info);
        if (!err)
            err = attributes(inode, node, view.kind == VIEW_FILE ? &info : NULL, &st);
        vmfs_inode_put(inode);
    }
    if (err)
        fuse_reply_err(req, vmfs_errno(err));
    else
        vmfs_fuse_reply_stat(req, &st, NULL);
}

/* --- open, read ------------------------------------------------------------------------------------------------------------------- */

void
vmfs_view_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct vmfs_snapshot_info info;
    struct vmfs_inode *inode;
    struct view view;
    int err = (fi->flags & O_ACCMODE) == O_RDONLY ? inode_of(req, node, &view, &inode) : -EROFS;
    if (!err) {
        if (view.kind == VIEW_FILE)
            err = vmfs_snapshot_find(inode, NULL, (uint32_t)view.rest, &info);
        vmfs_inode_put(inode);
    }
    if (err) {
        fuse_reply_err(req, vmfs_errno(err));
        return;
    }
    struct fuse_nodes *nodes = vmfs_fuse_nodes(req);
    fi->fh = vmfs_fuse_handle(nodes, 0);
    fi->direct_io = view.kind == VIEW_FILE;
    fi->noflush = !nodes->keeps_spans;
    fuse_reply_open(req, fi);
}

int
vmfs_view_file(fuse_req_t req, fuse_ino_t node, struct vmfs_inode **ret_inode, uint32_t *ret_epoch)
{
    struct view view;
    int err = inode_of(req, node, &view, ret_inode);
    if (!err)
        *ret_epoch = (uint32_t)view.rest;
    if (err || view.kind == VIEW_FILE)
        return err;
    vmfs_inode_put(*ret_inode);
    return -EISDIR;
}

void
vmfs_view_lseek(fuse_req_t req, fuse_ino_t node, off_t offset, int whence)
{
    struct vmfs_inode *inode;
    uint32_t epoch;
    uint64_t found;
    int err = offset < 0 ? -ENXIO : vmfs_view_file(req, node, &inode, &epoch);
    if (!err) {
        err = vmfs_snapshot_seek(inode, epoch, (uint64_t)offset, whence, &found);
        vmfs_inode_put(inode);
    }
    if (err)
        fuse_reply_err(req, vmfs_errno(err));
    else
        fuse_reply_lseek(req, (off_t)found);
}

/* --- directories ------------------------------------------------------------------------------------------------------------------ */

struct listing {
    fuse_req_t req;
    char *data;
    size_t used, size;
    uint64_t hash;
};

static bool
list_add(struct listing *list, const char *name, fuse_ino_t node, mode_t type, uint64_t cookie)
{
    const struct stat st = { .st_ino = node, .st_mode = type };
    size_t size = fuse_add_direntry(list->req, list->data + list->used, list->size - list->used, name, &st, (off_t)cookie);
    if (size > list->size - list->used)
        return false;
    list->used += size;
    return true;
}

static bool
list_file(struct scan *scan, const char *name, struct vmfs_inode *file)
{
    struct listing *list = scan->arg;
    struct vmfs_snapshot_info info;
    fuse_ino_t node;
    int err = find(file, list->hash, &info);
    if (err) {
        scan->err = err == -ENOENT || err == -ENOTUNIQ ? 0 : err;
        return true;
    }
    const struct view view = { .kind = VIEW_FILE, .number = vmfs_inode_number(file), .rest = info.epoch };
    scan->err = encode(vmfs_inode_volume(file), &view, &node);
    return scan->err || list_add(list, name, node, S_IFREG, scan->cookie);
}

static int
list_sets(struct listing *list, struct vmfs_inode *dir, uint64_t after)
{
    struct names names = { 0 };
    int err = names_of(dir, &names);
    for (size_t i = 0; !err && i < names.count; i++) {
        const struct view view = { .kind = VIEW_SET, .number = vmfs_inode_number(dir), .rest = names.list[i].hash };
        uint64_t cookie = names.list[i].hash + COOKIE_FIRST;
        fuse_ino_t node;
        if (cookie <= after)
            continue;
        err = encode(vmfs_inode_volume(dir), &view, &node);
        if (!err && !list_add(list, names.list[i].name, node, S_IFDIR, cookie))
            break;
    }
    free(names.list);
    return err;
}

void
vmfs_view_readdir(fuse_req_t req, fuse_ino_t node, size_t size, off_t offset)
{
    CLEANUP_FREE char *data = malloc(size);
    struct listing list = { .req = req, .data = data, .size = size };
    uint64_t after = (uint64_t)offset;
    struct vmfs_inode *dir;
    struct view view;
    int err = data ? inode_of(req, node, &view, &dir) : -ENOMEM;
    if (!err) {
        list.hash = view.rest;
        if (after == 0 && list_add(&list, ".", node, S_IFDIR, 1))
            after = 1;
        if (after == 1 && list_add(&list, "..", view.number, S_IFDIR, 2))
            after = 2;
        struct scan files = { .dir = dir, .each = list_file, .cookie = after == 2 ? 0 : after, .arg = &list };
        if (after >= 2)
            err = view.kind == VIEW_FILE ? -ENOTDIR : view.kind == VIEW_SET ? scan(&files) : list_sets(&list, dir, after);
        vmfs_inode_put(dir);
    }
    if (err)
        fuse_reply_err(req, vmfs_errno(err));
    else
        fuse_reply_buf(req, data, list.used);
}
