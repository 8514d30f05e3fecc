/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/guest_clone.h"

#include "base/file.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/conf/guest_update.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define PATH_SIZE 2048

/* Changes 'key' in '*text', which is replaced. */
static int
edit(char **text, const char *key, const char *value, const char *path, const struct guest_conf_report *report)
{
    char *changed;
    int error = guest_conf_edit(*text, key, value, path, report, &changed);
    if (error)
        return error;
    free(*text);
    *text = changed;
    return 0;
}

/* A name and a UUID of its own; addresses that follow from the UUID. */
static int
edit_identity(char **text, const struct guest_conf *old, const char *to, const char *path, const struct guest_conf_report *report,
              uint8_t ret_uuid[16])
{
    char uuid[37], key[32];
    uuid_generate(ret_uuid);
    uuid_unparse_lower(ret_uuid, uuid);
    int error = edit(text, "uuid", uuid, path, report);
    if (!error)
        error = edit(text, "name", to, path, report);
    for (unsigned n = 0; !error && n < GUEST_NICS_MAX; n++) {
        snprintf(key, sizeof key, "nic.%u.mac", n);
        if (old->nics[n].present && old->nics[n].mac[0])
            error = edit(text, key, NULL, path, report);
    }
    return error;
}

int
guest_clone_conf(const char *text, const char *to, const char *path, char **ret_text, uint8_t ret_uuid[16], char *why, size_t why_size)
{
    struct guest_conf_text collected = { why, why_size, 0 };
    const struct guest_conf_report report = { guest_conf_collect, &collected };
    CLEANUP_FREE struct guest_conf *old = malloc(sizeof *old);
    char *copy = old ? strdup(text) : NULL;
    if (!copy)
        return -ENOMEM;
    int error = guest_conf_parse(text, strlen(text), path, &report, old);
    char foreign[128];
    if (!error && guest_conf_foreign_disk(old, foreign, sizeof foreign)) {
        snprintf(why, why_size, "%s, and only disks in the guest's directory can be cloned", foreign);
        error = BOT_EREFUSED;
    }
    if (!error)
        error = edit_identity(&copy, old, to, path, &report, ret_uuid);
    if (error)
        free(copy);
    else
        *ret_text = copy;
    return error;
}

int
guest_clone_text(const char *volume, const char *from, const char *to, char **ret_text, char *why, size_t why_size)
{
    char path[PATH_SIZE];
    uuid_t uuid;
    size_t size;
    CLEANUP_FREE char *text = NULL;
    snprintf(path, sizeof path, "%s/vms/%s/" GUEST_CONF_NAME, volume, from);
    int error = file_read(path, GUEST_CONF_BYTES_MAX, &text, &size);
    if (error) {
        snprintf(why, why_size, "%s: %s", path, bot_strerror(error));
        return error;
    }
    return guest_clone_conf(text, to, path, ret_text, uuid, why, why_size);
}

int
guest_clone_define(const char *volume, const char *to, const char *text, char *why, size_t why_size)
{
    CLEANUP_GUEST_UNLOCK struct guest_lock *lock = NULL;
    int error = guest_lock(volume, to, &lock, why, why_size);
    if (!error)
        error = guest_conf_create(lock, text, why, why_size);
    if (error && error != -EEXIST)
        guest_clone_undo(volume, to);
    return error;
}

void
guest_clone_undo(const char *volume, const char *to)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/vms/%s", volume, to);
    DIR *dir = opendir(path);
    const struct dirent *entry;
    if (!dir)
        return;
    while ((entry = readdir(dir)))
        (void)unlinkat(dirfd(dir), entry->d_name, 0);       /* "." and ".." are refused */
    closedir(dir);
    (void)rmdir(path);
}
