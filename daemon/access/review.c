/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Asks PAM and then the directory about the accounts in use (accounts.c): every minute, and for
 * directory.check.
 * A server may lag behind the others, so what one does not find is asked of the next.
 */
#include "daemon/access/private.h"

#include "access/login/login.h"
#include "backup/target/target.h"
#include "base/clock.h"
#include "base/credentials.h"
#include "base/mirror.h"
#include "base/runner.h"
#include "base/table.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define PERIOD_MS 60000
#define SERVER_MS 45000
#define WAITERS_MAX 8
#define CREDENTIALS_NAME "directory.credentials"
#define SID_OF_USERS "S-1-5-32-545" /* a built-in group */

struct account_review {
    struct agent *agent;
    struct runner runner;
    uint64_t due_ms;
    struct rpc_request *waiters[WAITERS_MAX];
    unsigned waiter_count;
    char problem[600]; /* of the last round; "": none */
    json_t *login;     /* the version of the credentials that were tried last */
    char refusal[400]; /* of those; "": none */

    /* The round in progress, if there are 'queries'. */
    json_t *queries, *answers, *directory;
    json_t *pending; /* the queries that the present server has yet to answer */
    size_t next_server;
    unsigned served; /* waiters that came before it began */
    json_int_t asked_ms;
    char why[600];
};

static void
clear_round(struct account_review *review)
{
    json_decref(review->queries);
    json_decref(review->answers);
    json_decref(review->directory);
    json_decref(review->pending);
    review->queries = review->answers = review->directory = review->pending = NULL;
}

/* Returns the reason if some query has no usable answer, else NULL. */
static const char *
find_problem(const struct account_review *review)
{
    const char *key;
    json_t *value;
    json_object_foreach(review->queries, key, value) {
        const json_t *answer = json_object_get(review->answers, key);
        if (!answer)
            return review->why;
        if (rpc_args_text(answer, "problem"))
            return json_text(answer, "problem");
    }
    return NULL;
}

static void
finish(struct account_review *review)
{
    struct agent *agent = review->agent;
    struct accounts_outcome outcome = { 0 };
    int error = accounts_apply(agent, review->answers, review->asked_ms, &outcome);

    const char *problem = error ? settings_strerror(error) : find_problem(review);
    text_copy(review->problem, problem ? problem : "");
    if (outcome.unchecked[0])
        snprintf(review->problem, sizeof review->problem,
                 "revoke or recreate the tokens whose creators cannot be checked: %s%s%.320s",
                 outcome.unchecked, problem ? "; " : "", problem ? problem : "");

    json_auto_t *result = json_pack("{s:s, s:i, s:i, s:i}", "host", agent->host.name, "looked_up",
                                    (int)json_object_size(review->answers), "sessions_ended",
                                    (int)outcome.sessions, "tokens_revoked", (int)outcome.tokens);
    for (; review->served; review->served--) {
        struct rpc_request *request = review->waiters[0];
        review->waiter_count--;
        for (unsigned i = 0; i < review->waiter_count; i++)
            review->waiters[i] = review->waiters[i + 1];
        if (review->problem[0])
            rpc_request_error(request, -EIO, "cannot check the accounts: %s", review->problem);
        else
            rpc_request_result(request, json_copy(result));
    }

    clear_round(review);
}

static json_t *
server_at(const struct account_review *review, size_t index)
{
    return json_array_get(json_object_get(review->directory, "servers"), index);
}

/* Repeating a wrong password would lock the service account. */
static bool
is_still_refused(struct account_review *review, const char *path, const char *domain)
{
    struct stat st;
    (void)mirror_stat(path, &st);
    json_t *login = json_pack("[s, I, I, I]", domain, (json_int_t)st.st_ino,
                              (json_int_t)st.st_mtim.tv_sec, (json_int_t)st.st_mtim.tv_nsec);

    if (review->served || !json_equal(login, review->login))
        review->refusal[0] = '\0';
    json_decref(review->login);
    review->login = login;
    return review->refusal[0];
}

/* Returns the arguments for botella-login, or NULL with review->why. */
static json_t *
lookup_args(struct account_review *review)
{
    const char *domain = json_str(review->directory, "domain");
    char path[HOST_PATH_SIZE + 32];
    struct credentials login;
    struct target_error why;

    host_path(review->agent->host.conf_dir, CREDENTIALS_NAME, path, sizeof path);
    if (is_still_refused(review, path, domain)) {
        snprintf(review->why, sizeof review->why,
                 "%s; to try again, correct " CREDENTIALS_NAME " or run: botella directory check",
                 review->refusal);
        return NULL;
    }
    if (credentials_read_mirrored(path, &login, why.text, sizeof why.text)) {
        snprintf(review->why, sizeof review->why, "it needs a service account: %.500s", why.text);
        return NULL;
    }

    json_t *user = strpbrk(login.user, "@\\=") ? json_string(login.user)
                                               : json_sprintf("%s@%s", login.user, domain);
    json_t *args = json_pack("{s:o, s:s, s:O, s:s, s:O*, s:O}", "user", user, "password",
                             login.password, "server", server_at(review, review->next_server - 1),
                             "domain", domain, "ca", json_object_get(review->directory, "ca"),
                             "queries", review->pending);
    explicit_bzero(&login, sizeof login);

    if (!args)
        snprintf(review->why, sizeof review->why, "%.500s is not UTF-8", path);
    return args;
}

static void on_answer(void *arg, const struct rpc_answer *answer);

static void
ask(struct account_review *review)
{
    json_auto_t *args = lookup_args(review);
    const struct run_config config = {
        .arg = review,
        .done = on_answer,
        .idle_ms = SERVER_MS,
        .process = { HELPER_LOGIN, "ldap", args, .quiet = true },
    };
    if (args)
        (void)run_start(&review->runner, &config);
    else
        finish(review);
}

static bool
is_for_pam(const char *query)
{
    return strncmp(query, LOGIN_PAM_QUERY, strlen(LOGIN_PAM_QUERY)) == 0;
}

static void
ask_next_server(struct account_review *review)
{
    const char *key;
    json_t *value;

    json_object_clear(review->pending);
    json_object_foreach(review->queries, key, value)
        if (!is_for_pam(key) && !json_object_get(json_object_get(review->answers, key), "sid"))
            json_object_set(review->pending, key, value);

    if (!json_object_size(review->pending)) {
        finish(review);
        return;
    }

    const json_t *server = server_at(review, review->next_server);
    review->next_server++;
    if (server)
        ask(review);
    else
        finish(review);
}

static void
on_answer(void *arg, const struct rpc_answer *answer)
{
    struct account_review *review = arg;
    size_t before = json_object_size(review->pending);
    const char *key;
    json_t *value;

    if (review->runner.stopped)
        return;

    json_object_foreach(json_object_get(answer->result, "answers"), key, value)
        if (json_object_del(review->pending, key) == 0)
            json_object_set(review->answers, key, value);
    if (answer->error)
        snprintf(review->why, sizeof review->why, "%s", answer->message);
    if (answer->error == BOT_EAUTH) {
        text_copy(review->refusal, answer->message);
        finish(review);
        return;
    }

    /* A server that has answered only some queries is asked for the rest. */
    if (json_object_size(review->pending) && json_object_size(review->pending) < before)
        ask(review);
    else
        ask_next_server(review);
}

static void
on_pam_answer(void *arg, const struct rpc_answer *answer)
{
    struct account_review *review = arg;
    if (review->runner.stopped)
        return;

    json_object_update(review->answers, json_object_get(answer->result, "answers"));
    if (answer->error)
        snprintf(review->why, sizeof review->why, "PAM: %s", answer->message);
    ask_next_server(review);
}

static void
ask_pam(struct account_review *review)
{
    const char *key;
    json_t *value;

    json_object_foreach(review->queries, key, value)
        if (is_for_pam(key))
            json_object_set(review->pending, key, value);
    if (!json_object_size(review->pending)) {
        ask_next_server(review);
        return;
    }

    json_auto_t *args = json_pack("{s:O, s:o*}", "queries", review->pending, "folder",
                                  logins_pam_folder(review->agent));
    const struct run_config config = {
        .arg = review,
        .done = on_pam_answer,
        .idle_ms = SERVER_MS,
        .process = { HELPER_LOGIN, "accounts", args, .quiet = true },
    };
    (void)run_start(&review->runner, &config);
}

void
account_review_tick(struct account_review *review)
{
    struct agent *agent = review->agent;
    if (review->queries || (clock_now_ms() < review->due_ms && !review->waiter_count))
        return;

    review->due_ms = clock_now_ms() + PERIOD_MS;
    review->asked_ms = identity_now_ms();
    review->served = review->waiter_count;
    review->directory =
        json_incref(settings_get(agent->settings, SETTINGS_DIRECTORY, DIRECTORY_KEY));
    review->queries = accounts_queries(agent);
    if (review->served && review->directory) /* so that the command always tries the login */
        json_object_set(review->queries, SID_OF_USERS, json_false());

    review->answers = json_object();
    review->pending = json_object();
    review->next_server = 0;
    text_copy(review->why, "no server has answered");

    ask_pam(review);
}

void
account_review_soon(struct account_review *review)
{
    review->due_ms = 0;
}

static void
on_check(struct rpc_request *request, json_t *args, void *data)
{
    struct account_review *review = data;
    (void)args;
    if (review->waiter_count == WAITERS_MAX) {
        rpc_request_error(request, -EBUSY, "%d checks are waiting; try again", WAITERS_MAX);
        return;
    }

    review->waiters[review->waiter_count++] = request;
    account_review_tick(review);
}

void
account_review_add_alarms(const struct account_review *review, json_t *status)
{
    if (review->problem[0])
        alarm_raise(status, ALARM_ACCOUNTS_UNCHECKED, NULL, "why", review->problem);
}

int
account_review_open(struct agent *agent, struct account_review **ret_review)
{
    struct account_review *review = malloc(sizeof *review);
    if (!review)
        return -ENOMEM;

    int error = rpc_verbs_add(agent->verbs, "directory.check", on_check, review);
    if (error) {
        free(review);
        return error;
    }

    *review = (struct account_review){ .agent = agent, .runner = { .loop = agent->loop } };
    *ret_review = review;
    return 0;
}

void
account_review_close(struct account_review *review)
{
    if (!review)
        return;

    runner_stop(&review->runner);
    for (unsigned i = 0; i < review->waiter_count; i++)
        rpc_request_error(review->waiters[i], -ECANCELED, "botellad is stopping");
    clear_round(review);
    json_decref(review->login);
    free(review);
}
