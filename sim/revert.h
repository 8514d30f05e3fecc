/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The array reverts the first volume to a snapshot, as the last act of a run: no other promise
 * holds on such a LUN, and no host joins it again.
 *
 *      noticed     a host whose slot has gone back gives the volume up, and says why: within a
 *                  heartbeat, or as soon as an outage is over
 *      no write    none of its writes lands later than a heartbeat after the revert, or at all
 *                  after an outage
 *      only then   no other fault is taken for a revert
 */
#ifndef BOTELLA_SIM_REVERT_H
#define BOTELLA_SIM_REVERT_H

#include "sim/array.h"

void revert_reset(void);
/* Copies the LUN at 'at_ns', in place of an earlier copy. */
void revert_plan_snapshot(uint64_t at_ns);
/* Reverts it now.  Returns the time at which revert_check() is due. */
uint64_t revert_now(void);
/* How much longer it must wait then: no host can read while a dead one's RESERVE(6) stands. */
uint64_t revert_delay_ns(void);
void revert_check(void);

/* From array.c and client.c. */
void revert_see_write(const struct array_task *task, unsigned place);
void revert_see_lost(unsigned host, int error);

#endif
