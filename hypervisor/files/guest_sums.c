/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/guest_sums.h"

#include "base/clock.h"
#include "base/scope.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/files/guest_snapshot.h"
#include "hypervisor/files/snapshot_identity.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

struct search {
    const struct guest_file *file;
    const char *skipped;
    struct guest_sums *found; /* its 'sums' are NULL until there is one */
};

static int
consider(void *arg, int, const struct dirent *entry)
{
    const struct search *search = arg;
    const struct guest_file *file = search->file;
    struct guest_sums next = { 0 };
    struct stat status;
    char path[PATH_MAX];

    if (!guest_snapshot_of_sums(entry->d_name, next.snapshot) ||
        (search->skipped && strcmp(search->skipped, next.snapshot) == 0))
        return 0;

    tree_path(next.path, "%s/.snapshots/%s/%s", file->folder, next.snapshot, file->name);
    if (stat(next.path, &status))
        return errno == ENOENT || errno == ESTALE ? 0 : -errno;

    int error = sums_open(guest_snapshot_sums_path(file->home, next.snapshot, path), &next.sums);
    if (error)
        return error == -ENOENT ? 0 : error;
    if (sums_time_ms(next.sums) <= sums_time_ms(search->found->sums)) {
        sums_close(next.sums);
        return 0;
    }

    next.identity = snapshot_identity(next.path, status.st_ino);
    next.size = (uint64_t)status.st_size;
    next.accepted = guest_changed_accepted(file->home, file->name, sums_time_ms(next.sums));
    sums_close(search->found->sums);
    *search->found = next;
    return 0;
}

int
guest_sums_newest(const struct guest_file *file, const char *skipped, struct guest_sums *ret_sums)
{
    struct search search = { .file = file, .skipped = skipped, .found = ret_sums };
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
