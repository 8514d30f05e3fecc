/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/standalone.h"

#include "base/scope.h"

#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define OWN_CGROUP "/sys/fs/cgroup/botella-mounts"

/* Whether 'group', a line of /proc/self/cgroup, names a scope or a service of systemd. */
static bool
is_systemd_unit(const char *group)
{
    const char *kind = strrchr(group, '.');
    if (strncmp(group, "0::/", 4) != 0 || !kind || access("/run/systemd/system", F_OK))
        return false;
    return strcmp(kind, ".scope") == 0 || strcmp(kind, ".service") == 0;
}

void
standalone_leave_session(void)
{
    char group[PATH_MAX] = "";
    CLEANUP_CLOSE int own = open("/proc/self/cgroup", O_RDONLY | O_CLOEXEC);
    if (own < 0 || read(own, group, sizeof group - 1) < 0)
        return;
    group[strcspn(group, "\n")] = '\0';
    if (!is_systemd_unit(group))
        return;

    (void)mkdir(OWN_CGROUP, 0755);
    CLEANUP_CLOSE int fd = open(OWN_CGROUP "/cgroup.procs", O_WRONLY | O_CLOEXEC);
    if (fd < 0 || write(fd, "0", 1) != 1)
        fprintf(stderr, "mount.botella: warning: the mount ends with this session: %s: %m\n",
                OWN_CGROUP);
}
