/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Local accounts: the PAM service "botella", and groups from NSS. */
#include "access/login/login.h"

#include "base/rpc.h"
#include "base/text.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <security/pam_appl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Answers the first hidden prompt with the password.  Any other question fails the login. */
static int
converse(int count, const struct pam_message **messages, struct pam_response **ret_responses,
         void *data)
{
    const char **password = data;
    struct pam_response *responses = calloc((size_t)count, sizeof *responses);
    bool failed = !responses;
    for (int i = 0; !failed && i < count; i++) {
        int style = messages[i]->msg_style;
        if (style == PAM_PROMPT_ECHO_OFF && *password) {
            responses[i].resp = strdup(*password);
            *password = NULL;
        } else {
            failed = style != PAM_ERROR_MSG && style != PAM_TEXT_INFO;
        }
    }
    if (!failed) {
        *ret_responses = responses;
        return PAM_SUCCESS;
    }
    for (int i = 0; responses && i < count; i++)
        free(responses[i].resp);
    free(responses);
    return PAM_CONV_ERR;
}

static void
describe(const char *name, json_t *result)
{
    static gid_t gids[LOGIN_GROUPS_MAX];
    int count = LOGIN_GROUPS_MAX;
    const struct passwd *user = getpwnam(name);
    json_object_set_new(result, "user", json_string(user ? user->pw_name : name));
    if (!user)
        return;
    json_object_set_new(result, "root", json_boolean(user->pw_uid == 0));
    if (getgrouplist(name, user->pw_gid, gids, &count) < 0)
        count = LOGIN_GROUPS_MAX;
    for (int i = 0; i < count; i++) {
        const struct group *group = getgrgid(gids[i]);
        if (group)
            json_array_append_new(json_object_get(result, "groups"), json_string(group->gr_name));
    }
}

int
login_pam(const json_t *args, json_t *result, char why[LOGIN_WHY_SIZE])
{
    const char *password = rpc_args_text(args, "password");
    const struct pam_conv conversation = { converse, (void *)&password };
    const void *name = NULL;
    pam_handle_t *pam;
    int status = pam_start_confdir("botella", rpc_args_text(args, "user"), &conversation,
                                   rpc_args_text(args, "folder"), &pam);
    if (status != PAM_SUCCESS) {
        snprintf(why, LOGIN_WHY_SIZE, "PAM cannot be started: %s", pam_strerror(NULL, status));
        return -EIO;
    }
    status = pam_authenticate(pam, PAM_SILENT | PAM_DISALLOW_NULL_AUTHTOK);
    if (status == PAM_SUCCESS)
        status = pam_acct_mgmt(pam, PAM_SILENT | PAM_DISALLOW_NULL_AUTHTOK);
    if (status == PAM_SUCCESS)
        status = pam_get_item(pam, PAM_USER, &name);
    if (status == PAM_SUCCESS && name)
        describe(name, result);
    else
        snprintf(why, LOGIN_WHY_SIZE, "PAM: %s", pam_strerror(pam, status));
    pam_end(pam, status);
    return status == PAM_SUCCESS && name ? 0 : BOT_EAUTH;
}

/* While SSSD is down its users are unknown, and stacks deny those with various codes.  So a denial
 * closes only an account that NSS knows. */
static json_t *
judge_account(const char *name, bool exists, int status)
{
    if (status == PAM_SUCCESS || status == PAM_NEW_AUTHTOK_REQD || status == PAM_AUTHTOK_EXPIRED)
        return json_object();
    if (status == PAM_ACCT_EXPIRED || (status == PAM_PERM_DENIED && exists))
        return json_pack("{s:s}", "closed", status == PAM_ACCT_EXPIRED ? "expired" : "disabled");
    if (status == PAM_USER_UNKNOWN ||
        (!exists && (status == PAM_AUTH_ERR || status == PAM_PERM_DENIED)))
        return json_pack("{s:b, s:o}", "unknown", true, "problem",
                         json_sprintf("PAM does not know user %s", name));
    return json_pack("{s:o}", "problem",
                     json_sprintf("PAM, user %s: %s", name, pam_strerror(NULL, status)));
}

static json_t *
check_account(const char *given, const char *folder)
{
    const char *password = NULL;
    const struct pam_conv conversation = { converse, (void *)&password };
    pam_handle_t *pam;
    uint64_t uid;
    bool is_number = strncmp(given, "uid-", 4) == 0 && !text_u64(given + 4, &uid);
    const struct passwd *user = is_number ? getpwuid((uid_t)uid) : getpwnam(given);
    int status = pam_start_confdir("botella", user ? user->pw_name : given, &conversation, folder,
                                   &pam);
    if (status == PAM_SUCCESS) {
        status = pam_acct_mgmt(pam, PAM_SILENT);
        pam_end(pam, status);
    }
    return judge_account(given, user != NULL, status);
}

json_t *
login_pam_accounts(const json_t *args)
{
    const size_t prefix = strlen(LOGIN_PAM_QUERY);
    json_t *answers = json_object(), *value;
    const char *query;
    json_object_foreach(json_object_get(args, "queries"), query, value)
        if (strncmp(query, LOGIN_PAM_QUERY, prefix) == 0)
            json_object_set_new(answers, query,
                                check_account(query + prefix, rpc_args_text(args, "folder")));
    return answers;
}
