/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/host/vfio.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Returns the last part of what the link 'device'/'link' points to, in 'to'; "" without a link. */
static const char *
link_name(const char *device, const char *link, char to[PATH_MAX])
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", device, link);
    ssize_t length = readlink(path, to, PATH_MAX - 1);
    to[length > 0 ? length : 0] = '\0';
    const char *slash = strrchr(to, '/');
    return slash ? slash + 1 : to;
}

int
vfio_group(const char *devices, const char *address, char *why, size_t why_size)
{
    char device[PATH_MAX / 2], target[PATH_MAX];
    snprintf(device, sizeof device, "%s/%s", devices, address);
    if (access(device, F_OK)) {
        snprintf(why, why_size, "passthrough: this host has no PCI device %s", address);
        return -ENODEV;
    }

    const char *group = link_name(device, "iommu_group", target);
    if (!*group) {
        snprintf(why, why_size, "passthrough: %s is in no IOMMU group; enable the IOMMU", address);
        return -ENODEV;
    }
    int number = (int)strtol(group, NULL, 10);

    if (strcmp(link_name(device, "driver", target), "vfio-pci") == 0)
        return number;
    snprintf(why, why_size,
             "passthrough: %s is not bound to vfio-pci; run: driverctl set-override %s vfio-pci",
             address, address);
    return -ENODEV;
}
