/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Snapshots and clones of guests.  A guest's snapshot is one of each file in vms/NAME that is part of its state (disks, and whatever else
 * it writes), taken in one instant under one name.  Its run record is not part of it, and its definition is
 * saved by botellad (hypervisor/files/guest_snapshot.h).
 *
 * Failure modes: a clone that cannot be finished is taken away again; a host that dies meanwhile leaves vms/CLONE without a definition,
 * which is no guest.  Rolling back holds the run record, so that nobody starts the guest; if it is interrupted the disks cannot be opened
 * until it was done again (rollback.c).
 *
 * Programs of a guest replace files of its state by renaming new ones over them.  If one has gone between the look at vms/NAME and the snapshot,
 * the one in its place would be missing: so all is done again.
 */
#include "vmfs/inode/inode.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "vmfs/as_of.h"
#include "vmfs/guest/guest_find.h"
#include "vmfs/snapshot/snapset.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define GUESTS_DIR    "vms"
#define LOOK_MS       10000u       /* how long to look again and again */
#define LOOK_PAUSE_MS 10u

/* --- the files of a guest -------------------------------------------------------------------------------------------------- */

struct collect {
    struct vmfs_volume *vol;
    struct vmfs_files *files;
    uint64_t cookie;
    unsigned seen;
    int err;
};

static bool
collect(void *arg, const char *name, uint64_t number, uint32_t generation, uint8_t type, uint64_t cookie)
{
    struct collect *collect = arg;
    struct vmfs_files *files = collect->files;
    collect->cookie = cookie;
    collect->seen++;
    if (type != DT_REG || name[0] == '.' || strcmp(name, "run.json") == 0 || strcmp(name, "guest.conf") == 0)
        return true;
    if (files->count == VMFS_SNAPSHOT_FILES_MAX) {
        collect->err = -E2BIG;
        return false;
    }
    char *copy = strdup(name);
    collect->err = copy ? vmfs_inode_get(collect->vol, number, generation, &files->inodes[files->count]) : -ENOMEM;
    if (collect->err)
        free(copy);
    else
        files->names[files->count++] = copy;
    return collect->err == 0;
}

int
vmfs_guest_dir(struct vmfs_volume *vol, const char *guest, struct vmfs_inode **ret_dir)
{
    char path[sizeof GUESTS_DIR + 1 + VMFS_GUEST_NAME_MAX + 1];
    if (text_check_name(guest))
        return -EINVAL;
    snprintf(path, sizeof path, GUESTS_DIR "/%s", guest);
    return vmfs_walk(vol, path, ret_dir);
}

int
vmfs_guest_files(struct vmfs_volume *vol, const char *guest, struct vmfs_files *ret_files)
{
    struct collect args = { .vol = vol, .files = ret_files };
    struct vmfs_inode *dir;
    ret_files->count = 0;
    uint64_t before = vmfs_guest_read_ahead(vol, guest, "", VMFS_AHEAD_PATH);
    int err = vmfs_guest_dir(vol, guest, &dir);
    vmfs_set_as_of(before);
    if (err)
        return err;
    do {
        args.seen = 0;
        err = vmfs_readdir(dir, args.cookie, collect, &args);
    } while (!err && !args.err && args.seen > 0);
    vmfs_inode_put(dir);
    err = err ? err : args.err;
    if (err)
        vmfs_files_put(ret_files);
    return err;
}

void
vmfs_files_put(struct vmfs_files *files)
{
    while (files->count) {
        files->count--;
        free(files->names[files->count]);
        vmfs_inode_put(files->inodes[files->count]);
    }
}

int
vmfs_files_with(struct vmfs_files *files, const char *snapshot)
{
    unsigned kept = 0;
    int err = 0;
    for (unsigned i = 0; i < files->count; i++) {
        struct vmfs_snapshot_info info;
        int found = vmfs_snapshot_find(files->inodes[i], snapshot, 0, &info);
        if (found && found != -ENOENT)
            err = found;
        if (found) {
            free(files->names[i]);
            vmfs_inode_put(files->inodes[i]);
            continue;
        }
        files->names[kept] = files->names[i];
        files->inodes[kept++] = files->inodes[i];
    }
    files->count = kept;
    return err ? err : kept ? 0 : -ENOENT;
}

/* Looks at what files there are, again and again if one has gone meanwhile; a little later each time.  All zero at first. */
struct looks {
    uint64_t until_ms;
    unsigned pause_ms;
};

static bool
look_again(int err, struct looks *looks)
{
    uint64_t now_ms = clock_now_ms();
    looks->until_ms = looks->until_ms ? looks->until_ms : now_ms + array_time_scale(LOOK_MS);
    if (err != -ESTALE || now_ms >= looks->until_ms)
        return false;
    looks->pause_ms = MIN_OF(looks->pause_ms + 1, LOOK_PAUSE_MS);
    clock_sleep_ms(looks->pause_ms);
    return true;
}

int
vmfs_guest_snapshot(struct vmfs_volume *vol, const char *guest, const char *name, struct vmfs_files *ret_files, uint64_t *ret_held_ns)
{
    return vmfs_guest_snapshot_dated(vol, guest, name, 0, ret_files, ret_held_ns);
}

int
vmfs_guest_snapshot_dated(struct vmfs_volume *vol, const char *guest, const char *name, int64_t created_ns, struct vmfs_files *ret_files,
                          uint64_t *ret_held_ns)
{
    struct looks looks = { 0 };
    int err;
    do {
        err = vmfs_guest_files(vol, guest, ret_files);
        if (err)
            continue;
        err = vmfs_snapshot_take_held(ret_files->inodes, ret_files->count, name, created_ns, NULL, NULL, ret_held_ns);
        if (err)
            vmfs_files_put(ret_files);
    } while (look_again(err, &looks));
    return err;
}

/* --- going back ------------------------------------------------------------------------------------------------------------- */

int
vmfs_guest_rollback(struct vmfs_volume *vol, const char *guest, const char *snapshot)
{
    struct vmfs_files files;
    int err = vmfs_guest_files(vol, guest, &files);
    if (err)
        return err;
    err = vmfs_files_with(&files, snapshot);
    int taken = err ? err : vmfs_guest_take_for(vol, guest, true);
    if (taken && taken != -ENOENT)                          /* that: it never ran */
        err = taken;
    if (!err)
        err = vmfs_rollback_all(files.inodes, files.count, snapshot);
    if (!taken) {
        int released = vmfs_guest_release_from(vol, guest, true);
        err = err ? err : released;
    }
    vmfs_files_put(&files);
    return err;
}

/* --- cloning ---------------------------------------------------------------------------------------------------------------- */

static int
clone_files(const struct vmfs_files *files, const char *snapshot, struct vmfs_inode *dir)
{
    unsigned made = 0;
    int err = 0;
    while (!err && made < files->count) {
        struct vmfs_inode *clone;
        err = vmfs_clone(files->inodes[made], snapshot, dir, files->names[made], &clone);
        if (!err) {
            vmfs_inode_put(clone);
            made++;
        }
    }
    while (err && made) {
        int undo = vmfs_unlink(dir, files->names[--made]);
        if (undo)
            return undo;
    }
    return err;
}

static bool
is_staged(const char *to)
{
    return strncmp(to, ".staging/", strlen(".staging/")) == 0;
}

static const char *
name_of(const char *to)
{
    return is_staged(to) ? strrchr(to, '/') + 1 : to;
}

/* Makes vms/TO with clones of 'files', or fills a staged folder; nothing is left if that fails. */
static int
clone_into(struct vmfs_volume *vol, const struct vmfs_files *files, const char *snapshot, const char *to)
{
    const struct vmfs_new what = { .mode = S_IFDIR | 0750 };
    struct vmfs_inode *guests, *dir;
    int err = vmfs_walk(vol, is_staged(to) ? to : GUESTS_DIR, &guests);
    if (err)
        return err;
    if (is_staged(to)) {
        err = clone_files(files, snapshot, guests);
        vmfs_inode_put(guests);
        return err;
    }
    err = vmfs_make(guests, to, &what, &dir);
    if (!err) {
        err = clone_files(files, snapshot, dir);
        vmfs_inode_put(dir);
        int undo = err ? vmfs_rmdir(guests, to) : 0;
        err = undo ? undo : err;
    }
    vmfs_inode_put(guests);
    return err;
}

int
vmfs_files_take_unseen(const struct vmfs_files *files, const char *to, char name[VMFS_SNAPSHOT_NAME_MAX + 1])
{
    uint64_t held_ns;
    snprintf(name, VMFS_SNAPSHOT_NAME_MAX + 1, ".%.*s", VMFS_SNAPSHOT_NAME_MAX - 1, to);
    int err = vmfs_snapshot_take_all(files->inodes, files->count, name, &held_ns);
    if (err == -EEXIST) {                                   /* left by a host that died in between */
        for (unsigned i = 0; i < files->count; i++) {
            err = vmfs_snapshot_delete(files->inodes[i], name);
            if (err && err != -ENOENT)
                return err;
        }
        err = vmfs_snapshot_take_all(files->inodes, files->count, name, &held_ns);
    }
    return err;
}

/* Of the guest as it is now. */
static int
clone_now(struct vmfs_volume *vol, const struct vmfs_files *files, const char *to)
{
    char name[VMFS_SNAPSHOT_NAME_MAX + 1];
    int err = vmfs_files_take_unseen(files, name_of(to), name);
    if (err)
        return err;
    err = clone_into(vol, files, name, to);
    for (unsigned i = 0; i < files->count; i++) {
        int deleted = vmfs_snapshot_delete(files->inodes[i], name);
        if (!err && deleted != -ENOENT && deleted != -ESTALE)       /* twice the same file under two names; gone with its file */
            err = deleted;
    }
    return err;
}

/* Holds the files: one that is deleted meanwhile keeps its snapshots until it was cloned. */
static int
clone_held(struct vmfs_volume *vol, struct vmfs_files *files, const char *snapshot, const char *to)
{
    unsigned held = 0;
    int err = 0;
    for (; !err && held < files->count; held += !err)
        err = vmfs_inode_hold(files->inodes[held]);
    if (!err)
        err = snapshot || !files->count ? clone_into(vol, files, snapshot, to) : clone_now(vol, files, to);
    while (held)
        vmfs_close(files->inodes[--held]);
    return err;
}

static int
clone_once(struct vmfs_volume *vol, const char *guest, const char *snapshot, const char *to)
{
    struct vmfs_files files;
    int err = vmfs_guest_files(vol, guest, &files);
    if (err)
        return err;
    if (snapshot)
        err = vmfs_files_with(&files, snapshot);
    if (!err)
        err = clone_held(vol, &files, snapshot, to);
    vmfs_files_put(&files);
    return err;
}

int
vmfs_guest_clone(struct vmfs_volume *vol, const char *guest, const char *snapshot, const char *to)
{
    struct looks looks = { 0 };
    int err;
    if (text_check_name(name_of(to)))
        return -EINVAL;
    do
        err = clone_once(vol, guest, snapshot, to);
    while (look_again(err, &looks));
    return err ? err : vmfs_sync(vol, 0);
}
