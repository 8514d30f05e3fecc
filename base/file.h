/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Small files whole: read, and replaced so that a crash leaves the old one or the new one. */
#ifndef BOTELLA_BASE_FILE_H
#define BOTELLA_BASE_FILE_H

#include "base/err.h"

#include <stddef.h>
#include <sys/types.h>

/* Reads all of 'path' if it has at most 'max' bytes; '*ret_text' is ended by NUL, the caller's to free.  Returns 0,
 * -EFBIG or another negative error. */
int file_read(const char *path, size_t max, char **ret_text, size_t *ret_size) BOT_CHECK_RESULT;

/* Writes 'size' bytes of 'text' to a new file beside 'path' with 'mode', syncs it, renames it to 'path' and syncs the
 * folder.  Returns 0 or a negative error; then 'path' is as before. */
int file_replace(const char *path, const void *text, size_t size, mode_t mode) BOT_CHECK_RESULT;

/* The same, and the file belongs to 'uid' and 'gid' before it has its name.  The folder may be theirs: whatever they put there meanwhile,
 * nothing else is given to them. */
int file_replace_for(const char *path, const void *text, size_t size, mode_t mode, uid_t uid, gid_t gid) BOT_CHECK_RESULT;

/* As file_replace(), but a crash of the host may leave the old file or an empty one. */
int file_replace_unsynced(const char *path, const void *text, size_t size, mode_t mode) BOT_CHECK_RESULT;

/* Appends 'line' and a newline, unsynced.  A file that reaches 'limit' bytes becomes PATH.1, replacing the last one. */
int file_append_line(const char *path, const char *line, off_t limit) BOT_CHECK_RESULT;

/* Removes 'path', a file, and syncs the folder: it does not come back.  Returns 0 or a negative error; -ENOENT: it is not there. */
int file_remove(const char *path) BOT_CHECK_RESULT;

/* Syncs the folder that 'path' is in, which need not be there. */
int file_sync_folder_of(const char *path) BOT_CHECK_RESULT;

/* Makes the folder 'path' and those above it, with 'mode' (as far as they are not there).  Returns 0 or a negative
 * error. */
int file_make_folder(const char *path, mode_t mode) BOT_CHECK_RESULT;

/* Makes one folder with exactly 'mode', for other users to enter: helper processes have a strict umask.  One that exists
 * is left as it is.  Returns 0 or a negative error. */
int file_make_shared_folder(const char *path, mode_t mode) BOT_CHECK_RESULT;

/* Returns 0, or why nothing could be written at 'path', such as -EROFS or -ENOSPC. */
int file_check_writable(const char *path) BOT_CHECK_RESULT;

#endif
