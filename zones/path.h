/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether a path lies on a volume.  No I/O, so symbolic links are not followed. */
#ifndef BOTELLA_ZONES_PATH_H
#define BOTELLA_ZONES_PATH_H

#include <stdbool.h>

/* Whether the absolute 'path' is 'folder' or below it, after ".", ".." and "//" are resolved. */
bool path_is_below(const char *path, const char *folder);

#endif
