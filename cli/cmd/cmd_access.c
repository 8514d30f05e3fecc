/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters for logins, grants, API tokens and the audit log. */
#include "api/args.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/secret_file.h"
#include "base/table.h"
#include "cli/action.h"
#include "cli/credentials.h"
#include "cli/fields.h"
#include "cli/run.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define CA_BYTES_MAX (256u << 10)
#define CELL_SIZE 200

/* Makes a user's text fit for one cell of a table on a terminal.  Returns 'text'. */
static const char *
printable(char *text)
{
    for (unsigned char *at = (unsigned char *)text; *at; at++) {
        bool is_c1 = at[0] == 0xc2 && at[1] >= 0x80 && at[1] < 0xa0;
        if (is_c1)
            at[1] = '?';
        if (is_c1 || *at < ' ' || *at == 0x7f || *at == '|')
            *at = '?';
    }
    return text;
}

static const char *
cell(const json_t *object, const char *key, char to[CELL_SIZE])
{
    snprintf(to, CELL_SIZE, "%s", json_text(object, key));
    return printable(to);
}

static const char *
expiry_of(const json_t *object, char to[FIELDS_DATE_SIZE])
{
    long long ms = json_number(object, "expires_ms");
    return ms ? fields_date(ms, to) : "never";
}

/* --- grants and tokens ------------------------------------------------------------------------ */

static const char *
scope_of(const json_t *grant, char to[CELL_SIZE])
{
    bool is_cluster = json_says(grant, "scope", "cluster");
    snprintf(to, CELL_SIZE, "%s %s", is_cluster ? "the" : json_text(grant, "scope"),
             json_text(grant, is_cluster ? "scope" : "name"));
    return printable(to);
}

static void
show_sign_on(const json_t *grant)
{
    const char *group = json_text(grant, "group");
    bool is_unbound = json_says(grant, "sign_on", "unbound");

    if (is_unbound || json_says(grant, "sign_on", "name"))
        printf("By single sign-on, %s stands for %s until: botella directory rebind %s "
               "--subject SUB\n",
               group, is_unbound ? "no account" : "any account of that name", group);
}

static void
show_grants(const json_t *result)
{
    const json_t *grants = json_object_get(result, "grants"), *grant;
    char group[CELL_SIZE], scope[CELL_SIZE];
    size_t i;
    if (!json_array_size(grants)) {
        printf("No grants.\n");
        return;
    }
    struct table *table = table_new("GROUP|ROLE|ON");
    json_array_foreach(grants, i, grant)
        table_row(table, "%s|%s|%s", cell(grant, "group", group), json_text(grant, "role"),
                  scope_of(grant, scope));
    table_print(table);
    json_array_foreach(grants, i, grant) {
        const char *now = rpc_args_text(grant, "group_now");
        if (now)
            printf("The grant of %s on %s belongs to %s, which %s%s.\n", json_text(grant, "group"),
                   scope_of(grant, scope), json_text(grant, "sid"),
                   *now ? "is now " : "no longer has that name", now);
        show_sign_on(grant);
    }
}

static void
show_granted(const json_t *grant)
{
    char scope[CELL_SIZE];
    printf("%s has the role %s on %s.\n", json_text(grant, "group"), json_text(grant, "role"),
           scope_of(grant, scope));
    show_sign_on(grant);
}

static void
show_grant_removed(const json_t *grant)
{
    char scope[CELL_SIZE];
    printf("Removed the role %s of %s on %s.\n", json_text(grant, "role"),
           json_text(grant, "group"), scope_of(grant, scope));
}

static void
show_token(const json_t *token)
{
    printf("%s\n", json_text(token, "token"));
    fprintf(stderr, "Store this token now: it cannot be shown again.\n");
}

static void
show_tokens(const json_t *result)
{
    struct table *table = table_new("TOKEN|CLUSTER ROLE|GROUPS|CREATED|BY|EXPIRES");
    char groups[CELL_SIZE], by[CELL_SIZE], created[FIELDS_DATE_SIZE], expires[FIELDS_DATE_SIZE];
    const json_t *token;
    size_t i;
    json_array_foreach(json_object_get(result, "tokens"), i, token) {
        json_list(token, "groups", groups, sizeof groups);
        table_row(table, "%s|%s|%s|%s|%s|%s", json_text(token, "name"), json_text(token, "role"),
                  printable(groups), fields_date(json_number(token, "created_ms"), created),
                  cell(token, "created_by", by),
                  json_flag(token, "disabled") ? "disabled" : expiry_of(token, expires));
    }
    table_print(table);
}

static void
show_token_revoked(const json_t *token)
{
    char hosts[1024];

    printf("Token %s is revoked.\n", json_text(token, "name"));
    if (json_array_size(json_object_get(token, "unreachable")))
        printf("These hosts cannot be reached. Where a volume tells them of it, they admit only "
               "root until they reconnect: %s\n",
               json_list(token, "unreachable", hosts, sizeof hosts));
}

static void
show_token_enabled(const json_t *token)
{
    printf("Token %s is enabled.\n", json_text(token, "name"));
}

/* --- sessions --------------------------------------------------------------------------------- */

static void
show_session(const json_t *session)
{
    char groups[API_TEXT_MAX], date[FIELDS_DATE_SIZE];
    json_list(session, "groups", groups, sizeof groups);
    printf("User:         %s (%s)\n", json_text(session, "user"), json_text(session, "kind"));
    if (json_array_size(json_object_get(session, "groups")))
        printf("Groups:       %s\n", printable(groups));
    if (json_object_get(session, "expires_ms"))
        printf("Expires:      %s\n", expiry_of(session, date));
    printf("Cluster role: %s\n", json_text(session, "role"));
    if (json_array_size(json_object_get(session, "grants"))) {
        printf("\n");
        show_grants(session);
    }
}

static void
show_sessions(const json_t *result)
{
    struct table *table = table_new("USER|KIND|HOST|FROM|STARTED|EXPIRES");
    char user[CELL_SIZE], started[FIELDS_DATE_SIZE], expires[FIELDS_DATE_SIZE];
    const json_t *session;
    size_t i;
    json_array_foreach(json_object_get(result, "sessions"), i, session)
        table_row(table, "%s|%s|%s|%s|%s|%s", cell(session, "user", user),
                  json_text(session, "kind"), json_text(session, "host"),
                  json_text(session, "source"),
                  fields_date(json_number(session, "started_ms"), started),
                  expiry_of(session, expires));
    table_print(table);
    fields_warn_unreachable(result, "sessions");
}

static void
show_revoked(const json_t *result)
{
    printf("Sessions ended: %lld\n", json_number(result, "revoked"));
    fields_warn_unreachable(result, "sessions");
}

/* Returns NULL if it is not valid UTF-8. */
static json_t *
read_password(void)
{
    char line[API_TEXT_MAX + 2];
    credentials_ask("Password", line, sizeof line);
    json_t *password = json_string(line);
    explicit_bzero(line, sizeof line);
    return password;
}

/* '*ret_stores' tells whether this user's session is kept in 'path'. */
static int
find_session(struct command *command, char path[PATH_MAX], bool *ret_stores)
{
    struct host host;
    int code = command_host(command, &host);
    if (code)
        return code;
    *ret_stores = credentials_path(&host, path);
    host_clear(&host);
    return 0;
}

static int
store_session(char *path, const char *token)
{
    char *slash = strrchr(path, '/');
    *slash = '\0';
    int error = file_make_folder(path, 0700);
    *slash = '/';
    return error ? error : file_replace(path, token, strlen(token), 0600);
}

static void
show_session_token(const json_t *session)
{
    printf("%s\n", json_text(session, "token"));
    fprintf(stderr, "To use this session, put the token into $BOTELLA_TOKEN.\n");
}

/* Two rows make a line of half blocks, black on white with a margin. */
static void
print_qr(const json_t *rows)
{
    static const char *const blocks[] = { " ", "\u2584", "\u2580", "\u2588" };
    size_t width = json_array_size(rows);
    for (size_t y = 0; y < width + 4; y += 2) {
        const json_t *pair[] = { json_array_get(rows, y - 2), json_array_get(rows, y - 1) };
        fprintf(stderr, "\033[30;107m  ");
        for (size_t x = 0; x < width; x++) {
            unsigned bits = 0;
            for (size_t i = 0; i < 2; i++)
                bits = 2 * bits +
                       (x < json_string_length(pair[i]) && json_string_value(pair[i])[x] == '1');
            fprintf(stderr, "%s", blocks[bits]);
        }
        fprintf(stderr, "  \033[0m\n");
    }
}

/* Asks for an invitation if botellad does. */
static int
get_offer(struct command *command, const json_t *args, json_t **ret_offer)
{
    char line[200];
    json_auto_t *login = json_deep_copy(args);
    json_object_del(login, "seconds");

    command->expected_errors[0] = API_OTP_UNSET;
    int code = command_call(command, "session.enroll", json_copy(login), ret_offer);
    command->expected_errors[0] = 0;
    if (code != API_OTP_UNSET)
        return code;

    credentials_ask("Invitation from an administrator", line, sizeof line);
    json_object_set_new(login, "invitation", rpc_json_text(line));
    return command_call(command, "session.enroll", json_copy(login), ret_offer);
}

static int
enroll(struct command *command, const json_t *args)
{
    json_auto_t *offer = NULL;
    int code = get_offer(command, args, &offer);
    if (code)
        return code;
    if (isatty(STDERR_FILENO))
        print_qr(json_object_get(offer, "qr"));
    fprintf(stderr, "Add this key to your authenticator app: %s\n", json_text(offer, "secret"));
    return 0;
}

/* Asks for a one-time code if botellad does. */
static int
log_in(struct command *command, json_t *args, json_t **ret_session)
{
    char line[100];
    command->expected_errors[0] = API_OTP_NEEDED;
    command->expected_errors[1] = isatty(STDIN_FILENO) ? API_OTP_UNSET : 0;
    int code = command_has(command, "enroll") ? API_OTP_UNSET
                                              : run_call(command, json_copy(args), ret_session);
    command->expected_errors[0] = command->expected_errors[1] = 0;
    if (code >= 0 || (code == API_OTP_UNSET && (code = enroll(command, args))))
        return code;
    credentials_ask("One-time code", line, sizeof line);
    if (!*line)
        return command_fail(command, API_OTP_NEEDED, "this login needs a one-time code");
    json_object_set_new(args, "otp", rpc_json_text(line));
    code = run_call(command, json_copy(args), ret_session);
    const json_t *codes = code ? NULL : json_object_get(*ret_session, "recovery_codes");
    for (size_t i = 0; !command->json && i < json_array_size(codes); i++)
        fprintf(stderr, "%s    %s\n",
                i ? "" : "Keep these recovery codes. Each replaces a one-time code once:\n",
                json_string_value(json_array_get(codes, i)));
    return code;
}

static int
cmd_login(struct command *command)
{
    char path[PATH_MAX];
    json_t *args, *session;
    bool stores;
    int code = find_session(command, path, &stores);
    if (!code)
        code = run_args(command, &args);
    if (code)
        return code;
    if (json_object_set_new(args, "password", read_password())) {
        json_decref(args);
        return command_fail(command, -EINVAL, "the password is not valid UTF-8");
    }
    code = log_in(command, args, &session);
    json_decref(args);
    if (code)
        return code;
    int error = stores ? store_session(path, json_str(session, "token")) : 0;
    if (!error)
        return run_report_with(command, session, stores ? show_session : show_session_token);
    json_decref(session);
    return command_fail(command, error, "cannot store the session in %s: %s", path,
                        bot_strerror(error));
}

/* The stored session is removed in any case: an expired one would fail every command. */
static int
cmd_logout(struct command *command)
{
    char path[PATH_MAX];
    json_t *result;
    bool stores;
    int code = find_session(command, path, &stores);
    if (code)
        return code;
    code = run_request(command, &result);
    if (stores && !getenv("BOTELLA_TOKEN") && unlink(path) == 0 && code)
        fprintf(stderr, "botella: the stored session has been removed\n");
    return code ? code : run_report_with(command, result, NULL);
}

/* --- the directory ---------------------------------------------------------------------------- */

static void
show_directory(const json_t *directory)
{
    char servers[1200];
    if (!json_is_true(json_object_get(directory, "configured"))) {
        printf("No directory is configured.\n");
        return;
    }
    printf("Domain:  %s\n", json_text(directory, "domain"));
    printf("Servers: %s\n", json_list(directory, "servers", servers, sizeof servers));
    printf("CA:      %s\n", json_is_true(json_object_get(directory, "has_ca"))
                                ? "stored in the cluster settings"
                                : "those that the system trusts");
}

/* Also for "sso set". */
static int
cmd_directory_set(struct command *command)
{
    const char *path = command_option(command, "ca");
    CLEANUP_FREE char *text = NULL;
    json_t *args, *result;
    size_t size = 0;
    int error = path ? file_read(path, CA_BYTES_MAX, &text, &size) : 0;
    if (error)
        return command_fail(command, error, "cannot read %s: %s", path, bot_strerror(error));
    const char *secret_path = command_option(command, "secret-file");
    CLEANUP_SECRET struct secret_file secret = { 0 };
    char why[PATH_MAX + 200];
    if (secret_path &&
        (error = secret_file_read(&(struct secret_kind){ "secret file", .may_be_pipe = true },
                                  secret_path, &secret, why, sizeof why)))
        return command_fail(command, error, "%s", why);
    if (secret_path && !*secret_trim(secret.text))
        return command_fail(command, BOT_ECONFIG,
                            "%s is empty; for a public client, leave out --secret-file",
                            secret_path);
    int code = run_args(command, &args);
    if (code)
        return code;
    if (secret_path)
        json_object_set_new(args, "secret", rpc_json_text(secret_trim(secret.text)));
    if (path)
        json_object_set_new(args, "ca_pem", json_array());
    for (size_t i = 0; i < size; i++) /* PEM itself is ASCII */
        if (!text[i] || (unsigned char)text[i] > '~')
            text[i] = '\n';
    for (size_t at = 0; at < size; at += API_TEXT_MAX)
        json_array_append_new(json_object_get(args, "ca_pem"),
                              json_stringn(text + at, MIN_OF(size - at, (size_t)API_TEXT_MAX)));
    code = run_call(command, args, &result);
    return code ? code : run_report(command, result);
}

/* --- the audit log ---------------------------------------------------------------------------- */

static void
show_audit(const json_t *result)
{
    struct table *table = table_new("TIME|USER|HOST|OUTCOME|ACTION|");
    char date[FIELDS_DATE_SIZE], actor[CELL_SIZE], action[ACTION_SIZE], why[CELL_SIZE];
    const json_t *record;
    size_t i;
    json_array_foreach(json_object_get(result, "records"), i, record) {
        const json_t *error = json_object_get(record, "error");
        bool explains = error && !json_says(record, "outcome", "denied");
        table_row(table, "%s|%s|%s|%s|%s|%s", fields_date(json_number(record, "time_ms"), date),
                  cell(record, "actor", actor), json_text(record, "host"),
                  json_text(record, "outcome"), printable(action_of_audit(record, action)),
                  explains ? cell(error, "message", why) : "");
    }
    table_print(table);
    fields_warn_unreachable(result, "records");
}

const struct verb_code access_codes[] = {
    { NULL, "login", cmd_login },
    { NULL, "logout", cmd_logout },
    { NULL, "whoami", NULL, show_session },
    { "session", "ls", NULL, show_sessions },
    { "session", "revoke", NULL, show_revoked },
    { "grant", "add", NULL, show_granted },
    { "grant", "ls", NULL, show_grants },
    { "grant", "rm", NULL, show_grant_removed },
    { "token", "create", NULL, show_token },
    { "token", "ls", NULL, show_tokens },
    { "token", "revoke", NULL, show_token_revoked },
    { "token", "enable", NULL, show_token_enabled },
    { "directory", "set", cmd_directory_set, show_directory },
    { "directory", "show", NULL, show_directory },
    { "directory", "rm", NULL, show_directory },
    { "sso", "set", cmd_directory_set },
    { NULL, "audit", NULL, show_audit },
    { 0 },
};
