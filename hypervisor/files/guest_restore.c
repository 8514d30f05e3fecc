/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/guest_restore.h"

#include "hypervisor/conf/guest_paths.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

_Static_assert(GUEST_DISKS_MAX <= 64, "a bit for each disk");

const char *
guest_restore_path(const char *folder, const char *prefix, const char *file, char to[PATH_MAX])
{
    snprintf(to, PATH_MAX, "%s/%s%s", folder, prefix, file);
    return to;
}

bool
guest_restore_has(const char *folder, const struct guest_disk *disk)
{
    char path[PATH_MAX];
    return guest_disk_is_local(disk) &&
           access(guest_restore_path(folder, GUEST_RESTORE_DATA, disk->file, path), F_OK) == 0;
}

uint64_t
guest_restore_disks(const char *folder, const struct guest_conf *conf)
{
    uint64_t disks = 0;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        disks |= (uint64_t)guest_restore_has(folder, &conf->disks[n]) << n;
    return disks;
}
