/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/point.h"

#include "base/text.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define ID_AHEAD_S 60 /* points within one second are named a little ahead, too */
#define ID_TIME "%Y-%m-%dT%H%M%SZ"

void
backup_point_free(struct backup_point *point)
{
    if (!point)
        return;

    json_decref(point->manifest);
    json_decref(point->lost);
    free(point->text);
    free(point->packs);
    free(point->pages);
    explicit_bzero(&point->key, sizeof point->key);
    free(point);
}

int
backup_point_file(const struct backup_point *point, const char *name)
{
    for (unsigned i = 0; i < point->file_count; i++)
        if (strcmp(point->files[i].name, name) == 0)
            return (int)i;
    return -1;
}

uint64_t
backup_point_size(const struct backup_point *point)
{
    uint64_t size = 0;
    for (unsigned i = 0; i < point->file_count; i++)
        size += point->files[i].size;
    return size;
}

/* In a shape, 'd' stands for a decimal digit and 'x' for a hexadecimal one. */
static bool
fits_shape(char c, char shape)
{
    bool is_digit = c >= '0' && c <= '9';
    if (shape == 'd')
        return is_digit;
    if (shape == 'x')
        return is_digit || (c >= 'a' && c <= 'f');
    return c == shape;
}

bool
backup_is_id(const char *text)
{
    static const char shape[BACKUP_ID_SIZE] = "dddd-dd-ddTddddddZ-xxxxxx";
    for (size_t i = 0; i < sizeof shape; i++)
        if (!fits_shape(text[i], shape[i]))
            return false;
    return true;
}

int64_t
backup_id_time_ms(const char *id)
{
    struct tm utc = { 0 };
    return strptime(id, ID_TIME, &utc) ? (int64_t)timegm(&utc) * 1000 : 0;
}

bool
backup_id_matches(const char *id, const struct backup_point *point, const char *at)
{
    if (!at || strncmp(id, at, strlen(at)) == 0)
        return true;
    if (!point)
        return false;

    time_t seconds =
        (time_t)(json_integer_value(json_object_get(point->manifest, "time_ms")) / 1000);
    bool id_is_ahead = seconds && backup_id_time_ms(id) / 1000 - ID_AHEAD_S > seconds;
    if (!id_is_ahead)
        return false;

    char taken[BACKUP_ID_SIZE];
    struct tm utc;
    if (!gmtime_r(&seconds, &utc) || !strftime(taken, sizeof taken, ID_TIME, &utc))
        return false;
    return strncmp(taken, at, strlen(at)) == 0;
}

void
backup_new_id(int64_t now_ms, const char *newest, char ret_id[BACKUP_ID_SIZE])
{
    struct tm utc = { 0 };
    time_t seconds = (time_t)(now_ms / 1000);
    uint8_t random[3];

    if (newest && strptime(newest, ID_TIME, &utc) && timegm(&utc) >= seconds)
        seconds = timegm(&utc) + 1;

    size_t length = strftime(ret_id, BACKUP_ID_SIZE - 2 * sizeof random, ID_TIME "-",
                             gmtime_r(&seconds, &utc));
    backup_random(random, sizeof random);
    text_hex(random, sizeof random, ret_id + length);
}

bool
backup_is_file_name(const char *name)
{
    return name[0] && name[0] != '.' && !strchr(name, '/') && strlen(name) <= NAME_MAX;
}
