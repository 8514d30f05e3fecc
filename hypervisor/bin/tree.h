/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Folder trees, without following symbolic links below the given path.  File I/O on a volume.
 * Functions that return an int return 0 or a negative errno; a missing tree counts as empty.
 */
#ifndef BOTELLA_HYPERVISOR_BIN_TREE_H
#define BOTELLA_HYPERVISOR_BIN_TREE_H

#include "base/err.h"

#include <dirent.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

/* Formats a path and returns 'to', which is empty if the path is too long. */
const char *tree_path(char to[PATH_MAX], const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Calls 'visit' for each name in the folder 'name' of 'parent', in natural order, until one fails.
 * The listing is complete before the first call. */
typedef int tree_visitor(void *arg, int folder, const struct dirent *entry);
int tree_each(int parent, const char *name, tree_visitor *visit, void *arg) BOT_CHECK_RESULT;

struct tree_size {
    uint64_t files, size_bytes, used_bytes;
};
/* Adds the files below 'path'.  The length of a guest.conf is left out: a new name changes it. */
int tree_measure(const char *path, struct tree_size *sum) BOT_CHECK_RESULT;

int tree_remove(int parent, const char *name) BOT_CHECK_RESULT;
/* Moves the contents of 'from', except 'skip' (may be NULL), into 'to' durably.  It replaces
 * nothing (-EEXIST).  With 'dry_run' it only checks that. */
int tree_merge(const char *from, const char *to, const char *skip, bool dry_run) BOT_CHECK_RESULT;

#endif
