/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/host/landlock.h"

#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/landlock.h>
#include <stdint.h>
#include <string.h>
#include <sys/syscall.h>

/* Debian 12's headers end at ABI 2. */
#define FS_ABI_1 ((LANDLOCK_ACCESS_FS_MAKE_SYM << 1) - 1)
#define FS_TRUNCATE (1ULL << 14)    /* ABI 3 */
#define NET_CONNECT_TCP (1ULL << 1) /* ABI 4 */
#define SCOPE_SOCKETS_AND_SIGNALS 3 /* ABI 6 */

#define FS_CREATE \
    (LANDLOCK_ACCESS_FS_MAKE_REG | LANDLOCK_ACCESS_FS_MAKE_SOCK | LANDLOCK_ACCESS_FS_REMOVE_FILE)

static long
abi(void)
{
    return syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION);
}

bool
landlock_is_available(void)
{
    return abi() > 0;
}

int
landlock_open(bool connects)
{
    long version = abi();

    /* An older kernel accepts members that it does not know if they are zero. */
    const struct {
        uint64_t files, network, scopes;
    } handled = {
        .files = FS_ABI_1 | (version >= 3 ? FS_TRUNCATE : 0),
        .network = version >= 4 && !connects ? NET_CONNECT_TCP : 0,
        .scopes = version >= 6 ? SCOPE_SOCKETS_AND_SIGNALS : 0,
    };

    long fd = syscall(SYS_landlock_create_ruleset, &handled, sizeof handled, 0);
    return fd < 0 ? -errno : (int)fd;
}

/* No stat(): the root of a volume is opened without asking its daemon. */
int
landlock_allow(int ruleset, const char *path, const char *access)
{
    CLEANUP_CLOSE int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    bool is_folder = fd >= 0;
    if (!is_folder && errno == ENOTDIR)
        fd = open(path, O_PATH | O_CLOEXEC);
    if (fd < 0)
        return -errno;

    uint64_t rights = LANDLOCK_ACCESS_FS_READ_FILE;
    if (is_folder)
        rights |= LANDLOCK_ACCESS_FS_READ_DIR | (strchr(access, 'c') ? FS_CREATE : 0);

    if (strchr(access, 'w'))
        rights |= LANDLOCK_ACCESS_FS_WRITE_FILE | (abi() >= 3 ? FS_TRUNCATE : 0);
    if (strchr(access, 'x'))
        rights |= LANDLOCK_ACCESS_FS_EXECUTE;

    const struct landlock_path_beneath_attr rule = { .allowed_access = rights, .parent_fd = fd };
    if (syscall(SYS_landlock_add_rule, ruleset, LANDLOCK_RULE_PATH_BENEATH, &rule, 0))
        return -errno;
    return 0;
}
