/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Answers the offers of isolated hosts (isolation.h): which of their guests could resume here? */
#ifndef BOTELLA_DAEMON_HEALTH_TAKER_H
#define BOTELLA_DAEMON_HEALTH_TAKER_H

#include "daemon/health/letters.h"
#include "daemon/local/guests.h"

struct taker;

/* Returns NULL without memory. */
struct taker *taker_open(struct guests *guests);
void taker_close(struct taker *taker);

/* Once a second: examines new offers, and has failover look at the guests that are leaving. */
void taker_tick(struct taker *taker, const struct letters *letters);
/* Returns the member "accepts" of this host's letter on 'volume', borrowed; or NULL. */
json_t *taker_accepts(const struct taker *taker, const struct volume *volume);

#endif
