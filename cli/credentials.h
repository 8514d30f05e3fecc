/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The token that the command sends to botellad: $BOTELLA_TOKEN, else the session that `botella
 * login` has stored.  Root has no stored session, so a login never affects root's scripts. */
#ifndef BOTELLA_CLI_CREDENTIALS_H
#define BOTELLA_CLI_CREDENTIALS_H

#include "cluster/host.h"

#include <limits.h>

/* Returns the token, to be freed, or NULL. */
char *credentials_token(const struct host *host);
/* Writes the path of the stored session: ~/.botella/session-HOST.  False: this user has none. */
bool credentials_path(const struct host *host, char to[PATH_MAX]);

#endif
