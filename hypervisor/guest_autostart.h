/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Pacing of the guests that start by themselves; for the files guest*.c. */
#ifndef BOTELLA_HYPERVISOR_GUEST_AUTOSTART_H
#define BOTELLA_HYPERVISOR_GUEST_AUTOSTART_H

struct guest_host;

/* Starts those whose time has come, as far as start_pace.h allows. */
void guest_autostart_due(struct guest_host *host);

#endif
