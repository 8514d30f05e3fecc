/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Where a path leads through symbolic links and bind mounts. */
#ifndef BOTELLA_ZONES_RESOLVE_H
#define BOTELLA_ZONES_RESOLVE_H

#include "base/err.h"

#include <jansson.h>
#include <limits.h>
#include <stdio.h>

/* As realpath(3) for an absolute 'path', but also for a file that is yet to be created, even behind
 * a dangling link.  Returns 0, -ELOOP, -ENAMETOOLONG, or the error of a name that cannot be read.
 * It may block on any filesystem. */
int resolve_path(const char *path, char to[PATH_MAX]) BOT_CHECK_RESULT;

/* 'paths' is an array of results of resolve_path().  For each that lies in a bind mount of a
 * volume, appends the names of the same file below the other mounts of that whole volume.
 * 'mountinfo' is /proc/self/mountinfo.  Returns 0, -EIO or -ENOMEM. */
int resolve_bind_mounts(FILE *mountinfo, json_t *paths) BOT_CHECK_RESULT;

#endif
