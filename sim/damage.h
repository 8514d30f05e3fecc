/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Slots that are zeroed, overwritten with noise or unreadable, in every fourth world.
 *
 * The oracle keeps the STATE that was lost, and the next one must follow from it by the usual
 * rules.  This file checks the writes for which there are none: marks, and STATEs that pass over a
 * generation or incarnation in which nothing has happened.
 */
#ifndef BOTELLA_SIM_DAMAGE_H
#define BOTELLA_SIM_DAMAGE_H

#include "sim/array.h"

void damage_reset(void);
/* Until sim.healing. */
void damage_begin(void);
/* What hosts have not repaired by 'at_ns' comes back as it was, as after errors of reading. */
void damage_end(uint64_t at_ns);
bool damage_is_over(void);
/* Whether the STATE of the slot is damaged or marked now. */
bool damage_has_hit(unsigned slot);
/* Whether it has stayed so until damage_end(). */
bool damage_was_restored(unsigned slot);

/* From oracle.c, for each write at a place of a slot; 'old' is what it replaces.  Returns whether
 * that is one of the above, and has been checked. */
bool damage_see_write(const struct array_task *task, unsigned place, const uint8_t *old,
                      const uint8_t *data);

#endif
