/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Taps by ioctl: TUNSETIFF on /dev/net/tun, SIOCBRADDIF and friends on any socket. */
#include "hypervisor/net/tap.h"

#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/net/rtnl.h"
#include "hypervisor/net/vlan.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/sockios.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

static int
complain(const char *what, const char *name, char *why, size_t why_size)
{
    int error = -errno;
    snprintf(why, why_size, "%s %s: %s", what, name, bot_strerror(error));
    return error;
}

/* The host shall have no address on it: what it sends there would be seen by the guest. */
static void
disable_ipv6(const char *name)
{
    char path[128];
    snprintf(path, sizeof path, "/proc/sys/net/ipv6/conf/%s/disable_ipv6", name);
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd >= 0)
        (void)!write(fd, "1", 1); /* a kernel without IPv6 has no such file */
}

unsigned
tap_link_mtu(const char *name)
{
    struct ifreq request = { 0 };
    CLEANUP_CLOSE int control = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
    return control < 0 || ioctl(control, SIOCGIFMTU, &request) ? 0 : (unsigned)request.ifr_mtu;
}

static int
join(int control, const struct tap_port *port, const char *name, char *why, size_t why_size)
{
    const char *bridge = port->bridge;
    struct ifreq request = { 0 };
    text_copy(request.ifr_name, bridge);
    if (ioctl(control, SIOCGIFMTU, &request))
        return complain("there is no bridge", bridge, why, why_size);
    text_copy(request.ifr_name, name);
    if (ioctl(control, SIOCSIFMTU, &request))
        return complain("cannot set the MTU of", name, why, why_size);
    memset(&request, 0, sizeof request);
    text_copy(request.ifr_name, bridge);
    request.ifr_ifindex = (int)if_nametoindex(name);
    if (ioctl(control, SIOCBRADDIF, &request))
        return complain("cannot join the bridge", bridge, why, why_size);
    /* While it is down, so that it never sees the default VLAN. */
    int error = port->vlan ? vlan_assign(name, port, why, why_size) : 0;
    if (error)
        return error;
    disable_ipv6(name);
    memset(&request, 0, sizeof request);
    text_copy(request.ifr_name, name);
    if (ioctl(control, SIOCGIFFLAGS, &request))
        return complain("cannot read the state of", name, why, why_size);
    request.ifr_flags |= IFF_UP;
    if (ioctl(control, SIOCSIFFLAGS, &request))
        return complain("cannot bring up", name, why, why_size);
    return 0;
}

int
tap_open(const char *bridge, struct tap *ret_tap, char *why, size_t why_size)
{
    if (!*bridge || strlen(bridge) >= IFNAMSIZ) {
        snprintf(why, why_size, "\"%.32s\" cannot be a bridge", bridge);
        return -ENODEV;
    }
    struct tap_port port = { .vlan = 0 };
    text_copy(port.bridge, bridge);
    return tap_open_port(&port, ret_tap, why, why_size);
}

int
tap_move(const char *name, const struct tap_port *port, char *why, size_t why_size)
{
    union rtnl_request request;
    CLEANUP_CLOSE int control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (control < 0)
        return complain("cannot open", "a socket", why, why_size);
    struct nlmsghdr *header = rtnl_begin_link(&request, RTM_SETLINK, 0, AF_UNSPEC, if_nametoindex(name));
    ((struct ifinfomsg *)mnl_nlmsg_get_payload(header))->ifi_change = IFF_UP;
    mnl_attr_put_u32(header, IFLA_MASTER, 0);
    errno = -rtnl_talk(header, NULL, NULL);
    return errno ? complain("cannot detach", name, why, why_size) : join(control, port, name, why, why_size);
}

/* Returns a descriptor.  The first one creates the tap, and leaves its name in 'request'. */
static int
open_queue(struct ifreq *request, char *why, size_t why_size)
{
    int fd = open("/dev/net/tun", O_RDWR | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return complain("cannot open", "/dev/net/tun", why, why_size);
    if (!ioctl(fd, TUNSETIFF, request))
        return fd;
    int error = complain("cannot create", "a tap", why, why_size);
    close(fd);
    return error;
}

int
tap_open_queues(const struct tap_port *port, unsigned queues, struct tap *ret_tap, char *why, size_t why_size)
{
    assert(queues <= TAP_QUEUES_MAX);
    CLEANUP_CLOSE int control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (control < 0)
        return complain("cannot open", "a socket", why, why_size);
    /* With a header for offloads, which virtio-net uses; QEMU asks the descriptor for it. */
    struct ifreq request = { .ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR | (queues > 1 ? IFF_MULTI_QUEUE : 0) };
    text_copy(request.ifr_name, "guest%d");
    struct tap tap = { .fd = open_queue(&request, why, why_size) };
    int error = MIN_OF(tap.fd, 0);
    while (!error && tap.more_count + 1 < queues) {
        int fd = open_queue(&request, why, why_size);
        if (fd < 0)
            error = fd;
        else
            tap.more[tap.more_count++] = fd;
    }
    text_copy(tap.name, request.ifr_name);
    if (!error && port)
        error = join(control, port, tap.name, why, why_size);
    if (error)
        tap_close(&tap);
    else
        *ret_tap = tap;
    return error;
}

int
tap_open_port(const struct tap_port *port, struct tap *ret_tap, char *why, size_t why_size)
{
    return tap_open_queues(port, 1, ret_tap, why, why_size);
}

int
tap_queue_fd(const struct tap *tap, unsigned queue)
{
    return queue ? tap->more[queue - 1] : tap->fd;
}

void
tap_close(struct tap *tap)
{
    if (tap->fd >= 0)
        close(tap->fd);
    tap->fd = -1;
    while (tap->more_count)
        close(tap->more[--tap->more_count]);
}
