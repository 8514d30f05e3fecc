/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What vhost_disk.c (queues), vhost_request.c (what is in them) and vhost_pool.c (threads) share. */
#ifndef BOTELLA_VMFS_VHOST_VHOST_PRIVATE_H
#define BOTELLA_VMFS_VHOST_VHOST_PRIVATE_H

#include "vmfs/vhost/vhost_disk.h"

struct vhost_request {
    union {
        struct vmfs_io io;
        struct vmfs_flush flush;
    };
    struct vhost_queue *queue;
    struct vhost_request *next;         /* waits after it for a thread */
    uint16_t head;
    bool busy;
    bool held;
    uint32_t type;                      /* VIRTIO_BLK_T_* */
    uint64_t offset;                    /* bytes */
    uint64_t changed_bytes;             /* of the file from 'offset' on, which it may change */
    uint8_t *status;
    struct iovec *data;                 /* what is between header and status, in 'chain' */
    unsigned data_count;
    uint64_t data_bytes;
    uint64_t began_ns;
    struct vhost_chain chain;
};

/* Begins with what lies at request->head, on the LUN's thread: it ends by vhost_request_end(), or vhost_request_hold().  -EPROTO. */
int vhost_request_begin(struct vhost_request *request) BOT_CHECK_RESULT;
/* Does it on a thread that may wait. */
void vhost_request_serve(struct vhost_request *request);

/* Gives it back to the guest: VIRTIO_BLK_S_*, and how much was read into its memory. */
void vhost_request_end(struct vhost_request *request, uint8_t status, uint32_t bytes);
/* Leaves it undone for now because of 'error'. */
void vhost_request_hold(struct vhost_request *request, int error);

void vhost_pool_push(struct vhost_pool *pool, struct vhost_request *request);

#endif
