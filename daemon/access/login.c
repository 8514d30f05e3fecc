/* SPDX-License-Identifier: GPL-2.0-or-later */
/* session.login: throttles, has the password checked, and starts a session. */
#include "daemon/access/private.h"

#include "access/account.h"
#include "access/throttle.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mirror.h"
#include "base/runner.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/access/factors.h"
#include "daemon/calls/caller.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define LOGINS_MAX 16
#define PAM_MS 30000
#define SERVER_MS 10000
#define FREE_ATTEMPTS_PER_USER 5
#define FREE_ATTEMPTS_PER_SOURCE 20
#define SOURCE_DECAY_MS 60000 /* many users may share an address, and all make typing errors */
#define WRONG "wrong user name or password"

struct logins {
    struct agent *agent;
    struct runner runner;
    struct factors *factors;
    unsigned count;
    size_t first_server;              /* the one that has answered last */
    char directory_error[500];        /* of the last login, if no server could be used */
    struct throttle *users, *sources; /* allocated at the first login */
};

struct login {
    struct logins *logins;
    struct rpc_request *request;
    const json_t *args;
    struct account account;
    json_t *directory; /* NULL: by PAM */
    size_t first_server, tried;
    char user_key[THROTTLE_KEY_SIZE], source_key[THROTTLE_KEY_SIZE];
    bool started; /* botella-login runs; false if on_checked() is called because it cannot */
};

static void
login_free(struct login *login)
{
    login->logins->count--;
    json_decref(login->directory);
    free(login);
}

/* The password could not be checked. */
static void
give_up(struct login *login, int error, const char *why)
{
    throttle_refund(login->logins->users, login->user_key);
    throttle_refund(login->logins->sources, login->source_key);
    rpc_request_error(login->request, error, "%s", why);
    login_free(login);
}

/* Returns the identity for a result of botella-login, or NULL. */
static json_t *
identity_of(const struct login *login, const json_t *result)
{
    const char *name = rpc_args_text(result, "user");
    json_t *identity = session_identity(name, login->directory ? "directory" : "local",
                                        json_object_get(result, "groups"), login->args);
    if (!identity)
        return NULL;

    json_t *account = login->directory ? json_pack("{s:s, s:s}", "user", json_str(identity, "user"),
                                                   "sid", rpc_args_text(result, "sid"))
                                       : accounts_local(login->logins->agent, name);
    json_object_update_new(identity, json_pack("{s:o*, s:O*, s:b}", "account", account, "sids",
                                               json_object_get(result, "sids"), "root",
                                               json_flag(result, "root")));
    return identity;
}

/* The password is right.  That alone must not reset the count of wrong codes. */
static void
succeed(struct login *login, const json_t *result)
{
    struct logins *logins = login->logins;
    json_auto_t *identity = identity_of(login, result);
    int error = API_OTP_NEEDED;
    if (!identity) {
        give_up(login, BOT_EPROTO, "no session can be started for this account");
        return;
    }

    if (strcmp(rpc_request_verb(login->request), "session.enroll") == 0)
        factors_enroll(logins->factors, login->request, identity,
                       json_str(login->args, "invitation"));
    else
        error = factors_log_in(logins->factors, login->request, identity,
                               json_str(login->args, "otp"));

    /* Only a wrong code counts as a failed attempt, and only a whole login clears the count. */
    if (error != BOT_EAUTH) {
        if (error)
            throttle_refund(logins->users, login->user_key);
        else
            throttle_reset(logins->users, login->user_key);
        throttle_refund(logins->sources, login->source_key);
    }
    login_free(login);
}

static size_t
server_count(const struct login *login)
{
    return MIN_OF(json_array_size(json_object_get(login->directory, "servers")),
                  (size_t)DIRECTORY_SERVERS_MAX);
}

/* The server that is asked now. */
static size_t
server_index(const struct login *login)
{
    return server_count(login) ? (login->first_server + login->tried) % server_count(login) : 0;
}

static json_t *
server_of(const struct login *login)
{
    return json_array_get(json_object_get(login->directory, "servers"), server_index(login));
}

static json_t *
ldap_args(const struct login *login)
{
    const char *typed = json_str(login->args, "user");
    const char *domain = json_str(login->directory, "domain");
    json_t *user = login->account.has_domain ? json_string(typed)
                                             : json_sprintf("%s@%s", typed, domain);
    return json_pack("{s:o, s:O*, s:s, s:O*}", "user", user, "server", server_of(login), "domain",
                     domain, "ca", json_object_get(login->directory, "ca"));
}

json_t *
logins_pam_folder(const struct agent *agent)
{
    const char *conf_dir = agent->host.conf_dir;
    char path[HOST_PATH_SIZE + 32];
    struct stat status;
    bool has_own = !mirror_stat(host_path(conf_dir, "pam.d/botella", path, sizeof path), &status);
    return has_own ? json_string(host_path(conf_dir, "pam.d", path, sizeof path)) : NULL;
}

static json_t *
pam_args(const struct login *login)
{
    return json_pack("{s:s, s:o*}", "user", json_str(login->args, "user"), "folder",
                     logins_pam_folder(login->logins->agent));
}

static run_done on_checked;

static void
check(struct login *login)
{
    json_auto_t *args = login->directory ? ldap_args(login) : pam_args(login);
    json_object_set(args, "password", json_object_get(login->args, "password"));
    const struct run_config config = {
        .arg = login,
        .done = on_checked,
        .idle_ms = login->directory ? SERVER_MS : PAM_MS,
        .process = { HELPER_LOGIN, login->directory ? "ldap" : "pam", args, .quiet = true },
    };

    login->started = false;
    if (run_start(&login->logins->runner, &config))
        login->started = true;
}

static void
on_server_failed(struct login *login, const struct rpc_answer *answer)
{
    struct logins *logins = login->logins;
    const char *server = json_string_value(server_of(login));
    char why[sizeof logins->directory_error];

    if (answer->error == BOT_EUNKNOWN)
        snprintf(why, sizeof why, "%.270s: no answer", server ? server : "");
    else
        snprintf(why, sizeof why, "%s", answer->message);
    log_warn("login: %s", why);

    if (++login->tried < server_count(login)) {
        check(login);
        return;
    }

    text_copy(logins->directory_error, why);
    give_up(login, -EHOSTUNREACH,
            "no domain controller can be used; local accounts still work, and botella status "
            "shows an administrator the reason");
}

static void
on_checked(void *arg, const struct rpc_answer *answer)
{
    struct login *login = arg;
    if (login->logins->runner.stopped) {
        give_up(login, -ECANCELED, "botellad is stopping");
        return;
    }
    if (!login->started) {
        give_up(login, -EIO, answer->message);
        return;
    }

    if (login->directory && answer->error && answer->error != BOT_EAUTH) {
        on_server_failed(login, answer);
        return;
    }
    if (login->directory) {
        login->logins->first_server = server_index(login);
        login->logins->directory_error[0] = '\0';
    }

    if (!answer->error) {
        succeed(login, answer->result);
        return;
    }

    log_note("login of %s from %s failed: %s", login->account.name, login->source_key,
             answer->message);
    if (answer->error == BOT_EAUTH)
        rpc_request_error(login->request, BOT_EAUTH, WRONG);
    else
        rpc_request_error(login->request, -EIO, "PAM has failed; see the log of botellad");
    login_free(login);
}

/* Decides between PAM and the directory.  Returns NULL, or what is wrong. */
static const char *
choose_realm(struct login *login)
{
    const char *realm = rpc_args_text(login->args, "realm");
    json_t *directory = settings_get(login->logins->agent->settings, SETTINGS_DIRECTORY,
                                     DIRECTORY_KEY);

    if (realm && strcmp(realm, "local") != 0 && strcmp(realm, "directory") != 0)
        return "the realm must be local or directory";
    if (realm && !directory && strcmp(realm, "directory") == 0)
        return "no directory is configured; see botella directory set";

    bool is_local = realm ? strcmp(realm, "local") == 0
                          : !login->account.has_domain && caller_is_local_user(login->account.name);
    login->directory = is_local ? NULL : json_incref(directory);
    return NULL;
}

/* Counts the attempt, or returns how long the caller must wait. */
static uint64_t
admit(struct login *login)
{
    struct logins *logins = login->logins;
    uint64_t now_ms = clock_now_ms();

    snprintf(login->user_key, sizeof login->user_key, "%c:%s", login->directory ? 'd' : 'l',
             login->account.name);
    text_lower(login->user_key);
    snprintf(login->source_key, sizeof login->source_key, "%.64s", session_source(login->args));

    uint64_t wait_ms = MAX_OF(throttle_wait_ms(logins->users, login->user_key, now_ms),
                              throttle_wait_ms(logins->sources, login->source_key, now_ms));
    if (wait_ms)
        return wait_ms;

    throttle_begin(logins->users, login->user_key, now_ms);
    throttle_begin(logins->sources, login->source_key, now_ms);
    return 0;
}

/* Returns whether the password may be checked; if not, the request is answered. */
static bool
prepare(struct login *login)
{
    bool has_account = account_parse(rpc_args_text(login->args, "user"), &login->account);
    if (!has_account || !json_string_length(json_object_get(login->args, "password"))) {
        rpc_request_error(login->request, BOT_EAUTH, WRONG);
        return false;
    }

    const char *wrong = choose_realm(login);
    if (wrong) {
        rpc_request_error(login->request, -EINVAL, "%s", wrong);
        return false;
    }

    uint64_t wait_ms = admit(login);
    if (wait_ms) {
        rpc_request_error(login->request, -EAGAIN, "too many failed logins; try again in %u s",
                          (unsigned)((wait_ms + 999) / 1000));
        return false;
    }
    return true;
}

/* Allocates '*throttle' unless it exists.  Returns false without memory. */
static bool
ensure_throttle(struct throttle **throttle, unsigned free_attempts, uint64_t decay_ms)
{
    if (*throttle)
        return true;

    *throttle = calloc(1, sizeof **throttle);
    if (!*throttle)
        return false;

    (*throttle)->free_attempts = free_attempts;
    (*throttle)->decay_ms = decay_ms;
    return true;
}

static void
on_login(struct rpc_request *request, json_t *args, void *data)
{
    struct logins *logins = data;
    if (logins->count >= LOGINS_MAX) {
        rpc_request_error(request, -EBUSY, "the limit of %d logins at a time is reached; try again",
                          LOGINS_MAX);
        return;
    }

    bool ready = ensure_throttle(&logins->users, FREE_ATTEMPTS_PER_USER, 0);
    if (ready)
        ready = ensure_throttle(&logins->sources, FREE_ATTEMPTS_PER_SOURCE, SOURCE_DECAY_MS);
    struct login *login = ready ? malloc(sizeof *login) : NULL;
    if (!login) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }

    *login = (struct login){
        .logins = logins,
        .request = request,
        .args = args,
        .first_server = logins->first_server,
    };
    logins->count++;

    if (prepare(login))
        check(login);
    else
        login_free(login);
}

void
logins_add_alarms(const struct logins *logins, json_t *status)
{
    if (logins->directory_error[0] &&
        settings_get(logins->agent->settings, SETTINGS_DIRECTORY, DIRECTORY_KEY))
        alarm_raise(status, ALARM_DIRECTORY_FAILED, NULL, "why", logins->directory_error);
}

int
logins_open(struct agent *agent, struct logins **ret_logins)
{
    struct logins *logins = calloc(1, sizeof *logins);
    if (!logins)
        return -ENOMEM;

    int error = rpc_verbs_add(agent->verbs, "session.login", on_login, logins);
    if (error) {
        free(logins);
        return error;
    }

    logins->agent = agent;
    logins->runner.loop = agent->loop;
    *ret_logins = logins;

    error = rpc_verbs_add(agent->verbs, "session.enroll", on_login, logins);
    if (error)
        return error;
    return factors_open(agent, &logins->factors);
}

void
logins_close(struct logins *logins)
{
    if (!logins)
        return;
    runner_stop(&logins->runner);
    factors_close(logins->factors);
    free(logins->users);
    free(logins->sources);
    free(logins);
}
