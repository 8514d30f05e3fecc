/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/guest_clone.h"

#include "base/file.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_identity.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/conf/guest_update.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define PATH_SIZE 2048

/* 'everywhere': the disks on other volumes are cloned, too. */
static int
clone_conf(const char *text, const char *to, const char *path, bool everywhere, char **ret_text, uint8_t ret_uuid[16], char *why,
           size_t why_size)
{
    struct guest_conf_text collected = { why, why_size, 0 };
    const struct guest_conf_report report = { guest_conf_collect, &collected };
    CLEANUP_FREE struct guest_conf *old = malloc(sizeof *old);
    if (!old)
        return -ENOMEM;
    int error = guest_conf_parse(text, strlen(text), path, &report, old);
    char foreign[128];
    if (!error && everywhere && guest_conf_raw_lun(old, foreign, sizeof foreign)) {
        snprintf(why, why_size, "%s, and only image files can be cloned", foreign);
        error = BOT_EREFUSED;
    } else if (!error && !everywhere && guest_conf_foreign_disk(old, foreign, sizeof foreign)) {
        snprintf(why, why_size, "%s, and only disks in the guest's directory can be cloned", foreign);
        error = BOT_EREFUSED;
    }
    if (error)
        return error;
    char uuid[37], *copy = NULL;
    uuid_generate(ret_uuid);
    uuid_unparse_lower(ret_uuid, uuid);
    json_auto_t *settings = json_pack("{s:s, s:s}", "uuid", uuid, "name", to);
    guest_identity_renew(settings, old);
    error = settings ? guest_text_apply(text, settings, &copy, why, why_size) : -EINVAL;
    if (!error)
        error = guest_conf_parse(copy, strlen(copy), path, &report, old);
    if (error)
        free(copy);
    else
        *ret_text = copy;
    return error;
}

int
guest_clone_conf(const char *text, const char *to, const char *path, char **ret_text, uint8_t ret_uuid[16], char *why, size_t why_size)
{
    return clone_conf(text, to, path, false, ret_text, ret_uuid, why, why_size);
}

int
guest_clone_text(const char *volume, const char *from, const char *saved, const char *to, char **ret_text, char *why, size_t why_size)
{
    char path[PATH_SIZE];
    uuid_t uuid;
    size_t size;
    CLEANUP_FREE char *text = NULL;
    snprintf(path, sizeof path, "%s/vms/%s/" GUEST_CONF_NAME, volume, from);
    int error = saved ? 0 : file_read(path, GUEST_CONF_BYTES_MAX, &text, &size);
    if (error) {
        snprintf(why, why_size, "%s: %s", path, bot_strerror(error));
        return error;
    }
    return clone_conf(saved ? saved : text, to, path, true, ret_text, uuid, why, why_size);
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
