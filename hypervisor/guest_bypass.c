/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Disks with backend = kernel: QEMU gets a disk of the kernel that leads past the mount (lun/block/bypass.h).
 *
 *      loop      mount.botella is asked whether the file can have one, and by which name it would know it
 *      volume    its thread opens the file and makes the disk
 *      loop      ... the next disk, and when there is none the launch goes on; QEMU gets the descriptors
 *
 * What stands in the way is no reason not to start the guest: QEMU opens the file then, as it does with a guest that comes from another
 * host, which still writes to it.
 */
#include "hypervisor/guest_priv.h"

#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

struct making {
    struct launch_ticket ticket;
    char path[GUEST_PATH_SIZE * 2 + GUEST_NAME_SIZE + 8];
    unsigned disk;
    char id[BYPASS_ID_SIZE];
    unsigned block_bytes;
    struct bypass bypass;
    int error;
};

static void make_next(struct guest *guest, unsigned from);

void
guest_bypass_close(struct guest *guest)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        bypass_close(&guest->bypasses[n]);
}

bool
guest_has_bypass(const struct guest *guest)
{
    for (unsigned n = 0; guest->resolved && n < GUEST_DISKS_MAX; n++)
        if (guest->resolved->conf.disks[n].present && guest->resolved->conf.disks[n].backend == GUEST_BACKEND_KERNEL)
            return true;
    return false;
}

static void
go_on(const struct making *making, struct guest *guest, const char *why)
{
    if (why)
        log_note("guest %s: disk.%u goes through the mount: %s", guest->name, making->disk, why);
    make_next(guest, making->disk + 1);
    launch_done(guest, 0);
}

/* --- on the volume's thread ------------------------------------------------------------------------------------------------ */

static void
make(void *arg)
{
    struct making *making = arg;
    CLEANUP_CLOSE int file = open(making->path, O_RDWR | O_CLOEXEC);
    making->error = file < 0 ? -errno : bypass_make(making->id, file, making->block_bytes, &making->bypass);
}

/* --- on the loop -------------------------------------------------------------------------------------------------------------- */

static void
drop(void *arg)
{
    struct making *making = arg;
    bypass_close(&making->bypass);
    free(making);
}

static void
made(void *arg, int error)
{
    struct making *making = arg;
    struct guest *guest = launch_guest(&making->ticket);
    if (!guest)
        return;
    error = error ? error : making->error;
    if (!error) {
        guest->bypasses[making->disk] = making->bypass;
        making->bypass = (struct bypass)BYPASS_NONE;
    }
    go_on(making, guest, error ? bot_strerror(error) : NULL);
}

static void
asked(void *arg, const char *id, unsigned block_bytes, const char *why)
{
    struct making *making = arg;
    struct guest *guest = launch_guest(&making->ticket);
    int error = -ECANCELED;
    if (guest && id) {
        text_copy(making->id, id);
        making->block_bytes = block_bytes;
        error = guest_host_work(guest->host, guest->volume, make, made, drop, making);
        if (!error)
            return;
        why = bot_strerror(error);
    }
    if (guest)
        go_on(making, guest, why);
    free(making);
}

/* Asks for the next disk from number 'from' on. */
static void
make_next(struct guest *guest, unsigned from)
{
    const struct guest_conf *conf = launch_conf(guest);
    const struct guest_host_config *config = &guest->host->config;
    while (from < GUEST_DISKS_MAX && (!conf->disks[from].present || conf->disks[from].backend != GUEST_BACKEND_KERNEL))
        from++;
    struct making *making = from < GUEST_DISKS_MAX ? calloc(1, sizeof *making) : NULL;
    if (!making)
        return;
    *making = (struct making){ .ticket = launch_wait(guest), .disk = from, .bypass = BYPASS_NONE };
    snprintf(making->path, sizeof making->path, "%s/%s", guest->directory, conf->disks[from].file);
    config->record->bypass(config->record_context, guest->volume, guest->name, conf->disks[from].file, asked, making);
}

int
launch_bypass_disks(struct guest *guest)
{
    make_next(guest, 0);
    return 0;
}
