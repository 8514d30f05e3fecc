/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the parts of a guest's snapshots on its volumes.  Nothing is changed here. */
#include "hypervisor/change/spread.h"

#include "base/read_batch.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/bin/guest_aside.h"
#include "hypervisor/bin/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void
forget_scan(struct spread *spread)
{
    json_decref(spread->parts);
    json_decref(spread->records);
    json_decref(spread->list);
    spread->parts = spread->records = spread->list = NULL;
    spread->unread[0] = '\0';
}

void
spread_clear(struct spread *spread)
{
    forget_scan(spread);
    json_decref(spread->index);
    json_decref(spread->journal);
    json_decref(spread->result);
}

struct guest_snapshot
spread_snapshot(const struct change *change, const char *name)
{
    return (struct guest_snapshot){ .volume = change->volume, .guest = change->name, .name = name };
}

/* --- places ----------------------------------------------------------------------------------- */

const char *
spread_mount(const struct change *change, const char *label)
{
    const struct volume_ref *volume = op_volume_labelled(&change->op, label);
    const struct volume_ref *home = change_home(change);
    if (!*label)
        return change->volume;
    if (!volume || !home || strcmp(volume->zone, home->zone) != 0)
        return NULL;
    return volume->mount_point;
}

const char *
spread_need_mount(struct change *change, const char *label)
{
    const char *mount = spread_mount(change, label);
    if (!mount)
        op_fail(&change->op, -ENODEV,
                "it needs volume %s, which is not mounted for writing on this host, or is in "
                "another zone",
                label);
    return mount;
}

bool
spread_volume_exists(struct change *change, const char *label)
{
    CLEANUP_SURVEY struct bin_survey survey = change_survey(change);
    return !survey.volumes.count || survey_volume(&survey, label) ||
           volume_refs_find(&survey.unseen, label);
}

json_t *
spread_path(const struct change *change, const json_t *part)
{
    const char *name = json_str(part, json_object_get(part, "aside") ? "aside" : "file");
    char uuid[sizeof change->conf.uuid];

    if (!*spread_volume_of(part))
        return json_sprintf("vms/%s/%s", change->name, name);
    text_copy(uuid, change->conf.uuid);
    text_lower(uuid);
    return json_sprintf(GUEST_DISKS_FOLDER "/%s/%s", uuid, name);
}

const char *
spread_full_path(const struct change *change, const json_t *part, char to[PATH_MAX])
{
    CLEANUP_JSON json_t *within = spread_path(change, part);
    return tree_path(to, "%s/%s", spread_mount(change, spread_volume_of(part)),
                     json_string_value(within));
}

int
spread_call_part(struct change *change, const json_t *part, const char *verb, json_t *args,
                 json_t **ret_result)
{
    const char *mount = spread_need_mount(change, spread_volume_of(part));
    if (!mount) {
        json_decref(args);
        return -ENODEV;
    }

    if (json_object_set_new(args, "path", spread_path(change, part))) {
        json_decref(args);
        return -ENOMEM;
    }
    return change_volume_call(change, mount, verb, args, ret_result);
}

json_t *
spread_volumes(const json_t *parts)
{
    json_t *labels = json_array();
    for (size_t i = 0; i < json_array_size(parts); i++) {
        json_t *label = json_object_get(json_array_get(parts, i), "volume");
        if (label && !json_array_has(labels, label))
            json_array_append(labels, label);
    }
    return labels;
}

/* --- reading ---------------------------------------------------------------------------------- */

int
spread_open(struct spread *spread)
{
    struct change *change = spread->change;

    read_batch_begin(change->volume);
    read_batch_guest(change->volume, change->name);
    int error = snapshot_index_read(change->folder, &spread->index);
    read_batch_end(change->volume);

    if (!error || error == -ENOENT || error == -ENOTDIR)
        return 0;
    return op_fail(&change->op, error, "%s/" SNAPSHOT_INDEX_NAME ": %s", change->folder,
                   bot_strerror(error));
}

void
spread_read_definition(struct spread *spread)
{
    const struct guest_snapshot guest = spread_snapshot(spread->change, "");
    spread->defined = guest_snapshot_present(&guest, &spread->change->conf);
}

/* 'snapshots' is an answer to snapshot.list; 'label' is NULL for the guest's folder. */
static int
add_parts(struct spread *spread, const json_t *snapshots, const char *label)
{
    const json_t *snapshot, *file;
    size_t i, n;

    json_array_foreach(snapshots, i, snapshot) {
        json_array_foreach(json_object_get(snapshot, "files"), n, file) {
            json_t *part = json_pack("{s:O, s:O, s:s*}", "snapshot",
                                     json_object_get(snapshot, "snapshot"), "created_ns",
                                     json_object_get(snapshot, "created_ns"), "volume", label);
            const char *original = guest_aside_file(json_str(file, "file"));
            json_object_update(part, (json_t *)file);
            if (original)
                json_object_update_new(part, json_pack("{s:s, s:s}", "file", original, "aside",
                                                       json_str(file, "file")));
            if (json_array_append_new(spread->parts, part))
                return -ENOMEM;
        }
    }
    return 0;
}

static json_t *
list_args(const struct spread *spread, const char *guest)
{
    return json_pack("{s:s*, s:b}", "guest", guest, "space", spread->call.measures);
}

struct place {
    struct spread *spread;
    const char *label; /* NULL: the guest's folder */
};

static int
scan_file(void *arg, int folder, const struct dirent *entry)
{
    const struct place *place = arg;
    struct change *change = place->spread->change;
    CLEANUP_JSON json_t *snapshots = NULL;
    CLEANUP_JSON json_t *file = json_pack("{s:s, s:s*}", "file", entry->d_name, "volume",
                                          place->label);
    (void)folder;

    if (!file)
        return 0;
    /* In the guest's own folder, the volume has listed all files but those that are set aside. */
    if (!guest_aside_file(entry->d_name) && (entry->d_name[0] == '.' || !place->label))
        return 0;

    int error = spread_call_part(change, file, "snapshot.list", list_args(place->spread, NULL),
                                 &snapshots);
    if (error == -ENOENT || error == -ESTALE) {
        op_forget(&change->op);
        return 0;
    }
    if (error)
        return error;
    return add_parts(place->spread, snapshots, place->label);
}

/* A mount point is empty once its volume is unmounted, so only the volume's own word counts. */
static bool
lacks_folder(struct change *change, const char *mount, const char *folder)
{
    CLEANUP_JSON json_t *result = NULL;
    int error = change_volume_call(change, mount, "snapshot.list",
                                   json_pack("{s:s}", "path", folder), &result);
    op_forget(&change->op);
    return error == -ENOENT;
}

static int
scan_volume(struct spread *spread, const char *label)
{
    struct change *change = spread->change;
    const char *mount = spread->defined ? spread_mount(change, label) : NULL;
    char path[PATH_MAX], uuid[sizeof change->conf.uuid];

    if (!mount) {
        if (spread_volume_exists(change, label))
            text_copy(spread->unread, label);
        return 0;
    }

    text_copy(uuid, change->conf.uuid);
    text_lower(uuid);
    tree_path(path, "%s/" GUEST_DISKS_FOLDER "/%s", mount, uuid);
    size_t before = json_array_size(spread->parts);
    struct place place = { .spread = spread, .label = label };
    int error = tree_each(AT_FDCWD, path, scan_file, &place);
    if (error)
        return op_fail_at(&change->op, error, path);

    bool seems_absent = json_array_size(spread->parts) == before && access(path, F_OK);
    if (seems_absent && !lacks_folder(change, mount, path + strlen(mount) + 1))
        text_copy(spread->unread, label);
    return 0;
}

static int
scan_record(void *arg, int folder, const struct dirent *entry)
{
    struct spread *spread = arg;
    char name[GUEST_NAME_SIZE];
    json_t *files = NULL;
    struct stat st;

    if (!guest_snapshot_of_file(entry->d_name, name))
        return 0;

    const struct guest_snapshot snapshot = spread_snapshot(spread->change, name);
    int error = fstatat(folder, entry->d_name, &st, 0) ? -errno
                                                       : guest_snapshot_files(&snapshot, &files);
    /* A damaged record is skipped here; the rollback explains it. */
    if (error == -ENOENT || error == -ESTALE || error == BOT_ECORRUPT)
        return 0;
    if (error)
        return error;

    json_t *record = json_pack("{s:o, s:I}", "files", files, "created_ns",
                               (json_int_t)st.st_mtim.tv_sec * 1000000000 + st.st_mtim.tv_nsec);
    return json_object_set_new(spread->records, name, record) ? -ENOMEM : 0;
}

/* A listing has no lock, so it looks before and after it reads the parts. */
static int
note_unfinished(struct change *change, json_t *names)
{
    CLEANUP_JSON json_t *journal = NULL;

    int error = snapshot_journal_read(change->volume, change->name, &journal);
    if (snapshot_journal_is(journal, "create") || snapshot_journal_is(journal, "delete"))
        return json_array_append(names, json_object_get(journal, "snapshot")) ? -ENOMEM : 0;
    if (!error || error == -ENOENT || error == -ESTALE)
        return 0;
    return op_fail(&change->op, error, "%s/" MOVE_FOLDER "/%s.json: %s", change->volume,
                   change->name, bot_strerror(error));
}

/* Fills spread->parts, first from the guest's folder and then from the volumes of its index. */
static int
scan_parts(struct spread *spread)
{
    struct change *change = spread->change;
    CLEANUP_JSON json_t *own = NULL;

    int error = change_volume_call(change, change->volume, "snapshot.list",
                                   list_args(spread, change->name), &own);
    if (error)
        return error;
    error = add_parts(spread, own, NULL);
    if (error)
        return error;
    error = tree_each(AT_FDCWD, change->folder, scan_file, &(struct place){ .spread = spread });

    const json_t *labels = json_object_get(spread->index, "volumes");
    for (size_t i = 0; !error && i < json_array_size(labels); i++)
        error = scan_volume(spread, json_string_value(json_array_get(labels, i)));
    return error;
}

int
spread_scan(struct spread *spread)
{
    struct change *change = spread->change;
    CLEANUP_JSON json_t *unfinished = json_array();

    forget_scan(spread);
    spread->parts = json_array();
    spread->records = json_object();
    spread_read_definition(spread);
    json_decref(spread->index);
    spread->index = NULL;

    int error = snapshot_index_read(change->folder, &spread->index);
    if (error && error != -ENOENT)
        return error;

    error = note_unfinished(change, unfinished);
    if (error)
        return error;
    error = scan_parts(spread);
    if (error)
        return error;
    error = tree_each(AT_FDCWD, change->folder, scan_record, spread);
    if (error)
        return error;
    error = note_unfinished(change, unfinished);
    if (error)
        return error;

    const struct spread_facts facts = {
        .parts = spread->parts,
        .records = spread->records,
        .unfinished = unfinished,
        .abandoned = json_object_get(spread->index, "abandoned"),
        .conf = spread->defined ? &change->conf : NULL,
        .incomplete = spread->unread[0],
    };
    spread->list = spread_list(&facts);
    return spread->list ? 0 : -ENOMEM;
}

int
spread_find(const struct spread *spread, const char *name, const json_t **ret_snapshot)
{
    const json_t *snapshot = json_find(spread->list, "snapshot", name);
    if (!snapshot)
        return op_fail(&spread->change->op, -ENOENT, "it has no snapshot %s", name);

    bool may_lack_parts = json_object_get(snapshot, "missing") ||
                          !json_object_get(spread->records, name);
    if (spread->unread[0] && may_lack_parts)
        return op_fail(&spread->change->op, -ENODEV,
                       "a part of snapshot %s may be on volume %s, which is not available on "
                       "this host; mount it, or if it is lost, use botella volume forget",
                       name, spread->unread);

    *ret_snapshot = snapshot;
    return 0;
}
