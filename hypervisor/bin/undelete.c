/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/bin/undelete.h"

#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/bin/uuid_lock.h"
#include "hypervisor/conf/guest_lock.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/conf/guest_text.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#define DEFINITION BIN_GUEST "/" GUEST_CONF_NAME

static bool
is_missing(const char *path)
{
    struct stat st;
    return lstat(path, &st) && errno == ENOENT;
}

/* Whether 'folder' is the entry's, and nobody has defined a guest in it since. */
static bool
is_leftover(const struct bin_entry *entry, const char *folder)
{
    char path[PATH_MAX];
    return bin_owns_folder(entry, folder) &&
           is_missing(tree_path(path, "%s/" GUEST_CONF_NAME, folder));
}

/* --- checks ----------------------------------------------------------------------------------- */

int
bin_check_guest(const struct bin_entry *entry, uint64_t *used_bytes, char why[BIN_WHY_SIZE])
{
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    char path[PATH_MAX], folder[PATH_MAX];
    const json_t *need;
    size_t i;

    int error = bin_check_whole(entry, used_bytes, why);
    if (error)
        return error;

    bin_path(entry, 0, DEFINITION, path);
    error = conf ? guest_conf_read(path, NULL, conf) : -ENOMEM;
    if (error)
        return bin_fail_at(why, error, path);
    if (!json_says_uuid(entry->record, "uuid", conf->uuid))
        return bin_fail(why, BOT_EREFUSED, "the uuid in %s was changed", path);

    bin_guest_folder(entry, json_str(entry->record, "guest"), folder);
    json_array_foreach(json_object_get(entry->record, "needs"), i, need) {
        unsigned n = (unsigned)json_integer_value(need) % GUEST_DISKS_MAX;
        const char *label = conf->disks[n].volume;
        if (*label && !survey_volume(entry->survey, label))
            return bin_fail(why, -ENODEV, "disk.%u is on volume %s, which is not mounted here", n,
                            label);
        if (guest_disk_path(folder, conf, n, path, sizeof path) || is_missing(path) ||
            (!*label && !is_leftover(entry, folder)))
            return bin_fail(why, BOT_EREFUSED,
                            "disk.%u stayed outside the recycle bin, and is no longer at %s", n,
                            path);
    }
    return 0;
}

static int
refuse_any(void *arg, int folder, const struct dirent *entry)
{
    (void)arg, (void)folder, (void)entry;
    return -ENOTEMPTY;
}

static int
check_name(const struct bin_entry *entry, const char *name, char why[BIN_WHY_SIZE])
{
    char folder[PATH_MAX];
    if (is_leftover(entry, bin_guest_folder(entry, name, folder)))
        return 0;

    int error = tree_each(AT_FDCWD, folder, refuse_any, NULL);
    if (error == -ENOTEMPTY || error == -ENOTDIR)
        return bin_fail(why, -EEXIST, "the name %s is taken on volume %s; choose another with --as",
                        name, entry->parts[0].label);
    return bin_fail_at(why, error, folder);
}

/* --- moving out ------------------------------------------------------------------------------- */

static int
merge(const char *from, const char *to, const char *skip, bool dry_run, char why[BIN_WHY_SIZE])
{
    int error = tree_merge(from, to, skip, dry_run);
    if (error == -EEXIST)
        return bin_fail(why, error, "%s has a file with the same name as one in %s; move it away",
                        to, from);
    return bin_fail_at(why, error, to);
}

static int
make_folder(const char *path, mode_t mode, char why[BIN_WHY_SIZE])
{
    return bin_fail_at(why, file_make_shared_folder(path, mode), path);
}

static int
move_disks(const struct bin_entry *entry, unsigned n, bool dry_run, char why[BIN_WHY_SIZE])
{
    const struct bin_part *part = &entry->parts[n];
    char from[PATH_MAX], above[PATH_MAX], to[PATH_MAX];

    if (part->state == BIN_UNMOUNTED)
        return bin_fail(why, -ENODEV, "volume %s is not mounted here", part->label);
    if (part->state == BIN_MISSING || part->state == BIN_GONE)
        return bin_fail(why, BOT_EREFUSED, "its files on volume %s were purged", part->label);
    if (is_missing(bin_path(entry, n, BIN_DISKS, from)))
        return 0;

    tree_path(above, "%s/" GUEST_DISKS_FOLDER, part->volume->mount_point);
    tree_path(to, "%s/%s", above, json_str(entry->record, "uuid"));
    if (!dry_run) {
        int error = make_folder(above, 0755, why);
        if (!error)
            error = make_folder(to, 0711, why);
        if (error)
            return error;
    }
    return merge(from, to, NULL, dry_run, why);
}

/* The new text is written in a folder of its own, so that a crash leaves no temporary file among
 * the guest's. */
static int
replace_definition(const struct bin_entry *entry, const char *text)
{
    char scratch[PATH_MAX], from[PATH_MAX], to[PATH_MAX];

    int error = tree_remove(AT_FDCWD, bin_path(entry, 0, "/scratch", scratch));
    if (error)
        return error;
    error = file_make_folder(scratch, 0700);
    if (error)
        return error;

    error = file_replace(tree_path(from, "%s/renamed", scratch), text, strlen(text), 0640);
    if (error)
        return error;
    return rename(from, bin_path(entry, 0, DEFINITION, to)) ? -errno : 0;
}

/* The definition is not published yet, so nobody else writes it. */
static int
set_name(const struct bin_entry *entry, const char *name, char why[BIN_WHY_SIZE])
{
    CLEANUP_FREE char *text = NULL, *renamed = NULL;
    char path[PATH_MAX];
    size_t size;

    int error = file_read(bin_path(entry, 0, DEFINITION, path), GUEST_CONF_BYTES_MAX, &text, &size);
    if (error)
        return bin_fail_at(why, error, path);

    json_auto_t *values = guest_text_values(text);
    if (json_says(values, "name", name))
        return 0;

    json_auto_t *setting = json_pack("{s:s}", "name", name);
    error = guest_text_apply(text, setting, &renamed, why, BIN_WHY_SIZE);
    if (error)
        return error;
    return bin_fail_at(why, replace_definition(entry, renamed), path);
}

/* Makes 'folder' the entry's: its leftover folder, or a new one. */
static int
take_folder(const struct bin_entry *entry, const char *folder, char why[BIN_WHY_SIZE])
{
    const json_t *record = entry->record;
    char path[PATH_MAX];

    if (is_leftover(entry, folder))
        return 0;
    if (is_leftover(entry, bin_guest_folder(entry, json_str(record, "guest"), path)))
        return rename(path, folder) ? bin_fail_at(why, -errno, folder) : 0;

    int error = make_folder(bin_guest_folder(entry, "", path), 0755, why);
    if (error)
        return error;
    error = make_folder(folder, (mode_t)json_number(record, "mode") & 07777, why);
    if (error)
        return error;

    if (lchown(folder, (uid_t)json_number(record, "uid"), (gid_t)json_number(record, "gid")))
        return bin_fail_at(why, -errno, folder);
    if (lsetxattr(folder, BIN_FOLDER_MARK, entry->id, strlen(entry->id), 0))
        return bin_fail_at(why, -errno, folder);
    return 0;
}

static int
move_files(const struct bin_entry *entry, const char *folder, char why[BIN_WHY_SIZE])
{
    const char *name = json_str(entry->record, "as");
    char from[PATH_MAX];

    int error = check_name(entry, name, why);
    if (error)
        return error;
    error = set_name(entry, name, why);
    if (error)
        return error;
    error = take_folder(entry, folder, why);
    if (error)
        return error;

    for (unsigned n = 0; n < entry->count; n++) {
        error = move_disks(entry, n, false, why);
        if (error)
            return error;
    }

    /* guest.conf leaves last. */
    bin_path(entry, 0, BIN_GUEST, from);
    error = merge(from, folder, GUEST_CONF_NAME, false, why);
    if (error)
        return error;
    return merge(from, folder, NULL, false, why);
}

static int
remove_empty(struct bin_entry *entry, char why[BIN_WHY_SIZE])
{
    char path[PATH_MAX];

    for (unsigned n = 0; n < entry->count; n++) {
        if (!entry->parts[n].volume)
            continue;
        struct tree_size size = { 0 };
        int error = tree_measure(bin_path(entry, n, "", path), &size);
        if (error)
            return bin_fail_at(why, error, path);
        if (size.files)
            return bin_fail_at(why, -ENOTEMPTY, path);
    }

    return bin_purge(entry, why);
}

int
bin_move_out(struct bin_entry *entry, char why[BIN_WHY_SIZE])
{
    char folder[PATH_MAX], path[PATH_MAX];

    assert(entry->is_home); /* So it has a valid record. */
    bin_guest_folder(entry, json_str(entry->record, "as"), folder);
    bool moves = !is_missing(bin_path(entry, 0, DEFINITION, path));
    int error = moves ? move_files(entry, folder, why) : 0;
    if (error)
        return error;

    if (bin_owns_folder(entry, folder))
        (void)lremovexattr(folder, BIN_FOLDER_MARK);
    error = remove_empty(entry, why);
    return moves ? 0 : error; /* the guest is back; a sweep removes the rest */
}

/* --- undelete --------------------------------------------------------------------------------- */

/* Checks that no name is taken that the guest or one of its files needs. */
static int
check_room(const struct bin_entry *entry, const char *name, char why[BIN_WHY_SIZE])
{
    char from[PATH_MAX], folder[PATH_MAX];

    int error = check_name(entry, name, why);
    for (unsigned n = 0; !error && n < entry->count; n++)
        error = move_disks(entry, n, true, why);

    bin_guest_folder(entry, json_str(entry->record, "guest"), folder);
    if (!error && is_leftover(entry, folder))
        error = merge(bin_path(entry, 0, BIN_GUEST, from), folder, NULL, true, why);
    return error;
}

static int
open_entry(struct bin_entry *entry, const char *name, char why[BIN_WHY_SIZE])
{
    uint64_t used_bytes = 0;

    int error = bin_check_guest(entry, &used_bytes, why);
    if (!error)
        error = check_room(entry, name, why);
    if (error)
        return error;

    json_object_set_new(entry->record, "as", json_string(name));
    error = bin_save(entry, 0, why);

    /* The home comes last, because its state decides. */
    for (unsigned n = entry->count; !error && n--;)
        error = bin_set_state(entry, n, BIN_OPEN, why);
    return error;
}

/* After a failure: an entry from which nothing has moved yet simply stays in the bin. */
static void
close_again(struct bin_entry *entry, enum bin_state state)
{
    char why[BIN_WHY_SIZE], folder[PATH_MAX];
    uint64_t used_bytes = 0;

    if (entry->parts[0].state == BIN_OPEN && bin_check_guest(entry, &used_bytes, why))
        return;

    if (bin_keep(entry, state == BIN_HELD ? state : BIN_KEPT, why)) {
        log_warn("recycle bin entry %s: %s", entry->id, why);
        return;
    }

    bin_guest_folder(entry, json_str(entry->record, "as"), folder);
    if (bin_owns_folder(entry, folder))
        (void)rmdir(folder);
}

static int
check_uuid(const struct bin_entry *entry, char why[BIN_WHY_SIZE])
{
    const struct volume_ref *home = entry->parts[0].volume;
    const char *uuid = json_str(entry->record, "uuid");

    /* This comes first, because the advice below does not fit a guest of another site. */
    int error = survey_check_away(entry->survey, home, uuid, why);
    if (error)
        return error;

    error = survey_check_uuid(entry->survey, home, "", uuid, why);
    if (!error)
        error = survey_find_uuid(entry->survey, home, "", uuid, why);
    if (error == -EEXIST)
        return bin_fail(why, error, "%s; delete or correct that guest first", why);
    return error;
}

int
bin_undelete(struct bin_entry *entry, const char *name, char why[BIN_WHY_SIZE])
{
    CLEANUP_UUID_UNLOCK struct uuid_lock identity = { 0 };
    CLEANUP_GUEST_UNLOCK struct guest_lock *name_lock = NULL;
    const char *mount = entry->parts[0].volume->mount_point;
    const char *uuid = json_str(entry->record, "uuid");
    const char *begun = json_str(entry->record, "as");
    enum bin_state state = entry->parts[0].state;
    uint64_t used_bytes = 0;

    if (!entry->is_home)
        return bin_check_whole(entry, &used_bytes, why);
    if (state == BIN_OPEN && strcmp(name, begun))
        return bin_fail(why, -EBUSY, "an interrupted command has to bring it back as %s", begun);

    int error = uuid_lock(entry->survey, entry->parts[0].volume, uuid, &identity, why);
    if (!error)
        error = guest_lock(mount, name, &name_lock, why, BIN_WHY_SIZE);
    if (error)
        return error;

    /* An interrupted delete is undone even if a copy of the guest exists. */
    if (state != BIN_OPEN) {
        error = check_uuid(entry, why);
        if (!error)
            error = open_entry(entry, name, why);
    }
    if (!error)
        error = bin_move_out(entry, why);
    if (error)
        close_again(entry, state);
    return error;
}
