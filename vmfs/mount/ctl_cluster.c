/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The call cluster.record.  botellad cannot use the mount for it: that could make a umount fail. */
#include "vmfs/mount/ctl.h"

#include "base/scope.h"
#include "vmfs/core.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define FOLDER ".cluster"
#define NAME "record.json"
#define BYTES_MAX (768 << 10)
#define STALE_TRIES 16

static void
put(struct vmfs_inode **inode)
{
    vmfs_inode_put(*inode);
}
#define CLEANUP_INODE __attribute__((cleanup(put)))

/* A file that is not JSON counts as none, so the next write repairs it. */
static int
load(struct vmfs_volume *vol, json_t **ret_record)
{
    CLEANUP_INODE struct vmfs_inode *file = NULL;
    struct stat st;

    int err = vmfs_walk(vol, FOLDER "/" NAME, &file);
    if (!err)
        err = vmfs_stat(file, &st);
    if (err)
        return err == -ENOENT ? 0 : err;
    if (!S_ISREG(st.st_mode) || !st.st_size || st.st_size > BYTES_MAX)
        return 0;

    CLEANUP_FREE char *text = malloc((size_t)st.st_size);
    if (!text)
        return -ENOMEM;
    ssize_t size = vmfs_read(file, 0, text, (size_t)st.st_size);
    if (size < 0)
        return (int)size;
    *ret_record = json_loadb(text, (size_t)size, 0, NULL);
    return 0;
}

static int
open_folder(struct vmfs_volume *vol, struct vmfs_inode **ret_folder)
{
    CLEANUP_INODE struct vmfs_inode *root = NULL;
    int err = vmfs_walk(vol, FOLDER, ret_folder);
    if (err != -ENOENT)
        return err;
    err = vmfs_inode_get(vol, vmfs_root(vol), 0, &root);
    if (err)
        return err;

    err = vmfs_make(root, FOLDER, &(struct vmfs_new){ .mode = S_IFDIR | 0700 }, ret_folder);
    return err == -EEXIST ? vmfs_lookup(root, FOLDER, ret_folder) : err;
}

static int
write_and_sync(struct vmfs_inode *file, const char *text)
{
    ssize_t size = vmfs_write(file, 0, text, strlen(text));
    if (size < 0)
        return (int)size;
    if ((size_t)size < strlen(text))
        return -ENOSPC;
    return vmfs_fsync(file, false);
}

/* Replaces the record atomically.  Each host has its own temporary name. */
static int
store(struct vmfs_volume *vol, const json_t *record)
{
    CLEANUP_INODE struct vmfs_inode *folder = NULL, *file = NULL;
    CLEANUP_FREE char *text = json_dumps(record, JSON_COMPACT);
    char name[32];

    if (!text)
        return -EINVAL;
    if (strlen(text) > BYTES_MAX)
        return -EFBIG;
    if (vmfs_is_read_only(vol))
        return -EROFS;

    int err = open_folder(vol, &folder);
    if (err)
        return err;
    snprintf(name, sizeof name, "new-%u", lockspace_self(vmfs_lockspace(vol)).slot);
    (void)!vmfs_unlink(folder, name);
    err = vmfs_make(folder, name, &(struct vmfs_new){ .mode = S_IFREG | 0600 }, &file);
    if (err)
        return err;

    err = vmfs_open(file, true);
    if (err)
        return err;
    err = write_and_sync(file, text);
    vmfs_close(file);
    if (err)
        return err;

    err = vmfs_rename(folder, name, folder, NAME, 0);
    if (err)
        return err;
    err = vmfs_fsync(folder, false);
    if (err)
        return err;
    return vmfs_checkpoint(vol, NULL); /* a removed host reads it without a journal */
}

int
vmfs_ctl_cluster_record(struct vmfs_volume *vol, const json_t *args, json_t **ret_result)
{
    json_t *record = json_object_get(args, "record");
    if (record)
        return store(vol, record);

    int err = -ESTALE; /* another host has just replaced it */
    for (unsigned i = 0; err == -ESTALE && i < STALE_TRIES; i++)
        err = load(vol, &record);
    *ret_result = json_pack("{s:o*}", "record", record);
    return err;
}
