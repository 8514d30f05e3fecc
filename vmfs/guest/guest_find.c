/* SPDX-License-Identifier: GPL-2.0-or-later */
/* From a guest's name to its run record, in few LUN round trips: a migration's pause waits. */
#include "vmfs/guest/guest_find.h"

#include "base/clock.h"
#include "vmfs/as_of.h"
#include "vmfs/guest/guest_app.h"
#include "vmfs/inode/name.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

static uint64_t
read_ahead(struct vmfs_volume *vol, const char *name, const char *file, enum vmfs_read_ahead what,
           uint64_t as_of_ns)
{
    char path[PATH_MAX];
    uint64_t before = vmfs_as_of();

    vmfs_set_as_of(as_of_ns);
    if (snprintf(path, sizeof path, "vms/%s/%s", name, file) < (int)sizeof path)
        vmfs_read_ahead(vol, path, what);
    return before;
}

uint64_t
vmfs_guest_read_ahead(struct vmfs_volume *vol, const char *name, const char *file,
                      enum vmfs_read_ahead what)
{
    return read_ahead(vol, name, file, what, clock_now_ns());
}

static int
find(struct vmfs_volume *vol, const char *name, struct vmfs_inode **ret_run)
{
    struct vmfs_inode *dir;
    int err = vmfs_guest_dir(vol, name, &dir);
    if (err)
        return err;

    err = vmfs_lookup(dir, RUN_NAME, ret_run);
    vmfs_inode_put(dir);
    return err;
}

int
vmfs_guest_find_cached(struct vmfs_volume *vol, const char *name, struct vmfs_inode **ret_run)
{
    uint64_t before = vmfs_as_of();
    vmfs_set_as_of(VMFS_ANY_TIME);
    int err = find(vol, name, ret_run);
    vmfs_set_as_of(before);
    return err;
}

/* A guest that runs here keeps its name, so cached directories are good enough to find it. */
int
vmfs_guest_find_in_batch(struct vmfs_volume *vol, const char *name, uint64_t batch_ns,
                         struct vmfs_inode **ret_run)
{
    struct vmfs_inode *run;
    if (vmfs_guest_find_cached(vol, name, &run) == 0) {
        if (vmfs_inode_guest_taken(run) == BOT_ERUNNING) {
            *ret_run = run;
            return 0;
        }
        vmfs_inode_put(run);
    }

    uint64_t as_of_ns = vmfs_as_of_joined(batch_ns, clock_now_ns());
    uint64_t before = read_ahead(vol, name, "", VMFS_AHEAD_PATH, as_of_ns);
    int err = find(vol, name, ret_run);
    vmfs_set_as_of(before);
    return err;
}

int
vmfs_guest_find(struct vmfs_volume *vol, const char *name, struct vmfs_inode **ret_run)
{
    return vmfs_guest_find_in_batch(vol, name, 0, ret_run);
}

int
vmfs_guest_check_linked(struct vmfs_inode *run)
{
    struct vmfs_access access;
    int err = vmfs_access_map(&access, run, false);
    if (err)
        return err == -ESTALE ? -ENOENT : err;

    err = access.tree.inode->inode->nlink ? 0 : -ENOENT;
    vmfs_access_unmap(&access);
    return err;
}

static bool
is_guests_dir(struct vmfs_inode *inode)
{
    struct vmfs_inode *guests;
    if (vmfs_walk(inode->vol, "vms", &guests))
        return false;
    bool same = guests == inode;
    vmfs_inode_put(guests);
    return same;
}

/* The address of the run record in 'dir' if its guest runs here, else 0. */
static uint64_t
running_in(struct vmfs_inode *dir)
{
    struct vmfs_inode *run;
    if (!vmfs_lock_is_cached(dir->vol, dir->lock) || vmfs_lookup(dir, RUN_NAME, &run))
        return 0;

    uint64_t address = vmfs_inode_guest_taken(run) == BOT_ERUNNING ? run->lock->address : 0;
    vmfs_inode_put(run);
    return address;
}

/* Whether 'file' is a disk of the run record at 'run_address', and pinned here.  After a migration
 * the disk has yet to join its family; vmfs_stat() does that, as the lookup would anyway. */
static bool
is_tied(struct vmfs_inode *file, uint64_t run_address)
{
    struct lock_record record;
    struct stat st;

    vmfs_lock_get_record(file->vol, file->lock, &record);
    if (record.parent != run_address || vmfs_stat(file, &st))
        return false;
    return vmfs_lock_is_held(file->vol, file->lock) && vmfs_lock_is_pinned(file->vol, file->lock);
}

static struct vmfs_inode *
running_disk_in(struct vmfs_inode *dir, const char *file)
{
    struct vmfs_inode *disk;
    uint64_t run_address = running_in(dir);
    if (!run_address || vmfs_lookup(dir, file, &disk))
        return NULL;

    if (is_tied(disk, run_address))
        return disk;
    vmfs_inode_put(disk);
    return NULL;
}

struct vmfs_inode *
vmfs_guest_running_disk(struct vmfs_volume *vol, const char *name, const char *file)
{
    struct vmfs_inode *dir;
    struct vmfs_inode *disk = NULL;
    uint64_t before = vmfs_as_of();

    vmfs_set_as_of(VMFS_ANY_TIME);
    if (!vmfs_guest_dir(vol, name, &dir)) {
        disk = running_disk_in(dir, file);
        vmfs_inode_put(dir);
    }
    vmfs_set_as_of(before);
    return disk;
}

static bool
is_on_path(struct vmfs_inode *dir, const char *name)
{
    struct vmfs_inode *entry;
    bool is_root = dir->number == vmfs_root(dir->vol);
    uint64_t run_address = running_in(dir);

    if (!is_root && !run_address && !is_guests_dir(dir))
        return false;
    if (!name)
        return true;
    if (is_root)
        return strcmp(name, "vms") == 0;

    if (vmfs_lookup(dir, name, &entry))
        return false;
    bool on_path = run_address ? is_tied(entry, run_address) : running_in(entry) != 0;
    vmfs_inode_put(entry);
    return on_path;
}

bool
vmfs_guest_is_on_path(struct vmfs_volume *vol, uint64_t number, uint32_t generation,
                      const char *name)
{
    struct vmfs_inode *dir;
    uint64_t before = vmfs_as_of();
    if (vmfs_inode_get(vol, number, generation, &dir))
        return false;

    vmfs_set_as_of(VMFS_ANY_TIME);
    bool on_path = vmfs_lock_is_cached(vol, dir->lock) && is_on_path(dir, name);
    vmfs_set_as_of(before);
    vmfs_inode_put(dir);
    return on_path;
}
