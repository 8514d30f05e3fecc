/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An *island*: a bridge without an uplink, on which the host neither answers nor forwards. */
#ifndef BOTELLA_HYPERVISOR_NET_ISLAND_H
#define BOTELLA_HYPERVISOR_NET_ISLAND_H

#include "base/err.h"

/* Returns 0 or a negative errno; -EEXIST if there is an interface of that name. */
int island_create(const char *bridge) BOT_CHECK_RESULT;
/* Removes it, if it is there. */
void island_remove(const char *bridge);
/* Removes all those of the trial 'id' (hypervisor/conf/guest_drill.h). */
void island_remove_all(const char *id);

#endif
