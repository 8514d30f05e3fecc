/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/find.h"

#include "backup/ids.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define UUID_LENGTH 36

bool
backup_folder_is_cluster(const struct backup_folder *folder)
{
    return strcmp(folder->guest, BACKUP_CLUSTER_NAME) == 0;
}

/* Splits the name of a directory NAME.UUID; returns false for anything else. */
static bool
parse_folder(const char *session, const struct target_entry *entry,
             struct backup_folder *ret_folder)
{
    size_t length = strlen(entry->name);
    uuid_t uuid;
    if (!entry->is_directory || length < UUID_LENGTH + 2 || length > UUID_LENGTH + BACKUP_NAME_SIZE)
        return false;

    const char *dot = entry->name + length - UUID_LENGTH - 1;
    if (*dot != '.' || uuid_parse(dot + 1, uuid))
        return false;

    *ret_folder = (struct backup_folder){ .time_ms = 0 };
    snprintf(ret_folder->path, sizeof ret_folder->path, "%.63s/%.100s", session, entry->name);
    snprintf(ret_folder->guest, sizeof ret_folder->guest, "%.*s", (int)(dot - entry->name),
             entry->name);
    text_copy(ret_folder->session, session);
    uuid_unparse_lower(uuid, ret_folder->uuid);
    return text_check_name(ret_folder->guest) == 0 || backup_folder_is_cluster(ret_folder);
}

/* An empty zone or label becomes "-", since "" tells that no manifest could be read. */
static void
take_names(struct backup_folder *folder, const json_t *manifest)
{
    text_copy(folder->guest, json_str(manifest, "guest"));
    text_copy(folder->zone, text_or_dash(json_str(manifest, "zone")));
    text_copy(folder->volume, text_or_dash(json_str(manifest, "volume")));
    snprintf(folder->source, sizeof folder->source, "%s", json_str(manifest, "source"));
}

/* Whether the id alone rules out a match with 'at'.  No id is behind its point's time. */
static bool
cannot_match(const char *id, const char *at)
{
    if (!at)
        return false;
    if (backup_is_id(at))
        return strcmp(id, at) != 0;
    return strcmp(id, at) < 0;
}

/* Reads manifests, newest first, until 'folder' has its names and its newest matching point. */
static int
describe(struct backup_store *store, const char *at, struct backup_folder *folder,
         struct target_error *why)
{
    json_auto_t *ids = json_array();
    int error = backup_ids_list(store, folder->path, ids, why);
    if (error)
        return error;
    error = backup_ids_read(store, folder->path, ids, why);
    if (error)
        return error;

    bool is_named = backup_folder_is_cluster(folder);
    for (size_t i = json_array_size(ids); i-- > 0 && !(is_named && folder->newest[0]);) {
        const char *id = backup_ids_at(ids, i);
        if (is_named && cannot_match(id, at))
            continue;

        struct backup_point *point = NULL;
        error = backup_point_peek(store, folder->path, id, &point, why);
        if (error != -ENOENT && !folder->newest[0] && backup_id_matches(id, point, at)) {
            text_copy(folder->newest, id);
            folder->time_ms = point ? json_number(point->manifest, "time_ms") : 0;
        }
        if (point && !is_named) {
            take_names(folder, point->manifest);
            is_named = true;
        }
        backup_point_free(point);

        if (error && !backup_is_damage(error) && error != BOT_EVERSION)
            return error;
    }
    return 0;
}

/* Counts the existing guests that have 'value' as their 'key'; returns the last one's name. */
static size_t
count_guests(const struct backup_query *query, const char *key, const char *value,
             const char **ret_name)
{
    bool is_uuid = strcmp(key, "uuid") == 0;
    const json_t *guest;
    size_t i, count = 0;

    json_array_foreach(query->guests, i, guest) {
        bool matches = is_uuid ? json_says_uuid(guest, key, value) : json_says(guest, key, value);
        if (!matches)
            continue;
        count++;
        if (ret_name)
            *ret_name = json_str(guest, "name");
    }
    return count;
}

/* Of a guest and its copies, only the one that was backed up has the folder's source or name. */
static void
set_name(const struct backup_query *query, struct backup_folder *folder)
{
    const char *name = NULL;
    size_t count = count_guests(query, "uuid", folder->uuid, &name);
    if (count > 1 && folder->source[0])
        count = count_guests(query, "source", folder->source, &name);

    if (count == 1)
        text_copy(folder->name, name);
    else
        memcpy(folder->name, folder->guest, sizeof folder->name);
}

/* A former name counts for as long as no other guest has taken it. */
static bool
has_name(const struct backup_query *query, const struct backup_folder *folder)
{
    return !strcmp(query->guest, folder->name) ||
           (!strcmp(query->guest, folder->guest) &&
            !count_guests(query, "name", query->guest, NULL));
}

/* Whether the guest that was asked for by name exists, and has the UUID of 'folder'. */
static bool
is_own(const struct backup_query *query, const struct backup_folder *folder)
{
    const json_t *guest;
    size_t i;
    json_array_foreach(query->guests, i, guest)
        if (json_says(guest, "name", query->guest) && json_says_uuid(guest, "uuid", folder->uuid))
            return true;
    return false;
}

/* If the guest that was asked for exists, drops the folders of others that had its name, unless
 * only those have a matching point and the query allows them. */
static void
drop_namesakes(const struct backup_query *query, struct backup_folders *folders)
{
    if (!query->guest || !count_guests(query, "name", query->guest, NULL))
        return;

    bool drops = query->no_namesakes;
    for (size_t i = 0; i < folders->count; i++)
        drops |= folders->items[i].newest[0] && is_own(query, &folders->items[i]);

    size_t count = 0;
    for (size_t i = 0; i < folders->count; i++)
        if (!drops || is_own(query, &folders->items[i]))
            memmove(&folders->items[count++], &folders->items[i], sizeof *folders->items);
    folders->count = count;
}

static int
add_folder(struct backup_store *store, const struct backup_query *query,
           struct backup_folder *folder, struct backup_folders *folders, struct target_error *why)
{
    uuid_t uuid;
    bool by_uuid = query->guest && uuid_parse(query->guest, uuid) == 0;
    if ((by_uuid && strcasecmp(query->guest, folder->uuid)) ||
        (backup_folder_is_cluster(folder) && !query->with_cluster))
        return 0;

    int error = backup_store_step(store, 0, 0, why);
    if (error)
        return error;
    error = describe(store, query->at, folder, why);
    if (error)
        return error;

    set_name(query, folder);
    if (query->guest && !by_uuid && !has_name(query, folder))
        return 0;

    struct backup_folder *items = reallocarray(folders->items, folders->count + 1, sizeof *items);
    if (!items)
        return backup_fail(why, -ENOMEM, "out of memory");
    folders->items = items;
    items[folders->count++] = *folder;
    return 0;
}

static int
add_session(struct backup_store *store, const struct backup_query *query, const char *session,
            struct backup_folders *folders, struct target_error *why)
{
    struct target_listing list;
    struct backup_folder folder;
    int error = backup_store_list(store, session, &list, why);
    for (size_t i = 0; !error && i < list.count; i++)
        if (parse_folder(session, &list.entries[i], &folder))
            error = add_folder(store, query, &folder, folders, why);
    target_listing_free(&list);
    return error;
}

static int
add_sessions(struct backup_store *store, const struct backup_query *query,
             struct backup_folders *ret_folders, struct target_error *why)
{
    *ret_folders = (struct backup_folders){ .count = 0 };
    if (query->session && text_check_name(query->session))
        return backup_fail(why, -EINVAL, "\"%.64s\" is not a valid session name", query->session);
    if (query->session)
        return add_session(store, query, query->session, ret_folders, why);

    struct target_listing list;
    int error = target_list(store->target, "", &list, why);
    if (error)
        return error;

    for (size_t i = 0; !error && i < list.count; i++)
        if (list.entries[i].is_directory && !text_check_name(list.entries[i].name))
            error = add_session(store, query, list.entries[i].name, ret_folders, why);
    target_listing_free(&list);
    return error;
}

int
backup_folders(struct backup_store *store, const struct backup_query *query,
               struct backup_folders *ret_folders, struct target_error *why)
{
    int error = add_sessions(store, query, ret_folders, why);
    drop_namesakes(query, ret_folders);
    return error;
}

bool
backup_folder_is_newer(const struct backup_folder *a, const struct backup_folder *b)
{
    if (a->time_ms && b->time_ms)
        return a->time_ms > b->time_ms;
    return strcmp(a->newest, b->newest) > 0;
}

int
backup_folder_for(struct backup_store *store, const char *session, const char *guest,
                  const char *uuid, char ret_path[BACKUP_FOLDER_SIZE], struct target_error *why)
{
    struct target_listing list;
    struct backup_folder folder;

    snprintf(ret_path, BACKUP_FOLDER_SIZE, "%.63s/%.63s.%.36s", session, guest, uuid);

    /* The listing, which finds a renamed guest's folder, costs a request per guest in S3. */
    if (target_size(store->target, ret_path, &(uint64_t){ 0 }, why) == -EISDIR)
        return 0;

    int error = backup_store_list(store, session, &list, why);
    for (size_t i = 0; !error && i < list.count; i++) {
        if (parse_folder(session, &list.entries[i], &folder) && !strcasecmp(folder.uuid, uuid)) {
            text_copy_into(ret_path, BACKUP_FOLDER_SIZE, folder.path);
            break;
        }
    }
    target_listing_free(&list);
    return error;
}

/* A guest that was restored has a new UUID, but is on the same volume. */
static bool
is_another_guest(const struct backup_folder *a, const struct backup_folder *b)
{
    return strcmp(a->uuid, b->uuid) && a->zone[0] && b->zone[0] &&
           (strcmp(a->zone, b->zone) || strcmp(a->volume, b->volume));
}

int
backup_find(struct backup_store *store, const struct backup_query *query,
            struct backup_point **ret_point, struct target_error *why)
{
    const struct backup_folder *best = NULL;
    struct backup_folders folders;
    int error = backup_folders(store, query, &folders, why);
    CLEANUP_FREE struct backup_folder *items = folders.items;
    if (error)
        return error;

    for (size_t i = 0; i < folders.count; i++) {
        if (!items[i].newest[0])
            continue;
        if (best && is_another_guest(best, &items[i]))
            return backup_fail(why, BOT_EREFUSED,
                               "there are backups of %s from volume %s (%s) and from volume %s "
                               "(%s): name the guest by its UUID",
                               best->guest, best->volume, best->uuid, items[i].volume,
                               items[i].uuid);
        if (!best || backup_folder_is_newer(&items[i], best))
            best = &items[i];
    }

    if (!best)
        return backup_fail(why, -ENOENT,
                           "%s has no restore point%s%.64s of guest %.64s; see botella backup ls",
                           target_name(store->target), query->at ? " " : "",
                           query->at ? query->at : "", query->guest ? query->guest : "*");

    error = backup_point_load(store, best->path, best->newest, ret_point, why);
    if (backup_is_damage(error))
        backup_fail(why, error, "%s; choose another restore point with --at or --session",
                    why->text);
    return error;
}
