/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Changes to the guests' logs.  One thread makes them in order, as the system disk may stall. */
#ifndef BOTELLA_HYPERVISOR_GUEST_LOGS_H
#define BOTELLA_HYPERVISOR_GUEST_LOGS_H

#include "hypervisor/guest.h"

/* Shortens its console log if that is too long. */
void guest_logs_trim(const struct guest *guest);
/* Deletes its two current logs, but no rotated ones. */
void guest_logs_discard(const struct guest *guest);
/* As logs_remove(). */
void guest_logs_remove(struct guest_host *host, const char *name);

#endif
