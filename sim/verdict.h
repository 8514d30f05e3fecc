/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Who may be fenced, and by whom: a part of the oracle.
 *
 *      stood still         nobody is fenced whose BEAT moved, as far as the fencing host's last look can have shown, less than
 *                          suspect_ms ago
 *      both signs          before it stood still for as long as the dead do, only if the ring of the fencing host says that it is
 *                          silent; and botellad asks for a recovery only then
 *      one winner          of two hosts that are silent to each other at most one takes a slot of the other on the network's word,
 *                          on whatever volume
 */
#ifndef BOTELLA_SIM_VERDICT_H
#define BOTELLA_SIM_VERDICT_H

#include "sim/sim.h"

void verdict_reset(void);

/* --- in the context of a volume ------------------------------------------------------------------------------------- */

/* A life of a daemon begins in 'slot'. */
void verdict_life(unsigned slot);
/* When that slot last showed a sign of life; UINT64_MAX: not known. */
uint64_t verdict_last_life_ns(unsigned slot);
/* The time since the last one that 'host' can have seen. */
uint64_t verdict_silence_ns(unsigned host, unsigned slot);
/* A BEAT lands in the slot whose STATE is 'state'. */
void verdict_beat(const struct slot_state *state, const uint8_t *block);
/* The array lost its power.  'state_is_back': the STATE of 'slot' is an older one; 'block' is the BEAT that is left. */
void verdict_power_lost(unsigned slot, bool state_is_back, const uint8_t *block);
/* The scan of 'host' is sent; it ended. */
void verdict_scan_sent(unsigned host);
void verdict_scan_ended(unsigned host, bool good);
/* A new daemon of 'host' has seen nothing. */
void verdict_daemon_begins(unsigned host);
/* STATE of 'slot' names another host: an heir. */
void verdict_renamed(unsigned slot);
/* 'host' begins to fence 'victim', which is active. */
void verdict_fences(unsigned host, const struct slot_state *victim);
/* 'host' begins to take the place of 'victim', as no slot is free: all hosts must be dead. */
void verdict_inherits(unsigned host, const struct slot_state *victim);
/* 'host' has taken the slot of 'victim'. */
void verdict_taken(unsigned host, const struct slot_state *victim);

/* 'host' has joined. */
void verdict_joined(unsigned host);
/* 'host' has left in order. */
void verdict_left(unsigned host);

/* --- from failover.c ------------------------------------------------------------------------------------------------- */

/* botellad of 'host' asks the volumes to recover the host 'about'. */
void verdict_asks(unsigned host, unsigned about);
/* botellad of 'host' hears 'about' again: what was won by the network's word counts no more. */
void verdict_reconciled(unsigned host, unsigned about);
void verdict_keeper_begins(unsigned host);

#endif
