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

/* Moves 'path' to 'place' in a part of the entry. */
static int
move_in(struct guest_deletion *deletion, const char *path, unsigned part, const char *place)
{
    char to[PATH_MAX], above[PATH_MAX];

    text_copy(above, bin_path(&deletion->entry, part, place, to));
    int error = file_make_folder(dirname(above), 0711);
    if (error)
        return bin_fail_at(deletion->why, error, path);

    if (renameat2(AT_FDCWD, path, AT_FDCWD, to, RENAME_NOREPLACE))
        return bin_fail_at(deletion->why, -errno, path);
    return bin_fail_at(deletion->why, file_sync_folder_of(path), path);
}

static int
fill_entry(struct guest_deletion *deletion)
{
    struct bin_entry *entry = &deletion->entry;

    int error = bin_entry_create(entry, &deletion->survey, deletion->record, deletion->why);
    if (error)
        return error;
    if (lsetxattr(deletion->folder, BIN_FOLDER_MARK, entry->id, strlen(entry->id), 0))
        return bin_fail_at(deletion->why, -errno, deletion->folder);

    for (size_t i = 0; i < deletion->count; i++) {
        const struct guest_delete_item *item = &deletion->items[i];
        error = move_in(deletion, item->path, item->part, item->place);
        if (error)
            return error;
    }

    if (MUTATE(DELETE_IN_USE))
        return 0;
    /* Somebody may have opened a file before it moved. */
    return bin_check_unused(entry, deletion->why);
}

static int
remove_in_place(struct guest_deletion *deletion)
{
    for (size_t i = 0; i < deletion->count; i++) {
        const char *path = deletion->items[i].path;
        int error = tree_remove(AT_FDCWD, path);
        if (!error)
            error = file_sync_folder_of(path);
        if (error)
            return bin_fail_at(deletion->why, error, path);
    }
    return 0;
}

/* A purge also passes through an entry, which makes it atomic, unless there is no room for one. */
int
guest_delete_files(struct guest_deletion *deletion)
{
    char path[PATH_MAX];

    int error = fill_entry(deletion);
    if (!error)
        return 0;
    undo(deletion, error);
    if (error != -ENOSPC || !deletion->purge)
        return error;

    /* guest.conf is the last file to return, so without it the undo has failed. */
    if (access(tree_path(path, "%s/" GUEST_CONF_NAME, deletion->folder), F_OK))
        return error;
    return remove_in_place(deletion);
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
    if (error)
        return bin_fail_at(why, error, path);
    return bin_save(entry, n, why);
}

/* Notes what the parts contain, and ends their open state. */
static int
keep_entry(struct guest_deletion *deletion)
{
    struct bin_entry *entry = &deletion->entry;
    bool holds = deletion->hold && !MUTATE(REPLACE_NOT_HELD);

    for (unsigned n = 0; n < entry->count; n++) {
        int error = note_contents(entry, n, deletion->why);
        if (error)
            return error;
    }
    return bin_keep(entry, holds ? BIN_HELD : BIN_KEPT, deletion->why);
}

static int
commit_entry(struct guest_deletion *deletion, const char *run_record)
{
    struct bin_entry *entry = &deletion->entry;

    /* The disks' locks refer to the run record, so it stays with them. */
    int error = move_in(deletion, run_record, 0, BIN_GUEST "/" BIN_RUN_RECORD);
    if (!error || error == -ENOENT)
        error = deletion->purge ? bin_set_state(entry, 0, BIN_GONE, deletion->why)
                                : keep_entry(deletion);
    if (error && entry->parts[0].state == BIN_OPEN)
        return undo(deletion, error);

    if (!deletion->purge)
        json_object_set_new(deletion->result, "bin", json_string(entry->id));
    return error;
}

/* Removes the guest's folders, except those in which files were left. */
static int
remove_folders(struct guest_deletion *deletion, const char *run_record)
{
    char path[PATH_MAX];

    volume_refs_foreach(deletion->survey.volumes, volume) {
        if (!survey_reaches(deletion->home, volume))
            continue;
        tree_path(path, "%s/" GUEST_DISKS_FOLDER "/%s", volume->mount_point, deletion->uuid);
        if (rmdir(path) == 0)
            (void)!file_sync_folder_of(path);
    }

    int error;
    if (rmdir(deletion->folder) == 0 || errno == ENOENT)
        error = file_sync_folder_of(deletion->folder);
    else if (errno == ENOTEMPTY)
        error = file_sync_folder_of(run_record);
    else
        error = -errno;
    return bin_fail_at(deletion->why, error, deletion->folder);
}

int
guest_delete_commit(struct guest_deletion *deletion)
{
    struct bin_entry *entry = &deletion->entry;
    char run_record[PATH_MAX];
    tree_path(run_record, "%s/" BIN_RUN_RECORD, deletion->folder);

    /* There is no entry if the files were removed in place. */
    int error;
    if (entry->locked)
        error = commit_entry(deletion, run_record);
    else
        error = bin_fail_at(deletion->why, tree_remove(AT_FDCWD, run_record), run_record);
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
