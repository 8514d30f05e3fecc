/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The mount table, and mount(8) and umount(8) as botellad runs them. */
#ifndef BOTELLA_DAEMON_STORAGE_MOUNTS_H
#define BOTELLA_DAEMON_STORAGE_MOUNTS_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>

/* Whether a Botella volume is mounted on 'mount_point', also one whose daemon is dead. */
bool mounts_have(const char *mount_point);

/* Runs 'argv' to its end; blocks.  'why' gets the first line of its output, or the error. */
int mounts_run(char *const *argv, char *why, size_t why_size) BOT_CHECK_RESULT;

#endif
