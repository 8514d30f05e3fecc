/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An SSH connection through libssh2: the server's host key is verified, then the user logs in. */
#ifndef BOTELLA_BACKUP_TARGET_SSH_H
#define BOTELLA_BACKUP_TARGET_SSH_H

#include "backup/target/driver.h"

#include <libssh2.h>

struct ssh {
    struct driver_config *config;
    LIBSSH2_SESSION *session;
    int fd;
};

/* Needs ssh_end() also after an error. */
int ssh_begin(struct ssh *ssh, struct driver_config *config) BOT_CHECK_RESULT;
void ssh_end(struct ssh *ssh);
/* Returns the session's last error as -ENOTCONN or -ETIMEDOUT.  Further calls fail at once. */
int ssh_lost(const struct ssh *ssh);

#endif
