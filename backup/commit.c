/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/commit.h"

#include "backup/ids.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

int
backup_point_begin(struct backup_store *store, const char *folder, const char *id,
                   struct target_error *why)
{
    return target_mkdir(store->target, backup_path("%s/%s", folder, id).text, why);
}

static int
put(struct backup_store *store, const struct backup_commit *commit, const char *name,
    const void *data, size_t size, struct target_error *why)
{
    return backup_store_put(store, backup_path("%s/%s/%s", commit->folder, commit->id, name).text,
                            data, size, why);
}

static int
record_id(struct backup_store *store, const struct backup_commit *commit, struct target_error *why)
{
    json_auto_t *ids = json_array();

    int error = backup_ids_read(store, commit->folder, ids, why);
    if (error)
        return error;
    error = backup_ids_list(store, commit->folder, ids, why);
    if (error)
        return error;
    error = backup_ids_add(ids, commit->id, why);
    if (error)
        return error;

    return backup_ids_write(store, commit->folder, ids, why);
}

/* Checks that the directory 'path' appears in the listing of its parent. */
static int
check_listed(struct backup_store *store, struct backup_path path, struct target_error *why)
{
    struct target_listing list;
    char *name = strrchr(path.text, '/');
    *name++ = '\0';

    int error = backup_store_list(store, path.text, &list, why);
    if (error)
        return error;

    const struct target_entry *entry = backup_listed(&list, name);
    if (!entry || !entry->is_directory)
        error = backup_unlisted(why, backup_path("%s/%s", path.text, name).text);
    target_listing_free(&list);
    return error;
}

/* Checks that a restore would find the new point. */
static int
confirm(struct backup_store *store, const struct backup_commit *commit, struct target_error *why)
{
    int error = backup_lock_renew(commit->lock, true, why);
    if (error)
        return error;

    error = check_listed(store, backup_path("%s", commit->folder), why);
    if (error)
        return error;
    error = check_listed(store, backup_path("%s/%s", commit->folder, commit->id), why);
    if (error)
        return error;

    struct backup_point *point = NULL;
    error = backup_point_load(store, commit->folder, commit->id, &point, why);
    backup_point_free(point);
    return error;
}

int
backup_point_commit(struct backup_store *store, const struct backup_commit *commit,
                    struct target_error *why)
{
    int error = put(store, commit, BACKUP_CATALOG, commit->catalog, strlen(commit->catalog), why);
    if (error)
        return error;
    error = put(store, commit, BACKUP_SCRIPT, commit->script, strlen(commit->script), why);
    if (error)
        return error;
    if (commit->spare_size) {
        error = put(store, commit, BACKUP_SPARE, commit->spare, commit->spare_size, why);
        if (error)
            return error;
    }

    /* A bucket's policy may not allow that name.  A point without an owner is better than none. */
    if (commit->owner) {
        error = backup_owner_save(store, commit->folder, commit->id, commit->owner, why);
        if (error && error != -EACCES)
            return error;
    }

    /* Whoever has taken over the lock may have pruned the packs. */
    error = backup_lock_renew(commit->lock, true, why);
    if (error)
        return error;

    error = record_id(store, commit, why);
    if (error)
        return error;
    error = put(store, commit, BACKUP_MANIFEST, commit->manifest, strlen(commit->manifest), why);
    if (error)
        return error;

    /* The point is valid without the marker, which reveals a lost manifest.  If the server confirms
     * nothing, it also tells pruning since when that has had the point. */
    char marker[BACKUP_COMPLETE_MAX] = "";
    if (!target_is_durable(store->target))
        snprintf(marker, sizeof marker, "%lld\n", (long long)backup_wall_ms());
    (void)!put(store, commit, BACKUP_COMPLETE, marker, strlen(marker), why);
    return confirm(store, commit, why);
}
