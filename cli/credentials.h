/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The token that the command sends to botellad: $BOTELLA_TOKEN, else the session that `botella
 * login` has stored.  Root has no stored session, so a login never affects root's scripts. */
#ifndef BOTELLA_CLI_CREDENTIALS_H
#define BOTELLA_CLI_CREDENTIALS_H

#include "base/rpc.h"
#include "cluster/host.h"

#include <limits.h>

/* Connects to the socket of botellad that is open to this user, and has the token sent with each
 * call.  Returns as rpc_client_open(). */
int credentials_connect(const struct host *host, struct rpc_client **ret_client) BOT_CHECK_RESULT;
/* Whether the command acts with limited rights, and so must do everything through botellad. */
bool credentials_are_limited(const struct host *host);
/* Writes the path of the stored session: ~/.botella/session-HOST.  False: this user has none. */
bool credentials_path(const struct host *host, char to[PATH_MAX]);
/* Reads a secret: one line of standard input, "" at its end.  A terminal gets a prompt, and no
 * echo. */
void credentials_ask(const char *prompt, char *to, int size);

#endif
