/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/guest_rules.h"

#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_key.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

/* Returns the rule after 'key': the first for NULL, and NULL after the last. */
static const struct guest_key *
next_rule(const struct guest_key *key)
{
    do
        key = guest_key_next_general(key);
    while (key && !key->names_guests);
    return key;
}

bool
guest_rules_is_key(const char *name)
{
    for (const struct guest_key *key = next_rule(NULL); name && key; key = next_rule(key))
        if (strcmp(name, key->name) == 0)
            return true;
    return false;
}

/* Returns the members of a rule as the keys of an object, in order; NULL if it is invalid. */
static json_t *
split(const json_t *rule)
{
    if (!json_is_string(rule))
        return NULL;
    CLEANUP_FREE char *copy = strdup(json_string_value(rule));
    json_auto_t *members = json_object();
    if (!copy || !members)
        return NULL;

    for (char *rest = copy; rest;) {
        char *member = strsep(&rest, ",");
        uuid_t uuid;
        text_tidy(member);
        if (!uuid_parse(member, uuid))
            text_lower(member);
        if (text_check_name(member) || json_object_set_new(members, member, json_true()))
            return NULL;
    }
    return json_incref(members);
}

/* The reverse of split().  Returns NULL without memory. */
static json_t *
join(json_t *members)
{
    json_t *rule = json_string("");
    const char *member;
    json_t *unused;
    json_object_foreach(members, member, unused) {
        if (!rule)
            break;
        const char *comma = json_string_length(rule) ? "," : "";
        json_t *longer = json_sprintf("%s%s%s", json_string_value(rule), comma, member);
        json_decref(rule);
        rule = longer;
    }
    return rule;
}

bool
guest_rules_have(const json_t *values, const char *member)
{
    for (const struct guest_key *key = next_rule(NULL); key; key = next_rule(key)) {
        json_auto_t *members = split(json_object_get(values, key->name));
        if (json_object_get(members, member))
            return true;
    }
    return false;
}

/* Returns NULL if the rule stays as it is. */
static json_t *
map_rule(const json_t *rule, const json_t *map)
{
    json_auto_t *members = split(rule);
    json_auto_t *mapped = json_object();
    if (!members || !mapped)
        return NULL;

    const char *member;
    json_t *item;
    json_object_foreach(members, member, item) {
        const json_t *list = json_object_get(map, member);
        if (!list && json_object_set(mapped, member, item))
            return NULL;
        for (size_t i = 0; i < json_array_size(list); i++)
            if (json_object_set(mapped, json_string_value(json_array_get(list, i)), item))
                return NULL;
    }

    return json_equal(members, mapped) ? NULL : join(mapped);
}

int
guest_rules_map(json_t *values, const json_t *map, size_t max_size)
{
    int changed = 0;
    bool too_long = false;
    for (const struct guest_key *key = next_rule(NULL); key; key = next_rule(key)) {
        json_auto_t *rule = map_rule(json_object_get(values, key->name), map);
        if (json_string_length(rule) >= max_size)
            too_long = true;
        else if (rule && json_object_set(values, key->name, rule) == 0)
            changed++;
    }
    return too_long ? -E2BIG : changed;
}

json_t *
guest_rules_names(const json_t *values)
{
    json_t *map = json_object();
    for (const struct guest_key *key = next_rule(NULL); key; key = next_rule(key)) {
        json_auto_t *members = split(json_object_get(values, key->name));
        const char *member;
        json_t *unused;
        uuid_t uuid;
        json_object_foreach(members, member, unused)
            if (uuid_parse(member, uuid))
                json_object_set_new(map, member, json_array());
    }
    return map;
}

int
guest_rules_edit(void *map, const char *text, size_t size, char **ret_text, char *why,
                 size_t why_size)
{
    int error = guest_text_parse(text, size, GUEST_CONF_NAME, NULL, why, why_size);
    if (error)
        return error;

    json_auto_t *values = guest_text_values(text);
    json_auto_t *settings = json_object();
    for (const struct guest_key *key = next_rule(NULL); key; key = next_rule(key)) {
        json_auto_t *rule = map_rule(json_object_get(values, key->name), map);
        if (!rule)
            continue;
        if (json_string_length(rule) >= GUEST_TEXT_SIZE) {
            snprintf(why, why_size, "%s would be longer than %d bytes", key->name,
                     GUEST_TEXT_SIZE - 1);
            return -E2BIG;
        }
        json_object_set(settings, key->name, json_string_length(rule) ? rule : json_null());
    }

    if (!json_object_size(settings))
        return 0;
    return guest_text_apply(text, settings, ret_text, why, why_size);
}
