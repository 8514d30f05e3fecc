/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/rewrite.h"

#include "base/conf.h"
#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

int
rewrite_parse(const char *text, size_t size, const char *path, struct guest_conf *ret_conf,
              char *why, size_t why_size)
{
    struct guest_conf_text collected = { why, why_size, 0 };
    const struct guest_conf_report report = { guest_conf_collect, &collected };
    *why = '\0';
    return guest_conf_parse(text, size, path, &report, ret_conf);
}

static bool
write_setting(FILE *to, const char *key, const json_t *value)
{
    if (!json_string_length(value))
        return true;
    CLEANUP_FREE char *quoted = conf_quote(json_string_value(value));
    return quoted && fprintf(to, "%s = %s\n", key, quoted) > 0;
}

static bool
write_all(FILE *to, const char *text, const struct conf *old, json_t *settings)
{
    const char *key;
    json_t *value;
    size_t next = 0;
    bool good = true;
    for (unsigned line = 1; good && *text; line++) {
        size_t length = strcspn(text, "\n");
        key = next < old->count && old->entries[next].line == line ? old->entries[next++].key
                                                                   : NULL;
        value = key ? json_object_get(settings, key) : NULL;
        good = value ? write_setting(to, key, value) : fprintf(to, "%.*s\n", (int)length, text) > 0;
        text += length + (text[length] == '\n');
    }
    json_object_foreach(settings, key, value)
        if (!conf_find(old, key))
            good = good && write_setting(to, key, value);
    return good;
}

static int
check_settings(json_t *settings, char *why, size_t why_size)
{
    const char *key;
    json_t *value;
    json_object_foreach(settings, key, value) {
        if (*key && !strpbrk(key, "\r\n=# \t") && json_is_string(value) &&
            !strpbrk(json_string_value(value), "\r\n"))
            continue;
        snprintf(why, why_size, "\"%.64s\" must be a key of guest.conf with a single-line value",
                 key);
        return -EINVAL;
    }
    return 0;
}

int
rewrite_conf(const char *text, json_t *settings, char **ret_text, struct guest_conf *ret_conf,
             char *why, size_t why_size)
{
    struct conf_error wrong = { "" };
    struct conf *old = NULL;
    CLEANUP_FREE char *new = NULL;
    size_t size = 0;
    if (check_settings(settings, why, why_size))
        return -EINVAL;
    int error = conf_parse(GUEST_CONF_NAME, text, strlen(text), &old, &wrong);
    if (error) {
        snprintf(why, why_size, "%s", wrong.text);
        return error;
    }
    FILE *to = open_memstream(&new, &size);
    bool good = to && write_all(to, text, old, settings);
    conf_free(old);
    if (!to || fclose(to) || !good) {
        snprintf(why, why_size, "out of memory");
        return -ENOMEM;
    }
    error = rewrite_parse(new, size, GUEST_CONF_NAME, ret_conf, why, why_size);
    if (error)
        return error == BOT_ECONFIG ? -EINVAL : error;
    *ret_text = new;
    new = NULL;
    return 0;
}
