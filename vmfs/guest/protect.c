/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Names that a guest depends on.  Other hosts cannot change a running guest's disks, as they cannot
 * get their locks; these checks add the guest's own host, and the names around the disks.
 *
 * They guard against mistakes and are made before the operation takes its locks, so they do not
 * exclude a guest that starts at the same moment.
 */
#include "vmfs/inode/name.h"

#include "base/log.h"
#include "base/scope.h"
#include "vmfs/guest/guest_app.h"
#include "vmfs/meta/vlock.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define GUESTS_DIR "vms"
#define CONF_NAME "guest.conf"
#define SAVED_NAME ".snapshot-%s.json" /* hypervisor/files/guest_snapshot.h */

/* What the run record in a folder says; all false if there is none. */
struct use {
    bool held;   /* by this daemon or by a live host: also to delete the guest */
    bool wanted; /* and it is to run */
};

static int
read_flags(const struct vmfs_tree *tree, void *arg)
{
    *(uint32_t *)arg = le32toh(tree->inode->inode->flags);
    return 0;
}

static bool
is_disk(struct vmfs_inode *inode)
{
    uint32_t flags = 0;
    return !vmfs_inode_read(inode, read_flags, &flags) && (flags & VMFS_INODE_GUEST_DISK);
}

static int
read_record(struct vmfs_inode *run, struct use *use)
{
    struct vmfs_volume *vol = run->vol;
    struct lock_record record;
    struct vmfs_guest_app app;
    int err = vmfs_lock_read(vol, run->lock, &record);
    if (err)
        return err;

    vmfs_guest_app_decode(record.app, &app);
    bool pinned = record.app[VMFS_LOCK_APP_FLAGS] & VMFS_LOCK_PINNED;
    bool owned = record.mode == LOCK_EXCLUSIVE && (pinned || record.phase != LOCK_PHASE_HELD);
    /* Ours but not taken, it is left from a daemon that ended with the guest. */
    bool left = record.phase == LOCK_PHASE_HELD &&
                lock_host_equal(record.owner, lockspace_self(vol->ls));

    use->held = vmfs_inode_guest_taken(run) ||
                (owned && !left && lockspace_is_alive(vol->ls, record.owner));
    use->wanted = use->held && app.wanted == VMFS_WANTED_RUNNING;
    return 0;
}

/* A record that cannot be read protects nothing: a damaged guest must remain removable. */
static struct use
use_of(struct vmfs_inode *folder)
{
    struct use use = { 0 };
    struct vmfs_inode *run;
    if (vmfs_lookup(folder, RUN_NAME, &run))
        return use;

    int err = read_record(run, &use);
    vmfs_inode_put(run);
    return err ? (struct use){ 0 } : use;
}

static bool
lacks(struct vmfs_inode *dir, const char *name)
{
    struct vmfs_dirent entry;
    return vmfs_name_find(dir, name, &entry) == -ENOENT;
}

static bool
any_guest_runs(struct vmfs_volume *vol)
{
    CLEANUP_FREE struct vmfs_guest_info *infos = NULL;
    unsigned count = 0;
    if (vmfs_guest_list(vol, &infos, &count))
        return false;

    for (unsigned i = 0; i < count; i++)
        if (infos[i].held || (infos[i].alive && !infos[i].mine))
            return true;
    return false;
}

static bool
is_needed(struct vmfs_inode *dir, const char *name, struct vmfs_inode *inode, bool is_dir,
          enum vmfs_name_change change)
{
    if (is_dir && dir->number == vmfs_root(dir->vol) && !strcmp(name, GUESTS_DIR))
        return any_guest_runs(dir->vol);
    if (is_dir)
        return use_of(inode).held;
    if (!strcmp(name, CONF_NAME)) /* editors save it by renaming */
        return change == VMFS_NAME_REMOVED && use_of(dir).wanted;

    struct use use = use_of(dir);
    if (!use.held || !strcmp(name, RUN_NAME))
        return use.held;
    /* A guest that is shutting down is no longer wanted, but has its disks open. */
    return is_disk(inode) && (use.wanted || vmfs_inode_is_open(inode));
}

/* A file that is no disk counts only where botellad has recorded it with the definition. */
static bool
is_part_of(struct vmfs_inode *dir, struct vmfs_inode *inode, const char *snapshot)
{
    char saved[VMFS_NAME_MAX + 1];
    struct vmfs_dirent entry;
    if (snapshot[0] == '.') /* only there while a clone is made */
        return false;

    snprintf(saved, sizeof saved, SAVED_NAME, snapshot);
    return is_disk(inode) || !vmfs_name_find(dir, saved, &entry);
}

/* Snapshots live in their files.  They are given up with the guest, whose guest.conf goes first. */
static bool
holds_guest_snapshot(struct vmfs_inode *dir, const char *name, struct vmfs_inode *inode)
{
    CLEANUP_FREE struct vmfs_snapshot_info *infos = NULL;
    struct vmfs_dirent conf;
    struct vmfs_inode *guests;
    unsigned count = 0;
    uint64_t parent;

    if (name[0] == '.' || !strcmp(name, CONF_NAME))
        return false;
    if (vmfs_name_find(dir, CONF_NAME, &conf) || vmfs_snapshot_list(inode, &infos, &count))
        return false;

    while (count && !is_part_of(dir, inode, infos[count - 1].name))
        count--;
    if (!count)
        return false;

    /* Only a folder directly in GUESTS_DIR is a guest's. */
    if (vmfs_parent(dir, &parent) || vmfs_walk(dir->vol, GUESTS_DIR, &guests))
        return false;
    bool of_guest = guests->number == parent;
    vmfs_inode_put(guests);
    return of_guest;
}

int
vmfs_guest_allows(struct vmfs_inode *dir, const char *name, const struct vmfs_dirent *entry,
                  enum vmfs_name_change change)
{
    bool is_dir = entry->type == DT_DIR;
    struct vmfs_inode *inode;

    if (is_dir && change == VMFS_NAME_REMOVED)
        return 0;
    if (!is_dir && entry->type != DT_REG)
        return 0;

    /* The checks may read the LUN, and must not take "would wait" for "no such file". */
    if (vmfs_in_hurry())
        return !is_dir && lacks(dir, RUN_NAME) && lacks(dir, CONF_NAME) ? 0 : -EAGAIN;

    int err = vmfs_inode_get(dir->vol, entry->inode, entry->generation, &inode);
    if (err)
        return err;

    if (is_needed(dir, name, inode, is_dir, change)) {
        log_note("volume %s: %s is in use by a running guest: not removed or renamed",
                 dir->vol->super.label, name);
        err = -EBUSY;
    } else if (!is_dir && holds_guest_snapshot(dir, name, inode)) {
        log_note("volume %s: %s is part of a guest's snapshots: not removed or renamed",
                 dir->vol->super.label, name);
        err = -EPERM;
    }

    vmfs_inode_put(inode);
    return err;
}

struct facts {
    bool is_disk;
    uint64_t size, folder;
};

static int
read_facts(const struct vmfs_tree *tree, void *arg)
{
    const struct vmfs_disk_inode *disk = tree->inode->inode;
    *(struct facts *)arg = (struct facts){
        .is_disk = le32toh(disk->flags) & VMFS_INODE_GUEST_DISK,
        .size = le64toh(disk->size),
        .folder = le64toh(disk->parent),
    };
    return 0;
}

int
vmfs_guest_allows_size(struct vmfs_inode *inode, uint64_t size)
{
    struct facts facts;
    struct vmfs_inode *folder;
    int err = vmfs_inode_read(inode, read_facts, &facts);
    if (err || !facts.is_disk || size >= facts.size)
        return err;

    if (vmfs_in_hurry())
        return -EAGAIN;
    if (vmfs_inode_get(inode->vol, facts.folder, 0, &folder))
        return 0;
    bool wanted = use_of(folder).wanted;
    vmfs_inode_put(folder);
    return wanted ? -EBUSY : 0;
}
