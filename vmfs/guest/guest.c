/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Guests: run records and the disks that belong to them.
 *
 *      vms/NAME/run.json       its lock record is the run record; its content the configuration the guest runs with
 *      vms/NAME/disk.img ...   their lock records have the run record as parent: who holds it holds them
 *
 * A run record is taken by pinning it: only then does it say that the guest runs here.  All steps of a hand-over are one
 * compare-and-write each (lock/lockspace.h); what must be true before a step is made so here.
 *
 * Failure modes: any call may fail with BOT_EFENCED or BOT_ELEASE at any point; the record on the LUN then says who owns it.
 */
#include "vmfs/inode/inode.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "vmfs/as_of.h"
#include "vmfs/guest/guest_find.h"
#include "vmfs/guest/wanted.h"
#include "vmfs/inode/name.h"
#include "vmfs/meta/vlock.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define GUESTS_DIR "vms"
#define DRAIN_MS   10000u           /* how long writes under way may take to land before a hand-over is given up */
#define LIST_MS    1000u            /* how long a list waits for locks, for all guests together: failover waits for it */

/* --- what is wanted -------------------------------------------------------------------------------------------------------------- */

/* Is it not a person who wants it? */
static bool
is_automatic(const char *by)
{
    static const char *const ours[] = { "failover", "start = auto", "volume is back", "botellad" };
    for (size_t i = 0; i < ARRAY_SIZE(ours); i++)
        if (strcmp(by, ours[i]) == 0)
            return true;
    return false;
}

/* --- finding ------------------------------------------------------------------------------------------------------------------ */

/* Finds 'name' in 'dir', or makes it unless 'what' is NULL. */
static int
need(struct vmfs_inode *dir, const char *name, const struct vmfs_new *what, struct vmfs_inode **ret_inode)
{
    int err = vmfs_lookup(dir, name, ret_inode);
    if (err != -ENOENT || !what)
        return err;
    err = vmfs_make(dir, name, what, ret_inode);
    vmfs_set_as_of(0); /* another host may have made it since the read-ahead */
    return err == -EEXIST ? vmfs_lookup(dir, name, ret_inode) : err;
}

/* 'must_exist': another host may just have renamed, moved or deleted the guest. */
static int
need_guest(struct vmfs_volume *vol, const char *name, bool must_exist, struct vmfs_inode **ret_dir, struct vmfs_inode **ret_run)
{
    const struct vmfs_new dir_new = { .mode = S_IFDIR | 0755 };
    const struct vmfs_new run_new = { .mode = S_IFREG | 0640, .flags = VMFS_INODE_GUEST_RUN };
    struct vmfs_inode *root, *guests = NULL, *dir = NULL, *conf = NULL;
    if (text_check_name(name))
        return -EINVAL;
    int err = vmfs_inode_get(vol, vmfs_root(vol), 0, &root);
    if (err)
        return err;
    err = need(root, GUESTS_DIR, &dir_new, &guests);
    vmfs_inode_put(root);
    if (!err) {
        err = need(guests, name, must_exist ? NULL : &dir_new, &dir);
        vmfs_inode_put(guests);
    }
    if (!err)
        err = need(dir, RUN_NAME, must_exist ? NULL : &run_new, ret_run);
    if (err == -ENOENT && must_exist && dir && !(err = vmfs_lookup(dir, "guest.conf", &conf)))
        err = need(dir, RUN_NAME, &run_new, ret_run);
    vmfs_inode_put(conf);
    if (err)
        vmfs_inode_put(dir);
    else
        *ret_dir = dir;
    return err;
}

/* --- preparing ---------------------------------------------------------------------------------------------------------------- */

struct flag_change {
    uint32_t set, clear;
};

static int
change_flags(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    const struct flag_change *change = arg;
    uint32_t old = le32toh(tree->inode->inode->flags), new = (old | change->set) & ~change->clear;
    if (!S_ISREG(le32toh(tree->inode->inode->mode)))
        return -EINVAL;
    if (new != old)
        vmfs_tx_set(tx, tree->inode, inode->flags, htole32(new));
    return 0;
}

/* Makes 'disk' belong to 'run', or ('run' NULL) to nobody but itself. */
static int
tie(struct vmfs_inode *disk, struct vmfs_inode *run)
{
    struct vmfs_volume *vol = disk->vol;
    uint64_t parent = run ? run->lock->address : 0;
    struct flag_change change = { .set = run ? VMFS_INODE_GUEST_DISK : 0, .clear = run ? 0 : VMFS_INODE_GUEST_DISK };
    uint32_t timeout_ms = vmfs_inodes_lock_timeout(vol);
    if (disk == run)
        return -EINVAL;
    bool disk_first = run && disk->number < run->number;        /* ascending order */
    int err = disk_first ? vmfs_lock_begin(vol, disk->lock, VMFS_LOCK_WRITE, timeout_ms) : 0;
    if (err)
        return err;
    if (run)
        err = vmfs_lock_begin(vol, run->lock, VMFS_LOCK_WRITE, timeout_ms);
    if (err)
        goto end_disk;
    if (!disk_first)
        err = vmfs_lock_begin(vol, disk->lock, VMFS_LOCK_WRITE, timeout_ms);
    if (err)
        goto end_run;
    disk_first = true;
    err = vmfs_inode_change_begun(disk, change_flags, &change);
    if (!err && disk->lock->record.parent != parent)
        err = vmfs_lock_set_parent(vol, disk->lock, parent);
end_run:
    if (run)
        vmfs_lock_close(vol, run->lock, VMFS_LOCK_WRITE);
end_disk:
    if (disk_first)
        vmfs_lock_close(vol, disk->lock, VMFS_LOCK_WRITE);
    return err;
}

struct untie_args {
    struct vmfs_inode *dir;
    const char *const *disks;
    unsigned count;
    int err;
};

static int
read_flags(const struct vmfs_tree *tree, void *arg)
{
    *(uint32_t *)arg = le32toh(tree->inode->inode->flags);
    return 0;
}

/* A disk that the guest no longer has belongs to nobody but itself. */
static bool
untie_entry(void *arg, const char *name, uint64_t number, uint32_t generation, uint8_t type, uint64_t cookie)
{
    struct untie_args *args = arg;
    struct vmfs_inode *inode;
    uint32_t flags;
    (void)cookie;
    if (type != DT_REG)
        return true;
    for (unsigned i = 0; i < args->count; i++)
        if (strcmp(args->disks[i], name) == 0)
            return true;
    args->err = vmfs_inode_get(args->dir->vol, number, generation, &inode);
    if (args->err)
        return false;
    args->err = vmfs_inode_read(inode, read_flags, &flags);
    if (!args->err && (flags & VMFS_INODE_GUEST_DISK))
        args->err = tie(inode, NULL);
    vmfs_inode_put(inode);
    return args->err == 0;
}

#define LOOKED_TIMEOUT_MS 1000          /* for a lock whose dead owner has just been seen to be recovered */

/* The host that has it may have been recovered by another one a moment ago, and that asks for the guest to be started here. */
static int
begin_run(struct vmfs_inode *run)
{
    struct vmfs_volume *vol = run->vol;
    int err = vmfs_lock_begin(vol, run->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
    if (err != BOT_ELOCKED || lockspace_look(vol->ls))
        return err;
    return vmfs_lock_begin(vol, run->lock, VMFS_LOCK_WRITE, LOOKED_TIMEOUT_MS);
}

static int
prepare_run(struct vmfs_inode *run, const uint8_t uuid[16])
{
    static const uint8_t none[16];
    struct vmfs_volume *vol = run->vol;
    struct flag_change change = { .set = VMFS_INODE_GUEST_RUN };
    struct vmfs_guest_app app;
    int err = begin_run(run);
    if (err)
        return err;
    err = vmfs_wanted_read(run, &run->lock->record, &app);
    if (!err && memcmp(app.uuid, none, sizeof none) && memcmp(app.uuid, uuid, sizeof none))
        err = BOT_EREFUSED;                 /* the record of another guest */
    memcpy(app.uuid, uuid, sizeof app.uuid);
    if (!err)
        err = vmfs_inode_change_begun(run, change_flags, &change);
    if (!err)
        err = vmfs_wanted_write(run, &app);
    vmfs_lock_close(vol, run->lock, VMFS_LOCK_WRITE);
    return err;
}

/* Until a live restore is complete, a disk has another name (hypervisor/files/guest_restore.h) and is not tied. */
static bool
is_being_restored(struct vmfs_inode *dir, const char *disk)
{
    char name[VMFS_NAME_MAX + 1];
    struct vmfs_inode *data;
    if (snprintf(name, sizeof name, ".restore-data.%s", disk) >= (int)sizeof name || vmfs_lookup(dir, name, &data))
        return false;
    vmfs_inode_put(data);
    return true;
}

static int
tie_disks(struct vmfs_inode *dir, struct vmfs_inode *run, const char *const *disks, unsigned disk_count)
{
    struct untie_args args = { .dir = dir, .disks = disks, .count = disk_count };
    int err = vmfs_readdir(dir, 0, untie_entry, &args);
    if (!err)
        err = args.err;
    for (unsigned i = 0; !err && i < disk_count; i++) {
        struct vmfs_inode *disk;
        if (is_being_restored(dir, disks[i]))
            continue;
        err = vmfs_lookup(dir, disks[i], &disk);
        if (err)
            break;
        err = tie(disk, run);
        vmfs_inode_put(disk);
    }
    return err;
}

static int
prepare(struct vmfs_volume *vol, const char *name, const uint8_t uuid[16], const char *const *disks,
        unsigned disk_count, bool must_exist)
{
    struct vmfs_inode *dir, *run;
    (void)vmfs_guest_read_ahead(vol, name, RUN_NAME, VMFS_AHEAD_PATH);
    int err = need_guest(vol, name, must_exist, &dir, &run);
    if (err)
        return err;
    err = prepare_run(run, uuid);
    if (!err) {
        /* Anew: the record's last holder may have changed the folder. */
        (void)vmfs_guest_read_ahead(vol, name, "", VMFS_AHEAD_ALL_FILES);
        err = tie_disks(dir, run, disks, disk_count);
    }
    if (!err)
        err = vmfs_sync(vol, 0);
    vmfs_inode_put(run);
    vmfs_inode_put(dir);
    return err;
}

int
vmfs_guest_prepare(struct vmfs_volume *vol, const char *name, const uint8_t uuid[16], const char *const *disks,
                   unsigned disk_count)
{
    uint64_t before = vmfs_as_of();
    int err = vol->read_only ? -EROFS : prepare(vol, name, uuid, disks, disk_count, false);
    vmfs_set_as_of(before);
    return err;
}

int
vmfs_guest_prepare_existing(struct vmfs_volume *vol, const char *name, const uint8_t uuid[16], const char *const *disks,
                            unsigned disk_count)
{
    uint64_t before = vmfs_as_of();
    int err = vol->read_only ? -EROFS : prepare(vol, name, uuid, disks, disk_count, true);
    vmfs_set_as_of(before);
    return err;
}

int
vmfs_guest_renew(struct vmfs_volume *vol, const char *name, const uint8_t uuid[16], const char *by)
{
    struct vmfs_guest_app app = { .wanted = VMFS_WANTED_STOPPED, .since_ns = clock_wall_ns() };
    struct vmfs_inode *dir, *run;
    int err = need_guest(vol, name, false, &dir, &run);
    if (err)
        return err;
    memcpy(app.uuid, uuid, sizeof app.uuid);
    snprintf(app.by, sizeof app.by, "%s", by);
    err = vmfs_truncate(run, 0);
    if (!err)
        err = vmfs_lock_begin(vol, run->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
    if (!err) {
        err = vmfs_wanted_write(run, &app);
        if (!err && run->lock->pinned)
            err = vmfs_lock_pin(vol, run->lock, false);
        vmfs_lock_close(vol, run->lock, VMFS_LOCK_WRITE);
    }
    vmfs_inode_put(run);
    vmfs_inode_put(dir);
    return err;
}

/* --- taking and releasing -------------------------------------------------------------------------------------------------------- */

/* A record that is pinned and that nobody here holds: a host's life, or our daemon's, ended with the guest. */
static int
count_death(struct vmfs_inode *run)
{
    struct vmfs_guest_app app;
    uint8_t bytes[VMFS_LOCK_APP_BYTES];
    vmfs_guest_app_decode(run->lock->record.app, &app);
    app.deaths = vmfs_guest_app_deaths_next(&app);
    vmfs_guest_app_encode(&app, bytes);
    return vmfs_lock_set_app(run->vol, run->lock, bytes); /* even if unchanged: a fenced host fails */
}

/* Its lock is begun. */
static int
take_run(struct vmfs_inode *run, bool changing)
{
    int err = vmfs_guest_check_linked(run);
    if (!err)
        err = vmfs_inode_take_guest(run, changing);     /* another call may have been faster */
    if (err)
        return err;
    err = run->lock->pinned ? count_death(run) : vmfs_lock_pin(run->vol, run->lock, true);
    if (err)
        vmfs_inode_set_guest_held(run, false);
    return err;
}

int
vmfs_guest_take_for(struct vmfs_volume *vol, const char *name, bool changing)
{
    struct vmfs_inode *run;
    int err = vmfs_guest_find(vol, name, &run);
    if (err)
        return err;
    err = vmfs_inode_guest_taken(run);
    if (!err)
        err = begin_run(run);
    if (!err) {
        err = take_run(run, changing);
        vmfs_lock_close(vol, run->lock, VMFS_LOCK_WRITE);
    }
    vmfs_inode_put(run);
    return err;
}

int
vmfs_guest_take(struct vmfs_volume *vol, const char *name)
{
    return vmfs_guest_take_for(vol, name, false);
}

/* The run record of a guest that this daemon holds; 'changing': for itself. */
static int
held_run(struct vmfs_volume *vol, const char *name, bool changing, struct vmfs_inode **ret_run)
{
    struct vmfs_inode *run;
    int err = vmfs_guest_find(vol, name, &run);
    if (err)
        return err;
    if (vmfs_inode_guest_taken(run) != (changing ? -EBUSY : BOT_ERUNNING)) {
        vmfs_inode_put(run);
        return BOT_ENOTRUNNING;
    }
    *ret_run = run;
    return 0;
}

int
vmfs_guest_release_from(struct vmfs_volume *vol, const char *name, bool changing)
{
    struct vmfs_inode *run;
    int err = held_run(vol, name, changing, &run);
    if (err)
        return err;
    err = vmfs_lock_begin(vol, run->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
    if (!err) {
        err = vmfs_lock_pin(vol, run->lock, false);
        vmfs_lock_close(vol, run->lock, VMFS_LOCK_WRITE);
    }
    if (!err)
        vmfs_inode_set_guest_held(run, false);
    else if (changing)
        vmfs_inode_guest_changed(run);
    /* Unpinned is enough for others to get it; giving it back at once only saves them from asking. */
    if (!err && vmfs_lock_release(vol, run->lock) == BOT_ELOCKED)
        err = vmfs_checkpoint(vol, run->lock);
    vmfs_inode_put(run);
    return err;
}

int
vmfs_guest_release(struct vmfs_volume *vol, const char *name)
{
    return vmfs_guest_release_from(vol, name, false);
}

/* --- handing over ------------------------------------------------------------------------------------------------------------------ */

static int
find_host(struct vmfs_volume *vol, const uint8_t uuid[16], struct lock_host *ret_host)
{
    CLEANUP_FREE struct lock_slot_info *slots = calloc(LOCK_SLOTS_MAX, sizeof *slots);
    if (!slots)
        return -ENOMEM;
    int count = lockspace_slots(vol->ls, slots, LOCK_SLOTS_MAX);
    for (int i = 0; i < count; i++) {
        if (slots[i].state == LOCK_SLOT_ACTIVE && memcmp(slots[i].host_uuid, uuid, 16) == 0) {
            *ret_host = (struct lock_host){ .slot = (uint16_t)i, .generation = slots[i].generation };
            return 0;
        }
    }
    return count < 0 ? count : -EHOSTUNREACH;
}

int
vmfs_guest_checkpoint(struct vmfs_volume *vol, const char *name)
{
    struct vmfs_inode *run;
    int err = held_run(vol, name, false, &run);
    if (err)
        return err;
    err = vmfs_lock_prepare_grant(vol, run->lock);
    vmfs_inode_put(run);
    return err;
}

int
vmfs_guest_grant(struct vmfs_volume *vol, const char *name, const uint8_t to_uuid[16])
{
    struct vmfs_inode *run;
    struct lock_host to;
    int err = held_run(vol, name, false, &run);
    if (err)
        return err;
    err = find_host(vol, to_uuid, &to);
    if (!err && lockspace_self(vol->ls).slot == to.slot)
        err = -EINVAL;
    if (!err)
        err = vmfs_lock_grant(vol, run->lock, to, DRAIN_MS);
    if (!err || err == BOT_EUNKNOWN)
        vmfs_inode_set_guest_held(run, false);
    vmfs_inode_put(run);
    return err;
}

typedef int hand_over_step(struct vmfs_volume *vol, struct vmfs_lock *lock);

/* Puts 'run'. */
static int
hand_over_run(struct vmfs_inode *run, hand_over_step *step, bool held)
{
    struct vmfs_volume *vol = run->vol;
    int err = step(vol, run->lock);
    if (!err && held)
        vmfs_inode_set_guest_held(run, true);
    if (!err && held && !vmfs_lock_is_pinned(vol, run->lock)) {
        err = vmfs_lock_begin(vol, run->lock, VMFS_LOCK_WRITE, 0);
        if (!err) {
            if (!run->lock->pinned)
                err = vmfs_lock_pin(vol, run->lock, true);
            vmfs_lock_close(vol, run->lock, VMFS_LOCK_WRITE);
        }
    }
    vmfs_inode_put(run);
    return err;
}

static int
hand_over(struct vmfs_volume *vol, const char *name, hand_over_step *step, bool held)
{
    struct vmfs_inode *run;
    int err = vmfs_guest_find(vol, name, &run);
    return err ? err : hand_over_run(run, step, held);
}

/* The destination has opened the guest's files by this name, which a running guest keeps.  So the
 * pause need not wait for directories, which any host may hold. */
int
vmfs_guest_accept(struct vmfs_volume *vol, const char *name)
{
    struct vmfs_inode *run;
    int err = BOT_ESTALE;
    if (vmfs_guest_find_cached(vol, name, &run) == 0)
        err = hand_over_run(run, vmfs_lock_accept, true);
    return err == BOT_ESTALE ? hand_over(vol, name, vmfs_lock_accept, true) : err;
}

int
vmfs_guest_give_back(struct vmfs_volume *vol, const char *name)
{
    return hand_over(vol, name, vmfs_lock_return, false);
}

int
vmfs_guest_take_back(struct vmfs_volume *vol, const char *name)
{
    return hand_over(vol, name, vmfs_lock_take_back, true);
}

/* --- telling ---------------------------------------------------------------------------------------------------------------------- */

static int
describe_run(struct vmfs_inode *run, const char *name, struct lock_record record, struct vmfs_guest_info *ret_info)
{
    struct vmfs_volume *vol = run->vol;
    struct vmfs_guest_info info = { 0 };
    struct vmfs_guest_app app;
    int err = vmfs_wanted_read(run, &record, &app);
    if (err)
        return err;

    snprintf(info.name, sizeof info.name, "%s", name);
    memcpy(info.uuid, app.uuid, sizeof info.uuid);
    info.address = record.address;
    info.sequence = record.sequence;
    info.phase = record.phase;
    info.owner = record.owner;
    info.other = record.other;
    /* Held without being pinned is only a lock in somebody's cache: the guest runs nowhere. */
    info.owned = record.mode == LOCK_EXCLUSIVE &&
                 ((record.app[VMFS_LOCK_APP_FLAGS] & VMFS_LOCK_PINNED) || record.phase != LOCK_PHASE_HELD);
    if (!vol->read_only) {
        info.alive = info.owned && lockspace_is_alive(vol->ls, record.owner);
        info.mine = info.owned && lock_host_equal(record.owner, lockspace_self(vol->ls));
    }
    int taken = vmfs_inode_guest_taken(run);
    info.held = taken != 0;
    info.changing = taken == -EBUSY;
    info.wanted = app.wanted;
    memcpy(info.wanted_by, app.by, sizeof app.by);
    info.wanted_since_ns = app.since_ns;
    info.deaths = app.deaths;
    info.deaths_next = info.owned && !info.held ? vmfs_guest_app_deaths_next(&app) : app.deaths;
    *ret_info = info;
    return 0;
}

static int
show_run(struct vmfs_inode *run, const char *name, struct vmfs_guest_info *ret_info)
{
    struct lock_record record;
    int err = vmfs_lock_read(run->vol, run->lock, &record);
    return err ? err : describe_run(run, name, record, ret_info);
}

int
vmfs_guest_take_and_show(struct vmfs_volume *vol, const char *name, struct vmfs_guest_info *ret_info)
{
    struct lock_record record;
    struct vmfs_inode *run;
    int err = vmfs_guest_take(vol, name);
    if (!err)
        err = held_run(vol, name, false, &run);
    if (err)
        return err;
    vmfs_lock_get_record(vol, run->lock, &record);
    err = describe_run(run, name, record, ret_info);
    vmfs_inode_put(run);
    return err;
}

int
vmfs_guest_show_in_batch(struct vmfs_volume *vol, const char *name, uint64_t batch_ns, struct vmfs_guest_info *ret_info)
{
    struct vmfs_inode *run;
    int err = vmfs_guest_find_in_batch(vol, name, batch_ns, &run);
    if (err)
        return err;
    err = show_run(run, name, ret_info);
    vmfs_inode_put(run);
    return err;
}

int
vmfs_guest_show(struct vmfs_volume *vol, const char *name, struct vmfs_guest_info *ret_info)
{
    return vmfs_guest_show_in_batch(vol, name, 0, ret_info);
}

struct guest_list {
    struct vmfs_volume *vol;
    uint64_t waited_ms;         /* for other hosts; reading does not count, as there may be thousands of guests */
    struct vmfs_guest_info *infos;
    unsigned count, room;
    uint64_t cookie;
    unsigned seen;
    int err;
};

/* A host that is not recovered may hold the folders of some guests for hours.  None gets more than a quarter of the time that is left, so
 * that those of living hosts, who let go when they are asked, get some. */
static int
find_listed_run(struct guest_list *list, struct vmfs_inode *dir, struct vmfs_dirent *ret_entry)
{
    int err = vmfs_name_find_within(dir, RUN_NAME, 0, ret_entry);
    if (!err || err == -ENOENT || list->waited_ms >= LIST_MS)
        return err;

    uint64_t began_ms = clock_now_ms();
    err = vmfs_name_find_within(dir, RUN_NAME, (uint32_t)(LIST_MS - list->waited_ms) / 4, ret_entry);
    list->waited_ms += clock_now_ms() - began_ms;
    return err;
}

static int
show_listed(struct guest_list *list, uint64_t number, uint32_t generation, const char *name, struct vmfs_guest_info *ret_info)
{
    struct vmfs_inode *dir, *run;
    struct vmfs_dirent entry;
    int err = vmfs_inode_get(list->vol, number, generation, &dir);
    if (err)
        return err;
    err = find_listed_run(list, dir, &entry);
    vmfs_inode_put(dir);
    if (!err)
        err = vmfs_inode_get(list->vol, entry.inode, entry.generation, &run);
    if (err)
        return err;
    err = show_run(run, name, ret_info);
    vmfs_inode_put(run);
    return err;
}

static bool
list_guest(void *arg, const char *name, uint64_t number, uint32_t generation, uint8_t type, uint64_t cookie)
{
    struct guest_list *list = arg;
    list->cookie = cookie;
    list->seen++;
    if (type != DT_DIR || text_check_name(name))
        return true;
    if (list->count == list->room) {
        unsigned room = list->room ? 2 * list->room : 64;
        struct vmfs_guest_info *infos = realloc(list->infos, room * sizeof *infos);
        if (!infos) {
            list->err = -ENOMEM;
            return false;
        }
        list->infos = infos;
        list->room = room;
    }
    struct vmfs_guest_info *info = &list->infos[list->count];
    int err = show_listed(list, number, generation, name, info);
    if (err == -ENOENT || err == -ENOTDIR || err == -ESTALE)
        return true;
    if (err) {      /* the others are there all the same: failover goes by this list */
        *info = (struct vmfs_guest_info){ .error = err };
        snprintf(info->name, sizeof info->name, "%s", name);
    }
    list->count++;
    return true;
}

int
vmfs_guest_list(struct vmfs_volume *vol, struct vmfs_guest_info **ret_infos, unsigned *ret_count)
{
    struct guest_list list = { .vol = vol };
    struct vmfs_inode *guests;
    int err = vmfs_walk(vol, GUESTS_DIR, &guests);
    if (err == -ENOENT) {
        *ret_infos = NULL;
        *ret_count = 0;
        return 0;
    }
    if (err)
        return err;
    do {
        list.seen = 0;
        err = vmfs_readdir(guests, list.cookie, list_guest, &list);
    } while (!err && !list.err && list.seen > 0);
    vmfs_inode_put(guests);
    err = err ? err : list.err;
    if (err) {
        free(list.infos);
        return err;
    }
    *ret_infos = list.infos;
    *ret_count = list.count;
    return 0;
}

/* Its lock is begun. */
static int
set_wanted(struct vmfs_inode *run, enum vmfs_guest_wanted wanted, const char *by)
{
    struct vmfs_guest_app app;
    int err = vmfs_wanted_read(run, &run->lock->record, &app);
    if (err)
        return err;

    app.wanted = (uint8_t)wanted;
    if (wanted == VMFS_WANTED_RUNNING && !is_automatic(by))
        app.deaths = 0; /* a person starts it, knowing what it did */
    app.since_ns = clock_wall_ns();
    memset(app.by, 0, sizeof app.by);
    snprintf(app.by, sizeof app.by, "%s", by);
    return vmfs_wanted_write(run, &app);
}

int
vmfs_guest_set_wanted(struct vmfs_volume *vol, const char *name, enum vmfs_guest_wanted wanted, const char *by)
{
    struct vmfs_inode *run;
    if (wanted > VMFS_WANTED_STOPPED)
        return -EINVAL;
    int err = vmfs_guest_find(vol, name, &run);
    if (err)
        return err;
    err = vmfs_lock_begin(vol, run->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
    if (!err) {
        err = set_wanted(run, wanted, by ? by : "");
        vmfs_lock_close(vol, run->lock, VMFS_LOCK_WRITE);
    }
    vmfs_inode_put(run);
    return err;
}
