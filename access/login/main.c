/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "access/login/login.h"

#include "base/op_serve.h"

#include <errno.h>
#include <string.h>
#include <sys/prctl.h>

static int
check(struct op *op, const char *call)
{
    _Static_assert(LOGIN_WHY_SIZE <= OP_WHY_SIZE, "the reason must fit");
    if (call && strcmp(call, "oidc.discover") == 0)
        return login_oidc_discover(op);
    if (!call || json_object_set_new(op->result, "groups", json_array()))
        return -EINVAL;
    const char *password = rpc_args_text(op->args, "password");
    if (strcmp(call, "oidc.redeem") == 0)
        return login_oidc_redeem(op);
    if (strcmp(call, "accounts") == 0)
        return json_object_set_new(op->result, "answers", login_pam_accounts(op->args)) ? -ENOMEM
                                                                                        : 0;
    /* An LDAP bind with an empty password is anonymous, and may succeed. */
    if (!rpc_args_text(op->args, "user") || !password || !password[0])
        return op_fail(op, BOT_EAUTH, "the user name or password is empty");
    return strcmp(call, "ldap") == 0 ? login_ldap(op->args, op->result, op->why)
                                     : login_pam(op->args, op->result, op->why);
}

int
main(void)
{
    static struct op op;
    (void)prctl(PR_SET_DUMPABLE, 0); /* no password in a core file */
    return op_serve(&op, check, OP_KILLED);
}
