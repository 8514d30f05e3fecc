/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Messages of the vhost-user protocol, as far as a block device needs them.  Native byte order: both ends are on one machine. */
#ifndef BOTELLA_VMFS_VHOST_VHOST_MESSAGE_H
#define BOTELLA_VMFS_VHOST_VHOST_MESSAGE_H

#include "vmfs/vhost/vhost_memory.h"

enum vhost_call {
    VHOST_GET_FEATURES = 1,
    VHOST_SET_FEATURES = 2,
    VHOST_SET_OWNER = 3,
    VHOST_RESET_OWNER = 4,
    VHOST_SET_MEM_TABLE = 5,
    VHOST_SET_LOG_BASE = 6,
    VHOST_SET_LOG_FD = 7,
    VHOST_SET_VRING_NUM = 8,
    VHOST_SET_VRING_ADDR = 9,
    VHOST_SET_VRING_BASE = 10,
    VHOST_GET_VRING_BASE = 11,
    VHOST_SET_VRING_KICK = 12,
    VHOST_SET_VRING_CALL = 13,
    VHOST_SET_VRING_ERR = 14,
    VHOST_GET_PROTOCOL_FEATURES = 15,
    VHOST_SET_PROTOCOL_FEATURES = 16,
    VHOST_GET_QUEUE_NUM = 17,
    VHOST_SET_VRING_ENABLE = 18,
    VHOST_SET_BACKEND_REQ_FD = 21,
    VHOST_GET_CONFIG = 24,
    VHOST_SET_CONFIG = 25,
    VHOST_GET_INFLIGHT_FD = 31,
    VHOST_SET_INFLIGHT_FD = 32,
};

/* Bits of GET_PROTOCOL_FEATURES. */
enum vhost_protocol {
    VHOST_PROTOCOL_MQ = 0,
    VHOST_PROTOCOL_LOG_FD = 1,
    VHOST_PROTOCOL_REPLY_ACK = 3,
    VHOST_PROTOCOL_BACKEND_REQ = 5,
    VHOST_PROTOCOL_CONFIG = 9,
    VHOST_PROTOCOL_INFLIGHT_FD = 12,
};

#define VHOST_BACKEND_CONFIG_CHANGE 2   /* from us, over the descriptor of SET_BACKEND_REQ_FD */

#define VHOST_F_PROTOCOL_FEATURES 30    /* beside the features of virtio */

#define VHOST_VERSION    1u             /* 'flags' */
#define VHOST_IS_REPLY   4u
#define VHOST_NEED_REPLY 8u

#define VHOST_FDS_MAX    8u
#define VHOST_CONFIG_MAX 256u
#define VHOST_NO_FD      0x100u         /* in the number of SET_VRING_KICK and its like */

struct vhost_header {
    uint32_t call, flags, size;
};

struct vhost_addresses {            /* where QEMU sees the parts of a ring */
    uint32_t queue, flags;
    uint64_t desc, used, avail, log;
};

union vhost_payload {
    uint64_t number;
    struct {
        uint32_t queue, number;
    } state;
    struct vhost_addresses addresses;
    struct {
        uint32_t count, padding;
        struct {
            uint64_t guest, size, user, offset;
        } regions[VHOST_REGIONS_MAX];
    } memory;
    struct {
        uint64_t size, offset;
    } log;
    struct {
        uint32_t offset, size, flags;
        uint8_t data[VHOST_CONFIG_MAX];
    } config;
    struct {
        uint64_t size, offset;
        uint16_t queues, queue_size;
    } undone;
};

struct vhost_message {
    struct vhost_header header;
    union vhost_payload payload;
    int fds[VHOST_FDS_MAX];
    unsigned fd_count;
};

/* Waits for a message; its descriptors are the caller's.  -ECONNRESET: the other end is gone; -EPROTO: it is not one. */
int vhost_receive(int fd, struct vhost_message *ret_message) BOT_CHECK_RESULT;
/* Sends 'message' as a reply, with its descriptors, which stay the caller's. */
int vhost_reply(int fd, struct vhost_message *message) BOT_CHECK_RESULT;
/* Closes the descriptors that are left in 'message'. */
void vhost_message_clear(struct vhost_message *message);

#endif
