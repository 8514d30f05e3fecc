/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether a started guest has booted, and not only its QEMU runs.  It has answered if its agent
 * has, or if it replies to ARP for an address that it had in VMware.  Firmware does neither.
 */
#ifndef BOTELLA_IMPORT_VSPHERE_ANSWER_H
#define BOTELLA_IMPORT_VSPHERE_ANSWER_H

#include "import/vsphere/guest.h"

/* Remembers a guest that runs here.  Only one that 'is_new' is waited for. */
void answer_expect(const struct remote *remote, json_t *report, bool is_new);
/* Sets "answered" in those reports.  The guests boot at the same time, so the wait is one for all.
 */
void answer_await(const struct batch *batch);

#endif
