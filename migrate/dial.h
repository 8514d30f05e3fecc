/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The TCP connection that carries a guest's memory.  botellad opens it and passes it to QEMU:
 * QEMU's own connect cannot be cancelled, and takes two minutes to notice a firewall.
 */
#ifndef BOTELLA_MIGRATE_DIAL_H
#define BOTELLA_MIGRATE_DIAL_H

#include "base/err.h"

#include <qb/qbloop.h>
#include <stddef.h>
#include <stdint.h>

/* Where destinations listen; botellad(8) documents them. */
#define MIGRATION_PORT_FIRST 7422
#define MIGRATION_PORT_LAST 7453
#define DIAL_URI_SIZE 128

struct dial;

/* 'fd' is the connected socket, now the callee's, or a negative errno. */
typedef void dial_done(void *arg, int fd);

/* Connects to 'uri', "tcp:ADDRESS:PORT" with a numeric address, within five seconds.  On success
 * 'done' is called once, later, and '*ret_dial' is valid until then. */
int dial_start(qb_loop_t *loop, const char *uri, dial_done *done, void *arg,
               struct dial **ret_dial) BOT_CHECK_RESULT;
/* 'done' is not called.  Accepts NULL. */
void dial_cancel(struct dial *dial);
/* Says why 'host' could not be reached at 'uri', and what to do. */
void dial_explain(const char *host, const char *uri, int error, char *why, size_t why_size);

void dial_format_uri(const char *address, unsigned port, char to[DIAL_URI_SIZE]);
/* Listens on the first free migration port of 'address'.  Returns the socket or a negative errno.
 */
int dial_listen(const char *address, char ret_uri[DIAL_URI_SIZE]);
/* The speed of the interface that the connected socket 'fd' uses, in bytes a second; 0: unknown. */
uint64_t dial_link_speed(int fd);
/* The same for the interface that has this numeric address. */
uint64_t dial_address_speed(const char *address);

#endif
