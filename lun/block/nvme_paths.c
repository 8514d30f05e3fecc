/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The controllers of an NVMe namespace and their settings, from sysfs. */
#include "lun/block/nvme_paths.h"

#include "base/scope.h"
#include "base/sysfs.h"
#include "base/text.h"
#include "lun/backend.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#define TEXT_SIZE 224 /* an NQN */

static bool
says(const char *folder, const char *name, const char *value)
{
    char text[TEXT_SIZE];
    return strcmp(sysfs_text(folder, name, text, sizeof text), value) == 0;
}

static unsigned
seconds(const char *folder, const char *name)
{
    char text[TEXT_SIZE];
    uint64_t value;
    sysfs_text(folder, name, text, sizeof text);
    return text_u64(text, &value) ? MULTIPATH_NEVER : (unsigned)value;
}

/* A path's folder is in that of its controller. */
static void
add_settings(const char *path, struct multipath_nvme *all)
{
    char host[TEXT_SIZE];
    unsigned alive = seconds(path, "../kato");
    unsigned fail = seconds(path, "../fast_io_fail_tmo");
    unsigned delay = seconds(path, "../reconnect_delay");
    unsigned loss = seconds(path, "../ctrl_loss_tmo");

    if (!*sysfs_text(path, "../hostid", host, sizeof host)) /* PCI Express, or deleted meanwhile */
        return;

    all->has_two_hosts |= all->host_id[0] && strcmp(all->host_id, host) != 0;
    text_copy(all->host_id, host);
    all->keep_alive_s = MAX_OF(all->keep_alive_s, alive ? alive : MULTIPATH_NEVER);
    all->fail_s = MAX_OF(all->fail_s, fail);
    all->reconnect_s = MIN_OF(all->reconnect_s, delay);
    all->gives_up |= loss != MULTIPATH_NEVER;
}

/* An inaccessible path is the standby controller's, not a fault. */
static void
add_path(const char *path, struct multipath *map)
{
    bool has_failed = !says(path, "../state", "live") || says(path, "ana_state", "persistent-loss");
    bool waits = says(path, "ana_state", "inaccessible") || says(path, "ana_state", "change");

    add_settings(path, &map->nvme);
    map->nvme.is_accessible |= !has_failed && !waits;

    if (map->path_count == MULTIPATH_PATHS_MAX)
        return;
    text_copy(map->nvme.names[map->path_count], basename(path));
    map->failed[map->path_count++] = has_failed;
    map->failed_count += has_failed;
}

int
nvme_paths_read_at(const char *folder, struct multipath *ret_map)
{
    struct multipath map = { .is_nvme = true, .nvme.reconnect_s = MULTIPATH_NEVER };
    char disk[PATH_MAX];
    char pattern[2 * PATH_MAX];
    glob_t paths = { 0 };

    if (!*sysfs_text(folder, "nsid", pattern, sizeof pattern) || !realpath(folder, disk))
        return -ENOTBLK;
    text_copy(map.name, basename(disk));
    sysfs_text(disk, "../subsysnqn", map.nvme.subsystem, sizeof map.nvme.subsystem);

    /* The paths of nvme0n2 are nvme0c0n2, nvme0c1n2 and so on. */
    snprintf(pattern, sizeof pattern, "%s/../nvme*/nvme*c*%s", disk, strrchr(disk, 'n'));
    if (!says(disk, "../transport", ""))
        add_path(disk, &map);
    else if (glob(pattern, 0, NULL, &paths) == 0)
        for (size_t i = 0; i < paths.gl_pathc; i++)
            add_path(paths.gl_pathv[i], &map);
    globfree(&paths);

    *ret_map = map;
    return 0;
}

int
nvme_paths_read(dev_t device, struct multipath *ret_map)
{
    char folder[64];
    snprintf(folder, sizeof folder, "/sys/dev/block/%u:%u", major(device), minor(device));
    return nvme_paths_read_at(folder, ret_map);
}

bool
nvme_paths_are_unsafe(const struct multipath *map, char *why, size_t why_size)
{
    const struct multipath_nvme *all = &map->nvme;
    const char *fault = NULL;

    if (all->has_two_hosts)
        fault = "its paths use different host IDs; create /etc/nvme/hostid, and connect them again";
    else if (all->keep_alive_s == MULTIPATH_NEVER)
        fault = "without keep-alives, a lost command could run at any later time; connect again "
                "with --keep-alive-tmo 3";
    else if (2ULL * all->keep_alive_s + all->fail_s > all->reconnect_s)
        fault = "the kernel would resend old writes after a reconnect; set fast_io_fail_tmo, and a "
                "reconnect_delay of at least that plus twice the keep-alive timeout (botella check "
                "prints the settings)";

    if (fault)
        (void)lun_why(why, why_size, 0, "namespace %s: %s", map->name, fault);
    return fault != NULL;
}
