/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which files a deletion takes, and which it leaves. */
#include "hypervisor/bin/delete.h"

#include "base/clock.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/bin/guest_aside.h"
#include "hypervisor/conf/guest_paths.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define RESTORE_PREFIX ".restore-"       /* hypervisor/files/guest_restore.h */
#define MOVE_JOURNAL "%s/.moves/%s.json" /* hypervisor/change/move_journal.h */

/* A folder from which files are taken. */
struct source {
    struct guest_deletion *deletion;
    const struct volume_ref *volume;
    bool is_home; /* it is vms/NAME; else disks/UUID on some volume */
    enum guest_delete_what what;
    char folder[PATH_MAX];
};

static void
report(struct guest_deletion *deletion, const char *list, const char *text)
{
    json_array_append_new(json_object_get(deletion->result, list), rpc_json_text(text));
}

static bool
is_taken(const struct guest_deletion *deletion, const char *path)
{
    for (size_t i = 0; i < deletion->count; i++)
        if (!strcmp(deletion->items[i].path, path))
            return true;
    return false;
}

/* Returns the number of the entry's part on 'volume', which is added if there is none yet. */
static unsigned
part_of(struct guest_deletion *deletion, const struct volume_ref *volume)
{
    json_t *labels = json_object_get(deletion->record, "volumes");
    json_auto_t *label = json_string(volume->label);
    unsigned n = 0;

    while (n < json_array_size(labels) && !json_equal(json_array_get(labels, n), label))
        n++;
    if (n == json_array_size(labels))
        json_array_append(labels, label);
    return n;
}

/* Lists the file 'name' for deletion, unless it is listed already or does not exist. */
static int
take(const struct source *source, const char *name)
{
    struct guest_deletion *deletion = source->deletion;
    char path[PATH_MAX], place[PATH_MAX];
    struct stat st;

    if (is_taken(deletion, tree_path(path, "%s/%s", source->folder, name)))
        return 0;
    if (lstat(path, &st))
        return errno == ENOENT ? 0 : -errno;

    struct guest_delete_item *item = reallocarray(deletion->items, deletion->count + 1,
                                                  sizeof *item);
    if (!item)
        return -ENOMEM;
    deletion->items = item;
    item += deletion->count++;

    tree_path(place, "%s/%s", source->is_home ? BIN_GUEST : BIN_DISKS, name);
    item->part = part_of(deletion, source->volume);
    item->path = strdup(path);
    item->place = strdup(place);
    report(deletion, "removed", path);
    return item->path && item->place ? 0 : -ENOMEM;
}

static bool
goes_with_disks(const char *name)
{
    static const char *const state[] = { GUEST_UEFI_VARS_NAME, GUEST_UEFI_SECURE_VARS_NAME,
                                         GUEST_TPM_STATE_NAME, GUEST_CLOUD_INIT_NAME,
                                         "unattend.iso" };

    for (size_t i = 0; i < ARRAY_SIZE(state); i++)
        if (!strcmp(name, state[i]))
            return true;
    return !strncmp(name, GUEST_SNAPSHOT_PREFIX, strlen(GUEST_SNAPSHOT_PREFIX)) ||
           !strncmp(name, RESTORE_PREFIX, strlen(RESTORE_PREFIX));
}

/* Hidden files are notes and the leftovers of crashes.  They would keep a folder that looks empty,
 * and with it the guest's name. */
static bool
is_to_be_deleted(const struct source *source, const struct dirent *entry)
{
    const char *name = entry->d_name;
    if (source->what != GUEST_DELETE_DISKS)
        return source->what == GUEST_DELETE_ALL;
    if (name[0] == '.' && entry->d_type == DT_REG)
        return true;
    return guest_aside_file(name) || (source->is_home && goes_with_disks(name));
}

static int
sort_file(void *arg, int folder, const struct dirent *entry)
{
    const struct source *source = arg;
    const char *name = entry->d_name;
    char path[PATH_MAX];
    (void)folder;

    if (is_taken(source->deletion, tree_path(path, "%s/%s", source->folder, name)))
        return 0;
    if (source->is_home && !strcmp(name, BIN_RUN_RECORD))
        return 0; /* It goes in guest_delete_commit(). */

    if (is_to_be_deleted(source, entry))
        return take(source, name);
    report(source->deletion, "left", path);
    return 0;
}

static bool
has_disk(const struct source *source, const struct guest_disk *disk)
{
    return disk->file[0] &&
           !strcmp(disk->volume, source->is_home ? "" : volume_ref_title(source->volume));
}

static int
plan_source(struct source *source)
{
    struct guest_deletion *deletion = source->deletion;

    int error = source->is_home ? take(source, GUEST_CONF_NAME) : 0;
    for (unsigned n = 0; !error && n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &deletion->conf.disks[n];
        if (!has_disk(source, disk))
            continue;

        /* With GUEST_DELETE_ALL, a disk in a subfolder goes with that folder. */
        if (source->what == GUEST_DELETE_CONF)
            json_array_append_new(json_object_get(deletion->record, "needs"), json_integer(n));
        else if (source->what == GUEST_DELETE_DISKS || !strchr(disk->file, '/'))
            error = take(source, disk->file);
    }

    if (!error)
        error = tree_each(AT_FDCWD, source->folder, sort_file, source);
    return bin_fail_at(deletion->why, error, source->folder);
}

/* disks/UUID belongs to every guest with that UUID, so it goes only with the last of them. */
static int
plan_disks_folder(struct guest_deletion *deletion, const struct volume_ref *volume)
{
    struct source source = { .deletion = deletion, .volume = volume, .what = deletion->what };
    char note[BIN_WHY_SIZE];

    tree_path(source.folder, "%s/" GUEST_DISKS_FOLDER "/%s", volume->mount_point, deletion->uuid);
    if (!survey_reaches(deletion->home, volume))
        return 0;
    if (access(source.folder, F_OK) && errno == ENOENT)
        return 0;
    if (source.what == GUEST_DELETE_CONF)
        return plan_source(&source);

    int error = survey_check_disks(&deletion->survey, deletion->home, deletion->name,
                                   deletion->uuid, volume, deletion->why);
    if (error && error != -EEXIST)
        return error;
    if (error) {
        bin_fail(note, 0, "%s is kept: %s; do not remove it", source.folder, deletion->why);
        report(deletion, "notes", note);
        source.what = GUEST_DELETE_CONF;
    }
    return plan_source(&source);
}

static int
check_volumes(struct guest_deletion *deletion)
{
    char note[BIN_WHY_SIZE];

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const char *label = deletion->conf.disks[n].volume;
        const struct volume_ref *volume = survey_volume(&deletion->survey, label);
        if (!*label || (volume && survey_reaches(deletion->home, volume)))
            continue;
        if (deletion->what != GUEST_DELETE_CONF)
            return bin_fail(deletion->why, volume ? BOT_EZONE : -ENODEV, "disk.%u: volume %s is %s",
                            n, label, volume ? "in another zone" : "not mounted on this host");
        json_array_append_new(json_object_get(deletion->record, "needs"), json_integer(n));
    }

    volume_refs_foreach(deletion->survey.unseen, volume) {
        bin_fail(note, 0,
                 "volume %s is not available on this host; any detached images in its "
                 "folder " GUEST_DISKS_FOLDER "/%s are kept",
                 volume_ref_title(volume), deletion->uuid);
        if (deletion->what == GUEST_DELETE_ALL && survey_reaches(deletion->home, volume))
            report(deletion, "notes", note);
    }
    return 0;
}

/* Until a move is settled, guest.conf may not name the files that have the data. */
static int
check_moves(struct guest_deletion *deletion)
{
    char path[PATH_MAX];
    tree_path(path, MOVE_JOURNAL, deletion->volume, deletion->name);
    if (deletion->purge || access(path, F_OK))
        return 0;
    return bin_fail(deletion->why, -EBUSY,
                    "a move of it is not finished (%s); see botella status, and try again", path);
}

static void
note_kept_name(struct guest_deletion *deletion)
{
    char note[BIN_WHY_SIZE];
    bin_fail(note, 0, "The name %s stays taken until you move or remove %s", deletion->name,
             deletion->folder);
    report(deletion, "notes", note);
}

static int
read_guest(struct guest_deletion *deletion)
{
    const struct guest_conf *conf = &deletion->conf;
    char path[PATH_MAX];
    struct stat st;

    tree_path(deletion->folder, "%s/vms/%s", deletion->volume, deletion->name);
    tree_path(path, "%s/" GUEST_CONF_NAME, deletion->folder);
    if (lstat(deletion->folder, &st))
        return bin_fail_at(deletion->why, -errno, deletion->folder);
    if (!S_ISDIR(st.st_mode))
        return bin_fail(deletion->why, BOT_EREFUSED, "%s is a symbolic link; remove it with rm",
                        deletion->folder);

    int error = guest_conf_read(path, NULL, &deletion->conf);
    if (error)
        return bin_fail_at(deletion->why, error, path);
    if (strcasecmp(conf->uuid, deletion->uuid))
        return bin_fail(deletion->why, BOT_EREFUSED, "its UUID is %s, not %s; nothing was deleted",
                        conf->uuid, deletion->uuid);

    text_lower(deletion->uuid);
    deletion->record =
        json_pack("{s:s, s:s, s:s, s:o, s:o, s:I, s:i, s:I, s:I, s:[], s:[]}", "guest",
                  deletion->name, "as", deletion->name, "uuid", deletion->uuid, "tags",
                  rpc_json_text(conf->tags), "owner", rpc_json_text(conf->owner), "deleted_ns",
                  (json_int_t)clock_wall_ns(), "mode", (int)(st.st_mode & 07777), "uid",
                  (json_int_t)st.st_uid, "gid", (json_int_t)st.st_gid, "volumes", "needs");

    deletion->result = json_pack("{s:[], s:[], s:[], s:b, s:n}", "removed", "left", "notes",
                                 "purged", deletion->purge, "bin");
    return deletion->record && deletion->result ? 0 : bin_fail_at(deletion->why, -ENOMEM, path);
}

int
guest_delete_plan(struct guest_deletion *deletion)
{
    const struct volume_refs *volumes = &deletion->survey.volumes;

    deletion->home = survey_volume(&deletion->survey, deletion->volume);
    if (!deletion->home)
        return bin_fail(deletion->why, -ENODEV, "volume %s does not respond", deletion->volume);

    int error = read_guest(deletion);
    if (error)
        return error;
    error = check_volumes(deletion);
    if (error)
        return error;
    error = check_moves(deletion);
    if (error)
        return error;

    struct source home = {
        .deletion = deletion,
        .volume = deletion->home,
        .is_home = true,
        .what = deletion->what,
    };
    text_copy(home.folder, deletion->folder);
    error = plan_source(&home);
    if (error)
        return error;
    if (json_array_size(json_object_get(deletion->result, "left")))
        note_kept_name(deletion);

    for (size_t i = 0; i < volumes->count; i++) {
        error = plan_disks_folder(deletion, &volumes->items[i]);
        if (error)
            return error;
    }

    /* In the bin, these files outlast the guests that are there already. */
    unsigned states = deletion->purge ? SURVEY_ANY : SURVEY_LIVING;
    return survey_check_paths(&deletion->survey, deletion->home, deletion->name, states,
                              json_object_get(deletion->result, "removed"), deletion->why);
}
