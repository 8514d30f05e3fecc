/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Records are the files that Botella writes to delete, move, start or fail over a guest
 * (docs/reference/stored-files.md).  Only they get the last clusters of a volume.
 */
#include "base/doubt_note.h"
#include "base/scope.h"
#include "vmfs/inode/name.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>

#define DEPTH_MAX 4

static const struct {
    const char *folder; /* in the root; it is a record itself */
    unsigned depth;     /* of the directory, at most: 1 is the folder */
    const char *name;   /* a pattern; NULL: any directory */
} records[] = {
    { "vms", 1, NULL },          { "vms", 2, "guest.conf" },     { "vms", 2, ".guest.conf.*" },
    { "vms", 2, "run.json" },    { "vms", 2, ".snapshot-*" },    { "disks", 1, NULL },
    { ".locks", 1, "*" },        { ".backup-locks", 1, "*" },    { ".moves", 1, "*" },
    { ".reservations", 1, "*" }, { ".recycle", DEPTH_MAX, "*" }, { ".replicas", DEPTH_MAX, "*" },
    { ".cluster", 1, "*" },      { ".vsphere", 1, "*.json*" },   { DOUBT_REVERTED, 0, NULL },
    { "disks", 2, DOUBT_NOTE },
};

/* The folder in the root that 'dir' lies in, unless '*ret_depth' is 0 or exceeds DEPTH_MAX. */
static int
find_folder(struct vmfs_inode *dir, uint64_t *ret_folder, unsigned *ret_depth)
{
    uint64_t number = dir->number;

    *ret_depth = 0;
    while (number != vmfs_root(dir->vol)) {
        ++*ret_depth;
        if (*ret_depth > DEPTH_MAX)
            break;
        *ret_folder = number;

        struct vmfs_inode *at;
        int err = vmfs_inode_get(dir->vol, number, 0, &at);
        if (err)
            return err;
        err = vmfs_parent(at, &number);
        vmfs_inode_put(at);
        if (err)
            return err;
    }
    return 0;
}

/* Returns 1 if 'name' in the root is the inode 'folder', 0 if not, or an error. */
static int
is_folder_named(struct vmfs_inode *root, uint64_t folder, const char *name)
{
    struct vmfs_dirent entry;
    int err = vmfs_name_find(root, name, &entry);
    if (err)
        return err == -ENOENT ? 0 : err;
    return entry.inode == folder;
}

int
vmfs_name_is_record(struct vmfs_inode *dir, const char *name, bool is_dir)
{
    struct vmfs_inode *root;
    uint64_t folder = 0;
    unsigned depth;

    int result = find_folder(dir, &folder, &depth);
    if (!result)
        result = vmfs_inode_get(dir->vol, vmfs_root(dir->vol), 0, &root);
    if (result)
        return result;

    for (size_t i = 0; !result && i < ARRAY_SIZE(records); i++) {
        if (depth == 0) {
            result = strcmp(name, records[i].folder) == 0;
        } else if (depth <= records[i].depth) {
            bool matches = records[i].name ? fnmatch(records[i].name, name, 0) == 0 : is_dir;
            if (matches)
                result = is_folder_named(root, folder, records[i].folder);
        }
    }

    vmfs_inode_put(root);
    return result;
}
