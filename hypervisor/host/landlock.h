/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Rulesets of landlock(7): the kernel limits which files a process opens, whatever the path. */
#ifndef BOTELLA_HYPERVISOR_HOST_LANDLOCK_H
#define BOTELLA_HYPERVISOR_HOST_LANDLOCK_H

#include "base/err.h"

#include <stdbool.h>

bool landlock_is_available(void);

/* Returns a ruleset that allows no file, or a negative errno.  Where the kernel can, it also denies
 * signals and abstract sockets of other processes and, without 'connects', outgoing TCP. */
int landlock_open(bool connects) BOT_CHECK_RESULT;

/* Allows reading the file or tree 'path'.  With 'w' in 'access' also writing, with 'c' creating and
 * removing files and sockets, with 'x' executing.  Returns 0 or a negative errno. */
int landlock_allow(int ruleset, const char *path, const char *access) BOT_CHECK_RESULT;

#endif
