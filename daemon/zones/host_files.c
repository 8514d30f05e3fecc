/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Predicts what Landlock and file permissions would deny to a guest's QEMU. */
#include "daemon/zones/private.h"

#include "base/scope.h"
#include "hypervisor/qemu/qemu_access.h"
#include "zones/path.h"
#include "zones/policy.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* Landlock does not restrict connecting to a socket. */
static bool
is_socket(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISSOCK(st.st_mode);
}

/* Sets check->why if QEMU would be denied 'path'.
 * For the 'right' to create a file, 'path' is its folder. */
static void
check_path(struct host_files *check, const char *folder, const char *path, char right)
{
    CLEANUP_FREE char *real = realpath(path, NULL);
    bool reads = right == 'r';

    if (!real) {
        snprintf(check->why, sizeof check->why, "%.300s: %s", path, bot_strerror(-errno));
    } else if (check->paths && !is_socket(real) && !qemu_access_allows(check->paths, real, right)) {
        CLEANUP_FREE char *quoted = conf_quote(real);
        snprintf(check->why, sizeof check->why,
                 "for %.200s, " POLICY_NAME " lacks `allow.%s%s%s = %.250s`", path, check->zone,
                 check->zone[0] ? "." : "",
                 policy_kind_name(reads ? POLICY_PATH : POLICY_WRITE_PATH), quoted ? quoted : real);
    } else if (path_is_below(path, folder) && qemu_access_is_denied(&check->user, folder, 'x')) {
        return; /* its first start opens the folder */
    } else if (qemu_access_is_denied(&check->user, path, reads ? 'r' : 'w')) {
        snprintf(check->why, sizeof check->why,
                 "QEMU runs there as user %u and group %u, which cannot %s %.300s",
                 (unsigned)check->user.uid, (unsigned)check->user.gid, reads ? "read" : "write",
                 path);
    }
}

/* QEMU uses PATH.in and PATH.out if both exist, and otherwise PATH itself. */
static void
check_pipe(struct host_files *check, const char *folder, const char *path)
{
    char in[PATH_MAX], out[PATH_MAX];
    snprintf(in, sizeof in, "%s.in", path);
    snprintf(out, sizeof out, "%s.out", path);

    bool pair = !access(in, F_OK) && !access(out, F_OK);
    if (pair) {
        check_path(check, folder, in, 'w');
        check_path(check, folder, out, 'w');
    } else {
        check_path(check, folder, path, 'w');
    }
}

void
host_files_check(struct host_files *check, const char *folder)
{
    const char *path;
    json_t *use;
    json_object_foreach(check->files, path, use) {
        CLEANUP_FREE char *copy = strdup(path);
        char right = *json_string_value(use);
        if (!copy || check->why[0])
            return;

        if (right == 'p')
            check_pipe(check, folder, path);
        else if (right == 'c' && (access(path, F_OK) || is_socket(path)))
            check_path(check, folder, dirname(copy), 'c');
        else
            check_path(check, folder, path, right == 'r' ? 'r' : 'w');
    }
}
