/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Editing guest.conf: several keys at once, since the states in between may be invalid. */
#include "hypervisor/change/change_priv.h"

#include "base/conf.h"
#include "base/file.h"
#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static bool
write_line(FILE *to, const char *key, const json_t *value)
{
    if (!json_is_string(value))
        return true;
    CLEANUP_FREE char *quoted = conf_quote(json_string_value(value));
    return quoted && fprintf(to, "%s = %s\n", key, quoted) > 0;
}

/* Returns the setting that replaces the line of 'key', or NULL. */
static const json_t *
setting_for(const json_t *settings, const char *key)
{
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)settings, name, value) {
        size_t length = strlen(name);
        if (length && name[length - 1] == '.' && strncmp(name, key, length) == 0 &&
            !json_object_get(settings, key))
            return value;
    }
    return json_object_get(settings, key);
}

static bool
write_edited(FILE *to, const char *text, const struct conf *parsed, const json_t *settings)
{
    bool good = true;
    size_t entry = 0;
    unsigned line = 1;
    for (const char *start = text, *end; *start; start = *end ? end + 1 : end, line++) {
        end = strchrnul(start, '\n');
        const char *key = entry < parsed->count && parsed->entries[entry].line == line
                              ? parsed->entries[entry++].key
                              : NULL;
        const json_t *value = key ? setting_for(settings, key) : NULL;
        if (value)
            good = write_line(to, key, value) && good;
        else
            good = fprintf(to, "%.*s\n", (int)(end - start), start) > 0 && good;
    }
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)settings, key, value)
        if (!conf_find(parsed, key))
            good = write_line(to, key, value) && good;
    return good;
}

int
change_conf_edit(const char *text, const json_t *settings, char **ret_text)
{
    struct conf *parsed;
    struct conf_error why;
    char *edited = NULL;
    size_t size;
    int error = conf_parse(GUEST_CONF_NAME, text, strlen(text), &parsed, &why);
    if (error)
        return error;
    FILE *to = open_memstream(&edited, &size);
    bool good = to && write_edited(to, text, parsed, settings);
    good = to && fclose(to) == 0 && good;
    conf_free(parsed);
    if (!good) {
        free(edited);
        return -ENOMEM;
    }
    *ret_text = edited;
    return 0;
}

void
change_setting(json_t *settings, const char *group, unsigned n, const char *key, const char *value)
{
    char name[2 * CHANGE_ID_SIZE];
    snprintf(name, sizeof name, "%s.%u.%s", group, n, key);
    json_object_set_new(settings, name, value ? json_string(value) : json_null());
}

static int
parse(struct change *change, const char *text, size_t size, int code)
{
    char why[GUEST_WHY_SIZE] = "";
    struct guest_conf_text collected = { why, sizeof why, 0 };
    const struct guest_conf_report report = { guest_conf_collect, &collected };
    int error = guest_conf_parse(text, size, GUEST_CONF_NAME, &report, &change->conf);
    if (error)
        return change_fail(change, code ? code : error, "%.*s", (int)strcspn(why, "\n"), why);
    if (strcmp(change->conf.name, change->name) != 0)
        return change_fail(change, BOT_ECONFIG, GUEST_CONF_NAME " has name = %s",
                           change->conf.name);
    return 0;
}

static int
check_lines(struct change *change, const json_t *settings)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)settings, key, value)
        if (json_is_string(value) && strpbrk(json_string_value(value), "\r\n"))
            return change_fail(change, -EINVAL, "%s must be a single line", key);
    return 0;
}

int
change_plan(struct change *change, const json_t *settings, char **ret_text)
{
    char path[CHANGE_PATH_SIZE];
    CLEANUP_FREE char *text = NULL;
    CLEANUP_FREE char *edited = NULL;
    size_t size;
    snprintf(path, sizeof path, "%s/" GUEST_CONF_NAME, change->folder);
    int error = file_read(path, GUEST_CONF_BYTES_MAX, &text, &size);
    if (error)
        return change_fail(change, error, "%s: %s", path, bot_strerror(error));
    error = parse(change, text, size, 0);
    if (error || !settings)
        return error;
    error = check_lines(change, settings);
    if (!error)
        error = change_conf_edit(text, settings, &edited);
    if (!error)
        error = parse(change, edited, strlen(edited), -EINVAL);
    if (!error && ret_text) {
        *ret_text = edited;
        edited = NULL;
    }
    return error;
}

int
change_read(struct change *change)
{
    return change_plan(change, NULL, NULL);
}

int
change_write(struct change *change, const json_t *settings)
{
    char path[CHANGE_PATH_SIZE];
    CLEANUP_FREE char *text = NULL;
    int error = settings ? change_plan(change, settings, &text) : -ENOMEM;
    if (error || !text)
        return error;
    snprintf(path, sizeof path, "%s/" GUEST_CONF_NAME, change->folder);
    error = file_replace(path, text, strlen(text), 0640);
    return error ? change_fail(change, error, "%s: %s", path, bot_strerror(error)) : 0;
}

const char *
change_conflict(const struct guest_conf *conf, char *why, size_t why_size)
{
    struct guest_conf_text collected = { why, why_size, 0 };
    const struct guest_conf_report report = { guest_conf_collect, &collected };
    *why = '\0';
    if (!guest_conf_check(conf, "the running guest", &report))
        return NULL;
    why[strcspn(why, "\n")] = '\0';
    return why;
}
