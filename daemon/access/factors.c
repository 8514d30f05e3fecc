/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/access/factors.h"

#include "access/otp.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/access/private.h"
#include "daemon/calls/caller.h"
#include "daemon/peers/confirm.h"
#include "daemon/peers/reach.h"

#include <errno.h>
#include <string.h>

#define POLICY "otp"       /* "required": true, and unless 0.6.0 has set it, "invitations": true */
#define USERS "otp-users"  /* as the secrets, by key_of(): {user, since_ms} */
#define INVITED "invited/" /* and the user, among the secrets: {sha256, expires_ms} */
#define INVITATION_MS (7 * 24 * 3600 * 1000LL)
#define PENDING_MAX 256
#define PENDING_MS 600000
#define WRONG "the one-time code is wrong or has been used"

struct factors {
    struct agent *agent;
    json_t *pending; /* records by key, with "offered_ms" and "invitation"; oldest first */
};

/* A code that waits for the other managers, as it may have been given to one of them too. */
struct use {
    struct agent *agent;
    struct rpc_request *request;
    json_t *identity;
    json_t *record;   /* the secret, as it was stored after this use */
    json_t *recovery; /* the new recovery codes; NULL except at the first use */
};

/* PAM may know the directory's accounts, with their domain or without. */
static bool
is_same_name(const struct agent *agent, const char *local, const char *in_directory)
{
    const json_t *directory = settings_get(agent->settings, SETTINGS_DIRECTORY, DIRECTORY_KEY);
    char whole[2 * ACCESS_GROUP_SIZE];
    snprintf(whole, sizeof whole, "%s@%s", local, json_str(directory, "domain"));
    return !strcasecmp(local, in_directory) ||
           (!strcasecmp(whole, in_directory) && !caller_is_local_user(local));
}

/* A person has one factor, whichever realm checks the password; of two, the directory's counts.
 * A directory account keeps its factor when it is renamed. */
static const char *
key_of(const struct agent *agent, const json_t *identity, char to[SETTINGS_KEY_MAX + 1])
{
    const char *sid = json_str(json_object_get(identity, "account"), "sid");
    const char *user = json_str(identity, "user");
    bool is_local = json_says(identity, "kind", "local");
    json_auto_t *enrolled = settings_list(agent->settings, USERS);

    snprintf(to, SETTINGS_KEY_MAX + 1, "%s/%s", json_str(identity, "kind"), *sid ? sid : user);
    if (!is_local && json_object_get(enrolled, to))
        return to;

    /* Look for the newest factor of the same person in the other realm. */
    json_int_t newest_ms = 0;
    const char *key;
    json_t *other;
    json_object_foreach(enrolled, key, other) {
        const char *name = json_str(other, "user");
        bool other_is_local = strncmp(key, "local/", 6) == 0;
        if (is_local == other_is_local || json_number(other, "since_ms") < newest_ms)
            continue;
        if (!is_same_name(agent, is_local ? user : name, is_local ? name : user))
            continue;
        newest_ms = json_number(other, "since_ms");
        snprintf(to, SETTINGS_KEY_MAX + 1, "%s", key);
    }
    return to;
}

static bool
is_required(const struct agent *agent)
{
    return json_is_true(settings_get(agent->settings, POLICY, "required"));
}

static int
refuse(struct rpc_request *request, int error, const char *why)
{
    rpc_request_error(request, error, "%s", why);
    return error;
}

static int
check_manager(struct agent *agent, struct rpc_request *request)
{
    if (zones_reaches_all(agent, agent->host.name))
        return 0;
    rpc_request_error(request, BOT_EZONE,
                      "only a manager can check one-time codes: log in on host %s",
                      agent->host.roster->ca_host);
    return BOT_EZONE;
}

/* --- invitations ------------------------------------------------------------------------------ */

static bool
is_by_invitation(const struct agent *agent)
{
    return is_required(agent) && json_is_true(settings_get(agent->settings, POLICY, "invitations"));
}

static const char *
invitation_key(const char *user, char to[SETTINGS_KEY_MAX + 1])
{
    snprintf(to, SETTINGS_KEY_MAX + 1, INVITED "%s", user);
    return to;
}

/* Where a password is not enough to log in, it is not enough to choose the factor either.
 * 'digest' is that of the invitation that the user has given. */
static bool
may_enroll(const struct agent *agent, const json_t *identity, const char *digest)
{
    char key[SETTINGS_KEY_MAX + 1];
    const json_t *invitation = settings_get(agent->settings, SETTINGS_OTP_SECRETS,
                                            invitation_key(json_str(identity, "user"), key));

    if (json_number(invitation, "expires_ms") > identity_now_ms())
        return json_says(invitation, "sha256", digest);
    return !is_by_invitation(agent);
}

static int
remove_invitation(struct agent *agent, const char *user)
{
    char key[SETTINGS_KEY_MAX + 1];

    if (!settings_get(agent->settings, SETTINGS_OTP_SECRETS, invitation_key(user, key)))
        return 0;
    return settings_set(agent->settings, SETTINGS_OTP_SECRETS, key, NULL);
}

static void
on_invite(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    char user[ACCESS_GROUP_SIZE], key[SETTINGS_KEY_MAX + 1];
    char secret[SECRET_SIZE], digest[SECRET_DIGEST_SIZE];

    if (!access_group_normalize(rpc_args_text(args, "user"), user) || strchr(user, ':')) {
        refuse(request, -EINVAL, "give the user as NAME, or as NAME@DOMAIN for the directory");
        return;
    }
    if (secret_new(NULL, secret)) {
        refuse(request, -EIO, "no random numbers are available");
        return;
    }

    const char *code = strchr(secret, '.') + 1; /* without the prefix of a session */
    json_int_t expires_ms = identity_now_ms() + INVITATION_MS;
    int error = secret_digest(code, digest);
    if (!error)
        error = settings_set(agent->settings, SETTINGS_OTP_SECRETS, invitation_key(user, key),
                             json_pack("{s:s, s:I}", "sha256", digest, "expires_ms", expires_ms));

    access_answer(request, error,
                  json_pack("{s:s, s:s, s:I}", "user", user, "invitation", code, "expires_ms",
                            expires_ms));
}

/* --- logins ----------------------------------------------------------------------------------- */

void
factors_enroll(struct factors *factors, struct rpc_request *request, const json_t *identity,
               const char *invitation)
{
    struct agent *agent = factors->agent;
    char key[SETTINGS_KEY_MAX + 1], issuer[100], digest[SECRET_DIGEST_SIZE];

    if (check_manager(agent, request))
        return;
    if (settings_get(agent->settings, USERS, key_of(agent, identity, key))) {
        refuse(request, -EEXIST,
               "this account has a second factor; an administrator can remove it with "
               "botella otp reset");
        return;
    }

    if (secret_digest(invitation, digest) || !may_enroll(agent, identity, digest)) {
        rpc_request_error(request, API_OTP_UNSET,
                          "setting up a second factor needs a valid invitation: ask an "
                          "administrator for botella otp invite %s",
                          json_str(identity, "user"));
        return;
    }

    json_auto_t *record = otp_new();
    if (json_object_size(factors->pending) >= PENDING_MAX)
        json_object_del(factors->pending, json_object_iter_key(json_object_iter(factors->pending)));
    json_object_set_new(record, "offered_ms", json_integer(identity_now_ms()));
    json_object_set_new(record, "invitation", json_string(digest));
    snprintf(issuer, sizeof issuer, "Botella %s", agent->host.roster->cluster);

    if (json_object_set(factors->pending, key, record))
        refuse(request, -EIO, "no secret can be generated");
    else
        rpc_request_result(request, otp_describe(record, issuer, json_str(identity, "user")));
}

static void
on_exchanged(void *arg)
{
    CLEANUP_FREE struct use *it = arg;
    json_auto_t *identity = it->identity;
    json_auto_t *record = it->record;
    json_auto_t *recovery = it->recovery;

    if (json_equal(record, settings_get(it->agent->settings, SETTINGS_OTP_SECRETS,
                                        json_str(identity, "factor"))))
        session_start(it->agent, it->request, identity, recovery);
    else
        refuse(it->request, BOT_EAUTH, WRONG);
}

static int
store_factor(const struct use *use, const char *key, bool is_first)
{
    struct settings *settings = use->agent->settings;
    const char *user = json_str(use->identity, "user");

    int error = settings_set(settings, SETTINGS_OTP_SECRETS, key, json_incref(use->record));
    if (error)
        return error;

    if (is_first) {
        error = settings_set(settings, USERS, key,
                             json_pack("{s:s, s:I}", "user", user, "since_ms", identity_now_ms()));
        if (error)
            return error;
        error = remove_invitation(use->agent, user);
        if (error)
            return error;
    }

    bool was_renamed = json_says(use->identity, "kind", "directory") &&
                       !json_says(settings_get(settings, USERS, key), "user", user);
    if (!was_renamed)
        return 0;

    json_auto_t *name = json_pack("{s:s}", "user", user);
    return settings_change(settings, USERS, key, name);
}

/* Stores that a code was used, and has the request answered.  'use' is borrowed. */
static int
store_use(struct use use, const char *key, bool is_first)
{
    json_auto_t *recovery = is_first ? otp_add_recovery(use.record) : NULL;
    bool lacks_recovery = is_first && !recovery;
    struct use *it = lacks_recovery ? NULL : malloc(sizeof *it);

    json_object_set_new(use.record, "host", json_string(use.agent->host.name));
    int error = it ? store_factor(&use, key, is_first) : -ENOMEM;
    if (error) {
        free(it);
        access_answer(use.request, error, NULL);
        return error;
    }

    *it = (struct use){
        .agent = use.agent,
        .request = use.request,
        .identity = json_incref(use.identity),
        .record = json_incref(use.record),
        .recovery = json_incref(recovery),
    };
    confirm_exchange(use.agent, on_exchanged, it);
    return 0;
}

int
factors_log_in(struct factors *factors, struct rpc_request *request, json_t *identity,
               const char *code)
{
    struct agent *agent = factors->agent;
    char key[SETTINGS_KEY_MAX + 1];
    bool enrolled = settings_get(agent->settings, USERS, key_of(agent, identity, key));

    if (!enrolled && !*code && !is_required(agent)) {
        session_start(agent, request, identity, NULL);
        return 0;
    }

    if (check_manager(agent, request))
        return BOT_EZONE;
    json_auto_t *record =
        json_deep_copy(enrolled ? settings_get(agent->settings, SETTINGS_OTP_SECRETS, key)
                                : json_object_get(factors->pending, key));

    /* The policy or the invitation may have changed since the offer. */
    bool is_offered = identity_now_ms() - json_number(record, "offered_ms") <= PENDING_MS &&
                      may_enroll(agent, identity, json_str(record, "invitation"));
    json_object_del(record, "invitation");

    if (!enrolled && (!*code || !is_offered))
        return refuse(
            request, API_OTP_UNSET,
            "this account has no second factor yet: set one up with botella login --enroll");
    if (!*code)
        return refuse(request, API_OTP_NEEDED, "this account needs a one-time code");
    if (!otp_use(record, code, identity_now_ms() / 1000))
        return refuse(request, BOT_EAUTH, WRONG);

    json_object_del(factors->pending, key);
    json_object_update_new(identity, json_pack("{s:b, s:s}", "otp", true, "factor", key));
    const struct use use = {
        .agent = agent,
        .request = request,
        .identity = identity,
        .record = record,
    };
    return store_use(use, key, !enrolled);
}

/* --- administration --------------------------------------------------------------------------- */

static json_t *
describe(const struct agent *agent)
{
    json_auto_t *stored = settings_list(agent->settings, USERS);
    json_t *users = json_array();
    json_t *user;
    const char *key;

    json_object_foreach(stored, key, user) {
        const json_t *codes =
            json_object_get(settings_get(agent->settings, SETTINGS_OTP_SECRETS, key), "recovery");
        json_array_append_new(users,
                              json_pack("{s:s, s:I, s:o*}", "user", json_str(user, "user"),
                                        "since_ms", json_number(user, "since_ms"), "recovery_codes",
                                        codes ? json_integer((json_int_t)json_array_size(codes))
                                              : NULL));
    }

    return json_pack("{s:b, s:b, s:o}", "required", is_required(agent), "by_invitation",
                     is_by_invitation(agent), "users", users);
}

static void
on_show(struct rpc_request *request, json_t *args, void *agent)
{
    (void)args;
    rpc_request_result(request, describe(agent));
}

static bool
has_only_password(const json_t *identity)
{
    bool has_password = json_says(identity, "kind", "local") ||
                        json_says(identity, "kind", "directory");
    return has_password && !json_flag(identity, "otp");
}

static void
on_require(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    bool on = json_says(args, "state", "on");
    if (!on && !json_says(args, "state", "off")) {
        refuse(request, -EINVAL, "give on or off");
        return;
    }

    /* The caller's session would end, and nobody might be left to invite them. */
    if (on && has_only_password(calls_viewer(agent->calls, rpc_request_peer(request))->identity)) {
        refuse(request, BOT_EREFUSED,
               "this would lock you out: first log in again, and set up your own second factor");
        return;
    }

    int error = on ? settings_set(agent->settings, POLICY, "invitations", json_true()) : 0;
    if (!error)
        error = settings_set(agent->settings, POLICY, "required", on ? json_true() : NULL);
    access_answer(request, error, describe(agent));
}

static void
on_reset(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    json_auto_t *stored = settings_list(agent->settings, USERS);
    char name[ACCESS_GROUP_SIZE] = "";
    const char *key;
    json_t *user;
    int error = -ENOENT;

    (void)access_group_normalize(json_str(args, "user"), name);
    json_object_foreach(stored, key, user) {
        if (!json_says(user, "user", name))
            continue;
        error = settings_set(agent->settings, USERS, key, NULL);
        if (!error)
            error = settings_set(agent->settings, SETTINGS_OTP_SECRETS, key, NULL);
    }

    if (error == -ENOENT)
        refuse(request, error, "this user has no second factor; see botella otp show");
    else
        access_answer(request, error, describe(agent));
}

/* Ends the sessions that were opened with a password alone. */
static void
on_policy(void *data, const char *section, const char *key, json_t *value)
{
    struct agent *agent = ((struct factors *)data)->agent;
    struct sessions *sessions = calls_sessions(agent->calls);
    json_auto_t *all = is_required(agent) ? json_copy(sessions->all) : NULL;
    const char *session;
    json_t *identity;

    (void)section, (void)key, (void)value;
    json_object_foreach(all, session, identity)
        if (!json_flag(identity, "otp") && !json_says(identity, "kind", "sso"))
            (void)sessions_end(sessions, "session", session);
}

/* Whoever has found a lost phone may have logged in with it. */
static void
on_user(void *data, const char *section, const char *key, json_t *value)
{
    struct agent *agent = ((struct factors *)data)->agent;
    struct sessions *sessions = calls_sessions(agent->calls);
    json_auto_t *all = value ? NULL : json_copy(sessions->all);
    char own[SETTINGS_KEY_MAX + 1];
    const char *session;
    json_t *identity;

    (void)section;
    json_object_foreach(all, session, identity)
        if (json_says(identity, "factor", key) || !strcmp(key_of(agent, identity, own), key))
            (void)revocation_end_session(agent, session);
}

int
factors_open(struct agent *agent, struct factors **ret_factors)
{
    struct factors *factors = malloc(sizeof *factors);
    *ret_factors = factors;
    if (!factors)
        return -ENOMEM;
    *factors = (struct factors){ .agent = agent, .pending = json_object() };

    int error = settings_watch(agent->settings, POLICY, on_policy, factors);
    if (error)
        return error;
    error = settings_watch(agent->settings, USERS, on_user, factors);
    if (error)
        return error;

    error = rpc_verbs_add(agent->verbs, "otp.show", on_show, agent);
    if (error)
        return error;
    error = rpc_verbs_add(agent->verbs, "otp.require", on_require, agent);
    if (error)
        return error;
    error = rpc_verbs_add(agent->verbs, "otp.invite", on_invite, agent);
    if (error)
        return error;
    return rpc_verbs_add(agent->verbs, "otp.reset", on_reset, agent);
}

void
factors_close(struct factors *factors)
{
    if (!factors)
        return;
    settings_unwatch(factors->agent->settings, factors);
    json_decref(factors->pending);
    free(factors);
}
