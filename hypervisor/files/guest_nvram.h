/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * UEFI variables and TPM state.  They are plain files in the guest's folder, written in place, so
 * that every host finds them and snapshots and clones include them.
 */
#ifndef BOTELLA_HYPERVISOR_FILES_GUEST_NVRAM_H
#define BOTELLA_HYPERVISOR_FILES_GUEST_NVRAM_H

#include "hypervisor/conf/guest_conf.h"

/* The file of UEFI variables.  Secure Boot has its own: the other one holds no keys, so the
 * firmware would boot anything. */
const char *guest_nvram_uefi_name(const struct guest_conf *conf);

/* Creates the files that 'conf' needs and 'folder' lacks.  Returns 0, or a negative error with
 * 'why'.  File I/O on a volume: not for the thread of a loop. */
int guest_nvram_make(const char *folder, const struct guest_conf *conf, char *why,
                     size_t why_size) BOT_CHECK_RESULT;

/* Whether the guest has Secure Boot variables, but not the certificates of host/secure_boot.h. */
bool guest_nvram_is_outdated(const char *folder);
/* Adds those.  The caller must keep the guest stopped. */
int guest_nvram_enroll(const char *folder, bool dry_run, bool *ret_changed, char *why,
                       size_t why_size) BOT_CHECK_RESULT;
/* Whether new variables get them on this host.  Blocks. */
bool guest_nvram_has_certificates(void);

#endif
