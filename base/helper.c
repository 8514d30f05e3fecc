/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/helper.h"

#include "base/scope.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static const struct {
    const char *name;
    const char *built; /* its folder, seen from daemon/ or cli/ of a build tree */
} helpers[] = {
    [HELPER_BACKUP] = { "botella-backup", "../backup" },
    [HELPER_CONVERT] = { "botella-convert", "../import" },
    [HELPER_EXPORT] = { "botella-export", "../daemon/history" },
    [HELPER_FILES] = { "botella-files", "../backup" },
    [HELPER_LOGIN] = { "botella-login", "../access" },
    [HELPER_LUN] = { "botella-lun", "../storage" },
    [HELPER_NBD_PLUGIN] = { "nbdkit-botella-plugin.so", "../backup/jobs" },
    [HELPER_NETWORK] = { "botella-network", "../daemon/interfaces" },
    [HELPER_NOTIFY] = { "botella-notify", "../daemon/alarms" },
    [HELPER_QUALIFY] = { "botella-qualify", "../qualify" },
    [HELPER_RELAY] = { "botella-relay", "../migrate" },
    [HELPER_REPORT] = { "report.sh", "../cli" },
    [HELPER_UPGRADE] = { "upgrade.sh", "../daemon/migration" },
    [HELPER_WATCHDOG] = { "botella-watchdog", ".." },
};

static char *found[ARRAY_SIZE(helpers)];

const char *
helper_name(enum helper helper)
{
    return helpers[helper].name;
}

static bool
exists(const char *folder, const char *relative, enum helper helper, char to[PATH_MAX])
{
    return snprintf(to, PATH_MAX, "%s/%s/%s", folder, relative, helper_name(helper)) < PATH_MAX &&
           access(to, R_OK) == 0;
}

char *
helper_path(enum helper helper, char to[PATH_MAX])
{
    char self[PATH_MAX] = "";
    if (found[helper]) {
        snprintf(to, PATH_MAX, "%s", found[helper]);
        return to;
    }
    const char *folder = readlink("/proc/self/exe", self, sizeof self - 1) > 0 ? dirname(self) : "";
    const char *last = strrchr(folder, '/');
    bool in_tree = last && (strcmp(last, "/daemon") == 0 || strcmp(last, "/cli") == 0);
    if (last && (exists(folder, in_tree ? helpers[helper].built : ".", helper, to) ||
                 exists(folder, "../libexec/botella", helper, to)))
        return to;
    snprintf(to, PATH_MAX, BOTELLA_LIBEXECDIR "/%s", helper_name(helper));
    return to;
}

char *
helper_find_program(const char *name, char to[PATH_MAX])
{
    char self[PATH_MAX / 2] = "";
    const char *folder = readlink("/proc/self/exe", self, sizeof self - 1) > 0 ? dirname(self) : "";
    snprintf(to, PATH_MAX, "%s/../%s", folder, name);
    if (access(to, X_OK))
        snprintf(to, PATH_MAX, "%s/../../sbin/%s", folder, name);
    if (access(to, X_OK))
        snprintf(to, PATH_MAX, "/sbin/%s", name);
    return to;
}

void
helper_find_all(void)
{
    char path[PATH_MAX];
    for (size_t i = 0; i < ARRAY_SIZE(helpers); i++)
        found[i] = strdup(helper_path((enum helper)i, path));
}

int
helper_start(enum helper helper, int output, struct process *ret_process)
{
    char path[PATH_MAX];
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
        return -errno;
    const struct process_options options = {
        .argv = (char *[]){ helper_path(helper, path), NULL },
        .fds = &ends[1],
        .fd_count = 1,
        .output = output,
    };
    int error = process_start(&options, ret_process);
    close(ends[1]);
    if (error)
        close(ends[0]);
    return error ? error : ends[0];
}
