/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The numbers are those of the NBD project's proto.md.  The client is not trusted. */
#include "hypervisor/host/nbd_server.h"

#include "base/scope.h"

#include <endian.h>
#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <sys/socket.h>

#define WORKERS 32 /* requests in flight */
#define PAYLOAD_MAX (1U << 20)
#define OPTION_BYTES_MAX 4096

#define MAGIC_HELLO 0x4e42444d41474943ULL
#define MAGIC_OPTION 0x49484156454f5054ULL
#define MAGIC_OPTION_REPLY 0x3e889045565a9ULL
#define MAGIC_REQUEST 0x25609513U
#define MAGIC_REPLY 0x67446698U
#define REPLY_ACK 1U
#define REPLY_INFO 3U
#define REPLY_UNSUPPORTED 0x80000001U
#define REPLY_UNAVAILABLE 0x80000006U

enum { HELLO_FIXED = 1, OPTION_GO = 7, INFO_EXPORT = 0, INFO_BLOCK_SIZE = 3 };
enum { HAS_FLAGS = 1, HAS_READ_ONLY = 2, HAS_FLUSH = 4, HAS_FUA = 8, HAS_TRIM = 32 };
enum { FLAG_FUA = 1 };

struct __attribute__((packed)) request {
    uint32_t magic;
    uint16_t flags, type;
    uint64_t cookie, offset;
    uint32_t length;
};

struct server {
    int fd;
    const struct nbd_device *device;
    pthread_mutex_t receiving, sending;
    bool over; /* under 'receiving' */
};

static bool
receive(int fd, void *to, size_t size)
{
    for (char *at = to; size > 0;) {
        ssize_t got = recv(fd, at, size, MSG_WAITALL);
        if (got == 0 || (got < 0 && errno != EINTR))
            return false;
        at += MAX_OF(got, (ssize_t)0);
        size -= (size_t)MAX_OF(got, (ssize_t)0);
    }
    return true;
}

static bool
transmit(int fd, const void *from, size_t size)
{
    for (const char *at = from; size > 0;) {
        ssize_t sent = send(fd, at, size, MSG_NOSIGNAL);
        if (sent < 0 && errno != EINTR)
            return false;
        at += MAX_OF(sent, (ssize_t)0);
        size -= (size_t)MAX_OF(sent, (ssize_t)0);
    }
    return true;
}

/* --- handshake ------------------------------------------------------------------------------- */

static bool
reply_option(int fd, uint32_t option, uint32_t type, const void *data, size_t size)
{
    struct __attribute__((packed)) {
        uint64_t magic;
        uint32_t option, type, length;
    } head = { htobe64(MAGIC_OPTION_REPLY), htobe32(option), htobe32(type),
               htobe32((uint32_t)size) };
    return transmit(fd, &head, sizeof head) && transmit(fd, data, size);
}

/* Greets, and declines all options until the client asks for the export. */
static bool
await_go(int fd)
{
    struct __attribute__((packed)) {
        uint64_t magic, style;
        uint16_t flags;
    } hello = { htobe64(MAGIC_HELLO), htobe64(MAGIC_OPTION), htobe16(HELLO_FIXED) };
    struct {
        uint64_t magic;
        uint32_t option, length;
    } head;
    char data[OPTION_BYTES_MAX];
    if (!transmit(fd, &hello, sizeof hello) || !receive(fd, data, sizeof(uint32_t)))
        return false;
    while (receive(fd, &head, sizeof head) && be64toh(head.magic) == MAGIC_OPTION &&
           be32toh(head.length) <= sizeof data && receive(fd, data, be32toh(head.length))) {
        if (be32toh(head.option) == OPTION_GO)
            return true;
        if (!reply_option(fd, be32toh(head.option), REPLY_UNSUPPORTED, NULL, 0))
            break;
    }
    return false;
}

static bool
describe(int fd, const struct nbd_device *device)
{
    unsigned flags = HAS_FLAGS | HAS_FLUSH | HAS_FUA | (device->read_only ? HAS_READ_ONLY : 0) |
                     (device->can_trim ? HAS_TRIM : 0);
    struct __attribute__((packed)) {
        uint16_t type;
        uint64_t size;
        uint16_t flags;
    } export = { htobe16(INFO_EXPORT), htobe64(device->size), htobe16((uint16_t)flags) };
    struct __attribute__((packed)) {
        uint16_t type;
        uint32_t least, preferred, most;
    } sizes = { htobe16(INFO_BLOCK_SIZE), htobe32(device->block_bytes), htobe32(4096),
                htobe32(PAYLOAD_MAX) };
    return reply_option(fd, OPTION_GO, REPLY_INFO, &export, sizeof export) &&
           reply_option(fd, OPTION_GO, REPLY_INFO, &sizes, sizeof sizes) &&
           reply_option(fd, OPTION_GO, REPLY_ACK, NULL, 0);
}

void
nbd_server_refuse(int fd, const char *why)
{
    char rest[64];
    if (await_go(fd) && reply_option(fd, OPTION_GO, REPLY_UNAVAILABLE, why, strlen(why)))
        (void)!recv(fd, rest, sizeof rest, 0); /* its farewell */
}

/* --- requests -------------------------------------------------------------------------------- */

/* Reads the next request, in host order, and the data of a write; false: there are no more. */
static bool
next_request(struct server *server, struct request *request, void *buffer)
{
    pthread_mutex_lock(&server->receiving);
    bool good = !server->over && receive(server->fd, request, sizeof *request);
    if (good) {
        request->flags = be16toh(request->flags);
        request->type = be16toh(request->type);
        request->offset = be64toh(request->offset);
        request->length = be32toh(request->length);
        good = be32toh(request->magic) == MAGIC_REQUEST && request->type != NBD_DISCONNECT &&
               (request->type > NBD_WRITE || request->length <= PAYLOAD_MAX) &&
               (request->type != NBD_WRITE || receive(server->fd, buffer, request->length));
    }
    server->over = !good;
    pthread_mutex_unlock(&server->receiving);
    return good;
}

static void *
work(void *arg)
{
    struct server *server = arg;
    struct request request;
    CLEANUP_FREE void *buffer = aligned_alloc(4096, PAYLOAD_MAX);
    while (buffer && next_request(server, &request, buffer)) {
        const struct nbd_io io = { (enum nbd_command)request.type, request.offset, request.length,
                                   request.flags & FLAG_FUA, buffer };
        int error = server->device->execute(server->device->arg, &io);
        /* NBD's error numbers are Linux's. */
        uint32_t code = !error ? 0 : error == -ENOSPC || error == -EINVAL ? (uint32_t)-error : EIO;
        struct {
            uint32_t magic, error;
            uint64_t cookie;
        } reply = { htobe32(MAGIC_REPLY), htobe32(code), request.cookie };
        pthread_mutex_lock(&server->sending);
        if (transmit(server->fd, &reply, sizeof reply) && !error && request.type == NBD_READ)
            transmit(server->fd, buffer, request.length);
        pthread_mutex_unlock(&server->sending);
    }
    return NULL;
}

void
nbd_server_run(int fd, const struct nbd_device *device)
{
    struct server server = { .fd = fd,
                             .device = device,
                             .receiving = PTHREAD_MUTEX_INITIALIZER,
                             .sending = PTHREAD_MUTEX_INITIALIZER };
    pthread_t threads[WORKERS - 1];
    size_t count = 0;
    if (!await_go(fd) || !describe(fd, device))
        return;
    while (count < ARRAY_SIZE(threads) && !pthread_create(&threads[count], NULL, work, &server))
        count++;
    work(&server);
    while (count > 0)
        pthread_join(threads[--count], NULL);
}
