/* SPDX-License-Identifier: GPL-2.0-or-later */
#define FUSE_USE_VERSION 314
#include "import/esx/server.h"

#include "base/scope.h"
#include "import/esx/directory.h"
#include "import/esx/file.h"
#include "import/esx/partition.h"
#include "import/jail.h"

#include <errno.h>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>

/* An errno says too little, so messages are passed as extended attributes. */
#define XATTR_FAILURE "user.failure"
#define XATTR_IGNORED_LOCK "user.ignored-lock"
#define XATTR_MAP "user.vmfs-block-map"
#define DESCRIPTOR_BYTES_MAX 16384
#define CACHE_SECONDS 86400

/* Its address is its FUSE inode number.  It lives as long as the process. */
struct node {
    const struct node *parent;
    const struct esx_entry *entry;
    bool is_known;
    uint64_t length, mtime, stamp; /* as first seen */
    struct esx_directory directory;
    struct node *children; /* one for each entry; NULL until it is listed */
    struct esx_file file;
    unsigned open_count;
};

/* The value of those attributes. */
struct event {
    int error; /* 0: none */
    struct why why;
};

struct server {
    struct esx_extents extents;
    struct esx_fs fs;
    struct node root;
    bool ignore_locks, is_warm;
    struct why why;
    struct event failure, ignored_lock;
};

static struct node *
node_of(struct server *server, fuse_ino_t ino)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
    return ino == FUSE_ROOT_ID ? &server->root : (struct node *)(uintptr_t)ino;
}

/* Keeps server->why with the path of 'node', unless an earlier message has not been taken. */
static void
record(const struct server *server, const struct node *node, int error, struct event *event)
{
    struct why *to = &event->why;
    if (event->error)
        return;
    event->error = error;
    why_set(to, "%s: %s", node->parent ? node->entry->name : "/", server->why.text);
    for (node = node->parent; node && node->parent; node = node->parent)
        why_set(to, "%s/%s", node->entry->name, to->text);
}

static void
fail(fuse_req_t request, const struct node *node, int error)
{
    struct server *server = fuse_req_userdata(request);
    record(server, node, error, &server->failure);
    fuse_reply_err(request, error == -EBUSY ? EBUSY : EIO);
}

static int
list(struct server *server, struct node *node)
{
    if (node->children)
        return 0;
    int error = esx_directory_read(&server->fs, node->entry, &node->directory, &server->why);
    if (error)
        return error;
    node->children = calloc(node->directory.count + 1, sizeof *node);
    if (!node->children) {
        esx_directory_free(&node->directory);
        return WHY(&server->why, -ENOMEM, "out of memory");
    }
    for (size_t i = 0; i < node->directory.count; i++)
        node->children[i] = (struct node){ node, &node->directory.entries[i] };
    return 0;
}

static struct stat
attributes(const struct node *node)
{
    uint64_t type = node->entry->type;
    return (struct stat){
        .st_ino = node->entry->address,
        .st_mode = type == ESX_DIRECTORY ? S_IFDIR | 0555
                   : type == ESX_SYMLINK ? S_IFLNK | 0777
                                         : S_IFREG | 0444,
        .st_nlink = 1,
        .st_size = (off_t)node->length,
        .st_mtime = (time_t)node->mtime,
    };
}

static int
learn(struct server *server, struct node *node)
{
    struct esx_descriptor descriptor;
    int error = esx_entry_descriptor(&server->fs, node->entry, &descriptor, &server->why);
    if (error)
        return error;
    node->is_known = true;
    node->length = descriptor.length;
    node->mtime = descriptor.mtime;
    node->stamp = descriptor.stamp;
    return 0;
}

static void
on_lookup(fuse_req_t request, fuse_ino_t ino, const char *name)
{
    struct server *server = fuse_req_userdata(request);
    struct node *node = node_of(server, ino);
    int error = list(server, node);
    const struct esx_entry *entry = error ? NULL : esx_directory_find(&node->directory, name);
    if (entry) {
        node = &node->children[entry - node->directory.entries];
        error = node->is_known ? 0 : learn(server, node);
    }
    const struct fuse_entry_param reply = {
        .ino = (uintptr_t)node,
        .attr = attributes(node),
        .attr_timeout = CACHE_SECONDS,
        .entry_timeout = CACHE_SECONDS,
    };
    if (error)
        fail(request, node, error);
    else if (!entry)
        fuse_reply_err(request, ENOENT);
    else
        fuse_reply_entry(request, &reply);
}

static void
on_getattr(fuse_req_t request, fuse_ino_t ino, struct fuse_file_info *info)
{
    (void)info;
    const struct stat st = attributes(node_of(fuse_req_userdata(request), ino));
    fuse_reply_attr(request, &st, CACHE_SECONDS);
}

static void
on_readdir(fuse_req_t request, fuse_ino_t ino, size_t size, off_t offset,
           struct fuse_file_info *info)
{
    (void)info;
    struct server *server = fuse_req_userdata(request);
    struct node *node = node_of(server, ino);
    char buffer[4096];
    size_t used = 0, room = MIN_OF(size, sizeof buffer);
    int error = list(server, node);
    for (size_t i = (size_t)offset; !error && i < node->directory.count; i++) {
        const struct stat st = attributes(&node->children[i]);
        size_t needed = fuse_add_direntry(request, buffer + used, room - used,
                                          node->directory.entries[i].name, &st, (off_t)i + 1);
        if (needed > room - used)
            break;
        used += needed;
    }
    if (error)
        fail(request, node, error);
    else
        fuse_reply_buf(request, used ? buffer : NULL, used);
}

static bool
is_configuration(const struct node *node)
{
    const char *name = node->entry->name;
    return has_suffix(name, ".vmx") ||
           (has_suffix(name, ".vmdk") && !has_suffix(name, "-delta.vmdk") &&
            node->length <= DESCRIPTOR_BYTES_MAX);
}

static int
check_idle(struct server *server, const struct node *node, const struct esx_descriptor *descriptor)
{
    const uint8_t *mac = descriptor->owner_mac;
    struct why *why = &server->why;
    const char *advice = "wait until VMware has finished with the guest's snapshots, and try again";
    if (descriptor->is_locked && !(server->is_warm && is_configuration(node))) {
        why_set(why, "locked by the ESXi host with MAC address %02x:%02x:%02x:%02x:%02x:%02x",
                mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]);
        if (server->is_warm)
            return WHY(why, -EBUSY, "in use, %s: %s", why->text, advice);
        if (!server->ignore_locks)
            return WHY(why, -EBUSY,
                       "in use, %s: power the guest off; if that host has crashed, see "
                       "--ignore-locks in botella(8)",
                       why->text);
        record(server, node, -EBUSY, &server->ignored_lock);
    }
    if (descriptor->stamp != node->stamp)
        return WHY(why, -EBUSY, "modified during the import: %s",
                   server->is_warm ? advice : "power the guest off first");
    return 0;
}

/* release() follows either way. */
static int
acquire(struct server *server, struct node *node)
{
    struct esx_descriptor descriptor;
    node->open_count++;
    int error = esx_entry_descriptor(&server->fs, node->entry, &descriptor, &server->why);
    if (!error)
        error = check_idle(server, node, &descriptor);
    if (!error && node->open_count == 1)
        error = esx_file_open(&server->fs, &descriptor, &node->file, &server->why);
    return error;
}

static void
release(struct node *node)
{
    if (!--node->open_count)
        esx_file_close(&node->file);
}

static void
on_open(fuse_req_t request, fuse_ino_t ino, struct fuse_file_info *info)
{
    struct server *server = fuse_req_userdata(request);
    struct node *node = node_of(server, ino);
    int error = acquire(server, node);
    if (error)
        fail(request, node, error);
    if (error || fuse_reply_open(request, info))
        release(node);
}

static void
on_release(fuse_req_t request, fuse_ino_t ino, struct fuse_file_info *info)
{
    (void)info;
    release(node_of(fuse_req_userdata(request), ino));
    fuse_reply_err(request, 0);
}

static void
on_readlink(fuse_req_t request, fuse_ino_t ino)
{
    struct server *server = fuse_req_userdata(request);
    struct node *node = node_of(server, ino);
    char target[PATH_MAX] = "";
    int error = acquire(server, node);
    if (!error && node->length >= sizeof target)
        error = WHY(&server->why, BOT_ECORRUPT, "the symbolic link is too long");
    if (!error)
        error = esx_file_read_written(&node->file, 0, target, node->length, &server->why);
    release(node);
    if (error)
        fail(request, node, error);
    else
        fuse_reply_readlink(request, target);
}

static void
on_read(fuse_req_t request, fuse_ino_t ino, size_t size, off_t offset, struct fuse_file_info *info)
{
    (void)info;
    struct server *server = fuse_req_userdata(request);
    const struct node *node = node_of(server, ino);
    uint64_t from = MIN_OF((uint64_t)offset, node->length);
    size = MIN_OF(size, node->length - from);
    CLEANUP_FREE char *buffer = malloc(size + 1);
    int error = buffer ? esx_file_read(&node->file, from, buffer, size, &server->why)
                       : WHY(&server->why, -ENOMEM, "out of memory");
    if (error)
        fail(request, node, error);
    else
        fuse_reply_buf(request, buffer, size);
}

/* The kernel asks only for SEEK_DATA and SEEK_HOLE. */
static void
on_lseek(fuse_req_t request, fuse_ino_t ino, off_t offset, int whence, struct fuse_file_info *info)
{
    (void)info;
    const struct esx_file *file = &node_of(fuse_req_userdata(request), ino)->file;
    uint64_t found = whence == SEEK_DATA ? esx_file_next_data(file, (uint64_t)offset)
                                         : esx_file_next_hole(file, (uint64_t)offset);
    if ((whence == SEEK_DATA ? found : (uint64_t)offset) >= file->length)
        fuse_reply_err(request, ENXIO);
    else
        fuse_reply_lseek(request, (off_t)found);
}

static void
reply_map_checksum(fuse_req_t request, struct server *server, const struct node *node)
{
    struct esx_descriptor descriptor;
    struct esx_file file = { 0 };
    if (esx_entry_descriptor(&server->fs, node->entry, &descriptor, &server->why) ||
        esx_file_open(&server->fs, &descriptor, &file, &server->why)) {
        fuse_reply_err(request, ENODATA); /* open() gives the reason */
    } else {
        uint32_t crc = esx_file_checksum(&file, (uint32_t)descriptor.generation);
        fuse_reply_buf(request, (const char *)&crc, sizeof crc);
    }
    esx_file_close(&file);
}

static void
on_getxattr(fuse_req_t request, fuse_ino_t ino, const char *name, size_t size)
{
    struct server *server = fuse_req_userdata(request);
    if (!strcmp(name, XATTR_MAP) && size >= sizeof(uint32_t)) {
        reply_map_checksum(request, server, node_of(server, ino));
        return;
    }
    struct event *event = !strcmp(name, XATTR_FAILURE)        ? &server->failure
                          : !strcmp(name, XATTR_IGNORED_LOCK) ? &server->ignored_lock
                                                              : NULL;
    if (!event || size < sizeof *event) {
        fuse_reply_err(request, ENODATA);
        return;
    }
    fuse_reply_buf(request, (const char *)event, sizeof *event);
    event->error = 0;
}

static int
open_devices(struct server *server, const json_t *devices)
{
    size_t i;
    const json_t *device;
    json_array_foreach(devices, i, device) {
        const char *name = json_str(device, "name");
        int fd = open(json_str(device, "path"), O_RDONLY | O_CLOEXEC);
        if (fd < 0)
            return WHY_ERRNO(&server->why, name);
        if (!esx_partition_scan(fd, name, &server->extents))
            return WHY(&server->why, BOT_EMAGIC, "%s is not a VMFS extent", name);
    }
    return esx_fs_open(&server->fs, server->extents.list, server->extents.count, &server->why);
}

static int
serve(struct server *server)
{
    static const struct fuse_lowlevel_ops operations = {
        .lookup = on_lookup,
        .getattr = on_getattr,
        .readdir = on_readdir,
        .readlink = on_readlink,
        .open = on_open,
        .release = on_release,
        .read = on_read,
        .lseek = on_lseek,
        .getxattr = on_getxattr,
    };
    char name[] = "vmfs", *argv[] = { name, NULL }, mounted[32];
    struct fuse_args args = FUSE_ARGS_INIT(1, argv);
    struct fuse_session *session = fuse_session_new(&args, &operations, sizeof operations, server);
    snprintf(mounted, sizeof mounted, "/dev/fd/%d", JAIL_FUSE_FD);
    if (!session || fuse_session_mount(session, mounted) || fuse_session_loop(session))
        return WHY(&server->why, -EIO, "the FUSE session has failed");
    return 0;
}

int
esx_server_run(const json_t *args, json_t **ret_result, struct why *why)
{
    (void)ret_result;
    (void)why;
    static struct server server = { .root.entry = &esx_root };
    server.ignore_locks = json_flag(args, "ignore_locks");
    server.is_warm = json_flag(args, "warm");
    int error = open_devices(&server, json_object_get(args, "devices"));
    if (!error && (error = list(&server, &server.root)))
        why_set(&server.why, "its root folder: %s", server.why.text);
    if (!error)
        error = serve(&server);
    if (error)
        dprintf(STDERR_FILENO, "%s", server.why.text);
    return error;
}

static int
take(const char *mount_point, const char *name, struct why *why)
{
    struct event event;
    if (getxattr(mount_point, name, &event, sizeof event) != sizeof event)
        return WHY(why, -EIO, "the process that reads the datastore has failed: %m");
    if (!event.error)
        return 0;
    return WHY(why, event.error == -EBUSY ? -EBUSY : BOT_ECORRUPT, "%.*s",
               (int)sizeof event.why.text - 1, event.why.text);
}

int
esx_server_take_failure(const char *mount_point, struct why *why)
{
    return take(mount_point, XATTR_FAILURE, why);
}

int
esx_server_take_ignored_lock(const char *mount_point, struct why *why)
{
    return take(mount_point, XATTR_IGNORED_LOCK, why);
}

uint32_t
esx_server_map_checksum(const char *path)
{
    uint32_t crc;
    return getxattr(path, XATTR_MAP, &crc, sizeof crc) == sizeof crc ? crc : 0;
}
