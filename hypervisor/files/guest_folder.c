/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/guest_folder.h"

#include "base/file.h"
#include "base/log.h"
#include "base/process.h"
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
    if (*file == '/')
        snprintf(to, GUEST_FOLDER_PATH_SIZE, "%s", file);
    else
        snprintf(to, GUEST_FOLDER_PATH_SIZE, "%s/%s", folder, file);
    return to;
}

/* Returns the definition in run.json, or NULL.  With 'with_version', its machine.version is that of
 * the machine type, which is the only place where older hosts recorded it. */
static struct guest_conf *
read_last_start(const char *folder, bool with_version)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    CLEANUP_FREE char *text = NULL;
    size_t size;
    if (file_read(guest_folder_path(folder, RUN_NAME, path), RUN_BYTES_MAX, &text, &size))
        return NULL;

    char why[256];
    CLEANUP_FREE struct qemu_config *config = malloc(sizeof *config);
    if (!config || qemu_config_parse(text, config, why, sizeof why))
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
    if (!conf->disks[n].present || guest_disk_path(folder, conf, n, path, sizeof path))
        return false;
    if (!guest_folder_lacks(folder, path) || guest_restore_has(folder, &conf->disks[n]))
        return false;

    /* Look again: a restore may have ended between the two checks. */
    return guest_folder_lacks(folder, path);
}

static bool
can_restart_with(const char *folder, const char *name, const struct guest_conf *conf)
{
    if (strcmp(conf->name, name) != 0)
        return false;
    if (lacks_own(folder, conf->boot_kernel) || lacks_own(folder, conf->boot_initrd))
        return false;

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (guest_folder_lacks_disk(folder, conf, n))
            return false;
    return true;
}

struct guest_conf *
guest_folder_for_restart(const char *folder, const char *name, const struct guest_conf *edited)
{
    struct guest_conf *conf = read_last_start(folder, true);
    if (!conf || !can_restart_with(folder, name, conf)) {
        free(conf);
        return NULL;
    }

    if (edited) {
        char pin[sizeof conf->cpu_pin];
        text_copy(pin, conf->cpu_pin);
        guest_conf_take_placement(conf, edited);
        (void)guest_conf_take_live(conf, edited);

        /* A wrong edit must not keep the guest down. */
        if (!process_has_cpus(conf->cpu_pin))
            text_copy(conf->cpu_pin, pin);
    }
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
    char path[GUEST_FOLDER_PATH_SIZE];
    const struct guest_disk *disk = &conf->disks[n];
    if (!disk->present || disk->format == GUEST_FORMAT_RAW ||
        guest_disk_path(folder, conf, n, path, sizeof path))
        return 0;

    const struct disk_format *format = disk_format_detect(path);
    if (!format || was_used_unmarked(folder, disk->file))
        return 0;

    char remedy[256] = "unpack it first";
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
    bool all_marked = true;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        if (!conf->disks[n].present || guest_restore_has(folder, &conf->disks[n]) ||
            guest_disk_path(folder, conf, n, path, sizeof path))
            continue;

        int error = disk_format_mark(path);
        if (error) {
            log_info("%s cannot be marked as a raw disk: %s", path, bot_strerror(error));
            all_marked = false;
        }
    }

    /* As long as run.json has no mark, the disks that it names count as raw without one. */
    guest_folder_path(folder, RUN_NAME, path);
    if (!all_marked)
        (void)lremovexattr(path, RUN_MARK);
    else if (lgetxattr(path, RUN_MARK, NULL, 0) < 0)
        (void)lsetxattr(path, RUN_MARK, "1", 1, 0);
}
