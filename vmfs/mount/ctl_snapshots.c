/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Calls about snapshots, of all files of a guest ("guest") or of one file ("path"): docs/reference/volume-calls.md.
 *
 * What is answered is durable, and can be read by other hosts.
 */
#include "vmfs/mount/ctl.h"

#include "base/file_use.h"
#include "base/mutate.h"
#include "base/room.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/text.h"
#include "vmfs/inode/inode.h"
#include "vmfs/snapshot/snapset.h"
#include "vmfs/snapshot/snapspace.h"
#include "vmfs/snapshot/unused.h"
#include "vmfs/volume/recycle.h"

#include <errno.h>
#include <string.h>

#define RANGES_MAX 8192u                /* in one answer */

/* --- what a call is about ---------------------------------------------------------------------------------------------------- */

static int
add_file(struct vmfs_volume *vol, const char *path, struct vmfs_files *files)
{
    const char *slash = strrchr(path, '/');
    int err = vmfs_walk(vol, path, &files->inodes[files->count]);
    if (err)
        return err;
    files->names[files->count] = strdup(slash ? slash + 1 : path);
    if (!files->names[files->count]) {
        vmfs_inode_put(files->inodes[files->count]);
        return -ENOMEM;
    }
    files->count++;
    return 0;
}

static int
one_file(struct vmfs_volume *vol, const char *path, struct vmfs_files *ret_files)
{
    ret_files->count = 0;
    return add_file(vol, path, ret_files);
}

static int
listed_files(struct vmfs_volume *vol, const json_t *paths, struct vmfs_files *ret_files)
{
    size_t count = json_array_size(paths);
    int err = !count ? -EINVAL : count > VMFS_SNAPSHOT_FILES_MAX ? -E2BIG : 0;
    ret_files->count = 0;
    for (size_t i = 0; !err && i < count; i++) {
        const char *path = json_string_value(json_array_get(paths, i));
        err = path ? add_file(vol, path, ret_files) : -EINVAL;
    }
    if (err)
        vmfs_files_put(ret_files);
    return err;
}

static int
files_of(struct vmfs_volume *vol, const json_t *args, struct vmfs_files *ret_files)
{
    const char *guest = rpc_args_text(args, "guest"), *path = rpc_args_text(args, "path");
    if (!guest == !path)
        return -EINVAL;
    return guest ? vmfs_guest_files(vol, guest, ret_files) : one_file(vol, path, ret_files);
}

static int
arg_snapshot(const json_t *args, const char **ret_name)
{
    *ret_name = rpc_args_text(args, "snapshot");
    return *ret_name && !text_check_name(*ret_name) ? 0 : -EINVAL;
}

static json_t *
names_of(const struct vmfs_files *files)
{
    json_t *names = json_array();
    for (unsigned i = 0; i < files->count; i++)
        (void)json_array_append_new(names, rpc_json_text(files->names[i]));
    return names;
}

/* --- taking and deleting ------------------------------------------------------------------------------------------------------ */

/* On success 'ret_files' are to be put. */
static int
take(struct vmfs_volume *vol, const json_t *args, const char *name, vmfs_snapshot_held *held, void *arg, struct vmfs_files *ret_files,
     uint64_t *ret_held_ns)
{
    const char *guest = rpc_args_text(args, "guest");
    int64_t created_ns = json_integer_value(json_object_get(args, "created_ns"));
    if (created_ns < 0)
        return -EINVAL;
    if (guest && !rpc_args_text(args, "path"))
        return vmfs_guest_snapshot_dated(vol, guest, name, created_ns, ret_files, ret_held_ns);
    const json_t *paths = rpc_args_text(args, "path") ? NULL : json_object_get(args, "paths");
    int err = paths ? listed_files(vol, paths, ret_files) : files_of(vol, args, ret_files);
    if (err)
        return err;
    err = vmfs_snapshot_take_held(ret_files->inodes, ret_files->count, name, created_ns, held, arg, ret_held_ns);
    if (err)
        vmfs_files_put(ret_files);
    return err;
}

/* A guest's new snapshot or clone comes with records, which must not use up the reserve for getting out of a full volume. */
static int
check_room_for_files(struct vmfs_volume *vol, json_t **ret_message)
{
    char needed[32], left[32];
    uint64_t available = 0;
    struct statvfs st;
    if (vmfs_is_read_only(vol) || vmfs_statfs(vol, &st) || st.f_ffree >= ROOM_FILES)
        return 0;
    int err = vmfs_recycle_check_room(vol, ROOM_FILES_BYTES, &available);
    if (err == -ENOSPC)
        *ret_message = json_sprintf(ROOM_MESSAGE, vmfs_super(vol)->label, text_format_size(ROOM_FILES_BYTES, needed, sizeof needed),
                                    text_format_size(available, left, sizeof left));
    return err;
}

int
vmfs_ctl_snapshot_create(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    return vmfs_ctl_snapshot_create_held(vol, args, NULL, NULL, ret_result);
}

int
vmfs_ctl_snapshot_create_held(struct vmfs_volume *vol, const json_t *args, vmfs_snapshot_held *held, void *arg, json_t **ret_result)
{
    struct vmfs_files files;
    const char *name;
    uint64_t held_ns = 0;
    int err = arg_snapshot(args, &name);
    if (!err && rpc_args_text(args, "guest") && strncmp(name, "backup-", strlen("backup-")))        /* each replaces the last */
        err = check_room_for_files(vol, ret_result);
    if (!err)
        err = take(vol, args, name, held, arg, &files, &held_ns);
    if (err == -EOVERFLOW)
        *ret_result = json_string("a disk has had the maximum of 4294967294 snapshots; delete its snapshots and move it to another volume");
    if (err)
        return err;
    for (unsigned i = 0; !err && i < files.count; i++)
        err = vmfs_snapshot_settle(files.inodes[i]);
    if (!err)
        err = vmfs_sync_all(vol);
    if (!err)
        *ret_result = json_pack("{s:s, s:o, s:I}", "snapshot", name, "files", names_of(&files), "held_ns", (json_int_t)held_ns);
    vmfs_files_put(&files);
    return err;
}

int
vmfs_ctl_snapshot_delete(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    struct vmfs_files files;
    const char *name;
    int err = arg_snapshot(args, &name);
    if (!err)
        err = files_of(vol, args, &files);
    if (err)
        return err;
    err = vmfs_files_with(&files, name);
    if (!err)
        err = vmfs_snapshot_delete_all(files.inodes, files.count, name);
    if (!err)
        err = vmfs_sync_all(vol);
    for (unsigned i = 0; !err && i < files.count; i++)
        (void)!vmfs_snapshot_settle(files.inodes[i]);       /* for other hosts' listings; it is deleted either way */
    if (!err)
        *ret_result = json_pack("{s:s, s:o}", "snapshot", name, "files", names_of(&files));
    vmfs_files_put(&files);
    return err;
}

/* --- listing -------------------------------------------------------------------------------------------------------------------- */

struct entry {
    struct vmfs_snapshot_info info;
    const char *file;
    bool is_measured;
    struct vmfs_snapshot_space space;
};

static int
compare(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    if (x->info.created_ns != y->info.created_ns)
        return x->info.created_ns < y->info.created_ns ? -1 : 1;
    int names = strcmp(x->info.name, y->info.name);
    return names ? names : strcmp(x->file, y->file);
}

static int
gather(const struct vmfs_files *files, bool measures, struct entry **ret_entries, size_t *ret_count)
{
    struct entry *entries = NULL;
    size_t count = 0;
    for (unsigned i = 0; i < files->count; i++) {
        CLEANUP_FREE struct vmfs_snapshot_info *infos = NULL;
        unsigned more = 0;
        int err = vmfs_snapshot_list(files->inodes[i], &infos, &more);
        struct entry *bigger = err || !more ? entries : reallocarray(entries, count + more, sizeof *entries);
        if (err || (more && !bigger)) {
            free(entries);
            return err ? err : -ENOMEM;
        }
        entries = bigger;
        CLEANUP_FREE struct vmfs_snapshot_space *spaces = measures ? vmfs_snapshot_spaces(files->inodes[i], infos, more) : NULL;
        for (unsigned n = 0; n < more; n++)
            if (infos[n].name[0] != '.')            /* a clone is being made of it */
                entries[count++] = (struct entry){ infos[n], files->names[i], spaces, spaces ? spaces[n] : (struct vmfs_snapshot_space){ 0 } };
    }
    *ret_entries = entries;
    *ret_count = count;
    return 0;
}

/* Those that were taken together are one snapshot. */
static json_t *
group(struct entry *entries, size_t count, bool with_epochs)
{
    json_t *list = json_array(), *files = NULL;
    if (count)
        qsort(entries, count, sizeof *entries, compare);
    for (size_t i = 0; i < count; i++) {
        const struct vmfs_snapshot_info *info = &entries[i].info;
        bool same = i && info->created_ns == entries[i - 1].info.created_ns && strcmp(info->name, entries[i - 1].info.name) == 0;
        if (!same) {
            files = json_array();
            (void)json_array_append_new(list, json_pack("{s:o, s:I, s:o}", "snapshot", rpc_json_text(info->name), "created_ns",
                                                        (json_int_t)info->created_ns, "files", files));
        }
        (void)json_array_append_new(files, json_pack("{s:o, s:I, s:I}", "file", rpc_json_text(entries[i].file), "size_bytes",
                                                     (json_int_t)info->size, "clones", (json_int_t)info->clones));
        if (with_epochs)
            (void)json_object_set_new(json_array_get(files, json_array_size(files) - 1), "epoch", json_integer(info->epoch));
        if (entries[i].is_measured)
            (void)json_object_update_new(json_array_get(files, json_array_size(files) - 1),
                                         json_pack("{s:I, s:I, s:b}", "held_bytes", (json_int_t)entries[i].space.held_bytes, "exclusive_bytes",
                                                   (json_int_t)entries[i].space.exclusive_bytes, "estimated", entries[i].space.is_estimate));
    }
    return list;
}

int
vmfs_ctl_snapshot_list(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    CLEANUP_FREE struct entry *entries = NULL;
    struct vmfs_files files;
    size_t count = 0;
    int err = files_of(vol, args, &files);
    if (err)
        return err;
    err = gather(&files, json_is_true(json_object_get(args, "space")), &entries, &count);
    if (!err)
        *ret_result = group(entries, count, json_is_true(json_object_get(args, "epochs")));
    vmfs_files_put(&files);
    return err;
}

/* --- what has changed ------------------------------------------------------------------------------------------------------------ */

static int
diff_file(struct vmfs_inode *inode, const char *name, const json_t *args, unsigned *room, json_t **ret_diff)
{
    const char *to = rpc_args_text(args, "to");
    uint64_t offset = (uint64_t)json_integer_value(json_object_get(args, "offset")), next;
    struct vmfs_snapshot_info older, newer = { .epoch = 0 };
    CLEANUP_FREE struct vmfs_range_bytes *ranges = calloc(*room, sizeof *ranges);
    unsigned count;
    if (!ranges)
        return -ENOMEM;
    int err = vmfs_snapshot_find(inode, rpc_args_text(args, "snapshot"), 0, &older);
    if (!err && to)
        err = vmfs_snapshot_find(inode, to, 0, &newer);
    if (!err)
        err = vmfs_snapshot_diff(inode, older.epoch, newer.epoch, offset, ranges, *room, &count, &next);
    bool with_size = json_is_true(json_object_get(args, "size"));
    struct stat status = { 0 };
    if (!err && with_size)
        err = vmfs_stat(inode, &status);
    if (err)
        return err;
    json_t *list = json_array();
    for (unsigned i = 0; i < count; i++)
        (void)json_array_append_new(list, json_pack("[I, I]", (json_int_t)ranges[i].offset, (json_int_t)ranges[i].length));
    *ret_diff = json_pack("{s:o, s:o, s:o}", "file", rpc_json_text(name), "ranges", list, "next",
                          next == UINT64_MAX ? json_null() : json_integer((json_int_t)next));
    if (with_size)
        json_object_set_new(*ret_diff, "size_bytes", json_integer(status.st_size));
    *room -= MIN_OF(count, *room - 1);              /* at least one each, so that every file gets on */
    return 0;
}

int
vmfs_ctl_snapshot_diff(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    const char *name, *only = rpc_args_text(args, "file");
    struct vmfs_files files;
    unsigned room = RANGES_MAX;
    int err = arg_snapshot(args, &name);
    if (!err)
        err = files_of(vol, args, &files);
    if (err)
        return err;
    json_t *list = json_array();
    err = vmfs_files_with(&files, name);
    for (unsigned i = 0; !err && i < files.count; i++) {
        json_t *diff;
        if (only && strcmp(only, files.names[i]) != 0)
            continue;
        err = diff_file(files.inodes[i], files.names[i], args, &room, &diff);
        if (!err)
            (void)json_array_append_new(list, diff);
    }
    vmfs_files_put(&files);
    if (err)
        json_decref(list);
    else
        *ret_result = list;
    return err;
}

/* --- cloning and going back --------------------------------------------------------------------------------------------------------- */

/* As 'origin' is now, if there is no 'snapshot'. */
static int
clone_inode(struct vmfs_inode *origin, const char *snapshot, struct vmfs_inode *dir, const char *name)
{
    const struct vmfs_files files = { .count = 1, .inodes = { origin } };
    char unseen[VMFS_SNAPSHOT_NAME_MAX + 1];
    struct vmfs_inode *clone;
    int err = snapshot ? 0 : vmfs_files_take_unseen(&files, name, unseen);
    if (err)
        return err;
    err = vmfs_clone(origin, snapshot ? snapshot : unseen, dir, name, &clone);
    if (!err)
        vmfs_inode_put(clone);
    int deleted = snapshot ? 0 : vmfs_snapshot_delete(origin, unseen);
    return err ? err : deleted;
}

/* Makes file 'to' (a path) a clone of the one at 'path'. */
static int
clone_file(struct vmfs_volume *vol, const char *path, const char *snapshot, const char *to)
{
    const char *slash = strrchr(to, '/'), *name = slash ? slash + 1 : to;
    CLEANUP_FREE char *above = strndup(to, (size_t)(name - to));
    struct vmfs_inode *origin, *dir;
    if (!above)
        return -ENOMEM;
    int err = vmfs_walk(vol, path, &origin);
    if (err)
        return err;
    err = vmfs_walk(vol, above, &dir);
    if (!err) {
        err = clone_inode(origin, snapshot, dir, name);
        vmfs_inode_put(dir);
    }
    vmfs_inode_put(origin);
    return err;
}

int
vmfs_ctl_snapshot_clone(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    const char *guest = rpc_args_text(args, "guest"), *path = rpc_args_text(args, "path"), *to = rpc_args_text(args, "to");
    const char *snapshot = rpc_args_text(args, "snapshot");
    if (!guest == !path || !to || (snapshot && text_check_name(snapshot)))
        return -EINVAL;
    int err = check_room_for_files(vol, ret_result);
    if (!err)
        err = guest ? vmfs_guest_clone(vol, guest, snapshot, to) : clone_file(vol, path, snapshot, to);
    return err ? err : vmfs_sync_all(vol);
}

/* A message that names a file that is in use, and the host; NULL if there is none. */
static json_t *
describe_use(struct vmfs_files *files, const char *snapshot)
{
    struct vmfs_user user;
    if (vmfs_files_with(files, snapshot))
        return NULL;
    for (unsigned i = 0; i < files->count; i++)
        if (vmfs_check_unused(files->inodes[i], &user) && user.host[0])
            return json_sprintf(FILE_USE_MESSAGE, files->names[i], user.host);
    for (unsigned i = 0; i < files->count; i++)
        if (vmfs_inode_is_open(files->inodes[i]))
            return json_sprintf("%s or one of its snapshots is open for reading on this host; end that program or backup first", files->names[i]);
    return json_string("another operation of this host was using the disks; try again");
}

/* Leaves only the files that have the snapshot.  With -ENOSPC, '*ret_message' says what is missing. */
static int
check_room(struct vmfs_volume *vol, struct vmfs_files *files, const char *snapshot, json_t **ret_message)
{
    uint64_t available = 0;
    int64_t sum = 0, bytes;
    int err = vmfs_files_with(files, snapshot);
    for (unsigned i = 0; !err && i < files->count; i++) {
        err = vmfs_rollback_space(files->inodes[i], snapshot, &bytes);
        sum += MAX_OF(bytes, (int64_t)0);       /* space is taken before any is freed */
    }
    if (!err && sum > 0 && !MUTATE(ROLLBACK_NO_ROOM))
        err = vmfs_is_read_only(vol) ? -EROFS : vmfs_recycle_check_room(vol, (uint64_t)sum, &available);
    if (err == -ENOSPC)
        *ret_message = json_sprintf("the rollback needs %llu MiB on volume %s, which has %llu MiB available, so it was not begun; "
                                    "free space, delete the newer snapshots, or use botella clone --snapshot, which needs none",
                                    ((unsigned long long)sum + VMFS_MIB - 1) / VMFS_MIB, vmfs_super(vol)->label,
                                    (unsigned long long)available / VMFS_MIB);
    return err;
}

static int
explain_lost_room(struct vmfs_volume *vol, json_t **ret_message)
{
    *ret_message = json_sprintf("volume %s or its pool on the array became full while the rollback took the space that it needs, so it was "
                                "not begun; free space, and repeat it", vmfs_super(vol)->label);
    return -ENOSPC;
}

int
vmfs_ctl_snapshot_room(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    const json_t *paths = json_object_get(args, "paths");
    struct vmfs_files files;
    const char *name;
    int err = arg_snapshot(args, &name);
    if (!err)
        err = paths ? listed_files(vol, paths, &files) : files_of(vol, args, &files);
    if (err)
        return err;
    err = check_room(vol, &files, name, ret_result);
    if (!err && json_is_true(json_object_get(args, "reserve")))
        err = vmfs_rollback_reserve(files.inodes, files.count, name);
    if (err == -EDQUOT)
        err = explain_lost_room(vol, ret_result);
    if (err == -EBUSY)
        *ret_result = describe_use(&files, name);
    vmfs_files_put(&files);
    return err;
}

int
vmfs_ctl_snapshot_rollback(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    const char *guest = rpc_args_text(args, "guest"), *name;
    struct vmfs_files files;
    int err = arg_snapshot(args, &name);
    if (!err)
        err = guest ? vmfs_guest_files(vol, guest, &files) : files_of(vol, args, &files);
    if (err)
        return err;
    err = check_room(vol, &files, name, ret_result);
    if (!err)
        err = guest ? vmfs_guest_rollback(vol, guest, name) : vmfs_rollback(files.inodes[0], name);
    if (err == -EDQUOT)
        err = explain_lost_room(vol, ret_result);
    if (err == -ENOSPC && !*ret_result)
        *ret_result = json_sprintf("volume %s became full during the rollback; free space, and repeat the rollback to complete it",
                                   vmfs_super(vol)->label);
    if (err == -EBUSY)
        *ret_result = describe_use(&files, name);
    vmfs_files_put(&files);
    return err;
}
