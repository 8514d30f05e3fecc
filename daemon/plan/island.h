/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What keeps the clones of a rehearsal away from everything else. */
#ifndef BOTELLA_DAEMON_PLAN_ISLAND_H
#define BOTELLA_DAEMON_PLAN_ISLAND_H

#include "base/err.h"

#include <stddef.h>

#define ISLAND_BRIDGE "botella-island"

/* Creates a bridge without an uplink, on which the host neither answers nor forwards.  Returns 0,
 * or an error with 'why'; -EEXIST if there is an interface of that name. */
int island_open(char *why, size_t why_size) BOT_CHECK_RESULT;
/* Removes it, if it is there. */
void island_close(void);

/* Rewrites the guest.conf of 'name': every NIC is on that bridge, the guest never starts by itself,
 * and it uses no device of a host.  File I/O.  Returns 0, or an error with 'why'. */
int island_confine(const char *volume, const char *name, char *why,
                   size_t why_size) BOT_CHECK_RESULT;

#endif
