/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/net/island.h"

#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_drill.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

/* A kernel without IPv6 has no such options, and needs none. */
static int
set_option(const char *bridge, const char *family, const char *option, const char *value)
{
    char path[128];
    snprintf(path, sizeof path, "/proc/sys/net/%s/conf/%s/%s", family, bridge, option);
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT && strcmp(family, "ipv6") == 0 ? 0 : -errno;
    return write(fd, value, strlen(value)) < 0 ? -errno : 0;
}

static int
set_flags(int control, const char *bridge, short flags)
{
    struct ifreq request = { .ifr_flags = flags };
    text_copy(request.ifr_name, bridge);
    return ioctl(control, SIOCSIFFLAGS, &request) ? -errno : 0;
}

/* Without an address on the bridge, rp_filter drops whatever a guest sends to the host. */
static int
isolate(int control, const char *bridge)
{
    int error = set_option(bridge, "ipv6", "disable_ipv6", "1");
    if (error)
        return error;
    error = set_option(bridge, "ipv4", "forwarding", "0");
    if (error)
        return error;
    error = set_option(bridge, "ipv4", "rp_filter", "1");
    if (error)
        return error;
    return set_flags(control, bridge, IFF_UP | IFF_NOARP);
}

int
island_create(const char *bridge)
{
    CLEANUP_CLOSE int control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (control < 0)
        return -errno;
    if (ioctl(control, SIOCBRADDBR, bridge))
        return -errno;

    int error = isolate(control, bridge);
    if (error)
        island_remove(bridge);
    return error;
}

void
island_remove(const char *bridge)
{
    CLEANUP_CLOSE int control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (control < 0)
        return;
    if (set_flags(control, bridge, 0))
        return; /* There is no such bridge, or it cannot be taken down. */

    if (ioctl(control, SIOCBRDELBR, bridge))
        log_warn("bridge %s cannot be removed: %m", bridge);
}

void
island_remove_all(const char *id)
{
    struct if_nameindex *links = if_nameindex();
    if (!links)
        return;

    for (const struct if_nameindex *link = links; link->if_name; link++)
        if (guest_is_island(link->if_name, id))
            island_remove(link->if_name);
    if_freenameindex(links);
}
