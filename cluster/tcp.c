/* SPDX-License-Identifier: GPL-2.0-or-later */
/* TCP sockets as the channel wants them. */
#include "cluster/tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

#define GONE_MS    5000     /* unacknowledged data for that long ends a connection */
#define IDLE_S     2        /* an idle connection is probed after this */
#define PROBE_S    1
#define PROBES     3
#define BACKLOG    64

socklen_t
tcp_address(const char *address, uint16_t port, struct sockaddr_storage *to)
{
    struct sockaddr_in *v4 = (struct sockaddr_in *)to;
    struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)to;
    memset(to, 0, sizeof *to);
    if (!*address || inet_pton(AF_INET6, address, &v6->sin6_addr) == 1) {
        v6->sin6_family = AF_INET6;
        v6->sin6_port = htons(port);
        return sizeof *v6;
    }
    if (inet_pton(AF_INET, address, &v4->sin_addr) == 1) {
        v4->sin_family = AF_INET;
        v4->sin_port = htons(port);
        return sizeof *v4;
    }
    return 0;
}

/* IPv4 addresses are mapped, as a socket for both families reports them. */
static struct in6_addr
as_v6(const struct sockaddr_storage *address)
{
    struct in6_addr v6 = { .s6_addr = { [10] = 0xff, 0xff } };
    if (address->ss_family == AF_INET6)
        return ((const struct sockaddr_in6 *)address)->sin6_addr;
    memcpy(v6.s6_addr + 12, &((const struct sockaddr_in *)address)->sin_addr, 4);
    return v6;
}

bool
tcp_same_address(const struct sockaddr_storage *a, const struct sockaddr_storage *b)
{
    struct in6_addr left = as_v6(a), right = as_v6(b);
    return memcmp(&left, &right, sizeof left) == 0;
}

void
tcp_tune(int fd)
{
    static const struct { int level, name, value; } options[] = {
        { IPPROTO_TCP, TCP_NODELAY, 1 }, { SOL_SOCKET, SO_KEEPALIVE, 1 }, { IPPROTO_TCP, TCP_KEEPIDLE, IDLE_S },
        { IPPROTO_TCP, TCP_KEEPINTVL, PROBE_S }, { IPPROTO_TCP, TCP_KEEPCNT, PROBES },
        { IPPROTO_TCP, TCP_USER_TIMEOUT, GONE_MS },
    };
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++)     /* without them it is only slower to notice */
        (void)!setsockopt(fd, options[i].level, options[i].name, &options[i].value, sizeof(int));
}

int
tcp_dial(const char *address, uint16_t port, int *ret_fd)
{
    struct sockaddr_storage to;
    socklen_t size = *address ? tcp_address(address, port, &to) : 0;
    if (!size)
        return -EINVAL;
    int fd = socket(to.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    tcp_tune(fd);
    if (connect(fd, (struct sockaddr *)&to, size) && errno != EINPROGRESS) {
        int error = -errno;
        close(fd);
        return error;
    }
    *ret_fd = fd;
    return 0;
}

int
tcp_listen(const char *address, uint16_t port, int *ret_fd)
{
    struct sockaddr_storage at;
    socklen_t size = tcp_address(address, port, &at);
    if (!size)
        return -EINVAL;
    int fd = socket(at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 && errno == EAFNOSUPPORT && !*address) {     /* a host without IPv6 */
        size = tcp_address("0.0.0.0", port, &at);
        fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    }
    if (fd < 0)
        return -errno;
    int yes = 1, no = 0;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) ||
        (at.ss_family == AF_INET6 && !*address && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof no)) ||
        bind(fd, (struct sockaddr *)&at, size) || listen(fd, BACKLOG)) {
        int error = -errno;
        close(fd);
        return error;
    }
    *ret_fd = fd;
    return 0;
}
