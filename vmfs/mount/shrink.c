/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/shrink.h"

#include "base/log.h"
#include "base/scope.h"

#include <fcntl.h>
#include <spawn.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

void
shrink_start(const char *mount_point)
{
    const char *argv[] = { "mount.botella", SHRINK_OPTION, mount_point, NULL };
    posix_spawn_file_actions_t actions;
    pid_t pid = 0;

    posix_spawn_file_actions_init(&actions);
    int error = posix_spawn_file_actions_addclosefrom_np(&actions, 0);
    if (!error) /* not fork(), which is unsafe while direct I/O is under way */
        error = posix_spawn(&pid, "/proc/self/exe", &actions, NULL, (char *const *)argv, environ);
    posix_spawn_file_actions_destroy(&actions);

    if (error)
        log_warn("cannot shrink the inode cache of %s: %s", mount_point, strerror(error));
    else
        (void)waitpid(pid, NULL, 0);
}

int
shrink_main(const char *mount_point)
{
    if (daemon(1, 1))
        return 1;

    CLEANUP_CLOSE int fd = fspick(AT_FDCWD, mount_point, FSPICK_CLOEXEC | FSPICK_NO_AUTOMOUNT);
    if (fd < 0 || fsconfig(fd, FSCONFIG_CMD_RECONFIGURE, NULL, NULL, 0))
        return 1;
    return 0;
}
