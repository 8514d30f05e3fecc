/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The calls guest.list, guest.names and guest.describe, for botellad's inventory. */
#include "vmfs/mount/ctl.h"

#include "base/doubt_note.h"
#include "base/json_member.h"
#include "base/maximums.h"
#include "base/recycle.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/text.h"
#include "vmfs/as_of.h"
#include "vmfs/guest/doubt.h"
#include "vmfs/guest/guest_find.h"
#include "vmfs/volume/purser.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define GUESTS_DIR "vms"
#define STALE_TRIES 16
#define CONF_NAME "guest.conf"
/* As in hypervisor/files/guest_memory.h. */
#define SUSPENDED_NAME ".snapshot-botella-suspended.memory"
/* As in hypervisor/files/guest_changed.h. */
#define CHANGED_NAME ".snapshot-.changed"
#define CHANGED_XATTR "trusted.botella.text" /* of an empty note */
#define CHANGED_BYTES_MAX (128 * 1024)
/* As in hypervisor/files/guest_restore.h and backup/worker/unfinished.h. */
#define RESTORE_DATA ".restore-data."
#define RESTORE_MAP ".restore-map."
#define RESTORE_STATUS_BYTES 4096
#define RESTORE_DISKS_MAX 64
#define CONF_BYTES_MAX (256 * 1024)
#define STAMP_SIZE 80

struct names {
    json_t *list;
    uint64_t cookie;
    unsigned seen; /* entries in the last call of vmfs_readdir() */
    bool more;     /* the list is full, and there is another guest */
};

static bool
add_name(void *arg, const char *name, uint64_t inode, uint32_t generation, uint8_t type,
         uint64_t cookie)
{
    struct names *names = arg;
    (void)inode, (void)generation;

    names->cookie = cookie;
    names->seen++;
    if (type != DT_DIR || text_check_name(name))
        return true;

    names->more = json_array_size(names->list) == VOLUME_GUESTS_MAX;
    if (!names->more)
        json_array_append_new(names->list, json_string(name));
    return !names->more;
}

/* A stamp changes with each change of the directory, so that an unchanged one is not listed. */
static int
read_stamp(struct vmfs_inode *dir, char stamp[STAMP_SIZE])
{
    struct stat st;
    int err = vmfs_stat(dir, &st);
    if (!err)
        snprintf(stamp, STAMP_SIZE, "%llu:%lld.%ld:%lu", (unsigned long long)st.st_ino,
                 (long long)st.st_ctim.tv_sec, st.st_ctim.tv_nsec, (unsigned long)st.st_nlink);
    return err;
}

static int
list_names(struct vmfs_inode *dir, const char *known, json_t **ret_result)
{
    struct names names = { 0 };
    char stamp[STAMP_SIZE];

    int err = read_stamp(dir, stamp);
    if (err)
        return err;

    if (known && strcmp(known, stamp) == 0) {
        *ret_result = json_pack("{s:s}", "stamp", stamp);
        return 0;
    }

    names.list = json_array();
    do {
        names.seen = 0;
        err = vmfs_readdir(dir, names.cookie, add_name, &names);
    } while (!err && names.seen && !names.more);

    *ret_result = json_pack("{s:s, s:o, s:b}", "stamp", stamp, "names", names.list, "more",
                            names.more);
    return err;
}

static bool
is_absent(int err)
{
    return err == -ENOENT || err == -ENOTDIR || err == -ESTALE;
}

static int
stamp_bin(struct vmfs_volume *vol, json_t **ret_result)
{
    struct vmfs_inode *dir;
    char stamp[STAMP_SIZE] = "";

    int err = vmfs_walk(vol, RECYCLE_FOLDER, &dir);
    if (!err) {
        err = read_stamp(dir, stamp);
        vmfs_inode_put(dir);
    }

    *ret_result = json_pack("{s:s}", "bin_stamp", stamp);
    return is_absent(err) ? 0 : err;
}

static int
add_volume_doubts(struct vmfs_volume *vol, json_t *result)
{
    uint64_t settled = purser_settled(vol);
    if (settled)
        json_object_set_new(result, "doubts_stamp",
                            json_integer((json_int_t)(settled & INT64_MAX)));

    struct vmfs_inode *mark;
    int err = vmfs_walk(vol, DOUBT_REVERTED, &mark);
    if (err)
        return is_absent(err) ? 0 : err;

    vmfs_inode_put(mark);
    json_object_set_new(result, "reverted", json_true());
    return 0;
}

int
vmfs_ctl_guest_list(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    struct vmfs_guest_info *infos;
    unsigned count;
    (void)args;

    int err = vmfs_guest_list(vol, &infos, &count);
    if (err)
        return err;

    *ret_result = json_array();
    for (unsigned i = 0; i < count; i++)
        json_array_append_new(*ret_result, vmfs_json_guest(vol, &infos[i]));
    free(infos);
    return 0;
}

int
vmfs_ctl_guest_names(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    struct vmfs_inode *dir;
    if (json_flag(args, "bin"))
        return stamp_bin(vol, ret_result);

    (void)vmfs_guest_read_ahead(vol, "", "", VMFS_AHEAD_PATH); /* the thread ends with the call */
    int err = vmfs_walk(vol, GUESTS_DIR, &dir);
    if (!err) {
        err = list_names(dir, rpc_args_text(args, "stamp"), ret_result);
        vmfs_inode_put(dir);
    }

    if (is_absent(err)) {
        json_decref(*ret_result);
        *ret_result = json_pack("{s:s, s:[]}", "stamp", "", "names");
        err = 0;
    }
    if (err)
        return err;
    return *ret_result ? add_volume_doubts(vol, *ret_result) : -ENOMEM;
}

/* Whether the error is one of this guest's files, which every host would meet, and not one of this
 * host or this moment. */
static bool
is_lasting(int err)
{
    return err == -EFBIG || err == -EISDIR || err == -ELOOP || err == BOT_EMEDIUM ||
           (err <= BOT_ECHECKSUM && err >= BOT_ECORRUPT);
}

static int
read_hex(struct vmfs_inode *file, json_t **ret_hex)
{
    struct stat st;
    int err = vmfs_stat(file, &st);
    if (err)
        return err;
    if (!S_ISREG(st.st_mode))
        return S_ISDIR(st.st_mode) ? -EISDIR : -ELOOP;
    if (st.st_size > CONF_BYTES_MAX)
        return -EFBIG;

    /* One buffer holds the text, and after it the hex digits. */
    char *text = malloc(3 * (size_t)st.st_size + 1);
    if (!text)
        return -ENOMEM;

    char *hex = text + st.st_size;
    ssize_t size = st.st_size ? vmfs_read(file, 0, text, (size_t)st.st_size) : 0;
    if (size >= 0) {
        text_hex(text, (size_t)size, hex);
        *ret_hex = json_string(hex);
    }

    free(text);
    return size < 0 ? (int)size : 0;
}

static int
add_conf(struct vmfs_inode *dir, json_t *result)
{
    struct vmfs_inode *file;
    json_t *hex = NULL;

    int err = -ESTALE; /* another host has just replaced it */
    for (unsigned i = 0; err == -ESTALE && i < STALE_TRIES; i++) {
        err = vmfs_lookup(dir, CONF_NAME, &file);
        if (!err) {
            err = read_hex(file, &hex);
            vmfs_inode_put(file);
        }
        vmfs_set_as_of(0);
    }

    if (!err)
        json_object_set_new(result, "conf_hex", hex);
    else if (is_lasting(err))
        json_object_set_new(result, "conf_error",
                            json_string(err == -ELOOP ? "it is not a regular file"
                                                      : bot_strerror(err)));
    return is_lasting(err) || is_absent(err) ? 0 : err;
}

static int
add_suspended(struct vmfs_inode *dir, json_t *result)
{
    struct vmfs_inode *file;
    int err = vmfs_lookup(dir, SUSPENDED_NAME, &file);
    if (!err) {
        vmfs_inode_put(file);
        json_object_set_new(result, "suspended", json_true());
    }
    return is_lasting(err) || is_absent(err) ? 0 : err;
}

static bool
read_changed(struct vmfs_inode *file, char to[CHANGED_BYTES_MAX])
{
    struct stat st;
    if (vmfs_stat(file, &st) || !S_ISREG(st.st_mode))
        return false;

    size_t length;
    if (!st.st_size)
        return vmfs_getxattr(file, CHANGED_XATTR, to, CHANGED_BYTES_MAX, &length) == 0;
    return vmfs_read(file, 0, to, CHANGED_BYTES_MAX) > 0;
}

/* The note counts even if it cannot be read. */
static int
add_changed(struct vmfs_inode *dir, json_t *result)
{
    struct vmfs_inode *file;
    int err = vmfs_lookup(dir, CHANGED_NAME, &file);
    if (err)
        return is_lasting(err) || is_absent(err) ? 0 : err;

    CLEANUP_FREE char *text = calloc(1, CHANGED_BYTES_MAX + 1);
    bool is_read = text && read_changed(file, text);
    vmfs_inode_put(file);

    json_auto_t *note = is_read ? json_loads(text, 0, NULL) : NULL;
    json_t *files = json_object_get(note, "files");
    json_object_set_new(result, "changed",
                        json_is_object(files) ? json_incref(files) : json_object());
    return 0;
}

static int
add_doubts(struct vmfs_inode *dir, json_t *result)
{
    json_t *doubts;
    int err = purser_settle_known(dir);
    if (err == -ENOSPC || err == -EDQUOT)
        err = 0; /* the guest is listed all the same; its start and its backups ask again */
    if (!err)
        err = vmfs_doubts_read(dir, &doubts);
    if (!err)
        json_object_set_new(result, "doubts", doubts);
    return is_lasting(err) || is_absent(err) ? 0 : err;
}

struct unfinished_disks {
    json_t *files;
    uint64_t cookie;
    unsigned seen; /* entries in the last call of vmfs_readdir() */
};

static bool
add_unfinished(void *arg, const char *name, uint64_t inode, uint32_t generation, uint8_t type,
               uint64_t cookie)
{
    struct unfinished_disks *disks = arg;
    (void)inode, (void)generation, (void)type;

    disks->cookie = cookie;
    disks->seen++;
    if (strncmp(name, RESTORE_DATA, strlen(RESTORE_DATA)) == 0)
        json_array_append_new(disks->files, rpc_json_text(name + strlen(RESTORE_DATA)));
    return true;
}

/* Returns what the server of an unfinished disk has last reported, or NULL. */
static json_t *
read_restore_status(struct vmfs_inode *dir, const char *file)
{
    char name[NAME_MAX + 1];
    struct vmfs_inode *map;
    snprintf(name, sizeof name, RESTORE_MAP "%s", file);
    if (vmfs_lookup(dir, name, &map))
        return NULL;

    struct stat st;
    char text[RESTORE_STATUS_BYTES + 1] = "";
    bool is_read = !vmfs_stat(map, &st) && S_ISREG(st.st_mode) &&
                   vmfs_read(map, 0, text, RESTORE_STATUS_BYTES) > 0;
    vmfs_inode_put(map);
    return is_read ? json_loads(text, 0, NULL) : NULL;
}

/* Only the guest's host asks for the status: another would take the maps away from their writer. */
static int
add_restoring(struct vmfs_inode *dir, bool with_status, json_t *result)
{
    json_auto_t *files = json_array();
    struct unfinished_disks disks = { .files = files };
    int err;
    do {
        disks.seen = 0;
        err = vmfs_readdir(dir, disks.cookie, add_unfinished, &disks);
    } while (!err && disks.seen);
    if (!json_array_size(files))
        return is_lasting(err) || is_absent(err) ? 0 : err;

    json_object_set_new(result, "restoring", json_true());
    if (!with_status)
        return 0;

    json_t *statuses = json_array();
    for (size_t i = 0; i < json_array_size(files) && i < RESTORE_DISKS_MAX; i++) {
        const char *file = json_string_value(json_array_get(files, i));
        json_array_append_new(statuses, read_restore_status(dir, file));
    }
    json_object_set_new(result, "restore_status", statuses);
    return 0;
}

static int
add_record(struct vmfs_volume *vol, const char *name, json_t *result)
{
    struct vmfs_guest_info info = { 0 };
    int err = vmfs_guest_show(vol, name, &info);
    if (err && !is_lasting(err))
        return is_absent(err) ? 0 : err;

    info.error = err;
    snprintf(info.name, sizeof info.name, "%s", name);
    json_object_set_new(result, "record", vmfs_json_guest(vol, &info));
    return 0;
}

int
vmfs_ctl_guest_describe(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    const char *name = rpc_args_text(args, "name");
    char path[sizeof GUESTS_DIR + VMFS_GUEST_NAME_MAX + 1];
    struct vmfs_inode *dir;

    if (!name || text_check_name(name))
        return -EINVAL;

    snprintf(path, sizeof path, GUESTS_DIR "/%s", name);
    (void)vmfs_guest_read_ahead(vol, name, CONF_NAME, VMFS_AHEAD_PATH);
    int err = vmfs_walk(vol, path, &dir);
    if (err && !is_absent(err))
        return err;

    bool exists = !err;
    *ret_result = json_pack("{s:b}", "exists", exists);
    if (exists) {
        err = add_suspended(dir, *ret_result);
        if (!err)
            err = add_restoring(dir, json_flag(args, "restore_status"), *ret_result);
        if (!err)
            err = add_changed(dir, *ret_result);
        if (!err)
            err = add_doubts(dir, *ret_result);
        if (!err)
            err = add_conf(dir, *ret_result);
        vmfs_inode_put(dir);
        if (!err)
            err = add_record(vol, name, *ret_result);
        if (err)
            return err;
    }
    return *ret_result ? 0 : -ENOMEM;
}
