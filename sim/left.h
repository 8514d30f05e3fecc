/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the kernel of a host has under way of a daemon that is gone: its writes, which the kernel sends over whichever path it pleases, when it
 * pleases.  Who opens a queue to be alone there waits until nothing is left (lun/block/block.c); nor does a process end while a command that
 * it has sent itself, a compare-and-write, has no answer.
 */
#ifndef BOTELLA_SIM_LEFT_H
#define BOTELLA_SIM_LEFT_H

#include "sim/array.h"

/* 'task' is one of a daemon that ends now; it may be on its way already.  Copied. */
void left_add(enum sim_role role, const struct array_task *task);
bool left_is_there(unsigned host, enum sim_role role);
/* 'host' has no power: its kernel is gone, too. */
void left_forget(unsigned host);
void left_reset(void);

#endif
