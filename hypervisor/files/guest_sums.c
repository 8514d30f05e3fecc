/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/guest_sums.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/files/guest_snapshot.h"
#include "hypervisor/files/snapshot_identity.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define ORIGIN "trusted.botella.cloned-from"

struct search {
    const struct guest_file *file;
    const struct guest_sums_choice *choice;
    struct guest_sums *found; /* its 'sums' are NULL until there is one */
};

bool
guest_sums_is_own(const char *snapshot)
{
    return strncmp(snapshot, GUEST_SUMS_OWN_PREFIX, strlen(GUEST_SUMS_OWN_PREFIX)) == 0 &&
           guest_snapshot_is_backup_base(snapshot);
}

static bool
is_chosen(const struct guest_sums_choice *choice, const char *snapshot)
{
    if (choice->skipped && strcmp(choice->skipped, snapshot) == 0)
        return false;
    return choice->maker == GUEST_SUMS_ANY ||
           guest_sums_is_own(snapshot) == (choice->maker == GUEST_SUMS_SCRUB);
}

static int
consider(void *arg, int, const struct dirent *entry)
{
    const struct search *search = arg;
    const struct guest_file *file = search->file;
    struct guest_sums next = { 0 };
    struct stat status;
    char path[PATH_MAX];

    if (!guest_snapshot_of_sums(entry->d_name, next.snapshot) ||
        !is_chosen(search->choice, next.snapshot))
        return 0;

    tree_path(next.path, "%s/.snapshots/%s/%s", file->folder, next.snapshot, file->name);
    if (stat(next.path, &status))
        return errno == ENOENT || errno == ESTALE ? 0 : -errno;

    int error = sums_open(guest_snapshot_sums_path(file->home, next.snapshot, path), &next.sums);
    if (error)
        return error == -ENOENT ? 0 : error;

    int64_t time_ms = sums_time_ms(next.sums), before_ms = search->choice->before_ms;
    if (time_ms <= sums_time_ms(search->found->sums) || (before_ms && time_ms >= before_ms)) {
        sums_close(next.sums);
        return 0;
    }

    next.identity = snapshot_identity(next.path, status.st_ino);
    next.size = (uint64_t)status.st_size;
    next.accepted = guest_changed_accepted(file->home, file->name, time_ms);
    sums_close(search->found->sums);
    *search->found = next;
    return 0;
}

int
guest_sums_newest(const struct guest_file *file, const struct guest_sums_choice *choice,
                  struct guest_sums *ret_sums)
{
    struct search search = { .file = file, .choice = choice, .found = ret_sums };
    *ret_sums = (struct guest_sums){ .sums = NULL };

    int error = tree_each(AT_FDCWD, file->home, consider, &search);
    if (error) {
        sums_close(ret_sums->sums);
        ret_sums->sums = NULL;
        return error;
    }
    return ret_sums->sums ? 0 : -ENOENT;
}

int
guest_sums_open_file(const struct guest_sums *found, int flags)
{
    struct stat status = { 0 };
    int fd = open(found->path, flags | O_CLOEXEC);
    int error = fd < 0 || fstat(fd, &status) ? -errno : 0;
    if (!error && snapshot_identity(found->path, status.st_ino) == found->identity)
        return fd;

    scope_close(&fd);
    return !error || error == -ESTALE ? -ENOENT : error;
}

int
guest_sums_note_origin(const char *origin, const char *clone)
{
    const char *name = strrchr(origin, '/') + 1;
    return setxattr(clone, ORIGIN, name, strlen(name), 0) ? -errno : 0;
}

int
guest_sums_of_origin(const struct guest_file *file, char ret_folder[PATH_MAX],
                     struct guest_sums *ret_sums)
{
    char name[GUEST_NAME_SIZE] = "";
    if (getxattr(file->home, ORIGIN, name, sizeof name - 1) < 0)
        return errno == ENODATA || errno == ERANGE ? -ENOENT : -errno;
    if (text_check_name(name))
        return -ENOENT;

    tree_path(ret_folder, "%s/../%s", file->home, name);
    const struct guest_file origin = { ret_folder, ret_folder, file->name };
    return guest_sums_newest(&origin, &(struct guest_sums_choice){ 0 }, ret_sums);
}

int
guest_sums_create(const char *home, const char *snapshot, FILE **ret_stream)
{
    char path[PATH_MAX];
    guest_snapshot_sums_path(home, snapshot, path);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    *ret_stream = fd < 0 ? NULL : fdopen(fd, "w");
    if (*ret_stream)
        return 0;

    int error = -errno;
    scope_close(&fd);
    return error;
}

/* The checksums that they replace are deleted next, so they must be durable. */
int
guest_sums_complete(FILE *stream, int64_t time_ms)
{
    sums_finish(stream, time_ms);
    int error = fflush(stream) || fsync(fileno(stream)) ? -errno : 0;
    if (!error && ferror(stream))
        error = -EIO;
    return fclose(stream) && !error ? -errno : error;
}

int
guest_sums_time_ms(const char *home, const char *snapshot, int64_t *ret_ms)
{
    char path[PATH_MAX];
    struct sums *sums;
    int error = sums_open(guest_snapshot_sums_path(home, snapshot, path), &sums);

    *ret_ms = sums_time_ms(sums);
    sums_close(sums);
    return error == -ENOENT ? 0 : error;
}

struct latest {
    const char *home;
    int64_t time_ms;
};

static int
note_time(void *arg, int, const struct dirent *entry)
{
    struct latest *latest = arg;
    char snapshot[GUEST_NAME_SIZE];
    if (!guest_snapshot_of_sums(entry->d_name, snapshot))
        return 0;

    int64_t time_ms;
    int error = guest_sums_time_ms(latest->home, snapshot, &time_ms);
    latest->time_ms = MAX_OF(latest->time_ms, time_ms);
    return error;
}

int
guest_sums_now_ms(const char *home, int64_t *ret_ms)
{
    struct latest latest = { home, guest_changed_accepted_ms(home) };
    int error = tree_each(AT_FDCWD, home, note_time, &latest);

    int64_t now_ms = clock_wall_ns() / (int64_t)NS_PER_MS;
    *ret_ms = now_ms > latest.time_ms || latest.time_ms == INT64_MAX ? now_ms : latest.time_ms + 1;
    return error;
}
