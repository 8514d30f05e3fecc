/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "access/rights.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"

#include <string.h>

static const char *const role_names[] = {
    [API_RIGHT_NONE] = "none",           [API_RIGHT_VIEW] = "viewer",
    [API_RIGHT_OPERATE] = "operator",    [API_RIGHT_OWN] = "owner",
    [API_RIGHT_ADMIN] = "administrator",
};

const char *
access_role_name(enum api_right right)
{
    return role_names[right];
}

enum api_right
access_role_parse(const char *name)
{
    for (size_t i = 0; name && i < ARRAY_SIZE(role_names); i++)
        if (strcasecmp(name, role_names[i]) == 0)
            return (enum api_right)i;
    return API_RIGHT_NONE;
}

bool
access_group_normalize(const char *group, char to[ACCESS_GROUP_SIZE])
{
    size_t length = group ? strlen(group) : 0;
    if (!length || length >= ACCESS_GROUP_SIZE)
        return false;
    const char *name = strncmp(group, "user:", 5) == 0    ? group + 5
                       : strncmp(group, "token:", 6) == 0 ? group + 6
                                                          : group;
    if (strchr(" @", name[0]) || strchr(" @", group[length - 1]) || strpbrk(name, ":,\\\x7f"))
        return false;
    for (const char *at = name; *at; at++)
        if ((unsigned char)*at < ' ')
            return false;
    memcpy(to, group, length + 1);
    if (strchr(to, '@'))
        text_lower(to);
    return true;
}

json_t *
access_groups_of_sids(json_t *sids, json_t *recorded)
{
    json_auto_t *listed = json_object();
    json_t *groups = json_array(), *value;
    char name[ACCESS_GROUP_SIZE];
    const char *key;
    json_object_foreach(sids, key, value) {
        if (!access_group_normalize(json_string_value(value), name))
            continue;
        const char *sid = rpc_args_text(json_object_get(recorded, name), "sid");
        if (sid && strcmp(sid, key) != 0)
            continue;
        json_array_append(groups, value);
        json_object_set(listed, name, value);
    }
    json_object_foreach(recorded, key, value)
        if (json_object_get(sids, rpc_args_text(value, "sid")) && !json_object_get(listed, key))
            json_array_append_new(groups, json_string(key));
    return groups;
}

/* A record without "strict" is from a release in which the name was enough. */
static bool
name_suffices(const json_t *identity, const char *name, const json_t *record, const json_t *binding)
{
    bool is_user = strncmp(name, "user:", 5) == 0;
    if (json_array_has_text(json_object_get(identity, "unproven"), name))
        return false;
    if (binding)
        return !*json_str(binding, "subject") && rpc_args_text(identity, "subject");
    if (!record)
        return true;
    return json_says(record, "now", name) &&
           !(is_user && (json_flag(record, "strict") || rpc_args_text(identity, "sid")));
}

json_t *
access_groups_of_names(const json_t *identity, json_t *recorded, json_t *subjects)
{
    const char *sid = json_str(identity, "sid"), *subject = json_str(identity, "subject"), *key;
    json_t *groups = json_array(), *value;
    char name[ACCESS_GROUP_SIZE];
    size_t i;
    json_array_foreach(json_object_get(identity, "groups"), i, value)
        if (!access_group_normalize(json_string_value(value), name) ||
            name_suffices(identity, name, json_object_get(recorded, name),
                          json_object_get(subjects, name)))
            json_array_append(groups, value);
    json_object_foreach(recorded, key, value)
        if (json_says(value, "sid", sid) && !json_array_has_text(groups, key))
            json_array_append_new(groups, json_string(key));
    json_object_foreach(subjects, key, value)
        if (json_says(value, "subject", subject) && !json_array_has_text(groups, key))
            json_array_append_new(groups, json_string(key));
    return groups;
}

static enum api_right
right_in(const json_t *rights, const char *key)
{
    return key ? (enum api_right)json_integer_value(json_object_get(rights, key)) : API_RIGHT_NONE;
}

static enum api_right
higher(enum api_right one, enum api_right other)
{
    return one > other ? one : other;
}

static bool
is_member(const struct access_rights *rights, const char *group)
{
    char normal[ACCESS_GROUP_SIZE];
    return access_group_normalize(group, normal) && json_object_get(rights->groups, normal);
}

static void
add_grant(struct access_rights *rights, json_t *grant)
{
    const char *scope = rpc_args_text(grant, "scope"), *name = rpc_args_text(grant, "name");
    enum api_right right = access_role_parse(rpc_args_text(grant, "role"));
    json_t *table = NULL;
    if (!scope || !right)
        return;
    if (strcmp(scope, "tag") == 0) {
        table = rights->tags;
        json_object_set_new(rights->granted_tags, name, json_true());
    } else if (strcmp(scope, "zone") == 0) {
        table = rights->zones;
    } else if (strcmp(scope, "guest") == 0) {
        table = rights->guests;
        name = rpc_args_text(grant, "uuid");
    }
    if (!is_member(rights, rpc_args_text(grant, "group")))
        return;
    if (strcmp(scope, "cluster") == 0)
        rights->cluster = higher(rights->cluster, right);
    else if (table && name && name[0])
        json_object_set_new(table, name, json_integer(higher(right_in(table, name), right)));
    else
        return;
    rights->best = higher(rights->best, right);
    json_array_append(rights->grants, grant);
}

void
access_rights_init(struct access_rights *rights, json_t *grants, const json_t *groups)
{
    char normal[ACCESS_GROUP_SIZE];
    const char *key;
    json_t *item;
    size_t i;
    *rights = (struct access_rights){
        .groups = json_object(),
        .zones = json_object(),
        .tags = json_object(),
        .guests = json_object(),
        .granted_tags = json_object(),
        .grants = json_array(),
    };
    json_array_foreach(groups, i, item)
        if (access_group_normalize(json_string_value(item), normal))
            json_object_set_new(rights->groups, normal, json_true());
    json_object_foreach(grants, key, item)
        add_grant(rights, item);
}

void
access_rights_clear(struct access_rights *rights)
{
    json_decref(rights->groups);
    json_decref(rights->zones);
    json_decref(rights->tags);
    json_decref(rights->guests);
    json_decref(rights->granted_tags);
    json_decref(rights->grants);
    *rights = (struct access_rights){ 0 };
}

enum api_right
access_on_zone(const struct access_rights *rights, const char *zone)
{
    return higher(rights->cluster, right_in(rights->zones, zone));
}

enum api_right
access_on_tag(const struct access_rights *rights, const char *tag)
{
    return right_in(rights->tags, tag);
}

enum api_right
access_on_guest(const struct access_rights *rights, const struct access_guest *guest)
{
    enum api_right right = higher(access_on_zone(rights, guest->zone),
                                  right_in(rights->guests, guest->uuid));
    if (is_member(rights, guest->owner))
        right = higher(right, API_RIGHT_OWN);
    json_t *tags = json_object_size(rights->tags) ? access_split_tags(guest->tags) : NULL, *value;
    const char *tag;
    json_object_foreach(tags, tag, value)
        right = higher(right, access_on_tag(rights, tag));
    json_decref(tags);
    if (guest->is_test_copy && right == API_RIGHT_OWN)
        return API_RIGHT_OPERATE;
    return right;
}

json_t *
access_split_tags(const char *list)
{
    CLEANUP_FREE char *copy = strdup(list ? list : "");
    json_t *tags = json_object();
    for (char *rest = copy, *tag; (tag = strsep(&rest, ","));) {
        text_tidy(tag);
        if (tag[0])
            json_object_set_new(tags, tag, json_true());
    }
    return tags;
}
