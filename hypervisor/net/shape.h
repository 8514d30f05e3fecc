/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * nic.N.filter and nic.N.limit, as traffic control on the guest's tap.  They last as long as the
 * tap does, whatever happens to botellad or to the host's nftables rules.
 *
 *      bridge -> tbf -> tap -> guest
 *      guest -> tap -> spoof.h -> ifb "botlimINDEX" with a tbf -> bridge
 */
#ifndef BOTELLA_HYPERVISOR_NET_SHAPE_H
#define BOTELLA_HYPERVISOR_NET_SHAPE_H

#include "hypervisor/conf/guest_conf.h"

#include <jansson.h>

/* Applies what 'nic' asks for to the new 'tap'.  Returns 0, or a negative error with 'why'. */
int shape_apply(const char *tap, const struct guest_nic *nic, char *why,
                size_t why_size) BOT_CHECK_RESULT;
/* Replaces the limit of a tap that is in use; 0: none.  Its filter stays in force throughout. */
int shape_change_limit(const char *tap, uint64_t rate) BOT_CHECK_RESULT;
/* Deletes those ifb devices among 'links' (links.h) whose tap is gone.  May block. */
void shape_sweep(const json_t *links);

#endif
