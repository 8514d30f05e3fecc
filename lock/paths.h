/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The state of the paths to a lockspace's LUN.  For any thread. */
#ifndef BOTELLA_LOCK_PATHS_H
#define BOTELLA_LOCK_PATHS_H

#include "lock/lockspace.h"

/* A bit for each path that is lost for data or heartbeats, and not in use again yet. */
uint32_t lockspace_paths_down(const struct lockspace *ls);

#endif
