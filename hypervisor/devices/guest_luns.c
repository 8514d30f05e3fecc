/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Starts the NBD servers of a guest's raw LUNs, and of disks that are being restored.
 *
 * The servers are not in the guest's control group: when QEMU is killed they must still remove
 * their reservation keys.  QEMU waits for them, and reports why a LUN cannot be used.
 */
#include "hypervisor/devices/guest_luns.h"

#include "base/helper.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/files/guest_restore.h"
#include "hypervisor/guest_priv.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>

#define BY_ID "/dev/disk/by-id/"

const char *
guest_lun_source(const char *lun, char *to, size_t size)
{
    if (strchr(lun, '/'))
        return lun;

    /* VMware writes naa.6001..., and multipath 36001... */
    const char *type = strncmp(lun, "naa.", 4) == 0 ? "3" : "";
    const char *id = *type ? lun + 4 : lun;
    snprintf(to, size, BY_ID "dm-uuid-mpath-%s%s", type, id);
    if (access(to, F_OK))
        snprintf(to, size, BY_ID "scsi-%s%s", type, id);
    return to;
}

static int32_t
on_server_ended(int32_t pidfd, int32_t revents, void *loop)
{
    siginfo_t info;
    (void)revents;
    (void)waitid(P_PIDFD, (id_t)pidfd, &info, WEXITED | WNOHANG);
    (void)qb_loop_poll_del(loop, pidfd);
    close(pidfd);
    return 0;
}

/* '*ret_fd' is QEMU's end of the socket.  It is the caller's to close, also if the start fails. */
static int
spawn_server(const struct guest *guest, const char *const *argv, int log, int *ret_fd)
{
    qb_loop_t *loop = guest->host->loop;
    struct process server = PROCESS_NONE;
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
        return -errno;
    *ret_fd = ends[0];

    const struct process_options options = {
        .argv = (char *const *)argv,
        .fds = &ends[1],
        .fd_count = 1,
        .output = log,
        .keeps_oom_score = strcmp(argv[1], GUEST_LUN_VERB) == 0,
    };
    int error = process_start(&options, &server);
    close(ends[1]);
    if (error)
        return error;

    if (qb_loop_poll_add(loop, QB_LOOP_LOW, server.pidfd, POLLIN, loop, on_server_ended))
        process_forget(&server);
    return 0;
}

static int
start_server(const struct guest *guest, unsigned n, struct qemu_place *place, int log)
{
    const struct guest_host *host = guest->host;
    const struct guest_conf *conf = &guest->resolved->conf;
    char flags[8];
    if (!host->config.host_id)
        return -EOPNOTSUPP;

    snprintf(flags, sizeof flags, "+%s%s%s%s%s", conf->disks[n].shared ? "s" : "",
             place->incoming ? "i" : "", conf->disks[n].readonly ? "r" : "",
             conf->disks[n].reservations ? "p" : "", conf->disks[n].discard ? "d" : "");
    const char *argv[GUEST_LUN_ARGUMENTS + 1] = {
        "/proc/self/exe",
        GUEST_LUN_VERB,
        [GUEST_LUN_SOURCE] = conf->disks[n].lun,
        [GUEST_LUN_FLAGS] = flags,
        [GUEST_LUN_GUEST] = conf->uuid,
        [GUEST_LUN_HOST] = host->config.host_id,
        [GUEST_LUN_RUN_DIR] = host->run_directory,
        [GUEST_LUN_CONF_DIR] = host->config.conf_directory,
        [GUEST_LUN_VOLUME] = guest->volume,
    };
    return spawn_server(guest, argv, log, &place->lun_fds[n]);
}

static int
serve_restores(struct guest *guest, struct qemu_place *place, int log)
{
    char program[PATH_MAX];
    if (guest->restoring)
        text_copy(guest->change, GUEST_RESTORE_CHANGE);
    else if (strcmp(guest->change, GUEST_RESTORE_CHANGE) == 0)
        guest->change[0] = '\0';

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &guest->resolved->conf.disks[n];
        if (!(guest->restoring >> n & 1))
            continue;
        if (disk->backend != GUEST_BACKEND_FILE) {
            guest_say(guest, BOT_ECONFIG, "disk.%u needs backend = file, as %s", n,
                      GUEST_RESTORE_UNFINISHED);
            return BOT_ECONFIG;
        }

        helper_path(HELPER_BACKUP, program);
        const char *argv[] = { program, GUEST_RESTORE_VERB, guest->directory, disk->file, NULL };
        int error = spawn_server(guest, argv, log, &place->lun_fds[n]);
        if (error) {
            guest_say(guest, error, "cannot start %s: %s", program, bot_strerror(error));
            return error;
        }
    }
    return 0;
}

int
guest_luns_open(struct guest *guest, struct qemu_place *place, int log)
{
    const struct guest_conf *conf = &guest->resolved->conf;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        if (!conf->disks[n].lun[0])
            continue;
        int error = start_server(guest, n, place, log);
        if (error) {
            guest_say(guest, error, "disk.%u.lun cannot be served: %s", n, bot_strerror(error));
            return error;
        }
    }

    return serve_restores(guest, place, log);
}
