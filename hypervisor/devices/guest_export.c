/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/devices/guest_export.h"

#include "base/crc32c.h"
#include "hypervisor/conf/guest_paths.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

const char *
guest_export_link(const struct guest *guest, unsigned n, char *to, size_t size)
{
    snprintf(to, size, "%s/disks/%s.%u.sock", guest->host->run_directory, guest->name, n);
    return to;
}

/* A guest that an older release has started has its socket in the place of the link. */
const char *
guest_export_socket(const struct guest *guest, unsigned n, char to[GUEST_PATH_SIZE])
{
    char link[GUEST_PATH_SIZE];
    ssize_t length = readlink(guest_export_link(guest, n, link, sizeof link), to,
                              GUEST_PATH_SIZE - 1);
    if (length < 0)
        return guest_export_link(guest, n, to, GUEST_PATH_SIZE);
    to[length] = '\0';
    return to;
}

/* Splits the path of a disk on another volume into mount point and '*ret_inside'. */
static int
find_foreign(const struct guest_conf *conf, unsigned n, char path[GUEST_DISK_PATH_SIZE],
             const char **ret_inside)
{
    int error = guest_disk_path("", conf, n, path, GUEST_DISK_PATH_SIZE);
    if (error)
        return error;

    size_t inside = strlen("/" GUEST_DISKS_FOLDER "//") + strlen(conf->uuid) +
                    strlen(conf->disks[n].file);
    char *slash = path + strlen(path) - inside;
    *slash = '\0';
    *ret_inside = slash + 1;
    return 0;
}

/* Writes the mount point of the volume of disk 'n'.  '*ret_inside' is the disk's path within that
 * volume, or NULL if the disk is in the guest's folder. */
static int
find(const struct guest *guest, const struct guest_conf *conf, unsigned n,
     char volume[GUEST_DISK_PATH_SIZE], const char **ret_inside)
{
    *ret_inside = NULL;
    snprintf(volume, GUEST_DISK_PATH_SIZE, "%s", guest->volume);
    return conf->disks[n].volume[0] ? find_foreign(conf, n, volume, ret_inside) : 0;
}

int
guest_export_volume(const struct guest *guest, const struct guest_conf *conf, unsigned n,
                    char to[GUEST_PATH_SIZE])
{
    char volume[GUEST_DISK_PATH_SIZE];
    const char *inside;
    int error = find(guest, conf, n, volume, &inside);
    snprintf(to, GUEST_PATH_SIZE, "%.*s", GUEST_PATH_SIZE - 1, volume);
    return error;
}

static int
make_link(const struct guest *guest, unsigned n, const char *volume, char socket[GUEST_PATH_SIZE])
{
    char link[GUEST_PATH_SIZE];
    snprintf(link, sizeof link, "%s/disks", guest->host->run_directory);
    if (mkdir(link, 0711) && errno != EEXIST)
        return -errno;

    snprintf(socket, GUEST_PATH_SIZE, "%s/disks/%s.%u.%04x", guest->host->run_directory,
             guest->name, n, crc32c(volume, strlen(volume)) & 0xffff);
    (void)unlink(guest_export_link(guest, n, link, sizeof link));
    return symlink(socket, link) ? -errno : 0;
}

/* Whether every user may pass through the folders above 'socket'.  QEMU connects as its own user,
 * and would keep trying. */
static bool
anyone_reaches(const char *socket)
{
    char path[GUEST_PATH_SIZE];
    struct stat status;
    snprintf(path, sizeof path, "%s", socket);
    for (char *slash = strrchr(path, '/'); slash && slash != path; slash = strrchr(path, '/')) {
        *slash = '\0';
        if (stat(path, &status) || !(status.st_mode & S_IXOTH))
            return false;
    }
    return true;
}

int
guest_export_serve(const struct guest *guest, const struct guest_conf *conf, unsigned n,
                   run_record_done *done, void *arg)
{
    const struct guest_host_config *config = &guest->host->config;
    const struct guest_disk *disk = &conf->disks[n];
    char volume[GUEST_DISK_PATH_SIZE], socket[GUEST_PATH_SIZE];
    struct run_record_disk what = {
        .file = disk->file,
        .socket = socket,
        .serial = disk->serial,
        .user = guest->uid,
        .read_only = disk->readonly,
        .discard = disk->discard,
        .tell_errors = disk->on_error == GUEST_ON_ERROR_REPORT,
    };

    int error = find(guest, conf, n, volume, &what.path);
    if (error)
        return error;
    error = make_link(guest, n, volume, socket);
    if (error)
        return error;
    if (disk->backend == GUEST_BACKEND_AUTO && what.user && !anyone_reaches(socket))
        return -EACCES;

    config->record->serve(config->record_context, volume, guest->name, &what, done, arg);
    return 0;
}
