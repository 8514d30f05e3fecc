/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/calls/identity.h"

#include "access/rights.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mirror.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/calls/caller.h"
#include "daemon/settings/settings.h"

#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <string.h>

#define SESSIONS_BYTES_MAX (64u << 20)
#define GROUP_LINE_MAX (256u << 10)
#define TOKEN_USER "token:"

json_int_t
identity_now_ms(void)
{
    return clock_wall_ns() / (int64_t)NS_PER_MS;
}

static bool
has_expired(const json_t *record)
{
    const json_t *expires = json_object_get(record, "expires_ms");
    return expires && json_integer_value(expires) <= identity_now_ms();
}

/* --- sessions --------------------------------------------------------------------------------- */

/* If it cannot be written, the file is removed, as it may hold sessions that have ended. */
void
sessions_store(const struct sessions *sessions)
{
    CLEANUP_FREE char *text = json_dumps(sessions->all, JSON_COMPACT);
    int error = text ? file_replace(sessions->path, text, strlen(text), 0600) : -ENOMEM;
    if (!error)
        return;

    log_warn("cannot write %s: %s; a restart ends all sessions", sessions->path,
             bot_strerror(error));
    (void)unlink(sessions->path);
}

void
sessions_open(struct sessions *sessions, const struct host *host)
{
    CLEANUP_FREE char *text = NULL;
    size_t size;

    host_path(host->run_dir, "sessions.json", sessions->path, sizeof sessions->path);
    int error = file_read(sessions->path, SESSIONS_BYTES_MAX, &text, &size);
    sessions->all = error ? NULL : json_loadb(text, size, 0, NULL);
    if (json_is_object(sessions->all))
        return;

    json_decref(sessions->all);
    sessions->all = json_object();
}

void
sessions_close(struct sessions *sessions)
{
    json_decref(sessions->all);
    sessions->all = NULL;
}

unsigned
sessions_end(struct sessions *sessions, const char *key, const char *value)
{
    size_t before = json_object_size(sessions->all);
    unsigned count = 0;
    const char *digest;
    json_t *identity;
    void *next;

    json_object_foreach_safe(sessions->all, next, digest, identity) {
        bool expired = has_expired(identity);
        bool is_selected = key && json_says(identity, key, value);
        if (!expired && !is_selected)
            continue;

        if (!expired)
            count++;
        json_object_del(sessions->all, digest);
    }

    if (json_object_size(sessions->all) != before)
        sessions_store(sessions);
    return count;
}

int
sessions_add(struct sessions *sessions, json_t *identity, char token[SECRET_SIZE])
{
    char digest[SECRET_DIGEST_SIZE];
    const char *key;
    const char *oldest = NULL;
    unsigned count = 0;
    json_t *other;

    (void)sessions_end(sessions, NULL, NULL);

    /* A JSON object keeps its members in the order of insertion, so the first is the oldest. */
    json_object_foreach(sessions->all, key, other) {
        if (strcmp(json_str(other, "user"), json_str(identity, "user")) != 0)
            continue;
        if (!oldest)
            oldest = key;
        count++;
    }

    if (count >= SESSIONS_PER_USER)
        json_object_del(sessions->all, oldest);
    if (json_object_size(sessions->all) >= SESSIONS_MAX)
        return -EBUSY;

    if (secret_new(NULL, token) || secret_digest(token, digest))
        return -EIO;
    if (json_object_set_new(identity, "session", json_string(digest)) ||
        json_object_set(sessions->all, digest, identity))
        return -ENOMEM;

    sessions_store(sessions);
    return 0;
}

/* --- identities ------------------------------------------------------------------------------- */

json_t *
identity_with_groups(const struct agent *agent, json_t *identity)
{
    json_t *sids = json_object_get(identity, "sids");
    /* A directory session from before 0.3.0 has no SIDs. */
    if (!identity || !agent->settings || (!sids && json_says(identity, "kind", "directory")))
        return json_incref(identity);

    json_auto_t *recorded = settings_list(agent->settings, SETTINGS_SIDS);
    json_auto_t *subjects = settings_list(agent->settings, SETTINGS_SUBJECTS);
    json_auto_t *copy = json_copy(identity);
    if (!recorded || !subjects)
        return NULL;

    json_t *groups = sids ? access_groups_of_sids(sids, recorded)
                          : access_groups_of_names(identity, recorded, subjects);
    if (json_object_set_new(copy, "groups", groups))
        return NULL;
    return json_incref(copy);
}

json_t *
identity_of_token(const struct agent *agent, const struct sessions *sessions, const char *token)
{
    char digest[SECRET_DIGEST_SIZE], name[SECRET_NAME_SIZE];
    if (!token || secret_digest(token, digest))
        return NULL;

    if (!secret_token_name(token, name)) {
        json_t *identity = json_object_get(sessions->all, digest);
        return has_expired(identity) ? NULL : identity_with_groups(agent, identity);
    }

    const json_t *record = agent->settings ? settings_get(agent->settings, SETTINGS_TOKENS, name)
                                           : NULL;
    if (!json_says(record, "sha256", digest) || has_expired(record) ||
        json_flag(record, "disabled"))
        return NULL;

    json_t *user = json_sprintf(TOKEN_USER "%s", name);
    json_t *groups = json_pack("[O]", user);
    json_array_extend(groups, json_object_get(record, "groups"));
    return json_pack("{s:o, s:s, s:o, s:O*}", "user", user, "kind", "token", "groups", groups,
                     "expires_ms", json_object_get(record, "expires_ms"));
}

/* By its user, as a relayed identity has no kind. */
const char *
identity_token_digest(const struct agent *agent, const json_t *identity)
{
    const char *user = json_str(identity, "user");
    if (!agent->settings || strncmp(user, TOKEN_USER, strlen(TOKEN_USER)) != 0)
        return NULL;

    const char *name = user + strlen(TOKEN_USER);
    return json_str(settings_get(agent->settings, SETTINGS_TOKENS, name), "sha256");
}

/* Only /etc/group is read: a directory service that hangs must not stop the event loop. */
static void
add_group_names(json_t *names, gid_t primary, const gid_t *gids, int count)
{
    CLEANUP_FREE char *buffer = malloc(GROUP_LINE_MAX);
    FILE *file = buffer ? mirror_stream("/etc/group") : NULL;
    struct group entry, *group;

    while (file && fgetgrent_r(file, &entry, buffer, GROUP_LINE_MAX, &group) == 0) {
        bool is_member = group->gr_gid == primary;
        for (int i = 0; i < count; i++)
            is_member = is_member || group->gr_gid == gids[i];
        if (is_member)
            json_array_append_new(names, json_string(group->gr_name));
    }

    if (file)
        fclose(file);
}

json_t *
identity_of_process(const struct rpc_conn *conn)
{
    CLEANUP_FREE gid_t *gids = NULL;
    struct rpc_peer peer = *rpc_conn_peer(conn);
    caller_name_user(&peer, peer.uid);

    json_t *groups = json_pack("[o]", json_sprintf("user:%s", peer.user));
    int count = rpc_conn_groups(conn, &gids);
    add_group_names(groups, peer.gid, gids, count);
    return json_pack("{s:s, s:s, s:o}", "user", peer.user, "kind", "unix", "groups", groups);
}
