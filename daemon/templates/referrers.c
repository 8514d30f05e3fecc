/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/templates/referrers.h"

#include "base/file.h"
#include "base/log.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/conf/guest_rules.h"
#include "hypervisor/conf/guest_update.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define WHY_SIZE 512

int
referrers_rewrite(const char *volume, const char *name, const json_t *map, char *why,
                  size_t why_size)
{
    CLEANUP_GUEST_UNLOCK struct guest_lock *lock = NULL;
    int error = guest_lock(volume, name, &lock, why, why_size);
    if (error)
        return error;
    return guest_conf_update(lock, guest_rules_edit, (void *)map, why, why_size);
}

/* Takes over 'map'. */
static int
rewrite(const json_t *referrer, json_t *map, char why[WHY_SIZE])
{
    if (!map)
        return -ENOMEM;

    int error = referrers_rewrite(json_str(referrer, "mount_point"), json_str(referrer, "guest"),
                                  map, why, WHY_SIZE);
    json_decref(map);
    return error;
}

static int
refuse(struct work *work, const char *referrer, const char *why)
{
    return op_fail(&work->op, BOT_EREFUSED,
                   "guest %s was not renamed, because the placement rules of guest %s cannot be "
                   "updated: %s",
                   json_text(work->op.args, "guest"), referrer, why);
}

/* Adds the guest 'name' to the referrers if its rules name the guest that is being renamed. */
static int
examine(struct work *work, const struct volume_ref *volume, const char *name)
{
    char path[WORK_PATH_SIZE], why[WHY_SIZE] = "";
    CLEANUP_FREE char *text = NULL;
    size_t size;

    snprintf(path, sizeof path, "%s/vms/%s/" GUEST_CONF_NAME, volume->mount_point, name);
    int error = file_read(path, GUEST_CONF_BYTES_MAX, &text, &size);
    if (error == -ENOENT || error == -ENOTDIR)
        return 0;
    if (error)
        return refuse(work, name, bot_strerror(error));

    json_t *values = guest_text_values(text);
    bool refers = guest_rules_have(values, json_str(work->op.args, "guest"));
    bool has_new = guest_rules_have(values, json_str(work->op.args, "to"));
    json_decref(values);
    if (!refers)
        return 0;

    if (guest_text_parse(text, size, path, NULL, why, sizeof why))
        return refuse(work, name, why);
    json_t *referrer = json_pack("{s:s, s:s, s:s, s:b}", "guest", name, "volume", volume->uuid,
                                 "mount_point", volume->mount_point, "had_new_name", has_new);
    return json_array_append_new(work->referrers, referrer) ? -ENOMEM : 0;
}

/* Reads the files, as the inventory may not know of an edit by hand yet. */
static int
search(struct work *work, const struct volume_ref *volume)
{
    char path[WORK_PATH_SIZE];
    struct dirent **entries;
    snprintf(path, sizeof path, "%s/vms", volume->mount_point);
    int count = scandir(path, &entries, NULL, alphasort);
    if (count < 0)
        return errno == ENOENT ? 0 : op_fail_at(&work->op, -errno, path);

    int error = 0;
    for (int i = 0; i < count; i++) {
        if (!error && !text_check_name(entries[i]->d_name))
            error = examine(work, volume, entries[i]->d_name);
        free(entries[i]);
    }
    free((void *)entries);
    return error;
}

/* Returns the UUIDs that the old name stands for; NULL if they cannot replace it. */
static json_t *
uuids_of_name(const struct work *work, const char *uuid)
{
    json_t *list = json_object_get(work->rule_map, json_str(work->op.args, "guest")), *item;
    size_t i;
    json_array_foreach(list, i, item)
        if (strcasecmp(json_string_value(item), uuid) == 0)
            return list;
    return NULL;
}

int
referrers_prepare(struct work *work, const char *uuid)
{
    const char *from = json_str(work->op.args, "guest");
    const char *to = json_str(work->op.args, "to");
    json_t *uuids = uuids_of_name(work, uuid);
    int error = 0;

    work->referrers = json_array();
    for (unsigned i = 0; !error && i < work->op.volumes.count; i++)
        if (strcmp(work->op.volumes.items[i].zone, work->volume->zone) == 0)
            error = search(work, &work->op.volumes.items[i]);

    for (size_t i = 0; !error && i < json_array_size(work->referrers); i++) {
        json_t *referrer = json_array_get(work->referrers, i);
        char why[WHY_SIZE] = "out of memory";
        if (uuids)
            error = rewrite(referrer, json_pack("{s:O}", from, uuids), why);
        if (!uuids || error == -E2BIG) {
            error = rewrite(referrer, json_pack("{s:[s, s]}", from, from, to), why);
            json_object_set_new(referrer, "by_name", json_boolean(!error));
        }
        if (error)
            error = refuse(work, json_text(referrer, "guest"), why);
    }
    return error;
}

void
referrers_finish(struct work *work, bool renamed)
{
    const char *from = json_str(work->op.args, "guest");
    const char *to = json_str(work->op.args, "to");
    const char *spare = renamed ? from : to;
    json_t *referrer;
    size_t i;

    json_array_foreach(work->referrers, i, referrer) {
        char why[WHY_SIZE] = "out of memory";
        if (renamed && json_says(referrer, "guest", from) &&
            json_says(referrer, "volume", work->volume->uuid))
            json_object_set_new(referrer, "guest", json_string(to));

        bool needed = renamed ? work->has_namesake : json_flag(referrer, "had_new_name");
        if (!json_flag(referrer, "by_name") || needed)
            continue;
        if (rewrite(referrer, json_pack("{s:[]}", spare), why))
            log_warn("the placement rules of guest %s still have the name %s: %s",
                     json_text(referrer, "guest"), spare, why);
    }
}
