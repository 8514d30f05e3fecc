/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/fuse_view.h"

#include "base/scope.h"
#include "base/siphash.h"
#include "vmfs/core.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#define KIND_SHIFT   61
#define TURN_SETS    32u                /* so many new nodes of VIEW_SET give those of VIEW_ALL other ids */
#define COOKIE_FIRST 256u               /* lower ones are those of "." and "..", as in real directories */

/* --- node ids ---------------------------------------------------------------------------------------------------------------- */

/* It is also a cookie, which must be positive. */
static uint64_t
hash_of(const struct vmfs_volume *vol, const char *name)
{
    return siphash24(vmfs_super(vol)->hash_key, name, strlen(name)) >> 2;
}

static struct fuse_view
view_of(struct vmfs_inode *inode, unsigned kind, uint64_t rest)
{
    return (struct fuse_view){ .kind = kind, .number = vmfs_inode_number(inode), .generation = vmfs_inode_generation(inode), .rest = rest };
}

static fuse_ino_t
id_of(struct vmfs_inode *inode, unsigned kind, uint64_t rest)
{
    const struct fuse_view view = view_of(inode, kind, rest);
    return FUSE_VIEW_IDS | siphash24(vmfs_super(vmfs_inode_volume(inode))->hash_key, &view, sizeof view);
}

/* A file that was opened before the daemon was upgraded from 0.3.0 has the id | 1 | kind 2 | inode number | epoch |. */
static bool
decode_old(struct fuse_nodes *nodes, fuse_ino_t node, struct fuse_view *ret_view)
{
    unsigned bits = KIND_SHIFT - vmfs_number_bits(nodes->vol);
    *ret_view = (struct fuse_view){ .kind = VIEW_FILE, .number = (node & ~FUSE_VIEW_IDS) >> bits, .rest = node & ((1ull << bits) - 1),
                                    .generation = vmfs_fuse_generation(nodes, node) };
    return (node >> KIND_SHIFT & 3) == VIEW_FILE;
}

static int
inode_of(fuse_req_t req, fuse_ino_t node, struct fuse_view *ret_view, struct vmfs_inode **ret_inode)
{
    struct fuse_nodes *nodes = vmfs_fuse_nodes(req);
    if (!vmfs_fuse_view(nodes, node, ret_view) && !decode_old(nodes, node, ret_view))
        return -ESTALE;
    return vmfs_inode_get(nodes->vol, ret_view->number, ret_view->generation, ret_inode);
}

int
vmfs_view_inode(fuse_req_t req, fuse_ino_t node, struct vmfs_inode **ret_inode)
{
    struct fuse_view view;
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
    return err ? err : found == 1 ? 0 : found ? -ENOTUNIQ : -ENOENT;
}

/* Calls 'each' for the regular files of 'dir' from cookie 'after' on, until it returns false or an error is in '*err'. */
struct scan {
    struct vmfs_inode *dir;
    bool (*each)(struct scan *scan, const char *name, struct vmfs_inode *file);
    uint64_t cookie;                    /* of the file that 'each' sees */
    unsigned seen;
    bool skips_hidden, stopped;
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
    if (type != DT_REG || (scan->skips_hidden && name[0] == '.'))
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
    size_t at = 0;
    for (size_t end = names->count; at < end;) {
        size_t middle = (at + end) / 2;
        if (names->list[middle].hash == hash)
            return 0;
        if (names->list[middle].hash < hash)
            at = middle + 1;
        else
            end = middle;
    }
    if (names->count == names->room) {
        size_t room = names->room ? 2 * names->room : 16;
        void *list = reallocarray(names->list, room, sizeof *names->list);
        if (!list)
            return -ENOMEM;
        names->list = list;
        names->room = room;
    }
    memmove(&names->list[at + 1], &names->list[at], (names->count - at) * sizeof *names->list);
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

static bool
lacks_name(struct scan *scan, const char *name, struct vmfs_inode *file)
{
    struct vmfs_snapshot_info info;
    (void)name;
    int err = find(file, *(uint64_t *)scan->arg, &info);
    scan->err = err == -ENOENT ? 0 : err;
    return err;
}

/* Does a file in 'dir' have a snapshot whose name has 'hash'?  Hidden files come last: a guest has one for each snapshot. */
static int
check_name(struct vmfs_inode *dir, uint64_t hash)
{
    struct scan args = { .dir = dir, .each = lacks_name, .arg = &hash, .skips_hidden = true };
    int err = scan(&args);
    if (!err && !args.stopped) {
        args = (struct scan){ .dir = dir, .each = lacks_name, .arg = &hash };
        err = scan(&args);
    }
    return err ? err : args.stopped ? 0 : -ENOENT;
}

/* --- attributes ------------------------------------------------------------------------------------------------------------------ */

/* 'info' NULL: a directory of the view.  Owner and permissions are those of the real directory or file as they are now. */
static int
attributes(struct vmfs_inode *inode, const struct fuse_view *view, const struct vmfs_snapshot_info *info, struct stat *ret_stat)
{
    struct stat st;
    int err = vmfs_stat(inode, &st);
    if (err)
        return err;
    st.st_ino = id_of(inode, view->kind, view->kind == VIEW_ALL ? 0 : view->rest);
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
reply_entry(fuse_req_t req, struct vmfs_inode *inode, unsigned kind, uint64_t rest, const struct vmfs_snapshot_info *info)
{
    struct fuse_nodes *nodes = vmfs_fuse_nodes(req);
    struct fuse_view view = view_of(inode, kind, rest), known;
    struct fuse_entry_param entry = { .ino = id_of(inode, kind, rest), .generation = view.generation };
    int err = attributes(inode, &view, info, &entry.attr);
    if (!err && kind == VIEW_SET && !vmfs_fuse_view(nodes, entry.ino, &known))
        nodes->sets++;
    if (!err)
        err = vmfs_fuse_remember_view(nodes, entry.ino, &view);
    if (err)
        fuse_reply_err(req, vmfs_errno(err));
    else if (fuse_reply_entry(req, &entry))
        vmfs_fuse_forget(nodes, entry.ino, 1);
}

void
vmfs_view_begin(fuse_req_t req, struct vmfs_inode *dir)
{
    reply_entry(req, dir, VIEW_ALL, vmfs_fuse_nodes(req)->sets / TURN_SETS, NULL);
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
    if (!err)
        reply_entry(req, file, VIEW_FILE, info.epoch, &info);
    vmfs_inode_put(file);
    return err;
}

void
vmfs_view_lookup(fuse_req_t req, fuse_ino_t node, const char *name)
{
    struct vmfs_inode *dir;
    struct fuse_view view;
    int err = inode_of(req, node, &view, &dir);
    if (!err) {
        if (view.kind == VIEW_FILE)
            err = -ENOTDIR;
        else if (view.kind == VIEW_SET) {
            err = lookup_file(req, dir, view.rest, name);
        } else {
            uint64_t hash = hash_of(vmfs_fuse_volume(req), name);
            err = check_name(dir, hash);
            if (!err)
                reply_entry(req, dir, VIEW_SET, hash, NULL);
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
    struct fuse_view view;
    struct stat st;
    int err = inode_of(req, node, &view, &inode);
    if (!err) {
        if (view.kind == VIEW_FILE)
            err = vmfs_snapshot_find(inode, NULL, (uint32_t)view.rest, &info);
        if (!err)
            err = attributes(inode, &view, view.kind == VIEW_FILE ? &info : NULL, &st);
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
    struct fuse_view view;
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
    struct fuse_view view;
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
    int err = find(file, list->hash, &info);
    if (err) {
        scan->err = err == -ENOENT || err == -ENOTUNIQ ? 0 : err;
        return true;
    }
    return list_add(list, name, id_of(file, VIEW_FILE, info.epoch), S_IFREG, scan->cookie);
}

static int
list_sets(struct listing *list, struct vmfs_inode *dir, uint64_t after)
{
    struct names names = { 0 };
    int err = names_of(dir, &names);
    for (size_t i = 0; !err && i < names.count; i++) {
        uint64_t hash = names.list[i].hash, cookie = hash + COOKIE_FIRST;
        if (cookie > after && !list_add(list, names.list[i].name, id_of(dir, VIEW_SET, hash), S_IFDIR, cookie))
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
    struct fuse_view view;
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
