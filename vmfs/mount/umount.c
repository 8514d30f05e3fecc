/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The helper of umount(8) takes three steps:
 *
 *      sync the volume -> umount -i (no helper) -> if it was the last mount, wait for the daemon
 *
 * A bind mount or a copy in another mount namespace keeps the daemon running.  inotify tells the
 * cases apart: IN_UNMOUNT is queued before the last unmount returns, and a watch does not make the
 * mount busy.  Lazy and forced unmounts must work when the daemon does not respond, so they do not
 * access the mount.
 */
#include "vmfs/mount/umount.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/mount/exit_file.h"
#include "vmfs/mount/fuse.h"
#include "vmfs/mount/mount_options.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <mntent.h>
#include <sched.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#define NAME "umount.fuse.botella"
#define UMOUNT "/bin/umount"
#define BUSY_MS 3000
#define POLL_MS 100
#define USAGE "Usage: " NAME " DIR [-flnrv] [-N NAMESPACE] [-t TYPE]\n"

enum mounted { NOTHING, BOTELLA, OTHER };

struct unmount {
    char *dir;
    char *namespace; /* -N; NULL: ours */
    char flags[16];  /* for umount(8) */
    int exit_file;   /* -1: there is no daemon to wait for */
    int watch;       /* inotify */
    bool suspended;  /* unsynced changes wait for the LUN */
};

bool
vmfs_is_umount_helper(const char *program)
{
    const char *slash = strrchr(program, '/');
    return strncmp(slash ? slash + 1 : program, "umount.", strlen("umount.")) == 0;
}

static bool
parse(int argc, char **argv, struct unmount *u)
{
    int c;
    while ((c = getopt(argc, argv, "flnrvt:N:")) != -1) {
        if (c == '?')
            return false;
        if (c == 'N')
            u->namespace = optarg;
        else if (c != 't' && !strchr(u->flags, c))
            u->flags[strlen(u->flags)] = (char)c;
    }

    u->dir = argv[optind];
    return argc - optind == 1;
}

static enum mounted
mounted_on(const char *dir)
{
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    const struct mntent *entry;
    enum mounted found = NOTHING;
    if (!mounts)
        return NOTHING;

    while ((entry = getmntent(mounts)))
        if (strcmp(entry->mnt_dir, dir) == 0) /* the last one is on top */
            found = strcmp(entry->mnt_type, "fuse.botella") == 0 ? BOTELLA : OTHER;
    endmntent(mounts);
    return found;
}

/* As umount.fuse this also runs for other FUSE filesystems, which it must not access.  umount(8)
 * passes a path that is not canonical only after it has accessed that path itself. */
static bool
is_botella(const char *dir)
{
    char canonical[PATH_MAX];
    enum mounted found = mounted_on(dir);
    if (found == NOTHING && realpath(dir, canonical))
        found = mounted_on(canonical);
    return found == BOTELLA;
}

/* A daemon that is dead or has lost its volume must not prevent the unmount. */
static void
prepare(struct unmount *u)
{
    char path[PATH_MAX] = "";
    if (!is_botella(u->dir) || getxattr(u->dir, VMFS_XATTR_EXIT_FILE, path, sizeof path - 1) <= 0)
        return;

    if (getxattr(u->dir, VMFS_XATTR_SYNC, NULL, 0) < 0) {
        u->suspended = errno == ENOLINK;
        if (!u->suspended)
            fprintf(stderr, NAME ": %s: cannot sync: %s; unsynced changes may be lost\n", u->dir,
                    strerror(errno));
        return;
    }

    u->watch = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    if (u->watch >= 0 && inotify_add_watch(u->watch, u->dir, IN_DELETE_SELF) >= 0)
        u->exit_file = open(path, O_RDONLY | O_CLOEXEC);
    if (u->exit_file < 0)
        fprintf(stderr, NAME ": %s is synced, but cannot wait for mount.botella: %s\n", u->dir,
                strerror(errno));
}

static int
prepare_in_namespace(struct unmount *u)
{
    CLEANUP_CLOSE int own = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
    if (own < 0)
        return -errno;
    CLEANUP_CLOSE int other = open(u->namespace, O_RDONLY | O_CLOEXEC);
    if (other < 0 || setns(other, CLONE_NEWNS))
        return -errno;

    prepare(u);
    return setns(own, CLONE_NEWNS) ? -errno : 0;
}

/* Returns the exit code of umount(8), which prints its own errors unless 'quiet'. */
static int
run_umount(struct unmount *u, bool quiet)
{
    char name[] = "umount", n[] = "-N", end[] = "--";
    char *plain[] = { name, u->flags, end, u->dir, NULL };
    char *elsewhere[] = { name, u->flags, n, u->namespace, end, u->dir, NULL };
    pid_t pid;
    int status;

    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    if (quiet)
        posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    int error = posix_spawn(&pid, UMOUNT, &files, NULL, u->namespace ? elsewhere : plain, environ);
    posix_spawn_file_actions_destroy(&files);
    if (error) {
        fprintf(stderr, NAME ": cannot run " UMOUNT ": %s\n", strerror(error));
        return MOUNT_SYSTEM;
    }

    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return MOUNT_SYSTEM;
    return WIFEXITED(status) ? WEXITSTATUS(status) : MOUNT_SYSTEM;
}

/* botellad opens files on each volume at any time, which makes it busy for a moment. */
static int
unmount_when_idle(struct unmount *u)
{
    uint64_t until_ms = clock_now_ms() + BUSY_MS;
    bool retries = u->exit_file >= 0 && !u->namespace && !strchr(u->flags, 'r');

    while (retries && clock_now_ms() < until_ms) {
        if (run_umount(u, true) == MOUNT_OK) {
            if (strchr(u->flags, 'v'))
                fprintf(stderr, NAME ": %s is unmounted\n", u->dir);
            return MOUNT_OK;
        }

        clock_sleep_ms(POLL_MS);
        if (getxattr(u->dir, VMFS_XATTR_SYNC, NULL, 0) < 0) { /* its user may have written */
            fprintf(stderr, NAME ": %s was busy, and cannot be synced: %s\n", u->dir,
                    strerror(errno));
            return MOUNT_FAILED;
        }
    }
    return run_umount(u, false);
}

static bool
was_last_mount(int watch)
{
    struct inotify_event event;
    while (read(watch, &event, sizeof event) == sizeof event)
        if (event.mask & IN_UNMOUNT)
            return true;
    return false;
}

static int
wait_for_daemon(const struct unmount *u)
{
    if (u->exit_file < 0 || !was_last_mount(u->watch))
        return MOUNT_OK;

    int err = exit_file_wait(u->exit_file);
    if (!err)
        return MOUNT_OK;
    fprintf(stderr,
            NAME ": %s is unmounted, but this host did not leave the volume cleanly: %s; "
                 "the next mount or another host recovers it\n",
            u->dir, err == -ESRCH ? "mount.botella was killed" : bot_strerror(err));
    return MOUNT_FAILED;
}

int
vmfs_umount_main(int argc, char **argv)
{
    struct unmount u = { .flags = "-i", .exit_file = -1, .watch = -1 };
    if (!parse(argc, argv, &u)) {
        fputs(USAGE, stderr);
        return MOUNT_USAGE;
    }

    bool waits = !strpbrk(u.flags, "lf");
    int err = 0;
    if (waits && u.namespace)
        err = prepare_in_namespace(&u);
    else if (waits)
        prepare(&u);
    if (err)
        fprintf(stderr, NAME ": mount namespace %s: %s\n", u.namespace, strerror(-err));
    if (u.suspended) {
        fprintf(stderr,
                NAME ": %s is suspended: its LUN is unreachable or refuses writes. Wait until the "
                     "LUN is back, or discard unsynced changes with umount -f\n",
                u.dir);
        return MOUNT_FAILED;
    }

    if (mounted_on(u.dir) != NOTHING)
        u.flags[strlen(u.flags)] = 'c'; /* umount(8) need not access the path either */
    int code = err ? MOUNT_SYSTEM : unmount_when_idle(&u);
    if (code == MOUNT_OK)
        code = wait_for_daemon(&u);

    if (u.exit_file >= 0)
        close(u.exit_file);
    if (u.watch >= 0)
        close(u.watch);
    return code;
}
