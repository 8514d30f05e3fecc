/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Follows a live restore (guest_restore.h).  When a disk is complete, its raw node gets the file
 * in place of the NBD client, without a pause:
 *
 *      diskN -> diskN-restore (NBD)    becomes     diskN -> diskN-file
 *
 * Each step can be repeated, so a restart of botellad does no harm.
 */
#include "hypervisor/change/change_priv.h"

#include "base/log.h"
#include "base/scope.h"
#include "hypervisor/files/guest_restore.h"
#include "hypervisor/qemu/qemu_device.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>

static int
use_file(struct change *change, unsigned n, const json_t *nodes)
{
    const struct guest_disk *disk = &change->running.conf.disks[n];
    char path[CHANGE_PATH_SIZE], node[CHANGE_ID_SIZE], child[CHANGE_ID_SIZE];
    snprintf(node, sizeof node, QEMU_ID_DISK, n);
    snprintf(child, sizeof child, QEMU_ID_DISK CHANGE_FILE_NODE, n);

    int error = change_disk_path(change, &change->running.conf, n, path);
    if (!error)
        error = change_let_qemu(change, path, !disk->readonly);
    if (error)
        return error;

    CLEANUP_JSON json_t *raw = qemu_raw_node("file", node, path, change->aio, disk->readonly,
                                             disk->discard);
    CLEANUP_JSON json_t *file = qemu_node_split(raw, child, disk->readonly);
    if (!qmp_node(nodes, child).name)
        error = change_qmp(change, qmp_blockdev_add(json_incref(file)), NULL);
    if (error)
        return error;
    return change_qmp(change, qmp_blockdev_reopen(json_incref(raw)), NULL);
}

/* The process that restores the disk holds a lock on its map for as long as it lives. */
static bool
has_lost_server(const struct change *change, const struct guest_disk *disk)
{
    char path[PATH_MAX];
    guest_restore_path(change->folder, GUEST_RESTORE_MAP, disk->file, path);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0 || flock(fd, LOCK_SH | LOCK_NB))
        return false;
    return guest_restore_has(change->folder, disk); /* It may have finished just now. */
}

/* The writes since its last flush are lost, so the guest must not go on as if it had them. */
static int
crash_step(struct change *change, void *arg)
{
    struct guest *guest = change_guest(change);
    (void)arg;
    if (!guest)
        return 0;
    log_warn("guest %s: the process that restores its disk has died: ending its QEMU", guest->name);
    guest_kill(guest);
    return 0;
}

int
change_follow_restore(struct change *change)
{
    CLEANUP_JSON json_t *nodes = NULL;
    bool waits = false;

    int error = change_acquire(change);
    change->unfinished = true;
    if (!error)
        error = change_qmp(change, qmp_query_nodes(), &nodes);

    for (unsigned n = 0; !error && n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &change->running.conf.disks[n];
        char node[CHANGE_ID_SIZE];
        snprintf(node, sizeof node, QEMU_ID_DISK "-restore", n);
        if (!qmp_node(nodes, node).name)
            continue;

        if (!guest_restore_has(change->folder, disk))
            error = use_file(change, n, nodes);
        else if (has_lost_server(change, disk))
            return change_call(change, crash_step, NULL);
        else
            waits = true;
    }
    if (error || waits)
        return error;

    error = change_record_tie(change, &change->running.conf);
    change->unfinished = error != 0;
    if (error)
        return error;

    change_say(change, "summary", "its live restore is complete");
    change_applied(change, NULL);
    return 0;
}
