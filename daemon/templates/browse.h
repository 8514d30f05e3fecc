/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The calls volume.files and guest.register.  Neither leaves work->volume or follows a link. */
#ifndef BOTELLA_DAEMON_TEMPLATES_BROWSE_H
#define BOTELLA_DAEMON_TEMPLATES_BROWSE_H

#include "templates/work.h"

#include <limits.h>

work_operation browse_files, browse_register;

/* Opens the folder "path" of the call, and writes that without empty and "." parts; "" is the top.
 * Returns a descriptor, or a negative error with work->op.why. */
int browse_open(struct work *work, char ret_path[PATH_MAX]) BOT_CHECK_RESULT;

#endif
