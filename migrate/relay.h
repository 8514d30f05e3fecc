/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella-relay encrypts the memory of one migration, so that QEMU's thread does not have to:
 *
 *      QEMU --Unix socket--> relay --TCP with TLS (secret.h)--> relay --Unix socket--> QEMU
 *
 * It speaks the same TLS as QEMU does in releases up to 0.5.0, so either end may be such a QEMU.
 * It outlives a botellad that restarts, and exits when its QEMU or the other host has hung up.
 */
#ifndef BOTELLA_MIGRATE_RELAY_H
#define BOTELLA_MIGRATE_RELAY_H

#include "base/process.h"
#include "migrate/secret.h"

/* The descriptors of the program.  Its only argument is one of the two roles. */
enum { RELAY_FD_QEMU = PROCESS_FD_FIRST, RELAY_FD_NETWORK, RELAY_FD_SECRET };
#define RELAY_SENDS "send"       /* RELAY_FD_NETWORK is connected */
#define RELAY_RECEIVES "receive" /* it is listening */

struct relay {
    struct process process;
    int output; /* a file with what it has printed; -1: it was not started */
};

#define RELAY_NONE ((struct relay){ .process = PROCESS_NONE, .output = -1 })

/* Starts 'program' (NULL: the installed one) in 'role', with a copy of the socket 'network'.
 * Returns the socket for QEMU, or a negative errno. */
int relay_start(struct relay *relay, const char *program, const char *role, int network,
                const char secret[MIGRATION_SECRET_SIZE]) BOT_CHECK_RESULT;
/* Writes why it has failed, or "" if it has not.  Returns 'to'. */
const char *relay_failure(const struct relay *relay, char *to, size_t size);
/* These make it RELAY_NONE.  The first kills the process, and the second lets it go on. */
void relay_stop(struct relay *relay);
void relay_forget(struct relay *relay);

#endif
