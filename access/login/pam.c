/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Local accounts: the PAM service "botella", and groups from NSS. */
#include "access/login/login.h"

#include "base/rpc.h"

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
