/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/bin/survey.h"

#include "base/file.h"
#include "base/read_batch.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/volume_name.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define SEPARATORS " \t\r\n,=:\"'"
#define BATCH_GUESTS 8 /* a read batch expires */

int
bin_fail(char why[BIN_WHY_SIZE], int error, const char *format, ...)
{
    char text[BIN_WHY_SIZE]; /* 'why' may be among the arguments */
    va_list list;
    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);
    text_copy_into(why, BIN_WHY_SIZE, text);
    return error;
}

int
bin_fail_at(char why[BIN_WHY_SIZE], int error, const char *path)
{
    return error ? bin_fail(why, error, "%s: %s", path, bot_strerror(error)) : 0;
}

const json_t *
survey_volume(const json_t *survey, const char *name)
{
    return volume_name_find(name, json_object_get(survey, "volumes"));
}

bool
survey_reaches(const json_t *volume, const json_t *other)
{
    const json_t *a = json_object_get(volume, "zone"), *b = json_object_get(other, "zone");
    return !json_string_length(a) || !json_string_length(b) || json_equal(a, b);
}

/* --- paths in text ---------------------------------------------------------------------------- */

/* Resolves "//", "/./" and "/NAME/../" in place. */
static void
normalize(char *text)
{
    char *to = text;
    for (const char *at = text; *at;) {
        if (!strncmp(at, "//", 2)) {
            at++;
        } else if (!strncmp(at, "/./", 3)) {
            at += 2;
        } else if (!strncmp(at, "/../", 4)) {
            at += 3;
            while (to > text && *--to != '/')
                continue;
        } else {
            *to++ = *at++;
        }
    }
    *to = '\0';
}

/* Returns the length of the mount point that 'path' is below, or 0. */
static size_t
mount_length(const json_t *survey, const char *path)
{
    const json_t *volume;
    size_t i, longest = 0;
    json_array_foreach(json_object_get(survey, "volumes"), i, volume) {
        const char *mount = json_text(volume, "mount_point");
        size_t length = strlen(mount);
        if (length > longest && !strncmp(path, mount, length) && path[length] == '/')
            longest = length;
    }
    return longest;
}

bool
survey_text_names(const json_t *survey, const char *text, const char *path)
{
    CLEANUP_FREE char *plain = strdup(text);
    const char *tail = path + mount_length(survey, path);
    if (!plain)
        return true;
    normalize(plain);
    for (const char *at = plain; *tail && (at = strstr(at, tail)); at++) {
        const char *start = at;
        while (start > plain && !strchr(SEPARATORS, start[-1]))
            start--;
        if (strchr("/" SEPARATORS, at[strlen(tail)]) &&
            (!mount_length(survey, start) || !strncmp(start, path, strlen(path))))
            return true;
    }
    return false;
}

/* --- reading the other guests ----------------------------------------------------------------- */

struct scan {
    const json_t *survey, *home, *paths;
    const char *self, *uuid;
    int (*check)(struct scan *scan, const char *text, size_t size);
    char *why;
    bool lenient;

    const json_t *volume; /* from here on: the guest that is being read */
    const char *name;
    char folder[PATH_MAX];
    unsigned count;
};

static int
scan_guest(void *arg, int guests, const struct dirent *entry)
{
    struct scan *scan = arg;
    const char *mount = json_text(scan->volume, "mount_point");
    CLEANUP_FREE char *text = NULL;
    char path[PATH_MAX];
    size_t size;
    (void)guests;
    scan->name = entry->d_name;
    if (text_check_name(scan->name) ||
        (scan->volume == scan->home && !strcmp(scan->name, scan->self)))
        return 0;
    if (scan->count++ % BATCH_GUESTS == 0)
        read_batch_begin(mount);
    tree_path(scan->folder, "%s/vms/%s", mount, scan->name);
    int error = file_read(tree_path(path, "%s/" GUEST_CONF_NAME, scan->folder),
                          GUEST_CONF_BYTES_MAX, &text, &size);
    if (error == -ENOENT && scan->lenient)
        error = file_read(tree_path(path, "%s/" MOVE_CONF_OLD, scan->folder), GUEST_CONF_BYTES_MAX,
                          &text, &size);
    if (error == -ENOENT || error == -ENOTDIR || (error && scan->lenient))
        return 0;
    if (error)
        return bin_fail(scan->why, BOT_EREFUSED,
                        "cannot tell which files guest %s uses: %s: %s; repair or remove that file",
                        scan->name, path, bot_strerror(error));
    return scan->check(scan, text, size);
}

static int
scan_volumes(struct scan *scan)
{
    char path[PATH_MAX];
    size_t i;
    *scan->why = '\0';
    json_array_foreach(json_object_get(scan->survey, "volumes"), i, scan->volume) {
        const char *mount = json_text(scan->volume, "mount_point");
        if (!survey_reaches(scan->home, scan->volume))
            continue;
        int error = tree_each(AT_FDCWD, tree_path(path, "%s/vms", mount), scan_guest, scan);
        read_batch_end(mount);
        if (error)
            return *scan->why ? error : bin_fail_at(scan->why, error, path);
    }
    return 0;
}

static int
check_uuid(struct scan *scan, const char *text, size_t size)
{
    json_auto_t *values = guest_text_values(text);
    const char *uuid = json_text(values, "uuid"), *label = json_text(scan->volume, "label");
    uuid_t parsed;
    (void)size;
    if (!strcasecmp(uuid, scan->uuid))
        return bin_fail(scan->why, -EEXIST, "guest %s on volume %s has the same UUID", scan->name,
                        label);
    if (!scan->lenient && uuid_parse(uuid, parsed))
        return bin_fail(scan->why, -EEXIST,
                        "guest %s on volume %s may have the same UUID, as its " GUEST_CONF_NAME
                        " has no valid one",
                        scan->name, label);
    return 0;
}

int
survey_check_uuid(const json_t *survey, const json_t *home, const char *name, const char *uuid,
                  char why[BIN_WHY_SIZE])
{
    const json_t *guest;
    size_t i;
    json_array_foreach(json_object_get(survey, "guests"), i, guest) {
        const json_t *volume = survey_volume(survey, json_text(guest, "volume"));
        if (!(volume && survey_reaches(home, volume)) &&
            !strcasecmp(json_text(guest, "uuid"), uuid))
            return bin_fail(why, -EEXIST, "guest %s on volume %s has the same UUID",
                            json_text(guest, "name"), json_text(guest, "volume"));
    }
    return scan_volumes(&(struct scan){ survey, home, NULL, name, uuid, check_uuid, why });
}

int
survey_find_uuid(const json_t *survey, const json_t *home, const char *name, const char *uuid,
                 char why[BIN_WHY_SIZE])
{
    struct scan scan = { survey, home, NULL, name, uuid, check_uuid, why, true };
    /* A folder that changes its place can escape one pass. */
    for (int pass = 0; pass < 2; pass++)
        if (scan_volumes(&scan) == -EEXIST)
            return -EEXIST;
    return 0;
}

static int
check_text(const struct scan *scan, const char *text, const char *where)
{
    const json_t *path;
    size_t i;
    json_array_foreach(scan->paths, i, path)
        if (*text && survey_text_names(scan->survey, text, json_string_value(path)))
            return bin_fail(scan->why, -EBUSY, "guest %s uses %s (%s); change that first",
                            scan->name, json_string_value(path), where);
    return 0;
}

static int
check_link(void *arg, int folder, const struct dirent *entry)
{
    const struct scan *scan = arg;
    char target[PATH_MAX] = "", path[PATH_MAX];
    if (entry->d_type != DT_LNK)
        return 0;
    if (readlinkat(folder, entry->d_name, target, sizeof target - 1) < 0)
        return errno == ENOENT ? 0 : -errno;
    return check_text(scan, tree_path(path, "%s/%s", *target == '/' ? "" : scan->folder, target),
                      "a symbolic link in its folder");
}

static int
check_paths(struct scan *scan, const char *text, size_t size)
{
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    int error = tree_each(AT_FDCWD, scan->folder, check_link, scan);
    if (error && error != -ENOTDIR)
        return error;
    if (!conf || guest_conf_parse(text, size, GUEST_CONF_NAME, NULL, conf))
        return check_text(scan, text, "in its invalid " GUEST_CONF_NAME);
    error = check_text(scan, conf->boot_kernel, "boot.kernel");
    if (!error)
        error = check_text(scan, conf->boot_initrd, "boot.initrd");
    if (!error)
        error = check_text(scan, conf->qemu_args, "qemu.args");
    for (unsigned n = 0; !error && n < GUEST_CDROMS_MAX; n++)
        if (conf->cdroms[n].media == GUEST_MEDIA_INSERTED)
            error = check_text(scan, conf->cdroms[n].file, "as a CD");
    for (unsigned n = 0; !error && n < GUEST_DISKS_MAX; n++)
        error = check_text(scan, conf->disks[n].lun, "as a raw LUN");
    return error;
}

int
survey_check_paths(const json_t *survey, const json_t *home, const char *name, const json_t *paths,
                   char why[BIN_WHY_SIZE])
{
    return scan_volumes(&(struct scan){ survey, home, paths, name, NULL, check_paths, why });
}
