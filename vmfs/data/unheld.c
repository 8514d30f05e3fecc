/* SPDX-License-Identifier: GPL-2.0-or-later */
/* See unheld.h.  One of the threads that wait in a batch leads it, and appoints the next leader. */
#include "vmfs/data/unheld.h"

#include "base/scope.h"
#include "vmfs/as_of.h"
#include "vmfs/data/data.h"
#include "vmfs/meta/vlock.h"
#include "vmfs/space/metamap.h"

#include <endian.h>
#include <errno.h>
#include <semaphore.h>
#include <string.h>

/* The QEMU of an incoming migration reads this much, for the alignment and the partition table. */
#define PROBE_BYTES 4096u

enum outcome {
    OUTCOME_DONE,  /* 'error' is the result */
    OUTCOME_ALONE, /* a read of the batch failed: each is repeated for its own result */
    OUTCOME_LEAD,  /* its thread leads the next batch */
};

/* On the stack of the thread that waits for it. */
struct vmfs_unheld {
    struct vmfs_io *io;
    struct vmfs_unheld *next;
    sem_t woken;
    enum outcome outcome;
    int error;
};

struct batch {
    struct vmfs_unheld *reads;
    int read_error; /* of the last attempt */
};

static void
wait_for(sem_t *sem)
{
    while (sem_wait(sem))
        ;
}

bool
vmfs_unheld_lags(const struct vmfs_tree *tree)
{
    bool is_disk = le32toh(tree->inode->inode->flags) & VMFS_INODE_GUEST_DISK;

    /* A read-only mount cannot tell a dead owner from a live one, and must rescue its disks. */
    if (!is_disk || tree->vol->read_only)
        return false;
    return !vmfs_lock_is_cached(tree->vol, tree->lock) && !vmfs_lock_is_held(tree->vol, tree->lock);
}

static int
plan_read(const struct vmfs_tree *tree, struct vmfs_io *io)
{
    struct vmfs_disk_snapshot snapshot;
    bool is_probe = io->offset < PROBE_BYTES && io->size <= PROBE_BYTES - io->offset;

    if (io->snapshot) {
        int err = vmfs_snap_find(tree, NULL, io->snapshot, &snapshot);
        if (err)
            return err;
    } else if (!is_probe && vmfs_unheld_lags(tree)) {
        return -EBUSY;
    }

    io->from = io->snapshot ? &snapshot : NULL;
    int err = vmfs_data_plan_read(io, tree);
    io->from = NULL;
    return err;
}

static void
end_read(struct vmfs_io *io, bool succeeded)
{
    if (succeeded && io->bounce)
        memcpy(io->data, io->bounce + io->bounce_skip, io->length);
    free(io->bounce);
    io->bounce = NULL;
    vmfs_data_unplan(io);
}

/* A vmfs_reader: it is called again if the lock has changed hands meanwhile. */
static int
read_batch(const struct vmfs_tree *tree, void *arg)
{
    struct batch *batch = arg;
    struct vmfs_unheld *read;
    unsigned started = 0;
    bool at_end = true;
    sem_t finished;
    int err = S_ISREG(le32toh(tree->inode->inode->mode)) ? 0 : -EISDIR;

    sem_init(&finished, 0, 0);
    for (read = batch->reads; read && !err; read = read->next) {
        err = plan_read(tree, read->io);
        if (err) {
            at_end = false;
            break;
        }
        vmfs_data_read_start(read->io, &finished);
        started++;
        at_end = at_end && read->io->length == 0;
    }
    for (unsigned i = 0; i < started; i++)
        wait_for(&finished);
    sem_destroy(&finished);
    if (!at_end)
        vmfs_lock_loaded(tree->vol, tree->lock);

    /* Another host may have deleted a snapshot meanwhile, and reused its clusters. */
    uint32_t confirmed = 0;
    for (read = batch->reads; read; read = read->next) {
        if (read->io->snapshot != confirmed) {
            confirmed = read->io->snapshot;
            err = vmfs_snap_confirm(tree, confirmed, err);
        }
        if (!err)
            err = read->io->error;
        end_read(read->io, !err);
    }
    batch->read_error = err;
    return err;
}

static int
read_alone(struct vmfs_io *io)
{
    struct vmfs_unheld read = { .io = io };
    return vmfs_inode_read(io->inode, read_batch, &(struct batch){ .reads = &read });
}

static int
find_snapshot(const struct vmfs_tree *tree, void *epoch)
{
    struct vmfs_disk_snapshot snapshot;
    vmfs_lock_loaded(tree->vol, tree->lock);
    return vmfs_snap_find(tree, NULL, *(uint32_t *)epoch, &snapshot);
}

/* Holds nothing while it waits, so that the guest can write.  The data is valid if the snapshot
 * still exists afterwards. */
static int
read_own_snapshot(struct vmfs_io *io)
{
    struct vmfs_inode *inode = io->inode;
    struct vmfs_access access;
    sem_t finished;

    if (!io->snapshot || vmfs_lock_begin_held(inode->vol, inode->lock, VMFS_LOCK_READ))
        return read_alone(io);

    sem_init(&finished, 0, 0);
    int err = vmfs_access_map(&access, inode, false);
    if (!err) {
        bool is_file = S_ISREG(le32toh(access.tree.inode->inode->mode));
        err = is_file ? plan_read(&access.tree, io) : -EISDIR;
        vmfs_access_unmap(&access);
    }
    vmfs_lock_close(inode->vol, inode->lock, VMFS_LOCK_READ);
    vmfs_metamap_damaged(inode->vol, inode->number, err);

    if (!err) {
        vmfs_data_read_start(io, &finished);
        wait_for(&finished);
        err = io->error;
        if (!err)
            err = vmfs_inode_read(inode, find_snapshot, &io->snapshot);
    }

    sem_destroy(&finished);
    end_read(io, !err);
    return err;
}

struct small_read {
    struct vmfs_io *io;
    uint64_t sequence; /* under which the whole file was loaded; 0: nothing to keep */
};

static bool
copy_kept(struct vmfs_io *io, uint64_t sequence)
{
    struct vmfs_inode *inode = io->inode;
    SCOPED_LOCK(&inode->unheld.mutex);
    if (inode->unheld.sequence != sequence || inode->unheld.content_bytes > io->size)
        return false;

    io->length = inode->unheld.content_bytes;
    memcpy(io->data, inode->unheld.content, io->length);
    return true;
}

/* A vmfs_reader.  While no host holds the lock, the data is as constant as the cached metadata. */
static int
read_small(const struct vmfs_tree *tree, void *arg)
{
    struct small_read *small = arg;
    struct vmfs_io *io = small->io;
    struct vmfs_unheld read = { .io = io };
    uint64_t size = le64toh(tree->inode->inode->size);
    uint64_t sequence = __atomic_load_n(&tree->lock->cached_sequence, __ATOMIC_RELAXED);
    bool whole = io->offset == 0 && size > 0 && size <= io->size && !io->snapshot && !io->iov;

    small->sequence = 0;
    if (whole && size <= VMFS_SMALL_FILE_BYTES && sequence &&
        !vmfs_lock_is_held(tree->vol, tree->lock)) {
        if (copy_kept(io, sequence))
            return 0;
        small->sequence = sequence;
    }
    return read_batch(tree, &(struct batch){ .reads = &read });
}

/* For a thread that accepts an earlier validation, and so must not lead those that do not. */
static int
read_and_keep(struct vmfs_io *io)
{
    struct vmfs_inode *inode = io->inode;
    struct small_read small = { .io = io };

    int err = vmfs_inode_read(inode, read_small, &small);
    if (err || !small.sequence)
        return err;
    void *content = malloc(io->length);
    if (!content)
        return 0;

    SCOPED_LOCK(&inode->unheld.mutex);
    free(inode->unheld.content);
    inode->unheld.content = memcpy(content, io->data, io->length);
    inode->unheld.content_bytes = io->length;
    inode->unheld.sequence = small.sequence;
    return 0;
}

/* Returns whether 'read' leads the next batch at once. */
static bool
enqueue(struct vmfs_inode *inode, struct vmfs_unheld *read)
{
    SCOPED_LOCK(&inode->unheld.mutex);
    bool was_idle = !inode->unheld.has_leader;
    read->next = inode->unheld.waiting;
    inode->unheld.waiting = read;
    inode->unheld.has_leader = true;
    return was_idle;
}

/* In the order of arrival, which keeps sequential reads sequential. */
static struct vmfs_unheld *
take_waiting(struct vmfs_inode *inode)
{
    struct vmfs_unheld *reads = NULL;
    SCOPED_LOCK(&inode->unheld.mutex);
    while (inode->unheld.waiting) {
        struct vmfs_unheld *read = inode->unheld.waiting;
        inode->unheld.waiting = read->next;
        read->next = reads;
        reads = read;
    }
    return reads;
}

static void
appoint_leader(struct vmfs_inode *inode)
{
    SCOPED_LOCK(&inode->unheld.mutex);
    struct vmfs_unheld *next = inode->unheld.waiting;
    inode->unheld.has_leader = next != NULL;
    if (next) {
        next->outcome = OUTCOME_LEAD;
        sem_post(&next->woken);
    }
}

static void
lead(struct vmfs_inode *inode, const struct vmfs_unheld *own)
{
    struct batch batch = { .reads = take_waiting(inode) };
    int err = vmfs_inode_read(inode, read_batch, &batch);
    bool repeat = err && err == batch.read_error && batch.reads->next;

    for (struct vmfs_unheld *read = batch.reads, *next; read; read = next) {
        next = read->next; /* once woken, it may be gone */
        read->outcome = repeat ? OUTCOME_ALONE : OUTCOME_DONE;
        read->error = err;
        if (read != own)
            sem_post(&read->woken);
    }
    appoint_leader(inode);
}

static int
read_together(struct vmfs_io *io)
{
    struct vmfs_unheld read = { .io = io, .outcome = OUTCOME_LEAD };

    sem_init(&read.woken, 0, 0);
    if (!enqueue(io->inode, &read))
        wait_for(&read.woken);
    if (read.outcome == OUTCOME_LEAD)
        lead(io->inode, &read);
    sem_destroy(&read.woken);
    return read.outcome == OUTCOME_ALONE ? read_alone(io) : read.error;
}

void
vmfs_unheld_read(struct vmfs_io *io)
{
    int err;
    if (vmfs_in_hurry() || vmfs_lock_is_held(io->inode->vol, io->inode->lock))
        err = read_own_snapshot(io);
    else if (vmfs_as_of())
        err = read_and_keep(io);
    else
        err = read_together(io);

    io->done(io, err ? err : (ssize_t)io->length);
}

unsigned
vmfs_unheld_waiting(struct vmfs_inode *inode)
{
    unsigned count = 0;
    SCOPED_LOCK(&inode->unheld.mutex);
    for (const struct vmfs_unheld *read = inode->unheld.waiting; read; read = read->next)
        count++;
    return count;
}
