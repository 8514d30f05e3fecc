/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/salvage.h"

#include "api/args.h"
#include "backup/ids.h"
#include "backup/reader.h"
#include "base/file.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_conf.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define RANGES_MAX 500
#define MAP_NAME "salvage-map.json"

/* Returns the guest.conf of a point, to be freed, or NULL if it cannot be read. */
static char *
definition_of(struct backup_store *store, const char *folder, const char *id)
{
    struct backup_point *point = NULL;
    struct target_error ignored;
    char *text = NULL;

    if (!backup_point_load(store, folder, id, &point, &ignored))
        (void)!backup_read_text(store, point, GUEST_CONF_NAME, GUEST_CONF_BYTES_MAX, &text,
                                &ignored);

    backup_point_free(point);
    return text;
}

/* Returns a definition with the point's files that are named like disks, or NULL without memory. */
static char *
minimal_definition(const struct backup_point *point)
{
    char *text = NULL;
    size_t size;
    FILE *to = open_memstream(&text, &size);
    if (!to)
        return NULL;

    fprintf(to, "version = 1\nname = %s\nuuid = %s\nmemory = 1G\n",
            json_str(point->manifest, "guest"), json_str(point->manifest, "uuid"));
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        char name[32];
        snprintf(name, sizeof name, "disk%u.img", n);
        if (backup_point_file(point, name) >= 0)
            fprintf(to, "disk.%u.file = %s\n", n, name);
    }

    if (!fclose(to))
        return text;
    free(text);
    return NULL;
}

int
salvage_definition(struct backup_store *store, struct backup_point *point, json_t *warnings,
                   char **ret_text, struct target_error *why)
{
    json_auto_t *ids = json_array();
    int error = backup_ids_list(store, point->folder, ids, why);
    if (error)
        return error;

    /* The newest one that can be read is taken. */
    const char *id = NULL;
    char *text = NULL;
    for (size_t i = json_array_size(ids); !text && i-- > 0;) {
        id = backup_ids_at(ids, i);
        text = definition_of(store, point->folder, id);
    }

    json_array_append_new(warnings,
                          json_sprintf(GUEST_CONF_NAME " is lost and was replaced by %s%s: check "
                                                       "it before you start the guest",
                                       text ? "that of " : "a minimal one", text ? id : ""));

    int file = backup_point_file(point, GUEST_CONF_NAME);
    json_array_append_new(point->lost,
                          json_pack("{s:s, s:i, s:I, s:s}", "file", GUEST_CONF_NAME, "offset", 0,
                                    "length", (json_int_t)(file < 0 ? 0 : point->files[file].size),
                                    "why", "data"));

    *ret_text = text ? text : minimal_definition(point);
    if (!*ret_text)
        return backup_fail(why, -ENOMEM, "out of memory");
    return 0;
}

static void
save_map(json_t *result, const json_t *lost, const struct volume_ref *volume, const char *guest)
{
    CLEANUP_FREE char *text = json_dumps(lost, JSON_INDENT(1));
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/vms/%s/" MAP_NAME, volume->mount_point, guest);
    int error = text ? file_replace(path, text, strlen(text), 0600) : -ENOMEM;

    json_object_set_new(result, "omitted",
                        json_integer((json_int_t)json_array_size(lost) - RANGES_MAX));
    if (error)
        json_array_append_new(json_object_get(result, "warnings"),
                              json_sprintf("cannot write %s: %s", path, bot_strerror(error)));
    else
        json_object_set_new(result, "map", rpc_json_text(path));
}

void
salvage_report(struct backup_job *job, const struct backup_point *point,
               const struct volume_ref *volume, const char *guest)
{
    json_t *shown = json_array();
    json_int_t bytes = 0;
    json_t *range;
    size_t i;
    json_array_foreach(point->lost, i, range) {
        bytes += json_number(range, "length");
        if (i < RANGES_MAX)
            json_array_append(shown, range);
    }

    json_object_update_new(job->op.result,
                           json_pack("{s:o, s:I}", "lost", shown, "lost_bytes", bytes));
    if (json_array_size(point->lost) > RANGES_MAX)
        save_map(job->op.result, point->lost, volume, guest);
    if (!json_array_size(point->lost))
        return;

    backup_fail(
        &job->why, 0,
        "guest %s was restored from a damaged backup: %lld bytes are lost and read as zeros", guest,
        bytes);
    api_set_incomplete(job->op.result, BOT_ECORRUPT, job->why.text);
}
