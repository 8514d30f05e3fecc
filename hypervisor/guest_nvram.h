/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * UEFI variables and TPM state.  They are plain files in the guest's folder, written in place, so
 * that every host finds them and snapshots and clones include them.
 */
#ifndef BOTELLA_HYPERVISOR_GUEST_NVRAM_H
#define BOTELLA_HYPERVISOR_GUEST_NVRAM_H

#include "hypervisor/conf/guest_conf.h"

/* The file of UEFI variables.  Secure Boot has its own: the other one holds no keys, so the
 * firmware would boot anything. */
const char *guest_nvram_uefi_name(const struct guest_conf *conf);

/* Creates the files that 'conf' needs and 'folder' lacks.  Returns 0, or a negative error with
 * 'why'.  File I/O on a volume: not for the thread of a loop. */
int guest_nvram_make(const char *folder, const struct guest_conf *conf, char *why,
                     size_t why_size) BOT_CHECK_RESULT;

#endif
