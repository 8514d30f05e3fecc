/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a move itself needs, and may be running as a guest: vCenter, a router, a file server, and
 * name servers.  For the last, the addresses of vCenter and ESXi are kept in
 * VOLUME/.vsphere/addresses, so that even a later command finds them while none answers.
 */
#ifndef BOTELLA_IMPORT_VSPHERE_DEPEND_H
#define BOTELLA_IMPORT_VSPHERE_DEPEND_H

#include "import/vsphere/guest.h"

/* Returns the stored {SERVER: address} as a new object. */
json_t *depend_load_addresses(const struct batch *batch);
/* Stores those of the batch, and that of its server.  A failure only loses the fallback. */
void depend_save_addresses(const struct batch *batch);
/* Fails unless the guest's ESXi host answers.  It adds that address to those of the batch. */
int depend_reach_host(const struct remote *remote) BOT_CHECK_RESULT;

/* Fails if the move could not go on without the guest.  A name server gets a note. */
int depend_check(const struct remote *remote, json_t *report) BOT_CHECK_RESULT;

#endif
