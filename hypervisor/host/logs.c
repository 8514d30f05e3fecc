/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/host/logs.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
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

struct place {
    int fd;        /* the folder; -1: 'links' is read instead */
    json_t *links; /* gets every link that is read or changed */
};

/* Reads the link 'map'/'key' into 'to'.  Returns 'to', which is empty if there is no such link. */
static const char *
get(const struct place *at, const char *map, const char *key, char to[WORD_SIZE])
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/%s", map, key);

    if (at->fd < 0) {
        snprintf(to, WORD_SIZE, "%s", json_str(at->links, path));
        return to;
    }

    ssize_t length = readlinkat(at->fd, path, to, WORD_SIZE - 1);
    to[length > 0 ? length : 0] = '\0';
    json_object_set_new_nocheck(at->links, path, json_string_nocheck(to));
    return to;
}

/* Sets the link 'map'/'key' to 'value', or removes it if that is NULL. */
static int
put(const struct place *at, const char *map, const char *key, const char *value)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/%s", map, key);

    (void)mkdirat(at->fd, map, 0700);
    (void)unlinkat(at->fd, path, 0);
    int error = 0;
    if (value && symlinkat(value, at->fd, path))
        error = -errno;

    /* Reading it back records in 'links' what is there now, also after an error. */
    char stored[WORD_SIZE];
    (void)get(at, map, key, stored);
    return error;
}

static int
rename_all(const struct place *at, const char *from, const char *to)
{
    char old[PATH_SIZE], new[PATH_SIZE];
    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        snprintf(old, sizeof old, "%s.%s", from, suffixes[i]);
        snprintf(new, sizeof new, "%s.%s", to, suffixes[i]);
        if (renameat(at->fd, old, at->fd, new) && errno != ENOENT)
            return -errno;
    }
    return 0;
}

/* Moves the logs called 'name' to former/'owner', which frees the name. */
static int
set_aside(const struct place *at, const char *name, const char *owner)
{
    char stem[STEM_SIZE];
    snprintf(stem, sizeof stem, FORMER "/%s", owner);
    if (mkdirat(at->fd, FORMER, 0700) && errno != EEXIST)
        return -errno;

    int error = rename_all(at, name, stem);
    if (error)
        return error;
    return put(at, UUIDS, name, NULL);
}

/* Writes where the logs of 'uuid' are.  Returns whether it has ever had any. */
static bool
locate(const struct place *at, const char *uuid, char stem[STEM_SIZE])
{
    char owner[WORD_SIZE];
    bool known = *get(at, NAMES, uuid, stem);
    if (!known || strcmp(get(at, UUIDS, stem, owner), uuid) != 0)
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

json_t *
logs_read_links(const char *folder)
{
    static const char *const maps[] = { UUIDS, NAMES };
    CLEANUP_CLOSE int fd = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    const struct place at = { .fd = fd, .links = json_object() };

    for (size_t i = 0; i < ARRAY_SIZE(maps); i++) {
        char path[PATH_MAX], key[WORD_SIZE], value[WORD_SIZE];
        snprintf(path, sizeof path, "%s/%s", folder, maps[i]);
        DIR *map = opendir(path);
        if (!map)
            continue;

        for (const struct dirent *entry = readdir(map); entry; entry = readdir(map)) {
            snprintf(key, sizeof key, "%.*s", WORD_SIZE - 1, entry->d_name);
            (void)get(&at, maps[i], key, value);
        }
        closedir(map);
    }
    return at.links;
}

int
logs_claim(const char *folder, json_t *links, const char *name, const char *uuid, const char *zone)
{
    char id[WORD_SIZE], owner[WORD_SIZE], stem[STEM_SIZE];
    CLEANUP_CLOSE int fd = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -errno;

    const struct place at = { .fd = fd, .links = links };
    make_id(uuid, zone, id);
    if (!*uuid || strcmp(get(&at, UUIDS, name, owner), id) == 0)
        return 0;

    /* Logs without an owner go to this guest, unless it has its own. */
    bool known = locate(&at, id, stem);
    int error;
    if (*owner || known) {
        error = set_aside(&at, name, *owner ? owner : name);
        if (error)
            return error;
    }

    if (known) {
        error = rename_all(&at, stem, name);
        if (error)
            return error;
        error = put(&at, UUIDS, stem, NULL);
        if (error)
            return error;
    }

    error = put(&at, NAMES, id, name);
    if (error)
        return error;
    return put(&at, UUIDS, name, id);
}

const char *
logs_console_path(const char *folder, json_t *links, const char *name, const char *uuid,
                  const char *zone, char *to, size_t size)
{
    char id[WORD_SIZE], owner[WORD_SIZE], stem[STEM_SIZE];
    const struct place at = { .fd = -1, .links = links };
    make_id(uuid, zone, id);
    bool known = locate(&at, id, stem);
    bool owned = *get(&at, UUIDS, name, owner);

    /* The name must not lead to another guest's log.  Without a UUID, 'id' is only "@ZONE" or "",
     * so only the owner's zone is compared. */
    bool by_uuid;
    if (*uuid)
        by_uuid = known || owned;
    else
        by_uuid = owned && strcmp(strchrnul(owner, '@'), id) != 0;

    snprintf(to, size, "%s/%s.console.log", folder, by_uuid ? stem : name);
    return to;
}

void
logs_remove(const char *folder, json_t *links, const char *name)
{
    char path[PATH_SIZE], owner[WORD_SIZE];
    CLEANUP_CLOSE int fd = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return;

    const struct place at = { .fd = fd, .links = links };
    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        snprintf(path, sizeof path, "%s.%s", name, suffixes[i]);
        (void)unlinkat(fd, path, 0);
    }

    if (*get(&at, UUIDS, name, owner))
        (void)put(&at, NAMES, owner, NULL);
    (void)put(&at, UUIDS, name, NULL);
}
