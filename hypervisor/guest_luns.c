/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The servers are not in the guest's control group: when QEMU is killed they must still remove
 * their reservation keys.  QEMU waits for them, and reports why a LUN cannot be used.
 */
#include "hypervisor/guest_luns.h"

#include "base/log.h"
#include "base/scope.h"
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

static int
start_server(const struct guest *guest, unsigned n, struct qemu_place *place, int log)
{
    const struct guest_host *host = guest->host;
    const struct guest_conf *conf = &guest->resolved->conf;
    struct process server = PROCESS_NONE;
    char flags[8];
    int ends[2];
    if (!host->config.host_id)
        return -EOPNOTSUPP;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
        return -errno;
    place->lun_fds[n] = ends[0];
    snprintf(flags, sizeof flags, "+%s%s%s", conf->disks[n].shared ? "s" : "",
             place->incoming ? "i" : "", conf->disks[n].readonly ? "r" : "");
    const char *argv[GUEST_LUN_ARGUMENTS + 1] = {
        "/proc/self/exe",
        GUEST_LUN_VERB,
        [GUEST_LUN_SOURCE] = conf->disks[n].lun,
        [GUEST_LUN_FLAGS] = flags,
        [GUEST_LUN_GUEST] = conf->uuid,
        [GUEST_LUN_HOST] = host->config.host_id,
        [GUEST_LUN_RUN_DIR] = host->run_directory,
        [GUEST_LUN_CONF_DIR] = host->config.conf_directory,
    };
    const struct process_options options = {
        .argv = (char *const *)argv, .fds = &ends[1], .fd_count = 1, .output = log
    };
    int error = process_start(&options, &server);
    close(ends[1]);
    if (!error && qb_loop_poll_add(host->loop, QB_LOOP_LOW, server.pidfd, POLLIN, host->loop,
                                   on_server_ended))
        process_forget(&server);
    return error;
}

int
guest_luns_open(struct guest *guest, struct qemu_place *place, int log)
{
    const struct guest_conf *conf = &guest->resolved->conf;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        int error = conf->disks[n].lun[0] ? start_server(guest, n, place, log) : 0;
        if (error) {
            guest_say(guest, error, "disk.%u.lun cannot be served: %s", n, bot_strerror(error));
            return error;
        }
    }
    return 0;
}
