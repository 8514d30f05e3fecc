/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/guest_paths.h"

#include "base/text.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct mounted {
    struct mounted *next;
    char label[GUEST_NAME_SIZE], zone[GUEST_NAME_SIZE], mountpoint[GUEST_PATH_SIZE];
};

/* Mounts are a property of the process, and every thread that opens a disk needs them. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct mounted *mounts;

int
guest_paths_set_volume(const char *mountpoint, const char *label, const char *zone)
{
    struct mounted *added = label ? calloc(1, sizeof *added) : NULL;
    if (label && !added)
        return -ENOMEM;

    pthread_mutex_lock(&mutex);
    struct mounted **link = &mounts;
    while (*link && strcmp((*link)->mountpoint, mountpoint) != 0)
        link = &(*link)->next;
    struct mounted *old = *link;
    if (old)
        *link = old->next;

    if (added) {
        text_copy(added->label, label);
        text_copy(added->zone, zone);
        text_copy(added->mountpoint, mountpoint);
        added->next = mounts;
        mounts = added;
    }
    pthread_mutex_unlock(&mutex);

    free(old);
    return 0;
}

const char *
guest_paths_zone(const char *mountpoint, char to[GUEST_NAME_SIZE])
{
    *to = '\0';
    pthread_mutex_lock(&mutex);
    for (const struct mounted *mount = mounts; mount; mount = mount->next)
        if (strcmp(mount->mountpoint, mountpoint) == 0)
            memcpy(to, mount->zone, GUEST_NAME_SIZE);
    pthread_mutex_unlock(&mutex);
    return to;
}

/* Whether 'target' belongs to a zone other than that of the volume that holds 'folder'.  The
 * caller holds the mutex. */
static bool
is_of_other_zone(const struct mounted *target, const char *folder)
{
    const struct mounted *home = NULL;
    for (const struct mounted *mount = mounts; mount; mount = mount->next) {
        size_t length = strlen(mount->mountpoint);
        bool holds_folder = strncmp(folder, mount->mountpoint, length) == 0 &&
                            folder[length] == '/';
        if (holds_folder && (!home || length > strlen(home->mountpoint)))
            home = mount;
    }
    return home && target->zone[0] && strcmp(home->zone, target->zone) != 0;
}

/* Returns the length of the path, -ENODEV or BOT_EZONE. */
static int
foreign_path(const char *folder, const struct guest_conf *conf, const struct guest_disk *disk,
             char *to, size_t size)
{
    char uuid[sizeof conf->uuid];
    text_copy(uuid, conf->uuid);
    text_lower(uuid);

    int length = -ENODEV;
    pthread_mutex_lock(&mutex);
    for (const struct mounted *mount = mounts; mount && length < 0; mount = mount->next) {
        if (strcmp(mount->label, disk->volume) != 0)
            continue;
        if (is_of_other_zone(mount, folder))
            length = BOT_EZONE;
        else
            length = snprintf(to, size, "%s/" GUEST_DISKS_FOLDER "/%s/%s", mount->mountpoint, uuid,
                              disk->file);
    }
    pthread_mutex_unlock(&mutex);
    return length;
}

int
guest_disk_path(const char *folder, const struct guest_conf *conf, unsigned n, char *to,
                size_t size)
{
    const struct guest_disk *disk = &conf->disks[n];
    int length;
    if (disk->lun[0])
        length = -ENOTBLK;
    else if (disk->volume[0])
        length = foreign_path(folder, conf, disk, to, size);
    else
        length = snprintf(to, size, "%s/%s", folder, disk->file);
    if (length >= 0 && (size_t)length < size)
        return 0;

    *to = '\0';
    return length < 0 ? length : -ENAMETOOLONG;
}

bool
guest_disk_is_local(const struct guest_disk *disk)
{
    return disk->present && !disk->lun[0] && !disk->volume[0];
}

const char *
guest_conf_foreign_disk(const struct guest_conf *conf, char *why, size_t why_size)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        if (!disk->present || guest_disk_is_local(disk))
            continue;
        if (disk->lun[0])
            snprintf(why, why_size, "disk.%u is a raw LUN", n);
        else
            snprintf(why, why_size, "disk.%u is on another volume (%s)", n, disk->volume);
        return why;
    }
    return NULL;
}

const char *
guest_conf_raw_lun(const struct guest_conf *conf, char *why, size_t why_size)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        if (conf->disks[n].present && conf->disks[n].lun[0]) {
            snprintf(why, why_size, "disk.%u is a raw LUN", n);
            return why;
        }
    }
    return NULL;
}
