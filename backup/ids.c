/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/ids.h"

#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define FILE_BYTES_MAX (16U << 20)

const char *
backup_ids_at(const json_t *ids, size_t i)
{
    return json_string_value(json_array_get(ids, i));
}

/* Returns the index of the first id that is not less than 'id'. */
static size_t
position_of(const json_t *ids, const char *id)
{
    size_t low = 0, high = json_array_size(ids);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (strcmp(backup_ids_at(ids, middle), id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool
backup_ids_has(const json_t *ids, const char *id)
{
    const char *found = backup_ids_at(ids, position_of(ids, id));
    return found && strcmp(found, id) == 0;
}

int
backup_ids_add(json_t *ids, const char *id, struct target_error *why)
{
    if (!backup_is_id(id) || backup_ids_has(ids, id))
        return 0;

    if (json_array_insert_new(ids, position_of(ids, id), json_string(id)))
        return backup_fail(why, -ENOMEM, "out of memory");
    return 0;
}

int
backup_ids_list(struct backup_store *store, const char *path, json_t *ids, struct target_error *why)
{
    struct target_listing list;
    int error = backup_store_list(store, path, &list, why);
    for (size_t i = 0; !error && i < list.count; i++)
        if (list.entries[i].is_directory)
            error = backup_ids_add(ids, list.entries[i].name, why);
    target_listing_free(&list);
    return error;
}

int
backup_ids_read(struct backup_store *store, const char *folder, json_t *ids,
                struct target_error *why)
{
    CLEANUP_FREE void *text = NULL;
    size_t size;
    int error = target_get_all(store->target, backup_path("%s/" BACKUP_IDS, folder).text,
                               FILE_BYTES_MAX, &text, &size, why);
    for (char *rest = text; !error && rest;)
        error = backup_ids_add(ids, strsep(&rest, "\n"), why);
    return backup_is_damage(error) ? 0 : error;
}

int
backup_ids_write(struct backup_store *store, const char *folder, const json_t *ids,
                 struct target_error *why)
{
    const struct backup_path path = backup_path("%s/" BACKUP_IDS, folder);
    size_t count = json_array_size(ids);
    if (!count)
        return backup_store_remove(store, path.text, why);

    json_auto_t *stored = json_array();
    int error = backup_ids_read(store, folder, stored, why);
    if (error || json_equal(stored, ids))
        return error;

    CLEANUP_FREE char *text = malloc(count * BACKUP_ID_SIZE + 1);
    if (!text)
        return backup_fail(why, -ENOMEM, "out of memory");

    /* A line is as long as an id with its NUL. */
    for (size_t i = 0; i < count; i++)
        snprintf(text + i * BACKUP_ID_SIZE, BACKUP_ID_SIZE + 1, "%.25s\n", backup_ids_at(ids, i));
    return target_put(store->target, path.text, text, count * BACKUP_ID_SIZE, why);
}
