/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The transport of a connection without TLS. */
#include "base/rpc_private.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

static ssize_t
plain_read(void *transport, void *to, size_t size)
{
    ssize_t n = recv(*(int *)transport, to, size, 0);
    return n < 0 ? -errno : n;
}

static ssize_t
plain_write(void *transport, const void *from, size_t size)
{
    ssize_t n = send(*(int *)transport, from, size, MSG_NOSIGNAL);
    return n < 0 ? -errno : n;
}

static void
plain_close(void *transport)
{
    close(*(int *)transport);
}

const struct rpc_transport_ops rpc_socket_ops = { .read = plain_read,
                                                  .write = plain_write,
                                                  .close = plain_close };

int
rpc_socket_groups(int fd, gid_t **ret_groups)
{
    socklen_t size = 0;
    if (getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, NULL, &size) && errno != ERANGE)
        return -errno;
    gid_t *groups = malloc(size + sizeof *groups);
    if (!groups)
        return -ENOMEM;
    if (getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, groups, &size)) {
        int error = -errno;
        free(groups);
        return error;
    }
    *ret_groups = groups;
    return (int)(size / sizeof *groups);
}
