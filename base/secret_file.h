/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The reader of the secrets that people bring: key files, CHAP and credentials files, tokens and
 * passwords.  It takes UTF-8 with or without a byte order mark, and UTF-16.  No message shows any
 * of the content.
 */
#ifndef BOTELLA_BASE_SECRET_FILE_H
#define BOTELLA_BASE_SECRET_FILE_H

#include "base/err.h"

#include <stdbool.h>
#include <stdio.h>
#include <sys/stat.h>

#define SECRET_FILE_BYTES_MAX (64 << 10)

struct secret_kind {
    const char *name; /* for messages: "key file" */
    bool must_own;    /* it must belong to the user who reads it */
    bool may_be_pipe; /* it is read once, by the command that was given it */
};

struct secret_file {
    char *whole; /* with the byte order mark of a UTF-8 file */
    char *text;  /* within 'whole', after that mark */
    size_t size; /* of 'text', which may contain NUL bytes and ends with another */
};

/* Wipes and frees the text. */
void secret_file_clear(struct secret_file *file);
#define CLEANUP_SECRET __attribute__((cleanup(secret_file_clear)))

/* These return 0, or with a sentence in 'why' BOT_ECONFIG or the error of a system call. */
int secret_file_read(const struct secret_kind *kind, const char *path, struct secret_file *ret_file,
                     char *why, size_t why_size) BOT_CHECK_RESULT;
/* Its two steps, for a file that is read in another way: type, size, owner and mode; encoding. */
int secret_file_check(const struct secret_kind *kind, const char *path, const struct stat *status,
                      char *why, size_t why_size) BOT_CHECK_RESULT;
int secret_file_decode(const struct secret_kind *kind, const char *path, const char *data,
                       size_t size, struct secret_file *ret_file, char *why,
                       size_t why_size) BOT_CHECK_RESULT;

/* Puts 'text' into a file in memory that lasts as long as this process, and names it in 'path'. */
int secret_file_hold(const char *text, char *path, size_t path_size) BOT_CHECK_RESULT;

/* Reads one line, without its end, into 'to'.  It is empty at the end of the input, and if the line
 * is too long or invalid. */
void secret_read_line(FILE *from, char *to, size_t size);

/* Removes blanks, line ends and byte order marks around 'text', in place, and returns 'text'.  This
 * suits tokens; in a password, blanks count. */
char *secret_trim(char *text);
/* Whether secret_trim() would change 'text'. */
bool secret_has_outer_blank(const char *text);

#endif
