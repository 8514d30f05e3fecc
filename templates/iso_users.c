/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/iso_users.h"

#include "base/file.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/guest_folder.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Another host may mount the volume elsewhere, so any path that ends in 'tail' ("/iso/NAME")
 * counts, unless it is on another volume. */
static bool
leads_to(const struct work *work, const char *file, const json_t *image, const char *tail)
{
    size_t length = strlen(file), before = length - MIN_OF(length, strlen(tail));
    if (!strcmp(file, json_text(image, "path")))
        return true;
    if (*file != '/' || strcmp(file + before, tail))
        return false;
    for (unsigned i = 0; i < work->volume_count; i++)
        if (strlen(work->volumes[i].mount_point) == before &&
            !strncmp(work->volumes[i].mount_point, file, before))
            return false;
    return true;
}

static bool
has_inserted(const struct work *work, const struct guest_conf *conf, const json_t *image,
             const char *tail)
{
    for (unsigned n = 0; conf && n < GUEST_CDROMS_MAX; n++)
        if (conf->cdroms[n].present && conf->cdroms[n].media == GUEST_MEDIA_INSERTED &&
            leads_to(work, conf->cdroms[n].file, image, tail))
            return true;
    return false;
}

static int
look_at_guest(struct work *work, const struct work_volume *volume, const char *name, json_t *images)
{
    char folder[WORK_PATH_SIZE / 2], path[WORK_PATH_SIZE], key[320], tail[320];
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    CLEANUP_FREE char *text = NULL;
    json_t *image;
    size_t size, i;
    snprintf(folder, sizeof folder, "%s/vms/%s", volume->mount_point, name);
    snprintf(path, sizeof path, "%s/" GUEST_CONF_NAME, folder);
    int error = conf ? file_read(path, GUEST_CONF_BYTES_MAX, &text, &size) : -ENOMEM;
    if (error)
        return error == -ENOENT || error == -ENOTDIR ? 0 : work_fail_at(work, error, path);
    bool valid = !guest_conf_parse(text, size, path, NULL, conf);
    snprintf(key, sizeof key, "%s/%s", volume->uuid, name);
    bool runs = json_object_get(work->running, key);
    CLEANUP_FREE struct guest_conf *running = runs ? guest_folder_last_started(folder) : NULL;
    json_array_foreach(images, i, image) {
        snprintf(tail, sizeof tail, "/" ISO_FOLDER "/%s", json_text(image, "name"));
        if ((valid ? has_inserted(work, conf, image, tail) : strstr(text, tail) != NULL) ||
            has_inserted(work, running, image, tail))
            json_array_append_new(json_object_get(image, "used_by"), json_string(name));
    }
    return 0;
}

static int
look_at_volume(struct work *work, const struct work_volume *volume, json_t *images)
{
    char path[WORK_PATH_SIZE];
    struct dirent **entries;
    int error = 0;
    snprintf(path, sizeof path, "%s/vms", volume->mount_point);
    int count = scandir(path, &entries, NULL, versionsort);
    if (count < 0)
        return errno == ENOENT ? 0 : work_fail_at(work, -errno, path);
    for (int i = 0; i < count; i++) {
        if (!error)
            error = work_check_cancel(work);
        if (!error && !text_check_name(entries[i]->d_name))
            error = look_at_guest(work, volume, entries[i]->d_name, images);
        free(entries[i]);
    }
    free(entries);
    return error;
}

int
iso_users_find(struct work *work, json_t *images)
{
    json_t *image;
    size_t i;
    int error = 0;
    json_array_foreach(images, i, image)
        json_object_set_new(image, "used_by", json_array());
    for (unsigned n = 0; !error && json_array_size(images) && n < work->volume_count; n++)
        error = look_at_volume(work, &work->volumes[n], images);
    return error;
}
