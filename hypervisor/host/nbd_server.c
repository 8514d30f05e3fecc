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
        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0)
            return false;
        at += got;
        size -= (size_t)got;
    }
    return true;
}

static bool
transmit(int fd, const void *from, size_t size)
{
    for (const char *at = from; size > 0;) {
        ssize_t sent = send(fd, at, size, MSG_NOSIGNAL);
        if (sent < 0 && errno == EINTR)
            continue;
        if (sent < 0)
            return false;
        at += sent;
        size -= (size_t)sent;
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
    } head = {
        .magic = htobe64(MAGIC_OPTION_REPLY),
        .option = htobe32(option),
        .type = htobe32(type),
        .length = htobe32((uint32_t)size),
    };

    if (!transmit(fd, &head, sizeof head))
        return false;
    return transmit(fd, data, size);
}

/* Receives the next option, and drops its data. */
static bool
receive_option(int fd, uint32_t *ret_option)
{
    struct {
        uint64_t magic;
        uint32_t option, length;
    } head;
    if (!receive(fd, &head, sizeof head))
        return false;

    char data[OPTION_BYTES_MAX];
    uint32_t length = be32toh(head.length);
    if (be64toh(head.magic) != MAGIC_OPTION || length > sizeof data)
        return false;

    *ret_option = be32toh(head.option);
    return receive(fd, data, length);
}

/* Greets, and declines all options until the client asks for the export. */
static bool
await_go(int fd)
{
    struct __attribute__((packed)) {
        uint64_t magic, style;
        uint16_t flags;
    } hello = { htobe64(MAGIC_HELLO), htobe64(MAGIC_OPTION), htobe16(HELLO_FIXED) };
    if (!transmit(fd, &hello, sizeof hello))
        return false;
    uint32_t client_flags;
    if (!receive(fd, &client_flags, sizeof client_flags))
        return false;

    uint32_t option;
    while (receive_option(fd, &option)) {
        if (option == OPTION_GO)
            return true;
        if (!reply_option(fd, option, REPLY_UNSUPPORTED, NULL, 0))
            break;
    }
    return false;
}

static bool
describe(int fd, const struct nbd_device *device)
{
    unsigned flags = HAS_FLAGS | HAS_FLUSH | HAS_FUA;
    if (device->read_only)
        flags |= HAS_READ_ONLY;
    if (device->can_trim)
        flags |= HAS_TRIM;

    struct __attribute__((packed)) {
        uint16_t type;
        uint64_t size;
        uint16_t flags;
    } export = { htobe16(INFO_EXPORT), htobe64(device->size), htobe16((uint16_t)flags) };
    if (!reply_option(fd, OPTION_GO, REPLY_INFO, &export, sizeof export))
        return false;

    struct __attribute__((packed)) {
        uint16_t type;
        uint32_t least, preferred, most;
    } sizes = {
        .type = htobe16(INFO_BLOCK_SIZE),
        .least = htobe32(device->block_bytes),
        .preferred = htobe32(4096),
        .most = htobe32(PAYLOAD_MAX),
    };
    if (!reply_option(fd, OPTION_GO, REPLY_INFO, &sizes, sizeof sizes))
        return false;

    return reply_option(fd, OPTION_GO, REPLY_ACK, NULL, 0);
}

void
nbd_server_refuse(int fd, const char *why)
{
    if (!await_go(fd))
        return;

    char rest[64];
    if (reply_option(fd, OPTION_GO, REPLY_UNAVAILABLE, why, strlen(why)))
        (void)!recv(fd, rest, sizeof rest, 0); /* its farewell */
}

/* --- requests -------------------------------------------------------------------------------- */

/* Reads a request, in host order, and the data of a write.  Returns false if the client has left,
 * or has broken the protocol. */
static bool
receive_request(int fd, struct request *request, void *buffer)
{
    if (!receive(fd, request, sizeof *request))
        return false;
    request->flags = be16toh(request->flags);
    request->type = be16toh(request->type);
    request->offset = be64toh(request->offset);
    request->length = be32toh(request->length);

    if (be32toh(request->magic) != MAGIC_REQUEST || request->type == NBD_DISCONNECT)
        return false;
    bool has_payload = request->type == NBD_READ || request->type == NBD_WRITE;
    if (has_payload && request->length > PAYLOAD_MAX)
        return false;

    if (request->type == NBD_WRITE)
        return receive(fd, buffer, request->length);
    return true;
}

/* The threads take turns to receive.  Returns false if there are no more requests. */
static bool
next_request(struct server *server, struct request *request, void *buffer)
{
    SCOPED_LOCK(&server->receiving);
    if (!server->over)
        server->over = !receive_request(server->fd, request, buffer);
    return !server->over;
}

/* NBD's error numbers are Linux's, but it knows only a few. */
static uint32_t
error_code(int error)
{
    if (error == -ENOSPC || error == -EINVAL)
        return (uint32_t)-error;
    return error ? EIO : 0;
}

/* A failure to send is left to the next receive, which finds the connection closed. */
static void
send_reply(struct server *server, const struct request *request, int error, const void *buffer)
{
    struct {
        uint32_t magic, error;
        uint64_t cookie;
    } reply = { htobe32(MAGIC_REPLY), htobe32(error_code(error)), request->cookie };

    SCOPED_LOCK(&server->sending);
    if (!transmit(server->fd, &reply, sizeof reply))
        return;
    if (!error && request->type == NBD_READ)
        transmit(server->fd, buffer, request->length);
}

static void *
work(void *arg)
{
    struct server *server = arg;
    struct request request;
    CLEANUP_FREE void *buffer = aligned_alloc(4096, PAYLOAD_MAX);

    while (buffer && next_request(server, &request, buffer)) {
        const struct nbd_io io = {
            .command = (enum nbd_command)request.type,
            .offset = request.offset,
            .length = request.length,
            .fua = request.flags & FLAG_FUA,
            .buffer = buffer,
        };
        int error = server->device->execute(server->device->arg, &io);
        send_reply(server, &request, error, buffer);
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
    if (!await_go(fd))
        return;
    if (!describe(fd, device))
        return;

    /* This thread is a worker too, so it does not matter if fewer others start. */
    pthread_t threads[WORKERS - 1];
    size_t count = 0;
    while (count < ARRAY_SIZE(threads)) {
        if (pthread_create(&threads[count], NULL, work, &server))
            break;
        count++;
    }
    work(&server);

    while (count > 0)
        pthread_join(threads[--count], NULL);
}
