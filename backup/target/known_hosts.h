/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Looks a server up in the text of a known_hosts file, as described in sshd(8).  No I/O. */
#ifndef BOTELLA_BACKUP_TARGET_KNOWN_HOSTS_H
#define BOTELLA_BACKUP_TARGET_KNOWN_HOSTS_H

#include <libssh2.h>

/* In ascending order of precedence. */
enum known_host { KNOWN_HOST_ABSENT, KNOWN_HOST_OTHER_KEY, KNOWN_HOST_MATCH, KNOWN_HOST_REVOKED };

struct known_host_query {
    const char *host;
    unsigned port;
    const char *type; /* only entries of this key type count */
    const char *key;
    size_t key_size; /* not 0 */
};

/* Lines that are not understood are skipped.  'session' need not be connected. */
enum known_host known_hosts_find(LIBSSH2_SESSION *session, const char *text,
                                 const struct known_host_query *query);

#endif
