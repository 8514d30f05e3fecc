/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/snapshot_journal.h"

#include "base/file.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <uuid/uuid.h>

#define JOURNAL_VERSION 100
#define JOURNAL_TRIES 3 /* the end of another journal removes the folder if it is empty */
#define INDEX_VERSION 1
#define INDEX_BYTES_MAX (64U << 10)
#define ABANDONED_MAX 16

/* --- the file --------------------------------------------------------------------------------- */

static const char *
journal_path(const char *volume, const char *guest, char to[PATH_MAX])
{
    return tree_path(to, "%s/" MOVE_FOLDER "/%s.json", volume, guest);
}

int
journal_file_read(const char *volume, const char *guest, char **ret_text, size_t *ret_size)
{
    char path[PATH_MAX];
    return file_read(journal_path(volume, guest, path), MOVE_JOURNAL_BYTES_MAX, ret_text, ret_size);
}

static int
write_once(const char *volume, const char *guest, const char *text)
{
    char path[PATH_MAX];
    tree_path(path, "%s/" MOVE_FOLDER, volume);
    if (mkdir(path, 0700) == 0) {
        int error = file_sync_folder_of(path);
        if (error)
            return error;
    } else if (errno != EEXIST) {
        return -errno;
    }

    return file_replace(journal_path(volume, guest, path), text, strlen(text), 0600);
}

int
journal_file_write(const char *volume, const char *guest, const char *text)
{
    if (!text)
        return -ENOMEM;

    int error = -ENOENT;
    for (unsigned turn = 0; error == -ENOENT && turn < JOURNAL_TRIES; turn++)
        error = write_once(volume, guest, text);
    return error;
}

int
journal_file_remove(const char *volume, const char *guest)
{
    char path[PATH_MAX];
    int error = file_remove(journal_path(volume, guest, path));
    (void)rmdir(tree_path(path, "%s/" MOVE_FOLDER, volume));
    return error == -ENOENT ? 0 : error;
}

/* --- the journal of a snapshot ---------------------------------------------------------------- */

json_t *
snapshot_journal_new(const char *action, const char *uuid, const char *volume_uuid,
                     const char *snapshot)
{
    return json_pack("{s:i, s:s, s:s, s:s, s:s, s:[]}", "version", JOURNAL_VERSION, "action",
                     action, "uuid", uuid, "home_uuid", volume_uuid, "snapshot", snapshot,
                     "volumes");
}

bool
snapshot_journal_is(const json_t *journal, const char *action)
{
    return json_says(journal, "action", action);
}

static bool
is_name(const json_t *name)
{
    return json_is_string(name) && !text_check_name(json_string_value(name));
}

static bool
are_names(const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        if (!is_name(json_array_get(names, i)))
            return false;
    return json_is_array(names);
}

static bool
has_uuid(const json_t *json, const char *key)
{
    uuid_t binary;
    return uuid_parse(json_str(json, key), binary) == 0;
}

static bool
is_valid(const json_t *journal)
{
    const json_t *clone = json_object_get(journal, "clone");
    if (!has_uuid(journal, "uuid") || !has_uuid(journal, "home_uuid") ||
        !is_name(json_object_get(journal, "snapshot")) ||
        !are_names(json_object_get(journal, "volumes")))
        return false;

    if (snapshot_journal_is(journal, "clone"))
        return has_uuid(clone, "uuid") && is_name(json_object_get(clone, "name")) &&
               is_name(json_object_get(clone, "stage")) &&
               strcasecmp(json_str(clone, "uuid"), json_str(journal, "uuid")) != 0;
    return snapshot_journal_is(journal, "create") || snapshot_journal_is(journal, "delete") ||
           snapshot_journal_is(journal, "rollback");
}

int
snapshot_journal_parse(const char *text, size_t size, json_t **ret_journal)
{
    json_auto_t *journal = json_loadb(text, size, 0, NULL);
    long long version = json_number(journal, "version");
    if (!json_is_object(journal))
        return BOT_ECORRUPT;
    if (version != JOURNAL_VERSION)
        return version < JOURNAL_VERSION ? -ENOENT : BOT_EVERSION;
    if (!is_valid(journal))
        return BOT_ECORRUPT;

    *ret_journal = json_incref(journal);
    return 0;
}

int
snapshot_journal_read(const char *volume, const char *guest, json_t **ret_journal)
{
    CLEANUP_FREE char *text = NULL;
    size_t size;
    int error = journal_file_read(volume, guest, &text, &size);
    return error ? error : snapshot_journal_parse(text, size, ret_journal);
}

int
snapshot_journal_check_start(const char *volume, const char *guest, char *why, size_t why_size)
{
    json_auto_t *journal = NULL;
    char path[PATH_MAX];
    int error = snapshot_journal_read(volume, guest, &journal);
    if (snapshot_journal_is(journal, "rollback")) {
        snprintf(why, why_size,
                 "its rollback to snapshot %s is not complete yet; try again in a moment, or see "
                 "botella status",
                 json_text(journal, "snapshot"));
        return -EBUSY;
    }
    if (!error || error == -ENOENT)
        return 0;

    /* Without an index, the guest has no snapshot that spans volumes. */
    tree_path(path, "%s/vms/%s/" SNAPSHOT_INDEX_NAME, volume, guest);
    if (access(path, F_OK) && errno == ENOENT)
        return 0;

    snprintf(why, why_size, "%s may record an unfinished rollback, but cannot be read: %s",
             journal_path(volume, guest, path), bot_strerror(error));
    return -EBUSY;
}

int
snapshot_journal_end_rollback(const char *volume, const char *guest)
{
    json_auto_t *journal = NULL;
    int error = snapshot_journal_read(volume, guest, &journal);
    if (snapshot_journal_is(journal, "rollback"))
        return journal_file_remove(volume, guest);
    return error == -ENOENT || error == BOT_ECORRUPT || error == BOT_EVERSION ? 0 : error;
}

/* --- the index -------------------------------------------------------------------------------- */

int
snapshot_index_parse(const char *text, size_t size, json_t **ret_index)
{
    json_auto_t *index = json_loadb(text, size, 0, NULL);
    if (json_number(index, "version") > INDEX_VERSION)
        return BOT_EVERSION;
    if (!are_names(json_object_get(index, "volumes")) ||
        !json_is_array(json_object_get(index, "abandoned")))
        return BOT_ECORRUPT;
    *ret_index = json_incref(index);
    return 0;
}

int
snapshot_index_read(const char *folder, json_t **ret_index)
{
    CLEANUP_FREE char *text = NULL;
    char path[PATH_MAX];
    size_t size;
    int error = file_read(tree_path(path, "%s/" SNAPSHOT_INDEX_NAME, folder), INDEX_BYTES_MAX,
                          &text, &size);
    return error ? error : snapshot_index_parse(text, size, ret_index);
}

static int
write_index(const char *folder, const json_t *index)
{
    CLEANUP_FREE char *text = json_dumps(index, JSON_INDENT(2));
    char path[PATH_MAX];
    if (!text)
        return -ENOMEM;
    return file_replace(tree_path(path, "%s/" SNAPSHOT_INDEX_NAME, folder), text, strlen(text),
                        0640);
}

int
snapshot_index_add(const char *folder, const json_t *labels, int64_t abandoned_ns)
{
    json_auto_t *old = NULL;
    int error = snapshot_index_read(folder, &old);
    if (error && error != -ENOENT)
        return error;

    json_auto_t *index = old ? json_deep_copy(old)
                             : json_pack("{s:i, s:[], s:[]}", "version", INDEX_VERSION, "volumes",
                                         "abandoned");
    json_t *volumes = json_object_get(index, "volumes");
    json_t *abandoned = json_object_get(index, "abandoned");
    if (!index)
        return -ENOMEM;

    for (size_t i = 0; i < json_array_size(labels); i++) {
        json_t *label = json_array_get(labels, i);
        if (!json_array_has(volumes, label) && json_array_append(volumes, label))
            return -ENOMEM;
    }

    json_auto_t *time = json_integer(abandoned_ns);
    if (abandoned_ns && !json_array_has(abandoned, time) && json_array_append(abandoned, time))
        return -ENOMEM;
    if (json_array_size(abandoned) > ABANDONED_MAX)
        json_array_remove(abandoned, 0);

    return json_equal(index, old) ? 0 : write_index(folder, index);
}

int
snapshot_index_remove(const char *folder, const char *label)
{
    json_auto_t *index = NULL;
    int error = snapshot_index_read(folder, &index);
    if (error)
        return error == -ENOENT ? 0 : error;

    json_t *volumes = json_object_get(index, "volumes");
    for (size_t i = 0; i < json_array_size(volumes); i++) {
        if (strcmp(json_string_value(json_array_get(volumes, i)), label) == 0) {
            json_array_remove(volumes, i);
            return write_index(folder, index);
        }
    }
    return 0;
}
