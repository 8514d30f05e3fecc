/* SPDX-License-Identifier: GPL-2.0-or-later */
/* session.show, session.logout, session.list and session.revoke. */
#include "daemon/access/access.h"

#include "base/table.h"
#include "base/text.h"
#include "daemon/dispatch/caller.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static bool
has_owner_role(json_t *roles)
{
    const char *name;
    json_t *role;
    json_object_foreach(roles, name, role)
        if (json_integer_value(role) >= API_RIGHT_OWN)
            return true;
    return false;
}

json_t *
session_describe(const struct viewer *viewer)
{
    const struct access_rights *rights = &viewer->rights;
    const json_t *identity = viewer->identity;
    json_t *groups = json_array(), *group;
    size_t i;
    json_array_foreach(json_object_get(identity, "groups"), i, group)
        if (json_is_string(group) && !strchr(json_string_value(group), ':'))
            json_array_append(groups, group);
    bool can_create = rights->cluster >= API_RIGHT_OWN || has_owner_role(rights->zones) ||
                      has_owner_role(rights->tags);
    return json_pack("{s:s, s:s, s:o, s:O*, s:s, s:o, s:b}", "user", json_text(identity, "user"),
                     "kind", identity ? json_text(identity, "kind") : "unix", "groups", groups,
                     "expires_ms", json_object_get(identity, "expires_ms"), "role",
                     access_role_name(rights->cluster), "grants",
                     rights->grants ? json_copy(rights->grants) : json_array(), "can_create",
                     can_create);
}

const char *
session_source(const json_t *args)
{
    const char *source = json_str(args, "source");
    size_t length = strspn(source, "0123456789abcdefABCDEF.:");
    return length && length <= 64 && !source[length] ? source : "local";
}

json_t *
session_identity(const char *name, const char *kind, const json_t *groups, const json_t *args)
{
    char user[ACCESS_GROUP_SIZE];
    json_t *group;
    size_t i;
    if (!access_group_normalize(name, user) || !caller_is_user_name(user) || strchr(user, ':'))
        return NULL;
    json_t *all = json_pack("[o]", json_sprintf("user:%s", user));
    json_array_foreach(groups, i, group)
        if (json_is_string(group) && !strchr(json_string_value(group), ':'))
            json_array_append(all, group);
    json_int_t now_ms = identity_now_ms(), seconds = json_number(args, "seconds");
    return json_pack("{s:s, s:s, s:o, s:s, s:I, s:I}", "user", user, "kind", kind, "groups", all,
                     "source", session_source(args), "started_ms", now_ms, "expires_ms",
                     now_ms + 1000 * (seconds ? seconds : API_SESSION_SECONDS));
}

void
session_start(struct agent *agent, struct rpc_request *request, json_t *identity,
              json_t *recovery_codes)
{
    char token[SECRET_SIZE];
    struct viewer viewer;
    int error = identity ? sessions_add(dispatch_sessions(agent->dispatcher), identity, token)
                         : BOT_EPROTO;
    if (error) {
        rpc_request_error(request, error,
                          error == -EBUSY ? "this host has reached its limit of 1024 sessions"
                                          : "no session can be started for this account");
        return;
    }
    sids_learn(agent, json_object_get(identity, "sids"));
    viewer_init(&viewer, agent, identity_with_groups(agent, identity), false);
    json_t *session = session_describe(&viewer);
    viewer_clear(&viewer);
    json_object_set_new(session, "token", json_string(token));
    json_object_set(session, "recovery_codes", recovery_codes);
    rpc_request_result(request, session);
}

static void
on_show(struct rpc_request *request, json_t *args, void *data)
{
    const struct agent *agent = data;
    const struct rpc_peer *caller = rpc_request_peer(request);
    json_t *result = session_describe(dispatch_viewer(agent->dispatcher, caller));
    (void)args;
    json_object_set_new(result, "user", rpc_json_text(caller->user));
    rpc_request_result(request, result);
}

static void
on_logout(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const struct viewer *viewer = dispatch_viewer(agent->dispatcher, rpc_request_peer(request));
    const char *session = rpc_args_text(viewer->identity, "session");
    (void)args;
    if (session)
        (void)sessions_end(dispatch_sessions(agent->dispatcher), "session", session);
    rpc_request_result(request, json_object());
}

static void
on_list(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    struct sessions *sessions = dispatch_sessions(agent->dispatcher);
    json_t *list = json_array(), *identity;
    const char *digest;
    (void)args;
    (void)sessions_end(sessions, NULL, NULL);
    json_object_foreach(sessions->all, digest, identity)
        json_array_append_new(list,
                              json_pack("{s:s, s:s, s:s*, s:s, s:I, s:I}", "user",
                                        json_text(identity, "user"), "kind",
                                        json_text(identity, "kind"), "source",
                                        rpc_args_text(identity, "source"), "host", agent->host.name,
                                        "started_ms", json_number(identity, "started_ms"),
                                        "expires_ms", json_number(identity, "expires_ms")));
    rpc_request_result(request, list);
}

static json_t *
merge_lists(json_t *parts, json_t *unreachable, const json_t *args)
{
    json_t *all = json_array(), *part;
    const char *host;
    (void)args;
    json_object_foreach(parts, host, part)
        json_array_extend(all, part);
    return json_pack("{s:o, s:O}", "sessions", all, "unreachable", unreachable);
}

static void
on_revoke(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    char user[ACCESS_GROUP_SIZE];
    if (!access_group_normalize(rpc_args_text(args, "user"), user)) {
        rpc_request_error(request, -EINVAL, "name the user as botella session ls shows it");
        return;
    }
    unsigned count = sessions_end(dispatch_sessions(agent->dispatcher), "user", user);
    rpc_request_result(request, json_pack("{s:i}", "revoked", (int)count));
}

static json_t *
merge_revoked(json_t *parts, json_t *unreachable, const json_t *args)
{
    json_int_t count = 0;
    const char *host;
    json_t *part;
    (void)args;
    json_object_foreach(parts, host, part)
        count += json_number(part, "revoked");
    return json_pack("{s:I, s:O}", "revoked", count, "unreachable", unreachable);
}

int
sessions_add_verbs(struct agent *agent)
{
    struct dispatcher *dispatcher = agent->dispatcher;
    int error = rpc_verbs_add(agent->verbs, "session.show", on_show, agent);
    if (!error)
        error = rpc_verbs_add(agent->verbs, "session.logout", on_logout, agent);
    if (!error)
        error = dispatch_add_merged(dispatcher, "session.list", on_list, agent, merge_lists);
    if (!error)
        error = dispatch_add_merged(dispatcher, "session.revoke", on_revoke, agent, merge_revoked);
    return error;
}
