/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The accounts behind sessions and tokens: what to ask the directory about them, and what follows
 * from its answers.  A session's identity and a token's record have their "account" as
 *
 *      { user, sid }                   in the directory
 *      { user, host, has_password }    in /etc/passwd of that host
 *      { user, host, pam }             known only to PAM and NSS of that host, as through SSSD
 *      { user, host, by_name }         any of these: older versions have recorded only the name
 *      { root }                        none: the token outlives its creator
 *
 * Without an answer, nothing changes.
 */
#include "daemon/access/private.h"

#include "access/local_account.h"
#include "access/login/login.h"
#include "base/log.h"
#include "base/table.h"
#include "daemon/peers/reach.h"

#include <stdio.h>
#include <string.h>

json_t *
accounts_local(const struct agent *agent, const char *user)
{
    enum local_account state = local_account_state(user);
    if (state <= LOCAL_ACCOUNT_MISSING)
        return json_pack("{s:s, s:s, s:b}", "user", user, "host", agent->host.name, "pam", true);
    return json_pack("{s:s, s:s, s:b}", "user", user, "host", agent->host.name, "has_password",
                     state == LOCAL_ACCOUNT_ACTIVE);
}

json_t *
accounts_of_token(const struct agent *agent, const json_t *token)
{
    char user[ACCESS_GROUP_SIZE];

    /* An older token records only its creator, as USER@HOST.  That may be another token. */
    while (!json_object_get(token, "account")) {
        const char *actor = json_str(token, "created_by");
        const char *at = strrchr(actor, '@');
        snprintf(user, sizeof user, "%.*s", at ? (int)(at - actor) : 0, actor);
        if (strcmp(user, "root") == 0)
            return json_pack("{s:b}", "root", true);
        if (at && strncmp(user, "token:", 6) != 0)
            return json_pack("{s:s, s:s, s:b}", "user", user, "host", at + 1, "by_name", true);

        const json_t *parent = at ? settings_get(agent->settings, SETTINGS_TOKENS, user + 6) : NULL;
        if (!parent || json_number(parent, "created_ms") >= json_number(token, "created_ms"))
            return json_object(); /* it was revoked, and its name may be in use again */
        token = parent;
    }

    return json_deep_copy(json_object_get(token, "account"));
}

json_t *
accounts_of_session(const struct agent *agent, const json_t *identity)
{
    /* The account is stored, with "-" for a missing name. */
    const char *user = text_or_dash(json_str(identity, "user"));
    if (json_object_get(identity, "account"))
        return json_deep_copy(json_object_get(identity, "account"));
    if (!json_says(identity, "kind", "directory"))
        return accounts_local(agent, user);
    return json_pack("{s:s, s:b}", "user", user, "by_name", true);
}

/* Writes "user:NAME"; returns 'to'. */
static const char *
user_of(const json_t *account, char to[ACCESS_GROUP_SIZE])
{
    snprintf(to, ACCESS_GROUP_SIZE, "user:%s", json_str(account, "user"));
    return to;
}

static bool
is_here(const struct agent *agent, const json_t *account)
{
    return json_says(account, "host", agent->host.name);
}

/* Returns by what the directory finds 'name': its SID or, until that is known, the name itself.
 * NULL: it is not of the domain. */
static const char *
key_of_name(const struct agent *agent, const char *name)
{
    const json_t *directory = settings_get(agent->settings, SETTINGS_DIRECTORY, DIRECTORY_KEY);
    const char *at = strrchr(name, '@'), *sid = sids_find(agent, name);
    if (!directory || !at || !json_says(directory, "domain", at + 1))
        return NULL;
    return sid ? sid : name;
}

/* Returns the query for the account, which may be in 'to'; NULL if this host has nobody to ask. */
static const char *
key_of(const struct agent *agent, const json_t *account, char to[ACCESS_GROUP_SIZE])
{
    const char *key = key_of_name(agent, user_of(account, to));
    /* A query for PAM has "-" for a missing name. */
    const char *user = text_or_dash(json_str(account, "user"));

    if (key && json_object_get(account, "by_name"))
        return key;
    if (json_object_get(account, "sid"))
        return key ? rpc_args_text(account, "sid") : NULL;

    if (!is_here(agent, account) || json_object_get(account, "has_password") ||
        local_account_state(user) != LOCAL_ACCOUNT_MISSING)
        return NULL;
    snprintf(to, ACCESS_GROUP_SIZE, LOGIN_PAM_QUERY "%s", user);
    return to;
}

/* Returns copies that all have an "account".  Only a manager can change tokens and SIDs: both
 * functions return NULL on other hosts. */
static json_t *
tokens_to_check(struct agent *agent)
{
    if (!zones_reaches_all(agent, agent->host.name))
        return NULL;

    json_auto_t *stored = settings_list(agent->settings, SETTINGS_TOKENS);
    json_t *tokens = json_deep_copy(stored);
    json_t *token;
    const char *name;

    json_object_foreach(tokens, name, token)
        json_object_set_new(token, "account", accounts_of_token(agent, token));
    return tokens;
}

static json_t *
names_to_check(struct agent *agent, json_t *tokens)
{
    if (!tokens)
        return NULL;

    json_t *names = sids_names_in_use(agent);
    char user[ACCESS_GROUP_SIZE];
    const char *key;
    json_t *token;
    json_object_foreach(tokens, key, token) {
        const json_t *account = json_object_get(token, "account");
        if (json_object_get(account, "by_name"))
            json_object_set(names, user_of(account, user), json_true());
    }
    return names;
}

json_t *
accounts_queries(struct agent *agent)
{
    json_auto_t *tokens = tokens_to_check(agent);
    json_auto_t *names = names_to_check(agent, tokens);
    struct sessions *sessions = calls_sessions(agent->calls);
    json_t *queries = json_object();
    char user[ACCESS_GROUP_SIZE];
    const char *key;
    json_t *item;

    (void)sessions_end(sessions, NULL, NULL);

    /* Where there is nobody to ask, the key is NULL, and json_object_set() adds nothing. */
    json_object_foreach(names, key, item)
        json_object_set(queries, key_of_name(agent, key), json_false());
    json_object_foreach(tokens, key, item)
        json_object_set(queries, key_of(agent, json_object_get(item, "account"), user),
                        json_false());
    json_object_foreach(sessions->all, key, item) {
        json_auto_t *account = accounts_of_session(agent, item);
        json_object_set(queries, key_of(agent, account, user), json_true());
    }

    return queries;
}

/* Returns "removed", "disabled" or "expired"; NULL if the account is usable, or nobody knows. */
static const char *
verdict_on(const struct agent *agent, const json_t *account, const json_t *answers)
{
    char buffer[ACCESS_GROUP_SIZE];
    const char *key = key_of(agent, account, buffer);

    if (key || !is_here(agent, account))
        return rpc_args_text(json_object_get(answers, key), "closed");

    switch (local_account_state(json_str(account, "user"))) {
    case LOCAL_ACCOUNT_MISSING:
        return json_object_get(account, "has_password") ? "removed" : NULL;
    case LOCAL_ACCOUNT_EXPIRED:
        return "expired";
    case LOCAL_ACCOUNT_LOCKED:
        return json_flag(account, "has_password") ? "disabled" : NULL;
    default:
        return NULL;
    }
}

/* Whether nobody can tell if a token's account is closed, for a reason other than an outage. */
static bool
is_unchecked(struct agent *agent, const json_t *token, const json_t *answers)
{
    const json_t *account = json_object_get(token, "account");
    char buffer[ACCESS_GROUP_SIZE];
    const char *key = key_of(agent, account, buffer);
    json_int_t expires_ms = json_number(token, "expires_ms");

    if (json_object_get(account, "root") || (expires_ms && expires_ms <= identity_now_ms()))
        return false;
    if (key)
        return json_object_get(json_object_get(answers, key), "unknown");
    if (!is_here(agent, account))
        return !zones_reaches_all(agent, json_str(account, "host"));

    /* It may never have had a password. */
    return !json_object_get(account, "has_password") &&
           local_account_state(json_str(account, "user")) == LOCAL_ACCOUNT_LOCKED;
}

static unsigned
apply_to_sessions(struct agent *agent, const json_t *answers, json_int_t asked_ms)
{
    struct sessions *sessions = calls_sessions(agent->calls);
    json_auto_t *all = json_copy(sessions->all);
    char user[ACCESS_GROUP_SIZE];
    const char *digest;
    unsigned count = 0;
    json_t *identity;
    json_object_foreach(all, digest, identity) {
        json_auto_t *account = accounts_of_session(agent, identity);
        const json_t *answer = json_object_get(answers, key_of(agent, account, user));
        const char *verdict = json_object_get(answer, "unknown")
                                  ? "unknown"
                                  : verdict_on(agent, account, answers);
        json_t *sids = json_object_get(answer, "sids");

        /* The answers may be older than this login. */
        if (json_number(identity, "started_ms") > asked_ms)
            continue;

        if (verdict) {
            count += revocation_end_session(agent, digest);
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
        const char *known = sids_find(agent, name);
        const char *sid = rpc_args_text(answer, "sid");
        if (answer && (known || sid))
            sids_record(agent, name, known ? known : sid, rpc_args_text(answer, "name"));
    }
}

int
accounts_apply(struct agent *agent, const json_t *answers, json_int_t asked_ms,
               struct accounts_outcome *outcome)
{
    json_auto_t *tokens = tokens_to_check(agent);
    const char *name;
    json_t *token;

    outcome->sessions = apply_to_sessions(agent, answers, asked_ms);
    json_object_foreach(tokens, name, token) {
        const json_t *account = json_object_get(token, "account");
        const char *verdict = verdict_on(agent, account, answers);
        size_t used = strlen(outcome->unchecked);
        if (!verdict && is_unchecked(agent, token, answers))
            snprintf(outcome->unchecked + used, sizeof outcome->unchecked - used, "%s%s",
                     used ? ", " : "", name);

        if (!verdict || json_number(token, "created_ms") > asked_ms)
            continue;

        int error = tokens_revoke(agent, name);
        if (error)
            return error;
        outcome->tokens++;
        agent_event(agent, EVENT_TOKEN_REVOKED,
                    notice_values("name", name, "user", json_text(account, "user"), "state",
                                  verdict));
    }

    apply_to_names(agent, tokens, answers);
    return 0;
}
