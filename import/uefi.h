/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The boot entry of an imported UEFI guest.  Its own entries stay in the firmware of its source,
 * and without one, firmware finds only \EFI\BOOT\BOOTX64.EFI.
 */
#ifndef BOTELLA_IMPORT_UEFI_H
#define BOTELLA_IMPORT_UEFI_H

#include "import/fill.h"

/* Looks for a loader on the copied disks of a guest with the guest.conf 'keys'.  Unless the pass is
 * warm, it writes UEFI variables with an entry for it.  A note says what it has done, or what the
 * user must do.  It fails only if it is cancelled: the copy may have taken hours. */
int uefi_prepare(const struct fill *fill, const json_t *keys) BOT_CHECK_RESULT;

#endif
