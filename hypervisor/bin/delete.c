/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/bin/delete.h"

#include "base/file.h"
#include "base/file_use.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/bin/undelete.h"
#include "hypervisor/conf/guest_paths.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>

int
guest_delete_check(struct guest_deletion *deletion)
{
    if (MUTATE(DELETE_IN_USE))
        return 0;

    int error = 0;
    for (size_t i = 0; !error && i < deletion->count; i++)
        error = file_check_unused(deletion->items[i].path, deletion->why, sizeof deletion->why);
    return error;
}

/* Puts the guest back after 'error', which it returns. */
static int
undo(struct guest_deletion *deletion, int error)
{
    char why[BIN_WHY_SIZE];
    if (deletion->entry.locked && bin_move_out(&deletion->entry, why))
        bin_fail(deletion->why, error, "%s; botellad will put its files back (%s)", deletion->why,
                 why);
    else if (error == -ENOSPC)
        bin_fail(deletion->why, error, "%s; delete --purge needs no space", deletion->why);
    bin_entry_close(&deletion->entry);
    return error;
}

static int
move_in(struct guest_deletion *deletion, const char *path, unsigned part, const char *place)
{
    char to[PATH_MAX], above[PATH_MAX];
    text_copy(above, bin_path(&deletion->entry, part, place, to));
    int error = file_make_folder(dirname(above), 0711);
    if (!error && renameat2(AT_FDCWD, path, AT_FDCWD, to, RENAME_NOREPLACE))
        error = -errno;
    return bin_fail_at(deletion->why, error ? error : file_sync_folder_of(path), path);
}

static int
fill_entry(struct guest_deletion *deletion)
{
    struct bin_entry *entry = &deletion->entry;
    int error = bin_entry_create(entry, &deletion->survey, deletion->record, deletion->why);
    if (!error && lsetxattr(deletion->folder, BIN_FOLDER_MARK, entry->id, strlen(entry->id), 0))
        error = bin_fail_at(deletion->why, -errno, deletion->folder);
    for (size_t i = 0; !error && i < deletion->count; i++) {
        const struct guest_delete_item *item = &deletion->items[i];
        error = move_in(deletion, item->path, item->part, item->place);
    }
    if (MUTATE(DELETE_IN_USE))
        return error;
    /* Somebody may have opened a file before it moved. */
    return error ? error : bin_check_unused(entry, deletion->why);
}

static int
remove_in_place(struct guest_deletion *deletion)
{
    int error = 0;
    for (size_t i = 0; !error && i < deletion->count; i++) {
        const char *path = deletion->items[i].path;
        error = tree_remove(AT_FDCWD, path);
        error = bin_fail_at(deletion->why, error ? error : file_sync_folder_of(path), path);
    }
    return error;
}

/* A purge also passes through an entry, which makes it atomic, unless there is no room for one. */
int
guest_delete_files(struct guest_deletion *deletion)
{
    char path[PATH_MAX];
    int error = fill_entry(deletion);
    if (error && undo(deletion, error) == -ENOSPC && deletion->purge &&
        !access(tree_path(path, "%s/" GUEST_CONF_NAME, deletion->folder), F_OK))
        return remove_in_place(deletion);
    return error;
}

static int
note_contents(struct bin_entry *entry, unsigned n, char why[BIN_WHY_SIZE])
{
    json_t *record = entry->parts[n].record;
    struct tree_size size = { 0 };
    char path[PATH_MAX];
    int error = tree_measure(bin_path(entry, n, "", path), &size);
    json_object_set_new(record, "files", json_integer((json_int_t)size.files));
    json_object_set_new(record, "size_bytes", json_integer((json_int_t)size.size_bytes));
    return error ? bin_fail_at(why, error, path) : bin_save(entry, n, why);
}

static int
commit_entry(struct guest_deletion *deletion, const char *run_record)
{
    struct bin_entry *entry = &deletion->entry;
    bool holds = deletion->hold && !MUTATE(REPLACE_NOT_HELD);
    /* The disks' locks refer to the run record, so it stays with them. */
    int error = move_in(deletion, run_record, 0, BIN_GUEST "/" BIN_RUN_RECORD);
    error = error == -ENOENT ? 0 : error;
    for (unsigned n = 0; !error && !deletion->purge && n < entry->count; n++)
        error = note_contents(entry, n, deletion->why);
    if (!error)
        error = deletion->purge ? bin_set_state(entry, 0, BIN_GONE, deletion->why)
                                : bin_keep(entry, holds ? BIN_HELD : BIN_KEPT, deletion->why);
    if (error && entry->parts[0].state == BIN_OPEN)
        return undo(deletion, error);
    if (!deletion->purge)
        json_object_set_new(deletion->result, "bin", json_string(entry->id));
    return error;
}

/* Those in which files were left stay. */
static int
remove_folders(struct guest_deletion *deletion, const char *run_record)
{
    char path[PATH_MAX];
    volume_refs_foreach(deletion->survey.volumes, volume)
        if (survey_reaches(deletion->home, volume) &&
            !rmdir(tree_path(path, "%s/" GUEST_DISKS_FOLDER "/%s", volume->mount_point,
                             deletion->uuid)))
            (void)!file_sync_folder_of(path);
    bool stays = rmdir(deletion->folder) && errno != ENOENT;
    int error = stays && errno != ENOTEMPTY
                    ? -errno
                    : file_sync_folder_of(stays ? run_record : deletion->folder);
    return bin_fail_at(deletion->why, error, deletion->folder);
}

int
guest_delete_commit(struct guest_deletion *deletion)
{
    struct bin_entry *entry = &deletion->entry;
    char run_record[PATH_MAX];
    tree_path(run_record, "%s/" BIN_RUN_RECORD, deletion->folder);
    int error = entry->locked
                    ? commit_entry(deletion, run_record)
                    : bin_fail_at(deletion->why, tree_remove(AT_FDCWD, run_record), run_record);
    if (!error)
        error = remove_folders(deletion, run_record);
    if (!error && entry->locked && deletion->purge)
        error = bin_purge(entry, deletion->why);
    if (error && entry->locked)
        bin_fail(deletion->why, error, "deleted, but not cleaned up yet: %s", deletion->why);
    bin_entry_close(entry);
    return error;
}

void
guest_delete_clear(struct guest_deletion *deletion)
{
    bin_entry_close(&deletion->entry);
    for (size_t i = 0; i < deletion->count; i++) {
        free(deletion->items[i].path);
        free(deletion->items[i].place);
    }
    free(deletion->items);
    json_decref(deletion->record);
    json_decref(deletion->result);
    survey_clear(&deletion->survey);
}
