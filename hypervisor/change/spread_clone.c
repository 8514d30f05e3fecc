/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Clones a guest's files through a stage.  Each clone stays on the volume of its origin. */
#include "hypervisor/change/spread.h"

#include "base/file.h"
#include "base/room.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/change/move.h"
#include "hypervisor/files/guest_changed.h"
#include "hypervisor/files/guest_doubt.h"
#include "hypervisor/files/guest_stage.h"
#include "hypervisor/files/guest_sums.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

struct cloning {
    struct spread *spread;
    const char *name, *text; /* the clone's name and guest.conf */
    struct guest_conf conf;  /* the clone's */
    struct guest_stage *stage;
    char folder[GUEST_STAGE_PATH_SIZE]; /* the clone's, in the stage */
    char why[GUEST_WHY_SIZE];
};

/* Refuses unless 'files' cover the disks on other volumes, or the clone's definition would name a
 * disk that does not exist. */
static int
check_covered(const struct cloning *cloning, const json_t *files)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &cloning->conf.disks[n];
        const json_t *file = json_find(files, "file", disk->file);
        if (disk->present && disk->volume[0] && strcmp(spread_volume_of(file), disk->volume) != 0)
            return op_fail(&cloning->spread->change->op, BOT_EREFUSED,
                           "it cannot be cloned: disk.%u is on another volume (%s), and is "
                           "not in the snapshot",
                           n, disk->volume);
    }
    return 0;
}

static int
clone_file(const struct cloning *cloning, const char *snapshot, const json_t *file)
{
    struct change *change = cloning->spread->change;
    const char *label = spread_volume_of(file);
    const char *mount = spread_mount(change, label);
    char path[PATH_MAX];
    int error = 0;

    if (*label) {
        tree_path(path, "%s/" GUEST_DISKS_FOLDER "/%s/%s", mount, cloning->conf.uuid,
                  json_str(file, "file"));
        error = change_make_folders(change, path, 0711);
    } else {
        tree_path(path, "%s/%s", cloning->folder, json_str(file, "file"));
    }

    if (!error)
        error = spread_call_part(change, file, "snapshot.clone",
                                 json_pack("{s:s, s:s}", "snapshot", snapshot, "to",
                                           path + strlen(mount) + 1),
                                 NULL);
    move_reached(change, *label ? "clone.other" : "clone.own");
    return error;
}

static int
open_stage(struct cloning *cloning)
{
    struct change *change = cloning->spread->change;

    int error = room_check(change->volume, 0, cloning->why, sizeof cloning->why);
    if (!error)
        error = guest_stage_open(change->volume, &cloning->stage, cloning->why,
                                 sizeof cloning->why);
    if (!error)
        error = guest_stage_add(cloning->stage, cloning->name, cloning->folder, cloning->why,
                                sizeof cloning->why);
    return error ? op_fail(&change->op, error, "%s", cloning->why) : 0;
}

static int
publish(struct cloning *cloning)
{
    struct spread *spread = cloning->spread;

    /* A drill's copy is gone in a moment, and needs no alarm of its own. */
    bool is_trial = rpc_args_text(spread->change->op.args, "trial");
    int error = is_trial ? 0 : guest_changed_copy(spread->change->folder, cloning->folder);
    if (!error && !is_trial)
        error = guest_doubt_copy(spread->change->folder, cloning->folder);
    if (!error && !is_trial)
        error = guest_sums_note_origin(spread->change->folder, cloning->folder);
    if (error)
        return op_fail_at(&spread->change->op, error, cloning->folder);

    error = guest_stage_publish(cloning->stage, cloning->name, cloning->text, cloning->why,
                                sizeof cloning->why);
    move_reached(spread->change, "clone.published");
    json_object_set_new(spread->result, "defined", json_true());
    return error ? op_fail(&spread->change->op, error, "%s", cloning->why) : 0;
}

/* All files are in the guest's folder, so one call clones them, and no journal is needed. */
static int
clone_plain(struct cloning *cloning)
{
    struct spread *spread = cloning->spread;
    struct change *change = spread->change;
    CLEANUP_JSON json_t *result = NULL;

    int error = open_stage(cloning);
    if (!error)
        error = change_volume_call(change, change->volume, "snapshot.clone",
                                   json_pack("{s:s, s:s*, s:s}", "guest", change->name, "snapshot",
                                             spread->call.snapshot, "to",
                                             cloning->folder + strlen(change->volume) + 1),
                                   &result);
    json_object_update(spread->result, result);
    move_reached(change, "clone.own");

    if (!error)
        error = publish(cloning);
    guest_stage_close(cloning->stage);
    return error;
}

static int
note_stage(struct cloning *cloning)
{
    json_t *clone = json_pack("{s:s, s:s, s:s}", "name", cloning->name, "uuid", cloning->conf.uuid,
                              "stage", strrchr(guest_stage_path(cloning->stage), '/') + 1);
    return json_object_set_new(cloning->spread->journal, "clone", clone) ? -ENOMEM : 0;
}

/* 'files' are those of the snapshot, or with 'now' the disks on other volumes. */
static int
build(struct cloning *cloning, const json_t *files, bool now)
{
    struct spread *spread = cloning->spread;
    const char *snapshot = json_str(spread->journal, "snapshot");
    CLEANUP_JSON json_t *parts = now ? json_array() : json_deep_copy(files);
    if (!parts)
        return -ENOMEM;

    int error = now ? spread_take(spread, files, parts) : spread_write_journal(spread);
    if (error)
        return error;

    for (size_t i = 0; i < json_array_size(parts); i++) {
        error = clone_file(cloning, snapshot, json_array_get(parts, i));
        if (error)
            return error;
    }
    return publish(cloning);
}

/* 'snapshot' NULL clones the present state, through a temporary snapshot. */
static int
clone_spread(struct cloning *cloning, const char *snapshot, const json_t *files)
{
    struct spread *spread = cloning->spread;
    char temporary[GUEST_NAME_SIZE];

    int error = spread_begin(spread, "clone",
                             snapshot ? snapshot : guest_snapshot_temporary(temporary), files);
    if (error)
        goto out;
    error = open_stage(cloning);
    if (error)
        goto out;
    error = note_stage(cloning);
    if (error)
        goto out;

    error = build(cloning, files, !snapshot);
    error = spread_end(spread, error);
    /* The stage is the proof that the clone's other files are to be deleted. */
    guest_stage_keep(cloning->stage, error && access(cloning->folder, F_OK) == 0);

out:
    guest_stage_close(cloning->stage);
    return error;
}

int
spread_call_clone(struct spread *spread)
{
    struct change *change = spread->change;
    const char *name = spread->call.snapshot;
    const json_t *snapshot = NULL;
    CLEANUP_FREE struct cloning *cloning = calloc(1, sizeof *cloning);
    if (!cloning)
        return -ENOMEM;

    cloning->spread = spread;
    cloning->name = spread->call.to;
    cloning->text = spread->call.definition;

    int error = guest_text_parse(cloning->text, strlen(cloning->text), GUEST_CONF_NAME,
                                 &cloning->conf, change->op.why, sizeof change->op.why);
    if (error)
        return error;
    error = spread_prepare(spread);
    if (error)
        return error;

    CLEANUP_JSON json_t *files = NULL;
    if (!name) {
        spread_read_definition(spread);
        files = spread_disks(spread);
        error = spread_check_disks(spread, files, "");
    } else if (spread->index) {
        error = spread_find(spread, name, &snapshot);
        files = json_incref(json_object_get(snapshot, "files"));
    }
    if (error)
        return error;
    error = check_covered(cloning, files);
    if (error)
        return error;

    return spread_is_plain(files) ? clone_plain(cloning) : clone_spread(cloning, name, files);
}

int
spread_undo_clone(struct spread *spread)
{
    struct change *change = spread->change;
    const json_t *clone = json_object_get(spread->journal, "clone");
    const json_t *label;
    char staged[PATH_MAX], path[PATH_MAX];
    size_t i;

    /* snapshot_journal_parse() has checked these names, so none of them is empty. */
    tree_path(staged, "%s/" GUEST_STAGE_FOLDER "/%s/%s", change->volume, json_str(clone, "stage"),
              json_str(clone, "name"));
    if (access(staged, F_OK)) /* it was published, and may have any name by now */
        return errno == ENOENT ? 0 : change_fail_errno(change, staged);

    json_array_foreach(json_object_get(spread->journal, "volumes"), i, label) {
        const char *mount = spread_mount(change, json_string_value(label));
        if (!mount)
            continue;

        tree_path(path, "%s/" GUEST_DISKS_FOLDER "/%s", mount, json_str(clone, "uuid"));
        int error = tree_remove(AT_FDCWD, path);
        if (!error)
            error = file_sync_folder_of(path);
        if (error && error != -ENOENT)
            return op_fail_at(&change->op, error, path);
    }

    int error = tree_remove(AT_FDCWD, staged);
    if (error)
        return op_fail_at(&change->op, error, staged);
    (void)guest_stage_sweep(change->volume);
    return 0;
}
