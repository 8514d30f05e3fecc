/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/standalone.h"

#include "base/file.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <uuid/uuid.h>

#define MACHINE_ID_DIGITS 32
#define OWN_CGROUP "/sys/fs/cgroup/botella-mounts"

/* Leaves "" if it cannot be read. */
static void
read_line(const char *root, const char *path, char *to, size_t size)
{
    char full[PATH_MAX];
    snprintf(full, sizeof full, "%s%s", root ? root : "", path);
    FILE *file = fopen(full, "re");
    if (!file || !fgets(to, (int)size, file))
        to[0] = '\0';
    to[strcspn(to, "\n")] = '\0';
    if (file)
        fclose(file);
}

int
standalone_identity(char ret_name[STANDALONE_NAME_SIZE], char ret_uuid[STANDALONE_UUID_SIZE])
{
    static const uuid_t space = { 0x6b, 0x0d, 0x3e, 0x52, 0x91, 0xc4, 0x4a, 0x7f,
                                  0x8e, 0x25, 0xd0, 0x13, 0x77, 0xb9, 0x5c, 0xa6 };
    const char *root = getenv("BOTELLA_ROOT");
    char machine[64], firmware[64], host[HOST_NAME_MAX + 1] = "", all[256];
    uuid_t uuid;
    read_line(root, "/etc/machine-id", machine, sizeof machine);
    read_line(root, "/sys/class/dmi/id/product_uuid", firmware, sizeof firmware);
    if (strspn(machine, "0123456789abcdef") != MACHINE_ID_DIGITS)
        return -ENOENT;
    (void)gethostname(host, sizeof host - 1);
    host[strcspn(host, ".")] = '\0';
    snprintf(all, sizeof all, "%s %s %s", machine, firmware, host);
    uuid_generate_sha1(uuid, space, all, strlen(all));
    uuid_unparse_lower(uuid, ret_uuid);
    snprintf(ret_name, STANDALONE_NAME_SIZE, "%.63s", text_check_name(host) ? ret_uuid : host);
    return 0;
}

void
standalone_leave_session(void)
{
    char group[PATH_MAX];
    read_line(NULL, "/proc/self/cgroup", group, sizeof group);
    const char *kind = strrchr(group, '.');
    if (strncmp(group, "0::/", 4) != 0 || !kind || access("/run/systemd/system", F_OK) ||
        (strcmp(kind, ".scope") != 0 && strcmp(kind, ".service") != 0))
        return;
    (void)mkdir(OWN_CGROUP, 0755);
    CLEANUP_CLOSE int fd = open(OWN_CGROUP "/cgroup.procs", O_WRONLY | O_CLOEXEC);
    if (fd < 0 || write(fd, "0", 1) != 1)
        fprintf(stderr, "mount.botella: warning: the mount ends with this session: %s: %m\n",
                OWN_CGROUP);
}
