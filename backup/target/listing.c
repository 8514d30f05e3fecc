/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/target/listing.h"

#include "backup/target/url.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"

int
listing_add(struct target_listing *listing, const char *name, bool is_directory, uint64_t size)
{
    if (!*name || strchr(name, '/') || !target_path_valid(name))
        return 0;

    size_t count = listing->count;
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
    listing->entries[listing->count++] = (struct target_entry){
        .name = copy,
        .is_directory = is_directory,
        .size = is_directory ? 0 : size,
    };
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

/* Some servers send paths, or mark directories with a final slash. */
static const char *
last_name(char *path)
{
    size_t length = strlen(path);
    if (length && path[length - 1] == '/')
        path[length - 1] = 0;
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

/* RFC 3659, section 7.2: "FACT=VALUE;FACT=VALUE; NAME".  Every fact is optional. */
static int
parse_mlsd(struct target_listing *listing, char *line)
{
    const char *type = "";
    uint64_t size = LISTING_UNKNOWN;

    while (*line != ' ') {
        char *value = strsep(&line, ";");
        const char *fact = strsep(&value, "=");
        if (!line || !value || strchr(fact, ' '))
            return BOT_EPROTO;
        if (strcasecmp(fact, "type") == 0)
            type = value;
        else if (strcasecmp(fact, "size") == 0 && *value && !value[strspn(value, DIGITS)])
            size = strtoull(value, NULL, 10); /* LISTING_UNKNOWN on overflow */
    }

    if (!line[1])
        return BOT_EPROTO;
    if (strcasecmp(type, "cdir") == 0 || strcasecmp(type, "pdir") == 0)
        return 0;

    /* Extra blanks may be padding or part of the name: the look-up will tell. */
    size_t blanks = strspn(line, " ");
    if (blanks > 1)
        type = "";
    return listing_add(listing, last_name(line + blanks), strcasecmp(type, "dir") == 0,
                       strcasecmp(type, "file") == 0 ? size : LISTING_UNKNOWN);
}

static int
parse_nlst(struct target_listing *listing, char *line)
{
    /* A server that answers with `ls -l` would seem to have only names that are not ours. */
    if (strspn(line, "-dlrwxsStT*") >= 10 && strchr(line, ' '))
        return BOT_EPROTO;
    return listing_add(listing, last_name(line), false, LISTING_UNKNOWN);
}

int
listing_parse(struct target_listing *listing, enum listing_format format, char *text, size_t size)
{
    if (!size)
        return 0;
    if (text[size - 1] != '\n' || memchr(text, 0, size))
        return BOT_EPROTO;
    text[size - 1] = 0;

    int error = 0;
    while (text && !error) {
        char *line = strsep(&text, "\r\n");
        if (*line)
            error = format == LISTING_MLSD ? parse_mlsd(listing, line) : parse_nlst(listing, line);
    }
    return error;
}
