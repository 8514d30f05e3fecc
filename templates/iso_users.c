/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/iso_users.h"

#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/bin/register.h"
#include "hypervisor/files/guest_folder.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Another host may mount the volume elsewhere, so any path that ends in 'tail' ("/iso/NAME")
 * counts, unless it is on another volume. */
static bool
leads_to(const struct work *work, const char *file, const json_t *image, const char *tail)
{
    size_t length = strlen(file), before = length - MIN_OF(length, strlen(tail));
    if (json_says(image, "path", file))
        return true;
    if (*file != '/' || strcmp(file + before, tail))
        return false;
    for (unsigned i = 0; i < work->op.volumes.count; i++)
        if (strlen(work->op.volumes.items[i].mount_point) == before &&
            !strncmp(work->op.volumes.items[i].mount_point, file, before))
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

struct search {
    struct work *work;
    const struct volume_ref *volume;
    json_t *images;
};

/* A replica is visited with both of its definitions. */
static void
add_user(json_t *image, const struct registered *guest)
{
    bool is_here = guest->state == SURVEY_HERE;
    json_t *users = json_object_get(image, is_here ? "used_by" : "needed_by");
    json_auto_t *user = json_string(is_here ? guest->name : guest->title);
    if (is_here || !json_equal(user, json_array_get(users, json_array_size(users) - 1)))
        json_array_append(users, user);
}

static int
look_at_guest(void *arg, const struct registered *guest)
{
    const struct search *search = arg;
    struct work *work = search->work;
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    char key[320], tail[320];
    json_t *image;
    size_t i;
    if (guest->error || !conf)
        return op_fail_at(&work->op, conf ? guest->error : -ENOMEM, guest->path);
    bool valid = !guest_conf_parse(guest->text, guest->size, guest->path, NULL, conf);
    snprintf(key, sizeof key, "%s/%s", search->volume->uuid, guest->name);
    bool runs = guest->state == SURVEY_HERE && json_object_get(work->running, key);
    CLEANUP_FREE struct guest_conf *running = runs ? guest_folder_last_started(guest->folder)
                                                   : NULL;
    json_array_foreach(search->images, i, image) {
        snprintf(tail, sizeof tail, "/" ISO_FOLDER "/%s", json_str(image, "name"));
        if ((valid ? has_inserted(work, conf, image, tail) : strstr(guest->text, tail) != NULL) ||
            has_inserted(work, running, image, tail))
            add_user(image, guest);
    }
    return op_check_cancel(&work->op);
}

int
iso_users_find(struct work *work, json_t *images)
{
    json_t *image;
    size_t i;
    int error = 0;
    json_array_foreach(images, i, image)
        json_object_update_new(image, json_pack("{s:[], s:[]}", "used_by", "needed_by"));
    for (unsigned n = 0; !error && json_array_size(images) && n < work->op.volumes.count; n++) {
        const struct volume_ref *volume = &work->op.volumes.items[n];
        error = register_on(volume, SURVEY_ANY, look_at_guest,
                            &(struct search){ work, volume, images }, work->op.why);
    }
    return error;
}
