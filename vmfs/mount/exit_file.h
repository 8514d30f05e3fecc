/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The exit file of a daemon: how other processes wait until it has left the volume.
 *
 * Linux completes an unmount without waiting for a FUSE daemon.  The daemon therefore keeps this
 * file locked until it has finished, and stores its progress there.  Each mount creates a new file,
 * so a process that has it open is not affected by the next mount.
 */
#ifndef BOTELLA_VMFS_MOUNT_EXIT_FILE_H
#define BOTELLA_VMFS_MOUNT_EXIT_FILE_H

#include "base/err.h"

#include <limits.h>
#include <stdbool.h>

struct exit_file {
    int fd; /* -1: not open */
    char path[PATH_MAX];
};

/* --- the daemon, while it holds the claim for 'ctl_path' --- */

/* 'resume': continue with the file of the previous daemon of the same mount. */
int exit_file_open(struct exit_file *file, const char *ctl_path, bool resume) BOT_CHECK_RESULT;
/* The directory is unmounted and the daemon is leaving the volume. */
void exit_file_set_leaving(const struct exit_file *file);
/* Stores 'result' (0 or a negative error) and removes the name. */
void exit_file_set_result(const struct exit_file *file, int result);
/* Wakes the processes that wait. */
void exit_file_close(struct exit_file *file);

/* --- other processes --- */

/* Locks 'claim' with flock(2), after waiting for a daemon of 'ctl_path' that is leaving.
 * -EWOULDBLOCK: the daemon is still serving; -ETIMEDOUT: it is still leaving. */
int exit_file_lock_claim(const char *ctl_path, int claim) BOT_CHECK_RESULT;
/* Waits for the daemon of the exit file 'fd' and returns its result; -ESRCH: it was killed. */
int exit_file_wait(int fd) BOT_CHECK_RESULT;

#endif
