/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How an operation gets at inodes, and what is done to an inode's own block: attributes and times.  (New ones: create.c.)
 *
 * Readers may meet blocks that are torn between two states of another host: then anything may seem wrong with them, so an
 * error counts only once the end of the access has said that nothing changed meanwhile.
 */
#include "vmfs/inode/inode.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/space/group.h"
#include "vmfs/space/metamap.h"
#include "vmfs/meta/vlock.h"
#include "vmfs/inode/hot_map.h"
#include "vmfs/inode/name.h"
#include "vmfs/inode/xattr.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/sysmacros.h>

#define WEAK_FLAGS (VMFS_INODE_GUEST_RUN | VMFS_INODE_GUEST_DISK)

/* --- one inode ---------------------------------------------------------------------------------------------------------- */

/* Gets the inode's block, under the map lock. */
static int
get_block(struct vmfs_access *access)
{
    struct vmfs_inode *inode = access->inode;
    struct vmfs_buf *buf;
    access->tree.vol = inode->vol;
    access->tree.lock = inode->lock;
    uint32_t seen = inode->lock->generation;
    int err = vmfs_tree_get(&access->tree, inode->number + 1, VMFS_BLOCK_INODE, inode->number, &buf);
    if (err)
        return err;
    uint32_t generation = le32toh(buf->inode->generation), expected = inode->generation;
    if (buf->inode->mode && seen != generation)         /* a slow reader must not undo what was seen since */
        atomic_compare_exchange_strong(&inode->lock->generation, &seen, generation);
    if (buf->inode->mode == 0 || (expected && expected != generation)) {
        vmfs_buf_put(inode->vol, buf);
        return -ESTALE;
    }
    if (S_ISREG(le32toh(buf->inode->mode)) && !buf->inode->epoch) {     /* whatever is written to it now would be damage */
        vmfs_buf_put(inode->vol, buf);
        return BOT_ECORRUPT;
    }
    inode->generation = generation;
    access->tree.inode = buf;
    return 0;
}

static bool
map_try_lock(pthread_rwlock_t *map, bool exclusive)
{
    uint64_t until_ns = 0;
    while (exclusive ? pthread_rwlock_trywrlock(map) : pthread_rwlock_tryrdlock(map))
        if (!vmfs_hurry_retry(&until_ns))
            return false;
    return true;
}

static int
map_lock(struct vmfs_access *access)
{
    pthread_rwlock_t *map = &access->inode->map;
    if (vmfs_in_hurry()) {
        if (!map_try_lock(map, access->exclusive))
            return -EAGAIN;
    } else if (access->exclusive) {
        pthread_rwlock_wrlock(map);
    } else {
        pthread_rwlock_rdlock(map);
    }
    if (access->exclusive)
        vmfs_hot_map_drop(access->inode);
    return 0;
}

int
vmfs_access_map(struct vmfs_access *access, struct vmfs_inode *inode, bool exclusive)
{
    *access = (struct vmfs_access){ .inode = inode, .exclusive = exclusive };
    int err = map_lock(access);
    if (err)
        return err;
    err = get_block(access);
    if (err)
        pthread_rwlock_unlock(&inode->map);
    return err;
}

int
vmfs_access_map_cached(struct vmfs_access *access, struct vmfs_inode *inode)
{
    *access = (struct vmfs_access){ .inode = inode, .tree.cached_only = true };
    if (!map_try_lock(&inode->map, false))
        return -EAGAIN;
    int err = get_block(access);
    if (err)
        pthread_rwlock_unlock(&inode->map);
    return err;
}

void
vmfs_access_unmap(struct vmfs_access *access)
{
    vmfs_buf_put(access->inode->vol, access->tree.inode);
    pthread_rwlock_unlock(&access->inode->map);
}

int
vmfs_access_begin_within(struct vmfs_access *access, struct vmfs_inode *inode, enum vmfs_lock_want want, bool exclusive,
                         uint32_t timeout_ms)
{
    struct vmfs_volume *vol = inode->vol;
    int err = vmfs_lock_begin(vol, inode->lock, want, timeout_ms);
    if (err)
        return err;
    err = vmfs_access_map(access, inode, exclusive);
    access->want = want;
    if (!err)
        return 0;
    int end = vmfs_lock_end(vol, inode->lock, want);
    return end ? end : err;
}

int
vmfs_access_begin(struct vmfs_access *access, struct vmfs_inode *inode, enum vmfs_lock_want want, bool exclusive)
{
    return vmfs_access_begin_within(access, inode, want, exclusive, vmfs_inodes_lock_timeout(inode->vol));
}

int
vmfs_access_end(struct vmfs_access *access)
{
    vmfs_access_unmap(access);
    return vmfs_lock_end(access->inode->vol, access->inode->lock, access->want);
}

void
vmfs_lock_close(struct vmfs_volume *vol, struct vmfs_lock *lock, enum vmfs_lock_want want)
{
    int err = vmfs_lock_end(vol, lock, want);
    (void)err;
}

void
vmfs_access_close(struct vmfs_access *access)
{
    vmfs_access_unmap(access);
    vmfs_lock_close(access->inode->vol, access->inode->lock, access->want);
}

/* --- several ------------------------------------------------------------------------------------------------------------- */

/* Points 'order' at 'access' sorted by number. */
static void
sort(struct vmfs_access *access, unsigned count, struct vmfs_access **order)
{
    for (unsigned i = 0; i < count; i++) {
        unsigned at = i;
        for (; at > 0 && order[at - 1]->inode->number > access[i].inode->number; at--)
            order[at] = order[at - 1];
        order[at] = &access[i];
    }
}

int
vmfs_access_begin_all(struct vmfs_access *access, unsigned count)
{
    struct vmfs_access *order[VMFS_OP_INODES_MAX];
    unsigned locked = 0, mapped = 0, got = 0;
    int err = 0;
    assert(count <= VMFS_OP_INODES_MAX);
    sort(access, count, order);
    for (; locked < count; locked++) {
        struct vmfs_inode *inode = order[locked]->inode;
        assert(locked == 0 || order[locked - 1]->inode->number < inode->number);
        order[locked]->want = VMFS_LOCK_WRITE;
        order[locked]->exclusive = true;
        err = vmfs_lock_begin(inode->vol, inode->lock, VMFS_LOCK_WRITE,
                              order[locked]->nested ? 0 : vmfs_inodes_lock_timeout(inode->vol));
        if (err)
            goto undo;
    }
    for (; mapped < count; mapped++) {
        err = map_lock(order[mapped]);
        if (err)
            goto undo;
    }
    for (; got < count; got++) {
        err = get_block(order[got]);
        if (err)
            goto undo;
    }
    return 0;
undo:
    while (got)
        vmfs_buf_put(order[got - 1]->inode->vol, order[got - 1]->tree.inode), got--;
    while (mapped)
        pthread_rwlock_unlock(&order[--mapped]->inode->map);
    while (locked) {
        locked--;
        vmfs_lock_close(order[locked]->inode->vol, order[locked]->inode->lock, VMFS_LOCK_WRITE);
    }
    return err;
}

void
vmfs_access_end_all(struct vmfs_access *access, unsigned count)
{
    while (count)
        vmfs_access_close(&access[--count]);        /* WRITE: nothing can have changed */
}

/* --- reading and changing ------------------------------------------------------------------------------------------------ */

/* Begins to read a file that another host holds and does not give away: only guests' files are read then. */
static int
begin_weak(struct vmfs_access *access, struct vmfs_inode *inode, uint32_t timeout_ms)
{
    int err = vmfs_access_begin_within(access, inode, VMFS_LOCK_WEAK, false, timeout_ms);
    if (err || inode->vol->read_only || (le32toh(access->tree.inode->inode->flags) & WEAK_FLAGS))
        return err;
    int end = vmfs_access_end(access);
    return end ? end : -EBUSY;
}

int
vmfs_inode_read_within(struct vmfs_inode *inode, vmfs_reader *reader, void *arg, uint32_t timeout_ms)
{
    int err = 0;
    for (unsigned round = 0; round < VMFS_RETRIES_MAX; round++) {
        struct vmfs_access access;
        err = inode->vol->read_only ? BOT_ELOCKED : vmfs_access_begin_within(&access, inode, VMFS_LOCK_READ, false, timeout_ms);
        bool is_weak = err == BOT_ELOCKED;
        if (is_weak)
            err = begin_weak(&access, inode, timeout_ms);
        if (!err) {
            err = reader(&access.tree, arg);
            int end = vmfs_access_end(&access);
            if (end)
                err = end;
        }
        if (!is_weak)           /* else its owner may be writing it home just now */
            vmfs_metamap_damaged(inode->vol, inode->number, err);
        if (err != BOT_ESTALE || vmfs_in_hurry())
            return err;
        clock_sleep_ms(round);
    }
    return -EBUSY;
}

int
vmfs_inode_read(struct vmfs_inode *inode, vmfs_reader *reader, void *arg)
{
    return vmfs_inode_read_within(inode, reader, arg, vmfs_inodes_lock_timeout(inode->vol));
}

/* The owner writes a deletion home before it reuses anything (vmfs/inode/reclaim.c). */
int
vmfs_snap_confirm(const struct vmfs_tree *tree, uint32_t epoch, int result)
{
    struct vmfs_tree now = *tree;
    struct vmfs_disk_snapshot snapshot;
    uint64_t block = tree->inode->block;
    if (!epoch || vmfs_lock_is_cached(tree->vol, tree->lock))
        return result;
    int err = vmfs_tree_get(tree, block, VMFS_BLOCK_INODE, block - 1, &now.inode);
    if (err)
        return err;
    err = now.inode->inode->generation == tree->inode->inode->generation ? vmfs_snap_find(&now, NULL, epoch, &snapshot) : -ENOENT;
    vmfs_buf_put(tree->vol, now.inode);
    return err ? err : result;
}

#define SPACE_TRIES 4u
#define ROOM_TRIES 64u      /* with a recycle bin: other writers may take the space first */

bool
vmfs_space_again_for(struct vmfs_volume *vol, int err, unsigned *tries, uint64_t need_bytes)
{
    if (err != -ENOSPC || vmfs_in_hurry())
        return false;
    if (vmfs_space_await_mirror(vol))
        return true;
    bool lost_race = *tries > 0 && vmfs_space_is_elsewhere(vol);
    if ((lost_race || (*tries)++ < SPACE_TRIES) && vmfs_space_wait(vol) == 0)
        return true;
    enum vmfs_room (*make_room)(struct vmfs_volume *, uint64_t) = vol->make_room;
    enum vmfs_room room = make_room && *tries < ROOM_TRIES ? make_room(vol, need_bytes) : VMFS_ROOM_NONE;
    if (room == VMFS_ROOM_MADE)
        *tries = 0;
    return room != VMFS_ROOM_NONE;
}

bool
vmfs_space_again(struct vmfs_volume *vol, int err, unsigned *tries)
{
    return vmfs_space_again_for(vol, err, tries, 0);
}

int
vmfs_inode_change_once(struct vmfs_inode *inode, vmfs_changer *changer, void *arg)
{
    struct vmfs_access access;
    struct vmfs_tx *tx;
    int err = vmfs_access_map(&access, inode, true);
    if (err)
        return err;
    err = vmfs_tx_begin(inode->vol, VMFS_OP_BLOCKS, &tx);
    if (!err) {
        err = changer(tx, &access.tree, arg);
        if (!err)
            err = vmfs_tx_check(tx);
        if (err)
            vmfs_tx_abort(tx);
        else
            vmfs_inode_changed(inode, vmfs_tx_commit(tx));
    }
    vmfs_access_unmap(&access);
    return err;
}

int
vmfs_inode_change_begun(struct vmfs_inode *inode, vmfs_changer *changer, void *arg)
{
    unsigned tries = 0;
    int err;
    do
        err = vmfs_inode_change_once(inode, changer, arg);
    while (vmfs_space_again(inode->vol, err, &tries));
    return err;
}

int
vmfs_inode_change(struct vmfs_inode *inode, vmfs_changer *changer, void *arg)
{
    struct vmfs_volume *vol = inode->vol;
    if (vol->read_only)
        return -EROFS;
    int err = vmfs_lock_begin(vol, inode->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
    if (err)
        return err;
    err = vmfs_inode_change_begun(inode, changer, arg);
    int end = vmfs_lock_end(vol, inode->lock, VMFS_LOCK_WRITE);
    return err ? err : end;
}

/* --- attributes ------------------------------------------------------------------------------------------------------------ */

static struct timespec
time_of(int64_t ns)
{
    struct timespec ts = { .tv_sec = ns / (int64_t)NS_PER_S, .tv_nsec = ns % (int64_t)NS_PER_S };
    if (ts.tv_nsec < 0) {
        ts.tv_nsec += (long)NS_PER_S;
        ts.tv_sec--;
    }
    return ts;
}

struct stat_args {
    struct vmfs_inode *inode;
    struct stat *stat;
};

static int
read_stat(const struct vmfs_tree *tree, void *arg)
{
    struct stat_args *args = arg;
    const struct vmfs_disk_inode *disk = tree->inode->inode;
    int64_t ctime_ns = (int64_t)le64toh(disk->ctime_ns), written_ns = args->inode->written_ns;
    uint32_t cluster_bytes = vmfs_cluster_bytes(tree->vol);
    struct stat st = {
        .st_ino = args->inode->number,
        .st_mode = le32toh(disk->mode),
        .st_nlink = le32toh(disk->nlink),
        .st_uid = le32toh(disk->uid),
        .st_gid = le32toh(disk->gid),
        .st_rdev = (dev_t)le64toh(disk->rdev),
        .st_size = (off_t)le64toh(disk->size),
        .st_blksize = (blksize_t)(S_ISREG(le32toh(disk->mode)) ? VMFS_IO_MAX : cluster_bytes),
        .st_blocks = (blkcnt_t)(le64toh(disk->clusters) * (cluster_bytes / 512)),
        .st_atim = time_of((int64_t)le64toh(disk->atime_ns)),
        .st_mtim = time_of(written_ns ? written_ns : (int64_t)le64toh(disk->mtime_ns)),
        .st_ctim = time_of(written_ns && written_ns > ctime_ns ? written_ns : ctime_ns),
    };
    *args->stat = st;
    return 0;
}

int
vmfs_stat(struct vmfs_inode *inode, struct stat *ret_stat)
{
    struct stat_args args = { inode, ret_stat };
    return vmfs_inode_read(inode, read_stat, &args);
}

static int
read_birth(const struct vmfs_tree *tree, void *arg)
{
    *(struct timespec *)arg = time_of((int64_t)le64toh(tree->inode->inode->btime_ns));
    return 0;
}

int
vmfs_birth(struct vmfs_inode *inode, struct timespec *ret_birth)
{
    return vmfs_inode_read(inode, read_birth, ret_birth);
}

void
vmfs_inode_touch(struct vmfs_tx *tx, const struct vmfs_tree *tree, bool mtime, bool ctime)
{
    const struct vmfs_access *access = CONTAINER_OF(tree, const struct vmfs_access, tree);
    uint64_t now = htole64((uint64_t)clock_wall_ns());
    if (mtime) {
        vmfs_tx_set(tx, tree->inode, inode->mtime_ns, now);
        access->inode->written_ns = 0;
    }
    if (ctime)
        vmfs_tx_set(tx, tree->inode, inode->ctime_ns, now);
}

/* Under the map lock: somebody may just have set the time to something else, after the write and before the file was closed. */
static int
write_times(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    struct vmfs_inode *inode = arg;
    int64_t ns = atomic_exchange(&inode->written_ns, 0);
    if (ns == 0)
        return 0;
    vmfs_tx_set(tx, tree->inode, inode->mtime_ns, htole64((uint64_t)ns));
    if (ns > (int64_t)le64toh(tree->inode->inode->ctime_ns))
        vmfs_tx_set(tx, tree->inode, inode->ctime_ns, htole64((uint64_t)ns));
    return 0;
}

int
vmfs_inode_store_times(struct vmfs_inode *inode)
{
    int err = vmfs_inode_change_begun(inode, write_times, inode);
    return err == -ESTALE ? 0 : err;        /* the file is gone, and its times with it */
}

int
vmfs_inode_write_times(struct vmfs_inode *inode)
{
    if (inode->written_ns == 0)
        return 0;
    if (vmfs_lock_is_held(inode->vol, inode->lock))
        return vmfs_inode_change(inode, write_times, inode);
    inode->written_ns = 0;          /* not ours any more: whoever has it keeps its times */
    return 0;
}

static int
change_attr(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    const struct vmfs_access *access = CONTAINER_OF(tree, const struct vmfs_access, tree);
    const struct vmfs_setattr *attr = arg;
    struct vmfs_buf *buf = tree->inode;
    int err = attr->set & VMFS_SET_MODE ? vmfs_mode_set(tx, tree, attr->mode) : 0;
    if (err)
        return err;
    if (attr->set & VMFS_SET_UID)
        vmfs_tx_set(tx, buf, inode->uid, htole32(attr->uid));
    if (attr->set & VMFS_SET_GID)
        vmfs_tx_set(tx, buf, inode->gid, htole32(attr->gid));
    if (attr->set & VMFS_SET_ATIME)
        vmfs_tx_set(tx, buf, inode->atime_ns, htole64((uint64_t)attr->atime_ns));
    if (attr->set & VMFS_SET_MTIME) {
        vmfs_tx_set(tx, buf, inode->mtime_ns, htole64((uint64_t)attr->mtime_ns));
        access->inode->written_ns = 0;
    }
    vmfs_inode_touch(tx, tree, false, true);
    return 0;
}

int
vmfs_setattr(struct vmfs_inode *inode, const struct vmfs_setattr *attr)
{
    if (attr->set & VMFS_SET_SIZE) {
        int err = vmfs_guest_allows_size(inode, attr->size);
        if (!err)
            err = vmfs_truncate(inode, attr->size);
        if (err || attr->set == VMFS_SET_SIZE)
            return err;
    }
    return vmfs_inode_change(inode, change_attr, (void *)(uintptr_t)attr);
}
