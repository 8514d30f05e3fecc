/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The accounts behind sessions and tokens: what to ask the directory about them, and what follows
 * from its answers.  A session's identity and a token's record have their "account" as
 *
 *      { user, sid }                   in the directory
 *      { user, host, has_password }    in /etc/passwd of that host
 *
 * Those of older versions have only a name.  Without an answer, nothing changes.
 */
#include "daemon/access/access.h"

#include "access/local_account.h"
#include "base/log.h"
#include "base/table.h"
#include "daemon/zones/zones.h"

#include <stdio.h>
#include <string.h>

json_t *
accounts_local(const struct agent *agent, const char *user)
{
    enum local_account state = local_account_state(user);
    if (state < LOCAL_ACCOUNT_LOCKED)
        return NULL;
    return json_pack("{s:s, s:s, s:b}", "user", user, "host", agent->host.name, "has_password",
                     state == LOCAL_ACCOUNT_ACTIVE);
}

/* Writes "user:NAME" for a session or token; returns 'to'. */
static const char *
user_of(const json_t *holder, char to[ACCESS_GROUP_SIZE])
{
    const json_t *account = json_object_get(holder, "account");
    const char *user = rpc_args_text(account ? account : holder, "user");
    const char *actor = json_text(holder, "created_by"), *end = strrchr(actor, '@');
    if (user)
        snprintf(to, ACCESS_GROUP_SIZE, "user:%s", user);
    else
        snprintf(to, ACCESS_GROUP_SIZE, "user:%.*s", end ? (int)(end - actor) : 0, actor);
    return to;
}

/* Returns by what the directory finds 'name': its SID or, until that is known, the name itself.
 * NULL: it is not of the domain. */
static const char *
key_of_name(const struct agent *agent, const char *name)
{
    const json_t *directory = settings_get(agent->settings, SETTINGS_DIRECTORY, DIRECTORY_KEY);
    const char *at = strrchr(name, '@'), *sid = sids_find(agent, name);
    if (!directory || !at || strcmp(at + 1, json_text(directory, "domain")) != 0)
        return NULL;
    return sid ? sid : name;
}

static const char *
key_of(const struct agent *agent, const json_t *holder, char user[ACCESS_GROUP_SIZE])
{
    const json_t *account = json_object_get(holder, "account");
    const char *key = key_of_name(agent, user_of(holder, user));
    if (!key || strcmp(json_text(holder, "kind"), "local") == 0)
        return NULL;
    return account ? rpc_args_text(account, "sid") : key;
}

/* Only a manager can change tokens and SIDs.  Both return NULL on other hosts. */
static json_t *
tokens_to_check(struct agent *agent)
{
    bool is_manager = zones_reaches_all(agent, agent->host.name);
    return is_manager ? settings_list(agent->settings, SETTINGS_TOKENS) : NULL;
}

static json_t *
names_to_check(struct agent *agent, json_t *tokens)
{
    json_t *names = tokens ? sids_names_in_use(agent) : NULL, *token;
    char user[ACCESS_GROUP_SIZE];
    const char *key;
    json_object_foreach(tokens, key, token)
        if (!json_object_get(token, "account"))
            json_object_set(names, user_of(token, user), json_true());
    return names;
}

json_t *
accounts_queries(struct agent *agent)
{
    json_auto_t *tokens = tokens_to_check(agent), *names = names_to_check(agent, tokens);
    struct sessions *sessions = dispatch_sessions(agent->dispatcher);
    json_t *queries = json_object(), *item;
    char user[ACCESS_GROUP_SIZE];
    const char *key;
    (void)sessions_end(sessions, NULL, NULL);
    json_object_foreach(names, key, item)
        json_object_set(queries, key_of_name(agent, key), json_false());
    json_object_foreach(tokens, key, item)
        json_object_set(queries, key_of(agent, item, user), json_false());
    json_object_foreach(sessions->all, key, item)
        json_object_set(queries, key_of(agent, item, user), json_true());
    return queries;
}

/* Returns "removed", "disabled" or "expired"; NULL if the account is usable, or nobody knows. */
static const char *
verdict_on(const struct agent *agent, const json_t *holder, const json_t *answer)
{
    const json_t *account = json_object_get(holder, "account");
    if (strcmp(json_text(account, "host"), agent->host.name) != 0)
        return rpc_args_text(answer, "closed");
    switch (local_account_state(json_text(account, "user"))) {
    case LOCAL_ACCOUNT_MISSING:
        return "removed";
    case LOCAL_ACCOUNT_EXPIRED:
        return "expired";
    case LOCAL_ACCOUNT_LOCKED:
        return json_is_true(json_object_get(account, "has_password")) ? "disabled" : NULL;
    default:
        return NULL;
    }
}

static unsigned
apply_to_sessions(struct agent *agent, const json_t *answers, json_int_t asked_ms)
{
    struct sessions *sessions = dispatch_sessions(agent->dispatcher);
    json_auto_t *all = json_copy(sessions->all);
    char user[ACCESS_GROUP_SIZE];
    const char *digest;
    unsigned count = 0;
    json_t *identity;
    json_object_foreach(all, digest, identity) {
        const json_t *answer = json_object_get(answers, key_of(agent, identity, user));
        const char *verdict = verdict_on(agent, identity, answer);
        json_t *sids = json_object_get(answer, "sids");
        if (json_number(identity, "started_ms") > asked_ms)
            continue;
        if (verdict) {
            count += sessions_end(sessions, "session", digest);
            agent_event(agent, EVENT_SESSION_REVOKED,
                        notice_values("user", json_text(identity, "user"), "state", verdict));
        } else if (sids && !json_equal(sids, json_object_get(identity, "sids"))) {
            json_object_set(identity, "sids", sids);
            sessions_store(sessions);
            rpc_server_hint(agent->server, "access.changed");
        }
    }
    return count;
}

static void
apply_to_names(struct agent *agent, json_t *tokens, const json_t *answers)
{
    json_auto_t *names = names_to_check(agent, tokens);
    const char *name;
    json_t *value;
    json_object_foreach(names, name, value) {
        const json_t *answer = json_object_get(answers, key_of_name(agent, name));
        const char *known = sids_find(agent, name), *sid = rpc_args_text(answer, "sid");
        if (answer && (known || sid))
            sids_record(agent, name, known ? known : sid, rpc_args_text(answer, "name"));
    }
}

int
accounts_apply(struct agent *agent, const json_t *answers, json_int_t asked_ms,
               struct accounts_outcome *outcome)
{
    json_auto_t *tokens = tokens_to_check(agent);
    char user[ACCESS_GROUP_SIZE];
    const char *name;
    json_t *token;
    outcome->sessions = apply_to_sessions(agent, answers, asked_ms);
    json_object_foreach(tokens, name, token) {
        const char *verdict = verdict_on(agent, token,
                                         json_object_get(answers, key_of(agent, token, user)));
        if (!verdict || json_number(token, "created_ms") > asked_ms)
            continue;
        int error = tokens_revoke(agent, name);
        if (error)
            return error;
        outcome->tokens++;
        agent_event(agent, EVENT_TOKEN_REVOKED,
                    notice_values("name", name, "user", strchr(user, ':') + 1, "state", verdict));
    }
    apply_to_names(agent, tokens, answers);
    return 0;
}
