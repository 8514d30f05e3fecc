/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/access/groups.h"

#include "base/mirror.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/access/private.h"
#include "daemon/access/sso.h"

#include <stdio.h>
#include <string.h>

static void
add(json_t *known, const char *prefix, const char *name, const char *source)
{
    char whole[2 * ACCESS_GROUP_SIZE], group[ACCESS_GROUP_SIZE];
    snprintf(whole, sizeof whole, "%s%s", prefix, name ? name : "");
    if (access_group_normalize(whole, group) && !json_object_get(known, group))
        json_object_set_new(known, group, json_string(source));
}

static void
add_file(json_t *known, const char *path, const char *prefix)
{
    FILE *file = mirror_stream(path);
    if (!file)
        return;

    CLEANUP_FREE char *line = NULL;
    size_t size = 0;
    while (getline(&line, &size, file) > 0) {
        line[strcspn(line, ":\n")] = '\0';
        add(known, prefix, line, "unix");
    }
    fclose(file);
}

static void
add_members(json_t *known, const json_t *groups, const char *source)
{
    for (size_t i = 0; i < json_array_size(groups); i++)
        add(known, "", json_string_value(json_array_get(groups, i)), source);
}

/* Returns { GROUP: its source }.  The groups of a token prove nothing: they were typed, too. */
static json_t *
known_groups(struct agent *agent)
{
    json_auto_t *sids = settings_list(agent->settings, SETTINGS_SIDS);
    json_auto_t *tokens = settings_list(agent->settings, SETTINGS_TOKENS);
    json_t *known = json_object();
    json_t *item;
    const char *key;

    add_file(known, "/etc/group", "");
    add_file(known, "/etc/passwd", "user:");

    json_object_foreach(sids, key, item)
        add(known, "", key, "directory");
    json_object_foreach(calls_sessions(agent->calls)->all, key, item) {
        json_auto_t *identity = identity_with_groups(agent, item);
        add_members(known, json_object_get(identity, "groups"), "login");
    }
    json_object_foreach(tokens, key, item)
        add(known, "token:", key, "token");
    return known;
}

json_t *
groups_warn(struct agent *agent, const char *group)
{
    char name[ACCESS_GROUP_SIZE];
    if (!agent->settings || !access_group_normalize(group, name))
        return NULL;

    json_auto_t *known = known_groups(agent);
    const json_t *directory = settings_get(agent->settings, SETTINGS_DIRECTORY, DIRECTORY_KEY);
    const char *domain = strrchr(name, '@');
    if (json_object_get(known, name))
        return NULL;

    if (!domain)
        return json_sprintf("host %s does not know %s: check the spelling with botella grant "
                            "groups",
                            agent->host.name, name);
    if (strcasecmp(json_str(sso_provider(agent), "domain"), domain + 1) == 0)
        return json_sprintf("%s has not been seen in a single sign-on yet: check the spelling",
                            name);
    if (!directory)
        return json_sprintf("%s is in a directory, but none is set; see botella directory set",
                            name);
    if (!json_says(directory, "domain", domain + 1))
        return json_sprintf("%s is not in the directory's domain, %s", name,
                            json_text(directory, "domain"));
    return json_sprintf("%s has not been seen in the directory yet: check the spelling; botella "
                        "grant groups lists it once it is confirmed",
                        name);
}

static void
on_groups(struct rpc_request *request, json_t *args, void *agent)
{
    json_auto_t *known = known_groups(agent);
    json_t *list = json_array();
    json_t *source;
    const char *group;
    (void)args;

    json_object_foreach(known, group, source)
        json_array_append_new(list, json_pack("{s:s, s:O}", "group", group, "source", source));
    rpc_request_result(request, list);
}

int
groups_add_verbs(struct agent *agent)
{
    return rpc_verbs_add(agent->verbs, "grant.groups", on_groups, agent);
}
