/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A file as a virtio block device: what a guest puts into its queues becomes reads and writes of the file.
 *
 *      guest kicks --eventfd--> thread of the LUN's queue --- data that is there, from or into the guest's memory ---> LUN
 *                                         |                                                                            |
 *                                         `--- the rest ---> workers                the same thread interrupts the guest
 *
 * An error that may pass (above all a full volume) is not told to the guest, unless it is to hear of errors: its request is held back, and
 * done again every second.
 */
#ifndef BOTELLA_VMFS_VHOST_VHOST_DISK_H
#define BOTELLA_VMFS_VHOST_VHOST_DISK_H

#include "base/deferred.h"
#include "vmfs/vhost/vhost_dirty.h"
#include "vmfs/vhost/vhost_ring.h"
#include "vmfs/vmfs.h"

#include <liburing.h>
#include <linux/virtio_blk.h>
#include <pthread.h>

#define VHOST_QUEUES_MAX 16u

struct vhost_disk;
struct vhost_request;
struct vhost_pool;

/* 'ring' and 'call' are set, and the descriptor of 'watch', by which the guest kicks, before it is started. */
struct vhost_queue {
    struct vhost_disk *disk;
    struct vhost_ring ring;
    struct lun_watch watch;
    int call;                       /* eventfd that interrupts the guest; -1: none */
    bool runs;
    atomic_bool stopping;
    atomic_bool broken;             /* there is nonsense in it: it rests until it is started again */
    bool watched;                   /* the LUN's thread looks after it; this and what follows under the disk's mutex */
    struct vhost_request *requests; /* one for each descriptor */
    unsigned under_way, held;
    struct deferred call_later;     /* one interrupt for a batch of completions */
    bool call_deferred;             /* counts in 'under_way' */
    uint16_t *again;                /* heads that are to be done (again), before new ones */
    unsigned again_first, again_count;
};

struct vhost_disk {
    /* Set by who makes it. */
    struct vmfs_volume *vol;
    struct vmfs_inode *inode;
    struct vhost_pool *pool;
    bool read_only;
    bool discards;                  /* what the guest discards is given back to the volume */
    bool tells_errors;
    char serial[VIRTIO_BLK_ID_BYTES + 1];
    _Atomic uint64_t size_bytes;    /* only grows */
    void (*holds)(void *arg, int error);    /* a request is held back; on any thread, must not block */
    void *arg;

    bool write_through;             /* the driver sends no flushes; changes only while the queues rest */
    uint64_t known_bytes;           /* the size that QEMU has fetched */
    struct vhost_memory memory;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct vhost_dirty dirty;       /* under the mutex, like the counters */
    uint64_t reads, writes, read_bytes, written_bytes, read_ns, write_ns;
    struct io_uring caller;         /* interrupts guests: see vhost_disk.c */
    struct vhost_queue queues[VHOST_QUEUES_MAX];
};

/* Threads for requests that may have to wait; of all disks of a volume. */
int vhost_pool_open(struct vhost_pool **ret_pool) BOT_CHECK_RESULT;
/* When no disk uses it any more.  NULL is fine. */
void vhost_pool_close(struct vhost_pool *pool);

/* -ENOSYS, -EPERM: there is no io_uring here. */
int vhost_disk_open(struct vhost_disk *disk) BOT_CHECK_RESULT;
void vhost_disk_close(struct vhost_disk *disk);
uint64_t vhost_disk_features(const struct vhost_disk *disk);
void vhost_disk_config(const struct vhost_disk *disk, struct virtio_blk_config *ret_config);

/* Serves 'queue' from now on; -EOPNOTSUPP: as lun_queue_watch(). */
int vhost_queue_start(struct vhost_queue *queue) BOT_CHECK_RESULT;
/* Waits for what is at the LUN.  What is not done is marked as such in the ring. */
void vhost_queue_stop(struct vhost_queue *queue);
/* Has what is held back done again. */
void vhost_queue_retry(struct vhost_queue *queue);

#endif
