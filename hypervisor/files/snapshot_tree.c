/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/snapshot_tree.h"

#include "base/file.h"
#include "base/log.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/files/guest_memory.h"
#include "hypervisor/files/guest_snapshot.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#define FORMAT 1
#define FILE_NAME GUEST_SNAPSHOT_PREFIX ".tree"
#define FILE_BYTES_MAX ((size_t)16 << 20)

json_t *
snapshot_tree_entry(const json_t *tree, const char *name)
{
    json_t *entry = name ? json_object_get(json_object_get(tree, "snapshots"), name) : NULL;
    return json_is_object(entry) ? entry : NULL;
}

/* NULL removes the key. */
static void
set_name(json_t *object, const char *key, const char *name)
{
    if (name)
        json_object_set_new(object, key, json_string(name));
    else
        json_object_del(object, key);
}

/* The first of 'name' and its ancestors in 'stored' that is a key of 'alive', or NULL. */
static const char *
survivor(const json_t *stored, const json_t *alive, const char *name)
{
    /* A damaged file may hold a cycle, so the steps are counted. */
    size_t steps = json_object_size(json_object_get(stored, "snapshots"));
    while (name && !json_object_get(alive, name)) {
        if (steps == 0)
            return NULL;
        steps--;
        name = rpc_args_text(snapshot_tree_entry(stored, name), "parent");
    }
    return name;
}

static bool
descends_from(const json_t *entries, const char *name, const char *ancestor)
{
    while (name && strcmp(name, ancestor) != 0)
        name = rpc_args_text(json_object_get(entries, name), "parent");
    return name != NULL;
}

static json_t *
copy_notes(const json_t *entry)
{
    return json_pack("{s:I, s:s*, s:s*, s:o*}", "noted_ns", json_number(entry, "noted_ns"),
                     "description", rpc_args_text(entry, "description"), "job",
                     rpc_args_text(entry, "job"), "memory",
                     json_flag(entry, "memory") ? json_true() : NULL);
}

json_t *
snapshot_tree_update(const json_t *stored, const json_t *list, int64_t now_ns)
{
    json_t *entries = json_object();
    json_t *entry;
    const json_t *item;
    const char *name;
    size_t i;

    /* Keep the notes of the snapshots that still exist, and were not taken again since. */
    json_array_foreach(list, i, item) {
        name = json_str(item, "snapshot");
        const json_t *old = snapshot_tree_entry(stored, name);
        if (old && json_number(item, "created_ns") <= json_number(old, "noted_ns"))
            json_object_set_new(entries, name, copy_notes(old));
    }

    /* Link each to its nearest ancestor among them, unless that would close a cycle. */
    json_object_foreach(entries, name, entry) {
        const char *parent = rpc_args_text(snapshot_tree_entry(stored, name), "parent");
        parent = survivor(stored, entries, parent);
        set_name(entry, "parent", descends_from(entries, parent, name) ? NULL : parent);
    }

    /* The others were taken since, one after the other. */
    const char *current = survivor(stored, entries, rpc_args_text(stored, "current"));
    json_array_foreach(list, i, item) {
        name = json_str(item, "snapshot");
        if (json_object_get(entries, name))
            continue;
        json_int_t noted_ns = MAX_OF(json_number(item, "created_ns"), (json_int_t)now_ns);
        json_object_set_new(entries, name,
                            json_pack("{s:I, s:s*}", "noted_ns", noted_ns, "parent", current));
        current = name;
    }

    return json_pack("{s:i, s:s*, s:o}", "format", FORMAT, "current", current, "snapshots",
                     entries);
}

bool
snapshot_tree_remove(json_t *tree, const char *name)
{
    json_auto_t *removed = json_deep_copy(snapshot_tree_entry(tree, name));
    if (!removed)
        return false;

    json_t *entries = json_object_get(tree, "snapshots");
    const char *parent = rpc_args_text(removed, "parent");
    const char *other;
    json_t *entry;
    json_object_del(entries, name);
    json_object_foreach(entries, other, entry)
        if (json_says(entry, "parent", name))
            set_name(entry, "parent", parent);
    if (json_says(tree, "current", name))
        set_name(tree, "current", parent);
    return true;
}

const char *
snapshot_kind(const json_t *entry, const char *name)
{
    if (strcmp(name, GUEST_SUSPENDED) == 0)
        return "suspend";
    if (guest_snapshot_is_backup_base(name))
        return "backup";
    return rpc_args_text(entry, "job") ? "job" : "user";
}

const char *
snapshot_delete_cost(const char *name)
{
    if (strcmp(name, GUEST_SUSPENDED) == 0)
        return "without this snapshot, the guest loses its saved memory and boots from its disks";
    if (guest_snapshot_is_backup_base(name))
        return "without this snapshot, the next backup or replication reads the whole disks";
    return NULL;
}

/* --- the file --------------------------------------------------------------------------------- */

int
snapshot_tree_read(const char *folder, json_t **ret_stored)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    CLEANUP_FREE char *text = NULL;
    size_t size;
    *ret_stored = NULL;

    int error = file_read(guest_folder_path(folder, FILE_NAME, path), FILE_BYTES_MAX, &text, &size);
    if (error)
        return error == -ENOENT ? 0 : error;

    json_auto_t *stored = json_loadb(text, size, 0, NULL);
    if (json_number(stored, "format") > FORMAT)
        return BOT_EVERSION;
    if (json_number(stored, "format") == FORMAT)
        *ret_stored = json_incref(stored);
    else
        log_warn("%s is damaged, and is ignored", path);
    return 0;
}

int
snapshot_tree_write(const char *folder, const json_t *tree)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    CLEANUP_FREE char *text = json_dumps(tree, JSON_INDENT(2));
    if (!text)
        return -ENOMEM;
    if (strlen(text) > FILE_BYTES_MAX)
        return -EFBIG;
    return file_replace(guest_folder_path(folder, FILE_NAME, path), text, strlen(text), 0640);
}

static int
remove_memory_and_entry(const char *folder, const char *name)
{
    int error = guest_memory_remove(folder, name);
    if (error)
        return error;

    json_auto_t *stored = NULL;
    error = snapshot_tree_read(folder, &stored);
    if (error)
        return error;

    bool had_entry = snapshot_tree_remove(stored, name);
    return had_entry ? snapshot_tree_write(folder, stored) : 0;
}

void
snapshot_tree_forget(const char *folder, const char *name)
{
    int error = remove_memory_and_entry(folder, name);
    if (error)
        log_warn("%s: the memory or the notes of the deleted snapshot %s stay: %s", folder, name,
                 bot_strerror(error));
}

void
snapshot_tree_annotate(const char *folder, const json_t *tree, json_t *list)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    json_t *item;
    size_t i;
    json_array_foreach(list, i, item) {
        const char *name = json_str(item, "snapshot");
        const json_t *entry = snapshot_tree_entry(tree, name);
        struct stat st;
        bool expected = json_object_get(entry, "memory") || strcmp(name, GUEST_SUSPENDED) == 0;
        bool has_memory = expected && stat(guest_memory_path(folder, name, path), &st) == 0;

        json_object_update_new(item, json_pack("{s:s?, s:b, s:s, s:s*, s:s*, s:b, s:s*}", "parent",
                                               rpc_args_text(entry, "parent"), "current",
                                               json_says(tree, "current", name), "kind",
                                               snapshot_kind(entry, name), "description",
                                               rpc_args_text(entry, "description"), "job",
                                               rpc_args_text(entry, "job"), "memory", has_memory,
                                               "delete_warning", snapshot_delete_cost(name)));
        if (has_memory)
            json_object_set_new(item, "memory_bytes",
                                json_integer(MAX_OF(st.st_size - GUEST_MEMORY_OFFSET, 0)));
    }
}
