/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The settings of botella-web, from web.conf(5). */
#ifndef BOTELLA_WEB_CONFIG_H
#define BOTELLA_WEB_CONFIG_H

#include "base/conf.h"

#include <limits.h>
#include <sys/socket.h>

#define CONFIG_CONNECTIONS_MAX 768

struct config {
    struct sockaddr_storage listen;
    socklen_t listen_size;
    char certificate[PATH_MAX], key[PATH_MAX]; /* "": use a self-signed one */
    char console[PATH_MAX], state_dir[PATH_MAX], socket[PATH_MAX];
    char origin[256]; /* accepted besides our own; may be "" */
    char user[64];
    uint64_t request_timeout_ms, connections_per_address;
};

/* Fills '*config' from 'conf', which is NULL if there is no file.  'root' is put before the default
 * paths.  Returns 0, or BOT_ECONFIG with '*why'. */
int config_load(const struct conf *conf, const char *root, struct config *config,
                struct conf_error *why) BOT_CHECK_RESULT;

#endif
