/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which disk, or which paths, stand behind the name of a block device.
 *
 *      /dev/sdb                    itself, if it is a SCSI disk and no path of a multipath device
 *      /dev/mapper/mpatha          the devices beneath it, from its table in the kernel (libdevmapper)
 *      partition, dm-linear, ...   refused: compare-and-write would hit another place of the disk than writes do
 *      /dev/nvme0n1                itself, whichever controllers lead to it
 *      loop, virtio                refused: no reservations
 */
#include "lun/block/block.h"

#include "base/scope.h"
#include "base/sysfs.h"
#include "lun/backend.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

/* --- sysfs ------------------------------------------------------------------------------------------------------------- */

static void
sys_path(char *to, size_t size, dev_t device, const char *name)
{
    snprintf(to, size, "/sys/dev/block/%u:%u/%s", major(device), minor(device), name);
}

static bool
sys_has(dev_t device, const char *name)
{
    char path[128];
    sys_path(path, sizeof path, device, name);
    return access(path, F_OK) == 0;
}

bool
block_find_is_running(dev_t device)
{
    char path[128], state[32];
    sys_path(path, sizeof path, device, "device");
    sysfs_text(path, "state", state, sizeof state);
    return strcmp(state, "running") == 0;
}

bool
block_find_has_fua(dev_t device)
{
    char path[128], fua[8];
    sys_path(path, sizeof path, device, "queue");
    sysfs_text(path, "fua", fua, sizeof fua);
    return strcmp(fua, "1") == 0;
}

/* The node of 'device' below /dev. */
static int
find_node(dev_t device, char *to, size_t size)
{
    char path[128], line[128], name[48] = "";
    sys_path(path, sizeof path, device, "uevent");
    FILE *file = fopen(path, "re");
    if (!file)
        return -ENODEV;
    while (fgets(line, sizeof line, file))
        if (sscanf(line, "DEVNAME=%47s", name) == 1)
            break;
    fclose(file);
    struct stat st;
    snprintf(to, size, "/dev/%s", name);
    if (name[0] == '\0' || stat(to, &st) < 0)
        return -ENODEV;
    return S_ISBLK(st.st_mode) && st.st_rdev == device ? 0 : -ENODEV;
}

/* The multipath device that uses 'device' as a path; false: none. */
static bool
find_map_above(dev_t device, char *to, size_t size)
{
    char path[512];
    sys_path(path, sizeof path, device, "holders");
    DIR *holders = opendir(path);
    bool found = false;
    for (struct dirent *entry; holders && !found && (entry = readdir(holders));) {
        char uuid[160];
        snprintf(path, sizeof path, "/sys/block/%s/dm", entry->d_name);
        sysfs_text(path, "uuid", uuid, sizeof uuid);
        found = strncmp(uuid, "mpath-", strlen("mpath-")) == 0;
        if (found)
            sysfs_text(path, "name", to, size);
    }
    if (holders)
        closedir(holders);
    return found;
}

/* --- the device mapper ------------------------------------------------------------------------------------------------- */

static int
find_paths(const char *node, struct block_paths *paths, char *why, size_t why_size)
{
    struct multipath map;
    int error = multipath_read(node, &map, why, why_size);
    if (error < 0)
        return error;
    paths->multipath = true;
    for (unsigned i = 0; i < map.path_count; i++) {
        if (sys_has(map.paths[i], "nsid"))
            return lun_why(why, why_size, BOT_EREFUSED, "%s is dm-multipath over NVMe: use native multipath (nvme_core.multipath=Y)", node);
        if (find_node(map.paths[i], paths->nodes[paths->count], sizeof paths->nodes[0]) < 0)
            continue;       /* it is just going */
        paths->devices[paths->count++] = map.paths[i];
    }
    return paths->count ? 0 : lun_why(why, why_size, -ENODEV, "%s has no path", node);
}

/* --- all of it --------------------------------------------------------------------------------------------------------- */

static int
refuse_others(const char *node, dev_t device, char *why, size_t why_size)
{
    if (sys_has(device, "partition"))
        return lun_why(why, why_size, BOT_EREFUSED, "%s is a partition: use the whole disk", node);
    if (sys_has(device, "loop"))
        return lun_why(why, why_size, -EOPNOTSUPP, "%s is a loop device, which knows no reservations: use the file behind it", node);
    return lun_why(why, why_size, -EOPNOTSUPP, "%s is no SCSI disk or NVMe namespace: it knows neither compare-and-write nor reservations", node);
}

/* The kernel has a folder scsi_disk for a disk that it drives by SCSI commands. */
static int
find_disk(const char *node, dev_t device, bool any, struct block_paths *paths, char *why, size_t why_size)
{
    char map[160];
    paths->nvme = sys_has(device, "nsid");
    if (sys_has(device, "partition") || !(paths->nvme || sys_has(device, "device/scsi_disk")))
        return refuse_others(node, device, why, why_size);
    if (!any && find_map_above(device, map, sizeof map))
        return lun_why(why, why_size, BOT_EREFUSED, "%s is a path of the multipath device %s: use /dev/mapper/%s", node, map, map);
    paths->count = 1;
    paths->devices[0] = device;
    return find_node(device, paths->nodes[0], sizeof paths->nodes[0]);
}

int
block_find(const char *node, bool any, struct block_paths *ret_paths, char *why, size_t why_size)
{
    struct block_paths paths = { 0 };
    struct stat st;
    if (stat(node, &st) < 0)
        return lun_why(why, why_size, -errno, "%s: %s", node, strerror(errno));
    if (!S_ISBLK(st.st_mode))
        return lun_why(why, why_size, -EINVAL, "%s is no block device", node);
    int error = sys_has(st.st_rdev, "dm") ? find_paths(node, &paths, why, why_size)
                                          : find_disk(node, st.st_rdev, any, &paths, why, why_size);
    if (error == 0)
        *ret_paths = paths;
    return error;
}
