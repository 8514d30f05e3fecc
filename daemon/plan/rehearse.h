/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The task failover.rehearse, on the standby.  For one host after the other, with its guests:
 *
 *      clone and confine (island.h) -> start -> watch -> stop -> release the latch -> delete
 *
 * STATE_DIR/rehearsal.json names the clones before they are made, so that they are removed after a
 * crash, too.
 */
#ifndef BOTELLA_DAEMON_PLAN_REHEARSE_H
#define BOTELLA_DAEMON_PLAN_REHEARSE_H

#include "base/err.h"

struct guests;
struct rehearsal;

int rehearsal_open(struct guests *guests, struct rehearsal **ret_rehearsal) BOT_CHECK_RESULT;
void rehearsal_close(struct rehearsal *rehearsal);
/* 'host' may have failed: a rehearsal gives the standby back. */
void rehearsal_yield(struct rehearsal *rehearsal, const char *host);

#endif
