/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The damaged slots that a lockspace's heartbeats see.  For any thread. */
#ifndef BOTELLA_LOCK_DAMAGE_H
#define BOTELLA_LOCK_DAMAGE_H

#include "lock/lockspace.h"

/* Returns a bit for each slot whose STATE has been invalid or unreadable for the suspect time. */
uint64_t lockspace_damaged_slots(struct lockspace *ls);

#endif
