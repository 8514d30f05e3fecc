/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds and starts the programs and plugins that Botella installs in libexec. */
#ifndef BOTELLA_BASE_HELPER_H
#define BOTELLA_BASE_HELPER_H

#include "base/process.h"

#include <limits.h>

enum helper {
    HELPER_BACKUP,
    HELPER_CONVERT,
    HELPER_EXPORT,
    HELPER_FILES,
    HELPER_LOGIN,
    HELPER_LUN,
    HELPER_NBD_PLUGIN,
    HELPER_NETWORK,
    HELPER_NOTIFY,
    HELPER_QUALIFY,
    HELPER_RELAY,
    HELPER_REPORT,
    HELPER_UPGRADE,
    HELPER_WATCHDOG,
};

#define HELPER_FD PROCESS_FD_FIRST

const char *helper_name(enum helper helper);
/* Prefers the copy in the build tree or installation of the calling program.  Returns 'to'. */
char *helper_path(enum helper helper, char to[PATH_MAX]);
/* For a helper: finds a program of sbin in the build tree, this installation, or the system. */
char *helper_find_program(const char *name, char to[PATH_MAX]);
/* Once, at start-up: helper_path() then answers from memory. */
void helper_find_all(void);
/* Starts 'helper' with a socket as HELPER_FD, and 'output' as in process_options.  Returns the
 * other end of the socket, or a negative errno. */
int helper_start(enum helper helper, int output, struct process *ret_process) BOT_CHECK_RESULT;

#endif
