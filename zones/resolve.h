/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Where a path leads once its symbolic links are followed.  It may block on any filesystem. */
#ifndef BOTELLA_ZONES_RESOLVE_H
#define BOTELLA_ZONES_RESOLVE_H

#include "base/err.h"

#include <limits.h>

/* As realpath(3) for an absolute 'path', but also for a file that is yet to be created, even behind
 * a dangling link.  Returns 0, -ELOOP, -ENAMETOOLONG, or the error of a name that cannot be read.
 */
int resolve_path(const char *path, char to[PATH_MAX]) BOT_CHECK_RESULT;

#endif
