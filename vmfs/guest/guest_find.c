/* SPDX-License-Identifier: GPL-2.0-or-later */
/* From a guest's name to its run record, in few LUN round trips: a migration's pause waits. */
#include "base/clock.h"
#include "vmfs/as_of.h"
#include "vmfs/guest/guest_app.h"
#include "vmfs/inode/inode.h"

#define ANY_TIME 1

static int
find_as_of(struct vmfs_volume *vol, const char *name, uint64_t as_of_ns,
           struct vmfs_inode **ret_run)
{
    struct vmfs_inode *dir;
    uint64_t before = vmfs_as_of();
    vmfs_set_as_of(as_of_ns);
    int err = vmfs_guest_dir(vol, name, &dir);
    if (!err) {
        err = vmfs_lookup(dir, RUN_NAME, ret_run);
        vmfs_inode_put(dir);
    }
    vmfs_set_as_of(before);
    return err;
}

/* A guest that runs here keeps its name, so cached directories are good enough to find it. */
int
vmfs_guest_find(struct vmfs_volume *vol, const char *name, struct vmfs_inode **ret_run)
{
    uint64_t began_ns = clock_now_ns();
    struct vmfs_inode *run;
    if (find_as_of(vol, name, ANY_TIME, &run) == 0) {
        if (vmfs_inode_guest_taken(run) == BOT_ERUNNING) {
            *ret_run = run;
            return 0;
        }
        vmfs_inode_put(run);
    }
    return find_as_of(vol, name, began_ns, ret_run);
}
