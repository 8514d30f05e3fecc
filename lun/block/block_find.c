/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which disk, or which paths, stand behind the name of a block device.
 *
 *      /dev/sdb                    itself, if it is a SCSI disk and no path of a multipath device
 *      /dev/mapper/mpatha          the devices beneath it, from its table in the kernel (libdevmapper)
 *      partition, dm-linear, ...   refused: compare-and-write would hit another place of the disk than writes do
 *      loop, nvme, virtio          refused: no SCSI
 *
 * A multipath device that queues when it has no path would hold a guest's writes back past this host's lease; it must fail
 * them, and the filesystem decides.  A reservation_key in multipath.conf would have multipathd register keys of its own.
 */
#include "lun/block/block.h"

#include "base/scope.h"
#include "lun/backend.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <glob.h>
#include <libdevmapper.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

/* libdevmapper is not made for several threads. */
static pthread_mutex_t dm_mutex = PTHREAD_MUTEX_INITIALIZER;

/* Its messages go to standard error otherwise. */
static void
dm_silence(int level, const char *file, int line, int dm_errno, const char *format, ...)
{
    (void)level, (void)file, (void)line, (void)dm_errno, (void)format;
}

/* --- sysfs ------------------------------------------------------------------------------------------------------------- */

static void
sys_path(char *to, size_t size, dev_t device, const char *name)
{
    snprintf(to, size, "/sys/dev/block/%u:%u/%s", major(device), minor(device), name);
}

static bool
sys_has(dev_t device, const char *name)
{
    char path[128];
    sys_path(path, sizeof path, device, name);
    return access(path, F_OK) == 0;
}

/* Reads the first line of an attribute; "" if there is none. */
static void
sys_read(const char *path, char *to, size_t size)
{
    to[0] = '\0';
    FILE *file = fopen(path, "re");
    if (!file)
        return;
    if (!fgets(to, (int)size, file))
        to[0] = '\0';
    to[strcspn(to, "\n")] = '\0';
    fclose(file);
}

bool
block_find_is_running(dev_t device)
{
    char path[128], state[32];
    sys_path(path, sizeof path, device, "device/state");
    sys_read(path, state, sizeof state);
    return strcmp(state, "running") == 0;
}

bool
block_find_has_fua(dev_t device)
{
    char path[128], fua[8];
    sys_path(path, sizeof path, device, "queue/fua");
    sys_read(path, fua, sizeof fua);
    return strcmp(fua, "1") == 0;
}

/* The node of 'device' below /dev. */
static int
find_node(dev_t device, char *to, size_t size)
{
    char path[128], line[128], name[48] = "";
    sys_path(path, sizeof path, device, "uevent");
    FILE *file = fopen(path, "re");
    if (!file)
        return -ENODEV;
    while (fgets(line, sizeof line, file))
        if (sscanf(line, "DEVNAME=%47s", name) == 1)
            break;
    fclose(file);
    struct stat st;
    snprintf(to, size, "/dev/%s", name);
    if (name[0] == '\0' || stat(to, &st) < 0)
        return -ENODEV;
    return S_ISBLK(st.st_mode) && st.st_rdev == device ? 0 : -ENODEV;
}

/* The multipath device that uses 'device' as a path; false: none. */
static bool
find_map_above(dev_t device, char *to, size_t size)
{
    char path[512];
    sys_path(path, sizeof path, device, "holders");
    DIR *holders = opendir(path);
    bool found = false;
    for (struct dirent *entry; holders && !found && (entry = readdir(holders));) {
        char uuid[160];
        snprintf(path, sizeof path, "/sys/block/%s/dm/uuid", entry->d_name);
        sys_read(path, uuid, sizeof uuid);
        found = strncmp(uuid, "mpath-", strlen("mpath-")) == 0;
        if (found) {
            snprintf(path, sizeof path, "/sys/block/%s/dm/name", entry->d_name);
            sys_read(path, to, size);
        }
    }
    if (holders)
        closedir(holders);
    return found;
}

/* --- the device mapper ------------------------------------------------------------------------------------------------- */

static struct dm_task *
dm_ask(int type, dev_t device)
{
    dm_log_with_errno_init(dm_silence);
    struct dm_task *task = dm_task_create(type);
    if (task && dm_task_set_major(task, (int)major(device)) && dm_task_set_minor(task, (int)minor(device)) && dm_task_run(task))
        return task;
    if (task)
        dm_task_destroy(task);
    return NULL;
}

static bool
is_word(const char *at, const char *word)
{
    return strncmp(at, word, strlen(word)) == 0 && (at[strlen(word)] == '\0' || isspace((unsigned char)at[strlen(word)]));
}

/* Whether the features that a multipath table begins with ("2 queue_if_no_path retain_attached_hw_handler ...") have it. */
static bool
queues_without_path(const char *table)
{
    char *at;
    long count = strtol(table, &at, 10);
    for (long i = 0; i < count; i++) {
        at += strspn(at, " ");
        if (is_word(at, "queue_if_no_path"))
            return true;
        at += strcspn(at, " ");
    }
    return false;
}

static int
check_table(const char *node, dev_t device, char *why, size_t why_size)
{
    struct dm_task *task = dm_ask(DM_DEVICE_TABLE, device);
    if (!task)
        return lun_why(why, why_size, -EIO, "%s: the device mapper does not tell its table", node);
    uint64_t start, length;
    char *type = NULL, *table = NULL;
    void *next = dm_get_next_target(task, NULL, &start, &length, &type, &table);
    int error = 0;
    if (next || !type || strcmp(type, "multipath") != 0)
        error = lun_why(why, why_size, BOT_EREFUSED, "%s is a mapped device of type %s: only whole disks and multipath devices can "
                        "be used", node, next ? "several" : type ? type : "none");
    else if (queues_without_path(table))
        error = lun_why(why, why_size, BOT_EREFUSED, "%s has queue_if_no_path: it would hold writes back past this host's lease; set "
                        "'no_path_retry fail' in /etc/multipath.conf and run 'multipathd reconfigure'", node);
    dm_task_destroy(task);
    return error;
}

static int
find_paths(const char *node, dev_t device, struct block_paths *paths, char *why, size_t why_size)
{
    struct dm_task *task = dm_ask(DM_DEVICE_DEPS, device);
    const struct dm_deps *deps = task ? dm_task_get_deps(task) : NULL;
    int error = deps ? 0 : lun_why(why, why_size, -EIO, "%s: the device mapper does not tell its paths", node);
    if (error == 0 && deps->count > BLOCK_PATHS_MAX)
        error = lun_why(why, why_size, BOT_EREFUSED, "%s has %u paths, and this host could register its key on %d only", node,
                        deps->count, BLOCK_PATHS_MAX);
    for (uint32_t i = 0; error == 0 && i < deps->count; i++) {
        dev_t path = (dev_t)deps->device[i];
        if (find_node(path, paths->nodes[paths->count], sizeof paths->nodes[0]) < 0)
            continue;       /* it is just going */
        paths->devices[paths->count++] = path;
    }
    if (task)
        dm_task_destroy(task);
    if (error == 0 && paths->count == 0)
        error = lun_why(why, why_size, -ENODEV, "%s has no path", node);
    return error;
}

/* --- multipath.conf ---------------------------------------------------------------------------------------------------- */

/* Whether a line of 'file' sets a reservation_key. */
static bool
sets_reservation_key(const char *file)
{
    FILE *f = fopen(file, "re");
    char line[512];
    bool found = false;
    while (f && !found && fgets(line, sizeof line, f)) {
        line[strcspn(line, "#!")] = '\0';
        for (const char *at = line; *at && !found; at += *at ? strcspn(at, " \t\n{}") : 0) {
            at += strspn(at, " \t\n{}");
            found = is_word(at, "reservation_key");
        }
    }
    if (f)
        fclose(f);
    return found;
}

static int
check_configuration(char *why, size_t why_size)
{
    glob_t files = { 0 };
    if (glob("/etc/multipath/conf.d/*.conf", 0, NULL, &files) != 0)
        files.gl_pathc = 0;
    const char *bad = sets_reservation_key("/etc/multipath.conf") ? "/etc/multipath.conf" : NULL;
    char name[256];
    for (size_t i = 0; i < files.gl_pathc && !bad; i++)
        if (sets_reservation_key(files.gl_pathv[i])) {
            snprintf(name, sizeof name, "%s", files.gl_pathv[i]);
            bad = name;
        }
    globfree(&files);
    return bad ? lun_why(why, why_size, BOT_EREFUSED, "%s sets a reservation_key: multipathd would register keys of its own; remove "
                         "it", bad) : 0;
}

/* --- all of it --------------------------------------------------------------------------------------------------------- */

static int
refuse_others(const char *node, dev_t device, char *why, size_t why_size)
{
    if (sys_has(device, "partition"))
        return lun_why(why, why_size, BOT_EREFUSED, "%s is a partition: use the whole disk", node);
    if (sys_has(device, "loop"))
        return lun_why(why, why_size, -EOPNOTSUPP, "%s is a loop device, which knows no reservations: use the file behind it", node);
    return lun_why(why, why_size, -EOPNOTSUPP, "%s is no SCSI disk: it knows neither compare-and-write nor reservations", node);
}

/* The kernel has a folder scsi_disk for a disk that it drives by SCSI commands. */
static int
find_disk(const char *node, dev_t device, bool any, struct block_paths *paths, char *why, size_t why_size)
{
    char map[160];
    if (sys_has(device, "partition") || !sys_has(device, "device/scsi_disk"))
        return refuse_others(node, device, why, why_size);
    if (!any && find_map_above(device, map, sizeof map))
        return lun_why(why, why_size, BOT_EREFUSED, "%s is a path of the multipath device %s: use /dev/mapper/%s", node, map, map);
    paths->count = 1;
    paths->devices[0] = device;
    return find_node(device, paths->nodes[0], sizeof paths->nodes[0]);
}

int
block_find(const char *node, bool any, struct block_paths *ret_paths, char *why, size_t why_size)
{
    struct block_paths paths = { 0 };
    struct stat st;
    if (stat(node, &st) < 0)
        return lun_why(why, why_size, -errno, "%s: %s", node, strerror(errno));
    if (!S_ISBLK(st.st_mode))
        return lun_why(why, why_size, -EINVAL, "%s is no block device", node);
    int error;
    if (!sys_has(st.st_rdev, "dm")) {
        error = find_disk(node, st.st_rdev, any, &paths, why, why_size);
    } else {
        SCOPED_LOCK(&dm_mutex);
        paths.multipath = true;
        error = check_table(node, st.st_rdev, why, why_size);
        if (error == 0)
            error = check_configuration(why, why_size);
        if (error == 0)
            error = find_paths(node, st.st_rdev, &paths, why, why_size);
    }
    if (error == 0)
        *ret_paths = paths;
    return error;
}
