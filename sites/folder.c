/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The parts of a folder, and the files in them. */
#include "sites/folder.h"

#include "base/file.h"
#include "base/file_use.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "base/text.h"
#include "base/volume_name.h"
#include "hypervisor/bin/guest_aside.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/snapshot_journal.h"
#include "sites/placement.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

void
site_folder_init(struct site_folder *folder, const struct site *site,
                 const struct volume_ref *volume, const char *format, ...)
{
    va_list list;
    char place[sizeof folder->place];
    va_start(list, format);
    vsnprintf(place, sizeof place, format, list);
    va_end(list);

    *folder = (struct site_folder){ .site = site, .volume = volume };
    text_copy(folder->place, place);
    snprintf(folder->path, sizeof folder->path, "%.800s/%s", site_mount_point(volume), place);
}

void
site_folder_of_guest(struct site_folder *folder, const struct site *site,
                     const struct volume_ref *volume, const char *name, const char *uuid)
{
    site_folder_init(folder, site, volume, "vms/%s", name);
    snprintf(folder->others, sizeof folder->others, GUEST_DISKS_FOLDER "/%s", uuid);
}

/* Replicas are in a hidden directory. */
bool
site_folder_is_guest(const struct site_folder *folder)
{
    return folder->place[0] != '.';
}

const struct volume_ref *
site_volume(const struct site *site, const char *name)
{
    return volume_refs_find(&site->volumes, name);
}

const char *
site_part_label(const struct site_folder *part)
{
    return part->home ? part->volume->label : "";
}

bool
site_folder_find_part(const struct site_folder *folder, const char *label,
                      struct site_folder *ret_part)
{
    *ret_part = *folder;
    if (!*label)
        return true;

    const struct volume_ref *volume = *folder->others ? site_volume(folder->site, label) : NULL;
    if (!volume)
        return false;

    site_folder_init(ret_part, folder->site, volume, "%s", folder->others);
    text_copy(ret_part->host, folder->host);
    ret_part->home = folder;
    return true;
}

bool
site_folder_part_at(const struct site_folder *folder, size_t index, struct site_folder *ret_part)
{
    if (!index)
        return site_folder_find_part(folder, "", ret_part);

    volume_refs_foreach(folder->site->volumes, volume) {
        if (!*volume->label) /* guest.conf names a disk's volume by its label */
            continue;
        index--;
        if (!index)
            return site_folder_find_part(folder, volume->label, ret_part);
    }
    return false;
}

int
site_folder_part(const struct site_folder *folder, const char *label, struct site_folder *ret_part)
{
    if (site_folder_find_part(folder, label, ret_part))
        return 0;
    return site_fail(folder->site, -ENODEV,
                     "it needs volume %s, which is not mounted on host %s, or is in another zone",
                     label, backup_job_host(folder->site->job));
}

int
site_folder_make(const struct site_folder *part)
{
    char above[PATH_MAX];
    tree_path(above, "%.*s", (int)(strrchr(part->path, '/') - part->path), part->path);

    int error = site_folder_is_guest(part) ? file_make_shared_folder(above, 0755)
                                           : file_make_folder(above, 0700);
    if (!error)
        error = file_make_folder(part->path, 0711);
    return site_fail_at(part->site, error, part->path);
}

int
site_folder_check_volumes(const struct site_folder *folder)
{
    if (!folder->site->pairing.lost && !folder->site->pairing.elsewhere)
        return 0;

    /* The index names the other volumes that have had a part. */
    json_auto_t *index = NULL;
    int error = snapshot_index_read(folder->path, &index);
    if (error)
        return error == -ENOENT ? 0 : site_fail_at(folder->site, error, folder->path);

    const json_t *label;
    size_t i;
    json_array_foreach(json_object_get(index, "volumes"), i, label) {
        struct site_folder part;
        if (site_folder_part(folder, json_string_value(label), &part))
            return site_fail(folder->site, -ENODEV, "%s; if it is lost, use botella volume forget",
                             folder->site->job->why.text);
    }
    return 0;
}

int
site_folder_check_unused(const struct site_folder *folder)
{
    struct target_error *why = &folder->site->job->why;
    struct site_folder part;

    for (size_t i = 0; site_folder_part_at(folder, i, &part); i++) {
        int error = file_check_unused(part.path, why->text, sizeof why->text);
        if (error)
            return error;
    }
    return 0;
}

const char *
site_folder_path(const struct site_folder *folder, const char *name, char to[PATH_MAX])
{
    return tree_path(to, "%s/%s", folder->path, name);
}

int
site_fail_at(const struct site *site, int error, const char *path)
{
    return error ? site_fail(site, error, "%s: %s", path, bot_strerror(error)) : 0;
}

static int
add_file(void *names, int folder, const struct dirent *entry)
{
    const char *name = entry->d_name;
    (void)folder;

    if (entry->d_type != DT_REG || name[0] == '.' || !strcmp(name, "run.json") ||
        !strcmp(name, GUEST_CONF_NAME))
        return 0;
    return json_array_append_new(names, json_string(name)) ? -EILSEQ : 0;
}

int
site_part_files(const struct site_folder *part, json_t **ret_names)
{
    *ret_names = json_array();
    return site_fail_at(part->site, tree_each(AT_FDCWD, part->path, add_file, *ret_names),
                        part->path);
}

static int
refuse_namesake(const struct site_folder *folder, const char *label, const char *file)
{
    return site_fail(
        folder->site, BOT_EREFUSED,
        "%s/%s on volume %s has the name of another of its files: rename or remove one",
        folder->others, file, label);
}

static int
check_disk(const struct site_folder *folder, const char *label, const char *file)
{
    struct site_folder part;
    int error = site_folder_part(folder, label, &part);
    if (error)
        return error;

    char path[PATH_MAX];
    struct stat status;
    if (lstat(site_folder_path(&part, file, path), &status))
        return site_fail_at(folder->site, -errno, path);
    if (!S_ISREG(status.st_mode) || !backup_is_file_name(file))
        return site_fail(folder->site, BOT_EREFUSED, "%s is not a plain file", path);
    return 0;
}

/* A guest's definition says which of its disks on other volumes are replicated. */
static int
find_disks(const struct site_folder *folder, json_t *outside)
{
    CLEANUP_FREE char *conf = NULL;
    int error = site_folder_definition(folder, &conf);
    if (error || !conf)
        return error;
    error = site_definition_flatten(&conf, outside, &folder->site->job->why);
    if (error)
        return error;

    const char *file;
    json_t *label;
    json_object_foreach(outside, file, label) {
        error = check_disk(folder, json_string_value(label), file);
        if (error)
            return error;
    }
    return 0;
}

int
site_folder_outside(const struct site_folder *folder, json_t **ret_outside)
{
    *ret_outside = json_object();
    if (site_folder_is_guest(folder))
        return find_disks(folder, *ret_outside);

    /* Every file in a replica's parts belongs to it. */
    struct site_folder part;
    for (size_t n = 1; site_folder_part_at(folder, n, &part); n++) {
        json_auto_t *names = NULL;
        int error = site_part_files(&part, &names);
        if (error)
            return error;

        const json_t *name;
        size_t i;
        json_array_foreach(names, i, name) {
            const char *file = json_string_value(name);
            if (json_object_get(*ret_outside, file))
                return refuse_namesake(folder, site_part_label(&part), file);
            json_object_set_new(*ret_outside, file, json_string(site_part_label(&part)));
        }
    }
    return 0;
}

int
site_folder_list(const struct site_folder *folder, json_t **ret_names, json_t **ret_outside)
{
    int error = site_part_files(folder, ret_names);
    if (error)
        return error;
    error = site_folder_outside(folder, ret_outside);
    if (error)
        return error;

    const char *file;
    json_t *label;
    json_object_foreach(*ret_outside, file, label) {
        if (json_array_has_text(*ret_names, file))
            return refuse_namesake(folder, json_string_value(label), file);
        json_array_append_new(*ret_names, json_string(file));
    }
    return 0;
}

int
site_folder_files(const struct site_folder *folder, json_t **ret_names)
{
    json_auto_t *outside = NULL;
    return site_folder_list(folder, ret_names, &outside);
}

int
site_folder_definition(const struct site_folder *folder, char **ret_text)
{
    char path[PATH_MAX];
    size_t size;

    *ret_text = NULL;
    int error = file_read(site_folder_path(folder, GUEST_CONF_NAME, path), GUEST_CONF_BYTES_MAX,
                          ret_text, &size);
    return error == -ENOENT ? 0 : site_fail_at(folder->site, error, path);
}

int
site_store(const struct site *site, const char *path, const char *text)
{
    int error = text ? file_replace(path, text, strlen(text), 0640) : -ENOMEM;
    return site_fail_at(site, error, path);
}
