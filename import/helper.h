/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Starts botella-convert.  It answers one call of base/rpc.h on its socket, and exits.  Anything
 * else that it gets there cancels the call; so does the end of the caller.
 */
#ifndef BOTELLA_IMPORT_HELPER_H
#define BOTELLA_IMPORT_HELPER_H

#include "hypervisor/host/process.h"
#include "import/why.h"

#define HELPER_NAME "botella-convert"
#define HELPER_FD PROCESS_FD_FIRST

/* Returns the socket, or a negative error. */
int helper_start(struct process *ret_process, struct why *why) BOT_CHECK_RESULT;

#endif
