/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/watchdog.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/helper.h"
#include "base/log.h"
#include "base/scope.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>

#define PROGRAM "botella-watchdog"
#define PATH_SIZE 512

struct watchdog {
    char device[PATH_SIZE];
    char folder[PATH_SIZE];
    char program[PATH_MAX];
    int file;   /* our deadline; locked while we run */
    int feeder; /* WATCHDOG_FEEDER */
    uint32_t wait_ms;
    pthread_t thread;
    bool has_thread;
    atomic_bool stopping;
    pthread_mutex_t mutex; /* over 'lease_end_ms' and the file */
    uint64_t lease_end_ms;
};

/* If the write fails the old deadline stays, which errs on the safe side. */
void
watchdog_renew(struct watchdog *watchdog, uint64_t lease_end_ms)
{
    if (!watchdog)
        return;

    SCOPED_LOCK(&watchdog->mutex);
    watchdog->lease_end_ms = MAX_OF(watchdog->lease_end_ms, lease_end_ms);
    uint64_t deadline = watchdog_deadline_ms(clock_now_ms(), watchdog->lease_end_ms,
                                             watchdog->wait_ms);
    if (pwrite(watchdog->file, &deadline, sizeof deadline, 0) != sizeof deadline)
        log_err("cannot write to %s: %s", watchdog->folder, strerror(errno));
}

/* The program exits once a feeder runs, or says why none does. */
static int
start_feeder(struct watchdog *watchdog, char *why, size_t why_size)
{
    char *argv[] = { watchdog->program, watchdog->device, watchdog->folder, NULL };
    CLEANUP_CLOSE int output = memfd_create("watchdog-output", MFD_CLOEXEC);
    posix_spawn_file_actions_t actions;
    int status = 0;
    pid_t pid;

    posix_spawn_file_actions_init(&actions);
    int error = output < 0 ? errno : posix_spawn_file_actions_adddup2(&actions, output, 2);
    if (!error)
        error = posix_spawn_file_actions_addclosefrom_np(&actions, 3);
    if (!error)
        error = posix_spawn(&pid, argv[0], &actions, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    if (error) {
        snprintf(why, why_size, "cannot run %.300s: %s", argv[0], strerror(error));
        return -error;
    }

    (void)TEMP_FAILURE_RETRY(waitpid(pid, &status, 0));
    if (!status)
        return 0;

    ssize_t size = pread(output, why, why_size - 1, 0);
    why[MAX_OF(size - 1, 0)] = '\0';
    for (char *end = why; (end = strchr(end, '\n'));)
        *end = ' ';
    return -ENODEV;
}

static void *
run(void *arg)
{
    struct watchdog *watchdog = arg;
    bool failing = false;
    char why[400];

    while (!watchdog->stopping) {
        watchdog_renew(watchdog, 0);

        bool failed = false;
        if (!watchdog_is_locked(watchdog->feeder))
            failed = start_feeder(watchdog, why, sizeof why) != 0;
        if (failed && !failing)
            log_console(PROGRAM " has exited and does not start again: %s", why);
        failing = failed;

        clock_sleep_ms(WATCHDOG_PERIOD_MS);
    }
    return NULL;
}

/* The file gets its name when it is locked and has a deadline. */
static int
open_files(struct watchdog *watchdog)
{
    char path[PATH_SIZE + 32], final[PATH_SIZE + 32];

    int error = file_make_folder(watchdog->folder, 0700);
    if (error)
        return error;

    snprintf(path, sizeof path, "%s/" WATCHDOG_FEEDER, watchdog->folder);
    watchdog->feeder = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (watchdog->feeder < 0)
        return -errno;

    snprintf(path, sizeof path, "%s/new-XXXXXX", watchdog->folder);
    watchdog->file = mkostemp(path, O_CLOEXEC);
    if (watchdog->file < 0)
        return -errno;
    error = posix_fallocate(watchdog->file, 0, sizeof(uint64_t));
    if (error)
        return -error;
    if (fcntl(watchdog->file, F_OFD_SETLK, &(struct flock){ .l_type = F_WRLCK }))
        return -errno;

    watchdog_renew(watchdog, clock_now_ms());
    snprintf(final, sizeof final, "%s/" WATCHDOG_PREFIX "%s", watchdog->folder,
             strrchr(path, '-') + 1);
    return rename(path, final) ? -errno : 0;
}

static int
start_thread(struct watchdog *watchdog)
{
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = -pthread_create(&watchdog->thread, NULL, run, watchdog);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    watchdog->has_thread = !error;
    return error;
}

int
watchdog_start(const char *device, const char *run_dir, uint32_t wait_ms,
               struct watchdog **ret_watchdog, char *why, size_t why_size)
{
    if (!device && strcmp(run_dir, BOTELLA_RUNDIR) != 0) {
        snprintf(why, why_size, "none is chosen automatically with a run-dir of its own");
        return -ENODEV;
    }

    struct watchdog *watchdog = malloc(sizeof *watchdog);
    if (!watchdog)
        return -ENOMEM;

    *watchdog = (struct watchdog){ .file = -1, .feeder = -1, .wait_ms = wait_ms };
    pthread_mutex_init(&watchdog->mutex, NULL);
    snprintf(watchdog->device, PATH_SIZE, "%s", device ? device : WATCHDOG_ANY);
    snprintf(watchdog->folder, PATH_SIZE, "%s/watchdog", run_dir);
    helper_path(HELPER_WATCHDOG, watchdog->program);

    int error = open_files(watchdog);
    if (error)
        snprintf(why, why_size, "%s: %s", watchdog->folder, bot_strerror(error));
    else
        error = start_feeder(watchdog, why, why_size);
    if (!error)
        error = start_thread(watchdog);
    if (error) {
        watchdog_stop(watchdog);
        return error;
    }

    *ret_watchdog = watchdog;
    return 0;
}

void
watchdog_stop(struct watchdog *watchdog)
{
    if (!watchdog)
        return;

    watchdog->stopping = true;
    if (watchdog->has_thread)
        pthread_join(watchdog->thread, NULL);

    scope_close(&watchdog->file);
    scope_close(&watchdog->feeder);
    pthread_mutex_destroy(&watchdog->mutex);
    free(watchdog);
}
