/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/target/listing.h"

#include "backup/target/url.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"

int
listing_add(struct target_listing *listing, const char *name, bool is_directory, uint64_t size)
{
    size_t count = listing->count;
    if (!*name || strchr(name, '/') || !target_path_valid(name))
        return 0;
    if ((count & (count - 1)) == 0) { /* the capacity is the next power of two */
        void *grown = reallocarray(listing->entries, count ? 2 * count : 1,
                                   sizeof *listing->entries);
        if (!grown)
            return -ENOMEM;
        listing->entries = grown;
    }
    char *copy = strdup(name);
    if (!copy)
        return -ENOMEM;
    listing->entries[listing->count++] = (struct target_entry){ copy, is_directory,
                                                                is_directory ? 0 : size };
    return 0;
}

void
target_listing_free(struct target_listing *listing)
{
    for (size_t i = 0; i < listing->count; i++)
        free(listing->entries[i].name);
    free(listing->entries);
    *listing = (struct target_listing){ 0 };
}

static int
by_name(const void *a, const void *b)
{
    return strcmp(((const struct target_entry *)a)->name, ((const struct target_entry *)b)->name);
}

void
listing_sort(struct target_listing *listing)
{
    if (listing->count)
        qsort(listing->entries, listing->count, sizeof *listing->entries, by_name);
}

static const char *
next_word(const char *at)
{
    at += strcspn(at, " ");
    return at + strspn(at, " ");
}

/* Whether the word at 'at' consists of 'allowed', and more follows. */
static bool
word_of(const char *at, const char *allowed)
{
    size_t length = strspn(at, allowed);
    return length && at[length] == ' ';
}

/* -rw------- 1 owner group 1234 Jan  2 03:04 name.  Owner and group may be missing or have blanks.
 */
static int
parse_unix(struct target_listing *listing, const char *line)
{
    if (strspn(line, "-bcdlpsrwxStT") < 10)
        return BOT_EPROTO;
    if (!strchr("-d", *line)) /* a link or a device */
        return 0;
    for (const char *size = next_word(line); *size; size = next_word(size)) {
        const char *month = next_word(size), *day = next_word(month), *time = next_word(day);
        if (word_of(size, DIGITS) && !isdigit((unsigned char)*month) && word_of(day, DIGITS) &&
            word_of(time, DIGITS ":"))
            return listing_add(listing, strchr(time, ' ') + 1, *line == 'd',
                               strtoull(size, NULL, 10));
    }
    return BOT_EPROTO;
}

/* 01-02-26  03:04PM  <DIR>|1234 name */
static int
parse_windows(struct target_listing *listing, const char *line)
{
    const char *size = next_word(next_word(line));
    bool is_directory = strncmp(size, "<DIR> ", 6) == 0;
    if (!is_directory && !word_of(size, DIGITS))
        return BOT_EPROTO;
    return listing_add(listing, next_word(size), is_directory, strtoull(size, NULL, 10));
}

int
listing_parse(struct target_listing *listing, char *text)
{
    int error = 0;
    while (text && !error) {
        const char *line = strsep(&text, "\r\n");
        if (!*line || strncmp(line, "total ", 6) == 0)
            continue;
        error = isdigit((unsigned char)*line) ? parse_windows(listing, line)
                                              : parse_unix(listing, line);
    }
    return error;
}
