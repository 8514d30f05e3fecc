/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The small files that describe a guest's snapshots, during a move.  Backups add to them while the
 * disks are copied, so they are no items: they are copied under the lock, just before the switch.
 */
#include "hypervisor/change/move_records.h"

#include "base/file.h"
#include "base/scope.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/change/move.h"
#include "hypervisor/files/guest_snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>

#define RECORD_BYTES_MAX (16U << 20)
/* Of files about all snapshots, such as the index. */
#define NOTE_PREFIX GUEST_SNAPSHOT_PREFIX "."

/* Whether the call 'verb' may be made during 'move'.  'is_base': it is about a backup's base. */
static bool
allows(const struct move *move, const char *verb, bool is_base)
{
    bool has_history = move_has_history(move);
    bool is_copying = move->phase <= MOVE_SWITCHING;

    /* A snapshot would hold the unfinished copy, and a rollback would put that in force. */
    bool arrives = !move->whole && move->phase != MOVE_DONE && !*move_copy_volume(move);

    if (strcmp(verb, "snapshot.create") == 0)
        return !arrives && (is_base || !(has_history || is_copying));
    if (strcmp(verb, "snapshot.delete") == 0)
        return !has_history || (is_base && !is_copying);
    return !has_history || strcmp(verb, "snapshot.rollback") != 0;
}

int
move_check_snapshot_call(const char *volume, const char *guest, const char *verb,
                         const char *snapshot, char *why, size_t why_size)
{
    CLEANUP_FREE struct move *move = NULL;
    CLEANUP_FREE char *text = NULL;
    CLEANUP_JSON json_t *journal = NULL;
    size_t size;

    int error = journal_file_read(volume, guest, &text, &size);
    if (error == -ENOENT)
        return 0;
    if (!error && snapshot_journal_parse(text, size, &journal) == 0)
        return 0; /* It is the journal of a snapshot. */

    if (!error) {
        move = malloc(sizeof *move);
        error = move ? move_journal_parse(text, size, move) : -ENOMEM;
    }

    /* A journal that cannot be read bars only new snapshots. */
    if (error && strcmp(verb, "snapshot.create") != 0)
        return 0;
    if (!error && allows(move, verb, guest_snapshot_is_backup_base(snapshot)))
        return 0;

    snprintf(why, why_size,
             "guest %s has an unfinished move; see botella tasks, and try again afterwards", guest);
    return -EBUSY;
}

bool
move_is_record(const char *file)
{
    char name[GUEST_NAME_SIZE];
    return guest_snapshot_of_file(file, name) || guest_snapshot_of_sums(file, name) ||
           (strncmp(file, NOTE_PREFIX, strlen(NOTE_PREFIX)) == 0 &&
            !strchr(file + strlen(NOTE_PREFIX), '.'));
}

struct copying {
    struct change *change;
    const struct move *move;
};

/* It does not use file_replace(), whose temporary file a crash would leave in the folder. */
static int
store(const char *path, const char *text, size_t size, mode_t mode)
{
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0)
        return -errno;

    ssize_t written = write(fd, text, size);
    if (written < 0)
        return -errno;
    if ((size_t)written < size)
        return -ENOSPC;
    return fsync(fd) ? -errno : 0;
}

/* They can be large.  -ENOENT: a backup has replaced them meanwhile. */
static int
copy_sums(int folder, const char *file, const char *path)
{
    CLEANUP_CLOSE int from = openat(folder, file, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (from < 0)
        return -errno;

    CLEANUP_CLOSE int to = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (to < 0)
        return -errno;

    ssize_t sent;
    do
        sent = sendfile(to, from, NULL, RECORD_BYTES_MAX);
    while (sent > 0);
    return sent < 0 || fsync(to) ? -errno : 0;
}

static int
copy_record(void *arg, int folder, const struct dirent *entry)
{
    const struct copying *copying = arg;
    struct change *change = copying->change;
    CLEANUP_FREE char *text = NULL;
    char path[CHANGE_PATH_SIZE];
    struct stat st;
    size_t size;

    if (!move_is_record(entry->d_name))
        return 0;
    if (guest_snapshot_is_backup_file(entry->d_name) && !move_has_history(copying->move))
        return 0;

    char snapshot[GUEST_NAME_SIZE];
    if (guest_snapshot_of_sums(entry->d_name, snapshot)) {
        if (!move_folder_path(change, copying->move->to, entry->d_name, path))
            return op_fail_at(&change->op, -ENODEV, path);
        int error = copy_sums(folder, entry->d_name, path);
        return error && error != -ENOENT ? op_fail_at(&change->op, error, path) : 0;
    }

    if (!move_folder_path(change, copying->move->home, entry->d_name, path))
        return -ENODEV;
    int error = fstatat(folder, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) ? -errno : 0;
    if (error == -ENOENT)
        return 0;
    if (error)
        return op_fail_at(&change->op, error, path);
    error = S_ISREG(st.st_mode) ? file_read(path, RECORD_BYTES_MAX, &text, &size) : -EINVAL;
    if (error)
        return op_fail_at(&change->op, error, path);

    if (!move_folder_path(change, copying->move->to, entry->d_name, path))
        return op_fail_at(&change->op, -ENODEV, path);
    error = store(path, text, size, st.st_mode & 0666);
    return error ? op_fail_at(&change->op, error, path) : 0;
}

/* Parts that come from several volumes differ in their times; with an index they are listed as one
 * snapshot. */
int
move_records_note(struct change *change, const struct move *move)
{
    CLEANUP_JSON json_t *labels = json_array();
    char folder[CHANGE_PATH_SIZE];
    bool is_spread = false;

    for (unsigned i = 0; i < move->count; i++) {
        const struct move_item *item = &move->items[i];
        is_spread |= item->history && (item->volume[0] || !move->whole);
        if (!move->whole && item->volume[0])
            json_array_append_new(labels, json_string(item->volume));
    }
    if (*move_copy_volume(move))
        json_array_append_new(labels, json_string(move->to));
    if (!is_spread)
        return 0;

    if (!move_folder_path(change, move->whole ? move->to : move->home, "", folder))
        return -ENODEV;
    int error = snapshot_index_add(folder, labels, 0);
    if (error)
        return op_fail(&change->op, error, "%s/" SNAPSHOT_INDEX_NAME ": %s", folder,
                       bot_strerror(error));
    return 0;
}

int
move_records_copy(struct change *change, const struct move *move)
{
    struct copying copying = { .change = change, .move = move };
    int error = tree_each(AT_FDCWD, change->folder, copy_record, &copying);
    if (error)
        return error;
    return move_records_note(change, move);
}

static int
remove_record(void *arg, int folder, const struct dirent *entry)
{
    (void)arg;
    /* The second is what file_replace() leaves if its host dies. */
    if (move_is_record(entry->d_name) ||
        strncmp(entry->d_name, SNAPSHOT_INDEX_NAME ".", sizeof SNAPSHOT_INDEX_NAME) == 0)
        (void)unlinkat(folder, entry->d_name, 0);
    return 0;
}

void
move_records_remove(const char *folder)
{
    (void)!tree_each(AT_FDCWD, folder, remove_record, NULL);
}

void
move_records_forget_volumes(struct change *change, const struct move *move)
{
    char folder[CHANGE_PATH_SIZE], path[CHANGE_PATH_SIZE];
    if (!move_folder_path(change, move->whole ? move->to : move->home, "", folder))
        return;

    for (unsigned i = 0; i < move->count; i++) {
        if (!move->items[i].volume[0] || !move_item_path(change, move, i, false, path))
            continue;
        *strrchr(path, '/') = '\0';
        if (access(path, F_OK) && errno == ENOENT)
            (void)!snapshot_index_remove(folder, move->items[i].volume);
    }
}
