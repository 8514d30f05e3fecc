/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Kernel samepage merging (KSM), for guests with memory.share = yes. */
#ifndef BOTELLA_HYPERVISOR_HOST_KSM_H
#define BOTELLA_HYPERVISOR_HOST_KSM_H

#include "base/err.h"

#include <stdint.h>
#include <sys/types.h>

/* Starts the kernel's scanner, which looks only at memory that is offered to it.  Returns 0 or a
 * negative errno. */
int ksm_start(void) BOT_CHECK_RESULT;

/* Memory that merging saves on this host; 0 without KSM. */
uint64_t ksm_saved_bytes(void);

#endif
