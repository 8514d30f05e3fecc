/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether an array's compare-and-writes exclude each other: the probe finds out once, this can be asked at any time. */
#ifndef BOTELLA_LUN_PROBE_CAW_CHECK_H
#define BOTELLA_LUN_PROBE_CAW_CHECK_H

#include "lun/lun.h"

/*
 * In each of 'rounds' rounds several compare-and-writes of the block at 'offset', whose content is lost, are sent at once,
 * all with the same expected data and each with new data never used before: at most one may win.  Several hosts may do this in
 * the same block at the same time.  'queue' must be allowed to write, on a reserved LUN.
 * Returns 1 (at most one won, every time), 0 (two won: locks on this LUN protect nothing any more), or an error (not found out).
 * Blocks.
 */
int lun_caw_check(struct lun_queue *queue, uint64_t offset, unsigned rounds) BOT_CHECK_RESULT;

#endif
