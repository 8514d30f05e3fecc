/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/credentials.h"

#include "base/file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TOKEN_BYTES_MAX 4096

bool
credentials_path(const struct host *host, char to[PATH_MAX])
{
    const char *home = getenv("HOME");
    return geteuid() != 0 && home && home[0] == '/' &&
           snprintf(to, PATH_MAX, "%s/.botella/session-%s", home, host->name) < PATH_MAX;
}

char *
credentials_token(const struct host *host)
{
    const char *given = getenv("BOTELLA_TOKEN");
    char path[PATH_MAX], *token;
    size_t size;
    /* An empty variable is a failed lookup, and must not fall back to root's rights. */
    if (given)
        return strdup(given);
    if (!credentials_path(host, path) || file_read(path, TOKEN_BYTES_MAX, &token, &size))
        return NULL;
    token[strcspn(token, "\r\n")] = '\0';
    return token;
}
