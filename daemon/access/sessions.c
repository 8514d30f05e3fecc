/* SPDX-License-Identifier: GPL-2.0-or-later */
/* session.show, session.logout, session.list and session.revoke. */
#include "daemon/access/private.h"

#include "api/args.h"
#include "base/log.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/calls/call.h"
#include "daemon/calls/caller.h"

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
    json_t *groups = json_array();
    json_t *group;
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

    json_int_t now_ms = identity_now_ms();
    json_int_t seconds = json_number(args, "seconds");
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

    int error = identity ? sessions_add(calls_sessions(agent->calls), identity, token) : BOT_EPROTO;
    if (error) {
        rpc_request_error(request, error,
                          error == -EBUSY ? "this host has reached its limit of 1024 sessions"
                                          : "no session can be started for this account");
        return;
    }

    sids_learn(agent, json_object_get(identity, "sids"));
    viewer_init(&viewer, agent, identity_with_groups(agent, identity), false);
    sids_learn_subject(agent, viewer.identity);

    json_t *own = json_array_get(json_object_get(identity, "groups"), 0);
    if (!json_array_has_text(json_object_get(viewer.identity, "groups"), json_string_value(own)))
        log_warn("the grants of %s are bound to another SID or subject than this login has; see "
                 "botella directory rebind",
                 json_string_value(own));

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
    json_t *result = session_describe(calls_viewer(agent->calls, caller));
    (void)args;
    json_object_set_new(result, "user", rpc_json_text(caller->user));
    rpc_request_result(request, result);
}

static void
on_logout(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const struct viewer *viewer = calls_viewer(agent->calls, rpc_request_peer(request));
    const char *session = rpc_args_text(viewer->identity, "session");
    (void)args;
    if (session)
        (void)sessions_end(calls_sessions(agent->calls), "session", session);
    rpc_request_result(request, json_object());
}

static void
on_list(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    struct sessions *sessions = calls_sessions(agent->calls);
    json_t *list = json_array();
    json_t *identity;
    const char *digest;

    (void)args;
    (void)sessions_end(sessions, NULL, NULL);
    json_object_foreach(sessions->all, digest, identity) {
        json_t *login = json_pack("{s:s, s:s, s:s*, s:s, s:I, s:I}", "user",
                                  json_text(identity, "user"), "kind", json_text(identity, "kind"),
                                  "source", rpc_args_text(identity, "source"), "host",
                                  agent->host.name, "started_ms",
                                  json_number(identity, "started_ms"), "expires_ms",
                                  json_number(identity, "expires_ms"));
        json_object_set(login, "subject", json_object_get(identity, "sub"));
        json_array_append_new(list, login);
    }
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

static const char *
sid_of(const json_t *identity)
{
    if (json_object_get(identity, "sid"))
        return json_str(identity, "sid");
    return json_str(json_object_get(identity, "account"), "sid");
}

/* By the name at the login or at the provider, or by a name that is bound to the same person. */
static bool
is_called(const struct agent *agent, json_t *identity, const char *user)
{
    json_auto_t *present = identity_with_groups(agent, identity);
    const char *name = json_str(identity, "user");
    size_t length = strlen(user);
    char group[ACCESS_GROUP_SIZE + 8];
    snprintf(group, sizeof group, "user:%s", user);

    if (strcmp(name, user) == 0 || json_array_has_text(json_object_get(present, "groups"), group))
        return true;

    /* Single sign-on appends its own domain to a name that has another. */
    return strchr(user, '@') && strncmp(name, user, length) == 0 && name[length] == '@';
}

/* Returns { DIGEST: identity } of the sessions that have a task here.  Such a session may be
 * another host's, or have ended by a logout. */
static json_t *
sessions_at_work(const struct agent *agent)
{
    json_t *working = json_object();
    for (const struct call *call = agent->calls->first; call; call = call->next) {
        const char *digest = rpc_args_text(call->viewer.identity, "session");
        if (digest && call->task && !call->is_revoked)
            json_object_set(working, digest, call->viewer.identity);
    }
    return working;
}

static void
on_revoke(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    struct sessions *sessions = calls_sessions(agent->calls);
    json_auto_t *all = sessions_at_work(agent);
    json_auto_t *persons = json_object();
    const char *digest;
    const char *similar = NULL;
    char user[ACCESS_GROUP_SIZE];
    unsigned count = 0;
    json_t *identity;

    if (!access_group_normalize(rpc_args_text(args, "user"), user)) {
        rpc_request_error(request, -EINVAL, "name the user as botella session ls shows it");
        return;
    }

    json_object_update(all, sessions->all);

    /* Collect the digests, SIDs and subjects of the sessions of that name, so that the same
     * person's sessions under other names end too.  A missing SID or subject must match none. */
    json_object_foreach(all, digest, identity)
        if (is_called(agent, identity, user))
            json_object_update_new(persons, json_pack("{s:n, s:n, s:n}", digest, sid_of(identity),
                                                      json_str(identity, "subject")));
    json_object_del(persons, "");

    json_object_foreach(all, digest, identity)
        if (json_object_get(persons, digest) || json_object_get(persons, sid_of(identity)) ||
            json_object_get(persons, json_str(identity, "subject")))
            count += revocation_end_session(agent, digest);
        else if (!strncasecmp(json_str(identity, "user"), user, strcspn(user, "@")))
            similar = json_str(identity, "user");

    rpc_request_result(request, json_pack("{s:i, s:b, s:s*}", "revoked", (int)count, "found",
                                          json_object_size(persons) > 0, "similar", similar));
}

static json_t *
merge_revoked(json_t *parts, json_t *unreachable, const json_t *args)
{
    json_int_t count = 0;
    const char *host;
    const char *similar = "";
    bool is_found = false; /* also if only a task was left of a session */
    char why[600], hosts[400];
    json_t *part;

    json_object_foreach(parts, host, part) {
        count += json_number(part, "revoked");
        is_found |= json_flag(part, "found");
        if (!*similar)
            similar = json_str(part, "similar");
    }

    json_t *result = json_pack("{s:I, s:O}", "revoked", count, "unreachable", unreachable);
    if (json_array_size(unreachable)) {
        snprintf(
            why, sizeof why,
            "sessions may remain on %s: repeat this when they respond, unless they have rebooted",
            json_list(result, "unreachable", hosts, sizeof hosts));
        api_set_incomplete(result, -EHOSTUNREACH, why);
    } else if (!count && !is_found) {
        snprintf(why, sizeof why, "%.200s has no session%s%.200s; see botella session ls",
                 json_text(args, "user"), *similar ? ", but there is one of " : "", similar);
        api_set_incomplete(result, -ENOENT, why);
    }
    return result;
}

int
sessions_add_verbs(struct agent *agent)
{
    int error = rpc_verbs_add(agent->verbs, "session.show", on_show, agent);
    if (error)
        return error;
    error = rpc_verbs_add(agent->verbs, "session.logout", on_logout, agent);
    if (error)
        return error;
    error = calls_add_merged(agent->calls, "session.list", on_list, agent, merge_lists);
    if (error)
        return error;
    return calls_add_merged(agent->calls, "session.revoke", on_revoke, agent, merge_revoked);
}
