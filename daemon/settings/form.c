/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/settings/form.h"

#include "backup/jobs/settings.h"
#include "base/suggest.h"
#include "base/text.h"
#include "daemon/settings/settings.h"
#include "daemon/settings/stored_login.h"

#include <errno.h>
#include <string.h>

#define KEY "config"

static const struct form_field *
find_field(const struct form *form, const char *key)
{
    for (const struct form_field *field = form->fields; field->key; field++)
        if (strcmp(field->key, key) == 0)
            return field;
    return NULL;
}

const char *
form_text(const struct form *form, const struct agent *agent, const char *key)
{
    const struct form_field *field = find_field(form, key);
    const char *text = rpc_args_text(settings_get(agent->settings, form->section, KEY), key);
    struct target_error why;
    return text && !field->check(key, text, &why) ? text : field->otherwise;
}

json_t *
form_values(const struct form *form, const struct agent *agent)
{
    json_t *values = json_object();
    for (const struct form_field *field = form->fields; field->key; field++)
        json_object_set_new(values, field->key, json_string(form_text(form, agent, field->key)));
    return values;
}

int
form_check_path(const char *key, const char *text, struct target_error *why)
{
    return *text == '/' ? 0 : target_fail(why, BOT_ECONFIG, "%s must be an absolute path", key);
}

int
form_check_login(const char *key, const char *text, struct target_error *why)
{
    return text_check_name(text) ? form_check_path(key, text, why) : 0;
}

static int
check_hosts(const struct agent *agent, const char *text, struct target_error *why)
{
    json_t *names = job_words(text);
    json_t *name;
    int error = 0;
    size_t i;
    json_array_foreach(names, i, name)
        if (!roster_find(agent->host.roster, json_string_value(name)))
            error = target_fail(why, BOT_ECONFIG, "there is no host %s in the cluster",
                                json_string_value(name));
    json_decref(names);
    return error;
}

/* Checks the new 'text' of a field, and puts it into 'values'.  NULL or "" resets the field. */
static int
change_one(const struct form *form, const struct agent *agent, json_t *values, const char *key,
           const char *text, struct target_error *why)
{
    const struct form_field *field = find_field(form, key);
    if (!field) {
        struct suggestion meant = { key };
        for (const struct form_field *other = form->fields; other->key; other++)
            suggest(&meant, other->key);
        return target_fail(why, BOT_ECONFIG, "%.64s is not a setting%s", key,
                           *meant.text ? meant.text : "; --help lists them");
    }

    if (!text || !*text) {
        json_object_set_new(values, key, json_null());
        return 0;
    }

    if (field->check(key, text, why))
        return -EINVAL;
    if (!strcmp(key, "hosts") && check_hosts(agent, text, why))
        return -EINVAL;
    if (field->check == form_check_login && stored_login_check(agent, text, why))
        return -EINVAL;

    json_object_set_new(values, key, json_string(text));
    return 0;
}

int
form_change(const struct form *form, struct agent *agent, const json_t *changes,
            struct target_error *why)
{
    json_auto_t *values = json_object();
    json_t *value;
    const char *key;

    json_object_foreach((json_t *)changes, key, value) {
        if (!json_is_string(value) && !json_is_null(value)) {
            target_fail(why, BOT_ECONFIG, "the value of %.64s must be a text", key);
            return -EINVAL;
        }
        if (change_one(form, agent, values, key, json_string_value(value), why))
            return -EINVAL;
    }

    int error = settings_change(agent->settings, form->section, KEY, values);
    return error ? target_fail(why, error, "nothing was changed: %s", settings_strerror(error)) : 0;
}
