/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Starts the appliance, and finds, names and mounts the filesystems. */
#include "backup/files/tree.h"

#include "base/scope.h"
#include "base/table.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define FILESYSTEMS_MAX 500
#define NAME_SIZE 600

int
files_tree_fail(struct files_tree *tree, int error, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    vsnprintf(tree->why, sizeof tree->why, format, list);
    va_end(list);
    return error;
}

int
files_tree_failed(struct files_tree *tree, const char *what, const char *name)
{
    int number = tree->library.last_errno(tree->g);
    const char *message = tree->library.last_error(tree->g);
    if (number)
        message = strerror(number);

    char line[400];
    snprintf(line, sizeof line, "%s", message ? message : "failed");
    line[strcspn(line, "\n")] = '\0';

    json_auto_t *text = files_name_text(line);
    return files_tree_fail(tree, number == ENOENT || number == ENOTDIR ? -ENOENT : -EIO,
                           "%s %.400s: %s", what, name, text ? json_string_value(text) : "");
}

/* A disk has the name of its file, a partition DISK:N, a logical volume lvm:GROUP:VOLUME, and a
 * RAID its device's. */
static void
name_device(const char *device, char *const *drives, const json_t *disks, char to[NAME_SIZE])
{
    for (size_t i = 0; drives[i] && i < json_array_size(disks); i++) {
        size_t length = strlen(drives[i]);
        if (strncmp(device, drives[i], length))
            continue;

        const char *number = device + length;
        if (number[strspn(number, "0123456789")])
            continue;
        snprintf(to, NAME_SIZE, "%s%s%s", json_string_value(json_array_get(disks, i)),
                 *number ? ":" : "", number);
        return;
    }

    device += strlen("/dev/");
    bool is_lvm = strchr(device, '/') && strncmp(device, "mapper/", strlen("mapper/")) != 0;
    snprintf(to, NAME_SIZE, "%s%s", is_lvm ? "lvm:" : "", device);
    for (char *slash = strchr(to, '/'); slash; slash = strchr(slash, '/'))
        *slash = ':';
}

static void
add_filesystem(struct files_tree *tree, const char *name, const char *device, const char *format)
{
    CLEANUP_FREE char *label = tree->library.vfs_label(tree->g, device);
    int64_t size = tree->library.blockdev_getsize64(tree->g, device);

    json_t *entry = json_pack("{s:o, s:s, s:I, s:o, s:o*}", "name", files_name_text(name), "type",
                              "filesystem", "size", (json_int_t)MAX_OF(size, (int64_t)0), "format",
                              files_name_text(format), "label",
                              label && *label ? files_name_text(label) : NULL);
    json_object_set_new(tree->devices, json_str(entry, "name"), json_string_nocheck(device));
    json_array_append_new(tree->filesystems, entry);
}

static int
find_filesystems(struct files_tree *tree, const json_t *disks, json_t *warnings)
{
    char **drives = tree->library.list_devices(tree->g);
    char **found = drives ? tree->library.list_filesystems(tree->g) : NULL;
    if (!found) {
        int error = files_tree_failed(tree, "cannot find", "the filesystems");
        files_strings_free(drives);
        return error;
    }

    size_t i;
    for (i = 0; found[i] && i / 2 < FILESYSTEMS_MAX; i += 2) {
        char name[NAME_SIZE];
        if (strncmp(found[i], "/dev/", strlen("/dev/")) != 0) /* a subvolume of btrfs */
            continue;
        name_device(found[i], drives, disks, name);
        add_filesystem(tree, name, found[i], found[i + 1]);
    }
    if (found[i])
        json_array_append_new(warnings, json_sprintf("only the first %d filesystems are listed",
                                                     FILESYSTEMS_MAX));

    files_strings_free(drives);
    files_strings_free(found);
    return 0;
}

int
files_tree_launch(struct files_tree *tree, const json_t *args, json_t *result)
{
    const json_t *disks = json_object_get(args, "disks");
    tree->filesystems = json_array();
    tree->devices = json_object();
    tree->g = tree->library.create();
    if (!tree->g)
        return files_tree_fail(tree, -ENOMEM, "cannot initialize libguestfs");
    tree->library.set_error_handler(tree->g, NULL, NULL);

    for (size_t i = 0; i < json_array_size(disks); i++) {
        char server[64];
        snprintf(server, sizeof server, "unix:" FILES_SOCKET_FORMAT, i);
        if (tree->library.add_drive_opts(tree->g, "", GUESTFS_READONLY, 1, GUESTFS_FORMAT, "raw",
                                         GUESTFS_PROTOCOL, "nbd", GUESTFS_SERVER,
                                         (char *[]){ server, NULL }, GUESTFS_END))
            return files_tree_failed(tree, "libguestfs cannot attach", "a disk");
    }

    if (tree->library.launch(tree->g)) {
        files_tree_failed(tree, "cannot start", "the appliance (try libguestfs-test-tool)");
        return -EIO;
    }

    json_object_set_new(result, "warnings", json_array());
    return find_filesystems(tree, disks, json_object_get(result, "warnings"));
}

static int
refuse_unknown(struct files_tree *tree, const char *name)
{
    json_auto_t *known = json_pack("{s:[]}", "names");
    const json_t *entry;
    char names[400];
    size_t i;

    json_array_foreach(tree->filesystems, i, entry)
        json_array_append(json_object_get(known, "names"), json_object_get(entry, "name"));
    return files_tree_fail(tree, -ENOENT,
                           "there is no filesystem %.200s; a path begins with one of these: %s",
                           name, json_list(known, "names", names, sizeof names));
}

int
files_tree_mount(struct files_tree *tree, const struct files_path *path)
{
    json_auto_t *text = files_name_text(path->filesystem);
    const char *name = text ? json_string_value(text) : "";
    json_t *entry = NULL, *other;
    size_t i;

    json_array_foreach(tree->filesystems, i, other)
        if (json_says(other, "name", name))
            entry = other;
    if (!entry)
        return refuse_unknown(tree, name);
    if (entry == tree->mounted)
        return 0;

    const char *format = json_str(entry, "format");
    if (!strcmp(format, "crypto_LUKS") || !strcmp(format, "BitLocker"))
        return files_tree_fail(tree, -ENOTSUP,
                               "%s is encrypted (%s); restore or clone the guest to read it", name,
                               format);
    if (!strcmp(format, "swap") || !strcmp(format, "unknown"))
        return files_tree_fail(tree, -ENOTSUP, "%s has no known filesystem", name);

    tree->mounted = NULL;
    if (tree->library.umount_all(tree->g))
        return files_tree_failed(tree, "cannot mount", name);
    if (tree->library.mount_options(tree->g, "ro,nodev,nosuid,noexec",
                                    json_str(tree->devices, name), "/"))
        return files_tree_failed(tree, "cannot mount", name);
    tree->mounted = entry;
    return 0;
}
