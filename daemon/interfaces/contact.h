/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether this host is in contact with its witnesses: the other hosts and the iSCSI portals.  A
 * witness is { name, address, port }, and counts if a new TCP connection to it is answered.
 * Everything here blocks.
 */
#ifndef BOTELLA_DAEMON_INTERFACES_CONTACT_H
#define BOTELLA_DAEMON_INTERFACES_CONTACT_H

#include <jansson.h>

/* Returns those of 'candidates', and of the portals of the kernel's iSCSI sessions, that answer
 * now.  Their addresses are numeric. */
json_t *contact_find(const json_t *candidates);
/* Returns a witness that does not answer, borrowed, or NULL. */
const json_t *contact_lost(const json_t *witnesses);

#endif
