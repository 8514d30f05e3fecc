/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/rejoin.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/process.h"
#include "base/scope.h"
#include "vmfs/core.h"
#include "vmfs/mount/mount_options.h"
#include "vmfs/mount/remount.h"
#include "vmfs/volume/fence_mark.h"

#include <errno.h>
#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <uuid/uuid.h>

#define LINGER_MS 2000u /* clients learn of the loss, and a flapping host is slowed down */
#define FIRST_WAIT_MS 2000u
#define LAST_WAIT_MS 30000u
#define MOUNT_MS 600000u
#define LOOK_MS 250u
#define FLAGS_SIZE 512

static void *
exit_later(void *arg)
{
    (void)arg;
    clock_sleep_ms(LINGER_MS);
    _exit(MOUNT_FAILED);
}

void
rejoin_exit_soon(void)
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, exit_later, NULL))
        _exit(MOUNT_FAILED);
    pthread_detach(thread);
}

/* Whether the top mount on 'dir' is a volume; if so, stores its options. */
static bool
has_volume(const char *dir, char ret_flags[FLAGS_SIZE])
{
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    const struct mntent *entry;
    bool is_volume = false;

    if (!mounts)
        return false;

    while ((entry = getmntent(mounts))) {
        if (strcmp(entry->mnt_dir, dir) != 0)
            continue;
        is_volume = strcmp(entry->mnt_type, "fuse.botella") == 0;
        snprintf(ret_flags, FLAGS_SIZE, "%s", entry->mnt_opts);
    }
    endmntent(mounts);
    return is_volume;
}

static bool
is_dead_mount(const char *dir, char ret_flags[FLAGS_SIZE])
{
    struct statvfs st;
    if (!has_volume(dir, ret_flags) || statvfs(dir, &st) == 0)
        return false;
    return errno == ENOTCONN || errno == ECONNABORTED;
}

/* Returns the exit code, with its message in 'why'. */
static int
try_mount(const char *const *argv, char *why, size_t why_size)
{
    CLEANUP_FREE char *text = NULL;
    int status;
    int err = process_run((char **)(uintptr_t)argv, MOUNT_MS, &text, &status);

    const char *message = err ? bot_strerror(err) : text;
    snprintf(why, why_size, "%.*s", (int)strcspn(message, "\n"), message);
    return !err && WIFEXITED(status) ? WEXITSTATUS(status) : MOUNT_SYSTEM;
}

void
rejoin_run(const char *program, const char *source, const char *dir, const char *options,
           const struct relay_head *lost)
{
    char uuid[UUID_STR_LEN];
    char argument[96];
    char flags[FLAGS_SIZE];
    char why[1024];
    const char *const argv[] = { program, source, dir, "-s", "-o", options, argument, NULL };
    unsigned wait_ms = FIRST_WAIT_MS;
    uint64_t next_ms = 0;

    uuid_unparse_lower(lost->volume, uuid);
    snprintf(argument, sizeof argument, "--rejoin=%u,%u,%s", lost->slot, lost->generation, uuid);

    for (; is_dead_mount(dir, flags); clock_sleep_ms(LOOK_MS)) {
        if (clock_now_ms() < next_ms)
            continue;

        int code = try_mount(argv, why, sizeof why);
        if (code == MOUNT_USAGE) {
            log_console("%s is not mounted again: %s. To recover, unmount and mount it", dir, why);
            return;
        }
        if (code == MOUNT_OK) {
            if (vmfs_remount(dir, flags, why, sizeof why)) /* a remount may have changed them */
                log_err("%s", why);
            log_console("%s is mounted again; restart the guests and programs that used it", dir);
            return;
        }

        log_warn("%s cannot be mounted again yet: %s", dir, why);
        next_ms = clock_now_ms() + wait_ms;
        wait_ms = MIN_OF(wait_ms * 2, LAST_WAIT_MS);
    }
}

int
rejoin_check(const char *lost, struct lun_queue *queue, const struct vmfs_super *super, char *why,
             size_t why_size)
{
    char *end;
    uuid_t uuid;

    /* 'lost' is SLOT,GENERATION,UUID. */
    struct lock_host host = { .slot = (uint16_t)strtoul(lost, &end, 10) };
    if (*end == ',')
        host.generation = (uint32_t)strtoul(end + 1, &end, 10);
    if (*end != ',' || uuid_parse(end + 1, uuid) || host.slot >= LOCK_SLOTS_MAX)
        return -EINVAL;

    if (uuid_compare(uuid, super->uuid)) {
        snprintf(why, why_size, "the LUN now holds another volume");
        return BOT_EREFUSED;
    }

    int err = fence_mark_check(queue, super, host);
    if (err == BOT_EREFUSED)
        snprintf(why, why_size, "an administrator has fenced this host");
    return err;
}

int
rejoin_detach(const char *dir, int *ret_dead)
{
    char flags[FLAGS_SIZE];
    if (!is_dead_mount(dir, flags))
        return -ECANCELED;

    int dead = (int)syscall(SYS_open_tree, AT_FDCWD, dir, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (dead < 0)
        return -errno;
    if (umount2(dir, MNT_DETACH | UMOUNT_NOFOLLOW)) {
        int err = -errno;
        scope_close(&dead);
        return err;
    }

    *ret_dead = dead;
    return 0;
}

void
rejoin_restore(const char *dir, int dead)
{
    char flags[FLAGS_SIZE];
    if (dead < 0 || has_volume(dir, flags))
        return;
    if (syscall(SYS_move_mount, dead, "", AT_FDCWD, dir, MOVE_MOUNT_F_EMPTY_PATH))
        log_console("%s is left unmounted: %s. Mount it by hand", dir, strerror(errno));
}
