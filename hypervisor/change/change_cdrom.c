/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella cdrom insert and eject. */
#include "hypervisor/change/change_priv.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "hypervisor/files/guest_folder.h"
#include "hypervisor/qemu/qemu_device.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define TRAY_MS 5000 /* for the guest to unlock the tray */

/* Without --drive, it is the first drive that the guest has. */
static unsigned
choose_drive(const struct change *change)
{
    const json_t *given = json_object_get(change->op.args, "drive");
    if (given)
        return (unsigned)json_integer_value(given) % GUEST_CDROMS_MAX;

    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++)
        if (change->conf.cdroms[n].present)
            return n;
    return 0;
}

/* 'node' gets the name of the block node of its medium, or "". */
static int
query_drive(struct change *change, const char *id, bool *ret_open, char node[CHANGE_ID_SIZE])
{
    CLEANUP_JSON json_t *blocks = NULL;
    int error = change_qmp(change, qmp_query_block(), &blocks);
    const struct qmp_drive drive = qmp_drive(blocks, id);
    snprintf(node, CHANGE_ID_SIZE, "%s", drive.node ? drive.node : "");
    *ret_open = drive.tray_open;
    return error;
}

static int
open_tray(struct change *change, const char *id)
{
    bool force = op_has(&change->op, "force");
    bool is_open = false;
    char node[CHANGE_ID_SIZE];
    uint64_t until_ms = clock_now_ms() + TRAY_MS;

    for (;;) {
        int error = change_qmp(change, qmp_open_tray(id, force), NULL);
        if (!error)
            error = query_drive(change, id, &is_open, node);
        if (error || is_open)
            return error;

        if (clock_now_ms() > until_ms)
            return op_fail(&change->op, -EBUSY,
                           "it has locked the drive: unmount the CD there, or use --force");
        clock_sleep_ms(CHANGE_POLL_MS);
    }
}

/* Makes 'node' the medium of drive 'n', whose device is 'id'; 'path' NULL ejects.  It opens the new
 * image first, so that a bad one leaves the drive as it is. */
static int
load_medium(struct change *change, unsigned n, const char *id, const char *path, const char *node)
{
    int error;

    if (path) {
        json_t *options = qemu_node_named(qemu_cdrom_node(n, path, change->aio), node);
        error = change_qmp(change, qmp_blockdev_add(options), NULL);
        if (error)
            return error;
    }

    error = open_tray(change, id);
    if (error)
        return error;
    error = change_qmp(change, qmp_remove_medium(id), NULL);
    if (error)
        return error;
    if (path) {
        error = change_qmp(change, qmp_insert_medium(id, node), NULL);
        if (error)
            return error;
    }
    return change_qmp(change, qmp_close_tray(id), NULL);
}

/* Changes the medium, and deletes the block node that is no longer used. */
static int
swap_medium(struct change *change, unsigned n, const char *path)
{
    char id[CHANGE_ID_SIZE], old[CHANGE_ID_SIZE], node[CHANGE_ID_SIZE];
    bool is_open;

    snprintf(id, sizeof id, "cdrom%u", n);
    int error = query_drive(change, id, &is_open, old);

    change_next_node(old[0] ? old : id, node);
    (void)change_qmp_try(change, qmp_blockdev_del(node));
    if (!error)
        error = load_medium(change, n, id, path, node);

    (void)change_qmp_try(change, qmp_blockdev_del(error ? node : old));
    return error;
}

static int
apply(struct change *change, unsigned n, const json_t *settings, const char *path)
{
    struct guest_cdrom *drive = &change->running.conf.cdroms[n];
    bool has_drive = change->live && drive->present;

    int error = has_drive ? swap_medium(change, n, path) : 0;
    if (!error && has_drive) {
        if (path)
            *drive = change->conf.cdroms[n];
        drive->media = path ? GUEST_MEDIA_INSERTED : GUEST_MEDIA_EJECTED;
        error = change_keep(change);
    }

    if (!error)
        error = change_write(change, settings);

    change_applied(change, has_drive || !path ? NULL : "a CD drive cannot be hot-plugged");
    change_say(change, "device", "cdrom.%u", n);
    return error;
}

/* A bare name that is not in the guest's folder means an image of the ISO library, which is looked
 * for on the guest's volume first. */
static const char *
find_image(const struct change *change, const char *file, char to[GUEST_FOLDER_PATH_SIZE])
{
    if (strchr(file, '/') || !guest_folder_lacks(change->folder, file))
        return file;

    snprintf(to, GUEST_FOLDER_PATH_SIZE, "%s/iso/%s", change->volume, file);
    const struct volume_ref *home = change_home(change);
    volume_refs_foreach(change->op.volumes, volume)
        if (access(to, F_OK) && home && strcmp(home->zone, volume->zone) == 0)
            snprintf(to, GUEST_FOLDER_PATH_SIZE, "%s/iso/%s", volume->mount_point, file);
    return access(to, F_OK) ? file : to;
}

int
change_cdrom_insert(struct change *change)
{
    char found[GUEST_FOLDER_PATH_SIZE], path[GUEST_FOLDER_PATH_SIZE];
    CLEANUP_JSON json_t *settings = json_object();
    struct stat st;

    int error = change_open(change);
    if (error)
        return error;

    /* In guest.conf, an empty name would leave the drive empty. */
    const char *image = json_str(change->op.args, "file");
    if (!*image)
        return op_fail(&change->op, -ENOENT, "there is no image with an empty name");

    unsigned n = choose_drive(change);
    const char *file = find_image(change, image, found);
    change_setting(settings, "cdrom", n, "file", file);
    change_setting(settings, "cdrom", n, "media", NULL);
    error = change_plan(change, settings, NULL);
    if (error)
        return error;
    error = change_check_policy(change, &change->conf);
    if (error)
        return error;

    if (stat(guest_folder_path(change->folder, file, path), &st))
        return change_fail_errno(change, path);
    if (!S_ISREG(st.st_mode))
        return op_fail(&change->op, -EINVAL, "%s is not a regular file", path);
    if (change->live && *file != '/') {
        error = change_let_qemu(change, path, false);
        if (error)
            return error;
    }

    change_say(change, "path", "%s", path);
    change_say(change, "summary", "inserted %s into cdrom.%u", path, n);
    return apply(change, n, settings, path);
}

int
change_cdrom_eject(struct change *change)
{
    CLEANUP_JSON json_t *settings = json_object();
    int error = change_open(change);
    if (error)
        return error;

    unsigned n = choose_drive(change);
    if (change->conf.cdroms[n].present)
        change_setting(settings, "cdrom", n, "media", "ejected");
    else if (!change->live || !change->running.conf.cdroms[n].present)
        return op_fail(&change->op, -ENOENT, "it has no cdrom.%u", n);

    change_say(change, "summary", "ejected cdrom.%u", n);
    return apply(change, n, settings, NULL);
}
