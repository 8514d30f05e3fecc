/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The secret of one migration.  QEMUs send a guest's memory over a connection of their own, which is TLS with a pre-shared key:
 *
 *      D makes the secret -> its QEMU: TLS key,       server        the answer to migrate.prepare has it, over the hosts' TLS channel
 *                         -> S -> its QEMU: TLS key,       client
 *
 * So who connects to D's QEMU without having been told by D is turned away in the handshake, what is sent can be read by nobody in
 * between, and no QEMU ever sees a key of its host.  (Certificates would have to be readable by QEMU's user.)
 */
#ifndef BOTELLA_MIGRATE_SECRET_H
#define BOTELLA_MIGRATE_SECRET_H

#include "hypervisor/monitor/guest_transfer.h"

#define MIGRATION_SECRET_SIZE (GUEST_TRANSFER_KEY_MAX + 1)      /* 32 random bytes as text */

/* Makes a new one.  Returns 0 or a negative errno. */
int migration_secret_new(char to[MIGRATION_SECRET_SIZE]) BOT_CHECK_RESULT;

#endif
