/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/helper.h"

#include "base/scope.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <sys/socket.h>

/* The one of the same build tree or installation comes first. */
static void
find_program(char path[PATH_MAX])
{
    static const char *const places[] = { "../import", "../libexec/botella" };
    char self[PATH_MAX] = "";
    const char *folder = readlink("/proc/self/exe", self, sizeof self - 1) > 0 ? dirname(self)
                                                                               : NULL;
    for (size_t i = 0; folder && i < ARRAY_SIZE(places); i++)
        if (snprintf(path, PATH_MAX, "%s/%s/" HELPER_NAME, folder, places[i]) < PATH_MAX &&
            !access(path, X_OK))
            return;
    snprintf(path, PATH_MAX, "%s", BOTELLA_LIBEXECDIR "/" HELPER_NAME);
}

int
helper_start(struct process *ret_process, struct why *why)
{
    char path[PATH_MAX];
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
        return WHY_ERRNO(why, "socketpair");
    find_program(path);
    const struct process_options options = {
        .argv = (char *[]){ path, NULL },
        .fds = &ends[1],
        .fd_count = 1,
        .output = -1,
    };
    int error = process_start(&options, ret_process);
    close(ends[1]);
    if (!error)
        return ends[0];
    close(ends[0]);
    return WHY(why, error, "cannot run %s: %s", path, bot_strerror(error));
}
