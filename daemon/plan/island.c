/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/plan/island.h"

#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/conf/guest_update.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

/* A kernel without IPv6 has no such options, and needs none. */
static int
set_option(const char *family, const char *option, const char *value)
{
    char path[128];
    snprintf(path, sizeof path, "/proc/sys/net/%s/conf/" ISLAND_BRIDGE "/%s", family, option);
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT && strcmp(family, "ipv6") == 0 ? 0 : -errno;
    return write(fd, value, strlen(value)) < 0 ? -errno : 0;
}

static int
set_flags(int control, short flags)
{
    struct ifreq request = { .ifr_name = ISLAND_BRIDGE, .ifr_flags = flags };
    return ioctl(control, SIOCSIFFLAGS, &request) ? -errno : 0;
}

/* Without an address on the bridge, rp_filter drops whatever a guest sends to the host. */
static int
isolate_bridge(int control)
{
    int error = set_option("ipv6", "disable_ipv6", "1");
    if (error)
        return error;
    error = set_option("ipv4", "forwarding", "0");
    if (error)
        return error;
    error = set_option("ipv4", "rp_filter", "1");
    if (error)
        return error;
    return set_flags(control, IFF_UP | IFF_NOARP);
}

static int
make_bridge(void)
{
    CLEANUP_CLOSE int control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (control < 0)
        return -errno;
    if (ioctl(control, SIOCBRADDBR, ISLAND_BRIDGE))
        return -errno;

    int error = isolate_bridge(control);
    if (error)
        island_close();
    return error;
}

int
island_open(char *why, size_t why_size)
{
    int error = make_bridge();
    if (error)
        snprintf(why, why_size, "the isolated bridge " ISLAND_BRIDGE " cannot be created: %s",
                 bot_strerror(error));
    return error;
}

void
island_close(void)
{
    CLEANUP_CLOSE int control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (control < 0)
        return;
    if (set_flags(control, 0))
        return; /* There is no such bridge, or it cannot be taken down. */

    if (ioctl(control, SIOCBRDELBR, ISLAND_BRIDGE))
        log_warn("bridge " ISLAND_BRIDGE " cannot be removed: %m");
}

static int
confine(void *arg, const char *text, size_t size, char **ret_text, char *why, size_t why_size)
{
    (void)arg;
    snprintf(why, why_size, "out of memory");
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    if (!conf)
        return -ENOMEM;
    int error = guest_text_parse(text, size, GUEST_CONF_NAME, conf, why, why_size);
    if (error)
        return error;

    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        if (conf->nics[n].present)
            text_copy(conf->nics[n].network, ISLAND_BRIDGE);
    conf->failover = GUEST_FAILOVER_OFF;
    conf->start = GUEST_START_MANUAL;
    conf->migrate = GUEST_MIGRATE_OFF;
    /* Tags would make it part of backup jobs and grants. */
    conf->tags[0] = conf->together[0] = conf->apart[0] = '\0';
    conf->passthrough[0] = conf->qemu_args[0] = '\0';
    text_copy(conf->description, "temporary clone of botella failover rehearse");

    *ret_text = guest_conf_format(conf);
    return *ret_text ? 0 : -ENOMEM;
}

int
island_confine(const char *volume, const char *name, char *why, size_t why_size)
{
    CLEANUP_GUEST_UNLOCK struct guest_lock *lock = NULL;
    int error = guest_lock(volume, name, &lock, why, why_size);
    if (error)
        return error;
    return guest_conf_update(lock, confine, NULL, why, why_size);
}
