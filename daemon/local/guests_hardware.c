/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a guest's hardware needs to know of the cluster: its zone's hosts, and other volumes. */
#include "daemon/local/guests.h"

#include "base/log.h"
#include "daemon/inventory/zone_hardware.h"
#include "hypervisor/conf/guest_paths.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* A standby has volumes of several zones, and a guest must not reach from one into another. */
static int
check_volume(struct volumes *volumes, const struct volume *home, const char *label, char *why,
             size_t why_size)
{
    const struct volume *found = NULL;
    unsigned count = 0;
    for (const struct volume *volume = volumes_first(volumes); volume; volume = volume->next)
        if (volume->known && !volume->lost && strcmp(volume->label, label) == 0) {
            found = volume;
            count++;
        }

    if (count != 1) {
        snprintf(why, why_size, "it has a disk on volume %s, %s", label,
                 count ? "and several volumes have this label"
                       : "which is not mounted on this host");
        return -ENODEV;
    }

    if (strcmp(found->zone, home->zone) == 0)
        return 0;
    snprintf(why, why_size, "it has a disk on volume %s, which belongs to another zone", label);
    return BOT_EZONE;
}

int
guests_zone(void *context, const char *mount_point, const struct guest_conf *conf,
            struct qemu_zone *ret_zone, char *why, size_t why_size)
{
    struct agent *agent = ((struct guests *)context)->agent;
    const struct volume *home = volumes_find(agent->volumes, mount_point);

    for (unsigned n = 0; home && n < GUEST_DISKS_MAX; n++) {
        if (!conf->disks[n].volume[0])
            continue;
        int error = check_volume(agent->volumes, home, conf->disks[n].volume, why, why_size);
        if (error)
            return error;
    }

    zone_hardware_choose(agent, home ? home->zone : "", conf->hardware, ret_zone);
    return 0;
}

void
guests_disks_came(const struct volume *volume)
{
    if (guest_paths_set_volume(volume->mount_point, volume->label, volume->zone))
        log_err("volume %s cannot hold disks of other volumes' guests: no memory", volume->label);
}

/* A guest's disks are in its own zone, and other zones may use the same label. */
static void
end_if_on(void *arg, struct guest *guest)
{
    const struct volume *gone = arg;
    const struct volume *home = volumes_find(gone->volumes, guest_volume(guest));
    if (!home || strcmp(home->zone, gone->zone) == 0)
        guest_lose_disks(guest, gone->label);
}

void
guests_disks_gone(struct guests *guests, struct volume *volume)
{
    guest_paths_set_volume(volume->mount_point, NULL, "");
    guest_host_each(guests->host, end_if_on, volume);
}
