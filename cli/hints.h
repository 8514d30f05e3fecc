/* SPDX-License-Identifier: GPL-2.0-or-later */
/* After a failed command: suggests the names that its arguments may have meant. */
#ifndef BOTELLA_CLI_HINTS_H
#define BOTELLA_CLI_HINTS_H

#include "cli/command.h"

void hints_after_failure(struct command *command);

#endif
