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

static int
parse(const char *text, struct guest_conf **ret_conf, struct target_error *why)
{
    if ((*ret_conf = malloc(sizeof **ret_conf)))
        return guest_text_parse(text, strlen(text), GUEST_CONF_NAME, *ret_conf, why->text,
                                sizeof why->text);
    snprintf(why->text, sizeof why->text, "out of memory");
    return -ENOMEM;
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
    return json_object_size(settings) ? site_definition_change(text, json_incref(settings), why)
                                      : 0;
}

static bool
is_held(const struct guest_disk *disk, const json_t *outside)
{
    return disk->present && !disk->lun[0] &&
           (disk->backup || !disk->volume[0] ||
            !strcmp(json_str(outside, disk->file), disk->volume));
}

/* Snapshots, too, know a guest's files by their names. */
static int
check_names(const struct guest_conf *conf, const json_t *outside, struct target_error *why)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        for (unsigned m = 0; m < n; m++) {
            const struct guest_disk *one = &conf->disks[m], *other = &conf->disks[n];
            if (!is_held(one, outside) || !is_held(other, outside) ||
                strcmp(one->file, other->file) != 0 || !strcmp(one->volume, other->volume))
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
    json_auto_t *settings = json_object();
    int error = parse(*text, &conf, why);
    if (error || (error = check_names(conf, outside, why)))
        return error;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        if (disk->volume[0] && is_held(disk, outside) &&
            !json_object_set_new(outside, disk->file, json_string(disk->volume)))
            set_volume(settings, n, json_null());
    }
    return apply(text, settings, why);
}

int
site_definition_spread(char **text, const json_t *outside, struct target_error *why)
{
    CLEANUP_FREE struct guest_conf *conf = NULL;
    json_auto_t *settings = json_object();
    int error = parse(*text, &conf, why);
    for (unsigned n = 0; !error && n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        if (disk->present && !disk->volume[0] && json_object_get(outside, disk->file))
            set_volume(settings, n, json_object_get(outside, disk->file));
    }
    return error ? error : apply(text, settings, why);
}
