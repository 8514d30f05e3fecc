/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/qemu/qemu_access.h"

#include "base/log.h"
#include "base/process.h"
#include "base/scope.h"
#include "hypervisor/host/landlock.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>

#define TEST_PROGRAM "/usr/bin/test"
#define TEST_MS 20000

static const struct {
    const char *path, *access;
} system_paths[] = {
    { "/usr/bin", "rx" },      { "/usr/lib", "rx" },     { "/usr/libexec", "rx" },
    { "/usr/share", "r" },     { "/lib", "rx" },         { "/etc/ld.so.cache", "r" },
    { "/etc/localtime", "r" }, { "/etc/gnutls", "r" },   { "/etc/ssl/openssl.cnf", "r" },
    { "/proc/sys", "r" },      { "/proc/cpuinfo", "r" }, { "/sys/devices", "r" },
    { "/sys/kernel/mm", "r" }, { "/sys/module", "r" },   { "/dev/null", "rw" },
    { "/dev/urandom", "r" },   { "/dev/random", "r" },   { "/dev/kvm", "rw" },
};

/* A path that cannot be added stays closed, and QEMU says so if it needs it. */
static void
allow(int ruleset, const char *path, const char *access)
{
    int error = landlock_allow(ruleset, path, access);
    if (error && error != -ENOENT)
        log_warn("QEMU cannot be given access to %s: %s", path, bot_strerror(error));
}

int
qemu_access_ruleset(const json_t *paths, bool connects, bool passthrough)
{
    int ruleset = landlock_open(connects);
    if (ruleset < 0)
        return ruleset;

    for (size_t i = 0; i < ARRAY_SIZE(system_paths); i++)
        allow(ruleset, system_paths[i].path, system_paths[i].access);
    if (passthrough)
        allow(ruleset, "/dev/vfio", "rw"); /* each group is for its owner only */

    const char *path;
    json_t *access;
    json_object_foreach((json_t *)paths, path, access)
        allow(ruleset, path, json_string_value(access));

    return ruleset;
}

/* Whether 'real' is the path 'rule', or lies below it. */
static bool
covers(const char *rule, const char *real)
{
    CLEANUP_FREE char *top = realpath(rule, NULL);
    if (!top)
        return false;

    size_t length = top[1] ? strlen(top) : 0; /* The root's slash is the separator itself. */
    return strncmp(real, top, length) == 0 && (!real[length] || real[length] == '/');
}

bool
qemu_access_allows(const json_t *paths, const char *real, char right)
{
    for (size_t i = 0; i < ARRAY_SIZE(system_paths); i++)
        if (strchr(system_paths[i].access, right) && covers(system_paths[i].path, real))
            return true;

    const char *path;
    json_t *access;
    json_object_foreach((json_t *)paths, path, access)
        if (strchr(json_string_value(access), right) && covers(path, real))
            return true;
    return false;
}

/* A process of that user asks the kernel, so that ACLs and file servers count. */
bool
qemu_access_is_denied(const struct qemu_user *user, const char *path, char right)
{
    const char option[] = { '-', right, '\0' };
    const char *argv[] = { TEST_PROGRAM, option, path, NULL };
    const struct process_options options = {
        .argv = (char *const *)argv,
        .output = -1,
        .uid = user->uid,
        .gid = user->gid,
        .groups = user->groups,
        .group_count = (size_t)user->group_count,
    };

    struct process process = PROCESS_NONE;
    int status = -1;
    int error = process_start(&options, &process);
    if (!error && !process_wait(&process, TEST_MS, &status)) {
        (void)process_signal(&process, SIGKILL);
        (void)process_wait(&process, TEST_MS, NULL);
    }
    process_forget(&process);

    return status != -1 && WIFEXITED(status) && WEXITSTATUS(status) == 1;
}
