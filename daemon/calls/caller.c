/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/calls/caller.h"

#include "base/file.h"
#include "base/mirror.h"
#include "base/table.h"
#include "base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <pwd.h>
#include <uuid/uuid.h>

/* The user who logged in, also under sudo; 'uid' if the kernel does not know. */
static uid_t
login_uid(pid_t pid, uid_t uid)
{
    char path[64];
    char *text;
    size_t size;

    snprintf(path, sizeof path, "/proc/%d/loginuid", (int)pid);
    if (pid <= 0 || file_read(path, 32, &text, &size))
        return uid;

    uid_t login = (uid_t)strtoul(text, NULL, 10);
    free(text);
    return login == CALLER_NO_UID ? uid : login;
}

/* Only /etc/passwd is read: a directory service that hangs must not stop the event loop. */
void
caller_name_user(struct rpc_peer *caller, uid_t uid)
{
    FILE *file = mirror_stream("/etc/passwd");
    struct passwd entry, *user;
    char buffer[1024];

    snprintf(caller->user, sizeof caller->user, "uid-%u", (unsigned)uid);
    while (file && fgetpwent_r(file, &entry, buffer, sizeof buffer, &user) == 0) {
        if (user->pw_uid == uid && strlen(user->pw_name) < sizeof caller->user &&
            !text_check_name(user->pw_name)) {
            text_copy(caller->user, user->pw_name);
            break;
        }
    }

    if (file)
        fclose(file);
}

bool
caller_is_local_user(const char *name)
{
    FILE *file = mirror_stream("/etc/passwd");
    struct passwd entry, *user;
    char buffer[1024];
    bool found = false;

    while (file && !found && fgetpwent_r(file, &entry, buffer, sizeof buffer, &user) == 0)
        found = strcmp(user->pw_name, name) == 0;

    if (file)
        fclose(file);
    return found;
}

bool
caller_is_user_name(const char *name)
{
    for (const char *at = name; *at; at++)
        if ((unsigned char)*at < ' ')
            return false;
    return name[0] && strlen(name) < sizeof((struct rpc_peer *)NULL)->user;
}

struct rpc_peer
caller_from_json(const json_t *json, const char *fallback_host)
{
    const char *user = rpc_args_text(json, "user");
    const char *host = rpc_args_text(json, "host");
    const json_t *uid = json_object_get(json, "uid");
    json_int_t number = json_is_integer(uid) ? json_integer_value(uid) : -1;
    struct rpc_peer caller = { .kind = RPC_PEER_HOST, .pid = -1, .gid = (gid_t)-1 };

    if (!json)
        caller.uid = 0; /* an older botellad names no caller, and only root could use its socket */
    else if (number >= 0 && number < CALLER_NO_UID)
        caller.uid = (uid_t)number;
    else
        caller.uid = CALLER_NO_UID;

    snprintf(caller.user, sizeof caller.user, "%s",
             user && caller_is_user_name(user) ? user : "unknown");
    snprintf(caller.host, sizeof caller.host, "%s",
             host && !text_check_name(host) ? host : fallback_host);
    return caller;
}

struct rpc_peer
caller_of(const struct rpc_peer *peer, const json_t *args, const char *self)
{
    struct rpc_peer caller = *peer;

    if (peer->user[0]) /* a handler calls on its own caller's behalf */
        return caller;
    if (peer->kind == RPC_PEER_HOST)
        return caller_from_json(json_object_get(args, "caller"), peer->host);

    caller_name_user(&caller, login_uid(peer->pid, peer->uid));
    snprintf(caller.host, sizeof caller.host, "%s", self);
    return caller;
}

json_t *
caller_to_json(const struct rpc_peer *caller)
{
    return json_pack("{s:s, s:I, s:s}", "user", caller->user, "uid", (json_int_t)caller->uid,
                     "host", caller->host);
}

const char *
caller_text(const struct rpc_peer *caller, char to[CALLER_TEXT_SIZE])
{
    snprintf(to, CALLER_TEXT_SIZE, "%s@%s", caller->user, caller->host);
    return to;
}

bool
caller_may(const struct rpc_peer *caller, const struct api_verb *verb, uid_t daemon_uid)
{
    bool is_admin = caller->kind != RPC_PEER_STRANGER &&
                    (caller->uid == 0 || caller->uid == daemon_uid);
    enum api_right right = is_admin ? API_RIGHT_ADMIN : API_RIGHT_NONE;
    return verb->right != API_RIGHT_NONE && right >= verb->right;
}
