/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/guest_folder.h"

#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_restore.h"
#include "hypervisor/host/disk_format.h"
#include "hypervisor/qemu/qemu_config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#define RUN_NAME "run.json"
#define RUN_BYTES_MAX (1u << 20)
#define RUN_MARK "user.botella.marked" /* on run.json: the disks that it names are marked */

const char *
guest_folder_path(const char *folder, const char *file, char to[GUEST_FOLDER_PATH_SIZE])
{
    snprintf(to, GUEST_FOLDER_PATH_SIZE, "%s%s%s", *file == '/' ? "" : folder,
             *file == '/' ? "" : "/", file);
    return to;
}

/* 'with_version': also if the record has it only in the machine type, as those of older hosts. */
static struct guest_conf *
read_last_start(const char *folder, bool with_version)
{
    char path[GUEST_FOLDER_PATH_SIZE], why[256];
    CLEANUP_FREE char *text = NULL;
    CLEANUP_FREE struct qemu_config *config = malloc(sizeof *config);
    size_t size;
    if (!config ||
        file_read(guest_folder_path(folder, RUN_NAME, path), RUN_BYTES_MAX, &text, &size) ||
        qemu_config_parse(text, config, why, sizeof why))
        return NULL;
    if (with_version)
        text_copy(config->conf.machine_version, qemu_machine_version(config->machine));
    struct guest_conf *conf = malloc(sizeof *conf);
    if (conf)
        *conf = config->conf;
    return conf;
}

struct guest_conf *
guest_folder_last_started(const char *folder)
{
    return read_last_start(folder, false);
}

bool
guest_folder_lacks(const char *folder, const char *file)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    return *file && access(guest_folder_path(folder, file, path), F_OK) &&
           (errno == ENOENT || errno == ENOTDIR);
}

/* An absolute path is left to QEMU: its filesystem may hang. */
static bool
lacks_own(const char *folder, const char *file)
{
    return *file != '/' && guest_folder_lacks(folder, file);
}

bool
guest_folder_lacks_disk(const char *folder, const struct guest_conf *conf, unsigned n)
{
    char path[GUEST_DISK_PATH_SIZE];
    return conf->disks[n].present && !guest_disk_path(folder, conf, n, path, sizeof path) &&
           guest_folder_lacks(folder, path) && !guest_restore_has(folder, &conf->disks[n]) &&
           guest_folder_lacks(folder, path); /* the restore may have ended just now */
}

struct guest_conf *
guest_folder_for_restart(const char *folder, const char *name, const struct guest_conf *edited)
{
    struct guest_conf *conf = read_last_start(folder, true);
    bool usable = conf && !strcmp(conf->name, name) && !lacks_own(folder, conf->boot_kernel) &&
                  !lacks_own(folder, conf->boot_initrd);
    for (unsigned n = 0; usable && n < GUEST_DISKS_MAX; n++)
        usable = !guest_folder_lacks_disk(folder, conf, n);
    if (!usable) {
        free(conf);
        return NULL;
    }
    if (edited)
        guest_conf_take_placement(conf, edited);
    return conf;
}

/* Whether the guest last ran with 'file' under a release that did not mark disks. */
static bool
was_used_unmarked(const char *folder, const char *file)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    if (lgetxattr(guest_folder_path(folder, RUN_NAME, path), RUN_MARK, NULL, 0) >= 0)
        return false;
    CLEANUP_FREE struct guest_conf *last = guest_folder_last_started(folder);
    for (unsigned n = 0; last && n < GUEST_DISKS_MAX; n++)
        if (last->disks[n].present && !strcmp(last->disks[n].file, file))
            return true;
    return false;
}

int
guest_folder_check_disk(const char *folder, const struct guest_conf *conf, unsigned n, char *why,
                        size_t why_size)
{
    char path[GUEST_FOLDER_PATH_SIZE], remedy[256] = "unpack it first";
    const struct guest_disk *disk = &conf->disks[n];
    if (!disk->present || disk->format == GUEST_FORMAT_RAW ||
        guest_disk_path(folder, conf, n, path, sizeof path))
        return 0;
    const struct disk_format *format = disk_format_detect(path);
    if (!format || was_used_unmarked(folder, disk->file))
        return 0;
    if (format->qemu)
        snprintf(remedy, sizeof remedy, "convert it: qemu-img convert -f %s -O raw %.150s NEW.img",
                 format->qemu, disk->file);
    snprintf(why, why_size,
             "disk.%u.file: %.150s is in %s format, but disks must be raw images; %s "
             "(if it really is a raw disk, add disk.%u.format = raw to " GUEST_CONF_NAME ")",
             n, disk->file, format->name, remedy, n);
    return BOT_ECONFIG;
}

void
guest_folder_mark_disks(const char *folder, const struct guest_conf *conf)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    bool all = true;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        if (!conf->disks[n].present || guest_restore_has(folder, &conf->disks[n]) ||
            guest_disk_path(folder, conf, n, path, sizeof path))
            continue;
        int error = disk_format_mark(path);
        if (error)
            log_info("%s cannot be marked as a raw disk: %s", path, bot_strerror(error));
        all = all && !error;
    }
    /* Without this mark, run.json vouches for the disks. */
    guest_folder_path(folder, RUN_NAME, path);
    if (!all)
        (void)lremovexattr(path, RUN_MARK);
    else if (lgetxattr(path, RUN_MARK, NULL, 0) < 0)
        (void)lsetxattr(path, RUN_MARK, "1", 1, 0);
}
