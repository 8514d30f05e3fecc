/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "access/login/login.h"

#include "base/rpc.h"
#include "base/rpc_message.h"
#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#define CHANNEL_FD 3
#define LIFETIME_S 60 /* botellad gives up earlier; this is for when it has died */

static int
check(const struct rpc_message *call, json_t *result, char why[LOGIN_WHY_SIZE])
{
    const char *password = rpc_args_text(call->body, "password");
    if (strcmp(call->name, "accounts") == 0)
        return json_object_set_new(result, "answers", login_pam_accounts(call->body)) ? -ENOMEM : 0;
    /* An LDAP bind with an empty password is anonymous, and may succeed. */
    if (!rpc_args_text(call->body, "user") || !password || !password[0]) {
        snprintf(why, LOGIN_WHY_SIZE, "the user name or password is empty");
        return BOT_EAUTH;
    }
    return strcmp(call->name, "ldap") == 0 ? login_ldap(call->body, result, why)
                                           : login_pam(call->body, result, why);
}

static int
answer(const struct rpc_message *call)
{
    char why[LOGIN_WHY_SIZE] = "out of memory";
    CLEANUP_FREE char *line = NULL;
    size_t size;
    json_t *result = json_pack("{s:[]}", "groups");
    int error = result ? check(call, result, why) : -ENOMEM;
    json_t *body = error ? rpc_error_body(error, why) : json_incref(result);
    json_decref(result);
    if (rpc_message_line(error ? RPC_ERROR : RPC_RESULT, call->id, NULL, body, &line, &size))
        return 1;
    return dprintf(CHANNEL_FD, "%s", line) < 0;
}

int
main(int argc, char **argv)
{
    CLEANUP_FREE char *line = NULL;
    struct rpc_message call;
    const char *why;
    size_t capacity = 0;
    (void)argv;
    FILE *channel = argc == 1 ? fdopen(CHANNEL_FD, "r") : NULL;
    if (!channel) {
        fprintf(stderr, "botella-login is run by botellad; to log in, use: botella login\n");
        return 2;
    }
    (void)prctl(PR_SET_DUMPABLE, 0); /* no password in a core file */
    (void)fcntl(CHANNEL_FD, F_SETFD, FD_CLOEXEC);
    signal(SIGPIPE, SIG_IGN);
    alarm(LIFETIME_S);
    ssize_t length = getline(&line, &capacity, channel);
    int code = 1;
    if (length > 0 && rpc_message_parse(line, (size_t)length - 1, &call, &why) == 0) {
        if (call.kind == RPC_CALL)
            code = answer(&call);
        rpc_message_clear(&call);
    }
    fclose(channel);
    return code;
}
