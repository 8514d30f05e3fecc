/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Letters between hosts that share a volume but cannot reach each other.  Each host has one file,
 * VOLUME/.cluster/letter-HOSTUUID.json, which only it writes.  A letter is a hint: it may be old,
 * and is only as trustworthy as the volume.
 *
 * While all hosts of a volume can be reached, nothing is read or written there.
 */
#ifndef BOTELLA_DAEMON_HEALTH_LETTERS_H
#define BOTELLA_DAEMON_HEALTH_LETTERS_H

#include "daemon/agent.h"
#include "migrate/volumes.h"

struct letters;

/* Returns NULL without memory. */
struct letters *letters_open(struct agent *agent);
void letters_close(struct letters *letters);

/* Returns what this host has to say on 'volume', as a new object; NULL: nothing. */
typedef json_t *letters_writer(void *arg, const struct volume *volume);
/* Once a second: begins the exchanges that are due.  They do not block. */
void letters_tick(struct letters *letters, letters_writer *writer, void *arg);

/* Returns the last letters of the unreachable hosts, borrowed: { HOST: letter }, or NULL. */
json_t *letters_on(const struct letters *letters, const struct volume *volume);

#endif
