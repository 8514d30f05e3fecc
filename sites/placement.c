/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/placement.h"

#include "base/json_member.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_text.h"
#include "sites/definition.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* The caller frees '*ret_conf', also after an error. */
static int
parse(const char *text, struct guest_conf **ret_conf, struct target_error *why)
{
    *ret_conf = malloc(sizeof **ret_conf);
    if (!*ret_conf) {
        snprintf(why->text, sizeof why->text, "out of memory");
        return -ENOMEM;
    }
    return guest_text_parse(text, strlen(text), GUEST_CONF_NAME, *ret_conf, why->text,
                            sizeof why->text);
}

static void
set_volume(json_t *settings, unsigned n, json_t *label)
{
    char key[32];
    snprintf(key, sizeof key, "disk.%u.volume", n);
    json_object_set(settings, key, label);
}

static int
apply(char **text, json_t *settings, struct target_error *why)
{
    if (!json_object_size(settings))
        return 0;
    return site_definition_change(text, json_incref(settings), why);
}

/* Whether a point has the disk's file. */
static bool
is_held(const struct guest_disk *disk, const json_t *outside)
{
    if (!disk->present || disk->lun[0])
        return false;
    return disk->backup || !disk->volume[0] || json_says(outside, disk->file, disk->volume);
}

/* Whether they are different files with one name. */
static bool
are_namesakes(const struct guest_disk *one, const struct guest_disk *other)
{
    return strcmp(one->file, other->file) == 0 && strcmp(one->volume, other->volume) != 0;
}

/* A point, like any snapshot, knows a guest's files by their names alone. */
static int
check_names(const struct guest_conf *conf, const json_t *outside, struct target_error *why)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        for (unsigned m = 0; m < n; m++) {
            const struct guest_disk *one = &conf->disks[m], *other = &conf->disks[n];
            if (!is_held(one, outside) || !is_held(other, outside) || !are_namesakes(one, other))
                continue;

            snprintf(why->text, sizeof why->text,
                     "the files of disk.%u and disk.%u are both named %s: rename one", m, n,
                     one->file);
            return BOT_EREFUSED;
        }
    }
    return 0;
}

int
site_definition_flatten(char **text, json_t *outside, struct target_error *why)
{
    CLEANUP_FREE struct guest_conf *conf = NULL;
    int error = parse(*text, &conf, why);
    if (error)
        return error;
    error = check_names(conf, outside, why);
    if (error)
        return error;

    json_auto_t *settings = json_object();
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        if (!disk->volume[0] || !is_held(disk, outside))
            continue;
        if (json_object_set_new(outside, disk->file, json_string(disk->volume)) == 0)
            set_volume(settings, n, json_null());
    }
    return apply(text, settings, why);
}

int
site_definition_spread(char **text, const json_t *outside, struct target_error *why)
{
    CLEANUP_FREE struct guest_conf *conf = NULL;
    int error = parse(*text, &conf, why);
    if (error)
        return error;

    json_auto_t *settings = json_object();
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        json_t *label = json_object_get(outside, disk->file);
        if (disk->present && !disk->volume[0] && label)
            set_volume(settings, n, label);
    }
    return apply(text, settings, why);
}
