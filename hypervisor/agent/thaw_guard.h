/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A process, named botella-thaw, that thaws a guest's file systems if botellad dies or hangs while
 * they are frozen.
 */
#ifndef BOTELLA_HYPERVISOR_AGENT_THAW_GUARD_H
#define BOTELLA_HYPERVISOR_AGENT_THAW_GUARD_H

#include "base/err.h"

#include <stdint.h>
#include <sys/un.h>

/* Starts the guard for the agent at 'address'.  Returns a descriptor or a negative errno.  The
 * guard thaws when that is closed, or 'timeout_ms' after the start or the last renewal. */
int thaw_guard_start(const struct sockaddr_un *address, uint32_t timeout_ms) BOT_CHECK_RESULT;
void thaw_guard_renew(int fd);
/* Ends the guard without a thaw, and closes 'fd'. */
void thaw_guard_dismiss(int fd);

#endif
