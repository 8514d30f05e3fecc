/* SPDX-License-Identifier: GPL-2.0-or-later */
/* API tokens.  Each is stored under its name as {sha256, groups, created_ms, created_by,
 * expires_ms, account, disabled}.  It is revoked with that account (accounts.c), and disabled by a
 * rebuild (backup/bundle.h). */
#include "daemon/access/private.h"

#include "api/args.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/calls/caller.h"
#include "daemon/members/members.h"
#include "daemon/peers/confirm.h"
#include "daemon/peers/gossip.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define DAY_MS (24ULL * 3600 * 1000)
#define LIFETIME_MAX_MS (3650 * DAY_MS)

static const char *
group_of(const char *name, char to[ACCESS_GROUP_SIZE])
{
    snprintf(to, ACCESS_GROUP_SIZE, "token:%.63s", name);
    return to;
}

static json_t *
describe(const struct agent *agent, const char *name, json_t *record)
{
    char group[ACCESS_GROUP_SIZE];
    enum api_right role = grants_role_on_cluster(agent, group_of(name, group));
    json_t *token = json_pack("{s:s, s:s}", "name", name, "role", access_role_name(role));

    json_object_update(token, record);
    json_auto_t *account = accounts_of_token(agent, record);
    json_object_del(token, "account");
    json_object_set(token, "account", json_object_get(account, "user"));
    json_object_del(token, "sha256");
    return token;
}

/* Returns the groups in 'list' ("a, b"), or NULL if one is invalid. */
static json_t *
split_groups(const char *list)
{
    json_auto_t *names = access_split_tags(list);
    json_t *groups = json_array();
    char group[ACCESS_GROUP_SIZE];
    const char *name;
    json_t *value;

    json_object_foreach(names, name, value) {
        if (!access_group_normalize(name, group) || strchr(group, ':')) {
            json_decref(groups);
            return NULL;
        }
        json_array_append_new(groups, json_string(group));
    }
    return groups;
}

/* Returns the record without its digest, or answers and returns NULL. */
static json_t *
read_record(const struct agent *agent, struct rpc_request *request, const json_t *args)
{
    const char *name = rpc_args_text(args, "name");
    const char *expires = rpc_args_text(args, "expires");
    const char *role = rpc_args_text(args, "role");
    json_t *groups = split_groups(rpc_args_text(args, "groups"));
    json_int_t now_ms = identity_now_ms();
    char actor[CALLER_TEXT_SIZE];
    uint64_t ms = 0;

    if (text_check_name(name))
        rpc_request_error(request, -EINVAL, "a token's name is 1 to 63 of A-Z a-z 0-9 . _ -");
    else if (!groups)
        rpc_request_error(request, -EINVAL, "--groups takes NAME or NAME@DOMAIN, with commas");
    else if (role && !access_role_parse(role))
        rpc_request_error(request, -EINVAL,
                          "the role must be viewer, operator, owner or administrator");
    else if (expires && (text_time(expires, &ms) || !ms || ms > LIFETIME_MAX_MS))
        rpc_request_error(request, -EINVAL,
                          "--expires takes a time such as 12h or 90d, at most "
                          "3650d");
    else if (settings_get(agent->settings, SETTINGS_TOKENS, name))
        rpc_request_error(request, -EEXIST, "token %s exists; revoke it first", name);
    else
        return json_pack("{s:o, s:I, s:s, s:o*}", "groups", groups, "created_ms", now_ms,
                         "created_by", caller_text(rpc_request_peer(request), actor), "expires_ms",
                         ms ? json_integer(now_ms + (json_int_t)ms) : NULL);
    json_decref(groups);
    return NULL;
}

/* Root's tokens belong to no account.  One that a token creates belongs to that token's. */
static json_t *
account_of(const struct agent *agent, const struct rpc_request *request)
{
    const json_t *identity = calls_viewer(agent->calls, rpc_request_peer(request))->identity;

    if (!identity || json_flag(identity, "root"))
        return json_pack("{s:b}", "root", true);
    if (!json_says(identity, "kind", "token"))
        return accounts_of_session(agent, identity);

    const char *name = json_str(identity, "user") + strlen("token:");
    return accounts_of_token(agent, settings_get(agent->settings, SETTINGS_TOKENS, name));
}

static int
store_token(struct agent *agent, const char *name, enum api_right role, json_t *record)
{
    char group[ACCESS_GROUP_SIZE];

    /* It must not inherit what a failed revocation or creation has left. */
    int error = grants_remove_group(agent, group_of(name, group));
    if (error)
        return error;

    if (role) {
        error = grants_set_on_cluster(agent, group, role);
        if (error)
            return error;
    }
    return settings_set(agent->settings, SETTINGS_TOKENS, name, json_incref(record));
}

static void
on_create(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const char *name = rpc_args_text(args, "name");
    enum api_right role = access_role_parse(rpc_args_text(args, "role"));
    char secret[SECRET_SIZE] = "";
    char digest[SECRET_DIGEST_SIZE] = "";
    json_t *record = read_record(agent, request, args);

    if (!record)
        return;

    int error = 0;
    if (secret_new(name, secret) || secret_digest(secret, digest))
        error = -EIO;
    json_object_set_new(record, "sha256", json_string(digest));
    json_object_set_new(record, "account", account_of(agent, request));
    if (!error)
        error = store_token(agent, name, role, record);

    json_t *result = describe(agent, name, record);
    json_object_set_new(result, "token", json_string(secret));
    json_decref(record);

    if (error)
        access_answer(request, error, result);
    else
        confirm_setting(agent, request, SETTINGS_TOKENS, name, "token", result);
}

int
tokens_revoke(struct agent *agent, const char *name)
{
    char group[ACCESS_GROUP_SIZE];
    int error = settings_set(agent->settings, SETTINGS_TOKENS, name, NULL);
    if (error)
        return error;
    return grants_remove_group(agent, group_of(name, group));
}

struct revocation {
    struct agent *agent;
    struct rpc_request *request;
    json_t *result;
};

/* A host that cannot be reached learns of the revocation only from a volume. */
static void
on_revocation_recorded(void *arg, bool stopping)
{
    CLEANUP_FREE struct revocation *it = arg;
    const struct roster *roster = it->agent->host.roster;
    json_auto_t *unreachable = json_array();
    json_auto_t *untold = json_pack("{s:[]}", "hosts");
    char why[600], names[400];

    if (stopping) {
        access_answer(it->request, -ECANCELED, it->result);
        return;
    }

    for (unsigned i = 0; i < roster->host_count; i++) {
        const struct roster_host *host = &roster->hosts[i];
        if (host == it->agent->host.self || gossip_is_current(it->agent->gossip, host->name))
            continue;

        json_array_append_new(unreachable, json_string(host->name));
        if (!members_has_told(it->agent, host))
            json_array_append_new(json_object_get(untold, "hosts"), json_string(host->name));
    }

    json_object_set(it->result, "unreachable", unreachable);
    if (json_array_size(json_object_get(untold, "hosts"))) {
        snprintf(why, sizeof why,
                 "no volume tells these hosts of it, so they accept the token until they "
                 "reconnect: %s",
                 json_list(untold, "hosts", names, sizeof names));
        api_set_incomplete(it->result, -EHOSTUNREACH, why);
    }
    rpc_request_result(it->request, it->result);
}

static void
on_revoke(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const char *name = rpc_args_text(args, "name");
    if (!settings_get(agent->settings, SETTINGS_TOKENS, name)) {
        rpc_request_error(request, -ENOENT, "there is no token %.64s; see botella token ls", name);
        return;
    }

    struct revocation *it = malloc(sizeof *it);
    int error = it ? tokens_revoke(agent, name) : -ENOMEM;
    if (error) {
        free(it);
        access_answer(request, error, NULL);
        return;
    }

    *it = (struct revocation){ agent, request, json_pack("{s:s}", "name", name) };
    members_flush(agent, on_revocation_recorded, it);
}

static void
on_enable(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const char *name = rpc_args_text(args, "name");
    if (!settings_get(agent->settings, SETTINGS_TOKENS, name)) {
        rpc_request_error(request, -ENOENT, "there is no token %.64s; see botella token ls", name);
        return;
    }

    json_auto_t *fields = json_pack("{s:n}", "disabled");
    int error = settings_change(agent->settings, SETTINGS_TOKENS, name, fields);
    access_answer(request, error, json_pack("{s:s}", "name", name));
}

static void
on_list(struct rpc_request *request, json_t *args, void *data)
{
    const struct agent *agent = data;
    json_t *stored = settings_list(agent->settings, SETTINGS_TOKENS);
    json_t *list = json_array();
    json_t *record;
    const char *name;
    (void)args;

    json_object_foreach(stored, name, record)
        json_array_append_new(list, describe(agent, name, record));
    json_decref(stored);
    rpc_request_result(request, json_pack("{s:o}", "tokens", list));
}

int
tokens_add_verbs(struct agent *agent)
{
    int error = rpc_verbs_add(agent->verbs, "token.create", on_create, agent);
    if (error)
        return error;
    error = rpc_verbs_add(agent->verbs, "token.revoke", on_revoke, agent);
    if (error)
        return error;
    error = rpc_verbs_add(agent->verbs, "token.enable", on_enable, agent);
    if (error)
        return error;
    return rpc_verbs_add(agent->verbs, "token.list", on_list, agent);
}
