/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/credentials.h"

#include "base/file.h"
#include "base/scope.h"
#include "base/secret_file.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#define TOKEN_BYTES_MAX 4096

bool
credentials_path(const struct host *host, char to[PATH_MAX])
{
    const char *home = getenv("HOME");
    return geteuid() != 0 && home && home[0] == '/' &&
           snprintf(to, PATH_MAX, "%s/.botella/session-%s", home, host->name) < PATH_MAX;
}

/* Returns the token, to be freed, or NULL. */
static char *
read_token(const struct host *host)
{
    const char *given = getenv("BOTELLA_TOKEN");
    char path[PATH_MAX], *token;
    size_t size;
    /* An empty variable is a failed lookup, and must not fall back to root's rights. */
    if (given)
        token = strdup(given);
    else if (!credentials_path(host, path) || file_read(path, TOKEN_BYTES_MAX, &token, &size))
        return NULL;
    if (token)
        token[strcspn(secret_trim(token), "\r\n")] = '\0';
    return token;
}

int
credentials_connect(const struct host *host, struct rpc_client **ret_client)
{
    CLEANUP_FREE char *token = read_token(host);
    char path[HOST_PATH_SIZE + 32];
    struct rpc_client *client;
    int error = rpc_client_open(host_path(host->run_dir, "botellad.sock", path, sizeof path),
                                &client);
    if (error == -EACCES)
        error = rpc_client_open(host_path(host->run_dir, "users.sock", path, sizeof path), &client);
    if (error)
        return error;
    error = token ? rpc_client_set_auth(client, token) : 0;
    if (error)
        rpc_client_close(client);
    else
        *ret_client = client;
    return error;
}

bool
credentials_are_limited(const struct host *host)
{
    CLEANUP_FREE char *token = read_token(host);
    char path[HOST_PATH_SIZE + 32];
    host_path(host->run_dir, "botellad.sock", path, sizeof path);
    return token || (access(path, W_OK) && errno == EACCES);
}

static struct termios terminal;

static void
restore_terminal(int number)
{
    tcsetattr(STDIN_FILENO, TCSANOW, &terminal);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

void
credentials_ask(const char *prompt, char *to, int size)
{
    bool asks = tcgetattr(STDIN_FILENO, &terminal) == 0;
    if (asks) {
        struct termios silent = terminal;
        silent.c_lflag = (silent.c_lflag & ~(tcflag_t)ECHO) | ECHONL;
        (void)signal(SIGINT, restore_terminal);
        tcsetattr(STDIN_FILENO, TCSANOW, &silent);
        fprintf(stderr, "%s: ", prompt);
    }
    secret_read_line(stdin, to, (size_t)size);
    if (asks)
        tcsetattr(STDIN_FILENO, TCSANOW, &terminal);
}
