/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The secret of one migration.  A guest's memory has a connection of its own (relay.h), which is TLS with a pre-shared key:
 *
 *      D makes the secret -> its relay: TLS key,       server        the answer to migrate.prepare has it, over the hosts' TLS channel
 *                         -> S -> its relay: TLS key,       client
 *
 * So who connects to D without having been told by D is turned away in the handshake, and what is sent can be read by nobody in between.
 */
#ifndef BOTELLA_MIGRATE_SECRET_H
#define BOTELLA_MIGRATE_SECRET_H

#include "base/err.h"

#include <stdbool.h>

#define MIGRATION_SECRET_SIZE 65        /* 32 random bytes as text */
#define MIGRATION_SECRET_USER "botella"

/* Makes a new one.  Returns 0 or a negative errno. */
int migration_secret_new(char to[MIGRATION_SECRET_SIZE]) BOT_CHECK_RESULT;

/* The GnuTLS priority string of this host, and of one whose CPU has AES instructions or has none. */
const char *migration_secret_priority(void);
const char *migration_secret_priority_for(bool aes);

#endif
