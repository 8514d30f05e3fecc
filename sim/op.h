/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the operations of a LUN are to its paths, as in lun/: which may go over what, and which are repeated. */
#ifndef BOTELLA_SIM_OP_H
#define BOTELLA_SIM_OP_H

#include "sim/sim.h"

const char *op_name(enum lun_op op);
const char *event_name(enum lun_event event);
bool op_writes(enum lun_op op);
/* PERSISTENT RESERVE IN. */
bool op_is_pr_in(enum lun_op op);
/* The array carries it out as it arrives. */
bool op_is_immediate(enum lun_op op);
/* It changes nothing. */
bool op_is_question(enum lun_op op);
/* It goes over a session that is not registered yet.  Of a kernel's that is all but what lun/block/block_scsi.c keeps back. */
bool op_goes_early(const struct lun_io *io);
/* A kernel sends it by itself, over any path, and again after a unit attention, which nobody else hears of then. */
bool op_is_the_kernels(const struct lun_io *io);
/* The array answers it though the controller that it comes to is unavailable. */
bool op_goes_in_standby(enum lun_op op);
/* It is repeated after its session was lost, or the array aborted it. */
bool op_repeats(const struct lun_io *io);

#endif
