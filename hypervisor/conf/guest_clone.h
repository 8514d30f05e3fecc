/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The definition of a guest's clone.  Its disks are made by mount.botella (vmfs/guest/guest_snap.c); with a guest.conf they become a guest:
 *
 *      text of the origin's guest.conf, changed  ->  disks  ->  guest.conf
 *
 * Plain file I/O on a volume: not for the thread of a loop.
 */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_CLONE_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_CLONE_H

#include "base/err.h"

#include <stddef.h>
#include <stdint.h>

/* Returns in '*ret_text' (to be freed) 'text', the guest.conf in 'path' (for messages only), with the name 'to' and a UUID of its own, also in
 * 'ret_uuid', and without MAC addresses, which then follow from the UUID.  BOT_ECONFIG: the text is wrong, with 'why'.  No I/O. */
int guest_clone_conf(const char *text, const char *to, const char *path, char **ret_text, uint8_t ret_uuid[16], char *why,
                     size_t why_size) BOT_CHECK_RESULT;
/* Returns in '*ret_text' (to be freed) what the guest.conf of 'to' shall be: as 'saved', or if that is NULL as that of 'from',
 * changed like above.  It may have disks on other volumes.  A negative error with 'why' otherwise. */
int guest_clone_text(const char *volume, const char *from, const char *saved, const char *to, char **ret_text, char *why, size_t why_size)
    BOT_CHECK_RESULT;
/* Writes it into VOLUME/vms/TO; if that fails the disks are removed, with 'why'. */
int guest_clone_define(const char *volume, const char *to, const char *text, char *why, size_t why_size) BOT_CHECK_RESULT;
/* Removes VOLUME/vms/TO, which is no guest yet. */
void guest_clone_undo(const char *volume, const char *to);

#endif
