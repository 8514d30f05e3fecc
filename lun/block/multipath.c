/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/block/multipath.h"

#include "base/scope.h"
#include "base/text.h"
#include "lun/backend.h"
#include "lun/block/nvme_paths.h"

#include <ctype.h>
#include <errno.h>
#include <glob.h>
#include <libdevmapper.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define UUID_PREFIX "mpath-"

/* libdevmapper is not made for several threads. */
static pthread_mutex_t dm_mutex = PTHREAD_MUTEX_INITIALIZER;

/* Its messages go to standard error otherwise. */
static void
dm_silence(int level, const char *file, int line, int dm_errno, const char *format, ...)
{
    (void)level, (void)file, (void)line, (void)dm_errno, (void)format;
}

static struct dm_task *
dm_ask(int type, dev_t device)
{
    dm_log_with_errno_init(dm_silence);
    struct dm_task *task = dm_task_create(type);
    if (task && dm_task_set_major(task, (int)major(device)) &&
        dm_task_set_minor(task, (int)minor(device)) && dm_task_run(task))
        return task;
    if (task)
        dm_task_destroy(task);
    return NULL;
}

static bool
is_word(const char *at, const char *word)
{
    return strncmp(at, word, strlen(word)) == 0 &&
           (at[strlen(word)] == '\0' || isspace((unsigned char)at[strlen(word)]));
}

static unsigned
count_word(const char *text, const char *word)
{
    unsigned count = 0;
    for (const char *at = text; *at; at += strcspn(at, " \t\n{}")) {
        at += strspn(at, " \t\n{}");
        count += is_word(at, word);
    }
    return count;
}

static int
read_table(const char *node, dev_t device, struct multipath *map, char *why, size_t why_size)
{
    struct dm_task *task = dm_ask(DM_DEVICE_TABLE, device);
    if (!task)
        return lun_why(why, why_size, -EIO, "%s: cannot read its device-mapper table", node);
    uint64_t start, length;
    char *type = NULL, *table = NULL;
    void *next = dm_get_next_target(task, NULL, &start, &length, &type, &table);
    const char *kind = type ? type : "none", *uuid = dm_task_get_uuid(task);
    int error = 0;
    if (next || strcmp(kind, "multipath") != 0) {
        error = lun_why(why, why_size, BOT_EREFUSED,
                        "%s is a mapped device of type %s: only whole disks and multipath devices "
                        "can be used",
                        node, next ? "several" : kind);
    } else {
        map->queues = count_word(table, "queue_if_no_path") > 0;
        text_copy(map->name, dm_task_get_name(task));
        if (uuid && strncmp(uuid, UUID_PREFIX, strlen(UUID_PREFIX)) == 0)
            text_copy(map->wwid, uuid + strlen(UUID_PREFIX));
    }
    dm_task_destroy(task);
    return error;
}

static int
read_paths(const char *node, dev_t device, struct multipath *map, char *why, size_t why_size)
{
    struct dm_task *task = dm_ask(DM_DEVICE_DEPS, device);
    const struct dm_deps *deps = task ? dm_task_get_deps(task) : NULL;
    int error = 0;
    if (!deps)
        error = lun_why(why, why_size, -EIO, "%s: cannot read its list of paths", node);
    else if (deps->count > MULTIPATH_PATHS_MAX)
        error = lun_why(why, why_size, BOT_EREFUSED,
                        "%s has %u paths, and this host could register its key on %d only", node,
                        deps->count, MULTIPATH_PATHS_MAX);
    else
        for (uint32_t i = 0; i < deps->count; i++)
            map->paths[map->path_count++] = (dev_t)deps->device[i];
    if (task)
        dm_task_destroy(task);
    return error;
}

/* In the status line each path is followed by A (active) or F (failed). */
static unsigned
count_failed(dev_t device, struct multipath *map)
{
    struct dm_task *task = dm_ask(DM_DEVICE_STATUS, device);
    uint64_t start, length;
    char *type = NULL, *status = NULL;
    if (!task)
        return 0;
    (void)dm_get_next_target(task, NULL, &start, &length, &type, &status);
    unsigned count = status ? count_word(status, "F") : 0;
    for (unsigned i = 0; status && i < map->path_count; i++) {
        char failed[32];
        snprintf(failed, sizeof failed, " %u:%u F ", major(map->paths[i]), minor(map->paths[i]));
        map->failed[i] = strstr(status, failed) != NULL;
    }
    dm_task_destroy(task);
    return count;
}

static bool
sets_reservation_key(const char *path)
{
    FILE *file = fopen(path, "re");
    char line[512];
    bool found = false;
    while (file && !found && fgets(line, sizeof line, file)) {
        line[strcspn(line, "#!")] = '\0';
        found = count_word(line, "reservation_key") > 0;
    }
    if (file)
        fclose(file);
    return found;
}

static void
find_key_file(struct multipath *map)
{
    glob_t files = { 0 };
    if (glob("{" MULTIPATH_CONF ",/etc/multipath/conf.d/*.conf}", GLOB_BRACE, NULL, &files) == 0)
        for (size_t i = 0; i < files.gl_pathc && !map->key_file[0]; i++)
            if (sets_reservation_key(files.gl_pathv[i]))
                text_copy(map->key_file, files.gl_pathv[i]);
    globfree(&files);
}

int
multipath_read(const char *node, struct multipath *ret_map, char *why, size_t why_size)
{
    struct multipath map = { 0 };
    struct stat st;
    char path[64];
    if (stat(node, &st) || !S_ISBLK(st.st_mode))
        return -ENOTBLK;
    snprintf(path, sizeof path, "/sys/dev/block/%u:%u/dm", major(st.st_rdev), minor(st.st_rdev));
    if (access(path, F_OK))
        return nvme_paths_read(st.st_rdev, ret_map);
    SCOPED_LOCK(&dm_mutex);
    int error = read_table(node, st.st_rdev, &map, why, why_size);
    if (!error)
        error = read_paths(node, st.st_rdev, &map, why, why_size);
    if (error)
        return error;
    unsigned failed = count_failed(st.st_rdev, &map);
    map.failed_count = MIN_OF(failed, map.path_count);
    find_key_file(&map);
    *ret_map = map;
    return 0;
}

int
multipath_end_queueing(const char *node)
{
    struct multipath map;
    int error = multipath_read(node, &map, NULL, 0);
    if (error)
        return error;
    if (!map.queues || (map.path_count > 0 && map.failed_count == 0))
        return 0;

    SCOPED_LOCK(&dm_mutex);
    struct dm_task *task = dm_task_create(DM_DEVICE_TARGET_MSG);
    if (!task)
        return -ENOMEM;
    bool is_done = dm_task_set_name(task, map.name) && dm_task_set_sector(task, 0) &&
                   dm_task_set_message(task, "fail_if_no_path") && dm_task_run(task);
    dm_task_destroy(task);
    return is_done ? 1 : -EIO;
}

/* Reads an attribute of a path's iSCSI session or Fibre Channel remote port. */
static unsigned
transport_seconds(dev_t path, const char *attribute)
{
    char pattern[160], text[16];
    glob_t files = { 0 };
    unsigned seconds = 0;
    snprintf(pattern, sizeof pattern, "/sys/dev/block/%u:%u/device/../../%s", major(path),
             minor(path), attribute);
    FILE *file = glob(pattern, 0, NULL, &files) ? NULL : fopen(files.gl_pathv[0], "re");
    globfree(&files);
    if (!file)
        return 0;
    if (fgets(text, sizeof text, file))
        seconds = isdigit((unsigned char)text[0]) ? (unsigned)strtoul(text, NULL, 10)
                                                  : MULTIPATH_NEVER;
    fclose(file);
    return seconds;
}

struct multipath_timeouts
multipath_timeouts(const struct multipath *map)
{
    struct multipath_timeouts longest = { 0 };
    for (unsigned i = 0; i < map->path_count; i++) {
        dev_t path = map->paths[i];
        unsigned iscsi = transport_seconds(path, "iscsi_session/*/recovery_tmo");
        unsigned fibre = transport_seconds(path, "fc_remote_ports/*/fast_io_fail_tmo");
        unsigned idle = transport_seconds(path, "connection*/iscsi_connection/*/recv_tmo");
        unsigned ping = transport_seconds(path, "connection*/iscsi_connection/*/ping_tmo");
        unsigned notice = iscsi && !idle ? MULTIPATH_NEVER : idle + ping;
        longest.fail_s = MAX_OF(longest.fail_s, iscsi ? iscsi : fibre);
        longest.notice_s = MAX_OF(longest.notice_s, notice);
    }
    return longest;
}

bool
multipath_is_degraded(const struct multipath *map)
{
    return map->failed_count || map->path_count < (map->is_nvme && !map->nvme.host_id[0] ? 1 : 2);
}

bool
multipath_is_unsafe(const struct multipath *map, char *why, size_t why_size)
{
    if (map->is_nvme)
        return nvme_paths_are_unsafe(map, why, why_size);
    if (map->queues)
        (void)lun_why(why, why_size, 0,
                      "/dev/mapper/%s has queue_if_no_path, which holds writes back past this "
                      "host's lease; add an entry with 'wwid %s' and 'no_path_retry fail' to the "
                      "multipaths section of " MULTIPATH_CONF " (botella check prints it), and "
                      "run 'multipathd reconfigure'",
                      map->name, map->wwid[0] ? map->wwid : "WWID");
    else if (map->key_file[0])
        (void)lun_why(why, why_size, 0,
                      "%s sets a reservation_key, with which multipathd could register a fenced "
                      "host again; remove it, and run 'multipathd reconfigure'",
                      map->key_file);
    return map->queues || map->key_file[0];
}
