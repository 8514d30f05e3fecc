/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/preload.h"

#include "access/local_account.h"
#include "base/file.h"
#include "base/helper.h"
#include "base/mirror.h"
#include "base/scope.h"
#include "daemon/inventory/zone_hardware.h"
#include "daemon/peers/protocol.h"
#include "zones/policy.h"

#include <errno.h>
#include <link.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>

/* Code that has run once is not dropped under memory pressure.  This needs root. */
static int
keep_code(struct dl_phdr_info *object, size_t size, void *arg)
{
    (void)size, (void)arg;
    for (unsigned i = 0; i < object->dlpi_phnum; i++)
        if (object->dlpi_phdr[i].p_type == PT_LOAD)
            (void)syscall(SYS_mlock2, object->dlpi_addr + object->dlpi_phdr[i].p_vaddr,
                          object->dlpi_phdr[i].p_filesz, MLOCK_ONFAULT);
    return 0;
}

int
preload(struct agent *agent)
{
    const struct host *host = &agent->host;
    const struct {
        const char *folder, *name;
        enum mirror_kind kind;
        enum mirror_topic topic;
        mode_t mode; /* not 0: the folder is created */
        mirror_filter *filter;
    } files[] = {
        { "/etc", "passwd", MIRROR_FILE, MIRROR_ACCOUNTS },
        { "/etc", "group", MIRROR_FILE, MIRROR_ACCOUNTS },
        { "/etc", "shadow", MIRROR_FILE, MIRROR_ACCOUNTS, .filter = local_account_erase_hashes },
        { host->conf_dir, "../fstab", MIRROR_FILE, MIRROR_CONFIG },
        { host->conf_dir, "cluster.conf", MIRROR_FILE, MIRROR_CONFIG },
        { host->conf_dir, "cluster.key", MIRROR_FILE, MIRROR_ACCOUNTS },
        { host->conf_dir, "directory.credentials", MIRROR_FILE, MIRROR_ACCOUNTS },
        { host->conf_dir, POLICY_NAME, MIRROR_FILE, MIRROR_POLICY },
        { host->conf_dir, "pam.d/botella", MIRROR_STATUS, MIRROR_ACCOUNTS },
        { host->conf_dir, "pki", MIRROR_FOLDER, MIRROR_CONFIG },
        { host->corosync_dir, "authkey", MIRROR_FILE, MIRROR_CONFIG },
        { host->corosync_dir, "corosync.conf", MIRROR_FILE, MIRROR_CONFIG },
        { host->state_dir, "space", MIRROR_FOLDER, MIRROR_NO_TOPIC, .mode = 0755 },
        { host->state_dir, "tokens", MIRROR_FOLDER, MIRROR_JOIN_TOKENS, .mode = 0700 },
    };

    char path[HOST_PATH_SIZE + 32];
    int error = 0;
    for (size_t i = 0; !error && i < ARRAY_SIZE(files); i++) {
        if (!files[i].folder[0])
            continue;
        host_path(files[i].folder, files[i].name, path, sizeof path);
        if (files[i].mode)
            (void)!file_make_folder(path, files[i].mode); /* its first use reports a failure */
        error = mirror_add(path, files[i].kind, files[i].topic, files[i].filter);
    }

    protocol_load(agent);
    zone_hardware_load(agent);
    tzset();
    helper_find_all();
    if (geteuid() == 0)
        (void)dl_iterate_phdr(keep_code, NULL);
    return error;
}
