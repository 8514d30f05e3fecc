/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Ctrl-C while the command waits for a task.  No other signal cancels a task. */
#ifndef BOTELLA_CLI_INTERRUPT_H
#define BOTELLA_CLI_INTERRUPT_H

#include "cli/command.h"

/* From now on, Ctrl-C cancels the task of the call in progress, and the command waits for the
 * outcome.  It exits at a second Ctrl-C, or if the task cannot be cancelled. */
void interrupt_cancels_task(struct command *command);
/* From now on, Ctrl-C exits the command. */
void interrupt_restore(struct command *command);

#endif
