/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/storage/mounts.h"

#include "base/array_time.h"
#include "base/process.h"
#include "base/scope.h"

#include <errno.h>
#include <mntent.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define PROGRAM_MS 60000

bool
mounts_have(const char *mount_point)
{
    FILE *file = setmntent("/proc/self/mounts", "re");
    struct mntent entry;
    char line[8192];
    bool found = false;
    while (file && !found && getmntent_r(file, &entry, line, sizeof line))
        found = strcmp(entry.mnt_dir, mount_point) == 0 && strstr(entry.mnt_type, "botella");
    if (file)
        endmntent(file);
    return found;
}

int
mounts_run(char *const *argv, char *why, size_t why_size)
{
    CLEANUP_CLOSE int output = memfd_create("output", MFD_CLOEXEC);
    const struct process_options options = { .argv = argv,
                                             .output = output,
                                             .keeps_oom_score = true };
    struct process process = PROCESS_NONE;
    int error = output < 0 ? -errno : process_start(&options, &process);
    if (error) {
        snprintf(why, why_size, "%s: %s", argv[0], bot_strerror(error));
        return error;
    }

    int status = 0;
    uint64_t until_ms = array_time_ms() + PROGRAM_MS;
    uint64_t left_ms = PROGRAM_MS;
    while (left_ms && !process_wait(&process, (unsigned)left_ms, &status))
        left_ms = array_time_left_ms(until_ms);
    if (!left_ms) {
        (void)process_signal(&process, SIGKILL);
        (void)process_wait(&process, 5000, NULL);
        error = -ETIMEDOUT;
    } else if (status) {
        error = BOT_EREFUSED;
    }

    process_forget(&process);

    /* The first line of its output is the reason. */
    ssize_t got = pread(output, why, why_size - 1, 0);
    why[got > 0 ? got : 0] = '\0';
    why[strcspn(why, "\n")] = '\0';
    if (error && !why[0])
        snprintf(why, why_size, "%s: %s", argv[0],
                 error == -ETIMEDOUT ? "it does not exit" : "it failed");
    return error;
}
