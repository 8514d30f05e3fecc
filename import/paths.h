/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the files that a source names, and keeps them within its 'roots': an array of real paths.
 */
#ifndef BOTELLA_IMPORT_PATHS_H
#define BOTELLA_IMPORT_PATHS_H

#include "import/machine.h"
#include "import/why.h"

#include <limits.h>

/*
 * Writes the real path of 'reference', which is relative to 'folder'.  Letter case is ignored where
 * there is no exact match.  An absolute path of another machine is looked up below the roots by as
 * many of its last components as possible.
 *
 * Returns 0; 1 if it was found in that way; BOT_EREFUSED if it leads out of the roots; or another
 * error.
 */
int paths_resolve(const json_t *roots, const char *folder, const char *reference,
                  char ret_path[PATH_MAX], struct why *why) BOT_CHECK_RESULT;

/* Whether 'path', which need not exist, leads to a place within the roots. */
bool paths_is_inside(const json_t *roots, const char *path);
/* Returns BOT_EREFUSED with the message for a path that does not. */
int paths_refuse(const char *path, struct why *why);

/* Returns 'to'. */
const char *paths_folder(const char *path, char to[PATH_MAX]);
const char *paths_name(const char *path);
/* Writes FOLDER/NAME; a path that is too long becomes "".  Returns 'to'. */
const char *paths_join(const char *folder, const char *name, char to[PATH_MAX]);

#endif
