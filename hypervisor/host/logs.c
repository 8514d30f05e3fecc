/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/host/logs.h"

#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define UUIDS ".uuids"
#define NAMES ".names"
#define FORMER "former"
#define WORD_SIZE 112
#define STEM_SIZE 128 /* a path without its suffix */
#define PATH_SIZE 160

static const char *const suffixes[] = {
    "console.log", "qemu.log", "qemu.log.1.gz", "qemu.log.2.gz", "qemu.log.3.gz", "qemu.log.4.gz",
};

/* Returns 'to', which is empty if there is no such link. */
static const char *
get(int folder, const char *map, const char *key, char to[WORD_SIZE])
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/%s", map, key);
    ssize_t length = readlinkat(folder, path, to, WORD_SIZE - 1);
    to[length > 0 ? length : 0] = '\0';
    return to;
}

/* 'value' NULL removes the link. */
static int
put(int folder, const char *map, const char *key, const char *value)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/%s", map, key);
    (void)mkdirat(folder, map, 0700);
    (void)unlinkat(folder, path, 0);
    return value && symlinkat(value, folder, path) ? -errno : 0;
}

static int
rename_all(int folder, const char *from, const char *to)
{
    char old[PATH_SIZE], new[PATH_SIZE];
    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        snprintf(old, sizeof old, "%s.%s", from, suffixes[i]);
        snprintf(new, sizeof new, "%s.%s", to, suffixes[i]);
        if (renameat(folder, old, folder, new) && errno != ENOENT)
            return -errno;
    }
    return 0;
}

static int
set_aside(int folder, const char *name, const char *owner)
{
    char stem[STEM_SIZE];
    snprintf(stem, sizeof stem, FORMER "/%s", owner);
    if (mkdirat(folder, FORMER, 0700) && errno != EEXIST)
        return -errno;
    int error = rename_all(folder, name, stem);
    return error ? error : put(folder, UUIDS, name, NULL);
}

/* Writes where the logs of 'uuid' are.  Returns whether it has ever had any. */
static bool
locate(int folder, const char *uuid, char stem[STEM_SIZE])
{
    char owner[WORD_SIZE];
    bool known = *get(folder, NAMES, uuid, stem);
    if (!known || strcmp(get(folder, UUIDS, stem, owner), uuid) != 0)
        snprintf(stem, STEM_SIZE, FORMER "/%s", uuid);
    return known;
}

/* Any host of a zone can give its guest the UUID of another zone's. */
static void
make_id(const char *uuid, const char *zone, char id[WORD_SIZE])
{
    snprintf(id, WORD_SIZE, "%.36s", uuid);
    text_lower(id);
    size_t length = strlen(id);
    if (*zone)
        snprintf(id + length, WORD_SIZE - length, "@%.63s", text_check_name(zone) ? "@" : zone);
}

int
logs_claim(const char *folder, const char *name, const char *uuid, const char *zone)
{
    char id[WORD_SIZE], owner[WORD_SIZE], stem[STEM_SIZE];
    CLEANUP_CLOSE int fd = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    make_id(uuid, zone, id);
    if (!*uuid || strcmp(get(fd, UUIDS, name, owner), id) == 0)
        return 0;
    bool known = locate(fd, id, stem);
    int error = *owner || known ? set_aside(fd, name, *owner ? owner : name) : 0;
    if (!error && known)
        error = rename_all(fd, stem, name);
    if (!error && known)
        error = put(fd, UUIDS, stem, NULL);
    if (!error)
        error = put(fd, NAMES, id, name);
    return error ? error : put(fd, UUIDS, name, id);
}

const char *
logs_console_path(const char *folder, const char *name, const char *uuid, const char *zone,
                  char *to, size_t size)
{
    char id[WORD_SIZE], owner[WORD_SIZE], stem[STEM_SIZE];
    CLEANUP_CLOSE int fd = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    make_id(uuid, zone, id);
    bool known = locate(fd, id, stem), owned = *get(fd, UUIDS, name, owner);
    bool by_uuid = *uuid ? known || owned : owned && strcmp(strchrnul(owner, '@'), id) != 0;
    snprintf(to, size, "%s/%s.console.log", folder, by_uuid ? stem : name);
    return to;
}

void
logs_remove(const char *folder, const char *name)
{
    char path[PATH_SIZE], owner[WORD_SIZE];
    CLEANUP_CLOSE int fd = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return;
    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        snprintf(path, sizeof path, "%s.%s", name, suffixes[i]);
        (void)unlinkat(fd, path, 0);
    }
    if (*get(fd, UUIDS, name, owner))
        (void)put(fd, NAMES, owner, NULL);
    (void)put(fd, UUIDS, name, NULL);
}
