/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Files of `key = value` lines: /etc/botella/botella.conf, guest.conf.
 *
 *      # a comment
 *      disk.0.file = root.img          # another one: after blanks
 *      description = "quoted: keeps # and blanks at its ends; \" and \\ inside"
 *
 * A key is made of parts of letters, digits, - and _, with dots between.  What is wrong is told as "FILE:LINE: what": a
 * wrong line, an unknown key and a key given twice are errors, not guesses.  The text must be UTF-8 without control
 * characters.  A byte order mark and no-break spaces count as blanks (text_blank()).
 */
#ifndef BOTELLA_BASE_CONF_H
#define BOTELLA_BASE_CONF_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CONF_SIZE_MAX (1u << 20)

struct conf_entry {
    char *key;
    char *value;
    char *literal;              /* for free text: with no-break spaces as text; NULL: see 'value' */
    unsigned line;              /* from 1 */
};

struct conf {
    char *path;                 /* as given, for messages */
    struct conf_entry *entries; /* in the order of the file */
    size_t count;
};

/* What went wrong, for people. */
struct conf_error {
    char text[768];
};

/* A key that may stand in a file.  '#' as a part of 'pattern' is a number from 0 to 255 without leading zero
 * ("disk.#.file"); '*' as a part is any name of text_check_name() without dots ("address.*"). */
struct conf_known {
    const char *pattern;
    bool repeat;                /* may be given more than once */
};

/* Reads the file 'path'.  Returns 0; -ENOENT and other errno values if it cannot be read; BOT_ECONFIG if a line is
 * wrong; '*why' is then filled in.  '*ret_conf' is the caller's to conf_free(). */
int conf_read(const char *path, struct conf **ret_conf, struct conf_error *why) BOT_CHECK_RESULT;
/* The same for 'size' bytes of 'text'; 'name' is used in messages. */
int conf_parse(const char *name, const char *text, size_t size, struct conf **ret_conf, struct conf_error *why)
    BOT_CHECK_RESULT;
/* Frees; accepts NULL. */
void conf_free(struct conf *conf);

/* Checks that every key matches one of the 'count' patterns in 'known', and that none is given twice that may not be.
 * Returns 0 or BOT_ECONFIG with '*why'. */
int conf_check(const struct conf *conf, const struct conf_known *known, size_t count, struct conf_error *why)
    BOT_CHECK_RESULT;
/* Does 'key' match 'pattern' (see struct conf_known)? */
bool conf_match(const char *pattern, const char *key);

/* Returns the first entry of 'key', or NULL. */
const struct conf_entry *conf_find(const struct conf *conf, const char *key);
/* Returns the value of 'key', or 'otherwise'. */
const char *conf_text(const struct conf *conf, const char *key, const char *otherwise);
/* Reads a number within [min, max]; '*value' is left alone if the key is missing.  Returns 0 or BOT_ECONFIG. */
int conf_number(const struct conf *conf, const char *key, uint64_t min, uint64_t max, uint64_t *value,
                struct conf_error *why) BOT_CHECK_RESULT;
/* Reads what text_bool() accepts; '*value' is left alone if the key is missing.  Returns 0 or BOT_ECONFIG. */
int conf_bool(const struct conf *conf, const char *key, bool *value, struct conf_error *why) BOT_CHECK_RESULT;

/* Fills '*why' with "FILE:LINE: KEY: text" ('entry' NULL: "FILE: text"); returns BOT_ECONFIG. */
int conf_complain(const struct conf *conf, const struct conf_entry *entry, struct conf_error *why, const char *format,
                  ...) __attribute__((format(printf, 4, 5)));

/* Returns 'value' as it must be written in a file (quoted where needed), to be freed; NULL without memory. */
char *conf_quote(const char *value);

#endif
